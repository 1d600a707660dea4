//! Supply sources of an Amazon seller with Multi-Location Inventory: the Supply Sources API, version 2020-07-01.

use serde_json::Value;

use super::orders::AmazonOrders;
use crate::api::{ApiCall, ApiError};
use crate::places::{ListedPlace, PlacesPage, all_places, listed, text};

const PATH: &str = "/supplySources/2020-07-01/supplySources";

impl AmazonOrders {
    /// All supply sources.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        all_places(|page| self.places_page(page)).await
    }

    async fn places_page(&self, page: Option<String>) -> Result<PlacesPage, ApiError> {
        let call = ApiCall::get(PATH).optional_query("nextPageToken", page.as_deref());
        let body = self.account.send(call).await?.success()?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        // The list is optional, and missing for a seller without supply sources.
        let none = Value::Array(Vec::new());
        let sources = response.get("supplySources").or(response.is_object().then_some(&none));
        let places = listed(sources, |place| {
            let [alias, code] = ["alias", "supplySourceCode"].map(|name| text(place, name));
            Some(ListedPlace {
                id: text(place, "supplySourceId")?,
                name: alias.or(code).unwrap_or_default(),
                is_active: None,
            })
        })?;
        let next = text(&response, "nextPageToken").filter(|next| !next.is_empty());
        Ok(PlacesPage { places, next })
    }
}
