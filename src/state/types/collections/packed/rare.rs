//! A value that is seldom set.

use alloc::boxed::Box;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value that takes only the room of a pointer while it is the default. It is serialised like the value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rare<T>(Option<Box<T>>);

impl<T: Copy + Default + PartialEq> Rare<T> {
    #[must_use]
    pub fn new(value: T) -> Self {
        Self((value != T::default()).then(|| Box::new(value)))
    }

    #[must_use]
    pub fn get(&self) -> T {
        self.0.as_deref().copied().unwrap_or_default()
    }

    pub fn change(&mut self, change: impl FnOnce(&mut T)) {
        let mut value = self.get();
        change(&mut value);
        *self = Self::new(value);
    }
}

impl<T: Copy + Default + PartialEq + Serialize> Serialize for Rare<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.get().serialize(serializer)
    }
}

impl<'de, T: Copy + Default + PartialEq + Deserialize<'de>> Deserialize<'de> for Rare<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::new)
    }
}
