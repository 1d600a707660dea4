//! The shop's listings. An adapter need not offer them, and the protocol does not say how it refuses an unknown request.

use bytes::Bytes;
use parsing::catalogue::{CataloguePage, LookupResult};
use serde_json::{Value, json};

use super::{AdapterOrders, new_id, rejection};
use crate::api::{ApiError, NoResponse, check_page};
use crate::generic::parser::catalogue::{listing, listings};

/// Most listings on one page. The adapter chooses the size of its pages.
const PAGE_MAX: usize = 1_000;

impl AdapterOrders {
    /// One page of listings; `None` if the adapter does not know the request.
    pub(crate) async fn catalogue(
        &self,
        page: Option<&str>,
    ) -> Result<Option<CataloguePage>, ApiError> {
        let body = self.optional("catalogue.list", json!({ "page": page })).await?;
        let read = body.map_or(Ok(None), |body| listings(&body)).map_err(ApiError::Unreadable)?;
        match &read {
            None if page.is_some() => {
                Err(ApiError::Unreadable("the adapter does not respond with the next page".into()))
            }
            Some(read) if page.is_some() && read.next.as_deref() == page => {
                Err(ApiError::Unreadable("the adapter names the same page as the next".into()))
            }
            Some(read) => check_page(read.products.len() + read.unreadable.len(), PAGE_MAX),
            None => Ok(()),
        }?;
        Ok(read)
    }

    /// One listing by its id, or by its SKU.
    pub(crate) async fn listing(&self, id: &str) -> Result<LookupResult, ApiError> {
        let body = self.optional("catalogue.get", json!({ "id": id })).await?;
        body.map_or(Ok(LookupResult::Unknown), |body| listing(&body, id))
            .map_err(ApiError::Unreadable)
    }

    /// The answer to a request; `None` for the answers that adapters give to a type which they do not know.
    pub(super) async fn optional(
        &self,
        kind: &str,
        data: Value,
    ) -> Result<Option<Bytes>, ApiError> {
        let response = match self.adapter.send_request(kind, &new_id(), data).await {
            Err(NoResponse::NoJson(_)) => return Ok(None),
            response => response?,
        };
        if matches!(response.status.as_u16(), 204 | 400 | 404..=406 | 410 | 415 | 422 | 501) {
            return Ok(None);
        }
        rejection(&response).map_or_else(|| response.success().map(Some), Err)
    }
}
