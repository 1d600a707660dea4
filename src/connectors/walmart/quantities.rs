//! Sets and reads Walmart's quantities.
//!
//! Walmart subtracts the units that it reserves for open orders from the quantity that it gets. To show N, a push must
//! send N plus the reserved units (`adds_reserved`). No call compares or has an idempotency key. So the shown quantity
//! is read right before each push, and a push without an answer is read back and not sent again.
//! Readings may lag behind a push: [`crate::lagging`] corrects them.
//!
//! A shipment may put its reserved units back on sale. So a sold-out listing gets a plain 0.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use runtime::clock;
use runtime::http::retry_after_ms;
use serde::Deserialize;
use serde_json::{Value, json};

use super::places::{KnownNodes, NodeTypes};
use super::{FeedType, WalmartSettings, seller};
use crate::account::Account;
use crate::api::{ApiCall, HttpResponse};
use crate::compared::{adapt, unset};
use crate::lagging::{Delay, ReadStock, RecentSettings, key};
use crate::outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};
use crate::pushed::{FEED_ROWS_MIN, FeedTimeouts, NO_ID, OneByOne, is_id, read};

const INVENTORY: &str = "/v3/inventory";
pub(super) const INVENTORIES: &str = "/v3/inventories";
/// Most rows of a feed: some hundred kilobytes. The smallest documented limit is one megabyte.
pub(super) const FEED_ROWS_MAX: usize = 5_000;
/// The longest wait that a header can ask for.
const WAIT_MS_MAX: u64 = 60_000;
pub(super) const NOT_FOUND: &str = "Walmart knows no such SKU, or has not taken it in yet: map it to the SKU of a published item, \
     or push it again later";
pub(super) const NO_NODE: &str = "Walmart has no single ship node for it: enter one as api.location_id, or as the location of \
     the SKU's listing";
const THIRD_PARTY: &str = "a third party (3PL) or Walmart runs this ship node. Its stock is a read-only location, and gets no \
     quantity. Remove the row with this location_id";

/// A client for a seller's stock.
pub struct WalmartClient {
    pub(super) seller: Account,
    pub(super) feed_type: FeedType,
    pub(super) adds_reserved: bool,
    /// How long to wait for a feed.
    pub(super) feeds: FeedTimeouts,
    pub(super) recent: RecentSettings,
    nodes: KnownNodes,
    /// The reserved units of the last readings that had some, by SKU and ship node.
    reserved: Mutex<BTreeMap<(String, String), i64>>,
}

/// The stock of a listing, and the ship node at which it was read.
pub(super) struct NodeStock {
    pub(super) read: ReadStock,
    /// The node that a push must name; empty for the default one.
    pub(super) node: String,
}

/// Walmart's data of one SKU.
#[derive(Deserialize)]
pub(super) struct Stock {
    pub(super) sku: String,
    #[serde(default)]
    nodes: Vec<Node>,
}

/// The stock at one ship node.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    #[serde(rename = "shipNode")]
    name: String,
    input_qty: Option<Quantity>,
    avail_to_sell_qty: Option<Quantity>,
    reserved_qty: Option<Quantity>,
}

#[derive(Clone, Debug, Deserialize)]
struct Quantity {
    amount: i64,
}

#[derive(Deserialize)]
struct SetStock {
    quantity: Quantity,
}

impl WalmartClient {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub fn new(settings: &WalmartSettings) -> Result<Self, String> {
        Ok(Self {
            seller: seller(settings)?,
            feed_type: settings.feeds,
            adds_reserved: settings.adds_reserved,
            feeds: FeedTimeouts::FEED,
            recent: RecentSettings::new(Delay::within(Duration::ZERO)),
            nodes: KnownNodes::default(),
            reserved: Mutex::default(),
        })
    }

    /// Sets how long readings may lag behind a push.
    #[must_use]
    pub fn lagging(self, delay: Delay) -> Self {
        Self { recent: RecentSettings::new(delay), ..self }
    }

    /// Sets one quantity. Also returns how long to wait before the next call.
    async fn put(&self, row: &QuantityRow) -> Result<(RowOutcome, Duration), PushError> {
        let failed = |reason: &str| Ok((RowOutcome::Failed(reason.into()), Duration::ZERO));
        let address = &row.place;
        let NodeStock { read: before, node } =
            match self.before(address).await.map_err(unset)?.value {
                Err(reason) => return failed(reason),
                Ok(before) => before,
            };
        let sent = adapt(row, before.shown);
        let amount = input_quantity(sent.quantity, before.reserved);
        let body = json!({ "sku": address.listing, "quantity": each(amount) });
        let response = self
            .seller
            .change(inventory(ApiCall::put, &address.listing, &node).json(&body))
            .await?;
        match (response.status.as_u16(), complaint(&response)) {
            (404, Some(_)) => return failed(NOT_FOUND),
            (400 | 413 | 415 | 422, Some(reason)) => return failed(&reason),
            _ => {}
        }
        let wait = wait(&response);
        let set_stock: SetStock = read(&taken(response)?)?;
        if set_stock.quantity.amount == amount {
            self.recent.record(address, before, amount);
            // With `adds_reserved`, readings have the quantity that Walmart was told, which no sale changes.
            if !self.adds_reserved
                && self.recent.may_hide_sales(address)
                && let Err(error) = self.before(address).await
            {
                tracing::debug!(%error, "the reading after a raise failed");
            }
            Ok((RowOutcome::Confirmed.instead_of(row, &sent), wait))
        } else {
            Ok((RowOutcome::Unknown, wait))
        }
    }

    pub(super) async fn node_types(&self) -> Result<NodeTypes, PushError> {
        self.nodes.types(&self.seller).await
    }

    /// Why no quantity can be set at an address, whatever stock it has.
    pub(super) async fn obstacle(
        &self,
        address: &OfferAddress,
    ) -> Result<Option<&'static str>, PushError> {
        if !is_id(&address.listing) {
            return Ok(Some(NO_ID));
        }
        Ok(self.node_types().await?.foreign.contains(&address.location).then_some(THIRD_PARTY))
    }

    /// The stock of a listing before a quantity is set, or why none can ever be set.
    pub(super) async fn before(
        &self,
        address: &OfferAddress,
    ) -> Result<TimedResponse<Result<NodeStock, &'static str>>, PushError> {
        if let Some(reason) = self.obstacle(address).await? {
            return Ok(TimedResponse::now(Err(reason)));
        }
        let (before, wait) = if self.adds_reserved {
            let stock: Option<TimedResponse<Stock>> = self.read_if_found(stock_of(address)).await?;
            let types = self.node_types().await?;
            let before = |response: TimedResponse<Stock>| {
                (response.value.at(&address.location, &types), response.wait)
            };
            stock.map_or((Err(NOT_FOUND), Duration::ZERO), before)
        } else {
            let set_stock: Option<TimedResponse<SetStock>> = self
                .read_if_found(inventory(ApiCall::get, &address.listing, &address.location))
                .await?;
            let before = |response: TimedResponse<SetStock>| {
                let read = ReadStock::plain(response.value.quantity.amount);
                (Ok(NodeStock { read, node: address.location.clone() }), response.wait)
            };
            set_stock.map_or((Err(NOT_FOUND), Duration::ZERO), before)
        };
        let correct = |stock: NodeStock| NodeStock {
            read: self.record_reading(address, stock.read),
            ..stock
        };
        Ok(TimedResponse { value: before.map(correct), wait })
    }

    /// Returns the stock that a reading stands for, and notes its reserved units.
    pub(super) fn record_reading(&self, address: &OfferAddress, read: ReadStock) -> ReadStock {
        let stock = self.recent.correct(address, read);
        if stock.reserved > 0 {
            self.reserved.lock().insert(key(address), stock.reserved);
        } else {
            self.reserved.lock().remove(&key(address));
        }
        stock
    }

    /// The answer to a call that only reads; `None` if Walmart does not know the SKU.
    pub(super) async fn read_if_found<T: serde::de::DeserializeOwned>(
        &self,
        call: ApiCall,
    ) -> Result<Option<TimedResponse<T>>, PushError> {
        let response = self.seller.send(call).await?;
        match (response.status.as_u16(), complaint(&response)) {
            (404, Some(_)) => return Ok(None),
            (400, Some(reason)) => return Err(PushError::Suspect(reason)),
            _ => {}
        }
        let wait = wait(&response);
        let value = read(&taken(response)?)?;
        Ok(Some(TimedResponse { value, wait }))
    }
}

#[async_trait]
impl QuantityApi for WalmartClient {
    fn calls(&self) -> Calls {
        Calls {
            rows_max: 1,
            calls_a_set: 2,
            reads_max: 1,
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
        let mut sent = OneByOne::default();
        for row in rows {
            let result = self.put(row).await.map(|(outcome, wait)| {
                sent.wait = wait;
                Some(outcome)
            });
            if !sent.record(result)? {
                break;
            }
        }
        Ok(sent.into_results(rows.len()))
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let mut response =
            TimedResponse { value: Vec::with_capacity(addresses.len()), wait: Duration::ZERO };
        for address in addresses {
            let before = self.before(address).await?;
            response.wait = response.wait.max(before.wait);
            response.value.push(match before.value {
                Ok(before) => Some(before.read.shown),
                Err(NOT_FOUND) => None,
                // A listing that was read alone gets its error.
                Err(reason) => return Err(PushError::Suspect(reason.into())),
            });
        }
        Ok(response)
    }

    fn has_list(&self) -> bool {
        true
    }

    fn is_read_from_list(&self, _place: &OfferAddress) -> bool {
        true
    }

    async fn read_list(
        &self,
        addresses: &[OfferAddress],
        _since_ms: Option<u64>,
    ) -> Result<Vec<Option<i64>>, PushError> {
        let skus: Vec<&str> = addresses.iter().map(|address| address.listing.as_str()).collect();
        let stocks = self.listed(&skus).await?;
        let types = self.node_types().await?;
        let shown = |address: &OfferAddress| {
            let stock = self.listed_stock(address, &stocks, &types)?.ok()?;
            (!types.foreign.contains(&address.location)).then_some(stock.read.shown)
        };
        Ok(addresses.iter().map(shown).collect())
    }

    fn lags(&self, address: &OfferAddress) -> bool {
        self.recent.lags(address)
    }

    fn unshipped(&self, address: &OfferAddress) -> Option<i64> {
        Some(self.reserved.lock().get(&key(address)).copied().unwrap_or(0))
    }

    async fn feed(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        self.run_feed(rows).await
    }
}

impl Stock {
    /// The stock at a ship node, or at the seller's only one if none is named. It is 0 if no quantity was ever set there.
    pub(super) fn at(&self, name: &str, types: &NodeTypes) -> Result<NodeStock, &'static str> {
        let own: Vec<_> =
            self.nodes.iter().filter(|node| !types.foreign.contains(&node.name)).collect();
        let node = match own.as_slice() {
            [only] if name.is_empty() => Some(only),
            [_, _, ..] if name.is_empty() => return Err(NO_NODE),
            nodes => nodes.iter().find(|node| node.name == name),
        };
        let read = node.map_or(ReadStock::default(), |node| ReadStock {
            shown: node.shown(),
            reserved: node.reserved(),
            reported: node.reported(),
        });
        // The node that stocks it may not be the default one.
        let node = match node {
            Some(node) if types.has_several || !types.are_known => node.name.as_str(),
            _ => name,
        };
        Ok(NodeStock { read, node: node.into() })
    }
}

impl Node {
    fn reserved(&self) -> i64 {
        self.reserved_qty.as_ref().map_or(0, |quantity| quantity.amount.max(0))
    }

    /// The received quantity, less the shipments that Walmart has deducted. `inputQty` may still include them.
    fn reported(&self) -> i64 {
        let sum = self.shown().saturating_add(self.reserved());
        match &self.input_qty {
            Some(entered) if self.shown() == 0 => entered.amount.min(sum),
            _ => sum,
        }
    }

    fn shown(&self) -> i64 {
        let entered = self.input_qty.as_ref().map_or(0, |quantity| quantity.amount);
        let free = entered.saturating_sub(self.reserved());
        self.avail_to_sell_qty.as_ref().map_or(free, |quantity| quantity.amount).max(0)
    }
}

/// The quantity that Walmart must get in order to show `target`.
pub(super) const fn input_quantity(target: i64, reserved: i64) -> i64 {
    if target > 0 { target.saturating_add(reserved) } else { 0 }
}

/// A quantity in Walmart's format.
pub(super) fn each(amount: i64) -> Value {
    json!({ "unit": "EACH", "amount": amount })
}

fn inventory(method: fn(&str) -> ApiCall, sku: &str, node: &str) -> ApiCall {
    at_node(method(INVENTORY).query("sku", sku), node)
}

fn stock_of(address: &OfferAddress) -> ApiCall {
    at_node(ApiCall::get(INVENTORIES).segment(&address.listing), &address.location)
}

pub(super) fn at_node(call: ApiCall, node: &str) -> ApiCall {
    if node.is_empty() { call } else { call.query("shipNode", node) }
}

/// The body of a successful answer.
pub(super) fn taken(response: HttpResponse) -> Result<bytes::Bytes, PushError> {
    let next = replenished(&response);
    response.changed().map_err(|error| match error {
        PushError::Limited { wait_ms } => {
            PushError::Limited { wait_ms: next.unwrap_or(wait_ms).max(wait_ms) }
        }
        error => error,
    })
}

/// How long to wait after an answer: zero, unless the call took the last token.
pub(super) fn wait(response: &HttpResponse) -> Duration {
    let left = response.headers.get("x-current-token-count").and_then(|left| left.to_str().ok());
    let is_last =
        left.and_then(|left| left.trim().parse::<f64>().ok()).is_some_and(|left| left < 1.0);
    let wait = is_last.then(|| replenished(response)).flatten();
    Duration::from_millis(wait.unwrap_or(0))
}

/// Milliseconds until new tokens are available, if the answer says so. The header has two spellings, and its value may
/// be in seconds, in milliseconds or a date.
pub(super) fn replenished(response: &HttpResponse) -> Option<u64> {
    let names = ["x-next-replenish-time", "x-next-replenishment-time"];
    let value = names.iter().find_map(|name| response.headers.get(*name))?;
    let now = clock::now_ms();
    let at = match value.to_str().ok()?.trim().parse::<u64>() {
        Ok(ms) if ms > 100_000_000_000 => ms,
        Ok(seconds) => seconds.saturating_mul(1_000),
        Err(_) => {
            let mut headers = hyper::HeaderMap::new();
            headers.insert(hyper::header::RETRY_AFTER, value.clone());
            return retry_after_ms(&headers, now);
        }
    };
    Some(at.saturating_sub(now).min(WAIT_MS_MAX))
}

/// The error text of Walmart's API itself; `None` if something else answered.
pub(super) fn complaint(response: &HttpResponse) -> Option<String> {
    let body: Value = serde_json::from_slice(&response.body).ok()?;
    let error =
        ["/errors/0", "/error/0", "/errors/error/0"].iter().find_map(|at| body.pointer(at))?;
    let part = |name| error.get(name).and_then(Value::as_str);
    let detail = part("description").or_else(|| part("message")).or_else(|| part("info"));
    let code = part("code").unwrap_or_default();
    Some(crate::api::quoted(&format!("{code}: {}", detail.unwrap_or_default())))
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
