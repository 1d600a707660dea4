//! Amazon's Selling Partner API. `orders` reads orders. `quantities` sets quantities by single calls, and `feed` many
//! at once. `catalogue` reads listings, and `fba` the stock at Amazon. `connect` checks a new channel, and `subscriptions` keeps its notifications
//! coming.

pub mod orders;
pub mod quantities;

mod catalogue;
mod connect;
mod fba;
mod feed;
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

/// The URL where Amazon issues tokens (Login with Amazon).
const TOKEN_URL: &str = "https://api.amazon.com/auth/o2/token";

/// The domain of the storage that documents are uploaded to and downloaded from.
const STORAGE: &str = ".amazonaws.com";

/// The address and credentials of a seller at Amazon.
#[derive(Clone, Debug)]
pub struct AmazonSettings {
    /// `https://sellingpartnerapi-{na|eu|fe}.amazon.com`.
    pub base_url: String,
    /// `https://api.amazon.com/auth/o2/token`.
    pub token_url: String,
    /// The application's id.
    pub client_id: String,
    /// The application's secret.
    pub client_secret: Credential,
    /// The token that the seller granted to the application.
    pub refresh_token: token::RefreshToken,
    /// The marketplaces whose orders are read. Quantities are set in the first one, unless a listing names another.
    pub marketplaces: Vec<String>,
    /// The merchant token.
    pub seller_id: String,
}

impl AmazonSettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        Some(Self {
            base_url: api.base_url.clone(),
            token_url: api.token_url.as_deref().unwrap_or(TOKEN_URL).into(),
            client_id: api.client_id.clone()?,
            client_secret: api.client_secret.as_ref()?.into(),
            refresh_token: token::RefreshToken::of(api)?,
            marketplaces: api.marketplaces.clone(),
            seller_id: api.seller_id.clone()?,
        })
    }
}

/// Creates a seller's account.
fn account(settings: &AmazonSettings) -> Result<Account, String> {
    let token = settings.refresh_token.clone();
    account_with(settings, TokenGrant::RefreshToken { token, scope: None })
}

/// Creates the account of a grant: a seller's, or the application's own.
fn account_with(settings: &AmazonSettings, grant: TokenGrant) -> Result<Account, String> {
    let token = token::TokenSettings {
        url: settings.token_url.clone(),
        client_id: settings.client_id.clone(),
        client_secret: settings.client_secret.clone(),
        client_in: ClientIn::Form,
        grant,
        dress: std::convert::identity,
    };
    Account::new(&settings.base_url, token, dressed)
}

/// Adds the headers that Amazon requires, and its quotas.
fn dressed(call: ApiCall, token: &str) -> ApiCall {
    let now = runtime::clock::rfc3339(runtime::clock::now_ms());
    let seconds = now.trim_end_matches('Z').split('.').next().unwrap_or_default();
    let date = seconds.replace(['-', ':'], "") + "Z";
    call.header("x-amz-date", &date).header("x-amz-access-token", token).limited_by(&quotas::QUOTAS)
}
