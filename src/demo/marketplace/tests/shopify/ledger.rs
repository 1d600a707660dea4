//! Builds a minimal ledger, and compares it with the totals that the store expects.

use std::{collections::BTreeMap, time::Duration};

use marketplace::{
    Costs, ShopFaults, ShopOptions, SimulatedShop, history::Expected, shopify::sign::WebhookTopic,
};
use serde_json::Value;

use super::{
    orders::every_order,
    support::{books, many_items, open, options, receiver},
};
use crate::common::{Receiver, Seen, soon};

/// The SKU and the wanted units of each line, by line id.
type Lines = BTreeMap<u64, (String, i64)>;

/// The received data: the newest version of each order, and each refund and fulfilment once.
#[derive(Default)]
struct Ledger {
    /// The version and the lines of each order, by order id.
    images: BTreeMap<u64, (String, Lines)>,
    /// By refund or fulfilment, its line, and what becomes of the units.
    moved: BTreeMap<(u64, u64, String), (u64, i64)>,
}

/// Parses an id in the format of webhooks or of the Admin API.
fn id(value: &Value) -> u64 {
    let gid = || value.as_str().and_then(|gid| gid.rsplit('/').next()?.parse().ok());
    value.as_u64().or_else(gid).unwrap()
}

fn list<'a>(value: &'a Value, rest: &str, graphql: &str) -> &'a Vec<Value> {
    let list = value.get(rest).unwrap_or(&value[graphql]);
    list.as_array().or_else(|| list["nodes"].as_array()).unwrap()
}

fn units(value: &Value) -> i64 {
    value.as_i64().unwrap()
}

impl Ledger {
    /// Builds a ledger from the webhooks that got a 2xx response.
    fn of(seen: &[Seen]) -> Self {
        let mut ledger = Self::default();
        for seen in seen.iter().filter(|seen| (200..300).contains(&seen.answered)) {
            let body = seen.json();
            match seen.header("x-shopify-topic") {
                "refunds/create" => ledger.refund(id(&body["order_id"]), &body),
                "fulfillments/create" => ledger.fulfillment(id(&body["order_id"]), &body),
                "orders/edited" | "inventory_levels/update" => {}
                _ => ledger.order(&body),
            }
        }
        ledger
    }

    /// An order as webhooks or as the Admin API show it.
    fn order(&mut self, body: &Value) {
        let order = id(&body["id"]);
        let mut refunded: BTreeMap<u64, i64> = BTreeMap::new();
        for refund in list(body, "refunds", "refunds") {
            self.refund(order, refund);
            for line in list(refund, "refund_line_items", "refundLineItems") {
                *refunded.entry(line_of(line)).or_default() += units(&line["quantity"]);
            }
        }
        for fulfillment in list(body, "fulfillments", "fulfillments") {
            self.fulfillment(order, fulfillment);
        }
        let version = body.get("updated_at").unwrap_or(&body["updatedAt"]).as_str().unwrap();
        let image = self.images.entry(order).or_default();
        if version < image.0.as_str() {
            return;
        }
        let lines = list(body, "line_items", "lineItems").iter().map(|line| {
            let (line_id, quantity) = (id(&line["id"]), units(&line["quantity"]));
            let current = units(line.get("current_quantity").unwrap_or(&line["currentQuantity"]));
            let edited = quantity - current - refunded.get(&line_id).unwrap_or(&0);
            assert!(edited >= 0, "{body}");
            (line_id, (line["sku"].as_str().unwrap().to_owned(), quantity - edited))
        });
        *image = (version.to_owned(), lines.collect());
    }

    fn refund(&mut self, order: u64, refund: &Value) {
        for line in list(refund, "refund_line_items", "refundLineItems") {
            let kind = line.get("restock_type").unwrap_or(&line["restockType"]).as_str().unwrap();
            let key = (id(&refund["id"]), line_of(line), kind.to_lowercase());
            self.move_units(key, (order, units(&line["quantity"])));
        }
    }

    fn fulfillment(&mut self, order: u64, fulfillment: &Value) {
        for line in list(fulfillment, "line_items", "fulfillmentLineItems") {
            let line_id =
                line.get("lineItem").map_or_else(|| id(&line["id"]), |value| id(&value["id"]));
            let key = (id(&fulfillment["id"]), line_id, "fulfilled".to_owned());
            self.move_units(key, (order, units(&line["quantity"])));
        }
    }

    /// Several bodies report the same refund or fulfilment, and all must agree.
    fn move_units(&mut self, key: (u64, u64, String), units: (u64, i64)) {
        let known = self.moved.insert(key, units);
        assert!(known.is_none_or(|known| known == units), "{known:?} became {units:?}");
    }

    fn books(&self) -> BTreeMap<String, Expected> {
        let mut books: BTreeMap<String, Expected> = BTreeMap::new();
        for (sku, wanted) in self.images.values().flat_map(|(_, lines)| lines.values()) {
            books.entry(sku.clone()).or_default().committed += wanted;
        }
        for ((_, line, kind), (order, quantity)) in &self.moved {
            let Some((sku, _)) = self.images.get(order).and_then(|image| image.1.get(line)) else {
                continue;
            };
            let sku = books.entry(sku.clone()).or_default();
            match kind.as_str() {
                "cancel" => sku.committed -= quantity,
                "return" => sku.returned += quantity,
                "fulfilled" => sku.fulfilled += quantity,
                _ => {}
            }
        }
        books
    }
}

fn line_of(line: &Value) -> u64 {
    line.get("line_item_id").map_or_else(|| id(&line["lineItem"]["id"]), id)
}

/// Keeps only the SKUs whose totals are not zero.
fn moved(mut books: BTreeMap<String, Expected>) -> BTreeMap<String, Expected> {
    books.retain(|_, sku| *sku != Expected::default());
    books
}

async fn busy(receiver: &Receiver, drop: f64) -> SimulatedShop {
    let faults = ShopFaults {
        drop,
        duplicate: 0.1,
        delay: 0.5,
        delay_max: Duration::from_millis(20),
        cancel: 0.1,
        partial: 0.4,
        edit: 0.4,
        ship: 0.6,
        change_after_max: Duration::from_millis(20),
        ..ShopFaults::default()
    };
    let store = open(ShopOptions {
        items: many_items(60),
        targets: vec![receiver.url.clone()],
        topics: WebhookTopic::ALL.into(),
        faults,
        // Enough points for all pages at once.
        costs: Costs { maximum_available: 1_000_000, ..Costs::default() },
        orders_per_second: 2000.0,
        ..options()
    });
    let store = store.await;
    soon(store.wait_until(|stats| stats.orders >= 150)).await;
    store.stop_selling();
    soon(store.drained()).await;
    store
}

/// The webhooks must add up to the totals that the store expects. Orders are edited, shipped, refunded and cancelled,
/// and webhooks are delayed, duplicated and retried.
#[tokio::test]
async fn the_expected_books_are_what_was_told() {
    let receiver = receiver(|nth| if nth % 3 == 0 { 500 } else { 200 }).await;
    let store = busy(&receiver, 0.0).await;
    let stats = store.stats();
    assert!(stats.cancellations > 0 && stats.reductions > 0, "{stats:?}");
    assert!(stats.edits > 0 && stats.shipments > 0 && stats.retries > 0, "{stats:?}");
    assert_eq!((stats.acknowledged, stats.given_up), (stats.webhooks, 0));
    assert_eq!(moved(Ledger::of(&receiver.seen()).books()), moved(books(&store)));
    soon(store.shutdown()).await;
}

/// The `orders` query must return every change whose webhook was dropped.
#[tokio::test]
async fn the_expected_books_are_what_can_be_asked() {
    let receiver = receiver(|_| 200).await;
    let store = busy(&receiver, 0.5).await;
    let stats = store.stats();
    let mut asked = Ledger::default();
    every_order(&store, "status:any").await.iter().for_each(|order| asked.order(order));
    assert_eq!(asked.images.len(), usize::try_from(stats.orders).unwrap());
    assert_eq!(moved(asked.books()), moved(books(&store)));
    let returned = books(&store).values().map(|sku| sku.returned).sum::<i64>();
    assert!(returned > 0 && stats.dropped > 0, "{stats:?}");
    assert_ne!(moved(Ledger::of(&receiver.seen()).books()), moved(books(&store)));
    soon(store.shutdown()).await;
}

/// The store's totals must match its quantities: an edit or a shipment neither creates nor loses units.
#[tokio::test]
async fn the_books_add_up_to_what_is_shown() {
    let receiver = receiver(|_| 200).await;
    let store = busy(&receiver, 0.0).await;
    let warehouse = store.options().warehouse.clone().unwrap();
    for (sku, expected) in books(&store) {
        let shown = store.available(&sku).unwrap();
        assert_eq!(shown, 60 - expected.committed + expected.returned, "{sku}");
        // With only one store, the shown quantity equals the real stock.
        assert_eq!(shown, warehouse.units(&sku), "{sku}");
    }
    assert_eq!(warehouse.oversold_units(), 0);
    soon(store.shutdown()).await;
}
