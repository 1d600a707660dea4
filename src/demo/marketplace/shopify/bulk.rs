//! Bulk operations over `productVariants`, and the download of their files. Only the newest operation is kept.
//!
//! Real files are on another host. Here the store serves them, and refuses a download that carries its token.

use std::fmt::Write as _;

use bytes::Bytes;
use hyper::StatusCode;
use serde_json::{Map, Value, json};

use super::{
    graphql::{self, Field},
    payload::gid,
    products,
    schema::{self, FieldType},
    select::select,
    stock::StoreStock,
};
use crate::{
    clock::Millis,
    shop::call::{self, Answer, ShopCall},
};

/// The path of a file, without the number of its operation.
pub(super) const FILES_PATH: &str = "/bulk/";

/// The newest operation.
#[derive(Default)]
pub(super) struct BulkOperation {
    /// Its number; 0 before the first.
    number: u64,
    done_ms: Millis,
    file: Bytes,
}

impl BulkOperation {
    /// Runs `bulkOperationRunQuery`, and returns its payload.
    pub(super) fn start(
        &mut self,
        field: &Field,
        stock: &StoreStock<'_>,
        done_ms: Millis,
    ) -> Value {
        let query = field.arguments.get("query").and_then(Value::as_str).unwrap_or_default();
        match file(query, stock) {
            Ok(file) => {
                *self = Self { number: self.number + 1, done_ms, file: file.into() };
                json!({"bulkOperation": {"id": self.id(), "status": "CREATED"}, "userErrors": []})
            }
            Err(error) => {
                let error = json!({"code": "INVALID", "message": error.get("message")});
                json!({"bulkOperation": null, "userErrors": [error]})
            }
        }
    }

    fn id(&self) -> String {
        gid("BulkOperation", self.number)
    }

    /// All fields of the operation with this id.
    pub(super) fn document(&self, id: &str, origin: &str, now: Millis) -> Value {
        if id != self.id() {
            return Value::Null;
        }
        let is_done = now >= self.done_ms;
        let url = format!("{origin}{FILES_PATH}{}?Signature=simulated", self.number);
        let status = if is_done { "COMPLETED" } else { "RUNNING" };
        json!({"id": id, "status": status, "url": (is_done && !self.file.is_empty()).then_some(url)})
    }

    /// Answers a request for the file, or for its end.
    pub(super) fn download(&self, call: &ShopCall) -> Answer {
        if call.path != format!("{FILES_PATH}{}", self.number)
            || call.header("x-shopify-access-token").is_some()
        {
            return call::json(403, &json!({"error": "AccessDenied"}));
        }
        let range =
            call.header("range").and_then(|range| range.strip_prefix("bytes=")?.strip_suffix('-'));
        let (status, body) = match range.and_then(|start| start.parse::<usize>().ok()) {
            None => (StatusCode::OK, self.file.clone()),
            Some(start) if start < self.file.len() => {
                (StatusCode::PARTIAL_CONTENT, self.file.slice(start..))
            }
            Some(_) => (StatusCode::RANGE_NOT_SATISFIABLE, Bytes::new()),
        };
        let mut response = Answer::new(body.into());
        *response.status_mut() = status;
        response
    }
}

fn file(query: &str, stock: &StoreStock<'_>) -> Result<String, Value> {
    let mut operation =
        graphql::parse(query, &Map::new()).map_err(|reason| json!({"message": reason}))?;
    operation.fields.iter_mut().for_each(unpaged);
    schema::validate(&operation)?;
    let root = operation.fields.first().filter(|root| root.name == "productVariants");
    let node = root.and_then(|root| root.fields.first()?.fields.first());
    let node =
        node.ok_or_else(|| json!({"message": "Only the edges of productVariants are simulated."}))?;
    let mut file = String::new();
    for item in products::variants(stock.book, |_| true) {
        let document = products::variant_document(item, stock).unwrap_or_default();
        let (mut variant, _) = select(&document, FieldType::Object("ProductVariant"), node)?;
        let (id, mut children) = (variant.get("id").cloned().unwrap_or_default(), Vec::new());
        take_children(&mut variant, &id, &mut children);
        for line in [variant].into_iter().chain(children) {
            // Writing to a string cannot fail.
            let _ = writeln!(file, "{line}");
        }
    }
    Ok(file)
}

/// Gives each connection the largest page, because a bulk query names none.
fn unpaged(field: &mut Field) {
    if field.fields.iter().any(|inner| inner.name == "edges") {
        field.arguments.insert("first".to_owned(), json!(schema::FIRST_MAX));
    }
    field.fields.iter_mut().for_each(unpaged);
}

/// Takes the connections out of an object. Their nodes become lines of their own.
fn take_children(object: &mut Value, parent: &Value, children: &mut Vec<Value>) {
    let Some(fields) = object.as_object_mut() else { return };
    fields.retain(|_, value| {
        let Some(edges) = value.get("edges").and_then(Value::as_array) else {
            take_children(value, parent, children);
            return true;
        };
        for mut node in edges.iter().filter_map(|edge| edge.get("node")?.as_object().cloned()) {
            node.insert("__parentId".to_owned(), parent.clone());
            children.push(Value::Object(node));
        }
        false
    });
}
