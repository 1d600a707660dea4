//! The stored inputs of allocation: sales velocities, push latencies, and the progress of a walk over all SKUs.
//!
//! *Allocation* decides how many units of a SKU each listing may show. A listing's *buffer* is the
//! safety stock that it does not show. A *push* sends a quantity to a channel.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{Millis, limits};

/// How fast a listing sells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SalesVelocity {
    /// When the listing was mapped; 0 if that was before sales were counted.
    pub since: Millis,
    /// Units sold from the listing, as the ledger booked them. Never decreases: a cancellation does not lower it.
    pub sold: u64,
    /// The velocity that was measured last, in millionths of a unit an hour.
    pub velocity: u64,
    /// When it was measured.
    pub at: Millis,
    /// The value of `sold` at that time, so never above it.
    pub until: u64,
    /// Units to hold back if the policy's buffer is `Auto`: 0 to
    /// [`limits::QUANTITY_MAX`].
    pub buffer: i64,
}

impl SalesVelocity {
    /// The velocity for forecasts. The sales of a listing's first hours count as those of a whole day: one sale in its
    /// first five minutes would otherwise forecast 288 a day.
    #[must_use]
    pub fn forecast(&self) -> u64 {
        let age = self.at.saturating_sub(self.since);
        if self.since == 0 || age >= limits::DAY_MS {
            return self.velocity;
        }
        self.velocity.saturating_mul(age) / limits::DAY_MS
    }
}

/// A measurement of one listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measured {
    pub channel: String,
    /// The listing's [name](crate::listing::ListingKey::name) on the channel: the SKU, for the first listing there.
    pub sku: String,
    /// The velocity, in millionths of a unit an hour.
    pub velocity: u64,
    /// The end of the measured period.
    pub at: Millis,
    /// The value of [`SalesVelocity::sold`] at that time.
    pub until: u64,
    /// See [`SalesVelocity::buffer`].
    pub buffer: i64,
}

/// How late a channel shows changes that were made elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lag {
    /// The 99th percentile of the time from the receipt of a change to the confirmation of its push.
    pub p99_ms: Millis,
    /// The number of changes that were measured.
    pub cases: u64,
    /// When it was measured.
    pub at: Millis,
}

/// A walk over all SKUs after a change that concerns all of them. Each command does a part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuWalk {
    /// The next bucket in the map of all SKUs.
    pub bucket: usize,
    /// When it began.
    pub began: Millis,
}
