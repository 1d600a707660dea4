//! The simulated stock and orders as records of Odoo's models.

use std::collections::BTreeMap;

use jiff::{Timestamp, tz::Offset};
use serde_json::{Value, json};

use super::transfers::{Transfer, TransferMove};
use super::{CUSTOMERS, LOCATIONS, LOSS, SCRAP, SHELF, STOCK, SUPPLIERS, doubles::DoubleQuants};
use crate::{
    clock::Millis,
    shop::{
        MoveKind, ShopItem,
        book::{Label, Move, OrderBook, ShopOrder, ShopOrderLine, ShopOrderStatus, ShopProduct},
        places::split,
    },
};

/// The unit of measure of all products.
const UNITS: u64 = 1;
/// The one warehouse, its company, and its type of operation for deliveries.
const WAREHOUSE: u64 = 1;
const COMPANY: u64 = 1;
const DELIVERIES: u64 = 2;
/// Products whose SKU begins with this are tracked by lot.
const TRACKED: &str = "LOT-";

/// One record of a model.
#[derive(Clone)]
pub(super) struct OdooRecord {
    pub(super) id: u64,
    /// The fields in the form of `search_read`: a many2one is `[id, name]`.
    pub(super) fields: BTreeMap<&'static str, Value>,
    /// Values that only domains and sorting use: fields of related records, and times in microseconds.
    pub(super) hidden: BTreeMap<&'static str, Value>,
}

impl OdooRecord {
    pub(super) fn new<const N: usize>(
        id: u64,
        at: Millis,
        fields: [(&'static str, Value); N],
    ) -> Self {
        let mut fields = BTreeMap::from(fields);
        fields.insert("id", json!(id));
        fields.insert("write_date", json!(time(at)));
        fields.entry("create_date").or_insert_with(|| json!(time(0)));
        let hidden = BTreeMap::from([("write_date", json!(exact(at)))]);
        Self { id, fields, hidden }
    }

    fn with_location(mut self, id: u64) -> Self {
        self.fields.insert("location_id", many2one(id, &location(id).0));
        self.hidden.insert("location_id.usage", json!(location(id).1));
        self
    }

    fn with_product(mut self, listing: u64, label: &Label) -> Self {
        self.fields.insert("product_id", many2one(listing, &display_name(label)));
        self.hidden.insert("product_id.default_code", or_false(&label.sku));
        self
    }

    fn with_item(self, book: &OrderBook, item: usize) -> Self {
        match book.items.get(item).zip(book.product(item)) {
            Some((item, product)) => self.with_product(item.listing, &product.label),
            None => self,
        }
    }

    /// Adds the product of a line. Odoo shows its current name, also in old records.
    fn with_line(self, book: &OrderBook, line: &ShopOrderLine) -> Self {
        if book.items.get(line.item).is_some_and(|item| item.listing == line.listing) {
            return self.with_item(book, line.item);
        }
        self.with_product(line.listing, &Label::new(&line.sku_text))
    }

    /// Adds the destination of a move, and the fields that most moves leave empty.
    fn with_dest(mut self, id: u64) -> Self {
        for empty in ["sale_line_id", "picking_id", "origin_returned_move_id", "location_final_id"]
        {
            self.fields.entry(empty).or_insert(json!(false));
        }
        self.fields.insert("move_dest_ids", json!([]));
        // Odoo 15 and 16 have the reserved units in a field of their own.
        let is_reserved = self.fields.get("state").is_some_and(|state| state == "assigned");
        let reserved = if is_reserved { self.fields.get("product_uom_qty") } else { None };
        self.fields.insert("reserved_availability", reserved.cloned().unwrap_or(float(0)));
        self.fields.insert("location_dest_id", many2one(id, &location(id).0));
        self.hidden.insert("location_dest_id.usage", json!(location(id).1));
        self
    }

    /// The value that a domain or a sort compares; `None` if there is no such field.
    pub(super) fn compared(&self, name: &str) -> Option<&Value> {
        self.hidden.get(name).or_else(|| self.fields.get(name)).map(bare)
    }
}

/// All records of a model; `None` if there is no such model.
pub(super) fn of(book: &OrderBook, doubles: &DoubleQuants, model: &str) -> Option<Vec<OdooRecord>> {
    let orders = book.orders.values();
    Some(match model {
        "sale.order" => orders.map(sale_order).collect(),
        "sale.order.line" => {
            orders.flat_map(|o| o.lines.iter().map(|line| sale_line(book, o, line))).collect()
        }
        "stock.move" => {
            let deliveries =
                orders.flat_map(|o| o.lines.iter().map(|line| delivery(book, o, line)));
            let moves = book.moves.values().filter_map(|own| moved(book, own));
            let mut all: Vec<OdooRecord> = deliveries.chain(moves).collect();
            all.sort_by_key(|record| record.id);
            all
        }
        "stock.move.line" => {
            of(book, doubles, "stock.move")?.iter().filter_map(move_line).collect()
        }
        "stock.quant" => {
            (0..book.items.len()).flat_map(|item| doubles.quants(book, item)).collect()
        }
        "product.product" => {
            let firsts = book.listed().filter(|(_, item, _)| split(&item.sku).1.is_none());
            firsts.map(|(_, item, own)| product(item, own)).collect()
        }
        "uom.uom" => {
            vec![OdooRecord::new(
                UNITS,
                0,
                [("name", json!("Units")), ("factor", float(1)), ("rounding", json!(0.01))],
            )]
        }
        "stock.picking" => Vec::new(),
        "stock.warehouse" => {
            let places = book.places().into_iter().filter_map(|place| place.parse().ok());
            (WAREHOUSE..)
                .zip([STOCK].into_iter().chain(places))
                .map(|(id, stock)| warehouse(id, stock))
                .collect()
        }
        "stock.location" => {
            let places = book.places().into_iter().filter_map(|place| place.parse().ok());
            LOCATIONS.into_iter().chain(places).map(place).collect()
        }
        _ => return None,
    })
}

pub(super) fn sale_order(order: &ShopOrder) -> OdooRecord {
    let lines: Vec<u64> = order.lines.iter().map(|line| line.id).collect();
    let fields = [
        ("name", json!(name(order))),
        ("state", json!(sale_state(order))),
        ("client_order_ref", json!(false)),
        ("origin", json!(false)),
        ("date_order", json!(time(order.created_ms))),
        ("create_date", json!(time(order.created_ms))),
        ("order_line", json!(lines)),
    ];
    let mut record = OdooRecord::new(order.id, order.modified_ms, fields);
    // The deliveries of an order change with it.
    record.hidden.insert("order_line.move_ids.write_date", json!(exact(order.modified_ms)));
    record
}

fn sale_line(book: &OrderBook, order: &ShopOrder, line: &ShopOrderLine) -> OdooRecord {
    let fields = [
        ("order_id", many2one(order.id, &name(order))),
        ("product_uom_id", many2one(UNITS, "Units")),
        ("product_uom_qty", float(line.ordered)),
        ("qty_delivered", float(line.fulfilled)),
        ("state", json!(sale_state(order))),
    ];
    let mut record = OdooRecord::new(line.id, order.modified_ms, fields);
    record.hidden.insert("order_id.state", json!(sale_state(order)));
    record.hidden.insert("order_id.client_order_ref", json!(false));
    record.with_line(book, line)
}

/// The stock move that delivers a line of an order. It has the same id as the line, because models have separate ids.
pub(super) fn delivery(book: &OrderBook, order: &ShopOrder, line: &ShopOrderLine) -> OdooRecord {
    let state = match order.status {
        // Odoo never reopens a move, also if its order gets another line.
        ShopOrderStatus::Open if line.fulfilled >= line.wanted().max(1) => "done",
        ShopOrderStatus::Open => "assigned",
        ShopOrderStatus::Shipped => "done",
        ShopOrderStatus::Cancelled => "cancel",
    };
    let fields = [
        ("product_uom_qty", float(line.wanted())),
        ("product_qty", float(line.wanted())),
        ("quantity", float(line.fulfilled)),
        ("state", json!(state)),
        ("origin", json!(name(order))),
        ("reference", json!(format!("WH/OUT/{:05}", order.id))),
        ("is_inventory", json!(false)),
        ("date", json!(time(order.modified_ms))),
        ("sale_line_id", many2one(line.id, &name(order))),
        ("location_final_id", many2one(CUSTOMERS, &location(CUSTOMERS).0)),
    ];
    let record = OdooRecord::new(line.id, order.modified_ms, fields);
    record.with_line(book, line).with_location(lies_at(&line.sku)).with_dest(CUSTOMERS)
}

/// A stock move without an order.
pub(super) fn moved(book: &OrderBook, moved: &Move) -> Option<OdooRecord> {
    let item = book.items.get(moved.item)?;
    let stock = lies_at(&item.sku);
    let (from, to, origin) = match moved.kind {
        MoveKind::Receipt => (SUPPLIERS, stock, json!(format!("P{:05}", moved.id))),
        MoveKind::Transfer => (stock, SHELF, json!(false)),
        MoveKind::Scrap => (stock, SCRAP, json!(format!("SP/{:05}", moved.id))),
        MoveKind::Count if moved.quantity < 0 => (stock, LOSS, json!(false)),
        MoveKind::Count => (LOSS, stock, json!(false)),
    };
    let is_count = moved.kind == MoveKind::Count;
    let fields = [
        ("product_uom_qty", float(moved.quantity.abs())),
        ("product_qty", float(moved.quantity.abs())),
        ("quantity", float(moved.quantity.abs())),
        ("state", json!("done")),
        ("origin", origin),
        ("reference", json!(moved.reference.clone().unwrap_or_else(|| format!("WH/{}", moved.id)))),
        ("is_inventory", json!(is_count)),
        ("date", json!(time(moved.at_ms))),
    ];
    let record = OdooRecord::new(moved.id, moved.at_ms, fields);
    Some(record.with_item(book, moved.item).with_location(from).with_dest(to))
}

/// A transfer that was made through the API.
pub(super) fn transfer(id: u64, transfer: &Transfer, state: &str) -> OdooRecord {
    let fields = [
        ("name", json!(transfer.name)),
        ("origin", json!(transfer.origin)),
        ("state", json!(state)),
        ("picking_type_id", many2one(DELIVERIES, "Delivery Orders")),
        ("picking_type_code", json!("outgoing")),
    ];
    OdooRecord::new(id, 0, fields)
}

/// A move of such a transfer.
pub(super) fn transfer_move(
    book: &OrderBook,
    id: u64,
    one: &TransferMove,
    transfer: &Transfer,
    item: &ShopItem,
) -> OdooRecord {
    let fields = [
        ("product_uom_qty", float(one.demand)),
        ("product_qty", float(one.demand)),
        ("quantity", float(one.picked.unwrap_or(one.demand))),
        ("state", json!(one.state)),
        ("origin", one.origin.clone()),
        ("reference", json!(transfer.name)),
        ("picking_id", many2one(one.transfer, &transfer.name)),
        ("is_inventory", json!(false)),
        ("date", json!(time(one.changed_ms))),
    ];
    let record = OdooRecord::new(id, one.changed_ms, fields).with_item(book, one.item);
    record.with_location(lies_at(&item.sku)).with_dest(CUSTOMERS)
}

/// The move line: the moved units of a move that is done, or the reserved units of an open one.
fn move_line(moved: &OdooRecord) -> Option<OdooRecord> {
    let field = |name| moved.fields.get(name).cloned();
    let state = field("state").filter(|state| state != "cancel")?;
    let quantity = field(if state == "done" { "quantity" } else { "product_qty" })?;
    let fields = [
        ("move_id", many2one(moved.id, field("reference")?.as_str()?)),
        ("product_id", field("product_id")?),
        ("location_id", field("location_id")?),
        ("quantity", quantity.clone()),
        ("quantity_product_uom", quantity),
        ("state", state),
    ];
    let mut record = OdooRecord::new(moved.id, 0, fields);
    record.fields.insert("write_date", field("write_date")?);
    record.hidden = [("move_id.sale_line_id", field("sale_line_id")?)].into();
    Some(record)
}

/// The quants of an item. The second location has a quant only if it has stock.
pub(super) fn quants(book: &OrderBook, item: usize) -> Vec<OdooRecord> {
    let (Some(sold), Some(extra)) = (book.items.get(item), book.extras.get(item)) else {
        return Vec::new();
    };
    if book.product(item).is_none_or(|product| product.is_deleted || !product.is_tracked) {
        return Vec::new();
    }
    let quant = |id: u64, location: u64, quantity: i64, reserved: i64| {
        let fields = [
            ("lot_id", json!(false)),
            ("package_id", json!(false)),
            ("owner_id", json!(false)),
            ("tracking", json!("none")),
            ("quantity", float(quantity)),
            ("reserved_quantity", float(reserved)),
            ("inventory_quantity", float(0)),
            ("inventory_quantity_set", json!(false)),
            ("user_id", json!(false)),
        ];
        let record = OdooRecord::new(id, extra.changed_ms, fields);
        record.with_item(book, item).with_location(location)
    };
    // Units that are neither shown nor delivered are reserved, for a customer or for manufacturing.
    let (on_hand, reserved) = book.shelf(item).unwrap_or_default();
    let id = quant_id(item);
    let mut quants = vec![quant(id, lies_at(&sold.sku), on_hand, reserved)];
    // All transfers to the second location end in one quant, whatever place they come from.
    let (sku, place) = split(&sold.sku);
    let extras = book.items_of(sku).filter_map(|index| book.extras.get(index));
    let transferred: i64 = extras.map(|extra| extra.transferred).sum();
    if transferred > 0 && place.is_none() {
        quants.push(quant(id + 1, SHELF, transferred, 0));
    }
    quants
}

impl OdooRecord {
    /// A quant of the same product and location, with other numbers.
    pub(super) fn quant_with(&self, id: u64, quantity: i64, reserved: i64) -> Self {
        let mut quant = Self { id, ..self.clone() };
        quant.fields.extend([
            ("id", json!(id)),
            ("quantity", float(quantity)),
            ("reserved_quantity", float(reserved)),
        ]);
        quant
    }

    /// Adds a count that was entered and not applied.
    pub(super) fn with_count(mut self, units: i64, user: u64) -> Self {
        self.fields.insert("inventory_quantity", float(units));
        self.fields.insert("inventory_quantity_set", json!(true));
        self.fields.insert("user_id", many2one(user, &format!("User {user}")));
        self
    }
}

/// The id of the quant at the main location. The quant at the second location has the next id.
pub(super) fn quant_id(item: usize) -> u64 {
    900 + 2 * u64::try_from(item).unwrap_or(0)
}

/// A product. One that is not tracked is a service.
pub(super) fn product(item: &ShopItem, product: &ShopProduct) -> OdooRecord {
    let label = &product.label;
    let fields = [
        ("default_code", or_false(&label.sku)),
        ("display_name", json!(display_name(label))),
        ("barcode", or_false(&label.barcode)),
        ("standard_price", json!(label.cost.parse::<f64>().unwrap_or(0.0))),
        ("active", json!(true)),
        ("type", json!(if product.is_tracked { "consu" } else { "service" })),
        ("is_storable", json!(product.is_tracked)),
        ("tracking", json!(if item.sku.starts_with(TRACKED) { "lot" } else { "none" })),
        ("uom_id", many2one(UNITS, "Units")),
    ];
    let mut record = OdooRecord::new(item.listing, product.changed_ms, fields);
    record.hidden.insert("product_tmpl_id.write_date", json!(exact(product.changed_ms)));
    record.hidden.insert("image_variant_1920", json!(false));
    record.hidden.insert("product_tmpl_id.image_1920", or_false(&label.picture));
    record
}

fn display_name(label: &Label) -> String {
    if label.sku.is_empty() {
        label.name.clone()
    } else {
        format!("[{}] {}", label.sku, label.name)
    }
}

/// Odoo writes an empty text as `false`.
fn or_false(text: &str) -> Value {
    if text.is_empty() { json!(false) } else { json!(text) }
}

/// A warehouse. Each place is the stock of one, and the first ships for all.
fn warehouse(id: u64, stock: u64) -> OdooRecord {
    let fields = [
        ("lot_stock_id", many2one(stock, &location(stock).0)),
        ("out_type_id", many2one(DELIVERIES, "Delivery Orders")),
        ("company_id", many2one(COMPANY, "My Company")),
    ];
    OdooRecord::new(id, 0, fields)
}

fn place(id: u64) -> OdooRecord {
    let (name, usage) = location(id);
    let path = if id == SHELF { format!("{STOCK}/{id}/") } else { format!("{id}/") };
    let fields = [
        ("complete_name", json!(name)),
        ("usage", json!(usage)),
        ("active", json!(true)),
        ("parent_path", json!(path)),
        (
            "warehouse_id",
            if usage == "internal" { many2one(WAREHOUSE, "WH") } else { json!(false) },
        ),
    ];
    OdooRecord::new(id, 0, fields)
}

/// The location where an item lies.
pub(super) fn lies_at(item: &str) -> u64 {
    split(item).1.and_then(|place| place.parse().ok()).unwrap_or(STOCK)
}

/// The name and the usage of a location.
fn location(id: u64) -> (String, &'static str) {
    let (name, usage) = match id {
        SUPPLIERS => ("Vendors", "supplier"),
        CUSTOMERS => ("Customers", "customer"),
        LOSS => ("Inventory adjustment", "inventory"),
        SHELF => ("WH/Stock/Shelf 2", "internal"),
        STOCK => ("WH/Stock", "internal"),
        _ => return (format!("Outlet {id}"), "internal"),
    };
    (name.to_owned(), usage)
}

fn name(order: &ShopOrder) -> String {
    format!("S{:05}", order.id)
}

fn sale_state(order: &ShopOrder) -> &'static str {
    if order.status == ShopOrderStatus::Cancelled { "cancel" } else { "sale" }
}

pub(super) fn many2one(id: u64, name: &str) -> Value {
    json!([id, name])
}

/// The id of a many2one; other values are unchanged.
pub(super) fn bare(value: &Value) -> &Value {
    match value.as_array().map(Vec::as_slice) {
        Some([id, Value::String(_)]) => id,
        _ => value,
    }
}

/// Quantities are floats.
fn float(units: i64) -> Value {
    i32::try_from(units).map_or(Value::Null, |units| json!(f64::from(units)))
}

/// Formats a time in UTC in whole seconds, without an offset.
pub(super) fn time(at: Millis) -> String {
    text(at, "%Y-%m-%d %H:%M:%S")
}

/// Formats a time as the database stores it. With its fraction, it is greater than the same second in an answer.
fn exact(at: Millis) -> String {
    text(at, "%Y-%m-%d %H:%M:%S.%6f")
}

fn text(at: Millis, format: &str) -> String {
    let at = Timestamp::from_millisecond(at).unwrap_or_default();
    Offset::UTC.to_datetime(at).strftime(format).to_string()
}
