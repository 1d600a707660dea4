//! A compact hash table from a channel's id of an item to the ledger's SKU, in 40 bytes an id.
//!
//! It is serialised and hashed like [`Buckets`](types::collections::buckets::Buckets) of ids and SKUs, and its clones share buckets in the same way.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::collections::buckets::{BUCKETS, bucket_of_hash, hash_of};
use crate::links::names::{ItemId, NamedSku};
use crate::{Id, PackedMap};

/// Groups of a bucket. With two million ids, a search passes those of one group: 30.
const GROUPS: usize = 16;

/// Ids of channels, with their SKUs.
#[derive(Clone)]
pub struct NameTable {
    buckets: Vec<NameBucket>,
    len: usize,
}

/// The ids of one bucket. It is serialised as a list, in the order of the ids.
#[derive(Clone, Default)]
pub struct NameBucket {
    groups: Arc<[PackedMap<Id, NamedSku>; GROUPS]>,
    /// A counter of changes, which shows whether the bucket must be hashed again.
    pub writes: u64,
}

/// The place of an id in the table.
struct Slot {
    bucket: usize,
    group: usize,
    /// The id, a space and the channel, in which `%` and spaces are escaped.
    key: alloc::string::String,
}

impl Slot {
    fn of(channel: &str, id: &str) -> Self {
        let hash = hash_of(&(channel, id));
        let [.., high] = hash.to_le_bytes();
        let key = if channel.contains([' ', '%']) {
            [id, " ", &channel.replace('%', "%25").replace(' ', "%20")].concat()
        } else {
            [id, " ", channel].concat()
        };
        Self { bucket: bucket_of_hash(hash), group: usize::from(high) % GROUPS, key }
    }
}

/// Decodes the `key` of a `Slot`.
fn listed(key: &str) -> ItemId {
    let (id, channel) = key.rsplit_once(' ').unwrap_or_default();
    if channel.contains('%') {
        ItemId::new(channel.replace("%20", " ").replace("%25", "%"), id)
    } else {
        ItemId::new(channel, id)
    }
}

impl NameBucket {
    fn iter(&self) -> impl Iterator<Item = (ItemId, NamedSku)> {
        self.groups.iter().flat_map(PackedMap::iter).map(|(key, name)| (listed(&key), name))
    }

    /// Copies all entries, in the order of their ids.
    #[must_use]
    pub fn sorted(&self) -> Vec<(ItemId, NamedSku)> {
        let mut entries: Vec<_> = self.iter().collect();
        entries.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        entries
    }
}

impl Serialize for NameBucket {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.sorted().serialize(serializer)
    }
}

impl NameTable {
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The SKU of a channel's id.
    #[must_use]
    pub fn get(&self, channel: &str, id: &str) -> Option<NamedSku> {
        let Slot { bucket, group, key } = Slot::of(channel, id);
        self.buckets.get(bucket)?.groups.get(group)?.get(&key)
    }

    /// Sets the SKU of an id, or forgets the id.
    pub fn put(&mut self, ItemId { channel, id }: &ItemId, name: Option<&NamedSku>) {
        let Slot { bucket, group, key } = Slot::of(channel, id);
        let Some(bucket) = self.buckets.get_mut(bucket) else { return };
        bucket.writes += 1;
        let Some(group) = Arc::make_mut(&mut bucket.groups).get_mut(group) else { return };
        match name {
            Some(name) => self.len += usize::from(group.insert(&key, name)),
            None => self.len -= usize::from(group.remove(&key)),
        }
    }

    /// All ids, in no useful order.
    pub fn iter(&self) -> impl Iterator<Item = (ItemId, NamedSku)> {
        self.buckets().flat_map(|(_, bucket)| bucket.iter())
    }

    /// The same, without their SKUs.
    pub fn ids(&self) -> impl Iterator<Item = ItemId> {
        self.groups().flat_map(PackedMap::texts).map(listed)
    }

    /// The ids of a SKU.
    pub(crate) fn ids_of(&self, sku: &str) -> Vec<ItemId> {
        self.groups().flat_map(|group| group.keys_of(sku)).map(listed).collect()
    }

    fn groups(&self) -> impl Iterator<Item = &PackedMap<Id, NamedSku>> {
        self.buckets().flat_map(|(_, bucket)| bucket.groups.iter())
    }

    /// The buckets that have ids, with their numbers.
    pub fn buckets(&self) -> impl Iterator<Item = (u128, &NameBucket)> {
        let has_ids = |bucket: &NameBucket| {
            bucket.writes > 0 && !bucket.groups.iter().all(PackedMap::is_empty)
        };
        (0..).zip(&self.buckets).filter(move |(_, bucket)| has_ids(bucket))
    }
}

impl Default for NameTable {
    fn default() -> Self {
        Self { buckets: alloc::vec![NameBucket::default(); BUCKETS], len: 0 }
    }
}

impl PartialEq for NameTable {
    fn eq(&self, other: &Self) -> bool {
        let mut pairs = self.buckets().zip(other.buckets());
        self.len == other.len && pairs.all(|((_, one), (_, other))| one.groups == other.groups)
    }
}

impl fmt::Debug for NameTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl Serialize for NameTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (listed, name) in self.buckets().flat_map(|(_, bucket)| bucket.sorted()) {
            map.serialize_entry(&listed, &name)?;
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for NameTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NameEntries;
        impl<'de> Visitor<'de> for NameEntries {
            type Value = NameTable;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<NameTable, A::Error> {
                let mut table = NameTable::default();
                while let Some((listed, name)) = map.next_entry()? {
                    table.put(&listed, Some(&name));
                }
                Ok(table)
            }
        }
        deserializer.deserialize_map(NameEntries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::buckets::Buckets;
    use crate::links::names::NameSource;

    fn bytes(value: &impl Serialize) -> Vec<u8> {
        bincode::serde::encode_to_vec(value, bincode::config::standard()).unwrap()
    }

    // Release 0.2 keeps the ids in buckets. Its snapshots and digests must stay the same.
    #[test]
    fn it_is_written_and_hashed_like_buckets() {
        let (mut table, mut buckets) = (NameTable::default(), Buckets::default());
        let texts = ["shop", "", " ", "a b", "a%20b", "%25"].into_iter().cycle();
        for (n, channel) in (0..9_000_u64).zip(texts) {
            let listed: ItemId = ItemId::new(channel, alloc::format!("{} x", n / 12));
            let name = NamedSku { sku: "MUG".into(), source: NameSource::Learned(n) };
            if n % 7 == 0 {
                table.put(&listed, None);
                buckets.remove(&listed);
            } else {
                table.put(&listed, Some(&name));
                buckets.insert(listed.clone(), name);
            }
            assert_eq!(table.get(channel, &listed.id).as_ref(), buckets.get(&listed));
        }
        let written = bytes(&table);
        assert!(written == bytes(&buckets));
        let hashed = buckets.buckets().map(|(n, _, entries)| (n, bytes(&entries)));
        assert!(table.buckets().map(|(n, bucket)| (n, bytes(bucket))).eq(hashed));
        let read = bincode::serde::decode_from_slice(&written, bincode::config::standard());
        assert!(table == read.unwrap().0 && table != NameTable::default());
    }
}
