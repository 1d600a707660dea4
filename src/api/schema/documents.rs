//! Documents: purchase orders and transfers.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::changes::ChangeDetails;
use crate::{OpenEnum, named_enum};

named_enum! {
    DocumentType { PurchaseOrder = "purchase_order", Transfer = "transfer", Unknown = "unknown" }
}
named_enum! {
    DocumentStatus {
        Overdue = "overdue", Open = "open", Completed = "completed", Closed = "closed",
        Cancelled = "cancelled",
    }
}
named_enum! {
    DocumentAction {
        Create = "create", Edit = "edit", Receive = "receive", Close = "close", Cancel = "cancel",
    }
}

/// The filters of the purchase orders and transfers.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DocumentsQuery {
    /// Only the one with this reference.
    pub reference: Option<String>,
    /// Only those that have open units after their due date.
    #[serde(default)]
    pub overdue: bool,
    /// The zone in which days begin, such as `Europe/Berlin` or `-05:00`; UTC if not given.
    pub time_zone: Option<String>,
}

/// The name of a purchase order or a transfer.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DocumentQuery {
    /// Empty for movements that named none.
    pub reference: String,
}

/// A purchase order or a transfer.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DocumentDetails {
    /// Empty for movements that named none.
    pub reference: String,
    /// A reference of release 0.4 may be `unknown` for a moment after the upgrade.
    #[schema(value_type = String)]
    pub kind: OpenEnum<DocumentType>,
    #[schema(value_type = String)]
    pub status: OpenEnum<DocumentStatus>,
    pub supplier: Option<String>,
    /// The day on which the goods are due, such as 2027-01-31.
    pub due: Option<String>,
    /// The origin of a transfer.
    pub from_location: Option<String>,
    /// The destinations.
    pub locations: Vec<String>,
    /// The units that are incoming.
    pub open: i64,
    /// The ERP that keeps this document. It cannot be edited or ended here.
    pub erp: Option<String>,
    /// The ERP in which to receive the goods, because it is the master of their stock.
    pub master: Option<String>,
    /// A number that grows with each update.
    pub version: u64,
    pub updated_at: String,
}

/// A SKU at one destination of a purchase order or a transfer.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DocumentLineDetails {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    pub location: String,
    /// The units that were ordered or sent.
    pub ordered: i64,
    /// The units of all partial receipts.
    pub arrived: i64,
    /// The units that are incoming.
    pub open: i64,
}

/// An action on a purchase order or a transfer.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentRequest {
    pub reference: String,
    /// `close` writes off the open units of a transfer, and `cancel` returns them to their origin.
    #[schema(value_type = String)]
    pub action: OpenEnum<DocumentAction>,
    /// Refuse the action unless the document still has this version.
    pub version: Option<u64>,
    /// The ordered units for `create` and `edit`; other lines stay. The further units for `receive`; all open ones if empty.
    #[serde(default)]
    pub lines: Vec<DocumentLineInput>,
    /// The origin of further units. With `create`, it makes a transfer.
    pub from_location: Option<String>,
    /// A new supplier. An empty text removes it.
    pub supplier: Option<String>,
    /// A new due date, such as 2027-01-31.
    pub due: Option<String>,
    /// Remove the due date, unless `due` gives a new one.
    #[serde(default)]
    pub clear_due: bool,
}

/// Units of a SKU.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentLineInput {
    pub sku: String,
    /// The destination. Defaults to that of the SKU's line, then to the document's, then to the first location.
    pub location: Option<String>,
    pub quantity: i64,
}

/// The result of an action on a purchase order or a transfer.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DocumentResult {
    pub change: ChangeDetails,
    /// Set if more arrived than was ordered, or an ERP is the master of the stock.
    pub warning: Option<String>,
}
