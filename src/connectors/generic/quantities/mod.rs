//! Sets and reads the quantities of a shop by its adapter.
//!
//! The rows of an answer are found by their SKU. If the answer lacks a row, or is not clear about it, the row may have
//! been set, so it is read.

use std::time::Duration;

use async_trait::async_trait;
use hyper::StatusCode;
use parking_lot::Mutex;
use parsing::json::Scalar;
use serde::Deserialize;
use serde_json::{Value, json};
use types::limits::QUANTITY_MAX;

use super::{Adapter, new_id, read, rejection};
use crate::api::{HttpResponse, quoted};
use crate::compared::{self, NotShown, Shown, UNKNOWN, put};
use crate::outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};

/// Most rows of one request. Each is shorter than 5 KiB, however its names are escaped.
const ROWS_MAX: usize = 100;
const NO_REASON: &str = "the adapter refuses it, and gives no reason";

/// A client that sets and reads quantities by an adapter.
pub struct AdapterClient {
    adapter: Adapter,
    rows_max: usize,
    /// The key of the last request that set rows, if its outcome is unknown.
    unanswered: Mutex<Option<String>>,
}

/// The answer to a request about rows.
#[derive(Deserialize)]
struct AdapterAnswers {
    rows: Vec<Option<RowAnswer>>,
}

/// The answer about one row.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct RowAnswer {
    sku: Scalar,
    status: Option<String>,
    shown: Option<Scalar>,
    reason: Option<String>,
}

/// The result of a row that was to be set.
#[derive(Debug, PartialEq, Eq)]
enum RowResult {
    /// The adapter's answer is final.
    Known(RowOutcome),
    /// The shop shows this unexpected quantity, so nothing was set.
    Differs(i64),
}

impl AdapterClient {
    /// The adapter that the config names; `None` if it names none.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let rows_max = channel.api.as_ref()?.rows_max(ROWS_MAX);
        Some(Self { adapter: Adapter::new(channel)?, rows_max, unanswered: Mutex::default() })
    }

    async fn send(&self, rows: &[QuantityRow], key: &str) -> Result<Vec<RowResult>, PushError> {
        let desired = rows.iter().map(|row| {
            let more = json!({ "shown": row.from, "quantity": row.quantity });
            named(&row.place, more)
        });
        let data = json!({ "rows": desired.collect::<Vec<_>>() });
        let response = self.adapter.send_request("quantities.set", key, data).await?;
        if let Some(error) = row_rejection(&response) {
            return Err(error);
        }
        let responses: AdapterAnswers = read(&response.changed()?).map_err(|reason| {
            PushError::Unknown(format!("the response cannot be read: {reason}"))
        })?;
        Ok(rows.iter().map(|row| responses.became(row)).collect())
    }
}

#[async_trait]
impl QuantityApi for AdapterClient {
    fn calls(&self) -> Calls {
        Calls {
            rows_max: self.rows_max,
            calls_a_set: 1,
            reads_max: self.rows_max,
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: false,
        }
    }

    /// Sets rows. If the shop shows less than expected, units were sold that are not reported yet. Then the new
    /// quantity is lowered by as many and sent again at once, because a SKU that sells every second would show another
    /// quantity at the next push.
    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let is_repeated = self.unanswered.lock().as_deref() == Some(key);
        let first = self.send(rows, key).await;
        match &first {
            Ok(_) => *self.unanswered.lock() = None,
            Err(PushError::Unknown(_)) => *self.unanswered.lock() = Some(key.into()),
            // The error says nothing about the earlier request.
            Err(_) => {}
        }
        let (mut outcomes, mut sold) = (Vec::new(), Vec::new());
        for (n, (row, became)) in rows.iter().zip(first?).enumerate() {
            outcomes.push(match became {
                RowResult::Known(outcome) => outcome,
                RowResult::Differs(shown) if is_repeated && shown == row.quantity => {
                    RowOutcome::Confirmed
                }
                RowResult::Differs(_) if is_repeated => RowOutcome::Unknown,
                RowResult::Differs(shown) => {
                    if shown < row.from {
                        sold.push((n, compared::followed(row, shown)));
                    }
                    RowOutcome::Stale
                }
            });
        }
        let mut wait = Duration::ZERO;
        if !sold.is_empty() {
            let lowered: Vec<QuantityRow> = sold.iter().map(|(_, row)| row.clone()).collect();
            match self.send(&lowered, &format!("{key}-sold")).await {
                Ok(all) => {
                    for ((n, row), became) in sold.into_iter().zip(all) {
                        let QuantityRow { from: read, quantity, .. } = row;
                        let outcome = match became {
                            RowResult::Known(RowOutcome::Confirmed) => {
                                RowOutcome::Followed { read, quantity }
                            }
                            RowResult::Known(outcome) => outcome,
                            RowResult::Differs(_) => RowOutcome::Stale,
                        };
                        put(&mut outcomes, n, outcome);
                    }
                }
                Err(PushError::Unknown(_)) => {
                    for (n, _) in sold {
                        put(&mut outcomes, n, RowOutcome::Unknown);
                    }
                }
                // Nothing was set, and the rows are read.
                Err(error) => wait = crate::pushed::wait_of(&error),
            }
        }
        Ok(TimedResponse { value: outcomes, wait })
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let desired: Vec<Value> =
            addresses.iter().map(|address| named(address, json!({}))).collect();
        let data = json!({ "rows": desired });
        let response = self.adapter.send_request("quantities.get", &new_id(), data).await;
        let response = response.map_err(|broken| compared::unset(broken.into()))?;
        if let Some(error) = row_rejection(&response) {
            return Err(error);
        }
        let responses: AdapterAnswers = read(&response.success()?).map_err(|reason| {
            PushError::Refused(format!("the response cannot be read: {reason}"))
        })?;
        compared::reading_response(
            addresses.iter().map(|address| responses.shown(&address.sku)).collect(),
        )
    }
}

impl AdapterAnswers {
    /// The answer about a SKU, or why it is not clear.
    fn about(&self, sku: &str) -> Result<&RowAnswer, String> {
        let mut about = self.rows.iter().flatten().filter(|row| row.sku.text() == sku);
        let Some(first) = about.next() else {
            return Err("the adapter's response has no row for this SKU, which is text".into());
        };
        if about.any(|other| other != first) {
            return Err(
                "the adapter's response has rows for this SKU that contradict each other".into()
            );
        }
        Ok(first)
    }

    fn became(&self, row: &QuantityRow) -> RowResult {
        let unclear = |reason| RowResult::Known(RowOutcome::Unclear(reason));
        let result = match self.about(&row.place.sku) {
            Ok(result) => result,
            Err(reason) => return unclear(reason),
        };
        RowResult::Known(match result.status.as_deref() {
            Some("done") => RowOutcome::Confirmed,
            Some("later") => result.reason().map_or(RowOutcome::Refused, RowOutcome::Held),
            Some("refused") => {
                RowOutcome::Failed(result.reason().unwrap_or_else(|| NO_REASON.into()))
            }
            Some("not_found") => RowOutcome::Failed(UNKNOWN.into()),
            Some("differs") => match result.units() {
                // Another try would get the same answer.
                Ok(shown) if shown == row.from => {
                    return unclear(
                        "the adapter says that the quantity differs, and it does not".into(),
                    );
                }
                Ok(shown) => return RowResult::Differs(shown),
                Err(reason) => return unclear(reason),
            },
            status => return unclear(unknown(status)),
        })
    }

    fn shown(&self, sku: &str) -> Shown {
        let result = self.about(sku).map_err(NotShown::Now)?;
        match result.status.as_deref() {
            None | Some("done") => result.units().map_err(NotShown::Now),
            Some("not_found") => Err(NotShown::Unknown),
            Some("refused") => {
                Err(NotShown::Never(result.reason().unwrap_or_else(|| NO_REASON.into())))
            }
            Some("later") => {
                let reason =
                    result.reason().unwrap_or_else(|| "the adapter cannot read it now".into());
                Err(NotShown::Now(reason))
            }
            status => Err(NotShown::Now(unknown(status))),
        }
    }
}

impl RowAnswer {
    fn reason(&self) -> Option<String> {
        self.reason.as_deref().map(quoted).filter(|reason| !reason.is_empty())
    }

    /// The shown units. A number below zero counts units sold on backorder, so the shop shows 0.
    fn units(&self) -> Result<i64, String> {
        let shown =
            self.shown.as_ref().ok_or("the adapter's response does not say what is shown")?;
        let units = shown
            .whole()
            .map_err(|reason| format!("the adapter's response: shown: {reason}"))?
            .max(0);
        if units > QUANTITY_MAX {
            return Err(format!("the adapter's response: shown: {units} is out of range"));
        }
        Ok(units)
    }
}

fn unknown(status: Option<&str>) -> String {
    status.map_or_else(
        || "the adapter's response has no status for this SKU".into(),
        |status| format!("the adapter's response has the unknown status {:?}", quoted(status)),
    )
}

/// A row with the names of its listing, and the fields in `more`.
fn named(address: &OfferAddress, more: Value) -> Value {
    let mut row = json!({ "sku": address.sku, "listing": address.listing });
    if let (Value::Object(row), Value::Object(more)) = (&mut row, more) {
        if !address.location.is_empty() {
            row.insert("location".into(), address.location.as_str().into());
        }
        row.extend(more);
    }
    row
}

/// The error for the status of a request about rows. A request that is too large is sent in parts.
fn row_rejection(response: &HttpResponse) -> Option<PushError> {
    if response.status == StatusCode::PAYLOAD_TOO_LARGE {
        return Some(PushError::Suspect(response.complaint()));
    }
    rejection(response).map(Into::into)
}

#[cfg(test)]
mod tests;
