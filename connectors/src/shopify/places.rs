//! Locations of a Shopify store.

use serde_json::{Value, json};

use super::orders::ShopifyOrders;
use crate::api::ApiError;
use crate::places::{ListedPlace, listed, text};

/// More than a store may have. Names need the right `read_locations`.
const LOCATIONS: &str = "query Locations { locations(first: 250, includeInactive: true) { nodes { \
    id name isActive } } }";

impl ShopifyOrders {
    /// All locations, also those that are switched off.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        let answer = self.answer(LOCATIONS, &json!({})).await?;
        listed(answer.pointer("/data/locations/nodes"), |place| {
            Some(ListedPlace {
                id: text(place, "id")?,
                name: text(place, "name")?,
                is_active: place.get("isActive").and_then(Value::as_bool),
            })
        })
    }
}
