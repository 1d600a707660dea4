//! Replaces old entries of full tables by their summaries, and recognises them later.
//!
//! A *summary* is 16 bytes that stand for a finished order, one of its lines, or the id of a
//! movement. It keeps a repeated report or request from moving stock twice.

use crate::collections::buckets::hash_of;
use crate::collections::dedup::KeyMeaning;
use crate::limits::{self, MOVEMENT_ID_KEEP_MS, ORDER_KEEP_MS};
use crate::machine::Engine;
use crate::machine::data::Data;
use crate::order::{Order, OrderId};
use crate::{Key, Millis};

pub(super) use records::machine::summaries::Subject;
pub use records::machine::summaries::{Summaries, Summary};

fn content_number(body: &Key) -> u16 {
    let [.., low, high] = hash_of(body).to_le_bytes();
    u16::from_le_bytes([low, high])
}

impl Data {
    /// An order, or else what its summary tells of one of its lines.
    #[must_use]
    pub fn recognised_order(&self, order_id: &OrderId, line: &str) -> Option<Order> {
        if let Some(order) = self.orders.get(order_id) {
            return Some(order.get());
        } else if let Some(complete_version) = self.summaries.closed_at(order_id) {
            return Some(Order { complete_version, ..Order::default() });
        }
        let order_line = self.summaries.line(order_id, line)?;
        Some(Order {
            complete_version: order_line.version,
            lines: [(line.into(), order_line)].into(),
            ..Order::default()
        })
    }

    /// The meaning of the id of a requested movement that arrives with this content.
    pub(crate) fn movement_verdict(&self, key: &Key, body: &Key) -> KeyMeaning {
        let summary = self.summaries.get(Subject::Requested(key));
        match summary.filter(|summary| summary.time() + ORDER_KEEP_MS >= self.now) {
            None => self.recorded_movements.verdict(key, body),
            Some(summary) if summary.number() == content_number(body) => KeyMeaning::Duplicate,
            Some(_) => KeyMeaning::Conflict,
        }
    }
}

impl Engine {
    /// Lets the tables keep only so many whole entries. All replicas must do the same, so it is for tests.
    pub fn shrink_tables(&mut self, entries_max: usize) {
        self.entries_max = Some(entries_max);
    }

    /// Replaces the oldest entries of full tables by their summaries.
    pub(crate) fn summarise(&mut self, now: Millis) {
        let [orders_max, reported_max, requested_max] =
            [limits::ORDERS_MAX, limits::MOVED_MAX, limits::MOVEMENT_IDS_MAX]
                .map(|max| self.entries_max.unwrap_or(max));
        let orders = self.data.evict_orders(orders_max, now);
        for (order_id, order) in orders {
            let order = order.get();
            self.forget_order(&order_id, &order);
            self.data.summaries_mut().put_order(&order_id, &order, now);
        }

        for ((channel, id), _) in self.data.evict_stock_moves(reported_max, now) {
            self.data.summaries_mut().put(
                Subject::Reported(&channel, &id),
                Summary::new(now, 0),
                now,
            );
        }
        for (key, seen) in self.data.evict_movement_ids(requested_max) {
            let time = (seen.time + MOVEMENT_ID_KEEP_MS).saturating_sub(ORDER_KEEP_MS);
            let summary = Summary::new(time, content_number(&seen.body));
            self.data.summaries_mut().put(Subject::Requested(&key), summary, now);
        }
    }
}
