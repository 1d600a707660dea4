//! Stores and forgets orders, and keeps their index and the journal current.

use crate::engine::Engine;
use crate::engine::journal::{ChangeJournal, WrittenOrder};
use crate::messages::{ORDERS_TOPIC, OrderState};
use crate::order::{Order, OrderId};
use crate::{Millis, Packed, limits};

impl Engine {
    pub(crate) fn put_order(&mut self, order_id: OrderId, order: &Order) {
        let packed = Packed::new(order);
        if let Some(existing) = self.data.orders_mut().get_mut(&order_id) {
            let before = core::mem::replace(existing, packed).get();
            self.track_order(&order_id, Some(&before), Some(order));
            return;
        }
        self.track_order(&order_id, None, Some(order));
        let expires = order.touched + limits::ORDER_KEEP_MS;
        // `summarise` bounds the table.
        self.data.orders_mut().insert(order_id, packed, expires, usize::MAX);
    }

    /// Takes an order that is no longer stored out of the lists that name it.
    pub(crate) fn forget_order(&mut self, order_id: &OrderId, order: &Order) {
        self.data.forget_waiting_order(order_id, order);
        self.track_order(order_id, Some(order), None);
    }

    /// Forgets finished orders that have not changed for long.
    pub(crate) fn expire_orders(&mut self, now: Millis) {
        let orders = self.data.orders_mut().expire(now, |order| {
            let order = order.get();
            // Nobody could end an open order that is forgotten.
            if order.is_unfinished() {
                return now + limits::ORDER_KEEP_MS / 6;
            }
            order.touched + limits::ORDER_KEEP_MS
        });
        for (order_id, order) in &orders {
            self.forget_order(order_id, &order.get());
        }
    }

    /// Updates the index and the journal for an order that was added, changed or removed.
    fn track_order(&mut self, id: &OrderId, before: Option<&Order>, after: Option<&Order>) {
        self.order_index.change(id, before, after);
        if !self.publishes(ORDERS_TOPIC) {
            return;
        }
        let ChangeJournal { cause, orders, .. } = &mut self.journal;
        let after = after.and_then(OrderState::of);
        if let Some(written) = orders.get_mut(id) {
            if written.after != after {
                written.after = after;
                written.cause.clone_from(cause);
            }
        } else {
            let before = before.and_then(OrderState::of);
            orders.insert(id.clone(), WrittenOrder { before, after, cause: cause.clone() });
        }
    }
}
