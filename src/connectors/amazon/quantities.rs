//! Sets and reads Amazon's quantities with the Listings Items API, version 2021-08-01.
//!
//! `ACCEPTED` means that Amazon will make a change, not that it did: the caller reads the row until Amazon shows it. `INVALID`
//! comes with HTTP 200. No call compares or has an idempotency key. So the shown quantity is read right before each
//! push, and a push without an answer is read back and not sent again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{AmazonSettings, account};
use crate::account::Account;
use crate::api::{ApiCall, HttpResponse};
use crate::compared::{adapt, unset};
use crate::lagging::{Delay, ReadStock, RecentSettings};
use crate::outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};
use crate::pushed::{FEED_ROWS_MIN, FeedTimeouts, NO_ID, OneByOne, is_id, read};
use types::errors::ErrorCode;

pub(super) const ITEMS: &str = "/listings/2021-08-01/items";
const AVAILABILITY: &str = "/attributes/fulfillment_availability";
/// Most listings in one search, as the API allows.
const READS_MAX: usize = 20;
/// Most rows of one push. They are set one after the other, and no row may wait longer than the deadline of a sale
/// allows.
const ROWS_MAX: usize = 10;
/// Searches for one push: one before the rows are set, and some until all of them are shown.
const SEARCHES: usize = 3;
/// Most messages in one feed, as the API allows.
const FEED_ROWS_MAX: usize = 25_000;
/// Calls that each operation allows at once, and then a second.
const BURST: usize = 5;
const PER_SECOND: f64 = 5.0;
/// The wait after a rate limit. Amazon does not say how long to wait.
const LIMITED_MS: u64 = 1_000;
/// How often a search is tried if the rate is limited.
const TRIES: u32 = 5;
/// The fields that a reading needs: the quantity, and whose stock it is.
const SHOWN: &str = "fulfillmentAvailability,summaries";
/// The fields that are read before a quantity is set.
const BEFORE: &str = "fulfillmentAvailability,summaries,productTypes";

/// The code of the quantity without a supply source.
const DEFAULT: &str = "DEFAULT";

const NOT_LISTED: &str = "Amazon knows no such listing: map the SKU to the seller SKU of a listing in this \
     marketplace";
const NOT_OWN: &str = "Amazon fulfils this listing: if it got a quantity, it would be yours to ship from then on. Map the SKU \
     to a listing that you fulfil";
const FULFILMENT_UNKNOWN: &str = "Amazon does not say who fulfils this listing, and it has an FNSKU. If it is yours to ship, set its quantity \
     once in Seller Central, 0 will do, and push it again";
const LOCATIONS: &str = ErrorCode::SupplySourceMissing.text();
const NO_TYPE: &str = ErrorCode::ProductTypeMissing.text();

pub struct AmazonClient {
    pub(super) account: Account,
    pub(super) base_url: String,
    pub(super) seller_id: String,
    marketplace: String,
    /// How long to wait for a feed.
    pub(super) feeds: FeedTimeouts,
    /// The pause between patches, by the rate that Amazon last stated for this account.
    patch_gap: Mutex<Duration>,
    /// The quantities that reports of feeds confirmed, and accepted ones that count as applied.
    pub(super) recent: RecentSettings,
}

/// A listing as it was read right before it is set.
pub(super) struct SettableListing {
    pub(super) shown: i64,
    pub(super) product_type: String,
}

#[derive(Deserialize)]
struct Submission {
    status: String,
    #[serde(default)]
    issues: Vec<Issue>,
}

#[derive(Deserialize)]
struct Issue {
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    code: String,
    #[serde(default, deserialize_with = "crate::api::foreign_text")]
    message: String,
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    severity: String,
}

#[derive(Deserialize)]
struct Found {
    #[serde(default)]
    items: Vec<Item>,
}

/// The requested fields of a listing.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Item {
    sku: String,
    #[serde(default)]
    fulfillment_availability: Vec<Availability>,
    #[serde(default)]
    product_types: Vec<ProductType>,
    #[serde(default)]
    summaries: Vec<Summary>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    /// The id of the stock in Amazon's own warehouses.
    fn_sku: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Availability {
    fulfillment_channel_code: String,
    quantity: Option<i64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProductType {
    product_type: String,
}

impl AmazonClient {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub fn new(settings: &AmazonSettings) -> Result<Self, String> {
        Ok(Self {
            account: account(settings)?,
            base_url: settings.base_url.clone(),
            seller_id: settings.seller_id.clone(),
            marketplace: settings.marketplaces.first().cloned().unwrap_or_default(),

            patch_gap: Mutex::new(gap()),
            feeds: FeedTimeouts::FEED,
            recent: RecentSettings::new(Delay::within(Duration::ZERO)),
        })
    }

    /// Sets how long readings may lag behind the report of a feed.
    #[must_use]
    pub fn lagging(self, delay: Delay) -> Self {
        Self { recent: RecentSettings::new(delay), ..self }
    }

    /// Corrects a reading that may lag behind a recent push.
    fn corrected(&self, address: &OfferAddress, shown: i64) -> i64 {
        self.recent.correct(address, ReadStock::plain(shown)).shown
    }

    pub(super) fn marketplace<'a>(&'a self, address: &'a OfferAddress) -> &'a str {
        address.settings.get("marketplace").unwrap_or(&self.marketplace)
    }

    /// The key of a listing among those that were read. A SKU may have a row for each marketplace.
    fn key(&self, address: &OfferAddress) -> (String, String) {
        (self.marketplace(address).into(), address.listing.clone())
    }

    fn patch_gap(&self) -> Duration {
        *self.patch_gap.lock()
    }

    /// Sets one quantity; `None` if it is accepted.
    async fn patch(
        &self,
        row: &QuantityRow,
        product_type: &str,
    ) -> Result<Option<RowOutcome>, PushError> {
        // Unlike `replace`, `merge` keeps lead times and restock dates.
        let patch = json!({ "op": "merge", "path": AVAILABILITY, "value": availability(row) });
        let body = json!({ "productType": product_type, "patches": [patch] });
        let call = ApiCall::patch(ITEMS)
            .segment(&self.seller_id)
            .segment(&row.place.listing)
            .query("marketplaceIds", self.marketplace(&row.place))
            .json(&body);
        self.recent.expect(row);
        let response = self.account.change(call).await?;
        if let Some(gap) = stated_gap(&response) {
            *self.patch_gap.lock() = gap;
        }
        match (response.status.as_u16(), complaint(&response)) {
            (404, Some(_)) => return Ok(Some(RowOutcome::Failed(NOT_LISTED.into()))),
            (400 | 413 | 415, Some(reason)) => return Ok(Some(RowOutcome::Failed(reason))),
            _ => {}
        }
        let body = taken(response)?;
        let submission: Submission = read(&body)?;
        match submission.status.as_str() {
            "ACCEPTED" => Ok(None),
            "INVALID" => Ok(Some(RowOutcome::Failed(submission.reason()))),
            status => Err(PushError::Unknown(format!("the status is {status:?}"))),
        }
    }

    /// Returns the listing of each row, or the row's outcome if Amazon would never accept it.
    pub(super) async fn look_up(
        &self,
        rows: &[QuantityRow],
    ) -> Result<Vec<Result<SettableListing, RowOutcome>>, PushError> {
        let mut desired: Vec<&OfferAddress> = rows.iter().map(|row| &row.place).collect();
        // A search covers one marketplace.
        desired.sort_by_key(|address| self.marketplace(address));
        let parts = desired.chunk_by(|a, b| self.marketplace(a) == self.marketplace(b));
        let mut items = BTreeMap::new();
        for (n, part) in parts.flat_map(|part| part.chunks(READS_MAX)).enumerate() {
            if n >= BURST {
                sleep(gap()).await;
            }
            let mut tries = 1;
            let found = loop {
                match self.items(part, BEFORE).await {
                    Err(PushError::Limited { wait_ms }) if tries < TRIES => {
                        tries += 1;
                        sleep(Duration::from_millis(wait_ms)).await;
                    }
                    found => break found.map_err(unset)?,
                }
            };
            items.extend(found);
        }
        let listing = |row: &QuantityRow| {
            let listing = evaluate(row, items.get(&self.key(&row.place)))?;
            Ok(SettableListing { shown: self.corrected(&row.place, listing.shown), ..listing })
        };
        Ok(rows.iter().map(listing).collect())
    }

    /// Amazon's data of listings in one marketplace, by [key](Self::key). A SKU that cannot be part of a list is requested
    /// separately, and so is a single one. So is one that the search leaves out: its index may lack a listing that exists.
    async fn items(
        &self,
        addresses: &[&OfferAddress],
        data: &str,
    ) -> Result<BTreeMap<(String, String), Item>, PushError> {
        if addresses.iter().any(|address| !is_id(&address.listing)) {
            return Err(PushError::Suspect(NO_ID.into()));
        }
        // One listing may have several places.
        let mut seen = BTreeSet::new();
        let (mut listed, mut single): (Vec<&OfferAddress>, Vec<&OfferAddress>) = addresses
            .iter()
            .filter(|address| seen.insert(address.listing.as_str()))
            .partition(|address| !address.listing.contains(','));
        if listed.len() == 1 {
            single.append(&mut listed);
        }
        let mut items = BTreeMap::new();
        if let Some(first) = listed.first() {
            let skus: Vec<&str> = listed.iter().map(|address| address.listing.as_str()).collect();
            let call = ApiCall::get(ITEMS)
                .segment(&self.seller_id)
                .query("marketplaceIds", self.marketplace(first))
                .query("identifiers", &skus.join(","))
                .query("identifiersType", "SKU")
                .query("includedData", data)
                .query("pageSize", &READS_MAX.to_string());
            let body = taken(self.read_call(call).await?)?;
            let found: Found = read(&body)?;
            let requested =
                found.items.into_iter().filter(|item| skus.contains(&item.sku.as_str()));
            items.extend(
                requested
                    .map(|item| ((self.marketplace(first).to_string(), item.sku.clone()), item)),
            );
        }
        single.extend(listed.into_iter().filter(|address| !items.contains_key(&self.key(address))));
        for address in single {
            let call = ApiCall::get(ITEMS)
                .segment(&self.seller_id)
                .segment(&address.listing)
                .query("marketplaceIds", self.marketplace(address))
                .query("includedData", data);
            let response = self.read_call(call).await?;
            if response.status.as_u16() == 404 && complaint(&response).is_some() {
                continue;
            }
            let item: Item = read(&taken(response)?)?;
            items.insert(self.key(address), item);
        }
        Ok(items)
    }

    /// Makes a call that only reads. If one of several listings makes it fail, smaller calls find that one.
    async fn read_call(&self, call: ApiCall) -> Result<HttpResponse, PushError> {
        let response = self.account.send(call).await?;
        match complaint(&response) {
            Some(reason) if response.status.as_u16() == 400 => Err(PushError::Suspect(reason)),
            _ => Ok(response),
        }
    }
}

#[async_trait]
impl QuantityApi for AmazonClient {
    fn calls(&self) -> Calls {
        Calls {
            rows_max: ROWS_MAX,
            calls_a_set: ROWS_MAX + SEARCHES,
            reads_max: READS_MAX,
            feed_rows_max: FEED_ROWS_MAX,
            feed_rows_min: FEED_ROWS_MIN,
            located: false,
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let began = Instant::now();
        let found = self.look_up(rows).await?;
        let adapted = rows.iter().zip(&found).map(|(row, found)| {
            adapt(row, found.as_ref().map_or(row.from, |listing| listing.shown))
        });
        let adapted: Vec<QuantityRow> = adapted.collect();
        let mut sent = OneByOne::default();
        for (n, ((row, intended), found)) in adapted.iter().zip(rows).zip(found).enumerate() {
            if n >= BURST {
                sleep(self.patch_gap()).await;
            }
            let result = match found {
                // The listing already shows this quantity. A patch could later overwrite a sale, and no reading would
                // reveal when it is applied.
                Ok(_) if row != intended && row.quantity == row.from => {
                    Ok(Some(RowOutcome::Confirmed))
                }
                Ok(listing) => self.patch(row, &listing.product_type).await,
                Err(outcome) => Ok(Some(outcome)),
            };
            if !sent.record(result)? {
                break;
            }
        }
        let TimedResponse { value, wait } = sent.into_results(rows.len());
        let value = value.into_iter().zip(rows.iter().zip(&adapted));
        let value = value.map(|(outcome, (row, sent))| outcome.instead_of(row, sent)).collect();
        let calls = u32::try_from(rows.len()).unwrap_or(u32::MAX);
        Ok(TimedResponse {
            value,
            wait: wait.max((self.patch_gap() * calls).saturating_sub(began.elapsed())),
        })
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let mut listed: Vec<&OfferAddress> = addresses.iter().collect();
        listed.sort_by_key(|address| self.marketplace(address));
        let mut items = BTreeMap::new();
        for part in listed.chunk_by(|a, b| self.marketplace(a) == self.marketplace(b)) {
            items.extend(self.items(part, SHOWN).await?);
        }
        let shown = addresses.iter().map(|address| {
            let item: Option<&Item> = items.get(&self.key(address));
            let shown = item.map(|item| item.shown(&address.location)).transpose()?;
            Ok(shown.map(|shown| self.corrected(address, shown)))
        });
        // One listing that cannot be set fails the whole reading. A smaller reading then finds that listing.
        let shown: Result<_, _> = shown.collect();
        let value = shown.map_err(|reason: &str| PushError::Suspect(reason.into()))?;
        Ok(TimedResponse { value, wait: gap() })
    }

    fn presume(&self, row: &QuantityRow) {
        self.recent.presume(row);
    }

    fn lags(&self, address: &OfferAddress) -> bool {
        self.recent.lags(address)
    }

    async fn feed(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        self.run_feed(rows).await
    }
}

impl Item {
    /// The shown quantity of the seller's own stock at a supply source, or without one. The error says why it cannot be
    /// set. A listing without any quantity shows nothing. If Amazon fulfils a listing, even in part, a quantity would
    /// make the seller ship it.
    fn shown(&self, source: &str) -> Result<i64, &'static str> {
        let has = |is: fn(&str) -> bool| {
            self.fulfillment_availability
                .iter()
                .any(|availability| is(&availability.fulfillment_channel_code))
        };
        if has(|code| code.starts_with("AMAZON")) {
            return Err(NOT_OWN);
        }
        if source.is_empty() && has(|code| code != DEFAULT) {
            return Err(LOCATIONS);
        }
        let has_fn_sku =
            |summary: &Summary| summary.fn_sku.as_ref().is_some_and(|id| !id.is_empty());
        if self.fulfillment_availability.is_empty() && self.summaries.iter().any(has_fn_sku) {
            return Err(FULFILMENT_UNKNOWN);
        }
        let code = if source.is_empty() { DEFAULT } else { source };
        let own = self
            .fulfillment_availability
            .iter()
            .find(|availability| availability.fulfillment_channel_code == code);
        Ok(own.and_then(|own| own.quantity).unwrap_or(0))
    }
}

impl Submission {
    /// Why the submission is invalid.
    fn reason(&self) -> String {
        let errors = self.issues.iter().filter(|issue| issue.severity != "WARNING");
        let errors: Vec<String> =
            errors.map(|issue| format!("{}: {}", issue.code, issue.message)).collect();
        if errors.is_empty() { "Amazon calls it invalid".into() } else { errors.join("; ") }
    }
}

/// Returns the listing of a row that can be set, else its result.
fn evaluate(row: &QuantityRow, item: Option<&Item>) -> Result<SettableListing, RowOutcome> {
    let failed = |reason: &str| RowOutcome::Failed(reason.into());
    let item = item.ok_or_else(|| failed(NOT_LISTED))?;
    let shown = item.shown(&row.place.location).map_err(failed)?;
    let set_type = row.place.settings.get("product_type").cloned();
    let own = || item.product_types.first().map(|own| own.product_type.clone());
    let product_type = set_type.or_else(own).ok_or_else(|| failed(NO_TYPE))?;
    Ok(SettableListing { shown, product_type })
}

/// The new value of the attribute. Amazon merges it with the old one, so omitted fields stay. A row with a supply
/// source also sets the default quantity to 0, because Amazon would sell both.
pub(super) fn availability(row: &QuantityRow) -> Value {
    let source = row.place.location.as_str();
    let code = if source.is_empty() { DEFAULT } else { source };
    let mut value = json!({ "fulfillment_channel_code": code, "quantity": row.quantity.max(0) });
    let lead = row.place.settings.get("lead_time_days").and_then(|days| days.parse::<u32>().ok());
    if let (Some(days), Some(members)) = (lead, value.as_object_mut()) {
        members.insert("lead_time_to_ship_max_days".into(), days.into());
    }
    if source.is_empty() {
        json!([value])
    } else {
        json!([value, { "fulfillment_channel_code": DEFAULT, "quantity": 0 }])
    }
}

/// The body of a successful answer.
pub(super) fn taken(response: HttpResponse) -> Result<bytes::Bytes, PushError> {
    response.changed().map_err(|error| match error {
        PushError::Limited { wait_ms } => PushError::Limited { wait_ms: wait_ms.max(LIMITED_MS) },
        error => error,
    })
}

/// The error text of the Selling Partner API itself; `None` if something else answered.
pub(super) fn complaint(response: &HttpResponse) -> Option<String> {
    let body: Value = serde_json::from_slice(&response.body).ok()?;
    let error = body.pointer("/errors/0")?;
    let part = |name| error.get(name).and_then(Value::as_str).unwrap_or_default();
    Some(crate::api::quoted(&format!("{}: {}", part("code"), part("message"))))
}

/// The pause between calls of one operation, once its burst is used up.
fn gap() -> Duration {
    Duration::from_secs_f64(1.0 / PER_SECOND)
}

/// The pause between calls by the rate in an answer, a second at most. Some accounts have another rate than the usual one.
fn stated_gap(response: &HttpResponse) -> Option<Duration> {
    let rate = response.number("x-amzn-ratelimit-limit")?;
    Duration::try_from_secs_f64(1.0 / rate.max(1.0)).ok()
}

#[cfg(test)]
#[path = "tests/mod.rs"]
mod tests;
