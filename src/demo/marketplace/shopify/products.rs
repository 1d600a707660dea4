//! The store's products, in the shapes of the Admin API and of webhooks.
//!
//! An item is a variant. Items with one parent are one product, and any other is a product of its own.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{
    UTC_OFFSET_MINUTES, VARIANT_OFFSET,
    graphql::Field,
    payload::{gid, level_gid, parse_gid},
    schema::refusal,
    search::{OrderSearch, updated},
    sign::WebhookTopic,
    stock::StoreStock,
    variant_id,
};
use crate::{
    ProductEvent,
    clock::{self, Millis},
    shop::book::OrderBook,
};

const NO_OPTIONS: &str = "Default Title";

/// The id of a listing's product.
pub(super) fn product_id(listing: u64, parent: Option<u64>) -> u64 {
    parent.unwrap_or(variant_id(variant_id(listing)))
}

fn product_of(book: &OrderBook, listing: u64) -> u64 {
    product_id(listing, book.catalogue.parents.get(&listing).copied())
}

/// The items at the first location whose listing passes a test.
pub(super) fn variants(book: &OrderBook, is_wanted: impl Fn(u64) -> bool) -> Vec<usize> {
    variants_among(book, 0..book.items.len(), is_wanted)
}

fn variants_among(
    book: &OrderBook,
    items: impl IntoIterator<Item = usize>,
    is_wanted: impl Fn(u64) -> bool,
) -> Vec<usize> {
    let listed = items.into_iter().filter_map(|item| book.listed_at(item));
    let first = listed.filter(|(_, item, _)| book.catalogue.place_of(item).is_none());
    first.filter(|(_, item, _)| is_wanted(item.listing)).map(|(index, ..)| index).collect()
}

/// Shopify has `null` for an empty text.
pub(super) fn some(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

/// The answer to `product`, `productVariant`, or `variants` of an inventory item.
pub(super) fn by_id(id: &str, stock: &StoreStock<'_>) -> Value {
    let is_named = |listing| {
        parse_gid("InventoryItem", id) == Some(listing)
            || parse_gid("ProductVariant", id) == Some(variant_id(listing))
            || parse_gid("Product", id) == Some(product_of(stock.book, listing))
    };
    let number: u64 = id.rsplit('/').next().and_then(|number| number.parse().ok()).unwrap_or(0);
    let mut items: BTreeSet<usize> = stock.book.variations_of(number).collect();
    for offset in [0, VARIANT_OFFSET, 2 * VARIANT_OFFSET] {
        items.extend(stock.book.items_by_listing(number.wrapping_sub(offset)));
    }
    let found = variants_among(stock.book, items, is_named).into_iter();
    found.filter_map(|item| variant_document(item, stock)).collect()
}

/// The answer to `productVariants` or `inventoryItems`, with a search.
pub(super) fn search(field: &Field, stock: &StoreStock<'_>) -> Result<Value, Value> {
    let query = field.arguments.get("query").and_then(Value::as_str).unwrap_or_default();
    let finds = updated(query).map_err(|reason| refusal("BAD_REQUEST", &reason, field))?;
    let is_found =
        |item: &usize| stock.book.product(*item).is_some_and(|product| finds(product.changed_ms));
    let since = OrderSearch::read(query).ok().and_then(|search| search.since());
    let edited = stock.book.edited_since(since.unwrap_or(Millis::MIN));
    let found = variants_among(stock.book, edited, |_| true).into_iter().filter(is_found);
    let found = found.filter_map(|item| variant_document(item, stock));
    let item =
        |value: Value| json!({"id": value.pointer("/inventoryItem/id"), "variants": [value]});
    Ok(if field.name == "inventoryItems" { found.map(item).collect() } else { found.collect() })
}

/// All fields of a variant.
pub(super) fn variant_document(index: usize, stock: &StoreStock<'_>) -> Option<Value> {
    let (listing, product) = (stock.book.items.get(index)?.listing, stock.book.product(index)?);
    let (label, at) = (&product.label, clock::utc_time(product.changed_ms));
    let places = stock.locations.places_of(listing);
    let levels = places.clone().map(|(location, item)| {
        json!({"id": level_gid(listing, location), "location": {"id": gid("Location", location)},
            "quantities": [{"name": "available", "quantity": stock.book.on_sale(item)}]})
    });
    let media = some(&label.picture)
        .map(|url| json!({"id": gid("MediaImage", listing), "preview": {"image": {"url": url}}}));
    Some(json!({
        "id": gid("ProductVariant", variant_id(listing)),
        "sku": some(&label.sku),
        "barcode": some(&label.barcode),
        "title": NO_OPTIONS,
        "updatedAt": at,
        "inventoryQuantity": places.map(|(_, item)| stock.book.on_sale(item)).sum::<i64>(),
        // Only the first location fulfils online orders.
        "sellableOnlineQuantity": if product.is_blocked { 0 } else { stock.book.on_sale(index) },
        "inventoryPolicy": if product.allows_backorders { "CONTINUE" } else { "DENY" },
        "requiresComponents": false,
        "media": media.as_slice(),
        "product": {
            "id": gid("Product", product_of(stock.book, listing)),
            "title": label.name,
            "status": "ACTIVE",
            "publishedAt": at,
            "updatedAt": at,
            "featuredMedia": null,
        },
        "inventoryItem": {
            "id": gid("InventoryItem", listing),
            "tracked": product.is_tracked,
            "updatedAt": at,
            "unitCost": some(&label.cost).map(|amount| json!({"amount": amount})),
            "inventoryLevels": levels.collect::<Vec<_>>(),
        },
    }))
}

/// The topics and bodies for a change of a product. Only the inventory item says whether it is tracked.
pub(super) fn bodies(
    book: &OrderBook,
    index: usize,
    event: ProductEvent,
) -> Vec<(WebhookTopic, u64, Value)> {
    let Some((item, product)) = book.items.get(index).zip(book.product(index)) else {
        return Vec::new();
    };
    let (listing, id) = (item.listing, product_of(book, item.listing));
    let variants = variants(book, |other| product_of(book, other) == id);
    let mut inventory = json!({
        "id": listing,
        "admin_graphql_api_id": gid("InventoryItem", listing),
        "sku": some(&product.label.sku),
        "tracked": product.is_tracked,
        "updated_at": time(product.changed_ms),
    });
    let topic = match event {
        ProductEvent::Created => WebhookTopic::InventoryItemsCreate,
        ProductEvent::Relabelled | ProductEvent::Tracking => WebhookTopic::InventoryItemsUpdate,
        ProductEvent::Deleted => {
            inventory = json!({"id": listing});
            WebhookTopic::InventoryItemsDelete
        }
    };
    let whole = || product_body(book, id, &variants, product.changed_ms);
    let (of_product, body) = match (event, variants.len()) {
        (_, 0) => (WebhookTopic::ProductsDelete, json!({"id": id})),
        (ProductEvent::Created, 1) => (WebhookTopic::ProductsCreate, whole()),
        _ => (WebhookTopic::ProductsUpdate, whole()),
    };
    vec![(of_product, id, body), (topic, listing, inventory)]
}

fn product_body(book: &OrderBook, id: u64, variants: &[usize], at: Millis) -> Value {
    let listed = variants.iter().filter_map(|at| Some((book.items.get(*at)?, book.product(*at)?)));
    let pictured = listed.clone().filter(|(_, product)| !product.label.picture.is_empty());
    let images =
        pictured.map(|(item, product)| json!({"id": item.listing, "src": product.label.picture}));
    let variants = listed.clone().map(|(item, product)| {
        json!({
            "id": variant_id(item.listing),
            "product_id": id,
            "inventory_item_id": item.listing,
            "title": NO_OPTIONS,
            "sku": some(&product.label.sku),
            "barcode": some(&product.label.barcode),
            "inventory_policy": if product.allows_backorders { "continue" } else { "deny" },
            "image_id": some(&product.label.picture).map(|_| item.listing),
            "updated_at": time(product.changed_ms),
        })
    });
    json!({
        "id": id,
        "admin_graphql_api_id": gid("Product", id),
        "title": listed.clone().next().map(|(_, of)| &of.label.name),
        "updated_at": time(at),
        "variants": variants.collect::<Vec<_>>(),
        "images": images.collect::<Vec<_>>(),
    })
}

fn time(at: Millis) -> String {
    clock::shop_time(at, UTC_OFFSET_MINUTES)
}
