//! The tables that `facts` owns, and the changes that other areas may make to them.

use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::collections::dedup::{Expiring, Seen};
use crate::command::origin::Origins;
use crate::limits::ORDER_KEEP_MS;
use crate::machine::data::DeadLetter;
use crate::machine::ownership::{GuardedData, owns};
use crate::order::{Order, OrderId};
use crate::{Id, Key, Millis, Packed, Reload};

owns! {
    orders_mut => orders: Expiring<OrderId, Packed<Order>>,
    reloads_mut => reloads: BTreeMap<(String, String), Reload>,
    stock_moves_mut => stock_moves: Expiring<(Id, Id), bool>,
    moving_mut => moving: BTreeSet<Id>,
    origins_mut => origins: Origins,
    seen_mut => seen: Expiring<Key, Seen>,
    dead_mut => dead: Expiring<(u64, u32), DeadLetter>,
}

impl GuardedData {
    /// Forgets old deliveries, reported movements and dead letters. Returns the positions of these letters.
    pub(crate) fn expire_deliveries(
        &mut self,
        now: Millis,
    ) -> impl Iterator<Item = (u64, u32)> + use<> {
        self.seen_mut().expire(now, |_| 0);
        self.stock_moves_mut().expire(now, |_| 0);
        self.dead_mut().expire(now, |_| 0).into_iter().map(|(position, _)| position)
    }

    /// Stops fetching the orders of a removed channel.
    pub(crate) fn forget_reloads(&mut self, channel: &str) {
        self.reloads_mut().retain(|(name, _), _| name != channel);
    }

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

    /// Removes and returns the oldest ids of recorded stock moves beyond `moves_max`.
    pub(crate) fn evict_stock_moves(
        &mut self,
        moves_max: usize,
        now: Millis,
    ) -> Vec<((Id, Id), bool)> {
        let waits = |is_recorded: &bool, _| (!is_recorded).then_some(now + ORDER_KEEP_MS);
        self.stock_moves_mut().take_surplus(moves_max, waits)
    }
}
