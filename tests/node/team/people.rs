//! Promise: a person signs in on any node, may do what their role allows, and is shut out at once.

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, until_true};

use super::{accepts, send_as};
use crate::support::api::{send, upload};
use crate::support::command::{at, run};

pub(super) const PASSWORD: &str = "correct horse";

pub(super) async fn sign_in(node: &Node, body: Value) -> (u16, Value) {
    send_as(node, "", "POST", "/v1/session", body).await
}

pub(super) async fn accept(node: &Node, name: &str, link: &Value) -> (u16, Value) {
    sign_in(
        node,
        json!({ "name": name, "invitation": link["invitation"], "new_password": PASSWORD }),
    )
    .await
}

pub(super) fn token((status, body): (u16, Value)) -> String {
    body["token"].as_str().unwrap_or_else(|| panic!("{status}: {body}")).into()
}

pub(super) async fn join(node: &Node, name: &str, role: &str) -> String {
    let link = send(node, "POST", "/v1/users", &json!({ "name": name, "role": role })).await;
    token(accept(node, name, &link).await)
}

// A former employee would keep a login, or a business would lose its last one.
#[tokio::test(flavor = "multi_thread")]
async fn sessions_work_everywhere_until_they_are_revoked() {
    let mut cluster = Cluster::start(2, testkit::steady).await;
    let (one, two) = (&cluster.nodes[0], &cluster.nodes[1]);
    let lost = join(one, "Ann", "owner").await;
    assert!(accepts(two, &lost).await);
    run(&mut at(two, "user invite Cy --role owner")).ends(0, "/console/join#invitation=");
    for (words, reason) in [
        ("remove ann", "last owner"),
        ("set Ann --role viewer", "last owner"),
        ("invite ANN --role viewer", "has that name"),
        ("invite Writer --role viewer", "has that name"),
        ("invite a\u{202e}b --role viewer", "one line"),
        ("reset Nobody", "nobody has"),
    ] {
        run(&mut at(one, &format!("user {words}"))).ends(1, reason);
    }
    let link = run(&mut at(one, "user reset Ann --output json")).said;
    let link: Value = serde_json::from_str(&link).unwrap();
    let short = json!({ "name": "Ann", "invitation": link["invitation"], "new_password": "short" });
    assert_eq!(sign_in(two, short).await.0, 422);
    for other in ["Cy", "Stranger"] {
        assert_eq!(accept(two, other, &link).await.0, 409, "{other}");
    }
    let ann = token(accept(two, "Ann", &link).await);
    assert_eq!(accept(one, "Ann", &link).await.1["type"], "invitation_ended");
    assert!(!accepts(one, &lost).await);

    let bob = join(one, "Bob", "owner").await;
    let (_, spare) = send_as(two, &bob, "POST", "/v1/users/Cy/invitation", Value::Null).await;
    run(&mut at(one, "user set Bob --role viewer")).ends(0, "viewer");
    assert_eq!(send_as(two, &bob, "PUT", "/v1/skus/MUG", json!({})).await.0, 403);
    assert_eq!(accept(one, "Cy", &spare).await.0, 409);
    run(&mut at(one, "user remove Bob")).ends(0, "Ann");
    assert_eq!(send_as(two, &bob, "PUT", "/v1/skus/MUG", json!({})).await.0, 401);

    let phone = token(sign_in(one, json!({ "name": " aNN", "password": PASSWORD })).await);
    assert_eq!(send_as(two, &phone, "DELETE", "/v1/session", Value::Null).await.0, 200);
    for _ in 0..5 {
        assert_eq!(sign_in(one, json!({ "name": "Ann", "password": "wrong" })).await.0, 401);
    }
    assert_eq!(sign_in(one, json!({ "name": "Ann", "password": PASSWORD })).await.0, 429);
    assert!([PASSWORD, &ann].iter().all(|secret| !(one.log() + &two.log()).contains(secret)));

    let two = &mut cluster.nodes[1];
    two.kill();
    two.start().await;
    until_true("only the open session works", async || {
        accepts(two, &ann).await && !accepts(two, &phone).await
    })
    .await;
}

// A new route with the wrong scope would let whoever may count remove a shop.
#[tokio::test(flavor = "multi_thread")]
async fn each_role_is_refused_each_other_operation() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let of_own_login = "sign_out prepare_totp enable_totp disable_totp";
    let of_warehouse = "book_movements read_layout import_stock import_receipt receive_incoming take_return undo_change \
        open_stocktake save_counts clear_count apply_stocktake cancel_stocktake act_on_document";
    let (api, mut session) = (node.get("/openapi.json").await, String::new());
    for role in ["viewer", "manager", "warehouse"] {
        session = join(node, role, role).await;
        let mut refused = 0;
        for (path, item) in api["paths"].as_object().unwrap() {
            for (method, operation) in item.as_object().unwrap() {
                let id = &operation["operationId"];
                let is_allowed = match operation["security"][0]["token"][0].as_str() {
                    None => true,
                    Some("read") => method == "get" || of_own_login.split(' ').any(|own| id == own),
                    Some("write") => {
                        role == "manager"
                            || role == "warehouse" && of_warehouse.split(' ').any(|own| id == own)
                    }
                    Some(_) => false,
                };
                if !is_allowed {
                    let (method, path) = (method.to_uppercase(), path.replace(['{', '}'], ""));
                    assert_eq!(
                        send_as(node, &session, &method, &path, Value::Null).await.0,
                        403,
                        "{role}: {id}"
                    );
                    refused += 1;
                }
            }
        }
        assert!(refused > 30, "{role}: {refused}");
    }
    let post = async |token, path, body| send_as(node, token, "POST", path, body).await.0;
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,8\n").await;
    assert_eq!(post(&session, "/v1/changes/last/undo", Value::Null).await, 403);
    assert_eq!(
        post(&session, "/v1/imports/stock", json!({ "sku": "MUG", "on_hand": 5 })).await,
        200
    );
    assert_eq!(
        node.get("/v1/stock/MUG/movements").await["items"][0]["booked_by"]["token"],
        "warehouse"
    );
    assert_eq!(post(&session, "/v1/changes/last/undo", Value::Null).await, 200);
    assert_eq!(send_as(node, TOKEN, "DELETE", "/v1/session", Value::Null).await.0, 404);
}
