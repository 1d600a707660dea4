//! Keeps orders that a marketplace ships from its own warehouse, such as FBA orders, from taking
//! stock.
//!
//! That warehouse is a [mirror](crate::locations::Mirror): a read-only location that follows the
//! marketplace's stock reports. These include its orders, so only the order numbers are kept. A
//! *copy* is another channel's order that names such a number. It records no movement.
//!
//! Polls skip these orders to save API calls. Instead, an unknown number in a copy is fetched from
//! each marketplace whose number format it has: a *guess*.

use alloc::string::String;
use alloc::vec::Vec;

use super::context::OrderContext;
use super::{Cause, next_letter};
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::limits::{GUESSED_RELOADS_MAX, GUESSED_WITHIN_MS, SALE_ORDERS_MAX};
use crate::order::{Order, OrderId, RecordedUnitsByKind};
use crate::{Reload, Stamp};

/// The id under which the number is kept among the channel's reported movements.
fn stored_id(number: &str) -> String {
    alloc::format!("fulfilled/{number}")
}

/// Sets the units due for all orders of one purchase to zero if a marketplace ships it, unless an
/// ERP has shipped goods for it. Returns true if one of them is marked as shipped by a marketplace.
pub(super) fn leave_to_marketplace(orders: &mut [(OrderId, Order)]) -> bool {
    let is_fulfilled = orders.iter().any(|(_, order)| order.fulfilled_by.is_some());
    let has_shipped = |order: &Order| order.erp.as_ref().is_some_and(|erp| erp.has_shipped);
    if is_fulfilled && !orders.iter().any(|(_, order)| has_shipped(order)) {
        for line in orders.iter_mut().flat_map(|(_, order)| order.lines.values_mut()) {
            line.part_mut().due = RecordedUnitsByKind::default();
        }
    }
    is_fulfilled
}

impl Engine {
    /// Stores the number of an order that a marketplace ships, and reverses the movements of its
    /// copies.
    pub(crate) fn record_fulfilled(
        &mut self,
        work: &mut Work,
        (channel, delivery): (&str, &str),
        number: &str,
    ) {
        self.record_reported_move(work, channel, &stored_id(number), true);
        let naming = self.orders_in(OrderSet::Naming(number)).take(SALE_ORDERS_MAX);
        for order_id in naming.map(|(order_id, _)| order_id.clone()).collect::<Vec<_>>() {
            let copy = self.order(&order_id).filter(|copy| copy.fulfilled_by.is_none());
            let Some(mut copy) = copy else { continue };
            copy.fulfilled_by = self.fulfiller(&order_id, &copy);
            if copy.fulfilled_by.is_some() {
                let (channel, received) = (order_id.channel.clone(), work.stamp.now);
                let cause =
                    Cause { channel: &channel, delivery, received, letter: next_letter(work) };
                let lines = copy.lines.keys().cloned().collect();
                // The movements lead towards 0, so no level leaves its bounds.
                let _ = self.settle_order(
                    work,
                    OrderContext::new(cause),
                    (order_id, copy),
                    &lines,
                    None,
                );
            }
        }
    }

    /// The channel that ships an order whose number a copy names.
    fn fulfiller(&self, order_id: &OrderId, copy: &Order) -> Option<String> {
        let mut others = self.data.channels.iter().filter(|(name, _)| **name != order_id.channel);
        let found = others.find(|(name, channel)| {
            copy.originals.iter().any(|named| {
                named.may_be_of(name, &channel.definition.kind)
                    && self.is_move_recorded(name, &stored_id(&named.number)).is_some()
            })
        });
        found.map(|(name, _)| name.clone())
    }

    /// Finds out whether a marketplace ships the original of an order that has just named its number.
    pub(super) fn seek_fulfiller(&mut self, stamp: Stamp, order_id: &OrderId, copy: &mut Order) {
        if copy.fulfilled_by.is_some() {
            return;
        }
        copy.fulfilled_by = self.fulfiller(order_id, copy);
        let is_old =
            copy.is_history || copy.placed_at().saturating_add(GUESSED_WITHIN_MS) < stamp.now;
        if copy.fulfilled_by.is_some() || copy.is_copy || is_old {
            return;
        }
        let others = self.data.channels.iter().filter(|(name, _)| **name != order_id.channel);
        let mut guesses = Vec::new();
        for (name, channel) in others.filter(|(_, channel)| channel.definition.fetches) {
            let shapes = channel.definition.capabilities().fulfilled_numbers;
            for named in copy.originals.iter().filter(|named| named.has_shape(shapes)) {
                guesses.push((name.clone(), named.number.clone()));
            }
        }
        let reload = || Reload {
            requested: stamp.index,
            version: 0,
            since: stamp.now,
            is_guess: true,
            deferred: Vec::new(),
        };
        for guess in guesses {
            if self.data.reloads.len() < GUESSED_RELOADS_MAX {
                self.data.reloads_mut().entry(guess).or_insert_with(reload);
            }
        }
    }
}
