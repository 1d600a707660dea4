//! Walmart: three tries, strings for numbers, and an API with another shape.

use std::{collections::BTreeMap, time::Duration};

use marketplace::{ShopKind, ShopOptions, SimulatedShop, history::WebhookProgress};
use serde_json::{Value, json};

use super::support::{add, busy, open, options, settle, subscribed, truth};
use crate::common::{Answered, Receiver, Seen, basic, call, distinct, soon, start};

fn walmart() -> ShopOptions {
    options(ShopKind::Walmart)
}

async fn token(sender: &SimulatedShop) -> String {
    let user = basic(sender);
    let url = format!("{}/v3/token", sender.url());
    let headers = [("Authorization", user.as_str())];
    let response = call("POST", &url, &headers, "grant_type=client_credentials").await.unwrap();
    assert_eq!((response.status, &response.body["expires_in"]), (200, &json!(900)), "{response:?}");
    response.body["access_token"].as_str().unwrap().to_owned()
}

async fn ask(
    sender: &SimulatedShop,
    token: &str,
    method: &str,
    path: &str,
    body: &str,
) -> Answered {
    let headers = [
        ("WM_SEC.ACCESS_TOKEN", token),
        ("WM_QOS.CORRELATION_ID", "1"),
        ("WM_SVC.NAME", "Walmart Marketplace"),
    ];
    call(method, &format!("{}{path}", sender.url()), &headers, body).await.unwrap()
}

async fn get(sender: &SimulatedShop, token: &str, path: &str) -> Answered {
    ask(sender, token, "GET", path, "").await
}

async fn put(sender: &SimulatedShop, token: &str, sku: &str, body: Value) -> Answered {
    ask(sender, token, "PUT", &format!("/v3/inventory?sku={sku}"), &body.to_string()).await
}

/// Credentials that only look right would let a receiver that never checks them pass.
#[tokio::test]
async fn every_event_shows_the_password() {
    let (sender, receiver) = subscribed(ShopOptions { secret: "p:w".into(), ..walmart() }).await;
    let order = sender.sell(&[("MUG", 2), ("TEE", 1)]).unwrap();
    sender.reduce(order, "TEE", 1, true).unwrap();
    sender.cancel(order).unwrap();
    soon(sender.drained()).await;
    let seen = receiver.seen();
    for seen in &seen {
        assert_eq!(seen.header("authorization"), "Basic d206cDp3");
    }
    let mut bodies: Vec<Value> = seen.iter().map(Seen::json).collect();
    bodies.sort_by_key(|body| body["source"]["eventTime"].to_string());
    let types: Vec<_> = bodies.iter().map(|b| b["source"]["eventType"].as_str()).collect();
    let cancelled = Some("PO_LINE_AUTOCANCELLED");
    assert_eq!(types, [Some("PO_CREATED"), cancelled, cancelled]);
    assert_eq!(distinct(bodies.iter().map(|body| body["source"]["eventId"].to_string())), 3);
    let created = &bodies[0]["payload"];
    assert_eq!(created["purchaseOrderId"], sender.order_name(order).unwrap());
    assert_eq!(created["orderLines"][0]["quantity"]["measurementValue"], "2");
    let one = bodies[1]["payload"]["orderLines"].as_array().unwrap();
    assert_eq!((one.len(), &one[0]["lineNumber"]), (1, &json!("2")));
    assert_eq!(one[0]["status"], "CANCELLED");
    let all = bodies[2]["payload"]["orderLines"].as_array().unwrap();
    assert!(all.len() == 2 && all.iter().all(|line| line["status"] == "CANCELLED"));
}

/// The newer event names its cause in one of two places; a reader must find both.
#[tokio::test]
async fn the_newer_event_names_its_cause_in_two_places() {
    let (sender, receiver) =
        subscribed(ShopOptions { walmart_order_updates: true, ..walmart() }).await;
    // Ids go up by two an order of one line: one more line makes the next one odd.
    sender.sell(&[("MUG", 1), ("TEE", 1)]).unwrap();
    sender.sell(&[("MUG", 1)]).unwrap();
    soon(sender.drained()).await;
    let bodies: Vec<Value> = receiver.seen().iter().map(Seen::json).collect();
    assert!(bodies.iter().all(|body| body["source"]["eventType"] == "ORDER_UPDATES"));
    let count = |path: &str| {
        bodies.iter().filter(|body| body.pointer(path) == Some(&json!("PO_CREATED"))).count()
    };
    assert_eq!((count("/payload/meta/subEventType"), count("/payload/subEventType")), (1, 1));
    assert!(bodies.iter().all(|body| body["payload"]["order"]["orderLines"].is_array()));
}

/// A fourth try would hide that the third was the last.
#[tokio::test]
async fn there_are_three_tries() {
    let receiver = Receiver::open(|_, _| 503).await;
    let sender = open(&receiver, walmart()).await;
    sender.sell(&[("MUG", 1)]).unwrap();
    soon(sender.drained()).await;
    let seen = receiver.seen();
    assert_eq!((seen.len(), distinct(seen.iter().map(|seen| seen.body.clone()))), (3, 1));
    assert_eq!(sender.webhooks()[0].progress, WebhookProgress::GivenUp);
}

/// Polling must find the changes whose webhook was dropped and those that have none, or stock is lost.
#[tokio::test]
async fn the_api_adds_up_to_what_is_expected() {
    let (sender, _receiver) = subscribed(busy(ShopKind::Walmart)).await;
    settle(&sender, true).await;
    let token = token(&sender).await;
    let first = "?createdStartDate=2020-01-01&lastModifiedStartDate=2020-01-01T00:00:00Z&limit=4";
    let mut next = Some(first.to_owned());
    let (mut sums, mut pages) = (BTreeMap::new(), 0);
    while let Some(query) = next {
        let page = get(&sender, &token, &format!("/v3/orders{query}")).await;
        assert_eq!(page.status, 200, "{page:?}");
        let list = &page.body["list"];
        for order in list["elements"]["order"].as_array().unwrap() {
            for line in order["orderLines"]["orderLine"].as_array().unwrap() {
                let amount =
                    |value: &Value| value["amount"].as_str().unwrap().parse::<i64>().unwrap();
                let statuses = line["orderLineStatuses"]["orderLineStatus"].as_array().unwrap();
                let units = |wanted: &str| {
                    let of = statuses.iter().filter(|status| status["status"] == wanted);
                    of.map(|status| amount(&status["statusQuantity"])).sum()
                };
                let sold = amount(&line["orderLineQuantity"]);
                let counts = [sold, units("Cancelled"), 0, units("Shipped")];
                add(&mut sums, line["item"]["sku"].as_str().unwrap(), counts);
            }
        }
        next = list["meta"]["nextCursor"].as_str().map(str::to_owned);
        pages += 1;
    }
    assert_eq!(sums, truth(&sender));
    assert_eq!(pages, sender.stats().orders.div_ceil(4));
}

/// An API without authentication would hide a client that sends no token.
#[tokio::test]
async fn the_api_wants_a_token_and_its_headers() {
    let sender = start(walmart()).await;
    let order = sender.sell(&[("MUG", 1)]).unwrap();
    assert_eq!(get(&sender, "x", "/v3/orders").await.status, 401);
    let token = token(&sender).await;
    let url = format!("{}/v3/orders", sender.url());
    let bare = call("GET", &url, &[("WM_SEC.ACCESS_TOKEN", &token)], "").await.unwrap();
    assert_eq!(bare.status, 400);
    let single = format!("/v3/orders/{}", sender.order_name(order).unwrap());
    let single = get(&sender, &token, &single).await.body;
    assert_eq!(single["order"]["purchaseOrderId"].as_str().unwrap().len(), 13);
    assert!(single["order"]["orderDate"].is_i64());
    for (path, status) in [
        ("/v3/orders/1", 404),
        ("/v3/orders?limit=201", 400),
        ("/v3/orders?createdStartDate=soon", 400),
        ("/v3/items/NONE", 404),
    ] {
        let refused = get(&sender, &token, path).await;
        assert_eq!((refused.status, refused.body["errors"][0]["code"].is_string()), (status, true));
    }
    let later = get(&sender, &token, "/v3/orders?lastModifiedStartDate=2999-01-01").await;
    assert_eq!(later.body["list"]["meta"]["totalCount"], 0);
    let url = format!("{}/v3/token", sender.url());
    assert_eq!(call("POST", &url, &[], "grant_type=client_credentials").await.unwrap().status, 401);
}

fn told(sku: &str, amount: i64) -> Value {
    json!({"sku": sku, "quantity": {"unit": "EACH", "amount": amount}})
}

/// Walmart shows the pushed quantity less the reserved units. Without that, a test would miss a client that deducts
/// open orders twice, or not at all.
#[tokio::test]
async fn what_is_reserved_is_taken_off() {
    let warehouse = marketplace::Warehouse::open([("MUG", 5)]);
    let options = ShopOptions { warehouse: Some(warehouse.clone()), ..walmart() };
    let sender = start(options).await;
    let token = token(&sender).await;
    let first = sender.sell(&[("MUG", 2)]).unwrap();
    let response = put(&sender, &token, "MUG", told("MUG", 6)).await;
    assert_eq!((response.status, response.body), (200, told("MUG", 6)));
    let node = |body: Value| {
        let of = |name: &str| body["nodes"][0][name]["amount"].as_i64().unwrap();
        (of("inputQty"), of("availToSellQty"), of("reservedQty"))
    };
    let single = get(&sender, &token, "/v3/inventories/MUG").await.body;
    assert_eq!((node(single), sender.available("MUG")), ((6, 4, 2), Some(4)));
    sender.ship(first).unwrap();
    let single = get(&sender, &token, "/v3/inventories/MUG").await.body;
    assert_eq!(node(single), (4, 4, 0));
    assert_eq!(put(&sender, &token, "MUG", told("MUG", 4)).await.status, 200);
    assert!(sender.sell(&[("MUG", 5)]).is_err());
    sender.sell(&[("MUG", 4)]).unwrap();
    assert_eq!(warehouse.oversold_units(), 1);
    let page = get(&sender, &token, "/v3/inventories?limit=1").await.body;
    assert_eq!(page["elements"]["inventories"][0]["sku"], "MUG");
    let cursor = page["meta"]["nextCursor"].as_str().unwrap();
    let next = format!("/v3/inventories?limit=1&nextCursor={cursor}");
    let page = get(&sender, &token, &next).await.body;
    assert_eq!(
        (&page["elements"]["inventories"][0]["sku"], &page["meta"]["nextCursor"]),
        (&json!("TEE"), &Value::Null)
    );
    let told_to = sender.pushes();
    assert_eq!((told_to.len(), told_to[0].to), (2, 4));
    for (sku, body, status) in
        [("NO", told("NO", 1), 404), ("MUG", told("TEE", 1), 400), ("MUG", told("MUG", -1), 400)]
    {
        let refused = put(&sender, &token, sku, body).await;
        assert_eq!((refused.status, refused.body["errors"][0]["code"].is_string()), (status, true));
    }
}

/// With one bucket for all endpoints, a client would be tested against limits that Walmart does not have.
#[tokio::test]
async fn each_endpoint_has_its_documented_quota() {
    let options = ShopOptions::documented("north", ShopKind::Walmart);
    let shop = start(ShopOptions { answer_after: Duration::ZERO, ..options }).await;
    let token = token(&shop).await;
    for left in (0..20).rev() {
        let response = get(&shop, &token, "/v3/reports/reportRequests/0").await;
        assert_eq!(response.headers["x-current-token-count"], left.to_string());
    }
    assert_eq!(get(&shop, &token, "/v3/reports/reportRequests/0").await.status, 429);
    assert_eq!(get(&shop, &token, "/v3/orders").await.headers["x-current-token-count"], "4999");
    let used: Vec<_> =
        shop.quota_use().into_iter().map(|(name, used)| (name, used.calls, used.refused)).collect();
    assert_eq!(used, [("all orders", 1, 0), ("report status", 21, 1), ("token", 1, 0)]);
}

/// An earlier order that reserved units would change what each later quantity puts on sale.
#[tokio::test]
async fn earlier_orders_are_listed_and_take_no_stock() {
    let shop = start(walmart()).await;
    for days in [20, 2] {
        shop.add_earlier_order("MUG", 30, Duration::from_secs(days * 86_400));
    }
    let token = token(&shop).await;
    let week = get(&shop, &token, "/v3/orders").await.body;
    assert_eq!(week["list"]["meta"]["totalCount"], 1);
    assert!(week.to_string().contains("Shipped"), "{week}");
    let stock = get(&shop, &token, "/v3/inventory?sku=MUG").await.body;
    assert_eq!(stock["quantity"]["amount"], 10);
    assert_eq!(shop.available("MUG"), Some(10));
    assert!(truth(&shop).is_empty());
}

/// A throttled call must get Walmart's rate limit headers, and an expired token must be rejected.
#[tokio::test]
async fn too_many_calls_and_old_tokens_are_refused() {
    let rate = Some(marketplace::AnswerRate { per_second: 0, burst: 2 });
    let sender = start(ShopOptions { rate, ..walmart() }).await;
    let token = token(&sender).await;
    sender.expire_tokens();
    assert_eq!(put(&sender, &token, "MUG", told("MUG", 1)).await.status, 401);
    let refused = put(&sender, &token, "MUG", told("MUG", 1)).await;
    assert_eq!(
        (refused.status, &refused.headers["x-current-token-count"]),
        (429, &"0".parse().unwrap())
    );
    let at: i64 = refused.headers["x-next-replenishment-time"].to_str().unwrap().parse().unwrap();
    assert!((0..=1_000_000).contains(&(at - marketplace::clock::now_ms())), "{at}");
    assert!(sender.pushes().is_empty());
}

/// A hub must not take an old reading for sales, nor a gap in the list for a deleted listing.
#[tokio::test]
async fn readings_lag_and_the_list_has_gaps() {
    let faults = marketplace::ShopFaults { omitted: 1.0, ..Default::default() };
    let reading_lag = std::time::Duration::from_secs(3_600);
    let sender = start(ShopOptions { faults, reading_lag, ..walmart() }).await;
    let token = token(&sender).await;
    assert_eq!(put(&sender, &token, "MUG", told("MUG", 99)).await.body, told("MUG", 99));
    assert_eq!(get(&sender, &token, "/v3/inventory?sku=MUG").await.body, told("MUG", 10));
    assert_eq!(sender.available("MUG"), Some(99));
    let list = get(&sender, &token, "/v3/inventories").await.body;
    assert_eq!(list["elements"]["inventories"], json!([]));
}

/// A client that is tested against one effect of a shipment may fail with the other.
#[tokio::test]
async fn shipped_units_are_resold_or_deducted() {
    use marketplace::walmart::ShippedUnits::{Deducted, Resold};
    for (walmart_shipped, input, before, after) in
        [(Resold, 6, 4, 6), (Resold, 1, 0, 1), (Deducted, 6, 4, 4), (Deducted, 1, 0, 0)]
    {
        let shop = start(ShopOptions { walmart_shipped, ..walmart() }).await;
        let token = token(&shop).await;
        let order = shop.sell(&[("MUG", 2)]).unwrap();
        assert_eq!(put(&shop, &token, "MUG", told("MUG", input)).await.status, 200);
        assert_eq!(shop.available("MUG"), Some(before));
        shop.ship(order).unwrap();
        assert_eq!(shop.available("MUG"), Some(after), "{walmart_shipped:?} {input}");
        assert_eq!(get(&shop, &token, "/v3/inventory?sku=MUG").await.body, told("MUG", after));
    }
}
