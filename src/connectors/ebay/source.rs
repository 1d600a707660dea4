//! An eBay seller as an [`OrderSource`].

use async_trait::async_trait;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use parsing::poll::{PolledRecord, RecordsPage};

use super::orders::{Ebay, PAGE};
use super::parser::poll;
use crate::OrderSource;
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;
use crate::source::{parsed_order, within};

pub(super) struct EbaySource(pub(super) Ebay);

#[async_trait]
impl OrderSource for EbaySource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        parsed_order(self.0.order(id).await?, poll::order)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let listed = self.0.changes(since_ms, page).await?;
        Ok(RecordsPage { next: listed.next, ..within(poll::orders(&listed.body), PAGE)? })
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

    fn skip_catalogue_part(&self, page: Option<&str>) -> SkippedPart {
        super::catalogue::skip_part(page)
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

    async fn suspected_blocked(&self) -> Result<Vec<String>, ApiError> {
        self.0.next_masked().await
    }

    async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        self.0.is_on_hold(id).await
    }
}
