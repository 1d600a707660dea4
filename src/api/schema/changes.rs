//! Changes: files and settings that concern many SKUs at once, with their preview and their undo.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::errors::CodedError;
use crate::orders::{CountedOrders, OrderedProduct};
use crate::{OpenEnum, named_enum};

/// The header that makes the requests with the same value one change.
pub const CHANGE_KEY: &str = "change-key";

/// A request that may be for a preview.
#[derive(Clone, Copy, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DryRun {
    /// Only say what it would do.
    #[serde(default)]
    pub dry_run: bool,
}

/// How a file is imported.
#[derive(Clone, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ImportQuery {
    /// The name of the file, for messages and for the list of changes.
    pub name: Option<String>,
    /// Only say what it would do.
    #[serde(default)]
    pub dry_run: bool,
    /// The same, if the change is large.
    #[serde(default)]
    pub unless_large: bool,
    /// How many differences the preview lists: 10 if not given, at most 1000.
    pub differences: Option<usize>,
}

/// How a file is read.
#[derive(Clone, Debug, Default, Deserialize, Serialize, IntoParams, ToSchema)]
#[into_params(parameter_in = Query)]
pub struct FileQuery {
    /// The columns of some fields: `sku=Item,on_hand=Qty`. Others are found by their usual names.
    pub columns: Option<String>,
    /// The sheet of a workbook that has several tables.
    pub sheet: Option<String>,
    /// The encoding of a text that is not UTF-8 or UTF-16. By default it is guessed.
    pub encoding: Option<String>,
    /// The zone of times that name none: `Europe/Berlin` or `+01:00`. UTC if not given.
    pub time_zone: Option<String>,
}

/// Where the stock of a file lies.
#[derive(Clone, Debug, Default, Deserialize, Serialize, IntoParams, ToSchema)]
#[into_params(parameter_in = Query)]
pub struct LocationQuery {
    /// The location of rows that name none. The first configured one if not given.
    pub location: Option<String>,
    /// The ledger's names of the file's locations: `WH/Stock=main,Shop=outlet`. `Returns=` leaves those rows out.
    pub locations: Option<String>,
}

/// The options of a file of levels or movements.
#[derive(Clone, Debug, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StockImportQuery {
    /// When the levels were taken, for rows without a `counted_at`. Later movements come on top, and earlier ones are
    /// not taken off again.
    pub counted_at: Option<String>,
    /// Import the valid rows of a file that also has wrong ones.
    #[serde(default)]
    pub skip_bad: bool,
    /// Also take a count as it was typed or scanned: no header, and in each line a SKU or a barcode, with a quantity or for
    /// one unit. Lines of one SKU are added up, also in a file with a header.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub list: bool,
}

/// The options of a receipt.
#[derive(Clone, Debug, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReceiptQuery {
    /// The purchase order.
    pub reference: String,
    /// The name of a part delivery. Its file has only its own units.
    pub delivery: Option<String>,
    /// Take back the lines that an earlier file had and this one lacks.
    #[serde(default)]
    pub replace: bool,
    /// Create the SKUs that are unknown.
    #[serde(default)]
    pub new_skus: bool,
    /// Also take a list as it was typed or scanned, as a count does. Its units are `arrived` or `expected`.
    #[param(value_type = Option<String>)]
    pub list: Option<OpenEnum<ReceiptUnits>>,
    /// The name of the supplier.
    pub supplier: Option<String>,
    /// The day on which they are due, such as 2027-01-31.
    pub due: Option<String>,
}

/// The options of a mapping.
#[derive(Clone, Debug, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct MappingQuery {
    /// The channel of rows that name none.
    pub channel: Option<String>,
}

/// The effect of a change, computed from the present stock.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct Preview {
    /// All of it in a sentence.
    pub summary: String,
    /// Why the change is large; empty if it is not.
    pub large: Vec<String>,
    /// A warning, if a file of levels seems older than recent movements, which it would take back, or replaces another
    /// person's recent count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated: Option<String>,
    /// The levels whose units on hand rise, and by how many in all.
    pub levels_up: u64,
    pub units_up: i64,
    /// The levels whose units on hand fall, and by how many in all.
    pub levels_down: u64,
    pub units_down: i64,
    /// The levels that had stock and are left with none.
    pub levels_emptied: u64,
    /// The number of new SKUs, and the first of them.
    pub new_sku_count: u64,
    pub new_skus: Vec<NewName>,
    pub new_locations: Vec<NewName>,
    /// The channels that it concerns.
    pub channels: Vec<ChannelEffect>,
    /// The largest differences of units on hand, the largest first.
    pub largest: Vec<LevelDifference>,
    /// Some of the listings that get another quantity.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub listings: Vec<ListingEffect>,
    /// The first details of products that change, by SKU.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<FieldDifference>,
    /// The number of further details that change.
    #[serde(default)]
    pub more_fields: u64,
    /// For policies and very many SKUs: the SKUs that were examined.
    pub sample: Option<u64>,
    /// Set if an ERP's quantity will replace this change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A SKU or a location that the ledger does not know.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct NewName {
    pub name: String,
    /// A known one that is spelt almost the same.
    pub nearest: Option<String>,
}

/// The effect of a change on the listings of a channel.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct ChannelEffect {
    pub channel: String,
    /// Listings that go to 0.
    pub to_zero: u64,
    /// Listings that come on sale.
    pub on_sale: u64,
    /// Listings that get another quantity, these included.
    pub changed: u64,
    pub added: u64,
    pub removed: u64,
}

/// The units on hand of a level, before and after a change.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct LevelDifference {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    pub location: String,
    pub before: i64,
    pub after: i64,
    /// The counted units, if movements since the count come on top of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<i64>,
}

/// A detail of a product, before and after a change.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct FieldDifference {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    /// The heading of its column in a product sheet.
    pub field: String,
    pub old_value: Option<String>,
    pub new_value: Option<String>,
}

/// The quantity that a listing is to show, before and after a change.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ListingEffect {
    pub channel: String,
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    pub before: i64,
    pub after: i64,
}

/// The kind of a file whose columns are wanted.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LayoutQuery {
    /// `stock`, `receipt`, `listings`, `skus`, `kits` or `products`.
    #[param(value_type = String)]
    pub kind: OpenEnum<LayoutKind>,
}

/// The beginning of a file, and the columns that an import would read.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct FileLayout {
    /// The sheets of a workbook. If several could be meant and none is named, the other fields are empty.
    pub sheets: Vec<String>,
    /// True if a row was recognised as the header. Otherwise the headings are a guess.
    pub has_header: bool,
    /// The first 100 headings.
    pub headings: Vec<String>,
    /// The first three rows, with long cells cut.
    pub rows: Vec<Vec<String>>,
    pub fields: Vec<FieldColumn>,
}

/// A field of an import, and the heading of its column.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct FieldColumn {
    /// Its name in `columns`.
    pub field: String,
    /// Null if it has no column.
    pub heading: Option<String>,
}

/// The result of an import.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct Imported {
    /// `levels`, `movements`, `receipt`, `listings`, `skus` or `kits`.
    #[schema(value_type = String)]
    pub kind: OpenEnum<ChangeType>,
    /// True if nothing was changed, and the preview says what would be.
    pub dry_run: bool,
    /// The id of the change, or of the one that the file repeats. Null if there is nothing to undo.
    pub change: Option<u64>,
    /// Valid rows.
    pub rows: u64,
    /// Wrong rows.
    pub bad: u64,
    /// Rows that were left out, for the reasons in `notes`.
    pub passed_over: u64,
    /// Rows that were carried out now.
    pub imported: u64,
    /// Rows that were carried out before.
    pub repeated: u64,
    /// Rows that the ledger refuses.
    pub refused: u64,
    /// The first wrong and refused rows: `FILE:LINE: reason`.
    pub faults: Vec<String>,
    /// The codes of each of `faults`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults_codes: Vec<Vec<CodedError>>,
    /// Notes on assumptions, and on rows that were left out.
    pub notes: Vec<String>,
    /// Null if the file repeats the latest import.
    pub preview: Option<Preview>,
    /// Counted levels at which units are committed, and the first of them.
    pub with_open_orders: u64,
    pub open_orders: Vec<CountedLevelOrders>,
    /// For a receipt: its lines after this file.
    pub lines: Vec<ReceiptLineDetails>,
    /// For a mapping: its rows.
    pub listings: Option<u64>,
    /// For a receipt under a reference that expects none of its goods: up to 5 open orders or transfers that do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub expected_by: Vec<String>,
}

/// The open orders of a SKU that was counted.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CountedLevelOrders {
    pub sku: String,
    pub open: CountedOrders,
}

/// A line of a purchase order.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReceiptLineDetails {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    pub location: String,
    /// The units that were ordered, if that is known.
    pub expected: Option<i64>,
    /// The units of all deliveries.
    pub arrived: i64,
    /// Expected less arrived; below zero if more have arrived.
    pub open: Option<i64>,
    /// In an import: the units that its file adds or takes back.
    pub booked: Option<i64>,
}

/// The goods of a reference.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReceiptDetails {
    pub reference: String,
    /// The name of the supplier.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub supplier: Option<String>,
    /// The day on which they are due, such as 2027-01-31.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due: Option<String>,
    /// The names of its part deliveries.
    pub deliveries: Vec<String>,
    pub lines: Vec<ReceiptLineDetails>,
}

/// The goods of one purchase order or transfer that are on their way to one location.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct IncomingGoods {
    /// Empty for movements that named none.
    pub reference: String,
    pub location: String,
    /// The name of the supplier.
    pub supplier: Option<String>,
    /// The day on which they are due, such as 2027-01-31.
    pub due: Option<String>,
    /// The number of SKUs.
    pub lines: u64,
    pub units: i64,
    /// Up to 50 of the SKUs, each with its incoming units.
    pub products: Vec<OrderedProduct>,
    /// The ERP in which to receive them, because it is the master of their stock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,
}

/// The filter of the incoming goods.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct IncomingQuery {
    /// Only the goods of this purchase order or transfer.
    pub reference: Option<String>,
}

/// The incoming goods that have all arrived.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ArrivalQuery {
    /// The purchase order or the transfer. Empty for movements that named none.
    pub reference: String,
    /// Only the goods for this location.
    pub location: Option<String>,
}

/// The totals of a reference.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReceiptSummary {
    pub reference: String,
    /// When its last file came.
    pub time: String,
    pub lines: usize,
    /// The units of all deliveries.
    pub arrived: i64,
    /// The units that are expected and have not arrived.
    pub open: i64,
}

/// A change.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ChangeDetails {
    pub id: u64,
    /// `levels`, `movements`, `receipt`, `listings`, `policies`, `skus`, `kits`, `live`, `settings` or `administration`.
    #[schema(value_type = String)]
    pub kind: OpenEnum<ChangeType>,
    pub name: String,
    /// True if requests with a `Change-Key` made it. Its name then says what was done.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_action: bool,
    /// The name of the token that made it.
    pub by: Option<String>,
    /// The feed that sent it.
    pub feed: Option<String>,
    pub time: String,
    /// `running`; `unfinished`, if it broke off: send its file again, or undo it; `done`; `undoing`; `undone`.
    #[schema(value_type = String)]
    pub status: OpenEnum<ChangeStatus>,
    pub rows: u64,
    /// The rows that were carried out or refused so far.
    pub rows_done: u64,
    pub refused: u64,
    /// A summary of its effect, in one sentence.
    pub summary: String,
    /// The number of SKUs that it has created. They stay if it is undone.
    pub new_skus: u64,
    /// Why it was large, if it was.
    pub large: Option<String>,
    /// Until when it can be undone. Null if it cannot.
    pub undo_until: Option<String>,
    /// The reason why it cannot be undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub no_undo: Option<OpenEnum<NoUndo>>,
    pub undo: Option<UndoDetails>,
}

impl ChangeDetails {
    /// The [advice](NoUndo::advice) for a change that cannot be undone.
    #[must_use]
    pub fn advice(&self) -> Option<&'static str> {
        self.no_undo.as_ref()?.known().map(NoUndo::advice)
    }
}

/// The undo of a change.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct UndoDetails {
    pub by: Option<String>,
    pub time: String,
    /// Parts of the change that are still to be undone, each of up to 1,000 rows.
    pub parts_left: u32,
    /// The rows that cannot be undone, and the first of them with their reasons.
    pub kept: u64,
    pub reasons: Vec<String>,
    /// The codes of each of `reasons`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons_codes: Vec<Vec<CodedError>>,
}

/// The result of a request to undo.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Undone {
    /// The change. In a dry run, `undo` is as it would be in the end.
    pub change: ChangeDetails,
    pub dry_run: bool,
    /// True if somebody had asked for the undo before.
    pub repeated: bool,
    /// For a dry run: what the undo would do.
    pub preview: Option<Preview>,
    /// Set if an ERP's quantity will replace this change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

named_enum! { ReceiptUnits { Arrived = "arrived", Expected = "expected" } }
named_enum! {
    LayoutKind {
        Stock = "stock", Receipt = "receipt", Listings = "listings", Skus = "skus", Kits = "kits",
        Products = "products",
    }
}
named_enum! {
    ChangeType {
        Levels = "levels", Movements = "movements", Receipt = "receipt", Listings = "listings",
        Policies = "policies", Skus = "skus", Kits = "kits", Live = "live",
        Settings = "settings", Administration = "administration",
    }
}
named_enum! {
    ChangeStatus {
        Running = "running", Unfinished = "unfinished", Done = "done", Undoing = "undoing",
        Undone = "undone",
    }
}
named_enum! {
    NoUndo {
        Credentials = "credentials", People = "people", Removed = "removed", Merged = "merged",
        OrderClosed = "order_closed", Performed = "performed", Manual = "manual",
        Displaced = "displaced",
    }
}

impl NoUndo {
    /// The reason in words, and the way to reverse the change.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::Credentials => {
                "It may involve secrets, which the history never keeps. Set or replace them again."
            }
            Self::People => {
                "An undo never changes access. Edit the login, or invite the person again."
            }
            Self::Removed => "Removed data is not kept. Add it again.",
            Self::Merged => {
                "Merged stock and orders cannot be told apart. Add a product, link its listings, and count both."
            }
            Self::OrderClosed => {
                "Only a report of its shop changes a closed order. Correct the order there, or count the stock."
            }
            Self::Performed => {
                "It has already taken effect. If a quantity is wrong, count the stock."
            }
            Self::Manual => "Its opposite is a separate action. Reverse it where you made it.",
            Self::Displaced => "Later changes needed the room. Enter the earlier values again.",
        }
    }
}
