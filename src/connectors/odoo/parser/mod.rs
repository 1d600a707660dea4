//! Parses Odoo's webhooks, and converts stock moves to movements of the ledger.
//!
//! | module | parses |
//! | --- | --- |
//! | `poll`, `stock` | moves without an order; the units on hand, free and incoming |
//! | `demand`, `tills` | the units that open moves take; the sales of Point of Sale |
//! | `sales`, `deliveries`, `order` | Odoo's sales, the deliveries of other channels' orders, and what both share |
//! | `catalogue`, `kits` | products; bills of materials |
//! | `tree` | the locations within others |

pub mod catalogue;
pub mod deliveries;
mod demand;
pub mod kits;
mod order;
pub mod poll;
pub mod sales;
pub mod stock;
#[cfg(test)]
pub(crate) mod tests;
pub mod tills;
mod tree;

use std::collections::{BTreeMap, BTreeSet};

use http::HeaderMap;
use parsing::json::{self, shortened};
use parsing::{ParseResult, Parsed, Verified, time};
use serde_json::Value;
use types::Amount;
use types::catalogue::CatalogueFact;
use types::erp::OrderDelivery;
use types::fact::Fact;
use types::movement::{MovementKind, StockMove};

pub use tree::LocationTree;

/// The name of the inventory adjustments that push quantities. It is sent as `inventory_name` in the call's context,
/// and becomes the `reference` of the resulting moves.
pub const OWN_ADJUSTMENT: &str = "stockraft";

/// The id of a move begins with this. A request to fetch such an id means the order of that move.
pub const MOVE_ID: &str = "stock.move/";

/// The settings of an Odoo database that are needed to understand its moves.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct MoveSettings {
    /// The ledger's location by the id of a `stock.location`. It includes the sublocations that are not named themselves.
    /// All other locations are outside.
    pub locations: BTreeMap<u64, String>,
    /// The tree of the database's locations, for sublocations.
    pub tree: LocationTree,
    /// The ids of the `stock.location`s where customers are.
    pub customers: BTreeSet<u64>,
    /// The marks of sales that were copied to Odoo from another channel: fields of `sale.order`, each with the prefix
    /// of its value. An empty prefix matches any value. One match is enough.
    pub mirrored: BTreeMap<String, String>,
    /// The fields of `mirrored` whose channels do not report returns.
    pub returns: BTreeSet<String>,
    /// True if the orders of other channels become deliveries.
    pub deliveries: bool,
    /// True if the database has an API from which orders can be fetched.
    pub fetches: bool,
    /// True if the database is polled. Facts that webhooks report only in part are then left to the polls.
    pub polled: bool,
    /// True if webhooks are sent before the database commits the change, as in Odoo 17 and 18.
    pub early: bool,
}

impl MoveSettings {
    /// The ledger's location of a `stock.location`; `None` of one that lies outside.
    #[must_use]
    pub fn location(&self, id: u64) -> Option<&String> {
        self.locations.get(&self.tree.nearest(id, &self.locations)?)
    }

    /// The ids of all `stock.location`s that are the ledger's.
    #[must_use]
    pub fn own_locations(&self) -> BTreeSet<u64> {
        self.tree.within(&self.locations)
    }
}

/// Parses a verified webhook from the action "Send Webhook Notification" of an automation rule. The body has the
/// record's chosen fields, `_model`, `_id` and `_action`. Odoo sends it once, without a delivery id.
#[must_use]
pub fn parse(_headers: &HeaderMap, body: Verified<'_>, settings: &MoveSettings) -> Parsed {
    let record: Value = match json::read(body.bytes()) {
        Ok(record) => record,
        Err(reason) => return Parsed::new("", json::dead(&reason)),
    };
    let model = text(&record, "_model").unwrap_or_default();
    let parse_result = match model {
        "" => Err("_model is missing".into()),
        "sale.order" => reload(&record),
        // The rule chooses the fields, and is the same for a deletion. So the product is fetched.
        "product.product" => id(&record).map(|id| {
            ParseResult::Facts(vec![Fact::Catalogue(CatalogueFact::Outdated {
                id: id.to_string(),
            })])
        }),
        "stock.move" if settings.deliveries && record.get("origin").is_none() => {
            Ok(ParseResult::Ignored("without its origin, only polling tells whose it is".into()))
        }
        "stock.move" if settings.polled && names_new_location(&record, settings) => {
            Ok(ParseResult::Ignored(
                "it is not known yet whether the location is one of yours: polling tells".into(),
            ))
        }
        // The move's transaction may still be rolled back. A stock reading right after the webhook would also find the
        // old quantity, and cause a wrong correction.
        "stock.move" if settings.early && settings.polled => Ok(ParseResult::Ignored(
            "this version tells of a move before it is final, and polling tells it after that"
                .into(),
        )),
        "stock.move" if settings.fetches && is_reported_by_order(&record, settings) => {
            let order = id(&record).map(|id| format!("{MOVE_ID}{id}"));
            order.map(|order| ParseResult::Facts(vec![Fact::Reload { order, version: 0 }]))
        }
        "stock.move" if is_unplanned(&record) => {
            let reason = "only a poll has the units and the sale of a move that was not planned";
            if settings.polled {
                Ok(ParseResult::Ignored(reason.into()))
            } else {
                Err(format!("{reason}. Connect Odoo with an API key, or record it by hand"))
            }
        }
        "stock.move" => moved(&record, settings, &Picked::new()).map(ParseResult::from),
        "stock.quant" => Ok(ParseResult::Ignored(
            "one quant is a part of what is there; polling adds them up".into(),
        )),
        other => Err(format!("the model {:?} is unknown", shortened(other))),
    };
    Parsed::new(model, parse_result.unwrap_or_else(|reason| json::dead(&reason)))
}

/// The webhook holds only the ids of an order's lines, so the order must be fetched. `write_date` is not usable as a
/// version, if it is sent at all: it has whole seconds, and a quotation may be created and confirmed within one.
fn reload(record: &Value) -> Result<ParseResult, String> {
    let order = id(record)?.to_string();
    Ok(ParseResult::Facts(vec![Fact::Reload { order, version: 0 }]))
}

/// Returns true if a move is a shipment or a return of a sale or a delivery. It is booked with its order, which alone
/// says whether another channel reports it too.
fn is_reported_by_order(record: &Value, settings: &MoveSettings) -> bool {
    let is_delivery = text(record, "origin").and_then(OrderDelivery::order_of).is_some();
    (is_delivery || present(record, "sale_line_id").is_some())
        && text(record, "state") == Some("done")
        && matches!(
            way(record, settings),
            Ok(Ok((MovementKind::Fulfilment | MovementKind::Return, ..)))
        )
}

/// Returns true if a move starts or ends at a location whose position in the tree was not read yet.
pub(super) fn names_new_location(record: &Value, settings: &MoveSettings) -> bool {
    ["location_id", "location_dest_id"].into_iter().any(|field| {
        let place = many2one(record, field).ok().flatten();
        place.is_some_and(|place| {
            let is_named =
                settings.locations.contains_key(&place) || settings.customers.contains(&place);
            !is_named && settings.tree.may_be_anywhere(place)
        })
    })
}

/// The ledger's movements for a `stock.move`.
enum OdooMove {
    /// One movement.
    Moved(StockMove),
    /// Two movements for a single step in Odoo. A move between two of the ledger's locations is a transfer and its
    /// receipt, because a transfer is under way until it is received. A move to a customer without an order is a sale
    /// and its shipment, because a shipment takes units that a sale has committed.
    Twice(StockMove, StockMove),
    /// No movement, for this reason.
    Nothing(&'static str),
}

impl From<OdooMove> for ParseResult {
    fn from(movement: OdooMove) -> Self {
        match movement {
            OdooMove::Moved(moved) => Self::Facts(vec![Fact::Moved(moved)]),
            OdooMove::Twice(first, then) => {
                Self::Facts(vec![Fact::Moved(first), Fact::Moved(then)])
            }
            OdooMove::Nothing(reason) => Self::Ignored(reason.into()),
        }
    }
}

/// The number of units that each move moved, in the product's unit of measure, from its `stock.move.line`s.
type Picked = BTreeMap<u64, f64>;

fn picked(lines: &[u8]) -> Result<Picked, String> {
    let mut picked = Picked::new();
    for line in json::read::<Vec<Value>>(lines)? {
        let one = required(many2one(&line, "move_id")?, "move_id")?;
        *picked.entry(one).or_default() += number(&line, "quantity_product_uom")?;
    }
    Ok(picked)
}

/// Returns true if a move was added to a delivery or created while the delivery was carried out. Its demand is then 0
/// in every unit of measure.
#[must_use]
pub fn is_unplanned(record: &Value) -> bool {
    let demand = |field| record.get(field).and_then(Value::as_f64);
    let is_none = |field| demand(field).is_some_and(|units| units.abs() < f64::EPSILON);
    is_none("product_qty") && is_none("product_uom_qty")
}

/// Parses a `stock.move` from a webhook or an API answer.
fn moved(record: &Value, settings: &MoveSettings, picked: &Picked) -> Result<OdooMove, String> {
    if required(text(record, "state"), "state")? != "done" {
        return Ok(OdooMove::Nothing("a move that is not done has moved nothing"));
    }
    // This program's own pushes are in the ledger already and must not be counted again.
    if text(record, "reference").is_some_and(|name| name.starts_with(OWN_ADJUSTMENT))
        && record.get("is_inventory") != Some(&Value::Bool(false))
    {
        return Ok(OdooMove::Nothing("an adjustment by which a quantity was pushed"));
    }
    let id = id(record)?;
    let product = required(many2one(record, "product_id")?, "product_id")?;
    let (kind, location, to_location) = match way(record, settings)? {
        Ok(way) => way,
        Err(reason) => return Ok(OdooMove::Nothing(reason)),
    };
    let mut units = moved_units(record, picked)?;
    // Without polls no rounding is corrected, so a part of a unit that leaves takes the whole unit.
    let leaves = !matches!(kind, MovementKind::Receipt | MovementKind::Return);
    if leaves && !settings.polled && has_fraction(exact_units(record, picked)?) {
        units += 1;
    }
    let version = done_ms(record)?;
    let is_count = settings.polled
        && record.get("is_inventory") == Some(&Value::Bool(true))
        && matches!(kind, MovementKind::Receipt | MovementKind::Adjustment);
    if units == 0 && !is_count {
        return Ok(OdooMove::Nothing("a move of no units"));
    }
    let quantity = if kind == MovementKind::Adjustment { -units } else { units };
    let is_purchase = kind == MovementKind::Receipt && !is_count;
    let reference = if is_purchase { document(record) } else { text(record, "origin") };
    let reference = reference.map(|name| json::name("origin", name));
    let moved = StockMove {
        id: format!("{MOVE_ID}{id}"),
        kind,
        listing: Some(product.to_string()),
        sku: None,
        quantity,
        location: Some(location.clone()),
        to_location: to_location.cloned(),
        reference: reference.transpose()?,
        // Without an API, the sale is not reported before its shipment.
        own_order: kind == MovementKind::Fulfilment && is_ordered(record)? && settings.fetches,
        version,
        is_count,
    };
    if kind == MovementKind::Fulfilment && !moved.own_order {
        let sold = StockMove {
            id: StockMove::sale_id(&moved.id),
            kind: MovementKind::Sale,
            ..moved.clone()
        };
        return Ok(OdooMove::Twice(sold, moved));
    }
    if to_location.is_none() {
        return Ok(OdooMove::Moved(moved));
    }
    // Several moves may share an origin. The move's id as reference makes sure that the receipt finds this transfer
    // and no other.
    let left = StockMove { reference: Some(moved.id.clone()), ..moved };
    let arrived = StockMove {
        id: format!("{}/arrived", left.id),
        kind: MovementKind::Receipt,
        location: to_location.cloned(),
        to_location: None,
        ..left.clone()
    };
    Ok(OdooMove::Twice(left, arrived))
}

/// The name of the document for which a move was made, such as a purchase order; or else that of its transfer.
fn document(record: &Value) -> Option<&str> {
    text(record, "origin").or_else(|| text(record, "reference"))
}

/// How a move is booked: its kind, its location, and the destination if it is a transfer.
type Way<'a> = (MovementKind, &'a String, Option<&'a String>);

/// Finds out from the two ends of a completed move how to book it, or why the ledger ignores it.
fn way<'a>(
    record: &Value,
    settings: &'a MoveSettings,
) -> Result<Result<Way<'a>, &'static str>, String> {
    let end = |field| required(many2one(record, field)?, field);
    let (from, to) = (end("location_id")?, end("location_dest_id")?);
    Ok(Ok(match (settings.location(from), settings.location(to)) {
        (None, None) => return Ok(Err("it moves outside of your locations")),
        (Some(source), Some(destination)) if source == destination => {
            return Ok(Err("it moves within one of your locations"));
        }
        (Some(source), Some(destination)) => (MovementKind::Transfer, source, Some(destination)),
        (None, Some(destination)) if settings.customers.contains(&from) || is_put_back(record) => {
            (MovementKind::Return, destination, None)
        }
        (None, Some(destination)) => (MovementKind::Receipt, destination, None),
        // Goods that are packed outside of the ledger's locations have left the ledger for their order.
        (Some(source), None) if settings.customers.contains(&to) || is_ordered(record)? => {
            (MovementKind::Fulfilment, source, None)
        }
        (Some(source), None) => (MovementKind::Adjustment, source, None),
    }))
}

/// Returns true if a move takes back goods that had left for a sale.
fn is_put_back(record: &Value) -> bool {
    ["sale_line_id", "origin_returned_move_id"].iter().all(|field| present(record, field).is_some())
}

/// The time at which a move was completed.
fn done_ms(record: &Value) -> Result<u64, String> {
    match when(record, "date")? {
        Some(done) => Ok(done),
        None => required(when(record, "write_date")?, "date"),
    }
}

/// The whole units that a move moved, rounded down.
fn moved_units(record: &Value, picked: &Picked) -> Result<i64, String> {
    json::quantity(rounded_down(exact_units(record, picked)?)?)
}

/// The number of units that a move moved, in the product's unit of measure. `quantity` is in the move's own unit. The
/// demand is given in both units, which gives the factor between them. If a move had no demand, its lines are
/// counted.
fn exact_units(record: &Value, picked: &Picked) -> Result<f64, String> {
    let (factor, quantity) = (unit_factor(record)?, done_units(record)?);
    if is_unplanned(record) && quantity > 0.0 {
        return required(picked.get(&id(record)?).copied(), "what its lines moved");
    }
    Ok(quantity * factor)
}

/// The units of the product in one unit of a move.
fn unit_factor(record: &Value) -> Result<f64, String> {
    let demand = |field| chosen(record, field).and_then(|()| number(record, field));
    Ok(factor(demand("product_qty")?, demand("product_uom_qty")?))
}

/// The factor between two units of measure, if `units` of the first are as much as `others` of the second.
fn factor(units: f64, others: f64) -> f64 {
    // If nothing was moved, the demand may be 0 in both units.
    if (units - others).abs() < f64::EPSILON { 1.0 } else { units / others }
}

fn amount(units: f64) -> Result<Amount, String> {
    json::amount(units).ok_or_else(|| "a quantity is out of range".into())
}

fn rounded_down(units: f64) -> Result<i64, String> {
    json::whole_units(units).ok_or_else(|| "a quantity is out of range".into())
}

/// Returns true if a quantity has a part of a unit. Sums of floats are not exact.
fn has_fraction(units: f64) -> bool {
    (units - units.round()).abs() > 1e-6
}

/// Returns true if a move delivers a line of an order. Goods that are sold over the counter or given away have no
/// such line.
fn is_ordered(record: &Value) -> Result<bool, String> {
    chosen(record, "sale_line_id")?;
    Ok(many2one(record, "sale_line_id")?.is_some())
}

/// Checks that a required field of a move was sent. The person who creates the webhook's rule chooses which fields it
/// sends.
fn chosen(record: &Value, field: &str) -> Result<(), String> {
    let chosen = record.get(field).map(|_| ());
    chosen.ok_or_else(|| format!("{field} is missing: choose it among the fields of the move"))
}

/// The internal reference of a record's product. Its display name begins with it: `[TEE-M] Tee`.
fn code(record: &Value) -> Result<Option<String>, String> {
    let name = present(record, "product_id").and_then(|product| product.get(1)?.as_str());
    let code = name.and_then(|name| name.strip_prefix('[')?.split_once(']'));
    json::sku(code.map(|(code, _)| code))
}

/// Returns true if Odoo keeps the stock of a `product.product`. Until Odoo 17 such goods have the type `product`.
fn is_storable(product: &Value) -> bool {
    present(product, "is_storable").is_some() || text(product, "type") == Some("product")
}

/// Returns a field if it has a value. Odoo writes an empty field as `false`.
fn present<'a>(record: &'a Value, field: &str) -> Option<&'a Value> {
    record.get(field).filter(|value| !matches!(value, Value::Null | Value::Bool(false)))
}

fn required<T>(value: Option<T>, field: &str) -> Result<T, String> {
    value.ok_or_else(|| format!("{field} is missing"))
}

fn text<'a>(record: &'a Value, field: &str) -> Option<&'a str> {
    present(record, field)?.as_str().filter(|text| !text.is_empty())
}

/// The record's own id. A webhook always sends it as `_id`, whichever fields were chosen.
fn id(record: &Value) -> Result<u64, String> {
    let id = present(record, "id").or_else(|| present(record, "_id"));
    required(id.and_then(Value::as_u64), "id")
}

/// The name under which a record has a field that Odoo renamed. `names` begins with the current name.
fn renamed<'a>(record: &Value, names: &[&'a str]) -> &'a str {
    let present = names.iter().find(|name| record.get(**name).is_some());
    present.or(names.first()).copied().unwrap_or_default()
}

/// The units that a move moved, in its own unit of measure. The field is `quantity_done` until Odoo 16.
fn done_units(record: &Value) -> Result<f64, String> {
    number(record, renamed(record, &["quantity", "quantity_done"]))
}

/// The id of another record. A webhook sends only the id, an API answer the id and the name.
fn many2one(record: &Value, field: &str) -> Result<Option<u64>, String> {
    let Some(value) = present(record, field) else { return Ok(None) };
    let id = value.as_u64().or_else(|| value.get(0)?.as_u64());
    id.map(Some).ok_or_else(|| format!("{field} names no record"))
}

/// Reads a quantity. Odoo sends all quantities as floating point numbers, even those of goods that are counted in
/// pieces.
fn number(record: &Value, field: &str) -> Result<f64, String> {
    required(present(record, field).and_then(Value::as_f64), field)
}

/// Reads the whole units of a quantity. The free quantity of a poll keeps the rest off sale.
fn whole(record: &Value, field: &str) -> Result<i64, String> {
    rounded_down(number(record, field)?).map_err(|reason| format!("{field}: {reason}"))
}

/// Reads a time. Odoo's times are in UTC and have no offset.
fn when(record: &Value, field: &str) -> Result<Option<u64>, String> {
    let Some(value) = present(record, field) else { return Ok(None) };
    let text = value.as_str().ok_or_else(|| format!("{field} is no text"))?;
    time::utc(text).map(Some).map_err(|reason| format!("{field}: {reason}"))
}
