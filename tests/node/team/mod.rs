//! People, the cluster's settings, and everyday stock work.

mod access;
mod documents;
mod everyday;
mod forms;
mod people;
mod settings;
mod sign_in;

use serde_json::Value;
use testkit::Node;

/// Sends JSON with a token, and returns the status and the body.
pub(crate) async fn send_as(
    node: &Node,
    token: &str,
    method: &str,
    path: &str,
    body: Value,
) -> (u16, Value) {
    let (token, body) =
        (format!("Bearer {token}"), if body.is_null() { String::new() } else { body.to_string() });
    let response = node.api(method, path, &[("authorization", &token)], body).await.unwrap();
    (response.status, serde_json::from_str(&response.text()).unwrap_or_default())
}

/// Returns true if a node accepts a token.
pub(crate) async fn accepts(node: &Node, token: &str) -> bool {
    send_as(node, token, "GET", "/v1/token", Value::Null).await.0 == 200
}
