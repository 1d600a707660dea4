//! Promise: a channel that sells from two places shows at each what lies there, and an order leaves the place that ships
//! it. The simulated marketplaces judge by their own quantities and orders.

use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, stockraft, until_true};

use super::connect::{connect, say};

const LISTING: u64 = 8_001;
const WEBHOOKS: &str = "http://127.0.0.1:1/webhooks/";

/// A marketplace that sells mugs from a warehouse and over a counter, and a node that is connected to it.
struct Connected {
    shop: SimulatedShop,
    cluster: Cluster,
    /// What the simulation calls the mugs at the warehouse and at the counter.
    mugs: [&'static str; 2],
    /// The ledger's locations of both.
    locations: [&'static str; 2],
}

impl Connected {
    /// Starts both. The shop also shows what lies at no place, if that is an item of its own.
    async fn start(kind: ShopKind, mugs: [&'static str; 2], units: [i64; 2]) -> Self {
        let item = |sku: &str, units| ShopItem { sku: sku.into(), listing: LISTING, units };
        let mut items = vec![item(mugs[0], units[0]), item(mugs[1], units[1])];
        if mugs[0] != "MUG" {
            items.insert(0, item("MUG", 7));
        }
        let options = ShopOptions { items, ..ShopOptions::lively("shop", kind) };
        let options = ShopOptions { faults: marketplace::ShopFaults::default(), ..options };
        let shop = SimulatedShop::start(options).await.unwrap();
        let config = shop_config(&shop, WEBHOOKS);
        let cluster = Cluster::start(1, |node| {
            node.more = format!("\n[[channel]]\n{config}poll = {{ every = \"1s\" }}\n");
        })
        .await;
        let webhooks = format!("http://{}/webhooks/", cluster.nodes[0].public().0);
        shop.set_targets(&[shop_target(&shop, &webhooks)]).unwrap();
        Self { shop, cluster, mugs, locations: ["main", "counter"] }
    }

    fn node(&self) -> &Node {
        &self.cluster.nodes[0]
    }

    /// Runs `stockraft channel`, and returns what it prints, or its error.
    fn channel(&self, arguments: &[&str]) -> Result<String, String> {
        let url = format!("http://{}", self.node().admin().0);
        let mut command = stockraft();
        command.arg("channel").args(arguments).args(["--node", &url, "--token", TOKEN]);
        let done = command.output().unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        if done.status.success() { Ok(text(done.stdout)) } else { Err(text(done.stderr)) }
    }

    /// Lists the mugs at these places, and counts 5 at the warehouse and 3 at the counter.
    async fn list_and_count(&self, mugs: &[&str]) {
        let items = self.shop.options().items.iter();
        let listings = items.filter(|item| mugs.contains(&item.sku.as_str())).map(|item| {
            let (id, settings) = shop_listing(&self.shop, item);
            let mut listing = json!({ "sku": "MUG", "channel": "shop", "id": id });
            for (name, value) in settings {
                listing[name] = value.into();
            }
            listing
        });
        let listings: Vec<Value> = listings.collect();
        let response = self.node().post("/v1/listings", &json!({ "listings": listings })).await;
        assert_eq!(response.status, 200, "{}", response.text());
        let [warehouse, counter] = self.locations;
        let found = [(warehouse, 5), (counter, 3)].map(|(at, units)| {
            json!({ "id": at, "kind": "adjustment", "sku": "MUG", "quantity": units, "location": at })
        });
        let response = self.node().post("/v1/movements", &json!({ "movements": found })).await;
        assert_eq!(response.status, 200, "{}", response.text());
    }

    /// Waits until so many mugs are shown at the warehouse and at the counter.
    async fn shows(&self, expected: [i64; 2]) {
        until_true(&format!("{expected:?} are shown"), async || {
            self.mugs.map(|mug| self.shop.available(mug)) == expected.map(Some)
        })
        .await;
    }

    /// Waits until so many mugs are on hand and available at the warehouse and at the counter.
    async fn has(&self, expected: [[i64; 2]; 2]) {
        until_true(&format!("the ledger says {expected:?}"), async || {
            let stock = self.node().get("/v1/stock/MUG").await;
            let levels = self.locations.map(|at| {
                let level = &stock["locations"][at];
                ["on_hand", "available"].map(|what| level[what].as_i64().unwrap_or(-1))
            });
            levels == expected
        })
        .await;
    }

    fn sell(&self, mugs: &[&str]) -> u64 {
        let basket: Vec<(&str, u32)> = mugs.iter().map(|mug| (*mug, 1)).collect();
        let order = self.shop.sell(&basket).unwrap();
        if self.shop.options().kind == ShopKind::Amazon {
            self.shop.pay(order).unwrap();
        }
        order
    }

    async fn shutdown(mut self) {
        self.cluster.nodes[0].stop().await;
        self.shop.shutdown().await;
    }
}

/// Sells and ships mugs from both places. An order may leave from both if `splits`.
async fn sells_from_two_places(market: &Connected, splits: bool) {
    let listed = market.channel(&["places", "shop", "--from-channel"]).unwrap();
    assert!(listed.contains("(none)") && listed.contains("channel place shop"), "{listed}");
    market.channel(&["place", "shop", "2", "counter"]).unwrap();
    if market.mugs[0] != "MUG" {
        market.channel(&["place", "shop", "1", "main"]).unwrap();
    }
    let listed = market.channel(&["places", "shop", "--from-channel"]).unwrap();
    assert!(listed.contains("main") && listed.contains("counter"), "{listed}");
    assert!(!listed.contains("(none)"), "{listed}");
    market.list_and_count(&market.mugs).await;
    market.shows([5, 3]).await;

    // An order is taken off the place that will ship it, and so are its goods.
    let [warehouse, counter] = market.mugs;
    let order = market.sell(&[counter]);
    market.has([[5, 5], [3, 2]]).await;
    market.shop.ship(order).unwrap();
    market.has([[5, 5], [2, 2]]).await;
    market.shows([5, 2]).await;
    let order = market.sell(&[warehouse]);
    market.has([[5, 4], [2, 2]]).await;
    market.shop.ship(order).unwrap();
    market.has([[4, 4], [2, 2]]).await;
    market.shows([4, 2]).await;
    // The last one at the counter is sold once.
    if splits {
        let order = market.sell(&[warehouse, counter]);
        market.has([[4, 3], [2, 1]]).await;
        market.shop.ship(order).unwrap();
        market.has([[3, 3], [1, 1]]).await;
        market.sell(&[counter]);
        market.has([[3, 3], [1, 0]]).await;
        market.shows([3, 0]).await;
    } else {
        market.sell(&[counter]);
        market.sell(&[counter]);
        market.has([[4, 4], [2, 0]]).await;
        market.shows([4, 0]).await;
    }
}

// Most merchants have a warehouse and a shop. An online order that the shop ships would be taken off the warehouse, and the
// shop would be told to sell the unit again.
#[tokio::test(flavor = "multi_thread")]
async fn a_shopify_store_ships_from_two_locations() {
    let market = Connected::start(ShopKind::Shopify, ["MUG", "MUG@2"], [0, 0]).await;
    sells_from_two_places(&market, true).await;
    // A sale over the counter names its place from the start.
    market.shop.set_available("MUG@2", 1).unwrap();
    let order = market.shop.sell_over_counter(&[("MUG@2", 1)]).unwrap();
    market.has([[3, 3], [1, -1]]).await;
    market.shop.ship(order).unwrap();
    market.has([[3, 3], [0, -1]]).await;
    market.shutdown().await;
}

// What lies at a seller's second ship node would go on selling, whatever the ledger says.
#[tokio::test(flavor = "multi_thread")]
async fn a_walmart_seller_has_two_ship_nodes() {
    let market = Connected::start(ShopKind::Walmart, ["MUG", "MUG@2"], [0, 0]).await;
    sells_from_two_places(&market, false).await;
    market.shutdown().await;
}

// The first order of a seller without `api.location_id` asked for a mapping of the only ship node. With two ship nodes, that
// of the first order passed for the default one.
#[tokio::test(flavor = "multi_thread")]
async fn only_a_second_ship_node_needs_a_mapping() {
    for skus in [&["MUG"][..], &["MUG", "MUG@2"][..]] {
        let items = skus
            .iter()
            .map(|sku| ShopItem { sku: (*sku).into(), listing: LISTING, units: 5 })
            .collect();
        let options = ShopOptions { items, ..ShopOptions::new("shop", ShopKind::Walmart) };
        let shop = SimulatedShop::start(options).await.unwrap();
        let own = format!(", location_id = \"{}\"", marketplace::walmart::SHIP_NODE);
        let config = shop_config(&shop, WEBHOOKS).replace(&own, "");
        assert!(!config.contains("location_id"), "{config}");
        let cluster = Cluster::start(1, |node| {
            node.more = format!("\n[[channel]]\n{config}poll = {{ every = \"1s\" }}\n");
        })
        .await;
        let node = &cluster.nodes[0];
        // The shop sends no webhooks, so each order arrives together with its ship node.
        for orders in 1..=2 {
            shop.sell_one(skus.last().unwrap(), 1).unwrap();
            until_true("the order is polled", async || {
                node.get("/v1/orders?status=all").await["items"].as_array().unwrap().len() == orders
            })
            .await;
        }
        until_true("only a second ship node is reported", async || {
            node.get("/v1/channels/shop").await.to_string().contains("place_unknown")
                == (skus.len() > 1)
        })
        .await;
    }
}

// Quantities by supply source stand beside the one without a source, which would be sold too.
#[tokio::test(flavor = "multi_thread")]
async fn an_amazon_seller_has_two_supply_sources() {
    let market = Connected::start(ShopKind::Amazon, ["MUG@1", "MUG@2"], [0, 0]).await;
    sells_from_two_places(&market, true).await;
    assert_eq!(market.shop.available("MUG"), Some(0));
    market.shutdown().await;
}

// An Odoo has a location for each shop. Goods that leave the shop would be missing in the warehouse, and the ERP would be
// told to take them off there.
#[tokio::test(flavor = "multi_thread")]
async fn an_odoo_ships_from_two_locations() {
    let mut market = Connected::start(ShopKind::Odoo, ["MUG", "MUG@20"], [5, 3]).await;
    market.locations = ["main", "place-20"];
    let listed = market.channel(&["places", "shop", "--from-channel"]).unwrap();
    assert!(listed.contains("Outlet 20") && listed.contains("place-20"), "{listed}");
    market.list_and_count(&["MUG"]).await;
    // A sale is committed at the location that ships it.
    let order = market.sell(&["MUG@20"]);
    market.has([[5, 5], [3, 2]]).await;
    market.shop.ship(order).unwrap();
    market.has([[5, 5], [2, 2]]).await;
    let order = market.sell(&["MUG"]);
    market.shop.ship(order).unwrap();
    market.has([[4, 4], [2, 2]]).await;
    market.shows([4, 2]).await;
    assert_eq!(market.shop.pushes().len(), 0, "Odoo knows all of it");
    market.shutdown().await;
}

// The former location would keep selling the last quantity that it got.
#[tokio::test(flavor = "multi_thread")]
async fn a_former_default_location_is_set_to_zero() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let mut options = crate::support::seller::shop(ShopKind::Shopify, &["MUG"]);
    (options.endpoint, options.items[0].units) = (None, 9);
    options.add_place("70002").unwrap();
    let first = options.location_id;
    let store = SimulatedShop::start(options).await.unwrap();
    let more = format!("--set api.location_id={first} --opening shop --live --yes");
    connect(node, "shop", &store, &more).await.unwrap();
    let shows = async |expected: [i64; 2]| {
        until_true(&format!("one listing is left, and {expected:?} are shown"), async || {
            let sku = node.get("/v1/skus/MUG").await;
            sku["more_listings"]["shop"].is_null()
                && ["MUG", "MUG@70002"].map(|mug| store.available(mug)) == expected.map(Some)
        })
        .await;
    };
    // Another spelling of the same location changes nothing.
    let respelt =
        format!("channel connect shop --set api.location_id=gid://shopify/Location/{first}");
    say(node, &respelt).await.unwrap();
    store.sell_one("MUG", 1).unwrap();
    until_true("the sale is recorded", async || node.get("/v1/stock/MUG").await["available"] == 8)
        .await;
    shows([8, 9]).await;

    store.set_available("MUG@70002", 0).unwrap();
    say(node, "channel connect shop --set api.location_id=70002").await.unwrap();
    shows([0, 8]).await;
    assert_eq!(node.get("/v1/stock/MUG").await["available"], 8);
    assert_eq!(node.list("/v1/drifts", 10).await.len(), 0);
}

// Pushes follow the file at once, and the cluster would never learn of the change.
#[tokio::test(flavor = "multi_thread")]
async fn a_former_default_location_of_a_config_file_is_set_to_zero() {
    let mut market = Connected::start(ShopKind::Shopify, ["MUG", "MUG@2"], [0, 0]).await;
    // A listing that names no location follows the default one.
    let id = format!("gid://shopify/InventoryItem/{LISTING}");
    let listings = json!({ "listings": [{ "sku": "MUG", "channel": "shop", "id": id }] });
    let found = json!({ "id": "found", "kind": "adjustment", "sku": "MUG", "quantity": 5 });
    let movements = json!({ "movements": [found] });
    for (path, body) in [("/v1/listings", listings), ("/v1/movements", movements)] {
        let response = market.node().post(path, &body).await;
        assert_eq!(response.status, 200, "{}", response.text());
    }
    market.shows([5, 0]).await;

    let former = format!("Location/{}\"", market.shop.options().location_id);
    let node = &mut market.cluster.nodes[0];
    node.stop().await;
    assert!(node.more.contains(&former), "{}", node.more);
    node.more = node.more.replace(&former, "Location/2\"");
    node.start().await;
    market.shows([0, 5]).await;

    let receipt = json!({ "id": "more", "kind": "receipt", "sku": "MUG", "quantity": 2 });
    let response = market.node().post("/v1/movements", &json!({ "movements": [receipt] })).await;
    assert_eq!(response.status, 200, "{}", response.text());
    market.shows([0, 7]).await;
    market.shutdown().await;
}
