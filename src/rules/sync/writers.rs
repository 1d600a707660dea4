//! Distinguishes a second program that writes a channel's quantities from customers who buy.
//!
//! A listing *falls* when it shows fewer units than its orders explain. These units are *missing*,
//! and become a *drift* if no order arrives.
//!
//! Missing units count as sold, so they come off every channel. An app that sets a whole shop to 0 would close all other
//! shops too. A flash sale whose webhooks are lost looks the same until the channel is asked for its orders. So the
//! verdict waits for a poll: many listings fell together, and orders explained fewer falls than are left.
//!
//! The verdict only frees the other channels. The channel itself is not raised before it has had the time to list its
//! orders, so a wrong verdict sells nothing twice in `split`. A person is told only after that time, when the falls have
//! become drifts, or at once if many listings with more than a few units were emptied.

use alloc::vec::Vec;

use super::edits::EditMode;
use crate::Millis;
use crate::limits::{self, FALLS_TOGETHER_MIN, MINUTE_MS};
use crate::listing::{Listing, ListingId, UNKNOWN_UNITS_MAX};
use crate::machine::{Engine, Work};

pub use stored::sync::writers::SecondWriter;

impl Engine {
    /// Reports a suspected second writer, if this drift of a listing confirms it.
    pub(super) fn confirm_writer(&mut self, channel: &str, listing: &Listing, units: i64) {
        let now = self.data.now;
        let Some(channel) = self.data.channel_mut(channel) else { return };
        let (timeout, writer) = (channel.order_timeout_ms(), &mut channel.second_writer);
        let mut is_proven = listing.discrepancy.overwrite().is_some_and(|last| last.is_proven(now));
        if units < 0 && writer.fell_at.is_some_and(|at| now <= at + timeout) {
            let is_together = now <= writer.drifted_at + limits::LISTED_WITHIN_MS;
            writer.drifts = if is_together { writer.drifts.saturating_add(1) } else { 1 };
            writer.drifted_at = now;
            is_proven |= writer.drifts >= FALLS_TOGETHER_MIN;
        }
        if is_proven {
            writer.seen_at = Some(now);
        }
    }

    /// Withdraws the report of a second writer, after a late order, if the channel has no drift left.
    pub(super) fn withdraw_writer(&mut self, channel: &str) {
        if self
            .data
            .channels
            .get(channel)
            .is_some_and(|channel| channel.second_writer.seen_at.is_some())
            && self.data.drifts.by_listing.entries().iter().all(|(id, _)| id.channel() != channel)
            && let Some(existing) = self.data.channel_mut(channel)
        {
            existing.second_writer = SecondWriter::default();
        }
    }

    /// Attributes a channel's missing units to a second writer if many listings fell together. Runs
    /// after a poll that began at `began`.
    pub(crate) fn detect_writer(
        &mut self,
        work: &mut Work,
        channel: &str,
        waiting: &[ListingId],
        began: Millis,
    ) {
        let now = work.stamp.now;
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        if channel_state.definition.shows_on_hand() {
            return;
        }
        // Where a purchase is listed only once it is paid, a poll says nothing about a few units.
        let units_min = if channel_state.definition.capabilities().lists_when_paid {
            limits::DRIFT_MIN
        } else {
            1
        };
        let through = began.saturating_sub(limits::ASKED_AFTER_MS);
        let fell = |id| {
            let listing = self.data.listing_at(id)?;
            let since = listing
                .discrepancy
                .unexplained()
                .missing_since()
                .filter(|since| *since <= through)?;
            (listing.missing() >= units_min).then_some(since)
        };
        let mut fallen: Vec<Millis> = waiting.iter().filter_map(fell).collect();
        fallen.sort_unstable();
        let later = fallen.iter().skip(FALLS_TOGETHER_MIN - 1);
        let is_together = fallen.iter().zip(later).any(|(first, last)| *last <= first + MINUTE_MS);
        if !is_together {
            return;
        }
        let is_evident = self.is_writer_evident(waiting);
        // Where people edit quantities, many falls are probably their own bulk import.
        if !is_evident && self.data.edit_mode(channel) != EditMode::Overwrite {
            return;
        }
        let Some(channel) = self.data.channel_mut(channel) else { return };
        let writer = &mut channel.second_writer;
        writer.advance(now);
        if fallen.len() <= writer.explained.saturating_add(writer.explained_before) {
            return;
        }
        writer.fell_at = Some(now);
        if is_evident {
            writer.seen_at = Some(now);
        }
        // Listings that fell later have the same cause.
        for id in waiting {
            let blame =
                |listing: &mut Listing| listing.discrepancy.unexplained_mut().blame_writer();
            if self.change_listing(id, blame) == Some(true) {
                work.touch(&id.sku, None);
            }
        }
    }

    /// Returns true if many listings fell to 0 by more units than orders would take.
    fn is_writer_evident(&self, waiting: &[ListingId]) -> bool {
        let listings = waiting.iter().filter_map(|id| self.data.listing_at(id));
        let emptied = listings.filter(|listing| {
            listing.range.shown() == Some(0) && listing.missing() > UNKNOWN_UNITS_MAX
        });
        emptied.count() >= FALLS_TOGETHER_MIN
    }
}
