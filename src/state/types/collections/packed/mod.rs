//! Values that are stored as bytes.

mod map;
mod queue;
mod rare;
mod zeros;

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use postcard::ser_flavors::Size;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::ThinArc;

pub use map::{PackedMap, TextKey, Unpacked};
pub use queue::PackedQueue;
pub use rare::Rare;

/// A value that is stored as bytes until it is needed.
///
/// It suits types with millions of values of which few are used at a time: orders, entries of catalogues. The bytes take a tenth of
/// the memory that the value takes, and clones share them. Snapshots and digests contain the value, so its layout in
/// memory is not replicated.
pub struct Packed<T> {
    /// A pointer of 8 bytes.
    bytes: ThinArc<(), u8>,
    value: PhantomData<fn() -> T>,
}

impl<T: Serialize + DeserializeOwned> Packed<T> {
    #[must_use]
    pub fn new(value: &T) -> Self {
        let mut bytes = Vec::with_capacity(256);
        zeros::append(&mut bytes, value);
        Self { bytes: ThinArc::from_header_and_slice((), &bytes), value: PhantomData }
    }

    #[must_use]
    pub fn get(&self) -> T {
        PackedRef::new(&self.bytes.slice).get()
    }

    /// The value as a type of the same layout that borrows its texts.
    #[must_use]
    pub fn view<'a, V: Deserialize<'a>>(&'a self) -> Option<V> {
        zeros::decode(&self.bytes.slice).ok()
    }

    /// The size of the value in bytes. It grows with its type, so a stored sum of sizes is counted again at an upgrade.
    #[must_use]
    pub fn size(&self) -> u64 {
        let size = postcard::serialize_with_flavor(&self.get(), Size::default());
        size.ok().and_then(|size| u64::try_from(size).ok()).unwrap_or(u64::MAX)
    }
}

/// Copies a value into a type of the same layout.
pub fn convert<T: DeserializeOwned>(value: &impl Serialize) -> T {
    let mut bytes = Vec::new();
    zeros::append(&mut bytes, value);
    PackedRef::new(&bytes).get()
}

/// A value of a [`PackedMap`] that is not unpacked yet.
pub struct PackedRef<'a, T> {
    bytes: &'a [u8],
    value: PhantomData<fn() -> T>,
}

impl<'a, T: DeserializeOwned> PackedRef<'a, T> {
    const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, value: PhantomData }
    }

    /// The value.
    ///
    /// # Panics
    /// Never: only this module makes the bytes.
    #[must_use]
    pub fn get(&self) -> T {
        zeros::decode(self.bytes).expect("what was packed can be unpacked")
    }
}

impl<T: Serialize + DeserializeOwned + Default> Default for Packed<T> {
    fn default() -> Self {
        Self::new(&T::default())
    }
}

impl<T> Clone for Packed<T> {
    fn clone(&self) -> Self {
        Self { bytes: self.bytes.clone(), value: PhantomData }
    }
}

impl<T> PartialEq for Packed<T> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes.slice == other.bytes.slice
    }
}

impl<T> Eq for Packed<T> {}

impl<T: Serialize + DeserializeOwned + fmt::Debug> fmt::Debug for Packed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

impl<T: Serialize + DeserializeOwned> Serialize for Packed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.get().serialize(serializer)
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for Packed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|value| Self::new(&value))
    }
}
