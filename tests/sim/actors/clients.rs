//! Clients of the API. They receive, count and reserve units, and repeat each request until it is answered.

use std::time::Duration;

use cluster::codec;
use marketplace::random::Random;
use state::command::reply::{MovementOutcome, RequestOutcome};
use state::command::{
    ApiRequest, Confirm, HoldLine, MovementRequest, Movements, StockCount, UnitsToHold,
};
use state::ledger::MovementKind;
use state::{Command, Reply};
use tokio::time::sleep;

use super::customers::any_sku;
use crate::check::book::SimReservation;
use crate::node::consensus;
use crate::world::{NODES, Sim};
use crate::{LOCATION, RESERVED_KIT, RESERVED_SKU, parts};
use connectors::key;

const LIMIT: Duration = Duration::from_secs(10);
/// The extension that a slow customer asks for.
const LONGER_MS: u64 = 600_000;

/// Repeats the same request until it is answered.
pub(crate) async fn ask(sim: &Sim, id: &str, request: ApiRequest) -> Option<RequestOutcome> {
    let body = key(format!("{request:?}").as_bytes());
    let idempotency = Some((key(id.as_bytes()), body));
    let command = codec::encode(&Command::Request { idempotency, request, token: None });
    loop {
        let n = sim.with(|world| world.any(NODES));
        if sim.with(|world| world.node(n).up)
            && let Ok(reply) = consensus::propose(sim, n, command.clone(), LIMIT).await
        {
            return match codec::decode(&reply.bytes) {
                Ok(Reply::Answered { answer, .. }) => Some(answer),
                _ => None,
            };
        }
        let pause = sim.with(|world| world.between(500, 5_000));
        sleep(pause).await;
    }
}

pub(crate) fn movement(
    id: &str,
    kind: MovementKind,
    (sku, location): (&str, &str),
    quantity: i64,
) -> ApiRequest {
    ApiRequest::Movements(Movements {
        atomic: false,
        movements: vec![requested(id, kind, (sku, location), quantity)],
    })
}

/// One movement of a request.
pub(crate) fn requested(
    id: &str,
    kind: MovementKind,
    (sku, location): (&str, &str),
    quantity: i64,
) -> MovementRequest {
    MovementRequest {
        body: key(format!("{kind:?} {sku} {quantity}").as_bytes()),
        ..MovementRequest::new(key(id.as_bytes()), id, kind, sku, quantity, location)
    }
}

/// Stock arrives, or a count finds another quantity.
pub(crate) fn request(sim: &Sim, dice: &mut Random) {
    let sku = any_sku(dice);
    let units = 1 + i64::try_from(dice.below(20)).unwrap_or(0);
    let (kind, units) = match dice.below(5) {
        0 => (MovementKind::Adjustment, -units.min(3)),
        1 => (MovementKind::Adjustment, units.min(3)),
        _ => (MovementKind::Receipt, units),
    };
    book(sim, kind, sku, units);
}

/// Books a movement in a task of its own.
pub(crate) fn book(sim: &Sim, kind: MovementKind, sku: &'static str, units: i64) {
    let id = sim.with(|world| format!("m{}", world.book.serial()));
    let asked = movement(&id, kind, (sku, LOCATION), units);
    let of_task = sim.clone();
    sim.busy(async move {
        let response = ask(&of_task, &id, asked).await;
        let applied =
            |response| matches!(response, RequestOutcome::Movements(of) if of == [MovementOutcome::Applied]);
        of_task.with(|world| {
            if response.is_some_and(applied) {
                world.book.moved.insert(id, (sku, units));
            } else {
                world.breaks("I1", format!("{id}, {units} of {sku}, was not applied"));
            }
        });
    });
}

/// A reservation, and what the client does with it.
pub(crate) struct Wish {
    /// SKUs and units.
    pub(crate) lines: Vec<(&'static str, i64)>,
    pub(crate) ttl_ms: u64,
    /// How long the client waits, and what it does then.
    pub(crate) after: u64,
    pub(crate) then: u64,
}

/// A client reserves units, and then buys them, releases them, or forgets them.
pub(crate) fn hold(sim: &Sim, dice: &mut Random) {
    let units = |dice: &mut Random| 1 + i64::try_from(dice.below(4)).unwrap_or(0);
    let mut lines = vec![match dice.below(5) {
        0..2 => (any_sku(dice), units(dice)),
        2..4 => (RESERVED_SKU, units(dice)),
        _ => (RESERVED_KIT, units(dice)),
    }];
    if dice.below(4) == 0 {
        lines.push((RESERVED_SKU, units(dice)));
    }
    let ttl_ms = 60_000 + dice.below(1_800_000);
    let wish = Wish { lines, ttl_ms, after: dice.below(2_400_000), then: dice.below(6) };
    let by_one = wish.lines.iter().all(|(sku, _)| *sku == RESERVED_SKU) && dice.below(3) > 0;
    let rush = dice.below(6) == 0;
    let of_task = sim.clone();
    sim.busy(async move {
        if rush {
            super::escrow::rush(&of_task, &wish).await;
        }
        if !by_one || !super::escrow::reserve(&of_task, &wish).await {
            reserve(&of_task, wish).await;
        }
    });
}

async fn reserve(sim: &Sim, wish: Wish) {
    let (id, asked_at) = sim.with(|world| (format!("h{}", world.book.serial()), world.now));
    let lines = wish.lines.iter().map(|(sku, units)| HoldLine {
        sku: (*sku).into(),
        quantity: *units,
        location: Some(LOCATION.into()),
    });
    let (lines, ttl_ms) = (lines.collect(), wish.ttl_ms);
    let asked = UnitsToHold { id: id.clone(), lines, channel: None, ttl_ms, reference: None };
    let response = ask(sim, &id, ApiRequest::Hold(asked)).await;
    let Some(RequestOutcome::Reservation(id, granted)) = response else {
        replenish(sim, &wish).await;
        return;
    };
    sim.with(|world| {
        let units = seats(&wish.lines);
        let least = world.held_until(asked_at, ttl_ms);
        let held = SimReservation { units, sold: 0, expires: granted.expires, least, gone: false };
        world.book.held.insert(id.clone(), held);
        let now = world.moment();
        world.book.forget(now);
        world.check_granted();
    });
    sleep(Duration::from_millis(wish.after)).await;
    match wish.then {
        0 => release(sim, &id).await,
        1 => confirm(sim, &id, &wish, false).await,
        2 => confirm(sim, &id, &wish, true).await,
        3 => {
            confirm(sim, &id, &wish, true).await;
            release(sim, &id).await;
        }
        4 => extend(sim, &id).await,
        _ => {}
    }
}

/// Units of the SKU that only reservations take.
fn seats(lines: &[(&str, i64)]) -> i64 {
    let parts = lines.iter().flat_map(|(sku, units)| {
        parts(sku).into_iter().map(move |(part, each)| (part, each * units))
    });
    parts.filter(|(part, _)| *part == RESERVED_SKU).map(|(_, units)| units).sum()
}

fn key_of_request(sim: &Sim) -> String {
    sim.with(|world| format!("e{}", world.book.serial()))
}

async fn release(sim: &Sim, id: &str) {
    // From here on it is unknown whether the units are held.
    sim.with(|world| {
        if let Some(held) = world.book.held.get_mut(id) {
            held.gone = true;
        }
    });
    ask(sim, &key_of_request(sim), ApiRequest::Release(id.into())).await;
}

/// A granted reservation must exist until its time is over, whatever fails. `refused` is the answer that denies it.
fn must_be_held(sim: &Sim, id: &str, refused: Option<&RequestOutcome>) {
    sim.with(|world| {
        let now = world.moment();
        if world.book.held.get(id).is_some_and(|held| !held.ends(now)) {
            world.breaks("I3", format!("{id} was granted, and then {refused:?}"));
        }
    });
}

/// Buys all held units, or one unit of the first line.
async fn confirm(sim: &Sim, id: &str, wish: &Wish, part: bool) {
    let first = wish.lines.iter().take(1).map(|(sku, _)| (*sku, 1)).collect();
    let lines: Vec<(&str, i64)> = if part { first } else { wish.lines.clone() };
    let named = lines.iter().map(|(sku, units)| ((*sku).to_string(), *units)).collect();
    let asked = Confirm { id: id.into(), lines: part.then_some(named), reference: None };
    let response = ask(sim, &key_of_request(sim), ApiRequest::Confirm(asked)).await;
    if matches!(response, Some(RequestOutcome::Reservation(..))) {
        sim.with(|world| {
            world.tally.reach(if part { "part confirmed" } else { "all confirmed" });
            world.book.sold(id, seats(&lines));
        });
    } else {
        must_be_held(sim, id, response.as_ref());
    }
}

async fn extend(sim: &Sim, id: &str) {
    let asked_at = sim.with(|world| world.now);
    let response = ask(sim, &key_of_request(sim), ApiRequest::Extend(id.into(), LONGER_MS)).await;
    let Some(RequestOutcome::Reservation(_, granted)) = response else {
        return must_be_held(sim, id, response.as_ref());
    };
    sim.with(|world| {
        let least = world.held_until(asked_at, LONGER_MS);
        if let Some(held) = world.book.held.get_mut(id) {
            (held.expires, held.least) = (granted.expires, least);
        }
    });
}

/// Adds stock of the SKU that only reservations take, when there is too little.
async fn replenish(sim: &Sim, wish: &Wish) {
    if seats(&wish.lines) == 0 {
        return;
    }
    let id = sim.with(|world| {
        world.book.received += 5;
        format!("m{}", world.book.serial())
    });
    let asked = movement(&id, MovementKind::Receipt, (RESERVED_SKU, LOCATION), 5);
    ask(sim, &id, asked).await;
}

/// The opening stock of a SKU at a location, which was counted.
pub(crate) fn opening(sku: &str, location: &str, units: i64) -> Vec<u8> {
    let request = |id: &str, kind, quantity| {
        let id = format!("{id} {sku} {location}");
        MovementRequest::new(key(id.as_bytes()), id, kind, sku, quantity, location)
    };
    let count = Some(StockCount { units, index: u64::MAX });
    let counted = MovementRequest { count, ..request("count", MovementKind::Adjustment, 0) };
    let movements = vec![request("opening", MovementKind::Receipt, units), counted];
    let request = ApiRequest::Movements(Movements { atomic: false, movements });
    codec::encode(&Command::Request { idempotency: None, request, token: None })
}
