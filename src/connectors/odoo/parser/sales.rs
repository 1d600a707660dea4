//! Parses sales from several lists of records that Odoo's API returns. Odoo renamed some fields, so each record is
//! read by the names that it has.
//!
//! Webhooks and polls both lead here, so this is the one place that says whether a sale is a copy.

use std::collections::BTreeMap;

use parsing::ParseResult;
use parsing::json::shortened;
use parsing::originals::{Originals, order_name};
use parsing::poll::PolledRecord;
use serde_json::{Value, json};
use types::erp::ErpOrigin;
use types::order::{LineImage, OrderTraits, OriginalNumber};

use super::order::{OrderImage, all, grouped};
use super::poll::polled_move;
use super::{
    MoveSettings, Picked, code, done_ms, id, is_reported_by_order, many2one, picked, present,
    required, text, when, whole,
};

/// The fields in which a connector writes the number of the original, besides those that the config names.
pub const REFERENCES: [&str; 2] = ["client_order_ref", "origin"];

/// The lists that describe some sales. Request them one after the other, beginning with the sales.
#[derive(Clone, Debug, Default)]
pub struct SaleLists<T> {
    /// `sale.order`: `id`, `name`, `state`, `order_line`, `date_order`, `write_date`, the [`REFERENCES`], and the fields
    /// in [`MoveSettings::mirrored`].
    pub orders: T,
    /// The `sale.order.line`s of the sales: `id`, `order_id`, `product_id`, `product_uom_qty`.
    pub lines: T,
    /// All `stock.move`s of the lines, in any state, with the fields that [`super::poll::moves`] reads,
    /// `location_final_id` (since Odoo 18; `forecasted_location_id` since 20) and `move_dest_ids`.
    pub moves: T,
    /// The `stock.move.line`s of unplanned moves, as [`super::poll::moves`] reads them.
    pub picked: T,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sale {
    /// The sale with its shipments and returns.
    pub order: PolledRecord,
    /// The sale's newer shipments and returns as separate records, unless the sale is marked as a copy. Each publishes
    /// a message, and is recorded even if the sale cannot be.
    pub moves: Vec<PolledRecord>,
}

/// Parses sales and returns them in the order of the list. Moves that were done before `newer_ms` are left out of
/// [`Sale::moves`].
///
/// If a line that a sale names is not in the list of lines, the result is an error. A sale without that line would
/// free its units.
pub fn read<T: AsRef<[u8]>>(
    lists: &SaleLists<T>,
    settings: &MoveSettings,
    newer_ms: u64,
) -> Result<Vec<Result<Sale, String>>, String> {
    let orders = all(lists.orders.as_ref())?;
    let records = SaleRecords {
        settings,
        lines: grouped(lists.lines.as_ref(), "order_id")?,
        moves: grouped(lists.moves.as_ref(), "sale_line_id")?,
        picked: picked(lists.picked.as_ref())?,
    };
    Ok(orders.iter().map(|order| records.sale(order, newer_ms)).collect())
}

/// The text of a field. That of a field which names another record, such as a sales team, is that record's name.
fn shown(order: &Value, field: &str) -> Option<String> {
    match present(order, field)? {
        Value::String(text) => Some(text.clone()).filter(|text| !text.is_empty()),
        Value::Array(named) => named.last().map(|last| last.as_str().unwrap_or_default().into()),
        // Numbers that were never set are 0.
        other => (other.as_u64() != Some(0)).then(|| other.to_string()),
    }
}

/// Says by its marks whether a connector copied an order from another channel.
fn origin(order: &Value, settings: &MoveSettings) -> ErpOrigin {
    let marks = settings.mirrored.iter();
    let marks = marks
        .filter(|(field, start)| shown(order, field).is_some_and(|text| text.starts_with(*start)));
    match marks.map(|(field, _)| settings.returns.contains(field)).min() {
        None => ErpOrigin::Unmarked,
        Some(false) => ErpOrigin::Marked,
        Some(true) => ErpOrigin::MarkedWithReturns,
    }
}

/// The numbers that an order may have on another channel. The order's own name is left out if it comes from Odoo's
/// default sequence, such as `S00023`.
fn originals(order: &Value, settings: &MoveSettings) -> Vec<OriginalNumber> {
    let is_given = |name: &str| {
        let number = name.strip_prefix("SO").or_else(|| name.strip_prefix('S'));
        !number.is_some_and(|number| number.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let name = text(order, "name").is_some_and(is_given).then_some("name");
    let mut found = Originals::default();
    for field in settings.mirrored.keys().map(String::as_str).chain(REFERENCES).chain(name) {
        found.add_reference(field, &shown(order, field).unwrap_or_default());
    }
    found.0
}

/// A line as it was ordered; `None` for a section or a note.
fn ordered(line: &Value) -> Option<LineImage> {
    Some(LineImage {
        listing: Some(many2one(line, "product_id").ok()??.to_string()),
        sku: code(line).ok()?,
        quantity: whole(line, "product_uom_qty").ok().filter(|units| *units >= 0)?,
        ..LineImage::default()
    })
}

/// All records except the sales.
struct SaleRecords<'a> {
    settings: &'a MoveSettings,
    /// Lines by the id of their order.
    lines: BTreeMap<u64, Vec<Value>>,
    /// Moves by the id of their order line.
    moves: BTreeMap<u64, Vec<Value>>,
    picked: Picked,
}

impl SaleRecords<'_> {
    fn sale(&self, order: &Value, newer_ms: u64) -> Result<Sale, String> {
        let lines = id(order).ok().and_then(|id| self.lines.get(&id));
        let lines = lines.map(Vec::as_slice).unwrap_or_default();
        for named in order.get("order_line").and_then(Value::as_array).into_iter().flatten() {
            if !lines.iter().any(|line| line.get("id") == Some(named)) {
                return Err(format!("line {named} of the order was not returned"));
            }
        }
        let moves: Vec<&Value> = lines.iter().flat_map(|line| self.moves_of(line)).collect();
        let raw = json!({ "order": order, "lines": lines, "moves": moves });
        let is_own = origin(order, self.settings) == ErpOrigin::Unmarked;
        let newer = moves.iter().filter(|one| {
            is_own
                && is_reported_by_order(one, self.settings)
                && done_ms(one).is_ok_and(|at| at >= newer_ms)
        });
        Ok(Sale {
            order: PolledRecord::order(&raw, self.image(order, lines, &moves)),
            moves: newer.map(|one| polled_move(one, self.settings, &self.picked)).collect(),
        })
    }

    fn moves_of(&self, line: &Value) -> &[Value] {
        let moves = id(line).ok().and_then(|id| self.moves.get(&id));
        moves.map(Vec::as_slice).unwrap_or_default()
    }

    fn image(
        &self,
        order: &Value,
        lines: &[Value],
        moves: &[&Value],
    ) -> Result<ParseResult, String> {
        match required(text(order, "state"), "state")? {
            // A quotation that was once confirmed and then cancelled has moves, and may have shipped units.
            "draft" | "sent" if moves.is_empty() => {
                return Ok(ParseResult::Ignored("a quotation holds no stock".into()));
            }
            "draft" | "sent" | "sale" | "done" | "cancel" => {}
            other => return Err(format!("the state {:?} is unknown", shortened(other))),
        }
        let mut image = OrderImage::new(self.settings, &self.picked);
        for line in lines {
            let (id, own) = (id(line)?, many2one(line, "product_id")?);
            let id_of = |product| {
                if own == Some(product) { id.to_string() } else { format!("{id}/{product}") }
            };
            image.add(self.moves_of(line), id_of)?;
        }
        let is_delivered = |one: &&Value| {
            let to = many2one(one, "location_dest_id").ok().flatten();
            text(one, "state") == Some("done")
                && to.is_some_and(|to| self.settings.customers.contains(&to))
        };
        let originals = originals(order, self.settings);
        image.erp.order.origin = origin(order, self.settings);
        image.erp.order.has_shipped = !image.erp.moves.is_empty() || moves.iter().any(is_delivered);
        image.erp.order.is_cancelled_after_picking = text(order, "state") == Some("cancel")
            && image.erp.order.has_shipped
            && !moves.iter().any(is_delivered);
        if !originals.is_empty() {
            image.erp.order.ordered = lines.iter().filter_map(ordered).collect();
        }
        let placed = when(order, "date_order")?.unwrap_or(0);
        let changed = required(when(order, "write_date")?, "write_date")?;
        let id = id(order)?.to_string();
        let name = order.get("name").and_then(|name| order_name(name, &id));
        image.finish(id, changed, OrderTraits { placed, originals, name, ..OrderTraits::default() })
    }
}
