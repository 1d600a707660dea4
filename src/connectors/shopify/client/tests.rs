use std::sync::Arc;

use super::*;
use crate::shopify::Access;
use marketplace::fake::{Fake, FakeRequest, reply_with};

/// A store's quantities of one item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Counts {
    available: i64,
    committed: i64,
    reserved: i64,
}

const ITEM: &str = "gid://shopify/InventoryItem/7";

/// A store that compares before it sets, like API version 2026-04, and refuses queries for more than `most` items.
async fn store(counts: Counts, most: usize) -> (ShopifyClient, Fake, Arc<Mutex<Counts>>) {
    let counts = Arc::new(Mutex::new(counts));
    let kept = Arc::clone(&counts);
    let fake = Fake::start(move |asked: FakeRequest| {
        let (body, mut counts) = (asked.json(), kept.lock());
        let response = if let Some(ids) = body["variables"]["ids"].as_array() {
            read(ids, *counts, most)
        } else {
            let row = &body["variables"]["input"]["quantities"][0];
            let is_stale = row["changeFromQuantity"] != counts.available;
            let error =
                json!({ "code": "CHANGE_FROM_QUANTITY_STALE", "field": null, "message": "no" });
            if !is_stale {
                counts.available = row["quantity"].as_i64().unwrap();
            }
            let errors = if is_stale { json!([error]) } else { json!([]) };
            json!({ "data": { "inventorySetQuantities": { "userErrors": errors } } })
        };
        std::future::ready(reply_with(200, response.to_string()))
    })
    .await;
    let access = Access::Token("shpat_1".into());
    let settings =
        ShopifySettings { base_url: fake.url.clone(), version: "2026-04".into(), access };
    let store = ShopifyStore::new(settings).unwrap();
    let client =
        ShopifyClient { store, reads_max: AtomicUsize::new(ARRAY_MAX), aside: Mutex::default() };
    (client, fake, counts)
}

fn read(ids: &[Value], counts: Counts, most: usize) -> Value {
    if ids.len() > most {
        let extensions = json!({ "code": "MAX_COST_EXCEEDED", "cost": 1_752, "maxCost": 1_000 });
        return json!({ "errors": [{ "message": "Query cost is 1752", "extensions": extensions }] });
    }
    let Counts { available, committed, reserved } = counts;
    let of = |name: &str, quantity: i64| json!({ "name": name, "quantity": quantity });
    let quantities = [
        of("available", available),
        of("committed", committed),
        of("on_hand", available + committed + reserved),
    ];
    let node = |id: &Value| json!({ "id": id, "inventoryLevel": { "quantities": quantities } });
    json!({ "data": { "nodes": ids.iter().map(node).collect::<Vec<_>>() } })
}

fn row(from: i64, quantity: i64) -> QuantityRow {
    let place = OfferAddress { sku: "TEE".into(), listing: ITEM.into(), ..OfferAddress::default() };
    QuantityRow { place, quantity, from, is_relative: false }
}

async fn shown(client: &ShopifyClient) -> Option<i64> {
    client.read(&[row(0, 0).place]).await.unwrap().value[0]
}

async fn set(client: &ShopifyClient, from: i64, quantity: i64) -> RowOutcome {
    client.set(&[row(from, quantity)], "key").await.unwrap().value.remove(0)
}

/// The node sees no order for units that are reserved for a draft order, damaged or in quality control. If they counted
/// as missing, they would be put back on sale after a while, and be sold twice.
#[tokio::test]
async fn what_a_merchant_sets_aside_stays_aside() {
    let (client, _fake, counts) =
        store(Counts { available: 10, committed: 2, reserved: 0 }, 250).await;
    assert_eq!(shown(&client).await, Some(10));
    // Five units are reserved for a customer until Friday. The node does not know that, and books a receipt.
    *counts.lock() = Counts { available: 5, committed: 2, reserved: 5 };
    assert_eq!(set(&client, 10, 13).await, RowOutcome::Stale);
    assert_eq!(shown(&client).await, Some(10), "none is missing");
    assert_eq!(set(&client, 10, 13).await, RowOutcome::Confirmed);
    assert_eq!(counts.lock().available, 8);
    assert_eq!(shown(&client).await, Some(13));
    // Other channels sold more units than are available here.
    assert_eq!(set(&client, 13, 3).await, RowOutcome::Confirmed);
    assert_eq!(counts.lock().available, 0);
    assert_eq!(shown(&client).await, Some(3), "not too many: nothing is on sale");
    assert_eq!(set(&client, 3, 9).await, RowOutcome::Confirmed);
    assert_eq!(counts.lock().available, 4);
    // The customer does not want the units.
    *counts.lock() = Counts { available: 9, committed: 2, reserved: 0 };
    assert_eq!(shown(&client).await, Some(9));
    assert_eq!(set(&client, 9, 8).await, RowOutcome::Confirmed);
    assert_eq!(counts.lock().available, 8);
}

/// The cost of a query depends on the store's plan. If a query that is too expensive were repeated unchanged, no
/// listing of the store would ever be read.
#[tokio::test]
async fn a_reading_that_costs_too_much_is_made_smaller() {
    let (client, _fake, _) = store(Counts { available: 5, committed: 0, reserved: 0 }, 100).await;
    let mut tries = 0;
    loop {
        let places = vec![row(0, 0).place; client.calls().reads_max];
        match client.read(&places).await {
            Ok(read) => break assert_eq!(read.value, vec![Some(5); 62]),
            Err(PushError::Suspect(_)) => tries += 1,
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(tries, 2);
    // No listing is at fault for it.
    let (client, _fake, _) = store(Counts { available: 5, committed: 0, reserved: 0 }, 0).await;
    let alone = client.read(&[row(0, 0).place]).await;
    assert!(matches!(alone, Err(PushError::Refused(_))), "{alone:?}");
}

/// Without the right `read_products`, pushes work, but each poll is refused. The operator must learn which right is
/// missing.
#[tokio::test]
async fn a_missing_right_is_named() {
    let denied = r#"{"data":null,"errors":[{"message":"Access denied for variant field. Required access: `read_products` access scope.","extensions":{"code":"ACCESS_DENIED"}}]}"#;
    let response: GraphQl = serde_json::from_str(denied).unwrap();
    let Some(PushError::Unauthorised(reason)) = response.error() else {
        panic!("{:?}", response.error())
    };
    assert!(reason.contains("`read_products`") && reason.contains("install it again"), "{reason}");
}

/// Polls and lookups of orders meet this denial. It has the code of a missing scope, but no scope fixes it.
#[test]
fn denied_customer_data_names_its_setting() {
    for object in ["Order", "FulfillmentOrder"] {
        let message = format!("This app is not approved to access the {object} object.");
        let error = json!({ "message": message, "extensions": { "code": "ACCESS_DENIED" } });
        let response: GraphQl = serde_json::from_value(json!({ "errors": [error] })).unwrap();
        let Some(PushError::Unauthorised(reason)) = response.error() else {
            panic!("{:?}", response.error())
        };
        assert_eq!(reason, format!("{message} {CUSTOMER_DATA}"));
    }
}

#[test]
fn the_steps_for_a_new_app_enable_customer_data() {
    let steps = crate::shopify::connect::GUIDE.steps.join(" ");
    assert!(steps.contains("Access requests, enable protected customer data"), "{steps}");
}
