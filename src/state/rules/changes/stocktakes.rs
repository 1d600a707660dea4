//! Collects the counts of a stocktake, and begins the one change that applies them.
//!
//! The node sends the rows of that change like those of a file, each with the time of its count.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::ChangeHeader;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::limits::{
    CHANGE_KEEP_MS, CLOCKS_APART_MS, NAME_LEN_MAX, QUANTITY_MAX, STOCKTAKE_BATCH_MAX,
    STOCKTAKE_LINES_MAX, STOCKTAKES_MAX,
};
use crate::{Id, Millis, Reply};

pub use records::changes::stocktakes::{
    IfCounted, ShelfCount, Stocktake, StocktakeApproval, StocktakeCount, StocktakeRequest,
    StocktakeStage,
};

fn check_batch(rows: usize) -> Result<(), String> {
    if rows > STOCKTAKE_BATCH_MAX {
        return Err(format!("a request has at most {STOCKTAKE_BATCH_MAX} lines"));
    }
    Ok(())
}

impl Data {
    /// Returns false for a kit, and for a SKU without stock.
    #[must_use]
    pub fn is_countable(&self, sku: &str) -> bool {
        self.kits.components(sku).is_none() && self.check_may_have_stock(sku).is_ok()
    }

    fn stocktake_sku(&self, text: &str) -> Result<Id, String> {
        let sku = self.sku_named(text);
        self.stock.get(sku).map(|_| sku.into()).ok_or_else(|| format!("there is no SKU {sku:?}"))
    }

    fn editable_stocktake(&self, id: u64) -> Result<&Stocktake, String> {
        let stocktake = self.changes.stocktakes.get(&id).ok_or("there is no such stocktake")?;
        match self.changes.stage_of(stocktake) {
            StocktakeStage::Open => Ok(stocktake),
            StocktakeStage::Cancelled => Err("this stocktake is cancelled".into()),
            StocktakeStage::Applying | StocktakeStage::Applied => {
                Err("this stocktake is applied already: undo its change to open it again".into())
            }
        }
    }

    fn is_stocktake_over(&self, stocktake: &Stocktake) -> bool {
        matches!(
            self.changes.stage_of(stocktake),
            StocktakeStage::Applied | StocktakeStage::Cancelled
        )
    }

    /// The other open stocktakes of a stocktake's location.
    fn stocktakes_beside<'a>(&'a self, own: &'a Stocktake) -> impl Iterator<Item = &'a Stocktake> {
        self.changes.stocktakes.values().filter(move |&other| {
            !core::ptr::eq(other, own)
                && other.location == own.location
                && !self.is_stocktake_over(other)
        })
    }

    /// Returns true if another open stocktake covers one of its levels. The later count would replace the other without a question.
    fn overlaps_open_stocktake(&self, own: &Stocktake) -> bool {
        self.stocktakes_beside(own)
            .any(|other| !own.is_selection || own.lines.iter().any(|(sku, _)| other.covers(sku)))
    }

    /// Returns true if the undo of a change would reopen a stocktake that overlaps an open one.
    pub(super) fn reopens_overlapping_stocktake(&self, change: u64) -> bool {
        let mut all = self.changes.stocktakes.values();
        all.any(|own| {
            own.change == Some(change)
                && self.is_stocktake_over(own)
                && self.overlaps_open_stocktake(own)
        })
    }

    /// Checks a count, and returns its SKU.
    fn check_shelf(
        &self,
        stocktake: &Stocktake,
        count: &ShelfCount,
        now: Millis,
    ) -> Result<Id, String> {
        let sku = self.stocktake_sku(&count.sku)?;
        let times = now.saturating_sub(CHANGE_KEEP_MS)..=now.saturating_add(CLOCKS_APART_MS);
        if !self.is_countable(&sku) {
            Err(format!("{sku:?} has no stock of its own, so it cannot be counted"))
        } else if !stocktake.covers(&sku) {
            Err(format!("{sku:?} is not part of this stocktake"))
        } else if self.stocktakes_beside(stocktake).any(|other| other.count_of(&sku).is_some()) {
            // A merge can put one SKU into two selections.
            Err(format!("{sku:?} has a count in another open stocktake: add to it there"))
        } else if !(0..=QUANTITY_MAX).contains(&count.units) {
            Err(format!("the count of {sku:?} must be between 0 and {QUANTITY_MAX}"))
        } else if count.at.is_some_and(|at| !times.contains(&at)) {
            Err(format!("the count of {sku:?} must be from the last 90 days"))
        } else if count.if_counted == IfCounted::Reject
            && let Some(StocktakeCount { units, by, .. }) = stocktake.count_of(&sku)
        {
            let by = by.as_deref().unwrap_or("somebody");
            Err(format!("{sku:?} has a count of {units} by {by}: choose add or replace"))
        } else {
            Ok(sku)
        }
    }
}

impl Engine {
    /// Carries out a request, or changes nothing and returns the reason.
    pub fn stocktake_request(
        &mut self,
        work: &Work,
        request: StocktakeRequest,
    ) -> Result<(), String> {
        match request {
            StocktakeRequest::Open { location, skus } => {
                self.open_stocktake(work, &location, &skus)
            }
            StocktakeRequest::Count { stocktake, shelves } => {
                self.count_shelves(work, stocktake, &shelves)
            }
            StocktakeRequest::Clear { stocktake, sku } => {
                let sku = self.data.stocktake_sku(&sku)?;
                if let Some(line) = self.edit_stocktake(work, stocktake)?.lines.get_mut(&sku) {
                    *line = None;
                }
                Ok(())
            }
            StocktakeRequest::Cancel { stocktake } => {
                self.edit_stocktake(work, stocktake)?.is_cancelled = true;
                Ok(())
            }
        }
    }

    /// The stocktake with this id, which is created if it is new.
    fn stocktake_mut(&mut self, id: u64) -> &mut Stocktake {
        Arc::make_mut(&mut self.data.changes_mut().stocktakes).entry(id).or_default()
    }

    /// An open stocktake with a new revision.
    fn edit_stocktake(&mut self, work: &Work, id: u64) -> Result<&mut Stocktake, String> {
        self.data.editable_stocktake(id)?;
        let stocktake = self.stocktake_mut(id);
        (stocktake.revision, stocktake.change) = (work.stamp.index, None);
        Ok(stocktake)
    }

    fn open_stocktake(
        &mut self,
        work: &Work,
        location: &str,
        skus: &[String],
    ) -> Result<(), String> {
        let data: &Data = &self.data;
        let location = data.location_named(location);
        if !(1..=NAME_LEN_MAX).contains(&location.len()) {
            return Err(format!("a location has 1 to {NAME_LEN_MAX} bytes"));
        }
        check_batch(skus.len())?;
        data.check_writable(location)?;
        let mut new = Stocktake {
            location: location.into(),
            opened_by: work.token.clone(),
            opened_at: work.stamp.now,
            is_selection: !skus.is_empty(),
            revision: work.stamp.index,
            ..Stocktake::default()
        };
        for text in skus {
            let sku = data.stocktake_sku(text)?;
            if data.is_countable(&sku) {
                new.lines.insert(sku, None);
            }
        }
        if new.is_selection && new.lines.is_empty() {
            return Err("none of these products has stock of its own".into());
        }
        let all = &data.changes.stocktakes;
        if data.overlaps_open_stocktake(&new) {
            return Err(format!(
                "an open stocktake at {location:?} has some of these products: join it, or end it first"
            ));
        }
        if all.len() >= STOCKTAKES_MAX {
            let oldest =
                all.iter().find_map(|(id, other)| data.is_stocktake_over(other).then_some(*id));
            let oldest = oldest.ok_or("too many stocktakes are open: apply or cancel one")?;
            Arc::make_mut(&mut self.data.changes_mut().stocktakes).remove(&oldest);
        }
        *self.stocktake_mut(work.stamp.index) = new;
        Ok(())
    }

    fn count_shelves(
        &mut self,
        work: &Work,
        id: u64,
        shelves: &[ShelfCount],
    ) -> Result<(), String> {
        check_batch(shelves.len())?;
        let (before, now) = (self.data.editable_stocktake(id)?, work.stamp.now);
        let checked = shelves.iter().map(|shelf| self.data.check_shelf(before, shelf, now));
        let skus = checked.collect::<Result<Vec<Id>, String>>()?;
        let added = skus.iter().filter(|sku| before.lines.get(sku.as_str()).is_none()).count();
        if before.lines.len() + added > STOCKTAKE_LINES_MAX {
            return Err(format!(
                "a stocktake has at most {STOCKTAKE_LINES_MAX} products: apply it, and open another"
            ));
        }
        let lines = &mut self.edit_stocktake(work, id)?.lines;
        for (sku, shelf) in skus.iter().zip(shelves) {
            if shelf.if_counted == IfCounted::Replace {
                lines.insert(sku.clone(), None);
            }
        }
        for (sku, shelf) in skus.into_iter().zip(shelves) {
            let (at, by) = (shelf.at.unwrap_or(now).min(now), work.token.as_deref().map(Id::from));
            let count = StocktakeCount { units: shelf.units, at, last_at: at, by };
            let line = lines.entry(sku);
            if let Some(sum) = line {
                sum.add_shelf(count);
            } else {
                *line = Some(count);
            }
        }
        Ok(())
    }

    /// Begins the change of a stocktake, which then takes no more counts. A second request gets the same change.
    pub(super) fn apply_stocktake(
        &mut self,
        work: &mut Work,
        approval: StocktakeApproval,
        header: ChangeHeader,
    ) -> Reply {
        let found = self.data.changes.stocktakes.get(&approval.stocktake);
        let Some(stocktake) = found.filter(|stocktake| !stocktake.is_cancelled) else {
            return Reply::Rejected("this stocktake is cancelled".into());
        };
        if stocktake.revision != approval.revision {
            return Reply::Rejected(
                "the counts have changed since your review: review the differences again".into(),
            );
        }
        if let Some(change) = stocktake.change
            && self.data.changes.stage_of(stocktake) != StocktakeStage::Open
        {
            if let Some(begun) = self.data.changes_mut().get_mut(change)
                && !begun.is_finished()
            {
                (begun.header.rows, begun.through, begun.refused) = (header.rows, 0, 0);
            }
            return Reply::Begun { change };
        }
        let change = self.begin_new(work, header);
        let applied = self.stocktake_mut(approval.stocktake);
        (applied.change, applied.value) = (Some(change), approval.value);
        Reply::Begun { change }
    }

    /// Moves the lines of a renamed SKU. A merged SKU becomes uncounted, because each count had only one side of it.
    pub(crate) fn merge_stocktake_lines(
        &mut self,
        work: &Work,
        from: &Id,
        into: &Id,
        is_rename: bool,
    ) {
        for stocktake in Arc::make_mut(&mut self.data.changes_mut().stocktakes).values_mut() {
            let line = stocktake.lines.remove(from);
            if line.is_some() || stocktake.lines.get(into).is_some() {
                stocktake.lines.insert(into.clone(), if is_rename { line.flatten() } else { None });
                stocktake.revision = work.stamp.index;
            }
        }
    }
}
