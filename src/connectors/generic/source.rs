//! An adapter as an [`OrderSource`].

use async_trait::async_trait;
use parsing::catalogue::{CataloguePage, LookupResult};
use parsing::poll::{PolledRecord, RecordsPage};

use super::AdapterOrders;
use crate::OrderSource;
use crate::api::ApiError;

pub(super) struct AdapterSource(pub(super) AdapterOrders);

#[async_trait]
impl OrderSource for AdapterSource {
    async fn order(&self, _id: &str) -> Result<Option<PolledRecord>, ApiError> {
        Err(ApiError::Refused("an adapter tells whole orders, and cannot be asked for one".into()))
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        self.0.changes(since_ms, page).await
    }

    async fn catalogue(&self, page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        self.0.catalogue(page).await
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        self.0.listing(id).await
    }
}
