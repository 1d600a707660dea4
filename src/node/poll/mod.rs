//! Asks a channel's API for its orders, products and quantities. The answers are handled like every delivery. So a known
//! order changes nothing, and an order whose webhook was lost is found.
//!
//! [`run`] lists the jobs of a channel.
//!
//! | module | job |
//! | --- | --- |
//! | `schedule` | runs each job step by step, on the node that has to do it |
//! | `pages`, `round` | walk the pages of a list, and bound them; keep one poll from page to page |
//! | `orders` | decides whether an order is fetched, or which poll of orders reads a page |
//! | `fetch` | fetches single orders that were only reported as changed |
//! | `full` | polls all orders that changed since the cursor |
//! | `quick` | polls only the newest changes, as often as webhooks are late |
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
mod fetch;
mod full;
mod lost;
mod mirror;
mod orders;
mod pages;
mod products;
mod quantities;
mod quick;
mod resync;
mod round;
mod schedule;
mod shipped;
mod silenced;
mod skipped;
mod streak;
pub mod survey;
pub mod upkeep;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use cluster::durable::Db;
use cluster::{Clock, NodeStatus, Role};
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, Parsed};
use sha2::{Digest, Sha256};
use state::channel::Channel;
use state::channel::connections::Stage;
use state::command::{Delivery, Fact};
use state::order::{Order, OrderId};
use tokio_util::sync::CancellationToken;

use crate::handover::signals::Handover;
use crate::inbox::RecordStore;
use crate::inbox::accept::{AcceptError, Intake};
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::metrics::notes::{ChannelWork, Note};
use crate::metrics::{self, NodeMetrics, WebhookReport};
use crate::push::home::home;
use crate::queue::route::Router;
use crate::replica::cluster_view::ClusterView;
use config::ChannelConfig;
use connectors::api::budget::{Priority, with_priority};
use connectors::api::meter::{measured, outside_budget};
use connectors::api::{ApiError, OUTAGE_PAUSE_MS_MAX};
use connectors::{ChannelKind, OrderSource, QuantityApi};
pub use fault::suggested_fix;
use quick::AllowedCalls;
pub use quick::without_webhooks;
use round::PollRound;

/// How often a job looks for work, while the state changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often it checks for changes that do not wake it, such as whether this is its work.
const IDLE: Duration = Duration::from_secs(5);
/// How long a command of the poller may take.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before a failed call is repeated, or an order is fetched again. Each failure doubles it.
const RETRY_DELAY: Duration = Duration::from_secs(2);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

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
    pub node: u64,
    /// The cluster, which knows the orders to fetch and the channel's home.
    pub cluster: A,
    /// Stores the answers.
    pub intake: Intake<S>,
    /// This node's clock.
    pub clock: Clock,
    pub metrics: Arc<NodeMetrics>,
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

    /// The fix that a person can apply; empty if there is none, or if the error's text names it.
    fn suggested_fix(&self, kind: ChannelKind) -> &'static str {
        if let Self::Api(error) = self { suggested_fix(kind, error) } else { "" }
    }
}

/// Asks until `stop`, while this node is the channel's home.
pub async fn run<S: RecordStore>(poller: Poller<impl ClusterView, S>, stop: CancellationToken) {
    poller.metrics.meter(&poller.channel.name).budget().configure(&poller.channel);
    let lists = audit::list::ListRequests::default();
    // A `join` would poll all of these whenever one of them wakes.
    let loops = FuturesUnordered::from_iter([
        outside_budget(with_priority(Priority::Sale, poller.poll_orders())).boxed(),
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
    /// Reads the channel's record in the state; `None` if it has none.
    fn read_channel<T>(&self, read: impl FnOnce(&Channel) -> T) -> Option<T> {
        self.cluster.read_state(|state| state.data().channels.get(&self.channel.name).map(read))
    }

    /// Shows operators a note about some work of the channel, or removes it.
    fn note(&self, work: ChannelWork, note: Option<Note>) {
        self.metrics.notes.set(&self.channel.name, work, note);
    }

    /// Returns true while sales wait to be pushed to the channel. Background reads give way to them.
    fn has_waiting_sales(&self) -> bool {
        self.cluster.read_state(|state| state.urgent().count(&self.channel.name) > 0)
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
        self.read_channel(|channel| AllowedCalls::of(&channel.definition)).unwrap_or_default()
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
        self.read_channel(|channel| channel.reconciled).unwrap_or(0) + self.surveys.drift_checks()
    }

    fn handover(&self, status: &NodeStatus) -> Handover {
        self.cluster.read_state(|state| Handover::of(state.data(), status, &self.channel.name))
    }

    /// Returns true if this node polls: the stand-in of a handover, or else the channel's home, or the leader while the home
    /// cannot be reached. Two nodes that both ask do no harm.
    pub(crate) fn is_mine(&self) -> bool {
        let terms =
            self.read_channel(|channel| (channel.definition.fetches, channel.definition.home));
        let Some((true, requested)) = terms else { return false };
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

    /// Stores the records of a page. Returns true if it was the last page of its poll.
    async fn keep_page(
        &self,
        round: &mut PollRound,
        page: Result<RecordsPage, ApiError>,
    ) -> Result<bool, PollPause> {
        let page = page?;
        // An ERP may be restored between two pages, and no call has to fail.
        if round.pages.is_first() || round.delays > 0 || !page.records.is_empty() {
            self.check_database().await?;
        }
        let (content, shipped) = (pages::content(&page), self.shipped(&page.records));
        self.record_new_sales(&page.records);
        // All at once: one by one, each would wait for the disk, or for the other regions.
        try_join_all(page.records.into_iter().map(|record| self.keep_record(record))).await?;
        self.resync_listings(shipped).await?;
        round.record_stored(content, page.newest_ms, page.next)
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

    /// Stores a record, unless the very same one was stored before.
    async fn keep_record(&self, record: PolledRecord) -> Result<(), AcceptError> {
        let PolledRecord { topic, raw, understood: parse_result } = record;
        // A fetched order may have the same bytes as the page that only named it, so the latter gets an id of its own.
        let id =
            is_named(&parse_result).then(|| format!("named:{}", hex::encode(Sha256::digest(&raw))));
        let name = self.channel.name.as_str();
        let since = self.read_channel(|channel| channel.since).unwrap_or(0);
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

    fn failed(&self, reason: &PollPause, what: &'static str) {
        tracing::warn!(channel = self.channel.name, why = %reason, "{what}");
        self.metrics.fetch_failures.get_or_create(&metrics::of(&self.channel.name)).inc();
    }
}

/// Returns true if the result only reports that orders changed, without their content.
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

#[cfg(test)]
mod schedule_tests;
#[cfg(test)]
mod tests;
