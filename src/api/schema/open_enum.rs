//! Kinds and statuses, which are strings in JSON.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An enum whose values have names in the API.
pub trait Named: Copy + 'static {
    const ALL: &[Self];
    /// The names, in the order of [`ALL`](Self::ALL).
    const NAMES: &[&str];

    fn name(self) -> &'static str;
}

/// Declares a [`Named`] enum.
macro_rules! named_enum {
    ($(#[$doc:meta])* $type:ident { $($variant:ident = $name:literal),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $type { $($variant),+ }

        impl $crate::Named for $type {
            const ALL: &[Self] = &[$(Self::$variant),+];
            const NAMES: &[&str] = &[$($name),+];

            fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),+ }
            }
        }
    };
}
pub(crate) use named_enum;

/// A field that holds a value of `T`, or a name that this release does not know.
///
/// A client prints an unknown name, because it comes from a later release. A handler rejects it with a message of its own.
#[derive(Clone, PartialEq, Eq)]
pub enum OpenEnum<T> {
    Known(T),
    Unknown(String),
}

impl<T: Named> OpenEnum<T> {
    pub const fn known(&self) -> Option<T> {
        if let Self::Known(value) = self { Some(*value) } else { None }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Known(value) => value.name(),
            Self::Unknown(name) => name,
        }
    }
}

impl<T> Default for OpenEnum<T> {
    fn default() -> Self {
        Self::Unknown(String::new())
    }
}

impl<T: Named> From<T> for OpenEnum<T> {
    fn from(value: T) -> Self {
        Self::Known(value)
    }
}

impl<T: Named> From<&str> for OpenEnum<T> {
    fn from(name: &str) -> Self {
        let variant = T::ALL.iter().find(|value| value.name() == name);
        if let Some(value) = variant { Self::Known(*value) } else { Self::Unknown(name.into()) }
    }
}

impl<T: Named + PartialEq> PartialEq<T> for OpenEnum<T> {
    fn eq(&self, other: &T) -> bool {
        self.known() == Some(*other)
    }
}

impl<T: Named> fmt::Display for OpenEnum<T> {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.pad(self.name())
    }
}

/// The quoted name, as error messages show it.
impl<T: Named> fmt::Debug for OpenEnum<T> {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name().fmt(to)
    }
}

impl<T: Named> Serialize for OpenEnum<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.name())
    }
}

impl<'de, T: Named> Deserialize<'de> for OpenEnum<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(String::deserialize(from)?.as_str().into())
    }
}
