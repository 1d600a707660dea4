//! Sorts and searches all orders without unpacking them for each request.
//!
//! The state keeps orders packed, by their hash. The directory keeps 32 bytes of each, in the same buckets, and reads a
//! bucket again once it was written to. It stays empty until the console is used or a sorted list is asked for.

use std::collections::{BTreeMap, BinaryHeap};
use std::fmt;
use std::str::FromStr;

use parking_lot::Mutex;
use state::collections::buckets::rank_of;
use state::order::{Order, OrderId};
use state::{Millis, Packed};

use crate::orders::{numbers, or_unpaid, own_status, stored_skus};
use context::Problem;
use context::http::view;
use node::replica::Frozen;
use schema::orders::OrderStatus;

/// The times, statuses and words of all orders.
#[derive(Default)]
pub struct OrderDirectory(Mutex<BTreeMap<u128, DirectoryBucket>>);

#[derive(Default)]
struct DirectoryBucket {
    /// How often the state had been replaced and the bucket written to, when it was read.
    version: Option<(u64, u64)>,
    /// One for each order of the bucket, in the same sequence.
    entries: Vec<DirectoryEntry>,
}

impl DirectoryBucket {
    fn update(&mut self, version: (u64, u64), orders: &[(OrderId, Packed<Order>)]) {
        if self.version != Some(version) {
            let entries = orders.iter().map(DirectoryEntry::of).collect();
            *self = Self { version: Some(version), entries };
        }
    }
}

struct DirectoryEntry {
    placed: Millis,
    status: OrderStatus,
    /// A Bloom filter of its numbers and SKUs.
    words: u128,
}

impl DirectoryEntry {
    fn of((order_id, order): &(OrderId, Packed<Order>)) -> Self {
        let order = order.get();
        let words = numbers(order_id, &order).chain(stored_skus(&order));
        let words = words.fold(0, |all, word| all | bits(word));
        Self { placed: order.placed_at(), status: own_status(&order), words }
    }
}

/// The three bits of a word in the filter, whatever its letter case.
fn bits(word: &str) -> u128 {
    let hash = rank_of(&word.to_lowercase());
    [0, 7, 57].into_iter().fold(0, |all, shift| all | (1 << ((hash >> shift) % 128)))
}

/// The orders to find.
pub(crate) struct Sought<'a> {
    pub(crate) is_oldest_first: bool,
    pub(crate) channel: Option<&'a str>,
    pub(crate) status: Option<OrderStatus>,
    /// Numbers and SKUs, of which an order must have one; empty for any order.
    pub(crate) words: Vec<&'a str>,
    pub(crate) after: Option<Position>,
}

/// The position of an order in a sorted list, and its cursor. The highest one comes first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    key: u64,
    order_id: OrderId,
}

impl fmt::Display for Position {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}:{}:{}", self.key, self.order_id.channel, self.order_id.id)
    }
}

impl FromStr for Position {
    type Err = Problem;

    fn from_str(cursor: &str) -> Result<Self, Problem> {
        let parsed = cursor.split_once(':').and_then(|(key, order_id)| {
            let (channel, id) = order_id.split_once(':')?;
            Some(Self { key: key.parse().ok()?, order_id: OrderId::new(channel, id) })
        });
        parsed.ok_or_else(view::no_cursor)
    }
}

/// An order that may match. The filter of words lets a few others through.
pub(crate) struct Candidate<'a> {
    pub(crate) position: Position,
    pub(crate) order_id: &'a OrderId,
    pub(crate) order: &'a Packed<Order>,
}

impl OrderDirectory {
    /// Reads the buckets that have changed. A search waits for one bucket at most.
    pub fn update(&self, frozen: &Frozen) {
        for (n, writes, orders) in frozen.data.orders.entries().buckets() {
            self.0.lock().entry(n).or_default().update((frozen.restores, writes), orders);
        }
    }

    /// The orders that may match, sorted.
    pub(crate) fn find<'a>(
        &self,
        frozen: &'a Frozen,
        sought: &Sought<'_>,
    ) -> impl Iterator<Item = Candidate<'a>> + use<'a> {
        let words: Vec<u128> = sought.words.iter().copied().map(bits).collect();
        let mut found = Vec::new();
        let mut buckets = self.0.lock();
        for (n, writes, orders) in frozen.data.orders.entries().buckets() {
            let bucket = buckets.entry(n).or_default();
            bucket.update((frozen.restores, writes), orders);
            for (entry, (order_id, _)) in bucket.entries.iter().zip(orders) {
                let key = if sought.is_oldest_first { !entry.placed } else { entry.placed };
                let status = || or_unpaid(entry.status, &frozen.data, order_id);
                let is_candidate = (words.is_empty()
                    || words.iter().any(|bits| bits & !entry.words == 0))
                    && sought.channel.is_none_or(|channel| order_id.channel == channel)
                    && sought
                        .after
                        .as_ref()
                        .is_none_or(|after| (key, order_id) < (after.key, &after.order_id))
                    && sought.status.is_none_or(|requested| requested == status());
                found.extend(is_candidate.then_some((key, order_id)));
            }
        }
        // A heap sorts only the orders that a page takes.
        let mut found = BinaryHeap::from(found);
        std::iter::from_fn(move || {
            let (key, order_id) = found.pop()?;
            let position = Position { key, order_id: order_id.clone() };
            Some(Candidate { position, order_id, order: frozen.data.orders.get(order_id)? })
        })
    }
}
