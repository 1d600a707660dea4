//! Remembers the components of kits (bundles) that were sold without an order: by an API movement,
//! or from a reservation. A kit's *recipe*, its list of components, may change before it ships.
//!
//! Their shipment or cancellation frees the components that the sale committed, oldest sale first. Components can also be
//! freed one by one, so a sale counts only while they are committed beyond the open orders.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::booking::NewMovement;
use super::kits::Parts;
use crate::Amount;
use crate::command::MovementRequest;
use crate::engine::Engine;
use crate::engine::order_index::OrderSet;
use crate::ledger::MovementKind;
use crate::limits::SOLD_RECIPES_MAX;

pub(crate) use records::stock::kits::SoldKits;

/// Returns true if a movement of this kind frees committed units.
const fn frees(kind: MovementKind) -> bool {
    matches!(kind, MovementKind::Cancellation | MovementKind::Fulfilment)
}

/// Takes units off the oldest sales.
fn free_oldest(sales: &mut Vec<SoldKits>, mut units: i64) {
    sales.retain_mut(|sale| {
        let freed = sale.units.min(units);
        (sale.units, units) = (sale.units - freed, units - freed);
        sale.units > 0
    });
}

impl Engine {
    /// The open sales of a kit at a location, oldest first.
    pub(crate) fn sold_kits(&self, kit: &str, location: &str) -> Vec<SoldKits> {
        let Some(all) = self.data.kits.sold.get(kit) else { return Vec::new() };
        let mut sales: Vec<_> =
            all.iter().filter(|kits| kits.location == location).cloned().collect();
        let recipe = self.data.kits.recipe(kit);
        if sales.iter().all(|sale| sale.parts == recipe) {
            return sales;
        }
        let unordered = |part: &str| {
            let committed = self.data.level(part, location).unwrap_or_default().exact_committed();
            let open: Vec<u64> = self.order_index.ranks(OrderSet::OpenOf(part), None).collect();
            committed
                - self
                    .data
                    .ordered_units(&open)
                    .remove(&(part.into(), location.into()))
                    .unwrap_or_default()
        };
        let mut left: BTreeMap<String, Amount> = BTreeMap::new();
        for SoldKits { parts, units, .. } in sales.iter_mut().rev() {
            for (part, each) in parts.iter().filter(|(part, _)| !self.data.is_stockless(part)) {
                let left = left.entry(part.clone()).or_insert_with(|| unordered(part));
                *units = left.div_floor(*each).min(*units).max(0);
            }
            for (part, each) in &*parts {
                left.entry(part.clone()).and_modify(|left| *left -= *each * *units);
            }
        }
        sales.retain(|sale| sale.units > 0);
        sales
    }

    /// The components that a requested movement takes; none if its SKU is no kit. `earlier` are the movements before it in
    /// its request that are not booked yet.
    pub(crate) fn requested_parts(
        &self,
        request: &MovementRequest,
        earlier: &[&MovementRequest],
    ) -> Result<Parts, String> {
        let MovementRequest { sku, location, kind, quantity, .. } = request;
        let recipe = self.data.kits.recipe(sku);
        let mut sales = if frees(*kind) { self.sold_kits(sku, location) } else { Vec::new() };
        if sales.iter().all(|sale| sale.parts == recipe) {
            return Ok(recipe);
        }
        let earlier = earlier.iter().filter(|request| {
            frees(request.kind) && request.sku == *sku && request.location == *location
        });
        free_oldest(&mut sales, earlier.map(|request| request.quantity).sum());
        let is_mixed = sales.iter().any(|sale| sale.parts != recipe);
        match sales.into_iter().next() {
            Some(SoldKits { units, .. }) if is_mixed && units < *quantity => Err(alloc::format!(
                "the components of {sku:?} changed after {units} of these units were sold: send these as a movement of their own first"
            )),
            oldest => Ok(oldest.map_or(recipe, |sale| sale.parts)),
        }
    }

    /// Notes a booking that belongs to no order. `sales` are the [open ones](Self::sold_kits) from before it.
    pub(crate) fn record_sold_kits(
        &mut self,
        movement: &NewMovement<'_>,
        mut sales: Vec<SoldKits>,
    ) {
        let NewMovement { sku, location, parts, quantity, kind, .. } = *movement;
        let is_known = self.data.kits.sold.get(sku).is_some();
        if parts.is_empty() && !is_known {
            return;
        }
        if frees(kind) {
            free_oldest(&mut sales, quantity);
        } else if kind == MovementKind::Sale && !parts.is_empty() {
            match sales.last_mut().filter(|sale| sale.parts == parts) {
                Some(sale) => sale.units = sale.units.saturating_add(quantity),
                None => sales.push(SoldKits {
                    location: location.into(),
                    parts: parts.into(),
                    units: quantity,
                }),
            }
        }
        sales.drain(..sales.len().saturating_sub(SOLD_RECIPES_MAX));
        let (sold, kit) = (&mut self.data.kits_mut().sold, String::from(sku));
        sales.extend(
            sold.remove(&kit).into_iter().flatten().filter(|kits| kits.location != location),
        );
        if !sales.is_empty() {
            sold.insert(kit, sales);
        }
    }
}
