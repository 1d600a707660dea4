//! A level has a time. Movements from after that time come on top of it, and those from before are in it.
//!
//! The node adds the later movements that are booked already, because only it has the history. An earlier movement that
//! is reported after the count is booked as usual, and an adjustment takes it back.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::undo::UndoRow;
use crate::ledger::{BookingRefusal, LevelCount, Movement, MovementKind};
use crate::machine::data::Data;
use crate::machine::versions::Feature;
use crate::machine::{State, Work};
use crate::stock::booking::Booking;
use crate::{Millis, MovementOutcome};

/// The reasons of the adjustment to a count, of its undo, and of the one that takes an earlier movement back.
const COUNTED: &str = "import";
pub(super) const COUNT_UNDONE: &str = "undo of an import";
pub(super) const WAS_COUNTED: &str = "the last count has this movement already";

/// A row of a count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedLevel {
    /// The id of its movement.
    pub id: String,
    /// The SKU, which may be new.
    pub sku: String,
    /// The location.
    pub location: String,
    /// The counted units and those that moved since, less the units on hand when the node looked.
    pub difference: i64,
    /// The index of the level's count when the node looked; 0 if it had none.
    pub seen: u64,
    /// When the units were counted, if somebody stated that.
    pub at: Option<Millis>,
}

/// The first time at which a count has a movement. Many channels give whole seconds only, so a movement within the
/// second of a count is taken to be later.
#[must_use]
pub fn later_than(occurred: Option<Millis>, booked: Millis) -> Millis {
    occurred.map_or(booked, |at| (at / 1_000).saturating_add(1).saturating_mul(1_000).min(booked))
}

/// Returns true if a movement sets a level to a count of a change, or undoes that. No goods moved.
#[must_use]
pub fn is_count(movement: &Movement) -> bool {
    movement.kind == MovementKind::Adjustment
        && matches!(movement.reason.as_deref(), Some(COUNTED | COUNT_UNDONE))
}

impl Data {
    /// The newest count of a level, unless its change is undone.
    #[must_use]
    pub fn standing_count(&self, sku: &str, location: &str) -> Option<LevelCount> {
        let is_undone = |count: &LevelCount| {
            self.changes.known.get(&count.index).is_some_and(|change| change.undo.is_some())
        };
        self.level(sku, location)?.count.filter(|count| !is_undone(count))
    }
}

impl State {
    pub(super) fn count_level(
        &mut self,
        work: &mut Work,
        change: u64,
        row: &CountedLevel,
        done: &mut Vec<UndoRow>,
    ) -> MovementOutcome {
        let CountedLevel { id, sku, location, difference, .. } = row;
        let former = self.data.level(sku, location).and_then(|level| level.count);
        let index = former.map_or(0, |count| count.index);
        if index == change {
            return MovementOutcome::Duplicate;
        } else if index != row.seen {
            return MovementOutcome::Rejected(
                "stale: it was counted meanwhile; count again".into(),
            );
        } else if self.data.kits.components(sku).is_some() {
            return MovementOutcome::Rejected(BookingRefusal::Kit.reason().into());
        }
        let began = self.data.changes.known.get(&change).map_or(work.stamp.now, |known| known.at);
        let at = row.at.unwrap_or(began).min(work.stamp.now);
        // An earlier count must not take this one back.
        self.stock_mut(sku).levels.entry(location).count = None;
        let booking = Booking {
            reference: Some(alloc::format!("change {change}")),
            reason: Some(COUNTED),
            occurred: row.at,
            ..Booking::new(work, MovementKind::Adjustment, sku, *difference, location, id)
        };
        if *difference != 0
            && let Err(refusal) = self.book_and_hear(work, &booking)
        {
            self.stock_mut(sku).levels.entry(location).count = former;
            return MovementOutcome::Rejected(refusal.reason().into());
        }
        // An undo must bring the former count back. To keep that for each unchanged row of a feed would take all the room.
        let feed = |id| self.data.changes.known.get(&id).and_then(|of| of.header.feed.as_ref());
        if *difference != 0 || feed(change).is_none() || feed(change) != feed(index) {
            let (sku, location) = (sku.clone(), location.clone());
            done.push(UndoRow::Count { sku, location, difference: *difference, at, former });
        }
        self.count_in(work, sku, location);
        let count = LevelCount { index: change, at, is_timed: row.at.is_some() };
        self.stock_mut(sku).levels.entry(location).count = Some(count);
        MovementOutcome::Applied
    }

    /// Notes a count that is no part of a change. No undo and no older file may overrule it.
    pub(crate) fn note_single_count(&mut self, work: &Work, sku: &str, location: &str) {
        if self.uses(Feature::Changes) {
            let count = LevelCount { index: work.stamp.index, at: work.stamp.now, is_timed: false };
            self.stock_mut(sku).levels.entry(location).count = Some(count);
        }
    }

    /// Takes back the units on hand that a movement changed, where a count has them already.
    pub(crate) fn take_back_counted(&mut self, work: &mut Work, booking: &Booking<'_>) {
        let Some(sign) = booking.kind.on_hand_sign() else { return };
        let happened = later_than(booking.occurred, work.stamp.now);
        for (sku, units) in booking.moves().filter(|_| booking.occurred.is_some()) {
            let count = self.data.standing_count(sku, booking.location);
            let Some(count) = count.filter(|count| count.is_timed && happened <= count.at) else {
                continue;
            };
            let (kind, units) = (MovementKind::Adjustment, -sign * units);
            let back = Booking {
                reference: booking.reference.clone(),
                reason: Some(WAS_COUNTED),
                occurred: booking.occurred,
                is_sale_in_erp: booking.is_sale_in_erp,
                ..Booking::new(work, kind, sku, units, booking.location, booking.cause)
            };
            if self.write_lines(work, &back).is_ok() {
                self.note_on_hand(&back);
                let row = work
                    .effects
                    .movements
                    .last()
                    .map(|line| UndoRow::of(line, None).added_at(work.stamp.index));
                self.data.changes.keep(count.index, &row.into_iter().collect());
            }
        }
    }
}
