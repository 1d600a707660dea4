//! Ship nodes of a seller on Walmart's marketplace, which Seller Center calls fulfillment centers.

use serde_json::Value;

use super::orders::WalmartOrders;
use crate::api::{ApiCall, ApiError};
use crate::places::{ListedPlace, listed, text};

const PATH: &str = "/v3/settings/shipping/shipnodes";

impl WalmartOrders {
    /// All ship nodes, also those that are switched off.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        let body = self.send(|| ApiCall::get(PATH)).await?.success()?;
        let answer: Option<Value> = serde_json::from_slice(&body).ok();
        listed(answer.as_ref(), |place| {
            Some(ListedPlace {
                id: text(place, "shipNode")?,
                name: text(place, "shipNodeName").unwrap_or_default(),
                is_active: text(place, "status").map(|status| status == "ACTIVE"),
            })
        })
    }
}
