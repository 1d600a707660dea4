//! An example of each response in the `OpenAPI` document, made from its schema.
//!
//! A field without an `example` of its own takes the first of these values that its schema allows:
//!
//! 1. that of `operation.field` or `Schema.field` in `pages/samples.json`
//! 2. the first of the words that its description lists, as in "`open` or `shipped`"
//! 3. that of `field` in `pages/samples.json`
//! 4. the first value of its `enum`, or else null, 0, false, a time, or an ellipsis
//!
//! The key of a map is the sample of `field{}`. A response that is no JSON is the sample of `operation type`.

use serde_json::{Map, Value, json};

use super::publish::{members, merge, operations, string};

const SAMPLES: &str = include_str!("samples.json");
/// Levels of an example. A schema may contain itself.
const DEPTH_MAX: usize = 24;

/// Adds an example to each successful response.
pub(super) fn add(document: &mut Value) {
    let maker = ExampleMaker {
        components: document.get("components").cloned().unwrap_or_default(),
        samples: serde_json::from_str(SAMPLES).unwrap_or_default(),
    };
    for operation in operations(document) {
        let id = string(operation, "operationId");
        let successes =
            members(operation, "/responses").filter(|(status, _)| status.starts_with('2'));
        for (media_type, content) in
            successes.flat_map(|(_, response)| members(response, "/content"))
        {
            let example = if media_type == "application/json" {
                let root = Field { operation: &id, ..Field::default() };
                content.get("schema").map(|schema| maker.value(schema, root))
            } else {
                maker.samples.get(&format!("{id} {media_type}")).cloned()
            };
            if let Some(example) = example {
                merge(content, json!({ "example": example }));
            }
        }
    }
}

/// The place of a value in a response.
#[derive(Clone, Copy, Default)]
struct Field<'a> {
    /// The id of the operation that responds.
    operation: &'a str,
    /// The name of the schema that has the field.
    owner: &'a str,
    name: &'a str,
    depth: usize,
}

struct ExampleMaker {
    components: Value,
    samples: Map<String, Value>,
}

fn text<'a>(schema: &'a Value, key: &str) -> Option<&'a str> {
    schema.get(key)?.as_str()
}

fn list<'a>(schema: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    schema.get(key).and_then(Value::as_array).into_iter().flatten()
}

/// Returns true if a schema names this type, alone or as one of its choices.
fn has_type(schema: &Value, name: &str) -> bool {
    list(schema, "type").chain(schema.get("type")).any(|candidate| candidate == name)
        || list(schema, "oneOf").any(|choice| has_type(choice, name))
}

/// Returns true if a sample has a type of the schema. Two schemas may use one name for fields of different types.
fn takes(schema: &Value, sample: &Value) -> bool {
    if let Some(Value::Array(choices)) = schema.get("enum") {
        return choices.contains(sample);
    }
    match sample {
        Value::Null => has_type(schema, "null"),
        Value::Bool(_) => has_type(schema, "boolean"),
        Value::Number(number) => {
            has_type(schema, "number") || !number.is_f64() && has_type(schema, "integer")
        }
        Value::String(_) => has_type(schema, "string"),
        Value::Array(items) => {
            schema.get("items").is_some_and(|value| items.iter().all(|item| takes(value, item)))
        }
        // Only a field that may hold any JSON takes an object.
        Value::Object(_) => {
            ["type", "$ref", "oneOf", "allOf"].iter().all(|key| schema.get(key).is_none())
        }
    }
}

/// The first word of a description that lists the words of a field.
fn listed_word(schema: &Value) -> Option<Value> {
    let parts: Vec<&str> = text(schema, "description")?.split('`').collect();
    let [before, word, _, _, ..] = parts[..] else { return None };
    (before.is_empty() || before.ends_with(": ")).then(|| word.into())
}

impl ExampleMaker {
    fn sample(
        &self,
        schema: &Value,
        Field { operation, owner, name, .. }: Field<'_>,
    ) -> Option<Value> {
        let with_prefix = |prefix| self.samples.get(&format!("{prefix}.{name}")).cloned();
        let samples = [
            with_prefix(operation),
            with_prefix(owner),
            listed_word(schema),
            self.samples.get(name).cloned(),
        ];
        let allowed = samples.into_iter().flatten().find(|sample| takes(schema, sample));
        schema.get("example").cloned().or(allowed).or_else(|| list(schema, "enum").next().cloned())
    }

    fn value(&self, schema: &Value, outer: Field<'_>) -> Value {
        let field = Field { depth: outer.depth + 1, ..outer };
        if field.depth > DEPTH_MAX {
            return Value::Null;
        }
        if let Some(sample) = self.sample(schema, field) {
            return sample;
        }
        if let Some(path) = text(schema, "$ref").and_then(|to| to.strip_prefix("#/components")) {
            // The schema `ListPage_X` has a copy of `X`, and no reference to it.
            let owner = path.rsplit(['/', '_']).next().unwrap_or_default();
            let named = self.components.pointer(path);
            return named
                .map(|named| self.value(named, Field { owner, ..field }))
                .unwrap_or_default();
        }
        if let Some(choice) = list(schema, "oneOf").find(|choice| !has_type(choice, "null")) {
            return self.value(choice, field);
        }
        if has_type(schema, "object") || schema.get("allOf").is_some() {
            return self.object(schema, field).into();
        }
        if let Some(items) = schema.get("items") {
            // A list of error codes or unknown texts is mostly one of warnings, which is empty while all is well.
            let item = self.value(items, field);
            return if field.name.ends_with("_codes") || item == "…" {
                json!([])
            } else {
                json!([item])
            };
        }
        match text(schema, "type") {
            Some("string") if text(schema, "format") == Some("date-time") => {
                json!("2026-11-20T10:00:02.150Z")
            }
            Some("string") => json!("…"),
            Some("integer" | "number") => json!(0),
            Some("boolean") => json!(false),
            _ => Value::Null,
        }
    }

    fn object(&self, schema: &Value, field: Field<'_>) -> Map<String, Value> {
        let mut object = Map::new();
        for part in list(schema, "allOf") {
            if let Value::Object(fields) = self.value(part, field) {
                object.extend(fields);
            }
        }
        for (name, inner) in
            schema.get("properties").and_then(Value::as_object).into_iter().flatten()
        {
            object.insert(name.clone(), self.value(inner, Field { name, ..field }));
        }
        let key = self.samples.get(&format!("{}{{}}", field.name)).and_then(Value::as_str);
        let values = if object.is_empty() { schema.get("additionalProperties") } else { None };
        if let Some((key, values)) = key.zip(values) {
            object.insert(key.into(), self.value(values, field));
        }
        object
    }
}
