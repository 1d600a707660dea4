//! Discontinues products, or takes that back, as one change.

use serde_json::json;

use super::edit::current;
use crate::filters::sentence;
use crate::reply::{Done, Outcome, Rejection};
use crate::views::changes::undoable;
use crate::visit::Visit;
use client::calls;

pub(super) async fn set(visit: &Visit) -> Outcome {
    let (skus, is_discontinued) = (visit.values("sku"), !visit.has("resume"));
    if !(1..=super::ROWS).contains(&skus.len()) {
        return Err(Rejection::new(format!("Select 1 to {} products.", super::ROWS)));
    }
    let mut rows = Vec::new();
    for sku in skus {
        // An import would create an unknown SKU.
        let sku = current(visit, &sku).await?.sku;
        rows.push(json!({ "sku": sku, "discontinued": is_discontinued }).to_string());
    }
    let name = if is_discontinued { "Discontinued" } else { "No longer discontinued" };
    let call = calls::import_products().query(&[("name", name)]);
    let imported = visit.upload(call, rows.join("\n").into()).await?;
    let text = match (imported.change, &imported.preview) {
        (Some(_), Some(preview)) => preview.summary.as_str(),
        _ => imported.notes.first().map_or("nothing had to change", String::as_str),
    };
    Ok(undoable(Done::new(sentence(text)), imported.change).into())
}
