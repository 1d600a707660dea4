//! Promise: shops that ask before a payment sell a last unit exactly once.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use futures::future::join_all;
use marketplace::connect::{shop_config, shop_target};
use marketplace::{ShopKind, ShopOptions, SimulatedShop};
use runtime::clock::{machine_ms, rfc3339};
use serde_json::{Value, json};
use testkit::checkout::{PairedCheckout, hold};
use testkit::{CHANNEL, Cluster, Node, WRITER, until, until_true};

use crate::orders::search::run;
use crate::support::seller::{Seller, shop, shows};

const RACES: usize = 40;
const NAMES: [&str; 2] = ["east", "west"];

fn status(unchecked: u64) -> Value {
    json!({ "type": "status", "at_ms": machine_ms(), "unchecked": unchecked })
}

/// Repeats a request, because an election may refuse it.
async fn post(node: &Node, path: &str, body: Value) {
    until(path, async || node.call("POST", path, Some(&body)).await.ok()).await;
}

/// Starts three nodes, and two shops that both show the only unit of each SKU.
async fn open(skus: &[&str]) -> (Cluster, Vec<SimulatedShop>) {
    let (mut shops, mut config) = (Vec::new(), String::new());
    for name in NAMES {
        let options = ShopOptions { name: name.into(), ..shop(ShopKind::WooCommerce, skus) };
        let shop = SimulatedShop::start(options).await.unwrap();
        config.extend([
            "\n[[channel]]\nrate = { per_second = 100, burst = 100 }\n",
            &shop_config(&shop, ""),
        ]);
        shops.push(shop);
    }
    let cluster = Cluster::start(3, |node| node.more.clone_from(&config)).await;
    let receipt = |sku| json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": 1 });
    let movements: Vec<_> = skus.iter().map(receipt).collect();
    post(&cluster.nodes[0], "/v1/movements", json!({ "movements": movements })).await;
    for (shop, name) in shops.iter().zip(NAMES) {
        let targets = cluster.nodes.iter().map(|node| shop_target(shop, &node.webhook_url("")));
        shop.set_targets(&targets.collect::<Vec<_>>()).unwrap();
        let items = shop.options().items.iter();
        let listings: Vec<_> = items
            .map(|item| json!({ "sku": item.sku, "channel": name, "id": item.listing.to_string() }))
            .collect();
        post(&cluster.nodes[0], "/v1/listings", json!({ "listings": listings })).await;
        shows(shop, &skus.iter().map(|sku| (*sku, 1)).collect::<Vec<_>>()).await;
    }
    (cluster, shops)
}

// Without the request, both shops sell nearly each of these units.
#[tokio::test(flavor = "multi_thread")]
async fn each_last_unit_is_sold_once_while_the_leader_is_killed() {
    let skus: Vec<_> = (0..RACES).map(|n| format!("LAST-{n}")).collect();
    let (mut cluster, shops) = open(&skus.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let paired = join_all(
        NAMES.map(async |name| PairedCheckout::pair(&cluster.nodes[0], name).await.unwrap()),
    )
    .await;
    until_true("the shop knows each region", async || {
        paired[0].ask(&cluster.nodes[0], &status(0)).await.unwrap()["urls"][2].is_string()
    })
    .await;
    let mut refused = 0;
    for (race, sku) in skus.iter().enumerate() {
        // On a busy machine, the second shop may be lowered before its buyer comes.
        let orders: Vec<_> =
            (0..2).filter_map(|n| Some((n, shops[n].check_out(&[(sku, 1)]).ok()?))).collect();
        let requests: Vec<_> = orders
            .iter()
            .map(|(n, order)| (*n, hold(&shops[*n], &order.to_string(), sku)))
            .collect();
        let ask = async |cluster: &Cluster| {
            let running: Vec<_> = cluster.nodes.iter().filter(|node| node.runs()).collect();
            join_all(
                requests
                    .iter()
                    .map(|(n, body)| paired[*n].ask(running[(race + n) % running.len()], body)),
            )
            .await
        };
        let responses = ask(&cluster).await;
        if race == RACES / 2 {
            let leader = cluster.leader().await;
            cluster.nodes[leader].kill();
            assert_eq!(ask(&cluster).await, responses, "a retry after a lost response");
        }
        // A refused order stays pending, which is the worst that a shop can do.
        for ((n, order), response) in orders.into_iter().zip(responses) {
            if response.unwrap()["result"] == "refused" {
                refused += 1;
            } else {
                shops[n].pay(order).unwrap();
            }
        }
        let all = shops.iter().flat_map(SimulatedShop::open_orders);
        assert_eq!(
            all.filter(|order| order.is_paid && order.lines[0].0 == *sku).count(),
            1,
            "{sku}"
        );
    }
    assert!(refused > 0, "there was no race");
    cluster.nodes.retain(Node::runs);
    let node = &cluster.nodes[0];
    until_true("each order has taken over its hold, and each refusal is counted", async || {
        let (stock, channels) =
            (node.list("/v1/stock", 100).await, node.list("/v1/channels", 100).await);
        let prevented =
            channels.iter().map(|value| value["checkout"]["oversells_prevented"].as_u64().unwrap());
        stock.iter().filter(|sku| sku["committed"] == 1).count() == RACES
            && channels.iter().all(|channel| channel["held"] == 0)
            && prevented.sum::<u64>() == refused
    })
    .await;

    cluster.nodes[1].kill();
    let alone = paired[0].send(&cluster.nodes[0], &hold(&shops[0], "late", &skus[0])).await;
    assert_eq!(alone.unwrap().status, 503, "a node without a majority decides nothing");
}

// A stranger or a staging copy would take goods off sale, and other shops would sell a held unit.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_paired_shop_holds_units() {
    let options = [ShopKind::WooCommerce, ShopKind::Generic].map(|kind| shop(kind, &["MUG"]));
    let seller = Seller::open(options.into(), "").await;
    seller.book("receipt", &["MUG"], 1).await;
    shows(&seller.shops[1], &[("MUG", 1)]).await;
    let (node, request) = (seller.node(), hold(&seller.shops[0], "7", "MUG"));
    let woo = PairedCheckout::pair(node, "woocommerce").await.unwrap();
    let own = PairedCheckout::pair(node, "generic").await.unwrap();
    let staging = vec![("x-wc-webhook-source", "https://staging.shop.example/")];
    for (sender, expected) in [
        (PairedCheckout { key: own.key.clone(), ..woo.clone() }, 401),
        (PairedCheckout { age_s: 600, ..woo.clone() }, 401),
        (PairedCheckout { headers: staging, ..woo.clone() }, 403),
        (PairedCheckout { path: "/checkout/nobody".into(), ..woo.clone() }, 404),
        (PairedCheckout { path: format!("/checkout/{CHANNEL}"), ..woo.clone() }, 404),
    ] {
        assert_eq!(sender.send(node, &request).await.unwrap().status, expected);
    }
    for (field, value) in [
        ("type", json!("buy")),
        ("order", json!("")),
        ("at_ms", json!(machine_ms() / 1_000)),
        ("hold_s", json!(0)),
        ("lines", json!([{ "listing": "1", "quantity": -1 }])),
    ] {
        let mut wrong = request.clone();
        wrong[field] = value;
        assert_eq!(woo.send(node, &wrong).await.unwrap().status, 400, "{field}");
    }
    assert_eq!(node.get("/v1/channels/woocommerce/checkout").await["status"], "off");

    assert_eq!(woo.ask(node, &request).await.unwrap()["result"], "held");
    shows(&seller.shops[1], &[("MUG", 0)]).await;
    let rejection = own.ask(node, &hold(&seller.shops[1], "8", "MUG")).await.unwrap();
    assert_eq!(rejection["lacking"], json!([{ "listing": "MUG", "available": 0 }]));
    let release = json!({ "type": "release", "at_ms": machine_ms(), "order": "7" });
    assert_eq!(woo.ask(node, &release).await.unwrap()["result"], "released");
    shows(&seller.shops[1], &[("MUG", 1)]).await;

    let data = json!({ "order": "9", "lines": [{ "id": "1", "sku": "MUG", "quantity": 1 }] });
    let event =
        json!({ "type": "order.created", "timestamp": rfc3339(machine_ms()), "data": data });
    PairedCheckout { path: "/checkout/generic/events".into(), ..own }
        .ask(node, &event)
        .await
        .unwrap();
    seller.has("MUG", "committed", 1).await;
    woo.ask(node, &status(2)).await.unwrap();
    seller.reports("woocommerce", "checkouts_unchecked").await;
    assert!(
        run(node, &["channel", "checkout", "woocommerce"]).await.unwrap().contains("protected")
    );
}

// A leaked code would keep goods off sale for a month.
#[tokio::test(flavor = "multi_thread")]
async fn a_person_revokes_a_pairing_and_releases_its_holds() {
    let options = [ShopKind::WooCommerce, ShopKind::Generic].map(|kind| shop(kind, &["MUG"]));
    let seller = Seller::open(options.into(), "").await;
    seller.book("receipt", &["MUG"], 2).await;
    shows(&seller.shops[1], &[("MUG", 2)]).await;
    let node = seller.node();
    let leaked = PairedCheckout::pair(node, "woocommerce").await.unwrap();
    for order in ["7", "8"] {
        leaked.ask(node, &hold(&seller.shops[0], order, "MUG")).await.unwrap();
    }
    shows(&seller.shops[1], &[("MUG", 0)]).await;
    run(node, &["access", "revoke", "pairing.woocommerce"]).await.unwrap();
    assert!(!run(node, &["access", "list"]).await.unwrap().contains("pairing"));
    let renewed = PairedCheckout::pair(node, "woocommerce").await.unwrap();
    renewed.ask(node, &status(0)).await.unwrap();
    assert_eq!(leaked.send(node, &status(0)).await.unwrap().status, 401);

    assert_eq!(node.list("/v1/checkout-holds", 1).await.len(), 2);
    assert!(run(node, &["order", "holds"]).await.unwrap().contains("MUG"));
    let release = ["order", "release", "woocommerce", "7"];
    run(node, &release).await.unwrap();
    assert!(run(node, &release).await.unwrap_err().contains("no checkout holds"));
    shows(&seller.shops[1], &[("MUG", 1)]).await;
}

// Without polls, only the report can prove an edit. A repeat must not count, but a number that a restored log reuses must.
#[tokio::test(flavor = "multi_thread")]
async fn a_reported_write_reaches_the_other_shop_once() {
    let options = NAMES
        .map(|name| ShopOptions { name: name.into(), ..shop(ShopKind::WooCommerce, &["MUG"]) });
    let settings = "[[channel]]\nedits = \"accept\"\npoll = { every = \"0s\" }\nrate = { per_second = 100, burst = 100 }";
    let adapt = |node: &mut Node| node.more = node.more.replace("[[channel]]", settings);
    let seller = Seller::start(options.into(), adapt).await;
    let (node, east) = (seller.node(), &seller.shops[0]);
    seller.book("receipt", &["MUG"], 10).await;
    seller.list(&seller.listings()).await;
    let both_show = async |units: i64| {
        for shop in &seller.shops {
            shows(shop, &[("MUG", units)]).await;
        }
        seller.has("MUG", "on_hand", units).await;
    };
    both_show(10).await;
    let mut events = PairedCheckout::pair(node, "east").await.unwrap();
    events.path.push_str("/events");
    events.headers.push(("x-wc-webhook-topic", "stock.written"));
    let mut writes = Vec::new();
    let mut write = async |token: &str, old: i64, new: i64| {
        east.set_available("MUG", new).unwrap();
        writes.push(json!({
            "number": 1, "token": token, "listing": 1, "old": old, "new": new, "origin": "person", "at_ms": machine_ms(),
        }));
        let report = json!({ "writes": writes, "now_ms": machine_ms() });
        let response = events.send(node, &report).await.unwrap();
        assert!((200..300).contains(&response.status), "{}", response.text());
    };
    for (token, old, new) in [("a", 10, 16), ("b", 16, 13)] {
        write(token, old, new).await;
        both_show(new).await;
    }

    run(node, &["channel", "set", "east", "--edits", "ask"]).await.unwrap();
    write("c", 13, 20).await;
    let drift = until("a question names the author", async || {
        let drift = node.list("/v1/drifts", 10).await.pop()?;
        (drift["cause"] == "The shop reported a change by a person.").then_some(drift)
    })
    .await;
    assert_eq!(drift["pending"], false, "no restock explains a person's number: {drift}");
}

// WordPress announces no update of an uploaded plugin, so a shop would keep an old one unnoticed.
#[tokio::test]
async fn only_an_older_plugin_is_offered_the_update() {
    const PATH: &str = "/v1/channels/woo/checkout";
    const CONFIG: &str = r#"
[[channel]]
name = "woo"
kind = "woocommerce"
secrets = ["woo-0123456789abcdef"]
orders = { original_keys = ["_imported"] }
"#;
    let cluster = Cluster::start(1, |node| node.more = CONFIG.into()).await;
    let node = &cluster.nodes[0];
    let woo = until("the pairing", async || PairedCheckout::pair(node, "woo").await.ok()).await;
    assert!(node.get(PATH).await["plugin_update"].is_null());
    assert_eq!(woo.ask(node, &status(0)).await.unwrap()["original_keys"], json!(["_imported"]));
    let newest = until("the offer", async || {
        node.get(PATH).await["plugin_update"].as_str().map(String::from)
    })
    .await;
    for (version, is_valid, is_offered) in [
        (newest.as_str(), true, false),
        ("0.99.0", true, true),
        ("10.0.0", true, false),
        ("10.0.0.1", false, true),
    ] {
        let mut request = status(0);
        request["plugin_version"] = json!(version);
        assert_eq!(woo.ask(node, &request).await.unwrap()["reads_writes"], is_valid);
        let details = node.get(PATH).await;
        assert_eq!(details["plugin_version"].as_str(), is_valid.then_some(version));
        assert_eq!(details["plugin_update"].is_string(), is_offered, "{version}");
        let table = run(node, &["channel", "checkout", "woo"]).await.unwrap();
        assert_eq!(table.contains(version), is_valid, "{table}");
        assert!(!is_offered || table.contains(&newest), "{table}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plugin_passes_its_own_tests() {
    if !testkit::skip::lacks(&["phpunit"]) {
        let mut phpunit = std::process::Command::new("phpunit");
        crate::support::command::run(phpunit.args(["-c", "tests/woocommerce"])).ends(0, "OK");
    }
}

fn files(path: &Path) -> BTreeMap<PathBuf, String> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => [(path.into(), fs::read_to_string(path).unwrap())].into(),
    }
}

// A file that the zip lacks would break each shop that installs it.
#[tokio::test]
async fn the_plugin_is_whole_and_only_an_admin_pairs_it() {
    let seller = Seller::start(vec![shop(ShopKind::WooCommerce, &["MUG"])], |_| {}).await;
    let (node, file) = (seller.node(), seller.node().dir.join("plugin.zip"));
    let save = async |name| {
        run(node, &["channel", "checkout", name, "--plugin", file.to_str().unwrap()]).await
    };
    save("woocommerce").await.unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/woocommerce");
    let mut zip = zip::ZipArchive::new(fs::File::open(&file).unwrap()).unwrap();
    let mut expected = files(&root.join("stockraft"));
    let main = expected.get_mut(&root.join("stockraft/stockraft.php")).unwrap();
    main.insert_str(main.find(" * Version:").unwrap(), " * Update URI: false\n");
    for (path, text) in &expected {
        let name = path.strip_prefix(&root).unwrap().to_str().unwrap();
        assert_eq!(io::read_to_string(zip.by_name(name).expect(name)).unwrap(), *text);
    }
    assert_eq!(zip.len(), expected.len());

    assert!(save(CHANNEL).await.unwrap_err().contains("no plugin"));
    let rejection = run(node, &["channel", "checkout", CHANNEL, "--pair"]).await.unwrap_err();
    assert!(rejection.contains("cannot be refused"), "{rejection}");
    let (path, token) = ("/v1/channels/woocommerce/checkout/pairing", format!("Bearer {WRITER}"));
    assert_eq!(node.api("POST", path, &[("authorization", &token)], "").await.unwrap().status, 403);
}
