//! Promise: an ERP system keeps control of its stock. Quantities are pushed to it only if that was configured, and
//! the channel's status reports whatever keeps the node from reading it.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http_body_util::{Empty, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use marketplace::connect::shop_config;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::odoo;
use marketplace::{MoveKind, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::http::{Answer, Http};
use testkit::{Cluster, Node, until_true};
use tokio::net::TcpListener;

use crate::orders::search::run;
use crate::support::mugs::receive;

const STATUS: &str = "/v1/channels/erp";

/// The notes in the channel's status.
async fn notes(node: &Node) -> String {
    node.get(STATUS).await["notes"].to_string()
}

/// Calls a method of Odoo, and returns its answer.
pub(crate) async fn call(
    odoo: &SimulatedShop,
    model: &str,
    method: &str,
    arguments: &Value,
) -> Value {
    let key = format!("Bearer {}", odoo.options().api_secret);
    let path = format!("/json/2/{model}/{method}");
    let headers = [("authorization", key.as_str())];
    let body = arguments.to_string().into();
    let response =
        Http::new().request(odoo.address(), "POST", &path, &headers, body).await.unwrap();
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_str(&response.text()).unwrap()
}

/// Calls a method of Odoo's quants.
async fn quants(sender: &SimulatedShop, method: &str, arguments: &Value) {
    call(sender, "stock.quant", method, arguments).await;
}

/// Counts the mugs in Odoo, as a person does.
async fn count(sender: &SimulatedShop, units: f64) {
    let count = json!({ "product_id": 93, "location_id": odoo::STOCK, "inventory_quantity": units, "user_id": 8 });
    let context = json!({ "inventory_mode": true });
    quants(sender, "create", &json!({ "vals_list": [count], "context": context })).await;
    quants(sender, "action_apply_inventory", &json!({ "ids": [900], "context": context })).await;
}

/// Books a movement of mugs.
async fn book(node: &Node, id: &str, kind: &str, quantity: i64) {
    let movement =
        json!({ "id": id, "kind": kind, "sku": "MUG", "quantity": quantity, "channel": "north" });
    let response = node.post("/v1/movements", &json!({ "movements": [movement] })).await;
    assert_eq!(response.status, 200, "{}", response.text());
}

/// An Odoo with so many mugs on its shelf, which are listed at a node. `pushes` says whether it is told quantities.
async fn connected(units: i64, pushes: bool) -> (SimulatedShop, Cluster) {
    connected_to(19, units, pushes).await
}

/// The same of a version of Odoo.
async fn connected_to(version: u16, units: i64, pushes: bool) -> (SimulatedShop, Cluster) {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 93, units }];
    let options =
        ShopOptions { items, odoo_version: version, ..ShopOptions::new("erp", ShopKind::Odoo) };
    let sender = SimulatedShop::start(options).await.unwrap();
    let config = shop_config(&sender, "http://127.0.0.1:1/webhooks/");
    let config = if pushes { config } else { config.replace("push = true\n", "") };
    let cluster = Cluster::start(1, |node| {
        node.more = format!("\n[[channel]]\n{config}poll = {{ every = \"1s\" }}\n");
    })
    .await;
    let listing = json!({ "sku": "MUG", "channel": "erp", "id": "93" });
    let response = cluster.nodes[0].post("/v1/listings", &json!({ "listings": [listing] })).await;
    assert_eq!(response.status, 200, "{}", response.text());
    (sender, cluster)
}

/// Replaces the channel's definition.
async fn define(node: &Node, definition: &Value) -> Answer {
    node.send("PUT", STATUS, Some(definition)).await.unwrap()
}

// A merchant who connects an ERP only to receive its sales must not find its stock overwritten. And if quantities
// were pushed to it before an update, they must still be pushed afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn an_erp_is_told_nothing_until_somebody_says_so() {
    let (sender, mut cluster) = connected(25, false).await;
    let node = &cluster.nodes[0];
    reaches(node, "on_hand", 25).await;
    sender.sell(&[("MUG", 1)]).unwrap();
    until_true("a sale is heard of", async || node.get("/v1/stock/MUG").await["committed"] == 1)
        .await;
    assert_eq!(sender.pushes().len(), 0);
    assert!(notes(node).await.contains("It gets no quantities"));

    let refused = define(node, &json!({ "pushes": true })).await;
    assert_eq!(refused.status, 422);
    for member in ["kind", "location", "dedup_window_ms", "rate_milli", "burst"] {
        assert!(refused.text().contains(member), "{member}: {}", refused.text());
    }
    let mut definition = node.get(STATUS).await;
    let members =
        ["kind", "location", "fetches", "dedup_window_ms", "rate_milli", "burst", "settings"];
    definition.as_object_mut().unwrap().retain(|member, _| members.contains(&member.as_str()));
    definition["pushes"] = json!(true);
    assert_eq!(define(node, &definition).await.status, 200);
    until_true("it is read", async || {
        node.get("/v1/stock/MUG").await["channels"]["erp"]["observed"] == 25
    })
    .await;
    assert_eq!(sender.available("MUG"), Some(24));
    book(node, "lost", "adjustment", -5).await;
    // 20 are on hand, and one of them is sold.
    until_true("it is told", async || sender.available("MUG") == Some(19)).await;
    assert!(notes(node).await.contains("inventory adjustments"));

    // Somebody has counted 12 and will apply the count later, together with all other shelves.
    let count = json!({ "product_id": 93, "location_id": odoo::STOCK, "inventory_quantity": 12.0, "user_id": 8 });
    let context = json!({ "inventory_mode": true });
    quants(&sender, "create", &json!({ "vals_list": [count], "context": context })).await;
    receive(node, "second", 1).await;
    until_true("the status names the count", async || {
        let notes = notes(node).await;
        notes.contains("MUG") && notes.contains("in Odoo a count of 12 waits")
    })
    .await;
    assert_eq!(sender.available("MUG"), Some(19));
    let ids = json!({ "ids": [900], "context": context });
    quants(&sender, "action_clear_inventory_quantity", &ids).await;
    until_true("it is told again", async || sender.available("MUG") == Some(20)).await;
    until_true("nothing waits", async || !notes(node).await.contains("MUG")).await;

    // The configuration file says nothing about pushes, so the committed definition counts.
    let node = &mut cluster.nodes[0];
    node.stop().await;
    node.start().await;
    until_true("a receipt is booked", async || {
        let receipt = json!({ "id": "next", "kind": "receipt", "sku": "MUG", "quantity": 5 });
        node.post("/v1/movements", &json!({ "movements": [receipt] })).await.status == 200
    })
    .await;
    until_true("it is told after a restart", async || sender.available("MUG") == Some(25)).await;
    node.stop().await;
    sender.shutdown().await;
}

// There may have been other mugs on the shelf before the first were received.
#[tokio::test(flavor = "multi_thread")]
async fn an_erp_gets_no_uncounted_stock() {
    let (sender, mut cluster) = connected(25, true).await;
    let node = &cluster.nodes[0];
    receive(node, "first", 19).await;
    until_true("a count is asked for", async || node.get(STATUS).await["uncounted"] == 1).await;
    assert_eq!(sender.pushes().len(), 0);
    cluster.nodes[0].stop().await;
    sender.shutdown().await;
}

/// Waits until a quantity of the mugs has a value.
async fn reaches(node: &Node, quantity: &str, units: i64) {
    let what = format!("{quantity} is {units}");
    until_true(&what, async || node.get("/v1/stock/MUG").await[quantity] == units).await;
}

/// Passes a request on to an Odoo, as a proxy does.
pub(crate) async fn forward(odoo: SocketAddr, asked: FakeRequest) -> Response<Full<Bytes>> {
    let headers = [("authorization", asked.header("authorization"))];
    let (method, body) = (asked.method.as_str(), asked.body.clone());
    let response = Http::new().request(odoo, method, &asked.target, &headers, body).await.unwrap();
    reply_with(response.status, response.text())
}

/// An Odoo with 30 mugs and no webhooks, which a node follows through a proxy.
struct ProxiedOdoo {
    sender: SimulatedShop,
    proxy: Fake,
    /// True while the key sees no quants.
    is_blind: Arc<AtomicBool>,
    /// True while it has tills without sales, and full polls fail before they reach the stock.
    is_stalled: Arc<AtomicBool>,
    cluster: Cluster,
}

/// The body with which a stalled Odoo responds, if it is not the usual one.
fn stalled_response(asked: &FakeRequest) -> Option<&'static str> {
    Some(match asked.target.strip_prefix("/json/2/")? {
        "res.company/fields_get" => r#"{"point_of_sale_update_stock_quantities":{}}"#,
        "pos.order/fields_get" => "{}",
        "res.company/search_read" | "pos.session/search_read" => r#"[{"id":1}]"#,
        "pos.order.line/search_read" => "[]",
        "stock.move/search_read" if asked.json()["domain"][0][1] == "=like" => "no list",
        _ => return None,
    })
}

impl ProxiedOdoo {
    async fn start(settings: &str) -> Self {
        let items = vec![ShopItem { sku: "MUG".into(), listing: 93, units: 30 }];
        let options = ShopOptions { items, ..ShopOptions::new("erp", ShopKind::Odoo) };
        let sender = SimulatedShop::start(options).await.unwrap();
        let is_blind = Arc::new(AtomicBool::new(false));
        let (address, hides) = (sender.address(), Arc::clone(&is_blind));
        let is_stalled = Arc::new(AtomicBool::new(false));
        let stalls = Arc::clone(&is_stalled);
        let proxy = Fake::start(move |asked: FakeRequest| {
            let body = if stalls.load(Ordering::SeqCst) { stalled_response(&asked) } else { None };
            let is_hidden = hides.load(Ordering::SeqCst) && asked.target.contains("stock.quant");
            async move {
                if let Some(body) = body.or(is_hidden.then_some("[]")) {
                    return reply_with(200, body);
                }
                forward(address, asked).await
            }
        })
        .await;
        let config = shop_config(&sender, "http://127.0.0.1:1/webhooks/");
        let config = config.replace("push = true\n", settings).replace(&sender.url(), &proxy.url);
        let cluster =
            Cluster::start(1, |node| node.more = format!("\n[[channel]]\n{config}")).await;
        let listings = json!({ "listings": [{ "sku": "MUG", "channel": "erp", "id": "93" }] });
        assert_eq!(cluster.nodes[0].post("/v1/listings", &listings).await.status, 200);
        reaches(&cluster.nodes[0], "on_hand", 30).await;
        Self { sender, proxy, is_blind, is_stalled, cluster }
    }
}

// At the default settings, only a poll every five minutes used Odoo's stock, and each idle poll read all of it.
#[tokio::test(flavor = "multi_thread")]
async fn changes_are_followed_between_full_polls_and_an_idle_poll_is_one_call() {
    let ProxiedOdoo { sender, proxy, mut cluster, .. } = ProxiedOdoo::start("").await;
    let node = &cluster.nodes[0];
    receive(node, "beside", 100).await;
    sender.sell(&[("MUG", 3)]).unwrap();
    sender.shift(MoveKind::Receipt, "MUG", 10).unwrap();
    reaches(node, "available", 37).await;
    until_true("only probes follow", async || {
        proxy.asked().iter().rev().take(3).all(|asked| {
            asked.target.contains("stock.move/") && asked.json()["domain"][1][0] == "write_date"
        })
    })
    .await;
    cluster.nodes[0].stop().await;
    sender.shutdown().await;
}

// Stock waited for a whole full poll, and tills were probed only every 30 seconds until they had sold.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_changes_and_tills_do_not_wait_for_a_full_poll() {
    let ProxiedOdoo { sender, proxy, is_stalled, mut cluster, .. } =
        ProxiedOdoo::start("poll = { quick = \"1s\" }\n").await;
    let node = &mut cluster.nodes[0];
    sender.shift(MoveKind::Receipt, "MUG", 1).unwrap();
    reaches(node, "on_hand", 31).await;
    node.stop().await;
    is_stalled.store(true, Ordering::SeqCst);
    // Only a reading takes a count.
    count(&sender, 17.0).await;
    node.start().await;
    reaches(node, "on_hand", 17).await;
    let is_till_probe = |asked: &FakeRequest| {
        asked.target.contains("pos.order.line/")
            && asked.json()["domain"][0][0] == "order_id.write_date"
    };
    until_true("two polls in a row probe the tills", async || {
        proxy.asked().windows(3).any(|calls| is_till_probe(&calls[0]) && is_till_probe(&calls[2]))
    })
    .await;
    node.stop().await;
    sender.shutdown().await;
}

// A record rule hides quants without an error. Following that would empty all shops.
#[tokio::test(flavor = "multi_thread")]
async fn vanished_stock_is_held_until_it_returns_or_is_confirmed() {
    let ProxiedOdoo { sender, proxy: _proxy, is_blind, mut cluster, .. } =
        ProxiedOdoo::start("poll = { every = \"1s\" }\n").await;
    let node = &mut cluster.nodes[0];
    let is_held =
        async |node: &Node| node.get(STATUS).await.to_string().contains("erp_stock_vanished");
    is_blind.store(true, Ordering::SeqCst);
    until_true("it is held", async || is_held(node).await).await;
    sender.shift(MoveKind::Receipt, "MUG", 1).unwrap();
    reaches(node, "on_hand", 31).await;
    is_blind.store(false, Ordering::SeqCst);
    until_true("it is back", async || !is_held(node).await).await;

    node.stop().await;
    is_blind.store(true, Ordering::SeqCst);
    node.start().await;
    until_true("it is held after a restart", async || is_held(node).await).await;
    assert_eq!(node.get("/v1/stock/MUG").await["available"], 31);
    run(node, &["channel", "count", "erp"]).await.unwrap();
    reaches(node, "on_hand", 0).await;
    until_true("it is confirmed", async || !is_held(node).await).await;
    node.stop().await;
    sender.shutdown().await;
}

// Three mugs are sold elsewhere and not shipped, so they are still on the shelf. If the available quantity were
// pushed, Odoo would show three too few. A person who counts the shelf would find them, and a receipt of units that
// do not exist would be booked.
#[tokio::test(flavor = "multi_thread")]
async fn a_count_in_an_erp_is_booked_once() {
    let (sender, mut cluster) = connected(20, true).await;
    let node = &cluster.nodes[0];
    let level = async |what: &str| node.get("/v1/stock/MUG").await[what].as_i64();
    book(node, "first", "adjustment", 20).await;
    book(node, "sold", "sale", 3).await;
    until_true("it is read", async || {
        node.get("/v1/stock/MUG").await["channels"]["erp"]["observed"] == 20
    })
    .await;

    count(&sender, 17.0).await;
    until_true("the count is booked", async || level("on_hand").await == Some(17)).await;
    assert_eq!(level("available").await, Some(14));

    book(node, "shipped", "fulfilment", 3).await;
    until_true("Odoo hears of it", async || sender.available("MUG") == Some(14)).await;
    // Odoo's report of this adjustment arrives with this sale.
    sender.sell(&[("MUG", 1)]).unwrap();
    until_true("a sale is heard of", async || level("committed").await == Some(1)).await;
    assert_eq!((level("on_hand").await, sender.available("MUG")), (Some(14), Some(13)));
    let told: Vec<i64> = sender.pushes().into_iter().map(|push| push.to).collect();
    assert_eq!(told, [17, 14], "the person's count, and the shipment");
    cluster.nodes[0].stop().await;
    sender.shutdown().await;
}

// Odoo does not know of the shipments of shops. If its count were booked as the difference to its own quantity, they
// would come off twice. And pushes that are switched on must not overwrite its stock unasked.
#[tokio::test(flavor = "multi_thread")]
async fn an_erp_that_is_listened_to_is_compared_and_its_counts_set_the_ledger() {
    let (sender, mut cluster) = connected(20, false).await;
    let node = &cluster.nodes[0];
    let on_hand = async || node.get("/v1/stock/MUG").await["on_hand"].as_i64();
    let channel = async |words: &[&str]| run(node, &[&["channel"], words].concat()).await;
    channel(&["count", "erp"]).await.unwrap();
    assert_eq!(on_hand().await, Some(20));

    book(node, "sold", "sale", 5).await;
    book(node, "shipped", "fulfilment", 5).await;
    assert!(channel(&["compare", "erp"]).await.unwrap().contains("in shops or here, -5 in all"));
    count(&sender, 14.0).await;
    until_true("the count is taken", async || on_hand().await == Some(14)).await;

    receive(node, "more", 2).await;
    reaches(node, "on_hand", 14).await;
    book(node, "sold-again", "sale", 2).await;
    book(node, "shipped-again", "fulfilment", 2).await;
    let listed = channel(&["pushes", "erp", "on"]).await.unwrap_err();
    assert!(listed.contains("MUG") && listed.contains("12"), "{listed}");
    assert_eq!(node.get(STATUS).await["pushes"], false);
    channel(&["pushes", "erp", "on", "--overwrite"]).await.unwrap();
    until_true("it is overwritten", async || sender.available("MUG") == Some(12)).await;
    let changes = node.get("/v1/changes").await.to_string();
    assert!(changes.contains("Turned on updates to erp"), "{changes}");
    cluster.nodes[0].stop().await;
    sender.shutdown().await;
}

// Most merchants have an Odoo without the JSON-2 API. If it could not be read, its units would be oversold. If it
// were misread, its stock would be changed by mistake.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_odoo_is_heard_and_told() {
    for version in [16, 18] {
        let (sender, mut cluster) = connected_to(version, 20, true).await;
        let node = &cluster.nodes[0];
        let level = async |what: &str| node.get("/v1/stock/MUG").await[what].as_i64();
        book(node, "first", "adjustment", 20).await;
        until_true("it is read", async || {
            node.get("/v1/stock/MUG").await["channels"]["erp"]["observed"] == 20
        })
        .await;
        let order = sender.sell(&[("MUG", 3)]).unwrap();
        until_true("a sale is heard of", async || level("committed").await == Some(3)).await;
        sender.ship(order).unwrap();
        until_true("it is shipped", async || level("on_hand").await == Some(17)).await;
        assert_eq!((level("committed").await, sender.pushes().len()), (Some(0), 0), "{version}");
        receive(node, "more", 5).await;
        until_true("Odoo hears of more", async || sender.available("MUG") == Some(22)).await;
        assert!(
            notes(node).await.contains("\\\"WH/Stock\\\" is main, with 1 inside"),
            "the status names the location"
        );
        cluster.nodes[0].stop().await;
        sender.shutdown().await;
    }
}

// A server that redirects every request to its login page has no API. A status without any error would not show that
// the channel can never work.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_an_api_is_called_so() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let service = service_fn(|_: Request<Incoming>| async {
                let response = Response::builder().status(303).header("location", "/web/login");
                Ok::<_, Infallible>(response.body(Empty::<Bytes>::new()).unwrap())
            });
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    let mut cluster = Cluster::start(1, |node| {
        node.more = format!(
            "\n[[channel]]\nname = \"erp\"\nkind = \"odoo\"\nsecrets = [\"a-secret-in-the-path-of-webhooks\"]\n\
             odoo = {{ locations = {{ 8 = \"main\" }}, customers = [5] }}\n\
             api = {{ base_url = \"{url}\", token = \"a-key-of-odoo\" }}\n"
        );
    })
    .await;
    let node = &mut cluster.nodes[0];
    until_true("its status says why", async || notes(node).await.contains("no API of Odoo")).await;
    assert!(node.log().contains("no API of Odoo"));
    node.stop().await;
    server.abort();
}
