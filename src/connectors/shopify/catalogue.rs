//! The catalogue of a Shopify store.
//!
//! A reading starts a bulk operation, waits for it, and downloads its file. That takes 10 points of the store's call
//! limit, and 1 a second while it waits. A cursor is a position in the file and the operation's id: `0 gid://…`.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult};
use serde::Deserialize;
use serde_json::{Value, json};

use super::download::Download;
use super::orders::{ShopifyOrders, failed};
use crate::api::{ApiError, quoted};
use crate::paging::no_such_page;
use crate::shopify::parser::catalogue::{
    self, BULK_QUERY, CHANGED_ITEMS_QUERY, CHANGED_VARIANTS_QUERY, PROGRESS_QUERY, START_MUTATION,
};

/// The pause between two checks of an operation.
const PROGRESS_WAIT_MS: u64 = 1_000;
/// The pause if the app runs too many operations.
const BUSY_WAIT_MS: u64 = 60_000;
/// Most pages of a product's variants: it has up to 2,048.
const PRODUCT_PAGES_MAX: usize = 21;
/// The pause between two of them, in which the smallest plan regains the points of one.
const PRODUCT_PAGE_WAIT: Duration = Duration::from_secs(3);
/// The pause after a full page of changes, which leaves most points of the smallest plan to pushes.
const CHANGES_WAIT_MS: u64 = 4_000;
/// The start of a cursor in the list of changed inventory items.
const ITEMS: &str = "items:";
/// Source: Shopify's changelog, "Partner apps must enable bulk operations before use".
const ALLOW_BULK: &str = "For a partner's app, choose Allow bulk queries under API access requests in the Partner Dashboard";

/// The open download, and the cursor at which it continues.
#[derive(Default)]
pub(super) struct PausedDownload(Mutex<Option<(String, Download)>>);

impl PausedDownload {
    fn lock(&self) -> MutexGuard<'_, Option<(String, Download)>> {
        self.0.lock()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    status: String,
    error_code: Option<String>,
    /// `None` until the operation is complete, and if it found nothing.
    url: Option<String>,
}

impl ShopifyOrders {
    /// One page of the catalogue. `cursor` is `next` of the previous page.
    pub async fn catalogue_page(&self, cursor: Option<&str>) -> Result<CataloguePage, ApiError> {
        let paused = self.download.lock().take().filter(|(at, _)| Some(at.as_str()) == cursor);
        let Some(cursor) = cursor else { return self.start_operation().await };
        let parts = cursor.split_once(' ').and_then(|(at, id)| Some((at.parse().ok()?, id)));
        let (offset, id) = parts.ok_or_else(no_such_page)?;
        let mut download = if let Some((_, download)) = paused {
            download
        } else {
            let Progress { status, error_code, url } = self.progress(id).await?;
            match (status.as_str(), url) {
                ("CREATED" | "RUNNING", _) => return Ok(waiting(cursor.into())),
                ("COMPLETED", None) => return Ok(CataloguePage::default()),
                ("COMPLETED", Some(url)) => {
                    Download::open(&url, offset, self.is_on_loopback).await?
                }
                _ => return Err(failure(error_code.as_deref().unwrap_or(&status))),
            }
        };
        let is_end = download.fill().await?;
        let (mut page, taken) = catalogue::lines(&download.part, is_end, self.main_location);
        if taken == 0 && !is_end {
            return Err(ApiError::Unreadable(
                "a line of the catalogue is longer than 1 MiB".into(),
            ));
        }
        download.take(taken);
        if !(is_end && download.part.is_empty()) {
            let next = format!("{} {id}", download.offset);
            page.next = Some(next.clone());
            *self.download.lock() = Some((next, download));
        }
        Ok(page)
    }

    async fn start_operation(&self) -> Result<CataloguePage, ApiError> {
        let (body, outcome) =
            self.send_request(START_MUTATION, &json!({ "query": BULK_QUERY })).await?;
        if let Some(reason) = outcome.denial() {
            return Err(ApiError::unauthorised(format!("{reason}. {ALLOW_BULK}")));
        }
        failed(&outcome)?;
        let response: Value = parsing::json::read(&body).map_err(ApiError::Unreadable)?;
        let text =
            |path: &str| response.pointer(&format!("/data/bulkOperationRunQuery/{path}"))?.as_str();
        match (text("bulkOperation/id"), text("userErrors/0/code"), text("userErrors/0/message")) {
            (_, Some("OPERATION_IN_PROGRESS" | "LIMIT_REACHED"), _) => {
                Err(ApiError::Limited { wait_ms: BUSY_WAIT_MS })
            }
            (Some(id), _, None) => Ok(waiting(format!("0 {id}"))),
            (.., reason) => Err(failure(reason.unwrap_or("it was not started"))),
        }
    }

    async fn progress(&self, id: &str) -> Result<Progress, ApiError> {
        let response = self.json_response(PROGRESS_QUERY, &json!({ "id": id })).await?;
        match response.pointer("/data/bulkOperation") {
            None | Some(Value::Null) => Err(failure("the store does not know it")),
            Some(progress) => parsing::json::shaped(progress).map_err(ApiError::Unreadable),
        }
    }

    /// One page of the variants that changed since a time, and then of those whose inventory item did. Their places would
    /// cost too many points.
    pub(super) async fn changed_products(
        &self,
        since_ms: u64,
        cursor: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        let in_items = cursor.and_then(|cursor| cursor.strip_prefix(ITEMS));
        let (query, list) = if in_items.is_some() {
            (CHANGED_ITEMS_QUERY, ITEMS)
        } else {
            (CHANGED_VARIANTS_QUERY, "")
        };
        let variables = json!({
            "query": format!("updated_at:>='{}'", runtime::clock::rfc3339(since_ms)),
            "after": in_items.or(cursor).filter(|after| !after.is_empty()),
        });
        let body = self.body(query, &variables).await?;
        let mut page = catalogue::changed(&body).map_err(ApiError::Unreadable)?;
        page.wait_ms = if page.next.is_some() { CHANGES_WAIT_MS } else { 0 };
        let next = page.next.take().map(|next| format!("{list}{next}"));
        page.next = next.or_else(|| in_items.is_none().then(|| ITEMS.into()));
        Ok(ChangedProducts { is_brief: true, ..page.into() })
    }

    /// Returns true if the online store cannot sell the units of the inventory item with this number or global id.
    pub(super) async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        let number = id.rsplit('/').next().unwrap_or(id);
        let variables = json!({ "id": format!("gid://shopify/InventoryItem/{number}") });
        let body = self.body(catalogue::SELLABLE_QUERY, &variables).await?;
        catalogue::is_blocked(&body, self.main_location).map_err(ApiError::Unreadable)
    }

    /// A variant, an inventory item or a product, by its global id.
    pub async fn catalogue_item(&self, id: &str) -> Result<LookupResult, ApiError> {
        let Some(query) = catalogue::query_for(id) else { return Ok(LookupResult::Unknown) };
        let mut variables = json!({ "id": id });
        let mut items = Vec::new();
        for nth in 1..=PRODUCT_PAGES_MAX {
            let body = self.body(query, &variables).await?;
            let page = catalogue::found(&body).map_err(ApiError::Unreadable)?;
            let LookupResult::Found(mut product) = page.found else { return Ok(page.found) };
            items.append(&mut product.items);
            if page.next.is_none() || nth == PRODUCT_PAGES_MAX {
                product.is_whole = page.next.is_none() && product.id.as_deref() == Some(id);
                product.items = items;
                return Ok(LookupResult::Found(product));
            }
            variables = json!({ "id": id, "after": page.next });
            tokio::time::sleep(PRODUCT_PAGE_WAIT).await;
        }
        Ok(LookupResult::Unknown)
    }
}

fn waiting(cursor: String) -> CataloguePage {
    CataloguePage { next: Some(cursor), wait_ms: PROGRESS_WAIT_MS, ..CataloguePage::default() }
}

fn failure(reason: &str) -> ApiError {
    if reason == "ACCESS_DENIED" {
        return ApiError::unauthorised(
            "the catalogue needs the scopes read_products and read_inventory".into(),
        );
    }
    ApiError::Refused(format!(
        "the bulk operation for the catalogue has failed: {}",
        quoted(reason)
    ))
}
