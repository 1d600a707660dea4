//! Units held for a customer.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{OpenEnum, named_enum};

/// The units to hold, all or none: either `lines`, or `sku` and `quantity` of a single line.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReserveRequest {
    #[serde(default)]
    pub lines: Vec<UnitsToReserve>,
    /// The SKU of a single line.
    pub sku: Option<String>,
    /// The units of a single line.
    pub quantity: Option<i64>,
    /// The location of a single line.
    pub location: Option<String>,
    /// The channel that the units are for. Without a location, they are taken from the channel's.
    pub channel: Option<String>,
    /// Seconds after which the reservation expires: 1 to 2592000, which is 30 days.
    pub ttl_s: u64,
    /// Your reference, such as a cart or an order.
    pub reference: Option<String>,
}

/// Units of one SKU.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnitsToReserve {
    pub sku: String,
    pub quantity: i64,
    /// Without a location, the first one that has enough is used: by the configured order, then by name. A line is
    /// never split over locations.
    pub location: Option<String>,
}

/// The units to sell. Without `lines`, all that is held.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnitsToSell {
    pub lines: Option<Vec<UnitsOfSku>>,
    /// Your reference for the sale.
    pub reference: Option<String>,
}

/// Units of one SKU.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnitsOfSku {
    pub sku: String,
    pub quantity: i64,
}

/// How long to hold the units from now.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct More {
    /// Seconds: 1 to 2592000, which is 30 days.
    pub ttl_s: u64,
}

/// A reservation.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReservationDetails {
    pub id: String,
    /// `held`, `confirmed`, `released` or `expired`.
    #[schema(value_type = String)]
    pub status: OpenEnum<ReservationState>,
    pub lines: Vec<ReservationLine>,
    pub channel: Option<String>,
    pub reference: Option<String>,
    pub created_at: String,
    /// When the units that are still held are released.
    pub expires_at: String,
    /// When the last held unit was sold or released; null until then.
    pub ended_at: Option<String>,
}

/// One line of a reservation.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReservationLine {
    pub sku: String,
    pub location: String,
    /// Units still held.
    pub held: i64,
    /// Units sold.
    pub confirmed: i64,
}

named_enum! {
    ReservationState {
        Held = "held", Confirmed = "confirmed", Released = "released", Expired = "expired",
    }
}
