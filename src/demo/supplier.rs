//! The stock that the demo itself adds to the shelf and records in the ledger.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use driver::within;
use serde_json::json;

use super::nodes::Nodes;
use super::offers::Offers;
use super::shops::DemoShops;
use super::{BUFFER, sku};

/// The number in the id of the next movement.
static NEXT_ID: AtomicU64 = AtomicU64::new(1);

/// Changes the stock of SKUs by these units, on the shelf and in the ledger.
pub(super) async fn record(
    nodes: &Nodes,
    shops: &DemoShops,
    changes: &[(String, i64)],
) -> Result<(), String> {
    let mut movements = Vec::new();
    for (sku, units) in changes {
        shops.warehouse.receive(sku, *units);
        let id = format!("supplier-{}", NEXT_ID.fetch_add(1, Relaxed));
        let kind = if *units > 0 { "receipt" } else { "adjustment" };
        movements.push(json!({ "id": id, "kind": kind, "sku": sku, "quantity": units }));
    }
    let (node, body) = (nodes.steady(), json!({ "movements": movements }));
    let mut outcome = Ok(());
    // The ids make a retry safe.
    within(node.patience, async || {
        outcome = node.call("POST", "/v1/movements", Some(&body)).await.map(drop);
        outcome.is_ok().then_some(())
    })
    .await;
    outcome
}

/// Receives each T-shirt until every shop's share is at least `share_min`, and above the largest one so far.
///
/// No share is lowered, because a decrease can delay the other shops' raises by 20 seconds.
pub(super) async fn top_up(
    nodes: &Nodes,
    shops: &DemoShops,
    offers: &mut Offers,
    share_min: i64,
) -> Result<(), String> {
    offers.look(shops);
    let offered = shops.offered();
    let sellers = i64::try_from(offered.len()).unwrap_or(1);
    let mut receipts = Vec::new();
    for sku in (0..shops.products).map(sku) {
        let largest = offered.iter().filter_map(|(_, skus)| skus.get(&sku).copied()).max();
        let share = share_min.max(largest.unwrap_or(0) + 2 * BUFFER);
        let units = (share * sellers - shops.warehouse.units(&sku)).max(sellers);
        offers.receive(&sku, units);
        receipts.push((sku, units));
    }
    record(nodes, shops, &receipts).await
}

/// Tops the stock up once half of it is gone, so that a demo without an end does not sell out.
pub(super) async fn restock(
    nodes: &Nodes,
    shops: &DemoShops,
    offers: &mut Offers,
    opening: i64,
) -> Result<(), String> {
    let above_half: i64 =
        (0..shops.products).map(|n| shops.warehouse.units(&sku(n)) - opening / 2).sum();
    if above_half >= 0 {
        return Ok(());
    }
    top_up(nodes, shops, offers, opening / i64::try_from(shops.count()).unwrap_or(1)).await
}
