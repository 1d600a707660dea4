//! Promise: each order of a shop makes exactly one delivery in Odoo, which follows the order.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use marketplace::connect::shop_config;
use marketplace::fake::{Fake, FakeRequest};
use marketplace::shopify::sign::WebhookTopic;
use marketplace::{ShopFaults, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::{Node, until_true};

use crate::channels::erp::{call, forward};
use crate::orders::search::run;
use crate::support::api::{attention, await_attention};
use crate::support::seller::{Seller, shop, shows};

/// A Shopify store and an Odoo that gets its deliveries, with 20 units of each SKU. Odoo lacks `JUG`.
async fn open() -> Seller {
    let mut odoo = shop(ShopKind::Odoo, &["MUG", "LOT-TEA"]);
    odoo.items.iter_mut().for_each(|item| item.units = 20);
    let mut store = shop(ShopKind::Shopify, &["MUG", "LOT-TEA", "JUG"]);
    store.topics = WebhookTopic::ALL.into();
    let seller = Seller::start(vec![store, odoo], |node| {
        let config = node.more.replace("push = true\n", "poll = { every = \"1s\" }\n");
        node.more = config.replace("customers = [2]", "customers = [2], deliveries = true");
    })
    .await;
    seller.list(&seller.listings()).await;
    seller.book("adjustment", &["MUG", "LOT-TEA", "JUG"], 20).await;
    shows(&seller.shops[0], &[("MUG", 20), ("LOT-TEA", 20), ("JUG", 20)]).await;
    seller.reports("odoo", "\"deliveries\":true").await;
    seller
}

/// The transfers of an order, oldest first.
async fn transfers(odoo: &SimulatedShop, order: u64) -> Vec<Value> {
    let asked = json!({ "domain": [["origin", "=like", format!("shopify %{order}%")]] });
    serde_json::from_value(call(odoo, "stock.picking", "search_read", &asked).await).unwrap()
}

/// Waits until the moves of an order have these states and units, cancelled ones aside.
async fn moves_are(odoo: &SimulatedShop, order: u64, expected: &[(&str, f64)]) {
    let domain =
        json!([["origin", "=", format!("stockraft/shopify/{order}")], ["state", "!=", "cancel"]]);
    let asked =
        json!({ "domain": domain, "fields": ["state", "product_qty"], "order": "state, id" });
    until_true(&format!("the moves of {order} are {expected:?}"), async || {
        let moves = call(odoo, "stock.move", "search_read", &asked).await;
        let moves = moves.as_array().unwrap().iter();
        json!(moves.map(|one| [&one["state"], &one["product_qty"]]).collect::<Vec<_>>())
            == json!(expected)
    })
    .await;
}

/// Waits until no delivery is due, and Odoo and the ledger have the same stock.
async fn agree(node: &Node) {
    until_true("Odoo and the ledger agree", async || {
        node.get("/v1/channels/odoo").await["erp"]["deliveries_due"] == 0
            && node.get("/v1/channels/odoo/differences").await["items"] == json!([])
    })
    .await;
}

// A second delivery would ship the goods twice, and a missing one would leave them on sale in Odoo.
#[tokio::test(flavor = "multi_thread")]
async fn each_order_makes_one_delivery_through_kills_and_lost_answers() {
    let mut seller = open().await;
    let lossy = ShopFaults { api_answer_lost: 0.08, ..ShopFaults::default() };
    seller.shops[1].set_faults(lossy);
    let mut orders = Vec::new();
    for _ in 0..2 {
        let calls = seller.shops[1].calls().len();
        orders.extend((0..3).map(|_| seller.shops[0].sell_one("MUG", 2).unwrap()));
        seller.has("MUG", "committed", 2 * i64::try_from(orders.len()).unwrap()).await;
        until_true("it is at work", async || seller.shops[1].calls().len() > calls + 20).await;
        seller.kill().await;
    }
    let [store, odoo] = &seller.shops[..] else { panic!("two shops") };
    store.ship(orders[0]).unwrap();
    store.cancel(orders[1]).unwrap();
    seller.has("MUG", "committed", 8).await;
    odoo.set_faults(ShopFaults::default());
    for (n, order) in orders.iter().enumerate() {
        let expected = [&[("done", 2.0)][..], &[]].get(n).copied().unwrap_or(&[("assigned", 2.0)]);
        moves_are(odoo, *order, expected).await;
        assert!(transfers(odoo, *order).await.len() <= 1, "{order}");
    }
    agree(seller.node()).await;
    shows(store, &[("MUG", 10)]).await;
    assert_eq!((odoo.available("MUG"), odoo.pushes().len()), (Some(18), 0));
}

// Each order of a batch must get its own outcome, and one that waits must not hold up the others.
#[tokio::test(flavor = "multi_thread")]
async fn a_burst_is_delivered_around_an_order_that_waits() {
    let seller = open().await;
    let [store, odoo] = &seller.shops[..] else { panic!("two shops") };
    let skus = ["MUG", "MUG", "JUG", "MUG", "MUG", "MUG"];
    let mut orders: Vec<u64> = skus.iter().map(|sku| store.sell_one(sku, 2).unwrap()).collect();
    orders.remove(2);
    for order in &orders {
        moves_are(odoo, *order, &[("assigned", 2.0)]).await;
    }
    for order in &orders {
        store.ship(*order).unwrap();
    }
    for order in &orders {
        moves_are(odoo, *order, &[("done", 2.0)]).await;
    }
    seller.reports("odoo", "\"deliveries_waiting\":1").await;
    agree(seller.node()).await;
    shows(store, &[("MUG", 10)]).await;
}

// The order and the warehouse both change a delivery. Each unit must leave the ledger and Odoo once.
#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_follows_its_order_and_the_warehouse() {
    let seller = open().await;
    let [store, odoo] = &seller.shops[..] else { panic!("two shops") };
    let order = store.sell_one("MUG", 3).unwrap();
    moves_are(odoo, order, &[("assigned", 3.0)]).await;
    store.add_line(order, "MUG", 2).unwrap();
    moves_are(odoo, order, &[("assigned", 5.0)]).await;
    store.ship_part(order, &[("MUG", 1)]).unwrap();
    moves_are(odoo, order, &[("assigned", 4.0), ("done", 1.0)]).await;
    // The warehouse ships the backorder before the store says so.
    let backorder = json!({ "ids": [transfers(odoo, order).await[1]["id"]] });
    call(odoo, "stock.picking", "button_validate", &backorder).await;
    seller.has("MUG", "on_hand", 15).await;
    let item = await_attention(seller.node(), "erp_delivery").await;
    assert_eq!(item["code"], "shipped_in_erp", "{item}");
    let listed = run(seller.node(), &["order", "list", "--one-sided"]).await.unwrap();
    assert!(listed.contains("4 shipped in the ERP"), "{listed}");
    store.ship(order).unwrap();

    let deleted = store.sell_one("MUG", 1).unwrap();
    moves_are(odoo, deleted, &[("assigned", 1.0)]).await;
    let first = json!({ "ids": [transfers(odoo, deleted).await[0]["id"]] });
    call(odoo, "stock.picking", "unlink", &first).await;
    moves_are(odoo, deleted, &[("assigned", 1.0)]).await;
    moves_are(odoo, order, &[("done", 1.0), ("done", 4.0)]).await;

    // Somebody deletes a backorder, and the store ships its units nevertheless.
    let lost = store.sell_one("MUG", 4).unwrap();
    store.ship_part(lost, &[("MUG", 1)]).unwrap();
    moves_are(odoo, lost, &[("assigned", 3.0), ("done", 1.0)]).await;
    let backorder = json!({ "ids": [transfers(odoo, lost).await[1]["id"]] });
    call(odoo, "stock.picking", "unlink", &backorder).await;
    store.ship(lost).unwrap();
    moves_are(odoo, lost, &[("done", 1.0), ("done", 3.0)]).await;
    agree(seller.node()).await;
    assert_eq!(attention(seller.node(), "erp_delivery").await, None);
    let way = seller.node().get(&format!("/v1/orders/shopify/{order}/way")).await;
    assert!(!way["events"].to_string().contains("cancellation"), "{way}");
    shows(store, &[("MUG", 10)]).await;
}

// Nobody picked a lot that the node chooses. And an order must not be left out of Odoo without a word.
#[tokio::test(flavor = "multi_thread")]
async fn lots_and_unknown_products_wait_for_a_person() {
    let seller = open().await;
    let [store, odoo] = &seller.shops[..] else { panic!("two shops") };
    let order = store.sell(&[("MUG", 1), ("LOT-TEA", 2)]).unwrap();
    store.ship(order).unwrap();
    seller.reports("odoo", "lot or serial number of 2").await;
    let item = await_attention(seller.node(), "erp_delivery").await;
    assert_eq!(item["order"], order.to_string(), "{item}");
    assert!(item["reason"].as_str().unwrap().contains("lot or serial number"), "{item}");
    moves_are(odoo, order, &[("assigned", 2.0), ("done", 1.0)]).await;
    let backorder = json!({ "ids": [transfers(odoo, order).await[1]["id"]] });
    call(odoo, "stock.picking", "button_validate", &backorder).await;
    seller.reports("odoo", "\"deliveries_waiting\":0").await;
    assert_eq!(attention(seller.node(), "erp_delivery").await, None);

    let partly = store.sell(&[("MUG", 4), ("JUG", 1)]).unwrap();
    seller.reports("odoo", "Odoo has no product").await;
    moves_are(odoo, partly, &[("assigned", 4.0)]).await;
    let waiting = seller.node().get("/v1/orders?waiting=true").await;
    assert_eq!(waiting["items"][0]["order"], partly.to_string(), "{waiting}");
    agree(seller.node()).await;
    shows(store, &[("MUG", 15), ("LOT-TEA", 18), ("JUG", 19)]).await;
}

// The new sale has the id of the lost one, and would change that order. The count must not bring back the mugs that the
// store has shipped.
#[tokio::test(flavor = "multi_thread")]
async fn a_restored_odoo_is_noticed_and_resynchronised() {
    let mut seller = open().await;
    let lost = seller.shops[1].sell_one("MUG", 5).unwrap();
    let shipped = seller.shops[0].sell_one("MUG", 2).unwrap();
    seller.shops[0].ship(shipped).unwrap();
    moves_are(&seller.shops[1], shipped, &[("done", 2.0)]).await;
    shows(&seller.shops[0], &[("MUG", 13)]).await;
    let calls = seller.shops[1].calls().len();
    until_true("it is polled again", async || seller.shops[1].calls().len() > calls + 30).await;

    let former = seller.shops.pop().unwrap();
    let options = ShopOptions { listen: former.address(), ..former.options().clone() };
    former.shutdown().await;
    seller.shops.push(SimulatedShop::start(options).await.unwrap());
    let [store, odoo] = &seller.shops[..] else { panic!("two shops") };
    assert_eq!(odoo.sell_one("LOT-TEA", 3).unwrap(), lost);
    seller.reports("odoo", "erp_restored").await;
    assert_eq!(store.available("LOT-TEA"), Some(20));

    let refused = run(seller.node(), &["channel", "resync", "shopify"]).await.unwrap_err();
    assert!(refused.contains("no ERP"), "{refused}");
    run(seller.node(), &["channel", "resync", "odoo"]).await.unwrap();
    moves_are(odoo, shipped, &[("done", 2.0)]).await;
    shows(store, &[("MUG", 18), ("LOT-TEA", 17)]).await;
    odoo.ship(lost).unwrap();
    seller.has("LOT-TEA", "on_hand", 17).await;
    agree(seller.node()).await;
}

// A proxy can switch to a restored database without a failed call. Its sale has the id of the lost one.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_between_two_pages_of_a_poll_changes_no_stock() {
    let mut options = shop(ShopKind::Odoo, &["MUG", "LOT-TEA"]);
    options.items.iter_mut().for_each(|item| item.units = 20);
    let former = SimulatedShop::start(options.clone()).await.unwrap();
    let restored = SimulatedShop::start(options).await.unwrap();
    let addresses = [former.address(), restored.address()];
    let [is_armed, is_switched] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
    let arms = Arc::clone(&is_armed);
    let proxy = Fake::start(move |asked: FakeRequest| {
        let lists_sales = String::from_utf8_lossy(&asked.body).contains("move_ids.write_date");
        is_switched.fetch_or(lists_sales && is_armed.load(Ordering::SeqCst), Ordering::SeqCst);
        forward(addresses[usize::from(is_switched.load(Ordering::SeqCst))], asked)
    })
    .await;
    let config = shop_config(&former, "http://127.0.0.1:1/webhooks/")
        .replace("push = true\n", "poll = { every = \"1s\" }\n")
        .replace(&former.url(), &proxy.url);
    let seller = Seller::start(vec![shop(ShopKind::Shopify, &["MUG", "LOT-TEA"])], |node| {
        node.more.extend(["\n[[channel]]\n", &config]);
    })
    .await;
    let mut listings = seller.listings();
    listings.push(json!({ "sku": "MUG", "channel": "odoo", "id": "1" }));
    listings.push(json!({ "sku": "LOT-TEA", "channel": "odoo", "id": "2" }));
    seller.list(&listings).await;
    shows(&seller.shops[0], &[("MUG", 20), ("LOT-TEA", 20)]).await;
    let lost = former.sell_one("MUG", 5).unwrap();
    former.ship(former.sell_one("MUG", 2).unwrap()).unwrap();
    seller.has("MUG", "on_hand", 18).await;
    seller.has("MUG", "committed", 5).await;

    assert_eq!(restored.sell_one("LOT-TEA", 3).unwrap(), lost);
    arms.store(true, Ordering::SeqCst);
    seller.reports("odoo", "erp_restored").await;
    let stock = seller.node().get("/v1/stock/LOT-TEA").await;
    assert_eq!(stock["available"], 20, "{stock}");
}
