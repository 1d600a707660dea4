//! Locations of a Shopify store.

use serde_json::{Value, json};

use super::orders::ShopifyOrders;
use crate::api::ApiError;
use crate::places::{ListedPlace, PlacesPage, all_places, listed, text};

/// One page of locations. The legacy ones are those of fulfillment services. Names need the right `read_locations`.
const LOCATIONS: &str = "query Locations($after: String) { locations(first: 250, after: $after, \
    includeInactive: true, includeLegacy: true) { nodes { id name isActive } pageInfo { hasNextPage endCursor } } }";

impl ShopifyOrders {
    /// All locations, also those that are switched off.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        all_places(|after| self.places_page(after)).await
    }

    async fn places_page(&self, after: Option<String>) -> Result<PlacesPage, ApiError> {
        let response = self.json_response(LOCATIONS, &json!({ "after": after })).await?;
        let places = listed(response.pointer("/data/locations/nodes"), |place| {
            Some(ListedPlace {
                id: text(place, "id")?,
                name: text(place, "name")?,
                is_active: place.get("isActive").and_then(Value::as_bool),
            })
        })?;
        let info = response.pointer("/data/locations/pageInfo");
        let info = info.filter(|info| info.get("hasNextPage") == Some(&Value::Bool(true)));
        let next = info.and_then(|info| text(info, "endCursor"));
        Ok(PlacesPage { places, next })
    }
}
