//! Promise: all access is listed, and ends when it is revoked.

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, until_true};

use super::{accepts, send_as};
use crate::support::api::send;
use crate::support::command::{at, run};

const PASSWORD: &str = "seven mugs on a shelf";

async fn invite(node: &Node, token: &str, name: &str) -> Value {
    let user = json!({ "name": name, "role": "owner" });
    let (status, link) = send_as(node, token, "POST", "/v1/users", user).await;
    assert_eq!(status, 200, "{link}");
    link
}

/// Uses an invitation. Returns the session, or `None` if the invitation has ended.
async fn accept(node: &Node, name: &str, link: &Value) -> Option<String> {
    let body = json!({ "name": name, "invitation": link["invitation"], "new_password": PASSWORD });
    let (status, session) = send_as(node, "", "POST", "/v1/session", body).await;
    assert!([200, 409].contains(&status), "{session}");
    session["token"].as_str().map(Into::into)
}

async fn new_token(node: &Node) -> String {
    let scopes = json!({ "values": { "scopes": "read,write,admin" } });
    send(node, "PUT", "/v1/settings/token.erp", &scopes).await["token"].as_str().unwrap().into()
}

async fn entry(node: &Node, name: &str) -> Value {
    let all = node.get("/v1/access").await;
    all["items"].as_array().unwrap().iter().find(|entry| entry["name"] == name).unwrap().clone()
}

async fn revoke(node: &Node, name: &str) {
    let path = format!("/v1/access/{}", entry(node, name).await["id"].as_str().unwrap());
    node.call("DELETE", &path, None).await.unwrap();
}

// A program's first request would fail, or a thief's last one would succeed.
#[tokio::test(flavor = "multi_thread")]
async fn a_stored_token_starts_and_stops_at_once() {
    let cluster = Cluster::start(2, testkit::steady).await;
    let (one, two) = (&cluster.nodes[0], &cluster.nodes[1]);
    for (here, there) in [(one, two), (two, one)] {
        let token = new_token(here).await;
        assert!(accepts(there, &token).await);
        let listed = entry(there, "erp").await;
        assert_eq!(listed["created_by"], here.get("/v1/token").await["name"]);
        assert!(listed["last_used_at"].is_string(), "{listed}");
        assert!(entry(here, "erp").await["last_used_at"].is_null(), "a use commits nothing");
        revoke(here, "erp").await;
        assert!(!accepts(here, &token).await);
        assert_eq!(send_as(there, &token, "GET", "/v1/access", Value::Null).await.0, 401);
    }
    run(&mut at(one, "access revoke token.erp")).ends(1, "no access has this id");
    run(&mut at(one, "access revoke token.writer")).ends(1, "config file");
}

// A thief would return with the old password, or with an invitation that they made in time.
#[tokio::test(flavor = "multi_thread")]
async fn logins_and_tokens_take_their_invitations_with_them() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let lost = accept(node, "Ann", &invite(node, TOKEN, "Ann").await).await.unwrap();
    let spare = invite(node, &lost, "Bob").await;
    let (_, reset) = send_as(node, TOKEN, "POST", "/v1/users/ann/invitation", Value::Null).await;
    assert!(!accepts(node, &lost).await);
    let old = json!({ "name": "Ann", "password": PASSWORD });
    assert_eq!(send_as(node, "", "POST", "/v1/session", old).await.0, 401);
    assert_eq!(accept(node, "Bob", &spare).await, None);
    run(&mut at(node, "user remove ann")).ends(1, "last owner");

    let session = accept(node, "Ann", &reset).await.unwrap();
    for (invited, revoked) in [("Cy", "Cy"), ("Di", "Ann")] {
        let link = invite(node, &session, invited).await;
        assert_eq!(entry(node, invited).await["created_by"], "Ann");
        revoke(node, revoked).await;
        assert_eq!(accept(node, invited, &link).await, None);
    }
    assert!(!accepts(node, &session).await);

    let link = invite(node, TOKEN, "Eve").await;
    let of_node = node.call("POST", "/cluster/invitations", None).await.unwrap();
    run(&mut at(node, "access list")).ends(0, of_node["id"].as_str().unwrap());
    node.reload(&node.config().replace(TOKEN, "the-replaced-token"));
    until_true("the token is replaced", async || !accepts(node, TOKEN).await).await;
    assert_eq!(accept(node, "Eve", &link).await, None);
    let open =
        send_as(node, "the-replaced-token", "GET", "/cluster/invitations", Value::Null).await;
    assert_eq!(open.1["items"], json!([]));
}

// A former supplier would still set the stock.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_address_is_listed_until_it_is_revoked() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let upload = async |feed: &Value| {
        let (path, file) = (feed["upload_path"].as_str().unwrap(), "sku,on_hand\nA,5\n".to_owned());
        node.http.request(node.public(), "PUT", path, &[], file.into()).await.unwrap().status
    };
    let definition = json!({ "new_skus": true, "never_hold": true });
    let first = send(node, "PUT", "/v1/feeds/north", &definition).await;
    assert_eq!(upload(&first).await, 200);
    let listed = entry(node, "north").await;
    assert_eq!(listed["created_by"], node.get("/v1/token").await["name"]);
    assert!(listed["last_used_at"].is_string(), "{listed}");
    revoke(node, "north").await;
    assert_eq!(upload(&first).await, 404);
    run(&mut at(node, "access revoke feed.north")).ends(1, "no access has this id");
    let second = send(node, "PUT", "/v1/feeds/north", &definition).await;
    assert_eq!((upload(&first).await, upload(&second).await), (404, 200));
}

// A revoked token would work again, and nobody would know.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_names_the_access_that_it_brings_back() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    new_token(node).await;
    accept(node, "Ann", &invite(node, TOKEN, "Ann").await).await.unwrap();
    let file = node.dir.join("monday.stockraft");
    run(at(node, "cluster backup").arg(&file)).ends(0, "");
    node.kill();
    std::fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    run(at(node, "cluster restore").arg(&file)).ends(0, ": token.erp, the login of Ann (owner).");
}
