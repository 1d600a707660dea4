//! A team's work that is begun before an upgrade and continued after it: people, a stored token, costs, a supplier's stock, a
//! purchase order with terms, and a transfer in transit.

use serde_json::{Value, json};
use testkit::Node;

use crate::support::api::{send, upload};
use crate::team::{accepts, send_as};

pub(super) const PASSWORD: &str = "a pinned pass phrase";

/// The paths that show this work.
pub(super) const PATHS: [&str; 5] =
    ["/v1/incoming", "/v1/skus/JUG", "/v1/stock/JUG", "/v1/stock/JUG/movements", "/v1/users"];

/// Returns the token of a new session.
pub(super) async fn sign_in(node: &Node, request: Value) -> Value {
    let (status, session) = send_as(node, "", "POST", "/v1/session", request).await;
    assert!(session["token"].is_string(), "{status}: {session}");
    session["token"].clone()
}

pub(super) async fn accept(node: &Node, name: &str, invitation: &Value) -> Value {
    sign_in(node, json!({ "name": name, "invitation": invitation, "new_password": PASSWORD })).await
}

/// Begins the work with the release that is pinned. Returns a session, an open invitation and a token.
pub(super) async fn begin(node: &Node) -> Value {
    upload(
        node,
        "/v1/imports/stock",
        "sku,location,on_hand\nJUG,main,20\nJUG,acme,500\nJUG,leeds,1\n",
    )
    .await;
    send(node, "PUT", "/v1/location-kinds/acme", &json!({ "kind": "supplier" })).await;
    upload(node, "/v1/imports/skus", "sku,cost,reorder point\nJUG,12.50,4\n").await;
    let order = "/v1/imports/receipt?reference=PO-2&location=leeds&supplier=Acme&due=2027-01-31";
    upload(node, order, "sku,expected\nJUG,30\n").await;
    let transfer = json!({
        "id": "T-1", "reference": "T-1", "kind": "transfer", "sku": "JUG", "quantity": 5,
        "location": "main", "to_location": "leeds",
    });
    send(node, "POST", "/v1/movements", &json!({ "movements": [transfer] })).await;

    let ann = send(node, "POST", "/v1/users", &json!({ "name": "Ann", "role": "owner" })).await;
    let bob = send(node, "POST", "/v1/users", &json!({ "name": "Bob", "role": "warehouse" })).await;
    let scopes = json!({ "values": { "scopes": "read,stock" } });
    let stored = send(node, "PUT", "/v1/settings/token.erp", &scopes).await;
    let session = accept(node, "Ann", &ann["invitation"]).await;
    json!({ "session": session, "invitation": bob["invitation"], "token": stored["token"] })
}

/// Continues the work. This uses data that no response shows: hashes of secrets, and encrypted settings.
pub(super) async fn resume(node: &Node, credentials: &Value) {
    for name in ["session", "token"] {
        assert!(accepts(node, credentials[name].as_str().unwrap()).await, "{name}");
    }
    sign_in(node, json!({ "name": "Ann", "password": PASSWORD })).await;
    accept(node, "Bob", &credentials["invitation"]).await;
    let edit = async |quantity: i64| {
        let lines = json!([{ "sku": "JUG", "quantity": quantity }]);
        let request = json!({ "reference": "T-1", "action": "edit", "lines": lines });
        node.post("/v1/documents/actions", &request).await.status
    };
    // Only the history knows the origin of this transfer.
    testkit::until_true("the transfer is recognised without an action", async || {
        node.get("/v1/documents?reference=T-1").await["items"][0]["kind"] == "transfer"
    })
    .await;
    assert_eq!(edit(2).await, 200);
    assert_eq!(node.get("/v1/stock/JUG").await["locations"]["main"]["on_hand"], 18);
    assert_eq!(edit(5).await, 200);
    for reference in ["T-1", "PO-2"] {
        send(node, "POST", &format!("/v1/incoming/arrived?reference={reference}"), &json!({}))
            .await;
    }
    let jugs = &node.get("/v1/stock/JUG").await["locations"];
    assert_eq!([&jugs["main"]["on_hand"], &jugs["leeds"]["on_hand"]], [15, 36], "{jugs}");
    assert_eq!(node.get("/v1/report/value").await["value"], "637.50");
}
