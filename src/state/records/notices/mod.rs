//! Events that a person should see.

pub mod attention;

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::Millis;

/// An event that a person wants to know of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// Cluster time.
    pub time: Millis,
    pub sku: String,
    pub event: NoticeEvent,
}

/// An event that began or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoticeEvent {
    /// More units were sold from a location than are there.
    Shortfall {
        location: String,
        /// Units that are missing.
        units: i64,
    },
    /// A shortfall at a location has ended.
    Covered { location: String },
    /// The available units fell to the SKU's `low_at` or below.
    Low {
        /// The available units of all locations.
        available: i64,
        /// The value of `low_at`.
        low_at: i64,
    },
    /// A channel showed a difference that nothing explains: see [`drift`](crate::sync::drift).
    Drift {
        channel: String,
        /// Surplus units; below zero, missing ones.
        units: i64,
    },
    /// A large [change](crate::changes) was begun. The notice has no SKU.
    LargeChange {
        /// Its id.
        change: u64,
        /// Why it is large.
        reason: String,
    },
    /// The file of a feed is held, or cannot be had. The notice has no SKU.
    Feed { feed: String, reason: String },
    /// The SKU differs from this other one only by spaces around it. Only earlier releases give this notice.
    Twin(String),
    /// A listing of the SKU now has the text or the barcode of another SKU.
    Relabelled {
        channel: String,
        /// The listing's id.
        listing: String,
        /// The other SKU.
        other: String,
        /// True if the listing is linked to the other SKU now.
        is_moved: bool,
    },
    /// A channel's subscriptions were recreated or cannot be created, or a credential expires. The notice has no SKU.
    Connection {
        channel: String,
        /// The cause and the fix.
        reason: String,
    },
    /// The ledger cannot tell whether a count includes a late movement, so the SKU needs a new count.
    Recount { location: String },
}
