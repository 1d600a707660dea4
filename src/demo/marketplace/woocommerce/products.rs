//! The part of the REST API that reads and sets shown quantities: products, and their variations.

use std::{borrow::Cow, collections::BTreeSet};

use hyper::Method;
use serde_json::{Value, json};

use super::{
    api::{error, found_fields, seconds},
    catalogue::Posts,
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
const VARIATIONS: &str = "/wp-json/wc/v3/variations";
const PER_PAGE_MAX: usize = 100;
/// Most products that one call can create, update and delete together.
const BATCH_MAX: usize = 100;

/// Whether a call is about products.
pub(super) fn are_asked(call: &ShopCall) -> bool {
    let rest = call.path.strip_prefix(BASE);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')) || call.path == VARIATIONS
}

pub(super) fn answer(
    book: &mut OrderBook,
    call: &ShopCall,
    (known, now): (bool, Millis),
) -> Answer {
    let rest = call.path.strip_prefix(BASE).unwrap_or_default();
    let parts: Vec<&str> = rest.split('/').filter(|part| !part.is_empty()).collect();
    let (id, batch) = match parts.as_slice() {
        [] => (None, false),
        ["batch"] => (None, true),
        [id] | [id, "variations"] => (Some(id.parse().unwrap_or(0)), false),
        [id, "variations", "batch"] => (Some(id.parse().unwrap_or(0)), true),
        _ => return no_route(),
    };
    if !known {
        let code = if batch { "cannot_batch" } else { "cannot_view" };
        let message = "Sorry, you are not allowed to do that.";
        return error(401, &format!("woocommerce_rest_{code}"), message);
    }
    if parts.len() > 1 && id.is_none_or(|id| !Posts::of(book).is_variable(id)) {
        return error(404, "woocommerce_rest_product_invalid_id", "Invalid parent ID.");
    }
    match (&call.method, batch, id) {
        (&Method::GET, false, Some(id)) if parts.len() == 1 => match Posts::of(book).document(id) {
            Some(product) => found_fields(call, product),
            None => error(404, "woocommerce_rest_product_invalid_id", "Invalid ID."),
        },
        (&Method::GET, false, parent) => list(book, call, parent),
        (&Method::POST, true, parent) => set(book, call, (parent, now)),
        _ => no_route(),
    }
}

fn no_route() -> Answer {
    error(404, "rest_no_route", "No route was found matching the URL and request method.")
}

/// Products, the variations of one, or all variations, sorted by id.
fn list(book: &mut OrderBook, call: &ShopCall, parent: Option<u64>) -> Answer {
    let per_page = match call.count("per_page", 10, PER_PAGE_MAX) {
        Ok(count) => count,
        Err(message) => return error(400, "rest_invalid_param", &message),
    };
    let after = match seconds(call, "modified_after") {
        Ok(after) => after,
        Err(message) => return error(400, "rest_invalid_param", &message),
    };
    let offset = call.param("offset").and_then(|offset| offset.parse().ok()).unwrap_or(0);
    let wanted: BTreeSet<u64> =
        call.list("include").iter().filter_map(|id| id.parse().ok()).collect();
    book.push_log.counts.reads += 1;
    let posts = Posts::of(book);
    let (are_variations, are_variable) =
        (call.path == VARIATIONS, call.param("type") == Some("variable"));
    let listing = |item: usize| book.items.get(item).map(|item| item.listing);
    let candidates: Option<BTreeSet<u64>> = match (parent, after) {
        _ if !wanted.is_empty() => Some(wanted),
        (Some(parent), _) => Some(book.variations_of(parent).filter_map(listing).collect()),
        (None, Some(after @ 0..)) => {
            Some(book.modified_since(after * 1_000).into_iter().filter_map(listing).collect())
        }
        _ => are_variable.then(|| book.catalogue.parents.values().copied().collect()),
    };
    let is_found = |id: &u64| {
        let own = book.catalogue.parents.get(id).copied();
        (if are_variations { own.is_some() } else { own == parent })
            && posts.exists(*id)
            && after.is_none_or(|after| posts.modified_ms(*id) / 1_000 > after)
            && (!are_variable || posts.is_variable(*id))
    };
    let found: Cow<'_, [u64]> = match candidates {
        Some(ids) => ids.into_iter().filter(is_found).collect(),
        None => Cow::Borrowed(posts.ids(are_variations)),
    };
    let page = found.iter().skip(offset).take(per_page).filter_map(|id| posts.document(*id));
    let mut response = found_fields(call, page.collect());
    response.headers_mut().insert("x-wp-total", found.len().into());
    response
}

fn set(book: &mut OrderBook, call: &ShopCall, (parent, now): (Option<u64>, Millis)) -> Answer {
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
    if update.is_empty() {
        return call::json(200, &json!([]));
    }
    book.push_log.counts.pushes += 1;
    let rows: Vec<Value> = update.iter().map(|row| set_one(book, row, (parent, now))).collect();
    call::json(200, &json!({"update": rows}))
}

fn set_one(book: &mut OrderBook, row: &Value, (parent, now): (Option<u64>, Millis)) -> Value {
    let id = row.get("id").and_then(Value::as_u64).unwrap_or(0);
    let refused = |code: &str, message: &str, status: u16| {
        let error = json!({"code": code, "message": message, "data": {"status": status}});
        json!({"id": id, "error": error})
    };
    let of_parent =
        |listing: u64, book: &OrderBook| book.catalogue.parents.get(&listing).copied() == parent;
    let item = Posts::of(book).item(id).filter(|_| of_parent(id, book));
    let item = item.and_then(|item| book.listed_at(item));
    let Some((item, is_tracked)) = item.map(|(index, _, product)| (index, product.is_tracked))
    else {
        let kind = if parent.is_some() { "product_variation" } else { "product" };
        return refused(&format!("woocommerce_rest_{kind}_invalid_id"), "Invalid ID.", 400);
    };
    let quantity = row.get("stock_quantity").filter(|quantity| !quantity.is_null());
    // Source: `prepare_object_for_database` of the controllers of products and of variations.
    let delta = if quantity.is_none() { row.get("inventory_delta") } else { None };
    let units_of =
        |quantity: &Value| payload::units(quantity, book.catalogue.in_tenths.contains(&id));
    let base = delta.and_then(|_| units_of(Posts::of(book).document(id)?.get("stock_quantity")?));
    let units = quantity.or(delta).map(|quantity| {
        let whole = units_of(quantity).map(|units| units.saturating_add(base.unwrap_or(0)));
        whole.ok_or_else(|| {
            refused("rest_invalid_param", "stock_quantity is not of type integer.", 400)
        })
    });
    match units.transpose() {
        Err(rejection) => return rejection,
        Ok(Some(units)) if book.push_log.row_fails() => {
            book.refuse(item, units, now);
            return refused("internal_server_error", "The product could not be saved.", 500);
        }
        // A quantity for a product without stock management is ignored silently.
        Ok(Some(units)) if !is_tracked => book.refuse(item, units, now),
        Ok(Some(units)) => {
            book.set(item, units - book.unpaid(item), now);
            book.report_saved(item, now);
        }
        Ok(None) => {}
    }
    Posts::of(book).document(id).unwrap_or_default()
}
