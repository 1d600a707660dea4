//! Options of all simulated services: outages, and the cost of calls.

use std::time::Duration;

/// Divides the pauses between retries: hours on the real channels become seconds in a demo or a test.
pub(crate) const LIVELY_TIME_SCALE: f64 = 480.0;

/// The limits of query cost (Shopify), in points.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Costs {
    /// The points of a full bucket.
    pub maximum_available: u32,
    /// Points that are added a second.
    pub restore_rate: u32,
    /// The cost of a mutation.
    pub mutation: u32,
    /// The cost of reading one inventory item with its level and quantities.
    pub item_read: u32,
    /// The highest cost of one call.
    pub call_max: u32,
}

impl Default for Costs {
    fn default() -> Self {
        Self {
            maximum_available: 2000,
            restore_rate: 100,
            mutation: 10,
            item_read: 3,
            call_max: 1000,
        }
    }
}

/// A fault of a service's API. It lasts until another one is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Outage {
    #[default]
    None,
    /// The service waits this long, then carries out the call and answers.
    Slow(Duration),
    /// Each call is answered with this 5xx status, and not carried out.
    ServerError(u16),
    /// Each call is answered with 429 and this `Retry-After`, and not carried out.
    TooManyRequests {
        /// Seconds.
        retry_after: u32,
    },
    /// Each call is carried out and not answered. The connection stays open until the outage ends.
    TimeoutAfterApply,
    /// Each call is carried out. Then the connection is closed without an answer.
    DropAfterApply,
    /// Connections are refused, and open ones are closed.
    Down,
}
