//! A seller's account whose calls carry a token and the headers that the channel requires.

use super::api::{ApiCall, ApiError, ChannelApi, HttpResponse};
use super::token::{self, ApiToken};
use crate::PushError;

/// The account, with the parts that calls of all kinds share.
pub struct Account {
    api: ChannelApi,
    token: ApiToken,
    dress: fn(ApiCall, &str) -> ApiCall,
}

impl Account {
    /// Creates the account without a call. `dress` adds the token and the required headers to a call. The error says
    /// what is wrong with a URL.
    pub fn new(
        base_url: &str,
        token: token::TokenSettings,
        dress: fn(ApiCall, &str) -> ApiCall,
    ) -> Result<Self, String> {
        Ok(Self { api: ChannelApi::of_json(base_url)?, token: ApiToken::new(token)?, dress })
    }

    /// Makes a call that changes nothing.
    pub async fn send(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        self.token.call(&self.api, |token| (self.dress)(call.clone(), token)).await
    }

    /// Makes a call that changes something.
    pub async fn change(&self, call: ApiCall) -> Result<HttpResponse, PushError> {
        self.token.change(&self.api, |token| (self.dress)(call.clone(), token)).await
    }

    /// See [`ChannelApi::next_query`].
    pub fn next_query<'a>(&self, path: &str, next: &'a str) -> Result<&'a str, ApiError> {
        self.api.next_query(path, next)
    }
}
