//! A `WooCommerce` store as an [`OrderSource`].

use async_trait::async_trait;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use parsing::poll::{PolledRecord, RecordsPage};

use super::orders::{WoocommerceOrders, is_in_trash};
use super::parser::{OrderSettings, poll, writes};
use crate::OrderSource;
use crate::api::{ApiCall, ApiError};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;
use crate::source::parsed_order;

/// The route of the plugin's log.
const WRITES: &str = "/wp-json/wc/stockraft/v1/writes";

pub(super) struct WoocommerceSource(pub(super) WoocommerceOrders, pub(super) OrderSettings);

#[async_trait]
impl OrderSource for WoocommerceSource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        parsed_order(self.0.order(id).await?, |body| poll::order(body, &self.1))
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let listed = self.0.changes(since_ms, page).await?;
        let page = poll::orders(&listed.body, &self.1).map_err(ApiError::Unreadable)?;
        Ok(RecordsPage { next: listed.next, ..page })
    }

    async fn recent_changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let mut page = self.changes(since_ms, page).await?;
        page.next.take_if(|next| is_in_trash(next));
        Ok(page)
    }

    async fn stock_writes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let call = ApiCall::get(WRITES)
            .query("since_ms", &since_ms.to_string())
            .query("after", page.unwrap_or("0"));
        match self.0.send(call).await?.success() {
            // The plugin was removed, or has no log yet.
            Err(ApiError::NotFound(_)) => Ok(RecordsPage::default()),
            body => writes::page(&body?).map_err(ApiError::Unreadable),
        }
    }

    fn deletes(&self) -> bool {
        true
    }

    async fn unlisted(&self, ids: &[String]) -> Result<Vec<String>, ApiError> {
        self.0.unlisted(ids).await
    }

    async fn silenced(&self, address_end: &str) -> Result<Vec<String>, ApiError> {
        self.0.silenced(address_end).await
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

    async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        self.0.is_blocked(id).await
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        self.0.catalogue_item(id).await
    }
}
