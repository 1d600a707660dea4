//! Quantities and counts that somebody sets.

use super::{MoveKind, OrderBook};
use crate::{ShopError, clock::Millis, walmart::ShippedUnits};

/// A quantity to set.
#[derive(Clone, Copy, Debug)]
pub struct ComparedRow {
    /// The index of the item.
    pub item: usize,
    /// The quantity that the item must show; `None` for any.
    pub from: Option<i64>,
    /// The new quantity.
    pub quantity: i64,
}

/// The result of [`OrderBook::compare_and_set`].
#[derive(Clone, Debug)]
pub struct SetResult {
    /// For each row, true if its item showed another quantity. A repeated call gets those of the first.
    pub stale: Vec<bool>,
    /// True if this call has set the rows.
    pub is_applied: bool,
}

impl OrderBook {
    /// Sets all rows or none, once for each idempotency key.
    pub fn compare_and_set(&mut self, rows: &[ComparedRow], key: &str, now: Millis) -> SetResult {
        if let Some(stale) = self.answers.get(key) {
            return SetResult { stale: stale.clone(), is_applied: false };
        }
        let is_stale =
            |row: &ComparedRow| row.from.is_some_and(|from| from != self.on_sale(row.item));
        let stale: Vec<bool> = rows.iter().map(is_stale).collect();
        let is_applied = !stale.contains(&true);
        for row in rows {
            if is_applied {
                self.set(row.item, row.quantity, now);
            } else {
                self.refuse(row.item, row.quantity, now);
            }
        }
        self.answers.remember(key.to_owned(), stale.clone());
        SetResult { stale, is_applied }
    }

    /// Sets the shown quantity of an item.
    pub fn set(&mut self, index: usize, units: i64, now: Millis) {
        if self.is_deleted(index) {
            return self.refuse(index, units, now);
        }
        let Some(item) = self.items.get_mut(index) else { return };
        let from = std::mem::replace(&mut item.units, units);
        let shown = (from.max(self.shown_min), units.max(self.shown_min));
        self.push_log.note(now, &item.sku, shown, true);
        if let Some(extra) = self.extras.get_mut(index) {
            extra.allotted += units - from;
            extra.set_ms = now;
        }
        self.index_stock(index);
        self.note_replaced(index, from, now);
    }

    /// Sets the shown quantity of an item at a later time.
    pub(crate) fn set_later(&mut self, index: usize, units: i64, now: Millis, at: Millis) {
        let Some(item) = self.items.get(index) else { return };
        self.push_log.note(now, &item.sku, (item.units, units), true);
        self.wake(at, Some((index, units)));
    }

    /// Sets how many units of an item are set aside without an order. They stay on hand, and are not on sale.
    pub(crate) fn hold(&mut self, name: &str, units: u32) -> Result<(), ShopError> {
        let index = self.item_of(name)?;
        let found = self.items.get_mut(index).zip(self.extras.get_mut(index));
        let (item, extra) = found.ok_or_else(|| ShopError::UnknownSku(name.to_owned()))?;
        let more = i64::from(units) - extra.held;
        if more > item.units.max(0) {
            return Err(ShopError::OutOfStock {
                sku: name.to_owned(),
                asked: units,
                shown: item.units,
            });
        }
        item.units -= more;
        extra.held += more;
        self.index_stock(index);
        Ok(())
    }

    /// Schedules a check of the dialect's state at `at`. `shown` is an item and the quantity that it shows from then
    /// on.
    pub(crate) fn wake(&mut self, at: Millis, shown: Option<(usize, i64)>) {
        let nth = self.next_id();
        self.due.insert((at, nth), shown);
    }

    /// The time of the next scheduled event.
    pub(in super::super) fn next_due(&self) -> Option<Millis> {
        self.due.keys().next().map(|(at, _)| *at)
    }

    /// Applies the settings that are due. Returns whether there were any.
    pub(in super::super) fn settle(&mut self, now: Millis) -> bool {
        let mut is_due = false;
        while let Some(entry) = self.due.first_entry().filter(|entry| entry.key().0 <= now) {
            is_due = true;
            let Some((index, units)) = entry.remove().filter(|(item, _)| !self.is_deleted(*item))
            else {
                continue;
            };
            let (Some(item), Some(extra)) = (self.items.get_mut(index), self.extras.get_mut(index))
            else {
                continue;
            };
            extra.allotted += units - item.units;
            let from = std::mem::replace(&mut item.units, units);
            self.index_stock(index);
            self.note_replaced(index, from, now);
        }
        is_due
    }

    /// Ends the reservation of a shipped order, at a channel that shows its received quantity less open orders.
    pub(crate) fn release_shipped(&mut self, order: u64, shipped: ShippedUnits) {
        let lines = self.orders.get(&order).map(|order| order.lines.clone()).unwrap_or_default();
        for line in lines {
            if !self.has_product_of(line.item, line.id) {
                continue;
            }
            let reserved = self.shelf(line.item).map_or(0, |(_, reserved)| reserved);
            if let (Some(item), Some(extra)) =
                (self.items.get_mut(line.item), self.extras.get_mut(line.item))
            {
                let rise = match shipped {
                    ShippedUnits::Resold => line.fulfilled,
                    ShippedUnits::Deducted => (-item.units - reserved).max(0),
                };
                item.units += rise;
                extra.allotted += rise;
            }
            self.index_stock(line.item);
        }
    }

    /// Records a setting that was refused.
    pub(crate) fn refuse(&mut self, index: usize, units: i64, now: Millis) {
        if let Some(item) = self.items.get(index) {
            let shown = (item.units.max(self.shown_min), units.max(self.shown_min));
            self.push_log.note(now, &item.sku, shown, false);
        }
    }

    /// The units at the main location, and how many of them are reserved.
    pub(crate) fn shelf(&self, index: usize) -> Option<(i64, i64)> {
        let (item, extra) = (self.items.get(index)?, self.extras.get(index)?);
        let on_hand = extra.allotted + extra.free() - extra.delivered;
        Some((on_hand, extra.allotted + extra.on_sale - item.units - extra.delivered))
    }

    /// Takes units off the shelf that no order of this shop has.
    pub(crate) fn hand_out(&mut self, index: usize, units: i64, now: Millis) {
        if let Some((item, extra)) = self.items.get_mut(index).zip(self.extras.get_mut(index)) {
            item.units -= units;
            extra.allotted -= units;
            extra.changed_ms = extra.changed_ms.max(now);
        }
        self.index_stock(index);
    }

    /// Sets the counted units at the main location. All that are not reserved are on sale.
    pub(crate) fn count(&mut self, index: usize, on_hand: i64, reference: &str, now: Millis) {
        let Some((before, promised)) = self.shelf(index) else { return };
        let (Some(item), Some(extra)) = (self.items.get_mut(index), self.extras.get_mut(index))
        else {
            return;
        };
        let units = on_hand - promised;
        let from = std::mem::replace(&mut item.units, units);
        self.push_log.note(now, &item.sku, (from, units), true);
        extra.allotted += on_hand - before;
        extra.on_sale = extra.free();
        extra.changed_ms = extra.changed_ms.max(now);
        extra.version += 1;
        self.index_stock(index);
        if on_hand != before {
            let reference = Some(reference.to_owned());
            let moved = self.note_move(MoveKind::Count, index, on_hand - before, reference, now);
            self.happened.push(moved);
        }
    }
}
