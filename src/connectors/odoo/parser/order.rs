//! Makes the image of an order from its stock moves.
//!
//! The moves say what the warehouse does, which may differ from what was ordered: a kit is its components, a pack is its
//! units, and goods that a supplier ships are nothing. A line holds the units that have left the ledger's locations for
//! it, and those that still have to.

use std::collections::{BTreeMap, BTreeSet};

use parsing::lines::OddLines;
use parsing::{ParseResult, json};
use serde_json::Value;
use types::Amount;
use types::erp::{ErpFact, ErpImage, ErpOrigin, LineLocation, LineRemainders, OrderMove};
use types::fact::Fact;
use types::movement::MovementKind;
use types::order::{LineImage, OrderTraits};

use super::poll::newest_ms;
use super::{
    MOVE_ID, MoveSettings, Picked, amount, code, done_ms, exact_units, id, many2one, number,
    renamed, required, text, way,
};

/// The field with the final destination of a move, first since Odoo 20 and then since Odoo 18.
pub(super) const ENDS: [&str; 2] = ["forecasted_location_id", "location_final_id"];
/// The offset in milliseconds of the first version within a second. It makes that version newer than any that release
/// 0.2 gave to the same second.
const FIRST_VERSION: u64 = 3;

/// Reads the records of a list. A record that is listed twice is an error.
pub(super) fn all(body: &[u8]) -> Result<Vec<Value>, String> {
    let records: Vec<Value> = json::read(body)?;
    let mut seen = BTreeSet::new();
    let twice = records.iter().filter_map(|one| id(one).ok()).find(|id| !seen.insert(*id));
    twice.map_or(Ok(records), |id| Err(format!("record {id} was returned twice")))
}

/// Groups records by the id of another record in `field`.
pub(super) fn grouped(body: &[u8], field: &str) -> Result<BTreeMap<u64, Vec<Value>>, String> {
    let mut groups: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
    for record in all(body)? {
        if let Some(other) = many2one(&record, field)? {
            groups.entry(other).or_default().push(record);
        }
    }
    Ok(groups)
}

/// The amount that a move is to move, in the product's unit of measure.
pub(super) fn demand(one: &Value) -> Result<Amount, String> {
    amount(number(one, "product_qty")?).map_err(|reason| format!("product_qty: {reason}"))
}

fn has_ended(one: &Value) -> bool {
    matches!(text(one, "state"), Some("done" | "cancel"))
}

/// The ledger's location from which a move still has to take units for a customer. Of several steps only one does. The
/// last step may not be planned until the step before it is done.
pub(super) fn is_to_leave<'a>(
    one: &Value,
    settings: &'a MoveSettings,
) -> Result<Option<&'a String>, String> {
    let is_own = |field| -> Result<Option<bool>, String> {
        Ok(many2one(one, field)?.map(|place| settings.location(place).is_some()))
    };
    let is_last = one.get("move_dest_ids").and_then(Value::as_array).is_none_or(Vec::is_empty);
    let leaves = !has_ended(one)
        && (is_own("location_dest_id")? != Some(true)
            || is_last && is_own(renamed(one, &ENDS))? == Some(false));
    let from = many2one(one, "location_id")?.and_then(|place| settings.location(place));
    Ok(if leaves { from } else { None })
}

/// Returns true if a move takes units to a customer from outside the ledger's locations, or has done so.
pub(super) fn is_elsewhere(one: &Value, settings: &MoveSettings) -> bool {
    let end = |field| many2one(one, field).ok().flatten();
    text(one, "state") != Some("cancel")
        && end("location_id").is_some_and(|from| settings.location(from).is_none())
        && end("location_dest_id").is_some_and(|to| settings.customers.contains(&to))
}

/// Converts a move to a shipment or a return, without its order line, and returns its exact amount too. `None` for a
/// move that cannot be counted.
pub(super) fn order_move(
    one: &Value,
    settings: &MoveSettings,
    picked: &Picked,
) -> Option<(OrderMove, Amount)> {
    let (kind, location, _) = way(one, settings).ok()?.ok()?;
    let is_return = kind == MovementKind::Return;
    let counts =
        text(one, "state") == Some("done") && (is_return || kind == MovementKind::Fulfilment);
    let exact = exact_units(one, picked).and_then(amount).ok().filter(|units| *units > 0)?;
    let moved = OrderMove {
        id: format!("{MOVE_ID}{}", id(one).ok().filter(|_| counts)?),
        line: String::new(),
        is_return,
        quantity: json::quantity(exact.floor()).ok()?,
        location: location.clone(),
        version: done_ms(one).ok()?,
    };
    Some((moved, exact))
}

/// An image that is being made.
pub(super) struct OrderImage<'a> {
    settings: &'a MoveSettings,
    picked: &'a Picked,
    lines: Vec<LineImage>,
    odd: OddLines,
    pub(super) erp: ErpImage,
    /// The last change of a move, in whole seconds.
    changed: u64,
    /// Grows when a move is made or ends. It orders the images of one second.
    steps: u64,
}

impl<'a> OrderImage<'a> {
    pub(super) fn new(settings: &'a MoveSettings, picked: &'a Picked) -> Self {
        let (lines, odd, erp) = Default::default();
        Self { settings, picked, lines, odd, erp, changed: 0, steps: 0 }
    }

    /// Adds a line for each product of some moves. `id_of` returns the id of a product's line.
    pub(super) fn add(
        &mut self,
        moves: &[Value],
        id_of: impl Fn(u64) -> String,
    ) -> Result<(), String> {
        let mut by_product: BTreeMap<u64, Vec<&Value>> = BTreeMap::new();
        for one in moves {
            let product = required(many2one(one, "product_id")?, "product_id")?;
            by_product.entry(product).or_default().push(one);
            self.steps += 1 + u64::from(has_ended(one));
            self.erp.order.ships_elsewhere |= is_elsewhere(one, self.settings);
        }
        self.changed = self.changed.max(newest_ms(moves).unwrap_or(0));
        for (product, moves) in by_product {
            let id = id_of(product);
            let line = self.line(&id, product, &moves);
            self.lines.extend(self.odd.take(&id, line));
        }
        Ok(())
    }

    fn line(&mut self, id: &str, product: u64, moves: &[&Value]) -> Result<LineImage, String> {
        let mut units: BTreeMap<String, i64> = BTreeMap::new();
        let mut hold = |location: &String, more: i64| {
            let sum = units.entry(location.clone()).or_default();
            *sum = sum.saturating_add(more);
        };
        let mut done = Vec::new();
        let mut parts =
            self.erp.order.remainders.get(&product.to_string()).copied().unwrap_or_default();
        for one in moves {
            if let Some(location) = is_to_leave(one, self.settings)? {
                let demand = demand(one)?.positive();
                hold(location, demand.floor());
                parts.wanted += demand.remainder();
            } else if let Some((moved, exact)) = order_move(one, self.settings, self.picked) {
                if moved.is_return {
                    parts.returned += exact.remainder();
                } else {
                    hold(&moved.location, moved.quantity);
                    parts.wanted += exact.remainder();
                    parts.shipped += exact.remainder();
                }
                done.extend((moved.quantity > 0).then(|| OrderMove { line: id.into(), ..moved }));
            }
        }
        let quantity = json::quantity(units.values().copied().fold(0, i64::saturating_add))?;
        let sku = moves.first().map(|one| code(one)).transpose()?.flatten();
        let main = units.iter().max_by_key(|(_, units)| **units).map(|(at, _)| at.clone());
        let units = if units.len() > 1 { units.into_iter().collect() } else { Vec::new() };
        let located = main.map(|location| LineLocation { line: id.into(), location, units });
        self.erp.locations.extend(located);
        self.erp.moves.extend(done);
        if parts != LineRemainders::default() {
            self.erp.order.remainders.insert(product.to_string(), parts);
        }
        let listing = Some(product.to_string());
        Ok(LineImage { id: id.into(), listing, sku, quantity, ..LineImage::default() })
    }

    /// The facts of the image. `changed` is the last change of the order itself.
    pub(super) fn finish(
        self,
        order: String,
        changed: u64,
        traits: OrderTraits,
    ) -> Result<ParseResult, String> {
        json::check_lines(self.lines.len())?;
        let within_second = (FIRST_VERSION + self.steps).min(999);
        let version = self.changed.max(changed).saturating_add(within_second);
        let whole = self.odd.is_empty();
        let (odd, lines) = (self.odd.fact(&order)?, self.lines);
        let is_marked = self.erp.order.origin != ErpOrigin::Unmarked;
        let traits = Box::new(OrderTraits { erp: Some(self.erp), ..traits });
        let image = if is_marked {
            Fact::Erp(ErpFact::Copy { order, version, whole, lines, traits })
        } else {
            Fact::Image { order, version, whole, lines, traits: Some(traits) }
        };
        Ok(ParseResult::Facts([image].into_iter().chain(odd).collect()))
    }
}
