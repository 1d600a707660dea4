//! Changes in the shop, page by page.

use parsing::poll::RecordsPage;
use runtime::clock;
use serde_json::{Value, json};

use super::{Adapter, new_id, read, rejection};
use crate::api::{ApiError, check_page};
use crate::generic::parser;

/// Most deliveries on one page. The adapter chooses the size of its pages.
const PAGE_MAX: usize = 10_000;

/// An adapter as a source of orders.
pub struct AdapterOrders {
    pub(super) adapter: Adapter,
    pub(super) settings: parser::SenderSettings,
}

impl AdapterOrders {
    /// The adapter that the config names; `None` if it names none.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let settings = channel.meaning.generic.clone();
        Some(Self { adapter: Adapter::new(channel)?, settings })
    }

    /// One page of changes since a time.
    pub async fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let data = json!({ "since": clock::rfc3339(since_ms), "page": page });
        let response = self.adapter.send_request("changes.list", &new_id(), data).await?;
        if let Some(error) = rejection(&response) {
            return Err(error);
        }
        let body = response.success()?;
        read::<Value>(&body).map_err(ApiError::Unreadable)?;
        let page = parser::poll::deliveries(&body, &self.settings).map_err(ApiError::Unreadable)?;
        check_page(page.records.len(), PAGE_MAX)?;
        Ok(page)
    }
}
