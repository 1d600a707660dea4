//! Stores and publishes *notices*: events that a person should see, such as low stock.
//!
//! Stock notices come from comparing a SKU before and after a command. A *shortfall* is available
//! stock below zero at a location, beyond the covered pre-orders. Other rules add their notices to
//! the command's `Work`.
//!
//! This area also records the errors that nodes report, and the items that were sent by mail or
//! chat.

mod owned;

use alloc::string::ToString;
use alloc::vec::Vec;

use crate::command::origin::Lane;
use crate::command::reply::StoredContent;
use crate::engine::{Engine, Work};
use crate::limits::{NOTICE_KEEP_MS, NOTICES_MAX};
use crate::queue::request::Publish;
use crate::{Millis, Reply};
use attention::AttentionEvent;

pub use records::notices::attention;
pub use records::notices::{Notice, NoticeEvent};

/// The topic of notices. If it does not exist, notices are not published.
pub const TOPIC: &str = "stock.notices";

impl Engine {
    /// Applies an event about errors and their notifications.
    pub fn apply_attention(&mut self, now: Millis, event: AttentionEvent) -> Reply {
        self.data.attention_mut().apply(now, event)
    }

    /// Publishes a notice, if somebody has created the topic for notices.
    fn publish_notice(&mut self, work: &mut Work, notice: &Notice) {
        if self.data.queue.topic(TOPIC).is_some() {
            let (lane, key) = (Lane::Urgent, Some(notice.sku.clone()));
            let key = key.filter(|sku| !sku.is_empty());
            let message = Publish { lane, key, delay_ms: 0, dedup: None, body: Vec::new() };
            self.offer(work, TOPIC, &message, StoredContent::Notice(notice.clone()));
        }
    }

    /// Publishes and stores the notices that follow from a command: shortfalls that began or ended, low stock, and
    /// drifts.
    pub(crate) fn give_notices(&mut self, work: &mut Work) {
        let stamp = work.stamp;
        let mut recorded = core::mem::take(&mut work.notices);
        for (sku, before) in core::mem::take(&mut work.before) {
            let Some(stock) = self.data.stock.get(sku.as_str()) else { continue };
            // The open orders of a new shop or product come before its first count, and are no shortfall.
            let data = &self.data;
            if before.is_blank && (data.connections.may_count(stock) || data.shows_new_stock(stock))
            {
                continue;
            }
            let (available, after) =
                (data.sellable(&sku, stock), self.data.shortfalls(&sku, stock));
            let low =
                stock.reorder_point().filter(|low| available <= *low && before.available > *low);
            let low = low.map(|low_at| NoticeEvent::Low { available, low_at });
            let begun = after.iter().filter(|(location, _)| !before.short.contains_key(*location));
            let begun = begun.map(|(location, units)| NoticeEvent::Shortfall {
                location: location.to_string(),
                units: *units,
            });
            let ended = before.short.keys().filter(|location| !after.contains_key(*location));
            let ended =
                ended.map(|location| NoticeEvent::Covered { location: location.to_string() });
            recorded.extend(begun.chain(ended).chain(low).map(|event| (sku.clone(), event)));
        }
        for (n, (sku, event)) in (0..).zip(recorded) {
            let notice = Notice { time: stamp.now, sku, event };
            self.publish_notice(work, &notice);
            let expires = stamp.now + NOTICE_KEEP_MS;
            self.data.notices_mut().insert((stamp.index, n), notice, expires, NOTICES_MAX);
        }
    }
}
