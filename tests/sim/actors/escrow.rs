//! Clients that get reservations from one node alone, what they know about them, and an operator who reports destroyed
//! disks.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::codec;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, Confirm, HoldLine, SkuSettings, UnitsToHold};
use state::stock::escrow::Size;
use state::{Command, Data, Key, Reply};
use tokio::time::sleep;

use super::clients::{Wish, ask};
use crate::node::consensus;
use crate::world::{NODES, Sim, World};
use crate::{LOCATION, RESERVED_SKU};
use connectors::key;
use node::escrow::{LocalResponse, Requester, ReservationChange};

const LIMIT: Duration = Duration::from_secs(10);
/// How often a client tries before it gives up on a node.
const TRIES: usize = 12;
const EXTENSION_MS: u64 = 600_000;
/// Number of clients in a rush.
const RUSH: usize = 8;

/// Units that one node granted.
struct Seats {
    node: usize,
    units: i64,
    sold: i64,
    /// True time until which the rest must be held.
    until: u64,
    /// True if the rest may have been released.
    gone: bool,
}

/// Reservations that single nodes granted, by id.
#[derive(Default)]
pub(crate) struct GrantedAlone(BTreeMap<String, Seats>);

impl GrantedAlone {
    /// Units that are certainly held or sold at a true time.
    fn taken(&self, now: u64) -> i64 {
        let taken = |seats: &Seats| {
            if seats.gone || seats.until <= now { seats.sold } else { seats.units }
        };
        self.0.values().map(taken).sum()
    }

    /// Records that a node's disk is destroyed. Events that the cluster does not know are lost.
    pub(crate) fn disk_lost(&mut self, n: usize, data: &Data) {
        for (id, seats) in self.0.iter_mut().filter(|(_, seats)| seats.node == n) {
            let reservation = data.reservations.get(id.as_str());
            let told = reservation
                .map_or(0, |reservation| reservation.lines.iter().map(|line| line.confirmed).sum());
            (seats.gone, seats.sold) = (true, seats.sold.min(told));
        }
    }
}

impl World {
    /// Clients together never hold more units than exist (I3), whether the cluster or single nodes granted them.
    pub(crate) fn check_granted(&mut self) {
        let by_one = self.granted.taken(self.now);
        let (taken, received) = (self.book.taken(self.moment()) + by_one, self.book.received);
        if taken > received {
            let how = format!("clients hold {taken} of {received} that there can be");
            self.breaks("I3", format!("{how}, {by_one} of them by single nodes"));
        }
    }
}

/// Half of the stock of the SKU that only reservations take is assigned to nodes as quotas.
pub(crate) fn opening() -> Vec<u8> {
    let settings = SkuSettings { escrow: Some(Size::Percent(50)), ..SkuSettings::default() };
    codec::encode(&Command::Map { sku: RESERVED_SKU.into(), settings })
}

fn any_key(sim: &Sim) -> (Key, Key) {
    let serial = sim.with(|world| world.book.serial());
    (key(format!("x{serial}").as_bytes()), key(b"the same"))
}

/// Reserves units at a random node, and continues there. Returns true if the node granted them.
pub(crate) async fn reserve(sim: &Sim, wish: &Wish) -> bool {
    let n = sim.with(|world| world.any(NODES));
    reserve_at(sim, wish, n).await
}

/// Several clients reserve a unit each at the same node: more than its quota has, and before other nodes know of it.
pub(crate) async fn rush(sim: &Sim, wish: &Wish) {
    let n = sim.with(|world| {
        world.tally.reach("rush for escrow");
        world.any(NODES)
    });
    let one = Wish { lines: vec![(RESERVED_SKU, 1)], ..*wish };
    let all = (0..RUSH).map(|_| reserve_at(sim, &one, n));
    futures::future::join_all(all).await;
}

async fn reserve_at(sim: &Sim, wish: &Wish, n: usize) -> bool {
    let id = sim.with(|world| format!("x{}", world.book.serial()));
    let lines = wish.lines.iter().map(|(sku, units)| HoldLine {
        sku: (*sku).into(),
        quantity: *units,
        location: Some(LOCATION.into()),
    });
    let (lines, ttl_ms) = (lines.collect(), wish.ttl_ms);
    let asked = UnitsToHold { id, lines, channel: None, ttl_ms, reference: None };
    let key = any_key(sim);
    let units: i64 = wish.lines.iter().map(|(_, units)| units).sum();
    let Some((id, since)) = granted(sim, n, &asked, key).await else { return false };
    sim.with(|world| {
        let until = since + ttl_ms;
        let cut = world.node(n).cut;
        world.tally.reach(if cut {
            "granted in escrow while cut off"
        } else {
            "granted in escrow"
        });
        world.granted.0.insert(id.clone(), Seats { node: n, units, sold: 0, until, gone: false });
        world.check_granted();
    });
    sleep(Duration::from_millis(wish.after)).await;
    match wish.then {
        0 => confirm(sim, n, &id, units).await,
        1 => release(sim, n, &id).await,
        2 => {
            extend(sim, n, &id).await;
            confirm(sim, n, &id, units).await;
        }
        _ => {}
    }
    true
}

/// Repeats a request for a reservation. Returns its id, and when it was first sent.
async fn granted(
    sim: &Sim,
    n: usize,
    asked: &UnitsToHold,
    key: (Key, Key),
) -> Option<(String, u64)> {
    let since = sim.with(|world| world.now);
    for _ in 0..TRIES {
        let (escrow, boot) = sim.with(|world| (world.node(n).escrow.clone(), world.node(n).boot));
        if let Some(escrow) = escrow {
            match escrow.hold(asked, Requester { idempotency: Some(key), token: None }).await {
                // An answer from a disk that was destroyed in the meantime is void.
                Ok(LocalResponse::Reservation(id, _)) => {
                    let same = sim.with(|world| world.node(n).boot == boot);
                    return same.then_some((id, since));
                }
                Ok(_) => return None,
                Err(_) => {}
            }
        }
        let pause = sim.with(|world| world.between(500, 60_000));
        sleep(pause).await;
    }
    None
}

/// Changes a reservation at the node that granted it or, if that does not answer, at the cluster. Returns whether the
/// change was made, and whether that node made it. `None` if that is unknown.
async fn change(sim: &Sim, n: usize, change: &ReservationChange) -> Option<(bool, bool)> {
    let key = any_key(sim);
    for _ in 0..TRIES {
        if let Some(escrow) = sim.with(|world| world.node(n).escrow.clone()) {
            match escrow.change(change, Requester { idempotency: Some(key), token: None }).await {
                Ok(LocalResponse::Reservation(..)) => return Some((true, true)),
                Ok(LocalResponse::Elsewhere) => break,
                Ok(_) => return Some((false, true)),
                Err(_) => {}
            }
        }
        let pause = sim.with(|world| world.between(500, 60_000));
        sleep(pause).await;
    }
    let asked = match change.clone() {
        ReservationChange::Confirm(asked) => ApiRequest::Confirm(asked),
        ReservationChange::Release(id) => ApiRequest::Release(id),
        ReservationChange::Extend(id, ttl_ms) => ApiRequest::Extend(id, ttl_ms),
    };
    let id = sim.with(|world| format!("x{}", world.book.serial()));
    let response = ask(sim, &id, asked).await?;
    sim.with(|world| world.tally.reach("escrow taken over by the cluster"));
    Some((matches!(response, RequestOutcome::Reservation(..)), false))
}

fn with_seats(sim: &Sim, id: &str, change: impl FnOnce(&mut Seats)) {
    sim.with(|world| {
        if let Some(seats) = world.granted.0.get_mut(id) {
            change(seats);
        }
    });
}

async fn confirm(sim: &Sim, n: usize, id: &str, units: i64) {
    let asked = Confirm { id: id.into(), lines: None, reference: None };
    let boot = sim.with(|world| world.node(n).boot);
    let done = change(sim, n, &ReservationChange::Confirm(asked)).await;
    let same = sim.with(|world| world.node(n).boot == boot);
    with_seats(sim, id, |seats| match done {
        // If another process of that node recorded it, it is unknown whether the disk still has it.
        Some((true, by_one)) if same || !by_one => seats.sold = units,
        Some((false, _)) | None => seats.gone = true,
        Some(_) => {}
    });
}

async fn release(sim: &Sim, n: usize, id: &str) {
    // From here on it is unknown whether the units are held.
    with_seats(sim, id, |seats| seats.gone = true);
    change(sim, n, &ReservationChange::Release(id.into())).await;
}

async fn extend(sim: &Sim, n: usize, id: &str) {
    let until = sim.with(|world| world.now) + EXTENSION_MS;
    with_seats(sim, id, |seats| seats.until = seats.until.min(until));
    let done = change(sim, n, &ReservationChange::Extend(id.into(), EXTENSION_MS)).await;
    // If the cluster took the reservation over, it ends by cluster time.
    with_seats(sim, id, |seats| match done {
        Some((true, true)) => seats.until = until,
        Some((_, false)) | None => seats.gone = true,
        Some((false, true)) => {}
    });
}

/// A node continues with a new disk. After a while an operator reports that the former one is destroyed.
pub(crate) fn say_destroyed(sim: &Sim, n: usize) {
    let of_task = sim.clone();
    sim.busy(async move {
        let sim = of_task;
        let after = sim.with(|world| world.between(1_000, 1_200_000));
        sleep(after).await;
        loop {
            let said = sim.with(|world| {
                let by = world.any(NODES);
                let inbox = world.node(n).inbox.clone();
                let keeping =
                    if world.node(by).up { inbox.map(|inbox| inbox.journal_id()) } else { None };
                keeping.map(|keeping| (by, keeping))
            });
            if let Some((by, keeping)) = said {
                let node = u64::try_from(n).unwrap_or(0) + 1;
                let command = Command::Destroyed { node, keeping: Some(keeping) };
                let said = consensus::propose(&sim, by, codec::encode(&command), LIMIT).await;
                let reply = said.ok().and_then(|reply| codec::decode(&reply.bytes).ok());
                if reply == Some(Reply::Done) {
                    return;
                }
            }
            let pause = sim.with(|world| world.between(1_000, 10_000));
            sleep(pause).await;
        }
    });
}
