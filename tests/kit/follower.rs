//! A program's copy of the levels and orders, made from messages alone, and its comparison with the API.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::Node;

/// The topics that a follower reads.
pub const TOPICS: [&str; 2] = ["stock.changed", "orders.changed"];

/// Levels and open orders, by a name for people.
type Records = BTreeMap<String, Value>;

/// The messages that a program has received.
#[derive(Clone, Default)]
pub struct Follower {
    /// The newest message about each SKU and order.
    newest: BTreeMap<String, Value>,
    /// All sequence numbers, by topic.
    sequences: BTreeMap<String, BTreeSet<u64>>,
}

impl Follower {
    /// Takes the body of a message, which may be late or repeated.
    pub fn receive(&mut self, body: &Value) {
        let sequence = body["sequence"].as_u64().unwrap();
        self.sequences.entry(body["type"].to_string()).or_default().insert(sequence);
        let subject = format!("{} {} {}", body["sku"], body["channel"], body["order"]);
        let newest = self.newest.entry(subject).or_default();
        if newest["sequence"].as_u64() < Some(sequence) {
            newest.clone_from(body);
        }
    }

    /// Returns the number of levels and open orders, or the first gap or difference from a node's API.
    pub async fn compare(&self, node: &Node) -> Result<usize, String> {
        for (topic, sequences) in &self.sequences {
            if let Some((lost, _)) = (1_u64..).zip(sequences).find(|(due, got)| due != *got) {
                return Err(format!("message {lost} of {topic} is missing"));
            }
        }
        let (mut copied, mut actual) = (Records::new(), Records::new());
        for body in self.newest.values() {
            add_records(&mut copied, body);
        }
        for path in ["/v1/stock?archived=true", "/v1/orders?status=open"] {
            // The quantities of a kit follow from its components.
            for item in
                node.try_list(path, 1000).await?.iter().filter(|item| item["is_kit"] != true)
            {
                add_records(&mut actual, item);
            }
        }
        for name in copied.keys().chain(actual.keys()) {
            let (ours, theirs) = (copied.get(name), actual.get(name));
            if ours != theirs {
                return Err(format!("{name}: {ours:?} by messages, {theirs:?} by the API"));
            }
        }
        Ok(actual.len())
    }
}

/// Adds the levels of a SKU that are not zero, or an open order. Messages and the API have the same fields for these.
fn add_records(records: &mut Records, item: &Value) {
    for (location, level) in item["locations"].as_object().into_iter().flatten() {
        if level.as_object().unwrap().values().any(|units| *units != 0) {
            records.insert(format!("{} at {location}", item["sku"]), level.clone());
        }
    }
    if item["status"] == "open" {
        let order = json!([item["open"], item["number"], item["placed"]]);
        records.insert(format!("order {} of {}", item["order"], item["channel"]), order);
    }
}
