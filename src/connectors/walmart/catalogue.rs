//! A seller's items: from the list of items, or from the report `ITEM` if the list would end before they do. These calls
//! have rate limits of their own.

use parsing::catalogue::{CataloguePage, LookupResult, SkippedPart};
use parsing::report::ListingReport;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::orders::WalmartOrders;
use crate::api::{ApiCall, ApiError, HttpResponse, check_page};
use crate::paging::{read_cursor, with_cursor};
use crate::pushed::is_id;
use crate::report::{ReportApi, ReportStatus, ReportStep, download};
use crate::walmart::parser::catalogue::{ItemsPage, REPORT, has_system_problem, item, items};

const ITEMS: &str = "/v3/items";
const REQUESTS: &str = "/v3/reports/reportRequests";
const DOWNLOAD: &str = "/v3/reports/downloadReport";
/// Most items on one page, as the API allows.
const PAGE: usize = 1_000;
/// The list ends at this offset.
const LISTED_MAX: usize = 10_000;
/// The pause between pages: 60 a minute are allowed.
const PAGE_PAUSE_MS: u64 = 1_100;
/// Asks for a new cursor.
const NEW_CURSOR: &str = "*";

#[derive(Serialize, Deserialize)]
enum Cursor {
    /// Walmart's cursor names a snapshot of the list, and the offset a position in it.
    List {
        snapshot: String,
        offset: usize,
    },
    Report(ReportStep),
}

impl Default for Cursor {
    fn default() -> Self {
        Self::List { snapshot: NEW_CURSOR.into(), offset: 0 }
    }
}

/// Leaves out one page of the list.
pub(super) fn skip_part(page: Option<&str>) -> SkippedPart {
    let Ok(Cursor::List { snapshot, offset }) = read_cursor(page) else {
        return SkippedPart { name: "the report of all items".into(), next: None };
    };
    let next =
        (offset + PAGE < LISTED_MAX).then(|| Cursor::List { snapshot, offset: offset + PAGE });
    let name = format!("the items {} to {}", offset + 1, offset + PAGE);
    SkippedPart { name, next: next.map(|next| json!(next).to_string()) }
}

impl WalmartOrders {
    /// One step of a reading of all items.
    pub(crate) async fn catalogue(&self, page: Option<&str>) -> Result<CataloguePage, ApiError> {
        match read_cursor(page)? {
            Cursor::List { snapshot, offset } => self.list(&snapshot, offset).await,
            Cursor::Report(step) => {
                let progress =
                    self.reader.advance(self, &step).await.map_err(|error| match error {
                        // The limits of reports are by the hour.
                        ApiError::Limited { .. } => ApiError::Limited { wait_ms: 60_000 },
                        error => error,
                    })?;
                Ok(with_cursor(progress.page, progress.next.map(Cursor::Report)))
            }
        }
    }

    async fn list(&self, snapshot: &str, offset: usize) -> Result<CataloguePage, ApiError> {
        let call = |snapshot: &str| {
            let call = ApiCall::get(ITEMS).query("nextCursor", snapshot);
            call.query("offset", &offset.to_string()).query("limit", &PAGE.to_string())
        };
        let mut response = self.send(call(snapshot)).await?;
        // A snapshot lasts two minutes.
        if response.status.as_u16() == 400 && snapshot != NEW_CURSOR {
            response = self.send(call(NEW_CURSOR)).await?;
        }
        let Some(body) = response.body_if_found()? else { return Ok(CataloguePage::default()) };
        let ItemsPage { mut page, records, total } = items(&body).map_err(ApiError::Unreadable)?;
        check_page(records, PAGE)?;
        let offset = offset + records;
        let next = if total.map_or(offset >= LISTED_MAX, |total| total > LISTED_MAX) {
            Some(Cursor::Report(ReportStep::Request))
        } else {
            let snapshot = page.next.take().unwrap_or_else(|| snapshot.into());
            let has_more = records > 0 && total.is_none_or(|total| offset < total);
            has_more.then_some(Cursor::List { snapshot, offset })
        };
        Ok(with_cursor(CataloguePage { wait_ms: PAGE_PAUSE_MS, ..page }, next))
    }

    /// Returns true if Walmart cannot publish an item.
    pub(crate) async fn is_blocked(&self, sku: &str) -> Result<bool, ApiError> {
        if !is_id(sku) {
            return Ok(false);
        }
        let call = ApiCall::get(ITEMS).segment(sku).query("productIdType", "SKU");
        let response = self.send(call).await?;
        match response.status.as_u16() {
            400 | 404 => Ok(false),
            _ => has_system_problem(&response.success()?, sku).map_err(ApiError::Unreadable),
        }
    }

    /// One item by its SKU.
    pub(crate) async fn listing(&self, sku: &str) -> Result<LookupResult, ApiError> {
        if !is_id(sku) {
            return Ok(LookupResult::Unknown);
        }
        let call = ApiCall::get(ITEMS).segment(sku).query("productIdType", "SKU");
        let response = self.send(call).await?;
        match response.status.as_u16() {
            404 if is_no_content(&response) => Ok(LookupResult::Deleted),
            400 | 404 => Ok(LookupResult::Unknown),
            _ => item(&response.success()?, sku).map_err(ApiError::Unreadable),
        }
    }
}

/// Returns true if the API itself says that it has no such record. Its gateway answers 404 for an unknown path too.
fn is_no_content(response: &HttpResponse) -> bool {
    let body: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let pointers = ["/errors/0/code", "/errors/error/0/code", "/error/0/code"];
    let code = pointers.iter().find_map(|pointer| body.pointer(pointer)?.as_str());
    code.is_some_and(|code| code.starts_with("CONTENT_NOT_FOUND") && !code.contains("GATEWAY"))
}

impl ReportApi for WalmartOrders {
    /// The status may be asked for 20 times an hour.
    fn pause_ms(_waited_ms: u64) -> u64 {
        200_000
    }

    async fn request(&self) -> Result<String, ApiError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Created {
            request_id: String,
        }
        let call = ApiCall::post(REQUESTS)
            .query("reportType", "ITEM")
            .query("reportVersion", "v4")
            .json(&json!({}));
        Ok(self.send(call).await?.parsed::<Created>()?.request_id)
    }

    async fn status(&self, report: &str) -> Result<ReportStatus, ApiError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Report {
            request_status: String,
        }
        let response = self.send(ApiCall::get(REQUESTS).segment(report)).await?;
        Ok(match response.parsed::<Report>()?.request_status.as_str() {
            "READY" => ReportStatus::Ready(report.into()),
            "ERROR" => ReportStatus::Failed,
            _ => ReportStatus::Pending,
        })
    }

    async fn open(&self, document: &str) -> Result<ListingReport, ApiError> {
        #[derive(Deserialize)]
        struct Document {
            #[serde(rename = "downloadURL")]
            url: String,
        }
        let response = self.send(ApiCall::get(DOWNLOAD).query("requestId", document)).await?;
        let Document { url } = response.parsed()?;
        download(&url, &self.base_url, ".walmartapis.com", &REPORT).await
    }
}
