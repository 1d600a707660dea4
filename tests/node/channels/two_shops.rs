//! Promise: what goes wrong in one shop, or with the nodes' disks, neither closes another shop nor oversells it.

use std::fs;

use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::checkout::PairedCheckout;
use testkit::{Cluster, Node, TOKEN, stockraft, until, until_true};

use crate::support::console::{Browser, address};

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
        Self::open_kind(ShopKind::Shopify, settings).await
    }

    async fn open_kind(store_kind: ShopKind, settings: &str) -> Self {
        let item = |n: u64| ShopItem { sku: format!("P-{n}"), listing: 100 + n, units: 100 };
        let open = async |name, kind| {
            let items = (1..=12).map(item).collect();
            SimulatedShop::start(ShopOptions { items, ..ShopOptions::new(name, kind) }).await
        };
        let store = open("store", store_kind).await.unwrap();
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

    /// Types a number into a shop, and waits for its question.
    async fn edit(&self, shop: &SimulatedShop, sku: &str, units: i64) -> Value {
        let name = shop.options().name.as_str();
        shop.set_available(sku, units).unwrap();
        self.run(&["channel", "push", name, sku]);
        until(&format!("{name} has a question about {units} of {sku}"), async || {
            let mut all = self.node().list(&format!("/v1/drifts?channel={name}"), 100).await;
            all.retain(|drift| drift["sku"] == sku && drift["shown"] == units);
            all.pop()
        })
        .await
    }

    /// The items about differences.
    async fn alerts(&self) -> Vec<Value> {
        let list = self.node().get("/v1/attention").await;
        let groups = list["groups"].as_array().unwrap().iter();
        let own = groups.filter(|group| group["kind"] == "difference");
        own.flat_map(|group| group["items"].as_array().unwrap()).cloned().collect()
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
    assert_eq!(seller.alerts().await, Vec::<Value>::new(), "the other program is the one item");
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
        let listed = seller.run(&["stock", "list", "--only", "off_sale"]);
        assert_eq!(listed.contains("a draft order or a transfer"), aside > 0, "{listed}");
    }
    seller.close().await;
}

// One unit is broken, and somebody corrects the shop. An alert for each such unit would bury the real ones. But without
// any sign, nobody would know why the unit is off sale.
#[tokio::test(flavor = "multi_thread")]
async fn a_small_difference_is_shown_and_raises_no_alert() {
    let seller = Seller::open().await;
    let small = seller.edit(&seller.woo, SKU, 99).await;
    seller.show(99, 99).await;
    assert_eq!((&small["escalated"], seller.alerts().await), (&json!(false), Vec::new()));
    let console = Browser::sign_in(seller.node(), TOKEN).await;
    let home = console.page("overview").await;
    assert!(home.contains("1 open question") && home.contains("woo showed 99 of"), "{home}");
    assert!(!home.contains("card good"), "{home}");
    let product = console.page("stock/sku?sku=P-1").await;
    assert!(product.contains("My stock is right: 100 on sale"), "{product}");
    assert!(!product.contains("not updated yet"), "{product}");
    assert!(
        !product.contains("The shop sells it from") && !product.contains("are held for"),
        "{product}"
    );
    for command in [&["stock", "get", SKU][..], &["stock", "explain", "store", SKU]] {
        let said = seller.run(command);
        assert!(said.contains("lowered in the shop without an order"), "{said}");
    }

    let large = seller.edit(&seller.woo, "P-2", 80).await;
    let [alert] = &seller.alerts().await[..] else { panic!("only the large one is an alert") };
    let (text, cure) = (alert["text"].as_str().unwrap(), alert["cure"].as_str().unwrap());
    assert!(text.starts_with("woo showed 80 of") && text.ends_with("On sale now: 80."), "{text}");
    assert!(text.contains(large["shown_at"].as_str().unwrap()), "{text}");
    assert!(cure.contains("shop is right, 80 will") && cure.contains("right, 100 will"), "{cure}");
    until_true("Home has both questions", async || {
        console.page("overview").await.contains("2 open questions")
    })
    .await;
    let home = console.page("overview").await;
    assert!(home.matches("woo showed 80 of").count() == 1 && !home.contains("to decide"), "{home}");

    let hide = json!({ "id": alert["id"], "version": alert["version"] });
    assert_eq!(seller.node().post("/v1/attention/hide", &hide).await.status, 200);
    seller.store.sell(&[("P-2", 1)]).unwrap();
    until_true("the sale is recorded", async || seller.woo.available("P-2") == Some(79)).await;
    assert_eq!(seller.alerts().await, Vec::<Value>::new(), "a sale ends no dismissal");
    seller.close().await;
}

// A second decrease waits for orders before it replaces the question. A page that is open meanwhile has old numbers.
#[tokio::test(flavor = "multi_thread")]
async fn an_answer_to_an_outdated_question_leads_to_the_current_one() {
    // Shopify's missing units would wait three minutes for their orders.
    let seller = Seller::open_kind(ShopKind::WooCommerce, "").await;
    seller.edit(&seller.woo, SKU, 90).await;
    seller.show(90, 90).await;
    let console = Browser::sign_in(seller.node(), TOKEN).await;
    let page = console.page("stock/questions").await;
    assert!(!page.contains("is being checked"), "{page}");
    seller.woo.set_available(SKU, 85).unwrap();
    seller.run(&["channel", "push", "woo", SKU]);
    until_true("the question names the newer decrease", async || {
        console.page("stock/questions").await.contains("is being checked")
    })
    .await;
    let older = seller.edit(&seller.woo, SKU, 85).await;
    let answer = address(&page, "/console/attention/difference");
    let response = console.act(&format!("{answer}&accept=true")).await;
    assert!(response.contains("has changed, or the question was already answered"), "{response}");
    let page = console.page("stock/questions").await;
    assert!(page.contains("woo showed 85 of") && !page.contains("is being checked"), "{page}");
    assert_eq!(seller.node().get("/v1/stock/P-1").await["on_hand"], 100);

    // The lower number of a second shop holds after either answer to the older question.
    seller.show(85, 85).await;
    seller.edit(&seller.store, SKU, 80).await;
    seller.show(80, 80).await;
    let page = console.page("stock/questions").await;
    assert_eq!(page.matches("On sale now: 80, with 20 off sale").count(), 2, "{page}");
    assert_eq!(page.matches("Another question about this product").count(), 1, "{page}");
    let id = older["id"].as_str().unwrap();
    let reject = format!("/console/attention/difference?drift={id}&accept=false");
    let response = console.act(&reject).await;
    assert!(response.contains("Your stock stays as it is."), "{response}");
    let changes = seller.node().list("/v1/changes", 10).await;
    assert_eq!(changes[0]["name"], "Overruled woo", "no note follows the change");
    seller.close().await;
}

// A person types 120, sees it set back, and types 125, also into the other shop. The differences would add up to 170.
#[tokio::test(flavor = "multi_thread")]
async fn each_answer_gives_the_quantity_that_its_question_showed() {
    let seller = Seller::open().await;
    for (shop, units) in [(&seller.woo, 120), (&seller.woo, 125), (&seller.store, 125)] {
        let drift = seller.edit(shop, SKU, units).await;
        let numbers = ["on_sale", "if_accepted", "if_rejected"].map(|name| &drift[name]);
        assert_eq!(numbers, [100, units, 100], "{drift}");
        seller.show(100, 100).await;
    }
    let listed = seller.run(&["drift", "list"]);
    assert!(listed.contains("if_accepted") && listed.lines().count() == 3, "{listed}");
    let console = Browser::sign_in(seller.node(), TOKEN).await;
    let page = console.page("stock/sku?sku=P-1").await;
    assert_eq!(page.matches("The shop is right: 125 on sale").count(), 2, "{page}");
    until_true("both questions say that their shop was set back", async || {
        let page = console.page("stock/questions").await;
        page.matches("The shop was set back, and now shows 100.").count() == 2
    })
    .await;
    let mut changes = Vec::new();
    while let Some(drift) = seller.node().list("/v1/drifts", 10).await.pop() {
        let accept = format!("/v1/drifts/{}/accept", drift["id"].as_str().unwrap());
        let decided = seller.node().call("POST", &accept, None).await.unwrap();
        changes.push(decided["change"].as_u64().unwrap());
        seller.show(125, 125).await;
    }
    for change in changes.iter().rev() {
        seller.run(&["change", "undo", &change.to_string(), "--yes"]);
    }
    seller.show(100, 100).await;
    assert!(!seller.node().list("/v1/drifts", 10).await.is_empty());
    seller.close().await;
}

// Each row would need a visit to its product, and a slip of the hand would put missing units on sale for good.
#[tokio::test(flavor = "multi_thread")]
async fn a_selection_from_two_shops_is_answered_and_undone() {
    let seller = Seller::open().await;
    let mut selection = Vec::new();
    for (shop, sku, units) in
        [(&seller.woo, SKU, 90), (&seller.store, "P-2", 130), (&seller.woo, "P-3", 70)]
    {
        let drift = seller.edit(shop, sku, units).await;
        let id = drift["id"].as_str().unwrap();
        selection.push(format!("drift={id}%20{}", shop.options().name));
    }
    let listed = async || {
        let skus = seller.node().list("/v1/stock?only=off_sale", 2).await;
        skus.iter().map(|stock| stock["sku"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(listed().await, "P-1 P-3", "an increase keeps nothing off sale");
    let said = seller.run(&["stock", "list", "--only", "off_sale"]);
    assert!(said.contains("P-3") && !said.contains("P-2"), "{said}");
    seller.show(90, 90).await;

    let console = Browser::sign_in(seller.node(), TOKEN).await;
    for (page, rows) in [("stock/off-sale", 2), ("stock/questions", 3)] {
        assert_eq!(console.page(page).await.matches("name=\"drift\"").count(), rows, "{page}");
    }
    let reject = format!("/console/stock/off-sale?accept=false&{}", selection[..2].join("&"));
    let response = console.act(&format!("{reject}&drift=999999%20woo")).await;
    assert!(response.contains("Answered: 2 of 3 questions. The others have changed"), "{response}");
    assert_eq!(listed().await, "P-3");
    seller.show(100, 100).await;
    console.act(address(&response, "/console/stock/off-sale/undo")).await;
    assert_eq!(listed().await, "P-1 P-3");
    assert_eq!(seller.node().list("/v1/drifts", 10).await.len(), 3);
    seller.show(90, 90).await;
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
            json!({ "type": "status", "at_ms": runtime::clock::machine_ms(), "unchecked": 0 });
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
