//! Parses answers of `GET /wp-json/wc/v3/orders` and `/orders/{id}`.

use std::collections::BTreeSet;

use parsing::json;
use parsing::poll::{PolledRecord, RecordsPage};
use serde::Deserialize;
use serde_json::Value;

use super::{OrderSettings, order, refuse_error};

/// Parses one page of orders, requested with `dates_are_gmt=true&orderby=modified&order=asc&status=any`.
///
/// Only a header tells how many pages there are (`X-WP-TotalPages`), so `next` is never set. `any` does not include
/// orders in the trash. They are listed with `status=trash`.
///
/// The error says why the answer is not a page of orders.
pub fn orders(body: &[u8], settings: &OrderSettings) -> Result<RecordsPage, String> {
    let response: Value = json::read(body)?;
    refuse_error(&response)?;
    let orders: Vec<Value> = match response {
        Value::Array(orders) => orders,
        _ => return Err("unexpected shape: no list of orders".into()),
    };
    Ok(RecordsPage::of_orders(
        &orders,
        None,
        |order| order::interpret(order, settings),
        order::changed_ms,
    ))
}

/// The ids of the orders on a page.
pub fn ids(body: &[u8]) -> Result<BTreeSet<String>, String> {
    #[derive(Deserialize)]
    struct Named {
        id: u64,
    }
    let orders: Vec<Named> = json::read(body)?;
    Ok(orders.into_iter().map(|order| order.id.to_string()).collect())
}

/// Parses one order that was requested by id. The error says why the answer is not an order.
pub fn order(body: &[u8], settings: &OrderSettings) -> Result<PolledRecord, String> {
    let response: Value = json::read(body)?;
    refuse_error(&response)?;
    if response.get("id").is_none() {
        return Err("unexpected shape: no order".into());
    }
    Ok(PolledRecord::order(&response, order::interpret(&response, settings)))
}
