//! Records that a channel's API returned, already parsed.

use serde::Deserialize;
use serde_json::Value;

use crate::{ParseResult, json};

/// One record: an order, a movement or a quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolledRecord {
    /// The kind of record, written as a topic such as `poll/order`.
    pub topic: &'static str,
    /// The record alone, as JSON. Repetitions are recognised by it.
    pub raw: Vec<u8>,
    /// The meaning of the record.
    pub understood: ParseResult,
}

/// One page of changed records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordsPage {
    /// The records, in the channel's order.
    pub records: Vec<PolledRecord>,
    /// The cursor of the next page, if there is one. Its format depends on the kind of channel.
    pub next: Option<String>,
    /// The latest time of change on the page, in milliseconds since the Unix epoch. The next poll starts there.
    pub newest_ms: Option<u64>,
}

impl PolledRecord {
    /// An order. If it cannot be understood, it becomes a dead letter, and the other orders of its page are still
    /// processed.
    #[must_use]
    pub fn order(order: &Value, outcome: Result<ParseResult, String>) -> Self {
        let understood = outcome.unwrap_or_else(|reason| json::dead(&reason));
        Self { topic: "poll/order", raw: order.to_string().into_bytes(), understood }
    }

    /// Parses the answer `{"order": …}` to a request for one order. The error says why the answer has another shape.
    pub fn wrapped_order(
        body: &[u8],
        read: impl Fn(&Value) -> Result<ParseResult, String>,
    ) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct PollAnswer {
            order: Value,
        }
        let PollAnswer { order } = json::read(body)?;
        Ok(Self::order(&order, read(&order)))
    }
}

impl RecordsPage {
    /// A page of orders. The time of change is also read from orders that cannot be understood, so that they do not
    /// hold back the cursor.
    #[must_use]
    pub fn of_orders(
        orders: &[Value],
        next: Option<String>,
        read: impl Fn(&Value) -> Result<ParseResult, String>,
        changed_ms: impl Fn(&Value) -> Option<u64>,
    ) -> Self {
        let records = orders.iter().map(|order| PolledRecord::order(order, read(order))).collect();
        Self { records, next, newest_ms: orders.iter().filter_map(changed_ms).max() }
    }
}
