//! The part of the Listings Items API 2021-08-01 that sets and reads the seller's own stock.
//!
//! An accepted patch takes effect some time later ([`AmazonOptions::applied_after`](super::AmazonOptions)). An invalid
//! patch is answered with 200 as well. Shapes follow Amazon's published model.

use hyper::Method;
use serde_json::{Value, json};

use super::{
    api::{AmazonReply, UsageBucket, Visit, over_quota, refusal},
    reports::asin,
    sources::{availability, quantities},
};
use crate::{
    clock::{Millis, utc_time},
    shop::{
        ShopOptions,
        call::{ShopCall, decoded},
    },
};

pub(super) const PATH: &str = "/listings/2021-08-01/items/";
const AVAILABILITY: &str = "/attributes/fulfillment_availability";
/// Most listings in the results of one search.
const SEARCH_MAX: usize = 20;
/// Most listings on all pages of one search.
const RESULTS_MAX: usize = 1_000;

/// The usage plan of each operation.
pub(super) struct Plans {
    patch: UsageBucket,
    item: UsageBucket,
    items: UsageBucket,
}

impl Plans {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let bucket = |rate| UsageBucket::full(rate, options.time_scale);
        let plans = &options.amazon.plans;
        Self { patch: bucket(plans.patch), item: bucket(plans.item), items: bucket(plans.items) }
    }

    /// Answers a call with a valid token.
    pub(super) fn answer(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let path = visit.call.path.strip_prefix(PATH).unwrap_or_default();
        let (seller, sku) = path.split_once('/').map_or((path, None), |(s, sku)| (s, Some(sku)));
        let (seller, sku) = (decoded(seller), sku.map(decoded));
        let bucket = match (visit.call.method == Method::PATCH, &sku) {
            (true, _) => &mut self.patch,
            (_, Some(_)) => &mut self.item,
            (_, None) => &mut self.items,
        };
        if !bucket.take(visit.now) {
            visit.book.push_log.counts.throttled += 1;
            // Amazon no longer sends the header with this status.
            return over_quota();
        }
        let rate = Some(bucket.per_second());
        let reply = if seller != visit.options.amazon.seller_id {
            refusal(403, "Unauthorized", "Access to requested resource is denied.", "")
        } else if !visit
            .call
            .list("marketplaceIds")
            .contains(&visit.options.amazon.marketplace_id.as_str())
        {
            invalid("marketplaceIds is missing or names a marketplace of somebody else.")
        } else {
            match (&visit.call.method, sku) {
                (&Method::PATCH, Some(sku)) => patch(visit, &sku),
                (&Method::GET, Some(sku)) => item(visit, &sku),
                (&Method::GET, None) => search(visit),
                _ => refusal(404, "NotFound", "The resource specified does not exist.", ""),
            }
        };
        AmazonReply { rate, ..reply }
    }
}

fn invalid(text: &str) -> AmazonReply {
    refusal(400, "InvalidInput", text, "")
}

fn no_listing(sku: &str) -> AmazonReply {
    refusal(404, "NotFound", &format!("SKU '{sku}' not found in marketplace"), "")
}

fn patch(visit: &mut Visit<'_>, sku: &str) -> AmazonReply {
    visit.book.push_log.counts.pushes += 1;
    if visit.book.item_by_text(sku, None).is_none() {
        return no_listing(sku);
    }
    let Ok(body) = serde_json::from_slice::<Value>(&visit.call.body) else {
        return invalid("The body is no JSON.");
    };
    if body.get("productType").and_then(Value::as_str) != Some(&visit.options.amazon.product_type) {
        return invalid("The product type is not that of the listing.");
    }
    let patches = body.get("patches").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    let [patch] = patches else { return invalid("Here one patch is understood.") };
    let known =
        matches!(patch.get("op").and_then(Value::as_str), Some("add" | "replace" | "merge"));
    if !known || patch.get("path").and_then(Value::as_str) != Some(AVAILABILITY) {
        return invalid("Only fulfillment_availability is added, replaced or merged here.");
    }
    let now = visit.now;
    let wrong = match quantities(visit.book, sku, patch) {
        Ok(set) if visit.random.chance(visit.faults.amazon.invalid) => {
            for item in set {
                visit.book.refuse(item.index, item.quantity, now);
            }
            vec![issue("90220", "'batteries_required' is required but not supplied.")]
        }
        Ok(set) => {
            let at = now.saturating_add(applied_after(visit.options));
            for item in set {
                item.accept(visit.book, now, at);
            }
            Vec::new()
        }
        Err(text) => {
            visit.book.push_log.counts.rows_refused += 1;
            vec![issue("90244", text)]
        }
    };
    let status = if wrong.is_empty() { "ACCEPTED" } else { "INVALID" };
    let id = visit.random.uuid();
    let body = json!({"sku": sku, "status": status, "submissionId": id, "issues": wrong});
    AmazonReply::new(200, body)
}

pub(super) fn applied_after(options: &ShopOptions) -> Millis {
    Millis::try_from(options.amazon.applied_after.as_millis()).unwrap_or(Millis::MAX)
}

fn issue(code: &str, text: &str) -> Value {
    json!({"code": code, "message": text, "severity": "ERROR", "categories": ["INVALID_ATTRIBUTE"]})
}

fn item(visit: &mut Visit<'_>, sku: &str) -> AmazonReply {
    visit.book.push_log.counts.reads += 1;
    let Some(index) = visit.book.item_by_text(sku, None) else { return no_listing(sku) };
    AmazonReply::new(200, wire(visit, index))
}

fn search(visit: &mut Visit<'_>) -> AmazonReply {
    visit.book.push_log.counts.reads += 1;
    let call = visit.call;
    if let Some(after) = call.param("lastUpdatedAfter") {
        return updated(visit, after).unwrap_or_else(|text| invalid(&text));
    }
    let wanted = call.list("identifiers");
    if wanted.is_empty()
        || wanted.len() > SEARCH_MAX
        || call.param("identifiersType") != Some("SKU")
    {
        return invalid("Here between 1 and 20 identifiers of the type SKU are searched for.");
    }
    let max = match call.count("pageSize", 10, SEARCH_MAX) {
        Ok(max) => max,
        Err(text) => return invalid(&text),
    };
    let found = wanted.iter().filter_map(|sku| visit.book.item_by_text(sku, None));
    let found: Vec<usize> = found.collect();
    let items: Vec<Value> = found.iter().take(max).map(|index| wire(visit, *index)).collect();
    AmazonReply::new(200, json!({"numberOfResults": found.len(), "items": items}))
}

/// A page of the listings that were updated at or after a time, the newest listing first.
fn updated(visit: &Visit<'_>, after: &str) -> Result<AmazonReply, String> {
    let after: jiff::Timestamp = after.parse().map_err(|_| "lastUpdatedAfter is no time.")?;
    let size = visit.call.count("pageSize", 10, SEARCH_MAX)?;
    let start = visit.call.param("pageToken").map_or(Ok(0), str::parse::<usize>);
    let start = start.map_err(|_| "pageToken is invalid.")?;
    let edited = visit.book.edited_since(after.as_millisecond()).into_iter();
    let found =
        edited.filter_map(|index| visit.book.listed_at(index)).filter(|(_, item, product)| {
            !product.label.sku.is_empty() && visit.book.catalogue.place_of(item).is_none()
        });
    let mut found: Vec<_> = found.map(|(index, item, _)| (item.listing, index)).collect();
    found.sort_unstable();
    let page = found.iter().rev().take(RESULTS_MAX).skip(start).take(size);
    let items: Vec<Value> = page.map(|(_, index)| wire(visit, *index)).collect();
    let end = start.saturating_add(size);
    let pagination = if end < found.len().min(RESULTS_MAX) {
        json!({"nextToken": end.to_string()})
    } else {
        json!({})
    };
    Ok(AmazonReply::new(
        200,
        json!({"numberOfResults": found.len(), "pagination": pagination, "items": items}),
    ))
}

/// A listing, with the parts that the call asks for.
fn wire(visit: &Visit<'_>, index: usize) -> Value {
    let Some((listed, product)) = visit.book.items.get(index).zip(visit.book.product(index)) else {
        return Value::Null;
    };
    let (label, options) = (&product.label, &visit.options.amazon);
    let included = included(visit.call);
    let mut item = json!({"sku": label.sku});
    let Some(members) = item.as_object_mut() else { return item };
    if included.contains(&"fulfillmentAvailability") {
        let own = availability(visit.book, index, visit.now);
        members.insert("fulfillmentAvailability".to_owned(), own);
    }
    if included.contains(&"summaries") {
        let changed = utc_time(product.changed_ms);
        let mut own = json!({"marketplaceId": options.marketplace_id, "asin": asin(listed.listing),
            "productType": options.product_type, "status": ["BUYABLE", "DISCOVERABLE"],
            "itemName": label.name, "createdDate": utc_time(0), "lastUpdatedDate": changed});
        if !label.picture.is_empty()
            && let Some(own) = own.as_object_mut()
        {
            let image = json!({"link": label.picture, "height": 500, "width": 500});
            own.insert("mainImage".to_owned(), image);
        }
        members.insert("summaries".to_owned(), json!([own]));
    }
    if included.contains(&"attributes") && !label.barcode.is_empty() {
        let code = json!({"type": "ean", "value": label.barcode, "marketplace_id": options.marketplace_id});
        let own = json!({"externally_assigned_product_identifier": [code]});
        members.insert("attributes".to_owned(), own);
    }
    if included.contains(&"productTypes") {
        let own = json!([
            {"marketplaceId": options.marketplace_id, "productType": options.product_type}
        ]);
        members.insert("productTypes".to_owned(), own);
    }
    item
}

fn included(call: &ShopCall) -> Vec<&str> {
    call.list("includedData")
}
