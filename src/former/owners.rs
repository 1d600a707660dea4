//! Owners of channels: which node pushes, for how long, and whether pushes are paused.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::channel::{LanesV1, OwnerV1, PausedV1, ReadingV1};
use crate::limits;
use crate::listing::{ClassV1, ListingV1, Place, StaleV1};
use crate::machine::{StampV1, StateV1, WorkV1};
use crate::{Id, Millis, NodeId, ReplyV1};

/// Checks for drift may use one in this many of a day's calls.
const RECONCILED_PART: u64 = 4;

impl StateV1 {
    /// Makes a node the owner of a channel, unless the lease of another node still runs.
    pub(crate) fn claim(&mut self, work: &mut WorkV1, channel: &str, node: NodeId) -> ReplyV1 {
        let StampV1 { index, now } = work.stamp;
        let Some(known) = self.data.channels.get_mut(channel) else {
            return unknown(channel);
        };
        if let Some(owner) = known.owner.as_mut().filter(|owner| owner.node != node)
            && now < owner.lease_until
        {
            // An owner that only stands in gives the channel back in good order.
            owner.wanted_by = Some(node);
            return ReplyV1::Rejected(alloc::format!("node {} pushes to {channel:?}", owner.node));
        }
        let settled = LanesV1::default();
        let mut owner = OwnerV1 { node, epoch: index, settled, lease_until: 0, wanted_by: None };
        owner.renew(now);
        known.owner = Some(owner);
        let in_flight: Vec<Id> = self.flights().of(channel).map(|(_, sku)| sku.into()).collect();
        for sku in in_flight {
            let place = (channel.into(), sku);
            self.change_listing(&place, |listing| listing.abandon(now));
            work.touch(&place.1, None);
        }
        ReplyV1::Claimed { epoch: index }
    }

    pub(crate) fn renew(&mut self, now: Millis, channel: &str, epoch: u64, calls: u64) -> ReplyV1 {
        let Some(owner) = self.owner(channel, epoch) else { return ReplyV1::Fenced };
        owner.renew(now);
        self.spend(now, channel, calls);
        ReplyV1::Done
    }

    /// Ends the lease, so that another node can claim the channel at once. A push that is still in flight then counts
    /// as lost.
    pub(crate) fn give_back(&mut self, now: Millis, channel: &str, epoch: u64) -> ReplyV1 {
        let Some(owner) = self.owner(channel, epoch) else { return ReplyV1::Fenced };
        owner.lease_until = now;
        owner.wanted_by = None;
        ReplyV1::Done
    }

    pub(crate) fn pause(
        &mut self,
        now: Millis,
        channel: &str,
        why: String,
        for_ms: Option<Millis>,
    ) -> ReplyV1 {
        let Some(known) = self.data.channels.get_mut(channel) else { return unknown(channel) };
        let before = known.paused.as_ref();
        // A node must not end a person's pause.
        if for_ms.is_some() && before.is_some_and(|paused| paused.until.is_none()) {
            return ReplyV1::Done;
        }
        let why = shortened(why);
        let since = before.map_or(now, |paused| paused.since);
        let until = for_ms.map(|time| now + time.min(limits::PAUSE_MS_MAX));
        known.paused = Some(PausedV1 { since, until, why });
        ReplyV1::Done
    }

    pub(crate) fn resume(&mut self, channel: &str, owner: bool) -> ReplyV1 {
        let Some(known) = self.data.channels.get_mut(channel) else { return unknown(channel) };
        let stays = |paused: &mut PausedV1| owner && paused.until.is_none();
        known.paused.take_if(|paused| !stays(paused));
        ReplyV1::Done
    }

    /// Reads and pushes a SKU at once, or all listings of a channel as its rate allows, some with each command. Failed
    /// listings are tried again.
    pub(crate) fn push_now(
        &mut self,
        work: &mut WorkV1,
        channel: &str,
        sku: Option<String>,
    ) -> ReplyV1 {
        let listed = self.counts(channel).listed > 0;
        let Some(known) = self.data.channels.get_mut(channel) else { return unknown(channel) };
        let found = if let Some(sku) = sku {
            self.push_anew(work, &(channel.into(), sku.into()), ClassV1::Sale)
        } else if listed {
            known.reading = Some(ReadingV1 { bucket: 0, known_by: None });
            self.read_on(work)
        } else {
            false
        };
        if found {
            ReplyV1::Done
        } else {
            ReplyV1::Rejected("nothing of this is listed there".into())
        }
    }

    /// Checks a channel for drift: listings that were neither read nor set for this long are read, and the channel's
    /// home polls its orders.
    pub(crate) fn reconcile(
        &mut self,
        work: &mut WorkV1,
        channel: &str,
        unknown_for: Millis,
    ) -> ReplyV1 {
        let now = work.stamp.now;
        let Some(known) = self.data.channels.get_mut(channel) else { return unknown(channel) };
        // The proposer may not know yet that it was done.
        if known.reconciled.saturating_add(unknown_for) > now {
            return ReplyV1::Done;
        }
        let before = core::mem::replace(&mut known.reconciled, now);
        // A reading that a person asked for goes on where it is. Started anew by each request, it would never come to
        // its end.
        let goes_on = |reading: &ReadingV1| reading.known_by.is_none_or(|by| by == before);
        if known.definition.pushes {
            known.reading = Some(match known.reading.filter(goes_on) {
                Some(reading) => ReadingV1 { known_by: reading.known_by.and(Some(now)), ..reading },
                None => ReadingV1 { bucket: 0, known_by: Some(now.saturating_sub(unknown_for)) },
            });
        }
        ReplyV1::Done
    }

    /// The next channel whose listings are to be read, and how far that is. A check for drift rests while many listings
    /// wait, or when much of a day's calls is used up.
    pub(crate) fn goes_on_reading(&self) -> Option<(&str, ReadingV1)> {
        self.data.channels.iter().find_map(|(name, known)| {
            let reading = known.reading?;
            let (per_day, spent) = (known.definition.per_day, known.spent(self.data.now));
            let rests = reading.known_by.is_some()
                && (self.due().count(name) > limits::RECONCILED_AT_ONCE_MAX
                    || per_day > 0 && spent >= per_day / RECONCILED_PART);
            (!rests).then_some((name.as_str(), reading))
        })
    }

    /// Continues the reading of all listings of a channel. It takes whole buckets, so a few more SKUs than the limit.
    /// Returns false if there was none to continue.
    pub(crate) fn read_on(&mut self, work: &mut WorkV1) -> bool {
        let next = self.goes_on_reading().map(|(name, reading)| (name.to_string(), reading));
        let Some((channel, reading)) = next else { return false };
        let mut bucket = reading.bucket;
        let most = match reading.known_by {
            Some(_) => limits::RECONCILED_AT_ONCE_MAX,
            None => usize::MAX,
        };
        let is_meant = |listing: ListingV1| {
            // Listings that will be read soon in any case are left to that, or they would never become certain.
            let waits = listing.fault.is_some() || listing.wakes_at().is_some();
            reading.known_by.is_none_or(|by| !waits && listing.known_at() <= by)
        };
        let (mut count, mut listed, mut more) = (0, Vec::new(), true);
        while count < limits::WALKED_SKUS_MAX && listed.len() < most && more {
            let skus = self.data.stock.keys_in(bucket);
            more = skus.is_some();
            for sku in skus.into_iter().flatten() {
                count += 1;
                let listing = self.data.listing(&channel, sku);
                if listing.is_some_and(is_meant) {
                    listed.push(sku.clone());
                }
            }
            bucket += 1;
        }
        if let Some(known) = self.data.channels.get_mut(&channel) {
            known.reading = more.then_some(ReadingV1 { bucket, ..reading });
        }
        for sku in listed {
            self.push_anew(work, &(channel.as_str().into(), sku), ClassV1::Adjustment);
        }
        true
    }

    /// Has a listing read, and pushed to if it shows a wrong quantity. Returns false if there is no such listing.
    fn push_anew(&mut self, work: &mut WorkV1, place: &Place, class: ClassV1) -> bool {
        let listed = self.change_listing(place, |listing| {
            listing.fault = None;
            listing.shadow = None;
            listing.unsure |= listing.in_flight.is_none();
        });
        if listed.is_some() {
            work.touch(&place.1, Some(StaleV1::new(class, work.stamp.now)));
        }
        listed.is_some()
    }

    /// Counts API calls to a channel.
    pub(crate) fn spend(&mut self, now: Millis, channel: &str, calls: u64) {
        if let Some(known) = self.data.channels.get_mut(channel).filter(|_| calls > 0) {
            known.spend(calls, now);
        }
    }

    /// The owner of a channel, if `epoch` is its current epoch.
    pub(crate) fn owner(&mut self, channel: &str, epoch: u64) -> Option<&mut OwnerV1> {
        let owner = self.data.channels.get_mut(channel)?.owner.as_mut();
        owner.filter(|owner| owner.epoch == epoch)
    }

    /// All that a channel lists as changed is in that it listed at a time: sales that plain sets erased are, if
    /// they were listed by then.
    pub(crate) fn looked(&mut self, now: Millis, channel: &str, began: Millis) {
        let heard = began.saturating_sub(limits::LISTED_WITHIN_MS);
        let waiting = self.wakes().of(channel).take(limits::LOOKED_AT_ONCE_MAX);
        let waiting: Vec<Id> = waiting.map(|(_, sku)| sku.into()).collect();
        for sku in waiting {
            self.change_listing(&(channel.into(), sku), |listing| listing.hear(heard, now));
        }
    }
}

/// Cuts a reason to the length that is kept.
pub(crate) fn shortened(mut reason: String) -> String {
    while reason.len() > limits::REASON_LEN_MAX {
        reason.pop();
    }
    reason
}

fn unknown(channel: &str) -> ReplyV1 {
    ReplyV1::Rejected(alloc::format!("there is no channel {channel:?}"))
}
