//! Publishes each SKU and each order that a command changed, as the command's last step.
//!
//! No other rule publishes them. Levels change only by movements, and each write of an order passes the `journal`. A message has
//! the whole new state and a sequence number, so a reader keeps the highest number, in any order of arrival.

mod owned;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use records::order::OrderId;

use crate::Id;
use crate::command::origin::Lane;
use crate::command::reply::StoredContent;
use crate::engine::journal::{ChangeJournal, WrittenOrder};
use crate::engine::{Engine, Work};
use crate::ledger::{Movement, MovementKind};
use crate::limits::NAME_LEN_MAX;
use crate::queue::request::Publish;

pub use records::messages::{
    LedgerChange, LedgerMessage, LevelState, LineState, MovementCause, ORDERS_TOPIC, OrderCause,
    OrderChange, OrderStage, OrderState, STOCK_TOPIC, Sequences, StockChange,
};

/// The movements that one message lists.
const CAUSES_LISTED: usize = 8;

impl Engine {
    /// Returns true if a topic of the ledger exists.
    pub(crate) fn publishes(&self, topic: &str) -> bool {
        self.data.queue.topic(topic).is_some()
    }

    pub(crate) fn publish_changes(&mut self, work: &mut Work) {
        let ChangeJournal { merged, orders, .. } = core::mem::take(&mut self.journal);
        let holds = core::mem::take(&mut self.held_ends.changed);
        if self.publishes(STOCK_TOPIC) {
            self.publish_stock(work, &merged);
        }
        if self.publishes(ORDERS_TOPIC) {
            self.publish_orders(work, orders, &holds);
        }
    }

    fn publish_stock(&mut self, work: &mut Work, merged: &[Id]) {
        let movements = core::mem::take(&mut work.effects.movements);
        let mut by_sku: BTreeMap<&str, Vec<&Movement>> =
            merged.iter().map(|sku| (sku.as_str(), Vec::new())).collect();
        for movement in &movements {
            by_sku.entry(movement.sku.as_str()).or_default().push(movement);
        }
        for (sku, own) in by_sku {
            let stock = self.data.stock.get(sku);
            let mut levels = Vec::with_capacity(stock.map_or(0, |stock| stock.levels.len()));
            for (location, level) in stock.into_iter().flat_map(|stock| stock.levels.iter()) {
                levels.push(LevelState::of(location, &level));
            }
            let change = StockChange {
                sku: sku.into(),
                merged_into: stock.is_none().then(|| self.data.current_sku(sku).into()),
                levels,
                causes: own.iter().copied().take(CAUSES_LISTED).map(MovementCause::of).collect(),
                has_more_causes: own.len() > CAUSES_LISTED,
            };
            let is_urgent = own.into_iter().any(lowers_available);
            self.publish_change(work, LedgerChange::Stock(change), is_urgent);
        }
        work.effects.movements = movements;
    }

    fn publish_orders(
        &mut self,
        work: &mut Work,
        mut orders: BTreeMap<OrderId, WrittenOrder>,
        held_before: &BTreeMap<OrderId, bool>,
    ) {
        for id in held_before.keys() {
            orders.entry(id.clone()).or_insert_with(|| {
                let after = self.data.orders.get(id).and_then(|order| OrderState::of(&order.get()));
                WrittenOrder { before: after.clone(), after, cause: OrderCause::Ledger }
            });
        }
        for (id, WrittenOrder { before, after, cause }) in orders {
            let is_held = self.data.held.get(&id).is_some();
            let had_hold = held_before.get(&id).copied().unwrap_or(is_held);
            let before = before.map(|state| state.with_hold(had_hold));
            let after = after.map(|state| state.with_hold(is_held));
            // Each finished order is forgotten in the end, which changes nothing for a reader.
            let is_expired =
                after.is_none() && before.as_ref().is_some_and(OrderState::is_finished);
            if before == after || is_expired {
                continue;
            }
            let is_urgent = after.as_ref().map_or(0, OrderState::open)
                > before.as_ref().map_or(0, OrderState::open);
            let change = OrderChange { id, cause, state: after };
            self.publish_change(work, LedgerChange::Order(change), is_urgent);
        }
    }

    fn publish_change(&mut self, work: &mut Work, change: LedgerChange, is_urgent: bool) {
        let Sequences { stock, orders } = self.data.sequences_mut();
        let (topic, last) = match &change {
            LedgerChange::Stock(_) => (STOCK_TOPIC, stock),
            LedgerChange::Order(_) => (ORDERS_TOPIC, orders),
        };
        *last += 1;
        let lane = if is_urgent { Lane::Urgent } else { Lane::Normal };
        let key = (1..=NAME_LEN_MAX).contains(&change.key().len()).then(|| change.key().into());
        let message = Publish { lane, key, delay_ms: 0, dedup: None, body: Vec::new() };
        let body = LedgerMessage { sequence: *last, time: work.stamp.now, change };
        self.offer(work, topic, &message, StoredContent::Ledger(Box::new(body)));
    }
}

const fn lowers_available(movement: &Movement) -> bool {
    match movement.kind {
        MovementKind::Sale | MovementKind::Hold | MovementKind::Grant | MovementKind::Transfer => {
            true
        }
        MovementKind::Adjustment => movement.quantity < 0,
        _ => false,
    }
}
