//! Parses the sales of Point of Sale whose stock Odoo has not moved yet.

use std::collections::BTreeMap;

use parsing::json;
use parsing::kits::Kit;
use serde_json::Value;

use super::order::all;
use super::{id, many2one, number, required};

/// The lists that describe these sales.
#[derive(Clone, Debug, Default)]
pub struct TillLists<T> {
    /// `pos.order.line`: `order_id`, `product_id` and `qty`, which is in the product's unit and negative for a refund.
    pub lines: T,
    /// Their `pos.order`s: `session_id`, `config_id`. The lines of other orders do not count.
    pub orders: T,
    /// Their `pos.config`s: `picking_type_id`.
    pub tills: T,
    /// Their `stock.picking.type`s: `default_location_src_id`.
    pub operations: T,
}

/// The units of a product that a session has sold.
#[derive(Clone, Debug, PartialEq)]
pub struct TillSale {
    /// The id of the session.
    pub session: u64,
    /// The name of the session.
    pub reference: String,
    /// The id of the product.
    pub product: u64,
    /// The `stock.location` that the till sells from, if Odoo names it.
    pub location: Option<u64>,
    /// Sold units less refunded ones, above zero. Further refunds go on sale when Odoo has them on hand.
    pub units: f64,
}

/// The units of each product in stock that one unit of a sold product takes.
#[must_use]
pub fn parts(product: u64, kits: &[Kit]) -> BTreeMap<u64, f64> {
    let listing = product.to_string();
    let kit = kits.iter().find(|kit| kit.product.listing == listing);
    let Some(Ok(parts)) = kit.map(|kit| &kit.parts) else { return [(product, 1.0)].into() };
    parts.iter().filter_map(|(part, units)| Some((part.listing.parse().ok()?, *units))).collect()
}

/// Adds up the lines by session and product. Kits count as their components.
pub fn read<T: AsRef<[u8]>>(lists: &TillLists<T>, kits: &[Kit]) -> Result<Vec<TillSale>, String> {
    let by_id = |body: &T| -> Result<BTreeMap<u64, Value>, String> {
        all(body.as_ref())?.into_iter().map(|record| Ok((id(&record)?, record))).collect()
    };
    let (orders, tills) = (by_id(&lists.orders)?, by_id(&lists.tills)?);
    let operations = by_id(&lists.operations)?;
    let location_of = |order: &Value| -> Option<u64> {
        let till = tills.get(&many2one(order, "config_id").ok()??)?;
        let operation = operations.get(&many2one(till, "picking_type_id").ok()??)?;
        many2one(operation, "default_location_src_id").ok()?
    };
    let mut sales: BTreeMap<(u64, u64), TillSale> = BTreeMap::new();
    for line in all(lists.lines.as_ref())? {
        let Some(order) = many2one(&line, "order_id")?.and_then(|id| orders.get(&id)) else {
            continue;
        };
        let session = required(many2one(order, "session_id")?, "session_id")?;
        let name = order.pointer("/session_id/1").and_then(Value::as_str).unwrap_or_default();
        let sold = required(many2one(&line, "product_id")?, "product_id")?;
        for (product, each) in parts(sold, kits) {
            let sale = sales.entry((session, product)).or_insert_with(|| TillSale {
                session,
                reference: json::name("reference", name).unwrap_or_default(),
                product,
                location: location_of(order),
                units: 0.0,
            });
            sale.units += number(&line, "qty")? * each;
        }
    }
    Ok(sales.into_values().filter(|sale| sale.units > 0.0).collect())
}
