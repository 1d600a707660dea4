//! Reads responses into the API's types, and ignores the fields that these do not have.
//!
//! Some types are both a request and a response. A node refuses unknown fields in them, because they are misspelt. A
//! client must accept them, because they come from a later release.
//!
//! A struct is only visited as a map, and by this deserializer alone. Each further way would compile all types again.

use std::fmt::Display;

use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Error as _, Expected, MapAccess, SeqAccess,
    Unexpected, Visitor,
};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::Value;

/// Reads JSON as a `T`. The error names the field that does not fit.
pub fn read<T: DeserializeOwned>(json: &Value) -> Result<T, String> {
    T::deserialize(KnownFields(json)).map_err(FieldError::with_path)
}

/// An error that collects its path while it is passed up.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
struct FieldError {
    path: String,
    reason: String,
}

impl FieldError {
    fn in_field(self, name: &str) -> Self {
        Self { path: format!(".{name}{}", self.path), ..self }
    }

    fn in_item(self, index: usize) -> Self {
        Self { path: format!("[{index}]{}", self.path), ..self }
    }

    fn with_path(self) -> String {
        let path = self.path.strip_prefix('.').unwrap_or(&self.path);
        if path.is_empty() { self.reason } else { format!("{path}: {self}") }
    }
}

impl de::Error for FieldError {
    fn custom<T: Display>(reason: T) -> Self {
        Self { path: String::new(), reason: reason.to_string() }
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::custom(serde_json::Error::invalid_type(found, expected))
    }
}

/// JSON that shows each struct only the fields that the struct has.
struct KnownFields<'a>(&'a Value);

impl<'a> KnownFields<'a> {
    fn members(
        self,
        fields: Option<&'a [&'a str]>,
        expected: &dyn Expected,
    ) -> Result<Members<'a>, FieldError> {
        let found = match self.0 {
            Value::Object(object) => {
                return Ok(Members { rest: object.iter(), fields, current: ("", self.0) });
            }
            Value::Null => Unexpected::Unit,
            Value::Bool(value) => Unexpected::Bool(*value),
            Value::Number(number) => number
                .as_i64()
                .map_or(Unexpected::Float(number.as_f64().unwrap_or_default()), Unexpected::Signed),
            Value::String(text) => Unexpected::Str(text),
            Value::Array(_) => Unexpected::Seq,
        };
        Err(FieldError::invalid_type(found, expected))
    }
}

impl<'de> Deserializer<'de> for KnownFields<'de> {
    type Error = FieldError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        match self.0 {
            Value::Null => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Number(number) => number.deserialize_any(visitor).map_err(FieldError::custom),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Array(items) => visitor.visit_seq(Items(items.iter().enumerate())),
            Value::Object(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        let members = self.members(None, &visitor)?;
        visitor.visit_map(members)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        let members = self.members(Some(fields), &visitor)?;
        visitor.visit_map(members)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    // `RawValue` is read through this method, and only `serde_json` can answer it.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        self.0.deserialize_newtype_struct(name, visitor).map_err(FieldError::custom)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        self.0.deserialize_enum(name, variants, visitor).map_err(FieldError::custom)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        seq tuple tuple_struct identifier ignored_any
    }
}

/// The items of an array.
struct Items<'a>(std::iter::Enumerate<std::slice::Iter<'a, Value>>);

impl<'de> SeqAccess<'de> for Items<'de> {
    type Error = FieldError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, FieldError> {
        let Some((index, item)) = self.0.next() else { return Ok(None) };
        seed.deserialize(KnownFields(item)).map(Some).map_err(|error| error.in_item(index))
    }
}

/// The members of an object.
struct Members<'a> {
    rest: serde_json::map::Iter<'a>,
    /// The fields of the struct. `None` for a map, which takes all members.
    fields: Option<&'a [&'a str]>,
    current: (&'a str, &'a Value),
}

impl<'a> Members<'a> {
    fn advance(&mut self) -> Option<MemberName<'a>> {
        let is_known = |name: &str| self.fields.is_none_or(|fields| fields.contains(&name));
        let (name, value) = self.rest.find(|(name, _)| is_known(name))?;
        self.current = (name, value);
        Some(MemberName(name))
    }
}

impl<'de> MapAccess<'de> for Members<'de> {
    type Error = FieldError;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, FieldError> {
        let Some(name) = self.advance() else { return Ok(None) };
        seed.deserialize(name).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<S::Value, FieldError> {
        let (name, value) = self.current;
        seed.deserialize(KnownFields(value)).map_err(|error| error.in_field(name))
    }
}

/// The name of an object's member. A map with numbers as keys reads it as a number.
struct MemberName<'a>(&'a str);

impl<'de> Deserializer<'de> for MemberName<'de> {
    type Error = FieldError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_borrowed_str(self.0)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_u64(self.0.parse().map_err(FieldError::custom)?)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}
