//! Discontinues products, or takes that back.

use super::ROWS;
use super::edit::current;
use crate::filters::counted;
use crate::reply::{Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::mapping::SkuDefinition;

pub(super) async fn set(visit: &Visit) -> Outcome {
    let (skus, is_resumed) = (visit.values("sku"), visit.has("resume"));
    if !(1..=ROWS).contains(&skus.len()) {
        return Err(Rejection::new(format!("Select 1 to {ROWS} products.")));
    }
    // A definition would create an unknown SKU.
    for sku in &skus {
        current(visit, sku).await?;
    }
    let definition = SkuDefinition { discontinued: Some(!is_resumed), ..SkuDefinition::default() };
    for sku in &skus {
        visit.call(calls::put_sku(sku, &definition)).await?;
    }
    let status = if is_resumed { "no longer discontinued" } else { "discontinued" };
    Ok(Done::new(format!("{} {status}.", counted(skus.len(), "product"))).into())
}
