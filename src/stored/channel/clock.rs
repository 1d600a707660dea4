//! The lead of a channel's clock. The time of an order decides which readings it may explain.
//!
//! Without it, the oracle finds questions about ordinary sales where clocks are seconds apart.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{CLOCK_AHEAD_MS, CLOCKS_APART_MS, HOUR_MS};

/// The largest recent lead. A clock that is behind cannot be told from slow webhooks, and counts as right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockLead {
    lead: Millis,
    until: Millis,
}

impl ClockLead {
    /// The lead after an event that arrived before its own time `at`. `None` if the event changes nothing.
    #[must_use]
    pub fn after(self, at: Millis, received: Millis) -> Option<Self> {
        let lead = at.checked_sub(received).filter(|by| (1..=CLOCKS_APART_MS).contains(by))?;
        // The event also took time to arrive.
        let lead = lead + CLOCK_AHEAD_MS;
        (lead > self.lead || received >= self.until)
            .then_some(Self { lead, until: received + HOUR_MS })
    }

    /// A time of the channel by the cluster's clock.
    #[must_use]
    pub const fn correct(self, at: Millis) -> Millis {
        if at < self.until + self.lead { at.saturating_sub(self.lead) } else { at }
    }
}
