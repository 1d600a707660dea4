//! Replaces old entries of full tables by their summaries, by which `engine::summaries` recognises them later.

use records::machine::summaries::Subject;

use crate::engine::Engine;
use crate::engine::summaries::content_number;
use crate::limits::{MOVEMENT_ID_KEEP_MS, ORDER_KEEP_MS};
use crate::{Millis, limits};

pub use records::machine::summaries::{Summaries, Summary};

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
            self.data.put_order_summary(&order_id, &order, now);
        }

        for ((channel, id), _) in self.data.evict_stock_moves(reported_max, now) {
            self.data.put_summary(Subject::Reported(&channel, &id), Summary::new(now, 0), now);
        }
        for (key, seen) in self.data.evict_movement_ids(requested_max) {
            let time = (seen.time + MOVEMENT_ID_KEEP_MS).saturating_sub(ORDER_KEEP_MS);
            let summary = Summary::new(time, content_number(&seen.body));
            self.data.put_summary(Subject::Requested(&key), summary, now);
        }
    }
}
