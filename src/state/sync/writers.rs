//! Tells a second program that writes a channel's quantities from customers who buy.
//!
//! Missing units count as sold, so they come off every channel. An app that sets a whole shop to 0 would close all other
//! shops too. A flash sale whose webhooks are lost looks the same until the channel is asked for its orders. So the
//! verdict waits for a poll: many listings fell together, and orders explained fewer falls than are left.
//!
//! The verdict only frees the other channels. The channel itself is not raised before it has had the time to list its
//! orders, so a wrong verdict sells nothing twice in `split`.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{self, FALLS_TOGETHER_MIN, MINUTE_MS};
use crate::listing::{Listing, Place};
use crate::machine::{State, Work};

/// The evidence for and against a second program that writes to a channel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondWriter {
    /// When one was last recognised.
    pub seen_at: Option<Millis>,
    /// When many listings were last found to have fallen together.
    fell_at: Option<Millis>,
    /// The minute of `explained`, counted from the Unix epoch.
    minute: u64,
    /// Orders that explained missing units in that minute.
    explained: usize,
    /// The same for the minute before.
    explained_before: usize,
}

impl SecondWriter {
    /// Returns true if many listings have just fallen together. Further falls then have the same cause.
    pub(crate) fn is_at_work(&self, now: Millis) -> bool {
        self.fell_at.is_some_and(|at| now < at + MINUTE_MS)
    }

    /// Counts an order that explained missing units.
    pub(crate) const fn note_explained(&mut self, now: Millis) {
        self.advance(now);
        self.explained = self.explained.saturating_add(1);
    }

    const fn advance(&mut self, now: Millis) {
        let minute = now / MINUTE_MS;
        if minute != self.minute {
            self.explained_before = if minute == self.minute + 1 { self.explained } else { 0 };
            (self.minute, self.explained) = (minute, 0);
        }
    }
}

impl State {
    /// Judges the missing units of a channel's listings, after a poll that began at `began`.
    pub(crate) fn look_for_writer(
        &mut self,
        work: &mut Work,
        channel: &str,
        waiting: &[Place],
        began: Millis,
    ) {
        let now = work.stamp.now;
        let Some(known) = self.data.channels.get(channel) else { return };
        if known.definition.shows_on_hand() {
            return;
        }
        // Where a purchase is listed only once it is paid, a poll says nothing about a few units.
        let units_min =
            if known.definition.capabilities().lists_when_paid { limits::DRIFT_MIN } else { 1 };
        let through = began.saturating_sub(limits::ASKED_AFTER_MS);
        let fell = |place| {
            let listing = self.data.listing_at(place)?;
            let since = listing.unexplained.missing_since().filter(|since| *since <= through)?;
            (listing.missing() >= units_min).then_some(since)
        };
        let mut fallen: Vec<Millis> = waiting.iter().filter_map(fell).collect();
        fallen.sort_unstable();
        let later = fallen.iter().skip(FALLS_TOGETHER_MIN - 1);
        let is_together = fallen.iter().zip(later).any(|(first, last)| *last <= first + MINUTE_MS);
        let Some(known) = self.data.channels.get_mut(channel).filter(|_| is_together) else {
            return;
        };
        let writer = &mut known.second_writer;
        writer.advance(now);
        if fallen.len() <= writer.explained.saturating_add(writer.explained_before) {
            return;
        }
        (writer.seen_at, writer.fell_at) = (Some(now), Some(now));
        // Listings that fell later have the same cause.
        for place in waiting {
            let blame = |listing: &mut Listing| listing.unexplained.blame_writer();
            if self.change_listing(place, blame) == Some(true) {
                work.touch(&place.1, None);
            }
        }
    }
}
