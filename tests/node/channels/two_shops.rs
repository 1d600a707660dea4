//! Promise: what goes wrong in one shop, or with the nodes' disks, neither closes another shop nor oversells it.

use std::fs;

use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::checkout::PairedCheckout;
use testkit::{Cluster, Node, TOKEN, stockraft, until_true};

/// The SKU that the tests look at. There are eleven more.
const SKU: &str = "P-1";

/// A Shopify store and a `WooCommerce` shop that show 100 of each SKU, and their node.
struct Seller {
    store: SimulatedShop,
    woo: SimulatedShop,
    cluster: Cluster,
}

impl Seller {
    async fn open() -> Self {
        Self::open_with("").await
    }

    /// Opens both shops, with further settings for their channels.
    async fn open_with(settings: &str) -> Self {
        let item = |n: u64| ShopItem { sku: format!("P-{n}"), listing: 100 + n, units: 100 };
        let open = async |name, kind| {
            let items = (1..=12).map(item).collect();
            SimulatedShop::start(ShopOptions { items, ..ShopOptions::new(name, kind) }).await
        };
        let store = open("store", ShopKind::Shopify).await.unwrap();
        let woo = open("woo", ShopKind::WooCommerce).await.unwrap();
        let section = |shop| {
            let rate = "rate = { per_second = 50, burst = 50 }";
            format!("\n[[channel]]\n{}{rate}\n{settings}\n", shop_config(shop, ""))
        };
        let cluster = Cluster::start(1, |node| node.more = section(&store) + &section(&woo)).await;
        let node = &cluster.nodes[0];
        for shop in [&store, &woo] {
            shop.set_targets(&[shop_target(shop, &node.webhook_url(""))]).unwrap();
            let row = |item: &ShopItem| {
                let (id, settings) = shop_listing(shop, item);
                let mut row = json!({ "sku": item.sku, "channel": shop.options().name, "id": id });
                for (name, value) in settings {
                    row[name] = value.into();
                }
                row
            };
            let rows: Vec<Value> = shop.options().items.iter().map(row).collect();
            let response = node.post("/v1/listings", &json!({ "listings": rows })).await;
            assert_eq!(response.status, 200, "{}", response.text());
        }
        let count = |n| json!({ "id": format!("count-{n}"), "kind": "adjustment", "sku": format!("P-{n}"), "quantity": 100 });
        let counts = json!({ "movements": (1..=12).map(count).collect::<Vec<_>>() });
        assert_eq!(node.post("/v1/movements", &counts).await.status, 200);
        for shop in [&store, &woo] {
            let channel = format!("/v1/channels/{}", shop.options().name);
            until_true("the shop was read", async || {
                let stock = node.get("/v1/stock/P-12").await;
                stock["channels"][&shop.options().name]["observed"] == 100
                    && node.get(&channel).await["backlog"] == 0
            })
            .await;
        }
        Self { store, woo, cluster }
    }

    fn node(&self) -> &Node {
        &self.cluster.nodes[0]
    }

    /// Runs a command, which must succeed, and returns its output.
    fn run(&self, words: &[&str]) -> String {
        let url = format!("http://{}", self.node().admin().0);
        let done = stockraft().args(words).args(["--node", &url, "--token", TOKEN]).output();
        let done = done.unwrap();
        assert!(done.status.success(), "{words:?}: {}", String::from_utf8_lossy(&done.stderr));
        String::from_utf8(done.stdout).unwrap()
    }

    async fn show(&self, store: i64, woo: i64) {
        until_true(&format!("the shops show {store} and {woo}"), async || {
            (self.store.available(SKU), self.woo.available(SKU)) == (Some(store), Some(woo))
        })
        .await;
    }

    /// Loses the node's disk, and starts it again.
    async fn lose_disk(&mut self) {
        let node = &mut self.cluster.nodes[0];
        node.kill();
        fs::remove_dir_all(&node.data_dir).unwrap();
        node.start().await;
    }

    /// The numbers that a shop was told, of all SKUs.
    fn told(&self) -> usize {
        self.store.pushes().len() + self.woo.pushes().len()
    }

    async fn close(mut self) {
        self.cluster.nodes[0].stop().await;
        self.store.shutdown().await;
        self.woo.shutdown().await;
    }
}

// The backup believes that both shops show 100. If their 60 counted as unheard sales, both would be set to 0. If the
// ledger's 100 were pushed before the poll, 40 sold units would be on sale.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_shops_keep_their_right_quantities() {
    let (mut seller, dir) = (Seller::open().await, tempfile::tempdir().unwrap());
    let file = dir.path().join("monday.stockraft").display().to_string();
    seller.run(&["cluster", "backup", &file]);
    seller.store.sell(&[(SKU, 40)]).unwrap();
    seller.show(60, 60).await;
    seller.lose_disk().await;
    let told = seller.told();
    seller.run(&["cluster", "restore", &file]);
    until_true("the sale is booked, and both shops are read", async || {
        let stock = seller.node().get(&format!("/v1/stock/{SKU}")).await;
        let is_read = |shop: &str| stock["channels"][shop]["observed"] == 60;
        stock["available"] == 60 && is_read("store") && is_read("woo")
    })
    .await;
    assert_eq!(seller.told(), told, "{:?}", seller.woo.pushes());
    // A raise waits for the polls of both shops.
    seller.run(&["stock", "receive", SKU, "5"]);
    seller.show(65, 65).await;
    for shop in ["store", "woo"] {
        assert_eq!(seller.node().get(&format!("/v1/channels/{shop}")).await["missing"], 0);
    }
    seller.close().await;
}

// The first reading after a restore finds nothing missing, so a newer draft would go back on sale.
#[tokio::test(flavor = "multi_thread")]
async fn a_draft_from_after_the_backup_stays_off_sale() {
    let (mut seller, dir) = (Seller::open().await, tempfile::tempdir().unwrap());
    let file = dir.path().join("monday.stockraft").display().to_string();
    seller.run(&["cluster", "backup", &file]);
    seller.store.sell(&[(SKU, 40)]).unwrap();
    seller.show(60, 60).await;
    seller.lose_disk().await;
    seller.store.hold(SKU, 10).unwrap();
    seller.run(&["cluster", "restore", &file]);
    seller.show(50, 50).await;
    seller.run(&["stock", "receive", SKU, "5"]);
    seller.show(55, 55).await;
    assert_eq!(seller.node().get("/v1/channels/store").await["held"], 10);
    seller.close().await;
}

// Goods came in after the backup. Until a person has booked them again, the ledger's quantity is wrong.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_in_shadow_sends_nothing_until_a_person_says_so() {
    let (mut seller, dir) = (Seller::open().await, tempfile::tempdir().unwrap());
    let file = dir.path().join("monday.stockraft").display().to_string();
    seller.run(&["cluster", "backup", &file]);
    seller.run(&["stock", "receive", SKU, "500"]);
    seller.show(600, 600).await;
    for by_flag in [true, false] {
        if !by_flag {
            let more = &mut seller.cluster.nodes[0].more;
            *more = more.replace("rate =", "shadow = true\nrate =");
        }
        seller.lose_disk().await;
        let told = seller.told();
        let flag = by_flag.then_some("--shadow");
        let said = seller.run(&[&["cluster", "restore", &file], flag.as_slice()].concat());
        assert!(said.contains("stockraft channel live woo"), "{said}");
        // The plan is part of what was restored, so it outlives a crash.
        seller.cluster.nodes[0].kill();
        seller.cluster.nodes[0].start().await;
        until_true("both shops would be told the old quantity", async || {
            let stock = seller.node().try_get(&format!("/v1/stock/{SKU}")).await;
            let shadow =
                |shop: &str| stock.as_ref().map(|value| &value["channels"][shop]["shadow"]);
            [shadow("store"), shadow("woo")] == [Some(&json!(100)); 2]
        })
        .await;
        let explained = seller.run(&["stock", "explain", "woo", SKU]);
        assert!(
            explained.contains("shows 600 instead of 100: the shop is only watched"),
            "{explained}"
        );
        assert_eq!(seller.told(), told);
    }
    seller.run(&["stock", "receive", SKU, "499"]);
    seller.run(&["channel", "live", "woo"]);
    seller.show(600, 599).await;
    seller.close().await;
}

// An app sets a whole store to 0. Its units count as sold, which would close the other shop for minutes.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_writer_in_one_shop_does_not_close_the_other() {
    let seller = Seller::open().await;
    for item in &seller.store.options().items {
        seller.store.set_available(&item.sku, 0).unwrap();
    }
    seller.run(&["channel", "reconcile", "store"]);
    until_true("a person is told", async || {
        seller.run(&["channel", "status", "store"]).contains("from another program")
    })
    .await;
    seller.show(0, 100).await;
    seller.close().await;
}

// A draft's units are in the store's stock. The store does not sell them, and the other shop must not either.
#[tokio::test(flavor = "multi_thread")]
async fn units_that_one_shop_sets_aside_are_sold_nowhere() {
    let seller = Seller::open().await;
    for (aside, left) in [(30, 70), (0, 100)] {
        seller.store.hold(SKU, aside).unwrap();
        seller.run(&["channel", "push", "store", SKU]);
        seller.show(left, left).await;
        until_true("a poll has found no order", async || {
            seller.node().get("/v1/channels/store").await["held"] == aside
        })
        .await;
        let explained = seller.run(&["stock", "explain", "woo", SKU]);
        assert_eq!(explained.contains("a draft order or a transfer"), aside > 0, "{explained}");
    }
    seller.close().await;
}

// One unit is broken, and somebody corrects the shop. Without a drift, the unit would be on sale again for good. And a
// number that the shop no longer shows must not be booked.
#[tokio::test(flavor = "multi_thread")]
async fn one_unit_is_a_drift_and_is_read_again_before_it_is_booked() {
    // A product poll must not find the later edits before the decision does.
    let seller = Seller::open_with("poll = { products = \"0s\" }").await;
    seller.woo.set_available(SKU, 99).unwrap();
    seller.run(&["channel", "push", "woo", SKU]);
    let node = seller.node();
    until_true("it is a drift", async || !node.list("/v1/drifts", 1).await.is_empty()).await;
    seller.show(100, 100).await;
    let drift = node.list("/v1/drifts", 1).await.remove(0);
    let accept = format!("/v1/drifts/{}/accept", drift["id"].as_str().unwrap());
    seller.woo.set_available(SKU, 90).unwrap();
    let response = node.post(&accept, &json!({})).await;
    assert!(response.status == 422 && response.text().contains("shows 90"), "{}", response.text());
    seller.woo.set_available(SKU, 99).unwrap();
    let response = node.post(&accept, &json!({})).await;
    assert_eq!(response.status, 200, "{}", response.text());
    seller.show(99, 99).await;
    seller.close().await;
}

// Without webhooks, only the poll of products finds an edit before the next check of all listings.
#[tokio::test(flavor = "multi_thread")]
async fn an_accepted_edit_reaches_the_other_shop_and_can_be_undone() {
    let seller = Seller::open().await;
    let wrong =
        seller.node().post("/v1/channels/woo/settings", &json!({ "edits": "always" })).await;
    assert_eq!(wrong.status, 422, "{}", wrong.text());
    seller.run(&["channel", "set", "woo", "--edits", "accept"]);
    seller.woo.set_targets(&[]).unwrap();
    seller.run(&["channel", "catalogue", "woo", "--read"]);
    seller.woo.set_available(SKU, 124).unwrap();
    seller.show(124, 124).await;
    let change = seller.node().list("/v1/changes", 10).await.remove(0);
    assert_eq!(change["name"], "Edited in woo");
    seller.run(&["change", "undo", &change["id"].to_string(), "--yes"]);
    seller.show(100, 100).await;
    seller.close().await;
}

// Each product of the import would need a decision of its own.
#[tokio::test(flavor = "multi_thread")]
async fn an_import_in_a_shop_is_one_decision() {
    let seller = Seller::open().await;
    seller.run(&["channel", "set", "woo", "--edits", "ask"]);
    for n in 1..=12 {
        seller.woo.set_available(&format!("P-{n}"), 60).unwrap();
    }
    seller.run(&["channel", "reconcile", "woo"]);
    let drifts = async || seller.node().list("/v1/drifts", 100).await;
    until_true("all edits are listed", async || drifts().await.len() == 12).await;
    seller.show(60, 60).await;
    let attention = seller.node().get("/v1/attention").await;
    let group =
        attention["groups"].as_array().unwrap().iter().find(|value| value["kind"] == "difference");
    assert_eq!(group.unwrap()["total"], 1, "{attention}");
    assert!(seller.run(&["drift", "accept", "--channel", "woo", "--dry-run"]).contains("P-12"));
    assert_eq!(drifts().await[0]["withheld"], 40);
    let listed = drifts().await;
    let plugin = PairedCheckout::pair(seller.node(), "woo").await.unwrap();
    let held_edits = async || {
        let status =
            json!({ "type": "status", "at_ms": base::clock::machine_ms(), "unchecked": 0 });
        plugin.ask(seller.node(), &status).await.unwrap()["held_edits"].clone()
    };
    let newest: Vec<&Value> = listed.iter().rev().take(5).map(|drift| &drift["sku"]).collect();
    assert_eq!(held_edits().await, json!({ "count": 12, "skus": newest }));
    let ids = [3, 7].map(|row| listed[row]["id"].as_str().unwrap());
    for (shop, only) in [("woo", json!([])), ("store", json!(ids))] {
        let decision = json!({ "through": ids[1], "accept": false, "only": only });
        let response = seller.node().post(&format!("/v1/channels/{shop}/drifts"), &decision).await;
        assert_eq!((response.status, drifts().await.len()), (200, 12), "{decision}");
    }
    seller.run(&["drift", "accept", "--channel", "woo", "--only", &ids.join(","), "--yes"]);
    let left = drifts().await;
    assert_eq!(left.len(), 10);
    assert!(left.iter().all(|drift| !ids.contains(&drift["id"].as_str().unwrap())));
    seller.run(&["drift", "accept", "--channel", "woo", "--yes"]);
    assert_eq!(drifts().await, Vec::<Value>::new());
    assert_eq!(held_edits().await, json!({ "count": 0, "skus": [] }));
    assert_eq!(seller.node().get("/v1/stock/P-12").await["on_hand"], 60);
    seller.close().await;
}
