//! Missing units that stay off sale without a time limit, and their release by a person.
//!
//! *Missing* units have left a channel's quantity without an order. If neither an order nor a
//! complete poll follows in time, they are *overdue*, and the channel *lacks orders*. A push could
//! then overwrite sales that nobody records, so none of its listings is raised. A channel also lacks
//! orders while the leader reports that no node can record them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use records::channel::Channel;

use crate::engine::dues::rank;
use crate::engine::{Engine, Work};
use crate::limits::{LOOKED_AT_ONCE_MAX, SETTING_KEEP_MS};
use crate::listing::{Class, Listing, ListingId, Unexplained, WaitReason};
use crate::{Data, Millis, Reply};

/// The units of one listing that wait for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingUnits {
    /// The listing that lacks the units.
    pub listing: ListingId,
    /// Above zero.
    pub units: i64,
    /// When a reading found the first of them missing.
    pub since: Millis,
    /// Why they stay off sale.
    pub reason: WaitReason,
}

impl Engine {
    /// The waiting units of a channel, the most urgent listings first. Visits no other listing.
    pub fn waiting_units(&self, channel: &str) -> impl Iterator<Item = WaitingUnits> {
        let names = self.dues.waiting.of(channel);
        names.flat_map(move |(_, name)| self.waiting_at(&ListingId::parse(channel, name)))
    }

    /// The waiting units of a listing, with one entry for each reason.
    #[must_use]
    pub fn waiting_at(&self, id: &ListingId) -> Vec<WaitingUnits> {
        let listing = self.data.listing_at(id).unwrap_or_default();
        let mut all: Vec<WaitingUnits> = Vec::new();
        for found in listing.discrepancy.unexplained().found() {
            let Some(reason) = found.wait_reason() else { continue };
            let (units, since) = (-found.units, found.since);
            match all.iter_mut().find(|waiting| waiting.reason == reason) {
                Some(waiting) => waiting.units += units,
                None => all.push(WaitingUnits { listing: id.clone(), units, since, reason }),
            }
        }
        all
    }

    /// The names of the listings whose waiting units a poll can end.
    pub(super) fn awaiting_poll(&self, channel: &str) -> impl Iterator<Item = &str> {
        let all = self.dues.waiting.of(channel);
        all.take_while(|(at, _)| *at <= rank(WaitReason::PollAwaited)).map(|(_, name)| name)
    }

    /// The names of the listings that the end of a poll checks. Further ones wait for the next poll.
    pub(super) fn checked_by_poll(&self, channel: &str) -> impl Iterator<Item = &str> {
        let overdue: BTreeSet<&str> =
            self.awaiting_poll(channel).take(LOOKED_AT_ONCE_MAX).collect();
        let timed = self.dues.wakes.of(channel).map(|(_, name)| name);
        let all = overdue.clone().into_iter();
        all.chain(timed.filter(move |name| !overdue.contains(name))).take(LOOKED_AT_ONCE_MAX)
    }

    /// Records that a complete poll has covered a channel's sales up to a time.
    pub(super) fn record_polled_through(&mut self, channel: &str, through: Millis) {
        if let Some(channel) = self.data.channel_mut(channel) {
            channel.polled_through = channel.polled_through.max(through);
        }
    }

    /// Runs the timers of a listing. Returns the differences that have expired.
    ///
    /// A doubt delays raises, and expires only after the poll that it has requested.
    pub(crate) fn wake_listing(&mut self, id: &ListingId, now: Millis) -> Option<Unexplained> {
        let channel = self.data.channels.get(id.channel());
        let keeps_missing = channel.is_some_and(Channel::keeps_missing);
        let unrecorded_from = channel.map_or(Millis::MAX, Channel::unrecorded_from);
        self.change_listing(id, |listing| {
            // An uncounted listing keeps its quantity anyway.
            let may_be_sold = keeps_missing && !listing.discrepancy.is_uncounted();
            listing.discrepancy.unexplained_mut().mark_overdue(now, |found| {
                // The deadline of merged doubts is that of the newest.
                let lacks_poll = unrecorded_from <= found.until.saturating_sub(SETTING_KEEP_MS);
                may_be_sold && (lacks_poll || !found.origin.is_doubtful())
            });
            listing.wake(now)
        })
    }

    /// Stops the raises of each channel that lacks orders, and resumes those of the others.
    pub(crate) fn follow_waiting(&mut self, work: &mut Work) {
        let changed = self.data.channels.iter().filter_map(|(name, channel)| {
            let first = self.dues.waiting.of(name).next();
            let lacks_orders = first.is_some_and(|(at, _)| at == rank(WaitReason::OrdersUnread))
                || self.data.attention.cut_off.contains(name) && channel.keeps_missing();
            (lacks_orders != channel.lacks_orders).then(|| (name.clone(), lacks_orders))
        });
        let changed: Vec<(String, bool)> = changed.collect();
        for (name, lacks_orders) in &changed {
            if let Some(channel) = self.data.channel_mut(name) {
                channel.lacks_orders = *lacks_orders;
            }
        }
        if !changed.is_empty() {
            // A raise that stayed scheduled would push the old quantity over newer sales.
            // The end of an earlier walk in this command must not end the new one.
            work.walked = false;
            self.walk(work);
        }
    }

    /// Returns the units that went missing up to `through` to sale, by a person's decision. Without
    /// a SKU, it takes up to [`LOOKED_AT_ONCE_MAX`] listings with waiting units and all held lines,
    /// and a restore stops waiting for the channel's orders.
    pub fn release_waiting(
        &mut self,
        work: &mut Work,
        channel: &str,
        sku: Option<&str>,
        through: Millis,
    ) -> Reply {
        if !self.data.channels.contains_key(channel) {
            return super::owners::unknown(channel);
        }
        let listings: Vec<ListingId> = if let Some(name) = sku {
            self.called(channel, name)
        } else {
            self.stop_awaiting(work, |_, name| name == channel);
            let waiting = self.dues.waiting.of(channel).take(LOOKED_AT_ONCE_MAX);
            waiting.map(|(_, name)| ListingId::parse(channel, name)).collect()
        };
        let off_sale =
            |listing: Listing| listing.missing() + listing.range.drafts() + listing.range.unpaid();
        let units_of = |data: &Data, id: &ListingId| data.listing_at(id).map_or(0, off_sale);
        let before: Vec<i64> = listings.iter().map(|id| units_of(&self.data, id)).collect();
        self.release_lines(work, through, |id| {
            id.channel() == channel && (sku.is_none() || listings.contains(id))
        });
        for (id, before) in listings.iter().zip(before) {
            self.change_listing(id, |listing| listing.release_missing(through));
            let released = before - units_of(&self.data, id);
            if released > 0 {
                self.keep_released(work, id, released);
            }
            self.resync_listing(work, id, Class::Return);
        }
        Reply::Done
    }
}
