//! Records the returns that a person enters for a *sale*: an order together with its copies on
//! other channels.
//!
//! The shop may restock the same goods, earlier or later. So the larger of both totals counts, and an adjustment in the same
//! command takes back the units that both have reported.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use records::changes::actions::TakenReturn;
use records::changes::undo::Moved;
use records::order::{Order, OrderId, OrderLine};

use crate::engine::{Engine, Work};
use crate::ledger::{Movement, MovementKind, MovementRejection};
use crate::limits::{ORDER_KEEP_MS, ORDER_RETURNS_MAX, QUANTITY_MAX, RETURNED_ORDERS_MAX};
use crate::locations::LocationKind;
use crate::stock::booking::NewMovement;
use crate::{Data, Reply};

pub use records::stock::returns::{ReturnedGoods, SaleReturns};

/// The location of damaged goods.
const DAMAGED: &str = "damaged";
const COUNTS_ONCE: &str = "the shop has restocked the same return";

/// The units of one SKU in a sale.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReturnTotals {
    /// Shipped to the customer.
    pub shipped: i64,
    /// Reported as returned by a channel.
    pub restocked: i64,
    /// Taken by people as sellable.
    pub sellable: i64,
    /// Taken by people as damaged.
    pub damaged: i64,
}

impl Data {
    /// The order of a sale under which its returns are kept.
    fn returns_key<'a>(&self, order_id: &'a OrderId, order: &'a Order) -> &'a OrderId {
        order.same_sale.iter().find(|other| self.returns.get(*other).is_some()).unwrap_or(order_id)
    }

    /// The totals of each SKU of an order, over all orders of its sale.
    #[must_use]
    pub fn return_totals(
        &self,
        order_id: &OrderId,
        order: &Order,
    ) -> BTreeMap<String, ReturnTotals> {
        let reported = |order: &Order| {
            let mut totals: BTreeMap<String, ReturnTotals> = BTreeMap::new();
            for line in order.lines.values() {
                let Some(sku) = &line.sku else { continue };
                let sum =
                    totals.entry(self.names.renames.since(sku, order.renamed).into()).or_default();
                let units = line.decided(order.complete_version);
                sum.shipped += (units.fulfilled - line.written_off(order.complete_version)).max(0);
                sum.restocked += units.returned;
            }
            totals
        };
        let mut totals = reported(order);
        // Copies report the same goods, so take the largest total instead of the sum.
        let others = order.same_sale.iter().filter_map(|other| self.orders.get(other));
        for (sku, other) in others.flat_map(|other| reported(&other.get())) {
            if let Some(sum) = totals.get_mut(&sku) {
                sum.shipped = sum.shipped.max(other.shipped);
                sum.restocked = sum.restocked.max(other.restocked);
            }
        }
        let returns = self.returns.get(self.returns_key(order_id, order));
        for goods in returns.iter().flat_map(|returns| &returns.taken) {
            if let Some(sum) = totals.get_mut(self.current_sku(&goods.sku)) {
                sum.sellable += goods.sellable;
                sum.damaged += goods.damaged;
            }
        }
        totals
    }

    /// The key of the returns of a movement's sale. Its reference is `ORDER/LINE`, and both may contain a slash.
    fn returns_of(&self, movement: &Movement) -> Option<OrderId> {
        let (channel, reference) = (movement.channel.as_deref()?, movement.reference.as_deref()?);
        reference.rmatch_indices('/').find_map(|(end, _)| {
            let order_id: OrderId = OrderId::new(channel, reference.get(..end)?);
            Some(self.returns_key(&order_id, &self.orders.get(&order_id)?.get()).clone())
        })
    }
}

impl Engine {
    /// Takes goods back from an order.
    pub fn take_return(
        &mut self,
        work: &mut Work,
        order_id: &OrderId,
        goods: ReturnedGoods,
    ) -> Result<(), String> {
        let order = self.order(order_id).ok_or("there is no such order")?;
        let (sku, ReturnedGoods { sellable, damaged, .. }) = (&goods.sku, &goods);
        let units = sellable.saturating_add(*damaged);
        if *sellable.min(damaged) < 0 || !(1..=QUANTITY_MAX).contains(&units) {
            return Err("a return has at least one unit, and no negative number".into());
        }
        let line = order.lines.values().find(|line| line.sku.as_ref() == Some(sku));
        let totals = self.data.return_totals(order_id, &order).remove(sku);
        let (line, totals) =
            line.zip(totals).ok_or_else(|| alloc::format!("the order has no {sku:?}"))?;
        let (shipped, taken) = (totals.shipped, totals.sellable + totals.damaged);
        let key = self.data.returns_key(order_id, &order);
        let mut returns = self.data.returns.get(key).cloned().unwrap_or_default();
        if taken + units > shipped {
            return Err(alloc::format!(
                "{shipped} of {sku:?} were shipped, and {taken} taken back already"
            ));
        } else if returns.taken.len() >= ORDER_RETURNS_MAX {
            return Err("the order has too many returns".into());
        }
        let (parts, origin) = (self.stocked_parts(line)?, self.shipped_from(order_id, &order, sku));
        // Sellable units go back to the sale's location, or to the default one if it has no writable location.
        let home = origin.clone().unwrap_or_else(|| self.data.default_location().into());
        let aside = if *damaged > 0 { self.damaged_location(work)? } else { String::new() };
        // Units that the shop has already restocked and no earlier return has matched. They must not count twice.
        let restocked = origin.map_or(0, |_| (totals.restocked - taken).clamp(0, units));
        let cause = alloc::format!("return:{}:{}", order_id.channel, order_id.id);
        let reference = alloc::format!(
            "{} order {}",
            order_id.channel,
            order.name.as_deref().unwrap_or(&order_id.id)
        );
        let movements = [
            (MovementKind::Return, *sellable, &home, "sellable"),
            (MovementKind::Return, *damaged, &aside, "damaged"),
            (MovementKind::Adjustment, -restocked, &home, COUNTS_ONCE),
        ];
        for (part, each) in parts {
            for (kind, units, location, reason) in
                movements.into_iter().filter(|movement| movement.1 != 0)
            {
                let movement = NewMovement {
                    reference: Some(reference.clone()),
                    reason: Some(reason),
                    ..NewMovement::new(work, kind, &part, units * each, location, &cause)
                };
                self.record_and_observe(work, &movement).map_err(MovementRejection::reason)?;
            }
            // A count since the shop's restock may or may not have had these goods.
            let count = if restocked > 0 { self.data.standing_count(&part, &home) } else { None };
            if count.is_some_and(|count| count.at >= line.goods_time().unwrap_or(line.version)) {
                self.request_count(work, &part, &home);
            }
            // Keep the rest, to match it with a later restock by the shop.
            returns.unmatched.push((part, (units - restocked) * each));
        }
        returns.taken.push(goods);
        let retained_until = work.stamp.now + ORDER_KEEP_MS;
        returns.retained_until = retained_until;
        match self.data.returns_mut().get_mut(key) {
            Some(stored) => *stored = returns,
            None => {
                drop(self.data.returns_mut().insert(
                    key.clone(),
                    returns,
                    retained_until,
                    RETURNED_ORDERS_MAX,
                ));
            }
        }
        Ok(())
    }

    /// Removes a return from the totals of its sale. Returns the adjustments that offset the
    /// shop's restock of the same goods. They must be undone too, so that the restock counts again.
    pub(crate) fn withdraw_return(&mut self, taken: &TakenReturn) -> Option<Vec<Moved>> {
        let order = self.order(&taken.order)?;
        let key = self.data.returns_key(&taken.order, &order);
        let mut returns = self.data.returns.get(key)?.clone();
        let position = returns.taken.iter().rposition(|goods| *goods == taken.goods)?;
        returns.taken.remove(position);
        let home = self.shipped_from(&taken.order, &order, self.data.current_sku(&taken.goods.sku));
        let mut offsets = Vec::new();
        for moved in &taken.movements {
            let mut restocked = moved.quantity.floor();
            for (part, unmatched) in &mut returns.unmatched {
                if self.data.current_sku(part) == self.data.current_sku(&moved.sku) {
                    let units = restocked.min(*unmatched);
                    *unmatched -= units;
                    restocked -= units;
                }
            }
            offsets.extend(home.clone().map(|location| Moved {
                kind: MovementKind::Adjustment,
                quantity: (-restocked).into(),
                location,
                ..moved.clone()
            }));
        }
        returns.unmatched.retain(|(_, units)| *units > 0);
        *self.data.returns_mut().get_mut(key)? = returns;
        Some(offsets)
    }

    /// The stock that one unit of a line takes. Restocks are matched by their movements, which have whole units.
    fn stocked_parts(&self, line: &OrderLine) -> Result<Vec<(String, i64)>, &'static str> {
        let parts = line.takes().into_iter().filter(|(part, _)| !self.data.is_stockless(part));
        let whole = parts.map(|(part, each)| each.is_whole().then_some((part, each.floor())));
        whole.collect::<Option<_>>().ok_or(types::errors::ErrorCode::BundleFractionInReturn.text())
    }

    /// The location at which a sale's units of a SKU were restocked, or else from which most left. `None` if it is read-only.
    fn shipped_from(&self, order_id: &OrderId, order: &Order, sku: &str) -> Option<String> {
        let mut all = Vec::new();
        for order in
            order.same_sale.iter().chain([order_id]).filter_map(|sale_key| self.order(sale_key))
        {
            for (id, line) in
                order.lines.iter().filter(|(_, line)| line.sku.as_deref() == Some(sku))
            {
                all.extend(order.places.get(id).cloned().unwrap_or_default().by_location(line));
            }
        }
        all.retain(|(at, units)| {
            units.shipped + units.returned > 0 && self.data.check_writable(at).is_ok()
        });
        all.into_iter().max_by_key(|(_, units)| (units.returned, units.shipped)).map(|(at, _)| at)
    }

    /// The location of damaged goods. It is created as not for sale.
    fn damaged_location(&mut self, work: &mut Work) -> Result<String, String> {
        let existing =
            self.data.location_kinds.stated.keys().find(|at| at.eq_ignore_ascii_case(DAMAGED));
        let location = existing.cloned().unwrap_or_else(|| DAMAGED.into());
        if existing.is_some() && self.data.location_kind(&location) != LocationKind::NotForSale {
            return Err(alloc::format!(
                "stock at {location:?} is for sale: change the kind of that location first"
            ));
        }
        match self.put_location_kind(work, &location, Some(LocationKind::NotForSale)) {
            Reply::Rejected(reason) => Err(reason),
            _ => Ok(location),
        }
    }

    /// Reverses this command's restocks as far as a person has already entered the same units as a
    /// return.
    pub(crate) fn match_restocks(&mut self, work: &mut Work) {
        let movements = &work.effects.movements;
        if self.data.returns.entries().is_empty()
            || movements.iter().all(|movement| movement.kind != MovementKind::Return)
        {
            return;
        }
        // A shipment that moves to another location or order is a return and a shipment, and brings no goods.
        let (mut arrived, mut restocks) = (BTreeMap::<_, i64>::new(), Vec::new());
        for movement in movements {
            let sign =
                if movement.kind.is_physical() { None } else { movement.kind.on_hand_sign() };
            let Some((sign, key)) =
                sign.and_then(|sign| Some((sign, self.data.returns_of(movement)?)))
            else {
                continue;
            };
            *arrived.entry((key.clone(), movement.sku.clone())).or_default() +=
                sign * movement.quantity;
            restocks.extend((sign > 0).then(|| (key, movement.clone())));
        }
        for (key, restock) in restocks {
            let Movement { sku, location, cause, .. } = &restock;
            let parts =
                self.data.returns.get(&key).into_iter().flat_map(|returns| &returns.unmatched);
            let aliases: Vec<_> = parts
                .map(|(part, _)| part)
                .filter(|part| self.data.names.renames.current(part) == sku)
                .cloned()
                .collect();
            let Some(returns) = self.data.returns_mut().get_mut(&key) else { continue };
            let (left, mut units) = (arrived.entry((key, sku.clone())).or_default(), 0);
            for (part, unmatched) in &mut returns.unmatched {
                if aliases.contains(part) {
                    let matched = (*unmatched).min(*left).min(restock.quantity - units).max(0);
                    (*unmatched, *left, units) =
                        (*unmatched - matched, *left - matched, units + matched);
                }
            }
            let back = NewMovement {
                reason: Some(COUNTS_ONCE),
                ..NewMovement::new(work, MovementKind::Adjustment, sku, -units, location, cause)
            };
            if units > 0
                && self.correct(work, &back, &restock.occurrence(work.stamp.index)).is_err()
            {
                self.request_count(work, sku, location);
            }
        }
    }
}
