//! Promise: a client that was written for the API of an earlier release works with this one.
//!
//! Both documents are flattened into their parts, such as `GET /v1/stock 200 application/json .items[].sku`. References
//! are resolved, so the names of schemas do not matter.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde_json::{Map, Value, json};
use testkit::Cluster;

use super::{RELEASE_0_2, Release, WITH_INTERFACES};

/// Who writes a part.
#[derive(Clone, Copy, PartialEq)]
enum Writer {
    Client,
    Node,
}

/// A route, a parameter, an answer, a body, a field or a value of an enum.
struct Part {
    /// The name of the part that contains it.
    parent: String,
    writer: Writer,
    is_required: bool,
    /// Its JSON types. Empty if it has none, or may have any.
    types: BTreeSet<String>,
}

/// The parts of a document, by name.
struct Parts<'a> {
    document: &'a Value,
    found: BTreeMap<String, Part>,
    /// The references that are being resolved, since a schema may contain itself.
    resolving: Vec<&'a str>,
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flat_map(Map::iter)
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

impl<'a> Parts<'a> {
    fn of(document: &'a Value) -> BTreeMap<String, Part> {
        let mut parts = Self { document, found: BTreeMap::new(), resolving: Vec::new() };
        for (path, methods) in entries(&document["paths"]) {
            for (method, operation) in entries(methods) {
                let route = format!("{} {path}", method.to_uppercase());
                parts.add("", &route, Writer::Client, false);
                parts.operation(&route, operation);
            }
        }
        parts.found
    }

    /// Adds a part, and returns its name.
    fn add(&mut self, parent: &str, suffix: &str, writer: Writer, is_required: bool) -> String {
        let name = format!("{parent}{suffix}");
        let part = Part { parent: parent.into(), writer, is_required, types: BTreeSet::new() };
        self.found.entry(name.clone()).or_insert(part).is_required |= is_required;
        name
    }

    fn operation(&mut self, route: &str, operation: &'a Value) {
        // Generated clients name their functions after this id.
        self.add(route, &format!(" id {}", operation["operationId"]), Writer::Node, false);
        for parameter in items(&operation["parameters"]) {
            let [place, name] = ["in", "name"].map(|key| parameter[key].as_str().unwrap());
            let is_required = parameter["required"] == true;
            let name = self.add(route, &format!(" {place} {name}"), Writer::Client, is_required);
            self.schema(&name, &parameter["schema"]);
        }
        if let Some(request) = operation.get("requestBody") {
            let name = self.add(route, " request", Writer::Client, request["required"] == true);
            self.bodies(&name, request);
        }
        for (status, response) in entries(&operation["responses"]) {
            let name = self.add(route, &format!(" {status}"), Writer::Node, false);
            for (header, _) in entries(&response["headers"]) {
                self.add(&name, &format!(" header {header}"), Writer::Node, false);
            }
            self.bodies(&name, response);
        }
    }

    fn bodies(&mut self, parent: &str, message: &'a Value) {
        for (media_type, body) in entries(&message["content"]) {
            let name =
                self.add(parent, &format!(" {media_type} "), self.found[parent].writer, false);
            // Releases up to 0.4 described a file as a list of numbers, although they sent and read its bytes.
            if !media_type.ends_with("json") && body["schema"]["items"]["type"] == "integer" {
                self.found.get_mut(&name).unwrap().types.insert("string".into());
            } else {
                self.schema(&name, &body["schema"]);
            }
        }
    }

    /// Adds the types of a schema to a part, and its fields below the part.
    fn schema(&mut self, name: &str, schema: &'a Value) {
        if let Some(reference) = schema["$ref"].as_str()
            && !self.resolving.contains(&reference)
        {
            self.resolving.push(reference);
            self.schema(name, self.document.pointer(&reference[1..]).expect(reference));
            self.resolving.pop();
        }
        for inner in ["allOf", "oneOf", "anyOf"].iter().flat_map(|key| items(&schema[key])) {
            self.schema(name, inner);
        }
        let part = self.found.get_mut(name).unwrap();
        let types = items(&schema["type"]).chain([&schema["type"]]);
        part.types.extend(types.filter_map(Value::as_str).map(String::from));
        let writer = part.writer;
        for value in items(&schema["enum"]) {
            self.add(name, &format!(" = {value}"), writer, false);
        }
        for (field, inner) in entries(&schema["properties"]) {
            let is_required = items(&schema["required"]).any(|required| required == field);
            let field = self.add(name, &format!(".{field}"), writer, is_required);
            self.schema(&field, inner);
        }
        for (key, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
            if schema[key].is_object() {
                let element = self.add(name, suffix, writer, false);
                self.schema(&element, &schema[key]);
            }
        }
    }
}

/// Returns true if each value of the types `inner` has one of the types `outer`.
fn fits(inner: &BTreeSet<String>, outer: &BTreeSet<String>) -> bool {
    outer.is_empty() || (!inner.is_empty() && inner.is_subset(outer))
}

/// The changes from one document to the other that break a client.
fn breaking_changes(released: &Value, present: &Value) -> Vec<String> {
    let (released, present) = (Parts::of(released), Parts::of(present));
    let mut changes = Vec::new();
    for (name, old) in &released {
        let Some(new) = present.get(name) else {
            if old.parent.is_empty() || present.contains_key(&old.parent) {
                changes.push(format!("{name} is gone"));
            }
            continue;
        };
        // The reader must take all that the writer may send.
        let (written, read) = if old.writer == Writer::Client { (old, new) } else { (new, old) };
        if !fits(&written.types, &read.types) {
            changes.push(format!("{name} was {:?} and is {:?}", old.types, new.types));
        }
        if read.is_required && !written.is_required {
            let now = if new.is_required { "required" } else { "optional" };
            changes.push(format!("{name} has become {now}"));
        }
    }
    for (name, new) in &present {
        let is_added = !released.contains_key(name) && released.contains_key(&new.parent);
        if is_added && new.writer == Writer::Client && new.is_required {
            changes.push(format!("{name} is new and required"));
        }
    }
    changes
}

/// Errors and condition codes that only a cluster of mixed releases gave. `docs/operate/upgrade.md` names them.
const REMOVED: [&str; 10] = [
    r#"= "erp_will_replace" is gone"#,
    r#"= "other_call_fault" is gone"#,
    r#"= "other_channel_fault" is gone"#,
    r#"= "other_setup_fault" is gone"#,
    "GET /v1/changes 404 is gone",
    "POST /v1/imports/kits 404 is gone",
    "POST /v1/imports/listings 404 is gone",
    "POST /v1/imports/receipt 404 is gone",
    "POST /v1/imports/skus 404 is gone",
    "POST /v1/imports/stock 404 is gone",
];

fn document(release: Release) -> Value {
    let mut gzip = Command::new("gzip");
    let unpacked = gzip.arg("-dc").arg(release.file("openapi.json.gz")).output().unwrap();
    serde_json::from_slice(&unpacked.stdout).unwrap()
}

// A merchant's scripts are not upgraded together with the nodes.
#[tokio::test(flavor = "multi_thread")]
async fn the_api_of_each_release_is_still_offered() {
    let cluster = Cluster::start(1, |_| ()).await;
    let present = cluster.nodes[0].get("/openapi.json").await;
    for release in WITH_INTERFACES {
        let mut changes = breaking_changes(&document(release), &present);
        changes.retain(|change| !REMOVED.iter().any(|removed| change.ends_with(removed)));
        assert!(
            changes.is_empty(),
            "these changes break clients of {}: {changes:#?}",
            release.name
        );
    }
}

// A comparison that finds nothing would pass for ever.
#[test]
fn breaking_changes_are_found_and_additions_are_allowed() {
    let released = document(RELEASE_0_2);
    let after = |object: &str, key: &str, value: Option<Value>| {
        let mut present = released.clone();
        let fields = present.pointer_mut(object).unwrap().as_object_mut().unwrap();
        match value {
            Some(value) => fields.insert(key.into(), value),
            None => fields.remove(key),
        };
        breaking_changes(&released, &present).join("\n")
    };
    let finds = |found: String, change: &str| assert!(found.contains(change), "{change}: {found}");
    let (route, text) = ("/paths/~1v1~1reservations/get", json!({ "type": "string" }));
    let line = "/components/schemas/MovementDetails";
    let input = "/components/schemas/MovementInput";
    let [line_fields, input_fields] = [line, input].map(|schema| format!("{schema}/properties"));

    finds(after("/paths", "/v1/drifts", None), "GET /v1/drifts is gone");
    finds(after(route, "parameters", None), "query cursor is gone");
    finds(after(&format!("{route}/responses"), "403", None), "403 is gone");
    finds(after(&line_fields, "hash", None), ".movements[].hash is gone");
    finds(after(&line_fields, "quantity", Some(text.clone())), "quantity was");
    finds(after(&line_fields, "sku", Some(json!({ "type": ["string", "null"] }))), "sku was");
    finds(after(line, "required", None), "sku has become optional");
    finds(after(&input_fields, "reason", Some(text.clone())), "reason was");
    finds(after(input, "required", Some(json!(["reason"]))), "reason has become required");
    let tenant = json!([{ "in": "query", "name": "tenant", "required": true }]);
    finds(after(route, "parameters", Some(tenant)), "tenant is new and required");

    assert_eq!(after(&line_fields, "colour", Some(text.clone())), "");
    assert_eq!(after(&input_fields, "colour", Some(text)), "");
    let renamed = released.to_string().replace("MovementDetails", "LedgerLine");
    assert_eq!(breaking_changes(&released, &serde_json::from_str(&renamed).unwrap()), [""; 0]);
}
