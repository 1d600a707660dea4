//! Tries a public address: a node calls it, and looks for its own cluster's mark in the response.
//!
//! The request has the path of a channel's webhooks, so that it takes their way through a proxy.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::{Method, Request, StatusCode};
use runtime::http::{Https, root};
use runtime::reach::Reach;
use serde_json::{Value, json};

use crate::identity;
use crate::replica::Shared;

const QUERY: &str = "stockraft-probe";
/// The field of the response that has the mark.
const MARK: &str = "stockraft_cluster";
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES: usize = 1024;

/// The result of a probe. A reason continues a sentence that begins with the address.
#[derive(Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// A public listener of this cluster has responded.
    Reached,
    /// Something else has responded.
    Elsewhere(String),
    /// Shops may still reach it: many networks cannot call their own address, and a firewall may admit only shops.
    Unconfirmed(String),
}

/// A digest of the cluster's id, since anybody may request it. `None` until the cluster has an id.
fn mark(replica: &Shared) -> Option<String> {
    identity::cluster_id(replica)().map(|id| hex::encode(connectors::key(id.as_bytes())))
}

pub(super) fn is_probe<B>(request: &Request<B>) -> bool {
    request.method() == Method::GET && request.uri().query() == Some(QUERY)
}

pub(super) fn response(replica: &Shared) -> (StatusCode, Value) {
    (StatusCode::OK, json!({ MARK: mark(replica) }))
}

/// Calls a channel's path at a public address.
pub async fn run(replica: &Shared, address: &str, channel: &str) -> ProbeOutcome {
    let url = format!("{address}/webhooks/{channel}?{QUERY}");
    match tokio::time::timeout(PROBE_TIMEOUT, get(url)).await {
        Ok(Ok((status, body))) => outcome(status, &body, mark(replica).as_deref()),
        Ok(Err(reason)) => {
            ProbeOutcome::Unconfirmed(format!("cannot be reached from this server: {reason}"))
        }
        Err(_) => ProbeOutcome::Unconfirmed("does not respond to this server in time".into()),
    }
}

/// Returns the status and the body. A body that is not short JSON becomes null.
async fn get(url: String) -> Result<(StatusCode, Value), String> {
    let request = Request::get(url).body(Full::new(Bytes::new())).map_err(|error| root(&error))?;
    let response =
        Https::request_within(Reach::Anywhere, request).await.map_err(|error| root(&error))?;
    let status = response.status();
    let body = Limited::new(response.into_body(), RESPONSE_BYTES).collect().await.ok();
    let json: Option<Value> = body.and_then(|body| serde_json::from_slice(&body.to_bytes()).ok());
    Ok((status, json.unwrap_or_default()))
}

fn outcome(status: StatusCode, body: &Value, own_mark: Option<&str>) -> ProbeOutcome {
    let code = status.as_u16();
    match body.get(MARK).map(|mark| mark.as_str().zip(own_mark)) {
        Some(Some((mark, own))) if mark != own => {
            ProbeOutcome::Elsewhere("leads to another installation of stockraft".into())
        }
        Some(_) => ProbeOutcome::Reached,
        // A firewall or a proxy may reject this request, and still forward webhooks.
        None if matches!(code, 401 | 403 | 405 | 408 | 429 | 500..) => {
            ProbeOutcome::Unconfirmed(format!("responds to this server with status {code}"))
        }
        None => ProbeOutcome::Elsewhere(format!(
            "does not receive webhooks: something else responds there, with status {code}"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A parked domain or a former server would pass, or a firewall would make a good address unusable.
    #[test]
    fn only_a_foreign_response_disproves_an_address() {
        let of = |code, body: Value| outcome(StatusCode::from_u16(code).unwrap(), &body, Some("a"));
        assert_eq!(of(200, json!({ MARK: "a" })), ProbeOutcome::Reached);
        assert!(matches!(of(200, json!({ MARK: "b" })), ProbeOutcome::Elsewhere(_)));
        for code in [200, 301, 404] {
            assert!(matches!(of(code, Value::Null), ProbeOutcome::Elsewhere(_)), "{code}");
        }
        for code in [403, 405, 502] {
            assert!(matches!(of(code, Value::Null), ProbeOutcome::Unconfirmed(_)), "{code}");
        }
    }
}
