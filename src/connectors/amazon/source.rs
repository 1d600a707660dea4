//! An Amazon seller as an [`OrderSource`].

use async_trait::async_trait;
use parsing::ParseResult;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use parsing::poll::{PolledRecord, RecordsPage};
use types::fact::Fact;
use types::limits::{DAY_MS, HOUR_MS};

use super::orders::{AmazonOrders, PAGE};
use super::parser::poll;
use crate::OrderSource;
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::managed::ManagedStock;
use crate::paging::FirstPoll;
use crate::places::ListedPlace;
use crate::settings::ChannelConfig;
use crate::source::{parsed_order, within};

/// The first poll reads orders of every status for this long before the connection. An order can be history only after a day,
/// so younger ones must be stored. The hour allows for clocks that differ.
const RECENT_MS: u64 = DAY_MS + HOUR_MS;

pub(super) struct AmazonSource(pub(super) AmazonOrders);

/// Removes the mark of history. Before the first poll no order was seen open, not even one that has just shipped.
fn unmark_history(record: &mut PolledRecord) {
    let ParseResult::Facts(facts) = &mut record.understood else { return };
    for fact in facts {
        if let Fact::Image { traits: Some(traits), .. } = fact {
            traits.history = None;
        }
    }
}

#[async_trait]
impl OrderSource for AmazonSource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        parsed_order(self.0.order(id).await?, poll::order)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        within(poll::orders(&self.0.changes(since_ms, page).await?), PAGE)
    }

    async fn first_changes(
        &self,
        since_ms: u64,
        connected_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let position = FirstPoll::at(page);
        let records = match position {
            FirstPoll::OpenOrders(token) => {
                within(poll::orders(&self.0.open_orders(since_ms, token).await?), PAGE)?
            }
            FirstPoll::RecentChanges(token) => {
                let from = since_ms.max(connected_ms.saturating_sub(RECENT_MS));
                let mut recent = self.changes(from, token).await?;
                recent.records.iter_mut().for_each(unmark_history);
                recent
            }
        };
        Ok(position.continued(records))
    }

    /// A search ends 2 minutes before the request.
    fn hides_changed_orders(&self) -> bool {
        true
    }

    async fn placed(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        within(poll::orders(&self.0.placed(since_ms, page).await?), PAGE)
    }

    fn has_scarce_pages(&self) -> bool {
        true
    }

    async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        self.0.subscribe(channel, how).await
    }

    async fn catalogue(&self, page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        self.0.catalogue(page).await.map(Some)
    }

    fn skip_catalogue_part(&self, page: Option<&str>) -> SkippedPart {
        self.0.skip_part(page)
    }

    async fn changed_products(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        self.0.changed_products(since_ms, page).await
    }

    async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        self.0.is_blocked(id).await
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        self.0.listing(id).await
    }

    async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        self.0.places().await
    }

    fn managed_stock(&self) -> Option<&dyn ManagedStock> {
        Some(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use marketplace::fake::{Fake, FakeRequest, reply_with};
    use serde_json::json;

    use super::*;
    use crate::tests::clients::amazon_settings;

    fn has_history(page: &RecordsPage) -> bool {
        let ParseResult::Facts(facts) = &page.records[0].understood else { panic!("{page:?}") };
        matches!(&facts[0], Fact::Image { traits: Some(traits), .. } if traits.history.is_some())
    }

    // Shipped orders would use up the searches. An old order that ships while connecting would take no stock.
    #[tokio::test]
    async fn the_first_poll_lists_open_orders_and_then_one_day() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let item = json!({ "orderItemId": "1", "quantityOrdered": 1, "fulfillment": { "quantityFulfilled": 1 } });
            let order = json!({ "orderId": "1", "createdTime": "2026-11-10T00:00:00Z", "orderItems": [item],
                "lastUpdatedTime": "2026-11-20T00:00:00Z", "fulfillment": { "fulfillmentStatus": "SHIPPED" } });
            let next = (!asked.target.contains("paginationToken=t&")).then_some("t");
            let body = json!({ "access_token": "Atza|1", "orders": [order], "pagination": { "nextToken": next } });
            reply_with(200, body.to_string())
        })
        .await;
        let orders = AmazonOrders::new(&amazon_settings(&fake));
        let (source, mut page) = (AmazonSource(orders.unwrap()), RecordsPage::default());
        for is_open in [true, true, false, false] {
            let next = page.next.take();
            page = source.first_changes(0, 10 * DAY_MS, next.as_deref()).await.unwrap();
            let target = fake.asked().pop().unwrap().target;
            assert_eq!(target.contains("fulfillmentStatuses=PENDING"), is_open, "{target}");
            assert!(target.contains(if is_open { "1970-01-01T00" } else { "1970-01-09T23" }));
        }
        assert!(page.next.is_none() && !has_history(&page));
        assert!(has_history(&source.changes(0, None).await.unwrap()));
    }
}
