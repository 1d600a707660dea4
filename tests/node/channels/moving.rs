//! Promise: a shop that moves continues at its new address, and no other site is taken for it.

use std::sync::{Arc, OnceLock};

use hyper::header::LOCATION;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopKind, SimulatedShop};
use serde_json::json;
use testkit::checkout::PairedCheckout;
use testkit::http::Http;
use testkit::{Cluster, until_true};

use super::connect::{connect, say, start};
use crate::support::seller::shop;

/// A second address of a shop. It redirects to the shop's own once `target` is set.
async fn front(store: &SimulatedShop, target: Arc<OnceLock<String>>) -> Fake {
    let url = store.url();
    Fake::start(move |asked: FakeRequest| {
        let location = target.get().map(|site| format!("{site}{}", asked.target));
        let request =
            hyper::Request::builder().method(asked.method).uri(format!("{url}{}", asked.target));
        let mut request = request.body(asked.body.into()).unwrap();
        *request.headers_mut() = asked.headers;
        async move {
            if let Some(location) = location {
                let mut reply = reply_with(301, "");
                reply.headers_mut().insert(LOCATION, location.parse().unwrap());
                return reply;
            }
            let response = Http::new().exchange(request).await.unwrap();
            let mut reply = reply_with(response.status, response.body);
            *reply.headers_mut() = response.headers;
            reply
        }
    })
    .await
}

// A moved shop needed a new opening count, which lost either its edits or the other shops' sales, and a new pairing.
#[tokio::test(flavor = "multi_thread")]
async fn a_moved_shop_keeps_its_sales_edits_and_pairing() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let mut options = shop(ShopKind::WooCommerce, &["MUG", "CAP"]);
    options.endpoint = None;
    options.items.iter_mut().for_each(|item| item.units = 10);
    let store = SimulatedShop::start(options).await.unwrap();
    store.sell_one("MUG", 1).unwrap();
    let target = Arc::new(OnceLock::new());
    let former = front(&store, Arc::clone(&target)).await;
    let more = format!(
        "--set api.base_url={} --webhook-url http://{} --edits accept --opening shop --live --yes",
        former.url,
        node.public().0
    );
    connect(node, "woo", &store, &more).await.unwrap();
    let plugin = PairedCheckout::pair(node, "woo").await.unwrap();
    let secret = store.subscriptions()[0].secret.clone();

    let said = connect(node, "woo", &store, "--set shop_moved=yes").await.unwrap_err();
    assert!(said.contains("staging copy"), "{said}");
    target.set(store.url()).unwrap();
    let other = start(ShopKind::WooCommerce, "MUG", 10).await;
    let said = connect(node, "woo", &other, "--set shop_moved=yes").await.unwrap_err();
    assert!(said.contains("none of the shop's recent orders"), "{said}");
    let keyless = format!("channel connect woo --api base_url={}", store.url());
    assert!(say(node, &keyless).await.unwrap_err().contains("must be given again"));

    store.sell_one("MUG", 2).unwrap();
    store.set_available("CAP", 25).unwrap();
    let said = connect(node, "woo", &store, "").await.unwrap();
    assert!(said.contains("has moved"), "{said}");
    let connection = node.get("/v1/channels/woo/connection").await;
    let steps = connection["steps"].as_array().unwrap();
    assert!(steps.iter().all(|step| step["done"] == true), "{connection}");
    until_true("the sale and the edit count, and the webhooks have a new secret", async || {
        let (mug, cap) = (node.get("/v1/stock/MUG").await, node.get("/v1/stock/CAP").await);
        let is_renewed = store.subscriptions().iter().all(|webhook| webhook.secret != secret);
        is_renewed && mug["available"] == 7 && cap["on_hand"] == 25
    })
    .await;

    let status = json!({ "type": "status", "at_ms": runtime::clock::machine_ms(), "unchecked": 0 });
    assert_eq!(plugin.send(node, &status).await.unwrap().status, 200);
    say(node, "channel connect woo --set secret=a-secret-of-my-own").await.unwrap();
    until_true("a chosen secret ends the pairing", async || {
        plugin.send(node, &status).await.unwrap().status == 401
    })
    .await;
}

// Scripts change a shop's address, and cannot answer a question.
#[tokio::test(flavor = "multi_thread")]
async fn a_doubtful_address_is_a_different_shop_unless_a_person_is_asked() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let former = start(ShopKind::WooCommerce, "MUG", 10).await;
    connect(node, "woo", &former, "--opening shop --live --yes").await.unwrap();
    former.set_outage(marketplace::Outage::Down);
    let store = start(ShopKind::WooCommerce, "MUG", 10).await;
    let said = connect(node, "woo", &store, "--set shop_moved=ask").await.unwrap_err();
    assert!(said.contains("Set shop_moved to yes"), "{said}");
    let said = connect(node, "woo", &store, "").await.unwrap();
    assert!(said.contains("counts as a different shop"), "{said}");
}
