//! Supply sources of an Amazon seller with Multi-Location Inventory: the Supply Sources API, version 2020-07-01.

use serde_json::Value;

use super::orders::AmazonOrders;
use crate::api::{ApiCall, ApiError};
use crate::places::{ListedPlace, PAGES_MAX, PLACES_MAX, endless, listed, text};

const PATH: &str = "/supplySources/2020-07-01/supplySources";

impl AmazonOrders {
    /// All supply sources.
    pub async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        let (mut places, mut page) = (Vec::new(), None);
        for _ in 0..PAGES_MAX {
            let call = ApiCall::get(PATH).optional_query("nextPageToken", page.as_deref());
            let body = self.account.send(call).await?.success()?;
            let response: Value = serde_json::from_slice(&body).unwrap_or_default();
            // The list is optional, and missing for a seller without supply sources.
            let none = Value::Array(Vec::new());
            let sources = response.get("supplySources").or(response.is_object().then_some(&none));
            places.extend(listed(sources, |place| {
                let [alias, code] = ["alias", "supplySourceCode"].map(|name| text(place, name));
                Some(ListedPlace {
                    id: text(place, "supplySourceId")?,
                    name: alias.or(code).unwrap_or_default(),
                    is_active: None,
                })
            })?);
            page = text(&response, "nextPageToken").filter(|next| !next.is_empty());
            if page.is_none() {
                return Ok(places);
            }
            if places.len() > PLACES_MAX {
                break;
            }
        }
        Err(endless())
    }
}
