//! A channel that is the master of its own stock. It has kits, and ships the orders of other channels.

use std::collections::BTreeMap;

use async_trait::async_trait;
use channels::ParseResult;
use channels::kits::Kit;
use channels::poll::PolledRecord;
use types::erp::{DeliveryLine, RecordMarks};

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
    /// All kits.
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

/// The outcome of that work.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The delivery as the ERP has it now.
    pub record: PolledRecord,
    /// The units that are carried out.
    pub sent: Vec<DeliveryLine>,
    /// Why the rest waits for a person.
    pub waits: Option<String>,
}
