//! The protection of a shop's checkout.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{OpenEnum, named_enum};

named_enum! {
    /// The state of a checkout's protection.
    ProtectionStatus {
        Protected = "protected", Watching = "watching", Silent = "silent", Off = "off",
        Unsupported = "unsupported",
    }
}

/// The protection of a channel's checkout.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckoutDetails {
    /// `protected`; `watching` in shadow mode; `silent` if the shop has sent no request for 3 minutes, or has sold while
    /// its status was overdue; `off`; or `unsupported` if its checkouts cannot be refused.
    #[schema(value_type = String, example = "protected")]
    pub status: OpenEnum<ProtectionStatus>,
    /// True if there is a plugin for its kind.
    pub has_plugin: bool,
    /// The version that the shop's plugin last reported. Version 1.0.0 reports none.
    pub plugin_version: Option<String>,
    /// The version of this node's plugin, if the shop runs an older one.
    pub plugin_update: Option<String>,
    /// The time of the shop's last request.
    pub heard_at: Option<String>,
    /// Orders that were refused before their payment.
    pub oversells_prevented: u64,
    /// Checkouts that proceeded without a response. It returns to 0 after a day without one.
    pub unchecked: u64,
}

/// The settings with which a shop asks before it sells.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckoutPairing {
    /// The channel, the secret and the addresses in one text, for the plugin.
    pub code: String,
    /// The key that signs the requests.
    pub secret: String,
    /// The addresses for the requests.
    pub urls: Vec<String>,
}

/// The units that a shop's checkout holds for one buyer.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckoutHold {
    pub channel: String,
    /// The id that the shop gave the order, which may not have arrived yet.
    pub order: String,
    pub lines: Vec<CheckoutHoldLine>,
    pub expires_at: String,
}

/// The held units of one listing.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckoutHoldLine {
    pub sku: String,
    pub quantity: i64,
}
