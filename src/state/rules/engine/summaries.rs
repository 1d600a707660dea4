//! Recognises orders and movements by their summaries.
//!
//! A *summary* is 16 bytes that stand for a finished order, one of its lines, or the id of a
//! movement. It keeps a repeated report or request from moving stock twice.

use records::machine::summaries::Subject;
use records::order::{Order, OrderId};

use crate::Key;
use crate::collections::buckets::hash_of;
use crate::collections::dedup::KeyMeaning;
use crate::engine::data::Data;
use crate::limits::ORDER_KEEP_MS;

impl Data {
    /// The stored order, or else a partial order that is rebuilt from the summary of the order or of `line`.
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

    /// Tells whether a requested movement is new, a duplicate or a conflict, by its id and the hash of its content.
    pub(crate) fn movement_verdict(&self, key: &Key, body: &Key) -> KeyMeaning {
        let summary = self.summaries.get(Subject::Requested(key));
        match summary.filter(|summary| summary.time() + ORDER_KEEP_MS >= self.now) {
            None => self.recorded_movements.verdict(key, body),
            Some(summary) if summary.number() == content_number(body) => KeyMeaning::Duplicate,
            Some(_) => KeyMeaning::Conflict,
        }
    }
}

pub(crate) fn content_number(body: &Key) -> u16 {
    let [.., low, high] = hash_of(body).to_le_bytes();
    u16::from_le_bytes([low, high])
}
