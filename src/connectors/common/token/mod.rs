//! OAuth 2 access tokens that are renewed in time, for client credentials and refresh tokens (RFC 6749).
//!
//! `refresh` keeps refresh tokens that change at each use.

mod refresh;

use std::sync::Arc;
use std::time::Duration;

use runtime::clock;
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::api::{ApiCall, ApiError, ChannelApi, Credential, HttpResponse, NoResponse};
use crate::PushError;
use crate::settings::IssuedTokens;

#[cfg(test)]
pub(crate) use refresh::MemoryTokens;
pub use refresh::RefreshToken;

/// The error for an answer of the token's URL that is no JSON.
const NO_JSON: &str = "no token: the response is no JSON. Check api.base_url and api.token_url";
/// The life of a token whose answer names none, in seconds.
const LIFE_S: u64 = 300;
/// The longest life that is believed, in seconds.
const LIFE_S_MAX: u64 = 86_400;
/// A refused token younger than this is not renewed, because a new one would be refused too.
const RENEWAL_AGE_MIN: Duration = Duration::from_secs(60);
/// How long nobody asks for a token after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// How the application obtains a token.
#[derive(Clone, Debug)]
pub enum TokenGrant {
    /// For the application itself.
    ClientCredentials {
        /// The scope, if the issuer requires one.
        scope: Option<String>,
    },
    /// In the name of the user who granted this refresh token.
    RefreshToken {
        token: RefreshToken,
        /// The scope, if the issuer requires one.
        scope: Option<String>,
    },
}

/// The place of the application's id and secret in a request.
#[derive(Clone, Copy, Debug)]
pub enum ClientIn {
    /// In the `Authorization` header: eBay, Walmart.
    Basic,
    /// In the form: Login with Amazon.
    Form,
}

/// How to obtain tokens.
#[derive(Clone, Debug)]
pub struct TokenSettings {
    /// The full URL of the issuer.
    pub url: String,
    /// The application's id.
    pub client_id: String,
    /// The application's secret.
    pub client_secret: Credential,
    /// The place of both in a request.
    pub client_in: ClientIn,
    /// How the application obtains a token.
    pub grant: TokenGrant,
    /// Adds the headers that this issuer requires: [`std::convert::identity`] for none.
    pub dress: fn(ApiCall) -> ApiCall,
}

/// A token that is fetched when it is first needed, and again after four fifths of its life.
pub struct ApiToken {
    issuer: Arc<TokenIssuer>,
    /// Locked during a renewal: the other calls wait for it and share its result.
    cache: Mutex<TokenCache>,
}

struct TokenIssuer {
    api: ChannelApi,
    settings: TokenSettings,
}

#[derive(Default)]
struct TokenCache {
    held: Option<HeldToken>,
    failed: Option<FailedRenewal>,
}

struct HeldToken {
    token: Credential,
    since: Instant,
    /// True if another client requested the token, so that its age is unknown.
    is_adopted: bool,
    renew_at: Instant,
    ends_at: Instant,
}

struct FailedRenewal {
    error: ApiError,
    until: Instant,
}

enum TokenStep {
    Use(Credential),
    Fail(ApiError),
    Renew,
}

#[derive(Deserialize)]
struct TokenResponse {
    access_token: String,
    expires_in: Option<u64>,
    refresh_token: Option<String>,
}

impl ApiToken {
    /// Creates the token without a call. The error says what is wrong with the URL.
    pub fn new(settings: TokenSettings) -> Result<Self, String> {
        let api = ChannelApi::of_json(&settings.url)?;
        Ok(Self { issuer: Arc::new(TokenIssuer { api, settings }), cache: Mutex::default() })
    }

    /// Makes a call with the token. If it is refused (401, or 403, which Amazon answers to an expired token), makes the
    /// call once more with a new token. `make` creates the call with a token.
    pub async fn call(
        &self,
        api: &ChannelApi,
        make: impl Fn(&str) -> ApiCall + Send + Sync,
    ) -> Result<HttpResponse, ApiError> {
        self.send_checked(api, &make, is_denied).await
    }

    /// Like [`call`](Self::call), for a call that changes something. If there is no token, nothing was changed.
    pub async fn change(
        &self,
        api: &ChannelApi,
        make: impl Fn(&str) -> ApiCall + Send + Sync,
    ) -> Result<HttpResponse, PushError> {
        self.send_checked(api, &make, is_denied).await
    }

    /// Like [`call`](Self::call), for an API that has its own way to refuse a token.
    pub(crate) async fn send_checked<E: From<ApiError> + From<NoResponse>>(
        &self,
        api: &ChannelApi,
        make: &(dyn Fn(&str) -> ApiCall + Sync),
        is_refused: fn(&HttpResponse) -> bool,
    ) -> Result<HttpResponse, E> {
        let token = self.current(None).await?;
        let response = api.send(make(token.expose())).await?;
        if !is_refused(&response) {
            return Ok(response);
        }
        match self.current(Some(&token)).await {
            Ok(token) => Ok(api.send(make(token.expose())).await?),
            // The API's response explains the failure better than the token error does.
            Err(ApiError::Unauthorised(_)) => Ok(response),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns a token other than the one that was refused.
    async fn current(&self, refused: Option<&Credential>) -> Result<Credential, ApiError> {
        let mut cache = self.cache.lock().await;
        let requested_at = Instant::now();
        match cache.step(requested_at, refused) {
            TokenStep::Use(token) => return Ok(token),
            TokenStep::Fail(error) => return Err(error),
            TokenStep::Renew => {}
        }
        let renewed = match &self.issuer.settings.grant {
            TokenGrant::ClientCredentials { .. } => self
                .issuer
                .request_token(None, false)
                .await
                .map(|given| HeldToken::new(given, requested_at)),
            TokenGrant::RefreshToken { token, .. } => {
                let spent = refused.or(cache.held.as_ref().map(|held| &held.token)).cloned();
                // A task of its own: a caller that is dropped meanwhile would lose the next refresh token.
                let task = tokio::spawn(Arc::clone(&self.issuer).refresh(token.clone(), spent));
                task.await.unwrap_or_else(|error| Err(ApiError::Unreachable(error.to_string())))
            }
        };
        match renewed {
            Ok(held) => {
                cache.failed = None;
                Ok(cache.held.insert(held).token.clone())
            }
            Err(error) => cache.failed(error, Instant::now()),
        }
    }
}

fn is_denied(response: &HttpResponse) -> bool {
    matches!(response.status.as_u16(), 401 | 403)
}

impl TokenIssuer {
    /// Returns the stored access token while it lasts and is not `spent`. Otherwise renews it, and stores a new refresh
    /// token before anybody uses the access token.
    async fn refresh(
        self: Arc<Self>,
        token: RefreshToken,
        spent: Option<Credential>,
    ) -> Result<HeldToken, ApiError> {
        let _turn = token.store.turn().await;
        let newest = token.store.newest().await;
        let (request, now_ms) = (Instant::now(), clock::now_ms());
        let is_single_use = token.is_single_use || newest.is_some();
        let refresh = newest.as_ref().map_or(token.first, |tokens| tokens.refresh.as_str().into());
        if let Some(IssuedTokens { access, access_ends_ms, .. }) = newest
            && let left_s @ 1.. = access_ends_ms.saturating_sub(now_ms) / 1_000
            && spent.is_none_or(|spent| spent.expose() != access)
        {
            let stored = TokenResponse {
                access_token: access,
                expires_in: Some(left_s),
                refresh_token: None,
            };
            return Ok(HeldToken { is_adopted: true, ..HeldToken::new(stored, request) });
        }
        let mut given = self.request_token(Some(&refresh), is_single_use).await?;
        let next = given.refresh_token.take();
        if let Some(refresh) = next.filter(|next| !next.is_empty() && next != refresh.expose()) {
            let (access, access_ends_ms) =
                (given.access_token.clone(), now_ms + given.life_s() * 1_000);
            token.store.keep(IssuedTokens { refresh, access, access_ends_ms }).await;
        }
        Ok(HeldToken::new(given, request))
    }

    /// Asks for an access token. A copy of a cluster must not spend a single-use refresh token of its original.
    async fn request_token(
        &self,
        refresh: Option<&Credential>,
        is_single_use: bool,
    ) -> Result<TokenResponse, ApiError> {
        let settings = &self.settings;
        let (kind, scope) = match &settings.grant {
            TokenGrant::ClientCredentials { scope } => ("client_credentials", scope),
            TokenGrant::RefreshToken { scope, .. } => ("refresh_token", scope),
        };
        let mut form = vec![("grant_type", kind)];
        form.extend(refresh.map(|token| ("refresh_token", token.expose())));
        form.extend(scope.as_deref().map(|scope| ("scope", scope)));
        let call = (settings.dress)(ApiCall::post("").for_token());
        let call = match settings.client_in {
            ClientIn::Basic => call.basic(&settings.client_id, settings.client_secret.expose()),
            ClientIn::Form => {
                form.push(("client_id", &settings.client_id));
                form.push(("client_secret", settings.client_secret.expose()));
                call
            }
        };
        let call = call.form(&form).harmless_if(!is_single_use);
        let response = self.api.send(call).await.map_err(|error| match error {
            // The start of the answer could be a token in another format.
            NoResponse::NoJson(_) => ApiError::Unusable(NO_JSON.into()),
            error => error.into(),
        })?;
        let body = response.success().map_err(|error| match error {
            // RFC 6749 answers 400 to an invalid grant or client.
            ApiError::Refused(reason) => ApiError::unauthorised(format!("no token: {reason}")),
            error => error,
        })?;
        // The parser's error could repeat the token.
        serde_json::from_slice(&body)
            .map_err(|_| ApiError::Unreadable("no access token is in it".into()))
    }
}

impl TokenResponse {
    fn life_s(&self) -> u64 {
        self.expires_in.unwrap_or(LIFE_S).clamp(1, LIFE_S_MAX)
    }
}

impl HeldToken {
    fn new(given: TokenResponse, requested_at: Instant) -> Self {
        let life = Duration::from_secs(given.life_s());
        Self {
            token: given.access_token.into(),
            since: requested_at,
            is_adopted: false,
            renew_at: requested_at + life * 4 / 5,
            ends_at: requested_at + life,
        }
    }
}

impl TokenCache {
    /// The next step for a caller that needs a token. A refused token is discarded, if it is still the current one.
    fn step(&mut self, now: Instant, refused: Option<&Credential>) -> TokenStep {
        let waits = self.failed.as_ref().filter(|failed| now < failed.until);
        if let Some(held) = &self.held {
            if Some(&held.token) != refused {
                if now < held.renew_at || (now < held.ends_at && waits.is_some()) {
                    return TokenStep::Use(held.token.clone());
                }
            } else if !held.is_adopted && now < held.since + RENEWAL_AGE_MIN {
                return TokenStep::Fail(ApiError::unauthorised(
                    "a new token is refused too".into(),
                ));
            }
        }
        if let Some(failed) = waits {
            return TokenStep::Fail(failed.error.clone());
        }
        self.held.take_if(|held| Some(&held.token) == refused || now >= held.ends_at);
        TokenStep::Renew
    }

    /// Records a failed renewal. The token stays valid until its end, and nobody asks again at once.
    fn failed(&mut self, error: ApiError, now: Instant) -> Result<Credential, ApiError> {
        let wait = match &error {
            ApiError::Limited { wait_ms } | ApiError::Unavailable { wait_ms } => {
                Duration::from_millis(*wait_ms)
            }
            _ => RETRY_DELAY,
        };
        self.failed = Some(FailedRenewal { error: error.clone(), until: now + wait });
        self.held.as_ref().map(|held| held.token.clone()).ok_or(error)
    }
}

#[cfg(test)]
mod tests;
