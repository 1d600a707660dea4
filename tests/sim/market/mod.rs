//! The API of a simulated marketplace as a node reaches it, and the checks of the quantities that it receives.

pub(crate) mod call;
pub(crate) mod feeds;
pub(crate) mod senders;
pub(crate) mod shop;

use std::time::Duration;

use async_trait::async_trait;
use marketplace::ComparedRow;
use parsing::poll::{PolledRecord, RecordsPage};

use super::faults::FaultKind;
use super::world::{Sim, World};
use super::{MARKETS, parts};
use crate::check::truth::Intent;
use crate::market::call::{CallFate, CallPlan, api_error, outcomes};
use connectors::api::ApiError;
use connectors::{
    Calls, OfferAddress, OrderSource, PushError, QuantityApi, QuantityRow, RowOutcome,
    TimedResponse,
};

/// Most rows of one call.
const MANY: usize = 250;
/// Most rows of one call at the marketplace with feeds. Sales that calls cannot push in time go by feed too.
const FEW: usize = 2;
/// How long a caller waits for an answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// A marketplace's API as one node reaches it.
#[derive(Clone)]
pub(super) struct SimShopApi {
    pub(super) sim: Sim,
    pub(super) market: usize,
}

impl SimShopApi {
    fn plan(&self, world: &mut World, mutates: bool) -> CallPlan {
        let (now, way) = (world.now, world.between(30, 400) / 2);
        let fate = if world.market(self.market).down_until > now {
            CallFate::down()
        } else if world.happens(FaultKind::CallLimited) {
            CallFate::Refused(PushError::Limited { wait_ms: 500 + world.dice.below(5_000) })
        } else if world.happens(FaultKind::CallRefused) {
            CallFate::Refused(PushError::Refused("503".into()))
        } else if world.happens(FaultKind::CallLost) {
            CallFate::Lost
        } else if world.happens(FaultKind::CallUnanswered) {
            CallFate::Unanswered
        } else if world.happens(FaultKind::CallLate) {
            CallFate::Late(world.between(10_000, 600_000))
        } else {
            CallFate::Answered
        };
        let arrives = !matches!(fate, CallFate::Refused(_) | CallFate::Lost);
        let is_repeated = mutates && arrives && world.happens(FaultKind::CallRepeated);
        let repeated_after = is_repeated.then(|| world.between(100, 300_000));
        CallPlan { fate, there: way, back: way, timeout: CALL_TIMEOUT, repeated_after }
    }

    /// Makes a call, which may meet any fault of the run.
    pub(super) async fn call<T: Send + 'static>(
        &self,
        carry_out: impl FnMut(&mut World) -> T + Send + 'static,
        mutates: bool,
    ) -> Result<T, PushError> {
        self.sim.with(|world| self.plan(world, mutates)).run(&self.sim, carry_out).await
    }
}

#[async_trait]
impl QuantityApi for SimShopApi {
    fn calls(&self) -> Calls {
        let all = Calls {
            rows_max: MANY,
            calls_a_set: 1,
            reads_max: MANY,
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: true,
        };
        if !MARKETS.get(self.market).is_some_and(|name| super::is_plain(name)) {
            return all;
        }
        let feed_rows_min = feeds::rows_min(self.sim.seed());
        Calls { rows_max: FEW, feed_rows_max: feeds::ROWS_MAX, feed_rows_min, ..all }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let m = self.market;
        feeds::turn().await?;
        self.sim.with(|world| {
            world.called(m);
            sent(world, m, rows);
        });
        let (rows, key) = (rows.to_vec(), key.to_string());
        let value = self.call(move |world| take(world, m, &rows, &key), true).await?;
        Ok(TimedResponse { value, wait: Duration::ZERO })
    }

    async fn feed(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        self.run_feed(rows).await.map(TimedResponse::now)
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let m = self.market;
        feeds::turn().await?;
        self.sim.with(|world| world.called(m));
        let listings: Vec<String> = addresses.iter().map(|place| place.listing.clone()).collect();
        let read = move |world: &mut World| {
            for id in &listings {
                noticed(world, m, id);
            }
            let read = format!("{listings:?} is read");
            world.tell(|| read);
            let market = world.market(m);
            let shown = listings.iter().map(|id| Some(market.shows(market.sku(id)?)));
            shown.collect()
        };
        Ok(TimedResponse { value: self.call(read, false).await?, wait: Duration::ZERO })
    }
}

#[async_trait]
impl OrderSource for SimShopApi {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        let (m, id) = (self.market, id.to_string());
        let found = move |world: &mut World| {
            let now = world.now;
            world.market(m).order(&id, now)
        };
        self.call(found, false).await.map_err(api_error)?.map_err(ApiError::Refused)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let (m, page) = (self.market, page.map(ToString::to_string));
        let found = move |world: &mut World| {
            let now = world.now;
            world.market(m).changes(since_ms, page.as_deref(), now)
        };
        self.call(found, false).await.map_err(api_error)?.map_err(ApiError::Refused)
    }
}

/// Checks quantities that a node sends: each must have been committed, and none may be older than one sent before (I8).
pub(super) fn sent(world: &mut World, m: usize, rows: &[QuantityRow]) {
    let name = world.market(m).name.clone();
    for row in rows {
        let market = world.market(m);
        if !market.plain
            && let Some(last) = market.sent.get(&row.place.sku).copied()
        {
            world.log.truth.follow(&name, row, last);
        }
        let intent = world.log.truth.intent(&name, &row.place.sku, (row.quantity, row.from));
        let Some(revision) = intent.map(|intent| intent.revision) else {
            world.breaks("I8", format!("{name} is sent {row:?}, which was not agreed on"));
            continue;
        };
        let newest = world.market(m).sent.entry(row.place.sku.clone()).or_default();
        let before = *newest;
        *newest = before.max(revision);
        if revision < before {
            let how = format!("{name} is sent {row:?} of {revision} after {before}");
            world.breaks("I8", how);
        }
    }
}

/// The marketplace compares and sets, all or nothing, once for each key.
fn take(world: &mut World, m: usize, rows: &[QuantityRow], key: &str) -> Vec<RowOutcome> {
    let (now, market) = (world.now, world.market(m));
    let compared = |row: &QuantityRow| ComparedRow {
        item: shop::item(&row.place.sku),
        from: (!market.plain).then_some(row.from),
        quantity: row.quantity,
    };
    let compared: Vec<ComparedRow> = rows.iter().map(compared).collect();
    let before: Vec<i64> = rows.iter().map(|row| market.shows(&row.place.sku)).collect();
    let result = market.shop.book.compare_and_set(&compared, key, now.cast_signed());
    let outcomes = outcomes(&result);
    let name = market.name.clone();
    for (row, outcome) in rows.iter().zip(&outcomes) {
        let QuantityRow { place: OfferAddress { sku, .. }, from, quantity, .. } = row;
        world.tell(|| format!("{name} is set: {sku} {from} -> {quantity}: {outcome:?}"));
    }
    if result.is_applied {
        // All rows are set at once, so the check of a raise must know what any of them has overwritten.
        for (row, before) in rows.iter().zip(before) {
            erased(world, row, before);
        }
        for row in rows {
            let intent = world.log.truth.intent(&name, &row.place.sku, (row.quantity, row.from));
            let intent = intent.cloned();
            was_set(world, m, row, intent.as_ref());
        }
    } else if result.stale.contains(&true) {
        world.tally.reach("push found stale");
    }
    outcomes
}

/// The marketplace sets the quantity of a committed push.
pub(super) fn set(world: &mut World, m: usize, row: &QuantityRow, intent: Option<&Intent>) {
    let (now, before) = (world.now, world.market(m).shows(&row.place.sku));
    world.market(m).show(&row.place.sku, row.quantity, now);
    erased(world, row, before);
    was_set(world, m, row, intent);
}

/// Records a quantity that the marketplace has set, and checks it if it is a raise.
fn was_set(world: &mut World, m: usize, row: &QuantityRow, intent: Option<&Intent>) {
    noticed(world, m, &row.place.listing);
    world.market(m).unset.remove(&row.place.sku);
    world.note(row.place.sku.as_bytes());
    world.note(&row.quantity.to_be_bytes());
    let is_raise = row.quantity > row.from;
    world.tally.reach(if is_raise { "raise taken" } else { "lowering taken" });
    if let Some(intent) = intent
        && is_raise
        && !super::is_shared(&row.place.sku)
    {
        world.raised(&row.place.sku, intent);
    }
}

/// A push that overwrites puts units back on sale that were sold after the last reading. Nothing can prevent that, and
/// the added units count like a correction that removes stock.
fn erased(world: &mut World, row: &QuantityRow, before: i64) {
    let added = row.quantity.min(row.from) - before;
    if added <= 0 {
        return;
    }
    for (part, each) in parts(&row.place.sku) {
        let clear = world.log.truth.clear;
        world.log.truth.sku(part).lower(added * each, clear);
    }
    world.tally.reach("sales erased by a plain set");
}

/// Records that a node reads or sets a listing, which reveals edits by hand.
fn noticed(world: &mut World, m: usize, listing: &str) {
    let now = world.agreed_now();
    let market = world.market(m);
    let Some(sku) = market.sku(listing) else { return };
    if market.edited.remove(sku) {
        world.log.truth.late_all(sku, now);
    }
}
