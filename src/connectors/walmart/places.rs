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
/// How long the types of the ship nodes count as known.
const NODE_TYPES_TTL: Duration = Duration::from_secs(3_600);

/// The operator of a ship node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeRunner {
    Seller,
    ThirdParty,
    Walmart,
}

pub(super) struct ShipNode {
    pub(super) place: ListedPlace,
    pub(super) runner: NodeRunner,
}

impl ShipNode {
    /// Returns true if the seller runs it, and has not switched it off.
    pub(super) fn is_own(&self) -> bool {
        self.runner == NodeRunner::Seller && self.place.is_active != Some(false)
    }
}

/// All ship nodes, also those that are switched off. The seller's own are `PHYSICAL` or `VIRTUAL`.
pub(super) async fn ship_nodes(seller: &Account) -> Result<Vec<ShipNode>, ApiError> {
    let body = seller.send(ApiCall::get(PATH)).await?.success()?;
    let response: Option<Value> = serde_json::from_slice(&body).ok();
    listed(response.as_ref(), |node| {
        let runner = match text(node, "nodeType").unwrap_or_default().to_ascii_uppercase() {
            kind if kind.starts_with("3PL") => NodeRunner::ThirdParty,
            kind if kind.starts_with("WFS") => NodeRunner::Walmart,
            _ => NodeRunner::Seller,
        };
        let note = if runner == NodeRunner::Seller { "" } else { " (third party: read-only)" };
        let place = ListedPlace {
            id: text(node, "shipNode")?,
            name: text(node, "shipNodeName").unwrap_or_default() + note,
            is_active: text(node, "status").map(|status| status == "ACTIVE"),
        };
        Some(ShipNode { place, runner })
    })
}

impl WalmartOrders {
    /// All ship nodes, also those that are switched off.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        Ok(ship_nodes(&self.seller).await?.into_iter().map(|node| node.place).collect())
    }
}

/// The facts about a seller's ship nodes that a push needs.
#[derive(Clone, Default)]
pub(super) struct NodeTypes {
    /// The nodes that the seller does not run. They get no quantity.
    pub(super) foreign: BTreeSet<String>,
    /// True if the seller runs several. A call that names none then goes to the default one.
    pub(super) has_several: bool,
    /// False if the types cannot be read. The seller may then have several nodes too.
    pub(super) are_known: bool,
}

/// The types of the ship nodes, and when they were read.
#[derive(Default)]
pub(super) struct KnownNodes(Mutex<Option<(NodeTypes, Instant)>>);

impl KnownNodes {
    pub(super) async fn types(&self, seller: &Account) -> Result<NodeTypes, PushError> {
        let mut cache = self.0.lock().await;
        if let Some((types, _)) = cache.as_ref().filter(|(_, at)| at.elapsed() < NODE_TYPES_TTL) {
            return Ok(types.clone());
        }
        let types = match ship_nodes(seller).await {
            Ok(nodes) => {
                let foreign = nodes.iter().filter(|node| node.runner != NodeRunner::Seller);
                NodeTypes {
                    foreign: foreign.map(|node| node.place.id.clone()).collect(),
                    has_several: nodes.iter().filter(|node| node.is_own()).count() > 1,
                    are_known: true,
                }
            }
            Err(
                error @ (ApiError::Limited { .. }
                | ApiError::Unavailable { .. }
                | ApiError::Unreachable(_)),
            ) if cache.is_none() => return Err(error.into()),
            // A key that may not read the seller's settings can still set quantities.
            Err(error) => {
                tracing::warn!(%error, "the types of Walmart's ship nodes cannot be read");
                cache.take().map(|(types, _)| types).unwrap_or_default()
            }
        };
        *cache = Some((types.clone(), Instant::now()));
        Ok(types)
    }
}
