//! Promise: one command connects a shop of any kind for all nodes, no sale counts twice, and no credential can be read.

use std::path::Path;

use futures::future::join_all;
use marketplace::connect::shop_settings;
use marketplace::{ShopKind, SimulatedShop};
use serde_json::{Value, json};
use testkit::{CHANNEL, Cluster, Node, orders, unique, until, until_true};

use crate::orders::search::run;
use crate::support::seller::{shop, shows};

pub(crate) const KINDS: [ShopKind; 7] = [
    ShopKind::Shopify,
    ShopKind::WooCommerce,
    ShopKind::Amazon,
    ShopKind::Ebay,
    ShopKind::Walmart,
    ShopKind::Odoo,
    ShopKind::Generic,
];

/// A shop with so many units of one SKU. It sends webhooks only to its subscriptions.
pub(crate) async fn start(kind: ShopKind, sku: &str, units: i64) -> SimulatedShop {
    let mut options = shop(kind, &[sku]);
    options.items[0].units = units;
    (options.endpoint, options.rotates_tokens) = (None, kind == ShopKind::Shopify);
    SimulatedShop::start(options).await.unwrap()
}

pub(crate) async fn connect(
    node: &Node,
    name: &str,
    store: &SimulatedShop,
    more: &str,
) -> Result<String, String> {
    let settings =
        shop_settings(store).into_iter().map(|(key, value)| format!(" --set {key}={value}"));
    let (kind, settings) = (store.options().kind.as_str(), settings.collect::<String>());
    let fast = "--set rate.per_second=100 --set poll.every=2s";
    let exact = if kind == "walmart" { " --set api.deducts_shipped=true" } else { "" };
    say(node, format!("channel connect {name} --kind {kind}{settings}{exact} {fast} {more}").trim())
        .await
}

pub(super) async fn say(node: &Node, line: &str) -> Result<String, String> {
    run(node, &line.split(' ').collect::<Vec<_>>()).await
}

async fn notices(node: &Node) -> String {
    node.get("/v1/notices").await.to_string()
}

/// All bytes of all files below a directory.
fn bytes_below(dir: &Path) -> Vec<u8> {
    let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    entries
        .flat_map(|path| {
            if path.is_dir() { bytes_below(&path) } else { std::fs::read(path).unwrap_or_default() }
        })
        .collect()
}

// An open order came off twice if the stock was counted at the wrong moment, a deleted webhook went unnoticed, and each
// node needed the credentials in a file of its own.
#[tokio::test(flavor = "multi_thread")]
async fn shops_that_one_node_connects_are_pushed_by_another() {
    let mut cluster = Cluster::start(3, |_| {}).await;
    let shops = join_all(KINDS.map(async |kind| start(kind, kind.as_str(), 10).await)).await;
    let [first, _, third] = &cluster.nodes[..] else { unreachable!() };
    let more = format!("--webhook-url http://{} --opening shop --live --yes", third.public().0);
    let connected = shops.iter().map(async |store| {
        let name = &store.options().name;
        store.sell_one(name, 3).unwrap();
        let said = connect(first, name, store, &more)
            .await
            .unwrap_or_else(|said| panic!("{name}: {said}"));
        let level = first.get(&format!("/v1/stock/{name}")).await["locations"]["main"].clone();
        assert_eq!((&level["on_hand"], &level["available"]), (&json!(10), &json!(7)), "{said}");
    });
    join_all(connected).await;
    let told = notices(first).await;
    assert!(!told.contains("shortfall"), "{told}");
    let subscribed = |store: &SimulatedShop| {
        store.subscriptions().iter().filter(|subscription| subscription.is_on).count()
    };
    let before: Vec<usize> = shops.iter().map(subscribed).collect();
    assert_eq!(
        before.iter().filter(|count| **count > 0).count(),
        6,
        "all but the adapter: {before:?}"
    );
    shops[0].delete_subscriptions();
    shops[1..].iter().for_each(SimulatedShop::switch_off_subscriptions);
    until_true("the subscriptions are made anew", async || {
        shops.iter().map(subscribed).eq(before.iter().copied())
            && notices(first).await.matches("made anew").count() == 6
    })
    .await;

    // The refresh token that was given is used up by now.
    cluster.nodes[0].kill();
    shops[0].expire_tokens();
    let node = &cluster.nodes[1];
    for store in shops.iter().filter(|store| store.options().kind != ShopKind::Odoo) {
        let name = &store.options().name;
        until("a receipt is booked", async || {
            say(node, &format!("stock receive {name} 5 --id {name}")).await.ok()
        })
        .await;
    }
    for store in shops.iter().filter(|store| store.options().kind != ShopKind::Odoo) {
        shows(store, &[(&store.options().name, 12)]).await;
    }
    credentials_are_hidden_and_restored(cluster, &shops).await;
}

async fn credentials_are_hidden_and_restored(mut cluster: Cluster, shops: &[SimulatedShop]) {
    let node = &cluster.nodes[1];
    let files = tempfile::tempdir().unwrap();
    let [backup, key] = ["backup", "key"].map(|name| files.path().join(name).display().to_string());
    say(node, &format!("cluster backup {backup}")).await.unwrap();
    let mut seen = std::fs::read(&backup).unwrap();
    say(node, &format!("cluster export-key {key}")).await.unwrap();
    assert!(
        !String::from_utf8_lossy(&seen).contains(std::fs::read_to_string(&key).unwrap().trim())
    );
    for name in KINDS.map(ShopKind::as_str) {
        for path in ["", "/connection"] {
            seen.extend(node.get(&format!("/v1/channels/{name}{path}")).await.to_string().bytes());
        }
    }
    seen.extend(cluster.nodes.iter().flat_map(|node| bytes_below(&node.dir)));
    let seen = String::from_utf8_lossy(&seen);
    let given = shops
        .iter()
        .flat_map(shop_settings)
        .filter(|(key, _)| key.contains("secret") || key.ends_with("token"));
    let made = shops
        .iter()
        .flat_map(SimulatedShop::subscriptions)
        .map(|subscription| subscription.secret)
        .filter(|of| !of.is_empty());
    let secrets: std::collections::BTreeSet<String> =
        given.map(|(_, value)| value).chain(made).collect();
    assert_eq!(secrets.iter().find(|secret| seen.contains(*secret)), None);

    cluster.nodes.iter_mut().for_each(Node::kill);
    let node = &mut cluster.nodes[0];
    std::fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    say(node, &format!("cluster restore {backup}")).await.unwrap();
    assert!(
        say(node, "channel status woocommerce")
            .await
            .unwrap()
            .contains("stockraft channel connect woocommerce")
    );
    assert!(say(node, "channel connect woocommerce").await.is_err());
    say(node, &format!("cluster import-key {key}")).await.unwrap();
    say(node, "channel connect woocommerce").await.unwrap();
}

// The second shop overwrote the count of the first, a shop under two names sold each unit twice, and a changed address
// would have been sent the stored credentials.
#[tokio::test(flavor = "multi_thread")]
async fn mistakes_are_named_and_change_nothing() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let (woo, ebay) =
        (start(ShopKind::WooCommerce, "MUG", 10).await, start(ShopKind::Ebay, "MUG", 4).await);
    let refuses = |said: Result<String, String>, words: &str| {
        assert!(said.as_ref().is_err_and(|said| said.contains(words)), "{words}: {said:?}");
    };
    refuses(
        say(node, "channel connect woo --kind woocommerce").await,
        "api.consumer_key is missing",
    );
    refuses(connect(node, "woo", &woo, "--set api.consumer_secret=a-wrong-secret").await, "key");
    assert_eq!(node.try_get("/v1/channels/woo").await, None);

    // The shop posts its key when the seller opens its page.
    let settings =
        json!({ "api.base_url": woo.url(), "webhook_url": format!("http://{}", node.public().0) });
    let page = node
        .post("/v1/channels/woo/consent", &json!({ "kind": "woocommerce", "settings": settings }))
        .await
        .json();
    let opened = tokio::process::Command::new("curl")
        .args(["-sS", "--noproxy", "*", page["url"].as_str().unwrap()])
        .output();
    assert!(opened.await.unwrap().status.success());
    let ends =
        &runtime::clock::rfc3339(runtime::clock::now_ms() + 13 * state::limits::DAY_MS)[..10];
    let by_consent = format!(
        "channel connect woo --kind woocommerce --set credential_ends={ends} --set poll.every=2s"
    );
    let (first, second) = tokio::join!(say(node, &by_consent), connect(node, "ebay", &ebay, ""));
    first.unwrap();
    assert!(second.unwrap().contains("A poll every 2 s"));
    assert!(notices(node).await.contains(&format!("a credential ends on {ends}")));
    refuses(connect(node, "twin", &woo, "").await, "connected already as \"woo\"");
    refuses(
        say(node, "channel connect woo --api base_url=http://127.0.0.1:1").await,
        "must be given again",
    );
    refuses(
        say(node, "channel connect woo --webhook-url https://me:pass@a.example").await,
        "password",
    );
    let response: Value = node.get("/v1/channels/woo/connection").await;
    assert_eq!(
        node.send("PUT", "/v1/channels/woo/connection", Some(&response)).await.unwrap().status,
        200
    );

    say(node, "channel connect woo --opening shop").await.unwrap();
    refuses(say(node, "channel connect ebay --opening shop --live").await, "1 quantities differ");
    assert_eq!(
        (node.get("/v1/stock/MUG").await["on_hand"].clone(), ebay.available("MUG")),
        (json!(10), Some(4))
    );
    say(node, "channel connect ebay --opening ledger --live").await.unwrap();
    shows(&ebay, &[("MUG", 10)]).await;
    // What the shop was told is no count.
    for line in
        ["channel close ebay", "channel shadow ebay", "channel connect ebay --opening shop --yes"]
    {
        say(node, line).await.unwrap();
        shows(&ebay, &[("MUG", 0)]).await;
    }
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 10);
    say(node, "channel remove woo --abandon").await.unwrap();
    until_true("its webhooks are deleted", async || woo.subscriptions().is_empty()).await;
}

// A shop that had sold ahead of stock gave the ledger units that nobody had.
#[tokio::test(flavor = "multi_thread")]
async fn units_that_a_shop_owes_are_not_counted() {
    let cluster = Cluster::start(1, |_| {}).await;
    let store = start(ShopKind::WooCommerce, "MUG", 3).await;
    store.sell_one("MUG", 3).unwrap();
    store.set_available("MUG", -1).unwrap();
    connect(&cluster.nodes[0], "woo", &store, "--opening shop --live").await.unwrap();
    assert_eq!(cluster.nodes[0].get("/v1/stock/MUG").await["on_hand"], 2);
}

// Webhooks wait at the port while a node starts. WooCommerce never repeats one, so a 503 would leave its sale to the next poll.
#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_node_accepts_the_webhooks_that_waited_for_it() {
    let mut cluster = Cluster::start(1, |node| node.channels.clear()).await;
    let node = &mut cluster.nodes[0];
    let store = start(ShopKind::Shopify, "MUG", 100).await;
    connect(node, CHANNEL, &store, "--opening shop").await.unwrap();
    let secret = store.options().secret.clone();
    for _ in 0..3 {
        node.stop().await;
        node.try_spawn().unwrap();
        let first_status = async |_| {
            let order = orders::create(unique(), "MUG", 1);
            let webhook = orders::Webhook { secret: secret.clone(), ..order };
            until("a response", async || Some(node.webhook(&webhook).await.ok()?.status)).await
        };
        assert_eq!(join_all((0..8).map(first_status)).await, [200; 8]);
    }
}

// The report of shadow mode outlasted it, so `--live` ended with the advice to go live.
#[tokio::test(flavor = "multi_thread")]
async fn a_live_odoo_reports_unreadable_tills_and_no_shadow_mode() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let mut options = shop(ShopKind::Odoo, &["MUG"]);
    options.endpoint = None;
    options.missing_scopes = ["point_of_sale.group_pos_user".to_string()].into();
    let odoo = SimulatedShop::start(options).await.unwrap();
    connect(node, "erp", &odoo, "--set odoo.deliveries=true --opening shop --yes").await.unwrap();
    let status = async || node.get("/v1/channels/erp/connection").await.to_string();
    until_true("the tills are named", async || status().await.contains("tills_unreadable")).await;
    say(node, "channel live erp --yes").await.unwrap();
    let live = status().await;
    assert!(!live.contains("deliveries_in_shadow"), "{live}");
}

// A mistyped SKU in a shop would become a product of the ledger unnoticed.
#[tokio::test(flavor = "multi_thread")]
async fn commands_report_the_skus_that_linking_creates() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let command = |words: &str| {
        crate::support::command::run(&mut crate::support::command::at(node, words)).ends(0, "").said
    };
    let store = start(ShopKind::Generic, "TEAPOT", 10).await;
    connect(node, "webshop", &store, "--linking match").await.unwrap();
    let first = command("channel catalogue webshop --linking create");
    assert!(first.contains("created 1 SKU:"), "{first}");
    let again = command("channel connect webshop");
    assert!(!again.contains("created 1 SKU"), "{again}");
}
