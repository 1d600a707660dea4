//! Changes of an order, and the webhooks that report them.

use std::collections::BTreeSet;

use marketplace::{
    ShopError, ShopOptions, SimulatedShop, history::Expected, shopify::sign::WebhookTopic,
};
use serde_json::{Value, json};

use super::support::{books, options, push, row, subscribed};
use crate::common::{Receiver, Seen, distinct, soon};

/// A store with all topics subscribed, and the receiver of its webhooks.
async fn subscribed_to_all() -> (SimulatedShop, Receiver) {
    subscribed(ShopOptions { topics: WebhookTopic::ALL.into(), ..options() }).await
}

/// The webhooks that `action` causes, sorted by topic and then by item.
async fn told<T>(
    store: &SimulatedShop,
    receiver: &Receiver,
    action: impl FnOnce() -> T,
) -> Vec<Seen> {
    let before = receiver.seen().len();
    action();
    soon(store.drained()).await;
    let mut seen = receiver.seen().split_off(before);
    seen.sort_by_key(|s| {
        (s.header("x-shopify-topic").to_owned(), s.json()["inventory_item_id"].as_u64())
    });
    seen
}

fn topics(seen: &[Seen]) -> Vec<&str> {
    seen.iter().map(|seen| seen.header("x-shopify-topic")).collect()
}

/// The webhooks of one action need the same event id to be correlated, and different webhook ids to be told from
/// duplicates.
fn assert_one_event(seen: &[Seen]) {
    let distinct = |name: &str| distinct(seen.iter().map(|seen| seen.header(name)));
    assert_eq!((distinct("x-shopify-event-id"), distinct("x-shopify-webhook-id")), (1, seen.len()));
}

fn expected(committed: i64, returned: i64, fulfilled: i64) -> Expected {
    Expected { committed, returned, fulfilled }
}

/// A receiver must get only the topics that it subscribed to.
#[tokio::test]
async fn only_what_is_subscribed_is_told() {
    let (store, receiver) = subscribed(options()).await;
    let order = store.sell_one("MUG", 3).unwrap();
    store.ship_part(order, &[("MUG", 1)]).unwrap();
    store.take_out(order, "MUG", 1).unwrap();
    store.reduce(order, "MUG", 1, true).unwrap();
    push(&store, "k1", &[row(1, 3, None)]).await;
    soon(store.drained()).await;
    let mut seen = receiver.seen();
    seen.sort_by_key(|seen| seen.header("x-shopify-topic").to_owned());
    assert_eq!(topics(&seen), ["orders/create", "refunds/create"]);
}

/// Two versions of an order with the same `updated_at` cannot be ordered, so the older one may overwrite the newer.
#[tokio::test]
async fn updated_at_grows_with_every_change() {
    let (store, receiver) = subscribed_to_all().await;
    let order = store.sell(&[("MUG", 4), ("TEE", 2)]).unwrap();
    store.take_out(order, "MUG", 1).unwrap();
    store.add_line(order, "TEE", 1).unwrap();
    store.ship_part(order, &[("MUG", 2)]).unwrap();
    store.reduce(order, "MUG", 1, true).unwrap();
    let other = store.sell_one("MUG", 1).unwrap();
    store.cancel(other).unwrap();
    soon(store.drained()).await;
    let images: Vec<Value> = receiver.seen().iter().map(Seen::json).collect();
    let updates = |order: u64| {
        let of = images.iter().filter(|image| image["id"] == order);
        of.map(|image| image["updated_at"].as_str().unwrap()).collect::<BTreeSet<_>>()
    };
    assert_eq!((updates(order).len(), updates(other).len()), (5, 2));
    let created = images.iter().find(|image| image["id"] == order).unwrap();
    assert_eq!(updates(order).first(), created["created_at"].as_str().as_ref());
}

/// Only the refund of an edit says that its units were restocked.
#[tokio::test]
async fn an_edit_takes_units_out_by_a_refund() {
    let (store, receiver) = subscribed_to_all().await;
    let order = store.sell(&[("MUG", 5), ("TEE", 1)]).unwrap();
    store.reduce(order, "MUG", 1, true).unwrap();
    soon(store.drained()).await;
    let seen = told(&store, &receiver, || store.take_out(order, "MUG", 3).unwrap()).await;
    assert_eq!(topics(&seen), ["inventory_levels/update", "orders/edited", "orders/updated"]);
    assert_one_event(&seen);
    assert_eq!(seen[0].json()["available"], 9);
    let (edit, image) = (seen[1].json()["order_edit"].take(), seen[2].json());
    let line = &image["line_items"][0];
    let at = &image["updated_at"];
    assert_eq!((&edit["order_id"], &edit["committed_at"]), (&json!(order), at));
    assert_eq!(
        edit["line_items"],
        json!({"additions": [], "removals": [{"id": line["id"], "delta": 3}]})
    );
    assert!(edit["line_items"]["removals"][0].get("sku").is_none());
    assert_eq!(
        (&line["quantity"], &line["current_quantity"], &line["fulfillable_quantity"]),
        (&json!(5), &json!(1), &json!(1))
    );
    assert_eq!(image["refunds"][1]["refund_line_items"][0]["restock_type"], "cancel");
    assert_eq!(books(&store)["MUG"], expected(1, 0, 0));
    assert!(matches!(store.take_out(order, "MUG", 2), Err(ShopError::NothingLeft { .. })));
}

/// A line that an edit adds takes stock like any other, and creates no new order.
#[tokio::test]
async fn an_edit_adds_a_line() {
    let (store, receiver) = subscribed_to_all().await;
    let order = store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let seen = told(&store, &receiver, || store.add_line(order, "TEE", 2).unwrap()).await;
    assert_eq!(topics(&seen), ["inventory_levels/update", "orders/edited", "orders/updated"]);
    let (edit, image) = (seen[1].json()["order_edit"].take(), seen[2].json());
    let line = &image["line_items"][1];
    assert_eq!((&line["sku"], &line["quantity"]), (&json!("TEE"), &json!(2)));
    assert_eq!(
        edit["line_items"],
        json!({"additions": [{"id": line["id"], "delta": 2}], "removals": []})
    );
    assert_eq!((store.available("TEE"), books(&store)["TEE"].committed), (Some(3), 2));
    assert_eq!((store.stats().orders, store.stats().units_sold, store.stats().edits), (1, 3, 1));
    assert!(matches!(store.add_line(order, "TEE", 4), Err(ShopError::OutOfStock { .. })));
    store.cancel(order).unwrap();
    assert!(matches!(store.add_line(order, "TEE", 1), Err(ShopError::Cancelled(_))));
    soon(store.drained()).await;
    assert_eq!((store.available("TEE"), books(&store)["TEE"]), (Some(5), Expected::default()));
}

/// A shipment changes no level. Restocked units count as a return only if they were shipped.
#[tokio::test]
async fn an_order_ships_in_parts_and_comes_back() {
    let (store, receiver) = subscribed_to_all().await;
    let order = store.sell(&[("MUG", 3), ("TEE", 1)]).unwrap();
    soon(store.drained()).await;
    let part = told(&store, &receiver, || store.ship_part(order, &[("MUG", 2)]).unwrap()).await;
    assert_eq!(
        topics(&part),
        ["fulfillments/create", "orders/partially_fulfilled", "orders/updated"]
    );
    assert_one_event(&part);
    let (shipment, image) = (part[0].json(), part[2].json());
    assert_eq!((&shipment["order_id"], &shipment["status"]), (&json!(order), &json!("success")));
    assert_eq!(
        (&shipment["line_items"][0]["quantity"], &shipment["name"]),
        (&json!(2), &json!("#1001.1"))
    );
    assert_eq!(image["fulfillments"], json!([shipment]));
    let statuses = |image: &Value| {
        let of = |value: &Value| value["fulfillment_status"].clone();
        (of(image), of(&image["line_items"][0]), of(&image["line_items"][1]))
    };
    assert_eq!(statuses(&image), (json!("partial"), json!("partial"), Value::Null));
    assert_eq!(image["line_items"][0]["fulfillable_quantity"], 1);
    assert!(matches!(store.cancel(order), Err(ShopError::Shipped(_))));

    // Two are shipped, one is not.
    assert!(store.reduce(order, "MUG", 3, true).is_err());
    assert!(store.ship_part(order, &[("MUG", 1), ("MUG", 1)]).is_err());
    let back = told(&store, &receiver, || store.reduce(order, "MUG", 1, true)).await;
    assert_eq!(topics(&back), ["inventory_levels/update", "orders/updated", "refunds/create"]);
    assert_eq!(back[2].json()["refund_line_items"][0]["restock_type"], "return");
    assert_eq!(back[1].json()["line_items"][0]["fulfillable_quantity"], 1);
    told(&store, &receiver, || store.reduce(order, "MUG", 1, true).unwrap()).await;

    let rest = told(&store, &receiver, || store.ship(order).unwrap()).await;
    assert!(topics(&rest).contains(&"orders/fulfilled"));
    let image = rest.last().unwrap().json();
    assert_eq!(statuses(&image), (json!("fulfilled"), json!("fulfilled"), json!("fulfilled")));
    assert!(store.ship(order).is_err());
    soon(store.drained()).await;
    assert_eq!((store.available("MUG"), store.available("TEE")), (Some(9), Some(4)));
    assert_eq!(books(&store)["MUG"], expected(3, 2, 3));
    assert_eq!(books(&store)["TEE"], expected(1, 0, 1));
    assert_eq!(store.stats().shipments, 2);
}

/// A sale, a cancellation, a push and an edit in the store's admin each change the level and send a webhook. So a
/// client must recognise the echo of its own push.
#[tokio::test]
async fn every_change_of_a_level_is_told() {
    let (store, receiver) = subscribed_to_all().await;
    let mut order = 0;
    let sale =
        told(&store, &receiver, || order = store.sell(&[("MUG", 4), ("TEE", 1)]).unwrap()).await;
    assert_eq!(
        topics(&sale),
        ["inventory_levels/update", "inventory_levels/update", "orders/create"]
    );
    assert_one_event(&sale);
    let level = sale[0].json();
    assert!(level["updated_at"].as_str().unwrap().ends_with("-05:00"));
    let item = 9_207_199_254_740_001_u64;
    let name = format!("gid://shopify/InventoryLevel/24826418?inventory_item_id={item}");
    assert_eq!(
        level,
        json!({"inventory_item_id": item, "location_id": 24_826_418, "available": 6,
            "updated_at": level["updated_at"], "admin_graphql_api_id": name})
    );
    let shown = |seen: &[Seen]| {
        let levels =
            seen.iter().filter(|s| s.header("x-shopify-topic") == "inventory_levels/update");
        levels.map(|s| s.json()["available"].as_i64().unwrap()).collect::<Vec<_>>()
    };
    let gone = told(&store, &receiver, || store.reduce(order, "MUG", 1, false)).await;
    let cancelled = told(&store, &receiver, || store.cancel(order)).await;
    let by_hand = told(&store, &receiver, || store.set_available("MUG", 40)).await;
    assert_eq!((shown(&gone), shown(&cancelled), shown(&by_hand)), (vec![], vec![9, 5], vec![40]));
}

/// The webhook that echoes a push has the pushed quantity. A rejected or repeated push changes nothing, and a push of
/// the current quantity has no echo.
#[tokio::test]
async fn a_push_has_an_echo() {
    let (store, receiver) = subscribed_to_all().await;
    push(&store, "k1", &[row(1, 7, 10), row(2, 0, 5)]).await;
    soon(store.drained()).await;
    let mut echo = receiver.seen();
    echo.sort_by_key(|seen| seen.json()["inventory_item_id"].as_u64());
    assert_eq!(topics(&echo), ["inventory_levels/update"; 2]);
    assert_one_event(&echo);
    assert_eq!(
        (&echo[0].json()["available"], &echo[1].json()["available"]),
        (&json!(7), &json!(0))
    );
    push(&store, "k1", &[row(1, 7, 10), row(2, 0, 5)]).await;
    push(&store, "k2", &[row(1, 3, 9)]).await;
    push(&store, "k3", &[row(1, 7, 7)]).await;
    soon(store.drained()).await;
    assert_eq!(receiver.seen().len(), 2);
}

/// If a shipment had a line twice, a client would read two shipments, or only the last entry.
#[tokio::test]
async fn a_shipment_names_a_line_once() {
    let (store, receiver) = subscribed_to_all().await;
    let order = store.sell_one("MUG", 4).unwrap();
    store.ship_part(order, &[("MUG", 1), ("MUG", 2)]).unwrap();
    soon(store.drained()).await;
    let seen = receiver.seen();
    let shipped = seen.iter().find(|s| s.header("x-shopify-topic") == "fulfillments/create");
    let shipped = shipped.unwrap().json();
    let lines = shipped["line_items"].as_array().unwrap();
    assert_eq!((lines.len(), &lines[0]["quantity"]), (1, &json!(3)));
    assert_eq!(books(&store)["MUG"], expected(4, 0, 3));
}
