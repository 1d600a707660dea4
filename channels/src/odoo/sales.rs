//! Parses sales from several lists of records that Odoo's API returns. Odoo renamed some fields, so each record is
//! read by the names that it has.
//!
//! A sale holds the units that still have to leave the ledger's locations for it, and also those that have left
//! already. Each shipment is reported separately, and frees the units that it takes. So it does not matter which of
//! the two arrives first.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use state::command::Fact;
use state::ledger::MovementKind;
use state::limits::LATE_MS;
use state::order::LineImage;

use super::poll::newest_ms;
use super::{
    MoveSettings, Picked, converted, done_ms, done_units, id, many2one, moved_units, number,
    picked, present, renamed, required, text, way, when, whole,
};
use crate::Understood;
use crate::json::{self, shortened};
use crate::poll::PolledRecord;
use crate::stage::Stage;

/// Types of products that are stored on a shelf. Until Odoo 17, goods whose stock is counted have the type `product`.
const GOODS: [&str; 2] = ["consu", "product"];
/// The field with the final destination of a move, first since Odoo 20 and then since Odoo 18.
const ENDS: [&str; 2] = ["forecasted_location_id", "location_final_id"];

/// The lists that describe some sales. Request them one after the other, beginning with the sales.
#[derive(Clone, Debug, Default)]
pub struct SaleLists<T> {
    /// `sale.order`: `id`, `state`, `order_line`, `write_date`, and the fields in [`MoveSettings::mirrored`].
    pub orders: T,
    /// The `sale.order.line`s of the sales: `id`, `order_id`, `product_id`, `product_uom_id` (`product_uom` until
    /// Odoo 18), `product_uom_qty`.
    pub lines: T,
    /// The `product.product`s of the lines: `id`, `type`, `uom_id`.
    pub products: T,
    /// The `uom.uom`s of lines and products: `id`, `factor` (`factor_inv` until Odoo 18). The list may be empty if
    /// all of them use the same unit.
    pub units: T,
    /// All `stock.move`s of the lines, in any state, with the fields that [`super::poll::moves`] reads,
    /// `location_final_id` (since Odoo 18; `forecasted_location_id` since 20) and `move_dest_ids`.
    pub moves: T,
    /// The `stock.move.line`s of unplanned moves, as [`super::poll::moves`] reads them.
    pub picked: T,
}

/// Parses sales and returns them in the order of the list. For an order's id, `since` returns the time from which the
/// ledger counts shipments of that order.
///
/// If a line that a sale names is not in the list of lines, the result is an error. A sale without that line would
/// free its units.
pub fn read<T: AsRef<[u8]>>(
    lists: &SaleLists<T>,
    settings: &MoveSettings,
    since: impl Fn(&str) -> u64,
) -> Result<Vec<Result<PolledRecord, String>>, String> {
    let orders = all(lists.orders.as_ref())?;
    let records = SaleRecords {
        settings,
        lines: grouped(lists.lines.as_ref(), "order_id")?,
        products: by_id(lists.products.as_ref())?,
        units: by_id(lists.units.as_ref())?,
        moves: grouped(lists.moves.as_ref(), "sale_line_id")?,
        picked: picked(lists.picked.as_ref())?,
    };
    Ok(orders.iter().map(|order| records.sale(order, &since)).collect())
}

/// Reads the records of a list. A record that is listed twice is an error.
fn all(body: &[u8]) -> Result<Vec<Value>, String> {
    let records: Vec<Value> = json::read(body)?;
    let mut known = BTreeSet::new();
    let twice = records.iter().filter_map(|one| id(one).ok()).find(|id| !known.insert(*id));
    twice.map_or(Ok(records), |id| Err(format!("record {id} was told twice")))
}

/// Groups records by the id of another record in `field`.
fn grouped(body: &[u8], field: &str) -> Result<BTreeMap<u64, Vec<Value>>, String> {
    let mut groups: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
    for record in all(body)? {
        if let Some(other) = many2one(&record, field)? {
            groups.entry(other).or_default().push(record);
        }
    }
    Ok(groups)
}

fn by_id(body: &[u8]) -> Result<BTreeMap<u64, Value>, String> {
    all(body)?.into_iter().map(|record| Ok((id(&record)?, record))).collect()
}

/// Returns true if an order was copied to Odoo from another channel, which reports it too.
fn is_mirrored(order: &Value, settings: &MoveSettings) -> bool {
    settings.mirrored.iter().any(|(field, start)| match present(order, field) {
        Some(Value::String(text)) => !text.is_empty() && text.starts_with(start),
        // Numbers that were never set are 0.
        value => start.is_empty() && value.is_some_and(|value| value.as_u64() != Some(0)),
    })
}

/// All records except the sales.
struct SaleRecords<'a> {
    settings: &'a MoveSettings,
    /// Lines by the id of their order.
    lines: BTreeMap<u64, Vec<Value>>,
    products: BTreeMap<u64, Value>,
    units: BTreeMap<u64, Value>,
    /// Moves by the id of their order line.
    moves: BTreeMap<u64, Vec<Value>>,
    picked: Picked,
}

impl SaleRecords<'_> {
    fn sale(&self, order: &Value, since: &impl Fn(&str) -> u64) -> Result<PolledRecord, String> {
        let lines = id(order).ok().and_then(|id| self.lines.get(&id));
        let lines = lines.map(Vec::as_slice).unwrap_or_default();
        for named in order.get("order_line").and_then(Value::as_array).into_iter().flatten() {
            if !lines.iter().any(|line| line.get("id") == Some(named)) {
                return Err(format!("line {named} of the order was not told"));
            }
        }
        let moves: Vec<&Value> = lines.iter().flat_map(|line| self.moves_of(line)).collect();
        let outcome = if is_mirrored(order, self.settings) {
            Ok(Understood::Ignored("another channel's order".into()))
        } else {
            self.image(order, (lines, &moves), since)
        };
        Ok(PolledRecord::order(&json!({ "order": order, "lines": lines, "moves": moves }), outcome))
    }

    fn moves_of(&self, line: &Value) -> &[Value] {
        let moves = id(line).ok().and_then(|id| self.moves.get(&id));
        moves.map(Vec::as_slice).unwrap_or_default()
    }

    /// The whole image of an order that was created in Odoo.
    fn image(
        &self,
        order: &Value,
        (lines, moves): (&[Value], &[&Value]),
        since: &impl Fn(&str) -> u64,
    ) -> Result<Understood, String> {
        let id = id(order)?.to_string();
        let stage = match required(text(order, "state"), "state")? {
            "sale" | "done" => Stage::Holds,
            "cancel" => Stage::After,
            // A quotation that was once confirmed and then cancelled has moves, and may still hold units.
            "draft" | "sent" if moves.is_empty() => {
                return Ok(Understood::Ignored("a quotation holds no stock".into()));
            }
            "draft" | "sent" => Stage::Before,
            other => return Err(format!("the state {:?} is unknown", shortened(other))),
        };
        let changed = required(when(order, "write_date")?, "write_date")?;
        // A delivery may change without its order.
        let version = match newest_ms(moves.iter().copied()) {
            Some(newest) if newest > changed => newest,
            _ => stage.within_second(changed),
        };
        json::check_lines(lines.len())?;
        let since = since(&id);
        let lines = lines.iter().filter_map(|line| self.line(line, (stage, since)).transpose());
        let lines = lines.collect::<Result<_, _>>()?;
        Ok(Understood::Facts(vec![Fact::Image {
            order: id,
            version,
            whole: true,
            lines,
            traits: None,
        }]))
    }

    /// Parses a line. Returns `None` if the line has no goods: a section or a note has no product, and a delivery
    /// charge is a service.
    fn line(&self, line: &Value, at: (Stage, u64)) -> Result<Option<LineImage>, String> {
        let Some(product) = many2one(line, "product_id")? else { return Ok(None) };
        let goods = required(self.products.get(&product), "the line's product")?;
        if text(goods, "type").is_some_and(|kind| !GOODS.contains(&kind)) {
            return Ok(None);
        }
        Ok(Some(LineImage {
            id: id(line)?.to_string(),
            listing: Some(product.to_string()),
            quantity: json::quantity(self.held(line, (product, goods), at)?)?,
            ..LineImage::default()
        }))
    }

    /// The number of units that a line holds, including those that have left for it.
    fn held(
        &self,
        line: &Value,
        (product, goods): (u64, &Value),
        (stage, since): (Stage, u64),
    ) -> Result<i64, String> {
        let moves = self.moves_of(line);
        if moves.is_empty() {
            // The delivery is not planned yet.
            return if stage == Stage::Holds { self.ordered(line, goods) } else { Ok(0) };
        }
        let is_kit = !moves.iter().any(|one| many2one(one, "product_id") == Ok(Some(product)));
        let mut units: i64 = 0;
        for one in moves {
            let took = if self.has_left(one, since) {
                // A move that cannot be counted becomes a dead letter of its own and ships nothing.
                if is_kit { 1 } else { moved_units(one, &self.picked).unwrap_or(0) }
            } else if stage == Stage::Holds && self.is_to_leave(one)? {
                if is_kit { 1 } else { whole(one, "product_qty")?.max(0) }
            } else {
                0
            };
            units = units.saturating_add(took);
        }
        // The moves of a kit are those of its parts, which may be half a metre of something. They do not tell how
        // many kits have left, so all ordered kits are held.
        if is_kit && units > 0 { self.ordered(line, goods) } else { Ok(units) }
    }

    /// Returns true if a move has taken units out of the ledger's locations for its order, and the ledger counts that
    /// shipment.
    fn has_left(&self, one: &Value, since: u64) -> bool {
        text(one, "state") == Some("done")
            && done_units(one).is_ok_and(|units| units > 0.0)
            && matches!(way(one, self.settings), Ok(Ok((MovementKind::Fulfilment, ..))))
            && done_ms(one).is_ok_and(|done| done.saturating_add(LATE_MS) >= since)
    }

    /// Returns true if a move still has to take units out of the ledger's locations. Of several steps only one does.
    /// The last step may not be planned until the step before it is done.
    fn is_to_leave(&self, one: &Value) -> Result<bool, String> {
        if matches!(text(one, "state"), Some("done" | "cancel")) {
            return Ok(false);
        }
        let is_own = |field| -> Result<Option<bool>, String> {
            let place = many2one(one, field)?;
            Ok(place.map(|place| self.settings.location(place).is_some()))
        };
        let is_last = one.get("move_dest_ids").and_then(Value::as_array).is_none_or(Vec::is_empty);
        let leaves = is_own("location_id")? == Some(true)
            && (is_own("location_dest_id")? != Some(true)
                || is_last && is_own(renamed(one, &ENDS))? == Some(false));
        Ok(leaves && number(one, "product_qty")? > 0.0)
    }

    /// The number of units that a line asks for, in the product's unit of measure. One pack of twelve is twelve.
    fn ordered(&self, line: &Value, goods: &Value) -> Result<i64, String> {
        let unit = renamed(line, &["product_uom_id", "product_uom"]);
        let own = required(many2one(line, unit)?, unit)?;
        let kept = required(many2one(goods, "uom_id")?, "uom_id")?;
        if own == kept {
            return whole(line, "product_uom_qty");
        }
        // Until Odoo 18 the `factor` of a dozen is a twelfth, and `factor_inv` is its inverse.
        let factor = |unit| {
            let unit = required(self.units.get(&unit), "the unit")?;
            number(unit, renamed(unit, &["factor_inv", "factor"]))
        };
        converted(number(line, "product_uom_qty")?, factor(own)?, factor(kept)?)
    }
}
