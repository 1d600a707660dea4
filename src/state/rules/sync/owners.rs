//! Channel owners, pauses, retries, scheduled readings, and the end of an order poll.
//!
//! A channel's *owner* is the one node that pushes quantities to it, while its lease runs. The
//! *epoch* is the log index of the owner's claim, and fences off commands from earlier owners. A
//! *reading* fetches a listing's quantity. Units that it finds gone without an order are *missing*,
//! and become a *question* if no order arrives.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::channel::{Lanes, Owner, Paused, Reading};

use crate::engine::{Engine, Work, shortened};
use crate::listing::{Class, Listing, ListingId, PendingChange, Unexplained};
use crate::listings::expecting::lists_within_ms;
use crate::{Millis, NodeId, Reply, Stamp, limits};

/// Checks for drift pause once a channel has used this part (1/n) of its daily calls, for whatever purpose.
const RECONCILED_PART: u64 = 4;

impl Engine {
    /// Makes a node the owner of a channel, unless another node's lease still runs. All pushes in
    /// flight then count as lost.
    pub fn claim(&mut self, work: &mut Work, channel: &str, node: NodeId) -> Reply {
        let Stamp { index, now } = work.stamp;
        let Some(existing) = self.data.channel_mut(channel) else {
            return unknown(channel);
        };
        if let Some(owner) = existing.owner.as_mut().filter(|owner| owner.node != node)
            && now < owner.lease_until
        {
            // A stand-in owner sees this request, and hands the channel back.
            owner.requested_by = Some(node);
            return Reply::Rejected(alloc::format!("node {} pushes to {channel:?}", owner.node));
        }
        let settled = Lanes::default();
        let mut owner = Owner { node, epoch: index, settled, lease_until: 0, requested_by: None };
        owner.renew(now);
        existing.owner = Some(owner);
        let in_flight = self.flights().of(channel).map(|(_, name)| ListingId::parse(channel, name));
        for id in in_flight.collect::<Vec<_>>() {
            self.change_listing(&id, |listing| listing.mark_push_lost(now));
            work.touch(&id.sku, None);
        }
        Reply::Claimed { epoch: index }
    }

    /// Extends the owner's lease, and counts its API `calls` against the channel's daily quota.
    pub fn renew(&mut self, now: Millis, channel: &str, epoch: u64, calls: u64) -> Reply {
        let Some(owner) = self.owner(channel, epoch) else { return Reply::Fenced };
        owner.renew(now);
        self.spend(now, channel, calls);
        Reply::Done
    }

    /// Ends the lease, so that another node can claim the channel at once. A push that is still in
    /// flight at that claim counts as lost.
    pub fn give_back(&mut self, now: Millis, channel: &str, epoch: u64) -> Reply {
        let Some(owner) = self.owner(channel, epoch) else { return Reply::Fenced };
        owner.lease_until = now;
        owner.requested_by = None;
        Reply::Done
    }

    /// Pauses the pushes to a channel. A node pauses for `for_ms`; a person's pause has no time
    /// limit.
    pub fn pause(
        &mut self,
        now: Millis,
        channel: &str,
        reason: String,
        for_ms: Option<Millis>,
    ) -> Reply {
        let Some(channel) = self.data.channel_mut(channel) else { return unknown(channel) };
        let before = channel.paused.as_ref();
        // A node must not end a person's pause.
        if for_ms.is_some() && before.is_some_and(|paused| paused.until.is_none()) {
            return Reply::Done;
        }
        let cause = shortened(reason);
        let since = before.map_or(now, |paused| paused.since);
        let until = for_ms.map(|time| now + time.min(limits::PAUSE_MS_MAX));
        channel.paused = Some(Paused { since, until, reason: cause });
        Reply::Done
    }

    /// Ends a pause. `owner` is true if the channel's owner asks, which cannot end a person's
    /// pause.
    pub fn resume(&mut self, channel: &str, owner: bool) -> Reply {
        let Some(channel) = self.data.channel_mut(channel) else { return unknown(channel) };
        let stays = |paused: &mut Paused| owner && paused.until.is_none();
        channel.paused.take_if(|paused| !stays(paused));
        Reply::Done
    }

    /// Reads and pushes a SKU at once, or all listings of a channel as its rate allows, some with each command. Failed
    /// listings are tried again. With `release_through`, it [releases](Self::release_waiting) units instead.
    pub fn push_now(
        &mut self,
        work: &mut Work,
        channel: &str,
        sku: Option<String>,
        release_through: Option<Millis>,
    ) -> Reply {
        if let Some(through) = release_through {
            return self.release_waiting(work, channel, sku.as_deref(), through);
        }
        let listed = self.counts(channel).listed > 0;
        let Some(existing) = self.data.channel_mut(channel) else { return unknown(channel) };
        let found = if let Some(name) = sku {
            let places = self.called(channel, &name);
            for id in &places {
                self.change_listing(id, |listing| listing.end_pause(Millis::MAX));
                self.resync_listing(work, id, Class::Sale);
            }
            !places.is_empty()
        } else if listed {
            existing.reading = Some(Reading { bucket: 0, known_by: None });
            self.continue_reading(work);
            true
        } else {
            false
        };
        if found { Reply::Done } else { Reply::Rejected("nothing of this is listed there".into()) }
    }

    /// Checks a channel for drift: listings that were neither read nor set for this long are read, and the channel's
    /// home polls its orders.
    pub fn reconcile(&mut self, work: &mut Work, channel: &str, unknown_for: Millis) -> Reply {
        let now = work.stamp.now;

        let Some(existing) = self.data.channel_mut(channel) else { return unknown(channel) };
        // The proposer may not have seen the last check yet.
        if existing.reconciled.saturating_add(unknown_for) > now {
            return Reply::Done;
        }
        let before = core::mem::replace(&mut existing.reconciled, now);
        // A pass over all listings that a person requested continues where it is. If each check
        // restarted the pass, it would never end.
        let goes_on = |reading: &Reading| reading.known_by.is_none_or(|by| by == before);
        if existing.definition.pushes {
            existing.reading = Some(match existing.reading.filter(goes_on) {
                Some(reading) => Reading { known_by: reading.known_by.and(Some(now)), ..reading },
                None => Reading { bucket: 0, known_by: Some(now.saturating_sub(unknown_for)) },
            });
        }
        if unknown_for > 0 {
            return Reply::Done;
        }
        // A person who asks for the check also wants failed listings to be tried again.
        let failed = self.failures().of(channel).take(limits::WALKED_SKUS_MAX);
        for id in failed.map(|(_, name)| ListingId::parse(channel, name)).collect::<Vec<_>>() {
            self.resync_listing(work, &id, Class::Adjustment);
        }
        Reply::Done
    }

    /// Has one listing read at once.
    pub fn read_now(&mut self, work: &mut Work, channel: &str, name: &str) -> Reply {
        if self.resync_listing(work, &ListingId::parse(channel, name), Class::Sale) {
            return Reply::Done;
        }
        Reply::Rejected("nothing of this is listed there".into())
    }

    /// The failed listing that is tried again next, and when.
    pub(crate) fn next_retry(&self) -> Option<(Millis, ListingId)> {
        let (at, channel, name) = self.dues.retries.first()?;
        Some((at, ListingId::parse(channel, name)))
    }

    /// Retries the failed listings whose backoff has ended.
    pub(crate) fn retry_failed(&mut self, work: &mut Work) {
        for _ in 0..limits::EXPIRED_PER_COMMAND_MAX {
            let due = self.next_retry().filter(|(time, _)| *time <= work.stamp.now);
            let Some((_, id)) = due else { return };
            self.resync_listing(work, &id, Class::Return);
        }
    }

    /// Retries the failed listings of a SKU, because their channel reported something about the
    /// SKU.
    pub(crate) fn retry_reported(&mut self, work: &mut Work, channel: &str, id: &str, sku: &str) {
        let Some(sku) = self.data.names.resolve(channel, Some(id), Some(sku)) else { return };
        for listing_id in self.called(channel, &sku) {
            if self.data.listing_at(&listing_id).is_some_and(|listing| listing.is_refused()) {
                self.resync_listing(work, &listing_id, Class::Return);
            }
        }
    }

    /// The next channel whose listings are to be read, and how far its reading has come. A check for drift pauses while
    /// many listings wait, or once much of the day's calls is used.
    #[must_use]
    pub fn next_scan(&self) -> Option<(&str, Reading)> {
        self.data.channels.iter().find_map(|(name, channel)| {
            let reading = channel.reading?;
            let (per_day, spent) = (channel.definition.per_day, channel.spent(self.data.now));
            let rests = reading.known_by.is_some()
                && (self.due().count(name) > limits::RECONCILED_AT_ONCE_MAX
                    || per_day > 0 && spent >= per_day / RECONCILED_PART);
            (!rests).then_some((name.as_str(), reading))
        })
    }

    /// Continues the reading of all listings of a channel. It takes whole buckets, so a few more SKUs than the limit.
    pub fn continue_reading(&mut self, work: &mut Work) {
        let next = self.next_scan().map(|(name, reading)| (name.to_string(), reading));
        let Some((channel, reading)) = next else { return };
        let mut bucket = reading.bucket;
        let max = match reading.known_by {
            Some(_) => limits::RECONCILED_AT_ONCE_MAX,
            None => usize::MAX,
        };
        let spares = self.spares_calls(&channel, reading);
        let is_meant = |listing: Listing| {
            let is_scarce =
                spares && listing.spec.settings.get("api").is_some_and(|api| api == "trading");
            let earlier = if is_scarce { limits::DAY_MS } else { 0 };
            // Skip listings that already wait for a retry or a timer, or they would never become
            // certain.
            let waits = listing.push.error().is_some() || listing.wakes_at().is_some();
            reading.known_by.is_none_or(|by| !waits && listing.known_at() + earlier <= by)
        };
        let (mut count, mut listed, mut more) = (0, Vec::new(), true);
        while count < limits::WALKED_SKUS_MAX && listed.len() < max && more {
            let skus = self.data.stock.keys_in(bucket);
            more = skus.is_some();
            for sku in skus.into_iter().flatten() {
                count += 1;
                let listings = self.data.listed_on(&channel, sku);
                let meant = listings.filter(|(_, listing)| is_meant(listing.get()));
                listed.extend(meant.map(|(key, _)| ListingId { key, sku: sku.clone() }));
            }
            bucket += 1;
        }
        if let Some(channel) = self.data.channel_mut(&channel) {
            channel.reading = more.then_some(Reading { bucket, ..reading });
        }
        for id in listed {
            if reading.known_by.is_none() {
                self.change_listing(&id, |listing| listing.end_pause(Millis::MAX));
            }
            self.resync_listing(work, &id, Class::Adjustment);
        }
    }

    /// Returns true for a scheduled check of a channel without a daily limit. Such a check reads
    /// listings of eBay's Trading API only once a day, because that API allows few calls.
    fn spares_calls(&self, channel: &str, reading: Reading) -> bool {
        self.data.channels.get(channel).is_some_and(|channel| {
            channel.definition.per_day == 0 && reading.known_by < Some(channel.reconciled)
        })
    }

    /// The listings that a name on a channel stands for. The name of a SKU stands for all its listings there.
    pub(super) fn called(&self, channel: &str, name: &str) -> Vec<ListingId> {
        let named = ListingId::parse(channel, name);
        if named.key.is_first() {
            let listings = self.data.listed_on(channel, &named.sku);
            return listings.map(|(key, _)| ListingId { key, sku: named.sku.clone() }).collect();
        }
        let is_known = self.data.listing_at(&named).is_some();
        is_known.then_some(named).into_iter().collect()
    }

    /// Has a listing read, and pushed to if it shows a wrong quantity. Returns false if there is no such listing.
    pub(crate) fn resync_listing(&mut self, work: &mut Work, id: &ListingId, class: Class) -> bool {
        let listed = self.change_listing(id, |listing| {
            listing.push.clear_shadow();
            listing.retry();
        });
        if listed.is_some() {
            work.touch(&id.sku, Some(PendingChange::new(class, work.stamp.now)));
        }
        listed.is_some()
    }

    /// Counts API calls to a channel.
    pub(crate) fn spend(&mut self, now: Millis, channel: &str, calls: u64) {
        let begins_ms = self.quota_day_begins_ms(channel);
        if calls > 0
            && let Some(channel) = self.data.channel_mut(channel)
        {
            channel.spend(calls, now, begins_ms);
        }
    }

    /// The time after midnight UTC at which a channel's daily quota is renewed.
    fn quota_day_begins_ms(&self, channel: &str) -> Millis {
        self.data
            .channels
            .get(channel)
            .map_or(0, |channel| channel.definition.capabilities().quota_day_begins_ms)
    }

    /// The owner of a channel, if `epoch` is its current epoch.
    pub(crate) fn owner(&mut self, channel: &str, epoch: u64) -> Option<&mut Owner> {
        let owner = self.data.channel_mut(channel)?.owner.as_mut();
        owner.filter(|owner| owner.epoch == epoch)
    }

    /// Records that all orders of the poll that started at `began` have arrived. Differences found
    /// well before the poll can no longer be explained, and become questions.
    pub(crate) fn record_poll_end(&mut self, work: &mut Work, channel: &str, began: Millis) {
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        let through = began.saturating_sub(lists_within_ms(channel_state));
        let requested_by = began.saturating_sub(channel_state.lists_most_within_ms());
        let is_complete = !self.awaits_fetch(channel, requested_by);
        if is_complete {
            self.stop_awaiting(work, |restored, name| name == channel && restored.at <= began);
        }
        self.data.advance_connection(channel, began);
        if let Some(channel) = self.data.channel_mut(channel) {
            channel.erp.opening.take_if(|request| *request <= began);
        }
        if !is_complete {
            return;
        }
        self.record_polled_through(channel, requested_by.min(work.stamp.now));
        let deferred = self.deferred_skus(channel);
        let waiting: Vec<ListingId> = self
            .checked_by_poll(channel)
            .map(|name| ListingId::parse(channel, name))
            .filter(|id| !deferred.contains(id.sku.as_str()))
            .collect();
        let waiting = self.check_drafts(work, waiting, requested_by, through);
        self.detect_writer(work, channel, &waiting, began);
        let is_many = self.have_many_changed(channel, &waiting, requested_by);
        let mut ended: Vec<(ListingId, Unexplained)> = Vec::new();
        for id in waiting {
            let listed = |listing: &mut Listing| {
                let is_changed = listing.discrepancy.unexplained_mut().record_poll(requested_by);
                let mut edits =
                    listing.end_listed(through).or(is_changed.then(Unexplained::default))?;
                // Only a poll rules out the orders that would explain the same units.
                listing.explain_by_lost_difference(&mut edits);
                Some(edits)
            };
            let edits = self.change_listing(&id, listed).flatten();
            ended.extend(edits.map(|edits| (id, edits)));
        }
        self.follow_transfers(work, &mut ended);
        for (id, edits) in ended {
            self.ask(work, &id, edits, is_many);
            work.touch(&id.sku, None);
        }
    }
}

pub(super) fn unknown(channel: &str) -> Reply {
    Reply::Rejected(types::errors::channel_unknown(channel))
}
