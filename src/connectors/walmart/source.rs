//! A seller on Walmart's marketplace as an [`OrderSource`].

use async_trait::async_trait;
use parsing::catalogue::{CataloguePage, LookupResult, SkippedPart};
use parsing::poll::{PolledRecord, RecordsPage};

use super::orders::{PAGE, WalmartOrders};
use super::parser::poll;
use crate::OrderSource;
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::managed::ManagedStock;
use crate::places::ListedPlace;
use crate::settings::ChannelConfig;
use crate::source::{parsed_order, within};

pub(super) struct WalmartSource(pub(super) WalmartOrders);

#[async_trait]
impl OrderSource for WalmartSource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        parsed_order(self.0.order(id).await?, poll::order)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let listed = self.0.changes(since_ms, page).await?;
        let page = if listed.body.is_empty() {
            RecordsPage::default()
        } else {
            within(poll::orders(&listed.body), PAGE)?
        };
        Ok(RecordsPage { next: listed.next, ..page })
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
        super::catalogue::skip_part(page)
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

    async fn default_place(&self) -> Result<Option<String>, ApiError> {
        self.0.default_node().await
    }

    fn managed_stock(&self) -> Option<&dyn ManagedStock> {
        Some(&self.0)
    }
}
