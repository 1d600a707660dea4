//! Keys that were seen before, kept for a limited time.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::Hash;

use serde::{Deserialize, Serialize};

use crate::buckets::BucketsV1;
use crate::{Key, Millis, limits};

/// The mark of one delivery, or of one requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenV1 {
    /// Hash of its content. The same key with other content is a conflict, not a repetition.
    pub body: Key,
    /// Log index at which it was applied.
    pub index: u64,
    /// Cluster time at which it was applied.
    pub time: Millis,
}

/// The meaning of a key that arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerdictV1 {
    /// Never seen within the window.
    New,
    /// Seen, with the same body.
    Duplicate,
    /// Seen, with another body.
    Conflict,
}

/// A map whose entries expire, the oldest first, a few with each command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound(
    serialize = "K: Serialize, V: Serialize",
    deserialize = "K: Ord + Hash + Clone + Deserialize<'de>, V: Clone + Deserialize<'de>"
))]
pub struct ExpiringV1<K: Ord + Hash + Clone, V: Clone> {
    entries: BucketsV1<K, V>,
    /// Keys by the ten minutes in which they expire, in the order in which they were inserted. So expiry visits only
    /// what is due.
    due: BTreeMap<u64, Arc<VecDeque<K>>>,
    evicted: u64,
}

const SLOT_MS: Millis = 10 * limits::MINUTE_MS;

impl<K: Ord + Hash + Clone, V: Clone> Default for ExpiringV1<K, V> {
    fn default() -> Self {
        Self { entries: BucketsV1::default(), due: BTreeMap::new(), evicted: 0 }
    }
}

impl<K: Ord + Hash + Clone, V: Clone> ExpiringV1<K, V> {
    /// The value of a key, if it has not been dropped yet.
    pub fn get<Q>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        self.entries.get(key)
    }

    /// The value of a key, to be changed.
    pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        self.entries.get_mut(key)
    }

    /// All entries.
    #[must_use]
    pub const fn entries(&self) -> &BucketsV1<K, V> {
        &self.entries
    }

    /// Puts a value in until `expires`, dropping the oldest if there are more than `max`, and gives that
    /// back.
    pub fn insert(&mut self, key: K, value: V, expires: Millis, max: usize) -> Option<(K, V)> {
        let dropped = if self.entries.len() >= max { self.evict() } else { None };
        self.keep_until(key.clone(), expires);
        self.entries.insert(key, value);
        dropped
    }

    /// Drops the oldest entry early, and returns it.
    pub(crate) fn evict(&mut self) -> Option<(K, V)> {
        let dropped = self.drop_oldest(1, None, |_| 0).pop();
        self.evicted += u64::from(dropped.is_some());
        dropped
    }

    /// Removes a value early.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.entries.remove(key)
    }

    fn keep_until(&mut self, key: K, expires: Millis) {
        let slot = self.due.entry(expires / SLOT_MS + 1).or_default();
        let slot = Arc::make_mut(slot);
        // Grow by an eighth at a time: a queue that doubles is a third empty.
        if slot.len() == slot.capacity() {
            slot.reserve_exact(slot.len() / 8 + 1);
        }
        slot.push_back(key);
    }

    /// Drops due entries, a bounded number, and returns them. `until` returns how long an entry must stay: one that was
    /// used since it was inserted is looked at again then.
    pub fn expire(&mut self, now: Millis, until: impl Fn(&V) -> Millis) -> Vec<(K, V)> {
        self.drop_oldest(limits::EXPIRED_PER_COMMAND_MAX, Some(now), until)
    }

    /// Drops up to `most` of the oldest entries: those that are due at `now`, or any if `now` is `None`.
    fn drop_oldest(
        &mut self,
        most: usize,
        now: Option<Millis>,
        until: impl Fn(&V) -> Millis,
    ) -> Vec<(K, V)> {
        let mut dropped = Vec::new();
        let mut looked_at = 0;
        while looked_at < most {
            let Some(mut slot) = self.due.first_entry() else { break };
            if now.is_some_and(|now| *slot.key() > now / SLOT_MS) {
                break;
            }
            let Some(key) = Arc::make_mut(slot.get_mut()).pop_front() else {
                slot.remove();
                continue;
            };
            let value = self.entries.get(&key);
            // An entry that was removed early makes no room.
            looked_at += usize::from(value.is_some() || now.is_some());
            let Some(value) = value else { continue };
            let until = until(value);
            if now.is_some_and(|now| until > now) {
                self.keep_until(key, until);
            } else if let Some(value) = self.entries.remove(&key) {
                dropped.push((key, value));
            }
        }
        dropped
    }
}

impl ExpiringV1<Key, SeenV1> {
    /// The meaning of a key that arrives with this body.
    #[must_use]
    pub fn verdict(&self, key: &Key, body: &Key) -> VerdictV1 {
        match self.get(key) {
            None => VerdictV1::New,
            Some(seen) if seen.body == *body => VerdictV1::Duplicate,
            Some(_) => VerdictV1::Conflict,
        }
    }
}
