//! A store to test, and a caller of its Admin API.

use std::collections::BTreeMap;

use marketplace::{
    ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse, history::Expected,
    shopify::API_VERSION,
};
use serde_json::{Value, json};

use crate::common::{self, Answered, Receiver, start};

pub(crate) const LOCATION: &str = "gid://shopify/Location/24826418";

pub(crate) fn item(sku: &str, number: u64, available: i64) -> ShopItem {
    ShopItem { sku: sku.to_owned(), listing: 9_207_199_254_740_000 + number, units: available }
}

/// Twenty items with these units each.
pub(crate) fn many_items(units: i64) -> Vec<ShopItem> {
    (1..=20).map(|n| item(&format!("SKU-{n}"), n, units)).collect()
}

pub(crate) fn item_gid(number: u64) -> String {
    format!("gid://shopify/InventoryItem/{}", 9_207_199_254_740_000 + number)
}

/// A quiet store with ten mugs (item 1) and five tees (item 2), whose retries come at once.
pub(crate) fn options() -> ShopOptions {
    ShopOptions {
        items: vec![item("MUG", 1, 10), item("TEE", 2, 5)],
        time_scale: 1_000_000.0,
        ..ShopOptions::new("north", ShopKind::Shopify)
    }
}

pub(crate) async fn open(options: ShopOptions) -> SimulatedShop {
    let warehouse = Warehouse::open(options.items.iter().map(|i| (i.sku.clone(), i.units)));
    let warehouse = options.warehouse.clone().or(Some(warehouse));
    start(ShopOptions { warehouse, ..options }).await
}

/// The expected ledger totals of each SKU after all events. The ledger of these tests writes nothing off.
pub(crate) fn books(store: &SimulatedShop) -> BTreeMap<String, Expected> {
    let books = |totals| marketplace::Totals { written_off: 0, ..totals }.expected();
    store.expected().into_iter().map(|(sku, totals)| (sku, books(totals))).collect()
}

/// The URL of the Admin API.
pub(crate) fn admin_url(store: &SimulatedShop) -> String {
    format!("{}/admin/api/{API_VERSION}/graphql.json", store.url())
}

pub(crate) fn row(number: u64, quantity: i64, from: impl Into<Option<i64>>) -> Value {
    let from = from.into();
    json!({
        "inventoryItemId": item_gid(number), "locationId": LOCATION,
        "quantity": quantity, "changeFromQuantity": from,
    })
}

pub(crate) fn input(rows: &[Value]) -> Value {
    json!({"name": "available", "reason": "correction", "quantities": rows})
}

/// The body of a valid mutation.
pub(crate) fn mutation(key: &str, input: &Value) -> Value {
    json!({
        "query": "mutation Set($input: InventorySetQuantitiesInput!, $key: String!) { \
            inventorySetQuantities(input: $input) @idempotent(key: $key) { \
            inventoryAdjustmentGroup { id changes { name delta quantityAfterChange } } \
            userErrors { code field message } } }",
        "variables": {"key": key, "input": input},
    })
}

impl Answered {
    pub(crate) fn payload(&self) -> &Value {
        &self.body["data"]["inventorySetQuantities"]
    }

    /// Codes and fields of the user errors.
    pub(crate) fn user_errors(&self) -> Vec<(String, Value)> {
        let errors = self.payload()["userErrors"].as_array().expect("a payload").iter();
        errors.map(|e| (e["code"].as_str().unwrap().to_owned(), e["field"].clone())).collect()
    }
}

pub(crate) async fn push(store: &SimulatedShop, key: &str, rows: &[Value]) -> Answered {
    call(store, &mutation(key, &input(rows))).await.expect("an answer")
}

/// Sends a call with the right token; an error is a broken or refused connection.
pub(crate) async fn call(store: &SimulatedShop, body: &Value) -> Result<Answered, String> {
    send(&admin_url(store), &store.options().api_secret, &body.to_string()).await
}

pub(crate) async fn send(url: &str, token: &str, body: &str) -> Result<Answered, String> {
    common::call("POST", url, &[("X-Shopify-Access-Token", token)], body).await
}

/// A receiver that answers the n-th webhook with this status. Its URL has a query, which each request must keep.
pub(crate) async fn receiver(status: impl Fn(usize) -> u16 + Send + Sync + 'static) -> Receiver {
    let mut receiver = Receiver::open(move |nth, seen| {
        assert_eq!(seen.path, "/hooks/north?x=1");
        status(nth)
    })
    .await;
    receiver.url += "?x=1";
    receiver
}

/// A store, and a receiver that accepts all its webhooks.
pub(crate) async fn subscribed(options: ShopOptions) -> (SimulatedShop, Receiver) {
    let receiver = receiver(|_| 200).await;
    (open(ShopOptions { targets: vec![receiver.url.clone()], ..options }).await, receiver)
}
