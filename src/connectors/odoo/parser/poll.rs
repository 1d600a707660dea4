//! Parses answers of Odoo's API: the lists of records that `search_read` returns.

use std::collections::{BTreeMap, BTreeSet};

use channels::poll::{PolledRecord, RecordsPage};
use channels::{Understood, json, time};
use serde_json::{Value, json};
use state::command::{Fact, StockMove};
use state::erp::{ErpFact, OnHand};

use super::{
    MoveSettings, Picked, code, id, is_storable, is_told_by_order, many2one, moved, picked,
    required, text, when, whole,
};

/// Parses a page of `stock.move` with the fields `id`, `product_id`, `quantity` (`quantity_done` until Odoo 16),
/// `product_uom_qty`, `product_qty`, `state`, `location_id`, `location_dest_id`, `sale_line_id`, `origin`,
/// `reference`, `is_inventory`, `origin_returned_move_id`, `date` and `write_date`. Shipments and returns of orders
/// are left out. `lines` are the `stock.move.line`s of unplanned moves, with the fields `move_id` and
/// `quantity_product_uom`.
pub fn moves(body: &[u8], lines: &[u8], settings: &MoveSettings) -> Result<RecordsPage, String> {
    let records: Vec<Value> = json::read(body)?;
    let picked = picked(lines)?;
    let own = records.iter().filter(|record| !is_told_by_order(record, settings));
    let polled = own.map(|record| polled_move(record, settings, &picked));
    Ok(RecordsPage { records: polled.collect(), next: None, newest_ms: newest_ms(&records) })
}

/// Parses one `stock.move`.
pub(super) fn polled_move(
    record: &Value,
    settings: &MoveSettings,
    picked: &Picked,
) -> PolledRecord {
    polled("poll/stock.move", record, movement(record, settings, picked))
}

/// Parses some `product.product`s, with the fields `default_code`, `active` and `is_storable` (`type` until Odoo 17),
/// and all their `stock.quant`s, with `product_id`, `location_id`, `quantity` and `write_date`. The last record has the
/// units on hand of all these products.
///
/// A product has a quant for each lot, package and shelf. Their sum is the quantity on hand, reserved or not. So an
/// answer must hold all quants of a product.
pub fn stock(products: &[u8], body: &[u8], settings: &MoveSettings) -> Result<RecordsPage, String> {
    const TOPIC: &str = "poll/stock.quant";
    let records: Vec<Value> = json::read(body)?;
    let mut page = RecordsPage { newest_ms: newest_ms(&records), ..RecordsPage::default() };
    let mut pairs: BTreeMap<(u64, &str), Vec<&Value>> = BTreeMap::new();
    for record in &records {
        match place(record, settings) {
            Ok(Some(pair)) => pairs.entry(pair).or_default().push(record),
            Ok(None) => {}
            Err(why) => page.records.push(polled(TOPIC, record, Err(why))),
        }
    }
    for ((product, location), quants) in &pairs {
        let outcome = shown(*product, location, quants);
        page.records.push(polled(TOPIC, &json!(quants), outcome));
    }
    let locations: BTreeSet<&String> = settings.locations.values().collect();
    let mut rows = Vec::new();
    for product in json::read::<Vec<Value>>(products)?.iter().filter(|one| is_storable(one)) {
        let (id, sku) = (id(product)?, json::sku(text(product, "default_code")).ok().flatten());
        for location in &locations {
            let quants = pairs.get(&(id, location.as_str())).map(Vec::as_slice);
            let units = sum(quants.unwrap_or_default()).ok();
            let (listing, sku, location) = (id.to_string(), sku.clone(), (*location).clone());
            rows.extend(units.map(|units| OnHand { listing, sku, location, units }));
        }
    }
    let understood = Understood::Facts(vec![Fact::Erp(ErpFact::OnHand { began: 0, rows })]);
    page.records.push(PolledRecord { topic: TOPIC, raw: products.to_vec(), understood });
    Ok(page)
}

fn polled(
    topic: &'static str,
    record: &Value,
    outcome: Result<Understood, String>,
) -> PolledRecord {
    let understood = outcome.unwrap_or_else(|why| json::dead(&why));
    PolledRecord { topic, raw: record.to_string().into_bytes(), understood }
}

/// The latest `write_date` of these records. Invalid times are skipped here and reported where the record is parsed.
pub(super) fn newest_ms<'a>(records: impl IntoIterator<Item = &'a Value>) -> Option<u64> {
    let written = |record| time::utc(text(record, "write_date")?).ok();
    records.into_iter().filter_map(written).max()
}

/// The facts of a move, preceded by the product's SKU if the product's name contains it.
fn movement(
    record: &Value,
    settings: &MoveSettings,
    picked: &Picked,
) -> Result<Understood, String> {
    let mut understood = moved(record, settings, picked)?.into();
    if let Understood::Facts(facts) = &mut understood
        && let Some(Fact::Moved(StockMove { listing: Some(listing), version, .. })) = facts.first()
        && let Some(sku) = code(record)?
    {
        let listed = Fact::Listed { listing: listing.clone(), sku, version: *version };
        facts.insert(0, listed);
    }
    Ok(understood)
}

/// The product and the ledger's location of a quant, or `None` if the quant lies outside of the ledger.
fn place<'a>(record: &Value, settings: &'a MoveSettings) -> Result<Option<(u64, &'a str)>, String> {
    let location = required(many2one(record, "location_id")?, "location_id")?;
    let product = required(many2one(record, "product_id")?, "product_id")?;
    Ok(settings.location(location).map(|location| (product, location.as_str())))
}

/// Adds up quants. A quant is negative if more was shipped than was known to be there.
fn sum(quants: &[&Value]) -> Result<i64, String> {
    let mut quantity: i64 = 0;
    for quant in quants {
        let sum = quantity.checked_add(whole(quant, "quantity")?);
        quantity = sum.ok_or("a sum of quantities is out of range")?;
    }
    json::quantity(quantity.saturating_abs()).map(|_| quantity)
}

/// The quantity of a product at one location.
fn shown(product: u64, location: &str, quants: &[&Value]) -> Result<Understood, String> {
    let quantity = sum(quants)?;
    let mut version = 0;
    for quant in quants {
        version = version.max(required(when(quant, "write_date")?, "write_date")?);
    }
    Ok(Understood::Facts(vec![Fact::Shown {
        listing: product.to_string(),
        sku: None,
        location: Some(location.to_string()),
        quantity,
        version,
    }]))
}
