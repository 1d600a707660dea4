//! Parses the stock of products: the units on hand, the free ones, and those that are on their way.
//!
//! A product has a quant for each lot, package and shelf. The free units are their sum less those of expired lots, and less a
//! [`Deduction`]. The open moves say for whom units are deducted.

use std::collections::{BTreeMap, BTreeSet};

use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, json};
use serde_json::{Value, json};
use types::Amount;
use types::erp::{ErpFact, FreeStock, OnHand, OpenMove, OrderDelivery, OrderedAmount};
use types::fact::Fact;
use types::limits::QUANTITY_MAX;

use super::order::ENDS;
use super::poll::{newest_ms, polled};
use super::tills::TillSale;
use super::{
    MOVE_ID, MoveSettings, demand, document, id, is_storable, many2one, number, present, renamed,
    required, rounded_down, text, unit_factor, when, whole,
};

const TOPIC: &str = "poll/stock.quant";
/// Steps within one location of the ledger that are followed to their order: pick, pack and ship.
const STEPS_MAX: usize = 3;

/// The lists that describe the stock of some products.
#[derive(Clone, Debug, Default)]
pub struct StockLists<T> {
    /// `product.product`: `id`, `default_code`, `active` and `is_storable` (`type` until Odoo 17).
    pub products: T,
    /// All their `stock.quant`s: `id`, `product_id`, `location_id`, `lot_id`, `quantity`, `reserved_quantity`, `write_date`.
    pub quants: T,
    /// The quants of expired lots: `id`.
    pub expired: T,
    /// Their open `stock.move`s that begin at the ledger's locations, at a vendor, or at another place of the company: `id`,
    /// `product_id`, `product_qty`, `product_uom_qty`, `quantity` (`reserved_availability` until Odoo 16), `location_id`,
    /// `location_dest_id`, `location_final_id` (since Odoo 18), `move_dest_ids`, `sale_line_id`, `origin`, `reference` and
    /// `origin_returned_move_id`.
    pub moves: T,
    /// The units that are not free, besides the expired ones.
    pub deduction: Deduction,
}

/// The units that are on hand and not free.
#[derive(Clone, Debug, Default)]
pub enum Deduction {
    /// The reserved units, as in Odoo's `free_qty`.
    #[default]
    Reserved,
    /// All confirmed outgoing demand, and these sales of tills.
    Demand(Vec<TillSale>),
}

/// A product at a location of the ledger.
pub(super) type ProductAtLocation<'a> = (u64, &'a str);

/// The records of a [`ProductAtLocation`], added up.
#[derive(Default)]
struct PlaceStock<'a> {
    quants: Vec<&'a Value>,
    on_hand: f64,
    reserved: f64,
    /// The units that open moves take, reserved or not; 0 if only reservations are deducted.
    demand: f64,
    /// The units that tills have sold.
    sold: f64,
    /// Unreserved expired units, by lot or by quant.
    expired: BTreeMap<u64, f64>,
    /// The parts of units that `reservations` leave out.
    other: Amount,
    ordered: OrderedAmount,
    reservations: Vec<OpenMove>,
    promised: Vec<OpenMove>,
    incoming: Vec<OpenMove>,
}

/// Parses the stock of some products. The last record has the quantities of all of them.
pub fn read<T: AsRef<[u8]>>(
    lists: &StockLists<T>,
    settings: &MoveSettings,
) -> Result<RecordsPage, String> {
    let list = |body: &T| json::read::<Vec<Value>>(body.as_ref());
    let (quants, moves) = (list(&lists.quants)?, list(&lists.moves)?);
    let expired: BTreeSet<u64> = list(&lists.expired)?.iter().flat_map(id).collect();
    let mut page = RecordsPage { newest_ms: newest_ms(&quants), ..RecordsPage::default() };
    let mut places: BTreeMap<ProductAtLocation<'_>, PlaceStock<'_>> = BTreeMap::new();
    for quant in &quants {
        let expired_as =
            id(quant).ok().filter(|id| expired.contains(id)).map(|id| match lists.deduction {
                Deduction::Reserved => id,
                // A negative quant offsets the same lot on another shelf.
                Deduction::Demand(_) => many2one(quant, "lot_id").ok().flatten().unwrap_or(id),
            });
        // A quant that cannot be read is not offered.
        let added = place(quant, "location_id", settings).and_then(|place| {
            place.map_or(Ok(()), |place| places.entry(place).or_default().add(quant, expired_as))
        });
        page.records.extend(added.err().map(|reason| polled(TOPIC, quant, Err(reason))));
    }
    for (place, stock) in &places {
        page.records.push(polled(TOPIC, &json!(stock.quants), stock.shown(*place)));
    }
    let by_id: BTreeMap<u64, &Value> =
        moves.iter().filter_map(|one| Some((id(one).ok()?, one))).collect();
    let (demands, sales) = match &lists.deduction {
        Deduction::Reserved => (BTreeMap::new(), &[][..]),
        Deduction::Demand(sales) => (demand::by_move(&by_id, settings), sales.as_slice()),
    };
    for sale in sales {
        // A till that names no location is taken to sell from the first one.
        let from = sale.location.or_else(|| settings.locations.keys().next().copied());
        if let Some(location) = from.and_then(|id| settings.location(id)) {
            places.entry((sale.product, location.as_str())).or_default().sell(sale);
        }
    }
    // Concurrent transactions can leave a quant with a reservation that no move has. It is no demand.
    let mut is_demand_known = matches!(lists.deduction, Deduction::Demand(_));
    for one in &moves {
        let taken = id(one).ok().and_then(|id| demands.get(&id).copied());
        // The reservation of a move that cannot be read is in its quants, and so not free either.
        is_demand_known &= add_move(&mut places, one, taken, &by_id, settings).is_ok();
    }
    let locations: BTreeSet<&String> = settings.locations.values().collect();
    let mut rows = Vec::new();
    for product in list(&lists.products)?.iter().filter(|one| is_storable(one)) {
        let (id, sku) = id_and_code(product)?;
        let is_archived = product.get("active") == Some(&Value::Bool(false));
        for location in &locations {
            let stock = places.remove(&(id, location.as_str())).unwrap_or_default();
            let (listing, sku, location) = (id.to_string(), sku.clone(), (*location).clone());
            let (units, free) =
                (bounded(stock.on_hand), Some(stock.free(is_archived, is_demand_known)));
            rows.push(OnHand { listing, sku, location, units, free });
        }
    }
    let understood = ParseResult::Facts(vec![Fact::Erp(ErpFact::OnHand { began: 0, rows })]);
    let raw = lists.products.as_ref().to_vec();
    page.records.push(PolledRecord { topic: TOPIC, raw, understood });
    Ok(page)
}

/// The codes of those products that keep stock, by id.
pub(crate) fn codes(products: &[Value]) -> Result<BTreeMap<u64, Option<String>>, String> {
    products.iter().filter(|one| is_storable(one)).map(id_and_code).collect()
}

fn id_and_code(product: &Value) -> Result<(u64, Option<String>), String> {
    Ok((id(product)?, json::sku(text(product, "default_code")).ok().flatten()))
}

/// The product of a record, and the ledger's location in one of its fields; `None` if that lies outside of the ledger.
pub(super) fn place<'a>(
    record: &Value,
    field: &str,
    settings: &'a MoveSettings,
) -> Result<Option<ProductAtLocation<'a>>, String> {
    let location = required(many2one(record, field)?, field)?;
    let product = required(many2one(record, "product_id")?, "product_id")?;
    Ok(settings.location(location).map(|location| (product, location.as_str())))
}

/// Converts a sum of units to an `Amount`, clamped to `QUANTITY_MAX` in both directions.
fn bounded(units: f64) -> Amount {
    json::amount(units).unwrap_or_default().clamp((-QUANTITY_MAX).into(), QUANTITY_MAX.into())
}

/// The ids of the moves that take the goods of a move further.
pub(super) fn next_steps(one: &Value) -> impl Iterator<Item = u64> {
    let ids = one.get("move_dest_ids").and_then(Value::as_array);
    ids.into_iter().flatten().filter_map(Value::as_u64)
}

/// Returns true if the ledger commits the units of a move with its order. Before Odoo 18 only the last step names the order.
pub(super) fn is_committed(
    one: &Value,
    moves: &BTreeMap<u64, &Value>,
    settings: &MoveSettings,
) -> bool {
    let mut step = one;
    for _ in 0..STEPS_MAX {
        let is_delivery = text(step, "origin").and_then(OrderDelivery::order_of).is_some();
        if is_delivery || present(step, "sale_line_id").is_some() {
            return true;
        }
        let stays =
            place(step, "location_id", settings) == place(step, "location_dest_id", settings);
        match next_steps(step).find_map(|id| moves.get(&id)) {
            Some(next) if stays => step = next,
            _ => break,
        }
    }
    false
}

/// The units that an open move has reserved, in the product's unit of measure.
pub(super) fn reserved_units(one: &Value) -> Result<f64, String> {
    Ok(number(one, renamed(one, &["quantity", "reserved_availability"]))? * unit_factor(one)?)
}

/// Adds an open move to the place where it takes units, or to the one that expects them. Without a `demand`, it takes its
/// reserved units.
fn add_move<'a>(
    places: &mut BTreeMap<ProductAtLocation<'a>, PlaceStock<'_>>,
    one: &Value,
    demand: Option<f64>,
    moves: &BTreeMap<u64, &Value>,
    settings: &'a MoveSettings,
) -> Result<(), String> {
    let open = |name: Option<&str>, units: i64| -> Result<Option<OpenMove>, String> {
        let reference = json::name("reference", name.unwrap_or_default()).unwrap_or_default();
        let id = format!("{MOVE_ID}{}", id(one)?);
        Ok((json::quantity(units)? > 0).then_some(OpenMove { id, reference, units }))
    };
    if let Some(from) = place(one, "location_id", settings)? {
        let (reserved, stock) = (reserved_units(one)?, places.entry(from).or_default());
        let taken = demand.unwrap_or(reserved);
        stock.demand += demand.unwrap_or_default();
        if is_committed(one, moves, settings) {
            let planned = json::quantity(whole(one, "product_qty")?)?;
            let units = demand.map_or(planned, |units| planned.min(bounded(units).floor()));
            stock.ordered.units += units;
            stock.ordered.remainders += (bounded(taken) - units).positive();
        } else {
            let (held, name) = (reserved.min(taken), text(one, "reference"));
            stock.reservations.extend(open(name, rounded_down(held)?)?);
            stock.other += bounded(held).remainder();
            stock.promised.extend(open(name, bounded(taken - held).ceil())?);
        }
        return Ok(());
    }
    // Since Odoo 18 the next step of a receipt is planned when the step before it is done.
    let last = renamed(one, &ENDS);
    let to = match place(one, "location_dest_id", settings)? {
        None if next_steps(one).next().is_none() && present(one, last).is_some() => {
            place(one, last, settings)?
        }
        to => to,
    };
    if let Some(to) = to
        && present(one, "origin_returned_move_id").is_none()
    {
        let receipt = open(document(one), whole(one, "product_qty")?)?;
        places.entry(to).or_default().incoming.extend(receipt);
    }
    Ok(())
}

impl<'a> PlaceStock<'a> {
    /// Adds a quant. It is negative if more was shipped than was known to be there.
    fn add(&mut self, quant: &'a Value, expired_as: Option<u64>) -> Result<(), String> {
        let (units, reserved) = (number(quant, "quantity")?, number(quant, "reserved_quantity")?);
        json::quantity(rounded_down(units.abs().max(reserved.abs()))?)?;
        self.quants.push(quant);
        self.on_hand += units;
        self.reserved += reserved;
        if let Some(key) = expired_as {
            *self.expired.entry(key).or_default() += units - reserved;
        }
        Ok(())
    }

    /// Adds the sales of a till's session as a reservation.
    fn sell(&mut self, sale: &TillSale) {
        let (id, sold) =
            (format!("{}{}", OpenMove::TILL_PREFIX, sale.session), bounded(sale.units));
        let (reference, units) = (sale.reference.clone(), sold.floor());
        self.reservations.extend((units > 0).then_some(OpenMove { id, reference, units }));
        self.other += sold.remainder();
        self.sold += sale.units;
    }

    fn shown(&self, (product, location): ProductAtLocation<'_>) -> Result<ParseResult, String> {
        let mut version = 0;
        for quant in &self.quants {
            version = version.max(required(when(quant, "write_date")?, "write_date")?);
        }
        Ok(ParseResult::Facts(vec![Fact::Shown {
            listing: product.to_string(),
            sku: None,
            location: Some(location.to_string()),
            quantity: bounded(self.on_hand).floor(),
            version,
        }]))
    }

    fn free(self, is_archived: bool, is_demand_known: bool) -> FreeStock {
        let expired: f64 = self.expired.values().map(|units| units.max(0.0)).sum();
        let taken = if is_demand_known || self.demand > self.reserved.max(0.0) {
            self.demand
        } else {
            self.reserved
        };
        let units = bounded(self.on_hand - taken - self.sold - expired).positive();
        let mut free = FreeStock {
            units,
            reservations: self.reservations,
            expired: bounded(expired),
            other: self.other,
            ordered: Some(self.ordered).filter(|ordered| ordered.remainders > 0),
            incoming: self.incoming,
            promised: self.promised,
            ..FreeStock::default()
        };
        if is_archived {
            free = FreeStock { units: Amount::ZERO, archived: units, incoming: Vec::new(), ..free };
        }
        free.shorten();
        free
    }
}
