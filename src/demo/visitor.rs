//! The changes that a visitor makes in the console or with commands.
//!
//! Receipts and adjustments change the simulated shelf too. The oracle cannot follow other changes, such as a new rule,
//! so the verdict does not count the differences that these can cause.

use serde_json::Value;

use super::nodes::{Nodes, SCRIPT};
use super::offers::{LOCATION, Offers};
use super::shops::DemoShops;

/// The documented message of the access log.
const CHANGE_LOGGED: &str = "a change was asked for";
/// The areas of the API that change neither stock nor orders.
const HARMLESS_AREAS: [&str; 7] =
    ["access", "attention", "audits", "imports/layout", "session", "topics", "users"];
/// The areas that can change a listing's quantity, but not the units of an order.
const STOCK_AREAS: [&str; 12] = [
    "allocations",
    "documents",
    "feeds",
    "imports/products",
    "imports/receipt",
    "imports/skus",
    "imports/stock",
    "incoming",
    "movements",
    "policies",
    "reservations",
    "stocktakes",
];
/// The actions on a channel that concern only its pushes.
const PUSH_ACTIONS: [&str; 6] = ["close", "open", "pause", "push", "resume", "share"];

/// The results that a visitor's changes can affect. Each variant includes those before it.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Influence {
    #[default]
    Nothing,
    Quantities,
    Orders,
    Members,
}

impl Influence {
    /// Finds the visitor's requests in the access logs of all nodes.
    pub(super) fn find(nodes: &Nodes) -> Self {
        let logs: Vec<String> = (0..nodes.count()).map(|n| nodes.node(n).log()).collect();
        let lines = logs.iter().flat_map(|log| log.lines());
        let requests = lines.filter(|line| line.contains(CHANGE_LOGGED) && !line.contains(SCRIPT));
        requests.map(Self::of_request).max().unwrap_or_default()
    }

    fn of_request(line: &str) -> Self {
        let (_, target) = line.split_once("/v1/").unwrap_or_default();
        let path = target.split([' ', '"', '?']).next().unwrap_or_default();
        let is_in = |areas: &[&str]| areas.iter().any(|area| path.starts_with(*area));
        let of_channel = path.strip_prefix("channels/").and_then(|rest| rest.split_once('/'));
        let is_push = of_channel.is_some_and(|(_, action)| PUSH_ACTIONS.contains(&action));
        // The log is text or JSON.
        let is_refused = line.contains(" status=4") || line.contains("\"status\":4");
        if is_refused || line.contains("dry_run=true") || is_in(&HARMLESS_AREAS) {
            Self::Nothing
        } else if line.contains("DELETE") && line.contains("/cluster/members/") {
            Self::Members
        } else if is_push || is_in(&STOCK_AREAS) {
            Self::Quantities
        } else {
            Self::Orders
        }
    }
}

/// Returns true if the visitor recorded a movement.
pub(super) fn is_by_visitor(movement: &Value) -> bool {
    movement.pointer("/booked_by/token").is_some_and(|token| token != SCRIPT)
}

/// A reader of the visitor's movements.
#[derive(Default)]
pub(super) struct VisitorMovements {
    /// The log index of the last movement that was read.
    after: u64,
}

impl VisitorMovements {
    /// Applies new receipts and adjustments to the shelf. The next call repeats a failed read.
    pub(super) async fn follow(&mut self, nodes: &Nodes, shops: &DemoShops, offers: &mut Offers) {
        let path = format!("/v1/movements?after={}", self.after);
        for movement in nodes.steady().try_list(&path, 1000).await.unwrap_or_default() {
            self.after = movement.get("index").and_then(Value::as_u64).unwrap_or(self.after);
            let text = |name: &str| movement.get(name).and_then(Value::as_str).unwrap_or_default();
            if is_by_visitor(&movement)
                && matches!(text("kind"), "receipt" | "adjustment")
                && text("location") == LOCATION
            {
                let units = movement.get("quantity").and_then(Value::as_i64).unwrap_or(0);
                shops.warehouse.receive(text("sku"), units);
                offers.adjust(text("sku"), units);
            }
        }
    }
}
