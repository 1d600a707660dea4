//! The header `Change-Key`, which makes requests one change that can be undone.

use axum::http::HeaderMap;
use state::changes::ActionRequest;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, SkuSettings};
use state::limits::NAME_LEN_MAX;
use state::{Command, Key};

use crate::http::propose::requester;
use crate::{AdminApi, Problem};
use node::escrow::Requester;
use schema::changes::CHANGE_KEY;

/// The hash of a change key. Each token has its own keys.
#[must_use]
pub fn hashed(token: Option<&str>, key: &str) -> Key {
    connectors::key(["action", token.unwrap_or_default(), key].join("\0").as_bytes())
}

impl AdminApi {
    /// The hash of a request's change key. The key is ignored until the cluster is set up.
    pub fn action_key(&self, headers: &HeaderMap) -> Result<Option<Key>, Problem> {
        let Some(value) = headers.get(CHANGE_KEY) else { return Ok(None) };
        let text = value.to_str().ok().filter(|text| (1..=NAME_LEN_MAX).contains(&text.len()));
        let text = text.ok_or_else(|| {
            Problem::bad_request(format!("Change-Key: 1 to {NAME_LEN_MAX} printable characters"))
        })?;
        let key = hashed(requester(headers, &[])?.token, text);
        Ok(self.read().state().data().seeded.then_some(key))
    }

    /// Changes the settings of a SKU, as a change if the request has a change key.
    pub async fn edit_sku(
        &self,
        headers: &HeaderMap,
        sku: &str,
        settings: SkuSettings,
    ) -> Result<(), Problem> {
        let Some(key) = self.action_key(headers)? else {
            return self.change(&Command::Map { sku: sku.into(), settings }).await;
        };
        self.submit_action(headers, key, ActionRequest::EditSku(sku.into(), Box::new(settings)))
            .await
    }

    /// Commits a request of the action with this key.
    pub async fn submit_action(
        &self,
        headers: &HeaderMap,
        key: Key,
        request: ActionRequest,
    ) -> Result<(), Problem> {
        let token = requester(headers, &[])?.token;
        self.commit_action(token, ApiRequest::Action(key, request)).await
    }

    pub(super) async fn commit_action(
        &self,
        token: Option<&str>,
        request: ApiRequest,
    ) -> Result<(), Problem> {
        match self.submit_as(Requester { idempotency: None, token }, request).await?.1 {
            RequestOutcome::Changed(Err(reason)) => Err(Problem::unprocessable("rejected", reason)),
            _ => Ok(()),
        }
    }
}
