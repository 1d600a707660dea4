//! Items: their list, which ends at the offset 10,000, and the report `ITEM`. A report shows the items at the time of its
//! request, and takes as long as a feed. Only the report says that Walmart fulfils an item: those that are not tracked.
//!
//! Source: Walmart's OAS documents of items and of on-request reports.

use std::io::Write as _;

use bytes::Bytes;
use flate2::{Compression, Crc, write::DeflateEncoder};
use http_body_util::Full;
use hyper::{Method, Response};
use serde_json::{Value, json};

use super::{WalmartSeller, api::error};
use crate::{
    clock::Millis,
    shop::{
        book::{OrderBook, ShopProduct},
        call::{self, Answer, ShopCall, decoded},
    },
};

pub(super) const ITEMS: &str = "/v3/items";
pub(super) const REPORTS: &str = "/v3/reports/";
/// The path of downloads. They need no token.
pub(super) const FILES: &str = "/v3/reports/getReport/";
const OFFSET_MAX: usize = 10_000;
/// How long the cursor of a list is valid.
const CURSOR_LIFE_MS: Millis = 120_000;

/// A report. Its id is its index.
pub(super) struct ItemReport {
    created_at: Millis,
    file: Bytes,
}

fn nothing() -> Answer {
    error(404, "CONTENT_NOT_FOUND.GMP_ITEM_QUERY_API", "No Items found for the input parameters.")
}

fn invalid(text: &str) -> Answer {
    error(400, "INVALID_REQUEST_PARAM.GMP_ITEM_QUERY_API", text)
}

/// Answers `GET /v3/items` and `GET /v3/items/{sku}`.
pub(super) fn answer(book: &OrderBook, call: &ShopCall, now: Millis) -> Answer {
    if let Some(sku) = call.path.strip_prefix(ITEMS).and_then(|rest| rest.strip_prefix('/')) {
        let product = book.item_by_text(&decoded(sku), None).and_then(|index| book.product(index));
        let found =
            product.map(|product| json!({"ItemResponse": [wire(product)], "totalItems": 1}));
        return found.map_or_else(nothing, |found| call::json(200, &found));
    }
    let Ok(limit) = call.count("limit", 20, 1_000) else { return invalid("Invalid limit") };
    let offset = call.param("offset").unwrap_or("0").parse().ok();
    let Some(offset) = offset.filter(|offset| *offset <= OFFSET_MAX) else {
        return invalid("Invalid offset");
    };
    let cursor = call.param("nextCursor").filter(|cursor| *cursor != "*");
    let began = cursor.map_or(Some(now), |cursor| cursor.parse().ok());
    let Some(began) = began.filter(|began| now.saturating_sub(*began) < CURSOR_LIFE_MS) else {
        return invalid("Invalid Cursor");
    };
    let page = book.seller_items().iter().skip(offset).take(limit);
    let page: Vec<Value> = page.filter_map(|index| book.product(*index)).map(wire).collect();
    if page.is_empty() {
        return nothing();
    }
    let (total, cursor) = (book.seller_items().len(), began.to_string());
    call::json(200, &json!({"ItemResponse": page, "totalItems": total, "nextCursor": cursor}))
}

fn wire(product: &ShopProduct) -> Value {
    let label = &product.label;
    json!({"mart": "WALMART_US", "sku": label.sku, "gtin": gtin(product), "productName": label.name,
        "publishedStatus": "PUBLISHED", "lifecycleStatus": "ACTIVE"})
}

/// Walmart fills a barcode with zeros to 14 digits.
fn gtin(product: &ShopProduct) -> String {
    let barcode = &product.label.barcode;
    if barcode.is_empty() { String::new() } else { format!("{barcode:0>14}") }
}

/// Answers a call about reports.
pub(super) fn report(
    seller: &mut WalmartSeller,
    book: &OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    let path = call.path.strip_prefix(REPORTS).unwrap_or_default();
    if (&call.method, path) == (&Method::POST, "reportRequests") {
        if call.param("reportType") != Some("ITEM") || call.param("reportVersion").is_none() {
            return invalid("Invalid reportType or reportVersion");
        }
        let id = seller.reports.len().to_string();
        let file = zip(&table(book)).unwrap_or_default().into();
        seller.reports.push(ItemReport { created_at: now, file });
        return call::json(200, &json!({"requestId": id, "requestStatus": "RECEIVED"}));
    }
    let (resource, id) =
        path.split_once('/').unwrap_or((path, call.param("requestId").unwrap_or_default()));
    let report = id.parse().ok().and_then(|index: usize| seller.reports.get(index));
    let Some(report) = report else { return nothing() };
    let takes = Millis::try_from(seller.options.feed_after.as_millis()).unwrap_or(Millis::MAX);
    let status = if now - report.created_at >= takes { "READY" } else { "INPROGRESS" };
    let signature = report.created_at.to_string();
    match (resource, status) {
        ("reportRequests", _) => {
            call::json(200, &json!({"requestId": id, "requestStatus": status}))
        }
        ("downloadReport", "READY") => {
            let url = format!("{}{FILES}{id}?sig={signature}", call.origin);
            call::json(200, &json!({"requestId": id, "requestStatus": status, "downloadURL": url}))
        }
        ("getReport", "READY") if call.param("sig") == Some(&signature) => {
            Response::new(Full::new(report.file.clone()))
        }
        _ => nothing(),
    }
}

fn table(book: &OrderBook) -> String {
    let headings = "SKU,Product Name,Lifecycle Status,Fulfillment Type,GTIN,Primary Image URL\n";
    let rows = book.seller_skus().map(|(_, product)| {
        let label = &product.label;
        let fulfiller = if product.is_tracked { "Seller Fulfilled" } else { "Walmart Fulfilled" };
        let cells = [&label.sku, &label.name, "ACTIVE", fulfiller, &gtin(product), &label.picture];
        cells.map(|cell| format!("\"{}\"", cell.replace('"', "\"\""))).join(",") + "\n"
    });
    std::iter::once(headings.to_owned()).chain(rows).collect()
}

/// A zip file with one entry.
fn zip(text: &str) -> Option<Vec<u8>> {
    const NAME: &[u8] = b"Item.csv";
    let (mut packed, mut crc) = (DeflateEncoder::new(Vec::new(), Compression::fast()), Crc::new());
    packed.write_all(text.as_bytes()).ok()?;
    crc.update(text.as_bytes());
    let packed = packed.finish().ok()?;
    let size = |bytes: &[u8]| u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes();
    // Version 2.0, no flags, deflated, 1 January 1980; the checksum and the sizes; the name's length, and no extra field.
    let entry: [&[u8]; 5] = [
        &[20, 0, 0, 0, 8, 0, 0, 0, 33, 0],
        &crc.sum().to_le_bytes(),
        &size(&packed),
        &size(text.as_bytes()),
        &size(NAME),
    ];
    let entry = entry.concat();
    let file = [b"PK\x03\x04", entry.as_slice(), NAME, &packed].concat();
    let index = [b"PK\x01\x02\x14\0", entry.as_slice(), &[0; 14], NAME].concat();
    let end = b"PK\x05\x06\0\0\0\0\x01\0\x01\0";
    Some([file.as_slice(), &index, end, &size(&index), &size(&file), &[0; 2]].concat())
}
