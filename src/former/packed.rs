//! A value that is stored as bytes.

use alloc::sync::Arc;
use core::fmt;
use core::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value that is stored as bytes until it is needed.
///
/// It suits types with millions of values of which few are used at a time: orders, listings. The bytes take a tenth of
/// the memory that the value takes, and clones share them. Snapshots and digests contain the value, so its layout in
/// memory is not replicated.
pub struct PackedV1<T> {
    bytes: Arc<[u8]>,
    value: PhantomData<fn() -> T>,
}

impl<T: Serialize + DeserializeOwned> PackedV1<T> {
    /// Packs a value.
    ///
    /// # Panics
    /// Never with derived types, which can all be packed; the first test that packs one shows it.
    #[must_use]
    pub fn new(value: &T) -> Self {
        let bytes = postcard::to_allocvec(value).expect("derived types can be packed");
        Self { bytes: bytes.into(), value: PhantomData }
    }

    /// The value.
    ///
    /// # Panics
    /// Never: only `new` makes the bytes.
    #[must_use]
    pub fn get(&self) -> T {
        postcard::from_bytes(&self.bytes).expect("what was packed can be unpacked")
    }

    /// Its size in bytes.
    pub(crate) fn size(&self) -> u64 {
        u64::try_from(self.bytes.len()).unwrap_or(u64::MAX)
    }
}

impl<T: Serialize + DeserializeOwned + Default> Default for PackedV1<T> {
    fn default() -> Self {
        Self::new(&T::default())
    }
}

impl<T> Clone for PackedV1<T> {
    fn clone(&self) -> Self {
        Self { bytes: Arc::clone(&self.bytes), value: PhantomData }
    }
}

impl<T> PartialEq for PackedV1<T> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl<T> Eq for PackedV1<T> {}

impl<T: Serialize + DeserializeOwned + fmt::Debug> fmt::Debug for PackedV1<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

impl<T: Serialize + DeserializeOwned> Serialize for PackedV1<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.get().serialize(serializer)
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for PackedV1<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|value| Self::new(&value))
    }
}
