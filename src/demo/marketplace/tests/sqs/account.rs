//! The seller account's notifications, and whether they add up to the totals that it expects.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use marketplace::{
    ShopFaults, ShopItem, ShopKind, ShopOptions, SimulatedShop, Totals,
    amazon::{AmazonFaults, AmazonOptions, NotificationKind, order_id},
    sqs::{self, MessageEventKind},
};
use serde_json::{Value, json};

use super::support::{call, open, receive};
use crate::common::soon;

pub(crate) fn items(count: u32, units: i64) -> Vec<ShopItem> {
    (1..=count).map(|n| ShopItem { sku: format!("SKU-{n}"), listing: n.into(), units }).collect()
}

pub(crate) fn seller() -> ShopOptions {
    let amazon = AmazonOptions { seller_id: "A0EXAMPLESELLER".into(), ..AmazonOptions::default() };
    ShopOptions { items: items(2, 10), amazon, ..ShopOptions::new("amazon", ShopKind::Amazon) }
}

/// These faults, and none of those that all kinds have.
pub(crate) fn wrong(amazon: AmazonFaults) -> ShopFaults {
    ShopFaults { amazon, ..ShopFaults::default() }
}

/// An account and the queue that it sends into.
pub(crate) async fn start(options: ShopOptions) -> (SimulatedShop, sqs::SimulatedQueue) {
    let queue = open(super::support::options()).await;
    let options = ShopOptions { queue: Some(queue.clone()), ..options };
    (SimulatedShop::start(options).await.unwrap(), queue)
}

/// Receives and deletes until nothing is left; every body as it came.
async fn drain(account: &SimulatedShop, queue: &sqs::SimulatedQueue) -> Vec<Value> {
    soon(account.wait_until(|stats| stats.webhooks_pending == 0)).await;
    let mut bodies = Vec::new();
    while !queue.counts().is_empty() {
        let (mut entries, mut id) = (Vec::new(), 0);
        for message in receive(queue).await {
            bodies.push(serde_json::from_str(message["Body"].as_str().unwrap()).unwrap());
            id += 1;
            entries.push(json!({"Id": id.to_string(), "ReceiptHandle": message["ReceiptHandle"]}));
        }
        if !entries.is_empty() {
            let response = call(queue, "DeleteMessageBatch", json!({"Entries": entries})).await;
            assert_eq!(response.body["Failed"], json!([]));
        }
    }
    bodies
}

/// A notification without its envelope.
fn unwrapped(mut body: Value) -> Value {
    if body.get("detail").is_some() { body["detail"].take() } else { body }
}

fn order_changes(bodies: &[Value]) -> Vec<Value> {
    let bodies = bodies.iter().cloned().map(unwrapped);
    bodies.filter(|body| body["NotificationType"] == "ORDER_CHANGE").collect()
}

fn change(body: &Value) -> &Value {
    &body["Payload"]["OrderChangeNotification"]
}

/// The same members with the same types, whatever the values.
fn shape(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            members.iter().map(|(name, member)| (name.clone(), shape(member))).collect()
        }
        Value::Array(items) => items.iter().map(shape).collect(),
        Value::String(_) => json!("text"),
        Value::Number(_) => json!("number"),
        other => other.clone(),
    }
}

fn notification(kind: &str, payload: &Value) -> Value {
    json!({
        "NotificationVersion": "1.0", "NotificationType": kind, "PayloadVersion": "1.0",
        "EventTime": "2026-11-20T15:00:04.500Z", "Payload": payload,
        "NotificationMetadata": {
            "ApplicationId": "amzn1.sellerapps.app.0", "SubscriptionId": "5b7c1b1e",
            "PublishTime": "2026-11-20T15:00:05.001Z", "NotificationId": "d0e9e693",
        },
    })
}

/// A parser written against the published schemas must find all it needs, in the real types.
#[tokio::test]
async fn notifications_have_the_published_shapes() {
    let faults = wrong(AmazonFaults { feed: 1.0, ..AmazonFaults::default() });
    let (account, queue) = start(ShopOptions { faults, ..seller() }).await;
    account.sell(&[("SKU-1", 2)]).unwrap();
    let mut bodies = drain(&account, &queue).await;
    let item = json!({
        "OrderItemId": "12345678901234", "SellerSKU": "TEE-M", "SupplySourceId": null,
        "Quantity": 2, "QuantityShipped": 0,
    });
    let order = json!({"OrderChangeNotification": {
        "NotificationLevel": "OrderLevel", "SellerId": "A0EXAMPLESELLER",
        "AmazonOrderId": "114-1234567-1234567", "OrderChangeType": "OrderStatusChange",
        "OrderChangeTrigger": {
            "TimeOfOrderChange": "2026-11-20T15:00:03.000Z", "ChangeReason": "Order Status Change",
        },
        "Summary": {
            "MarketplaceId": "ATVPDKIKX0DER", "OrderStatus": "Unshipped",
            "PurchaseDate": "2026-11-20T14:58:00.000Z", "DestinationPostalCode": null,
            "FulfillmentType": "MFN", "OrderType": "StandardOrder",
            "NumberOfItemsShipped": 0, "NumberOfItemsUnshipped": 2, "OrderItems": [item],
        },
    }});
    assert_eq!(shape(&bodies[0]), shape(&notification("ORDER_CHANGE", &order)));
    let quantity = json!({
        "SellerId": "A0EXAMPLESELLER", "FulfillmentChannelCode": "DEFAULT", "Sku": "SKU-1",
        "Quantity": 8,
    });
    let detail = bodies[1]["detail"].take();
    assert_eq!(detail["Payload"], quantity);
    let expected = notification("LISTINGS_ITEM_MFN_QUANTITY_CHANGE", &quantity);
    assert_eq!(shape(&detail), shape(&expected));
    let envelope = json!({
        "version": "0", "id": "6a7e8feb", "detail-type": "LISTINGS_ITEM_MFN_QUANTITY_CHANGE",
        "source": "aws.partner/sellingpartnerapi.amazon.com/123456789012/amzn1.sellerapps.app.0",
        "account": "123456789012", "time": "2026-11-20T15:00:05Z", "region": "us-east-1",
        "resources": [], "detail": null,
    });
    assert_eq!(shape(&bodies[1]), shape(&envelope));
    assert_eq!(bodies[1]["detail-type"], NotificationKind::QuantityChange.as_str());
    let feed = json!({
        "notificationVersion": "2020-09-04", "notificationType": "FEED_PROCESSING_FINISHED",
        "payloadVersion": "2020-09-04", "eventTime": "2026-11-20T15:10:00.000Z",
        "payload": {"feedProcessingFinishedNotification": {
            "sellerId": "A0EXAMPLESELLER", "accountId": "amzn1.merchant.o.A0EXAMPLESELLER",
            "feedId": "53347018456", "feedType": "JSON_LISTINGS_FEED", "processingStatus": "DONE",
            "resultFeedDocumentId": "amzn1.tortuga.4.na.0001",
        }},
        "notificationMetadata": {
            "applicationId": "amzn1.sellerapps.app.0", "subscriptionId": "5b7c1b1e",
            "publishTime": "2026-11-20T15:00:05.001Z", "notificationId": "d0e9e693",
        },
    });
    assert_eq!(shape(&bodies[2]), shape(&feed));
    assert_eq!(bodies[2]["notificationType"], "FEED_PROCESSING_FINISHED");
}

/// Each step of an order sends a notification with the order's current state, and a later time than the step before.
#[tokio::test]
async fn an_order_lives_through_its_states() {
    let (account, queue) = start(seller()).await;
    let order = account.sell(&[("SKU-1", 2), ("SKU-2", 1)]).unwrap();
    account.pay(order).unwrap();
    account.request_cancel(order).unwrap();
    account.ship_part(order, &[("SKU-1", 2)]).unwrap();
    account.ship(order).unwrap();
    assert!(account.cancel(order).is_err());
    let canceled = account.sell(&[("SKU-1", 3)]).unwrap();
    account.cancel(canceled).unwrap();
    assert!(account.pay(canceled).is_err());
    account.sell_by_marketplace(&[("SKU-1", 4)]).unwrap();
    let changes = order_changes(&drain(&account, &queue).await);
    let told: Vec<_> = changes
        .iter()
        .map(|body| {
            let change = change(body);
            let summary = &change["Summary"];
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            (
                text(&summary["OrderStatus"]),
                summary["NumberOfItemsShipped"].as_u64().unwrap(),
                summary["NumberOfItemsUnshipped"].as_u64().unwrap(),
                text(&summary["FulfillmentType"]),
            )
        })
        .collect();
    let expected = [
        ("Pending", 0, 3, "MFN"),
        ("Unshipped", 0, 3, "MFN"),
        ("Unshipped", 0, 3, "MFN"),
        ("PartiallyShipped", 2, 1, "MFN"),
        ("Shipped", 3, 0, "MFN"),
        ("Pending", 0, 3, "MFN"),
        ("Canceled", 0, 0, "MFN"),
        ("Pending", 0, 4, "AFN"),
    ];
    assert_eq!(told, expected.map(|(a, b, c, d)| (a.to_owned(), b, c, d.to_owned())));
    let request = change(&changes[2]);
    assert_eq!(request["OrderChangeType"], "BuyerRequestedChange");
    assert_eq!(request["Summary"]["OrderItems"][0]["IsBuyerRequestedCancel"], json!(true));
    assert_eq!(change(&changes[0])["AmazonOrderId"], json!(order_id(order)));
    let times: BTreeSet<&str> =
        changes[..5].iter().map(|body| body["EventTime"].as_str().unwrap()).collect();
    assert_eq!(times.len(), 5);
    let expected = Totals { sold: 5, cancelled: 3, fulfilled: 2, ..Totals::default() };
    assert_eq!(account.expected()["SKU-1"], expected);
    assert_eq!(account.expected()["SKU-2"].fulfilled, 1);
    // FBA orders take none of the seller's stock, and cancelled units do not go back on sale.
    assert_eq!((account.available("SKU-1"), account.available("SKU-2")), (Some(5), Some(9)));
}

/// A parser that takes a message of one item for the whole order would drop the others.
#[tokio::test]
async fn item_level_messages_carry_one_item_each() {
    let faults = wrong(AmazonFaults { item_level: 1.0, ..AmazonFaults::default() });
    let (account, queue) = start(ShopOptions { faults, ..seller() }).await;
    let order = account.sell(&[("SKU-1", 2), ("SKU-2", 1)]).unwrap();
    account.pay(order).unwrap();
    account.ship_part(order, &[("SKU-1", 1)]).unwrap();
    let changes = order_changes(&drain(&account, &queue).await);
    let told: Vec<_> = changes
        .iter()
        .map(|body| {
            let change = change(body);
            assert_eq!(change["NotificationLevel"], "OrderItemLevel");
            let items = change["Summary"]["OrderItems"].as_array().unwrap();
            assert_eq!(items.len(), 1);
            (items[0]["SellerSKU"].clone(), items[0]["QuantityShipped"].clone())
        })
        .collect();
    let expected = [("SKU-1", 0), ("SKU-2", 0), ("SKU-1", 0), ("SKU-2", 0), ("SKU-1", 1)];
    assert_eq!(told, expected.map(|(sku, shipped)| (json!(sku), json!(shipped))));
}

/// A duplicate is identical, including its id. A dropped notification never reaches the queue, and the account records
/// it as dropped.
#[tokio::test]
async fn notifications_are_doubled_delayed_and_dropped() {
    let (account, queue) = start(seller()).await;
    account.set_faults(ShopFaults { duplicate: 1.0, ..ShopFaults::default() });
    let order = account.sell(&[("SKU-1", 1)]).unwrap();
    let bodies = drain(&account, &queue).await;
    assert_eq!((bodies.len(), &bodies[0]), (4, &bodies[1]));
    let delay_max = Duration::from_secs(600);
    account.set_faults(ShopFaults { delay: 1.0, delay_max, ..ShopFaults::default() });
    account.pay(order).unwrap();
    account.set_faults(ShopFaults { drop: 1.0, ..ShopFaults::default() });
    account.cancel(order).unwrap();
    assert!(queue.counts().is_empty());
    let told = account.webhooks();
    let copies: Vec<usize> = told.iter().map(|told| told.attempts.len()).collect();
    assert_eq!((copies, told[3].dropped), (vec![2, 2, 0, 0], true));
    assert_eq!(told.iter().map(|told| &told.id).collect::<BTreeSet<_>>().len(), 4);
    assert_eq!(account.expected()["SKU-1"].cancelled, 1);
}

/// A minimal ledger, built from the newest notification about each order item.
fn ledger(bodies: &[Value]) -> BTreeMap<String, Totals> {
    let mut newest: BTreeMap<String, (String, Value, bool)> = BTreeMap::new();
    for body in order_changes(bodies) {
        let summary = &change(&body)["Summary"];
        if summary["FulfillmentType"] == "AFN" {
            continue;
        }
        let at = body["EventTime"].as_str().unwrap().to_owned();
        for item in summary["OrderItems"].as_array().unwrap() {
            let id = item["OrderItemId"].as_str().unwrap().to_owned();
            if newest.get(&id).is_none_or(|(before, ..)| *before <= at) {
                let canceled = summary["OrderStatus"] == "Canceled";
                newest.insert(id, (at.clone(), item.clone(), canceled));
            }
        }
    }
    let mut ledger = BTreeMap::<String, Totals>::new();
    for (_, item, canceled) in newest.into_values() {
        let sku = ledger.entry(item["SellerSKU"].as_str().unwrap().to_owned()).or_default();
        let quantity = item["Quantity"].as_i64().unwrap();
        sku.sold += quantity;
        sku.cancelled += if canceled { quantity } else { 0 };
        sku.fulfilled += item["QuantityShipped"].as_i64().unwrap();
    }
    ledger
}

pub(crate) fn busy() -> ShopOptions {
    let amazon = AmazonFaults {
        item_level: 0.3,
        amazon_fulfilled: 0.2,
        cancel_request: 0.2,
        feed: 0.1,
        ..AmazonFaults::default()
    };
    let faults = ShopFaults {
        duplicate: 0.2,
        delay: 0.5,
        delay_max: Duration::from_millis(30),
        cancel: 0.2,
        ship: 0.6,
        partial: 0.5,
        change_after_max: Duration::from_millis(20),
        amazon,
        ..ShopFaults::default()
    };
    ShopOptions { items: items(20, 30), orders_per_second: 2000.0, faults, ..seller() }
}

/// The notifications must add up to the totals that the account expects, and never to more than the stock. They are
/// delayed, duplicated, reordered, wrapped in envelopes and split by item.
#[tokio::test]
async fn notifications_add_up_to_what_is_expected() {
    let queue = open(sqs::QueueOptions {
        faults: sqs::QueueFaults { twice: 0.2, shuffle: 10, ..sqs::QueueFaults::default() },
        ..super::support::options()
    })
    .await;
    let options = ShopOptions { queue: Some(queue.clone()), ..busy() };
    let account = SimulatedShop::start(options).await.unwrap();
    soon(account.wait_until(|stats| stats.orders >= 150)).await;
    account.stop_selling();
    soon(account.wait_until(|stats| stats.changes_due == 0)).await;
    let bodies = soon(drain(&account, &queue)).await;
    let (stats, expected) = (account.stats(), account.expected());
    let sum = |of: fn(&Totals) -> i64| expected.values().map(of).sum::<i64>();
    let sums =
        [|totals: &Totals| totals.cancelled, |totals: &Totals| totals.fulfilled, Totals::open]
            .map(sum);
    assert!(stats.duplicates > 0 && sums.iter().all(|units| *units > 0), "{stats:?} {sums:?}");
    // Some orders were FBA orders.
    assert!(u64::try_from(sum(|of| of.sold)).unwrap() < stats.units_sold, "{stats:?}");
    assert!(expected.values().all(|sku| sku.sold <= 30), "{expected:?}");
    let mut sold = expected.clone();
    sold.retain(|_, sku| sku.sold > 0);
    assert_eq!(ledger(&bodies), sold);
    let missed =
        queue.history().iter().filter(|event| event.what == MessageEventKind::DeleteMissed).count();
    assert!(missed > 0);
    soon(account.shutdown()).await;
}

/// The same seed must give the same orders, or no failure can be reproduced.
#[tokio::test]
async fn the_same_seed_brings_the_same_buyers() {
    let run = async |seed: u64| {
        let (account, queue) =
            start(ShopOptions { seed, faults: ShopFaults::default(), ..busy() }).await;
        soon(account.wait_until(|stats| stats.orders >= 50)).await;
        account.stop_selling();
        let bodies = drain(&account, &queue).await;
        let changes = order_changes(&bodies);
        let items = changes.iter().take(50).map(|body| {
            let items = change(body)["Summary"]["OrderItems"].as_array().unwrap();
            let item = |item: &Value| (item["SellerSKU"].clone(), item["Quantity"].clone());
            items.iter().map(item).collect::<Vec<_>>()
        });
        items.collect::<Vec<_>>()
    };
    assert_eq!(run(7).await, run(7).await);
    assert_ne!(run(7).await, run(8).await);
}
