//! Promise: each command, and the requests with one `Change-Key`, are a change that can be undone.

use serde_json::json;
use testkit::{CHANNEL, Cluster, Node, READER, TOKEN};

use crate::imports::files::done;

// A mistyped command would need its opposite typed by hand, and programs would flood the list.
#[tokio::test(flavor = "multi_thread")]
async fn commands_and_keyed_requests_are_changes() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    for (command, name) in [
        ("stock receive MUG 20", "Received MUG"),
        ("sku set MUG --name Mug", "Edited MUG"),
        ("sku archive MUG", "Archived MUG"),
        ("sku unarchive MUG", "Unarchived MUG"),
        ("stock count MUG 7", "Counted MUG"),
    ] {
        done(node, &command.split(' ').collect::<Vec<_>>());
        assert_eq!(node.get("/v1/changes").await["items"][0]["name"], name);
    }
    let receipt = |id: &str| json!({ "movements": [{ "id": id, "kind": "receipt", "sku": "MUG", "quantity": 1 }] });
    assert_eq!(node.post("/v1/movements", &receipt("program")).await.status, 200);
    assert_eq!(node.post("/v1/changes/last/undo", &json!({})).await.status, 404);
    let newest = node.get("/v1/changes").await["items"][0]["id"].to_string();
    done(node, &["change", "undo", &newest, "--yes"]);
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 21);

    let (token, long) = (format!("Bearer {TOKEN}"), "k".repeat(257));
    for (id, key, status) in
        [("a", "k", 200), ("a", "k", 200), ("b", "k", 200), ("c", long.as_str(), 400)]
    {
        let headers = [("authorization", token.as_str()), ("change-key", key)];
        let response = node.api("POST", "/v1/movements", &headers, receipt(id).to_string()).await;
        assert_eq!(response.unwrap().status, status);
    }
    let headers = [("authorization", token.as_str()), ("change-key", long.as_str())];
    let open = format!("/v1/channels/{CHANNEL}/open");
    assert_eq!(node.api("POST", &open, &headers, String::new()).await.unwrap().status, 400);
    assert_eq!(node.get("/v1/changes/key:k").await["rows"], 2);
    assert_eq!(node.post("/v1/changes/key:other/undo", &json!({})).await.status, 404);
    assert_eq!(node.post("/v1/changes/key:k/undo", &json!({})).await.status, 200);
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 21);
    Box::pin(settings_and_people_are_listed(node)).await;
}

async fn settings_and_people_are_listed(node: &Node) {
    let newest = async || node.get("/v1/changes").await["items"][0].clone();
    let is_paused =
        async || !node.get(&format!("/v1/channels/{CHANNEL}")).await["paused"].is_null();
    done(node, &["channel", "pause", CHANNEL]);
    let pause = newest().await;
    assert_eq!(pause["name"], format!("Paused updates to {CHANNEL}"));
    assert!(is_paused().await);
    done(node, &["change", "undo", &pause["id"].to_string(), "--yes"]);
    assert!(!is_paused().await);

    done(node, &["user", "invite", "Ann", "--role", "owner"]);
    let invited = newest().await;
    assert_eq!([&invited["name"], &invited["no_undo"]], ["Invited Ann as owner", "people"]);
    let path = format!("/v1/changes/{}", invited["id"]);
    assert_eq!(node.post(&format!("{path}/undo"), &json!({})).await.status, 422);
    assert_eq!(node.post("/v1/changes/last/undo", &json!({})).await.status, 404);
    let reader = format!("Bearer {READER}");
    for (path, status) in [("/v1/changes", 200), (path.as_str(), 404)] {
        let headers = [("authorization", reader.as_str())];
        let response = node.api("GET", path, &headers, String::new()).await.unwrap();
        assert_eq!(response.status, status);
        assert!(!response.text().contains("Ann"), "{}", response.text());
    }
}
