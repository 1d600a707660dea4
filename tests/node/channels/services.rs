//! Promise: ordinary accounts finish connecting, and a service's own reason is shown if they cannot.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use testkit::http::Http;
use testkit::{Cluster, Node, until_true};

use super::connect::{connect, say};
use crate::support::seller::{shop, shows};

/// A shop with 5 units of each SKU, which sends webhooks only to its subscriptions.
async fn start(kind: ShopKind, skus: &[&str], adapt: impl Fn(&mut ShopOptions)) -> SimulatedShop {
    let mut options = ShopOptions { endpoint: None, ..shop(kind, skus) };
    options.items.iter_mut().for_each(|item| item.units = 5);
    adapt(&mut options);
    SimulatedShop::start(options).await.unwrap()
}

async fn condition(node: &Node, channel: &str, code: &str) -> Option<Value> {
    let details = node.get(&format!("/v1/channels/{channel}")).await;
    details["conditions"].as_array().unwrap().iter().find(|item| item["code"] == code).cloned()
}

// One report that failed, or one in Shift JIS, kept the whole account from connecting.
#[tokio::test(flavor = "multi_thread")]
async fn a_failing_report_is_named_and_the_rest_is_linked() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let amazon = start(ShopKind::Amazon, &["マグ"], |options| {
        options.amazon.failing_marketplace = Some("A2EUQ1WTGCTBG2".into());
        options.amazon.has_japanese_reports = true;
    });
    let amazon = amazon.await;
    connect(node, "amazon", &amazon, "--opening shop").await.unwrap();
    assert!(say(node, "stock get マグ").await.unwrap().contains('5'));
    let partial = condition(node, "amazon", "catalogue_partial").await.unwrap();
    assert!(partial["reason"].as_str().unwrap().contains("A2EUQ1WTGCTBG2"), "{partial}");

    let ends = async || {
        node.get("/v1/channels/amazon/connection").await["settings"]["credential_ends"].clone()
    };
    let in_180_days =
        runtime::clock::rfc3339(runtime::clock::now_ms() + 180 * state::limits::DAY_MS);
    assert_eq!(ends().await.as_str().unwrap()[..4], in_180_days[..4]);
    say(node, "channel connect amazon --set credential_ends=2099-01-02").await.unwrap();
    say(node, "channel connect amazon --set poll.every=3s").await.unwrap();
    assert_eq!(ends().await, "2099-01-02");

    let expired =
        start(ShopKind::Amazon, &[], |options| options.amazon.is_secret_expired = true).await;
    let said = connect(node, "expired", &expired, "").await.unwrap_err();
    assert!(said.contains("LWA secret token you provided has expired"), "{said}");
}

// Each listing without a custom label took one of the day's 5,000 calls, and orders were polled by the same budget.
#[tokio::test(flavor = "multi_thread")]
async fn six_thousand_listings_connect_within_a_tenth_of_the_day() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let ebay = start(ShopKind::Ebay, &[], |options| {
        for n in 1..=6_000 {
            options.items.push(ShopItem { sku: format!("T{n}"), listing: n, units: 5 });
            options.parents.insert(n, 100_000 + n);
            options.ebay.seller_hub.insert(100_000 + n);
        }
        options.ebay.trading_calls_max = 500;
    });
    let ebay = ebay.await;
    let said = connect(node, "ebay", &ebay, "--set poll.every= --opening shop").await.unwrap();
    assert_eq!(ebay.stats().throttled, 0);
    assert_eq!(node.get("/v1/channels/ebay").await["per_day"], 5_000);
    assert_eq!(node.get("/v1/stock/T6000").await["available"], 5);
    assert!(said.contains("A poll every 30 s"), "{said}");
    let connection = node.get("/v1/channels/ebay/connection").await;
    assert_eq!(connection["delay"]["poll_every_ms"], 30_000);
    assert_eq!(connection["delay"]["service_lag"], "until_paid");
    assert_eq!(connection["delay"]["shortened_by"], "add_webhooks");
    assert_eq!(node.get("/v1/channels/ebay").await["polls"]["every_ms"], 30_000);
}

// The Inventory API has its own quota, so the end of the Trading API's must not stop its listings.
#[tokio::test(flavor = "multi_thread")]
async fn a_used_up_quota_stops_only_its_own_listings() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let ebay = start(ShopKind::Ebay, &["HUB", "ITEM", "A/B"], |options| {
        options.ebay.seller_hub.extend([1, 3]);
        options.ebay.invalid_labels.insert("A/B".into());
    });
    let ebay = ebay.await;
    connect(node, "ebay", &ebay, "--opening shop --live").await.unwrap();
    assert!(say(node, "stock get A/B").await.unwrap().contains('5'));
    say(node, "channel set ebay --per-day 1").await.unwrap();
    for sku in ["HUB", "ITEM"] {
        say(node, &format!("stock receive {sku} 2")).await.unwrap();
    }
    shows(&ebay, &[("ITEM", 7), ("HUB", 5)]).await;
    say(node, "channel set ebay --per-day 5000").await.unwrap();
    shows(&ebay, &[("HUB", 7)]).await;
}

// eBay enables a keyset only after the challenge, and the node responded to that only for a connected channel.
#[tokio::test(flavor = "multi_thread")]
async fn a_challenge_is_met_before_its_channel_exists() {
    let cluster = Cluster::start(3, |_| {}).await;
    let [first, _, third] = &cluster.nodes[..] else { unreachable!() };
    let public = format!("http://{}", third.public().0);
    let line = format!(
        "channel connect ebay --kind ebay --webhook-url {public} --challenge --output json"
    );
    let details: Value = serde_json::from_str(&say(first, &line).await.unwrap()).unwrap();
    let [endpoint, token] = ["endpoint", "token"].map(|key| details[key].as_str().unwrap());
    assert_eq!(endpoint, format!("{public}/webhooks/ebay"));
    let expected = marketplace::hex(&Sha256::digest(format!("abc{token}{endpoint}")));
    let is_met = async || {
        let request = hyper::Request::get(format!("{endpoint}?challenge_code=abc"));
        let response = Http::new().exchange(request.body("".into()).unwrap()).await.unwrap();
        response.status == 200 && response.json() == json!({ "challengeResponse": expected })
    };
    until_true("the draft responds", is_met).await;
    let ebay = start(ShopKind::Ebay, &["MUG"], |_| {}).await;
    connect(first, "ebay", &ebay, "").await.unwrap();
    until_true("the channel has kept the token", is_met).await;
    assert!(say(first, &line).await.unwrap_err().contains("exists"));
}

// An agency's app got "400 Bad Request", and nothing obtained the refresh token that it needs.
#[tokio::test(flavor = "multi_thread")]
async fn an_app_of_another_organisation_gets_consent() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let store = start(ShopKind::Shopify, &["MUG"], |options| options.is_foreign_app = true).await;
    let said = connect(node, "shop", &store, "").await.unwrap_err();
    assert!(said.contains("shop_not_permitted") && said.contains("--consent"), "{said}");
    let mut settings: Value = marketplace::connect::shop_settings(&store).into_iter().collect();
    settings["api.redirect_url"] = "https://agency.example/done".into();
    let (path, asked) =
        ("/v1/channels/shop/consent", json!({ "kind": "shopify", "settings": settings }));
    let page = node.post(path, &asked).await.json();
    let request = hyper::Request::get(page["url"].as_str().unwrap()).body("".into()).unwrap();
    let address = Http::new().exchange(request).await.unwrap().header("location").to_owned();
    assert!(address.starts_with("https://agency.example/done?code="), "{address}");
    let forged = json!({ "address": address.replace("state=", "state=0") });
    assert_eq!(node.send("PUT", path, Some(&forged)).await.unwrap().status, 422);
    let pasted = node.send("PUT", path, Some(&json!({ "address": address }))).await.unwrap();
    assert_eq!(pasted.status, 200, "{}", pasted.text());
    say(node, "channel connect shop --kind shopify --opening shop --live").await.unwrap();
    say(node, "stock receive MUG 2").await.unwrap();
    shows(&store, &[("MUG", 7)]).await;

    assert_eq!(condition(node, "shop", "api_version_differs").await, None);
    say(node, "channel connect shop --set api.version=2026-05").await.unwrap();
    say(node, "stock receive MUG 1").await.unwrap();
    until_true("the other version is named", async || {
        let found = condition(node, "shop", "api_version_differs").await;
        found.is_some_and(|item| item["parameters"]["served"] == "2026-07")
    })
    .await;
}

// The command waited ten minutes for a catalogue that the app was not allowed to read.
#[tokio::test(flavor = "multi_thread")]
async fn denied_bulk_access_ends_the_wait_until_it_is_granted() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let store = start(ShopKind::Shopify, &["MUG"], |_| {}).await;
    let (url, is_denied) = (store.url(), Arc::new(AtomicBool::new(true)));
    let denies = Arc::clone(&is_denied);
    let proxy = Fake::start(move |asked: FakeRequest| {
        let is_bulk = String::from_utf8_lossy(&asked.body).contains("bulkOperationRunQuery");
        let fails = is_bulk && denies.load(Ordering::Relaxed);
        let request =
            hyper::Request::builder().method(asked.method).uri(format!("{url}{}", asked.target));
        let mut request = request.body(asked.body.into()).unwrap();
        *request.headers_mut() = asked.headers;
        async move {
            if fails {
                let error = json!({ "message": "No.", "extensions": { "code": "ACCESS_DENIED" } });
                return reply_with(200, json!({ "errors": [error] }).to_string());
            }
            let response = Http::new().exchange(request).await.unwrap();
            reply_with(response.status, response.text())
        }
    })
    .await;
    let more = format!("--set api.base_url={}", proxy.url);
    let said = connect(node, "shop", &store, &more).await.unwrap_err();
    assert!(said.contains("Allow bulk queries") && !said.contains("has not changed"), "{said}");
    is_denied.store(false, Ordering::Relaxed);
    say(node, "channel connect shop --opening shop").await.unwrap();
    assert_eq!(node.get("/v1/stock/MUG").await["available"], 5);
}

// A plugin that failed on one product kept the whole shop from connecting.
#[tokio::test(flavor = "multi_thread")]
async fn a_failing_page_is_skipped_and_read_later() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let skus: Vec<String> = (1..=250).map(|n| format!("P{n}")).collect();
    let skus: Vec<&str> = skus.iter().map(String::as_str).collect();
    let woo = start(ShopKind::WooCommerce, &skus, |_| {}).await;
    let (url, is_broken) = (woo.url(), Arc::new(AtomicBool::new(true)));
    let breaks = Arc::clone(&is_broken);
    let proxy = Fake::start(move |asked: FakeRequest| {
        let is_page = asked.target.split(['?', '&']).any(|pair| pair == "offset=99");
        let fails = is_page && breaks.load(Ordering::Relaxed);
        let request =
            hyper::Request::builder().method(asked.method).uri(format!("{url}{}", asked.target));
        let mut request = request.body(asked.body.into()).unwrap();
        *request.headers_mut() = asked.headers;
        async move {
            if fails {
                return reply_with(400, r#"{"code":"x","message":"A plugin has failed."}"#);
            }
            let response = Http::new().exchange(request).await.unwrap();
            let mut reply = reply_with(response.status, response.text());
            *reply.headers_mut() = response.headers;
            reply
        }
    })
    .await;
    let more = format!("--set api.base_url={} --opening shop", proxy.url);
    connect(node, "woo", &woo, &more).await.unwrap();
    let is_known = async |sku: &str| node.try_get(&format!("/v1/stock/{sku}")).await.is_some();
    let is_partial = async || condition(node, "woo", "catalogue_partial").await;
    assert_eq!(
        [is_known("P1").await, is_known("P150").await, is_known("P250").await],
        [true, false, true]
    );
    until_true("the page is named", async || {
        is_partial()
            .await
            .is_some_and(|item| item["reason"].to_string().contains("A plugin has failed"))
    })
    .await;
    for fails in [false, true] {
        is_broken.store(fails, Ordering::Relaxed);
        say(node, "channel catalogue woo --read").await.unwrap();
        until_true("it is read again", async || is_partial().await.is_some() == fails).await;
        until_true("all is linked", async || {
            let catalogue = node.get("/v1/channels/woo").await["catalogue"].clone();
            catalogue["listings"] == 250 && catalogue["unlinked"] == 0
        })
        .await;
    }
}

// With an address that eBay refused, polls came every five minutes. That was worse than giving none.
#[tokio::test(flavor = "multi_thread")]
async fn refused_webhooks_are_replaced_by_the_polls_that_connect_names() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let ebay = start(ShopKind::Ebay, &["MUG"], |_| {}).await;
    let said = connect(node, "ebay", &ebay, "--set poll.every= --webhook-url http://127.0.0.1:1");
    let said = said.await.unwrap();
    assert!(said.contains("all are missing") && said.contains("A poll every 30 s"), "{said}");
    until_true("polls are that frequent", async || {
        node.get("/v1/channels/ebay").await["polls"]["every_ms"] == 30_000
    })
    .await;
}
