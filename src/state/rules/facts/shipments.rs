//! Records an order line's shipments and returns at the [times](crate::order::dating) at which the
//! goods moved.
//!
//! A stock count already reflects the goods that left before it. So the time decides whether a
//! shipment that is reported late still lowers the units on hand. Where that is unclear, a new
//! count is requested.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use super::context::{LineId, OrderContext};
use crate::Amount;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection};
use crate::limits::QUANTITY_MAX;
use crate::order::{DatedUnits, LinePlaces, Order, OrderLine};
use crate::stock::booking::NewMovement;

impl Engine {
    /// Books a movement of a line. One that changes the units on hand gets the times at which the goods moved.
    pub(super) fn record_dated(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
        line: &OrderLine,
    ) -> Result<(), MovementRejection> {
        let is_refused = |(_, units): (&str, i64)| units.saturating_abs() > QUANTITY_MAX;
        if !movement.kind.changes_on_hand() || movement.moves().any(is_refused) {
            return self.record_movement(work, movement);
        }
        let part = |occurred, amount| NewMovement { occurred, ..movement.of_amount(amount) };
        let component = line.parts.iter().find(|(sku, _)| sku == movement.sku);
        let (each, mut rest) =
            (component.map_or(Amount::ONE, |(_, each)| *each), movement.amount());
        let sign = if rest < 0 { -1 } else { 1 };
        for shipment in line.shipments_in(movement.kind, (rest * sign).div_floor(each)) {
            let amount = each * (sign * shipment.units);
            self.record_movement(work, &part(Some(shipment.at), amount))?;
            rest -= amount;
        }
        if rest == 0 {
            return Ok(());
        }
        self.record_movement(work, &part(line.goods_time().or(movement.occurred), rest))
    }

    /// Moves recorded shipments to the earlier time in a late report, if a count lies between both
    /// times. Requests a count instead if the line shipped from several locations, or had another
    /// product.
    pub(super) fn backdate_shipments(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        id: LineId<'_>,
        order: &mut Order,
        dated: DatedUnits,
    ) {
        let is_later =
            |line: &&mut OrderLine| line.shipments.iter().any(|shipment| shipment.at > dated.at);
        let is_before = order.is_before(dated.at);
        let Some(line) = order.lines.get_mut(id.1).filter(|line| !is_before && is_later(line))
        else {
            return;
        };
        let (recorded, mut locations) =
            (line.shipments.clone(), line.shipped_at(order.places.get(id.1)));
        locations.retain(|_, units| *units != 0);
        let units = line.unvoided(dated.at, dated.units) - line.before.fulfilled;
        let previous = line.backdate(DatedUnits { units, ..dated });
        let times = [dated.at, previous.iter().map(|shipment| shipment.at).max().unwrap_or(0)];
        let (parts, mut is_rebooked) = (line.takes(), false);
        for (location, (sku, each)) in
            locations.keys().flat_map(|at| parts.iter().map(move |part| (at, part)))
        {
            if !self.data.is_counted_between(sku, location, times) {
                continue;
            }
            if locations.len() > 1 || !line.other_goods.is_empty() {
                self.request_count(work, sku, location);
                continue;
            }
            is_rebooked = true;
            for (at, units) in previous
                .iter()
                .flat_map(|shipment| [(shipment.at, shipment.units), (dated.at, -shipment.units)])
            {
                let movement = NewMovement {
                    sku,
                    parts: &[],
                    location,
                    reason: Some("the units were shipped earlier"),
                    occurred: Some(at),
                    ..context
                        .movement(id, line, MovementKind::Adjustment, 0)
                        .of_amount(*each * units)
                };
                // A level at its limit stays as it is. Somebody must count it in any case.
                let _ = self.record_movement(work, &movement);
            }
        }
        if !is_rebooked && !locations.is_empty() {
            line.shipments = recorded;
        }
    }

    /// Asks for a count if an exact `total` voids a shipment, and stock was counted since that shipment. The count may or may
    /// not include the parcel.
    pub(super) fn mark_voided_uncertain(
        &mut self,
        work: &mut Work,
        line: &OrderLine,
        places: Option<&LinePlaces>,
        total: DatedUnits,
    ) {
        let earlier = line.shipments.iter().filter(|shipment| shipment.at < total.at);
        let shipped: i64 = earlier.clone().map(|shipment| shipment.units).sum();
        let Some(first) = earlier.map(|shipment| shipment.at).min() else { return };
        if shipped + line.before.fulfilled <= total.units {
            return;
        }
        let times = [first, total.at.max(line.version)];
        for (location, units) in line.shipped_at(places) {
            for (sku, _) in line.takes() {
                if units > 0 && self.data.is_counted_between(&sku, &location, times) {
                    self.request_count(work, &sku, &location);
                }
            }
        }
    }

    /// Asks for a count if several shipments were just divided among locations or products, and a count lies between them.
    /// Their times are not kept by location or product. `before` has the line's shipped units before it was settled.
    pub(super) fn mark_divided_shipments_uncertain(
        &mut self,
        work: &mut Work,
        (line, places): (&OrderLine, Option<&LinePlaces>),
        before: &BTreeMap<String, i64>,
    ) {
        let mut changes = line.shipped_at(places);
        for (location, units) in before {
            *changes.entry(location.clone()).or_default() -= units;
        }
        changes.retain(|_, units| *units != 0);
        let others = line.other_goods.iter().filter(|goods| goods.recorded != 0);
        let last = line.shipments.last().map_or(0, |shipment| shipment.units);
        let is_divided = |units: &i64| {
            changes.len() > 1 && units.abs() != line.dated_units()
                || others.clone().next().is_some() && units.abs() > last
        };
        if !changes.values().any(is_divided) {
            return;
        }
        let times = line.shipments.iter().map(|shipment| shipment.at);
        let times = [times.clone().min(), times.max()].map(Option::unwrap_or_default);
        let parts = others.flat_map(crate::order::OtherGoods::takes).chain(line.takes());
        for sku in parts.map(|(sku, _)| sku).collect::<BTreeSet<_>>() {
            for location in changes.keys() {
                if self.data.is_counted_between(&sku, location, times) {
                    self.request_count(work, &sku, location);
                }
            }
        }
    }
}
