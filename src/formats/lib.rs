//! Lets stored types grow. `docs/develop/stored-state.md` is the manual.
//!
//! Values are encoded by position, without names or counts, so a reader must know which fields the writer had. A format
//! is such a set of fields. Each field that came after format 2 carries a mark:
//!
//! ```text
//! #[serde(with = "formats::since_3")]      older formats lack this field, and it is read as its default
//! ```
//!
//! A mark reaches the decoder in `cluster::codec` as the name of a newtype. Encoders write all fields.
#![no_std]
#![forbid(unsafe_code)]

use core::fmt;
use core::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Error, Visitor};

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
