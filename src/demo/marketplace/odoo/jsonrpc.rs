//! JSON-RPC of Odoo 15 to 18: `POST /jsonrpc` with `common.version`, `common.authenticate` and `object.execute_kw`.
//!
//! The models are those of JSON-2. This module converts their fields to the names of an older version, and puts answers
//! and errors into an envelope with the status 200.
//!
//! Source: answers of Odoo 16.0 and 18.0.

use http_body_util::Full;
use hyper::{
    Method, Response, StatusCode,
    header::{CONTENT_TYPE, HeaderValue, LOCATION},
};
use serde_json::{Map, Value, json};

use super::{OdooWarehouse, USER, api, records, settings};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall},
    },
};

/// Renamed fields: the model, the newer name, the first version with it, and the older name.
const RENAMED: [(&str, &str, u16, &str); 5] = [
    ("stock.move", "quantity", 17, "quantity_done"),
    ("stock.move.line", "quantity", 17, "qty_done"),
    ("stock.quant", "action_clear_inventory_quantity", 17, "action_set_inventory_quantity_to_zero"),
    ("sale.order.line", "product_uom_id", 19, "product_uom"),
    ("uom.uom", "factor", 19, "factor_inv"),
];
/// Fields that a version added.
const ADDED: [(&str, &str, u16); 3] = [
    ("stock.move", "location_final_id", 18),
    ("stock.move.line", "quantity_product_uom", 17),
    ("product.product", "is_storable", 18),
];

pub(super) fn answer(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    if (&call.method, call.path.as_str()) != (&Method::POST, "/jsonrpc") {
        return elsewhere(warehouse.version, call);
    }
    let asked: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    let params =
        |name: &str| asked.pointer(&format!("/params/{name}")).cloned().unwrap_or_default();
    let (service, method, args) = (params("service"), params("method"), params("args"));
    let said = match (service.as_str(), method.as_str()) {
        (Some("common"), Some("version")) => Ok(json!({
            "server_version": format!("{}.0", warehouse.version),
            "server_version_info": [warehouse.version, 0, 0, "final", 0, ""],
            "server_serie": format!("{}.0", warehouse.version),
            "protocol_version": 1,
        })),
        (Some("common"), Some("authenticate")) => warehouse.database(&args).map(|()| {
            let is_known = args.get(1) == Some(&json!(warehouse.login))
                && args.get(2) == Some(&json!(warehouse.key));
            if is_known { json!(USER) } else { json!(false) }
        }),
        (Some("object"), Some("execute_kw")) => execute(warehouse, book, &args, now),
        _ => Err(fault("builtins.Exception", "Method not found")),
    };
    let mut envelope = json!({"jsonrpc": "2.0", "id": asked.get("id")});
    if let Some(envelope) = envelope.as_object_mut() {
        match said {
            // A method that returns nothing has no result.
            Ok(Value::Null) => None,
            Ok(result) => envelope.insert("result".to_owned(), result),
            Err(data) => {
                let error = json!({"code": 200, "message": "Odoo Server Error", "data": data});
                envelope.insert("error".to_owned(), error)
            }
        };
    }
    call::json(200, &envelope)
}

/// The answer for any other path. Odoo 17 and later redirect calls of JSON-2 to the login page.
fn elsewhere(version: u16, call: &ShopCall) -> Answer {
    let mut response =
        Response::new(Full::new("<!doctype html>\n<title>404 Not Found</title>".into()));
    *response.status_mut() = StatusCode::NOT_FOUND;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    if version > 16 && call.path.starts_with("/json/") {
        *response.status_mut() = StatusCode::SEE_OTHER;
        response.headers_mut().insert(LOCATION, HeaderValue::from_static("/web/login"));
    }
    response
}

/// Runs `[database, user, key, model, method, [arguments], {named arguments}]`.
fn execute(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    args: &Value,
    now: Millis,
) -> Result<Value, Value> {
    warehouse.database(args)?;
    if args.get(1) != Some(&json!(USER)) || args.get(2) != Some(&json!(warehouse.key)) {
        return Err(fault("odoo.exceptions.AccessDenied", "Access Denied"));
    }
    let text = |nth: usize| args.get(nth).and_then(Value::as_str).unwrap_or_default().to_owned();
    let (model, method) = (text(3), text(4));
    let names = FieldNames { version: warehouse.version, model: &model };
    let method = names.newer(&method)?;
    let mut arguments: Map<String, Value> =
        args.get(6).and_then(Value::as_object).cloned().unwrap_or_default();
    if let Some(first) = args.pointer("/5/0") {
        let name = match method.as_str() {
            "create" => "vals_list",
            "search_read" | "search_count" => "domain",
            _ => "ids",
        };
        arguments.insert(name.to_owned(), first.clone());
    }
    if let Some(Value::Array(fields)) = arguments.get_mut("fields") {
        for field in fields {
            *field = json!(names.newer(field.as_str().unwrap_or_default())?);
        }
    }
    let is_setting = model == "res.users" || settings::has(warehouse, &model);
    if !is_setting && records::of(book, &warehouse.doubles, &model).is_none() {
        return Err(fault("odoo.exceptions.UserError", &format!("Object {model} doesn't exist")));
    }
    let (status, said) = api::execute(warehouse, book, (&model, &method, &arguments), now);
    if status != 200 {
        return Err(as_exception(said, &model, &method));
    }
    Ok(match said {
        Value::Array(records) => records.into_iter().map(|record| names.older(record)).collect(),
        other => other,
    })
}

/// An error of JSON-2 as the exception that JSON-RPC names.
fn as_exception(said: Value, model: &str, method: &str) -> Value {
    let message = said.get("message").and_then(Value::as_str).unwrap_or_default();
    match said.get("name").and_then(Value::as_str) {
        Some("werkzeug.exceptions.NotFound") => {
            let message = format!("type object '{model}' has no attribute '{method}'");
            fault("builtins.AttributeError", &message)
        }
        Some("werkzeug.exceptions.UnprocessableEntity") => fault("builtins.ValueError", message),
        _ => said,
    }
}

/// The field names of a model in one version.
struct FieldNames<'a> {
    version: u16,
    model: &'a str,
}

impl FieldNames<'_> {
    fn renamed(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let renamed = RENAMED.into_iter();
        renamed
            .filter(|(model, _, since, _)| *model == self.model && self.version < *since)
            .map(|(_, newer, _, older)| (newer, older))
    }

    /// The name of a field or method in JSON-2. An error if this version does not have the name.
    fn newer(&self, name: &str) -> Result<String, Value> {
        if let Some((newer, _)) = self.renamed().find(|(_, older)| *older == name) {
            return Ok(newer.to_owned());
        }
        let is_later = ADDED.iter().any(|(model, field, since)| {
            (*model, *field) == (self.model, name) && self.version < *since
        });
        if is_later || self.renamed().any(|(newer, _)| newer == name) {
            let message = format!("Invalid field '{name}' on model '{}'", self.model);
            return Err(fault("builtins.ValueError", &message));
        }
        Ok(name.to_owned())
    }

    /// A record with the names of this version.
    fn older(&self, record: Value) -> Value {
        let Value::Object(mut fields) = record else { return record };
        for (newer, older) in self.renamed() {
            if let Some(value) = fields.remove(newer) {
                fields.insert(older.to_owned(), value);
            }
        }
        if self.version < 18 && fields.get("type").is_some_and(|kind| kind == "consu") {
            fields.insert("type".to_owned(), json!("product"));
        }
        Value::Object(fields)
    }
}

impl OdooWarehouse {
    /// An error if a call names another database.
    fn database(&self, args: &Value) -> Result<(), Value> {
        let name = args.get(0).and_then(Value::as_str).unwrap_or_default();
        if name == self.name {
            return Ok(());
        }
        let message =
            format!("connection to server failed: FATAL:  database \"{name}\" does not exist\n");
        Err(fault("psycopg2.OperationalError", &message))
    }
}

fn fault(name: &str, message: &str) -> Value {
    json!({"name": name, "message": message, "arguments": [message], "context": {}, "debug": "Traceback …"})
}
