//! A response that keeps its JSON.

use std::ops::Deref;

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use crate::read;

/// An answer as a `T`, together with its JSON. It is serialised as the node sent it, with the fields that `T` lacks.
#[derive(Debug)]
pub struct ApiResponse<T> {
    pub(crate) value: T,
    pub(crate) json: Value,
}

impl<T: Serialize> ApiResponse<T> {
    /// Changes the values of fields, in the JSON too.
    pub fn amend(&mut self, change: impl FnOnce(&mut T)) {
        let before = serde_json::to_value(&self.value).unwrap_or_default();
        change(&mut self.value);
        let after = serde_json::to_value(&self.value).unwrap_or_default();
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

impl<T> ApiResponse<T> {
    /// The answer without its JSON.
    pub fn into_inner(self) -> T {
        self.value
    }
}

impl<T> Deref for ApiResponse<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> Serialize for ApiResponse<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(to)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for ApiResponse<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(from)?;
        Ok(Self { value: read(&json).map_err(D::Error::custom)?, json })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use schema::OpenEnum;
    use schema::orders::OrderStatus;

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
        let response: ApiResponse<Member> = read(&json).unwrap();
        assert_eq!((response.followers[0].lag, response.quotas[&7]), (Some(3), 2));
        assert_eq!(serde_json::to_value(&response).unwrap(), json);
    }

    // A new status of a later node must neither fail an older command nor be printed as another one.
    #[test]
    fn an_unknown_status_is_kept() {
        let json = json!(["written_off", "on_hold"]);
        let statuses: Vec<OpenEnum<OrderStatus>> = read(&json).unwrap();
        assert_eq!(
            statuses,
            [OpenEnum::Known(OrderStatus::WrittenOff), OpenEnum::Unknown("on_hold".into())]
        );
        assert_eq!(format!("{0} {0:?}", statuses[1]), r#"on_hold "on_hold""#);
        assert_eq!(json!(statuses), json);
    }

    // The printed JSON must neither lose the fields of a later node nor gain those that an earlier one lacks.
    #[test]
    fn an_amendment_changes_nothing_else() {
        let mut response: ApiResponse<Member> =
            read(&json!({ "followers": [{ "new": 1 }] })).unwrap();
        response.amend(|member| member.followers[0].lag = Some(4));
        let amended = json!({ "followers": [{ "new": 1, "lag": 4 }] });
        assert_eq!(serde_json::to_value(&response).unwrap(), amended);
    }

    // "invalid type" alone does not say where to look in an answer with a thousand items.
    #[test]
    fn an_error_names_the_field() {
        let reason =
            read::<ApiResponse<Member>>(&json!({ "followers": [{ "lag": "x" }] })).unwrap_err();
        assert!(reason.starts_with("followers[0].lag: invalid type"), "{reason}");
        for (json, expected) in [
            (json!([]), "invalid type: sequence, expected struct Member"),
            (json!({ "followers": null }), "followers: invalid type: null, expected a sequence"),
            (
                json!({ "followers": [{}, 1] }),
                "followers[1]: invalid type: integer `1`, expected struct Member",
            ),
            (
                json!({ "quotas": { "7": 0.5 } }),
                "quotas.7: invalid type: floating point `0.5`, expected i64",
            ),
        ] {
            assert_eq!(read::<Member>(&json).unwrap_err(), expected);
        }
    }

    // Serde reads these by other methods than a plain struct.
    #[test]
    fn flattened_raw_and_untagged_fields_are_read() {
        #[derive(Deserialize, Serialize)]
        #[serde(untagged)]
        enum Setting {
            Number(i64),
            Text(String),
            List(Vec<Option<f64>>),
        }
        #[derive(Deserialize, Serialize)]
        struct Rule {
            raw: Box<serde_json::value::RawValue>,
            #[serde(flatten)]
            settings: BTreeMap<String, Setting>,
        }
        let json = json!({ "raw": { "a": [true] }, "b": -1, "c": "x", "d": [0.5, null] });
        assert_eq!(json!(read::<Rule>(&json).unwrap()), json);
    }
}
