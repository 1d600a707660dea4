//! The units on hand are the newest count that stands, plus the movements that happened after it.
//!
//! A level stores that sum, and its recent counts. Each late report, correction and undo has an [`Occurrence`], and changes
//! the sum unless a standing count includes that occurrence. The change of that count then keeps the movement, and its
//! undo places the movement again by the same rule. So the order of arrival does not matter.
//!
//! A *level* is the stock of a SKU at a location. A count *stands* unless its *change*, the batch
//! that brought it, is undone. After two SKUs are merged, the *side* of an earlier count names the
//! SKU that was counted. That count includes no movement of the other SKU.

use alloc::boxed::Box;

use records::changes::undo::later_than;
use records::notices::NoticeEvent;

use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{
    Level, LevelCount, MovementKind, MovementRejection, Occurrence, RetainedCount, SkuAt,
};
use crate::stock::booking::NewMovement;
use crate::{Amount, Millis};

pub(crate) const WAS_COUNTED: &str = "the last count has this movement already";

impl Data {
    /// Returns true if a level has unfound units, or is in doubt and no later count stands.
    #[must_use]
    pub fn needs_count(&self, level: &Level) -> bool {
        let mut counts =
            level.earlier_counts.iter().map(|retained| &retained.count).chain(&level.count);
        level.unfound > 0
            || level.doubted > 0
                && !counts.any(|count| count.index > level.doubted && self.stands(count))
    }

    /// Returns true if a standing count lies between two times: it includes a movement at the first, but not one at the
    /// second.
    pub(crate) fn is_counted_between(&self, sku: &str, location: &str, times: [Millis; 2]) -> bool {
        let [from, to] = times.map(|at| later_than(Some(at), self.now));
        let mut counts = self.counts(sku, location).into_iter().map(|retained| retained.count);
        counts.any(|count| count.is_timed && (from..to).contains(&count.at) && self.stands(&count))
    }

    /// Returns false if a count is of another SKU, with which this one was merged later.
    pub(crate) fn is_count_of(&self, retained: &RetainedCount, sku: &SkuAt) -> bool {
        retained.side.as_ref().is_none_or(|side| self.names.renames.were_one(side, sku))
    }
}

impl Engine {
    /// Books the adjustment to a count, which may be 0. No other count includes it, because no goods moved.
    pub(crate) fn record_difference(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
    ) -> Result<(), MovementRejection> {
        if movement.amount() == 0 {
            return Ok(());
        }
        self.write_lines(work, movement).map(|()| self.observe(movement))
    }

    /// The adjustment to a count of whole units. The part of a unit on hand stays only if the count confirms some stock.
    pub(crate) fn without_remainder<'a>(&self, count: &NewMovement<'a>) -> NewMovement<'a> {
        let level = self
            .data
            .level(count.sku, count.location)
            .filter(|level| count.quantity != 0 || level.on_hand == 0);
        count.of_amount(count.amount() - level.unwrap_or_default().remainders().on_hand)
    }

    /// Makes a count the newest of its level.
    pub(crate) fn add_count(&mut self, sku: &str, location: &str, count: LevelCount) {
        self.stock_mut(sku).levels.entry(location).add_count(count);
    }

    /// Marks a level whose units on hand may be wrong.
    pub(crate) fn request_count(&mut self, work: &mut Work, sku: &str, location: &str) {
        let Some(level) = self.data.level(sku, location) else { return };
        if !self.data.needs_count(&level) {
            work.notices.push((sku.into(), NoticeEvent::Recount { location: location.into() }));
        }
        self.stock_mut(sku).levels.entry(location).doubted = work.stamp.index;
    }

    /// Gives units to the standing count that includes their movement, and returns the count's index.
    fn absorb(
        &mut self,
        work: &mut Work,
        (sku, units): (&str, Amount),
        location: &str,
        occurrence: &Occurrence,
    ) -> Option<u64> {
        let data = &self.data;
        let mut counts = data.counts(sku, location);
        counts
            .retain(|retained| data.stands(&retained.count) && retained.count.includes(occurrence));
        counts.retain(|retained| data.is_count_of(retained, &occurrence.sku));
        let RetainedCount { count, side } = counts.first()?;
        // A movement under the merged SKU may belong to either side. If only one side has a count
        // that includes it, the level needs a recount.
        let may_be_other_side = side.as_ref().is_some_and(|side| side.index < occurrence.sku.index);
        if may_be_other_side && counts.iter().all(|retained| retained.side == *side) {
            self.request_count(work, sku, location);
        }
        let sku = SkuAt { name: sku.into(), index: work.stamp.index };
        self.data.keep_absorbed(count.index, &sku, location, units, occurrence);
        Some(count.index)
    }

    /// Takes back the units on hand that a late report changed, where a count includes them.
    pub(super) fn take_back_counted(&mut self, work: &mut Work, movement: &NewMovement<'_>) {
        let Some(sign) = movement.kind.on_hand_sign() else { return };
        let (index, at) = (work.stamp.index, later_than(movement.occurred, work.stamp.now));
        if movement.occurred.is_none() {
            return;
        }
        for (sku, amount) in movement.amounts() {
            let occurrence = Occurrence { at, index, sku: self.data.side_of(sku, movement, index) };
            if self.absorb(work, (sku, amount * sign), movement.location, &occurrence).is_none() {
                continue;
            }
            let (kind, amount) = (MovementKind::Adjustment, amount * -sign);
            let back = NewMovement {
                reference: movement.reference.clone(),
                reason: Some(WAS_COUNTED),
                occurred: movement.occurred,
                is_sale_in_erp: movement.is_sale_in_erp,
                ..NewMovement::new(work, kind, sku, 0, movement.location, movement.cause)
                    .of_amount(amount)
            };
            if self.write_lines(work, &back).is_ok() {
                self.record_on_hand(&back);
            }
        }
    }

    /// Books an adjustment that corrects or undoes an earlier movement. If a count includes that movement, books nothing and
    /// returns the count's index.
    pub(crate) fn correct(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
        corrected: &Occurrence,
    ) -> Result<Option<u64>, MovementRejection> {
        let count =
            self.absorb(work, (movement.sku, movement.amount()), movement.location, corrected);
        if count.is_none() {
            let first = work.effects.movements.len();
            self.write_lines(work, movement)?;
            let mut lines = work.effects.movements.iter_mut().skip(first);
            if let Some(line) = lines.rfind(|line| line.kind == movement.kind) {
                line.corrects = Some(Box::new(corrected.clone()));
            }
            self.observe(movement);
            self.mark_crossed(movement.sku, movement.location);
        }
        Ok(count)
    }

    /// Marks the retained counts of a level as crossed by a correction, if none of them stands.
    ///
    /// An older count, no longer retained, may include the corrected movement. The mark makes the
    /// undo that restores that count request a recount.
    fn mark_crossed(&mut self, sku: &str, location: &str) {
        let mut counts = self.data.counts(sku, location);
        if !counts.is_empty() && self.data.standing_count(sku, location).is_none() {
            for retained in &mut counts {
                retained.count.is_crossed = true;
            }
            self.stock_mut(sku).levels.entry(location).put_counts(counts);
        }
    }
}
