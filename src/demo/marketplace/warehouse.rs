//! The units that physically exist. All shops that sell them share it.
//!
//! A shop only knows the quantity that it received. The warehouse knows the real stock, so it can detect an oversell: a
//! shop sells a unit when none is left.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde::Serialize;

use crate::clock::Millis;

/// Physical units by SKU. Cheap to clone; all clones are one warehouse.
#[derive(Clone, Debug, Default)]
pub struct Warehouse {
    inner: Arc<Mutex<WarehouseInner>>,
}

#[derive(Debug, Default)]
struct WarehouseInner {
    bins: BTreeMap<String, Bin>,
    oversells: Vec<Oversell>,
}

/// The units of one SKU, and their changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Bin {
    pub opening: i64,
    /// Received units, without scrapped ones.
    pub received: i64,
    /// Units that any shop sold.
    pub sold: i64,
    /// Sold units that were put back.
    pub restocked: i64,
}

impl Bin {
    /// The units that are left. Negative if more were sold than existed.
    #[must_use]
    pub fn units(&self) -> i64 {
        self.opening
            .saturating_add(self.received)
            .saturating_sub(self.sold)
            .saturating_add(self.restocked)
    }
}

/// One order line that sold more units than existed, with data to find the cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Oversell {
    /// The time of the order.
    pub at_ms: Millis,
    pub store: String,
    pub sku: String,
    pub order_id: u64,
    /// Units of this line that did not exist.
    pub units: u64,
    /// The quantity that the shop showed before the sale.
    pub shown_before: i64,
    /// The units that existed before the sale. If it is zero or negative, the whole line is oversold.
    pub units_before: i64,
}

/// One order line, as a shop reports it.
pub(crate) struct Sale<'a> {
    pub(crate) at_ms: Millis,
    pub(crate) store: &'a str,
    pub(crate) sku: &'a str,
    pub(crate) order_id: u64,
    pub(crate) quantity: u32,
    pub(crate) shown_before: i64,
}

impl Warehouse {
    /// Creates a warehouse with this opening stock.
    pub fn open<S: Into<String>>(opening: impl IntoIterator<Item = (S, i64)>) -> Self {
        let warehouse = Self::default();
        for (sku, units) in opening {
            warehouse.lock().bins.entry(sku.into()).or_default().opening = units;
        }
        warehouse
    }

    /// Adds units, or removes missing ones if negative. Shops are not informed: that is the task of the software under
    /// test.
    pub fn receive(&self, sku: &str, units: i64) {
        let mut inner = self.lock();
        let bin = inner.bins.entry(sku.to_owned()).or_default();
        bin.received = bin.received.saturating_add(units);
    }

    /// The units of a SKU that are left; 0 for an unknown SKU.
    #[must_use]
    pub fn units(&self, sku: &str) -> i64 {
        self.lock().bins.get(sku).map_or(0, Bin::units)
    }

    /// All SKUs with their counts.
    #[must_use]
    pub fn bins(&self) -> BTreeMap<String, Bin> {
        self.lock().bins.clone()
    }

    /// The number of oversold units of all shops.
    #[must_use]
    pub fn oversold_units(&self) -> u64 {
        self.lock().oversells.iter().map(|oversell| oversell.units).sum()
    }

    /// All oversold order lines, oldest first.
    #[must_use]
    pub fn oversells(&self) -> Vec<Oversell> {
        self.lock().oversells.clone()
    }

    /// Records a sale. Returns the number of its units that did not exist.
    pub(crate) fn sell(&self, sale: &Sale<'_>) -> u64 {
        let mut inner = self.lock();
        let bin = inner.bins.entry(sale.sku.to_owned()).or_default();
        let units_before = bin.units();
        bin.sold = bin.sold.saturating_add(i64::from(sale.quantity));
        let missing = i64::from(sale.quantity).saturating_sub(units_before.max(0));
        let units = u64::try_from(missing).unwrap_or(0);
        if units > 0 {
            inner.oversells.push(Oversell {
                at_ms: sale.at_ms,
                store: sale.store.to_owned(),
                sku: sale.sku.to_owned(),
                order_id: sale.order_id,
                units,
                shown_before: sale.shown_before,
                units_before,
            });
        }
        units
    }

    pub(crate) fn restock(&self, sku: &str, quantity: u32) {
        let mut inner = self.lock();
        let bin = inner.bins.entry(sku.to_owned()).or_default();
        bin.restocked = bin.restocked.saturating_add(i64::from(quantity));
    }

    /// The counters are plain numbers and stay valid after a panic elsewhere, so a poisoned lock can be used.
    fn lock(&self) -> MutexGuard<'_, WarehouseInner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sale(quantity: u32) -> Sale<'static> {
        Sale { at_ms: 1, store: "north", sku: "MUG", order_id: 9, quantity, shown_before: 5 }
    }

    /// If an oversell counted each order, or again the units that were already missing, the wrong shop would be blamed.
    #[test]
    fn only_units_that_did_not_exist_are_oversold() {
        let warehouse = Warehouse::open([("MUG", 3)]);
        assert_eq!(warehouse.sell(&sale(2)), 0);
        assert_eq!(warehouse.sell(&sale(2)), 1);
        assert_eq!(warehouse.sell(&sale(1)), 1);
        assert_eq!(warehouse.units("MUG"), -2);
        warehouse.restock("MUG", 3);
        assert_eq!(warehouse.sell(&sale(1)), 0);
        assert_eq!(warehouse.oversold_units(), 2);
        let first = warehouse.oversells().remove(0);
        assert_eq!((first.units, first.units_before, first.shown_before), (1, 1, 5));
    }
}
