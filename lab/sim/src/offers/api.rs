//! The API of a simulated marketplace as a node reaches it.

use std::sync::Arc;
use std::time::Duration;

use channels::Understood;
use channels::poll::{PolledRecord, RecordsPage};
use marketplace::SettingManner;
use tokio::time::sleep;

use super::kinds::{KINDS, offer_at};
use super::order::StorefrontOrder;
use super::storefront::Storefronts;
use crate::call::{CallFate, CallPlan, api_error};
use crate::world::{Sim, World};
use base::task;
use connectors::api::{ApiError, gate};
use connectors::compared::{self, Compared, NotShown, ReadFirst, Shown, UNKNOWN};
use connectors::{
    Calls, OfferAddress, OrderSource, PushError, QuantityApi, QuantityRow, RowOutcome, TimedAnswer,
};

/// Most rows of one call. There are fewer SKUs, so that the number of calls has no effect on the result.
const ROWS_MAX: usize = 100;
/// Orders on one page.
const PAGE: usize = 100;
/// How long a caller waits for an answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Time from the answer until the quantity is shown, at marketplaces that answer first.
const APPLIES_AFTER: Duration = Duration::from_millis(500);
/// How many of a thousand pushes get no answer, if calls fail.
const UNANSWERED: u64 = 20;

/// The API of one marketplace.
#[derive(Clone)]
pub(crate) struct StorefrontApi {
    sim: Sim,
    shop: usize,
    compared: Arc<Compared>,
}

impl StorefrontApi {
    pub(crate) fn new(sim: &Sim, shop: usize) -> Self {
        Self { sim: sim.clone(), shop, compared: Arc::default() }
    }

    fn manner(&self) -> SettingManner {
        KINDS.get(self.shop).map_or(SettingManner::Plain, |kind| kind.shop.setting_manner())
    }

    /// Makes a call once the node's rate allows it.
    async fn call<T: Send + 'static>(
        &self,
        is_setting: bool,
        mut carry_out: impl FnMut(&mut Storefronts, u64) -> T + Send + 'static,
    ) -> Result<T, PushError> {
        gate::pass().await?;
        let plan = self.sim.with(|world| {
            let (there, back) = (world.between(40, 200), world.between(30, 100));
            let fate = fate(world, self.shop, is_setting);
            CallPlan { fate, there, back, timeout: TIMEOUT, repeated_after: None }
        });
        let at_shop = move |world: &mut World| {
            let now = world.now;
            carry_out(world.fronts(), now)
        };
        plan.run(&self.sim, at_shop).await
    }

    /// Sets quantities without comparing.
    pub(super) async fn set_plainly(&self, rows: Vec<(String, i64)>) -> Result<(), PushError> {
        let (shop, sim) = (self.shop, self.sim.clone());
        let later = self.manner() == SettingManner::AppliesLater;
        let offers: Vec<String> = rows.iter().map(|(offer, _)| offer.clone()).collect();
        let set = move |fronts: &mut Storefronts, now: u64| {
            for (offer, quantity) in &rows {
                if later {
                    apply_later(sim.clone(), shop, offer.clone(), *quantity);
                } else {
                    fronts.set(now, shop, offer, *quantity);
                }
            }
        };
        let answered = self.call(true, set).await;
        if matches!(answered, Err(PushError::Unknown(_))) {
            self.sim.with(|world| unanswered(world, shop, &offers));
        }
        answered
    }

    /// Compares and sets, all or nothing, once for each key.
    async fn compare_and_set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<Vec<RowOutcome>, PushError> {
        let (shop, rows, key) = (self.shop, rows.to_vec(), key.to_string());
        let offers: Vec<String> = rows.iter().map(|row| offer_at(&row.place)).collect();
        let set =
            move |fronts: &mut Storefronts, now| fronts.compare_and_set(now, shop, &rows, &key);
        let answered = self.call(true, set).await;
        if matches!(answered, Err(PushError::Unknown(_))) {
            self.sim.with(|world| unanswered(world, shop, &offers));
        }
        answered
    }
}

fn fate(world: &mut World, shop: usize, is_setting: bool) -> CallFate {
    let (now, dice) = (world.now, world.dice.below(1_000));
    let kind = world.dice.below(100);
    let late = world.between(1_000, 15_000);
    let fronts = world.fronts();
    if fronts.shop(shop).down_until > now {
        return CallFate::down();
    }
    if !fronts.is_faulty || !is_setting || dice >= UNANSWERED {
        return CallFate::Answered;
    }
    match kind {
        0..60 => CallFate::Unanswered,
        60..95 => CallFate::Lost,
        _ => CallFate::Late(TIMEOUT + late),
    }
}

fn unanswered(world: &mut World, shop: usize, offers: &[String]) {
    let now = world.now;
    for offer in offers {
        world.fronts().unanswered(now, shop, offer);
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
    fn compared(&self) -> &Compared {
        &self.compared
    }

    async fn shown(&self, places: &[OfferAddress]) -> Result<Vec<Shown>, PushError> {
        let (shop, offers) = (self.shop, places.iter().map(offer_at));
        let offers: Vec<String> = offers.collect();
        let read = move |fronts: &mut Storefronts, _| {
            let shown = |offer: &String| fronts.shop(shop).shows(offer);
            let shown = offers.iter().map(shown);
            shown.map(|shown| shown.ok_or(NotShown::Never(UNKNOWN.into()))).collect()
        };
        self.call(false, read).await
    }

    async fn send(&self, rows: &[&QuantityRow]) -> Result<TimedAnswer<Vec<RowOutcome>>, PushError> {
        if rows.is_empty() {
            return Ok(TimedAnswer::now(Vec::new()));
        }
        let quantities = rows.iter().map(|row| (offer_at(&row.place), row.quantity));
        self.set_plainly(quantities.collect()).await?;
        let later = self.manner() == SettingManner::AppliesLater;
        let outcome = if later { RowOutcome::Accepted } else { RowOutcome::Confirmed };
        Ok(TimedAnswer::now(vec![outcome; rows.len()]))
    }
}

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
    ) -> Result<TimedAnswer<Vec<RowOutcome>>, PushError> {
        if self.manner() == SettingManner::Compares {
            return self.compare_and_set(rows, key).await.map(TimedAnswer::now);
        }
        compared::set(self, rows, key).await
    }

    async fn read(
        &self,
        places: &[OfferAddress],
    ) -> Result<TimedAnswer<Vec<Option<i64>>>, PushError> {
        compared::read(self, places).await
    }
}

impl OrderSource for StorefrontApi {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        let (shop, id) = (self.shop, id.parse().unwrap_or(0));
        let order =
            move |fronts: &mut Storefronts, _| fronts.shop(shop).order(id).as_ref().map(polled);
        self.call(false, order).await.map_err(api_error)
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
            let next = last.filter(|_| orders.len() == PAGE);
            RecordsPage {
                records: orders.iter().map(polled).collect(),
                next: next.map(|(changed, id)| format!("{changed}/{id}")),
                newest_ms: last.map(|(changed, _)| changed),
            }
        };
        self.call(false, changes).await.map_err(api_error)
    }
}

fn polled(order: &StorefrontOrder) -> PolledRecord {
    let understood = Understood::Facts(order.facts_with_place());
    PolledRecord { topic: "poll/order", raw: order.body_with_place(), understood }
}
