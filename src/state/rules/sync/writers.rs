//! Distinguishes a second program that writes a channel's quantities from customers who buy.
//!
//! Missing units come off every channel, so an app that sets a whole shop to 0 would close all other shops too. Such a
//! program is *evident* once a poll has found no orders for many listings at 0, each far below its stock. Then no shop is
//! lowered or raised for these units. Any other fall may be a flash sale, and lowers all shops.

use alloc::vec::Vec;

use crate::Millis;
use crate::engine::{Engine, Work};
use crate::limits::{ASKED_AFTER_MS, FALLS_TOGETHER_MIN, LISTED_WITHIN_MS};
use crate::listing::{Listing, ListingId, UNKNOWN_UNITS_MAX};

pub use records::sync::writers::SecondWriter;

impl Engine {
    /// Reports a second writer if the number of a listing keeps returning.
    pub(super) fn confirm_writer(&mut self, channel: &str, listing: &Listing) {
        let now = self.data.now;
        if listing
            .discrepancy
            .overwrite()
            .is_some_and(|last| last.paused_until.is_some() && last.is_proven(now))
            && let Some(channel) = self.data.channel_mut(channel)
        {
            channel.second_writer.seen_at = Some(now);
        }
    }

    /// Attributes the emptied listings of a channel to another program, if one is evident after a poll that began at `began`.
    pub(crate) fn detect_writer(
        &mut self,
        work: &mut Work,
        channel: &str,
        waiting: &[ListingId],
        began: Millis,
    ) {
        let is_emptied = |listing: &Listing| {
            listing.range.shown() == Some(0) && listing.missing() > UNKNOWN_UNITS_MAX
        };
        let Some(state) = self.data.channels.get(channel).filter(|state| state.sells()) else {
            return;
        };
        let listings = waiting.iter().filter_map(|id| self.data.listing_at(id)).filter(is_emptied);
        let ages: Vec<Millis> = listings
            .filter_map(|listing| listing.discrepancy.unexplained().missing_since())
            .map(|since| began.saturating_sub(since))
            .filter(|age| *age >= ASKED_AFTER_MS)
            .collect();
        // Where orders are listed late, a flash sale looks the same for minutes.
        let age_min = if state.definition.capabilities().lists_late { LISTED_WITHIN_MS } else { 0 };
        if ages.len() < FALLS_TOGETHER_MIN || ages.iter().all(|age| *age < age_min) {
            return;
        }
        if let Some(channel) = self.data.channel_mut(channel) {
            let writer = &mut channel.second_writer;
            (writer.seen_at, writer.emptied_at) = (Some(work.stamp.now), Some(work.stamp.now));
        }
        for id in waiting {
            let blame = |listing: &mut Listing| {
                is_emptied(listing) && listing.discrepancy.unexplained_mut().blame_writer()
            };
            if self.change_listing(id, blame) == Some(true) {
                work.touch(&id.sku, None);
            }
        }
    }
}
