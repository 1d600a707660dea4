//! Applies and undoes the stock counts of a change.
//!
//! A *change* is a set of rows, such as an imported file, that are applied and undone together. Its
//! id is a log index. A *count* is a row that states the units on hand of a *level*: a SKU at a
//! location. A *feed* is a named source that sends such files repeatedly.
//!
//! The node that proposes a count adds the movements recorded since the time of counting, because
//! only the node has the history. `stock::on_hand` handles movements that are reported later.

use alloc::vec::Vec;

use super::undo::UndoRow;
use crate::MovementOutcome;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{
    Level, LevelCount, Movement, MovementKind, MovementRejection, RetainedCount, SkuAt,
};
use crate::listing::Evidence;
use crate::locations::Manager;
use crate::stock::booking::NewMovement;

pub use records::changes::undo::{CountedLevel, later_than};

/// The reasons of the adjustment to a count, of its undo, and of the one that takes an earlier movement back.
const COUNTED: &str = "import";
pub(super) const COUNT_UNDONE: &str = "undo of an import";

/// Returns true if a movement sets a level to a count of a change, or undoes that. No goods moved.
#[must_use]
pub fn is_count(movement: &Movement) -> bool {
    movement.kind == MovementKind::Adjustment
        && matches!(movement.reason.as_deref(), Some(COUNTED | COUNT_UNDONE))
}

impl Data {
    /// The position of a change's count among those of its level. `row` is the SKU at the index of that change.
    fn position(&self, counts: &[RetainedCount], row: &SkuAt) -> Option<usize> {
        counts.iter().position(|retained| {
            retained.count.index == row.index && self.is_count_of(retained, row)
        })
    }

    /// The log index of the count that has superseded a change's count. That later count holds, whatever the ledger had
    /// before it.
    pub(super) fn later_count(&self, row: &SkuAt, sku: &str, location: &str) -> Option<u64> {
        let mut counts = self.counts(sku, location);
        match self.position(&counts, row) {
            Some(own) => drop(counts.drain(..=own)),
            None => counts.retain(|retained| retained.count.index > row.index),
        }
        // Release 0.3 did not mark a feed's repeated count, and dropped the count that it repeated.
        let hides_another = |count: &LevelCount| {
            let feed = self.feed_of(count.index);
            !count.is_repeat && feed.is_some() && feed != self.feed_of(row.index)
        };
        let mut later = counts.iter().filter(|retained| self.is_count_of(retained, row));
        let newest =
            later.rfind(|retained| self.stands(&retained.count) || hides_another(&retained.count));
        newest.map(|retained| retained.count.index)
    }
}

impl Engine {
    /// Adjusts a level by a row's difference, and makes the row its newest count.
    ///
    /// Appends an undo row to `done`, unless a feed only confirms its own previous count. A level
    /// that this change has counted already is a duplicate. Rejects a level that was counted since
    /// the node read it, a kit, and a difference at a location that is not writable.
    pub(super) fn count_level(
        &mut self,
        work: &mut Work,
        change: u64,
        row: &CountedLevel,
        done: &mut Vec<UndoRow>,
    ) -> MovementOutcome {
        let CountedLevel { id, sku, location, difference, .. } = row;
        let Level { count: previous, earlier_counts, .. } =
            self.data.level(sku, location).unwrap_or_default();
        let index = previous.map_or(0, |count| count.index);
        if index == change || earlier_counts.iter().any(|retained| retained.count.index == change) {
            return MovementOutcome::Duplicate;
        } else if index != row.seen {
            return MovementOutcome::Rejected(
                "stale: it was counted meanwhile; count again".into(),
            );
        } else if self.data.kits.components(sku).is_some() {
            return MovementOutcome::Rejected(MovementRejection::Kit.reason().into());
        } else if let Err(reason) = self.data.check_writable(location) {
            return if *difference == 0 {
                MovementOutcome::Duplicate
            } else {
                MovementOutcome::Rejected(reason)
            };
        }
        let began = self.data.changes.by_id.get(&change).map_or(work.stamp.now, |change| change.at);
        let at = row.at.unwrap_or(began).min(work.stamp.now);
        // The level exists from now on, even if its booking is refused.
        self.stock_mut(sku).levels.entry(location).count = previous;
        let movement = NewMovement {
            reference: Some(alloc::format!("change {change}")),
            reason: Some(COUNTED),
            occurred: row.at,
            ..NewMovement::new(work, MovementKind::Adjustment, sku, *difference, location, id)
        };
        let movement = self.without_remainder(&movement);
        if let Err(rejection) = self.record_difference(work, &movement) {
            return MovementOutcome::Rejected(rejection.reason().into());
        }
        // An undo must restore the previous count. Storing that count for each unchanged row of a feed would use up the
        // space for undo rows.
        let feed = self.data.feed_of(change);
        let is_repeat = *difference == 0 && feed.is_some() && feed == self.data.feed_of(index);
        let evidence = if let Some(feed) = feed.cloned() {
            self.record_manager(work, location, &Manager::Feed(feed));
            Evidence::FeedRow(at, -movement.amount())
        } else {
            self.end_questions(work, (sku, location), at, Some(change));
            Evidence::Count(at)
        };
        if !is_repeat {
            let (sku, location) = (sku.clone(), location.clone());
            done.push(UndoRow::Count {
                sku,
                location,
                difference: movement.amount(),
                at,
                previous,
            });
        }
        self.count_in(work, sku, location);
        let count = LevelCount {
            index: change,
            at,
            is_timed: row.at.is_some(),
            is_repeat,
            is_crossed: false,
        };
        self.add_count(sku, location, count);
        self.release_unfound(work, sku, location, evidence);
        MovementOutcome::Applied
    }

    /// Takes the count of a change off its level, with the adjustment to it. `previous` is the count that it followed.
    pub(super) fn undo_count(
        &mut self,
        work: &mut Work,
        row: &SkuAt,
        movement: &NewMovement<'_>,
        previous: Option<LevelCount>,
    ) -> Result<(), MovementRejection> {
        let (NewMovement { sku, location, .. }, data) = (movement, &self.data);
        let mut counts = data.counts(sku, location);
        let own = data.position(&counts, row).map(|own| counts.remove(own));
        // `side` is the SKU that was counted, if it has been merged with another since.
        // `is_crossed` means that a correction was recorded while all retained counts were undone.
        // The restored count may include that correction, so a recount is requested.
        let (side, is_crossed) = own.map_or((None, false), |own| (own.side, own.count.is_crossed));
        let is_retained = |count: &LevelCount| {
            counts.iter().any(|retained| {
                retained.count.index == count.index && data.is_count_of(retained, row)
            })
        };
        if let Some(count) = previous.filter(|count| !is_retained(count)) {
            counts.insert(0, RetainedCount { count, side });
            if is_crossed {
                self.request_count(work, sku, location);
            }
        }
        self.stock_mut(sku).levels.entry(location).put_counts(counts);
        self.record_difference(work, movement)
    }
}
