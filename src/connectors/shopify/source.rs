//! A Shopify store as an [`OrderSource`].

use async_trait::async_trait;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult};
use parsing::poll::{PolledRecord, RecordsPage};
use types::limits::DAY_MS;

use super::orders::ShopifyOrders;
use super::parser::poll;
use crate::OrderSource;
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::paging::FirstPoll;
use crate::places::ListedPlace;
use crate::settings::ChannelConfig;
use crate::source::within;

pub(crate) struct ShopifySource(pub(crate) ShopifyOrders);

fn parsed_page(body: &[u8]) -> Result<RecordsPage, ApiError> {
    within(poll::orders(body), poll::ORDERS_MAX.try_into().unwrap_or(0))
}

#[async_trait]
impl OrderSource for ShopifySource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        poll::order(&self.0.order(id).await?).map_err(ApiError::Unreadable)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        parsed_page(&self.0.changes(since_ms, page).await?)
    }

    async fn first_changes(
        &self,
        since_ms: u64,
        connected_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let from = connected_ms.saturating_sub(DAY_MS);
        if since_ms >= from {
            return self.changes(since_ms, page).await;
        }
        let position = FirstPoll::at(page);
        let records = match position {
            FirstPoll::OpenOrders(cursor) => {
                parsed_page(&self.0.unshipped(since_ms, cursor).await?)?
            }
            FirstPoll::RecentChanges(cursor) => self.changes(from, cursor).await?,
        };
        Ok(position.continued(records))
    }

    async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        self.0.subscribe(channel, how).await
    }

    async fn catalogue(&self, page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        self.0.catalogue_page(page).await.map(Some)
    }

    async fn changed_products(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        self.0.changed_products(since_ms, page).await
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        self.0.catalogue_item(id).await
    }

    async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        self.0.is_blocked(id).await
    }

    async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        self.0.places().await
    }

    fn locations(&self) -> Option<String> {
        self.0.unplaced()
    }
}
