//! The part of the REST API that reads and sets shown quantities: products, and their variations.

use hyper::Method;
use serde_json::{Value, json};

use super::{
    WoocommerceShop,
    api::{error, found_fields},
    payload,
};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall},
    },
};

const BASE: &str = "/wp-json/wc/v3/products";
const PER_PAGE_MAX: usize = 100;
/// Most products that one call can create, update and delete together.
const BATCH_MAX: usize = 100;

/// Whether a call is about products.
pub(super) fn are_asked(call: &ShopCall) -> bool {
    let rest = call.path.strip_prefix(BASE);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(super) fn answer(
    shop: &WoocommerceShop,
    book: &mut OrderBook,
    call: &ShopCall,
    (known, now): (bool, Millis),
) -> Answer {
    let rest = call.path.strip_prefix(BASE).unwrap_or_default();
    let parts: Vec<&str> = rest.split('/').filter(|part| !part.is_empty()).collect();
    let (parent, batch) = match parts.as_slice() {
        [] => (None, false),
        ["batch"] => (None, true),
        [parent, "variations"] => (parent.parse().ok(), false),
        [parent, "variations", "batch"] => (parent.parse().ok(), true),
        _ => return no_route(),
    };
    let is_child = parts.len() > 1;
    if !known {
        let code = if batch { "cannot_batch" } else { "cannot_view" };
        let message = "Sorry, you are not allowed to do that.";
        return error(401, &format!("woocommerce_rest_{code}"), message);
    }
    if is_child
        && !parent.is_some_and(|id| book.catalogue.parents.values().any(|known| *known == id))
    {
        return error(404, "woocommerce_rest_product_invalid_id", "Invalid parent ID.");
    }
    match (&call.method, batch) {
        (&Method::GET, false) => list(shop, book, call, parent),
        (&Method::POST, true) => set(shop, book, call, (parent, now)),
        _ => no_route(),
    }
}

fn no_route() -> Answer {
    error(404, "rest_no_route", "No route was found matching the URL and request method.")
}

fn list(
    shop: &WoocommerceShop,
    book: &mut OrderBook,
    call: &ShopCall,
    parent: Option<u64>,
) -> Answer {
    let per_page = match call.count("per_page", 10, PER_PAGE_MAX) {
        Ok(count) => count,
        Err(message) => return error(400, "rest_invalid_param", &message),
    };
    let wanted: Vec<u64> = call.list("include").iter().filter_map(|id| id.parse().ok()).collect();
    book.push_log.counts.reads += 1;
    let found = (0..book.items.len()).filter(|item| {
        let item = book.items.get(*item);
        item.is_some_and(|item| {
            let named = wanted.is_empty() || wanted.contains(&item.listing);
            named && book.catalogue.parents.get(&item.listing).copied() == parent
        })
    });
    let page: Vec<Value> = found.take(per_page).map(|item| shown(shop, book, item)).collect();
    found_fields(call, Value::Array(page))
}

fn set(
    shop: &WoocommerceShop,
    book: &mut OrderBook,
    call: &ShopCall,
    (parent, now): (Option<u64>, Millis),
) -> Answer {
    let Ok(body) = serde_json::from_slice::<Value>(&call.body) else {
        return error(400, "rest_invalid_json", "Invalid JSON body passed.");
    };
    let list = |name: &str| body.get(name).and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    let [create, update, delete] = ["create", "update", "delete"].map(list);
    if create.len() + update.len() + delete.len() > BATCH_MAX {
        let message = "Unable to accept more than 100 items for this request.";
        return error(413, "woocommerce_rest_request_entity_too_large", message);
    }
    if !create.is_empty() || !delete.is_empty() {
        return error(501, "not_simulated", "Products are neither made nor deleted here.");
    }
    book.push_log.counts.pushes += 1;
    let rows: Vec<Value> =
        update.iter().map(|row| set_one(shop, book, row, (parent, now))).collect();
    call::json(200, &json!({"update": rows}))
}

fn set_one(
    shop: &WoocommerceShop,
    book: &mut OrderBook,
    row: &Value,
    (parent, now): (Option<u64>, Millis),
) -> Value {
    let id = row.get("id").and_then(Value::as_u64).unwrap_or(0);
    let refused = |code: &str, message: &str, status: u16| {
        let error = json!({"code": code, "message": message, "data": {"status": status}});
        json!({"id": id, "error": error})
    };
    let of_parent =
        |listing: u64, book: &OrderBook| book.catalogue.parents.get(&listing).copied() == parent;
    let item = book.items.iter().position(|item| item.listing == id && of_parent(id, book));
    let Some(item) = item else {
        let kind = if parent.is_some() { "product_variation" } else { "product" };
        return refused(&format!("woocommerce_rest_{kind}_invalid_id"), "Invalid ID.", 400);
    };
    let quantity = row.get("stock_quantity").filter(|quantity| !quantity.is_null());
    let units = quantity.map(|quantity| {
        let whole = payload::units(quantity, book.catalogue.in_tenths.contains(&id));
        whole.ok_or_else(|| {
            refused("rest_invalid_param", "stock_quantity is not of type integer.", 400)
        })
    });
    match units.transpose() {
        Err(refusal) => return refusal,
        Ok(Some(units)) if book.push_log.row_fails() => {
            book.refuse(item, units, now);
            return refused("internal_server_error", "The product could not be saved.", 500);
        }
        // A quantity for a product without stock management is ignored silently.
        Ok(Some(units)) if shop.unmanaged.contains(&id) => book.refuse(item, units, now),
        Ok(Some(units)) => book.set(item, units - book.unpaid(item), now),
        Ok(None) => {}
    }
    shown(shop, book, item)
}

/// The fields of a product that concern its stock.
fn shown(shop: &WoocommerceShop, book: &OrderBook, index: usize) -> Value {
    let Some(item) = book.items.get(index) else { return Value::Null };
    let parent = book.catalogue.parents.get(&item.listing).copied();
    let managed = !shop.unmanaged.contains(&item.listing);
    // Source: `WC_Product_Variation::get_manage_stock` and `get_stock_quantity`, which fall back on the parent.
    let by_parent = book.catalogue.stock_of(index) != index;
    let units = book.on_sale(index) + book.unpaid(index);
    let quantity = payload::quantity(units, book.catalogue.in_tenths.contains(&item.listing));
    let kind = match parent {
        Some(_) => "variation",
        None if book.catalogue.is_bundle(index) => "bundle",
        None if book.catalogue.parents.values().any(|parent| *parent == item.listing) => "variable",
        None => "simple",
    };
    json!({
        "id": item.listing,
        "name": item.sku,
        "slug": item.sku.to_lowercase(),
        "type": kind,
        "status": "publish",
        "sku": item.sku,
        "manage_stock": if by_parent { json!("parent") } else { json!(managed) },
        "stock_quantity": (managed || by_parent).then_some(quantity),
        "backorders": "no",
        "stock_status": if units > 0 { "instock" } else { "outofstock" },
        "parent_id": parent.unwrap_or(0),
        "meta_data": [],
    })
}
