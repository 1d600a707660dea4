//! Applies and undoes rows that set a SKU's texts, kit components, reorder point (`low_at`) and
//! cost.
//!
//! The rows belong to a *change*, such as an imported file, which is undone as a whole. Each row
//! stores the values before and after it, and is undone only if its values were not changed again.

use alloc::string::String;
use alloc::vec::Vec;

use records::changes::skus::{SkuNumbers, SkuSnapshot};

use super::undo::UndoRow;
use crate::command::SkuSettings;
use crate::engine::{Engine, Work};
use crate::skus::SkuEdit;
use crate::{Data, MovementOutcome, Reply};

pub(super) use records::changes::skus::Edited;
pub use records::changes::skus::SkuRow;

fn numbers_of(data: &Data, sku: &str) -> SkuNumbers {
    let margins = data.stock.get(sku).map(|stock| stock.margins.get()).unwrap_or_default();
    [margins.low_at, margins.cost]
}

fn sku_snapshot(data: &Data, sku: &str) -> SkuSnapshot {
    SkuSnapshot {
        texts: data.texts(sku),
        components: data.kits.components(sku).cloned().unwrap_or_default(),
        is_discontinued: data.stock.get(sku).is_some_and(|stock| stock.status.is_discontinued),
    }
}

impl Data {
    /// The SKU without the row; `None` if one of the row's values was changed again.
    fn sku_before(&self, edited: &Edited) -> Option<SkuSnapshot> {
        fn undo<T: PartialEq>(now: &mut T, before: T, after: &T) -> Option<()> {
            if before != *after {
                (now == after).then(|| *now = before)?;
            }
            Some(())
        }
        let (Edited { sku, before, after, numbers }, mut now) =
            (edited.clone(), sku_snapshot(self, &edited.sku));
        if numbers.is_some_and(|[_, after]| after != numbers_of(self, &sku)) {
            return None;
        }
        let texts = before.texts.into_all().into_iter().zip(after.texts.into_all());
        for (now, (before, after)) in now.texts.all_mut().into_iter().zip(texts) {
            undo(now, before, &after)?;
        }
        undo(&mut now.components, before.components, &after.components)?;
        undo(&mut now.is_discontinued, before.is_discontinued, &after.is_discontinued)?;
        self.stock.get(sku.as_str()).map(|_| now)
    }

    /// Says so if the row's values were changed again.
    pub(super) fn sku_row_obstacle(&self, edited: &Edited) -> Option<String> {
        self.sku_before(edited)
            .is_none()
            .then(|| alloc::format!("{:?}: it was changed since", edited.sku))
    }
}

impl Engine {
    pub(super) fn edit_for_change(
        &mut self,
        work: &mut Work,
        SkuRow { sku, description, components, low_at, cost, is_discontinued }: SkuRow,
        done: &mut Vec<UndoRow>,
    ) -> MovementOutcome {
        let edit = SkuEdit { description, is_discontinued, cost, ..SkuEdit::default() };
        let settings = SkuSettings { components, low_at, edit, ..SkuSettings::default() };
        self.map_for_change(work, sku, settings, done)
    }

    /// Applies settings. The undo row covers those that a [`SkuRow`] has.
    pub(super) fn map_for_change(
        &mut self,
        work: &mut Work,
        sku: String,
        settings: SkuSettings,
        done: &mut Vec<UndoRow>,
    ) -> MovementOutcome {
        let (before, is_new) =
            (sku_snapshot(&self.data, &sku), self.data.stock.get(sku.as_str()).is_none());
        let previous = numbers_of(&self.data, &sku);
        if let Reply::Rejected(reason) = self.map(work, &sku, settings) {
            return MovementOutcome::Rejected(reason);
        }
        let after = sku_snapshot(&self.data, &sku);
        let numbers = Some([previous, numbers_of(&self.data, &sku)]).filter(|[was, is]| was != is);
        if before == after && numbers.is_none() && !is_new {
            return MovementOutcome::Duplicate;
        }
        done.push(UndoRow::Edited(Edited { sku, before, after, numbers }.into()));
        MovementOutcome::Applied
    }

    pub(super) fn undo_edited(&mut self, work: &mut Work, edited: &Edited) -> Result<(), String> {
        let Some(SkuSnapshot { texts, components, is_discontinued }) = self.data.sku_before(edited)
        else {
            return Ok(());
        };
        self.put_texts(work, &edited.sku, &texts);
        self.stock_mut(&edited.sku).status.is_discontinued = is_discontinued;
        let components =
            (edited.before.components != edited.after.components).then_some(components);
        if let Some([[_, cost], _]) = edited.numbers {
            self.restore_cost(&edited.sku, cost);
        }
        let low_at = edited.numbers.map(|[[before, _], _]| before.unwrap_or(-1));
        match self.map(
            work,
            &edited.sku,
            SkuSettings { components, low_at, ..SkuSettings::default() },
        ) {
            Reply::Rejected(reason) => Err(reason),
            _ => Ok(()),
        }
    }
}
