//! Webhooks on their way from a simulated marketplace to the hub.

use std::time::Duration;

use marketplace::ShopKind;
use oracle::Webhook;
use parsing::{ParseResult, Parsed};
use state::command::Fact;
use tokio::time::sleep;

use super::order::StorefrontOrder;
use super::storefront::Storefronts;
use super::troubles::Trouble;
use crate::world::{NODES, Sim, World};
use node::inbox::delivery::{WebhookAction, deliver};
use runtime::task;

/// How many of a thousand webhooks are lost, and how many are late, if any fail.
const LOST: u64 = 20;
const LATE: u64 = 50;
/// The time between two runs of the queue of `WooCommerce`.
const QUEUE_RUNS_EVERY_MS: u64 = 60_000;
/// How often a webhook is sent. The pause between tries is a second.
const TRIES: u32 = 5;

/// Decides what becomes of the webhook about the current event at a marketplace.
pub(super) fn fate(world: &mut World, shop: usize) -> Webhook {
    let (drawn, late) = (world.dice.below(1_000), 3_000 + world.dice.below(17_000));
    let until_queue_runs = QUEUE_RUNS_EVERY_MS - world.now % QUEUE_RUNS_EVERY_MS;
    let fronts = world.fronts();
    let may_fail = fronts.troubles.loses_webhooks();
    let is_queued =
        fronts.troubles.has(Trouble::Queue) && fronts.shop(shop).kind.shop == ShopKind::WooCommerce;
    if may_fail && drawn < LOST {
        Webhook::Lost
    } else if is_queued {
        Webhook::Late(until_queue_runs + drawn)
    } else if may_fail && drawn < LOST + LATE {
        Webhook::Late(late)
    } else {
        Webhook::Prompt
    }
}

/// Sends an order to the hub, if there is one. A prompt webhook takes about a second.
pub(super) fn tell(
    sim: &Sim,
    world: &mut World,
    shop: usize,
    order: Option<StorefrontOrder>,
    webhook: Webhook,
) {
    let Some(order) = order else { return };
    let Some(wait) = delay(world, webhook) else { return };
    let sim = sim.clone();
    task::spawn(async move {
        sleep(wait).await;
        if !sim.with(|world| plainly(world.fronts(), shop, &order)) {
            send(&sim, shop, &order.facts(), &order.body()).await;
        }
    });
}

/// Sends the new quantity of an offer to the nodes.
pub(super) fn tell_quantity(
    sim: &Sim,
    world: &mut World,
    shop: usize,
    fact: Fact,
    webhook: Webhook,
) {
    let Some(wait) = delay(world, webhook) else { return };
    let (sim, body) = (sim.clone(), format!("{fact:?}"));
    task::spawn(async move {
        sleep(wait).await;
        send(&sim, shop, &[fact], body.as_bytes()).await;
    });
}

fn delay(world: &mut World, webhook: Webhook) -> Option<Duration> {
    match webhook {
        Webhook::Prompt => Some(world.between(500, 1_500)),
        Webhook::Late(after) => Some(Duration::from_millis(after)),
        Webhook::Lost => None,
    }
}

async fn send(sim: &Sim, shop: usize, facts: &[Fact], body: &[u8]) {
    for _ in 0..TRIES {
        let n = sim.with(|world| world.any(NODES));
        if attempt(sim, n, shop, facts, body).await {
            return;
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Passes an order to the baseline hub. Returns false if the run has nodes instead.
fn plainly(fronts: &mut Storefronts, shop: usize, order: &StorefrontOrder) -> bool {
    let Some(plain) = &mut fronts.plain else { return false };
    plain.hear(shop, order);
    true
}

/// Sends a webhook to a node. Returns true if it answered 200.
async fn attempt(sim: &Sim, n: usize, shop: usize, facts: &[Fact], body: &[u8]) -> bool {
    let (door, clock, channel) = sim.with(|world| {
        let now = world.now;
        let node = world.node(n);
        let (door, clock) = (node.door.clone(), node.clock(now));
        (door, clock, world.fronts().shop(shop).kind.name)
    });
    let Some(door) = door else { return false };
    let parsed = Parsed::new("order", ParseResult::Facts(facts.to_vec()));
    match deliver(door.local.router(), channel, parsed, body, clock) {
        WebhookAction::Delivery(delivery, None) => door.local.keep(*delivery).await.is_ok(),
        other => {
            let how = format!("an order was not understood: {other:?}");
            sim.with(|world| world.breaks("I1", how));
            true
        }
    }
}
