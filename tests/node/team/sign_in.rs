//! Promise: guesses neither succeed nor lock a person out, and a one-time code works once.

use otpauth::TOTP;
use serde_json::{Value, json};
use testkit::{Cluster, Node, until_true};

use super::people::{PASSWORD, accept, join, sign_in, token};
use super::{accepts, send_as};
use crate::support::api::send;
use crate::support::command::{at, run};

async fn forwarded(node: &Node, addresses: &str, password: &str) -> u16 {
    let body = json!({ "name": "Ann", "password": password }).to_string();
    node.api("POST", "/v1/session", &[("x-forwarded-for", addresses)], body).await.unwrap().status
}

async fn with_code(node: &Node, code: &Value) -> (u16, Value) {
    sign_in(node, json!({ "name": "ann", "password": PASSWORD, "code": code })).await
}

fn app_code(secret: &Value, seconds_ahead: u64) -> Value {
    let app = TOTP::from_base32(secret.as_str().unwrap()).unwrap();
    format!("{:06}", app.generate(30, runtime::clock::now_ms() / 1000 + seconds_ahead)).into()
}

/// Turns on two-step sign-in. Returns the secret and the recovery codes.
async fn enable(node: &Node, session: &str) -> (Value, Value) {
    let (_, setup) = send_as(node, session, "POST", "/v1/session/totp/prepare", Value::Null).await;
    let (secret, path) = (&setup["secret"], "/v1/session/totp/enable");
    let body = |password: &str, seconds_ahead: u64| json!({ "password": password, "secret": secret, "code": app_code(secret, seconds_ahead) });
    for wrong in [body("wrong", 0), body(PASSWORD, 3600)] {
        assert_eq!(send_as(node, session, "POST", path, wrong).await.0, 422);
    }
    let (status, response) = send_as(node, session, "POST", path, body(PASSWORD, 0)).await;
    assert_eq!(status, 200, "{response}");
    assert_eq!(send_as(node, session, "POST", path, body(PASSWORD, 0)).await.0, 409);
    (secret.clone(), response["recovery_codes"].clone())
}

// A forged header would give endless guesses, or all clients of a proxy would share one limit.
#[tokio::test(flavor = "multi_thread")]
async fn guesses_count_against_the_real_address() {
    for (proxy, owner_gets) in [("127.0.0.0/8", 200), ("192.0.2.200", 429)] {
        let cluster =
            Cluster::start(1, |node| node.listen = format!("trusted_proxies = [{proxy:?}]\n"))
                .await;
        let node = &cluster.nodes[0];
        join(node, "Ann", "owner").await;
        let weak = json!({ "name": "Ann", "password": PASSWORD, "new_password": "qwertyuiop" });
        assert_eq!(sign_in(node, weak).await.0, 422);
        for (forged, status) in [401, 401, 401, 401, 401, 429].into_iter().enumerate() {
            let addresses = format!("192.0.2.{forged}, 192.0.2.66");
            assert_eq!(forwarded(node, &addresses, "wrong").await, status);
        }
        assert_eq!(forwarded(node, "192.0.2.1", PASSWORD).await, owner_gets);
        let names_her = |line: &str| line.contains("a login failed") && line.contains("Ann");
        until_true("the failure is logged", async || node.log().lines().any(names_her)).await;
        assert_eq!(node.log().contains("192.0.2.66"), owner_gets == 200);
    }
}

// An observed code would work again on another node, or a lost phone would shut out the only owner.
#[tokio::test(flavor = "multi_thread")]
async fn a_code_works_once_and_a_lost_phone_can_be_replaced() {
    let cluster = Cluster::start(2, testkit::steady).await;
    let (one, two) = (&cluster.nodes[0], &cluster.nodes[1]);
    let earlier = join(one, "Ann", "owner").await;
    let phone = token(with_code(one, &Value::Null).await);
    let (secret, recovery) = enable(one, &phone).await;
    assert!(accepts(one, &phone).await && !accepts(one, &earlier).await);
    for wrong in [Value::Null, app_code(&secret, 3600), json!("no recovery code")] {
        assert_eq!(with_code(two, &wrong).await.1["type"], "code_required", "{wrong}");
    }
    run(&mut at(one, "cluster rotate --keep-ca")).ends(0, "");
    for code in [&app_code(&secret, 30), &recovery[0]] {
        let (first, second) = tokio::join!(with_code(one, code), with_code(two, code));
        assert!(matches!((first.0, second.0), (200, 401) | (401, 200)), "{first:?} {second:?}");
    }
    assert!(!one.log().contains(secret.as_str().unwrap()));

    let laptop = token(with_code(one, &recovery[1]).await);
    let (_, status) = send_as(one, &laptop, "GET", "/v1/session/totp", Value::Null).await;
    assert_eq!(status, json!({ "enabled": true, "recovery_codes_left": 8 }));
    for (password, status) in [("wrong", 422), (PASSWORD, 200)] {
        let body = json!({ "password": password });
        assert_eq!(send_as(one, &laptop, "POST", "/v1/session/totp/disable", body).await.0, status);
    }
    assert!(!accepts(one, &phone).await);

    enable(one, &laptop).await;
    assert_eq!(with_code(one, &recovery[2]).await.0, 401);
    let link = send(one, "POST", "/v1/users/Ann/invitation", &json!({})).await;
    assert_eq!(accept(one, "Ann", &link).await.1["type"], "code_required");
    run(&mut at(one, "user reset-totp ann")).ends(0, "Ann");
    assert_eq!(accept(two, "Ann", &link).await.0, 200);
}

// The finder of a phone would stay signed in, or return by an invitation.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_password_or_a_totp_reset_ends_sessions_and_invitations() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let invite = async |session: &str, name: &str| {
        let user = json!({ "name": name, "role": "owner" });
        let (status, link) = send_as(node, session, "POST", "/v1/users", user).await;
        assert_eq!(status, 200, "{link}");
        link
    };
    let phone = join(node, "Ann", "owner").await;
    enable(node, &phone).await;
    let link = invite(&phone, "Bob").await;
    run(&mut at(node, "user reset-totp ann")).ends(0, "Ann");
    assert!(!accepts(node, &phone).await);
    assert_eq!(accept(node, "Bob", &link).await.0, 409);

    let laptop = token(with_code(node, &Value::Null).await);
    let link = invite(&laptop, "Cy").await;
    let change =
        json!({ "name": "ann", "password": PASSWORD, "new_password": "seven mugs on a shelf" });
    assert_eq!(sign_in(node, change).await.0, 200);
    assert!(!accepts(node, &laptop).await);
    assert_eq!(accept(node, "Cy", &link).await.0, 409);
}

// The finder of an open session would replace its password and its app without knowing either.
#[tokio::test(flavor = "multi_thread")]
async fn a_session_cannot_reset_its_own_login() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let (ann, bob) = (join(node, "Ann", "owner").await, join(node, "Bob", "owner").await);
    for (session, status) in [(&ann, 403), (&bob, 200)] {
        for (method, path) in
            [("POST", "/v1/users/aNN/invitation"), ("DELETE", "/v1/users/ann/totp")]
        {
            assert_eq!(send_as(node, session, method, path, Value::Null).await.0, status, "{path}");
        }
        assert_eq!(accepts(node, &ann).await, status == 403);
    }
}
