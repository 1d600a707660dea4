//! Administrative API requests, such as pausing a channel, whose response is only success or an
//! error.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::catalogue::ListingSpec;

use crate::Millis;
use crate::command::Command;
use crate::sync::drift::ShopDecision;

/// A change that can be requested under an idempotency key: the command of the same name. It is a type of its own,
/// because a command that contains any command could be nested without end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestedChange {
    /// Listings: SKU, channel, listing.
    List(Vec<(String, String, ListingSpec)>),
    /// A person pauses a channel.
    Pause { channel: String, reason: String },
    /// A person resumes a channel.
    Resume(String),
    /// A push is requested.
    Push {
        channel: String,
        /// One SKU, or all.
        sku: Option<String>,
        /// A person returns the units that went missing up to this time to sale.
        #[serde(with = "formats::since_5")]
        release_through: Option<Millis>,
    },
    /// Shares are brought to their targets: of these SKUs, or of all.
    Rebalance(Option<Vec<String>>),
    /// The cluster changed itself. That is only noted, so that it is not done again under the same key.
    Noted,
    /// A channel is checked for drift.
    Reconcile(String),
    /// A person decides on a drift.
    Decide {
        /// Its number.
        drift: u64,
        /// True if the channel was right.
        accept: bool,
    },
    /// A person decides on the drifts of a shop.
    DecideAll(ShopDecision),
}

impl From<RequestedChange> for Command {
    fn from(change: RequestedChange) -> Self {
        match change {
            RequestedChange::List(rows) => Self::List(rows),
            RequestedChange::Pause { channel, reason } => {
                Self::Pause { channel, reason, for_ms: None }
            }
            RequestedChange::Resume(channel) => Self::Resume { channel, owner: false },
            RequestedChange::Push { channel, sku, release_through } => {
                Self::PushNow { channel, sku, release_through }
            }
            RequestedChange::Rebalance(skus) => Self::Rebalance(skus),
            RequestedChange::DecideAll(decision) => Self::DecideAll(decision),
            RequestedChange::Noted => Self::Tick,
            RequestedChange::Reconcile(channel) => Self::Reconcile { channel, unknown_for: 0 },
            RequestedChange::Decide { drift, accept } => Self::Decide { drift, accept },
        }
    }
}
