//! Webhooks on their way from a simulated marketplace to the hub.

use std::time::Duration;

use channels::{Parsed, Understood};
use tokio::time::sleep;

use super::order::StorefrontOrder;
use super::storefront::Storefronts;
use crate::world::{NODES, Sim, World};
use base::task;
use node::inbox::delivery::{WebhookAction, deliver};

/// How many of a thousand webhooks are lost, and how many are late, if any fail.
const LOST: u64 = 20;
const LATE: u64 = 50;
/// How often a webhook is sent. The pause between tries is a second.
const TRIES: u32 = 5;

/// Returns true if the webhook of the current event is not lost.
pub(super) fn is_told(world: &mut World) -> bool {
    let drawn = world.dice.below(1_000);
    !world.fronts().is_faulty || drawn >= LOST
}

/// Sends an order to the hub, about a second later.
pub(super) fn tell(sim: &Sim, world: &mut World, shop: usize, order: StorefrontOrder) {
    let drawn = world.dice.below(1_000);
    let (usual, late) = (world.between(500, 1_500), world.between(3_000, 20_000));
    let is_late = world.fronts().is_faulty && drawn < LATE;
    let wait = if is_late { late } else { usual };
    let sim = sim.clone();
    task::spawn(async move {
        sleep(wait).await;
        if sim.with(|world| plainly(world.fronts(), shop, &order)) {
            return;
        }
        for _ in 0..TRIES {
            let n = sim.with(|world| world.any(NODES));
            if attempt(&sim, n, shop, &order).await {
                return;
            }
            sleep(Duration::from_secs(1)).await;
        }
    });
}

/// Passes an order to the yardstick. Returns false if the run has nodes instead.
fn plainly(fronts: &mut Storefronts, shop: usize, order: &StorefrontOrder) -> bool {
    let Some(plain) = &mut fronts.plain else { return false };
    plain.hear(shop, order);
    true
}

/// Sends a webhook to a node. Returns true if it answered 200.
async fn attempt(sim: &Sim, n: usize, shop: usize, order: &StorefrontOrder) -> bool {
    let (door, clock, channel) = sim.with(|world| {
        let now = world.now;
        let node = world.node(n);
        let (door, clock) = (node.door.clone(), node.clock(now));
        (door, clock, world.fronts().shop(shop).kind.name)
    });
    let Some(door) = door else { return false };
    let parsed = Parsed::new("order", Understood::Facts(order.facts()));
    match deliver(door.local.router(), channel, parsed, &order.body(), clock) {
        WebhookAction::Delivery(delivery, None) => door.local.keep(*delivery).await.is_ok(),
        other => {
            let how = format!("an order was not understood: {other:?}");
            sim.with(|world| world.breaks("I1", how));
            true
        }
    }
}
