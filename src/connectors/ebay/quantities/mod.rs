//! Sets and reads eBay's quantities: with bulk calls of its Inventory API, and through `seller_hub` for other listings.
//!
//! A listing shows the smaller of two numbers: the total of its inventory item, and the limit of its offer. Both are
//! set, so a listing's mapping should name its offer. Bulk calls are answered 200 or 207, with a result for each row. A
//! 400 may also have results if no row was accepted. eBay compares nothing: the last call wins.

mod seller_hub;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use hyper::StatusCode;
use parsing::json;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Ebay, EbaySettings};
use crate::api::{ApiCall, HttpResponse};
use crate::compared::{self, NotShown, ReadFirst, Shown};
use crate::outcome::{
    Calls, ListingReading, NOT_KNOWN, OfferAddress, PushError, QuantityApi, QuantityRow,
    RowOutcome, TimedResponse,
};
use types::errors::ErrorCode;

/// Most rows of a bulk call.
pub(super) const ROWS_MAX: usize = 25;
pub(super) const SET: &str = "/sell/inventory/v1/bulk_update_price_quantity";
pub(super) const GET: &str = "/sell/inventory/v1/bulk_get_inventory_item";
/// The error of a fault at eBay.
const SYSTEM: u64 = 25_001;
/// Errors that may not occur again at the next try.
const RETRYABLE: [u64; 1] = [25_604];
/// Errors for an invalid quantity: "must be greater than 0", if the account has no out-of-stock control.
const INVALID_QUANTITY: [u64; 2] = [25_004, 25_709];
/// Only an error for an item says that eBay does not know it.
const LEFT_OUT: &str = "eBay's response leaves the item out";
const NO_ZERO: &str = "eBay refuses a quantity of 0 and goes on selling the listing. Switch on the out-of-stock option \
    in the seller's preferences at eBay, or end the listing there";
/// The least time between two checks of the out-of-stock option. Each takes a call of the Trading API's daily quota.
const OPTION_CHECK_EVERY: Duration = Duration::from_secs(600);

/// A client for a seller's inventory.
pub struct EbayClient {
    ebay: Ebay,
    rows_max: usize,
    /// True if the last push had listings of Seller Hub.
    is_trading: AtomicBool,
    /// When the out-of-stock option was last checked.
    option_checked: parking_lot::Mutex<Option<Instant>>,
}

#[derive(Deserialize)]
struct Responses {
    responses: Vec<Response>,
}

/// The errors of a refused call.
#[derive(Deserialize)]
struct Refusal {
    errors: Vec<Fault>,
}

/// The result for one inventory item, or for one of its offers.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    status_code: u16,
    #[serde(default, deserialize_with = "json::or_default")]
    sku: String,
    #[serde(default)]
    errors: Vec<Fault>,
    inventory_item: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fault {
    #[serde(default, deserialize_with = "json::or_default")]
    error_id: u64,
    #[serde(default, deserialize_with = "json::or_default")]
    message: String,
}

impl EbayClient {
    /// Creates a client for a seller; `None` if the config has no API for it, or no refresh token.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let api = channel.api.as_ref()?;
        api.refresh_token.as_ref()?;
        let ebay = Ebay::new(&EbaySettings::of(api)?).ok()?;
        Some(Self::of(ebay, api.rows_max(ROWS_MAX)))
    }

    pub(super) fn of(ebay: Ebay, rows_max: usize) -> Self {
        Self { ebay, rows_max, is_trading: AtomicBool::new(false), option_checked: None.into() }
    }

    async fn set_rows(
        &self,
        rows: &[QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        if rows.iter().any(|row| seller_hub::is_of(&row.place)) {
            self.set_groups(rows).await
        } else {
            compared::set(self, rows).await
        }
    }

    /// Switches the out-of-stock option on if eBay has refused a 0, and sends those rows again. Without the option, only
    /// ending a listing stops its sales, and that loses its item number and sales history.
    async fn resend_zeros(&self, rows: &[QuantityRow], outcomes: &mut [RowOutcome]) {
        let is_refused = |(_, (row, outcome)): &(usize, (&QuantityRow, &RowOutcome))| {
            row.quantity == 0 && matches!(outcome, RowOutcome::Held(_) | RowOutcome::Unclear(_))
        };
        let refused = rows.iter().zip(&*outcomes).enumerate().filter(is_refused);
        let (indexes, zeros): (Vec<usize>, Vec<QuantityRow>) =
            refused.map(|(index, (row, _))| (index, row.clone())).unzip();
        if zeros.is_empty() || !self.may_check_option() {
            return;
        }
        // After an error the rows stay refused, with a reason that names the option.
        if !matches!(self.ebay.start_keeping_sold_out().await, Ok(true)) {
            return;
        }
        let resent = match self.set_rows(&zeros).await {
            Ok(response) => response.value,
            Err(PushError::Unknown(_)) => vec![RowOutcome::Unknown; zeros.len()],
            Err(_) => return,
        };
        for (index, new) in indexes.into_iter().zip(resent) {
            // A row that was partly accepted must be read before it counts as set.
            if let Some(old @ RowOutcome::Held(_)) = outcomes.get_mut(index) {
                *old = new;
            }
        }
    }

    fn may_check_option(&self) -> bool {
        let mut checked = self.option_checked.lock();
        let is_due = checked.is_none_or(|at| at.elapsed() >= OPTION_CHECK_EVERY);
        if is_due {
            *checked = Some(Instant::now());
        }
        is_due
    }

    /// Sets rows of both APIs in groups, each right after its own reading. An error of the first group is that of the
    /// push. After a later one, the other rows stay untouched.
    async fn set_groups(
        &self,
        rows: &[QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let (mut hub, inventory): (Vec<_>, Vec<_>) =
            rows.iter().enumerate().partition(|(_, row)| seller_hub::is_of(&row.place));
        // The variations of a listing share a reading.
        hub.sort_by_key(|(_, row)| &row.place.listing);
        let groups = inventory.chunks(rows.len()).chain(hub.chunks(seller_hub::ROWS_MAX));
        let mut outcomes = vec![RowOutcome::Untouched; rows.len()];
        for (nth, group) in groups.enumerate() {
            let part: Vec<QuantityRow> = group.iter().map(|(_, row)| (*row).clone()).collect();
            let set = if part.iter().any(|row| seller_hub::is_of(&row.place)) {
                seller_hub::set(&self.ebay, &part).await
            } else {
                compared::set(self, &part).await.map(|response| response.value)
            };
            let (value, wait) = match set {
                Ok(value) => (value, None),
                Err(PushError::Unknown(_)) => {
                    (vec![RowOutcome::Unknown; part.len()], Some(Duration::ZERO))
                }
                Err(error) if nth == 0 => return Err(error),
                Err(error) => (Vec::new(), Some(crate::pushed::wait_of(&error))),
            };
            for ((index, _), outcome) in group.iter().zip(value) {
                compared::put(&mut outcomes, *index, outcome);
            }
            if let Some(wait) = wait {
                return Ok(TimedResponse { value: outcomes, wait });
            }
        }
        Ok(TimedResponse::now(outcomes))
    }

    async fn call(&self, path: &str, requests: Vec<Value>) -> Result<Vec<Response>, PushError> {
        let body = json!({ "requests": &requests });
        let call = ApiCall::post(path)
            .harmless_if(path == GET)
            .header("Accept", "application/json")
            .json(&body);
        let response = self.ebay.change(call).await?;
        if response.status == StatusCode::BAD_REQUEST {
            return refused(&response, &requests);
        }
        let response: Result<Responses, _> = json::read(&response.changed()?);
        let response =
            response.map_err(|_| PushError::Unknown("the response has no results".into()))?;
        Ok(response.responses)
    }
}

impl ReadFirst for EbayClient {
    async fn shown(&self, addresses: &[OfferAddress]) -> Result<Vec<Shown>, PushError> {
        let (hub, inventory): (Vec<_>, Vec<_>) =
            addresses.iter().partition(|one| seller_hub::is_of(one));
        let mut results = Vec::new();
        if !inventory.is_empty() {
            let requested =
                inventory.iter().map(|address| json!({ "sku": address.listing })).collect();
            results = self.call(GET, requested).await.map_err(compared::unset)?;
        }
        let listings = seller_hub::Listings::read(&self.ebay, &hub).await?;
        let shown = |address: &OfferAddress| {
            if seller_hub::is_of(address) {
                return listings.shown(address);
            }
            let one = results.iter().find(|one| one.sku == address.listing);
            one.map_or_else(|| Err(NotShown::Now(LEFT_OUT.into())), Response::shown)
        };
        Ok(addresses.iter().map(shown).collect())
    }

    async fn send(
        &self,
        rows: &[&QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        if rows.is_empty() {
            return Ok(TimedResponse::now(Vec::new()));
        }
        let requested = rows.iter().map(|row| {
            let mut request = json!({
                "sku": row.place.listing,
                "shipToLocationAvailability": { "quantity": row.quantity },
            });
            let offers = row.place.settings.get("offer_id").map_or("", String::as_str);
            let offers = offers.split([',', ' ']).filter(|id| !id.is_empty());
            let offers: Vec<Value> = offers
                .map(|id| json!({ "offerId": id, "availableQuantity": row.quantity }))
                .collect();
            if let (Some(fields), false) = (request.as_object_mut(), offers.is_empty()) {
                fields.insert("offers".into(), offers.into());
            }
            request
        });
        let results = self.call(SET, requested.collect()).await?;
        let outcome = |row: &&QuantityRow| {
            // There may be one result for the item and others for its offers. The worst one counts.
            let (taken, refused): (Vec<&Response>, Vec<&Response>) = results
                .iter()
                .filter(|one| one.sku == row.place.listing)
                .partition(|one| one.became() == RowOutcome::Confirmed);
            let Some(worst) = refused.first().or_else(|| taken.first()) else {
                return RowOutcome::Unknown;
            };
            match worst.became() {
                // A part of the row was accepted.
                RowOutcome::Held(reason) if !taken.is_empty() => RowOutcome::Unclear(reason),
                _ => worst.became_of(row.quantity),
            }
        };
        Ok(TimedResponse::now(rows.iter().map(outcome).collect()))
    }
}

#[async_trait]
impl QuantityApi for EbayClient {
    fn calls(&self) -> Calls {
        // Each listing of Seller Hub may need a reading of its own, so further rows are not free.
        let is_trading = self.is_trading.load(Ordering::Relaxed);
        let rows_max = self.rows_max.min(if is_trading { seller_hub::ROWS_MAX } else { ROWS_MAX });
        Calls {
            rows_max,
            calls_a_set: 1 + if is_trading { rows_max } else { 1 },
            reads_max: self.rows_max,
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: false,
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let is_trading = rows.iter().any(|row| seller_hub::is_of(&row.place));
        self.is_trading.store(is_trading, Ordering::Relaxed);
        let mut response = self.set_rows(rows).await?;
        self.resend_zeros(rows, &mut response.value).await;
        Ok(response)
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        compared::read(self, addresses).await
    }

    async fn read_each(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<ListingReading>>, PushError> {
        let shown = self.shown(addresses).await?;
        // Halving a large reading would read the list again and again.
        if addresses.len() <= ROWS_MAX
            || shown.iter().all(|reading| matches!(reading, Err(NotShown::Now(_))))
        {
            let readings = compared::reading_response(shown)?.value.into_iter();
            return Ok(TimedResponse::now(
                readings.map(|reading| reading.ok_or(NOT_KNOWN.into())).collect(),
            ));
        }
        let each = shown.into_iter().map(|shown| match shown {
            Err(NotShown::Unknown) => Err(NOT_KNOWN.into()),
            Err(NotShown::Never(reason) | NotShown::Now(reason)) => Err(reason),
            Ok(units) => Ok(units),
        });
        Ok(TimedResponse::now(each.collect()))
    }

    fn sold(&self, address: &OfferAddress) -> Option<i64> {
        if !seller_hub::is_of(address) {
            return None;
        }
        self.ebay.sold.lock().get(&address.sku).copied()
    }

    /// Source: `ListingDetails.soldQuantity` in eBay's reference of the Inventory API.
    async fn read_sold(&self, address: &OfferAddress) -> Result<Option<i64>, PushError> {
        let offers = self.ebay.offers(&address.listing, None).await?;
        let counts = offers.iter().map(|offer| offer.sold);
        Ok(counts.reduce(|sum, sold| sum?.checked_add(sold?)).flatten())
    }

    fn takes_daily_quota(&self, address: &OfferAddress) -> bool {
        seller_hub::is_of(address)
    }

    fn has_list(&self) -> bool {
        true
    }

    async fn read_list(
        &self,
        addresses: &[OfferAddress],
        since_ms: Option<u64>,
    ) -> Result<Vec<Option<i64>>, PushError> {
        let listings = seller_hub::Listings::listed(&self.ebay, addresses, since_ms).await?;
        Ok(addresses.iter().map(|address| listings.shown(address).ok()).collect())
    }

    fn large_batch(&self, address: &OfferAddress) -> Option<usize> {
        (self.rows_max == ROWS_MAX && seller_hub::has_label(address))
            .then_some(super::trading::PAGE)
    }

    fn is_read_from_list(&self, address: &OfferAddress) -> bool {
        seller_hub::is_of(address)
    }
}

impl Response {
    /// An item without a quantity shows 0. A fault of eBay says nothing about the item.
    fn shown(&self) -> Shown {
        match self.became() {
            RowOutcome::Confirmed => {
                let item = self.inventory_item.as_ref();
                let pointer = "/availability/shipToLocationAvailability/quantity";
                let quantity = item.and_then(|item| item.pointer(pointer)?.as_i64());
                Ok(quantity.unwrap_or(0))
            }
            RowOutcome::Failed(_) if self.status_code == 404 => Err(NotShown::Unknown),
            RowOutcome::Failed(reason) => Err(reason.into()),
            _ => Err(NotShown::Now(self.words())),
        }
    }

    /// The result of a row with this quantity. If the account does not allow 0 yet, the row is tried again. If it were
    /// given up, the listing would continue to sell units that are gone, and would get no later quantity.
    fn became_of(&self, quantity: i64) -> RowOutcome {
        let is_invalid = |error: &Fault| INVALID_QUANTITY.contains(&error.error_id);
        match self.became() {
            RowOutcome::Failed(reason) if quantity == 0 && self.errors.iter().any(is_invalid) => {
                RowOutcome::Held(format!("{NO_ZERO} ({reason})"))
            }
            outcome => outcome,
        }
    }

    fn became(&self) -> RowOutcome {
        let has = |ids: &[u64]| self.errors.iter().any(|error| ids.contains(&error.error_id));
        match self.status_code {
            200..300 if self.errors.is_empty() => RowOutcome::Confirmed,
            429 => RowOutcome::Held(self.words()),
            _ if has(&RETRYABLE) => RowOutcome::Held(self.words()),
            // It is unknown how far eBay got.
            500.. => RowOutcome::Unknown,
            _ if has(&[SYSTEM]) => RowOutcome::Unknown,
            // A listing may be revised 250 times a day, and not while it is on hold. Both end without a new mapping.
            _ if self.errors.iter().any(|error| error.message.contains("revis")) => {
                RowOutcome::Held(self.words())
            }
            400..500 => RowOutcome::Failed(self.words()),
            _ => RowOutcome::Unknown,
        }
    }

    /// The error text, and what to do about it.
    fn words(&self) -> String {
        let Some(error) = self.errors.first() else { return self.status_code.to_string() };
        let fix = match error.error_id {
            25_702 | 25_707 | 25_710 => &format!(": {}", ErrorCode::InventoryItemUnknown.text()),
            25_026 => {
                ": ask eBay for a higher selling limit, or set a maximum quantity for this shop"
            }
            25_713 => &format!(": {}", ErrorCode::OfferNotPublished.text()),
            25_759 => ": fewer than an auction is promised; lower the auction's allocation",
            _ => "",
        };
        format!("{}: {}{fix}", error.error_id, crate::api::quoted(&error.message))
    }
}

/// The results in a 400. If it names no row and only one was sent, that one is meant.
fn refused(response: &HttpResponse, requests: &[Value]) -> Result<Vec<Response>, PushError> {
    let body = &response.body;
    if let Ok(Responses { responses }) = json::read(body)
        && !responses.is_empty()
    {
        return Ok(responses);
    }
    match (json::read::<Refusal>(body), requests) {
        (Ok(Refusal { errors }), [alone]) if !errors.is_empty() => {
            let sku = alone.get("sku").and_then(Value::as_str).unwrap_or_default().into();
            Ok(vec![Response { status_code: 400, sku, errors, inventory_item: None }])
        }
        _ => Err(PushError::Suspect(response.complaint())),
    }
}

#[cfg(test)]
mod tests;
