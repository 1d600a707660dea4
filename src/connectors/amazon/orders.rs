//! Orders of an Amazon seller, by the Orders API of the Selling Partner API, version 2026-01-01.

use bytes::Bytes;
use runtime::clock;

use super::catalogue::AmazonCatalogue;
use super::{AmazonSettings, account};
use crate::account::Account;
use crate::amazon::parser::poll::INCLUDED_DATA;
use crate::api::{ApiCall, ApiError, HttpResponse};

const PATH: &str = "/orders/2026-01-01/orders";
/// Most orders on one page, as the API allows.
pub(crate) const PAGE: usize = 100;
/// The statuses of orders with units to ship. Source: `fulfillmentStatuses` in Amazon's model `orders_2026-01-01.json`.
const OPEN_STATUSES: &str = "PENDING_AVAILABILITY,PENDING,UNSHIPPED,PARTIALLY_SHIPPED";

pub struct AmazonOrders {
    pub(super) account: Account,
    /// Their ids, with commas between them.
    pub(super) marketplaces: String,
    pub(super) catalogue: AmazonCatalogue,
}

impl AmazonOrders {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub fn new(settings: &AmazonSettings) -> Result<Self, String> {
        let marketplaces = settings.marketplaces.join(",");
        Ok(Self {
            account: account(settings)?,
            marketplaces,
            catalogue: AmazonCatalogue::new(settings),
        })
    }

    /// One order; `None` if Amazon does not know it. One call in two seconds is allowed.
    pub async fn order(&self, id: &str) -> Result<Option<Bytes>, ApiError> {
        self.send(ApiCall::get(PATH).segment(id)).await?.body_if_found()
    }

    /// One page of the orders changed since a time. `page` is the token of the previous page with the same `since_ms`,
    /// which is valid for a day. One call is allowed every three minutes, after a burst of twenty.
    pub async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<Bytes, ApiError> {
        self.search("lastUpdatedAfter", since_ms, None, page).await
    }

    /// Like [`changes`](Self::changes), for the orders placed since a time.
    pub(super) async fn placed(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<Bytes, ApiError> {
        self.search("createdAfter", since_ms, None, page).await
    }

    /// Like [`changes`](Self::changes), without shipped and cancelled orders.
    pub(super) async fn open_orders(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<Bytes, ApiError> {
        self.search("lastUpdatedAfter", since_ms, Some(OPEN_STATUSES), page).await
    }

    async fn search(
        &self,
        time_filter: &'static str,
        since_ms: u64,
        statuses: Option<&str>,
        page: Option<&str>,
    ) -> Result<Bytes, ApiError> {
        let call = ApiCall::get(PATH)
            .query(time_filter, &clock::rfc3339(since_ms))
            .query("marketplaceIds", &self.marketplaces)
            // Orders that Amazon ships move no stock here, and would use up the few pages that are allowed.
            .query("fulfilledBy", "MERCHANT")
            .query("maxResultsPerPage", &PAGE.to_string())
            .optional_query("fulfillmentStatuses", statuses)
            .optional_query("paginationToken", page);
        self.send(call).await?.success()
    }

    async fn send(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        self.account.send(call.query("includedData", INCLUDED_DATA)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    /// Without its status, an order would never be cancelled. Amazon refuses a page with other filters, and a call
    /// without a user agent. If Amazon ships thousands of a seller's orders a day, the first poll would take a day.
    #[tokio::test]
    async fn calls_have_all_that_amazon_wants() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            reply_with(
                200,
                if asked.target == "/token" { r#"{"access_token":"Atza|1"}"# } else { "{}" },
            )
        })
        .await;
        let orders = AmazonOrders::new(&crate::tests::clients::amazon_settings(&fake)).unwrap();
        orders.order("114-1234567-1234567").await.unwrap();
        orders.changes(1_000, None).await.unwrap();
        orders.changes(1_000, Some("a+b/c=")).await.unwrap();
        let asked = fake.asked();
        let targets: Vec<_> = asked[1..].iter().map(|one| one.target.as_str()).collect();
        let first = "lastUpdatedAfter=1970-01-01T00%3A00%3A01.000Z&\
                     marketplaceIds=ATVPDKIKX0DER%2CA2EUQ1WTGCTBG2&fulfilledBy=MERCHANT&maxResultsPerPage=100";
        assert_eq!(
            targets,
            [
                format!("{PATH}/114-1234567-1234567?includedData=FULFILLMENT%2CCANCELLATION"),
                format!("{PATH}?{first}&includedData=FULFILLMENT%2CCANCELLATION"),
                format!(
                    "{PATH}?{first}&paginationToken=a%2Bb%2Fc%3D&includedData=FULFILLMENT%2CCANCELLATION"
                ),
            ]
        );
        assert!(asked[1..].iter().all(|one| one.header("x-amz-access-token") == "Atza|1"));
        assert!(asked[1..].iter().all(|one| one.header("user-agent").starts_with("stockraft/")));
        assert!(
            asked[1..].iter().all(|one| one.header("x-amz-date").len() == "20261231T235959Z".len())
        );
    }
}
