//! Reads answers into the API's types, and ignores the fields that these do not have.
//!
//! Some types are both a request and an answer. A node refuses unknown fields in them, because they are misspelt. A
//! client must accept them, because they come from a later release.

use std::ops::Deref;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer, forward_to_deserialize_any};
use serde_json::{Error, Value};

/// An answer as a `T`, together with its JSON. It is serialised as the node sent it, with the fields that `T` lacks.
#[derive(Debug)]
pub struct Answer<T> {
    known: T,
    json: Value,
}

impl<T: Serialize> Answer<T> {
    /// Changes the values of fields, in the JSON too.
    pub fn amend(&mut self, change: impl FnOnce(&mut T)) {
        let before = serde_json::to_value(&self.known).unwrap_or_default();
        change(&mut self.known);
        let after = serde_json::to_value(&self.known).unwrap_or_default();
        copy_changes(&before, &after, &mut self.json);
    }
}

/// Writes each value in which `after` differs from `before` to the same place in `json`.
fn copy_changes(before: &Value, after: &Value, json: &mut Value) {
    match (before, after, json) {
        (Value::Object(before), Value::Object(after), Value::Object(json)) => {
            for (name, new) in after {
                let old = before.get(name).unwrap_or(&Value::Null);
                if old != new {
                    copy_changes(old, new, json.entry(name).or_insert(Value::Null));
                }
            }
        }
        (Value::Array(before), Value::Array(after), Value::Array(json))
            if before.len() == after.len() =>
        {
            for ((old, new), item) in before.iter().zip(after).zip(json) {
                copy_changes(old, new, item);
            }
        }
        (_, _, json) => after.clone_into(json),
    }
}

impl<T> Answer<T> {
    /// The answer without its JSON.
    pub fn into_inner(self) -> T {
        self.known
    }
}

impl<T> Deref for Answer<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.known
    }
}

impl<T> Serialize for Answer<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(to)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Answer<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(from)?;
        Ok(Self { known: read(&json).map_err(D::Error::custom)?, json })
    }
}

/// Reads JSON as a `T`. The error names the field that does not fit.
pub(crate) fn read<T: DeserializeOwned>(json: &Value) -> Result<T, String> {
    serde_path_to_error::deserialize(KnownFields(json)).map_err(|error| error.to_string())
}

/// JSON that shows each struct only the fields that the struct has.
struct KnownFields<'a>(&'a Value);

/// The name of an object's member. A map with numbers as keys reads it as a number.
struct MemberName<'a>(&'a str);

fn members<'de, V: Visitor<'de>>(
    members: impl Iterator<Item = (&'de String, &'de Value)>,
    visitor: V,
) -> Result<V::Value, Error> {
    let members = members.map(|(name, value)| (MemberName(name), KnownFields(value)));
    MapDeserializer::new(members).deserialize_any(visitor)
}

impl<'de> Deserializer<'de> for KnownFields<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Object(object) => members(object.iter(), visitor),
            Value::Array(items) => {
                SeqDeserializer::new(items.iter().map(Self)).deserialize_any(visitor)
            }
            plain => plain.deserialize_any(visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let Value::Object(object) = self.0 else { return self.0.deserialize_map(visitor) };
        members(object.iter().filter(|(name, _)| fields.contains(&name.as_str())), visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    // `RawValue` is read through this method, and only `serde_json` can answer it.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_newtype_struct(name, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        seq tuple tuple_struct map identifier ignored_any
    }
}

impl<'de> Deserializer<'de> for MemberName<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_borrowed_str(self.0)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(self.0.parse().map_err(Error::custom)?)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, Error> for KnownFields<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> IntoDeserializer<'de, Error> for MemberName<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;

    #[derive(Debug, Deserialize, Serialize)]
    #[serde(deny_unknown_fields)]
    struct Member {
        lag: Option<u64>,
        release: Option<String>,
        #[serde(default)]
        followers: Vec<Self>,
        #[serde(default)]
        quotas: BTreeMap<u64, i64>,
    }

    // Otherwise the first new field of a later node would break every older command.
    #[test]
    fn unknown_fields_are_ignored_at_any_depth_and_kept_for_printing() {
        let json =
            json!({ "new": 1, "quotas": { "7": 2 }, "followers": [{ "lag": 3, "new": [] }] });
        let answer: Answer<Member> = read(&json).unwrap();
        assert_eq!((answer.followers[0].lag, answer.quotas[&7]), (Some(3), 2));
        assert_eq!(serde_json::to_value(&answer).unwrap(), json);
    }

    // The printed JSON must neither lose the fields of a later node nor gain those that an earlier one lacks.
    #[test]
    fn an_amendment_changes_nothing_else() {
        let mut answer: Answer<Member> = read(&json!({ "followers": [{ "new": 1 }] })).unwrap();
        answer.amend(|member| member.followers[0].lag = Some(4));
        let amended = json!({ "followers": [{ "new": 1, "lag": 4 }] });
        assert_eq!(serde_json::to_value(&answer).unwrap(), amended);
    }

    // "invalid type" alone does not say where to look in an answer with a thousand items.
    #[test]
    fn an_error_names_the_field() {
        let why = read::<Answer<Member>>(&json!({ "followers": [{ "lag": "x" }] })).unwrap_err();
        assert!(why.starts_with("followers[0].lag: invalid type"), "{why}");
    }
}
