//! The Reports API of version 2021-06-30 with the report `GET_MERCHANT_LISTINGS_ALL_DATA`. A report shows the listings at
//! the time of its request, and takes as long as a feed.
//!
//! Shapes follow Amazon's published model. The columns are a part of those that sellers show in its issues.

use std::fmt::Write as _;

use hyper::Method;
use serde_json::{Value, json};

use super::{
    api::{AmazonReply, UsageBucket, Visit, over_quota, refusal},
    feeds::AmazonFeeds,
    options::UsagePlan,
    sources::{DEFAULT, WAREHOUSES},
};
use crate::{
    clock::{Millis, utc_seconds},
    shop::{ShopOptions, book::OrderBook},
};

pub(super) const PATH: &str = "/reports/2021-06-30/";
const REPORT_TYPE: &str = "GET_MERCHANT_LISTINGS_ALL_DATA";
const DOCUMENT: &str = "amzn1.spdoc.1.4.na.";
const HEADINGS: &str = "item-name\titem-description\tlisting-id\tseller-sku\tprice\tquantity\timage-url\t\
    product-id-type\tasin1\tproduct-id\tfulfillment-channel\tstatus\n";
const JAPANESE_HEADINGS: &str = "商品名\t商品の説明\t出品ID\t出品者SKU\t価格\t在庫数\t画像URL\t商品IDタイプ\tASIN 1\t商品ID\t\
    フルフィルメント・チャンネル\tステータス\n";

/// All reports. The id of one is its index.
pub(super) struct AmazonReports {
    /// The plans of `createReport`, `getReport` and `getReportDocument`.
    plans: [UsageBucket; 3],
    made: Vec<ListingsReport>,
}

struct ListingsReport {
    created_at: Millis,
    /// `None` if it fails.
    rows: Option<String>,
}

impl AmazonReports {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let plan = |per_second| {
            UsageBucket::full(UsagePlan { per_second, burst: 15.0 }, options.time_scale)
        };
        Self { plans: [0.0167, 2.0, 0.0167].map(plan), made: Vec::new() }
    }

    /// Answers a call with a valid token.
    pub(super) fn answer(
        &mut self,
        visit: &mut Visit<'_>,
        storage: &mut AmazonFeeds,
    ) -> AmazonReply {
        let (call, now) = (visit.call, visit.now);
        let path = call.path.strip_prefix(PATH).unwrap_or_default();
        let (resource, id) = path.split_once('/').unwrap_or((path, ""));
        let [create, read, download] = &mut self.plans;
        let plan = match (&call.method, resource) {
            (&Method::POST, "reports") => create,
            (&Method::GET, "reports") => read,
            (&Method::GET, "documents") => download,
            _ => return missing(),
        };
        if !plan.take(now) {
            visit.book.push_log.counts.throttled += 1;
            return over_quota();
        }
        let rate = Some(plan.per_second());
        let reply = if call.method == Method::POST {
            self.create(visit)
        } else {
            self.show(visit, storage, resource, id)
        };
        AmazonReply { rate, ..reply }
    }

    /// The state of a report, or the address of its document.
    fn show(
        &self,
        visit: &mut Visit<'_>,
        storage: &mut AmazonFeeds,
        resource: &str,
        id: &str,
    ) -> AmazonReply {
        let index: Option<usize> = id.trim_start_matches(DOCUMENT).parse().ok();
        let Some(report) = index.and_then(|index| self.made.get(index)) else { return missing() };
        let takes = Millis::try_from(visit.options.feed_after.as_millis()).unwrap_or(Millis::MAX);
        let status = match (visit.now - report.created_at >= takes, report.rows.as_deref()) {
            (false, _) => "IN_PROGRESS",
            (true, None) => "FATAL",
            (true, Some("")) => "CANCELLED",
            (true, Some(_)) => "DONE",
        };
        if resource == "documents" {
            let (headings, charset) = if visit.options.amazon.has_japanese_reports {
                (JAPANESE_HEADINGS, encoding_rs::SHIFT_JIS)
            } else {
                (HEADINGS, encoding_rs::UTF_8)
            };
            let text = [headings, report.rows.as_deref().unwrap_or_default()].concat();
            let url = storage.offer(visit, id, &text, charset).filter(|_| status == "DONE");
            let body = json!({"reportDocumentId": id, "url": url, "compressionAlgorithm": "GZIP"});
            return if url.is_some() { AmazonReply::new(200, body) } else { missing() };
        }
        let mut body = json!({"reportId": id, "reportType": REPORT_TYPE, "processingStatus": status,
            "createdTime": utc_seconds(report.created_at)});
        if let (Some(body), "DONE") = (body.as_object_mut(), status) {
            body.insert("reportDocumentId".to_owned(), format!("{DOCUMENT}{id}").into());
        }
        AmazonReply::new(200, body)
    }

    fn create(&mut self, visit: &Visit<'_>) -> AmazonReply {
        let asked: Value = serde_json::from_slice(&visit.call.body).unwrap_or_default();
        let is_for = |id: &String| asked.get("marketplaceIds") == Some(&json!([id]));
        let fails = visit.options.amazon.failing_marketplace.as_ref().is_some_and(is_for);
        if asked.get("reportType") != Some(&json!(REPORT_TYPE))
            || !(fails || is_for(&visit.options.amazon.marketplace_id))
        {
            return refusal(400, "InvalidInput", "reportType or marketplaceIds is not known.", "");
        }
        self.made.push(ListingsReport {
            created_at: visit.now,
            rows: (!fails).then(|| rows(visit.book)),
        });
        AmazonReply::new(202, json!({"reportId": (self.made.len() - 1).to_string()}))
    }
}

fn missing() -> AmazonReply {
    refusal(404, "NotFound", "The resource specified does not exist.", "")
}

/// The rows have no pictures, and no quantities of Amazon's warehouses.
fn rows(book: &OrderBook) -> String {
    let mut rows = String::new();
    for (index, product) in book.seller_skus() {
        let Some(item) = book.items.get(index) else { continue };
        let (sku, listing, asin) = (&product.label.sku, item.listing, asin(item.listing));
        let name = product.label.name.replace(['\t', '\n'], " ");
        let barcode = &product.label.barcode;
        let (kind, code) = if barcode.is_empty() { (1, &asin) } else { (4, barcode) };
        let (units, channel) = if product.is_tracked {
            (item.units.max(0).to_string(), DEFAULT)
        } else {
            (String::new(), WAREHOUSES)
        };
        // Writing to a String cannot fail.
        let _ = writeln!(
            rows,
            "{name}\t\t{listing}\t{sku}\t9.99\t{units}\t\t{kind}\t{asin}\t{code}\t{channel}\tActive"
        );
    }
    rows
}

pub(super) fn asin(listing: u64) -> String {
    format!("B{listing:09}")
}
