//! A merchant who types deliveries and breakages into the shops' admins, and tells the hub nothing.

use std::time::Duration;

use cluster::codec;
use marketplace::ShopKind;
use marketplace::season::{SKUS, sku_name};
use oracle::JudgedItem;
use state::command::{ApiRequest, MovementRequest, Movements, StockCount};
use state::ledger::MovementKind;
use state::listing::ListingId;
use state::sync::drift::AskReason;
use state::{Command, Id};
use tokio::time::sleep;

use super::kinds::KINDS;
use super::telling;
use super::troubles::shop_of;
use crate::LOCATION;
use crate::actors::clients::requested;
use crate::world::{Sim, World};

/// The shops in which the merchant works.
pub(super) const EDITED: [ShopKind; 2] = [ShopKind::Shopify, ShopKind::WooCommerce];
const EDITS_EVERY: Duration = Duration::from_secs(10);
/// The least units of a delivery, and the most of a breakage.
const DELIVERED_MIN: i64 = 12;
const BROKEN_MAX: u64 = 4;
/// The hub may ask about one in so many edits, besides those that overlap orders, about which it must ask.
const ASKED_ONE_IN: usize = 4;
/// The merchant does the requested counts this many rounds after the last customer, when all edits are recorded.
const ROUNDS_UNTIL_COUNT: u32 = 60;

/// Edits while customers buy. Each question gets the answer that the shop is right, so a false one creates or loses units too.
pub(super) async fn work(sim: Sim) {
    let (mut typed, mut asked, mut calm_rounds) = (0, Vec::new(), 0);
    loop {
        sleep(EDITS_EVERY).await;
        sim.with(|world| {
            asked.extend(accept_drifts(world));
            if world.fronts().is_selling {
                edit(&sim, world, &sku_name(typed % SKUS));
                typed += 1;
                return;
            }
            calm_rounds += 1;
            if calm_rounds == ROUNDS_UNTIL_COUNT {
                asked.extend(count_on_request(world));
            }
            if asked.len() * ASKED_ONE_IN > typed {
                let (count, which) = (asked.len(), asked.join(", "));
                let how = format!("the merchant was asked about {count} of {typed} edits: {which}");
                world.breaks("I8", how);
            }
        });
    }
}

fn edit(sim: &Sim, world: &mut World, sku: &str) {
    let Some(shop) = EDITED.get(world.any(EDITED.len())).copied().map(shop_of) else { return };
    let units = if world.dice.below(2) == 0 {
        DELIVERED_MIN + world.dice.below(40).cast_signed()
    } else {
        -1 - world.dice.below(BROKEN_MAX).cast_signed()
    };
    let (now, webhook) = (world.now, telling::fate(world, shop));
    if let Some(fact) = world.fronts().type_in(now, shop, sku, units) {
        telling::tell_quantity(sim, world, shop, fact, webhook);
    }
}

/// Describes the accepted drifts that count towards the limit.
fn accept_drifts(world: &mut World) -> Vec<String> {
    let drifts = |world: &World| -> Vec<(u64, Option<AskReason>, Id)> {
        let known = world.log.head.state.data().drifts.by_listing().entries().iter();
        let of_edited = known.filter(|(ListingId { key, .. }, _)| {
            KINDS.iter().any(|kind| kind.name == key.channel() && EDITED.contains(&kind.shop))
        });
        of_edited.map(|(id, drift)| (drift.number, drift.edit.reason, id.sku.clone())).collect()
    };
    let open = drifts(world);
    for &(drift, ..) in &open {
        world.commit(world.now, codec::encode(&Command::Decide { drift, accept: true }));
    }
    let left = drifts(world);
    let asked = open.iter().filter(|one| one.1 != Some(AskReason::Busy) && !left.contains(one));
    asked.map(|(_, reason, sku)| format!("{sku} ({reason:?})")).collect()
}

/// Counts the SKUs for which the hub asks, and describes each request.
fn count_on_request(world: &mut World) -> Vec<String> {
    let mut counted = Vec::new();
    for sku in (0..SKUS).map(sku_name) {
        let data = world.log.head.state.data();
        let Some(level) = data.level(&sku, LOCATION).filter(|level| data.needs_count(level)) else {
            continue;
        };
        let available = world.fronts().judges.available(&JudgedItem::new(&sku, LOCATION));
        let units = available + level.on_hand - level.available();
        let id = format!("recount of {sku}");
        let count = MovementRequest {
            count: Some(StockCount { units, index: u64::MAX }),
            ..requested(&id, MovementKind::Adjustment, (&sku, LOCATION), 0)
        };
        let asked = ApiRequest::Movements(Movements { atomic: false, movements: vec![count] });
        let request = Command::Request { idempotency: None, request: asked, token: None };
        world.commit(world.now, codec::encode(&request));
        counted.push(format!("{sku} (count)"));
    }
    counted
}
