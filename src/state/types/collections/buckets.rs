//! A map whose clone copies pointers.
//!
//! Entries lie in a fixed number of buckets behind `Arc`. A clone shares them all; a write copies their table and the
//! bucket that it changes, if a clone still shares them. So a snapshot of millions of entries is taken in a moment, and costs copies
//! only of what changes while it is written. A large value should be behind an `Arc` itself, so that a copied bucket
//! holds pointers.
//!
//! A bucket is a sorted vector, because the nodes of a tree are half empty after a while. Beside it lie 16 bits of each key's
//! hash. A search scans these and compares one key, where a binary search would fetch eight keys from memory.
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
pub struct Buckets<K, V> {
    /// Empty before the first insertion, and [`BUCKETS`] long from then on. Most maps of a state stay empty.
    buckets: Arc<[Bucket<K, V>]>,
    len: usize,
}

#[derive(Clone)]
struct Bucket<K, V> {
    entries: Arc<Entries<K, V>>,
    writes: u64,
}

#[derive(Clone)]
struct Entries<K, V> {
    sorted: Vec<(K, V)>,
    /// The [tag](tag_of) of each key. Empty if keys are numbers, which are quick to compare.
    tags: Vec<u16>,
}

impl<K: Ord + Hash, V> Entries<K, V> {
    const HAS_TAGS: bool = size_of::<K>() > size_of::<u64>();

    /// The entries whose keys may have a hash, each with its index.
    fn tagged(&self, hash: u64) -> impl Iterator<Item = (usize, &(K, V))> {
        const LANES: usize = 32;
        let tag = tag_of(hash);
        #[expect(
            clippy::needless_bitwise_bool,
            reason = "without an early end, the compiler compares a chunk at once"
        )]
        let has_tag =
            move |tags: &[u16]| tags.iter().fold(false, |has, candidate| has | (*candidate == tag));
        let chunks = self.tags.chunks(LANES).enumerate().filter(move |(_, tags)| has_tag(tags));
        let tags = chunks.flat_map(|(n, tags)| (n * LANES..).zip(tags));
        tags.filter(move |(_, candidate)| **candidate == tag)
            .filter_map(|(n, _)| Some((n, self.sorted.get(n)?)))
    }

    /// The index of a key that has this hash.
    fn find<Q: Ord + ?Sized>(&self, key: &Q, hash: u64) -> Option<usize>
    where
        K: Borrow<Q>,
    {
        if Self::HAS_TAGS {
            self.tagged(hash).find(|(_, (candidate, _))| candidate.borrow() == key).map(|(n, _)| n)
        } else {
            self.sorted.binary_search_by(|(candidate, _)| candidate.borrow().cmp(key)).ok()
        }
    }

    /// Adds a key that is not there, and returns its index.
    fn add(&mut self, key: K, hash: u64, value: V) -> usize {
        // A snapshot has the keys in order.
        let is_last = self.sorted.last().is_none_or(|(last, _)| *last < key);
        let before = |(candidate, _): &(K, V)| *candidate < key;
        let index = if is_last { self.sorted.len() } else { self.sorted.partition_point(before) };
        make_room(&mut self.sorted);
        self.sorted.insert(index, (key, value));
        if Self::HAS_TAGS {
            make_room(&mut self.tags);
            self.tags.insert(index, tag_of(hash));
        }
        index
    }

    fn remove(&mut self, index: usize) -> V {
        let (_, value) = self.sorted.remove(index);
        if Self::HAS_TAGS {
            self.tags.remove(index);
        }
        // A bucket that was large gives its memory back.
        if self.sorted.len() < self.sorted.capacity() / 2 {
            self.sorted.shrink_to_fit();
            self.tags.shrink_to_fit();
        }
        value
    }
}

/// Counts a write to the bucket of a hash, and returns its entries. Copies what a clone shares.
fn change<K: Clone, V: Clone>(buckets: &mut Arc<[Bucket<K, V>]>, hash: u64) -> &mut Entries<K, V> {
    if buckets.is_empty() {
        let entries = Arc::new(Entries { sorted: Vec::new(), tags: Vec::new() });
        *buckets = alloc::vec![Bucket { entries, writes: 0 }; BUCKETS].into();
    }
    #[expect(clippy::indexing_slicing, reason = "there are BUCKETS now")]
    let bucket = &mut Arc::make_mut(buckets)[bucket_of_hash(hash)];
    bucket.writes += 1;
    Arc::make_mut(&mut bucket.entries)
}

/// Makes room for one more entry. A vector that doubles is a third empty, and the allocator takes most small steps in place.
pub fn make_room<T>(entries: &mut Vec<T>) {
    if entries.len() == entries.capacity() {
        entries.reserve_exact(entries.len() / 32 + 1);
    }
}

impl<K: Ord + Hash + Clone, V: Clone> Default for Buckets<K, V> {
    fn default() -> Self {
        Self { buckets: Arc::default(), len: 0 }
    }
}

impl<K: Ord + Hash + Clone, V: Clone> Buckets<K, V> {
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[must_use]
    pub fn get<Q>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        // Each order line is looked up in several maps that most shops leave empty: kits, renames, summaries.
        if self.is_empty() {
            return None;
        }
        let hash = hash_of(key);
        let entries = &self.buckets.get(bucket_of_hash(hash))?.entries;
        entries.sorted.get(entries.find(key, hash)?).map(|(_, value)| value)
    }

    /// The value of a key, to be changed. Counts as a write even if nothing is changed.
    pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        let hash = hash_of(key);
        let bucket = self.buckets.get(bucket_of_hash(hash))?;
        let index = bucket.entries.find(key, hash)?;
        change(&mut self.buckets, hash).sorted.get_mut(index).map(|(_, value)| value)
    }

    /// The value of a key. Inserts the default value if there is none.
    pub fn entry(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        let hash = hash_of(&key);
        let entries = change(&mut self.buckets, hash);
        let index = entries.find(&key, hash).unwrap_or_else(|| {
            self.len += 1;
            entries.add(key, hash, V::default())
        });
        #[expect(clippy::indexing_slicing, reason = "the index was just found or filled")]
        &mut entries.sorted[index].1
    }

    /// Inserts a value, and returns the one that it replaces.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let hash = hash_of(&key);
        let entries = change(&mut self.buckets, hash);
        if let Some(index) = entries.find(&key, hash) {
            return entries.sorted.get_mut(index).map(|old| core::mem::replace(&mut old.1, value));
        }
        self.len += 1;
        entries.add(key, hash, value);
        None
    }

    /// Inserts the entries of one bucket, with no spare room.
    pub fn fill(&mut self, entries: Vec<(K, V)>) {
        if let Some(hash) = entries.first().map(|(key, _)| hash_of(key)) {
            change(&mut self.buckets, hash).sorted.reserve_exact(entries.len());
        }
        for (key, value) in entries {
            self.insert(key, value);
        }
    }

    pub fn remove<Q>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Ord + Hash + ?Sized,
    {
        let hash = hash_of(key);
        let bucket = self.buckets.get(bucket_of_hash(hash))?;
        let index = bucket.entries.find(key, hash)?;
        self.len -= 1;
        Some(change(&mut self.buckets, hash).remove(index))
    }

    /// The entries in the bucket of a key.
    pub fn beside(&self, key: &K) -> &[(K, V)] {
        self.buckets.get(bucket_of(key)).map_or(&[], |bucket| &bucket.entries.sorted)
    }

    /// All entries, bucket by bucket.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let filled = self.buckets.iter().filter(|bucket| !bucket.entries.sorted.is_empty());
        filled
            .flat_map(|bucket| bucket.entries.sorted.iter())
            .take(self.len)
            .map(|(key, value)| (key, value))
    }

    /// The keys of one bucket; `None` after the last bucket.
    #[must_use]
    pub fn keys_in(&self, bucket: usize) -> Option<impl Iterator<Item = &K>> {
        let entries = self.buckets.get(bucket).map_or(&[][..], |bucket| &bucket.entries.sorted);
        (bucket < BUCKETS).then(|| entries.iter().map(|(key, _)| key))
    }

    /// The entries after a rank, by ascending rank. A rank is a hash of the key that begins with its bucket's number, so
    /// it is a cursor that stays valid while the map changes.
    pub fn ranked(&self, after: Option<u64>) -> impl Iterator<Item = (u64, &K, &V)> {
        let buckets = self.buckets.iter().skip(after.map_or(0, bucket_of_rank));
        buckets.flat_map(move |bucket| {
            let entries =
                bucket.entries.sorted.iter().map(|(key, value)| (rank_of(key), key, value));
            let mut entries: Vec<_> = entries.filter(|(rank, ..)| Some(*rank) > after).collect();
            entries.sort_unstable_by_key(|(rank, ..)| *rank);
            entries
        })
    }

    /// The entry whose key has this [rank](Self::ranked). Keys that are numbers are not found.
    #[must_use]
    pub fn at_rank(&self, rank: u64) -> Option<(&K, &V)> {
        let entries = &self.buckets.get(bucket_of_rank(rank))?.entries;
        let mut tagged = entries.tagged(rank.rotate_right(RANK_TURN)).map(|(_, entry)| entry);
        tagged.find(|(key, _)| rank_of(key) == rank).map(|(key, value)| (key, value))
    }

    /// The buckets that have entries: number, writes so far, entries.
    pub fn buckets(&self) -> impl Iterator<Item = (u128, u64, &[(K, V)])> {
        let filled = (0..).zip(self.buckets.iter()).filter(|(_, b)| !b.entries.sorted.is_empty());
        filled.map(|(n, bucket)| (n, bucket.writes, bucket.entries.sorted.as_slice()))
    }
}

impl<K: Ord + Hash + Clone, V: Clone + PartialEq> PartialEq for Buckets<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let pairs = self.buckets.iter().zip(other.buckets.iter());
        self.len == other.len
            && pairs.into_iter().all(|(a, b)| a.entries.sorted == b.entries.sorted)
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for Buckets<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.buckets.iter().flat_map(|b| b.entries.sorted.iter());
        f.debug_map().entries(entries.map(|(key, value)| (key, value))).finish()
    }
}

impl<K: Serialize, V: Serialize> Serialize for Buckets<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (key, value) in self.buckets.iter().flat_map(|b| b.entries.sorted.iter()) {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

impl<'de, K, V> Deserialize<'de> for Buckets<K, V>
where
    K: Ord + Hash + Clone + Deserialize<'de>,
    V: Clone + Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BucketEntries<K, V>(PhantomData<(K, V)>);
        impl<'de, K, V> DeVisitor<'de> for BucketEntries<K, V>
        where
            K: Ord + Hash + Clone + Deserialize<'de>,
            V: Clone + Deserialize<'de>,
        {
            type Value = Buckets<K, V>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut buckets = Buckets::default();
                while let Some((key, value)) = map.next_entry()? {
                    buckets.insert(key, value);
                }
                Ok(buckets)
            }
        }
        deserializer.deserialize_map(BucketEntries(PhantomData))
    }
}

/// A hash that is the same everywhere.
pub fn hash_of<K: Hash + ?Sized>(key: &K) -> u64 {
    let mut fnv = Fnv(0xcbf2_9ce4_8422_2325);
    key.hash(&mut fnv);
    // Mixed once more (the finaliser of MurmurHash3): FNV's low bits alone are uneven.
    (fnv.0 ^ (fnv.0 >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd)
}

fn bucket_of<K: Hash + ?Sized>(key: &K) -> usize {
    bucket_of_hash(hash_of(key))
}

/// The number of the bucket that holds the keys with this hash.
#[must_use]
pub fn bucket_of_hash(hash: u64) -> usize {
    usize::try_from((hash >> 33) % 4096).unwrap_or(0)
}

/// The highest bits of a hash, which have no part in its bucket.
const fn tag_of(hash: u64) -> u16 {
    let [.., low, high] = hash.to_le_bytes();
    u16::from_le_bytes([low, high])
}

const RANK_TURN: u32 = 19;

/// The hash of a key, turned so that the twelve bits of its bucket come first.
#[must_use]
pub fn rank_of<K: Hash + ?Sized>(key: &K) -> u64 {
    hash_of(key).rotate_left(RANK_TURN)
}

fn bucket_of_rank(rank: u64) -> usize {
    usize::try_from(rank >> 52).unwrap_or(0)
}

/// FNV-1a: the same on every machine, whatever its word size or byte order.
struct Fnv(u64);

impl Hasher for Fnv {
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

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;

    fn filled(entries: u64) -> Buckets<u64, u64> {
        let mut map = Buckets::default();
        (0..entries).for_each(|n| assert_eq!(map.insert(n, n), None));
        map
    }

    #[test]
    fn behaves_like_a_map() {
        // If the length differed from the number of entries, a snapshot with it could not be read.
        let mut map = filled(5_000);
        assert_eq!(map.insert(7, 70), Some(7));
        assert_eq!(map.remove(&8), Some(8));
        assert_eq!(map.remove(&8), None);
        assert_eq!(map.get_mut(&8), None);
        *map.entry(9) += 1;
        *map.entry(9_000) += 1;
        assert_eq!((map.len(), map.iter().count()), (5_000, 5_000));
        let found = [7, 8, 9, 9_000].map(|n| map.get(&n).copied());
        assert_eq!(found, [Some(70), None, Some(10), Some(1)]);
        for n in 0..9_001 {
            map.remove(&n);
        }
        assert!(map.is_empty() && map == Buckets::default());
    }

    #[test]
    fn keys_with_the_same_tag_are_told_apart() {
        let key = |n: u64| (n, 7_u32);
        let mut first_with = alloc::collections::BTreeMap::new();
        let place = |n| (bucket_of(&key(n)), tag_of(hash_of(&key(n))));
        let (one, other) = (0..).find_map(|n| Some((first_with.insert(place(n), n)?, n))).unwrap();
        let mut map = Buckets::default();
        map.insert(key(other), other);
        assert_eq!(map.get(&key(one)), None);
        assert_eq!(map.insert(key(one), one), None);
        assert_eq!(map.at_rank(rank_of(&key(other))), Some((&key(other), &other)));
        assert_eq!((map.remove(&key(one)), map.get(&key(other))), (Some(one), Some(&other)));
    }

    #[test]
    fn a_clone_keeps_what_it_was() {
        // If a clone changed, a snapshot that is written while commands go on would hold half of them.
        let mut map = filled(3_000);
        let (clone, before) = (map.clone(), filled(3_000));
        map.insert(1, 0);
        map.insert(3_001, 0);
        map.remove(&2);
        *map.entry(3) += 1;
        map.get_mut(&4).into_iter().for_each(|n| *n += 1);
        assert!(clone == before && clone != map);
        assert_eq!((clone.len(), clone.iter().count()), (3_000, 3_000));
        // Only what was written was copied.
        let shared = clone.buckets.iter().zip(map.buckets.iter());
        let copied = shared.filter(|(a, b)| !Arc::ptr_eq(&a.entries, &b.entries)).count();
        assert!((1..=5).contains(&copied), "{copied} buckets copied");
    }

    #[test]
    fn every_change_counts_as_a_write_of_its_bucket_alone() {
        // Otherwise a digest that is kept by bucket would be outdated.
        let mut map = filled(3_000);
        let writes =
            |map: &Buckets<u64, u64>| map.buckets.iter().map(|b| b.writes).collect::<Vec<_>>();
        let changes: [fn(&mut Buckets<u64, u64>); 5] = [
            |map| assert!(map.insert(1, 5).is_some()),
            |map| assert!(map.insert(9_999, 5).is_none()),
            |map| assert!(map.remove(&2).is_some()),
            |map| *map.entry(3) += 1,
            |map| map.get_mut(&4).into_iter().for_each(|n| *n += 1),
        ];
        for change in changes {
            let before = writes(&map);
            change(&mut map);
            let after = writes(&map);
            assert_eq!(before.iter().zip(&after).filter(|(a, b)| a < b).count(), 1);
            assert_eq!(before.iter().zip(&after).filter(|(a, b)| a == b).count(), BUCKETS - 1);
        }
        let before = writes(&map);
        map.remove(&77_777);
        assert_eq!(map.get_mut(&77_777), None);
        assert_eq!(writes(&map), before);
    }

    #[test]
    fn what_is_written_reads_back() {
        // A snapshot that cannot be read is no snapshot. Its bytes may depend on nothing but the entries.
        let config = bincode::config::standard();
        let (map, mut other) = (filled(3_000), Buckets::default());
        for n in (0..3_000u64).rev() {
            other.insert(n, n);
        }
        let written = bincode::serde::encode_to_vec(&map, config).unwrap();
        assert!(written == bincode::serde::encode_to_vec(&other, config).unwrap());
        let (read, length): (Buckets<u64, u64>, usize) =
            bincode::serde::decode_from_slice(&written, config).unwrap();
        assert_eq!(length, written.len());
        assert!(read == map && read.len() == 3_000);
        for n in 0..written.len() / 64 {
            let cut = written.get(..n * 64).unwrap();
            assert!(
                bincode::serde::decode_from_slice::<Buckets<u64, u64>, _>(cut, config).is_err()
            );
        }
    }

    #[test]
    fn keys_spread_and_stay_where_they_are() {
        // An uneven spread makes one bucket slow to copy. If another compiler put keys into other buckets, every digest
        // would change.
        let mut most = 0;
        let mut map: Buckets<String, ()> = Buckets::default();
        for n in 0..100_000 {
            map.insert(alloc::format!("SKU-{n}"), ());
        }
        map.buckets().for_each(|(_, _, entries)| most = most.max(entries.len()));
        assert!(most < 60, "{most} of about 24");
        let known = [bucket_of(&"MUG"), bucket_of(&[7u8; 16]), bucket_of(&(5u64, 6u32))];
        assert_eq!(known, [3472, 3380, 1533]);
    }
}
