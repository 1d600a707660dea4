//! Random customers, later changes of their orders, and stock movements without customers.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

use super::{
    MoveKind,
    book::{OrderBook, SaleWay, ShopChange, ShopOrderLine},
    dialect::Partial,
    options::{ShopFaults, ShopKind},
    state::{ShopInner, ShopState},
};
use crate::{ShopError, clock::Millis, random::Random};

/// Most different SKUs in one order.
const LINES_MAX: u64 = 3;
/// How far customers may fall behind their schedule. Customers that are later than this are skipped.
const BACKLOG_MAX: Duration = Duration::from_secs(1);
/// Most units of a receipt.
const RECEIPT_MAX: u64 = 12;
/// Most units of a transfer or scrap.
const SHIFT_MAX: u64 = 3;

/// A later change of an order.
#[derive(Clone, Debug)]
enum OrderStep {
    Pay,
    RequestCancel,
    Cancel {
        relists: bool,
    },
    Trash,
    Ship,
    Reduce {
        sku: String,
        quantity: u32,
        restock: bool,
    },
    /// Ships some units of each line. The number depends on the rest at that time.
    ShipSome {
        seed: u64,
    },
    /// The merchant adds a line, or takes units out of one.
    Edit {
        seed: u64,
    },
}

/// Sends customers at the channel's rate until it closes.
pub(super) async fn come(inner: Arc<ShopInner>) {
    let pace = inner.pace.subscribe();
    let gap = |rate| inner.lock().customers.gap(rate);
    tokio::select! {
        biased;
        () = inner.stop.cancelled() => {}
        () = at_pace(pace, gap, || visit(&inner)) => {}
    }
}

/// Calls `visit` at the rate in `pace`, with pauses from `gap`, until the sender of the rate is dropped.
pub(crate) async fn at_pace(
    mut pace: watch::Receiver<f64>,
    mut gap: impl FnMut(f64) -> Duration,
    mut visit: impl FnMut(),
) {
    let mut next = Instant::now();
    loop {
        let rate = *pace.borrow_and_update();
        next = next.max(Instant::now().checked_sub(BACKLOG_MAX).unwrap_or(next)) + gap(rate);
        tokio::select! {
            biased;
            changed = pace.changed() => {
                if changed.is_err() {
                    return;
                }
                next = Instant::now();
            }
            () = sleep_until(next), if rate > 0.0 => visit(),
        }
    }
}

/// Moves stock at the channel's rate until it closes, if its kind has stock movements.
pub(super) async fn shift(inner: Arc<ShopInner>) {
    let pace = inner.move_pace.subscribe();
    let gap = |rate| inner.lock().shifts.gap(rate);
    tokio::select! {
        biased;
        () = inner.stop.cancelled() => {}
        () = at_pace(pace, gap, || shift_one(&inner)) => {}
    }
}

/// One customer buys something, if anything is shown.
fn visit(inner: &Arc<ShopInner>) {
    let line_max = inner.options.line_quantity_max;
    let bought = inner.transact(|state, now| {
        let mut random = Random::new(state.customers.next_u64());
        let shown = (0..state.book.items.len()).map(|item| state.book.on_sale(item));
        let mut basket = basket(shown.take(inner.options.random_items_max), &mut random, line_max);
        if inner.options.kind == ShopKind::Walmart {
            state.book.keep_one_place(&mut basket);
        }
        // An empty basket is no order.
        if basket.is_empty() {
            return Err(ShopError::OutOfStock { sku: String::new(), asked: 0, shown: 0 });
        }
        let foreign = state.faults.amazon.amazon_fulfilled;
        let is_foreign = foreign > 0.0 && random.chance(foreign);
        let may_hold = inner.options.kind == ShopKind::WooCommerce && state.faults.unpaid > 0.0;
        let way = if is_foreign {
            SaleWay::Marketplace
        } else if may_hold && random.chance(state.faults.unpaid) {
            SaleWay::Unpaid
        } else {
            SaleWay::Online
        };
        let (order, change) = state.book.place(&basket, way, now)?;
        let steps = steps(state, &mut random, &basket, way);
        state.stats.changes_due += u64::from(!steps.is_empty());
        Ok(((order, steps), change))
    });
    if let Ok((order, steps)) = bought
        && !steps.is_empty()
    {
        inner.tasks.spawn(follow(Arc::clone(inner), order, steps));
    }
}

/// The items that a random customer buys, by index, with units.
pub(crate) fn basket(
    shown: impl Iterator<Item = i64>,
    random: &mut Random,
    line_max: u32,
) -> Vec<(usize, u32)> {
    let mut shown: Vec<(usize, i64)> =
        shown.enumerate().filter(|(_, available)| *available > 0).collect();
    let mut basket = Vec::new();
    for _ in 0..=random.below(LINES_MAX) {
        let count = u64::try_from(shown.len()).unwrap_or(0);
        let pick = usize::try_from(random.below(count)).unwrap_or(0);
        if pick >= shown.len() {
            break;
        }
        let (index, available) = shown.swap_remove(pick);
        let most = u32::try_from(available).unwrap_or(u32::MAX).min(line_max);
        let quantity = 1 + u32::try_from(random.below(u64::from(most))).unwrap_or(0);
        basket.push((index, quantity));
    }
    basket
}

/// The later changes of an order, each with the pause before it.
fn steps(
    state: &ShopState,
    random: &mut Random,
    basket: &[(usize, u32)],
    way: SaleWay,
) -> Vec<(Duration, OrderStep)> {
    let faults = &state.faults;
    if state.dialect.manner().partial == Partial::Payments {
        let steps = steps_to_payment(faults, random).into_iter();
        return steps.map(|step| (wait(faults, random), step)).collect();
    }
    let mut steps = Vec::new();
    if random.chance(faults.cancel) {
        steps.push((wait(faults, random), OrderStep::Cancel { relists: true }));
        if random.chance(faults.trash) {
            steps.push((wait(faults, random), OrderStep::Trash));
        }
        return steps;
    }
    if state.book.rules.paid_later || way == SaleWay::Unpaid {
        steps.push((wait(faults, random), OrderStep::Pay));
    }
    let partial = state.dialect.manner().partial;
    let reduce = random.chance(faults.partial).then(|| reduce(state, partial, random, basket));
    let reduce = reduce.flatten().map(|step| (wait(faults, random), step));
    let mut ship = random.chance(faults.ship).then(|| (wait(faults, random), OrderStep::Ship));
    let late = matches!(partial, Partial::Refunds | Partial::Edits) && random.chance(0.5);
    if partial == Partial::Edits {
        let edit = random.chance(faults.edit).then(|| OrderStep::Edit { seed: random.next_u64() });
        steps.extend(edit.map(|edit| (wait(faults, random), edit)));
        if let Some((_, step)) = ship.as_mut()
            && random.chance(0.5)
        {
            *step = OrderStep::ShipSome { seed: random.next_u64() };
        }
    }
    if late {
        steps.extend(ship.into_iter().chain(reduce));
    } else {
        steps.extend(reduce.into_iter().chain(ship));
    }
    steps
}

/// The later changes of an order that is not paid yet.
fn steps_to_payment(faults: &ShopFaults, random: &mut Random) -> Vec<OrderStep> {
    let (cancel, ask) = (random.chance(faults.cancel), random.chance(faults.amazon.cancel_request));
    let mut steps = Vec::new();
    if !(cancel && random.chance(0.5)) {
        steps.push(OrderStep::Pay);
        steps.extend(ask.then_some(OrderStep::RequestCancel));
    }
    if cancel || (ask && random.chance(0.5)) {
        steps.push(OrderStep::Cancel { relists: random.chance(faults.amazon.relisted) });
    } else if random.chance(faults.ship) {
        if random.chance(faults.partial) {
            steps.push(OrderStep::ShipSome { seed: random.next_u64() });
        }
        steps.push(OrderStep::Ship);
    }
    steps
}

fn reduce(
    state: &ShopState,
    partial: Partial,
    random: &mut Random,
    basket: &[(usize, u32)],
) -> Option<OrderStep> {
    let (index, bought) = basket.first()?;
    let some = 1 + u32::try_from(random.below(u64::from(*bought))).unwrap_or(0);
    let kept = random.chance(state.faults.no_restock);
    let sku = state.book.items.get(*index)?.sku.clone();
    match partial {
        Partial::No | Partial::Payments => None,
        Partial::Lines => Some(OrderStep::Reduce { sku, quantity: *bought, restock: true }),
        Partial::Units => Some(OrderStep::Reduce { sku, quantity: some, restock: true }),
        Partial::Refunds | Partial::Edits => {
            Some(OrderStep::Reduce { sku, quantity: some, restock: !kept })
        }
    }
}

fn wait(faults: &ShopFaults, random: &mut Random) -> Duration {
    let span = faults.change_after_max.saturating_sub(faults.change_after_min);
    faults.change_after_min + random.up_to(span)
}

async fn follow(inner: Arc<ShopInner>, order: u64, steps: Vec<(Duration, OrderStep)>) {
    let items_max = inner.options.random_items_max;
    for (after, step) in steps {
        tokio::select! {
            biased;
            () = inner.stop.cancelled() => break,
            () = inner.stop_changes.cancelled() => break,
            () = sleep(after) => {}
        }
        let changed = inner
            .transact(|state, now| Ok(((), step.take(&mut state.book, order, items_max, now)?)));
        if let Err(error) = changed {
            // A test that uses the same shop may have changed the order first.
            tracing::debug!(order, %error, "a change of an order was too late");
        }
    }
    inner.act(|state| state.stats.changes_due -= 1);
}

impl OrderStep {
    fn take(
        &self,
        book: &mut OrderBook,
        order: u64,
        items_max: usize,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        match self {
            Self::Pay => book.pay(order, now),
            Self::RequestCancel => book.request_cancel(order, now),
            Self::Cancel { relists } => book.cancel(order, *relists, now),
            Self::Trash => book.trash(order, now),
            Self::Ship => book.ship(order, None, now),
            Self::Reduce { sku, quantity, restock } => {
                book.reduce(order, sku, *quantity, *restock, now)
            }
            Self::ShipSome { seed } => {
                let mut random = Random::new(*seed);
                let mut parts = unshipped(book, order);
                for (_, units) in &mut parts {
                    *units = u32::try_from(random.below(u64::from(*units) + 1)).unwrap_or(0);
                }
                parts.retain(|(_, units)| *units > 0);
                let parts: Vec<_> =
                    parts.iter().map(|(sku, units)| (sku.as_str(), *units)).collect();
                book.ship(order, Some(&parts), now)
            }
            Self::Edit { seed } => {
                let mut random = Random::new(*seed);
                let adds = random.chance(0.5);
                let shown = book.items.iter().take(items_max).map(|item| item.units);
                let more = basket(shown, &mut random, 1);
                if adds && let Some((item, units)) = more.first() {
                    return book.add_line(order, *item, *units, now);
                }
                let line = unshipped(book, order).into_iter().next();
                let (sku, most) = line.ok_or(ShopError::UnknownOrder(order))?;
                let units = 1 + u32::try_from(random.below(u64::from(most))).unwrap_or(0);
                book.take_out(order, &sku, units, now)
            }
        }
    }
}

/// The unshipped units of each line of an order.
fn unshipped(book: &OrderBook, order: u64) -> Vec<(String, u32)> {
    let lines = book.orders.get(&order).into_iter().flat_map(|order| &order.lines);
    let units = |line: &ShopOrderLine| u32::try_from(line.unshipped()).unwrap_or(0);
    lines.map(|line| (line.sku.clone(), units(line))).filter(|(_, units)| *units > 0).collect()
}

/// Makes a receipt, or a transfer or scrap of received units.
fn shift_one(inner: &Arc<ShopInner>) {
    let moved = inner.transact(|state, now| {
        let mut random = Random::new(state.shifts.next_u64());
        let ShopState { book, dialect, .. } = state;
        let kinds = dialect.manner().moves;
        let kind = kinds.get(place(&mut random, kinds.len())).copied();
        let item = book.items.get(place(&mut random, book.items.len()));
        let (Some(kind), Some(item)) = (kind, item) else {
            return Err(ShopError::UnknownSku(String::new()));
        };
        let sku = item.sku.clone();
        let units = |random: &mut Random, max| 1 + u32::try_from(random.below(max)).unwrap_or(0);
        let quantity = units(&mut random, SHIFT_MAX);
        let shifted = match kind {
            MoveKind::Receipt => None,
            other => book.shift(other, &sku, quantity, now).ok(),
        };
        // If there is too little to move, new stock is bought.
        let receipt = units(&mut random, RECEIPT_MAX);
        let change = match shifted {
            Some(change) => change,
            None => book.shift(MoveKind::Receipt, &sku, receipt, now)?,
        };
        Ok(((), change))
    });
    if let Err(error) = moved {
        tracing::debug!(%error, "no stock moves by itself here");
    }
}

fn place(random: &mut Random, count: usize) -> usize {
    usize::try_from(random.below(u64::try_from(count).unwrap_or(0))).unwrap_or(0)
}
