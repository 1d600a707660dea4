//! Ends the *open* units of an order: those that are sold, and neither shipped nor cancelled.
//!
//! A channel may report that they will never ship, a person may close the order, or an ERP may lose
//! it in a restore. *Written-off* units leave the stock like shipped ones, because the channel did
//! not restock them. A *sale* is an order together with its copies on other channels.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::context::OrderContext;
use super::{Cause, NotApplied, next_letter};
use crate::command::CloseOrder;
use crate::engine::{Engine, Work};
use crate::limits;
use crate::order::{CloseAs, LineBefore, Order, OrderId, OrderStatus, RemainingUnits};

impl Engine {
    /// Records how many units of some lines will still be shipped. Their other open units are written off.
    pub(super) fn remaining(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version): (&str, u64),
        lines: &[RemainingUnits],
    ) -> Result<(), NotApplied> {
        if !lines.iter().all(|line| (0..=limits::QUANTITY_MAX).contains(&line.units)) {
            return Err("a remaining quantity is out of range".into());
        }
        let order_id = work.order_id(cause.channel, order);
        let is_too_old = version.saturating_add(limits::ORDER_KEEP_MS) < work.stamp.now;
        if is_too_old && self.data.orders.get(&order_id).is_none() {
            // The order's lines came in the same event, and are a dead letter already.
            return Ok(());
        }
        let named: Vec<_> = lines
            .iter()
            .map(|remaining_units| (remaining_units.line.as_str(), None, None))
            .collect();
        let mut order = self.open_order(work, &order_id, version, &named)?;
        let is_before = order.is_before(version);
        for RemainingUnits { line, units } in lines {
            let Some(line) = order.lines.get_mut(line) else { continue };
            let write_off = line.write_off.get_or_insert_default();
            write_off.merge(version, *units, is_before);
            if line.version > write_off.version && line.status == OrderStatus::Awaited {
                write_off.revoke(line.version);
            }
        }
        let changed = lines.iter().map(|remaining_units| remaining_units.line.clone()).collect();
        self.settle_order(
            work,
            OrderContext::new(cause),
            (order_id, order),
            &changed,
            Some(version),
        )
    }

    /// Ends the open units of an order, and of the other orders of its sale, as a person says.
    pub fn close_order(&mut self, work: &mut Work, request: &CloseOrder) -> Result<(), String> {
        let CloseOrder { channel, order, outcome } = request;
        let order_id: OrderId = OrderId::new(channel, order);
        let stored_order = self.order(&order_id).ok_or("there is no such order")?;
        let others = stored_order
            .same_sale
            .iter()
            .filter_map(|sibling_id| Some((sibling_id.clone(), self.order(sibling_id)?)));
        let mut sale: Vec<(OrderId, Order)> = others.collect();
        sale.push((order_id, stored_order));
        if sale.iter().all(|(id, order)| order.open() == 0 && !self.data.has_held_lines(id)) {
            return Err("the order has no open units".into());
        }
        if *outcome != CloseAs::Booked {
            sale.iter().try_for_each(|(_, order)| self.check_committed(order))?;
        }
        let now = work.stamp.now;
        for (_, order) in &mut sale {
            order.close(*outcome, now)?;
        }
        for (id, _) in &sale {
            self.close_held_lines(work, id, *outcome);
        }
        let Some((order_id, stored_order)) = sale.pop() else { return Ok(()) };
        for (order_id, other) in sale {
            self.put_order(order_id, &other);
        }
        let delivery = alloc::format!("close:{channel}:{order}");
        let cause =
            Cause { channel, delivery: &delivery, received: now, letter: next_letter(work) };
        let lines: BTreeSet<String> = stored_order.lines.keys().cloned().collect();
        let context = OrderContext { closing: Some(*outcome), ..OrderContext::new(cause) };
        // A line without a SKU has its dead letter already.
        let _ = self.settle_order(work, context, (order_id, stored_order), &lines, Some(now));
        Ok(())
    }

    /// Takes back all that an order of a restored ERP has booked, and forgets it. The other orders of its sale take over
    /// their units.
    pub(super) fn withdraw_order(&mut self, work: &mut Work, cause: Cause<'_>, id: &str) {
        let order_id: OrderId = OrderId::new(cause.channel, id);
        let Some(mut order) = self.order(&order_id) else { return };
        for line in order.lines.values_mut() {
            (line.quantity, line.before) = (0, LineBefore::default());
            line.removals.clear();
            line.early.clear();
            line.part.iter_mut().for_each(|part| part.closings.clear());
        }
        order.erp.iter_mut().for_each(|erp| erp.has_shipped = false);
        let (lines, now) = (order.lines.keys().cloned().collect(), work.stamp.now);
        // Nothing is left that could wait for a SKU, and the count of the resync corrects a level at its bounds.
        let _ = self.settle_order(
            work,
            OrderContext::new(cause),
            (order_id.clone(), order),
            &lines,
            Some(now),
        );
        let Some(order) = self.data.remove_order(&order_id).map(|order| order.get()) else {
            return;
        };
        self.forget_order(&order_id, &order);
        for other in &order.same_sale {
            let Some(mut sibling) = self.order(other) else { continue };
            sibling.same_sale.retain(|sibling_id| *sibling_id != order_id);
            self.put_order(other.clone(), &sibling);
        }
        if let Some(other) = order.same_sale.first() {
            self.replan_delivery(other, |_| {});
        }
    }

    /// Refuses to free units that a requested movement has freed already.
    fn check_committed(&self, order: &Order) -> Result<(), String> {
        for (id, line) in &order.lines {
            let Some(sku) = line
                .sku
                .as_ref()
                .filter(|sku| line.parts.is_empty() && !self.data.is_stockless(sku))
            else {
                continue;
            };
            for (location, units) in line.committed_at(order.places.get(id)) {
                let stock = self.data.stock.get(sku.as_str());
                let level = stock.and_then(|stock| stock.levels.get(location.as_str()));
                let committed = level.map_or(0, |level| level.committed);
                if committed < units {
                    return Err(alloc::format!(
                        "the order holds {units} of {sku:?} at {location:?}, but only {committed} are committed \
                         there. If a movement has freed them already, close the order as \"booked\""
                    ));
                }
            }
        }
        Ok(())
    }
}
