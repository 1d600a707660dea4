//! Deliveries that are made through the API: `stock.picking`s with their moves.
//!
//! A transfer ships the moves that are picked, and the rest goes to a backorder. Its name is unique. Units are not
//! reserved, and a shipment may take more than there is.
//!
//! Source: calls to Odoo 18.0 and 19.0.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::api::list;
use super::inventory::whole;
use super::records::{OdooRecord, transfer, transfer_move};
use crate::{clock::Millis, shop::book::OrderBook};

/// The methods of `stock.picking` that change data.
pub(super) const WRITES: [&str; 6] =
    ["create", "write", "action_assign", "action_cancel", "button_validate", "unlink"];
/// The first id of a transfer or its move. Lower ones are those of the orders' moves.
const FIRST_ID: u64 = 800_000_000;

/// A `stock.picking`.
#[derive(Clone)]
pub(super) struct Transfer {
    pub(super) name: String,
    pub(super) origin: String,
}

/// A `stock.move` of a transfer.
#[derive(Clone)]
pub(super) struct TransferMove {
    pub(super) transfer: u64,
    pub(super) item: usize,
    pub(super) origin: Value,
    pub(super) demand: i64,
    /// The units to ship, if the move is picked.
    pub(super) picked: Option<i64>,
    pub(super) state: &'static str,
    pub(super) changed_ms: Millis,
}

impl TransferMove {
    fn is_open(&self) -> bool {
        !matches!(self.state, "done" | "cancel")
    }
}

/// All transfers of a database.
#[derive(Clone, Default)]
pub(super) struct Transfers {
    by_id: BTreeMap<u64, Transfer>,
    moves: BTreeMap<u64, TransferMove>,
    made: u64,
}

impl Transfers {
    /// The records of a model that are of transfers.
    pub(super) fn records(&self, book: &OrderBook, model: &str) -> Vec<OdooRecord> {
        let state = |id: u64| {
            let has =
                |state| self.moves.values().any(|one| (one.transfer, one.state) == (id, state));
            ["draft", "assigned", "done", "cancel"]
                .into_iter()
                .find(|state| has(*state))
                .unwrap_or("draft")
        };
        match model {
            "stock.picking" => {
                self.by_id.iter().map(|(id, one)| transfer(*id, one, state(*id))).collect()
            }
            "stock.move" => {
                let record = |(id, one): (&u64, &TransferMove)| {
                    Some(transfer_move(
                        book,
                        *id,
                        one,
                        self.by_id.get(&one.transfer)?,
                        book.items.get(one.item)?,
                    ))
                };
                self.moves.iter().filter_map(record).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Carries out a method, wholly or not at all.
    pub(super) fn call(
        &mut self,
        book: &mut OrderBook,
        method: &str,
        arguments: &Map<String, Value>,
        now: Millis,
    ) -> Result<Value, String> {
        let mut changed = self.clone();
        let mut made = Vec::new();
        for fields in list(arguments, "vals_list")? {
            let text = |name: &str| {
                fields.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
            };
            let id = changed.add(Transfer { name: text("name"), origin: text("origin") })?;
            changed.write(book, id, fields, now)?;
            made.push(id);
        }
        for id in list(arguments, "ids")?.iter().filter_map(Value::as_u64) {
            changed.by_id.get(&id).ok_or("Record does not exist or has been deleted.")?;
            match method {
                "write" => {
                    changed.write(book, id, arguments.get("vals").unwrap_or(&Value::Null), now)?;
                }
                "action_assign" => changed.set_state(id, "assigned", now)?,
                "action_cancel" => changed.set_state(id, "cancel", now)?,
                "button_validate" => changed.validate(book, id, now)?,
                _ => {
                    changed.moves.retain(|_, one| one.transfer != id);
                    changed.by_id.remove(&id);
                }
            }
        }
        *self = changed;
        Ok(if method == "create" { json!(made) } else { json!(true) })
    }

    fn next_id(&mut self) -> u64 {
        self.made += 1;
        FIRST_ID + self.made
    }

    fn add(&mut self, mut transfer: Transfer) -> Result<u64, String> {
        let id = self.next_id();
        if transfer.name.is_empty() {
            transfer.name = format!("WH/OUT/{id}");
        }
        if self.by_id.values().any(|known| known.name == transfer.name) {
            return Err(
                "The operation cannot be completed: Reference must be unique per company!".into()
            );
        }
        self.by_id.insert(id, transfer);
        Ok(id)
    }

    /// Applies the commands in `move_ids`: `[0, 0, fields]` adds a move, and `[1, id, fields]` changes one.
    fn write(
        &mut self,
        book: &OrderBook,
        transfer: u64,
        fields: &Value,
        now: Millis,
    ) -> Result<(), String> {
        let commands = fields.get("move_ids").or_else(|| fields.get("move_lines"));
        for command in commands.and_then(Value::as_array).into_iter().flatten() {
            let field = |name: &str| command.get(2)?.get(name);
            let mut id = command.get(1).and_then(Value::as_u64).unwrap_or(0);
            if id == 0 {
                let product = field("product_id").and_then(Value::as_u64);
                let item = book.listed().find(|(_, item, _)| Some(item.listing) == product);
                let item = item.map(|(index, ..)| index);
                let (item, origin) = (item.ok_or("no such product")?, field("origin").cloned());
                let (origin, state) = (origin.unwrap_or(json!(false)), "draft");
                id = self.next_id();
                let new = TransferMove {
                    transfer,
                    item,
                    origin,
                    demand: 0,
                    picked: None,
                    state,
                    changed_ms: now,
                };
                self.moves.insert(id, new);
            }
            let one =
                self.moves.get_mut(&id).ok_or("Record does not exist or has been deleted.")?;
            one.demand = field("product_uom_qty").and_then(whole).unwrap_or(one.demand);
            let picked = field("quantity").or_else(|| field("quantity_done")).and_then(whole);
            one.picked = picked.or(one.picked).filter(|_| field("picked") != Some(&json!(false)));
            one.changed_ms = now;
        }
        Ok(())
    }

    fn set_state(&mut self, transfer: u64, state: &'static str, now: Millis) -> Result<(), String> {
        let open = self.moves.values_mut().filter(|one| one.transfer == transfer && one.is_open());
        let changed = open.map(|one| (one.state, one.changed_ms) = (state, now)).count();
        if changed == 0 && state != "cancel" {
            return Err("Nothing to check the availability for.".into());
        }
        Ok(())
    }

    /// Ships the picked moves, or all if none is picked.
    fn validate(&mut self, book: &mut OrderBook, transfer: u64, now: Millis) -> Result<(), String> {
        let open = self.moves.iter().filter(|(_, one)| one.transfer == transfer && one.is_open());
        let open: Vec<(u64, TransferMove)> = open.map(|(id, one)| (*id, one.clone())).collect();
        let is_picked = open.iter().any(|(_, one)| one.picked.is_some_and(|units| units > 0));
        let origin =
            self.by_id.get(&transfer).map(|transfer| transfer.origin.clone()).unwrap_or_default();
        let mut backorder = None;
        for (id, one) in open {
            let units = if is_picked { one.picked.unwrap_or(0) } else { one.demand };
            if units < one.demand {
                let rest = Transfer { name: String::new(), origin: origin.clone() };
                let transfer = backorder.map_or_else(|| self.add(rest), Ok)?;
                backorder = Some(transfer);
                let (demand, id) = (one.demand - units, self.next_id());
                let rest =
                    TransferMove { transfer, demand, picked: None, changed_ms: now, ..one.clone() };
                self.moves.insert(id, rest);
            }
            book.hand_out(one.item, units, now);
            let state = if units > 0 { "done" } else { "cancel" };
            self.moves.insert(id, TransferMove { demand: units, state, changed_ms: now, ..one });
        }
        Ok(())
    }
}
