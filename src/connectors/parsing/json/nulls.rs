//! Reads a member that is `null` as an empty list, where a list is expected. Services that are written in Java or Go
//! send a list that nothing was added to as `null`.

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{Deserializer, IntoDeserializer, Visitor};
use serde_json::{Error, Value};

/// A value whose lists may be `null`, at any depth.
#[derive(Clone, Copy)]
pub(super) struct NullAsList<'a>(pub(super) &'a Value);

impl<'de> Deserializer<'de> for NullAsList<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => {
                SeqDeserializer::new(items.iter().map(NullAsList)).deserialize_any(visitor)
            }
            Value::Object(members) => {
                let members = members.iter().map(|(name, one)| (name.as_str(), NullAsList(one)));
                MapDeserializer::new(members).deserialize_any(visitor)
            }
            scalar => scalar.clone().deserialize_any(visitor),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() {
            Value::Array(Vec::new()).deserialize_seq(visitor)
        } else {
            self.deserialize_any(visitor)
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.clone().deserialize_enum(name, variants, visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct tuple tuple_struct
        map struct identifier
    }
}

impl IntoDeserializer<'_, Error> for NullAsList<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
