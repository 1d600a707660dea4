//! Promise: connecting a second shop keeps the stock right, and products that are created later need nobody.

use marketplace::{Label, ShopKind, SimulatedShop};
use serde_json::json;
use testkit::{Cluster, until_true};

use super::backorders::items;
use super::connect::{connect, say, start};
use crate::support::seller::shows;

// The open order of a shop that was kept equal by hand came off twice, and a split policy emptied the new shop.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_shop_joins_without_a_loss() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let first = start(ShopKind::WooCommerce, "MUG", 8).await;
    let second = start(ShopKind::WooCommerce, "MUG", 13).await;
    second.ship(second.sell_one("MUG", 2).unwrap()).unwrap();
    second.sell_one("MUG", 3).unwrap();
    connect(node, "a", &first, "--opening new --live").await.unwrap();
    let changes = node.get("/v1/changes").await.to_string();
    assert_eq!(changes.matches("opening count of a").count(), 1, "{changes}");
    let policies = json!({ "policies": [{ "sku": "*", "mode": "split", "weights": { "a": 3 } }] });
    assert_eq!(node.send("PUT", "/v1/policies", Some(&policies)).await.unwrap().status, 200);
    connect(node, "b", &second, "--opening new").await.unwrap();
    let stock = node.get("/v1/stock/MUG").await;
    assert_eq!((&stock["on_hand"], &stock["available"]), (&json!(11), &json!(8)));
    assert!(first.pushes().is_empty());

    let preview = async || say(node, "channel live b --dry-run").await.unwrap();
    assert!(preview().await.contains("stockraft channel share b"));
    assert!(say(node, "channel share b").await.unwrap().contains("b has a share"));
    assert!(!preview().await.contains("no share"));
    say(node, "channel live b").await.unwrap();
    shows(&first, &[("MUG", 4)]).await;
    shows(&second, &[("MUG", 4)]).await;
}

// The opening count lacked a draft's units, so they came off twice when the customer paid.
#[tokio::test(flavor = "multi_thread")]
async fn an_opening_count_includes_a_draft_once() {
    for held_as in ["committed", "reserved"] {
        let cluster = Cluster::start(1, |_| {}).await;
        let node = &cluster.nodes[0];
        let mut options = crate::support::seller::shop(ShopKind::Shopify, &["MUG"]);
        (options.items[0].units, options.endpoint, options.held_as) = (10, None, held_as.into());
        let shop = SimulatedShop::start(options).await.unwrap();
        shop.sell_one("MUG", 1).unwrap();
        shop.hold("MUG", 4).unwrap();
        connect(node, "a", &shop, "--opening shop --live").await.unwrap();
        assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 10, "{held_as}");
        shop.hold("MUG", 0).unwrap();
        shop.sell_one("MUG", 4).unwrap();
        until_true("the draft is an order", async || {
            node.get("/v1/stock/MUG").await["available"] == 5
                && node.get("/v1/channels/a").await["held"] == 0
        })
        .await;
        shows(&shop, &[("MUG", 5)]).await;
    }
}

// `new` replaced a count of which more had been shipped than was there.
#[tokio::test(flavor = "multi_thread")]
async fn a_count_below_zero_is_kept() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let first = start(ShopKind::WooCommerce, "MUG", 5).await;
    say(node, "stock receive MUG 1").await.unwrap();
    say(node, "stock count MUG 2").await.unwrap();
    connect(node, "a", &first, "--opening ledger").await.unwrap();
    first.ship(first.sell_one("MUG", 5).unwrap()).unwrap();
    let on_hand = async || node.get("/v1/stock/MUG").await["on_hand"].clone();
    until_true("the shipment is booked", async || on_hand().await == -3).await;
    let second = start(ShopKind::WooCommerce, "MUG", 5).await;
    connect(node, "b", &second, "--opening new").await.unwrap();
    assert_eq!(on_hand().await, -3);
}

// A product that was created after going live stayed without a count.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_product_brings_its_count() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let shop = start(ShopKind::WooCommerce, "MUG", 0).await;
    shop.delete_product("MUG").unwrap();
    connect(node, "a", &shop, "--opening ledger --live").await.unwrap();
    say(node, "channel connect a --opening new").await.unwrap();
    shop.remake("MUG", 10).unwrap();
    let by_hand = shop.pushes();
    shop.sell_one("MUG", 4).unwrap();
    until_true("it is counted", async || {
        let stock = node.try_get("/v1/stock/MUG").await;
        stock.is_some_and(|stock| stock["on_hand"] == 10 && stock["available"] == 6)
    })
    .await;
    assert_eq!(shop.pushes(), by_hand);
    assert!(!node.get("/v1/notices").await.to_string().contains("shortfall"));
}

// An undone link left its listing at 0, and told nobody.
#[tokio::test(flavor = "multi_thread")]
async fn an_undone_link_is_a_question_again() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let shop = start(ShopKind::WooCommerce, "MUG", 0).await;
    say(node, "stock receive CUP 3").await.unwrap();
    connect(node, "a", &shop, "--linking manual --opening ledger --live").await.unwrap();
    say(node, "channel link a 1=CUP").await.unwrap();
    shows(&shop, &[("MUG", 3)]).await;
    say(node, "change undo last --yes").await.unwrap();
    let unlinked = async || say(node, "channel listings a --unlinked").await.unwrap();
    assert!(unlinked().await.contains("its link was undone"));
    say(node, "channel unlink a 1").await.unwrap();
    assert!(!unlinked().await.contains("its link was undone"));
}

// Shopify's sales of a product that it does not track were dropped, although other shops sell the same stock.
#[tokio::test(flavor = "multi_thread")]
async fn sales_of_an_untracked_listing_count() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let shop = start(ShopKind::Shopify, "MUG", 50).await;
    shop.set_tracked("MUG", false).unwrap();
    say(node, "stock receive MUG 5").await.unwrap();
    connect(node, "a", &shop, "--opening new --live").await.unwrap();
    shop.ship(shop.sell_one("MUG", 2).unwrap()).unwrap();
    until_true("it is shipped", async || node.get("/v1/stock/MUG").await["on_hand"] == 3).await;
}

// A poll between "Add item(s)" and "Update" made the node deduct the line before the shop did.
#[tokio::test(flavor = "multi_thread")]
async fn an_item_added_to_an_order_is_deducted_once() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let shop = start(ShopKind::WooCommerce, "MUG", 10).await;
    let order = shop.sell_one("MUG", 2).unwrap();
    connect(node, "a", &shop, "--opening shop --edits accept --live").await.unwrap();
    let available = async || node.get("/v1/stock/MUG").await["available"].clone();
    // A restock within a second of the opening count may be a part of it, and WooCommerce gives whole seconds.
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    shop.stage_line(order, "MUG", 3).unwrap();
    // The refund shows that the node has read the order with its new line.
    shop.reduce(order, "MUG", 1, true).unwrap();
    until_true("only the refund is recorded", async || available().await == 9).await;
    shop.deduct_staged_line(order).unwrap();
    until_true("the line is recorded", async || available().await == 6).await;
    shows(&shop, &[("MUG", 6)]).await;
}

// The shop had shown Amazon's 10 units, and offered 20 once it sold from there too. Nobody was told.
#[tokio::test(flavor = "multi_thread")]
async fn an_opening_count_that_may_include_managed_stock_is_a_question() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let (shop, amazon) =
        (start(ShopKind::Shopify, "MUG", 10).await, start(ShopKind::Amazon, "CUP", 1).await);
    amazon.set_warehoused("MUG", 10);
    connect(node, "a", &shop, "--opening shop --live").await.unwrap();
    connect(node, "amazon", &amazon, "--opening new").await.unwrap();
    until_true("the marketplace's stock is read", async || {
        node.get("/v1/stock/MUG").await["locations"]["amazon/fba-us"]["on_hand"] == 10
    })
    .await;
    let is_asked = async || node.get("/v1/attention").await.to_string().contains("opening_doubled");
    assert!(!is_asked().await);
    say(node, "channel set a --sells-from main,amazon/fba-us").await.unwrap();
    until_true("the merchant is asked", is_asked).await;
    say(node, "stock count MUG 0 --location main").await.unwrap();
    until_true("the count ends the question", async || !is_asked().await).await;
    shows(&shop, &[("MUG", 10)]).await;
}

// A merchant's first alert would say to cancel an order of a product of which the shop has 99.
#[tokio::test(flavor = "multi_thread")]
async fn an_unlinked_product_is_oversold_only_once_it_had_stock() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let mut options = crate::support::seller::shop(ShopKind::WooCommerce, &["MUG", "TWIN"]);
    options.labels.insert(options.items[1].listing, Label::new("MUG"));
    (options.items[0].units, options.items[1].units, options.endpoint) = (99, 99, None);
    let shop = SimulatedShop::start(options).await.unwrap();
    let order = shop.sell_one("MUG", 3).unwrap();
    connect(node, "a", &shop, "--opening new --live").await.unwrap();
    let stock = async || node.try_get("/v1/stock/MUG").await.unwrap_or_default();
    until_true("the order is recorded", async || stock().await["committed"] == 3).await;
    let oversold = async || {
        let list = node.get("/v1/stock?only=oversold").await;
        (items(node, "oversold").await.len(), list["items"].as_array().unwrap().len())
    };
    assert_eq!(oversold().await, (0, 0));
    assert_eq!(stock().await["awaits_count"], true);
    for path in ["/v1/shortfalls", "/v1/reorder"] {
        assert!(!node.get(path).await.to_string().contains("MUG"), "{path}");
    }
    assert_eq!(node.get("/v1/report/sales").await["shortfalls"], 0);
    assert!(crate::support::command::metrics(node).await.contains("stockraft_units_short 0\n"));

    say(node, "stock receive MUG 3").await.unwrap();
    shop.ship(order).unwrap();
    until_true("it is sold out", async || stock().await["committed"] == 0).await;
    shop.sell_one("MUG", 1).unwrap();
    until_true("it is oversold", async || oversold().await == (1, 1)).await;
    assert_eq!(stock().await.get("awaits_count"), None);
}
