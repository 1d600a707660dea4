//! Deserialises a type from a [`Value`], and reads a member that is `null` as an empty list where a list is expected.
//! Services that are written in Java or Go send an empty list as `null`.
//!
//! The compiler generates the code of a type once for each deserializer that the type may meet. So this one passes no
//! struct on to the deserializers of `serde_json`. Its errors have the same texts as theirs.

use serde::de::value::StrDeserializer;
use serde::de::{
    DeserializeSeed, Deserializer, Error as _, Expected, MapAccess, SeqAccess, Unexpected, Visitor,
};
use serde_json::{Error, Value};

/// A value whose lists may be `null`, at any depth.
#[derive(Clone, Copy)]
pub(super) struct TreeDeserializer<'a> {
    value: &'a Value,
    /// False for the whole document: a response that is `null` is not an empty list.
    is_member: bool,
}

impl<'a> TreeDeserializer<'a> {
    pub(super) const fn new(value: &'a Value) -> Self {
        Self { value, is_member: false }
    }

    const fn member(value: &'a Value) -> Self {
        Self { value, is_member: true }
    }

    fn wrong_type(self, expected: &dyn Expected) -> Error {
        let found = match self.value {
            Value::Null => Unexpected::Unit,
            Value::Bool(value) => Unexpected::Bool(*value),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(number), _) => Unexpected::Unsigned(number),
                (None, Some(number)) => Unexpected::Signed(number),
                (None, None) => Unexpected::Float(number.as_f64().unwrap_or_default()),
            },
            Value::String(text) => Unexpected::Str(text),
            Value::Array(_) => Unexpected::Seq,
            Value::Object(_) => Unexpected::Map,
        };
        Error::invalid_type(found, expected)
    }
}

impl<'de> Deserializer<'de> for TreeDeserializer<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Number(number) => number.deserialize_any(visitor),
            Value::String(text) => visitor.visit_str(text),
            Value::Array(items) => visit_list(items, visitor),
            Value::Object(members) => visitor.visit_map(Members::new(members)),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Array(items) => visit_list(items, visitor),
            Value::Null if self.is_member => visit_list(&[], visitor),
            _ => Err(self.wrong_type(&visitor)),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.value {
            Value::Array(items) => visit_list(items, visitor),
            Value::Object(members) => visitor.visit_map(Members::new(members)),
            _ => Err(self.wrong_type(&visitor)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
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
        match self.value {
            Value::String(variant) => visitor.visit_enum(StrDeserializer::new(variant)),
            other => other.clone().deserialize_enum(name, variants, visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct tuple
        tuple_struct map identifier
    }
}

fn visit_list<'de, V: Visitor<'de>>(items: &[Value], visitor: V) -> Result<V::Value, Error> {
    let mut rest = Items(items.iter());
    let value = visitor.visit_seq(&mut rest)?;
    if rest.0.len() > 0 {
        return Err(Error::invalid_length(items.len(), &"fewer elements in array"));
    }
    Ok(value)
}

struct Items<'a>(std::slice::Iter<'a, Value>);

impl<'de> SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(item) = self.0.next() else { return Ok(None) };
        seed.deserialize(TreeDeserializer::member(item)).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.0.len())
    }
}

struct Members<'a> {
    rest: serde_json::map::Iter<'a>,
    /// The value of the key that was read last.
    value: &'a Value,
}

impl<'a> Members<'a> {
    fn new(members: &'a serde_json::Map<String, Value>) -> Self {
        Self { rest: members.iter(), value: &Value::Null }
    }
}

impl<'de> MapAccess<'de> for Members<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some((key, value)) = self.rest.next() else { return Ok(None) };
        self.value = value;
        seed.deserialize(StrDeserializer::new(key)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(TreeDeserializer::member(self.value))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;
    use crate::json::Scalar;

    #[derive(Debug, PartialEq, Deserialize)]
    enum Status {
        Open,
        Held(u8),
    }

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default)]
    struct Record {
        count: u8,
        price: f64,
        name: String,
        is_paid: bool,
        pair: (i64, i64),
        status: Option<Status>,
        id: Option<Scalar>,
        notes: BTreeMap<String, Value>,
        parent: Option<Box<Self>>,
        parts: Option<Vec<Self>>,
    }

    // The texts of the errors are stored in dead letters.
    #[test]
    fn results_and_errors_are_those_of_serde_json() {
        let values = json!([
            null, true, 1, 300, -1, 0.5, 1e30, "", "Open", "Held", [], [1], [1, 2], [1, 2, 3], [null], [{}],
            {}, { "Held": 1 }, { "Open": null }, { "count": "1" }, { "a": [null] },
        ]);
        let fields = [
            "count", "price", "name", "is_paid", "pair", "status", "id", "notes", "parent",
            "parts", "other",
        ];
        for value in values.as_array().unwrap() {
            let members = fields.map(|field| json!({ field: value }));
            for tree in members.iter().chain([value]) {
                let [own, expected] =
                    [Record::deserialize(TreeDeserializer::new(tree)), Record::deserialize(tree)]
                        .map(|result| result.map_err(|error| error.to_string()));
                assert_eq!(own, expected, "{tree}");
            }
        }
    }
}
