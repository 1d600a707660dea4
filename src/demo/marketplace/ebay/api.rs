//! Public keys, tokens, and the part of the Fulfillment API that reads orders.

use hyper::Method;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    EbaySeller, consent, inventory, subscriptions,
    token::{self, SellerGrant, error},
    trading,
};
use crate::{
    clock::{Millis, utc_time},
    shop::{
        book::{OrderBook, ShopOrder, ShopOrderLine, ShopOrderStatus},
        call::{self, Answer, ShopCall},
        dialect::Dialect,
    },
};

const TOKEN: &str = "/identity/v1/oauth2/token";
const PUBLIC_KEY: &str = "/commerce/notification/v1/public_key/";
const ORDERS: &str = "/sell/fulfillment/v1/order";
const LIMIT_MAX: usize = 200;
const LIMIT: usize = 50;

pub(super) fn answer(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    let path = call.path.as_str();
    if call.method == Method::POST && path == TOKEN {
        return token::issue(seller, call, now);
    }
    let has_calls = seller.quotas.take(&seller.options.ebay, path, now);
    book.push_log.counts.throttled += u64::from(!has_calls);
    if call.method == Method::POST && path == trading::PATH {
        return trading::answer(seller, book, call, has_calls, now);
    }
    if !has_calls {
        return error(429, 2001, "ACCESS", "The request limit has been reached for the resource.");
    }
    let is_asked_for =
        |label: &String| String::from_utf8_lossy(&call.body).contains(&json!(label).to_string());
    if path.ends_with("/bulk_get_inventory_item")
        && seller.options.ebay.invalid_labels.iter().any(is_asked_for)
    {
        return error(400, 25_708, "API_INVENTORY", "Invalid sku.");
    }
    if path == consent::PATH {
        return consent::page(seller, call, now);
    }
    if path == consent::ACCEPTED {
        return call::json(200, &json!({"message": "Paste the address of this page."}));
    }
    if path.starts_with(subscriptions::BASE) && !path.starts_with(PUBLIC_KEY) {
        return subscriptions::answer(seller, book, call, now);
    }
    if path.starts_with(inventory::BASE) {
        let refused = token::refused(seller, SellerGrant::Seller, call, now);
        return refused.unwrap_or_else(|| inventory::answer(seller, book, call, now));
    }
    let wanted = match path {
        _ if call.method != Method::GET => return nothing(),
        path if path.starts_with(PUBLIC_KEY) => SellerGrant::Application,
        path if path.starts_with(ORDERS) => SellerGrant::Seller,
        _ => return nothing(),
    };
    if let Some(refused) = token::refused(seller, wanted, call, now) {
        return refused;
    }
    match wanted {
        SellerGrant::Application => public_key(seller, path),
        SellerGrant::Seller => orders(seller, book, call, path),
    }
}

pub(super) fn nothing() -> Answer {
    error(404, 2002, "ACCESS", "Resource not found")
}

fn public_key(seller: &EbaySeller, path: &str) -> Answer {
    let key = path.strip_prefix(PUBLIC_KEY).and_then(|id| seller.public_key(id));
    key.map_or_else(
        || error(404, 195_003, "API_NOTIFICATION", "The specified key could not be found."),
        |key| call::json(200, &key),
    )
}

fn orders(seller: &EbaySeller, book: &OrderBook, call: &ShopCall, path: &str) -> Answer {
    let rest = path.strip_prefix(ORDERS).unwrap_or_default();
    let Some(id) = rest.strip_prefix('/').filter(|id| !id.is_empty()) else {
        return if rest.is_empty() { list(seller, book, call) } else { nothing() };
    };
    // The dashes have fixed positions, so a number without them can be parsed.
    let number = id.replace('-', "").parse().ok().and_then(|id: u64| book.orders.get(&id));
    match number.filter(|order| order.paid && seller.order_name(order) == id) {
        Some(order) => call::json(200, &image(seller, order, true)),
        None => error(404, 32100, "API_FULFILLMENT", "Invalid order ID."),
    }
}

fn list(seller: &EbaySeller, book: &OrderBook, call: &ShopCall) -> Answer {
    match select(seller, book, call) {
        Ok(page) => call::json(200, &page),
        Err(message) => error(400, 30700, "API_FULFILLMENT", &message),
    }
}

fn select(seller: &EbaySeller, book: &OrderBook, call: &ShopCall) -> Result<Value, String> {
    let limit = call.count("limit", LIMIT, LIMIT_MAX)?;
    let offset = match call.param("offset") {
        Some(text) => text.parse().map_err(|_| "Invalid offset.".to_owned())?,
        None => 0,
    };
    let filter = call.param("filter").unwrap_or_default();
    let created = span(filter, "creationdate")?;
    let modified = span(filter, "lastmodifieddate")?;
    let wanted = |order: &&ShopOrder| match (created, modified) {
        // If a call has both filters, only the time of creation counts.
        (Some(span), _) => within(span, order.created_ms),
        (None, Some(span)) => within(span, order.modified_ms),
        (None, None) => true,
    };
    let since = created.or(modified).map(|(from, _)| from);
    let found: Vec<&ShopOrder> =
        book.orders_since(since).filter(|order| order.paid).filter(wanted).collect();
    let total = found.len();
    let page: Vec<Value> = found
        .into_iter()
        .skip(offset)
        .take(limit)
        .map(|order| image(seller, order, false))
        .collect();
    let after = offset.saturating_add(page.len());
    let link = |offset: usize| {
        let filter = filter.replace('[', "%5B").replace(']', "%5D").replace(',', "%2C");
        let filter = if filter.is_empty() { filter } else { format!("filter={filter}&") };
        format!("{}{ORDERS}?{filter}limit={limit}&offset={offset}", call.origin)
    };
    let mut response = json!({
        "href": link(offset), "total": total, "limit": limit, "offset": offset, "orders": page,
    });
    if after < total
        && let Some(fields) = response.as_object_mut()
    {
        fields.insert("next".to_owned(), Value::from(link(after)));
    }
    Ok(response)
}

type Span = (Millis, Option<Millis>);

fn within((from, to): Span, at: Millis) -> bool {
    at >= from && to.is_none_or(|to| at <= to)
}

/// Parses `name:[from..to]`. `to` is optional.
fn span(filter: &str, name: &str) -> Result<Option<Span>, String> {
    let wrong = || format!("Invalid filter {filter}");
    let Some((_, rest)) = filter.split_once(&format!("{name}:[")) else { return Ok(None) };
    let (inside, _) = rest.split_once(']').ok_or_else(wrong)?;
    let (from, to) = inside.split_once("..").ok_or_else(wrong)?;
    let time = |text: &str| {
        let at: Timestamp = text.parse().map_err(|_| wrong())?;
        Ok::<_, String>(at.as_millisecond())
    };
    let to = if to.is_empty() { None } else { Some(time(to)?) };
    Ok(Some((time(from)?, to)))
}

/// An order in the shape of the API. `getOrders` leaves out requests for a cancellation.
fn image(seller: &EbaySeller, order: &ShopOrder, alone: bool) -> Value {
    let shipped = match order.status {
        ShopOrderStatus::Shipped => "FULFILLED",
        _ => "NOT_STARTED",
    };
    let cancelled = order.status == ShopOrderStatus::Cancelled;
    let reason =
        if order.out_of_stock { "OUT_OF_STOCK_OR_CANNOT_FULFILL" } else { "BUYER_ASKED_CANCEL" };
    let request = || json!({"cancelReason": reason, "cancelRequestState": "COMPLETED"});
    let requests: Vec<Value> = (cancelled && alone).then(request).into_iter().collect();
    let line = |line: &ShopOrderLine| {
        let variation = line.parent.map(|_| line.listing.to_string());
        let aspects = variation.iter().map(|id| json!({"name": trading::SPECIFIC, "value": id}));
        json!({
            "lineItemId": line.id.to_string(),
            "legacyItemId": line.parent.unwrap_or(line.listing).to_string(),
            "legacyVariationId": variation,
            "variationAspects": aspects.collect::<Vec<_>>(),
            "sku": Some(&line.sku_text).filter(|sku| !sku.is_empty()),
            "title": format!("{} of a seller", line.sku_text),
            "quantity": line.ordered,
            "lineItemFulfillmentStatus": shipped,
        })
    };
    json!({
        "orderId": seller.order_name(order),
        "creationDate": utc_time(order.created_ms),
        "lastModifiedDate": utc_time(order.modified_ms),
        "orderFulfillmentStatus": shipped,
        "orderPaymentStatus": if cancelled { "FULLY_REFUNDED" } else { "PAID" },
        "cancelStatus": {
            "cancelState": if cancelled { "CANCELED" } else { "NONE_REQUESTED" },
            "cancelRequests": requests,
        },
        "lineItems": order.lines.iter().map(line).collect::<Vec<_>>(),
    })
}
