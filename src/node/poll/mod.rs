//! Asks a channel's API for orders: for single ones that were only reported as changed, and regularly for all that
//! changed. The answers are handled like every delivery. So a known order changes nothing, and an order whose webhook
//! was lost is found.
//!
//! A page is committed before the marker that the poll has read it, in one lane of the inbox. So a disk that is
//! destroyed in between loses both, and the page is read again. The cursor never goes back, since two nodes may poll at
//! once. If a channel counts pages, a page is named by the last record of the page before, because changes between two
//! pages would move the others. The next poll begins `poll.overlap` before the newest change that was read, but never
//! after this one began.
//!
//! | module | job |
//! | --- | --- |
//! | `full` | schedules the full polls that are described above |
//! | `quick` | polls only the newest changes, as often as webhooks are late |
//! | `round`, `pages` | keep one poll from page to page; bound its pages |
//! | `writes` | reads the stock writes that a shop's plugin has logged |
//! | `streak` | notices that polls keep failing while no order arrives |
//! | `deleted` | finds orders that were deleted without a webhook |
//! | `default_place` | asks for the place whose orders need no mapping |
//! | `lost` | polls the time that a damaged inbox may have lost |
//! | `shipped` | finds listings that put shipped units back on sale |
//! | `upkeep` | repairs and moves subscriptions, and announces the end of credentials |
//! | `failover` | notices that webhooks cannot arrive, and decides where their subscriptions move |
//! | `silenced` | finds webhooks that were made by hand, and that the channel has switched off |
//! | `erp`, `deliveries` | poll the changes, the stock and the kits of an ERP; make its deliveries |
//! | `mirror` | reads the stock that the channel keeps for the seller |
//! | `resync` | notices that an ERP was restored, and reads its orders again |
//! | `catalogue`, `skipped` | read the catalogue, and fetch single listings; go around its parts that fail |
//! | `products` | polls changed products, and searches for the successors of deleted listings |
//! | `quantities` | has listings read whose quantity in a poll or in the catalogue differs |
//! | `survey` | checks large channels for drift, and reads listings with few units often |
//! | `audit` | compares the channel's lists with the ledger |
//! | `fault` | says what to do about a failing API |

pub mod audit;
mod catalogue;
mod default_place;
mod deleted;
mod deliveries;
mod erp;
mod failover;
mod fault;
mod full;
mod lost;
mod mirror;
mod pages;
mod products;
mod quantities;
mod quick;
mod resync;
mod round;
mod shipped;
mod silenced;
mod skipped;
mod streak;
pub mod survey;
pub mod upkeep;
mod writes;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::durable::Db;
use cluster::{Clock, NodeStatus, Role};
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, Parsed};
use runtime::Backoff;
use sha2::{Digest, Sha256};
use state::channel::connections::Stage;
use state::command::{Delivery, Fact};
use state::order::{Order, OrderId, OrderSet};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::handover::signals::Handover;
use crate::inbox::RecordStore;
use crate::inbox::accept::{AcceptError, Intake};
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::metrics::{self, NodeMetrics, WebhookReport};
use crate::push::home::home;
use crate::queue::route::Router;
use crate::replica::cluster_view::ClusterView;
use config::ChannelConfig;
use connectors::api::budget::{self, Priority, Work, with_priority};
use connectors::api::meter::{measured, outside_budget};
use connectors::api::{ApiError, OUTAGE_PAUSE_MS_MAX};
use connectors::kind::WebhookDelay;
use connectors::{OrderSource, QuantityApi};
use erp::ErpPolls;
pub use fault::suggested_fix;
use full::{ClusterTime, FullPolls};
pub use quick::without_webhooks;
use quick::{AllowedCalls, QuickPolls};
use round::PollRound;

/// How often this node looks for orders to fetch, while the state changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often it checks for changes that do not wake it, such as whether this is its work.
const IDLE: Duration = Duration::from_secs(5);
/// How long a node that does not poll goes by what it knows of a channel at the least.
const PREPARED: Duration = Duration::from_secs(60);
/// How long a command of the poller may take.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Orders fetched in one go.
const ORDERS_MAX: usize = 8;
/// Pause before an order is fetched again, after a success or a failure. Each failure doubles it.
const RETRY_DELAY: Duration = Duration::from_secs(2);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);
/// Refusals after which an order that cannot be fetched becomes a dead letter.
const REJECTIONS_MAX: u32 = 8;
/// Repeated fetches of an order that does not show its reported cancellation yet. They take about four minutes.
const LAGGING_FETCHES_MAX: u32 = 7;

/// Asks one channel's API for orders.
pub struct Poller<A, S = Db> {
    /// The channel, with its credentials.
    pub channel: ChannelConfig,
    /// The channel's API.
    pub source: Box<dyn OrderSource>,
    /// A client with which audits read quantities. It must not be the pusher's, whose readings are corrected for lag.
    pub reader: Option<Box<dyn QuantityApi>>,
    /// The setting and the counts of the surveys, which use `reader` too.
    pub surveys: survey::Surveys,
    /// The id of this node.
    pub node: u64,
    /// The cluster, which knows the orders to fetch and the channel's home.
    pub cluster: A,
    /// Stores the answers.
    pub intake: Intake<S>,
    /// This node's clock.
    pub clock: Clock,
    /// The node's metrics.
    pub metrics: Arc<NodeMetrics>,
}

/// An order that was fetched lately: when it may be fetched again, and how often that failed.
struct Tried {
    next: Instant,
    failures: u32,
    /// Failures that the channel meant as final. An outage is no refusal.
    rejections: u32,
    /// The request for which it was fetched last.
    fetched: Option<u64>,
}

/// Why the poll goes on later.
#[derive(Debug, thiserror::Error)]
enum PollPause {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Later(#[from] AcceptError),
    /// The pages of a poll would never end.
    #[error("{0}")]
    Endless(String),
    /// The ids of an ERP may mean other records than the state has.
    #[error("its database was restored, and is not resynchronised yet")]
    Restored,
}

impl PollPause {
    /// Returns true if the same call is expected to succeed later.
    const fn passes(&self) -> bool {
        match self {
            Self::Api(error) => error.passes(),
            Self::Later(_) => true,
            Self::Endless(_) | Self::Restored => false,
        }
    }

    /// The pause before the next try, given that of a backoff. It is at least what the channel asks for. During an outage
    /// it stays short, because the channel sells again as soon as it is back.
    fn pause(&self, backoff: Duration) -> Duration {
        let (is_outage, wait_ms) = match self {
            Self::Api(error) => (error.may_be_outage(), error.wait_ms()),
            Self::Later(_) => (true, 0),
            Self::Endless(_) | Self::Restored => (false, 0),
        };
        let longest = if is_outage { Duration::from_millis(OUTAGE_PAUSE_MS_MAX) } else { backoff };
        backoff.min(longest).max(Duration::from_millis(wait_ms))
    }
}

/// Asks until `stop`, while this node is the channel's home.
pub async fn run<S: RecordStore>(poller: Poller<impl ClusterView, S>, stop: CancellationToken) {
    poller.metrics.meter(&poller.channel.name).budget().configure(&poller.channel);
    let lists = audit::list::ListRequests::default();
    // A `join` would poll all of these whenever one of them wakes.
    let loops = FuturesUnordered::from_iter([
        outside_budget(with_priority(Priority::Sale, poller.request_poll())).boxed(),
        outside_budget(poller.keep_up()).boxed(),
        outside_budget(with_priority(Priority::Sale, poller.poll_lost())).boxed(),
        outside_budget(poller.find_default_place()).boxed(),
        outside_budget(poller.fail_over()).boxed(),
        outside_budget(poller.deliver()).boxed(),
        outside_budget(poller.mirror_stock()).boxed(),
        poller.follow_catalogue(&lists).boxed(),
        poller.poll_products().boxed(),
        poller.audit(&lists).boxed(),
        poller.survey().boxed(),
    ]);
    let response = measured(poller.metrics.meter(&poller.channel.name), loops.count());
    tokio::pin!(response);
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        _ = &mut response => {}
    }
    poller.metrics.set_poll_rate(&poller.channel.name, None);
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    async fn request_poll(&self) {
        let (name, every) = (self.channel.name.as_str(), self.channel.poll.every().duration());
        let is_timed = self.channel.kind.webhooks.delay != WebhookDelay::Unmeasured;
        self.metrics.webhook_delays.watch(name, is_timed);
        let mut changed = self.cluster.watch();
        let mut time = ClusterTime::new(self.cluster.read_state(|state| state.data().now));
        let mut full = FullPolls::new(every);
        let mut quick = QuickPolls::new(&self.channel, (self.clock)(), self.webhooks().unreadable);
        let (mut tried, mut walk) = (BTreeMap::new(), deleted::DeletedOrdersWalk::new());
        let (mut prepare_at, mut silenced_at) = (Instant::now(), Instant::now());
        // The last drift check before the newest full poll.
        let mut reconciled = self.reconciled();
        let mut erp: Option<ErpPolls> = None;
        loop {
            changed.borrow_and_update();
            time.follow(self.cluster.read_state(|state| state.data().now));
            if !self.is_mine() || self.stage() == Stage::Catalogue || !self.database().is_followed()
            {
                (quick.streak, erp) = (streak::FailureStreak::default(), None);
                self.stand_by(&mut prepare_at).await;
                // Both a change and the timeout lead to another look.
                let _ = tokio::time::timeout(IDLE, changed.changed()).await;
                continue;
            }
            self.fetch(&mut tried).await;
            self.prepare_erp(&mut erp);
            let (webhooks, allowed) =
                (self.webhooks(), self.allowed_calls().for_orders(self.channel.kind));
            let is_cut_off = self.is_cut_off(&quick.streak);
            self.metrics.set_poll_rate(name, Some(quick.poll_rate(webhooks, allowed, is_cut_off)));
            let poll_due_at =
                self.cluster.read_state(|state| state.poll_due_at(name, full.last_poll_at));
            let drift_check = (self.reconciled() > reconciled).then(Instant::now);
            let unread = erp.as_ref().is_some_and(ErpPolls::needs_full_poll).then(Instant::now);
            let early_at = drift_check.or(unread).or(poll_due_at.map(|at| time.reaches(at)));
            // Early polls have no bound of their own, and would leave no calls to audits.
            let full_at = full.due(self.within_quota(early_at, Priority::Spare));
            let retry_at = if full.round.is_none() { quick.streak.retry_at } else { None };
            let full_at = full_at.into_iter().chain(retry_at).min();
            let full_at = self.within_quota(full_at, Priority::Sale);
            let quick_at = self.within_quota(quick.due(webhooks, allowed), Priority::Sale);
            // The poll that has waited longer goes first, so that the pages of one do not keep the other out.
            let next = full_at.into_iter().chain(quick_at).min();
            if next.is_none_or(|at| at > Instant::now()) {
                rest(next, &tried, &mut changed).await;
            } else if next == full_at {
                // A poll in progress finds the orders that a drift check asks for.
                reconciled = self.reconciled();
                let may_be_short = full.is_early() && drift_check.is_none();
                if let Some(overlap) = quick.short_overlap_ms()
                    && may_be_short
                {
                    full.begin_short(self.begin(time.now()).shortened(overlap));
                }
                if let Some(erp) = &mut erp {
                    erp.is_all_requested |= early_at.is_some_and(|at| at <= Instant::now());
                }
                if self.poll_fully(&mut full, &mut quick, erp.as_mut(), time.now(), &mut walk).await
                {
                    self.record_silenced(&mut silenced_at).await;
                }
            } else if self.poll_quickly(&mut quick, erp.as_mut(), webhooks, time.now()).await {
                self.record_silenced(&mut silenced_at).await;
            }
        }
    }

    /// Drops the status of this node's polls, and keeps its client ready for webhooks.
    async fn stand_by(&self, prepare_at: &mut Instant) {
        let name = self.channel.name.as_str();
        self.metrics.set_poll_rate(name, None);
        self.note_vanished(0);
        if Instant::now() >= *prepare_at {
            *prepare_at = Instant::now() + self.channel.poll.every().duration().max(PREPARED);
            if let Err(error) = self.source.prepare().await {
                tracing::debug!(channel = name, %error, "it is asked again later");
            }
        }
    }

    /// Puts a poll off until its quota allows it. A wait within the call would hold up the fetches of orders.
    fn within_quota(&self, due: Option<Instant>, priority: Priority) -> Option<Instant> {
        let (due, name) = (due?, &self.channel.name);
        let was_polled = self.cluster.read_state(|state| {
            state.data().channels.get(name).is_some_and(|channel| channel.cursor.is_some())
        });
        if was_polled {
            self.metrics.meter(name).budget().inherit();
        }
        Some(budget::closed_until(Work::Polls, priority).map_or(due, |until| until.max(due)))
    }

    /// Reads one page of a full poll, and schedules the next. Returns true if the poll is finished.
    async fn poll_fully(
        &self,
        full: &mut FullPolls,
        quick: &mut QuickPolls,
        erp_polls: Option<&mut ErpPolls>,
        cluster_now: u64,
        walk: &mut deleted::DeletedOrdersWalk,
    ) -> bool {
        full.round.get_or_insert_with(|| self.begin(cluster_now)).writes.until = full.writes_until;
        let polled = if let Some((erp, polls)) = self.source.erp().zip(erp_polls)
            && let Some(mut round) = full.round.take()
        {
            let page = Box::pin(self.next_erp_page(erp, polls, &mut round)).await;
            self.after_page(&mut full.round, round, page)
        } else {
            self.poll(&mut full.round, cluster_now).await
        };
        let (finished, mut done) = match polled {
            Ok(finished) => (finished, Ok(())),
            Err(reason) => {
                quick.streak.extend(&reason, (self.clock)());
                (None, Err(reason))
            }
        };
        if let Some(round) = &finished {
            quick.follow(round, (self.clock)());
            self.record_pages(None);
            done = self.find_deleted(walk).await;
            Box::pin(self.follow_kits()).await;
        }
        if let Err(reason) = &done {
            self.failed(reason, "a poll broke off, and is tried again later");
        }
        if let Some(note) = full.round.as_ref().and_then(|round| round.pages.record()) {
            self.record_pages(Some(&note));
        }
        let delays = full.round.as_ref().map_or(walk.failures, |round| round.delays);
        self.record_error(&done, delays, &quick.streak);
        full.schedule(finished.as_ref());
        finished.is_some()
    }

    fn webhooks(&self) -> WebhookReport {
        let (name, now) = (&self.channel.name, (self.clock)());
        let report = self.metrics.webhook_delays.report(name, now);
        let is_claimed =
            self.cluster.read_state(|state| state.data().protection(name).sends_events(now));
        let is_unsubscribed = self.cluster.read_state(|state| {
            let watch = state.data().connections.watches.get(name);
            let check = watch.and_then(|watch| watch.subscriptions.as_ref());
            check.is_some_and(|check| check.working == 0 && check.trouble.is_some())
        });
        WebhookReport {
            has_events: is_claimed && !report.has_missed_sale,
            is_unsubscribed,
            ..report
        }
    }

    fn allowed_calls(&self) -> AllowedCalls {
        self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel.map(|channel| AllowedCalls::of(&channel.definition)).unwrap_or_default()
        })
    }

    /// Returns true if catalogues, polls of products and audits may make a call. Together with the pushes they stop at half of the
    /// daily quota, so that they never use the calls that sales need.
    fn has_spare_calls(&self) -> bool {
        self.daily_use().is_none_or(|used| self.surveys.leaves_spare_calls(used))
    }

    fn stage(&self) -> Stage {
        self.cluster.read_state(|state| state.data().connections.stage(&self.channel.name))
    }

    /// A number that grows with each check of the channel for drift.
    fn reconciled(&self) -> u64 {
        let name = &self.channel.name;
        self.cluster.read_state(|state| {
            state.data().channels.get(name).map_or(0, |channel| channel.reconciled)
        }) + self.surveys.drift_checks()
    }

    fn handover(&self, status: &NodeStatus) -> Handover {
        self.cluster.read_state(|state| Handover::of(state.data(), status, &self.channel.name))
    }

    /// Returns true if this node polls: the stand-in of a handover, or else the channel's home, or the leader while the home
    /// cannot be reached. Two nodes that both ask do no harm.
    pub(crate) fn is_mine(&self) -> bool {
        let requested = self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name)?;
            channel.definition.fetches.then_some(channel.definition.home)
        });
        let Some(requested) = requested else { return false };
        let status = self.cluster.status();
        if let Some(stand_in) = self.handover(&status).stand_in() {
            return stand_in == self.node;
        }
        let home = home(&status, requested);
        let gone = || {
            let mut members = status.members.iter();
            !members.any(|status| Some(status.member.id) == home && status.is_working())
        };
        home == Some(self.node) || (status.role == Role::Leader && gone())
    }

    /// Returns true if the connection has newer settings, so that this poller is about to be replaced. It must not
    /// finish a count or a resync, because it may not read all warehouses.
    fn is_outdated(&self) -> bool {
        self.channel.is_connected
            && self.cluster.read_state(|state| {
                let connection = state.data().connections.by_channel.get(&self.channel.name);
                connection
                    .is_some_and(|connection| connection.version > self.channel.connection_version)
            })
    }

    /// Fetches orders that wait for it.
    async fn fetch(&self, tried: &mut BTreeMap<String, Tried>) {
        let waiting = self.waiting();
        let waits = |order: &String| {
            waiting.binary_search_by(|(candidate, _)| candidate.cmp(order)).is_ok()
        };
        tried.retain(|order, _| waits(order));
        let now = Instant::now();
        let due = |order: &String| tried.get(order).is_none_or(|tried| tried.next <= now);
        let mut due: Vec<_> = waiting.into_iter().filter(|(order, _)| due(order)).collect();
        // The newest go first, so that the backlog of an outage delays no new sale.
        due.sort_by_key(|(_, requested)| Reverse(*requested));
        for (order, requested) in due.into_iter().take(ORDERS_MAX) {
            let first = Tried { next: now, failures: 0, rejections: 0, fetched: None };
            let tried = tried.entry(order.clone()).or_insert(first);
            let outcome = self.fetch_one(&order, requested, tried).await;
            let backoff = Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX).delay(tried.failures);
            tried.next = Instant::now()
                + outcome.as_ref().err().map_or(backoff, |reason| reason.pause(backoff));
            let Err(reason) = outcome else { continue };
            tried.failures += 1;
            tried.rejections += u32::from(matches!(reason, PollPause::Api(ApiError::Refused(_))));
            self.failed(&reason, "an order could not be fetched yet");
            if !self.is_mine() {
                return;
            }
            if let PollPause::Api(
                ApiError::Limited { wait_ms } | ApiError::Unavailable { wait_ms },
            ) = reason
            {
                tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                return;
            }
        }
    }

    /// The channel's orders that wait to be fetched, each with the number of its request.
    fn waiting(&self) -> Vec<(String, u64)> {
        let name = &self.channel.name;
        self.cluster.read_state(|state| {
            let own = state.data().reloads.range((name.clone(), String::new())..);
            let own = own.take_while(|((channel, _), _)| channel == name);
            own.map(|((_, order), reload)| (order.clone(), reload.requested)).collect()
        })
    }

    async fn fetch_one(
        &self,
        order: &str,
        requested: u64,
        tried: &mut Tried,
    ) -> Result<(), PollPause> {
        let is_given_up = tried.rejections + 1 >= REJECTIONS_MAX;
        let given_up =
            |reason: &str| missing(format!("order {order:?} cannot be fetched: {reason}"));
        let key = (self.channel.name.clone(), order.to_string());
        if self.cluster.read_state(|state| {
            state.data().reloads.get(&key).is_some_and(|reload| reload.is_guess)
        }) {
            return self.fetch_guessed(order, requested).await;
        }
        let record = match self.source.order(order).await {
            Ok(Some(record)) => record,
            Ok(None) if is_given_up => {
                self.deleted(order).unwrap_or_else(|| given_up("the shop does not know it"))
            }
            // A channel may report an order before its API shows it: eBay waits for the payment.
            Ok(None) => return Err(ApiError::Refused("the shop does not know it".into()).into()),
            Err(ApiError::Refused(reason)) if is_given_up => given_up(&reason),
            Err(error) => return Err(error.into()),
        };
        let is_lagging =
            tried.failures < LAGGING_FETCHES_MAX && self.lacks_cancellation(&key, &record);
        self.check_database().await?;
        self.keep_record(record).await?;
        if is_lagging {
            tried.failures += 1;
            return Ok(());
        }
        self.metrics.fetched.get_or_create(&metrics::of(&self.channel.name)).inc();
        // A webhook that is sent before its change is committed may have the former order fetched.
        if tried.fetched.replace(requested) != Some(requested)
            && self.channel.meaning.erp.has_early_webhooks
        {
            return Ok(());
        }
        let fetched = Fact::Fetched { order: order.into(), asked: requested };
        self.record(format!("fetched:{order}@{requested}"), fetched).await?;
        Ok(())
    }

    /// Returns true if a fetched order still has units that its deferred cancellation ends. It then lacks the reason too.
    fn lacks_cancellation(&self, key: &(String, String), record: &PolledRecord) -> bool {
        let ParseResult::Facts(facts) = &record.understood else { return false };
        let fetched = line_quantities(facts);
        self.cluster.read_state(|state| {
            state.data().reloads.get(key).is_some_and(|reload| {
                let cancelled = line_quantities(&reload.deferred);
                cancelled.iter().any(|(id, units)| fetched.get(*id) > Some(units))
            })
        })
    }

    /// Asks whether the channel ships an order that a copy names. The seller's own orders are left to the polls.
    async fn fetch_guessed(&self, order: &str, requested: u64) -> Result<(), PollPause> {
        let record = match self.source.order(order).await {
            Err(ApiError::Refused(_)) => None,
            found => found?,
        };
        let mut facts = match record.map(|record| record.understood) {
            Some(ParseResult::Facts(facts)) => facts,
            _ => Vec::new(),
        };
        facts.retain(|fact| matches!(fact, Fact::Mirror(_)));
        facts.push(Fact::Fetched { order: order.into(), asked: requested });
        Ok(self.record_all(format!("guessed:{order}@{requested}:{}", facts.len()), facts).await?)
    }

    /// Reads one page of the changes since the last full poll. `left` holds the rest of the poll. Returns the poll if
    /// it is finished.
    async fn poll(
        &self,
        left: &mut Option<PollRound>,
        cluster_now: u64,
    ) -> Result<Option<PollRound>, PollPause> {
        let mut round = left.take().unwrap_or_else(|| self.begin(cluster_now));
        let page = self.next_page(&mut round).await;
        self.after_page(left, round, page)
    }

    /// Returns a poll whose last page was read. Otherwise it puts the rest of the poll into `left`.
    fn after_page(
        &self,
        left: &mut Option<PollRound>,
        round: PollRound,
        page: Result<bool, PollPause>,
    ) -> Result<Option<PollRound>, PollPause> {
        *left = match &page {
            Ok(true) => return Ok(Some(round)),
            Ok(false) => Some(round),
            Err(reason) if reason.passes() => {
                Some(round.put_off(reason, self.channel.poll.every().duration()))
            }
            // It would most likely fail again, so the next poll starts anew.
            Err(_) => None,
        };
        page.map(|_| None)
    }

    /// Asks for the next page of a full poll and stores its records. Returns true if it was the last page.
    async fn next_page(&self, round: &mut PollRound) -> Result<bool, PollPause> {
        let page = if round.lists_placed {
            self.source.placed(round.from, round.page.as_deref()).await
        } else if round.skips_finished {
            self.source.first_changes(round.from, round.since, round.page.as_deref()).await
        } else {
            self.source.changes(round.from, round.page.as_deref()).await
        };
        if !self.keep_page(round, page).await? {
            return Ok(false);
        }
        if self.may_lack_sale(round).await {
            round.begin_placed();
            return Ok(false);
        }
        self.read_writes(round).await?;
        self.finish(round).await?;
        Ok(true)
    }

    /// Records the end of a full poll, and its cursor.
    async fn finish(&self, round: &PollRound) -> Result<(), AcceptError> {
        self.record_poll_end(round).await?;
        if let Some(cursor) = round.cursor() {
            // A new connection clears the cursor, and may report the same one again.
            let id = format!("polled:{cursor}@{}", self.channel.connection_version);
            self.record(id, Fact::Polled { cursor }).await?;
        }
        self.metrics.polls.get_or_create(&metrics::of(&self.channel.name)).inc();
        Ok(())
    }

    /// Returns true if the poll would return missing units to sale, although a recent change may hide their order.
    async fn may_lack_sale(&self, round: &PollRound) -> bool {
        let name = self.channel.name.as_str();
        let returns_units = || {
            self.cluster.read_state(|state| {
                let missing = state.data().channels.get(name).zip(state.missing_since(name));
                missing.is_some_and(|(channel, since)| {
                    channel.definition.receives_pushes()
                        && since + channel.lists_within_ms() <= round.committed
                })
            })
        };
        let may_hide = self.source.hides_changed_orders() && !round.lists_placed && !round.is_first;
        if !may_hide || !returns_units() {
            return false;
        }
        // The orders just read usually explain the units. A timeout only costs a call.
        let _ = tokio::time::timeout(PROPOSE_TIMEOUT, self.intake.wait_committed()).await;
        returns_units()
    }

    /// Stores the records of a page. Returns true if it was the last page of its poll.
    async fn keep_page(
        &self,
        round: &mut PollRound,
        page: Result<RecordsPage, ApiError>,
    ) -> Result<bool, PollPause> {
        let page = page?;
        // An ERP may be restored between two pages, and no call has to fail.
        if round.page.is_none() || round.delays > 0 || !page.records.is_empty() {
            self.check_database().await?;
        }
        let (content, shipped) = (pages::content(&page), self.shipped(&page.records));
        self.record_new_sales(&page.records);
        // All at once: one by one, each would wait for the disk, or for the other regions.
        try_join_all(page.records.into_iter().map(|record| self.keep_record(record))).await?;
        self.resync_listings(shipped).await?;
        if let Some(next) = &page.next {
            round.pages.count(content, next).map_err(PollPause::Endless)?;
        }
        Ok(round.record_stored(page.newest_ms, page.next))
    }

    /// Records the sales that no webhook has brought yet. Other changes may have no webhook at all.
    fn record_new_sales(&self, records: &[PolledRecord]) {
        let name = self.channel.name.as_str();
        let facts = records.iter().flat_map(|record| match &record.understood {
            ParseResult::Facts(facts) => facts.as_slice(),
            _ => &[],
        });
        self.cluster.read_state(|state| {
            let data = state.data();
            let since = data.channels.get(name).map_or(0, |channel| channel.since);
            for fact in facts {
                let Fact::Image { order, version, lines, .. } = fact else { continue };
                let is_open = lines.iter().any(|line| line.quantity > line.fulfilled);
                let has_units = |order: Order| order.lines.values().any(|line| line.quantity > 0);
                let line = lines.first().map_or("", |line| &line.id);
                let existing = data.recognised_order(&OrderId::new(name, order.as_str()), line);
                let is_reported = existing.is_some_and(has_units)
                    || data.reloads.contains_key(&(name.into(), order.clone()));
                if is_open && *version >= since && !is_reported {
                    self.metrics.webhook_delays.found(name, order, *version, (self.clock)());
                }
            }
        });
    }

    fn begin(&self, cluster_now: u64) -> PollRound {
        let (cursor, since) = self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel.map_or((None, 0), |channel| (channel.cursor, channel.since))
        });
        let (poll, is_first) = (&self.channel.poll, cursor.is_none());
        let overlap = if is_first { poll.reach.0.max(poll.overlap.0) } else { poll.overlap.0 };
        let mut round = PollRound::new(cursor.unwrap_or(since), overlap, (self.clock)());
        (round.is_first, round.committed) = (is_first, cluster_now);
        round.skips_finished = is_first && !self.may_inherit_orders(since);
        round
    }

    /// Returns true if a removed channel has left open orders. It may be the same shop, which has shipped them since.
    fn may_inherit_orders(&self, connected: u64) -> bool {
        self.cluster.read_state(|state| {
            let data = state.data();
            let open = state.order_index().ranks(OrderSet::Open, None);
            open.filter_map(|rank| data.orders.entries().at_rank(rank)).any(|(id, order)| {
                let channel = id.channel.as_str();
                !data.channels.contains_key(channel)
                    || channel == self.channel.name.as_str() && order.get().since < connected
            })
        })
    }

    /// If units are missing that no order explains, records that all orders are in that the channel listed when the
    /// poll began.
    async fn record_poll_end(&self, round: &PollRound) -> Result<(), AcceptError> {
        let name = self.channel.name.as_str();
        if !self.cluster.read_state(|state| state.has_uncertainty(name)) || self.is_outdated() {
            return Ok(());
        }
        let began = round.committed;
        self.record(format!("looked:{began}@{}", round.began), Fact::Looked { began }).await
    }

    /// Stores a record, unless the very same one was stored before.
    async fn keep_record(&self, record: PolledRecord) -> Result<(), AcceptError> {
        let PolledRecord { topic, raw, understood: parse_result } = record;
        // A fetched order may have the same bytes as the page that only named it, so the latter gets an id of its own.
        let id =
            is_named(&parse_result).then(|| format!("named:{}", hex::encode(Sha256::digest(&raw))));
        let name = self.channel.name.as_str();
        let since = self
            .cluster
            .read_state(|state| state.data().channels.get(name).map_or(0, |channel| channel.since));
        // Orders from before the channel was connected publish no messages.
        let silent = Router::default();
        let router = if is_older(&parse_result, since) { &silent } else { self.intake.router() };
        let parsed = Parsed { id, ..Parsed::new(topic, parse_result) };
        match deliver(router, name, parsed, &raw, (self.clock)()) {
            WebhookAction::Delivery(delivery, _) if !self.is_known(&delivery) => {
                self.intake.keep_in_order(*delivery).await
            }
            _ => Ok(()),
        }
    }

    fn is_known(&self, delivery: &Delivery) -> bool {
        self.cluster.read_state(|state| state.data().seen.get(&delivery.key).is_some())
    }

    /// Stores a marker for the state, behind the data that it is about.
    async fn record(&self, id: String, fact: Fact) -> Result<(), AcceptError> {
        self.record_all(id, vec![fact]).await
    }

    /// Stores several such facts, which are applied together.
    async fn record_all(&self, id: String, facts: Vec<Fact>) -> Result<(), AcceptError> {
        let parsed = Parsed { id: Some(id), ..Parsed::new("poll/note", ParseResult::Facts(facts)) };
        // A marker is internal and publishes no message.
        let router = Router::default();
        match deliver(&router, &self.channel.name, parsed, &[], (self.clock)()) {
            WebhookAction::Delivery(delivery, _) => self.intake.keep_in_order(*delivery).await,
            _ => Ok(()),
        }
    }

    /// Shows operators why nothing comes from the channel, if somebody has to fix that.
    fn record_error(
        &self,
        done: &Result<(), PollPause>,
        delays: u32,
        streak: &streak::FailureStreak,
    ) {
        let reason = match done {
            Ok(()) => {
                let locations = self.source.locations().map(|text| NoteKind::Locations.with(text));
                self.metrics.notes.set(&self.channel.name, ChannelWork::Locations, locations);
                None
            }
            // The first is a fault of this node, and the second has a condition of its own.
            Err(PollPause::Later(_) | PollPause::Restored) => return,
            Err(PollPause::Endless(reason)) => return self.record_pages(Some(reason)),
            Err(PollPause::Api(error))
                if !streak.is_lasting && fault::may_pass_soon(error, delays) =>
            {
                return;
            }
            Err(PollPause::Api(error)) => match fault::note(self.channel.kind, error, delays) {
                None => return,
                reason => reason,
            },
        };
        self.metrics.notes.set(&self.channel.name, ChannelWork::Polls, reason);
    }

    /// Sets the note about a poll with too many pages. It stays until a poll ends.
    fn record_pages(&self, note: Option<&str>) {
        let note = note.map(|reason| NoteKind::EndlessPages.with(reason));
        self.metrics.notes.set(&self.channel.name, ChannelWork::Pages, note);
    }

    fn failed(&self, reason: &PollPause, what: &'static str) {
        tracing::warn!(channel = self.channel.name, why = %reason, "{what}");
        self.metrics.fetch_failures.get_or_create(&metrics::of(&self.channel.name)).inc();
    }
}

/// Waits until a poll is due at `poll_at`, an order may be fetched again, or the state has changed.
async fn rest(
    poll_at: Option<Instant>,
    tried: &BTreeMap<String, Tried>,
    changed: &mut watch::Receiver<u64>,
) {
    let now = Instant::now();
    let latest = poll_at.map_or(now + IDLE, |at| at.min(now + IDLE));
    tokio::time::sleep_until(latest.min(now + CHECK_INTERVAL)).await;
    let until = tried.values().map(|tried| tried.next).fold(latest, Instant::min);
    // Both a change and the timeout lead to another look.
    let _ = tokio::time::timeout_at(until, changed.changed()).await;
}

/// The ordered units in images, by line id.
fn line_quantities(facts: &[Fact]) -> BTreeMap<&str, i64> {
    let lines = facts.iter().flat_map(|fact| match fact {
        Fact::Image { lines, .. } => lines.as_slice(),
        _ => &[],
    });
    lines.map(|line| (line.id.as_str(), line.quantity)).collect()
}

/// Returns true if it only says that orders changed.
fn is_named(parse_result: &ParseResult) -> bool {
    let is_named = |fact: &Fact| matches!(fact, Fact::Reload { .. });
    matches!(parse_result, ParseResult::Facts(facts) if facts.iter().any(is_named))
}

/// Returns true if its orders last changed before `than`.
fn is_older(parse_result: &ParseResult, than: u64) -> bool {
    let changed = |fact: &Fact| match fact {
        Fact::Image { version, .. } | Fact::Reload { version, .. } => Some(*version),
        _ => None,
    };
    let ParseResult::Facts(facts) = parse_result else { return false };
    facts.iter().filter_map(changed).max().is_some_and(|changed| changed < than)
}

fn missing(reason: String) -> PolledRecord {
    let raw = reason.clone().into_bytes();
    PolledRecord { topic: "poll/order", raw, understood: ParseResult::Dead(reason) }
}

#[cfg(test)]
mod schedule_tests;
#[cfg(test)]
mod tests;
