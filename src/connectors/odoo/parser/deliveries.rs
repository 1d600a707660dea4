//! Parses the deliveries that were made for orders of other channels.
//!
//! Each move of a delivery has the delivery's name as its `origin`. Odoo copies that to backorders and returns, and
//! keeps it when a person splits or renames the transfer. A move that the warehouse adds has none, and counts by itself.

use std::collections::BTreeMap;

use parsing::json;
use parsing::poll::PolledRecord;
use serde::Deserialize;
use serde_json::{Value, json};
use types::Amount;
use types::erp::{ErpOrigin, OrderDelivery};
use types::order::{OrderTraits, OriginalNumber};
use types::text::composed;

use super::order::{OrderImage, all, demand, is_elsewhere, is_to_leave, order_move};
use super::{MoveSettings, Picked, amount, exact_units, id, many2one, picked, required, text};

/// The lists that describe some deliveries.
#[derive(Clone, Debug, Default)]
pub struct DeliveryLists<T> {
    /// All `stock.move`s with the names as their `origin`, with the fields of a sale's moves and `picking_id`.
    pub moves: T,
    /// The `stock.move.line`s of unplanned moves.
    pub picked: T,
    /// The `stock.picking`s of the moves, and those with the names: `name`, `state`, `picking_type_id`,
    /// `picking_type_code`.
    pub transfers: T,
}

/// A `stock.picking`.
#[derive(Clone, Debug, Deserialize)]
pub struct Transfer {
    pub id: u64,
    /// Its reference.
    pub name: String,
    state: String,
    /// The id and the name of its type of operation.
    pub picking_type_id: (u64, String),
    picking_type_code: String,
}

impl Transfer {
    /// Returns true if it has still to ship goods.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.picking_type_code == "outgoing" && !matches!(self.state.as_str(), "done" | "cancel")
    }

    fn is(&self, state: &str) -> bool {
        self.picking_type_code == "outgoing" && self.state == state
    }
}

/// A move that has shipped units of a delivery, or is to ship them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryMove {
    pub id: u64,
    /// The id of its transfer.
    pub transfer: u64,
    /// The id of its product.
    pub product: u64,
    /// The id of the `stock.location` that the units leave.
    pub source: u64,
    /// The ledger's location of that; `None` for a warehouse that the ledger lacks.
    pub location: Option<String>,
    /// The units that have left, or else the demand.
    pub units: Amount,
    /// True if they have left.
    pub is_done: bool,
    /// True if Odoo has reserved all its units.
    pub is_reserved: bool,
}

impl DeliveryMove {
    /// Returns true if its units leave this location of the ledger.
    #[must_use]
    pub fn leaves(&self, location: &str) -> bool {
        self.location.as_deref().is_some_and(|own| composed(own) == composed(location))
    }
}

/// A delivery as Odoo has it.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The delivery as a copy of its order.
    pub record: PolledRecord,
    /// True if it has no moves at all: it was never made, or deleted.
    pub is_missing: bool,
    /// True if the warehouse has shipped less and made no backorder. Only that says that the rest is not needed: a
    /// backorder may be cancelled or deleted by mistake.
    pub is_short: bool,
    /// Its transfers: the first one, backorders and returns.
    pub transfers: Vec<Transfer>,
    /// Its shipments, done or not.
    pub moves: Vec<DeliveryMove>,
}

/// Parses the deliveries with these names.
pub fn read<T: AsRef<[u8]>>(
    names: &[String],
    lists: &DeliveryLists<T>,
    settings: &MoveSettings,
) -> Result<Vec<Delivery>, String> {
    let mut by_name: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for one in all(lists.moves.as_ref())? {
        by_name.entry(text(&one, "origin").unwrap_or_default().into()).or_default().push(one);
    }
    let transfers: Vec<Transfer> = json::read(lists.transfers.as_ref())?;
    let picked = picked(lists.picked.as_ref())?;
    let delivery = |name: &String| {
        let moves = by_name.get(name).map(Vec::as_slice).unwrap_or_default();
        let is_own = |transfer: &&Transfer| {
            let is_in = |one| many2one(one, "picking_id") == Ok(Some(transfer.id));
            transfer.name == *name || moves.iter().any(is_in)
        };
        let transfers: Vec<Transfer> = transfers.iter().filter(is_own).cloned().collect();
        let is_cut_short = |one: &Value| {
            let transfer = many2one(one, "picking_id").ok().flatten();
            let left = order_move(one, settings, &picked).map_or(Amount::ZERO, |(_, exact)| exact);
            transfers.iter().any(|other| Some(other.id) == transfer && other.is("done"))
                && demand(one).is_ok_and(|demand| left < demand)
        };
        let is_short =
            moves.iter().any(is_cut_short) && !transfers.iter().any(|one| one.is("cancel"));
        Delivery {
            record: record(name, moves, is_short, settings, &picked),
            is_short,
            is_missing: moves.is_empty(),
            transfers,
            moves: moves.iter().filter_map(|one| shipment(one, settings, &picked)).collect(),
        }
    };
    Ok(names.iter().map(delivery).collect())
}

fn record(
    name: &str,
    moves: &[Value],
    is_short: bool,
    settings: &MoveSettings,
    picked: &Picked,
) -> PolledRecord {
    let image = || {
        let (channel, order) = required(OrderDelivery::order_of(name), "the order in its name")?;
        let mut image = OrderImage::new(settings, picked);
        image.add(moves, |product| product.to_string())?;
        let has_left = |one| is_elsewhere(one, settings) && text(one, "state") == Some("done");
        image.erp.order.origin = ErpOrigin::Delivery;
        image.erp.order.has_shipped = is_short || moves.iter().any(has_left);
        let originals = vec![OriginalNumber { number: order.into(), source: channel.into() }];
        image.finish(
            json::name("origin", name)?,
            0,
            OrderTraits { originals, ..OrderTraits::default() },
        )
    };
    let raw = json!({ "delivery": name, "is_short": is_short, "moves": moves });
    PolledRecord::order(&raw, image())
}

fn shipment(one: &Value, settings: &MoveSettings, picked: &Picked) -> Option<DeliveryMove> {
    let state = text(one, "state")?;
    let is_done = state == "done";
    let location = if is_elsewhere(one, settings) {
        None
    } else if is_done {
        Some(order_move(one, settings, picked).filter(|(moved, _)| !moved.is_return)?.0.location)
    } else {
        Some(is_to_leave(one, settings).ok()??.clone())
    };
    let units = if is_done { exact_units(one, picked).and_then(amount) } else { demand(one) };
    Some(DeliveryMove {
        id: id(one).ok()?,
        transfer: many2one(one, "picking_id").ok()??,
        product: many2one(one, "product_id").ok()??,
        source: many2one(one, "location_id").ok()??,
        location,
        units: units.ok()?,
        is_done,
        is_reserved: state == "assigned",
    })
}
