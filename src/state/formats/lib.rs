//! Lets stored types grow. `docs/develop/stored-state.md` is the manual.
//!
//! Values are encoded by position, without names or counts, so a reader must know which fields the writer had. A format
//! is such a set of fields. Each field that came after format 2 carries a mark:
//!
//! ```text
//! #[serde(with = "formats::since_3")]      older formats lack this field, and it is read as its default
//! ```
//!
//! A field that format 6 no longer has keeps its position as a [`Retired`].
//!
//! A mark reaches the decoder in `cluster::codec` as the name of a newtype. Encoders write all fields.
#![no_std]
#![forbid(unsafe_code)]

use core::fmt;
use core::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Error, Visitor};
use serde::{Serialize, Serializer};

/// The format that this release writes. It reads this one and all before it.
pub const CURRENT: u8 = 6;

/// The format that added the field with this name, if the name is a mark.
#[must_use]
#[inline]
pub fn since(name: &str) -> Option<u8> {
    // The compiler works these patterns out for each field.
    match *name.as_bytes().strip_prefix(b"since ")? {
        [digit @ b'0'..=b'9'] => Some(digit - b'0'),
        _ => None,
    }
}

/// Returns true if this is the mark of a [`Retired`] field, and the format has that field.
#[must_use]
#[inline]
pub fn has_retired(name: &str, format: u8) -> bool {
    format <= 5 && name == RETIRED
}

const RETIRED: &str = "until 5";

const _: () = assert!(CURRENT < 10, "a mark has one digit");

/// Defines the module that `#[serde(with = …)]` names for the fields of one format.
macro_rules! field_mark {
    ($module:ident, $format:literal) => {
        #[doc = concat!("For a field that format ", $format, " added.")]
        pub mod $module {
            use serde::{Deserialize, Deserializer, Serialize, Serializer};

            /// Writes the field.
            pub fn serialize<T: Serialize, S: Serializer>(
                value: &T,
                to: S,
            ) -> Result<S::Ok, S::Error> {
                value.serialize(to)
            }

            /// Reads the field, or gives its default if the format lacks it.
            pub fn deserialize<'de, T, D>(from: D) -> Result<T, D::Error>
            where
                T: Deserialize<'de> + Default,
                D: Deserializer<'de>,
            {
                let mark = concat!("since ", $format);
                from.deserialize_newtype_struct(mark, super::LaterField(super::PhantomData))
            }
        }
    };
}

field_mark!(since_3, 3);
field_mark!(since_4, 4);
field_mark!(since_5, 5);
field_mark!(since_6, 6);

/// Reads a marked field. A decoder visits a unit in its place if the format lacks it.
struct LaterField<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de> + Default> Visitor<'de> for LaterField<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field of a later format")
    }

    fn visit_unit<E: Error>(self) -> Result<T, E> {
        Ok(T::default())
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<T, D::Error> {
        T::deserialize(from)
    }
}

/// The position of a field that formats up to 5 have, with the layout `T`. It is skipped there, and takes no bytes later.
#[derive(Debug)]
pub struct Retired<T>(PhantomData<T>);

impl<T> Default for Retired<T> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T> Clone for Retired<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Retired<T> {}

impl<T> PartialEq for Retired<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Retired<T> {}

impl<T> Serialize for Retired<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_unit()
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Retired<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_newtype_struct(RETIRED, Self::default())
    }
}

/// A decoder visits `Some` if the format has the field.
impl<'de, T: Deserialize<'de>> Visitor<'de> for Retired<T> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field of an earlier format")
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<Self, D::Error> {
        T::deserialize(from).map(|_| self)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Self, D::Error> {
        <()>::deserialize(from).map(|()| self)
    }
}
