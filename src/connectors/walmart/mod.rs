//! Walmart's marketplace. `orders` reads orders. `quantities` sets quantities by single calls, and `feed` many at once.
//! `catalogue` reads items, and `managed` the stock at WFS and third parties. `connect` checks a new seller, and `subscriptions` keeps its webhooks.

pub mod orders;
pub mod quantities;

mod catalogue;
mod connect;
mod feed;
mod managed;
pub mod parser;
mod places;
mod quotas;
mod source;
mod spec;
mod subscriptions;

use super::account::Account;
use super::api::{ApiCall, Credential};
use super::token::{self, ClientIn, TokenGrant};

pub use spec::KIND;

/// Types of feeds that set quantities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedType {
    /// Version 1.4 of the specification: one ship node for each feed.
    Inventory,
    /// Version 1.5: each row names its ship node.
    MpInventory,
}

impl FeedType {
    /// Parses the name in the config, which is Walmart's.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        match name {
            "inventory" => Some(Self::Inventory),
            "MP_INVENTORY" => Some(Self::MpInventory),
            _ => None,
        }
    }

    /// The name in the config, which is Walmart's.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Inventory => "inventory",
            Self::MpInventory => "MP_INVENTORY",
        }
    }
}

/// The address and credentials of a seller at Walmart.
#[derive(Clone, Debug)]
pub struct WalmartSettings {
    /// `https://marketplace.walmartapis.com`.
    pub base_url: String,
    /// `https://marketplace.walmartapis.com/v3/token`.
    pub token_url: String,
    /// The application's id.
    pub client_id: String,
    /// The application's secret.
    pub client_secret: Credential,
    /// The type of feed that sets many quantities.
    pub feeds: FeedType,
    /// True if a push adds the units that Walmart reserves for open orders.
    pub adds_reserved: bool,
}

impl WalmartSettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        Some(Self {
            base_url: api.base_url.clone(),
            token_url: api.token_url("/v3/token"),
            client_id: api.client_id.clone()?,
            client_secret: api.client_secret.as_ref()?.into(),
            feeds: FeedType::of(api.feed_type.as_deref().unwrap_or("inventory"))?,
            adds_reserved: api.adds_reserved.unwrap_or(true),
        })
    }
}

/// Creates a seller's account.
fn seller(settings: &WalmartSettings) -> Result<Account, String> {
    let token = token::TokenSettings {
        url: settings.token_url.clone(),
        client_id: settings.client_id.clone(),
        client_secret: settings.client_secret.clone(),
        client_in: ClientIn::Basic,
        grant: TokenGrant::ClientCredentials { scope: None },
        dress: dressed,
    };
    let dress = |call, token: &str| {
        dressed(call).header("WM_SEC.ACCESS_TOKEN", token).limited_by(&quotas::QUOTAS)
    };
    Account::new(&settings.base_url, token, dress)
}

/// Adds the headers that Walmart requires in each call, also in that for a token. Without `Accept` it answers XML.
fn dressed(call: ApiCall) -> ApiCall {
    let mut random = [0; 16];
    // If this fails, the id is not unique. That only makes the call harder to find for Walmart's support.
    let _ = getrandom::fill(&mut random);
    let id = uuid::Builder::from_random_bytes(random).into_uuid();
    call.header("WM_QOS.CORRELATION_ID", &id.to_string())
        .header("WM_SVC.NAME", "Walmart Marketplace")
        .header("Accept", "application/json")
}
