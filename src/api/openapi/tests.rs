//! Checks the whole `OpenAPI` document.

use std::collections::BTreeSet;

use serde_json::Value;
use utoipa_axum::router::OpenApiRouter;

use crate::{openapi, routes};
use context::AdminApi;

fn description() -> Value {
    let mut all = OpenApiRouter::<AdminApi>::with_openapi(openapi::describe::base());
    for (mut group, scope) in routes() {
        openapi::describe::complete(group.get_openapi_mut(), scope);
        all = all.merge(group);
    }
    openapi::publish::document(&all.into_openapi())
}

fn references<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
    match value {
        Value::Object(fields) => {
            found.extend(fields.get("$ref").and_then(Value::as_str));
            fields.values().for_each(|value| references(value, found));
        }
        Value::Array(items) => items.iter().for_each(|value| references(value, found)),
        _ => {}
    }
}

/// Returns true if a value has the types, the words and the required fields of a schema.
fn fits(api: &Value, schema: &Value, value: &Value) -> bool {
    if let Some(reference) = schema["$ref"].as_str() {
        return fits(api, api.pointer(&reference[1..]).unwrap(), value);
    }
    let all = |key: &str| schema[key].as_array().cloned().unwrap_or_default();
    let has_type = |name: &Value| match name.as_str().unwrap() {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_u64() || value.is_i64() && schema["minimum"].is_null(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        _ => value.is_object(),
    };
    let field_fits = |(name, field): (&String, &Value)| {
        fits(api, schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]), field)
    };
    schema.get("type").is_none_or(|one| {
        if one.is_array() { all("type").iter().any(has_type) } else { has_type(one) }
    }) && all("allOf").iter().all(|part| fits(api, part, value))
        && (schema["oneOf"].is_null() || all("oneOf").iter().any(|one| fits(api, one, value)))
        && (schema["enum"].is_null() || all("enum").contains(value))
        && all("required").iter().all(|name| value.get(name.as_str().unwrap()).is_some())
        && value.as_object().into_iter().flatten().all(field_fits)
        && value.as_array().into_iter().flatten().all(|item| fits(api, &schema["items"], item))
}

// A generator of clients fails on each of these, and a reader who copies a wrong example.
#[test]
fn the_description_is_whole() {
    let api = description();
    let mut found = Vec::new();
    references(&api, &mut found);
    for reference in found {
        let place = reference.trim_start_matches('#');
        assert!(api.pointer(place).is_some(), "{reference} leads nowhere");
    }
    let mut ids = BTreeSet::new();
    for (path, item) in api["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let id = operation["operationId"].as_str().unwrap();
            assert!(ids.insert(id.to_string()), "{id} is there twice");
            let responses = operation["responses"].as_object().unwrap();
            let scope = operation["security"][0]["token"][0].as_str();
            let guarded = matches!(scope, Some("read" | "write" | "admin"));
            let refused = ["401", "403"].iter().all(|status| responses.contains_key(*status));
            assert_eq!(guarded, refused, "{method} {path}");
            for (status, response) in responses {
                let said = response["description"].as_str().is_some_and(|said| !said.is_empty());
                assert!(said, "{method} {path} {status} has no description");
                let plain = response["content"]["application/json"]["schema"]["$ref"].as_str();
                assert_ne!(plain, Some("#/components/schemas/Problem"), "{method} {path}");
                let json = &response["content"]["application/json"];
                if status.starts_with('2') && json["schema"].is_object() {
                    let example = &json["example"];
                    assert!(!example.is_null(), "{method} {path} {status} has no example");
                    assert!(fits(&api, &json["schema"], example), "{method} {path}: {example}");
                }
            }
        }
    }
    let close = &api["paths"]["/v1/orders/{channel}/{order}/close"]["post"];
    assert_eq!(close["security"][0]["token"][0], "write");
    for operation in [close, &api["paths"]["/v1/locations"]["put"]] {
        let parameters = operation["parameters"].as_array().unwrap();
        assert_eq!(parameters.iter().filter(|one| one["name"] == "Change-Key").count(), 1);
    }
    let order = &close["responses"]["200"]["content"]["application/json"]["example"];
    assert_eq!([&order["status"], &order["skus"][0]], ["closed", "MUG-01"], "{order}");
    let body = &api["paths"]["/cluster/init"]["post"]["requestBody"];
    assert_ne!(body["required"], true, "{body}");
    let leader = &api["paths"]["/readyz"]["get"]["parameters"][0];
    assert_eq!(leader["name"], "leader", "{leader}");
}

// Two schemas with one name would be merged.
#[test]
fn an_added_schema_has_only_its_own_fields() {
    let api = description();
    let additions: Value = serde_json::from_str(include_str!("additions.json")).unwrap();
    let fields = |schema: &Value| schema["properties"].as_object().map(serde_json::Map::len);
    for (name, added) in additions["components"]["schemas"].as_object().unwrap() {
        if added.get("type").is_some() {
            assert_eq!(fields(&api["components"]["schemas"][name]), fields(added), "{name}");
        }
    }
}

// A renamed field would lose its constraints, and a renamed operation its tag.
#[test]
fn each_constraint_and_tag_finds_its_place() {
    let (mut api, mut unused) = (description(), openapi::constraints::entries());
    openapi::publish::visit_fields(&mut api, &mut |field, _| {
        unused.retain(|entry| !field.is_in(entry));
    });
    assert_eq!(unused, [""; 0]);
    let tagged = openapi::publish::operations(&mut api)
        .filter(|operation| operation["tags"][1] == "integration");
    assert_eq!(tagged.count(), openapi::publish::INTEGRATION.split(' ').count());
}

/// Returns true if a Rust type of the client's table names the JSON schema of a request or a response.
fn names_schema(rust: &str, message: &Value) -> bool {
    let mut found = Vec::new();
    references(&message["content"]["application/json"]["schema"], &mut found);
    let words = rust.split(|c: char| !c.is_alphanumeric());
    let words: Vec<_> = words.filter(|word| !["", "Option", "RawFile"].contains(word)).collect();
    words.join("_")
        == found.first().map_or("", |schema| schema.trim_start_matches("#/components/schemas/"))
}

// A wrong row would be noticed only when somebody uses its command or page.
#[test]
fn the_client_agrees_with_the_description() {
    // The types of these are not in `schema`.
    const OWN_TYPES: [&str; 4] = ["look_up_scans", "get_policies", "put_policies", "list_dead"];
    let api = description();
    for row in client::calls::OPERATIONS {
        let operation = &api["paths"][row.path][row.method.to_lowercase()];
        assert_eq!(operation["operationId"], row.id, "{row:?}");
        let placeholders: Vec<_> = row.path.split(['{', '}']).skip(1).step_by(2).collect();
        assert_eq!(placeholders, row.arguments, "{row:?}");
        if !OWN_TYPES.contains(&row.id) {
            let mut responses = operation["responses"].as_object().unwrap().iter();
            let (_, success) = responses.find(|(status, _)| status.starts_with('2')).unwrap();
            assert!(names_schema(row.response, success), "{row:?}");
            assert!(names_schema(row.body, &operation["requestBody"]), "{row:?}");
        }
    }
}
