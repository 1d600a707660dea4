//! SKUs without stock, such as services and downloads.
//!
//! Their orders and reservations are kept like any others, and the ledger leaves out their movements. So a SKU that
//! loses its stock frees the units of these, and one that gets stock commits them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::ledger::{Level, Levels, MovementKind, MovementRejection};
use crate::listing::ListingId;
use crate::machine::{Engine, Work};
use crate::order::OrderSet;
use crate::stock::booking::NewMovement;
use crate::stock::kits::{Parts, amount_in};
use crate::{Amount, Data, Id};

impl Data {
    /// Returns true if a SKU has no stock, as a service or a download.
    #[must_use]
    pub fn is_stockless(&self, sku: &str) -> bool {
        self.stock.get(sku).is_some_and(|stock| stock.status.is_stockless)
    }

    /// The [parts](crate::stock::kits::Kits::parts) of a SKU that have stock.
    #[must_use]
    pub fn stocked_parts(&self, sku: &str) -> Parts {
        let mut parts = self.kits.parts(sku);
        parts.retain(|(part, _)| !self.is_stockless(part));
        parts
    }

    /// Returns true if a sale takes no stock: the SKU has none, or is a kit of such SKUs.
    #[must_use]
    pub fn takes_no_stock(&self, sku: &str) -> bool {
        match self.kits.components(sku) {
            Some(_) => self.stocked_parts(sku).is_empty(),
            None => self.is_stockless(sku),
        }
    }

    /// Refuses goods of a SKU of which a person said that it has no stock.
    pub fn check_may_have_stock(&self, sku: &str) -> Result<(), MovementRejection> {
        let status = self.stock.get(sku).map(|stock| stock.status).unwrap_or_default();
        if status.is_stockless && status.is_decided {
            Err(MovementRejection::Stockless)
        } else {
            Ok(())
        }
    }

    /// Returns the reason why a SKU must keep its stock.
    pub(super) fn check_stockless(&self, sku: &str) -> Result<(), String> {
        self.check_no_quotas(sku)?;
        if self.kits.components(sku).is_some() {
            Err(types::errors::bundle_made_stockless(sku))
        } else if self.has_level(sku, |level| level.on_hand > 0 || !level.incoming.is_empty()) {
            Err(alloc::format!("{sku:?} has units on hand or incoming: take them out first"))
        } else {
            Ok(())
        }
    }

    fn has_level(&self, sku: &str, is_meant: fn(&Level) -> bool) -> bool {
        self.stock.get(sku).is_some_and(|stock| stock.levels.values().any(|level| is_meant(&level)))
    }
}

impl Engine {
    /// Follows a channel that says whether a SKU has stock, and creates the SKU if it is new. A person's decision stays,
    /// and a SKU with units or a count keeps its stock.
    pub(crate) fn set_stockless_by_channel(
        &mut self,
        work: &mut Work,
        sku: &str,
        is_stockless: bool,
    ) {
        let sku: &str = &Id::from(self.data.current_sku(sku));
        let status = self.data.stock.get(sku).map(|stock| stock.status);
        if status.is_none() {
            self.stock_mut(sku);
            work.touch(sku, None);
        }
        // Goods that came and were all shipped leave 0 on hand. Shipments alone leave less.
        let had_units = |level: &Level| level.is_counted || level.counted > 0 && level.on_hand >= 0;
        let keeps =
            || self.data.has_level(sku, had_units) || self.data.check_stockless(sku).is_err();
        if !(status.is_some_and(|status| status.is_decided) || is_stockless && keeps()) {
            self.set_stockless(work, sku, is_stockless);
        }
    }

    /// Gives a SKU stock, because goods or a count of it arrive, unless a person said that it has none.
    pub(crate) fn admit_stock(
        &mut self,
        work: &mut Work,
        sku: &str,
    ) -> Result<(), MovementRejection> {
        self.data.check_may_have_stock(sku).map(|()| self.set_stockless(work, sku, false))
    }

    pub(super) fn set_stockless(&mut self, work: &mut Work, sku: &str, is_stockless: bool) {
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
            for (kind, quantity, _) in super::merge::movements_of(&level, sign) {
                let movement =
                    NewMovement::new(work, kind, sku, 0, &location, "sku").of_amount(quantity);
                // The level goes to 0, or comes from there.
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
