//! Keys that were seen before, kept for a limited time.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::Hash;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::collections::buckets::Buckets;
use crate::collections::packed::PackedQueue;
use crate::{Key, Millis, limits};

/// The mark of one delivery, or of one requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// Hash of its content. The same key with other content is a conflict, not a repetition.
    pub body: Key,
    /// Log index at which it was applied.
    pub index: u64,
    /// Cluster time at which it was applied.
    pub time: Millis,
}

/// The meaning of a key that arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyMeaning {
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
    serialize = "K: Serialize + DeserializeOwned, V: Serialize",
    deserialize = "K: Serialize + DeserializeOwned, V: Clone + Deserialize<'de>"
))]
pub struct Expiring<K: Ord + Hash + Clone, V: Clone> {
    /// An entry that is inserted here directly never expires.
    pub entries: Buckets<K, V>,
    /// Keys by the ten minutes in which they expire, in the order in which they were inserted. So expiry visits only
    /// what is due.
    due: BTreeMap<u64, Arc<PackedQueue<K>>>,
    evicted: u64,
}

const SLOT_MS: Millis = 10 * limits::MINUTE_MS;

impl<K: Ord + Hash + Clone, V: Clone> Default for Expiring<K, V> {
    fn default() -> Self {
        Self { entries: Buckets::default(), due: BTreeMap::new(), evicted: 0 }
    }
}

impl<K: Ord + Hash + Clone, V: Clone> Expiring<K, V> {
    /// The value of a key, if it has not been dropped yet.
    pub fn get<Q>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        self.entries.get(key)
    }

    pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        self.entries.get_mut(key)
    }

    #[must_use]
    pub const fn entries(&self) -> &Buckets<K, V> {
        &self.entries
    }

    /// Keys by the slot in which they expire.
    #[must_use]
    pub const fn due(&self) -> &BTreeMap<u64, Arc<PackedQueue<K>>> {
        &self.due
    }

    /// Entries that were dropped early, because there were too many.
    #[must_use]
    pub const fn evicted(&self) -> u64 {
        self.evicted
    }

    /// The same keys, which expire when they did, with other values.
    #[must_use]
    pub fn map<W: Clone>(&self, value: impl Fn(&V) -> W) -> Expiring<K, W> {
        let mut entries = Buckets::default();
        for (key, entry) in self.entries.iter() {
            entries.insert(key.clone(), value(entry));
        }
        Expiring { entries, due: self.due.clone(), evicted: self.evicted }
    }
}

impl<K: Ord + Hash + Clone + Serialize + DeserializeOwned, V: Clone> Expiring<K, V> {
    /// Inserts a value that is kept until `expires`. If the map already has `max` entries, evicts and returns the
    /// oldest.
    pub fn insert(&mut self, key: K, value: V, expires: Millis, max: usize) -> Option<(K, V)> {
        let dropped = if self.entries.len() >= max { self.evict() } else { None };
        self.keep_until(&key, expires);
        self.entries.insert(key, value);
        dropped
    }

    /// Drops the oldest entry early, and returns it.
    pub fn evict(&mut self) -> Option<(K, V)> {
        let dropped = self.drop_oldest(1, None, |_| 0).pop();
        self.evicted += u64::from(dropped.is_some());
        dropped
    }

    /// Takes out a bounded number of the oldest entries while there are more than `max`. `stays_until` gets a value and the
    /// time at which it is due. If it returns a time, the entry stays, and is due then.
    pub fn take_surplus(
        &mut self,
        max: usize,
        stays_until: impl Fn(&V, Millis) -> Option<Millis>,
    ) -> Vec<(K, V)> {
        let (mut taken, mut staying) = (Vec::new(), Vec::new());
        while self.entries.len() > max
            && taken.len() < limits::SUMMARISED_PER_COMMAND_MAX
            && staying.len() < limits::EXPIRED_PER_COMMAND_MAX
        {
            let Some(mut slot) = self.due.first_entry() else { break };
            let due = slot.key().saturating_mul(SLOT_MS);
            let Some(key) = Arc::make_mut(slot.get_mut()).pop_front() else {
                slot.remove();
                continue;
            };
            match self.entries.get(&key).and_then(|value| stays_until(value, due)) {
                Some(until) => staying.push((key, until)),
                None => taken.extend(self.entries.remove(&key).map(|value| (key, value))),
            }
        }
        for (key, until) in staying {
            self.keep_until(&key, until);
        }
        taken
    }

    /// Removes a value early.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.entries.remove(key)
    }

    fn keep_until(&mut self, key: &K, expires: Millis) {
        Arc::make_mut(self.due.entry(expires / SLOT_MS + 1).or_default()).push_back(key);
    }

    /// Drops due entries, a bounded number, and returns them. `until` returns how long an entry must stay: one that was
    /// used since it was inserted is checked again then.
    pub fn expire(&mut self, now: Millis, until: impl Fn(&V) -> Millis) -> Vec<(K, V)> {
        self.drop_oldest(limits::EXPIRED_PER_COMMAND_MAX, Some(now), until)
    }

    /// Drops up to `max` of the oldest entries: those that are due at `now`, or any if `now` is `None`.
    fn drop_oldest(
        &mut self,
        max: usize,
        now: Option<Millis>,
        until: impl Fn(&V) -> Millis,
    ) -> Vec<(K, V)> {
        let mut dropped = Vec::new();
        let mut scanned = 0;
        while scanned < max {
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
            scanned += usize::from(value.is_some() || now.is_some());
            let Some(value) = value else { continue };
            let until = until(value);
            if now.is_some_and(|now| until > now) {
                self.keep_until(&key, until);
            } else if let Some(value) = self.entries.remove(&key) {
                dropped.push((key, value));
            }
        }
        dropped
    }
}

impl Expiring<Key, Seen> {
    /// The meaning of a key that arrives with this body.
    #[must_use]
    pub fn verdict(&self, key: &Key, body: &Key) -> KeyMeaning {
        match self.get(key) {
            None => KeyMeaning::New,
            Some(seen) if seen.body == *body => KeyMeaning::Duplicate,
            Some(_) => KeyMeaning::Conflict,
        }
    }
}
