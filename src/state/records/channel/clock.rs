//! The lead of a channel's clock. The time of an order decides which readings it may explain.
//!
//! Without it, the oracle finds questions about ordinary sales where clocks are seconds apart.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{CLOCKS_APART_MS, HOUR_MS};

/// An event that seems to arrive sooner than this was dated by a clock that is ahead.
const TRAVEL_MIN_MS: Millis = 500;

/// The largest recent lead. A clock that is behind cannot be told from slow webhooks, and counts as right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockLead {
    lead: Millis,
    until: Millis,
}

impl ClockLead {
    /// The lead after an event of the time `at`. `None` if the event changes nothing.
    #[must_use]
    pub fn after(self, at: Millis, received: Millis) -> Option<Self> {
        let sent = received.saturating_sub(TRAVEL_MIN_MS);
        let early = at.checked_sub(sent).filter(|by| (1..=CLOCKS_APART_MS).contains(by))?;
        // Adds a margin, because even the fastest event may have taken longer than `TRAVEL_MIN_MS`. A clock that is far
        // ahead gets a larger one.
        let lead = early + early.clamp(TRAVEL_MIN_MS, 2 * TRAVEL_MIN_MS);
        (lead > self.lead || received >= self.until)
            .then_some(Self { lead, until: received.saturating_add(HOUR_MS) })
    }

    /// A time of the channel by the cluster's clock.
    #[must_use]
    pub const fn correct(self, at: Millis) -> Millis {
        let corrected = at.saturating_sub(self.lead);
        if corrected < self.until { corrected } else { at }
    }
}
