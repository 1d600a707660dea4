//! A map whose clone copies pointers.
//!
//! Entries lie in a fixed number of buckets behind `Arc`. A clone shares them all; a write copies the bucket that it
//! changes, if a clone still shares it. So a snapshot of millions of entries is taken in a moment, and costs copies
//! only of what changes while it is written. A large value should be behind an `Arc` itself, so that a copied bucket
//! holds pointers.
//!
//! A bucket is a sorted vector, because the nodes of a tree are half empty after a while.
//!
//! Each bucket counts its writes. So a digest of the whole map can be kept by bucket, and computed again only where
//! something changed.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::marker::PhantomData;

use serde::de::{MapAccess, Visitor as DeVisitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Buckets of a map. With a million entries, each has 250, which takes microseconds to copy.
pub const BUCKETS: usize = 4096;

/// A map in shared buckets, ordered within a bucket only.
#[derive(Clone)]
pub struct BucketsV1<K, V> {
    buckets: Vec<BucketV1<K, V>>,
    len: usize,
}

#[derive(Clone)]
struct BucketV1<K, V> {
    entries: Arc<Vec<(K, V)>>,
    writes: u64,
}

impl<K, V> BucketV1<K, V> {
    /// The index of a key, or where it would be inserted.
    fn place<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.entries.binary_search_by(|(known, _)| known.borrow().cmp(key))
    }
}

/// Makes room for one more entry, an eighth at a time: a vector that doubles is a third empty.
pub(crate) fn make_room<T>(entries: &mut Vec<T>) {
    if entries.len() == entries.capacity() {
        entries.reserve_exact(entries.len() / 8 + 1);
    }
}

impl<K: Ord + Hash + Clone, V: Clone> Default for BucketsV1<K, V> {
    fn default() -> Self {
        let bucket = BucketV1 { entries: Arc::default(), writes: 0 };
        Self { buckets: alloc::vec![bucket; BUCKETS], len: 0 }
    }
}

impl<K: Ord + Hash + Clone, V: Clone> BucketsV1<K, V> {
    /// Entries in the map.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns true if there are no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    #[must_use]
    pub fn get<Q>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        let bucket = self.buckets.get(bucket_of(key))?;
        bucket.entries.get(bucket.place(key).ok()?).map(|(_, value)| value)
    }

    /// The value of a key, to be changed. Counts as a write even if nothing is changed.
    pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        let bucket = self.buckets.get_mut(bucket_of(key))?;
        let place = bucket.place(key).ok()?;
        bucket.writes += 1;
        Arc::make_mut(&mut bucket.entries).get_mut(place).map(|(_, value)| value)
    }

    /// The value of a key. Inserts the default value if there is none.
    pub fn entry(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        let n = bucket_of(&key);
        // `bucket_of` is below BUCKETS, the length since `default`. The place was found or filled.
        #[expect(clippy::indexing_slicing, reason = "both are always in bounds")]
        let bucket = &mut self.buckets[n];
        bucket.writes += 1;
        let place = bucket.place(&key);
        let entries = Arc::make_mut(&mut bucket.entries);
        let place = place.unwrap_or_else(|place| {
            self.len += 1;
            make_room(entries);
            entries.insert(place, (key, V::default()));
            place
        });
        #[expect(clippy::indexing_slicing, reason = "both are always in bounds")]
        &mut entries[place].1
    }

    /// Inserts a value, and returns the one that it replaces.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let bucket = self.buckets.get_mut(bucket_of(&key))?;
        bucket.writes += 1;
        let place = bucket.place(&key);
        let entries = Arc::make_mut(&mut bucket.entries);
        match place {
            Ok(place) => entries.get_mut(place).map(|old| core::mem::replace(&mut old.1, value)),
            Err(place) => {
                self.len += 1;
                make_room(entries);
                entries.insert(place, (key, value));
                None
            }
        }
    }

    /// Removes a value.
    pub fn remove<Q>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        let bucket = self.buckets.get_mut(bucket_of(key))?;
        let place = bucket.place(key).ok()?;
        bucket.writes += 1;
        self.len -= 1;
        let entries = Arc::make_mut(&mut bucket.entries);
        let (_, value) = entries.remove(place);
        // A bucket that was large gives its memory back.
        if entries.len() < entries.capacity() / 2 {
            entries.shrink_to_fit();
        }
        Some(value)
    }

    /// All entries, bucket by bucket.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.buckets
            .iter()
            .flat_map(|bucket| bucket.entries.iter())
            .map(|(key, value)| (key, value))
    }

    /// The keys of one bucket; `None` after the last bucket.
    #[must_use]
    pub fn keys_in(&self, bucket: usize) -> Option<impl Iterator<Item = &K>> {
        Some(self.buckets.get(bucket)?.entries.iter().map(|(key, _)| key))
    }
}

impl<K: Ord + Hash + Clone, V: Clone + PartialEq> PartialEq for BucketsV1<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let pairs = self.buckets.iter().zip(&other.buckets);
        self.len == other.len && pairs.into_iter().all(|(a, b)| a.entries == b.entries)
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for BucketsV1<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.buckets.iter().flat_map(|b| b.entries.iter());
        f.debug_map().entries(entries.map(|(key, value)| (key, value))).finish()
    }
}

impl<K: Serialize, V: Serialize> Serialize for BucketsV1<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (key, value) in self.buckets.iter().flat_map(|b| b.entries.iter()) {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

impl<'de, K, V> Deserialize<'de> for BucketsV1<K, V>
where
    K: Ord + Hash + Clone + Deserialize<'de>,
    V: Clone + Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct EntriesV1<K, V>(PhantomData<(K, V)>);
        impl<'de, K, V> DeVisitor<'de> for EntriesV1<K, V>
        where
            K: Ord + Hash + Clone + Deserialize<'de>,
            V: Clone + Deserialize<'de>,
        {
            type Value = BucketsV1<K, V>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut buckets = BucketsV1::default();
                while let Some((key, value)) = map.next_entry()? {
                    buckets.insert(key, value);
                }
                Ok(buckets)
            }
        }
        deserializer.deserialize_map(EntriesV1(PhantomData))
    }
}

/// A hash that is the same everywhere.
pub(crate) fn hash_of<K: Hash + ?Sized>(key: &K) -> u64 {
    let mut fnv = FnvV1(0xcbf2_9ce4_8422_2325);
    key.hash(&mut fnv);
    // Mixed once more (the finaliser of MurmurHash3): FNV's low bits alone are uneven.
    (fnv.0 ^ (fnv.0 >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd)
}

fn bucket_of<K: Hash + ?Sized>(key: &K) -> usize {
    usize::try_from((hash_of(key) >> 33) % 4096).unwrap_or(0)
}

/// FNV-1a: the same on every machine, whatever its word size or byte order.
struct FnvV1(u64);

impl Hasher for FnvV1 {
    fn finish(&self) -> u64 {
        self.0
    }
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    fn write_u32(&mut self, n: u32) {
        self.write(&n.to_le_bytes());
    }
    fn write_u64(&mut self, n: u64) {
        self.write(&n.to_le_bytes());
    }
    fn write_usize(&mut self, n: usize) {
        self.write_u64(u64::try_from(n).unwrap_or(u64::MAX));
    }
}
const _: () = assert!(BUCKETS == 4096, "bucket_of divides by it");
