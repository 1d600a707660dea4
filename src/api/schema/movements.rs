//! Movements: the lines of the ledger, and requests to book them.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::errors::CodedError;
use crate::orders::CountedOrders;
use crate::{OpenEnum, named_enum};

/// A position in the ledger.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LedgerQuery {
    /// Starts after this log index, such as the `index` of a message or of an earlier page.
    pub after: Option<u64>,
    /// Items a page: 100 if not given, at most 1000.
    pub limit: Option<usize>,
    /// `next` of the previous page. It overrides `after`.
    pub cursor: Option<String>,
}

/// One page of the ledger.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct LedgerPage {
    pub items: Vec<MovementDetails>,
    /// Send this as `cursor` to get the next page. Null on the last page.
    pub next: Option<String>,
    /// The log index through which the pages so far are complete.
    pub index: u64,
}

/// One movement of the ledger.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct MovementDetails {
    pub index: u64,
    pub time: String,
    #[schema(value_type = String)]
    pub kind: OpenEnum<MovementType>,
    pub sku: String,
    pub quantity: i64,
    pub location: String,
    pub to_location: Option<String>,
    pub channel: Option<String>,
    /// The delivery that caused it, or the id of the request.
    pub delivery: String,
    pub reference: Option<String>,
    /// The channel's id of its order. Only the movements of a SKU have it, and only while the order is remembered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<String>,
    /// The number that the channel shows to customers for that order, without `#`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_number: Option<String>,
    pub reason: Option<String>,
    pub occurred_at: Option<String>,
    /// The kit that was sold or moved, if this is a component of it.
    pub kit: Option<String>,
    /// Units on hand at the location after the movement.
    pub on_hand: i64,
    /// Units available at the location after the movement.
    pub available: i64,
    /// Its hash in the chain: SHA-256 of the previous hash and this movement.
    pub hash: String,
    /// The token or channel that recorded it. Null if the cluster did so by itself, or if release 0.2 recorded it.
    pub booked_by: Option<BookedBy>,
}

// A struct and not an enum, so that a client can read a kind of booker of a later release.
/// The token or channel that recorded a movement. It has exactly one of the fields.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct BookedBy {
    /// The name of the token or the person that sent the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// The channel whose webhook or poll reported it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
}

/// The form for a cell of a table: `token:NAME` or `channel:NAME`.
impl fmt::Display for BookedBy {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { token: Some(name), .. } => write!(to, "token:{name}"),
            Self { channel: Some(name), .. } => write!(to, "channel:{name}"),
            Self { token: None, channel: None } => to.write_str("unknown"),
        }
    }
}

/// Movements to record together.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MovementsRequest {
    pub movements: Vec<MovementInput>,
    /// Apply all or none.
    #[serde(default)]
    pub atomic: bool,
}

/// The checks of a request with movements.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct MovementsQuery {
    /// Record nothing if a location is new, or a quantity is implausible.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unless_large: bool,
}

// The cluster stores a hash of this type's JSON to tell a duplicate from a conflict. A new field must be skipped while it
// is not set, and the order of the fields must stay.
/// One movement.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MovementInput {
    /// Your own id. A second movement with the same id changes nothing.
    pub id: String,
    /// `sale`, `cancellation`, `fulfilment` (or `fulfillment`), `return`, `receipt`, `incoming`, `transfer` or `adjustment`.
    #[schema(value_type = String)]
    pub kind: OpenEnum<MovementType>,
    pub sku: String,
    /// Whole units. An adjustment may be negative, and so may `incoming`, which then takes announced units back.
    pub quantity: Option<i64>,
    /// For an adjustment, instead of a quantity: the units that were counted. Needs `as_of`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<i64>,
    /// The log index of the reading that the count is based on, from its `as_of`. If the SKU has moved at the location
    /// since, the count is rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub as_of: Option<u64>,
    /// The first configured location if not given, which is `main` by default.
    pub location: Option<String>,
    pub channel: Option<String>,
    /// The destination of a transfer.
    pub to_location: Option<String>,
    pub reference: Option<String>,
    pub reason: Option<String>,
    /// When it happened, if not now.
    pub occurred_at: Option<String>,
}

/// The result for each movement, in order.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct MovementResults {
    pub results: Vec<MovementResult>,
    /// Log index of the request. If no movement was valid: the last one that this node knows.
    pub index: u64,
}

/// The result for one movement.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct MovementResult {
    pub id: String,
    /// `applied`, `duplicate`, `conflict` or `rejected`.
    #[schema(value_type = String)]
    pub outcome: OpenEnum<MovementStatus>,
    /// The cause of a rejection or a conflict. Branch on this, and never on `why`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub code: Option<OpenEnum<RejectionCode>>,
    /// The field of the movement that caused it, if there is a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The reason, if it was rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The codes of `why`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub why_codes: Vec<CodedError>,
    /// For a count that was applied where units are committed: the orders that hold them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_orders: Option<CountedOrders>,
    /// Set if a feed or an ERP will replace the movement, or will differ from it. Otherwise, the
    /// location that another spelling was taken for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

named_enum! {
    MovementType {
        Sale = "sale", Cancellation = "cancellation", Fulfilment = "fulfilment", Return = "return",
        Receipt = "receipt", Incoming = "incoming", Transfer = "transfer", Adjustment = "adjustment",
        Hold = "hold", Release = "release", Grant = "grant", Surrender = "surrender",
    }
}
named_enum! {
    MovementStatus {
        Applied = "applied", Duplicate = "duplicate", Conflict = "conflict", Rejected = "rejected",
    }
}
named_enum! {
    RejectionCode {
        Invalid = "invalid", IdReused = "id_reused", UnknownSku = "unknown_sku",
        UnknownChannel = "unknown_channel", NoOwnStock = "no_own_stock",
        MoreThanCommitted = "more_than_committed", MoreThanIncoming = "more_than_incoming",
        StaleCount = "stale_count", ReadOnlyLocation = "read_only_location",
        LimitReached = "limit_reached", OtherRejected = "other_rejected", Rejected = "rejected",
    }
}
