//! The events of items that lie in warehouses.

use super::{Cut, Judge};
use crate::change::{ADJUSTMENT_MS, RETURN_MS, SALE_MS};
use crate::warehouses::{Seller, WarehouseStock, Warehouses};
use crate::{JudgedItem, Millis, StockEvent, Units};

impl Judge {
    /// Puts the stock of an item into warehouses, in place of [`stock`](Self::stock). Each channel sells from some of them,
    /// and also sells `ahead_ppm` of the units that are on their way there.
    pub fn warehouses(
        &mut self,
        item: &JudgedItem,
        stock: &[(&str, Units)],
        sells_from: &[(String, &[&str])],
        ahead_ppm: u64,
    ) {
        let stocked = |(name, received): &(&str, Units)| {
            ((*name).into(), WarehouseStock { received: *received, incoming: 0 })
        };
        let seller = |(name, from): &(String, &[&str])| {
            (
                name.clone(),
                Seller {
                    sells_from: from.iter().map(ToString::to_string).collect(),
                    ..Seller::default()
                },
            )
        };
        let (stock, sellers) =
            (stock.iter().map(stocked).collect(), sells_from.iter().map(seller).collect());
        let (warehouses, stock) = (
            Warehouses { stock, ahead_ppm, sellers },
            self.stocks.entry(item.clone()).or_default(),
        );
        (stock.available, stock.warehouses) = (warehouses.total(), Some(warehouses));
    }

    pub(super) fn in_warehouse(&mut self, at: Millis, item: &JudgedItem, event: &StockEvent) {
        let mut change = |units: Units, window, apply: &dyn Fn(&mut Warehouses)| {
            self.change(at, item, units, &Cut { by: None, window }, |stock| {
                let Some(warehouses) = &mut stock.warehouses else { return };
                apply(warehouses);
                stock.available = warehouses.total();
            });
        };
        match event {
            StockEvent::Stored { warehouse, units } => {
                change(*units, ADJUSTMENT_MS, &|all| {
                    all.stock.entry(warehouse.clone()).or_default().received += units;
                });
                self.note_receipt(at, item);
            }
            StockEvent::Announced { warehouse, units } => {
                change(*units, ADJUSTMENT_MS, &|all| {
                    all.stock.entry(warehouse.clone()).or_default().incoming += units;
                });
            }
            StockEvent::Committed { channel, warehouse, units } => {
                change(-units, if *units > 0 { SALE_MS } else { RETURN_MS }, &|all| {
                    let Some(seller) = all.sellers.get_mut(channel) else { return };
                    *seller.committed.entry(warehouse.clone()).or_default() += units;
                });
                if let Some(stock) = self.stocks.get_mut(item) {
                    stock.committed(at, channel, *units);
                }
                let seller = self
                    .stocks
                    .get(item)
                    .and_then(|stock| stock.warehouses.as_ref()?.sellers.get(channel));
                if seller.is_some_and(|seller| !seller.sells_from.contains(warehouse)) {
                    self.verdict.note_fault(at, &format!("{channel} got {item} from {warehouse}"));
                    self.note(channel, |figures| figures.misplaced += units.abs());
                }
            }
            _ => {}
        }
    }
}
