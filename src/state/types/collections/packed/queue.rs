//! A queue that is stored as bytes.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{DeserializeOwned, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::map::{append_part, split_part};
use super::{PackedRef, zeros};

/// The bytes that are usually enough for one more value.
const VALUE_BYTES: usize = 64;

/// A queue of [packed](super::Packed) values. It is serialised like a list.
#[derive(Clone)]
pub struct PackedQueue<T> {
    /// Each value after its length.
    bytes: Vec<u8>,
    /// The bytes of the values that were taken.
    taken: usize,
    len: usize,
    values: PhantomData<fn() -> T>,
}

impl<T> PackedQueue<T> {
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn rest(&self) -> &[u8] {
        self.bytes.get(self.taken..).unwrap_or_default()
    }
}

impl<T: Serialize + DeserializeOwned> PackedQueue<T> {
    /// Encodes a value and appends it.
    pub fn push_back(&mut self, value: &T) {
        // Grow in small steps: a vector that doubles is a third empty.
        if self.bytes.capacity() - self.bytes.len() < VALUE_BYTES {
            self.bytes.reserve_exact(self.bytes.len() / 32 + VALUE_BYTES);
        }
        append_part(&mut self.bytes, |to| zeros::append(to, value));
        self.len += 1;
    }

    /// Removes the oldest value, and decodes it.
    pub fn pop_front(&mut self) -> Option<T> {
        let (value, rest) = split_part(self.rest())?;
        let value = PackedRef::new(value).get();
        self.taken = self.bytes.len() - rest.len();
        self.len -= 1;
        if self.taken > self.bytes.len() / 2 {
            (self.bytes, self.taken) = (self.rest().to_vec(), 0);
        }
        Some(value)
    }

    fn iter(&self) -> impl Iterator<Item = T> {
        let parts = core::iter::successors(split_part(self.rest()), |(_, rest)| split_part(rest));
        parts.map(|(value, _)| PackedRef::new(value).get())
    }
}

impl<T> Default for PackedQueue<T> {
    fn default() -> Self {
        Self { bytes: Vec::new(), taken: 0, len: 0, values: PhantomData }
    }
}

impl<T> PartialEq for PackedQueue<T> {
    fn eq(&self, other: &Self) -> bool {
        self.rest() == other.rest()
    }
}

impl<T> fmt::Debug for PackedQueue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rest().fmt(f)
    }
}

impl<T: Serialize + DeserializeOwned> Serialize for PackedQueue<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.len))?;
        self.iter().try_for_each(|value| list.serialize_element(&value))?;
        list.end()
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for PackedQueue<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct QueueValues<T>(PackedQueue<T>);
        impl<'de, T: Serialize + DeserializeOwned> Visitor<'de> for QueueValues<T> {
            type Value = PackedQueue<T>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list")
            }
            fn visit_seq<A: SeqAccess<'de>>(
                mut self,
                mut list: A,
            ) -> Result<Self::Value, A::Error> {
                while let Some(value) = list.next_element()? {
                    self.0.push_back(&value);
                }
                self.0.bytes.shrink_to_fit();
                Ok(self.0)
            }
        }
        deserializer.deserialize_seq(QueueValues(Self::default()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;
    use alloc::string::String;

    use super::*;

    // Release 0.2 has a plain queue in its snapshots.
    #[test]
    fn it_behaves_and_is_written_like_a_queue() {
        let config = bincode::config::standard();
        let (mut packed, mut plain) = (PackedQueue::default(), VecDeque::new());
        for n in 0..900_usize {
            if n % 3 == 2 || n > 500 {
                assert_eq!(packed.pop_front(), plain.pop_front());
            } else {
                packed.push_back(&("k".repeat(n % 300), n % 2));
                plain.push_back(("k".repeat(n % 300), n % 2));
            }
            if n % 50 == 0 {
                let bytes = bincode::serde::encode_to_vec(&packed, config).unwrap();
                assert_eq!(bytes, bincode::serde::encode_to_vec(&plain, config).unwrap());
                let (read, _): (PackedQueue<(String, usize)>, _) =
                    bincode::serde::decode_from_slice(&bytes, config).unwrap();
                assert_eq!((read.len(), &read), (plain.len(), &packed));
            }
        }
        assert_eq!(packed.bytes.capacity(), 0);
    }
}
