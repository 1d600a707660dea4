//! Promise: attention, the status of a channel, `doctor` and the gauges show one list, on each node.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use connectors::lagging::LAG;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use marketplace::{Label, ShopKind};
use serde_json::{Value, json};
use testkit::{CHANNEL, Cluster, Node, orders, unique, until, until_true};
use tokio::net::TcpListener;

use crate::support::api::send;
use crate::support::command::{at, metrics, run};
use crate::support::seller::{Seller, shop, shows};

/// Starts a channel's API, and returns its URL. `respond` gets the body, and `None` is answered with 400.
async fn serve(respond: impl Fn(&Value) -> Option<Value> + Send + Sync + 'static) -> String {
    let (listener, respond) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(respond));
    let url = format!("http://{}", listener.local_addr().unwrap());
    let service = service_fn(move |request: Request<Incoming>| {
        let respond = Arc::clone(&respond);
        async move {
            let body = request.collect().await.unwrap_or_default().to_bytes();
            let json = respond(&serde_json::from_slice(&body).unwrap_or_default());
            let response = Response::builder().status(if json.is_some() { 200 } else { 400 });
            Ok::<_, Infallible>(
                response
                    .body(Full::new(Bytes::from(json.unwrap_or(json!({})).to_string())))
                    .unwrap(),
            )
        }
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(
                http1::Builder::new().serve_connection(TokioIo::new(stream), service.clone()),
            );
        }
    });
    url
}

async fn waiting(node: &Node) -> Vec<Value> {
    let list = node.get("/v1/attention").await;
    list["groups"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|group| group["items"].as_array().unwrap().clone())
        .collect()
}

async fn find(node: &Node, code: &str) -> Option<Value> {
    waiting(node).await.into_iter().find(|item| item["code"] == code)
}

async fn await_code(node: &Node, code: &str) -> Value {
    until(code, async || find(node, code).await).await
}

async fn await_gauge(node: &Node, code: &str, severity: &str, hidden: bool) {
    let gauge = format!(
        "stockraft_conditions{{code=\"{code}\",severity=\"{severity}\",hidden=\"{hidden}\"}} 1\n"
    );
    until_true(&gauge, async || metrics(node).await.contains(&gauge)).await;
}

/// Receives 5 units of each SKU, and lists it on a channel.
async fn offer(node: &Node, channel: &str, skus: impl Iterator<Item = String>) {
    let rows = |sku| {
        (
            json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": 5 }),
            json!({ "sku": sku, "channel": channel, "id": sku }),
        )
    };
    let (movements, listings): (Vec<_>, Vec<_>) = skus.map(rows).unzip();
    send(node, "POST", "/v1/movements", &json!({ "movements": movements })).await;
    send(node, "POST", "/v1/listings", &json!({ "listings": listings })).await;
}

// The larger a shop is, the more likely its listings would hide that none of its orders arrive.
#[tokio::test(flavor = "multi_thread")]
async fn many_listing_warnings_do_not_hide_failing_polls() {
    const WORDS: &str = "Spirit level is locked by the return policy of this sales channel";
    let deferred = Mutex::new(BTreeSet::new());
    let url = serve(move |call| {
        let (rows, mut deferred) =
            (call["data"]["rows"].as_array().into_iter().flatten(), deferred.lock().unwrap());
        let rows: Vec<_> = match call["type"].as_str()? {
            "quantities.get" => rows.map(|row| json!({ "sku": row["sku"], "shown": 0 })).collect(),
            "quantities.set" => {
                deferred.extend(rows.clone().map(|row| row["sku"].to_string()));
                rows.map(|row| json!({ "sku": row["sku"], "status": "later", "reason": WORDS }))
                    .collect()
            }
            "changes.list" => return (deferred.len() < 250).then(|| json!({ "deliveries": [] })),
            _ => return None,
        };
        Some(json!({ "rows": rows }))
    })
    .await;
    let config = format!(
        "\n[[channel]]\nname = \"web\"\nkind = \"generic\"\nhome = 1\nsecrets = [\"whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0\"]\n\
         rate = {{ per_second = 50, burst = 50 }}\npoll = {{ every = \"1s\" }}\napi = {{ base_url = \"{url}\" }}\n"
    );
    let cluster = Cluster::start(2, |node| node.more.clone_from(&config)).await;
    offer(&cluster.nodes[0], "web", (0..250).map(|number| format!("SKU-{number}"))).await;
    for node in &cluster.nodes {
        await_code(node, "polls_failing").await;
        assert_eq!(await_code(node, "push_deferred").await["reason"], WORDS);
        await_code(node, "more_pushes_deferred").await;
        await_gauge(node, "polls_failing", "critical", false).await;
        for (command, code) in
            [("attention --limit 1", 0), ("channel status web", 0), ("doctor", 1)]
        {
            run(&mut at(node, command)).ends(code, "cannot be asked what changed");
        }
    }
    assert!(
        metrics(&cluster.nodes[0]).await.contains("stockraft_polls_failing{channel=\"web\"} 1")
    );
}

// A merchant who is told that the shop is down, or too slow, never looks at the one listing that oversells. Nor does
// one who is warned of Amazon's usual delay after each sale.
#[tokio::test(flavor = "multi_thread")]
async fn a_listing_that_is_accepted_and_never_shown_is_named() {
    let mut options = shop(ShopKind::Amazon, &["MUG"]);
    (options.items[0].units, options.amazon.applied_after) = (5, Duration::from_secs(3_600));
    let seller = Seller::start(vec![options], |node| {
        node.more = node.more.replace("marketplaces", "applied_within = \"3m\", marketplaces");
    })
    .await;
    seller.book("receipt", &["MUG"], 5).await;
    run(&mut at(seller.node(), "stock count MUG 5")).ends(0, "");
    seller.list(&seller.listings()).await;
    seller.node().webhook(&orders::create(unique(), "MUG", 5)).await.unwrap();
    until_true("the status names the listing", async || {
        let status = run(&mut at(seller.node(), "channel status amazon"));
        status.said.contains("MUG: the channel accepted 0, and last showed 5")
    })
    .await;
    // The listing is read at least once a minute.
    let timeout = LAG + Duration::from_secs(60) + testkit::PATIENCE;
    let item = testkit::within(timeout, async || {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let items = waiting(seller.node()).await;
        let is_false = |item: &Value| {
            item["id"] == "shop_down/amazon"
                || item["code"] == "pushes_behind"
                || item["code"] == "push_unconfirmed"
        };
        assert!(!items.iter().any(is_false), "{items:?}");
        items.into_iter().find(|item| item["code"] == "lowering_ignored")
    });
    let item = item.await.expect("the listing is never named");
    assert_eq!(
        item["text"],
        "amazon was sent the quantity 0 for MUG minutes ago, and last showed 5."
    );
}

// Mail follows attention, so nobody would hear of a warning that only `doctor` has.
#[tokio::test(flavor = "multi_thread")]
async fn doctor_and_attention_agree() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let webhook =
        orders::Webhook { secret: "an old secret".into(), ..orders::create(unique(), "MUG", 1) };
    assert_eq!(node.webhook(&webhook).await.unwrap().status, 401);
    send(node, "PUT", "/v1/topics/labels", &json!({ "attempts": 1 })).await;
    send(node, "POST", "/v1/topics/labels/messages", &json!({ "messages": [{ "body": 1 }] })).await;
    let leased =
        send(node, "POST", "/v1/topics/labels/lease", &json!({ "group": "printers" })).await;
    send(
        node,
        "POST",
        "/v1/topics/labels/nack",
        &json!({ "leases": [leased["messages"][0]["lease"]] }),
    )
    .await;
    assert_eq!(await_code(node, "dead_messages").await["id"], "topic/labels/printers");
    await_code(node, "webhooks_rejected").await;
    run(&mut at(node, &format!("channel status {CHANNEL}"))).ends(0, "wrong signature");
    let ids = |items: &[Value]| -> BTreeSet<_> {
        items.iter().map(|item| item["id"].to_string()).collect()
    };
    until_true("both have the same items", async || {
        ids(node.get("/cluster/health").await["findings"].as_array().unwrap())
            == ids(&waiting(node).await)
    })
    .await;
}

// An item that cannot be put aside teaches people to ignore the list. One that stays hidden while it grows is worse.
#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_item_returns_when_it_changes_or_its_time_ends() {
    let mut cluster = Cluster::start(2, |_| ()).await;
    let [one, other] = &mut cluster.nodes[..] else { unreachable!() };
    let sell = async || one.webhook(&orders::create(unique(), "MUG", 1)).await.unwrap();
    let hidden = async |node: &Node| {
        node.try_get("/v1/attention").await.unwrap_or_default()["hidden"][0].clone()
    };
    sell().await;
    let first = await_code(one, "oversold").await;
    run(&mut at(one, "attention dismiss oversold/MUG")).ends(0, "Dismissed");
    other.kill();
    other.start().await;
    until_true("the other node hides it", async || hidden(other).await["units"] == 1).await;
    assert_eq!(find(other, "oversold").await, None);
    await_gauge(other, "oversold", "critical", true).await;
    run(&mut at(other, "attention")).ends(0, "Snoozed or dismissed (1)");
    run(&mut at(other, "attention --hidden")).ends(0, "MUG is short by 1 unit");
    run(&mut at(other, "doctor")).ends(1, "Dismissed");

    sell().await;
    assert_eq!(await_code(other, "oversold").await["units"], 2);
    for (body, status, code) in [
        (json!({ "id": "oversold/MUG", "version": first["version"] }), 409, "item_changed"),
        (json!({ "id": "oversold/CUP" }), 404, "not_found"),
        (json!({ "id": "oversold/MUG", "for_ms": u64::MAX }), 422, "invalid"),
    ] {
        let response = one.post("/v1/attention/hide", &body).await;
        assert_eq!((response.status, &response.json()["type"]), (status, &json!(code)));
    }

    run(&mut at(other, "attention snooze oversold/MUG --for 3d")).ends(0, "Snoozed until");
    sell().await;
    until_true("a snooze outlasts a change", async || hidden(one).await["units"] == 3).await;
    run(&mut at(one, "attention unhide oversold/MUG")).ends(0, "short by 3 units");
    assert!(find(one, "oversold").await.is_some());
    run(&mut at(one, "attention snooze oversold/MUG --for 1s")).ends(0, "Snoozed until");
    await_code(one, "oversold").await;
}

// A merchant knows a product by its name, and an order by its number.
#[tokio::test(flavor = "multi_thread")]
async fn a_sale_without_a_sku_names_its_product_and_its_order() {
    let mut options = shop(ShopKind::Shopify, &["MUG"]);
    options.items[0].units = 5;
    options.labels.insert(1, Label { name: "Blue mug".into(), ..Label::new("") });
    let seller = Seller::start(vec![options], |_| ()).await;
    seller.post("/v1/channels/shopify/catalogue/read", &json!({})).await;
    let unlinked = await_code(seller.node(), "listings_unlinked").await;
    assert_eq!(unlinked["parameters"]["products"], "Blue mug");
    seller.shops[0].sell_one("MUG", 1).unwrap();
    let item = await_code(seller.node(), "sales_unlinked").await;
    let number = seller.node().get("/v1/orders").await["items"][0]["number"].clone();
    assert_eq!(
        item["parameters"]["sales"],
        format!("Blue mug in order {}", number.as_str().unwrap())
    );
    assert_eq!([&item["id"], &item["action"]], ["not_booked/shopify", "link_listings"]);
    assert_eq!(find(seller.node(), "dead_letters").await, None);
    for (channel, times) in [("shopify", 1), (CHANNEL, 0)] {
        let words = ["channel", "status", channel];
        let status = crate::orders::search::run(seller.node(), &words).await.unwrap();
        assert_eq!(status.matches("Blue mug in order").count(), times, "{status}");
    }
}

// The time of a later push would make the earlier sale look minutes late.
#[tokio::test(flavor = "multi_thread")]
async fn a_timeline_keeps_the_time_of_the_first_update() {
    let seller = Seller::open(vec![shop(ShopKind::WooCommerce, &["MUG"])], "").await;
    seller.book("receipt", &["MUG"], 5).await;
    shows(&seller.shops[0], &[("MUG", 5)]).await;
    let update = async |order: u64| {
        let path = format!("/v1/orders/{CHANNEL}/{order}/way");
        seller.node().try_get(&path).await.unwrap_or_default()["channels"][0].clone()
    };
    let mut updates = Vec::new();
    for order in [1, 2] {
        seller.node().webhook(&orders::create(order, "MUG", 1)).await.unwrap();
        until_true("the shop shows the sale", async || update(order).await["status"] == "shown")
            .await;
        updates.push(update(order).await);
    }
    assert!(updates[0]["shown_by"].as_str() < updates[1]["shown_by"].as_str());
    assert_eq!(update(1).await, updates[0]);
    assert_eq!(updates[0]["moved_again"], false);
}

// The first messages of a new leader lack its commit index. Each upgrade moves the leadership.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_makes_no_follower_look_overloaded() {
    let cluster = Cluster::start(3, |_| {}).await;
    let follower = &cluster.nodes[2];
    let transfer = async {
        for to in [1, 2].repeat(8) {
            follower.post("/cluster/transfer-leadership", &json!({ "to": to })).await;
        }
    };
    let watch = async || loop {
        if let Some(item) = find(follower, "node_overloaded").await {
            return item;
        }
    };
    tokio::select! {
        () = transfer => {}
        item = watch() => panic!("{item}"),
        item = watch() => panic!("{item}"),
    }
}
