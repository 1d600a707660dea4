//! JSON-2: `POST /json/2/{model}/{method}` with named arguments.

use std::cmp::Ordering;

use hyper::Method;
use serde_json::{Map, Value, json};

use super::{
    OdooWarehouse, USER,
    domain::{self, compare},
    inventory,
    records::{self, OdooRecord},
    settings, transfers,
};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall},
    },
};

/// A status and a body.
pub(super) type Said = (u16, Value);

pub(super) fn answer(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    let (status, body) = said(warehouse, book, call, now);
    call::json(status, &body)
}

fn said(warehouse: &mut OdooWarehouse, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Said {
    if (&call.method, call.path.as_str()) == (&Method::GET, "/web/version") {
        let info = json!([warehouse.version, 0, 0, "final", 0, ""]);
        let version = format!("{}.0", warehouse.version);
        return (200, json!({"version_info": info, "version": version}));
    }
    let named = call.path.strip_prefix("/json/2/").and_then(|rest| rest.split_once('/'));
    let Some((model, method)) = named.filter(|_| call.method == Method::POST) else {
        return error(404, "werkzeug.exceptions.NotFound", "Not Found");
    };
    if call.bearer() != Some(&warehouse.key) {
        return error(401, "werkzeug.exceptions.Unauthorized", "Invalid apikey");
    }
    let arguments: Map<String, Value> = match serde_json::from_slice(&call.body) {
        Ok(arguments) => arguments,
        Err(_) => return error(400, "werkzeug.exceptions.BadRequest", "not a JSON object"),
    };
    execute(warehouse, book, (model, method, &arguments), now)
}

/// Calls a method of a model with named arguments.
pub(super) fn execute(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    (model, method, arguments): (&str, &str, &Map<String, Value>),
    now: Millis,
) -> Said {
    if (model, method) == ("res.users", "context_get") {
        return (200, json!({"lang": "en_US", "tz": false, "uid": USER}));
    }
    if (model, method) == ("res.users", "has_group") {
        return settings::has_group(warehouse, arguments);
    }
    if settings::has(warehouse, model) {
        return settings::answer(warehouse, book, (model, method, arguments), now);
    }
    if (model, method) == ("product.product", "fields_get") {
        // The database has no module for kits.
        return (200, json!({}));
    }
    if model == "stock.picking" && transfers::WRITES.contains(&method) {
        let done = warehouse.transfers.call(book, method, arguments, now);
        return done
            .map_or_else(|reason| inventory::user_error(&reason), |response| (200, response));
    }
    let writes = model == "stock.quant" && inventory::WRITES.contains(&method);
    let Some(mut all) = records::of(book, &warehouse.doubles, model) else {
        let message = format!("the model '{model}' does not exist");
        return error(404, "werkzeug.exceptions.NotFound", &message);
    };
    all.extend(warehouse.transfers.records(book, model));
    if model == "stock.quant" {
        all = all.into_iter().map(|quant| inventory::typed(warehouse, quant)).collect();
    }
    let known: &[&str] = match method {
        "search_read" => &["context", "domain", "fields", "offset", "limit", "order"],
        "search_count" => &["context", "domain"],
        "read" => &["context", "ids", "fields"],
        "create" if writes => &["context", "vals_list"],
        "action_apply_inventory" | "action_clear_inventory_quantity" if writes => {
            &["context", "ids"]
        }
        "action_view_inventory" if writes => &["context"],
        _ => {
            let message = format!("{model} has no public method '{method}'");
            return error(404, "werkzeug.exceptions.NotFound", &message);
        }
    };
    let result = match arguments.keys().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(format!("unexpected argument '{name}'")),
        None if writes => return inventory::answer(warehouse, book, (method, arguments), now),
        None => {
            let is_stock = model == "stock.quant";
            book.push_log.counts.reads += u64::from(is_stock);
            run(method, all, arguments)
        }
    };
    match result {
        Ok(value) => (200, value),
        Err(message) => error(422, "werkzeug.exceptions.UnprocessableEntity", &message),
    }
}

pub(super) fn run(
    method: &str,
    all: Vec<OdooRecord>,
    arguments: &Map<String, Value>,
) -> Result<Value, String> {
    let mut found = Vec::new();
    if method == "read" {
        let ids = list(arguments, "ids")?;
        found.extend(all.into_iter().filter(|record| ids.contains(&json!(record.id))));
    } else {
        let domain = list(arguments, "domain")?;
        for record in all {
            if domain::contains(domain, &record)? {
                found.push(record);
            }
        }
    }
    if method == "search_count" {
        return Ok(json!(found.len()));
    }
    if let Some(order) = arguments.get("order").and_then(Value::as_str) {
        sort(&mut found, order)?;
    }
    let number = |name: &str| arguments.get(name).and_then(Value::as_u64);
    let offset = usize::try_from(number("offset").unwrap_or(0)).unwrap_or(usize::MAX);
    let limit = usize::try_from(number("limit").unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
    let fields = list(arguments, "fields")?;
    found.iter().skip(offset).take(limit).map(|record| shown(record, fields)).collect()
}

/// The wanted fields of a record and its id. No names mean all fields.
fn shown(record: &OdooRecord, fields: &[Value]) -> Result<Value, String> {
    let mut shown = Map::new();
    shown.insert("id".to_owned(), json!(record.id));
    for name in fields {
        let value = name.as_str().and_then(|name| record.fields.get(name));
        let value = value.ok_or_else(|| format!("Invalid field {name}"))?;
        shown.insert(name.as_str().unwrap_or_default().to_owned(), value.clone());
    }
    if fields.is_empty() {
        let all = record.fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
        shown.extend(all);
    }
    Ok(Value::Object(shown))
}

/// Sorts by an order such as `write_date, id desc`.
fn sort(records: &mut [OdooRecord], order: &str) -> Result<(), String> {
    let keys: Vec<(&str, bool)> = order
        .split(',')
        .map(|key| {
            let mut words = key.split_whitespace();
            let name = words.next().unwrap_or_default();
            (name, words.next().is_some_and(|word| word.eq_ignore_ascii_case("desc")))
        })
        .collect();
    if let Some(first) = records.first() {
        for (name, _) in &keys {
            first.compared(name).ok_or_else(|| format!("Invalid field '{name}'"))?;
        }
    }
    records.sort_by(|one, other| {
        let by = |(name, falling): &(&str, bool)| {
            let pair = one.compared(name).zip(other.compared(name));
            let order = pair.and_then(|(one, other)| compare(one, other));
            let order = order.unwrap_or(Ordering::Equal);
            if *falling { order.reverse() } else { order }
        };
        keys.iter().map(by).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    });
    Ok(())
}

/// A list in the arguments; empty if there is none.
pub(super) fn list<'a>(
    arguments: &'a Map<String, Value>,
    name: &str,
) -> Result<&'a [Value], String> {
    match arguments.get(name) {
        None | Some(Value::Null) => Ok(&[]),
        Some(value) => {
            value.as_array().map(Vec::as_slice).ok_or_else(|| format!("{name} must be a list"))
        }
    }
}

pub(super) fn error(status: u16, name: &str, message: &str) -> Said {
    let body = json!({
        "name": name, "message": message, "arguments": [message, status], "context": {},
        "debug": "Traceback (most recent call last): …",
    });
    (status, body)
}
