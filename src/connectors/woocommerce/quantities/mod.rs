//! Sets and reads a `WooCommerce` store's quantities with batches of its REST API v3.
//!
//! Simple products go into one batch, and the variations of each parent into another. A batch is answered 200 whatever
//! the results of its rows are. The store compares nothing: the last call wins. So each parent's
//! variations are read right before they are set. A relative row has `inventory_delta` instead of `stock_quantity`, and its
//! result tells what the store had.
//!
//! The plugin announces itself in the reading's response. It then applies each row atomically, once for its key, and refuses a
//! quantity that would overwrite a change.

mod deltas;
mod sizes;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use hyper::StatusCode;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{WoocommerceSettings, uncached, unique, unread_key};
use crate::api::{ApiCall, ChannelApi, HttpResponse};
use crate::compared::{self, NotShown, ReadFirst, Shown, put};
use crate::outcome::{
    Calls, ListingReading, NOT_KNOWN, OfferAddress, PushError, QuantityApi, QuantityRow,
    RowOutcome, TimedResponse,
};
use crate::woocommerce::parser::is_bundle_type;
use deltas::ProvenDeltas;
use sizes::{CallSort, Sizes};
use types::errors::ErrorCode;

/// Most products in one batch, or on one page.
const BATCH_MAX: usize = 100;
const PATH: &str = "/wp-json/wc/v3/products";
/// The fields of [`Product`]. A whole product is forty times as long.
const FIELDS: &str = "id,type,manage_stock,stock_quantity";
/// The header with which the plugin announces atomic updates.
const ATOMIC: &str = "x-stockraft-atomic";
const UNMANAGED: &str = "its stock is not managed: tick \"Stock management\" of the product, and in \
    WooCommerce > Settings > Products > Inventory";
const OTHER_PRODUCTS: &str = "the response lists other products than were requested: exclude /wp-json/ from the site's cache";
const BUNDLE: &str = "it is a bundle, and shows how often its parts suffice: map the parts instead";
const OF_PARENT: &str = "it sells its parent's stock: tick \"Manage stock?\" of the variation, or map the \
    parent and name the variation in its column \"also\"";

pub struct WoocommerceClient {
    api: ChannelApi,
    settings: WoocommerceSettings,
    rows_max: usize,
    sizes: Mutex<Sizes>,
    deltas: Mutex<ProvenDeltas>,
    /// The relative rows of the last push that the store may still be working on.
    pending: Mutex<Vec<QuantityRow>>,
    /// True if the last reading had the header [`ATOMIC`].
    is_atomic: AtomicBool,
}

/// A product or a variation, or the error for it.
#[derive(Deserialize)]
struct Product {
    id: u64,
    #[serde(default, rename = "type")]
    kind: String,
    /// `true`, `false`, or `"parent"` of a variation that sells its parent's stock.
    #[serde(default)]
    manage_stock: Value,
    #[serde(default)]
    stock_quantity: Option<f64>,
    error: Option<Fault>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fault {
    code: String,
    message: String,
    data: Option<FaultData>,
}

#[derive(Deserialize)]
struct FaultData {
    status: Option<u16>,
}

/// Positions and ids by the parent of variations; `None` for products.
type Groups = BTreeMap<Option<u64>, Vec<(usize, u64)>>;

impl WoocommerceClient {
    /// Creates a client for a store; `None` if the config has no API for it.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let api = channel.api.as_ref()?;
        let (settings, rows_max) = (WoocommerceSettings::of(api)?, api.rows_max(BATCH_MAX));
        let api = ChannelApi::of_json(&settings.base_url).ok()?;
        let sizes = Mutex::new(Sizes::new());
        Some(Self {
            api,
            settings,
            rows_max,
            sizes,
            deltas: Mutex::default(),
            pending: Mutex::default(),
            is_atomic: AtomicBool::default(),
        })
    }

    /// Makes a call about so many rows, and adapts the size of such calls to its time.
    async fn call(
        &self,
        call: ApiCall,
        rows: usize,
        sort: CallSort,
    ) -> Result<HttpResponse, PushError> {
        let (response, took) = self.api.send_timed(self.settings.authorised(call)).await;
        let succeeded = response.as_ref().is_ok_and(|response| response.status.is_success());
        self.sizes.lock().timed(sort, rows, took, succeeded);
        response.map_err(PushError::from)
    }

    /// Sends one batch. A relative row whose difference the store may have ignored is [`RowOutcome::Untouched`].
    async fn batch(
        &self,
        parent: Option<u64>,
        desired: &[(u64, QuantityRow)],
    ) -> Result<Vec<RowOutcome>, PushError> {
        let key = self.is_atomic.load(Ordering::Relaxed).then(unique);
        let row = |(id, row): &(u64, QuantityRow)| {
            let (field, units) = if row.is_relative {
                ("inventory_delta", row.quantity - row.from)
            } else {
                ("stock_quantity", row.quantity)
            };
            // A row does not inherit the batch's query. Without `_fields`, the store searches for its related products.
            let mut update =
                json!({ "id": id, "manage_stock": true, field: units, "_fields": FIELDS });
            if let (Some(key), Some(fields)) = (&key, update.as_object_mut()) {
                fields.insert("stockraft_key".into(), json!(key));
                fields.insert("stockraft_from".into(), json!(row.from));
            }
            update
        };
        let rows: Vec<Value> = desired.iter().map(row).collect();
        let call = ApiCall::post(&path(parent)).segment("batch").json(&json!({ "update": rows }));
        let result = self.call(call, desired.len(), CallSort::Batch).await;
        let has_ended = result.as_ref().is_ok_and(|response| is_from_php(response.status));
        let body = result.and_then(json_body);
        if !has_ended && matches!(body, Err(PushError::Unknown(_))) {
            let relative = desired.iter().map(|(_, row)| row).filter(|row| row.is_relative);
            self.pending.lock().extend(relative.cloned());
        }
        let response = body?;
        let updated = response.get("update").and_then(Value::as_array);
        let updated =
            updated.ok_or_else(|| PushError::Unknown("the response has no rows".into()))?;
        let row_of = |id: u64| updated.iter().find(|row| row.get("id") == Some(&json!(id)));
        let outcome = |(id, sent): &(u64, QuantityRow)| {
            // A row without a result may have been set.
            let row =
                row_of(*id).and_then(|row| serde_json::from_value::<Product>(row.clone()).ok());
            let is_added = |shown| key.is_some() || self.deltas.lock().is_added(*id, sent, shown);
            row.map_or(RowOutcome::Unknown, |row| row.became(sent, is_added))
        };
        Ok(desired.iter().map(outcome).collect())
    }

    /// Sends a batch, and then the quantities of those rows whose differences were not added.
    async fn write(
        &self,
        parent: Option<u64>,
        desired: Vec<(u64, QuantityRow)>,
    ) -> Result<Vec<RowOutcome>, PushError> {
        let mut outcomes = self.batch(parent, &desired).await?;
        let ignored = outcomes
            .iter_mut()
            .zip(desired)
            .filter(|(outcome, _)| **outcome == RowOutcome::Untouched);
        let (open, absolute): (Vec<_>, Vec<_>) = ignored
            .map(|(outcome, (id, row))| (outcome, (id, QuantityRow { is_relative: false, ..row })))
            .unzip();
        if !absolute.is_empty() {
            // The first batch may have changed the store, so a refusal of this one proves nothing.
            let mut results = self.batch(parent, &absolute).await.unwrap_or_default().into_iter();
            for outcome in open {
                *outcome = results
                    .next()
                    .filter(|outcome| *outcome == RowOutcome::Confirmed)
                    .unwrap_or(RowOutcome::Unknown);
            }
        }
        Ok(outcomes)
    }
}

impl ReadFirst for WoocommerceClient {
    async fn shown(&self, addresses: &[OfferAddress]) -> Result<Vec<Shown>, PushError> {
        let (groups, mut shown) = grouped(addresses);
        self.sizes.lock().spread(addresses.len(), groups.len());
        for (parent, members) in groups {
            let ids: Vec<String> = members.iter().map(|(_, id)| id.to_string()).collect();
            let call = ApiCall::get(&path(parent))
                .query("include", &ids.join(","))
                .query("per_page", &BATCH_MAX.to_string())
                .query("_fields", FIELDS);
            let response = self.call(uncached(call), ids.len(), CallSort::Reading).await;
            if let Ok(response) = &response {
                self.is_atomic.store(response.headers.contains_key(ATOMIC), Ordering::Relaxed);
            }
            let listed = match response.and_then(json_body) {
                Ok(listed) => serde_json::from_value::<Vec<Product>>(listed).map_err(|_| {
                    PushError::Refused("the response is no list of products".into())
                })?,
                // The parent of these variations is the cause.
                Err(PushError::Suspect(reason)) => {
                    for (index, _) in members {
                        put(&mut shown, index, Err(reason.clone().into()));
                    }
                    continue;
                }
                Err(error) => return Err(compared::unset(error)),
            };
            let is_requested = |product: &&Product| members.iter().any(|(_, id)| *id == product.id);
            if listed.iter().filter(is_requested).count() < listed.len().min(members.len()) {
                return Err(PushError::Refused(OTHER_PRODUCTS.into()));
            }
            for (index, id) in members {
                let product = listed.iter().find(|product| product.id == id);
                put(&mut shown, index, product.map_or(Err(NotShown::Unknown), Product::shown));
            }
        }
        Ok(shown)
    }

    /// Sets rows that have one parent, or none.
    async fn send(
        &self,
        rows: &[&QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let addresses: Vec<OfferAddress> = rows.iter().map(|row| row.place.clone()).collect();
        let (groups, _) = grouped(&addresses);
        let mut outcomes = vec![RowOutcome::Untouched; rows.len()];
        if let Some((parent, members)) = groups.into_iter().next() {
            let update_of = |(index, id): &(usize, u64)| Some((*id, (*rows.get(*index)?).clone()));
            let desired: Vec<(u64, QuantityRow)> = members.iter().filter_map(update_of).collect();
            for ((index, _), outcome) in members.iter().zip(self.write(parent, desired).await?) {
                put(&mut outcomes, *index, outcome);
            }
        }
        Ok(TimedResponse::now(outcomes))
    }
}

#[async_trait]
impl QuantityApi for WoocommerceClient {
    fn calls(&self) -> Calls {
        let sizes = self.sizes.lock();
        Calls {
            rows_max: sizes.rows_max().min(self.rows_max),
            calls_a_set: 2,
            reads_max: sizes.reads_max(),
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: false,
        }
    }

    /// Reads and sets the rows of one parent after the other. If a whole call is refused, the later rows are not sent.
    async fn set(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        self.pending.lock().clear();
        let (groups, shown) = grouped(&compared::addresses(rows));
        let group_count = groups.len();
        let unsent = |shown: Shown| match shown {
            Err(NotShown::Never(reason)) => RowOutcome::Failed(reason),
            _ => RowOutcome::Untouched,
        };
        let mut outcomes: Vec<RowOutcome> = shown.into_iter().map(unsent).collect();
        let mut wait = Duration::ZERO;
        for (n, members) in groups.into_values().enumerate() {
            let own = members.iter().filter_map(|(index, _)| rows.get(*index).cloned());
            let result = match compared::set(self, &own.collect::<Vec<_>>()).await {
                Ok(response) => response.value,
                Err(error) if n == 0 => return Err(error),
                Err(PushError::Unknown(_)) => vec![RowOutcome::Unknown; members.len()],
                Err(PushError::Limited { wait_ms } | PushError::Unavailable { wait_ms }) => {
                    wait = Duration::from_millis(wait_ms);
                    break;
                }
                Err(PushError::Suspect(reason)) if members.len() == 1 => {
                    vec![RowOutcome::Failed(reason)]
                }
                Err(_) => break,
            };
            for ((index, _), outcome) in members.into_iter().zip(result) {
                put(&mut outcomes, index, outcome);
            }
        }
        self.sizes.lock().spread(rows.len(), group_count);
        Ok(TimedResponse { value: outcomes, wait })
    }

    fn pending_difference(&self, place: &OfferAddress) -> Option<QuantityRow> {
        self.pending.lock().iter().find(|row| row.place == *place).cloned()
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
        let reason = |not_shown| match not_shown {
            NotShown::Unknown => {
                format!("{NOT_KNOWN}: {}", ErrorCode::ProductUnknown.text())
            }
            NotShown::Never(reason) | NotShown::Now(reason) => reason,
        };
        let shown = self.shown(addresses).await?.into_iter();
        Ok(TimedResponse::now(shown.map(|shown| shown.map_err(reason)).collect()))
    }
}

impl Product {
    /// The shown quantity. A number below zero counts units sold on backorder, so the store shows 0.
    fn shown(&self) -> Shown {
        if is_bundle_type(&self.kind) {
            return Err(BUNDLE.into());
        }
        match (&self.manage_stock, self.stock_quantity) {
            (Value::Bool(true), units) => {
                let whole = parsing::json::whole_units(units.unwrap_or(0.0));
                whole.map(|units| units.max(0)).ok_or_else(|| "its quantity is out of range".into())
            }
            (Value::String(_), _) => Err(OF_PARENT.into()),
            _ => Err(UNMANAGED.into()),
        }
    }

    /// The result of a row. `is_added` tells from the shown quantity whether a difference was added.
    fn became(&self, row: &QuantityRow, is_added: impl FnOnce(i64) -> bool) -> RowOutcome {
        if let Some(error) = &self.error {
            return error.became();
        }
        match (&self.manage_stock, self.stock_quantity.and_then(parsing::json::whole_units)) {
            (Value::Bool(true), Some(shown)) if row.is_relative => {
                if is_added(shown) {
                    row.resulted_in(shown)
                } else {
                    RowOutcome::Untouched
                }
            }
            (Value::Bool(true), Some(shown)) if shown == row.quantity => RowOutcome::Confirmed,
            // A plugin may have changed the quantity.
            (Value::Bool(true), _) => RowOutcome::Unknown,
            (Value::String(_), _) => RowOutcome::Failed(OF_PARENT.into()),
            // The store ignores the quantity of a product whose stock it does not manage.
            _ => RowOutcome::Failed(UNMANAGED.into()),
        }
    }
}

impl Fault {
    fn became(&self) -> RowOutcome {
        match self.data.as_ref().and_then(|data| data.status) {
            Some(409) if self.code == "stockraft_stale" => RowOutcome::Stale,
            Some(408 | 429) => RowOutcome::Refused,
            Some(400..500) => RowOutcome::Failed(self.words()),
            // The store failed while it saved the product.
            _ => RowOutcome::Unknown,
        }
    }

    /// The error text, and what to do about it.
    fn words(&self) -> String {
        let fix = match self.code.as_str() {
            "woocommerce_rest_product_invalid_id"
            | "woocommerce_rest_product_variation_invalid_id"
            | "woocommerce_rest_invalid_product_id" => {
                &format!(": {}", ErrorCode::ProductUnknown.text())
            }
            code if code.contains("cannot") => ": the REST key's user may not edit this product",
            _ => "",
        };
        format!("{}: {}{fix}", self.code, crate::api::quoted(&self.message))
    }
}

/// Returns true if a status shows that PHP has finished or crashed. After a gateway's error, it may go on.
fn is_from_php(status: StatusCode) -> bool {
    status.is_success() || status == StatusCode::INTERNAL_SERVER_ERROR
}

/// The body of a call that succeeded.
fn json_body(response: HttpResponse) -> Result<Value, PushError> {
    if let Some(error) = rejection(&response) {
        return Err(error);
    }
    serde_json::from_slice(&response.changed()?)
        .map_err(|_| PushError::Unknown("the response is no JSON".into()))
}

/// The error of a whole call, if the store's own text says more than the status.
fn rejection(response: &HttpResponse) -> Option<PushError> {
    if response.status.is_success() {
        return None;
    }
    if let Some(reason) = unread_key(response) {
        return Some(PushError::Unauthorised(reason));
    }
    let error: Fault = serde_json::from_slice(&response.body).unwrap_or_default();
    let own = !error.code.is_empty();
    match response.status {
        // A firewall in front of the store may have refused the call, and may accept it later.
        StatusCode::FORBIDDEN if !own => {
            Some(PushError::Refused("403, and not by the store: a firewall may be in front".into()))
        }
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            Some(PushError::Unauthorised(if own { error.words() } else { response.complaint() }))
        }
        // One row makes the batch fail, or the batch is too large for this store.
        StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE if own => {
            Some(PushError::Suspect(error.words()))
        }
        StatusCode::NOT_FOUND if error.code.starts_with("woocommerce_") => {
            Some(PushError::Suspect(error.words()))
        }
        _ => None,
    }
}

fn path(parent: Option<u64>) -> String {
    parent.map_or_else(|| PATH.into(), |parent| format!("{PATH}/{parent}/variations"))
}

/// Groups listings by the call that they need. Listings that need none get their error.
fn grouped(addresses: &[OfferAddress]) -> (Groups, Vec<Shown>) {
    let (mut groups, mut shown) = (Groups::new(), vec![Err(NotShown::Unknown); addresses.len()]);
    for (n, address) in addresses.iter().enumerate() {
        let parent = address.settings.get("parent_id").filter(|parent| !parent.is_empty());
        let parent = parent.map(|parent| parent.parse::<u64>());
        match (address.listing.parse::<u64>(), parent.transpose()) {
            (Ok(id), Ok(parent)) => groups.entry(parent).or_default().push((n, id)),
            (Err(_), _) => {
                put(&mut shown, n, Err("a product's id is a number: map the SKU to it".into()));
            }
            (_, Err(_)) => {
                put(&mut shown, n, Err(ErrorCode::ParentIdInvalid.text().into()));
            }
        }
    }
    (groups, shown)
}

#[cfg(test)]
mod tests;
