//! Forms and queries of very many fields, which take far more memory than bytes.

use testkit::{Cluster, Node, READER, TOKEN, raw};

use crate::support::api::upload;
use crate::support::console::Browser;

const ACTION: &str = "/console/receive/act?verb=edit&reference=PO-1";

/// Posts a form, and returns the status and the response. The node may refuse before it has received everything.
async fn post(node: &Node, cookie: &str, path: &str, form: &str) -> (u16, String) {
    let headers = [
        ("sec-fetch-site", "same-origin".into()),
        ("cookie", cookie.into()),
        ("content-length", form.len().to_string()),
    ];
    raw::send(node.ports[1], raw::request("POST", path, &headers, form).as_bytes()).await
}

// One form of 16 MB, which a viewer may send, would take 800 MB and delay webhooks for seconds.
#[tokio::test(flavor = "multi_thread")]
async fn too_many_fields_are_refused_on_each_way_in() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let owner = Browser::sign_in(node, TOKEN).await.cookie;
    let viewer = Browser::sign_in(node, READER).await.cookie;
    for (cookie, path, fields, limit) in [
        (owner.as_str(), ACTION, 50_001, "more than 50,000 fields"),
        (owner.as_str(), ACTION, 8_000_000, "more than 50,000 fields"),
        (viewer.as_str(), ACTION, 40_000, "more than 65 kB"),
        ("", "/console/sign-in", 5_000, "more than 8 kB"),
    ] {
        let (status, response) = post(node, cookie, path, &"a&".repeat(fields)).await;
        assert!(status == 413 && response.contains(limit), "{path} {fields}: {response}");
    }
    // A small form gets as far as the check of the role.
    assert_eq!(post(node, &viewer, ACTION, "sku=MUG&location=&units=1").await.0, 403);

    for path in ["/console/receive/act", "/v1/movements"] {
        let address = format!("{path}?{}", "a&".repeat(35_000));
        let (status, response) = post(node, &owner, &address, "").await;
        assert!(matches!(status, 414 | 431), "{path}: {response}");
    }
}

// A lower limit would refuse a form with as many lines as the API takes.
#[tokio::test(flavor = "multi_thread")]
async fn a_form_at_the_limit_is_read_to_its_end() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,1\n").await;
    let empty_rows = "sku=MUG&units=&".repeat(24_998);
    let form = format!("{empty_rows}sku=MUG&units=7&reference=PO-1&location=main");
    let owner = Browser::sign_in(node, TOKEN).await;
    let response = owner.send("POST", "/console/reorder/purchase", form).await;
    assert_eq!(response.status, 303, "{}", response.text());
    assert_eq!(node.get("/v1/stock/MUG").await["incoming"], 7);
}
