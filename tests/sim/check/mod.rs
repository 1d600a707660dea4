//! The checks at the end of a run, and when they can begin.

pub(crate) mod book;
pub(crate) mod jobs;
pub(crate) mod prompt;
pub(crate) mod truth;

use state::command::origin::Lane;
use state::limits::DAY_MS;
use state::machine::invariant;
use state::notices::{Notice, NoticeEvent};

use super::world::{NODES, World};
use super::{LISTED, LOCATION, SKUS, is_till, parts};
use crate::check::jobs::Jobs;
use crate::market::feeds;
use crate::node::replica::SimReplica;
use connectors::key;

/// Returns what is still in progress; `Ok` if nothing is.
pub(super) fn quiet(world: &mut World) -> Result<(), String> {
    if world.busy > 0 {
        return Err(format!("{} webhooks and requests have no answer", world.busy));
    }
    let last = world.log.last();
    for n in 0..NODES {
        let node = world.node(n);
        let inbox = if node.up { node.inbox.clone() } else { None };
        let Some(inbox) = inbox else {
            return Err(format!("node {} is down", n + 1));
        };
        let index = node.replica.index;
        for lane in [Lane::Urgent, Lane::Normal] {
            if inbox.last_committed(lane) < inbox.last_written(lane) {
                return Err(format!("the inbox of node {} is not empty", n + 1));
            }
        }
        if index < last {
            return Err(format!("node {} is at index {index} of {last}", n + 1));
        }
    }
    let state = &world.log.head.state;
    if let Some((order, _)) = state.data().reloads.first_key_value() {
        return Err(format!("order {order:?} was not fetched"));
    }
    for market in &world.markets {
        let name = market.name.as_str();
        if let Some(sku) = feeds::faulty(world, name).into_iter().next() {
            return Err(format!("{sku} is at fault on {name}"));
        }
        if let Some((_, sku)) = state.due().of(name).chain(state.flights().of(name)).next() {
            return Err(format!("{sku} is due on {name}"));
        }
        if let Some(waiting) = state.waiting_units(name).next() {
            return Err(format!("units wait on {name}: {waiting:?}"));
        }
        let cursor =
            state.data().channels.get(name).and_then(|channel| channel.cursor).unwrap_or(0);
        if cursor < market.changed() {
            return Err(format!("{name} was polled through {cursor} of {}", market.changed()));
        }
    }
    Jobs::quiet(state.data())?;
    // Dead letters of topics are deleted much later.
    match state.wakes_at().filter(|at| *at < state.data().now + DAY_MS) {
        Some(_) => Err("something is due later".into()),
        None => Ok(()),
    }
}

/// Checks all invariants.
pub(super) fn everything(world: &mut World) {
    let delivered = deliveries(world).and_then(|()| lines(world)).and_then(|()| requests(world));
    world.holds("I1", delivered);
    let sums = world.log.sums.clone();
    let data = world.log.head.state.data().clone();
    world.holds("I2", invariant::levels_are_sums(&data, sums));
    world.holds("I1", invariant::orders_are_settled(&data));
    world.holds("I11", invariant::reserved_is_held(&data));
    world.holds("I11", invariant::escrow_adds_up(&data));
    world.holds("I4", invariant::shares_add_up(&data));
    let derived = invariant::lists_are_derived(&world.log.head.state);
    world.holds("I11", derived);
    world.check_granted();
    for sku in SKUS {
        // A SKU that is short has no stock to cover its listings. Nothing of it may be on sale.
        if data.available(sku, LOCATION) >= 0 {
            world.holds("I4", invariant::exposure_is_covered(&data, sku));
        }
    }
    world.hold_topics();
    let same = replicas(world);
    world.holds("I6", same);
    let restored = snapshot(world);
    world.holds("I11", restored);
    let shown = listings(world);
    world.holds("I8", shown);
    let drifts = drifts(world);
    world.holds("I8", drifts);
}

/// No drift may be reported for a difference that a sale, a push or a count explains in time.
fn drifts(world: &mut World) -> Result<(), String> {
    let notices = world.log.head.state.data().notices.entries().clone();
    for (_, Notice { time, sku, event }) in notices.iter() {
        let NoticeEvent::Drift { channel, units } = event else { continue };
        world.tally.reach("drift told");
        if !may_drift(world, sku) {
            return Err(format!("{channel} is said to have shown {units:+} {sku} at {time}"));
        }
    }
    Ok(())
}

/// Each open question needs a cause, because its answer would hide the units that it has wrongly kept off sale.
pub(super) fn questions(world: &World) -> Result<(), String> {
    let mut open = world.log.head.state.data().drifts.by_listing.entries().iter();
    match open.find(|(id, _)| !may_drift(world, id.sku.as_str())) {
        Some((id, drift)) => Err(format!("nothing explains the question about {id:?}: {drift:?}")),
        None => Ok(()),
    }
}

/// Returns true if an edit by hand or a late event has affected a SKU or its parts.
fn may_drift(world: &World, sku: &str) -> bool {
    let is_late = |sku: &str| world.log.truth.skus.get(sku).is_some_and(|sku| sku.late.is_some());
    is_late(sku) || parts(sku).into_iter().any(|(part, _)| is_late(part))
}

/// Each delivery that was answered 200 has its key in the state, as long as keys are kept.
fn deliveries(world: &World) -> Result<(), String> {
    let data = world.log.head.state.data();
    let all_kept = world.elapsed().as_secs() < 6 * 24 * 3_600 && data.seen.evicted() == 0;
    for (id, sent) in &world.book.sent {
        let seen = data.seen.get(&key(id.as_bytes())).is_some();
        if sent.promised && !seen && all_kept {
            return Err(format!("{id} was answered 200 and is not in the ledger"));
        }
        if seen && !sent.possible {
            return Err(format!("{id} of {} was never taken and is in the ledger", sent.channel));
        }
    }
    Ok(())
}

/// Each order line has moved exactly its real units.
fn lines(world: &World) -> Result<(), String> {
    let truth = &world.log.truth;
    for ((channel, reference, sku), line) in &truth.lines {
        let differs = line.heard.net() != line.real.net();
        // Only the till itself can report its sales.
        if differs && !is_till(channel) {
            let (real, heard) = (line.real, line.heard);
            let what = format!("{sku} of {channel}/{reference}");
            return Err(format!("{what} is {real:?}, the ledger moved {heard:?}"));
        }
    }
    for (id, sent) in &world.book.sent {
        let Some(line) = sent.line.as_ref().and_then(|place| truth.lines.get(place)) else {
            continue;
        };
        let (heard, real) = (line.heard.sold, line.real.sold);
        if sent.promised && heard != real {
            return Err(format!("{id} was answered 200: {real} sold, {heard} in the ledger"));
        }
        if heard != 0 && (heard != real || !sent.possible) {
            return Err(format!("{id} moved {heard} of {real}"));
        }
    }
    Ok(())
}

/// Each requested movement was applied once, with its units.
fn requests(world: &World) -> Result<(), String> {
    let asked = &world.log.truth.asked;
    for (id, (sku, units)) in &world.book.moved {
        let moved = asked.get(id).map_or(&[][..], Vec::as_slice);
        if !matches!(moved, [(known, quantity)] if known == sku && quantity == units) {
            return Err(format!("{id} asked for {units} of {sku}, the ledger moved {moved:?}"));
        }
    }
    match asked.iter().find(|(_, moved)| moved.len() > 1) {
        Some((id, moved)) => Err(format!("{id} was moved more than once: {moved:?}")),
        None => Ok(()),
    }
}

fn replicas(world: &mut World) -> Result<(), String> {
    let head = world.log.head.digest();
    for n in 0..NODES {
        if world.node(n).replica.digest() != head {
            return Err(format!("node {} has another state at the end", n + 1));
        }
    }
    Ok(())
}

fn snapshot(world: &mut World) -> Result<(), String> {
    let written = world.log.head.freeze().write();
    let mut restored = SimReplica::restore(&written)?;
    if restored.digest() == world.log.head.digest() {
        Ok(())
    } else {
        Err("a restored snapshot is another state".into())
    }
}

/// Once everything is at rest and the questions are answered, every marketplace shows the ledger's quantity.
fn listings(world: &World) -> Result<(), String> {
    let mut wrong = None;
    for market in &world.markets {
        let data = world.log.head.state.data();
        for sku in LISTED {
            let Some(allocation) = data.allocation(&market.name, sku) else { continue };
            // The quantities of a kit and its parts depend on which of them was raised first.
            let related = data.kits.related(sku).len() > 1;
            // A marketplace that overwrites keeps a reserve for units that may have been sold before a push.
            let bounded = related || market.plain;
            let should = if bounded { allocation.desired } else { allocation.available_to_sell };
            let shows = market.shows(sku);
            if shows == should {
                continue;
            }
            let listing = data.listing(&market.name, sku);
            let name = &market.name;
            wrong = Some(format!("{name} shows {shows} of {sku} instead of {should}: {listing:?}"));
        }
    }
    wrong.map_or(Ok(()), Err)
}
