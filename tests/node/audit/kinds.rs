//! Promise: an audit finds nothing at a shop that is right, and finds silent changes at every kind of shop.

use marketplace::shopify::sign::WebhookTopic;
use marketplace::{ShopKind, ShopOptions, SimulatedShop};
use serde_json::json;

use super::{UNITS, audit, channel, connect, pushed, silence, stock};
use crate::support::api::send;
use crate::support::seller::{shop, shows};

fn sell(shop: &SimulatedShop, sku: &str, units: u32) -> u64 {
    let order = shop.sell_one(sku, units).unwrap();
    if shop.options().kind == ShopKind::Amazon {
        shop.pay(order).unwrap();
    }
    order
}

// Each kind lists its orders and quantities in a way of its own. One that the audit misreads would alarm every hour.
#[tokio::test]
async fn ordinary_orders_of_every_kind_are_no_finding() {
    let skus = [&["DIRECT"][..], &ShopKind::ALL.map(ShopKind::as_str)].concat();
    let shops = ShopKind::ALL
        .map(|kind| ShopOptions { topics: WebhookTopic::ALL.into(), ..shop(kind, &skus) });
    let seller =
        connect(shops.into(), |node| node.more = node.more.replace("\"1h\"", "\"2s\"")).await;
    stock(&seller, &skus).await;
    let story = async |shop: &SimulatedShop| {
        let sku = &shop.options().name;
        let [_, cancelled, shipped] = [1, 2, 3].map(|units| sell(shop, sku, units));
        seller.has(sku, "committed", 6).await;
        shop.cancel(cancelled).unwrap();
        shop.ship(shipped).unwrap();
        seller.has(sku, "committed", 1).await;
        if shop.options().kind == ShopKind::Shopify {
            shop.reduce(shipped, sku, 1, true).unwrap();
            seller.has(sku, "on_hand", 8).await;
        }
    };
    futures::future::join_all(seller.shops.iter().map(story)).await;
    seller.book("sale", &["DIRECT"], 2).await;
    pushed(seller.node()).await;
    let audited = audit(seller.node(), &[]).await;
    audited.verifies(7 * skus.len());
    for of_channel in &audited.0["audits"].as_array().unwrap()[..7] {
        assert!(of_channel["orders"].as_u64() >= Some(3), "{of_channel}");
    }
}

// Amazon does not restock, so the units are held back until a poll shows that no further order has taken them.
#[tokio::test]
async fn a_fresh_cancellation_is_no_finding() {
    let shops = vec![shop(ShopKind::Amazon, &["MUG"])];
    let seller = connect(shops, |node| node.more = node.more.replace("\"1h\"", "\"2s\"")).await;
    stock(&seller, &["MUG"]).await;
    let order = sell(&seller.shops[0], "MUG", 2);
    seller.has("MUG", "committed", 2).await;
    pushed(seller.node()).await;
    seller.shops[0].cancel(order).unwrap();
    seller.has("MUG", "committed", 0).await;
    pushed(seller.node()).await;
    audit(seller.node(), &[]).await.verifies(1);
}

// None of these listings shows the available stock, and each is right.
#[tokio::test]
async fn policies_kits_locations_and_holds_are_no_finding() {
    let skus = ["SPLIT", "BUFFERED", "PART", "HELD", "DRAFT", "SET"];
    let mut shops = [ShopKind::Shopify, ShopKind::WooCommerce].map(|kind| shop(kind, &skus));
    shops[0].add_place("2").unwrap();
    let policies = "[[policy]]\nsku = \"SPLIT\"\nmode = \"split\"\nweights = { shopify = 7, woocommerce = 3 }\n\
                    [[policy]]\nsku = \"BUFFERED\"\nmode = \"shared\"\nbuffers = { shopify = 2 }\nmax = { woocommerce = 4 }\n";
    let seller = connect(shops.into(), |node| node.more += policies).await;
    let (node, shopify, woocommerce) = (seller.node(), &seller.shops[0], &seller.shops[1]);
    channel(node, "place shopify 2 counter").await;
    seller.book("receipt", &skus[..5], UNITS).await;
    send(node, "PUT", "/v1/skus/SET", &json!({ "components": [{ "sku": "PART", "quantity": 2 }] }))
        .await;
    let receipt = json!({ "id": "counter", "kind": "receipt", "sku": "PART", "quantity": 3, "location": "counter" });
    seller.post("/v1/movements", &json!({ "movements": [receipt] })).await;
    shows(shopify, &[("SPLIT", 7), ("BUFFERED", 8), ("PART@2", 3), ("SET@2", 1), ("DRAFT", UNITS)])
        .await;
    shows(woocommerce, &[("SPLIT", 3), ("BUFFERED", 4), ("SET", 5), ("HELD", UNITS)]).await;
    shopify.sell(&[("SPLIT", 1), ("PART@2", 2)]).unwrap();
    woocommerce.sell_one("SET", 1).unwrap();
    woocommerce.check_out(&[("HELD", 3)]).unwrap();
    shows(shopify, &[("HELD", 7), ("PART", 8), ("SET@2", 0)]).await;
    shopify.hold("DRAFT", 4).unwrap();
    seller.book("receipt", &["DRAFT"], 1).await;
    shows(woocommerce, &[("DRAFT", 7)]).await;
    testkit::until_true("the draft is set aside", async || {
        node.get("/v1/channels/shopify").await["held"] == 4
    })
    .await;
    pushed(node).await;
    audit(node, &[]).await.verifies(3 * skus.len());
}

// Both shops show the ledger's quantity, and both can sell the units of the unpaid order.
#[tokio::test]
async fn a_lost_hold_is_found_and_lowers_the_other_shops() {
    let shops = [ShopKind::Shopify, ShopKind::WooCommerce].map(|kind| shop(kind, &["MUG"]));
    let seller = connect(shops.into(), |_| ()).await;
    stock(&seller, &["MUG"]).await;
    silence(&seller.shops[1]);
    seller.shops[1].check_out(&[("MUG", 3)]).unwrap();
    audit(seller.node(), &["woocommerce"]).await.names(&["hold_differs woocommerce MUG"]);
    shows(&seller.shops[0], &[("MUG", 7)]).await;
}

// No webhook tells of either, and the engine believes that all is well.
#[tokio::test]
async fn a_silent_edit_and_a_lost_order_are_found_at_every_kind() {
    // Each shop sells a SKU of its own, so that no push comes across another shop's sale.
    let skus = [&["MUG"][..], &ShopKind::ALL.map(ShopKind::as_str)].concat();
    let seller = connect(ShopKind::ALL.map(|kind| shop(kind, &skus)).into(), |_| ()).await;
    stock(&seller, &skus).await;
    let mut expected = Vec::new();
    for shop in &seller.shops {
        let name = &shop.options().name;
        shop.drained().await;
        silence(shop);
        shop.set_available("MUG", 99).unwrap();
        // More units in an ERP may be a receipt.
        let code = if name == "odoo" { "quantity_awaits_order" } else { "quantity_too_high" };
        expected.push(format!("{code} {name} MUG"));
        sell(shop, name, 2);
        expected.push(format!("order_missing {name} {name}"));
    }
    audit(seller.node(), &[]).await.names(&expected);
    for shop in &seller.shops {
        seller.has(&shop.options().name, "committed", 2).await;
    }
}

// They show their targets, so they would count as verified.
#[tokio::test]
async fn blocked_listings_of_shopify_and_ebay_are_findings_until_they_sell() {
    let skus = ["MUG", "CUP", "PEN"];
    let mut ebay = shop(ShopKind::Ebay, &skus);
    // A simulated listing's number sets its renewal. The first audit searches those of tomorrow.
    let tomorrow = 3 * (runtime::clock::now_ms() / 1_000 + 86_400);
    for item in &mut ebay.items {
        item.listing += tomorrow;
    }
    ebay.ebay.seller_hub.insert(tomorrow + 1);
    let seller = connect(vec![shop(ShopKind::Shopify, &skus), ebay], |_| {}).await;
    stock(&seller, &skus).await;
    let set_blocked = |is_blocked| {
        for (index, sku) in [(0_usize, "MUG"), (1, "MUG"), (1, "CUP")] {
            seller.shops[index].set_blocked(sku, is_blocked).unwrap();
        }
    };
    set_blocked(true);
    audit(seller.node(), &[]).await.names(&[
        "listing_blocked shopify MUG",
        "listing_blocked ebay MUG",
        "listing_blocked ebay CUP",
    ]);
    set_blocked(false);
    audit(seller.node(), &[]).await.verifies(2 * skus.len());
}
