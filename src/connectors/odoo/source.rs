//! An Odoo database as an [`OrderSource`].

use std::collections::BTreeMap;

use async_trait::async_trait;
use parsing::ParseResult;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult};
use parsing::kits::Kit;
use parsing::poll::{PolledRecord, RecordsPage};
use types::erp::RecordMarks;

use super::OdooErp;
use crate::OrderSource;
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::erp::{
    ChangedRecord, Delivered, DeliveryPlan, Erp, Probe, ProbedList, ProductCodes, StockPage,
    StockSelection,
};
use crate::places::ListedPlace;
use crate::settings::ChannelConfig;

pub(crate) struct OdooSource(pub(crate) OdooErp);

#[async_trait]
impl OrderSource for OdooSource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        self.0.order(id).await
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        self.0.changes(since_ms, page).await
    }

    async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        self.0.subscribe(channel, how).await
    }

    async fn catalogue(&self, page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        self.0.odoo.catalogue(page).await.map(Some)
    }

    async fn changed_products(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        self.0.odoo.changed_products(since_ms, page).await
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        self.0.odoo.listing(id).await
    }

    async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        self.0.odoo.places().await
    }

    async fn prepare(&self) -> Result<(), ApiError> {
        self.0.prepare().await
    }

    fn locations(&self) -> Option<String> {
        self.0.odoo.locations()
    }

    fn erp(&self) -> Option<&dyn Erp> {
        Some(self)
    }
}

#[async_trait]
impl Erp for OdooSource {
    async fn probe(&self, list: ProbedList, since_ms: u64) -> Result<Probe, ApiError> {
        self.0.probe(list, since_ms).await
    }

    async fn read_moves(
        &self,
        moves: &[ChangedRecord],
        since_ms: u64,
    ) -> Result<Vec<PolledRecord>, ApiError> {
        self.0.read_moves(moves, since_ms).await
    }

    async fn check_probed(
        &self,
        marks: RecordMarks,
        moves: &[ChangedRecord],
    ) -> Result<Option<RecordMarks>, ApiError> {
        self.0.check_probed(marks, moves).await
    }

    async fn stock(&self, selection: &StockSelection) -> Result<StockPage, ApiError> {
        self.0.stock(selection).await
    }

    async fn codes(&self, after: Option<u64>, size: usize) -> Result<ProductCodes, ApiError> {
        self.0.codes(after, size).await
    }

    async fn kits(&self) -> Result<Vec<Kit>, ApiError> {
        self.0.kits().await
    }

    async fn hides_till_sales(&self) -> Result<bool, ApiError> {
        self.0.odoo.hides_till_sales().await
    }

    async fn deliver(&self, plans: &[DeliveryPlan]) -> Result<Vec<Delivered>, ApiError> {
        self.0.deliver(plans).await
    }

    async fn missing_deliveries(&self, names: &[String]) -> Result<Vec<String>, ApiError> {
        self.0.missing_deliveries(names).await
    }

    async fn check_marks(&self, marks: RecordMarks) -> Result<Option<RecordMarks>, ApiError> {
        self.0.odoo.check_marks(marks).await
    }

    async fn orders(&self, ids: &[String]) -> Result<BTreeMap<String, ParseResult>, ApiError> {
        self.0.orders(ids).await
    }
}
