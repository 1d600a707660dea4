//! Stock that the seller does not ship: that in Walmart's warehouses (WFS), and that at the ship nodes of third parties (3PL).

use std::time::Duration;

use async_trait::async_trait;
use parsing::managed::ManagedPage;

use super::orders::WalmartOrders;
use super::parser::managed;
use super::places::{NodeRunner, ShipNode, ship_nodes};
use super::quantities::INVENTORIES;
use crate::api::{ApiCall, ApiError};
use crate::managed::{ManagedLevels, ManagedPlace, ManagedPlaces, ManagedStock, all_pages};
use crate::pushed::is_id;

const WFS_INVENTORY: &str = "/v3/wfs/inventory";
const WFS: &str = "wfs";
/// The start of a place's name. The id of its ship node follows.
const THIRD_PARTY: &str = "3pl-";
/// These calls leave most of the 200 readings a minute to pushes.
const PAUSE: Duration = Duration::from_secs(1);

#[async_trait]
impl ManagedStock for WalmartOrders {
    async fn places(&self) -> ManagedPlaces {
        // A key that may not read the seller's settings can still read WFS.
        let (nodes, failure) = match ship_nodes(&self.seller).await {
            Ok(nodes) => (nodes, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        let is_served = |node: &&ShipNode| node.runner == NodeRunner::ThirdParty;
        let served = nodes.iter().filter(is_served).map(|node| ManagedPlace {
            name: format!("{THIRD_PARTY}{}", node.place.id),
            is_used: node.place.is_active != Some(false),
        });
        let places = served.chain([ManagedPlace { name: WFS.into(), is_used: false }]).collect();
        ManagedPlaces { places, failure }
    }

    async fn levels(&self, place: &str, listing: Option<&str>) -> Result<ManagedLevels, ApiError> {
        if listing.is_some_and(|sku| !is_id(sku)) {
            return Ok(ManagedLevels::default());
        }
        let node = place.strip_prefix(THIRD_PARTY);
        let page = |next: Option<String>| async move {
            let offset = next.as_deref().unwrap_or("0");
            let call = match (node, listing) {
                (Some(node), Some(sku)) => {
                    ApiCall::get(INVENTORIES).segment(sku).query("shipNode", node)
                }
                (Some(_), None) => ApiCall::get(INVENTORIES)
                    .query("limit", "50")
                    .optional_query("nextCursor", next.as_deref()),
                (None, _) => ApiCall::get(WFS_INVENTORY)
                    .query("limit", "100")
                    .query("offset", offset)
                    .optional_query("sku", listing),
            };
            let response = self.send(call).await?;
            // A missing page of the whole list must not count as its end.
            let body = if listing.is_some() {
                response.body_if_found()?
            } else {
                Some(response.success()?)
            };
            let parsed = body.map_or(Ok(ManagedPage::default()), |body| match node {
                Some(node) => managed::ship_node(&body, node),
                None => managed::wfs(&body, offset.parse().unwrap_or(0)),
            });
            parsed.map_err(ApiError::Unreadable)
        };
        Ok(ManagedLevels { levels: all_pages(PAUSE, page).await?, failure: None })
    }

    fn permission(&self) -> &'static str {
        "Let the key view inventory, fulfillment and shipping settings, at developer.walmart.com/generateKey"
    }
}
