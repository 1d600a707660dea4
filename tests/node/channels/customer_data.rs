//! Promise: a Shopify app without access to protected customer data is told where to enable it, and no scope is blamed.

use std::sync::{Arc, Mutex};

use marketplace::ShopKind;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use serde_json::{Value, json};
use testkit::http::Http;
use testkit::{Cluster, until, until_true};

use super::connect::{connect, start};

const ADVICE: &str =
    "protected customer data (level 1) for the app, under Settings, Access requests";

/// A text that marks the requests to refuse, and the response to them.
type Refusal = Arc<Mutex<Option<(&'static str, Value)>>>;

async fn refusing_proxy(url: String, refusal: Refusal) -> Fake {
    Fake::start(move |asked: FakeRequest| {
        let body = String::from_utf8_lossy(&asked.body).into_owned();
        let refused = refusal.lock().unwrap().clone().filter(|(mark, _)| body.contains(mark));
        let request =
            hyper::Request::builder().method(asked.method).uri(format!("{url}{}", asked.target));
        let mut request = request.body(asked.body.into()).unwrap();
        *request.headers_mut() = asked.headers;
        async move {
            if let Some((_, response)) = refused {
                return reply_with(200, response.to_string());
            }
            let response = Http::new().exchange(request).await.unwrap();
            reply_with(response.status, response.text())
        }
    })
    .await
}

fn denial(message: &str) -> Value {
    json!({ "data": null, "errors": [{ "message": message, "extensions": { "code": "ACCESS_DENIED" } }] })
}

// A seller with a new app would be sent to grant a scope and install again, which changes nothing.
#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_names_the_setting() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let (store, refusal) = (start(ShopKind::Shopify, "MUG", 5).await, Refusal::default());
    let proxy = refusing_proxy(store.url(), Arc::clone(&refusal)).await;
    let refuse = |refused| *refusal.lock().unwrap() = refused;
    let more = format!(
        "--set api.base_url={} --webhook-url http://{} --opening shop --live --yes",
        proxy.url,
        node.public().0
    );

    // The app has its scopes, so Shopify's words do not matter here.
    for message in ["This app is not approved to access the Order object.", "Access denied."] {
        refuse(Some(("orders(", denial(message))));
        let said = connect(node, "shop", &store, &more).await.unwrap_err();
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(said.contains(ADVICE) && !said.contains("access scope"), "{said}");
    }

    let message = "This app is not approved to subscribe to webhook topics containing protected customer data.";
    let response = json!({ "data": { "result": { "userErrors": [{ "message": message }] } } });
    refuse(Some(("ORDERS_CREATE", response)));
    connect(node, "shop", &store, &more).await.unwrap();
    let details = until("the subscription's refusal is shown", async || {
        let details = node.get("/v1/channels/shop").await.to_string();
        details.contains("Shopify refuses orders/create").then_some(details)
    })
    .await;
    assert!(details.contains(ADVICE) && !details.contains("the app's scopes"), "{details}");

    refuse(None);
    until_true("the refusal ends once access is enabled", async || {
        !node.get("/v1/channels/shop").await.to_string().contains(ADVICE)
    })
    .await;
}
