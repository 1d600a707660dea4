//! Breaks nodes, clocks, disks and channels, one fault after another.

use std::time::Duration;

use tokio::time::sleep;

use super::faults::{FaultKind, PLANNED};
use super::node::{self, Death};
use super::world::{NODES, Sim, World};
use crate::actors::customers;
use runtime::task;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;

/// Breaks something every few minutes, until faults stop.
pub(super) async fn run(sim: Sim) {
    loop {
        let pause = sim.with(|world| world.between(10_000, 6 * MINUTE));
        sleep(pause).await;
        if !sim.with(|world| world.faulty) {
            return;
        }
        let (fault, n) = sim.with(|world| (pick(world), world.any(NODES)));
        if sim.with(|world| world.may(fault)) {
            strike(&sim, fault, n);
        }
    }
}

fn pick(world: &mut World) -> FaultKind {
    let all: u64 = PLANNED.iter().map(|fault| fault.per_mille()).sum();
    let mut drawn = world.dice.below(all);
    for fault in PLANNED {
        match drawn.checked_sub(fault.per_mille()) {
            Some(rest) => drawn = rest,
            None => return fault,
        }
    }
    FaultKind::NodeKilled
}

/// The length of an outage: usually short, sometimes long.
fn outage(world: &mut World, long: u64) -> Duration {
    if world.dice.below(12) == 0 {
        world.between(5 * MINUTE, long)
    } else {
        world.between(1_000, 3 * MINUTE)
    }
}

pub(super) fn strike(sim: &Sim, fault: FaultKind, n: usize) {
    let lasts = sim.with(|world| {
        if fault != FaultKind::DiskError {
            world.count(fault);
        }
        // Sometimes a marketplace is down for two days. If it were so each time, nothing would be sold.
        let days = fault == FaultKind::ChannelDown && world.dice.below(4) == 0;
        outage(world, if days { 48 * HOUR } else { 2 * HOUR })
    });
    match fault {
        FaultKind::NodeKilled => {
            drop(task::spawn(node::fall(sim.clone(), n, Death::Process, lasts)));
        }
        FaultKind::DiskLost => drop(task::spawn(node::fall(sim.clone(), n, Death::Disk, lasts))),
        FaultKind::PowerLost => {
            let all = sim.with(|world| world.dice.below(6)) == 0;
            for n in if all { 0..NODES } else { n..n + 1 } {
                task::spawn(node::fall(sim.clone(), n, Death::Power, lasts));
            }
        }
        FaultKind::LeaderLost => {
            sim.with(|world| world.log.leader = None);
            node::elect_soon(sim);
        }
        FaultKind::ChannelEdited => sim.with(|world| {
            let m = world.any(world.markets.len());
            customers::edit(sim, world, m);
        }),
        _ => {
            sim.with(|world| begin(world, fault, n, lasts));
            node::elect_soon(sim);
            let sim = sim.clone();
            task::spawn(async move {
                sleep(lasts).await;
                // The deliveries that it accepted while it was alone are only on its disk.
                let dies = fault == FaultKind::NodeCutOff
                    && sim.with(|world| {
                        let dies = world.dice.below(3) == 0 && world.may(FaultKind::PowerLost);
                        if dies {
                            world.count(FaultKind::PowerLost);
                        }
                        dies
                    });
                if dies {
                    node::fall(sim.clone(), n, Death::Power, Duration::from_secs(20)).await;
                }
                sim.with(|world| end(world, fault, n));
            });
        }
    }
}

fn begin(world: &mut World, fault: FaultKind, n: usize, lasts: Duration) {
    let until = world.now + u64::try_from(lasts.as_millis()).unwrap_or(0);
    let mut ahead = |most: u64| {
        let ahead = i64::try_from(world.dice.below(2 * most)).unwrap_or(0);
        ahead - i64::try_from(most).unwrap_or(0)
    };
    match fault {
        FaultKind::FollowerLags => world.node(n).lags_until = until,
        FaultKind::NodeCutOff => world.node(n).cut = true,
        FaultKind::DiskError => world.node(n).disk.failing = true,
        FaultKind::DiskFull => world.node(n).disk.full = true,
        FaultKind::ClockStepped => {
            let ahead = ahead(2_500);
            world.node(n).clock_ahead = ahead;
        }
        FaultKind::ClockFarOff => {
            let ahead = ahead(2 * HOUR);
            world.node(n).clock_ahead = ahead;
            world.mind_clocks();
        }
        FaultKind::ChannelDown => {
            let m = world.any(world.markets.len());
            let market = world.market(m);
            market.down_until = market.down_until.max(until);
        }
        _ => {}
    }
}

fn end(world: &mut World, fault: FaultKind, n: usize) {
    world.mind_clocks();
    let node = world.node(n);
    match fault {
        FaultKind::NodeCutOff => node.cut = false,
        FaultKind::DiskFull => node.disk.full = false,
        FaultKind::ClockFarOff => node.clock_ahead = 0,
        _ => {}
    }
    node.agreed.notify_one();
    world.elect();
}

/// Ends all faults. Everything broken is repaired, and dead nodes restart by themselves.
pub(super) fn calm(world: &mut World) {
    world.faulty = false;
    world.mind_clocks();
    let now = world.now;
    for n in 0..NODES {
        let node = world.node(n);
        (node.cut, node.lags_until, node.clock_ahead) = (false, 0, 0);
        (node.disk.full, node.disk.failing) = (false, false);
        node.agreed.notify_one();
    }
    for market in &mut world.markets {
        market.down_until = market.down_until.min(now);
    }
    world.elect();
}
