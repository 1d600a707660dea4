//! Stocktakes: counts of one location that several people collect, and that one change applies.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::changes::Changes;
use crate::collections::Visitor;
use crate::collections::buckets::Buckets;
use crate::limits::QUANTITY_MAX;
use crate::{Id, Millis};

/// A stocktake. Its id is the log index at which it was opened.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Stocktake {
    pub location: String,
    pub opened_by: Option<String>,
    pub opened_at: Millis,
    /// True if it covers only the SKUs in `lines`, and not the whole location.
    pub is_selection: bool,
    /// The count of each SKU; `None` while it is uncounted.
    pub lines: Buckets<Id, Option<StocktakeCount>>,
    /// A log index that grows with each edit.
    pub revision: u64,
    pub is_cancelled: bool,
    /// The change that applies it.
    pub change: Option<u64>,
    /// The value of the differences when that change began, in hundredths.
    pub value: i64,
}

/// The counted units of a SKU, which may be the sum of several shelves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StocktakeCount {
    /// `0 <= units <= QUANTITY_MAX`.
    pub units: i64,
    /// The time of the first shelf. The sum has this time, so no later shipment is missed.
    pub at: Millis,
    /// The time of the last shelf.
    pub last_at: Millis,
    /// The last token that counted.
    pub by: Option<Id>,
}

impl StocktakeCount {
    /// Adds the units of another shelf.
    pub fn add_shelf(&mut self, other: Self) {
        self.units = self.units.saturating_add(other.units).min(QUANTITY_MAX);
        self.at = self.at.min(other.at);
        self.last_at = self.last_at.max(other.last_at);
        self.by = other.by;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StocktakeStage {
    /// It takes counts. The undo of its change opens it again.
    Open,
    /// Its change, or the undo of that change, is unfinished.
    Applying,
    /// Its change is finished.
    Applied,
    /// It ended without a change.
    Cancelled,
}

/// A request about a stocktake. None of them moves stock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StocktakeRequest {
    /// Opens one. Without SKUs it covers the whole location.
    Open { location: String, skus: Vec<String> },
    /// Saves all of these counts, or none. Those of one SKU are added up.
    Count { stocktake: u64, shelves: Vec<ShelfCount> },
    /// Makes a SKU uncounted again.
    Clear { stocktake: u64, sku: String },
    /// Ends one without a change.
    Cancel { stocktake: u64 },
}

/// The units of a SKU that one person has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShelfCount {
    pub sku: String,
    pub units: i64,
    /// The time of counting, if it is not that of the request.
    pub at: Option<Millis>,
    pub if_counted: IfCounted,
}

/// The treatment of a count whose SKU has one already.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfCounted {
    Reject,
    Add,
    Replace,
}

/// The decision to apply a stocktake as it was reviewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StocktakeApproval {
    pub stocktake: u64,
    pub revision: u64,
    /// The value of the differences, in hundredths.
    pub value: i64,
}

impl Stocktake {
    /// The count of a SKU, if it has one.
    #[must_use]
    pub fn count_of(&self, sku: &str) -> Option<&StocktakeCount> {
        self.lines.get(sku)?.as_ref()
    }

    /// The counted SKUs, in no order.
    pub fn counts(&self) -> impl Iterator<Item = (&Id, &StocktakeCount)> {
        self.lines.iter().filter_map(|(sku, count)| Some((sku, count.as_ref()?)))
    }

    /// Returns true if a SKU may be counted in it.
    #[must_use]
    pub fn covers(&self, sku: &str) -> bool {
        !self.is_selection || self.lines.get(sku).is_some()
    }
}

impl Changes {
    /// The stage of a stocktake, which follows from its change.
    #[must_use]
    pub fn stage_of(&self, stocktake: &Stocktake) -> StocktakeStage {
        if stocktake.is_cancelled {
            return StocktakeStage::Cancelled;
        }
        let Some(id) = stocktake.change else { return StocktakeStage::Open };
        match self.by_id.get(&id) {
            Some(change) if change.undo.is_some() && change.chunks == 0 => StocktakeStage::Open,
            Some(change) if change.undo.is_some() || !change.is_finished() => {
                StocktakeStage::Applying
            }
            _ => StocktakeStage::Applied,
        }
    }

    /// Keeps a stocktake open when its undone change is forgotten.
    pub(super) fn detach_stocktake(&mut self, change: u64) {
        let reopened = self.stocktakes.iter().find_map(|(id, stocktake)| {
            (stocktake.change == Some(change) && self.stage_of(stocktake) == StocktakeStage::Open)
                .then_some(*id)
        });
        if let Some(id) = reopened
            && let Some(stocktake) = Arc::make_mut(&mut self.stocktakes).get_mut(&id)
        {
            (stocktake.change, stocktake.revision) = (None, stocktake.revision.max(change) + 1);
        }
    }

    pub(super) fn visit_stocktakes(&self, visitor: &mut impl Visitor) {
        for (id, stocktake) in &*self.stocktakes {
            // Each write raises the greater of `revision` and `change`, so that value serves as a write counter.
            let written = stocktake.revision.max(stocktake.change.unwrap_or(0));
            visitor.bucket("stocktakes", u128::from(*id), written, stocktake);
        }
    }
}
