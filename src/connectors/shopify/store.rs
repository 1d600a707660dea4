//! A client of a store's GraphQL API, with the token that its calls carry.
//!
//! Apps created since January 2026 have no permanent token. They exchange their id and secret for one that is valid for
//! 24 hours. Source: "Get API access tokens for Dev Dashboard apps" at shopify.dev.

use serde_json::{Value, json};

use super::quotas::{QUOTAS, weight};
use super::spec::VERSION;
use crate::PushError;
use crate::api::{ApiCall, ApiError, ChannelApi, Credential, HttpResponse, NoResponse};
use crate::token::{self, ApiToken, ClientIn, TokenGrant};

/// The address and credentials of a store.
#[derive(Clone, Debug)]
pub struct ShopifySettings {
    /// `https://{shop}.myshopify.com`.
    pub base_url: String,
    /// The version of the API, which is a date.
    pub version: String,
    /// The credentials of the app.
    pub access: Access,
}

/// The credentials of an app.
#[derive(Clone, Debug)]
pub enum Access {
    /// A permanent token, which only apps from before 2026 have.
    Token(Credential),
    /// The app's own id and secret.
    App {
        /// `https://{shop}.myshopify.com/admin/oauth/access_token`.
        token_url: String,
        id: String,
        secret: Credential,
        /// The token that the store of another organisation granted. It changes at each use.
        refresh: Option<token::RefreshToken>,
    },
}

impl ShopifySettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        let access = match (&api.token, &api.client_id, &api.client_secret) {
            (Some(token), ..) if api.refresh_token.is_none() => Access::Token(token.into()),
            (_, Some(id), Some(secret)) => Access::App {
                token_url: api.token_url("/admin/oauth/access_token"),
                id: id.clone(),
                secret: secret.into(),
                refresh: token::RefreshToken::of(api).map(token::RefreshToken::single_use),
            },
            _ => return None,
        };
        Some(Self {
            base_url: api.base_url.clone(),
            version: api.version.as_deref().unwrap_or(VERSION).into(),
            access,
        })
    }
}

/// A client of a store's GraphQL API.
pub(super) struct ShopifyStore {
    api: ChannelApi,
    path: String,
    version: String,
    access: StoreCredential,
}

enum StoreCredential {
    Token(Credential),
    App(Box<ApiToken>),
}

impl ShopifyStore {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub(super) fn new(settings: ShopifySettings) -> Result<Self, String> {
        let access = match settings.access {
            Access::Token(token) => StoreCredential::Token(token),
            Access::App { token_url, id, secret, refresh } => {
                let granted = |token| TokenGrant::RefreshToken { token, scope: None };
                StoreCredential::App(Box::new(ApiToken::new(token::TokenSettings {
                    url: token_url,
                    client_id: id,
                    client_secret: secret,
                    client_in: ClientIn::Form,
                    grant: refresh.map_or(TokenGrant::ClientCredentials { scope: None }, granted),
                    dress: std::convert::identity,
                })?))
            }
        };
        let path = format!("/admin/api/{}/graphql.json", settings.version);
        Ok(Self {
            api: ChannelApi::of_json(&settings.base_url)?,
            path,
            version: settings.version,
            access,
        })
    }

    /// Sends a query.
    pub(super) async fn send_request(
        &self,
        query: &str,
        variables: &Value,
    ) -> Result<HttpResponse, ApiError> {
        let call = |token: &str| self.call(token, query, variables);
        match &self.access {
            StoreCredential::Token(token) => sent(&self.api, call(token.expose())).await,
            StoreCredential::App(token) => token.call(&self.api, call).await,
        }
    }

    /// Sends a mutation.
    pub(super) async fn change(
        &self,
        query: &str,
        variables: &Value,
    ) -> Result<HttpResponse, PushError> {
        let call = |token: &str| self.call(token, query, variables);
        match &self.access {
            StoreCredential::Token(token) => sent(&self.api, call(token.expose())).await,
            StoreCredential::App(token) => token.change(&self.api, call).await,
        }
    }

    fn call(&self, token: &str, query: &str, variables: &Value) -> ApiCall {
        ApiCall::post(&self.path)
            .harmless_if(query.starts_with("query"))
            .limited_by(&QUOTAS)
            .weighing(weight(query, variables))
            .in_version("x-shopify-api-version", &self.version)
            .header("X-Shopify-Access-Token", token)
            .json(&json!({ "query": query, "variables": variables }))
    }
}

async fn sent<E: From<NoResponse>>(api: &ChannelApi, call: ApiCall) -> Result<HttpResponse, E> {
    Ok(api.send(call).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    /// An app created since 2026 has no token to copy, and one that is fetched by hand expires after a day. From then
    /// on every push and poll would be refused.
    #[tokio::test]
    async fn an_app_changes_its_secret_for_a_token() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            match asked.target.as_str() {
                "/admin/oauth/access_token" => reply_with(
                    200,
                    r#"{"access_token":"shpat_day","scope":"read_orders","expires_in":86399}"#,
                ),
                _ => reply_with(200, r#"{"data":{}}"#),
            }
        })
        .await;
        let access = Access::App {
            token_url: format!("{}/admin/oauth/access_token", fake.url),
            id: "app".into(),
            secret: "shpss_1".into(),
            refresh: None,
        };
        let settings =
            ShopifySettings { base_url: fake.url.clone(), version: "2026-04".into(), access };
        let store = ShopifyStore::new(settings).unwrap();
        store.send_request("query { shop { id } }", &json!({})).await.unwrap();
        store.change("mutation { x }", &json!({})).await.unwrap();
        let asked = fake.asked();
        let targets: Vec<_> = asked.iter().map(|one| one.target.as_str()).collect();
        let graphql = "/admin/api/2026-04/graphql.json";
        assert_eq!(targets, ["/admin/oauth/access_token", graphql, graphql]);
        let form = "grant_type=client_credentials&client_id=app&client_secret=shpss_1";
        assert_eq!(asked[0].body, form);
        assert!(asked[1..].iter().all(|one| one.header("x-shopify-access-token") == "shpat_day"));
    }
}
