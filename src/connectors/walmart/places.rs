//! Ship nodes of a seller on Walmart's marketplace, which Seller Center calls fulfillment centers.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::orders::WalmartOrders;
use crate::account::Account;
use crate::api::{ApiCall, ApiError};
use crate::outcome::PushError;
use crate::places::{ListedPlace, listed, text};

const PATH: &str = "/v3/settings/shipping/shipnodes";
/// The end of the name of a ship node that the seller does not run.
pub(super) const THIRD_PARTY: &str = " (third party: cannot be synced)";
/// How long the types of the ship nodes count as known.
const KEEP: Duration = Duration::from_secs(3_600);

impl WalmartOrders {
    /// All ship nodes, also those that are switched off.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        let body = self.send(|| ApiCall::get(PATH)).await?.success()?;
        let answer: Option<Value> = serde_json::from_slice(&body).ok();
        listed(answer.as_ref(), |place| {
            let name = text(place, "shipNodeName").unwrap_or_default();
            let note = if is_third_party(place) { THIRD_PARTY } else { "" };
            Some(ListedPlace {
                id: text(place, "shipNode")?,
                name: name + note,
                is_active: text(place, "status").map(|status| status == "ACTIVE"),
            })
        })
    }
}

/// The ship nodes that the seller does not run. Their orders are not the seller's, and are not counted.
#[derive(Default)]
pub(super) struct ThirdParties(Mutex<Option<ListedNodes>>);

struct ListedNodes {
    ids: BTreeSet<String>,
    at: Instant,
}

impl ThirdParties {
    /// Returns true if a third party runs this ship node. Without a name, it is the seller's default node.
    pub(super) async fn run(&self, seller: &Account, node: &str) -> Result<bool, PushError> {
        if node.is_empty() {
            return Ok(false);
        }
        let mut known = self.0.lock().await;
        if known.as_ref().is_none_or(|known| known.at.elapsed() >= KEEP) {
            let answer = seller.send(|| ApiCall::get(PATH)).await;
            let ids = match answer.and_then(crate::api::ApiAnswer::success) {
                Ok(body) => {
                    let nodes: Vec<Value> = serde_json::from_slice(&body).unwrap_or_default();
                    let foreign = nodes.iter().filter(|node| is_third_party(node));
                    foreign.filter_map(|node| text(node, "shipNode")).collect()
                }
                Err(
                    error @ (ApiError::Limited { .. }
                    | ApiError::Unavailable { .. }
                    | ApiError::Unreachable(_)),
                ) if known.is_none() => {
                    return Err(error.into());
                }
                // A key that may not read the seller's settings can still set quantities.
                Err(error) => {
                    tracing::warn!(%error, "the types of Walmart's ship nodes cannot be read");
                    known.take().map(|known| known.ids).unwrap_or_default()
                }
            };
            *known = Some(ListedNodes { ids, at: Instant::now() });
        }
        Ok(known.as_ref().is_some_and(|known| known.ids.contains(node)))
    }
}

/// The seller's own nodes are `PHYSICAL` or `VIRTUAL`.
fn is_third_party(node: &Value) -> bool {
    let kind = text(node, "nodeType").unwrap_or_default().to_ascii_uppercase();
    kind.starts_with("3PL") || kind.starts_with("WFS")
}
