//! Sets and reads a Shopify store's quantities with its GraphQL Admin API.
//!
//! From API version 2026-04 on, every row must carry `changeFromQuantity` (compare-and-set), and the mutation an
//! idempotency key. The mutation is all or nothing. Errors come with HTTP 200.
//!
//! Shopify removes units from `available` that a merchant sets aside: reserved for a draft order, damaged, in quality
//! control, or safety stock. No order explains them, and if they were put back on sale, they would be sold twice. So
//! the shown quantity counts the available units and those set aside, and a push sends the target without the latter.
//! The state learns how many they are, and keeps them off all other channels.
//!
//! Since August 2026, draft orders and transfers are `committed` instead, like orders. The state tells them apart.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use hyper::StatusCode;
use parking_lot::Mutex;
use runtime::http::millis;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ShopifySettings;
use super::connect::{ALLOWLIST, CUSTOMER_DATA, is_about_customer_data};
use super::store::ShopifyStore;
use crate::api::HttpResponse;
use crate::api::budget::QuotaUsage;
use crate::outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};

/// Most entries of an array in one call: <https://shopify.dev/docs/api/usage/limits>.
const ARRAY_MAX: usize = 250;
/// The cost of one mutation in points.
pub(super) const MUTATION_COST: f64 = 10.0;

const SET: &str = "mutation Set($input: InventorySetQuantitiesInput!, $key: String!) { \
    inventorySetQuantities(input: $input) @idempotent(key: $key) { \
    inventoryAdjustmentGroup { id } userErrors { code field message } } }";
pub(super) const READ: &str = "query Read($ids: [ID!]!, $locationId: ID!) { nodes(ids: $ids) { \
    ... on InventoryItem { id inventoryLevel(locationId: $locationId) { \
    quantities(names: [\"available\", \"committed\", \"on_hand\"]) { name quantity } } } } }";

/// The error code of a query that would cost more than the store allows.
const TOO_DEAR: &str = "MAX_COST_EXCEEDED";
/// Follows Shopify's error text, which names the missing right: "Required access: `read_products` access scope."
const GRANT: &str = "Grant the app this access scope and install it again";

/// Error codes for a store that shows another quantity than expected.
const STALE: [&str; 2] = ["CHANGE_FROM_QUANTITY_STALE", "COMPARE_QUANTITY_STALE"];
/// Error codes of the whole call. Another try with a new key may succeed.
const RETRYABLE: [&str; 3] = [
    "IDEMPOTENCY_CONCURRENT_REQUEST",
    "IDEMPOTENCY_PREVIOUS_ATTEMPT_FAILED",
    "IDEMPOTENCY_KEY_PARAMETER_MISMATCH",
];

pub struct ShopifyClient {
    store: ShopifyStore,
    /// Most listings in one reading. Lowered if the store found a query too expensive.
    reads_max: AtomicUsize,
    /// The units set aside at the last reading, by listing and location. A push relies on them. If they have changed
    /// since, Shopify refuses it, and the listing is read again.
    aside: Mutex<BTreeMap<(String, String), Aside>>,
}

/// Units of a listing that the merchant set aside: see the top of this file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Aside {
    units: i64,
    /// The quantity of the last push, if it was below `units`. The store then has 0 available units, from which the
    /// pushed quantity cannot be read back.
    pushed: Option<i64>,
    /// The committed units of the same reading. They are not among `units`.
    committed: i64,
}

#[derive(Deserialize)]
pub(super) struct GraphQl {
    data: Option<Value>,
    #[serde(default)]
    errors: Vec<TopError>,
    extensions: Option<Extensions>,
}

#[derive(Deserialize)]
struct TopError {
    #[serde(default, deserialize_with = "crate::api::foreign_text")]
    message: String,
    extensions: Option<ErrorCode>,
}

#[derive(Deserialize)]
struct ErrorCode {
    code: Option<String>,
}

#[derive(Deserialize)]
struct Extensions {
    cost: Option<Cost>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cost {
    requested_query_cost: Option<f64>,
    throttle_status: Option<ThrottleStatus>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ThrottleStatus {
    maximum_available: Option<f64>,
    currently_available: f64,
    restore_rate: f64,
}

#[derive(Deserialize)]
struct UserError {
    code: Option<String>,
    #[serde(default)]
    field: Option<Vec<String>>,
    #[serde(default, deserialize_with = "crate::api::foreign_text")]
    message: String,
}

impl ShopifyClient {
    /// Creates a client for a store; `None` if the config has no API for it.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let store = ShopifyStore::new(ShopifySettings::of(channel.api.as_ref()?)?).ok()?;
        Some(Self { store, reads_max: AtomicUsize::new(ARRAY_MAX), aside: Mutex::default() })
    }

    async fn call(&self, query: &str, variables: &Value) -> Result<GraphQl, PushError> {
        let response = self.store.change(query, variables).await?;
        check_status(&response)?;
        parsing::json::read(&response.body)
            .map_err(|error| PushError::Unknown(format!("the response is no GraphQL: {error}")))
    }
}

#[async_trait]
impl QuantityApi for ShopifyClient {
    fn calls(&self) -> Calls {
        Calls {
            rows_max: ARRAY_MAX,
            calls_a_set: 1,
            reads_max: self.reads_max.load(Ordering::Relaxed),
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: true,
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let aside: Vec<Aside> = {
            let aside = self.aside.lock();
            rows.iter()
                .map(|row| aside.get(&key_of(&row.place)).copied().unwrap_or_default())
                .collect()
        };
        let quantities: Vec<Value> = rows
            .iter()
            .zip(&aside)
            .map(|(row, aside)| {
                json!({
                    "inventoryItemId": row.place.listing,
                    "locationId": row.place.location,
                    "quantity": (row.quantity - aside.units).max(0),
                    "changeFromQuantity": aside.available(row.from),
                })
            })
            .collect();
        let input =
            json!({ "name": "available", "reason": "correction", "quantities": quantities });
        let response = self.call(SET, &json!({ "input": input, "key": key })).await?.into_data()?;
        let errors = response.value.pointer("/inventorySetQuantities/userErrors").cloned();
        let errors: Vec<UserError> = errors
            .and_then(|errors| parsing::json::shaped(&errors).ok())
            .ok_or_else(|| PushError::Unknown("the response has no userErrors".into()))?;
        let outcomes = outcomes(rows.len(), &errors)?;
        let mut existing = self.aside.lock();
        for (row, outcome) in rows.iter().zip(&outcomes) {
            if let (RowOutcome::Confirmed, Some(aside)) =
                (outcome, existing.get_mut(&key_of(&row.place)))
            {
                aside.pushed = Some(row.quantity).filter(|quantity| *quantity < aside.units);
            }
        }
        drop(existing);
        Ok(TimedResponse { value: outcomes, wait: response.wait })
    }

    fn set_aside(&self, address: &OfferAddress) -> Option<i64> {
        Some(self.aside.lock().get(&key_of(address)).map_or(0, |aside| aside.units))
    }

    fn committed(&self, address: &OfferAddress) -> Option<i64> {
        Some(self.aside.lock().get(&key_of(address)).map_or(0, |aside| aside.committed))
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let listings: Vec<&str> =
            addresses.iter().map(|address| address.listing.as_str()).collect();
        let location = addresses.first().map_or("", |address| &address.location);
        let variables = json!({ "ids": listings, "locationId": location });
        let response = self.call(READ, &variables).await?;
        // The cost of a reading depends on the store's plan, and fewer listings cost less.
        let costs_too_much = response.costs_too_much();
        if costs_too_much {
            self.reads_max.fetch_min((addresses.len() / 2).max(1), Ordering::Relaxed);
        }
        let result = response.into_data().map_err(|error| match error {
            PushError::Suspect(reason) if costs_too_much && addresses.len() == 1 => {
                PushError::Refused(reason)
            }
            error => error,
        })?;
        let nodes = result.value.get("nodes").and_then(Value::as_array);
        let nodes = nodes.ok_or_else(|| PushError::Unknown("the response has no nodes".into()))?;
        let mut aside = self.aside.lock();
        let shown = addresses.iter().map(|address| {
            let node = nodes.iter().find(|node| node["id"].as_str() == Some(&address.listing))?;
            let (available, found) = level(node)?;
            let (key, before) = (key_of(address), aside.get(&key_of(address)).copied());
            let pushed = before
                .filter(|aside| aside.units == found.units && available == 0)
                .and_then(|aside| aside.pushed);
            if found.units > 0 || found.committed > 0 {
                aside.insert(key, Aside { pushed, ..found });
            } else {
                aside.remove(&key);
            }
            Some(pushed.unwrap_or(available + found.units))
        });
        Ok(TimedResponse { value: shown.collect(), wait: result.wait })
    }
}

impl Aside {
    /// The available units of a listing that is expected to show `shown`.
    fn available(self, shown: i64) -> i64 {
        if self.pushed == Some(shown) { 0 } else { shown - self.units }
    }
}

fn key_of(address: &OfferAddress) -> (String, String) {
    (address.listing.clone(), address.location.clone())
}

/// The available units of an item at a location, and those set aside there: on hand, but neither available nor
/// committed.
fn level(node: &Value) -> Option<(i64, Aside)> {
    let quantities = node.pointer("/inventoryLevel/quantities")?.as_array()?;
    let quantity_of = |name: &str| {
        quantities.iter().find(|quantity| quantity["name"] == name)?["quantity"].as_i64()
    };
    let available = quantity_of("available")?;
    let aside = quantity_of("on_hand")
        .zip(quantity_of("committed"))
        .map_or(0, |(all, owed)| all - owed - available);
    let committed = quantity_of("committed").unwrap_or(0);
    Some((available, Aside { units: aside.max(0), pushed: None, committed }))
}

impl GraphQl {
    /// The data of a call that succeeded.
    fn into_data(self) -> Result<TimedResponse<Value>, PushError> {
        if let Some(error) = self.error() {
            return Err(error);
        }
        let cost = self.extensions.and_then(|extensions| extensions.cost);
        let value = self.data.ok_or_else(|| PushError::Unknown("the response is empty".into()))?;
        Ok(TimedResponse { value, wait: wait(cost.as_ref(), MUTATION_COST) })
    }

    /// The error of the call, if there is one.
    pub(super) fn error(&self) -> Option<PushError> {
        let cost = self.extensions.as_ref().and_then(|extensions| extensions.cost.as_ref());
        self.errors.first().map(|error| top_error(error, cost))
    }

    /// Shopify's own words without their full stop, if it denied access.
    pub(super) fn denial(&self) -> Option<&str> {
        let error = self.errors.first()?;
        let code = error.extensions.as_ref()?.code.as_deref()?;
        (code == "ACCESS_DENIED").then(|| error.message.trim_end_matches('.'))
    }

    /// Returns true if the query was refused because of its cost.
    pub(super) fn costs_too_much(&self) -> bool {
        let codes =
            self.errors.iter().filter_map(|error| error.extensions.as_ref()?.code.as_deref());
        codes.into_iter().any(|code| code == TOO_DEAR)
    }
}

fn check_status(response: &HttpResponse) -> Result<(), PushError> {
    match response.status {
        status if status.is_success() => Ok(()),
        StatusCode::TOO_MANY_REQUESTS => Err(PushError::Limited { wait_ms: response.wait_ms() }),
        StatusCode::UNAUTHORIZED => Err(PushError::Unauthorised(response.complaint())),
        StatusCode::FORBIDDEN => {
            let reason = response.complaint();
            Err(PushError::Unauthorised(format!("{}. {ALLOWLIST}", reason.trim_end_matches('.'))))
        }
        status if status.is_client_error() => Err(PushError::Refused(status.to_string())),
        status => Err(PushError::Unknown(status.to_string())),
    }
}

fn top_error(error: &TopError, cost: Option<&Cost>) -> PushError {
    let code = error.extensions.as_ref().and_then(|extensions| extensions.code.as_deref());
    match code {
        Some("THROTTLED") => {
            let requested = cost.and_then(|cost| cost.requested_query_cost);
            let wait =
                wait(cost, requested.unwrap_or(MUTATION_COST)).max(Duration::from_millis(100));
            PushError::Limited { wait_ms: u64::try_from(wait.as_millis()).unwrap_or(1000) }
        }
        Some("ACCESS_DENIED") => {
            let advice = if is_about_customer_data(&error.message) { CUSTOMER_DATA } else { GRANT };
            PushError::Unauthorised(format!("{}. {advice}", error.message.trim_end_matches('.')))
        }
        Some("SHOP_INACTIVE") => PushError::Unauthorised(error.message.clone()),
        Some(TOO_DEAR) => PushError::Suspect(format!("{TOO_DEAR}: {}", error.message)),
        // Most often a listing has an invalid id.
        Some("INVALID_VARIABLE") => PushError::Suspect(error.message.clone()),
        Some("INTERNAL_SERVER_ERROR") => PushError::Unknown(error.message.clone()),
        _ => PushError::Refused(error.message.clone()),
    }
}

/// The state of the store's bucket, as a response reports it.
pub(super) fn usage(response: &HttpResponse) -> QuotaUsage {
    #[derive(Deserialize)]
    struct Extended {
        extensions: Extensions,
    }
    let body = serde_json::from_slice::<Extended>(&response.body).ok();
    let Some(cost) = body.and_then(|body| body.extensions.cost) else {
        return QuotaUsage::default();
    };
    let status = cost.throttle_status.as_ref();
    QuotaUsage {
        per_second: status.map(|status| status.restore_rate),
        burst: status.and_then(|status| status.maximum_available),
        left: status.map(|status| status.currently_available),
        refills_in_ms: None,
        cost: cost.requested_query_cost,
    }
}

/// How long until the store's bucket has enough points for a call.
fn wait(cost: Option<&Cost>, needed: f64) -> Duration {
    let Some(status) = cost.and_then(|cost| cost.throttle_status.as_ref()) else {
        return Duration::ZERO;
    };
    let missing = needed - status.currently_available;
    if missing <= 0.0 || status.restore_rate <= 0.0 {
        return Duration::ZERO;
    }
    Duration::from_millis(millis(missing / status.restore_rate))
}

/// The results of the rows. The mutation is all or nothing: if there is an error, rows without one of their own are
/// unchanged.
fn outcomes(rows: usize, errors: &[UserError]) -> Result<Vec<RowOutcome>, PushError> {
    if errors.is_empty() {
        return Ok(vec![RowOutcome::Confirmed; rows]);
    }
    let mut outcomes = vec![RowOutcome::Untouched; rows];
    for error in errors {
        let code = error.code.as_deref().unwrap_or_default();
        if RETRYABLE.contains(&code) {
            return Err(PushError::Refused(format!("{code}: {}", error.message)));
        }
        let path = error.field.as_deref().unwrap_or_default();
        let row = path.iter().find_map(|part| part.parse::<usize>().ok());
        let row = row.or((rows == 1).then_some(0));
        let Some(outcome) = row.and_then(|row| outcomes.get_mut(row)) else {
            // A smaller batch will show which row it is.
            return Err(PushError::Suspect(format!("{code}: {}", error.message)));
        };
        *outcome = if STALE.contains(&code) {
            RowOutcome::Stale
        } else {
            RowOutcome::Failed(format!("{code}: {}", error.message))
        };
    }
    Ok(outcomes)
}

#[cfg(test)]
mod tests;
