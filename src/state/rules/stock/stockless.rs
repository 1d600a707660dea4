//! Turns a SKU into one without stock, such as a service or a download, and back.
//!
//! Its orders and reservations are kept like any others, and the ledger leaves out their movements. So a SKU that
//! loses its stock frees the units of these, and one that gets stock commits them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::ledger::{Level, Levels, MovementKind, MovementRejection};
use crate::listing::ListingId;
use crate::stock::booking::NewMovement;
use crate::stock::kits::amount_in;

impl Engine {
    /// Gives a SKU stock, because goods or a count of it arrive, unless a person said that it has none.
    pub(crate) fn admit_stock(
        &mut self,
        work: &mut Work,
        sku: &str,
    ) -> Result<(), MovementRejection> {
        self.data.check_may_have_stock(sku).map(|()| self.set_stockless(work, sku, false))
    }

    pub(crate) fn set_stockless(&mut self, work: &mut Work, sku: &str, is_stockless: bool) {
        let Some(stock) =
            self.data.stock.get(sku).filter(|stock| stock.status.is_stockless != is_stockless)
        else {
            return;
        };
        let stock = stock.clone();
        self.stock_mut(sku).status.is_stockless = false;
        let (levels, sign, reason) = if is_stockless {
            (stock.levels.clone(), -1, "the SKU has no stock from now on")
        } else {
            (self.owed_units(sku), 1, "the SKU has stock from now on")
        };
        for (location, level) in levels.iter() {
            for (kind, quantity, _) in movements_of(&level, sign) {
                let movement =
                    NewMovement::new(work, kind, sku, 0, &location, "sku").of_amount(quantity);
                // The level changes to or from 0, so it stays within its bounds.
                let _ = self.write_lines(work, &NewMovement { reason: Some(reason), ..movement });
            }
            // Without a count, no 0 is pushed to a listing that shows units.
            let mut level = self.stock_mut(sku).levels.entry(&location);
            (level.counted, level.is_counted, level.erp) = (0, false, None);
            level.unfound = crate::Amount::ZERO;
            level.put_counts(Vec::new());
        }
        self.stock_mut(sku).status.is_stockless = is_stockless;
        for key in stock.listings.keys() {
            let id: ListingId = ListingId { key, sku: sku.into() };
            self.data.forget_drift(&id);
            // No reading was made while the SKU had no stock, or none will be.
            self.change_listing(&id, |listing| listing.reset(work.stamp));
        }
        work.touch(sku, None);
    }

    /// The units of a SKU that open orders commit and reservations hold, by location.
    fn owed_units(&self, sku: &str) -> Levels {
        let mut owed: Vec<(MovementKind, String, Amount)> = Vec::new();
        for order in self.orders_in(OrderSet::OpenOf(sku)).map(|(_, order)| order.get()) {
            for (id, line) in &order.lines {
                let each = amount_in(line.sku.as_deref(), &line.parts, sku);
                let units = line.committed_at(order.places.get(id)).into_iter();
                owed.extend(units.map(|(at, units)| (MovementKind::Sale, at, each * units)));
            }
        }
        let ids = self.holds.iter().map(|(_, id)| id).chain(self.escrowed.iter().map(|(_, id)| id));
        let held = ids
            .collect::<BTreeSet<_>>()
            .into_iter()
            .filter_map(|id| self.data.reservations.get(id));
        for line in held.flat_map(|reservation| &reservation.lines) {
            let units = amount_in(Some(&line.sku), &line.parts, sku) * line.held;
            owed.extend((units > 0).then(|| (MovementKind::Hold, line.location.clone(), units)));
        }
        let mut levels = Levels::default();
        for (kind, location, units) in owed.into_iter().filter(|(.., units)| *units > 0) {
            // A level at its limit stays as it is. Somebody must count it in any case.
            let _ = levels.record_amount(kind, units, &location, None, None);
        }
        levels
    }
}

/// The movements that add the units of a level (`sign` 1), or take them off (-1): kind, quantity and reference.
pub(crate) fn movements_of(
    level: &Level,
    sign: i64,
) -> impl Iterator<Item = (MovementKind, Amount, Option<&str>)> {
    use MovementKind::{Adjustment, Cancellation, Hold, Incoming, Release, Sale};
    let either =
        |up, down, units: Amount| (if units > 0 { up } else { down }, units.max(-units), None);
    let here = [
        (Adjustment, level.exact_on_hand() * sign, None),
        either(Sale, Cancellation, level.exact_committed() * sign),
        either(Hold, Release, level.exact_reserved() * sign),
    ];
    let incoming = level.incoming.iter().map(move |(reference, units)| {
        (Incoming, (sign * units).into(), Some(reference.as_str()).filter(|text| !text.is_empty()))
    });
    here.into_iter().chain(incoming).filter(|(_, units, _)| *units != 0)
}
