//! A map of a few entries that is stored as bytes.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::fmt;
use core::marker::PhantomData;
use core::ops::{Deref, DerefMut, Range};

use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{PackedRef, zeros};

/// The length byte of a key or a value of 255 bytes or more. The real length follows it.
const LONG: u8 = u8::MAX;

/// A key that is a text, and is ordered like it.
pub trait TextKey: Borrow<str> {
    /// The key that borrows as this text.
    fn of_text(text: &str) -> Self;
}

impl TextKey for crate::Id {
    fn of_text(text: &str) -> Self {
        text.into()
    }
}

/// A map of a few [packed](super::Packed) values, in the order of their keys, in one allocation.
///
/// A level and its name take about 18 bytes in it, and 144 as structs. A search passes the entries one by one, and a change copies them. So
/// the map suits only small sets: the levels of a SKU, its listings. It is serialised like any map.
pub struct PackedMap<K, V> {
    /// For each entry its key and its value, each after its length.
    bytes: Box<[u8]>,
    entries: PhantomData<fn() -> (K, V)>,
}

/// One entry, in place.
struct RawEntry<'a> {
    key: &'a [u8],
    value: &'a [u8],
    range: Range<usize>,
}

impl<'a> RawEntry<'a> {
    fn text(&self) -> &'a str {
        str::from_utf8(self.key).expect("keys are texts")
    }
}

/// Appends an entry.
fn append(to: &mut Vec<u8>, key: &str, value: &impl Serialize) {
    append_part(to, |to| to.extend_from_slice(key.as_bytes()));
    append_part(to, |to| zeros::append(to, value));
}

/// Appends a key or a value after its length: one byte, or [`LONG`] and a `usize`.
pub(super) fn append_part(to: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    to.push(LONG);
    let start = to.len();
    write(to);
    let length = to.len() - start;
    match u8::try_from(length).ok().filter(|length| *length < LONG).zip(to.get_mut(start - 1)) {
        Some((length, byte)) => *byte = length,
        None => drop(to.splice(start..start, length.to_ne_bytes())),
    }
}

/// Splits the first key or value off some bytes.
#[inline]
pub(super) fn split_part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    match bytes.split_first()? {
        (&LONG, rest) => {
            let (length, rest) = rest.split_first_chunk()?;
            rest.split_at_checked(usize::from_ne_bytes(*length))
        }
        (length, rest) => rest.split_at_checked(usize::from(*length)),
    }
}

impl<K, V> PackedMap<K, V> {
    fn of(bytes: &[u8]) -> Self {
        Self { bytes: bytes.into(), entries: PhantomData }
    }

    fn raw(&self) -> impl Iterator<Item = RawEntry<'_>> + use<'_, K, V> {
        let mut rest = &*self.bytes;
        core::iter::from_fn(move || {
            let start = self.bytes.len() - rest.len();
            let (key, value);
            (key, rest) = split_part(rest)?;
            (value, rest) = split_part(rest)?;
            Some(RawEntry { key, value, range: start..self.bytes.len() - rest.len() })
        })
    }

    fn find(&self, key: &str) -> Option<RawEntry<'_>> {
        self.raw().find(|entry| entry.key == key.as_bytes())
    }

    /// The values as a type that has only their first fields, and is quicker to unpack.
    pub fn heads<H: DeserializeOwned>(&self) -> impl Iterator<Item = H> + use<'_, K, V, H> {
        self.raw().map(|entry| PackedRef::new(entry.value).get())
    }

    /// The same for the value of one key.
    #[must_use]
    pub fn head<H: DeserializeOwned>(&self, key: &str) -> Option<H> {
        self.find(key).map(|entry| PackedRef::new(entry.value).get())
    }

    /// The keys whose values begin with a text. No value is unpacked.
    pub fn keys_of<'a>(&'a self, text: &'a str) -> impl Iterator<Item = &'a str> {
        let found =
            self.raw().filter(move |entry| zeros::decode(entry.value) == Ok(text.as_bytes()));
        found.map(|entry| entry.text())
    }

    /// The keys in order, in place.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.raw().map(|entry| entry.text())
    }

    #[must_use]
    pub fn contains_key(&self, key: &(impl Borrow<str> + ?Sized)) -> bool {
        self.find(key.borrow()).is_some()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.raw().count()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Removes an entry. Returns true if there was one.
    pub fn remove(&mut self, key: &(impl Borrow<str> + ?Sized)) -> bool {
        let range = self.find(key.borrow()).map(|entry| entry.range);
        range.map(|range| self.replace(range, &[])).is_some()
    }

    fn replace(&mut self, range: Range<usize>, entry: &[u8]) {
        let (head, rest) = self.bytes.split_at_mut(range.start);
        let (old, tail) = rest.split_at_mut(range.len());
        if old.len() == entry.len() {
            old.copy_from_slice(entry);
        } else {
            self.bytes = [head, entry, tail].concat().into();
        }
    }
}

impl<K: TextKey, V: Serialize + DeserializeOwned> PackedMap<K, V> {
    #[must_use]
    pub fn get(&self, key: &(impl Borrow<str> + ?Sized)) -> Option<V> {
        self.head(key.borrow())
    }

    /// Sets the value of a key. Returns true if the key is new.
    pub fn insert(&mut self, key: &(impl Borrow<str> + ?Sized), value: &V) -> bool {
        let key = key.borrow();
        let range = match self.raw().find(|entry| entry.key >= key.as_bytes()) {
            Some(entry) if entry.key == key.as_bytes() => entry.range,
            Some(next) => next.range.start..next.range.start,
            None => self.bytes.len()..self.bytes.len(),
        };
        let (is_new, mut entry) = (range.is_empty(), Vec::with_capacity(128));
        append(&mut entry, key, value);
        self.replace(range, &entry);
        is_new
    }

    /// The value of a key, or the default value, to be changed. It is stored when the result is dropped.
    pub fn entry<'a>(&'a mut self, key: &'a str) -> Unpacked<'a, K, V>
    where
        V: Default,
    {
        Unpacked { value: self.get(key).unwrap_or_default(), map: self, key }
    }

    /// The entries by key.
    pub fn iter(&self) -> impl Iterator<Item = (K, V)> + use<'_, K, V> {
        self.packed().map(|(key, value)| (key, value.get()))
    }

    /// The same, for callers that need only some of the values.
    pub fn packed(&self) -> impl Iterator<Item = (K, PackedRef<'_, V>)> + use<'_, K, V> {
        self.raw().map(|entry| (K::of_text(entry.text()), PackedRef::new(entry.value)))
    }

    /// The keys in order.
    pub fn keys(&self) -> impl Iterator<Item = K> + use<'_, K, V> {
        self.texts().map(K::of_text)
    }

    /// The values by key.
    pub fn values(&self) -> impl Iterator<Item = V> + use<'_, K, V> {
        self.heads()
    }
}

/// A value of a [`PackedMap`] that is being changed.
pub struct Unpacked<'a, K: TextKey, V: Serialize + DeserializeOwned> {
    map: &'a mut PackedMap<K, V>,
    key: &'a str,
    value: V,
}

impl<K: TextKey, V: Serialize + DeserializeOwned> Deref for Unpacked<'_, K, V> {
    type Target = V;

    fn deref(&self) -> &V {
        &self.value
    }
}

impl<K: TextKey, V: Serialize + DeserializeOwned> DerefMut for Unpacked<'_, K, V> {
    fn deref_mut(&mut self) -> &mut V {
        &mut self.value
    }
}

impl<K: TextKey, V: Serialize + DeserializeOwned> Drop for Unpacked<'_, K, V> {
    fn drop(&mut self) {
        self.map.insert(self.key, &self.value);
    }
}

impl<K, V> Default for PackedMap<K, V> {
    fn default() -> Self {
        Self::of(&[])
    }
}

impl<K, V> Clone for PackedMap<K, V> {
    fn clone(&self) -> Self {
        Self::of(&self.bytes)
    }
}

impl<K, V> PartialEq for PackedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl<K, V> Eq for PackedMap<K, V> {}

impl<K: TextKey + Ord, V: Serialize> FromIterator<(K, V)> for PackedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut bytes = Vec::new();
        for (key, value) in BTreeMap::from_iter(entries) {
            append(&mut bytes, key.borrow(), &value);
        }
        Self::of(&bytes)
    }
}

impl<K: TextKey + fmt::Debug, V: Serialize + DeserializeOwned + fmt::Debug> fmt::Debug
    for PackedMap<K, V>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K, V: Serialize + DeserializeOwned> Serialize for PackedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for entry in self.raw() {
            map.serialize_entry(entry.text(), &PackedRef::<V>::new(entry.value).get())?;
        }
        map.end()
    }
}

impl<'de, K, V> Deserialize<'de> for PackedMap<K, V>
where
    K: TextKey + Ord + Deserialize<'de>,
    V: Serialize + Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct PackedEntries<K, V>(PhantomData<(K, V)>);
        impl<'de, K, V> Visitor<'de> for PackedEntries<K, V>
        where
            K: TextKey + Ord + Deserialize<'de>,
            V: Serialize + Deserialize<'de>,
        {
            type Value = PackedMap<K, V>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map in the order of its keys")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let (mut bytes, mut last) = (Vec::with_capacity(256), None);
                while let Some((key, value)) = map.next_entry::<K, V>()? {
                    if last.as_ref().is_some_and(|last| *last >= key) {
                        return Err(serde::de::Error::custom("the keys of a map are out of order"));
                    }
                    append(&mut bytes, key.borrow(), &value);
                    last = Some(key);
                }
                Ok(PackedMap::of(&bytes))
            }
        }
        deserializer.deserialize_map(PackedEntries(PhantomData))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use proptest::prelude::*;

    use super::*;
    use crate::Id;

    proptest! {
        #[test]
        fn behaves_like_a_map(steps in proptest::collection::vec((0..4, 0..9usize, 0..4usize), 0..40)) {
            // An entry that is lost or found twice would be stock that is lost or counted twice.
            let (mut packed, mut map) = (PackedMap::<Id, String>::default(), BTreeMap::<Id, String>::new());
            for (step, key, length) in steps {
                // Lengths from 255 on take more than a byte.
                let (key, value) = (Id::from(["a", "é", "\0"][key % 3].repeat(key / 3 * 70)), "v".repeat([0, 251, 252, 400][length]));
                match step {
                    0 => prop_assert_eq!(packed.insert(&key, &value), map.insert(key, value).is_none()),
                    1 => prop_assert_eq!(packed.remove(&key), map.remove(&key).is_some()),
                    2 => {
                        packed.entry(&key).push('x');
                        map.entry(key).or_default().push('x');
                    }
                    _ => prop_assert_eq!(packed.get(&key), map.get(&key).cloned()),
                }
                prop_assert!(packed.iter().eq(map.clone()));
            }
            // Its serialised bytes are those of any map.
            let config = bincode::config::standard();
            let written = bincode::serde::encode_to_vec(&packed, config).unwrap();
            prop_assert_eq!(&written, &bincode::serde::encode_to_vec(&map, config).unwrap());
            let (read, _): (PackedMap<Id, String>, usize) = bincode::serde::decode_from_slice(&written, config).unwrap();
            prop_assert!(read == packed && read == map.into_iter().collect());
        }
    }
}
