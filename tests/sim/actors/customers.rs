//! Customers and clerks. Their actions depend only on the seed and the number of the event. So an event can be left out
//! without changing the others.

use marketplace::random::Random;
use marketplace::{SaleWay, ShopChange};

use super::clients;
use crate::check::truth::{LineId, TrueLine};
use crate::faults::FaultKind;
use crate::market::senders::{self, WebhookContent};
use crate::world::{Sim, World};
use crate::{LISTED, SKUS, TILLS, parts};

/// The newest orders of a marketplace, which may still change.
const RECENT: usize = 40;
/// Most refunds and shipments of one order. With more, it would not fit into an answer of the API.
const REMOVALS_MAX: usize = 4;

/// Runs one event.
pub(crate) fn act(sim: &Sim, seed: u64, event: u64) {
    let mut dice = Random::new(seed ^ event.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let markets = sim.with(|world| {
        world.events = event;
        world.markets.len()
    });
    let m = below(&mut dice, markets);
    match dice.below(100) {
        0..48 => sim.with(|world| buy(sim, world, m, &mut dice)),
        48..70 => sim.with(|world| change(sim, world, m, &mut dice)),
        70..79 => sim.with(|world| till(sim, world, &mut dice, None)),
        // Many sales at once, so that nodes have several segments on their way.
        79..80 => sim.with(|world| {
            world.tally.reach("rush at the tills");
            (0..4 + dice.below(12)).for_each(|_| till(sim, world, &mut dice, None));
        }),
        80..91 => clients::request(sim, &mut dice),
        _ => clients::hold(sim, &mut dice),
    }
}

fn below(dice: &mut Random, of: usize) -> usize {
    usize::try_from(dice.below(u64::try_from(of).unwrap_or(1))).unwrap_or(0)
}

pub(crate) fn any_sku(dice: &mut Random) -> &'static str {
    let n = below(dice, SKUS.len());
    SKUS.get(n).copied().unwrap_or_default()
}

/// One line of an order as movements name it. A kit is named by its parts.
fn place(channel: &str, order: u64, line: u64, part: &str) -> LineId {
    (channel.into(), format!("{order}/{line}"), part.into())
}

/// A customer buys units that a marketplace shows.
fn buy(sim: &Sim, world: &mut World, m: usize, dice: &mut Random) {
    let (now, market) = (world.now, world.market(m));
    let (channel, book) = (market.name.clone(), &mut market.shop.book);
    let mut basket: Vec<(usize, u32)> = Vec::new();
    for _ in 0..=u64::from(dice.below(4) == 0) {
        let (item, wanted) = (below(dice, LISTED.len()), 1 + dice.below(3).cast_signed());
        let units = u32::try_from(wanted.min(book.on_sale(item))).unwrap_or(0);
        if units > 0 && basket.iter().all(|(known, _)| *known != item) {
            basket.push((item, units));
        }
    }
    let placed =
        (!basket.is_empty()).then(|| book.place(&basket, SaleWay::Online, now.cast_signed()));
    let Some(Ok((id, change))) = placed else { return world.tally.reach("nothing to sell") };
    for line in book.orders.get(&id).map(|order| order.lines.clone()).unwrap_or_default() {
        let (sku, quantity) = (&line.sku, line.ordered);
        let shown = world.market(m).shows(sku) + quantity;
        world.tell(|| format!("{channel} sells {quantity} {sku} of {shown} in {id}"));
        let changed = world.agreed_now();
        for (part, each) in parts(sku) {
            let units = quantity * each;
            world.sold(part, units);
            let true_line = TrueLine::placed(units, changed);
            world.log.truth.lines.insert(place(&channel, id, line.id, part), true_line);
        }
    }
    world.tally.reach("order placed");
    tell(sim, world, m, change, true);
}

fn tell(sim: &Sim, world: &mut World, m: usize, change: ShopChange, is_alone: bool) {
    let now = world.now;
    let Some(body) = world.market(m).order_webhook(change, is_alone, now) else { return };
    let webhook = WebhookContent::of_market(world, m, body);
    // The marketplace does not send the webhook. Only a poll finds the order.
    if !world.happens(FaultKind::WebhookNeverSent) {
        senders::send(sim, world, webhook);
    }
}

/// A change of the units in a sold line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnitsChange {
    Cancelled,
    Shipped,
    Returned,
    Edited,
}

/// A part of an order is cancelled, shipped, returned or edited.
fn change(sim: &Sim, world: &mut World, m: usize, dice: &mut Random) {
    let (now, market) = (world.now, world.market(m));
    let orders = &market.shop.book.orders;
    let Some(order) = orders.values().nth_back(below(dice, orders.len().min(RECENT))) else {
        return;
    };
    let Some(line) = order.lines.get(below(dice, order.lines.len())).cloned() else { return };
    let (kind, wanted) = (dice.below(4), 1 + dice.below(2).cast_signed());
    let (open, away) = (line.unshipped(), line.fulfilled - line.returned);
    let (how, units) = match kind {
        _ if order.removals() >= REMOVALS_MAX => return,
        3 if open > 0 => (UnitsChange::Edited, 1),
        // A refund takes shipped units if there are enough of them.
        0 if wanted.min(open) > away => (UnitsChange::Cancelled, wanted.min(open)),
        0 | 2 if away > 0 => (UnitsChange::Returned, wanted.min(away)),
        1 if open > 0 => (UnitsChange::Shipped, wanted.min(open)),
        _ => return,
    };
    let (id, sku, shown) = (order.id, line.sku.as_str(), market.shows(&line.sku));
    let (book, count, at) =
        (&mut market.shop.book, u32::try_from(units).unwrap_or(0), now.cast_signed());
    let changed = match how {
        UnitsChange::Cancelled | UnitsChange::Returned => book.reduce(id, sku, count, true, at),
        UnitsChange::Shipped => book.ship(id, Some(&[(sku, count)]), at),
        UnitsChange::Edited => book.take_out(id, sku, count, at),
    };
    let Ok(change) = changed else { return };
    let is_alone = dice.below(2) == 0;
    // A marketplace that overwrites does not say whether it puts refunded units back on sale.
    if market.plain && how != UnitsChange::Edited && dice.below(2) == 0 {
        market.show(sku, shown, now);
    }
    happened(world, m, (id, line.id, sku), how, units);
    tell(sim, world, m, change, is_alone);
}

/// Records a change of a line.
fn happened(
    world: &mut World,
    m: usize,
    (order, line, sku): (u64, u64, &str),
    how: UnitsChange,
    units: i64,
) {
    let (channel, now) = (world.market(m).name.clone(), world.agreed_now());
    let restocked = if how == UnitsChange::Shipped { 0 } else { units };
    for (part, each) in parts(sku) {
        let units = units * each;
        let Some(line) = world.log.truth.lines.get_mut(&place(&channel, order, line, part)) else {
            continue;
        };
        line.change(now, |real| match how {
            UnitsChange::Cancelled => real.cancelled += units,
            UnitsChange::Shipped => real.fulfilled += units,
            UnitsChange::Returned => real.returned += units,
            UnitsChange::Edited => real.sold -= units,
        });
        world.log.truth.sku(part).out -= restocked * each;
    }
    let what = match how {
        UnitsChange::Cancelled => "line cancelled",
        UnitsChange::Shipped => "line shipped",
        UnitsChange::Returned => "line returned",
        UnitsChange::Edited => "line edited",
    };
    world.tally.reach(what);
    let shown = world.market(m).shows(sku);
    world.tell(|| format!("{channel}/{order}/{line}: {what}, {units} {sku}; {shown} are shown"));
}

/// A sale at a till, which shows no quantities. It sends the sale once, to `first` if that is given.
pub(crate) fn till(sim: &Sim, world: &mut World, dice: &mut Random, first: Option<usize>) {
    let (sku, serial) = (any_sku(dice), world.book.serial());
    let quantity = 1 + i64::try_from(dice.below(2)).unwrap_or(0);
    let channel = TILLS.get(below(dice, TILLS.len())).copied().unwrap_or_default();
    let place = place(channel, serial, 1, sku);
    let line = TrueLine::placed(quantity, world.agreed_now());
    world.log.truth.lines.insert(place.clone(), line);
    world.tally.reach("till sale");
    let webhook = WebhookContent::of_till(world, (channel, &serial.to_string()), place);
    senders::send_to(sim, world, webhook, first);
}

/// A person edits a quantity at a marketplace, which sends a webhook about it.
pub(crate) fn edit(sim: &Sim, world: &mut World, m: usize) {
    let n = world.any(LISTED.len());
    let sku = LISTED.get(n).copied().unwrap_or_default();
    let quantity = i64::try_from(world.dice.below(8)).unwrap_or(0);
    let (now, agreed) = (world.now, world.agreed_now());
    world.market(m).show(sku, quantity, now);
    world.tell(|| format!("market {m} is edited by hand: {sku} {quantity}"));
    world.market(m).edit(sku);
    world.log.truth.late(sku, agreed);
    for (part, _) in parts(sku) {
        world.log.truth.late(part, agreed);
    }
    for body in world.market(m).level_webhooks(now) {
        let webhook = WebhookContent::of_market(world, m, body);
        senders::send(sim, world, webhook);
    }
}
