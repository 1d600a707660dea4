//! A warehouse's work that is begun before an upgrade and continued after it: an open stocktake, edited documents,
//! and a person with two-step sign-in.

use otpauth::TOTP;
use runtime::clock;
use serde_json::{Value, json};
use testkit::Node;

use super::team::{PASSWORD, accept, sign_in};
use crate::support::api::{send, upload};
use crate::team::send_as;

/// The paths that show this work.
pub(super) const PATHS: [&str; 6] = [
    "/v1/documents",
    "/v1/documents/lines?reference=PO-3",
    "/v1/documents/lines?reference=T-2",
    "/v1/skus/VASE",
    "/v1/stock/VASE",
    "/v1/stocktakes",
];

/// The code of an authenticator app whose clock is `later_s` seconds ahead.
fn app_code(secret: &Value, later_s: i64) -> String {
    let app = TOTP::from_base32(secret.as_str().unwrap()).unwrap();
    let now_s = (clock::now_ms() / 1_000).checked_add_signed(later_s).unwrap();
    format!("{:06}", app.generate(30, now_s))
}

async fn act(node: &Node, request: Value) {
    send(node, "POST", "/v1/documents/actions", &request).await;
}

fn vases(location: &str, quantity: i64) -> Value {
    json!([{ "sku": "VASE", "location": location, "quantity": quantity }])
}

/// The path of the only stocktake.
async fn stocktake(node: &Node) -> String {
    format!("/v1/stocktakes/{}", node.get("/v1/stocktakes").await["items"][0]["id"])
}

/// Begins the work with the release that is pinned. Returns the secret of an authenticator app, and a recovery code.
pub(super) async fn begin(node: &Node) -> Value {
    upload(node, "/v1/imports/stock", "sku,location,on_hand\nVASE,main,20\nTRAY,main,50\n").await;
    for (action, quantity) in [("create", 10), ("edit", 12), ("receive", 4)] {
        act(
            node,
            json!({ "reference": "PO-3", "action": action, "lines": vases("main", quantity) }),
        )
        .await;
    }
    let lines = vases("leeds", 6);
    act(
        node,
        json!({ "reference": "T-2", "action": "create", "from_location": "main", "lines": lines }),
    )
    .await;
    send(node, "PUT", "/v1/skus/VASE", &json!({ "name": "Urn" })).await;

    send(node, "POST", "/v1/stocktakes", &json!({ "location": "main", "skus": ["TRAY"] })).await;
    let counts = format!("{}/counts", stocktake(node).await);
    send(node, "POST", &counts, &json!({ "list": "TRAY 30" })).await;

    let cy = send(node, "POST", "/v1/users", &json!({ "name": "Cy", "role": "warehouse" })).await;
    let session = accept(node, "Cy", &cy["invitation"]).await;
    let session = session.as_str().unwrap();
    let (_, setup) = send_as(node, session, "POST", "/v1/session/totp/prepare", Value::Null).await;
    let secret = &setup["secret"];
    let proof = json!({ "password": PASSWORD, "secret": secret, "code": app_code(secret, 0) });
    let (status, enabled) = send_as(node, session, "POST", "/v1/session/totp/enable", proof).await;
    assert_eq!(status, 200, "{enabled}");
    json!({ "secret": secret, "recovery_code": enabled["recovery_codes"][0] })
}

/// Adds a shelf to the count of the open stocktake.
pub(super) async fn count_second_shelf(node: &Node) {
    let counts = format!("{}/counts", stocktake(node).await);
    send(node, "POST", &counts, &json!({ "list": "TRAY 17", "add": ["TRAY"] })).await;
}

/// Continues the work at a node whose clock is `later_s` seconds ahead. This uses data that no pinned response shows:
/// counts, the earlier value of a setting, an encrypted secret and hashes of recovery codes.
pub(super) async fn resume(node: &Node, second_factor: &Value, later_s: i64) {
    let without_code = json!({ "name": "Cy", "password": PASSWORD });
    let (_, refusal) = send_as(node, "", "POST", "/v1/session", without_code).await;
    assert_eq!(refusal["type"], "code_required", "{refusal}");
    let from_app = json!(app_code(&second_factor["secret"], later_s));
    for code in [&from_app, &second_factor["recovery_code"]] {
        sign_in(node, json!({ "name": "Cy", "password": PASSWORD, "code": code })).await;
    }

    send(node, "POST", &format!("{}/apply", stocktake(node).await), &json!({})).await;
    assert_eq!(node.get("/v1/stock/TRAY").await["on_hand"], 30 + 17);

    let changes = node.list("/v1/changes", 100).await;
    let edits = changes.iter().filter(|change| change["kind"] == "policies");
    let edit = edits.max_by_key(|change| change["id"].as_u64()).unwrap();
    send(node, "POST", &format!("/v1/changes/{}/undo", edit["id"]), &json!({})).await;
    assert_eq!(node.get("/v1/policies").await["policies"][0]["weights"]["south"], 2);

    act(node, json!({ "reference": "PO-3", "action": "receive" })).await;
    act(node, json!({ "reference": "T-2", "action": "cancel" })).await;
    let vases = node.get("/v1/stock/VASE").await;
    assert_eq!([&vases["on_hand"], &vases["incoming"]], [20 + 12, 0], "{vases}");
}
