//! Odoo: a warehouse that sends each webhook once, without a signature, and waits a second for the answer.
//!
//! Automation rules post chosen fields of a record when a sales order is confirmed or cancelled, when a stock move is
//! done, and when a quant or a product changes. The path of the target contains the secret. There are no retries. JSON-2 can read
//! everything, as can the JSON-RPC of Odoo 15 to 18: `search_read` with a domain over stock moves, quants, sales orders
//! and their lines, products and locations.
//!
//! Besides its own sales (orders without `client_order_ref`, delivered later), the simulation makes receipts, transfers
//! to a second shelf, and scraps.
//!
//! Quantities are set by an inventory adjustment: a location is counted, and then the count is applied, unless stock
//! moved there in between. The adjustment is a stock move and reported like any other. A count that is not applied
//! stays in the quant with the user who entered it. Deliveries can be made, changed and validated: see `transfers`.
//!
//! Source: Odoo's documentation of the external JSON-2 API, its `stock` module, and copies of
//! `_run_action_webhook`.

mod api;
mod domain;
mod doubles;
mod inventory;
mod jsonrpc;
mod records;
mod settings;
mod transfers;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    clock::Millis,
    shop::{
        MoveKind, ShopFaults, ShopOptions,
        book::{OrderBook, ShopChange},
        call::{self, Answer, ShopCall},
        dialect::{Dialect, Partial, SendingRules, Try, WebhookDraft, WireMessage},
    },
};
use doubles::DoubleQuants;
use records::OdooRecord;
use transfers::Transfers;

/// The location that receipts come from: `usage` is `supplier`. All ids are those of a new database of Odoo 19.
pub const SUPPLIERS: u64 = 1;
/// The location that deliveries go to: `usage` is `customer`.
pub const CUSTOMERS: u64 = 2;
/// The main location, `internal`, of all sales and receipts.
pub const STOCK: u64 = 5;
/// The location for the difference of a count: `usage` is `inventory`.
pub const LOSS: u64 = 11;
/// The location that scraps go to.
pub const SCRAP: u64 = LOSS;
/// The second location, `internal`. Transfers go to it.
pub const SHELF: u64 = 18;
/// The locations that every database has.
pub(crate) const LOCATIONS: [u64; 5] = [SUPPLIERS, CUSTOMERS, STOCK, LOSS, SHELF];
/// The user of the API key.
const USER: u64 = 7;

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(1),
    accepted: 200..=399,
    waits: &[],
    failures_max: None,
    gone_disables: false,
    coalesces: false,
    partial: Partial::No,
    moves: &[MoveKind::Receipt, MoveKind::Receipt, MoveKind::Transfer, MoveKind::Scrap],
};

pub(crate) struct OdooWarehouse {
    /// The release of Odoo.
    version: u16,
    name: String,
    /// The login of the key's user.
    login: String,
    key: String,
    /// Counts that are not applied yet, by item.
    counted: BTreeMap<usize, Counted>,
    doubles: DoubleQuants,
    transfers: Transfers,
    /// The groups that the key's user is not in, and the modules that are not installed.
    lacks: BTreeSet<String>,
    /// Rules that were made through the API, by the id of their subscription.
    rules: BTreeMap<u64, settings::AutomationRule>,
}

/// A count of the main location that is not applied yet.
struct Counted {
    units: i64,
    /// The units at the time of the count.
    before: i64,
    /// The user who counted.
    user: u64,
}

impl OdooWarehouse {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        Self {
            version: options.odoo_version,
            name: options.name.clone(),
            login: options.api_id.clone(),
            key: options.api_secret.clone(),
            counted: BTreeMap::new(),
            doubles: DoubleQuants::new(options),
            transfers: Transfers::default(),
            lacks: options.missing_scopes.clone(),
            rules: BTreeMap::new(),
        }
    }
}

impl Dialect for OdooWarehouse {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, _now: Millis) -> Vec<WebhookDraft> {
        if let ShopChange::Shipped { order } = change
            && let Some(order) = book.orders.get(&order)
        {
            self.doubles.deliver(order);
        }
        // Automation rules cannot post before Odoo 17.
        if self.version < 17 {
            return Vec::new();
        }
        match change {
            ShopChange::Placed { order }
            | ShopChange::Cancelled { order }
            | ShopChange::Reduced { order, .. }
            | ShopChange::Edited { order } => {
                let order = book.orders.get(&order).into_iter();
                order
                    .map(|o| notice(&records::sale_order(o), o.version, o.modified_ms, &SALE_ORDER))
                    .collect()
            }
            ShopChange::Shipped { order } => {
                let Some(order) = book.orders.get(&order) else { return Vec::new() };
                let at = order.modified_ms;
                let moves = order.lines.iter().map(|line| records::delivery(book, order, line));
                let mut notices: Vec<WebhookDraft> =
                    moves.map(|delivery| notice(&delivery, order.version, at, &MOVE)).collect();
                for line in &order.lines {
                    notices.extend(quants(book, line.item, at));
                }
                notices
            }
            ShopChange::Moved { id } => {
                let Some(moved) = book.moves.get(&id) else { return Vec::new() };
                let mut notices: Vec<WebhookDraft> = records::moved(book, moved)
                    .map(|record| notice(&record, 1, moved.at_ms, &MOVE))
                    .into_iter()
                    .collect();
                // The rule for quants leaves out counts, because the user who counts knows the result.
                if moved.kind != MoveKind::Count {
                    notices.extend(quants(book, moved.item, moved.at_ms));
                }
                notices
            }
            ShopChange::Product { item, .. } => {
                let changed = book.items.get(item).zip(book.product(item)).map(|(item, own)| {
                    notice(&records::product(item, own), own.version, own.changed_ms, &PRODUCT)
                });
                changed.into_iter().collect()
            }
            ShopChange::Trashed { .. }
            | ShopChange::Paid { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::QuantitiesSet => Vec::new(),
        }
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, _try: &Try<'_>) -> WireMessage {
        WireMessage::json(&[("user-agent", "python-requests/2.32.3")], notice.data.to_string())
    }

    fn set_faults(&mut self, faults: &ShopFaults) {
        self.doubles.chance = faults.double_quant;
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        if call.path == "/web/database/list" {
            call::json(200, &json!({"jsonrpc": "2.0", "id": null, "result": [self.name]}))
        } else if self.version < 19 {
            jsonrpc::answer(self, book, call, now)
        } else {
            api::answer(self, book, call, now)
        }
    }
}

/// An automation rule: its name, and the fields that it sends.
struct Rule {
    model: &'static str,
    action: &'static str,
    fields: &'static [&'static str],
}

const SALE_ORDER: Rule = Rule {
    model: "sale.order",
    action: "Notify stock sync(#412)",
    fields: &["id", "name", "state", "client_order_ref", "write_date"],
};
const PRODUCT: Rule = Rule {
    model: "product.product",
    action: "Product changed(#415)",
    fields: &["id", "write_date"],
};
const QUANT: Rule = Rule {
    model: "stock.quant",
    action: "Stock changed(#413)",
    fields: &["id", "product_id", "location_id", "quantity", "reserved_quantity", "write_date"],
};
const MOVE: Rule = Rule {
    model: "stock.move",
    action: "Move done(#414)",
    fields: &[
        "id",
        "product_id",
        "product_uom_qty",
        "product_qty",
        "quantity",
        "state",
        "location_id",
        "location_dest_id",
        "sale_line_id",
        "origin",
        "reference",
        "is_inventory",
        "date",
        "write_date",
    ],
};

/// The fields of a record that a rule sends: a map with sorted keys, in which a many2one is only its id.
fn notice(record: &OdooRecord, version: u32, at: Millis, rule: &Rule) -> WebhookDraft {
    let mut notice = WebhookDraft::new(rule.model, record.id, version, at);
    let own =
        [("_action", json!(rule.action)), ("_id", json!(record.id)), ("_model", json!(rule.model))];
    let fields = rule.fields.iter().filter_map(|name| {
        let value = record.fields.get(name)?;
        Some((*name, records::bare(value).clone()))
    });
    let body: serde_json::Map<String, Value> =
        own.into_iter().chain(fields).map(|(name, value)| (name.to_owned(), value)).collect();
    notice.data = Value::Object(body);
    notice
}

fn quants(book: &OrderBook, item: usize, at: Millis) -> Vec<WebhookDraft> {
    let version = book.extras.get(item).map_or(0, |extra| extra.version);
    let quants = records::quants(book, item);
    quants.iter().map(|quant| notice(quant, version, at, &QUANT)).collect()
}
