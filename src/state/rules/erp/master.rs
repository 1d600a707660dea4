//! Makes levels follow their *master*: an ERP that gets no pushes. Its finished moves can be corrected, so their sum is not its stock.
//!
//! Each reading sets the stock on hand to the ERP's, less the [pending shipments](super::pending). The ERP's movements are
//! recorded too, but they only explain the history and bridge the time until the next reading. Demand in the ERP that no
//! order commits is [blocked](super::free). A reading that may have crossed a movement can only block units.
//!
//! No difference waits for a person. Three kinds are listed as drifts, which need no attention, so that a person can decide otherwise:
//!
//! | drift | accepting it | rejecting it |
//! | --- | --- | --- |
//! | a reading replaced a number that was entered here, also before the level followed | closes it | restores that number |
//! | the ERP's number was rejected | takes the ERP's number | changes nothing |
//! | the ERP lacks shipments after a day, and no delivery order is due for them | takes the ERP's number | makes them a rejection |
//!
//! A rejection also ends with a count in the ERP, or once both agree.

use alloc::string::String;

use records::channel::Channel;
use records::channel::connections::Stage;

use super::OnHand;
use super::inherited::{Inherited, inherit};
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{Comparison, ErpLevel, Level, LevelCount, MovementKind};
use crate::limits::{DRIFTS_MAX, HOUR_MS, LEVEL_MAX};
use crate::listing::{Evidence, ListingId, ListingKey};
use crate::stock::booking::NewMovement;
use crate::{Amount, Id, Millis};

/// The effect of a reading on a level.
struct Reading {
    /// The level's next comparison.
    compared: Comparison,
    /// The change of its stock on hand.
    correction: Amount,
    /// The time of the count that the reading completes.
    counted: Option<Millis>,
    /// True if it replaces a number that was entered here.
    replaces: bool,
    /// The shipments that were pending before the level followed.
    inherited: Inherited,
}

fn drift_id(channel: &str, sku: &str, location: &str) -> ListingId {
    ListingId { key: ListingKey::of_location(channel, location), sku: sku.into() }
}

/// The amount to block. Reserved and expired units stay blocked although orders lack them. Other demand gives way.
fn to_block(level: &Level, erp: &ErpLevel) -> Amount {
    let uncommitted = level.exact_on_hand() - level.exact_committed();
    // A reading that crossed a movement is only a cap, so that the movement is not deducted again.
    let cap = erp.free.units + level.followed().unwrap_or_default().kept;
    let demand = if erp.free.is_changing { erp.excess.max(uncommitted - cap) } else { erp.excess };
    demand.min(uncommitted).max(erp.free.taken().min(erp.blocked)).positive()
}

impl Data {
    /// Returns true for a connected ERP without pushes.
    pub(crate) fn can_be_master(&self, name: &str) -> bool {
        self.channels.get(name).is_some_and(|Channel { definition, leaving, .. }| {
            definition.shows_on_hand() && !definition.pushes && leaving.is_none()
        }) && self.connections.stage(name) == Stage::Done
    }

    /// The ERP whose readings set a level.
    #[must_use]
    pub fn master_of(&self, sku: &str, location: &str) -> Option<Id> {
        self.level(sku, location)?.followed().filter(|followed| !followed.is_unreported)?;
        self.followed_erp(sku, location)
    }

    /// The same, also while that ERP has no product for the level.
    pub(super) fn followed_erp(&self, sku: &str, location: &str) -> Option<Id> {
        let compared = self.level(sku, location)?.compared?;
        let is_followed = compared.followed.is_some() && self.can_be_master(&compared.channel);
        is_followed.then_some(compared.channel)
    }
}

impl Engine {
    /// The units of a level's lasting drift: a rejection, and overdue shipments.
    fn lasting_drift(&self, sku: &str, compared: &Comparison) -> i64 {
        let overdue = compared.pending_through(self.overdue_through(sku, compared));
        (overdue - compared.followed.unwrap_or_default().kept).floor()
    }

    /// The units of a level's lasting drift, if the list of drifts must change.
    fn drift_to_list(&self, id: &ListingId, compared: &Comparison) -> Option<i64> {
        let units = self.lasting_drift(&id.sku, compared);
        let is_due = match self.data.drifts.by_listing.get(id) {
            Some(drift) => drift.units != units && (units != 0 || compared.is_listed),
            None => units != 0 && self.data.drifts.by_listing.entries().len() < DRIFTS_MAX,
        };
        is_due.then_some(units)
    }

    /// Returns true for a polled ERP whose readings set the stock of its locations.
    #[must_use]
    pub fn is_master(&self, channel: &str) -> bool {
        self.data.can_be_master(channel)
            && self.data.channels.get(channel).is_some_and(|erp| erp.definition.fetches)
    }

    /// Returns true if any level can follow a master.
    pub(crate) fn has_master(&self) -> bool {
        let mut channels = self.data.channels.iter();
        channels.any(|(name, erp)| erp.definition.shows_on_hand() && self.data.can_be_master(name))
    }

    /// The SKU whose level a row sets. A level has only one master.
    fn followed_sku(&self, channel: &str, row: &OnHand) -> Option<String> {
        let sku = self.data.names.resolve(channel, Some(&row.listing), row.sku.as_deref())?;
        let is_own = self.data.master_of(&sku, &row.location).is_none_or(|erp| erp == channel);
        (is_own && self.data.can_mirror(&sku)).then_some(sku)
    }

    /// The SKU of a row, if it has become a kit and still has the comparison of its own stock.
    fn compared_kit(&self, channel: &str, row: &OnHand) -> Option<String> {
        let sku = self.data.names.resolve(channel, Some(&row.listing), row.sku.as_deref())?;
        self.data.level(&sku, &row.location)?.compared_with(channel)?;
        let is_kit = self.data.kits.components(&sku).is_some();
        is_kit.then_some(sku)
    }

    /// The effect of a row that was read after `began`; `None` if it may have crossed a movement.
    fn reading(
        &self,
        name: &str,
        sku: &str,
        level: &Level,
        row: &OnHand,
        began: Millis,
    ) -> Option<Reading> {
        let (erp, now) = (self.data.channels.get(name)?, self.data.now);
        let new = || Comparison { channel: name.into(), since: now, ..Comparison::default() };
        let mut compared = level.compared_with(name).cloned().unwrap_or_else(new);
        let is_first = compared.followed.is_none();
        compared.begin_following(erp);
        let moved_at = compared.followed?.moved_at;
        if began < moved_at || row.free.as_ref().is_some_and(|free| free.is_changing) {
            return None;
        }
        let mut inherited = Inherited::new();
        if is_first {
            inherited = self.data.unbooked_shipments(&self.order_index, sku, &row.location);
            inherit(&mut compared, level, row.units, &mut inherited);
        }
        let resync = erp.erp.opening.filter(|at| erp.erp.counts_all() && moved_at <= *at);
        let opening = (is_first && !level.is_counted).then_some(now);
        let counted = compared.counted.take().max(resync).max(opening);
        if let Some(at) = counted {
            // An ERP's times are whole seconds. It will deduct recent shipments when it gets their delivery orders.
            let second_end = at / 1_000 * 1_000 + 999;
            compared.end_pending(if erp.erp.delivers {
                at.saturating_sub(HOUR_MS)
            } else {
                second_end
            });
        } else if is_first && level.exact_on_hand() - compared.followed?.kept == row.units {
            // Both agree, so earlier shipments have come back or have reached the ERP.
            compared.end_pending(Millis::MAX);
        }
        let (own, mut followed) = (level.exact_on_hand(), compared.followed?);
        followed.is_unreported = false;
        let surplus = own - row.units - compared.others_sum();
        if counted.is_some() || surplus == 0 {
            followed.kept = Amount::ZERO;
        } else if is_first && compared.is_overruled(&erp.erp) {
            followed.kept = surplus;
        }
        let next = (own - surplus + followed.kept).clamp((-LEVEL_MAX).into(), LEVEL_MAX.into());
        let is_written = core::mem::take(&mut followed.is_written) || is_first;
        let replaces = is_written && counted.is_none() && next.floor() != own.floor();
        if replaces {
            followed.replaced = own - next;
        }
        let on_hand = row.units.floor().clamp(-LEVEL_MAX, LEVEL_MAX);
        let units = on_hand - next.floor();
        let compared = Comparison {
            on_hand,
            units,
            remainder: row.units.remainder() - next.remainder(),
            since: if units == compared.units { compared.since } else { now },
            is_disputed: units != 0 && followed.kept == 0,
            followed: Some(followed),
            ..compared
        };
        Some(Reading { compared, correction: next - own, counted, replaces, inherited })
    }

    /// The units by which a level changes when it begins to follow its ERP's last known quantity; `None` if it does not
    /// change.
    #[must_use]
    pub fn first_reading_change(&self, sku: &str, location: &str) -> Option<i64> {
        let level = self.data.level(sku, location)?;
        let compared = level.compared.as_deref().filter(|compared| compared.followed.is_none())?;
        let (name, own) = (compared.channel.as_str(), level.exact_on_hand());
        self.data.channels.get(name).filter(|erp| !erp.definition.pushes)?;
        let row = OnHand {
            listing: String::new(),
            sku: None,
            location: location.into(),
            units: own.remainder() + compared.remainder + compared.on_hand,
            free: None,
        };
        let reading = self.reading(name, sku, &level, &row, self.data.now)?;
        let units = (own + reading.correction).floor() - own.floor();
        (units != 0).then_some(units)
    }

    /// Returns true if a master's row can change its level.
    pub(super) fn is_master_news(&self, channel: &str, row: &OnHand, began: Millis) -> bool {
        let Some(sku) = self.followed_sku(channel, row) else {
            return self.compared_kit(channel, row).is_some();
        };
        let level = self.data.level(&sku, &row.location).unwrap_or_default();
        let reading = self.reading(channel, &sku, &level, row, began);
        let id = drift_id(channel, &sku, &row.location);
        let changes = reading.as_ref().is_some_and(|Reading { compared, correction, .. }| {
            *correction != 0
                || level.compared.as_deref() != Some(compared)
                || self.drift_to_list(&id, compared).is_some()
        });
        changes || !level.follows(self.demand(channel, &sku, row, reading.is_some()).as_ref())
    }

    /// Makes a level follow a master's row that was read after `began`.
    pub(crate) fn follow_master(
        &mut self,
        work: &mut Work,
        erp: &str,
        row: &OnHand,
        began: Millis,
    ) {
        let Some(sku) = self.followed_sku(erp, row) else {
            if let Some(kit) = self.compared_kit(erp, row) {
                self.data.forget_drift(&drift_id(erp, &kit, &row.location));
                self.stock_mut(&kit).levels.entry(&row.location).compared = None;
                work.touch(&kit, None);
            }
            return;
        };
        let location = row.location.as_str();
        let level = self.data.level(&sku, location).unwrap_or_default();
        let reading = self.reading(erp, &sku, &level, row, began);
        let is_exact = reading.is_some();
        if let Some(mut reading) = reading {
            reading.compared.followed.get_or_insert_default().moved_at = began.min(work.stamp.now);
            let id = drift_id(erp, &sku, location);
            if level.followed().is_none() || reading.counted.is_some() {
                self.data.forget_drift(&id);
            }
            self.take_reading(work, &id, location, reading);
        }
        let next = self.demand(erp, &sku, row, is_exact);
        if !level.follows(next.as_ref()) {
            self.put_erp_level(work, erp, (&sku, location), next);
        }
    }

    fn take_reading(&mut self, work: &mut Work, id: &ListingId, location: &str, reading: Reading) {
        let Reading { mut compared, correction, counted, replaces, inherited } = reading;
        self.keep_inherited(inherited);
        let (channel, sku, now) = (id.channel(), id.sku.as_str(), work.stamp.now);
        if let Some(at) = counted {
            if correction != 0 {
                self.release_unfound(work, sku, location, Evidence::Count(at));
            }
            let (single, is_timed) = (LevelCount::single(work.stamp), self.is_count_timed(channel));
            let at = at.max(self.data.standing_count(sku, location).map_or(0, |count| count.at));
            let count = if is_timed { LevelCount { at, is_timed, ..single } } else { single };
            self.add_count(sku, location, count);
        }
        let (cause, reason) = counted.map_or_else(
            || (alloc::format!("{channel}:stock"), "the ERP reports this quantity"),
            |at| {
                (
                    alloc::format!("{channel}:count@{at}"),
                    "the ERP's quantity was taken as the count",
                )
            },
        );
        let movement = NewMovement {
            channel: Some(channel),
            is_reported: true,
            reason: Some(reason),
            occurred: counted,
            ..NewMovement::new(work, MovementKind::Adjustment, sku, 0, location, &cause)
                .of_amount(correction)
        };
        // The units are within the bounds of a level.
        let _ = self.record_difference(work, &movement);
        let level = self.data.level(sku, location).unwrap_or_default();
        if counted.is_some() || !level.is_counted || level.followed().is_none() {
            // A negative quantity counts too. Otherwise the shops would keep their own numbers.
            self.stock_mut(sku).levels.entry(location).is_counted = true;
            self.count_in(work, sku, location);
        }
        if let Some(units) = self.drift_to_list(id, &compared) {
            self.data.put_drift(id, units, now);
        }
        compared.is_listed = self.lasting_drift(sku, &compared) != 0;
        if replaces && !compared.is_listed {
            let units = if correction < 0 { correction.floor() } else { correction.ceil() };
            self.data.put_drift(id, units, now);
        }
        self.stock_mut(sku).levels.entry(location).compared = Some(compared.into());
        work.touch(sku, None);
    }

    /// The ERP's part of a level after a row. Its `excess` is all demand that no order commits.
    fn demand(&self, channel: &str, sku: &str, row: &OnHand, is_exact: bool) -> Option<ErpLevel> {
        let level = self.data.level(sku, &row.location).unwrap_or_default();
        let mut last = level.erp.as_deref().cloned();
        if let Some(last) = &mut last {
            // A receipt that has arrived since the last exact reading must not be announced again.
            self.drop_recorded_moves(channel, &mut last.free);
        }
        let Some(mut free) = row.free.clone() else { return last };
        if !is_exact {
            let mut next = last.clone().unwrap_or_default();
            next.channel = channel.into();
            let was_capped = core::mem::replace(&mut next.free.is_changing, true);
            next.free.units = free.units;
            next.blocked = to_block(&level, &next);
            return if was_capped || next.blocked > level.blocked() { Some(next) } else { last };
        }
        let ordered = free.ordered.take().unwrap_or_default();
        self.drop_recorded_moves(channel, &mut free);
        let listed = free.taken() + free.archived + free.promised_units();
        let mut unknown = (row.units - free.units - listed).positive();
        if unknown > 0 {
            let compared = level.compared_with(channel).cloned().unwrap_or_default();
            let committed = self.committed_with_erp(sku, &row.location);
            let shipped = self.pending_with_erp(sku, &row.location, &compared);
            unknown = (unknown - committed - shipped).positive();
            free.other += unknown.min(ordered.remainders);
        }
        let (blocked, excess) = (level.exact_on_hand().positive(), listed + unknown);
        let mut next =
            ErpLevel { channel: channel.into(), free, blocked, excess, unexplained_since: None };
        next.blocked = to_block(&level, &next);
        if next.unexplained() > 0 {
            let since = last.and_then(|last| last.unexplained_since);
            next.unexplained_since = since.or(Some(self.data.now));
        }
        (excess > 0 || !next.free.incoming.is_empty()).then_some(next)
    }

    /// Blocks the units of a SKU that came free while its master has demand for them, and releases those that orders need.
    pub(crate) fn fit_blocked(&mut self, work: &mut Work, sku: &str) {
        let Some(stock) = self.data.stock.get(sku).filter(|_| self.has_master()) else { return };
        let changes = stock.levels.iter().filter_map(|(location, level)| {
            let erp = level.erp.as_deref().filter(|_| level.followed().is_some())?;
            let blocked = to_block(&level, erp);
            (blocked != erp.blocked).then(|| (location, ErpLevel { blocked, ..erp.clone() }))
        });
        for (location, next) in changes.collect::<alloc::vec::Vec<_>>() {
            self.block(work, &next.channel.clone(), (sku, &location), Some(next));
        }
    }

    /// Applies a decision on the drift of a followed level.
    pub(crate) fn decide_followed(&mut self, work: &mut Work, id: &ListingId, accept: bool) {
        let Some(location) = id.key.location() else { return };
        let level = self.data.level(&id.sku, location).unwrap_or_default();
        let Some(mut compared) = level.compared.map(|compared| *compared) else { return };
        let (before, through) = (compared.offset(), self.overdue_through(&id.sku, &compared));
        let (overdue, is_lasting) = (compared.pending_through(through), compared.is_listed);
        if is_lasting {
            compared.end_pending(through);
        }
        let followed = compared.followed.get_or_insert_default();
        let replaced = core::mem::take(&mut followed.replaced);
        followed.kept = match (accept, is_lasting) {
            (true, _) => Amount::ZERO,
            (false, true) => followed.kept - overdue,
            (false, false) => followed.kept + replaced,
        };
        let change = compared.offset() - before;
        let cause = alloc::format!("{}:drift", id.channel());
        let reason = if accept {
            "the ERP's quantity was accepted"
        } else {
            "the ERP's quantity was rejected"
        };
        let movement = NewMovement {
            reason: Some(reason),
            ..NewMovement::new(work, MovementKind::Adjustment, &id.sku, 0, location, &cause)
                .of_amount(change)
        };
        // The next reading corrects a level that is at its bounds.
        let _ = self.record_difference(work, &movement);
        let lasting = self.lasting_drift(&id.sku, &compared);
        self.data.put_drift(id, lasting, work.stamp.now);
        compared.units -= change.floor();
        (compared.is_listed, compared.is_disputed) = (lasting != 0, accept && compared.units != 0);
        self.stock_mut(&id.sku).levels.entry(location).compared = Some(compared.into());
        work.touch(&id.sku, None);
    }
}
