//! A push on its way: what it may set, and until when.

use serde::{Deserialize, Serialize};

use super::StaleV1;
use crate::{Millis, limits};

/// A push that was agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlightV1 {
    /// The new quantity.
    pub quantity: i64,
    /// The quantity that the channel showed before, as far as known.
    pub from: i64,
    /// Log index of the intent. It identifies the push.
    pub revision: u64,
    /// The change that the push brings to the channel.
    pub stale: StaleV1,
    /// Whether the channel sets it whatever it shows.
    pub plain: bool,
    /// True if the push goes by feed, which takes minutes. A sale does not wait for a feed.
    pub fed: bool,
}

impl InFlightV1 {
    /// Until when it may be carried out, if nobody ever learns what became of it.
    pub(super) const fn lands_until(&self, now: Millis) -> Millis {
        now + if self.fed { limits::FEED_KEEP_MS } else { limits::UNCERTAIN_KEEP_MS }
    }

    /// The most that may be sold there until orders through a plain set are in: what was shown before it, and
    /// what it sets. `shown` is what was shown before it, less what was heard of since.
    pub(super) fn erases(&self, shown: i64) -> i64 {
        (self.quantity.max(0) + shown - self.from.min(0)).max(0)
    }
}
