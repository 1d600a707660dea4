//! Turns the handlers' descriptions into the published document.

use serde_json::{Map, Value, json};
use utoipa::openapi::OpenApi;

use super::constraints::{self, FieldName};
use super::examples;
use context::http::request_id;

/// The parts that no handler describes: error codes, channel events, and the protocols of adapters and checkouts.
const ADDITIONS: &str = include_str!("additions.json");

/// The operations with the tag `integration`.
pub(super) const INTEGRATION: &str = "get_token list_stock get_stock book_movements list_movements list_all_movements \
    get_sku put_sku get_locations import_stock import_receipt export undo_change list_channels \
    list_orders get_order close_order take_return \
    create_reservation get_reservation confirm_reservation extend_reservation release_reservation \
    get_topic put_group publish lease ack nack extend_leases list_dead redrive";

/// The document that `/openapi.json` serves.
pub(super) fn document(api: &OpenApi) -> Value {
    let mut document = serde_json::to_value(api).unwrap_or_default();
    visit_fields(&mut document, &mut constraints::add);
    operations(&mut document).for_each(complete);
    merge(&mut document, serde_json::from_str(ADDITIONS).unwrap_or_default());
    examples::add(&mut document);
    document
}

/// The members of the object at a JSON pointer.
pub(super) fn members<'a>(
    value: &'a mut Value,
    pointer: &str,
) -> impl Iterator<Item = (&'a String, &'a mut Value)> + use<'a> {
    value.pointer_mut(pointer).and_then(Value::as_object_mut).into_iter().flatten()
}

fn elements<'a>(value: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    value.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

pub(super) fn operations(document: &mut Value) -> impl Iterator<Item = &mut Value> {
    members(document, "/paths")
        .flat_map(|(_, path)| members(path, ""))
        .map(|(_, operation)| operation)
}

/// The string under a key; empty if there is none.
pub(super) fn string(value: &Value, key: &str) -> String {
    value.get(key).and_then(Value::as_str).unwrap_or_default().into()
}

/// Calls a function with the schema of each field and each parameter.
pub(super) fn visit_fields(
    document: &mut Value,
    visit: &mut impl FnMut(FieldName<'_>, &mut Map<String, Value>),
) {
    for (name, schema) in members(document, "/components/schemas") {
        // The schema `ListPage_X` has a copy of `X`, and no reference to it.
        visit_schema(name.trim_start_matches("ListPage_"), schema, visit);
    }
    for operation in operations(document) {
        let id = string(operation, "operationId");
        for parameter in elements(operation, "parameters") {
            let name = string(parameter, "name");
            if let Some(Value::Object(schema)) = parameter.get_mut("schema") {
                visit(FieldName { owner: &id, name: &name }, schema);
            }
        }
    }
}

fn visit_schema(
    owner: &str,
    schema: &mut Value,
    visit: &mut impl FnMut(FieldName<'_>, &mut Map<String, Value>),
) {
    for (name, field) in members(schema, "/properties") {
        if let Some(keywords) = field.as_object_mut() {
            visit(FieldName { owner, name }, keywords);
        }
        if let Some(item) = field.get_mut("items") {
            visit_schema(owner, item, visit);
        }
    }
    for key in ["allOf", "oneOf"] {
        for part in elements(schema, key) {
            visit_schema(owner, part, visit);
        }
    }
}

/// Adds the tag, the files and the request id to an operation.
fn complete(operation: &mut Value) {
    let id = string(operation, "operationId");
    if INTEGRATION.split(' ').any(|listed| listed == id)
        && let Some(Value::Array(tags)) = operation.get_mut("tags")
    {
        tags.push("integration".into());
    }
    if let Some(body) = operation.get_mut("requestBody") {
        mark_files(body);
    }
    let header = json!({ "$ref": "#/components/headers/RequestId" });
    for (_, response) in members(operation, "/responses") {
        mark_files(response);
        merge(response, json!({ "headers": { (request_id::HEADER): header } }));
    }
}

/// Describes a body of bytes as a file. utoipa makes it a list of numbers, which a generated client would send as JSON.
fn mark_files(message: &mut Value) {
    for (media_type, content) in members(message, "/content") {
        if !media_type.ends_with("json") && content.pointer("/schema/items").is_some() {
            *content = json!({ "schema": { "type": "string", "format": "binary" } });
        }
    }
}

/// Merges objects member by member. Any other value replaces the old one.
pub(super) fn merge(target: &mut Value, addition: Value) {
    match (target, addition) {
        (Value::Object(old), Value::Object(new)) => {
            for (key, value) in new {
                merge(old.entry(key).or_insert(Value::Null), value);
            }
        }
        (old, new) => *old = new,
    }
}
