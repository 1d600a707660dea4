//! A channel that is the master of its own stock. It has kits, and ships the orders of other channels.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use parsing::ParseResult;
use parsing::kits::Kit;
use parsing::poll::PolledRecord;
use serde_json::Value;
use types::Millis;
use types::erp::{DeliveryLine, OnHand, RecordMarks};

use crate::api::ApiError;

/// The pages in which people work in an ERP.
#[async_trait]
pub trait ErpPages {
    /// The path of the document with this name, or else of the product with this id, or else of the inventory.
    async fn page(&self, document: Option<&str>, product: Option<&str>) -> String;
}

/// The calls that only an ERP has.
#[async_trait]
pub trait Erp: ErpPages + Send + Sync {
    /// The records of a list that changed since a time. This usually takes one call.
    async fn probe(&self, list: ProbedList, since_ms: Millis) -> Result<Probe, ApiError>;

    /// The facts of movements that a probe has listed, and of their orders.
    async fn read_moves(
        &self,
        moves: &[ChangedRecord],
        since_ms: Millis,
    ) -> Result<Vec<PolledRecord>, ApiError>;

    /// Checks those marks that a probe cannot confirm, if these movements depend on them. `None` means that one is lost.
    async fn check_probed(
        &self,
        marks: RecordMarks,
        moves: &[ChangedRecord],
    ) -> Result<Option<RecordMarks>, ApiError>;

    /// The stock of some products.
    async fn stock(&self, selection: &StockSelection) -> Result<StockPage, ApiError>;

    /// The codes on a page of all products. This takes one call.
    async fn codes(&self, after: Option<u64>, size: usize) -> Result<ProductCodes, ApiError>;

    async fn kits(&self) -> Result<Vec<Kit>, ApiError>;

    /// Returns true if its stock lacks sales of tills that the key may not read.
    async fn hides_till_sales(&self) -> Result<bool, ApiError>;

    /// Brings some deliveries in step with their orders, and returns one outcome for each, in their order.
    /// A call may be cut short and repeated, and two nodes may make it at once.
    async fn deliver(&self, plans: &[DeliveryPlan]) -> Result<Vec<Delivered>, ApiError>;

    /// Those of these deliveries that the ERP does not have.
    async fn missing_deliveries(&self, names: &[String]) -> Result<Vec<String>, ApiError>;

    /// The marks of the newest records; `None` if the ERP has lost marked ones, because it was restored.
    async fn check_marks(&self, marks: RecordMarks) -> Result<Option<RecordMarks>, ApiError>;

    /// The sales and deliveries with these ids. Those that the ERP does not have are left out.
    async fn orders(&self, ids: &[String]) -> Result<BTreeMap<String, ParseResult>, ApiError>;
}

/// A list whose changes can be probed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbedList {
    /// Stock movements, planned or finished. The same call looks for the marked ones.
    Moves(RecordMarks),
    /// Till sales that have no movement yet.
    TillSales,
    /// Products, archived or not.
    Products,
    /// The records of the stock on hand.
    Quantities,
}

/// The response to a probe.
#[derive(Clone, Debug)]
pub struct Probe {
    /// The changed records.
    pub records: Vec<ChangedRecord>,
    /// The next marks, if the marked movements were found.
    pub marks: Option<RecordMarks>,
    /// False if the ERP's setup has no use for the list, so that it was not requested.
    pub is_used: bool,
}

/// A record that a probe lists.
#[derive(Clone, Debug, Default)]
pub struct ChangedRecord {
    /// Its id within its list.
    pub id: u64,
    /// The time of its change, by the ERP's clock.
    pub written: Option<Millis>,
    /// The products whose stock it affects.
    pub products: BTreeSet<u64>,
    /// True if it belongs to the delivery of another channel's order.
    pub is_delivery: bool,
    /// True for a movement that has changed the stock on hand.
    pub is_finished: bool,
    /// Its content, in the ERP's format.
    pub fields: Value,
}

/// The products whose stock is read.
#[derive(Clone, Debug)]
pub enum StockSelection {
    /// Those with these ids.
    Products(BTreeSet<u64>),
    /// A page of all, in the order of their ids.
    Page {
        /// The last id before the page.
        after: Option<u64>,
        /// The most products on the page.
        size: usize,
    },
}

/// The stock of some products.
#[derive(Clone, Debug, Default)]
pub struct StockPage {
    /// The products that keep stock, by id.
    pub products: BTreeMap<u64, ProductStock>,
    /// The readings of their listings, and the records that cannot be parsed.
    pub records: Vec<PolledRecord>,
    /// The id after which the next page begins.
    pub next: Option<u64>,
}

/// The codes of some products.
#[derive(Clone, Debug)]
pub struct ProductCodes {
    /// The products that keep stock, by id, each with its code.
    pub products: BTreeMap<u64, Option<String>>,
    /// The id after which the next page begins.
    pub next: Option<u64>,
}

/// The stock of a product.
#[derive(Clone, Debug, Default)]
pub struct ProductStock {
    /// One row for each of the ledger's locations.
    pub rows: Vec<OnHand>,
    /// The locations at which the ERP shows a record of its stock, even one of 0 units.
    pub recorded_at: BTreeSet<String>,
}

/// The settings of an ERP that the node acts on.
#[derive(Clone, Debug, Default)]
pub struct ErpSettings {
    /// The ledger's location by the id of the ERP's.
    pub locations: BTreeMap<u64, String>,
    /// True if the orders of other channels become deliveries.
    pub delivers: bool,
    /// True if polls read its stock.
    pub is_polled: bool,
    /// True if it sends a webhook before it commits the change.
    pub has_early_webhooks: bool,
}

/// The work on the delivery of an order.
#[derive(Clone, Debug, Default)]
pub struct DeliveryPlan {
    /// The name of the delivery.
    pub name: String,
    /// The channel and the number of the order, as people read them.
    pub origin: String,
    /// The units that it must have.
    pub due: Vec<DeliveryLine>,
    /// The units that were carried out before.
    pub sent: Vec<DeliveryLine>,
    /// The ids of products by SKU. Other SKUs are looked up by their internal reference.
    pub products: BTreeMap<String, u64>,
}

/// The result of carrying out a `DeliveryPlan`.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The delivery as the ERP has it now.
    pub record: PolledRecord,
    /// The units that are carried out.
    pub sent: Vec<DeliveryLine>,
    /// Why the rest waits for a person.
    pub waits: Option<String>,
}
