//! The steps around every command: timers before its own rule, and derived updates after it.
//!
//! A rule *touches* each SKU that it changes, in the command's `Work`. The updates then recompute
//! the *shares* (each listing's part of the stock) of these SKUs, schedule pushes to *stale*
//! listings (those whose channel may show a wrong quantity), and create notices for people.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::allocation::Exposures;
use crate::command::Command;
use crate::engine::work::PendingShares;
use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::messages::OrderCause;
use crate::{Effects, Millis, Stamp, limits};

impl Engine {
    /// Begins a command: advances the time, and ends what has expired.
    pub fn begin_work(&mut self, stamp: Stamp) -> Work {
        let now = stamp.now.max(self.data.now).min(limits::TIME_MAX);
        let stamp = Stamp { now, ..stamp };
        self.data.advance_time(now);
        let mut work = Work {
            stamp,
            effects: Effects::default(),
            token: None,
            touched: BTreeMap::new(),
            before: BTreeMap::new(),
            shares: PendingShares::default(),
            walked: false,
            notices: Vec::new(),
            scans_left: limits::LOOKED_AT_MAX,
            places: BTreeMap::new(),
            previous_order: None,
            is_unpaid: false,
            drawn_deliveries: Vec::new(),
        };
        self.expire(&mut work);
        work
    }

    /// Ends a command, and returns the effects that the node must carry out.
    pub fn finish_work(&mut self, mut work: Work) -> Effects {
        self.journal.cause = OrderCause::Ledger;
        self.update_dependents(&mut work);
        self.publish_changes(&mut work);
        work.effects
    }

    fn expire(&mut self, work: &mut Work) {
        let now = work.stamp.now;
        let letters = self.data.expire_deliveries(now);
        work.effects.dropped.extend(letters);
        self.data.expire_movement_ids(now);

        self.data.expire_notices(now);
        self.data.expire_drifts(now);
        self.data.expire_erasures(now);
        self.data.expire_changes(now);
        self.expire_holds(work);
        self.expire_unpaid(work);
        self.data.expire_checkouts(now);
        self.data.expire_returns(now);
        self.expire_waits(work);
        self.retry_failed(work);
        self.end_closures(work);
        self.expire_restore(work);
        self.topics(work).wake();
        self.data.expire_reservations(now);
        self.expire_orders(now);
        self.summarise(now);
        for _ in 0..limits::EXPIRED_PER_COMMAND_MAX {
            let first = self.dues.wakes.first().filter(|(time, ..)| *time <= now);
            let Some((_, channel, name)) = first else { break };
            let id = ListingId::parse(channel, name);
            let ended = self.wake_listing(&id, now);
            self.ask(work, &id, ended.unwrap_or_default(), false);
            work.touch(&id.sku, None);
        }
    }

    /// Replaces other spellings and former names in a command. It must not make a SKU under such a name.
    pub fn update_names(&self, command: &mut Command) {
        self.respell(command);
        if self.data.names.renames.last() > 0 {
            command.for_each_sku(|sku| *sku = self.data.current_sku(sku).into());
        }
    }

    /// Updates what depends on the changed SKUs: shares, stale listings and notices.
    fn update_dependents(&mut self, work: &mut Work) {
        self.empty_former_places(work);
        let changed: Vec<_> = work.touched.keys().cloned().collect();
        self.follow_catalogues(work, &changed);
        self.work_off_named(work);
        self.match_restocks(work);
        let changed: Vec<_> = work.touched.keys().cloned().collect();
        for sku in &changed {
            self.cover_committed(work, sku);
            self.trim_mirrors(work, sku);
            self.fit_blocked(work, sku);
            self.trim_unfound(work, sku);
            self.take_first_counts(work, sku);
        }
        self.move_short_orders(work, &changed);
        for order in core::mem::take(&mut work.drawn_deliveries) {
            self.replan_delivery(&order, |_| {});
        }
        for movement in &work.effects.movements {
            self.record_location(&movement.location);
        }
        self.settle_edits(work);
        self.follow_waiting(work);
        self.touch_related(work);
        self.divide_among_kits(work);
        let touched = core::mem::take(&mut work.touched);
        for sku in touched.keys() {
            self.remove_leaving_listings(work, sku);
            self.keep_uncounted_units(sku);
            self.share_out(work, sku);
        }
        self.follow_removals();
        self.deferred_edits.clear();
        // Exposures (units that listings may still sell) do not change below, so they are added up once. The quantities
        // of kits depend on overlaps, so the overlaps come first.
        let mut exposures = Exposures::default();
        for sku in touched.keys() {
            self.record_overlap(sku, &mut exposures);
        }
        for (sku, cause) in touched {
            self.refresh(&sku, cause, &mut exposures);
        }
        if work.walked {
            self.data.end_walk();
            self.forget_former_places();
        }
        self.follow_connections();
        self.give_notices(work);
    }

    /// Marks the kits and components of changed SKUs as changed too, because the quantities that they may show depend
    /// on each other.
    fn touch_related(&self, work: &mut Work) {
        if self.data.kits.recipes().is_empty() {
            return;
        }
        for (sku, cause) in work.touched.clone() {
            for related in self.data.kits.related(&sku) {
                work.touch(&related, cause);
            }
        }
    }

    /// When the next timer is due. Every command runs the timers that are due.
    #[must_use]
    pub fn next_timer(&self) -> Option<Millis> {
        let data = &self.data;
        let timers = [
            (!data.names.ready().is_empty()).then_some(data.now),
            self.dues.wakes.first().map(|(time, ..)| time),
            self.holds.first().map(|(time, _)| *time),
            self.held_ends.first().map(|(time, _)| *time).filter(|time| *time < Millis::MAX),
            self.next_retry().map(|(time, _)| time),
            data.catalogues.awaits_until(),
            self.opens_at(),
            self.lists.wakes_at(),
        ];
        let paused = data.channels.iter().map(|(name, channel)| {
            let waits = self.dues.due.count(name) + self.dues.flights.count(name) > 0;
            if waits { channel.goes_on_at(data.now) } else { None }
        });
        timers.into_iter().chain(paused).flatten().min()
    }

    /// Takes the units of the next outdated location off sale.
    pub fn outdate_location(&mut self, work: &mut Work) {
        let Some(location) = self.data.next_outdated().map(|(_, at)| at.clone()) else { return };
        if self.data.location_kinds.mirrors.contains_key(&location) {
            self.data.outdate_mirror(&location);
        } else if let Some(name) = self.data.supplier_feed(&location).map(|(name, _)| name.clone())
        {
            self.data.outdate_feed(&name);
        }
        self.walk(work);
    }
}
