//! Sets many quantities with one feed. `PROCESSED` only means that the feed was processed: the pages of its details
//! have the result of each item.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::FeedType;
use super::places::NodeTypes;
use super::quantities::{
    INVENTORIES, NO_NODE, NodeStock, Stock, WalmartClient, at_node, complaint, each,
    input_quantity, taken,
};
use crate::api::{ApiCall, gate};
use crate::compared::unset;
use crate::lagging::ReadStock;
use crate::outcome::{OfferAddress, PushError, QuantityRow, RowOutcome, TimedResponse};
use crate::pushed::{read, wait_of};

const FEEDS: &str = "/v3/feeds";
/// Most items on one page, as the API allows.
const PAGE: usize = 50;
/// How often a missing page is requested.
const TRIES: u32 = 4;
/// Separates the parts of a form, at the start of a line. The JSON in it is one line.
const BOUNDARY: &str = "stockraft-feed";
const NO_REASON: &str = "Walmart refuses the row of a feed (DATA_ERROR), and gives no reason";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AcceptedFeed {
    feed_id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    #[serde(rename = "feedStatus")]
    state: String,
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    items_received: usize,
    item_details: Option<Details>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Details {
    #[serde(default)]
    item_ingestion_status: Vec<Item>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Item {
    sku: Option<String>,
    ingestion_status: String,
    ingestion_errors: Option<Errors>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Errors {
    #[serde(default)]
    ingestion_error: Vec<Fault>,
}

#[derive(Deserialize)]
struct Fault {
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    code: String,
    #[serde(default, deserialize_with = "crate::api::foreign_text")]
    description: String,
}

#[derive(Deserialize)]
struct Listed {
    meta: Option<Meta>,
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    elements: Elements,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Meta {
    next_cursor: Option<String>,
}

#[derive(Default, Deserialize)]
struct Elements {
    #[serde(default)]
    inventories: Vec<Stock>,
}

/// A row as it is sent.
struct SentRow<'a> {
    /// Its position among all rows.
    index: usize,
    row: &'a QuantityRow,
    before: ReadStock,
    /// The quantity that Walmart must get in order to show the row's quantity.
    amount: i64,
}

impl WalmartClient {
    /// Sets many quantities: with one feed, or with one for each ship node if a feed allows only one.
    pub(super) async fn run_feed(
        &self,
        rows: &[QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let mut outcomes: Vec<Option<RowOutcome>> = Vec::with_capacity(rows.len());
        let mut nodes = BTreeMap::<String, Vec<SentRow<'_>>>::new();
        let mut seen = BTreeSet::new();
        let before = self.before_all(rows).await?;
        for (index, (row, before)) in rows.iter().zip(before).enumerate() {
            let NodeStock { read: before, node } = match before {
                _ if row.place.location.is_empty() && self.feed_type == FeedType::MpInventory => {
                    outcomes.push(Some(RowOutcome::Failed(NO_NODE.into())));
                    continue;
                }
                Err(outcome) => {
                    outcomes.push(Some(outcome));
                    continue;
                }
                Ok(before) if before.read.shown != row.from => {
                    outcomes.push(Some(RowOutcome::Stale));
                    continue;
                }
                // The report has one result for each SKU, not for each ship node. Further rows of the same SKU go into
                // the next feed.
                _ if self.feed_type == FeedType::MpInventory
                    && !seen.insert(row.place.listing.as_str()) =>
                {
                    outcomes.push(Some(RowOutcome::Refused));
                    continue;
                }
                Ok(before) => before,
            };
            let amount = input_quantity(row.quantity, before.reserved);
            outcomes.push(None);
            let node = if self.feed_type == FeedType::Inventory { node } else { String::new() };
            nodes.entry(node).or_default().push(SentRow { index, row, before, amount });
        }
        let (mut wait, mut made) = (Duration::ZERO, false);
        for (node, mut part) in nodes {
            // That may have taken minutes. Leave out rows with a newer push.
            part.retain(|sent| gate::is_newest(sent.row));
            if part.is_empty() {
                continue;
            }
            let items = match self.submit(&node, &part).await {
                Ok(items) => items,
                Err(error) if !made => return Err(error),
                // The rows of earlier feeds have their results, and these are unchanged.
                Err(error) => {
                    tracing::warn!(%error, "one of several feeds was not made");
                    wait = wait_of(&error);
                    break;
                }
            };
            made = true;
            for SentRow { index, row, before, amount } in part {
                let became = items.get(&row.place.listing).cloned();
                if became == Some(RowOutcome::Confirmed) {
                    self.recent.record(&row.place, before, amount);
                }
                if let Some(outcome) = outcomes.get_mut(index) {
                    *outcome = Some(became.unwrap_or(RowOutcome::Unknown));
                }
            }
        }
        let value = outcomes.into_iter().map(|outcome| outcome.unwrap_or(RowOutcome::Refused));
        Ok(TimedResponse { value: value.collect(), wait })
    }

    /// The stock of each row before it is set, or the result of a row that cannot be sent. The list of all items may
    /// leave out hundreds that exist, so those are read one by one.
    async fn before_all(
        &self,
        rows: &[QuantityRow],
    ) -> Result<Vec<Result<NodeStock, RowOutcome>>, PushError> {
        let skus: Vec<&str> = rows.iter().map(|row| row.place.listing.as_str()).collect();
        let stocks = self.listed(&skus).await?;
        let types = self.node_types().await?;
        let (mut all, mut is_down) = (Vec::with_capacity(rows.len()), false);
        for QuantityRow { place, .. } in rows {
            let before =
                match (self.obstacle(place).await?, self.listed_stock(place, &stocks, &types)) {
                    (Some(reason), _) => Err(reason),
                    (None, Some(stock)) => stock,
                    (None, None) if is_down => {
                        all.push(Err(RowOutcome::Refused));
                        continue;
                    }
                    (None, None) => match self.before(place).await {
                        Ok(results) => {
                            tokio::time::sleep(results.wait).await;
                            results.value
                        }
                        Err(PushError::Suspect(reason)) => {
                            all.push(Err(RowOutcome::Failed(reason)));
                            continue;
                        }
                        Err(error) => {
                            tracing::warn!(%error, "items that the list leaves out cannot be read");
                            is_down = true;
                            all.push(Err(RowOutcome::Refused));
                            continue;
                        }
                    },
                };
            all.push(before.map_err(|reason| RowOutcome::Failed(reason.into())));
        }
        Ok(all)
    }

    /// The stock of a listing by the list of all items; `None` if the list does not tell.
    pub(super) fn listed_stock(
        &self,
        place: &OfferAddress,
        stocks: &BTreeMap<String, Stock>,
        types: &NodeTypes,
    ) -> Option<Result<NodeStock, &'static str>> {
        // Such a listing is read at the default node, and the list does not say which that is.
        let is_default = !self.adds_reserved && types.has_several && place.location.is_empty();
        let stock = stocks.get(&place.listing).filter(|_| !is_default)?;
        Some(stock.at(&place.location, types).map(|NodeStock { read, node }| {
            let all = ReadStock::plain(read.reported);
            let read = self.record_reading(place, if self.adds_reserved { read } else { all });
            NodeStock { read, node }
        }))
    }

    /// The items of these SKUs that the list of all items has. At most one page is read for each SKU: by then, single
    /// calls would have been cheaper.
    pub(super) async fn listed(&self, skus: &[&str]) -> Result<BTreeMap<String, Stock>, PushError> {
        let mut missing: BTreeSet<&str> = skus.iter().copied().collect();
        let mut stocks = BTreeMap::new();
        let mut cursor: Option<String> = None;
        for _ in skus {
            let call = ApiCall::get(INVENTORIES)
                .query("limit", &PAGE.to_string())
                .optional_query("nextCursor", cursor.as_deref());
            let page: Listed = self.page(call).await.map_err(unset)?;
            for stock in page.elements.inventories {
                if missing.remove(stock.sku.as_str()) {
                    stocks.insert(stock.sku.clone(), stock);
                }
            }
            let next = page.meta.and_then(|meta| meta.next_cursor).filter(|next| !next.is_empty());
            if missing.is_empty() || next.is_none() || next == cursor {
                break;
            }
            cursor = next;
        }
        Ok(stocks)
    }

    /// Reads a page, with several tries.
    async fn page<T: serde::de::DeserializeOwned>(&self, call: ApiCall) -> Result<T, PushError> {
        let mut pauses = self.feeds.begin();
        let mut tries = 1;
        loop {
            let error = match self.read_if_found(call.clone()).await {
                Ok(Some(page)) => {
                    tokio::time::sleep(page.wait).await;
                    return Ok(page.value);
                }
                Ok(None) => PushError::Refused("Walmart does not find it".into()),
                Err(error) => error,
            };
            if tries >= TRIES || !pauses.pause(wait_of(&error)).await {
                return Err(error);
            }
            tries += 1;
        }
    }

    /// Creates a feed and waits for the results of its items, by SKU. Returns an error only if nothing was done.
    async fn submit(
        &self,
        node: &str,
        rows: &[SentRow<'_>],
    ) -> Result<BTreeMap<String, RowOutcome>, PushError> {
        let (content_type, body) = form(&self.document(rows).to_string());
        let call = ApiCall::post(FEEDS).query("feedType", self.feed_type.name());
        let call = at_node(call, node).body(&content_type, body);
        let response = match self.seller.change(call).await {
            Err(PushError::Unknown(reason)) => return Ok(unknown(&reason)),
            response => response?,
        };
        match (response.status.as_u16(), complaint(&response)) {
            (413, _) => return Err(PushError::Suspect("the feed is too large".into())),
            (400, Some(reason)) => return Err(PushError::Suspect(reason)),
            _ => {}
        }
        let accepted = taken(response);
        let accepted: Result<AcceptedFeed, PushError> = accepted.and_then(|body| read(&body));
        match accepted {
            Err(PushError::Unknown(reason)) => Ok(unknown(&reason)),
            accepted => self.finished(&accepted?.feed_id).await,
        }
    }

    fn document(&self, rows: &[SentRow<'_>]) -> Value {
        match self.feed_type {
            FeedType::Inventory => {
                let rows = rows.iter().map(
                    |sent| json!({ "sku": sent.row.place.listing, "quantity": each(sent.amount) }),
                );
                let rows: Vec<Value> = rows.collect();
                json!({ "InventoryHeader": { "version": "1.4" }, "Inventory": rows })
            }
            FeedType::MpInventory => {
                let rows = rows.iter().map(|sent| {
                    let OfferAddress { listing, location, .. } = &sent.row.place;
                    let node = json!({ "shipNode": location, "quantity": each(sent.amount) });
                    json!({ "sku": listing, "shipNodes": [node] })
                });
                let rows: Vec<Value> = rows.collect();
                json!({ "inventoryHeader": { "version": "1.5" }, "inventory": rows })
            }
        }
    }

    /// Waits for a feed. If Walmart refuses a whole feed without naming an item, one of its rows makes it invalid.
    async fn finished(&self, id: &str) -> Result<BTreeMap<String, RowOutcome>, PushError> {
        let request = || self.read_if_found(status(id, false, 0));
        let is_final = |status: &Status| matches!(status.state.as_str(), "PROCESSED" | "ERROR");
        let Some(status) = self.feeds.final_status(id, request, is_final).await else {
            return Ok(unknown("the feed is not worked through in time"));
        };
        let items = self.details(id, status.items_received).await;
        if status.state == "ERROR" && items.is_empty() {
            return Err(PushError::Suspect("Walmart refuses the feed".into()));
        }
        Ok(items)
    }

    /// The reported result of each item.
    async fn details(&self, id: &str, received: usize) -> BTreeMap<String, RowOutcome> {
        let mut items = BTreeMap::new();
        // No more items were sent, whatever the answer says.
        let received = received.min(super::quantities::FEED_ROWS_MAX);
        for offset in (0..received).step_by(PAGE) {
            let page: Result<Status, PushError> = self.page(status(id, true, offset)).await;
            let page = match page {
                Ok(page) => page,
                Err(error) => {
                    tracing::warn!(feed = id, %error, "the report of a feed cannot be read");
                    break;
                }
            };
            let details = page.item_details.map(|details| details.item_ingestion_status);
            for item in details.into_iter().flatten() {
                let Some(sku) = item.sku.clone() else { continue };
                if items.len() < received {
                    items.insert(sku, item.outcome());
                }
            }
        }
        items
    }
}

impl Item {
    fn outcome(self) -> RowOutcome {
        match self.ingestion_status.as_str() {
            "SUCCESS" => RowOutcome::Confirmed,
            "DATA_ERROR" => {
                let errors = self.ingestion_errors.map(|errors| errors.ingestion_error);
                let errors = errors.into_iter().flatten();
                let errors: Vec<String> =
                    errors.map(|error| format!("{}: {}", error.code, error.description)).collect();
                let reason = if errors.is_empty() { NO_REASON.into() } else { errors.join("; ") };
                RowOutcome::Failed(reason)
            }
            // `SYSTEM_ERROR`, `TIMEOUT_ERROR`, and items that are still being processed.
            _ => RowOutcome::Unknown,
        }
    }
}

/// No item has a known result.
fn unknown(reason: &str) -> BTreeMap<String, RowOutcome> {
    tracing::warn!(why = reason, "nobody knows what became of a feed");
    BTreeMap::new()
}

fn status(id: &str, details: bool, offset: usize) -> ApiCall {
    let call = ApiCall::get(FEEDS).segment(id).query("includeDetails", &details.to_string());
    call.query("limit", &PAGE.to_string()).query("offset", &offset.to_string())
}

/// A form with one file in it, and its content type.
fn form(json: &str) -> (String, String) {
    let body = format!(
        "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"inventory.json\"\r\n\
         Content-Type: application/json\r\n\r\n{json}\r\n--{BOUNDARY}--\r\n"
    );
    (format!("multipart/form-data; boundary={BOUNDARY}"), body)
}
