//! Notices: events that a person wants to know of, when they begin and when they end.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::ledger::StockV1;
use crate::limits::{NOTICE_KEEP_MS, NOTICES_MAX};
use crate::machine::{StateV1, WorkV1};
use crate::origin::LaneV1;
use crate::queue::ask::PublishV1;
use crate::reply::KeptV1;
use crate::{Id, Millis};

/// The topic of notices. If it does not exist, notices are not published.
pub const TOPIC: &str = "stock.notices";

/// An event that a person wants to know of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoticeV1 {
    /// Cluster time.
    pub time: Millis,
    /// The SKU.
    pub sku: String,
    /// The event.
    pub event: EventV1,
}

/// An event that began or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventV1 {
    /// More units were sold from a location than are there.
    Shortfall {
        /// The location.
        location: String,
        /// Units that are missing.
        units: i64,
    },
    /// Nothing is missing there any more.
    Covered {
        /// The location.
        location: String,
    },
    /// The available units fell to the SKU's `low_at` or below.
    Low {
        /// The available units of all locations.
        available: i64,
        /// The value of `low_at`.
        low_at: i64,
    },
    /// A channel showed a difference that nothing explains: see [`drift`](crate::drift).
    Drift {
        /// The channel.
        channel: String,
        /// Surplus units; below zero, missing ones.
        units: i64,
    },
}

/// A SKU as it was before a command.
pub(crate) struct BeforeV1 {
    available: i64,
    short: BTreeMap<Id, i64>,
}

/// Shortfalls by location: how far the available units are below zero.
#[must_use]
pub fn shortfalls(stock: &StockV1) -> BTreeMap<Id, i64> {
    let short = stock.levels.iter().filter(|(_, level)| level.available() < 0);
    short.map(|(location, level)| (location.clone(), -level.available())).collect()
}

impl WorkV1 {
    /// Notes how a SKU was before the command, unless that was noted already.
    pub(crate) fn note(&mut self, sku: &str, stock: &StockV1) {
        if !self.before.contains_key(sku) {
            let before = BeforeV1 { available: stock.available(), short: shortfalls(stock) };
            self.before.insert(sku.to_string(), before);
        }
    }
}

impl StateV1 {
    /// Publishes a notice, if somebody has created the topic for notices.
    fn publish_notice(&mut self, work: &mut WorkV1, notice: &NoticeV1) {
        if self.data.queue.topic(TOPIC).is_some() {
            let (lane, key) = (LaneV1::Urgent, Some(notice.sku.clone()));
            let message = PublishV1 { lane, key, delay_ms: 0, dedup: None, body: Vec::new() };
            self.offer(work, TOPIC, &message, KeptV1::Notice(notice.clone()));
        }
    }

    /// Gives notice of what a command began or ended.
    pub(crate) fn give_notices(&mut self, work: &mut WorkV1) {
        let stamp = work.stamp;
        let mut noted = core::mem::take(&mut work.noted);
        for (sku, before) in core::mem::take(&mut work.before) {
            let Some(stock) = self.data.stock.get(sku.as_str()) else { continue };
            let (available, after) = (stock.available(), shortfalls(stock));
            let low = stock.low_at.filter(|low| available <= *low && before.available > *low);
            let low = low.map(|low_at| EventV1::Low { available, low_at });
            let begun = after.iter().filter(|(location, _)| !before.short.contains_key(*location));
            let begun = begun.map(|(location, units)| EventV1::Shortfall {
                location: location.to_string(),
                units: *units,
            });
            let ended = before.short.keys().filter(|location| !after.contains_key(*location));
            let ended = ended.map(|location| EventV1::Covered { location: location.to_string() });
            noted.extend(begun.chain(ended).chain(low).map(|event| (sku.clone(), event)));
        }
        for (n, (sku, event)) in (0..).zip(noted) {
            let notice = NoticeV1 { time: stamp.now, sku, event };
            self.publish_notice(work, &notice);
            let expires = stamp.now + NOTICE_KEEP_MS;
            self.data.notices.insert((stamp.index, n), notice, expires, NOTICES_MAX);
        }
    }
}
