//! The tables that `order` owns, and the changes that other areas may make to them.

use alloc::vec::Vec;

use crate::collections::dedup::Expiring;
use crate::engine::ownership::{GuardedData, owns};
use crate::limits::ORDER_KEEP_MS;
use crate::order::{Order, OrderId};
use crate::{Millis, Packed};

owns! {
    orders_mut => orders: Expiring<OrderId, Packed<Order>>,
}

impl GuardedData {
    /// Removes and returns the oldest orders beyond `orders_max` that nothing needs.
    pub(crate) fn evict_orders(
        &mut self,
        orders_max: usize,
        now: Millis,
    ) -> Vec<(OrderId, Packed<Order>)> {
        self.orders_mut().take_surplus(orders_max, |order, due| {
            let order = order.get();
            let until = order.touched + ORDER_KEEP_MS;
            if order.is_needed() {
                Some(now + ORDER_KEEP_MS)
            } else {
                (until >= due).then_some(until)
            }
        })
    }

    /// Removes an order from its table. The caller must [forget](crate::Engine::forget_order) it too.
    pub(crate) fn remove_order(&mut self, order_id: &OrderId) -> Option<Packed<Order>> {
        self.orders_mut().remove(order_id)
    }
}
