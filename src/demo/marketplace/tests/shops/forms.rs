//! Compares JSON documents field by field, by the form of each value.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The forms that each field has, by its path.
pub(crate) type Forms = BTreeMap<String, BTreeSet<String>>;

fn collect(value: &Value, path: &str, into: &mut Forms) {
    let form = match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                collect(field, &format!("{path}.{name}"), into);
            }
            return;
        }
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                collect(item, &format!("{path}[]"), into);
            }
            return;
        }
        Value::Array(_) => "an empty list".to_owned(),
        Value::Number(number) if number.is_f64() => "a float".to_owned(),
        Value::Number(_) => "a whole number".to_owned(),
        Value::String(text) if is_time(text) => {
            text.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).collect()
        }
        Value::String(_) => "a text".to_owned(),
        other => other.to_string(),
    };
    into.entry(path.to_owned()).or_default().insert(form);
}

fn is_time(text: &str) -> bool {
    text.contains(':') && text.chars().all(|c| c.is_ascii_digit() || "-: T.".contains(c))
}

pub(crate) fn forms<'a>(values: impl IntoIterator<Item = &'a Value>) -> Forms {
    let mut forms = Forms::new();
    values.into_iter().for_each(|value| collect(value, "", &mut forms));
    forms
}

/// The fields in `found` with a form that they never have in `known`.
pub(crate) fn strange(found: &Forms, known: &Forms) -> Vec<String> {
    let of = |path: &str| known.get(path).cloned().unwrap_or_default();
    let differs = found.iter().filter(|(path, forms)| !forms.is_subset(&of(path)));
    differs.map(|(path, forms)| format!("{path} is {forms:?}, not {:?}", of(path))).collect()
}
