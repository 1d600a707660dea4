//! The records that an Odoo database has for an order at one moment.

use connectors::odoo;
use parsing::poll::PolledRecord;
use serde_json::{Value, json};

use super::kinds::{Webhook, bare, each, naive, variant};
use super::life::{Fate, Line, Order, Parcel, START_MS};

pub(crate) fn settings() -> odoo::parser::MoveSettings {
    let locations = [(8, "main".into())].into();
    odoo::parser::MoveSettings {
        locations,
        customers: [5].into(),
        fetches: true,
        ..odoo::parser::MoveSettings::default()
    }
}

/// The moves that shipped units or brought them back, newest last. `product` returns how a product is written.
fn moves(order: &Order, product: impl Fn(&Line) -> Value) -> Vec<Value> {
    let parcels = order.parcels.iter().filter(|parcel| parcel.fate != Some(Fate::Cancelled));
    let rows = parcels.flat_map(|parcel| parcel.rows.iter().map(move |row| (parcel, row)));
    let one = |(parcel, (place, units)): (&Parcel, &(usize, i64))| {
        let (from, to) = if parcel.fate.is_none() { (8, 5) } else { (5, 8) };
        let when = naive(parcel.at_ms, " ");
        json!({ "id": parcel.id * 10 + u64::try_from(*place).unwrap(), "state": "done",
            "product_id": product(&order.lines[*place]), "quantity": units, "product_uom_qty": units,
            "product_qty": units, "location_id": from, "location_dest_id": to,
            "sale_line_id": order.lines[*place].id, "origin": format!("S{}", order.id), "date": when,
            "write_date": when })
    };
    rows.map(one).collect()
}

pub(crate) fn webhooks(order: &Order) -> Vec<Webhook> {
    let model = |mut record: Value, model: &str| {
        record["_model"] = json!(model);
        record["_id"] = record["id"].clone();
        bare(record)
    };
    if order.parcels.last().is_some_and(|parcel| parcel.fate != Some(Fate::Cancelled)) {
        let done = moves(order, |line| json!(variant(line.item)));
        return done.into_iter().map(|record| model(record, "stock.move")).collect();
    }
    let record = json!({ "id": order.id, "write_date": naive(order.at_ms, " ") });
    vec![model(record, "sale.order")]
}

/// The moves for the units of each line that are still to be shipped.
fn open_moves(order: &Order) -> impl Iterator<Item = Value> {
    let open = order.lines.iter().filter(|line| line.open() > 0);
    open.map(|line| {
        json!({ "id": 9_000_000 + line.id, "state": "assigned", "product_id": [variant(line.item), "x"],
            "quantity": line.open(), "product_uom_qty": line.open(), "product_qty": line.open(),
            "location_id": [8, "x"], "location_dest_id": [5, "x"], "location_final_id": [5, "x"],
            "move_dest_ids": [], "sale_line_id": [line.id, "x"], "write_date": naive(START_MS, " ") })
    })
}

pub(crate) fn polled(order: &Order, since: u64) -> Vec<PolledRecord> {
    let state = if order.void { "cancel" } else { "sale" };
    let ids: Vec<u64> = order.lines.iter().map(|line| line.id).collect();
    // A shipment does not always change its sale.
    let cancelled = order.parcels.iter().filter(|parcel| parcel.fate == Some(Fate::Cancelled));
    let changed = cancelled.map(|parcel| parcel.at_ms).max().unwrap_or(START_MS);
    let sale = json!([{ "id": order.id, "state": state,
        "order_line": ids, "write_date": naive(changed, " ") }]);
    let lines = each(order, |line| {
        json!({ "id": line.id, "order_id": [order.id, "S"], "product_id": [variant(line.item), "x"],
            "product_uom_qty": line.ordered - if order.void { 0 } else { line.cancelled } })
    });
    let done = moves(order, |line| json!([variant(line.item), format!("[{0}] {0}", line.sku())]));
    let all: Vec<Value> = done.iter().cloned().chain(open_moves(order)).collect();
    let lists = odoo::parser::sales::SaleLists {
        orders: sale.to_string(),
        lines: json!(lines).to_string(),
        moves: json!(all).to_string(),
        picked: "[]".into(),
    };
    let sales = odoo::parser::sales::read(
        &lists,
        &settings(),
        since.saturating_sub(state::limits::LATE_MS),
    );
    let sale = sales.unwrap().pop().unwrap().unwrap();
    [sale.order].into_iter().chain(sale.moves).collect()
}
