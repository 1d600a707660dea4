//! Stock in Amazon's warehouses (FBA), by the FBA Inventory API, version 1.
//!
//! Amazon lists stock by marketplace. The marketplaces of the European Union share their warehouses, and each lists the same
//! units. So they are one place.

use std::time::Duration;

use async_trait::async_trait;
use hyper::StatusCode;
use parsing::managed::ManagedPage;

use super::orders::AmazonOrders;
use super::parser::fba::summaries;
use crate::api::{ApiCall, ApiError};
use crate::managed::{ManagedLevels, ManagedPlace, ManagedPlaces, ManagedStock, all_pages};

const PATH: &str = "/fba/inventory/v1/summaries";
/// Two calls a second are allowed.
const PAUSE: Duration = Duration::from_millis(500);

/// The place that has the stock of a marketplace.
fn place_of(marketplace: &str) -> String {
    let network = match marketplace {
        // Germany, France, Italy, Spain, the Netherlands, Sweden, Poland, Belgium and Ireland.
        "A1PA6795UKMFR9" | "A13V1IB3VIYZZH" | "APJ6JRA9NG5V4" | "A1RKKUPIHCS9HS"
        | "A1805IZSGTT6HS" | "A2NODRKZP88ZB9" | "A1C3SOZRARQ6R3" | "AMEN7PMS3EDWL"
        | "A28R8C7NBKEWEA" => "eu",
        "A1F83G8C2ARO7P" => "uk",
        "ATVPDKIKX0DER" => "us",
        "A2EUQ1WTGCTBG2" => "ca",
        "A1AM78C64UM0Y8" => "mx",
        "A2Q3Y263D00KWC" => "br",
        "A1VC38T7YXB528" => "jp",
        "A39IBJ37TRP1C6" => "au",
        other => other,
    };
    format!("fba-{network}")
}

impl AmazonOrders {
    /// One page of a marketplace's stock. `token` is `next` of the previous page.
    async fn stock_page(
        &self,
        marketplace: &str,
        listing: Option<&str>,
        token: Option<String>,
    ) -> Result<ManagedPage, ApiError> {
        let call = ApiCall::get(PATH)
            .query("details", "true")
            .query("granularityType", "Marketplace")
            .query("granularityId", marketplace)
            .query("marketplaceIds", marketplace)
            .optional_query("sellerSku", listing)
            .optional_query("nextToken", token.as_deref());
        summaries(&self.account.send(call).await?.success()?).map_err(ApiError::Unreadable)
    }
}

#[async_trait]
impl ManagedStock for AmazonOrders {
    async fn places(&self) -> ManagedPlaces {
        let mut names: Vec<_> = self.marketplaces.split(',').map(place_of).collect();
        names.sort();
        names.dedup();
        let places = names.into_iter().map(|name| ManagedPlace { name, is_used: false });
        ManagedPlaces { places: places.collect(), failure: None }
    }

    async fn levels(&self, place: &str, listing: Option<&str>) -> Result<ManagedLevels, ApiError> {
        let (own, others): (Vec<&str>, Vec<&str>) =
            self.marketplaces.split(',').partition(|id| place_of(id) == place);
        let (mut levels, mut refused, mut last_denial) = (Vec::new(), Vec::new(), None);
        for &marketplace in &own {
            tokio::time::sleep(PAUSE).await;
            let page = |token: Option<String>| self.stock_page(marketplace, listing, token);
            match all_pages(PAUSE, page).await {
                Err(ApiError::Unauthorised(denial))
                    if denial.status == Some(StatusCode::FORBIDDEN) =>
                {
                    refused.push(marketplace);
                    last_denial = Some(denial);
                }
                read => levels.extend(read?),
            }
        }
        let Some(denial) = last_denial else { return Ok(ManagedLevels { levels, failure: None }) };
        let failure = ApiError::Refused(format!(
            "Amazon denies the FBA stock of {}, but not that of other marketplaces. Units listed only there are unknown. \
             Check that account, or remove it from api.marketplaces if you do not sell there ({denial})",
            refused.join(", ")
        ));
        if refused.len() < own.len() {
            return Ok(ManagedLevels { levels, failure: Some(failure) });
        }
        // A role covers all marketplaces. If a marketplace of another place responds, the role is not missing.
        for other in others {
            tokio::time::sleep(PAUSE).await;
            if self.stock_page(other, listing, None).await.is_ok() {
                return Err(failure);
            }
        }
        Err(ApiError::Unauthorised(denial))
    }

    fn permission(&self) -> &'static str {
        "Give the application the role Amazon Fulfillment, authorize it again, and enter the new refresh token"
    }
}
