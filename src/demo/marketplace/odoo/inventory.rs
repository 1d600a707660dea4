//! Inventory adjustments: a location is counted, and then the count is applied.

use serde_json::{Map, Value, json};

use super::{
    Counted, OdooWarehouse, USER,
    api::{Said, error, list},
    records::{OdooRecord, lies_at},
};
use crate::{
    clock::Millis,
    shop::{ShopItem, book::OrderBook},
};

/// The methods of `stock.quant` that change data.
pub(super) const WRITES: [&str; 4] = [
    "create",
    "action_apply_inventory",
    "action_clear_inventory_quantity",
    "action_view_inventory",
];
/// The fields that a new quant may have in inventory mode.
const FIELDS: [&str; 7] = [
    "product_id",
    "location_id",
    "inventory_quantity",
    "lot_id",
    "package_id",
    "owner_id",
    "user_id",
];
/// The name of an adjustment if the user gives none.
const UNNAMED: &str = "Product Quantity Updated";

pub(super) fn answer(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    (method, arguments): (&str, &Map<String, Value>),
    now: Millis,
) -> Said {
    if method == "action_view_inventory" {
        warehouse.doubles.merge();
        return (200, json!({"type": "ir.actions.act_window", "res_model": "stock.quant"}));
    }
    let context = arguments.get("context").and_then(Value::as_object).cloned().unwrap_or_default();
    let counts = context.get("inventory_mode") == Some(&json!(true));
    if !counts {
        let message = "Quant's creation is restricted, you can't do this operation.";
        return user_error(message);
    }
    let done = match method {
        "create" => {
            let rows = list(arguments, "vals_list");
            if let Some(product) = rows.as_ref().ok().and_then(|rows| missing(book, rows)) {
                return no_record(product);
            }
            rows.and_then(|rows| count(warehouse, book, rows))
        }
        "action_clear_inventory_quantity" => list(arguments, "ids").map(|ids| {
            warehouse
                .counted
                .retain(|item, _| !ids.contains(&json!(warehouse.doubles.counted_id(*item))));
            Value::Null
        }),
        _ => list(arguments, "ids").map(|ids| apply(warehouse, book, ids, (context, now))),
    };
    match done {
        Ok(value) => (200, value),
        Err(message) => user_error(&message),
    }
}

/// A quant with the count that a user entered and did not apply.
pub(super) fn typed(warehouse: &OdooWarehouse, quant: OdooRecord) -> OdooRecord {
    let counted =
        warehouse.counted.iter().find(|(item, _)| warehouse.doubles.counted_id(**item) == quant.id);
    match counted {
        Some((_, counted)) => quant.with_count(counted.units, counted.user),
        None => quant,
    }
}

pub(super) fn user_error(message: &str) -> Said {
    error(422, "odoo.exceptions.UserError", message)
}

/// The first product of these rows that is not there.
fn missing(book: &OrderBook, rows: &[Value]) -> Option<u64> {
    let mut named = rows.iter().filter_map(|row| row.get("product_id")?.as_u64());
    named.find(|product| !book.listed().any(|(_, item, _)| item.listing == *product))
}

fn no_record(product: u64) -> Said {
    let record = format!("(Record: product.product({product},), User: {USER})");
    let message = format!("Record does not exist or has been deleted.\n{record}");
    error(404, "odoo.exceptions.MissingError", &message)
}

/// Sets all rows or none, because a call is one transaction.
fn count(warehouse: &mut OdooWarehouse, book: &OrderBook, rows: &[Value]) -> Result<Value, String> {
    let mut counted = Vec::with_capacity(rows.len());
    for row in rows {
        let fields = row.as_object().ok_or("vals_list must hold objects")?;
        if let Some(other) = fields.keys().find(|name| !FIELDS.contains(&name.as_str())) {
            return Err(format!("Quant's editing is restricted: {other}"));
        }
        let number = |name: &str| row.get(name).and_then(Value::as_u64);
        let product = number("product_id").ok_or("Missing required value: product_id")?;
        let location = number("location_id");
        let is_there =
            |item: &ShopItem| item.listing == product && Some(lies_at(&item.sku)) == location;
        let item = book.items.iter().position(is_there);
        let item = item.ok_or("You can only adjust the stock of shelves that are sold from.")?;
        if book.product(item).is_some_and(|product| !product.is_tracked) {
            return Err("Quants cannot be created for consumables or services.".to_owned());
        }
        let units = row.get("inventory_quantity").and_then(whole);
        let units = units.ok_or("inventory_quantity must be a whole number here")?;
        counted.push((item, units, number("user_id").unwrap_or(USER)));
    }
    let ids = counted.into_iter().map(|(item, units, user)| {
        let before = book.shelf(item).map_or(0, |(on_hand, _)| on_hand);
        warehouse.counted.insert(item, Counted { units, before, user });
        json!(warehouse.doubles.counted_id(item))
    });
    Ok(ids.collect())
}

/// Quantities are floats in JSON.
pub(super) fn whole(value: &Value) -> Option<i64> {
    let text = format!("{:.0}", value.as_f64()?);
    text.parse().ok()
}

/// Applies counts, and returns null. If stock moved after one of the counts, it changes nothing and returns a form that
/// resolves the conflict.
fn apply(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    ids: &[Value],
    (mut context, now): (Map<String, Value>, Millis),
) -> Value {
    let items = (0..book.items.len())
        .filter(|item| ids.contains(&json!(warehouse.doubles.counted_id(*item))));
    let items: Vec<usize> = items.collect();
    let moved = book.push_log.moves_between();
    let outdated = items.iter().enumerate().filter(|(nth, item)| {
        let counted = warehouse.counted.get(item);
        let lies = book.shelf(**item).map(|(on_hand, _)| on_hand);
        counted.is_some_and(|counted| Some(counted.before) != lies) || (moved && *nth == 0)
    });
    let outdated: Vec<Value> =
        outdated.map(|(_, item)| json!(warehouse.doubles.counted_id(*item))).collect();
    if !outdated.is_empty() {
        for item in items {
            let Some(counted) = warehouse.counted.get(&item) else { continue };
            let promised = book.shelf(item).map_or(0, |(_, promised)| promised);
            book.refuse(item, counted.units - promised, now);
        }
        context.insert("default_quant_ids".to_owned(), json!(ids));
        context.insert("default_quant_to_fix_ids".to_owned(), json!(outdated));
        return json!({
            "name": "Conflict in Inventory Adjustment",
            "type": "ir.actions.act_window",
            "view_mode": "form",
            "views": [[false, "form"]],
            "res_model": "stock.inventory.conflict",
            "target": "new",
            "context": context,
        });
    }
    book.push_log.counts.pushes += 1;
    let name = context.get("inventory_name").and_then(Value::as_str).unwrap_or(UNNAMED);
    for item in items {
        if let Some(counted) = warehouse.counted.remove(&item) {
            let on_hand = warehouse.doubles.count(item, counted.before, counted.units);
            book.count(item, on_hand, name, now);
        }
    }
    Value::Null
}
