//! Summaries: 16 bytes that stand for an entry of a full table, so that it is still recognised.
//!
//! A whole order takes about 300 bytes with its key, and 100,000 a day are 18 million in 180 days. So a full table gives up its oldest
//! finished entries, and never one that is still needed. Summaries are found by a hash of 64 bits: a new entry is taken for
//! a known one with a chance of 1 in 600,000,000,000.
//!
//! | entry | its summary has | a later fact |
//! | --- | --- | --- |
//! | an order whose lines were all shipped or cancelled whole | for each line, the shipped units | is booked as usual |
//! | any other finished order | the time of its last change | is a dead letter |
//! | the id of a movement | 16 bits of its content | is a repetition or a conflict |

use alloc::vec::Vec;
use core::hash::Hash;

use serde::{Deserialize, Serialize};
use types::order::{OrderStatus, Removal};

use crate::collections::buckets::{Buckets, hash_of};
use crate::limits::ORDER_KEEP_MS;
use crate::order::{LineBefore, Order, OrderId, OrderLine};
use crate::{Key, Millis, limits};

/// A large bucket is swept for expired summaries once in this many insertions.
const SWEPT_EVERY: u8 = 32;

/// A time in the upper 48 bits, and a number in the lower 16. It is kept for [`ORDER_KEEP_MS`] after that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Summary(u64);

impl Summary {
    /// Packs a time into the upper 48 bits, and a number into the lower 16.
    #[must_use]
    pub fn new(time: Millis, number: u16) -> Self {
        Self(time.min(limits::TIME_MAX) << 16 | u64::from(number))
    }

    /// The time in the upper 48 bits.
    #[must_use]
    pub const fn time(self) -> Millis {
        self.0 >> 16
    }

    /// The lower 16 bits. Their meaning depends on the [`Subject`].
    #[must_use]
    pub const fn number(self) -> u16 {
        let [low, high, ..] = self.0.to_le_bytes();
        u16::from_le_bytes([low, high])
    }
}

const _: () = assert!(limits::TIME_MAX < 1 << 48, "a summary must hold any time");

/// The entry that a summary stands for.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    /// An order whose lines are no longer known.
    Order(&'a OrderId),
    /// A line of an order, by its id.
    Line(&'a OrderId, &'a str),
    /// A movement that a channel reported, by channel and id.
    Reported(&'a str, &'a str),
    /// A movement that a client requested.
    Requested(&'a Key),
}

impl Subject<'_> {
    /// The key of its summary. It is stored, so it must never change.
    #[must_use]
    pub fn hash(self) -> u64 {
        fn of(kind: u32, names: &impl Hash) -> u64 {
            hash_of(&(kind, names))
        }
        match self {
            Self::Order(OrderId { channel, id: order }) => {
                of(0, &(channel.as_str(), order.as_str()))
            }
            Self::Line(OrderId { channel, id: order }, line) => {
                of(1, &(channel.as_str(), order.as_str(), line))
            }
            Self::Reported(channel, id) => of(2, &(channel, id)),
            Self::Requested(key) => of(3, key),
        }
    }
}

/// The summaries of all tables.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Summaries {
    /// Summaries, by the hash of their [`Subject`].
    pub entries: Buckets<u64, Summary>,
    /// Summaries that were dropped early, because there were too many.
    pub forgotten: u64,
}

impl Summaries {
    /// The summary of a subject. An empty table costs no hash.
    #[must_use]
    pub fn get(&self, subject: Subject<'_>) -> Option<Summary> {
        if self.entries.is_empty() { None } else { self.entries.get(&subject.hash()).copied() }
    }

    /// Adds a summary. Now and then it drops the expired ones of its bucket: a list by time would double the memory.
    pub fn put(&mut self, subject: Subject<'_>, summary: Summary, now: Millis) {
        let hash = subject.hash();
        let beside = self.entries.beside(&hash);
        let is_full = self.entries.len() >= limits::SUMMARIES_MAX;
        if is_full || beside.len() < SWEPT_EVERY.into() || hash.is_multiple_of(SWEPT_EVERY.into()) {
            let expired = beside.iter().filter(|(_, summary)| summary.time() + ORDER_KEEP_MS < now);
            for hash in expired.map(|(hash, _)| *hash).collect::<Vec<_>>() {
                self.entries.remove(&hash);
            }
        }
        if self.entries.len() >= limits::SUMMARIES_MAX {
            let oldest = self.entries.beside(&hash).iter().min_by_key(|(_, summary)| *summary);
            if let Some((oldest, _)) = oldest.copied() {
                self.entries.remove(&oldest);
                self.forgotten += 1;
            }
        }
        self.entries.insert(hash, summary);
    }

    /// Summarises an evicted order: line by line if possible, otherwise as a whole.
    pub fn put_order(&mut self, order_id: &OrderId, order: &Order, now: Millis) {
        let version = order.version();
        let is_alone = order.same_sale.is_empty() && order.erp.is_none();
        let units =
            |line| if is_alone { fully_shipped(line, order.complete_version) } else { None };
        if order.is_history || !order.lines.values().all(|line| units(line).is_some()) {
            // Its lines may have summaries from an earlier time. Refunds raise no version, but came before the last change.
            return self.put(
                Subject::Order(order_id),
                Summary::new(version.max(order.touched), 0),
                now,
            );
        }
        for (id, line) in order.lines.iter().filter(|(_, line)| line.version > 0) {
            let summary = Summary::new(version, units(line).unwrap_or(0));
            self.put(Subject::Line(order_id, id), summary, now);
        }
    }

    /// The last change of an order whose lines are no longer known.
    pub fn closed_at(&self, order_id: &OrderId) -> Option<Millis> {
        self.get(Subject::Order(order_id)).map(Summary::time)
    }

    /// A line as it was when its order became a summary. Its units left before the ledger's new record of it, as those of
    /// an order from before the channel was known.
    #[must_use]
    pub fn line(&self, order_id: &OrderId, id: &str) -> Option<OrderLine> {
        let summary = self.get(Subject::Line(order_id, id))?;
        let (version, units) = (summary.time(), i64::from(summary.number()));
        Some(OrderLine {
            version,
            quantity: units,
            fulfilled: units,
            before: LineBefore { ordered: (version, units), fulfilled: units, returned: 0 },
            undiscarded: (version, units),
            ..OrderLine::default()
        })
    }

    /// Prepares an order for lines that come back from summaries. Older images then add no line, and no line counts as taken
    /// out because its summary is older than another's.
    pub fn prepare<'a>(
        &self,
        order_id: &OrderId,
        order: &mut Order,
        ids: impl Iterator<Item = &'a str>,
    ) {
        let new = ids.filter(|id| !order.lines.contains_key(*id));
        let newest =
            new.filter_map(|id| self.get(Subject::Line(order_id, id))).map(Summary::time).max();
        let Some(newest) = newest.filter(|newest| *newest > order.complete_version) else { return };
        for line in
            order.lines.values_mut().filter(|line| line.version >= order.complete_version.max(1))
        {
            line.version = line.version.max(newest);
        }
        order.complete_version = newest;
    }

    /// Drops the summaries of an earlier order with the number of one that was placed at this time.
    pub fn give_way<'a>(
        &mut self,
        order_id: &'a OrderId,
        lines: impl Iterator<Item = &'a str>,
        placed: Millis,
    ) {
        for subject in lines.map(|id| Subject::Line(order_id, id)).chain([Subject::Order(order_id)])
        {
            if self.get(subject).is_some_and(|summary| summary.time() < placed) {
                self.entries.remove(&subject.hash());
            }
        }
    }

    /// Returns true if a movement that a channel reported was booked.
    #[must_use]
    pub fn has_reported(&self, channel: &str, id: &str) -> bool {
        self.get(Subject::Reported(channel, id)).is_some()
    }
}

/// The units of a line that were shipped, if nothing else happened to it, or 0 if it was cancelled as a whole. The ids of
/// refunds are not kept, so a line with one could not tell it from the next.
fn fully_shipped(line: &OrderLine, complete_version: u64) -> Option<u16> {
    let ordered = if line.version < complete_version { 0 } else { line.quantity };
    let shipped = line.removals.values().map(|(_, units)| units).sum::<i64>().max(line.fulfilled);
    let is_plain = line.removals.values().all(|(removal, _)| *removal == Removal::Fulfilled)
        && line.returned == 0
        && line.part.is_none()
        && line.status != OrderStatus::Discarded;
    if is_plain && shipped == ordered { u16::try_from(ordered).ok() } else { None }
}

impl Order {
    /// Returns true if it holds units, or if a mapping, an ERP or a person still has to act on it.
    #[must_use]
    pub fn is_needed(&self) -> bool {
        self.is_unfinished()
            || self.lines.values().any(|line| line.waits)
            || self
                .delivery
                .as_ref()
                .is_some_and(|delivery| delivery.is_due() || delivery.waits.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Otherwise the table would fill with summaries that nobody needs, and forget those that are.
    #[test]
    fn expired_summaries_leave_a_large_bucket() {
        let bucket = |key: &Key| {
            crate::collections::buckets::bucket_of_hash(hash_of(&Subject::Requested(key).hash()))
        };
        let mut keys = (0_u128..).map(u128::to_le_bytes).filter(|key| bucket(key) == 0);
        let mut summaries = Summaries::default();
        for now in [0, ORDER_KEEP_MS + 1] {
            for key in keys.by_ref().take(4 * usize::from(SWEPT_EVERY)) {
                summaries.put(Subject::Requested(&key), Summary::new(now, 0), now);
            }
            assert_eq!(summaries.entries.len(), 4 * usize::from(SWEPT_EVERY));
        }
    }
}
