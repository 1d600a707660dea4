//! Makes the deliveries of other channels' orders in an ERP, and keeps them in step with their orders.
//!
//! The state says which deliveries are due. A run that is cut short is repeated, here or on another node, and two
//! nodes may make the same run: see [`Erp::deliver`].
//!
//! An ERP reports neither a deleted delivery nor a product that was missing and is there now. So the node also walks
//! over the deliveries that wait and over the open orders, a part at a time. The latter walk finds the orders from before
//! the deliveries were switched on, too. While nothing changes, the walks average at most three calls a step.

mod backlog;

use std::collections::BTreeMap;
use std::time::Duration;

use connectors::erp::{Delivered, DeliveryPlan, Erp};
use futures::future::try_join_all;
use parsing::ParseResult;
use state::command::Fact;
use state::erp::{DatabaseEvent, DatabaseStage, DeliveryReport, ErpFact, OrderDelivery};
use state::order::{Order, OrderId, OrderSet};
use state::{Data, State};
use tokio::time::Instant;

use super::resync::ResyncWalk;
use super::schedule::{Job, Next};
use super::{CHECK_INTERVAL, IDLE, PollPause, Poller, RETRY_DELAY};
use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;
use backlog::{Backlog, DueOrder};

/// Time between two steps of the walks. It follows `poll.every` within these bounds.
const WALK_EVERY_MIN: Duration = Duration::from_secs(5);
const WALK_EVERY_MAX: Duration = Duration::from_secs(60);
/// Time between two checks of a restored database, and between two steps that find orders without a delivery.
const RECHECK_EVERY: Duration = Duration::from_secs(15);
/// Open orders of one step, and waiting deliveries whose stock is watched.
const OPEN_MAX: usize = 500;
/// The most waiting deliveries that one step retries because their stock changed, and the most that it retries without
/// a change.
const WAITING_MAX: usize = 10;
/// The age from which a backlog is a condition, and the age below which that ends.
const LATE_FROM: Duration = Duration::from_secs(300);
const LATE_UNTIL: Duration = Duration::from_secs(60);

struct Progress {
    backlog: Backlog,
    /// The time of the walks' next step, and the ranks after which they go on.
    walk_at: Instant,
    open_after: Option<u64>,
    waiting_after: Option<u64>,
    /// Steps until waiting deliveries are tried again, although nothing has changed.
    steps_to_retry: usize,
    /// The stock with which waiting deliveries were tried last.
    waiting: BTreeMap<OrderId, Vec<LineStock>>,
    resync: ResyncWalk,
}

/// The facts about a line whose change may end a wait.
#[derive(PartialEq)]
struct LineStock {
    has_product: bool,
    on_hand: i64,
    available: i64,
}

/// The work on an order's delivery.
struct DeliveryWork {
    order_id: OrderId,
    plan: DeliveryPlan,
    /// The version of the ERP's copy that the state has.
    known_version: Option<u64>,
    stock: Vec<LineStock>,
}

/// Decides whether the deliveries are late.
#[derive(Default)]
struct Lateness {
    /// The first of the failures in a row.
    failing_since: Option<Instant>,
    /// The last error since the backlog was empty.
    error: Option<String>,
    is_late: bool,
}

impl Lateness {
    /// Takes the error of a turn, if it had one. Returns the reason while the deliveries are late.
    fn update(&mut self, backlog: &Backlog, error: Option<String>, now: Instant) -> Option<String> {
        self.failing_since = error.is_some().then_some(self.failing_since.unwrap_or(now));
        if error.is_some() || backlog.count() == 0 {
            self.error = error;
        }
        let since = backlog.since().into_iter().chain(self.failing_since).min();
        let age_max = if self.is_late { LATE_UNTIL } else { LATE_FROM };
        self.is_late = since.is_some_and(|since| since + age_max <= now);
        self.is_late.then(|| match &self.error {
            Some(error) => format!("{} due; last error: {error}", backlog.count()),
            None => format!("{} due", backlog.count()),
        })
    }
}

fn due_order(order: &Order, now: Instant) -> DueOrder {
    let lines =
        order.delivery.as_ref().map_or(0, |delivery| delivery.due.len().max(delivery.sent.len()));
    DueOrder::new(order.placed, lines, now)
}

/// The next orders of a set after a rank. `after` becomes the rank of the last, or `None` at the end of the set.
fn step(
    state: &State,
    set: OrderSet<'_>,
    after: &mut Option<u64>,
    max: usize,
) -> Vec<(OrderId, Order)> {
    let ranks: Vec<u64> = state.order_index().ranks(set, *after).take(max).collect();
    *after = if ranks.len() == max { ranks.last().copied() } else { None };
    let orders = state.data().orders.entries();
    let found = ranks.into_iter().filter_map(|rank| orders.at_rank(rank));
    found.map(|(order_id, order)| (order_id.clone(), order.get())).collect()
}

fn work_of(data: &Data, erp: &str, order_id: &OrderId) -> Option<DeliveryWork> {
    let order = data.orders.get(order_id)?.get();
    let OrderDelivery { name, due, sent, .. } = *order.delivery?;
    let OrderId { channel, id } = order_id;
    let origin = match order.name {
        Some(number) => format!("{channel} {number} ({id})"),
        None => format!("{channel} {id}"),
    };
    let products = due.iter().chain(&sent).map(|line| &line.sku).filter_map(|sku| {
        let (_, listing) = data.listed_on(erp, sku).next()?;
        Some((sku.clone(), listing.get().spec.id.parse().ok()?))
    });
    let products: BTreeMap<String, u64> = products.collect();
    let stock = due.iter().map(|line| {
        let level = data.level(&line.sku, &line.location);
        let (on_hand, available) = level.map_or((0, 0), |level| (level.on_hand, level.available()));
        LineStock { has_product: products.contains_key(&line.sku), on_hand, available }
    });
    let stock = stock.collect();
    let copy = data.orders.get(&OrderId::new(erp, name.as_str()));
    Some(DeliveryWork {
        order_id: order_id.clone(),
        plan: DeliveryPlan { name, origin, due, sent, products },
        known_version: copy.map(|copy| copy.get().version()),
        stock,
    })
}

impl Progress {
    /// Takes a step over the waiting deliveries. Those whose stock has changed are tried again, and the others rarely.
    fn retry_waiting(&mut self, state: &State, erp: &str, now: Instant) {
        let (mut tried, mut retried) = (std::mem::take(&mut self.waiting), Vec::new());
        for (order_id, order) in state.orders_in(OrderSet::DeliveryWaits).take(OPEN_MAX) {
            let Some(work) = work_of(state.data(), erp, order_id) else { continue };
            let before = tried.remove(order_id);
            if retried.len() < WAITING_MAX
                && before.as_ref().is_some_and(|stock| *stock != work.stock)
            {
                retried.push((work.order_id, order.get()));
            } else {
                self.waiting.insert(work.order_id, before.unwrap_or(work.stock));
            }
        }
        self.steps_to_retry = self.steps_to_retry.saturating_sub(1);
        if self.steps_to_retry == 0 || self.waiting.is_empty() {
            let next = step(state, OrderSet::DeliveryWaits, &mut self.waiting_after, WAITING_MAX);
            // A batch takes up to 16 calls, and 4 for each order that is refused. Each step pays for 2 calls.
            self.steps_to_retry = 8 + 2 * next.len();
            retried.extend(next);
        }
        for (order_id, order) in retried {
            self.backlog.add(order_id, due_order(&order, now));
        }
    }
}

struct Deliveries<'a> {
    erp: &'a dyn Erp,
    progress: Progress,
    lateness: Lateness,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for Deliveries<'_> {
    /// Always true: the step checks by itself, because a node on standby must also clear its backlog and its notes.
    fn runs_here(&self, _: &Poller<A, S>) -> bool {
        true
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let outcome = match poller.work(self.erp, &mut self.progress).await {
            Err(PollPause::Restored) => Ok(false),
            outcome => outcome,
        };
        let (backlog, was_late) = (&self.progress.backlog, self.lateness.is_late);
        let error = outcome.as_ref().err().map(ToString::to_string);
        let late = self.lateness.update(backlog, error, Instant::now());
        if was_late || late.is_some() {
            let note = late.map(|reason| NoteKind::DeliveriesLate.with(reason));
            poller.note(ChannelWork::Deliveries, note);
        }
        match outcome {
            Ok(true) => return Next::Now,
            Ok(false) => {}
            Err(reason) => {
                poller.failed(&reason, "a delivery is tried again later");
                tokio::time::sleep(reason.pause(RETRY_DELAY)).await;
            }
        }
        Next::OnChange(if backlog.count() == 0 { IDLE } else { CHECK_INTERVAL })
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Works on the deliveries and on a resync while this node polls the channel, if that is an ERP.
    pub(super) async fn deliver(&self) {
        let Some(erp) = self.source.erp() else { return };
        let progress = Progress {
            backlog: Backlog::new(),
            walk_at: Instant::now(),
            open_after: None,
            waiting_after: None,
            steps_to_retry: 0,
            waiting: BTreeMap::new(),
            resync: ResyncWalk::default(),
        };
        self.schedule(&mut Deliveries { erp, progress, lateness: Lateness::default() }).await;
    }

    /// Does some of the work. Returns true if more may be due at once.
    async fn work(&self, erp: &dyn Erp, progress: &mut Progress) -> Result<bool, PollPause> {
        let (delivers, database, now) = (self.delivers().await?, self.database(), Instant::now());
        if !delivers || matches!(database.stage, DatabaseStage::Restored(_) | DatabaseStage::Orders)
        {
            progress.backlog = Backlog::new();
        }
        match database.stage {
            _ if !self.is_mine() || self.is_outdated() => return Ok(false),
            DatabaseStage::Restored(_) => {
                // The records may come back, with a newer backup or with the user's permissions.
                if progress.walk_at <= now {
                    progress.walk_at = now + RECHECK_EVERY;
                    self.check_database().await?;
                }
                return Ok(false);
            }
            DatabaseStage::Orders => {
                return self.reread(erp, &database, &mut progress.resync).await;
            }
            DatabaseStage::Deliveries if !delivers || self.is_delivered() => {
                self.record_database(&database, DatabaseEvent::Finished(database.stage)).await?;
                return Ok(false);
            }
            _ if !delivers => return Ok(false),
            _ => {}
        }
        self.cluster.read_state(|state| {
            let due = state.orders_in(OrderSet::Undelivered);
            progress.backlog.follow(due, |order| due_order(&order.get(), now));
        });
        if progress.walk_at <= now {
            let every = self.channel.poll.every().duration();
            progress.walk_at = now + every.clamp(WALK_EVERY_MIN, WALK_EVERY_MAX);
            self.walk(erp, progress, now).await?;
        }
        let batch = progress.backlog.batch(now);
        if batch.is_empty() {
            return Ok(false);
        }
        if database.is_followed() {
            self.check_database().await?;
        }
        self.deliver_batch(erp, &batch, progress).await?;
        Ok(true)
    }

    /// Returns true if no delivery is due.
    fn is_delivered(&self) -> bool {
        self.cluster.read_state(|state| state.orders_in(OrderSet::Undelivered).next().is_none())
    }

    /// Tells the state what the config says. Returns true if this node makes deliveries now.
    async fn delivers(&self) -> Result<bool, PollPause> {
        let is_requested = self.channel.meaning.erp.delivers;
        let flags = self.read_channel(|channel| {
            (channel.erp.delivers, channel.definition.receives_pushes(), channel.definition.shadow)
        });
        let Some((delivers, receives_pushes, is_shadow)) = flags.filter(|_| self.is_mine()) else {
            self.note(ChannelWork::Deliveries, None);
            return Ok(false);
        };
        let hindrance = match (receives_pushes, is_shadow) {
            (true, _) => Some(NoteKind::DeliveriesWhilePushed),
            (_, true) => Some(NoteKind::DeliveriesInShadow),
            _ => None,
        };
        if delivers != (is_requested && hindrance.is_none()) {
            let fact = Fact::Erp(ErpFact::Delivers(!delivers));
            self.record(format!("delivers@{}", (self.clock)()), fact).await?;
        }
        let hindrance = if is_requested { hindrance } else { None };
        if hindrance.is_some() || !delivers {
            self.note(ChannelWork::Deliveries, hindrance.map(Into::into));
        }
        Ok(delivers && is_requested && hindrance.is_none())
    }

    /// Takes a step of the walks. Adds orders whose deliveries wait, or are missing, to the backlog.
    async fn walk(
        &self,
        erp: &dyn Erp,
        progress: &mut Progress,
        now: Instant,
    ) -> Result<(), PollPause> {
        let mut open = self.cluster.read_state(|state| {
            progress.retry_waiting(state, &self.channel.name, now);
            step(state, OrderSet::Open, &mut progress.open_after, OPEN_MAX)
        });
        open.retain(|(order_id, _)| order_id.channel != self.channel.name);
        let new = open.iter().filter(|(_, order)| order.delivery.is_none()).map(
            |(OrderId { channel, id }, _)| {
                let (channel, order) = (channel.to_string(), id.to_string());
                Fact::Erp(ErpFact::Delivered(DeliveryReport {
                    channel,
                    order,
                    ..DeliveryReport::default()
                }))
            },
        );
        let new: Vec<Fact> = new.collect();
        if !new.is_empty() {
            progress.walk_at = progress.walk_at.min(now + RECHECK_EVERY);
            self.record_all(format!("undelivered@{}", (self.clock)()), new).await?;
        }
        let mut made = BTreeMap::new();
        for (order_id, order) in open {
            let Some(delivery) = &order.delivery else { continue };
            // Only a delivery that was made has a copy in the same sale.
            let is_made = order.same_sale.iter().any(|OrderId { id, .. }| *id == delivery.name);
            if is_made && !delivery.sent.is_empty() {
                made.insert(delivery.name.clone(), (order_id, due_order(&order, now)));
            }
        }
        let names: Vec<String> = made.keys().cloned().collect();
        for name in erp.missing_deliveries(&names).await? {
            if let Some((order_id, order)) = made.remove(&name) {
                progress.backlog.add(order_id, order);
            }
        }
        Ok(())
    }

    /// Brings some deliveries in step with their orders, and reports that.
    async fn deliver_batch(
        &self,
        erp: &dyn Erp,
        batch: &[OrderId],
        progress: &mut Progress,
    ) -> Result<(), PollPause> {
        let (name, began) = (self.channel.name.as_str(), Instant::now());
        let planned: Vec<DeliveryWork> = self.cluster.read_state(|state| {
            batch.iter().filter_map(|order_id| work_of(state.data(), name, order_id)).collect()
        });
        let plans: Vec<DeliveryPlan> = planned.iter().map(|work| work.plan.clone()).collect();
        let outcomes = erp.deliver(&plans).await;
        if outcomes.is_err() {
            progress.backlog.failed(batch, Instant::now());
        }
        let mut reports = Vec::new();
        for (work, delivered) in planned.into_iter().zip(outcomes?) {
            let (id, waits) =
                (format!("{}@{}", work.plan.name, (self.clock)()), delivered.waits.is_some());
            reports.push(self.record_all(id, self.delivery_facts(&work, delivered)));
            if waits {
                progress.waiting.insert(work.order_id, work.stock);
            }
        }
        // One by one, each report would wait for the disk, or for the other regions.
        try_join_all(reports).await?;
        progress.backlog.succeeded(batch, began, Instant::now());
        Ok(())
    }

    /// The record of a delivery, and then its report. They must be applied together.
    fn delivery_facts(&self, work: &DeliveryWork, delivered: Delivered) -> Vec<Fact> {
        let DeliveryWork { order_id, plan, known_version, .. } = work;
        let Delivered { record, sent, mut waits } = delivered;
        let mut facts = match record.understood {
            ParseResult::Facts(facts) => facts,
            ParseResult::Dead(reason) => {
                waits = Some(format!(
                    "its delivery in {} cannot be read: {reason}",
                    self.channel.kind.label
                ));
                Vec::new()
            }
            ParseResult::Ignored(_) | ParseResult::Confirm(_) => Vec::new(),
        };
        facts.retain_mut(|fact| {
            let Fact::Erp(ErpFact::Copy { version, lines, .. }) = fact else { return false };
            // Odoo's times are whole seconds, and a deleted delivery has none.
            *version = (*version).max(known_version.map_or(0, |existing| existing + 1));
            known_version.is_some() || !lines.is_empty()
        });
        let (channel, order) = (order_id.channel.to_string(), order_id.id.to_string());
        let report = DeliveryReport { channel, order, due: plan.due.clone(), sent, waits };
        facts.push(Fact::Erp(ErpFact::Delivered(report)));
        facts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // One failed call needs no person. A backlog does, even if no call fails.
    #[test]
    fn only_a_lasting_backlog_is_late() {
        let (mut lateness, now) = (Lateness::default(), Instant::now());
        let backlog = |since: Instant| {
            let mut backlog = Backlog::new();
            backlog.add(OrderId::new("shop", "1"), DueOrder::new(0, 1, since));
            backlog
        };
        let later = now + LATE_FROM;
        assert_eq!(lateness.update(&backlog(now), Some("no response".into()), now), None);
        assert_eq!(lateness.update(&Backlog::new(), None, now), None);
        assert_eq!(lateness.update(&backlog(now), None, later).unwrap(), "1 due");
        assert!(lateness.update(&backlog(now + LATE_UNTIL), None, later).is_some());
        assert_eq!(lateness.update(&backlog(later), None, later), None);
    }
}
