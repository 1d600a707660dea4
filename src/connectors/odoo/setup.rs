//! Caches the setup of a database: its modules, its settings and its kits. These rarely change.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use parking_lot::Mutex;
use parsing::kits::Kit;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Odoo;
use crate::api::ApiError;
use crate::odoo::parser::kits;

/// The time after which a changed setup is noticed.
const LIFETIME: Duration = Duration::from_secs(300);

/// The cached responses of a database.
#[derive(Default)]
pub(super) struct SetupCache {
    /// Bodies by their request; `None` for a request that the key may not make.
    responses: Mutex<BTreeMap<String, Cached<Option<Bytes>>>>,
    kits: Mutex<Option<Cached<Arc<[Kit]>>>>,
}

struct Cached<T> {
    value: T,
    read_at: Instant,
}

impl<T: Clone> Cached<T> {
    fn new(value: T) -> Self {
        Self { value, read_at: Instant::now() }
    }

    fn fresh(&self) -> Option<T> {
        (self.read_at.elapsed() < LIFETIME).then(|| self.value.clone())
    }
}

impl SetupCache {
    /// Drops the responses, after an error that a changed setup would explain.
    pub(super) fn clear(&self) {
        self.responses.lock().clear();
    }
}

/// Turns the error for a missing permission into `None`.
pub(super) fn permitted<T>(result: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match result {
        Err(ApiError::Unauthorised(denial)) if denial.status == Some(StatusCode::FORBIDDEN) => {
            Ok(None)
        }
        result => result.map(Some),
    }
}

impl Odoo {
    /// The cached response to a call; `None` if the key lacks the permission.
    pub(super) async fn cached(
        &self,
        model: &str,
        method: &str,
        request: &Value,
    ) -> Result<Option<Bytes>, ApiError> {
        let key = format!("{model}/{method}/{request}");
        let cached = self.setup.responses.lock().get(&key).and_then(Cached::fresh);
        if let Some(body) = cached {
            return Ok(body);
        }
        let response = self.call(self.session().await?, model, method, request).await?;
        let body = permitted(response.success())?;
        let mut responses = self.setup.responses.lock();
        responses.retain(|_, response| response.fresh().is_some());
        responses.insert(key, Cached::new(body.clone()));
        Ok(body)
    }

    /// Those of some fields that a model has. Modules add fields.
    pub(super) async fn fields<'a>(
        &self,
        model: &str,
        names: &[&'a str],
    ) -> Result<Vec<&'a str>, ApiError> {
        let request = json!({ "allfields": names, "attributes": ["type"] });
        let Some(body) = self.cached(model, "fields_get", &request).await? else {
            self.setup.clear();
            return Err(ApiError::unauthorised(format!("the fields of {model} cannot be read")));
        };
        let fields: Value = serde_json::from_slice(&body).unwrap_or_default();
        Ok(names.iter().copied().filter(|name| fields.get(name).is_some()).collect())
    }

    /// Returns true if the database has the module Manufacturing, and with it kits.
    pub(super) async fn has_kits(&self) -> Result<bool, ApiError> {
        Ok(!self.fields("product.product", &["is_kits"]).await?.is_empty())
    }

    /// All kits that the key may read.
    pub(super) async fn cached_kits(&self) -> Result<Arc<[Kit]>, ApiError> {
        let cached = self.setup.kits.lock().as_ref().and_then(Cached::fresh);
        if let Some(all) = cached {
            return Ok(all);
        }
        let lists = if self.has_kits().await? { permitted(self.kit_lists().await)? } else { None };
        let all = lists.as_ref().map(kits::read).transpose().map_err(ApiError::Unreadable)?;
        let all: Arc<[Kit]> = all.unwrap_or_default().into();
        *self.setup.kits.lock() = Some(Cached::new(Arc::clone(&all)));
        Ok(all)
    }
}
