//! A seller's listings: all by the Reports API, version 2021-06-30, with one report for each marketplace, and single ones
//! by the Listings Items API. Reports have rate limits of their own.
//!
//! A SKU that is listed in several marketplaces is one listing, that of the first of them in the config in which the seller
//! ships it. Amazon fulfils the listing only if it does so in all of them.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use parsing::catalogue::{
    CataloguePage, ChangedProducts, LookupResult, ProductOutline, SkippedPart,
};
use parsing::report::ListingReport;
use serde::{Deserialize, Serialize};
use serde_json::json;
use types::Key;
use types::catalogue::{Product, Tracking};

use super::orders::AmazonOrders;
use super::quantities::{ITEMS, complaint};
use super::{AmazonSettings, STORAGE};
use crate::amazon::parser::catalogue::{
    INCLUDED_DATA, REPORT, STATUS_DATA, is_suppressed, listing, listings,
};
use crate::api::{ApiCall, ApiError};
use crate::paging::{read_cursor, with_cursor};
use crate::pushed::is_id;
use crate::report::{ReportApi, ReportProgress, ReportReader, ReportStatus, ReportStep, download};

const REPORTS: &str = "/reports/2021-06-30/reports";
const DOCUMENTS: &str = "/reports/2021-06-30/documents";

/// The settings for listings, and the state of a reading.
pub(super) struct AmazonCatalogue {
    settings: AmazonSettings,
    reader: ReportReader,
    /// `None` if this client began no reading.
    seen: Mutex<Option<SeenListings>>,
}

/// The listings in the reports of several marketplaces so far, by the hash of their SKU.
#[derive(Default)]
struct SeenListings {
    /// The index of the first marketplace in which the seller ships each listing.
    own: BTreeMap<Key, usize>,
    /// The listings that are FBA in every report so far. They are returned after the last report.
    fulfilled: BTreeMap<Key, Product>,
}

impl SeenListings {
    /// Returns the product if this is the first marketplace in which the seller ships it.
    fn add(&mut self, product: Product, marketplace: usize) -> Option<Product> {
        let key = crate::key(product.items.first()?.spec.id.as_bytes());
        if !is_fulfilled(&product) {
            self.fulfilled.remove(&key);
            return (*self.own.entry(key).or_insert(marketplace) == marketplace).then_some(product);
        } else if !self.own.contains_key(&key) {
            self.fulfilled.entry(key).or_insert(product);
        }
        None
    }
}

fn is_fulfilled(product: &Product) -> bool {
    product.items.iter().any(|item| item.tracking == Some(Tracking::Marketplace))
}

/// Names the marketplace in a listing's mapping, so that its readings and pushes go there.
fn in_marketplace(mut product: Product, marketplace: &str) -> Product {
    for item in &mut product.items {
        item.spec.settings.insert("marketplace".into(), marketplace.into());
    }
    product
}

impl AmazonCatalogue {
    pub(super) fn new(settings: &AmazonSettings) -> Self {
        Self { settings: settings.clone(), reader: ReportReader::default(), seen: Mutex::default() }
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Cursor {
    /// An index of the configured marketplaces.
    marketplace: usize,
    step: ReportStep,
}

impl AmazonOrders {
    /// One step of a reading of all listings.
    pub(crate) async fn catalogue(&self, page: Option<&str>) -> Result<CataloguePage, ApiError> {
        let AmazonCatalogue { settings, reader, seen } = &self.catalogue;
        let seen = || seen.lock();
        let mut cursor: Cursor = read_cursor(page)?;
        if page.is_none() || (settings.marketplaces.len() > 1 && seen().is_none()) {
            (cursor, *seen()) = (Cursor::default(), Some(SeenListings::default()));
        }
        let Cursor { marketplace: index, step } = cursor;
        // The index is past the end of the list if the last marketplace was skipped.
        let marketplace = settings.marketplaces.get(index).map_or("", String::as_str);
        let ReportProgress { mut page, next } = if marketplace.is_empty() {
            ReportProgress::default()
        } else {
            reader.advance(&MarketplaceReports { orders: self, marketplace }, &step).await?
        };
        let mut seen = seen();
        if settings.marketplaces.len() > 1
            && let Some(seen) = seen.as_mut()
        {
            let products = std::mem::take(&mut page.products).into_iter();
            let named =
                |product| if index == 0 { product } else { in_marketplace(product, marketplace) };
            page.products =
                products.filter_map(|product| seen.add(named(product), index)).collect();
        }
        let following = Cursor { marketplace: index + 1, step: ReportStep::Request };
        let following = (index + 1 < settings.marketplaces.len()).then_some(following);
        let next = next.map(|step| Cursor { marketplace: index, step }).or(following);
        let ended = seen.take_if(|_| next.is_none());
        page.products.extend(ended.into_iter().flat_map(|seen| seen.fulfilled.into_values()));
        Ok(with_cursor(page, next))
    }

    /// Leaves out the report of one marketplace.
    pub(super) fn skip_part(&self, page: Option<&str>) -> SkippedPart {
        let index = read_cursor::<Cursor>(page).unwrap_or_default().marketplace;
        let id = self.catalogue.settings.marketplaces.get(index).map_or("", String::as_str);
        let next = json!(Cursor { marketplace: index + 1, step: ReportStep::Request });
        SkippedPart { name: format!("the marketplace {id}"), next: Some(next.to_string()) }
    }

    /// One page of the listings that changed since a time. A search ends after 1,000 results, so new listings come first.
    pub(crate) async fn changed_products(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        let settings = &self.catalogue.settings;
        let (index, token): (usize, Option<String>) = read_cursor(page)?;
        let Some(marketplace) = settings.marketplaces.get(index) else {
            return Ok(ChangedProducts::default());
        };
        let call = ApiCall::get(ITEMS)
            .segment(&settings.seller_id)
            .query("marketplaceIds", marketplace)
            .query("includedData", INCLUDED_DATA)
            .query("lastUpdatedAfter", &runtime::clock::rfc3339(since_ms))
            .query("sortBy", "createdDate")
            .query("sortOrder", "DESC")
            .query("pageSize", "20")
            .optional_query("pageToken", token.as_deref());
        let body = self.account.send(call).await?.success()?;
        let mut page = listings(&body).map_err(ApiError::Unreadable)?;
        let following = (index + 1 < settings.marketplaces.len()).then_some((index + 1, None));
        let next = page.next.take().map(|token| (index, Some(token))).or(following);
        // Another marketplace's listing of the same SKU may take precedence, so these products need a lookup.
        let is_open = |product: &mut Product| {
            index > 0 || settings.marketplaces.len() > 1 && is_fulfilled(product)
        };
        let outline = |product: Product| {
            let outline = ProductOutline::of_listing(&product.items.first()?.spec.id);
            Some(ProductOutline { is_fulfilled: Some(is_fulfilled(&product)), ..outline })
        };
        let outlines = page.products.extract_if(.., is_open).filter_map(outline).collect();
        Ok(ChangedProducts { outlines, ..with_cursor(page, next).into() })
    }

    /// Returns true if a listing is suppressed in the first marketplace in which the seller ships it.
    pub(crate) async fn is_blocked(&self, sku: &str) -> Result<bool, ApiError> {
        if !is_id(sku) {
            return Ok(false);
        }
        let settings = &self.catalogue.settings;
        for marketplace in &settings.marketplaces {
            let call = ApiCall::get(ITEMS)
                .segment(&settings.seller_id)
                .segment(sku)
                .query("marketplaceIds", marketplace)
                .query("includedData", STATUS_DATA);
            let response = self.account.send(call).await?;
            if matches!(response.status.as_u16(), 400 | 404) {
                continue;
            }
            let body = response.success()?;
            if !is_fulfilled(&listing(&body).map_err(ApiError::Unreadable)?) {
                return is_suppressed(&body).map_err(ApiError::Unreadable);
            }
        }
        Ok(false)
    }

    /// One listing by its seller SKU. It is deleted if no marketplace has it.
    pub(crate) async fn listing(&self, sku: &str) -> Result<LookupResult, ApiError> {
        let settings = &self.catalogue.settings;
        let (mut missing, mut fulfilled) = (LookupResult::Unknown, None);
        if is_id(sku) {
            for marketplace in &settings.marketplaces {
                let call = ApiCall::get(ITEMS)
                    .segment(&settings.seller_id)
                    .segment(sku)
                    .query("marketplaceIds", marketplace)
                    .query("includedData", INCLUDED_DATA);
                let response = self.account.send(call).await?;
                match (response.status.as_u16(), complaint(&response)) {
                    (404, Some(reason)) if reason.contains("SKU") => {
                        missing = LookupResult::Deleted;
                    }
                    (400 | 404, Some(_)) => return Ok(LookupResult::Unknown),
                    _ => {
                        let mut product =
                            listing(&response.success()?).map_err(ApiError::Unreadable)?;
                        // The mapping may still name another marketplace, in which the listing has become FBA.
                        if settings.marketplaces.len() > 1 {
                            product = in_marketplace(product, marketplace);
                        }
                        if !is_fulfilled(&product) {
                            return Ok(LookupResult::Found(product));
                        }
                        fulfilled.get_or_insert(product);
                    }
                }
            }
        }
        Ok(fulfilled.map_or(missing, LookupResult::Found))
    }
}

struct MarketplaceReports<'a> {
    orders: &'a AmazonOrders,
    marketplace: &'a str,
}

impl ReportApi for MarketplaceReports<'_> {
    fn pause_ms(waited_ms: u64) -> u64 {
        (waited_ms / 2).clamp(500, 60_000)
    }

    async fn request(&self) -> Result<String, ApiError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Created {
            report_id: String,
        }
        let request = json!({
            "reportType": "GET_MERCHANT_LISTINGS_ALL_DATA",
            "marketplaceIds": [self.marketplace],
            "reportOptions": { "preferredReportDocumentLocale": "en_US" },
        });
        let response = self.orders.account.send(ApiCall::post(REPORTS).json(&request)).await?;
        Ok(response.parsed::<Created>()?.report_id)
    }

    async fn status(&self, report: &str) -> Result<ReportStatus, ApiError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Report {
            processing_status: String,
            report_document_id: Option<String>,
        }
        let response = self.orders.account.send(ApiCall::get(REPORTS).segment(report)).await?;
        let report: Report = response.parsed()?;
        Ok(match (report.processing_status.as_str(), report.report_document_id) {
            ("DONE", Some(document)) => ReportStatus::Ready(document),
            // Amazon cancels a report that would have no rows.
            ("CANCELLED", _) => ReportStatus::Empty,
            ("DONE" | "FATAL", _) => ReportStatus::Failed,
            _ => ReportStatus::Pending,
        })
    }

    async fn open(&self, document: &str) -> Result<ListingReport, ApiError> {
        #[derive(Deserialize)]
        struct Document {
            url: String,
        }
        let response = self.orders.account.send(ApiCall::get(DOCUMENTS).segment(document)).await?;
        let Document { url } = response.parsed()?;
        download(&url, &self.orders.catalogue.settings.base_url, STORAGE, &REPORT).await
    }
}
