//! The mutation `inventorySetQuantities` of API version 2026-04 and later: every row has a comparison, all rows are
//! applied or none, and an idempotency key is required.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::{
    graphql::Field,
    payload::{gid, parse_gid},
    stock::StoreStock,
};
use crate::{
    clock::{self, Millis},
    shop::{book::ShopChange, keys::AnsweredKeys},
};

/// Most rows of one call.
const ROWS_MAX: usize = 250;
/// The highest quantity that a store accepts.
const QUANTITY_MAX: i64 = 1_000_000_000;
const NAMES: [&str; 2] = ["available", "on_hand"];
const REASONS: [&str; 17] = [
    "correction",
    "cycle_count_available",
    "damaged",
    "movement_canceled",
    "movement_created",
    "movement_received",
    "movement_updated",
    "other",
    "promotion",
    "quality_control",
    "received",
    "reservation_created",
    "reservation_deleted",
    "reservation_updated",
    "restock",
    "safety_stock",
    "shrinkage",
];

/// The digest of the variables of each mutation, and its answer.
pub(crate) type AnsweredMutations = AnsweredKeys<([u8; 32], Value)>;

struct Input {
    name: String,
    reason: String,
    reference: Option<String>,
    rows: Vec<InventoryRow>,
}

struct InventoryRow {
    item: String,
    location: String,
    quantity: i64,
    change_from: Option<i64>,
}

/// A row whose item exists in the store.
struct KnownRow<'a> {
    item: usize,
    row: &'a InventoryRow,
}

/// Runs the mutation. `Ok` is its payload, which may have user errors. `Err` is an entry of the answer's top-level
/// `errors`.
pub(crate) fn set_quantities(
    field: &Field,
    stock: &mut StoreStock<'_>,
    keys: &mut AnsweredMutations,
    now: Millis,
) -> Result<Value, Value> {
    let key = idempotency_key(field)?;
    let given = field.arguments.get("input").cloned().unwrap_or(Value::Null);
    let input = Input::read(&given)?;
    let variables: [u8; 32] = Sha256::digest(given.to_string()).into();
    if let Some((first, response)) = keys.get(&key) {
        if *first == variables {
            stock.book.push_log.counts.replayed += 1;
            return Ok(response.clone());
        }
        let message = "The idempotency key was used before with other parameters.";
        return Ok(refused(&[user_error("IDEMPOTENCY_KEY_PARAMETER_MISMATCH", None, message)]));
    }
    let response = match input.known_rows(stock) {
        Err(errors) => refused(&errors),
        Ok(rows) => {
            let stale = stale(&input, &rows, stock);
            if stale.is_empty() {
                stock.book.push_log.counts.pushes += 1;
                apply(&input, &rows, stock, now)
            } else {
                stock.book.push_log.counts.stale += 1;
                for KnownRow { item, row } in rows {
                    stock.book.refuse(item, row.quantity, now);
                }
                refused(&stale)
            }
        }
    };
    keys.remember(key, (variables, response.clone()));
    Ok(response)
}

fn idempotency_key(field: &Field) -> Result<String, Value> {
    let Some(arguments) = field.directives.get("idempotent") else {
        let message =
            "The @idempotent directive is required for this mutation but was not provided.";
        return Err(top_error(field, "BAD_REQUEST", message));
    };
    match arguments.get("key").and_then(Value::as_str) {
        Some(key) if (1..=255).contains(&key.len()) => Ok(key.to_owned()),
        _ => {
            Err(top_error(field, "BAD_REQUEST", "The idempotency key must be a non-empty string."))
        }
    }
}

fn top_error(field: &Field, code: &str, message: &str) -> Value {
    json!({"message": message, "path": [field.key], "extensions": {"code": code}})
}

/// The error for a value that the schema does not allow.
fn invalid(path: &str, problem: &str) -> Value {
    json!({
        "message": format!(
            "Variable $input of type InventorySetQuantitiesInput! was provided invalid value for {path} ({problem})"
        ),
        "extensions": {"code": "INVALID_VARIABLE", "problems": [{"path": path, "explanation": problem}]},
    })
}

impl Input {
    fn read(given: &Value) -> Result<Self, Value> {
        let input = object(given, "input")?;
        let known = ["name", "reason", "referenceDocumentUri", "quantities"];
        only(input, &known, "input")?;
        let rows = input.get("quantities").and_then(Value::as_array);
        let rows =
            rows.ok_or_else(|| invalid("input.quantities", "Expected value to not be null"))?;
        if rows.len() > ROWS_MAX {
            return Err(json!({
                "message": format!(
                    "The input array size of {} is greater than the maximum allowed of {ROWS_MAX}.",
                    rows.len()
                ),
                "path": ["inventorySetQuantities", "input", "quantities"],
                "extensions": {"code": "MAX_INPUT_SIZE_EXCEEDED"},
            }));
        }
        let rows: Result<Vec<InventoryRow>, Value> =
            rows.iter().enumerate().map(|(at, row)| InventoryRow::read(row, at)).collect();
        Ok(Self {
            name: string(input, "name", "input")?,
            reason: string(input, "reason", "input")?,
            reference: match input.get("referenceDocumentUri") {
                None | Some(Value::Null) => None,
                Some(_) => Some(string(input, "referenceDocumentUri", "input")?),
            },
            rows: rows?,
        })
    }

    /// The valid rows, or all errors of the call.
    fn known_rows(&self, stock: &StoreStock<'_>) -> Result<Vec<KnownRow<'_>>, Vec<Value>> {
        let mut errors = Vec::new();
        let mut fail = |code, field: &[&str], message| {
            errors.push(user_error(code, Some(field), message));
        };
        if !NAMES.contains(&self.name.as_str()) {
            fail("INVALID_NAME", &["input", "name"], "The quantity name is invalid.");
        }
        if !REASONS.contains(&self.reason.as_str()) {
            fail("INVALID_REASON", &["input", "reason"], "The reason is invalid.");
        }
        if self.reference.as_ref().is_some_and(|uri| !uri.contains("://")) {
            let field = ["input", "referenceDocumentUri"];
            fail("INVALID_REFERENCE_DOCUMENT", &field, "The reference document URI is invalid.");
        }
        let mut rows = Vec::with_capacity(self.rows.len());
        let mut seen = BTreeSet::new();
        for (at, row) in self.rows.iter().enumerate() {
            let at = at.to_string();
            let path = |leaf| ["input", "quantities", at.as_str(), leaf];
            let id = parse_gid("InventoryItem", &row.item);
            let location = parse_gid("Location", &row.location);
            let item = id.zip(location).and_then(|(id, at)| stock.locations.item_at(id, at));
            if id.and_then(|id| stock.locations.item_of(id)).is_none() {
                let message = "The specified inventory item could not be found.";
                fail("INVALID_INVENTORY_ITEM", &path("inventoryItemId"), message);
            }
            if item.is_none() && location != Some(stock.locations.own) {
                let message = "The specified location could not be found.";
                fail("INVALID_LOCATION", &path("locationId"), message);
            }
            if row.quantity < 0 {
                let message = "The quantity can't be negative.";
                fail("INVALID_QUANTITY_NEGATIVE", &path("quantity"), message);
            }
            if row.quantity > QUANTITY_MAX {
                let message = "The quantity can't be higher than 1,000,000,000.";
                fail("INVALID_QUANTITY_TOO_HIGH", &path("quantity"), message);
            }
            if !seen.insert((row.item.as_str(), row.location.as_str())) {
                let message = "The combination of inventoryItemId and locationId must be unique.";
                let code = "NO_DUPLICATE_INVENTORY_ITEM_ID_GROUP_ID_PAIR";
                fail(code, &path("locationId"), message);
            }
            rows.extend(item.map(|item| KnownRow { item, row }));
        }
        if errors.is_empty() { Ok(rows) } else { Err(errors) }
    }
}

impl InventoryRow {
    fn read(given: &Value, at: usize) -> Result<Self, Value> {
        let path = format!("input.quantities.{at}");
        let row = object(given, &path)?;
        only(row, &["inventoryItemId", "locationId", "quantity", "changeFromQuantity"], &path)?;
        let integer = |name: &str| {
            row.get(name).and_then(Value::as_i64).ok_or_else(|| {
                invalid(&format!("{path}.{name}"), "Expected value to be an integer")
            })
        };
        let change_from = match row.get("changeFromQuantity") {
            None => {
                let problem =
                    "changeFromQuantity must be provided; null opts out of the comparison";
                return Err(invalid(&format!("{path}.changeFromQuantity"), problem));
            }
            Some(Value::Null) => None,
            Some(_) => Some(integer("changeFromQuantity")?),
        };
        Ok(Self {
            item: string(row, "inventoryItemId", &path)?,
            location: string(row, "locationId", &path)?,
            quantity: integer("quantity")?,
            change_from,
        })
    }
}

fn object<'a>(given: &'a Value, path: &str) -> Result<&'a Map<String, Value>, Value> {
    given.as_object().ok_or_else(|| invalid(path, "Expected value to be an object"))
}

fn only(given: &Map<String, Value>, known: &[&str], path: &str) -> Result<(), Value> {
    match given.keys().find(|name| !known.contains(&name.as_str())) {
        None => Ok(()),
        Some(name) => Err(invalid(&format!("{path}.{name}"), "Field is not defined")),
    }
}

fn string(given: &Map<String, Value>, name: &str, path: &str) -> Result<String, Value> {
    let text = given.get(name).and_then(Value::as_str).map(str::to_owned);
    text.ok_or_else(|| invalid(&format!("{path}.{name}"), "Expected value to be a string"))
}

fn user_error(code: &str, field: Option<&[&str]>, message: &str) -> Value {
    json!({"code": code, "field": field, "message": message})
}

fn refused(errors: &[Value]) -> Value {
    json!({"inventoryAdjustmentGroup": null, "userErrors": errors})
}

fn shown(input: &Input, item: usize, stock: &StoreStock<'_>) -> i64 {
    stock.quantity(item, &input.name).unwrap_or(0)
}

fn stale(input: &Input, rows: &[KnownRow<'_>], stock: &StoreStock<'_>) -> Vec<Value> {
    let differs = |row: &KnownRow<'_>| {
        row.row.change_from.is_some_and(|from| from != shown(input, row.item, stock))
    };
    rows.iter()
        .enumerate()
        .filter(|(_, row)| differs(row))
        .map(|(at, _)| {
            let at = at.to_string();
            let field = ["input", "quantities", &at, "changeFromQuantity"];
            let message = "The changeFromQuantity value does not match the current quantity.";
            user_error("CHANGE_FROM_QUANTITY_STALE", Some(&field), message)
        })
        .collect()
}

fn apply(input: &Input, rows: &[KnownRow<'_>], stock: &mut StoreStock<'_>, now: Millis) -> Value {
    let mut done = Vec::with_capacity(rows.len());
    for KnownRow { item, row } in rows {
        let delta = row.quantity - shown(input, *item, stock);
        let available = stock.quantity(*item, "available").unwrap_or(0);
        stock.book.set(*item, available + delta, now);
        done.push(json!({
            "name": input.name,
            "delta": delta,
            "quantityAfterChange": row.quantity,
            "ledgerDocumentUri": null,
            "item": {"id": row.item},
            "location": {"id": row.location},
        }));
    }
    // A client that changes a quantity gets the webhook too.
    stock.book.happened.push(ShopChange::QuantitiesSet);
    let id = stock.book.next_id();
    json!({
        "inventoryAdjustmentGroup": {
            "id": gid("InventoryAdjustmentGroup", id),
            "createdAt": clock::utc_time(now),
            "reason": input.reason,
            "referenceDocumentUri": input.reference,
            "changes": done,
        },
        "userErrors": [],
    })
}
