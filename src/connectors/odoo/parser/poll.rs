//! Parses answers of Odoo's API: the lists of records that `search_read` returns.

use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, json, time};
use serde_json::{Value, json};
use types::erp::{ErpFact, RecordMark};
use types::fact::Fact;
use types::movement::{MovementKind, StockMove};

use super::{
    MOVE_ID, MoveSettings, Picked, code, exact_units, has_fraction, id, is_reported_by_order,
    many2one, moved, picked, text, way,
};

const TOPIC: &str = "poll/stock.move";

/// Parses a page of `stock.move` with the fields `id`, `product_id`, `quantity` (`quantity_done` until Odoo 16),
/// `product_uom_qty`, `product_qty`, `state`, `location_id`, `location_dest_id`, `sale_line_id`, `origin`,
/// `reference`, `is_inventory`, `origin_returned_move_id`, `date` and `write_date`. Shipments and returns of orders
/// are left out. `lines` are the `stock.move.line`s of unplanned moves, with the fields `move_id` and
/// `quantity_product_uom`.
pub fn moves(body: &[u8], lines: &[u8], settings: &MoveSettings) -> Result<RecordsPage, String> {
    let records: Vec<Value> = json::read(body)?;
    let picked = picked(lines)?;
    let own = records.iter().filter(|record| !is_reported_by_order(record, settings));
    let polled = own.map(|record| polled_move(record, settings, &picked));
    let polled = polled.chain(records.iter().filter_map(|one| rounded(one, settings, &picked)));
    Ok(RecordsPage { records: polled.collect(), next: None, newest_ms: newest_ms(&records) })
}

/// Parses one `stock.move`.
pub(super) fn polled_move(
    record: &Value,
    settings: &MoveSettings,
    picked: &Picked,
) -> PolledRecord {
    polled(TOPIC, record, movement(record, settings, picked))
}

/// The record that names the locations at which a fractional move was rounded; `None` for a move of whole units.
fn rounded(record: &Value, settings: &MoveSettings, picked: &Picked) -> Option<PolledRecord> {
    exact_units(record, picked).ok().filter(|units| has_fraction(*units))?;
    let (kind, from, to) = way(record, settings).ok()?.ok()?;
    let (id, product) = (id(record).ok()?, many2one(record, "product_id").ok()??);
    let facts = [from].into_iter().chain(to).enumerate().map(|(end, location)| {
        Fact::Erp(ErpFact::Rounded {
            id: format!("{MOVE_ID}{id}/rounded/{end}"),
            listing: product.to_string(),
            sku: code(record).ok().flatten(),
            location: location.clone(),
            is_arrival: end > 0 || matches!(kind, MovementKind::Receipt | MovementKind::Return),
        })
    });
    Some(polled(TOPIC, &json!({ "rounded": record }), Ok(ParseResult::Facts(facts.collect()))))
}

pub(super) fn polled(
    topic: &'static str,
    record: &Value,
    outcome: Result<ParseResult, String>,
) -> PolledRecord {
    let understood = outcome.unwrap_or_else(|reason| json::dead(&reason));
    PolledRecord { topic, raw: record.to_string().into_bytes(), understood }
}

/// The latest `write_date` of these records. Invalid times are skipped here and reported where the record is parsed.
pub(super) fn newest_ms<'a>(records: impl IntoIterator<Item = &'a Value>) -> Option<u64> {
    let written = |record| time::utc(text(record, "write_date")?).ok();
    records.into_iter().filter_map(written).max()
}

/// The mark of the first record of a list. A list without a dated record has the default one.
pub fn mark(body: &[u8]) -> Result<RecordMark, String> {
    let records: Vec<Value> = json::read(body)?;
    Ok(records.first().and_then(mark_of).unwrap_or_default())
}

/// The mark of a dated record.
pub(crate) fn mark_of(record: &Value) -> Option<RecordMark> {
    let created = time::utc(text(record, "create_date")?).ok()?;
    Some(RecordMark { id: id(record).ok().filter(|id| *id > 0)?, created })
}

/// The facts of a move, preceded by the product's SKU if the product's name contains it.
fn movement(
    record: &Value,
    settings: &MoveSettings,
    picked: &Picked,
) -> Result<ParseResult, String> {
    let mut parse_result = moved(record, settings, picked)?.into();
    if let ParseResult::Facts(facts) = &mut parse_result
        && let Some(Fact::Moved(StockMove { listing: Some(listing), version, .. })) = facts.first()
        && let Some(sku) = code(record)?
    {
        let listed = Fact::Listed { listing: listing.clone(), sku, version: *version };
        facts.insert(0, listed);
    }
    Ok(parse_result)
}
