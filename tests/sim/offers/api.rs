//! The API of a simulated marketplace as a node reaches it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use marketplace::{SettingManner, ShopKind};
use parsing::ParseResult;
use parsing::poll::{PolledRecord, RecordsPage};
use tokio::time::sleep;

use super::kinds::{KINDS, offer_at};
use super::order::StorefrontOrder;
use super::storefront::Storefronts;
use super::troubles::Trouble;
use crate::market::call::{CallFate, CallPlan, api_error};
use crate::world::{Sim, World};
use connectors::api::{ApiError, gate};
use connectors::compared::{self, NotShown, ReadFirst, Shown, UNKNOWN};
use connectors::lagging::{Delay, ReadStock, RecentSettings};
use connectors::{
    Calls, OfferAddress, OrderSource, PushError, QuantityApi, QuantityRow, RowOutcome,
    TimedResponse,
};
use runtime::task;

/// Most rows of one call. There are fewer SKUs, so that the number of calls has no effect on the result.
const ROWS_MAX: usize = 100;
/// Orders on one page.
const PAGE: usize = 100;
/// How long a caller waits for an answer.
const TIMEOUT_MS: u64 = 5_000;
const TIMEOUT: Duration = Duration::from_millis(TIMEOUT_MS);
/// The longest time after which a marketplace applies a push whose caller has given up.
pub(super) const APPLIED_LATE_MS_MAX: u64 = 20_000;
/// Time from the answer until the quantity is shown, at marketplaces that answer first.
const APPLIES_AFTER: Duration = Duration::from_millis(500);
/// How many of a thousand pushes get no answer, if calls fail.
const UNANSWERED: u64 = 20;
/// How many of a thousand offers Walmart leaves out of an answer, if it leaves out any.
const OMITTED: u64 = 10;

/// The API of one marketplace.
#[derive(Clone)]
pub(crate) struct StorefrontApi {
    sim: Sim,
    shop: usize,
    /// The correction that the product's clients of Amazon and Walmart make. Walmart's is used only in runs whose readings
    /// lag: the real one tells sales and settings apart, and this one cannot.
    recent: Option<Arc<RecentSettings>>,
    /// The relative rows of the last push, if it got no answer. The product's client of `WooCommerce` keeps these too.
    pending: Arc<Mutex<Vec<QuantityRow>>>,
    /// True if its readings do not reach the pusher. They neither give nor end an excuse.
    is_for_audits: bool,
}

impl StorefrontApi {
    pub(crate) fn new(sim: &Sim, shop: usize) -> Self {
        let is_corrected = match KINDS.get(shop).map(|kind| kind.shop) {
            Some(ShopKind::Amazon) => true,
            Some(ShopKind::Walmart) => sim.with(|world| world.fronts().troubles.has(Trouble::Lag)),
            _ => false,
        };
        let recent = if is_corrected {
            let kind =
                KINDS.get(shop).and_then(|kind| connectors::ChannelKind::named(kind.shop.as_str()));
            let deadline = kind.and_then(|kind| kind.applied_within);
            deadline.map(|deadline| Arc::new(RecentSettings::new(Delay::within(deadline))))
        } else {
            None
        };
        Self { sim: sim.clone(), shop, recent, pending: Arc::default(), is_for_audits: false }
    }

    /// A client that only reads, and corrects nothing.
    pub(crate) fn for_audits(sim: &Sim, shop: usize) -> Self {
        Self { recent: None, is_for_audits: true, ..Self::new(sim, shop) }
    }

    fn pending(&self) -> MutexGuard<'_, Vec<QuantityRow>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn manner(&self) -> SettingManner {
        KINDS.get(self.shop).map_or(SettingManner::Plain, |kind| kind.shop.setting_manner())
    }

    /// Makes a call once the node's rate allows it. `settings` are the offers that it sets, with their quantities.
    async fn call<T: Send + 'static>(
        &self,
        settings: &[(String, i64)],
        mut carry_out: impl FnMut(&mut Storefronts, u64) -> T + Send + 'static,
    ) -> Result<T, PushError> {
        gate::pass().await?;
        let plan = self.sim.with(|world| {
            let (there, back) = (world.between(40, 200), world.between(30, 100));
            let (now, fate) = (world.now, fate(world, self.shop, !settings.is_empty()));
            if matches!(fate, CallFate::Unanswered | CallFate::Lost | CallFate::Late(_)) {
                world.fronts().unanswered(now, self.shop, settings, now + TIMEOUT_MS);
            }
            CallPlan { fate, there, back, timeout: TIMEOUT, repeated_after: None }
        });
        let is_late = matches!(plan.fate, CallFate::Late(_));
        let (shop, late) = (self.shop, if is_late { settings.to_vec() } else { Vec::new() });
        let at_shop = move |world: &mut World| {
            let now = world.now;
            world.fronts().land_late(now, shop, &late, |fronts| carry_out(fronts, now))
        };
        plan.run(&self.sim, at_shop).await
    }

    /// Sets quantities without comparing.
    pub(super) async fn set_plainly(
        &self,
        rows: Vec<(String, i64)>,
    ) -> Result<Vec<RowOutcome>, PushError> {
        let (shop, sim, settings) = (self.shop, self.sim.clone(), rows.clone());
        let later = self.manner() == SettingManner::AppliesLater;
        let set = move |fronts: &mut Storefronts, now: u64| {
            let set_one = |(offer, quantity): &(String, i64)| {
                if fronts.refuses(now, shop, offer, *quantity) {
                    RowOutcome::Failed("the selling limit is exceeded".into())
                } else if later {
                    apply_later(sim.clone(), shop, offer.clone(), *quantity);
                    RowOutcome::Accepted
                } else {
                    fronts.set(now, shop, offer, *quantity);
                    RowOutcome::Confirmed
                }
            };
            rows.iter().map(set_one).collect()
        };
        self.call(&settings, set).await
    }

    /// Adds the differences of relative rows, and sets the quantities of the others.
    async fn add_or_set(&self, rows: Vec<QuantityRow>) -> Result<Vec<RowOutcome>, PushError> {
        let shop = self.shop;
        let settings: Vec<_> =
            rows.iter().map(|row| (offer_at(&row.place), row.quantity)).collect();
        let relative: Vec<_> = rows.iter().filter(|row| row.is_relative).cloned().collect();
        let set = move |fronts: &mut Storefronts, now: u64| {
            let set_one = |row: &QuantityRow| {
                let offer = offer_at(&row.place);
                let base = fronts.shop(shop).reading(&offer, now).filter(|_| row.is_relative);
                let quantity = row.quantity + base.map_or(0, |shown| shown - row.from);
                fronts.set(now, shop, &offer, quantity);
                row.resulted_in(quantity)
            };
            rows.iter().map(set_one).collect()
        };
        let result = self.call(&settings, set).await;
        if matches!(result, Err(PushError::Unknown(_))) {
            *self.pending() = relative;
        }
        result
    }

    /// Compares and sets, all or nothing, once for each key.
    async fn compare_and_set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<Vec<RowOutcome>, PushError> {
        let (shop, rows, key) = (self.shop, rows.to_vec(), key.to_string());
        let settings: Vec<_> =
            rows.iter().map(|row| (offer_at(&row.place), row.quantity)).collect();
        let set =
            move |fronts: &mut Storefronts, now| fronts.compare_and_set(now, shop, &rows, &key);
        self.call(&settings, set).await
    }
}

/// Returns true if a marketplace leaves the next offer out of its answer.
fn omits(world: &mut World, shop: usize) -> bool {
    let fronts = world.fronts();
    fronts.is_stocked
        && fronts.troubles.has(Trouble::Omitted)
        && fronts.shop(shop).kind.shop == ShopKind::Walmart
        && world.dice.below(1_000) < OMITTED
}

fn fate(world: &mut World, shop: usize, is_setting: bool) -> CallFate {
    let (now, dice) = (world.now, world.dice.below(1_000));
    let kind = world.dice.below(100);
    let late = world.between(1_000, APPLIED_LATE_MS_MAX - TIMEOUT_MS);
    let fronts = world.fronts();
    if fronts.shop(shop).down_until > now {
        return CallFate::down();
    }
    if !fronts.troubles.has(Trouble::Faults) || !is_setting || dice >= UNANSWERED {
        return CallFate::Answered;
    }
    match kind {
        0..60 => CallFate::Unanswered,
        60..95 => CallFate::Lost,
        _ => CallFate::Late(TIMEOUT + late),
    }
}

/// Shows a quantity some time after the answer.
fn apply_later(sim: Sim, shop: usize, offer: String, quantity: i64) {
    task::spawn(async move {
        sleep(APPLIES_AFTER).await;
        sim.with(|world| {
            let now = world.now;
            world.fronts().set(now, shop, &offer, quantity);
        });
    });
}

impl ReadFirst for StorefrontApi {
    async fn shown(&self, addresses: &[OfferAddress]) -> Result<Vec<Shown>, PushError> {
        let Self { shop, is_for_audits, .. } = *self;
        let offers: Vec<(String, bool)> = self.sim.with(|world| {
            addresses.iter().map(|place| (offer_at(place), omits(world, shop))).collect()
        });
        let read = move |fronts: &mut Storefronts, now| {
            let shown = |(offer, is_omitted): &(String, bool)| {
                if *is_omitted && !is_for_audits {
                    fronts.refused(now, shop, offer);
                }
                let shown = if is_for_audits {
                    fronts.shop(shop).reading(offer, now)
                } else {
                    fronts.read(now, shop, offer)
                };
                match shown {
                    Some(shown) if !is_omitted => Ok(shown),
                    _ => Err(NotShown::Never(UNKNOWN.into())),
                }
            };
            offers.iter().map(shown).collect()
        };
        let mut shown: Vec<Shown> = self.call(&[], read).await?;
        for (place, shown) in addresses.iter().zip(&mut shown) {
            if let (Some(recent), Ok(shown)) = (&self.recent, shown) {
                *shown = recent.correct(place, ReadStock::plain(*shown)).shown;
            }
        }
        Ok(shown)
    }

    async fn send(
        &self,
        rows: &[&QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        if rows.is_empty() {
            return Ok(TimedResponse::now(Vec::new()));
        } else if rows.iter().any(|row| row.is_relative) {
            return self
                .add_or_set(rows.iter().copied().cloned().collect())
                .await
                .map(TimedResponse::now);
        }
        let quantities = rows.iter().map(|row| (offer_at(&row.place), row.quantity));
        let outcomes = self.set_plainly(quantities.collect()).await?;
        if let Some(recent) = &self.recent {
            for row in rows {
                if self.manner() == SettingManner::AppliesLater {
                    recent.expect(row);
                } else {
                    recent.record(&row.place, ReadStock::plain(row.from), row.quantity);
                }
            }
        }
        Ok(TimedResponse::now(outcomes))
    }
}

#[async_trait]
impl QuantityApi for StorefrontApi {
    fn calls(&self) -> Calls {
        let compares = self.manner() == SettingManner::Compares;
        Calls {
            rows_max: ROWS_MAX,
            calls_a_set: if compares { 1 } else { 2 },
            reads_max: ROWS_MAX,
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: false,
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        if self.manner() == SettingManner::Compares {
            return self.compare_and_set(rows, key).await.map(TimedResponse::now);
        }
        self.pending().clear();
        compared::set(self, rows).await
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        compared::read(self, addresses).await
    }

    fn sold(&self, address: &OfferAddress) -> Option<i64> {
        self.sim.with(|world| world.fronts().shop(self.shop).sold.get(&offer_at(address)).copied())
    }

    fn lags(&self, address: &OfferAddress) -> bool {
        self.recent.as_ref().is_some_and(|recent| recent.lags(address))
    }

    fn pending_difference(&self, address: &OfferAddress) -> Option<QuantityRow> {
        self.pending().iter().find(|row| row.place == *address).cloned()
    }

    fn presume(&self, row: &QuantityRow) {
        if let Some(recent) = &self.recent {
            recent.presume(row);
        }
    }
}

#[async_trait]
impl OrderSource for StorefrontApi {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        let (shop, id) = (self.shop, id.parse().unwrap_or(0));
        let order =
            move |fronts: &mut Storefronts, _| fronts.shop(shop).order(id).as_ref().map(polled);
        self.call(&[], order).await.map_err(api_error)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let after = page.and_then(|page| {
            let (changed, id) = page.split_once('/')?;
            Some((changed.parse().ok()?, id.parse().ok()?))
        });
        let shop = self.shop;
        let changes = move |fronts: &mut Storefronts, now| {
            let changes = fronts.shop(shop).changes(now, since_ms, after);
            let orders: Vec<StorefrontOrder> = changes.take(PAGE).collect();
            let last = orders.last().map(StorefrontOrder::place);
            let next = if orders.len() == PAGE { last } else { None };
            RecordsPage {
                records: orders.iter().map(polled).collect(),
                next: next.map(|(changed, id)| format!("{changed}/{id}")),
                newest_ms: last.map(|(changed, _)| changed),
            }
        };
        self.call(&[], changes).await.map_err(api_error)
    }
}

fn polled(order: &StorefrontOrder) -> PolledRecord {
    let understood = ParseResult::Facts(order.facts_with_place());
    PolledRecord { topic: "poll/order", raw: order.body_with_place(), understood }
}
