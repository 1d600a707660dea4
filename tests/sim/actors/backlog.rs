//! Backlogs: a region is cut off while its tills continue to sell, and comes back with hundreds of segments. While they
//! are committed, a node dies, loses power or is cut off, or the leader is lost.

use std::time::Duration;

use marketplace::random::Random;
use state::command::origin::Lane;
use state::ledger::MovementKind;
use tokio::time::sleep;

use super::{clients, customers};
use crate::faults::FaultKind;
use crate::world::{NODES, Sim, World};
use crate::{SKUS, nemesis, node};

/// Time between two backlogs.
const EVERY: Duration = Duration::from_secs(20 * 60);
/// Longest time between two sales, in milliseconds.
const SALE_MS: u64 = 80;
/// Faults of a node while a backlog is committed.
const STRIKES: [FaultKind; 4] =
    [FaultKind::NodeKilled, FaultKind::PowerLost, FaultKind::NodeCutOff, FaultKind::LeaderLost];

/// Makes backlogs of `sales` sales until faults stop.
pub(crate) async fn run(sim: Sim, seed: u64, sales: u64) {
    let mut dice = Random::new(!seed);
    let any = |dice: &mut Random| usize::try_from(dice.below(3)).unwrap_or(0) % NODES;
    for turn in (0..STRIKES.len()).cycle() {
        sleep(EVERY).await;
        if !sim.with(|world| world.faulty) {
            return;
        }
        for sku in SKUS {
            let units = i64::try_from(sales / 4).unwrap_or(0).max(1);
            clients::book(&sim, MovementKind::Receipt, sku, units);
        }
        let region = any(&mut dice);
        sim.with(|world| world.node(region).cut = true);
        node::elect_soon(&sim);
        for _ in 0..sales {
            sleep(Duration::from_millis(dice.below(SALE_MS))).await;
            sim.with(|world| customers::till(&sim, world, &mut dice, Some(region)));
        }
        // The last sales are on their way.
        sleep(Duration::from_secs(3)).await;
        sim.with(|world| {
            world.node(region).cut = false;
            world.node(region).agreed.notify_one();
            world.elect();
        });
        sleep(Duration::from_millis(dice.below(2_000))).await;
        let struck = if dice.below(2) == 0 { region } else { any(&mut dice) };
        let fault = STRIKES.get(turn).copied().unwrap_or(FaultKind::NodeKilled);
        let strikes = sim.with(|world| {
            if waiting(world, region) > 0 {
                world.tally.reach("fault during a backlog");
            }
            world.may(fault)
        });
        if strikes {
            nemesis::strike(&sim, fault, struck);
        }
    }
}

/// Segments of a region that are not committed yet.
fn waiting(world: &mut World, region: usize) -> u64 {
    let Some(inbox) = &world.node(region).inbox else { return 0 };
    let of_lane = |lane| inbox.last_written(lane) - inbox.last_committed(lane);
    of_lane(Lane::Urgent) + of_lane(Lane::Normal)
}
