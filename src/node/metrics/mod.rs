//! Metrics by name. `/metrics`, the API and the demo read them here.
//!
//! | modules | measure |
//! | --- | --- |
//! | `held`, `topics` | the committed state: the ledger and channels; the queue |
//! | `members`, `process`, `backup`, `fitness` | the cluster's members, this process, its backups, its readiness and certificates |
//! | `notes` | reasons why a channel does not work, for operators |
//! | `damage` | damaged files, for operators |

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::time::Duration;

use cluster::NodeStatus;
use cluster::durable::SyncObserver;
use connectors::api::meter::CallMeter;
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use prometheus_client::encoding::{EncodeLabelSet, text};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram as Buckets, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use state::command::reply::{BodyToKeep, StoredContent};
use state::listing::Class;
use state::{Effects, State};

use crate::sqs;
use crate::tls::NodeTls;

mod audits;
mod backup;
pub mod damage;
mod fitness;
mod held;
mod members;
pub mod notes;
mod process;
mod registry;
pub mod sent;
pub(crate) mod shipments;
mod topics;
mod webhook_delays;

use crate::handover::signals::OwnSignals;
pub use audits::AuditCounts;
use backup::Backups;
use fitness::Fitness;
pub use fitness::{ConditionCounts, ConditionLabels};
use held::LedgerMetrics;
use members::MemberMetrics;
use notes::{ChannelWork, Note, NoteKind};
use process::ProcessMetrics;
use registry::MetricRegistry;
pub use webhook_delays::{Punctuality, WebhookPath, WebhookReport};

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct OfChannel {
    channel: String,
}

/// A channel and a class of changes, as labels.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct OfClass {
    channel: String,
    class: &'static str,
}

/// A database of this node as a label.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfStore {
    store: &'static str,
}

/// An endpoint and the outcome of a post, as labels.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct Posted {
    endpoint: String,
    outcome: &'static str,
}

/// A channel and the HTTP status of an answer, as labels.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct ResponseLabels {
    channel: String,
    status: u16,
}

/// The facts that gauges are counted from when somebody asks.
pub struct Scrape<'a> {
    /// The cluster as this node sees it.
    pub status: NodeStatus,
    /// This node's certificates.
    pub tls: &'a NodeTls,
    /// True if `/readyz` answers 200.
    pub is_ready: bool,
    /// How full its inbox is.
    pub inbox: state::machine::tables::LimitUse,
    /// The numbers of conditions; `None` keeps the former numbers.
    pub attention: Option<ConditionCounts>,
    /// The results of the audits, by channel.
    pub audits: Vec<AuditCounts>,
}

/// Counters and histograms of one node since it started.
pub struct NodeMetrics {
    registry: Mutex<Registry>,
    /// Webhooks answered, by channel and status.
    pub webhooks: Family<ResponseLabels, Counter>,
    /// Deliveries made durable on this node.
    pub accepted: Counter,
    /// Deliveries applied to the state, from all nodes.
    pub applied: Counter,
    /// Deliveries that repeated an applied one.
    pub duplicates: Counter,
    /// Movements of the ledger.
    pub movements: Counter,
    pub dead: Counter,
    /// Confirmed pushes, by channel.
    pub pushed: Family<OfChannel, Counter>,
    /// Pushes that the channel refused or that need another try, by channel.
    pub push_failures: Family<OfChannel, Counter>,
    /// State of each channel's circuit breaker: 0 closed, 1 half-open, 2 open.
    breakers: Family<OfChannel, Gauge>,
    /// 1 for each channel whose polls fail at this node, else 0.
    polls_failing: Family<OfChannel, Gauge>,
    /// The same for its queue.
    queue_failing: Family<OfChannel, Gauge>,
    /// Time from the receipt of a change to its confirmation, by channel and class.
    push_seconds: Family<OfClass, Buckets>,
    /// How many of those were confirmed by their deadline.
    push_in_time: Family<OfClass, Counter>,
    /// Orders fetched by id.
    pub fetched: Family<OfChannel, Counter>,
    /// Finished polls.
    pub polls: Family<OfChannel, Counter>,
    /// Failed requests for orders to a channel's API.
    pub fetch_failures: Family<OfChannel, Counter>,
    /// Messages of channels' queues.
    queues: Queues,
    /// Messages posted to endpoints.
    posts: Family<Posted, Counter>,
    /// Seconds from the receipt of a webhook to its 200.
    pub ack_seconds: Buckets,
    /// Seconds from a proposal of this node to its commit.
    pub commit_seconds: Buckets,
    /// Seconds of each sync to the disk, by store.
    sync_seconds: Family<OfStore, Buckets>,
    /// Deliveries that wait for their commit.
    pub backlog: Gauge<i64, AtomicI64>,
    /// Delivery keys dropped before the end of their window, because there were too many.
    pub evicted_keys: Gauge<u64, AtomicU64>,
    /// Movement ids of API requests that were dropped early for the same reason.
    pub evicted_movements: Gauge<u64, AtomicU64>,
    /// Log index of the last command in this replica.
    pub applied_index: Gauge<u64, AtomicU64>,
    /// Gauges of the ledger, counted at the newest scrape.
    held: LedgerMetrics,
    /// Reservations granted from this node's quotas.
    pub escrow: EscrowMetrics,
    pub backup: Backups,
    /// The leader, and the reachable members.
    pub members: MemberMetrics,
    /// Readiness, config and certificates.
    pub fitness: Fitness,
    /// Memory, files and processor time of this process.
    pub process: ProcessMetrics,
    windows: Mutex<BTreeMap<(String, Class), WrongQuantityTimes>>,
    /// Circuit breakers of the channels that this node pushes to.
    calls: Mutex<BTreeMap<String, BreakerState>>,
    allowances: Mutex<BTreeMap<String, Allowance>>,
    /// The pace of polls, of the channels that this node polls.
    poll_paces: Mutex<BTreeMap<String, PollRate>>,
    /// How late webhooks come.
    pub webhook_delays: webhook_delays::WebhookDelays,
    /// Reasons why channels do not work, for operators.
    pub notes: notes::Notes,
    /// The work that this node cannot do, or does for another.
    pub handover: OwnSignals,
    /// The pushes that channels may not show yet.
    pub sent: sent::SentPushes,
    pub(crate) shipments: shipments::RecentShipments,
    /// The calls of each channel.
    meters: Mutex<BTreeMap<String, Arc<CallMeter>>>,
}

/// Returns how many calls a channel allows at this moment.
pub type Allowance = Box<dyn Fn() -> f64 + Send + Sync>;

/// How often a channel is polled, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PollRate {
    /// Time between two polls of either sort; zero if polls are off.
    pub every: Duration,
    /// The reason, in words for an operator.
    pub reason: &'static str,
    /// What is known of the channel's webhooks.
    pub webhooks: WebhookReport,
    /// True if the polls keep failing, and no order arrives by another way.
    pub is_cut_off: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BreakerState {
    /// Calls are allowed.
    Closed,
    /// One call is let through as a probe, and its answer decides about the next ones.
    HalfOpen,
    /// No calls for a while, because the channel did not answer.
    Open,
}

impl BreakerState {
    /// The state's name in the API.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Closed => "closed",
            Self::HalfOpen => "half-open",
            Self::Open => "open",
        }
    }
}

/// Metrics of reservations that a node grants alone.
#[derive(Default)]
pub struct EscrowMetrics {
    /// Units left of its quotas.
    pub quota: Gauge<i64, AtomicI64>,
    /// Reservations granted from its quotas.
    pub held: Counter,
    /// Reservations that its quotas were too small for.
    pub beyond: Counter,
}

impl EscrowMetrics {
    fn register(&self, to: &mut MetricRegistry) {
        let quota = "Units left of the quotas of this node";
        to.register("escrow_quota", quota, self.quota.clone());
        let held = "Reservations granted here from quotas";
        to.register("escrow_granted", held, self.held.clone());
        let beyond = "Reservations for which the quotas of this node were too small";
        to.register("escrow_beyond", beyond, self.beyond.clone());
    }
}

/// The counters of [`sqs::Counts`], by channel.
#[derive(Default)]
struct Queues {
    received: Family<OfChannel, Counter>,
    deleted: Family<OfChannel, Counter>,
    busy: Family<OfChannel, Counter>,
    extended: Family<OfChannel, Counter>,
    undeleted: Family<OfChannel, Counter>,
    failures: Family<OfChannel, Counter>,
}

impl Queues {
    fn register(&self, to: &mut MetricRegistry) {
        for (name, help, family) in [
            ("queue_received", "SQS messages received, including duplicates", &self.received),
            ("queue_deleted", "SQS messages deleted after they were stored", &self.deleted),
            (
                "queue_busy",
                "SQS messages left in the queue because they could not be stored",
                &self.busy,
            ),
            ("queue_extended", "Extensions of an SQS visibility timeout", &self.extended),
            ("queue_undeleted", "Stored SQS messages that could not be deleted", &self.undeleted),
            ("queue_failures", "Failed calls to SQS", &self.failures),
        ] {
            to.register(name, help, family.clone());
        }
    }
}

/// How long a channel showed a wrong quantity: from the receipt of the cause to the confirmation, in milliseconds.
#[derive(Clone, Debug)]
pub struct WrongQuantityTimes {
    /// All changes.
    pub histogram: Histogram<u64>,
    /// How many were confirmed by their deadline.
    pub in_time: u64,
}

impl NodeMetrics {
    #[must_use]
    pub fn new() -> Self {
        let mut registry = MetricRegistry::new();
        let metrics = Self {
            webhooks: Family::default(),
            accepted: Counter::default(),
            applied: Counter::default(),
            duplicates: Counter::default(),
            movements: Counter::default(),
            dead: Counter::default(),
            pushed: Family::default(),
            push_failures: Family::default(),
            breakers: Family::default(),
            polls_failing: Family::default(),
            queue_failing: Family::default(),
            fitness: Fitness::default(),
            push_seconds: Family::new_with_constructor(|| {
                Buckets::new(exponential_buckets(0.01, 2.0, 18))
            }),
            push_in_time: Family::default(),
            fetched: Family::default(),
            polls: Family::default(),
            fetch_failures: Family::default(),
            queues: Queues::default(),
            posts: Family::default(),
            ack_seconds: Buckets::new(exponential_buckets(0.000_25, 2.0, 16)),
            commit_seconds: Buckets::new(exponential_buckets(0.000_5, 2.0, 16)),
            sync_seconds: Family::new_with_constructor(|| {
                Buckets::new(exponential_buckets(0.000_25, 2.0, 16))
            }),
            backlog: Gauge::default(),
            evicted_keys: Gauge::default(),
            evicted_movements: Gauge::default(),
            applied_index: Gauge::default(),
            held: LedgerMetrics::default(),
            escrow: EscrowMetrics::default(),
            backup: Backups::default(),
            members: MemberMetrics::default(),
            process: ProcessMetrics::default(),
            windows: Mutex::default(),
            calls: Mutex::default(),
            allowances: Mutex::default(),
            poll_paces: Mutex::default(),
            webhook_delays: webhook_delays::WebhookDelays::default(),
            notes: notes::Notes::default(),
            handover: OwnSignals::default(),
            sent: sent::SentPushes::default(),
            shipments: shipments::RecentShipments::default(),
            meters: Mutex::default(),
            registry: Mutex::new(Registry::default()),
        };
        metrics.register(&mut registry);
        Self { registry: Mutex::new(registry.inner), ..metrics }
    }

    /// Every metric in the `OpenMetrics` format, with one blank sample that names its labels.
    pub fn describe() -> Result<String, std::fmt::Error> {
        let (metrics, mut registry) = (Self::new(), MetricRegistry::with_blank_samples());
        metrics.register(&mut registry);
        let mut written = String::new();
        text::encode_registry(&mut written, &metrics.process.registry())?;
        text::encode(&mut written, &registry.inner)?;
        Ok(written)
    }

    fn register(&self, to: &mut MetricRegistry) {
        let webhooks = "Webhook requests, by channel and response status";
        to.register("webhooks", webhooks, self.webhooks.clone());
        to.register("deliveries_accepted", "Events stored on this node", self.accepted.clone());
        to.register("deliveries_applied", "Events committed and applied", self.applied.clone());
        let repeated = "Duplicate events that were ignored";
        to.register("deliveries_duplicate", repeated, self.duplicates.clone());
        to.register("movements", "Stock movements recorded", self.movements.clone());
        to.register("dead_letters", "Events that could not be applied", self.dead.clone());
        to.register("pushes_confirmed", "Pushes that a channel confirmed", self.pushed.clone());
        let failures = "Pushes that were rejected or need a retry";
        to.register("push_failures", failures, self.push_failures.clone());
        let breaker = "State of a channel's circuit breaker: 0 closed, 1 half-open, 2 open";
        to.register("channel_breaker", breaker, self.breakers.clone());
        let window = "Time from receiving a change to the channel's confirmation";
        to.register_with_unit("push_window", window, Unit::Seconds, self.push_seconds.clone());
        let in_time = "Pushes confirmed by their deadline";
        to.register("pushes_in_time", in_time, self.push_in_time.clone());
        to.register("orders_fetched", "Orders fetched by id", self.fetched.clone());
        to.register("polls", "Completed polls of a channel's API", self.polls.clone());
        let failures = "Failed read requests to a channel's API";
        to.register("fetch_failures", failures, self.fetch_failures.clone());
        self.queues.register(to);
        let posts = "Messages posted to endpoints, by outcome: taken or failed";
        to.register("endpoint_posts", posts, self.posts.clone());
        self.held.register(to);
        self.escrow.register(to);
        self.backup.register(to);
        self.members.register(to);
        self.fitness.register(to);
        to.register(
            "polls_failing",
            "Whether this node's polls of a channel fail",
            self.polls_failing.clone(),
        );
        to.register(
            "queue_failing",
            "Whether this node cannot read a channel's SQS queue",
            self.queue_failing.clone(),
        );
        let ack = "Time from receiving a webhook to its 200 response";
        to.register_with_unit("webhook_ack", ack, Unit::Seconds, self.ack_seconds.clone());
        let commit = "Time from a proposal of this node to its commit";
        to.register_with_unit("commit", commit, Unit::Seconds, self.commit_seconds.clone());
        let sync = "Duration of disk syncs, by store: log (Raft) or inbox (webhooks)";
        to.register_with_unit("sync", sync, Unit::Seconds, self.sync_seconds.clone());
        let backlog = "Events stored on this node and not yet committed";
        to.register("inbox_backlog", backlog, self.backlog.clone());
        let evicted = "Deduplication keys of events that were evicted early";
        to.register("delivery_keys_evicted", evicted, self.evicted_keys.clone());
        let evicted =
            "Ids of movements dropped before their 90 days were over, by the rules of release 0.2";
        to.register("movement_ids_evicted", evicted, self.evicted_movements.clone());
        let applied = "Log index of the last command in this replica";
        to.register("applied_index", applied, self.applied_index.clone());
    }

    /// Everything in the `OpenMetrics` format. `count_state` passes the committed state to the function that it gets.
    pub fn render(
        &self,
        scrape: &Scrape<'_>,
        count_state: impl FnOnce(&dyn Fn(&State)),
    ) -> Result<String, std::fmt::Error> {
        // Gauges are emptied and filled again under this lock, so that no other scrape finds them missing.
        let registry = self.registry.lock();
        count_state(&|state| {
            self.held.count(state);
            self.count_channels(state);
        });
        self.held.set_limit(scrape.inbox);
        self.members.count(&scrape.status);
        self.fitness.count(scrape);
        let mut written = String::new();
        text::encode_registry(&mut written, &self.process.registry())?;
        text::encode(&mut written, &registry)?;
        Ok(written)
    }

    /// Sets the gauges of this node's own work for each channel. Those of removed channels go.
    fn count_channels(&self, state: &State) {
        for family in [&self.breakers, &self.polls_failing, &self.queue_failing] {
            family.clear();
        }
        for name in state.data().channels.keys() {
            let breaker = match self.breaker_of(name) {
                None | Some(BreakerState::Closed) => 0,
                Some(BreakerState::HalfOpen) => 1,
                Some(BreakerState::Open) => 2,
            };
            let notes = self.current_notes(name);
            let polls_fail = [ChannelWork::Polls, ChannelWork::Pages]
                .iter()
                .any(|work| notes.contains_key(work));
            self.breakers.get_or_create(&of(name)).set(breaker);
            self.polls_failing.get_or_create(&of(name)).set(polls_fail.into());
            self.queue_failing
                .get_or_create(&of(name))
                .set(notes.contains_key(&ChannelWork::Queue).into());
        }
    }

    /// The notes about a channel, without those of polls that another node has taken over.
    #[must_use]
    pub fn current_notes(&self, channel: &str) -> BTreeMap<ChannelWork, Note> {
        let mut notes = self.notes.of(channel);
        if self.poll_rate_of(channel).is_none() && self.breaker_of(channel).is_none() {
            notes.retain(|work, _| {
                matches!(
                    work,
                    ChannelWork::Queue
                        | ChannelWork::Sender
                        | ChannelWork::Catalogue
                        | ChannelWork::Failover
                )
            });
        }
        notes
    }

    /// Counts the effects of a command.
    pub fn applied(&self, effects: &Effects, now: u64) {
        self.applied.inc_by(effects.applied);
        self.duplicates.inc_by(effects.duplicates);
        self.movements.inc_by(u64::try_from(effects.movements.len()).unwrap_or(0));
        let dead = |body: &&BodyToKeep| {
            matches!(body.kept, StoredContent::Body(_) | StoredContent::Facts(_))
        };
        let dead = effects.bodies.iter().filter(dead).count();
        self.dead.inc_by(u64::try_from(dead).unwrap_or(0));
        for confirmed in &effects.confirmed {
            self.pushed.get_or_create(&of(&confirmed.channel)).inc();
            let mut windows = self.windows.lock();
            let key = (confirmed.channel.clone(), confirmed.class);
            let window = windows.entry(key).or_default();
            let took = now.saturating_sub(confirmed.since);
            let in_time = now <= confirmed.deadline;
            window.histogram.saturating_record(took);
            window.in_time += u64::from(in_time);
            let class =
                OfClass { channel: confirmed.channel.clone(), class: name_of(confirmed.class) };
            let seconds = Duration::from_millis(took).as_secs_f64();
            self.push_seconds.get_or_create(&class).observe(seconds);
            self.push_in_time.get_or_create(&class).inc_by(u64::from(in_time));
        }
    }

    /// The meter of a channel's calls on this node.
    #[must_use]
    pub fn meter(&self, channel: &str) -> Arc<CallMeter> {
        Arc::clone(self.meters.lock().entry(channel.into()).or_default())
    }

    /// Sets the state of a channel's circuit breaker; `None` if this node no longer calls the channel.
    pub fn breaker(&self, channel: &str, breaker: Option<BreakerState>) {
        let mut calls = self.calls.lock();
        match breaker {
            Some(breaker) => calls.insert(channel.into(), breaker),
            None => calls.remove(channel),
        };
    }

    /// The state of a channel's circuit breaker; `None` if another node calls the channel.
    #[must_use]
    pub fn breaker_of(&self, channel: &str) -> Option<BreakerState> {
        self.calls.lock().get(channel).copied()
    }

    /// Sets the function that returns the calls a channel allows; `None` if another node calls it.
    pub fn allowance(&self, channel: &str, allowance: Option<Allowance>) {
        let mut allowances = self.allowances.lock();
        match allowance {
            Some(allowance) => allowances.insert(channel.into(), allowance),
            None => allowances.remove(channel),
        };
    }

    /// Calls that a channel allows now; `None` if another node calls it.
    #[must_use]
    pub fn allowed(&self, channel: &str) -> Option<f64> {
        let allowances = self.allowances.lock();
        allowances.get(channel).map(|allowed| allowed())
    }

    /// Sets the pace of a channel's polls; `None` if another node polls it.
    pub fn set_poll_rate(&self, channel: &str, poll_rate: Option<PollRate>) {
        let mut paces = self.poll_paces.lock();
        match poll_rate {
            Some(poll_rate) => paces.insert(channel.into(), poll_rate),
            None => paces.remove(channel),
        };
    }

    /// The pace of a channel's polls; `None` if this node does not poll it.
    #[must_use]
    pub fn poll_rate_of(&self, channel: &str) -> Option<PollRate> {
        self.poll_paces.lock().get(channel).copied()
    }

    /// An observer for the syncs of a store: `log` or `inbox`.
    #[must_use]
    pub fn syncs(&self, store: &'static str) -> SyncObserver {
        let seconds = self.sync_seconds.get_or_create_owned(&OfStore { store });
        let syncs = self.fitness.watch_syncs();
        SyncObserver(Arc::new(move |took| {
            syncs.record(took);
            if let Some(took) = took {
                seconds.observe(took.as_secs_f64());
            }
        }))
    }

    /// Counts a webhook's answer.
    pub fn count_response(&self, channel: &str, status: u16) {
        self.webhooks.get_or_create(&ResponseLabels { channel: channel.into(), status }).inc();
        if status == hyper::StatusCode::UNAUTHORIZED {
            self.fitness.record_wrong_signature(channel);
        }
    }

    /// The webhooks of a channel that this node has refused for their signatures.
    #[must_use]
    pub fn wrong_signatures(&self, channel: &str) -> u64 {
        let status = hyper::StatusCode::UNAUTHORIZED.as_u16();
        self.webhooks
            .get(&ResponseLabels { channel: channel.into(), status })
            .map_or(0, |counter| counter.get())
    }

    /// Counts a message that was posted to an endpoint.
    pub fn posted(&self, endpoint: &str, taken: bool) {
        let outcome = if taken { "taken" } else { "failed" };
        self.posts.get_or_create(&Posted { endpoint: endpoint.into(), outcome }).inc();
    }

    /// The counters for the consumer of a channel's queue.
    #[must_use]
    pub fn queue(self: &Arc<Self>, channel: &str) -> sqs::ConsumerCounts {
        let (metrics, name) = (Arc::clone(self), channel.to_owned());
        let count_of =
            |family: &Family<OfChannel, Counter>| family.get_or_create_owned(&of(channel));
        sqs::ConsumerCounts {
            received: count_of(&self.queues.received),
            deleted: count_of(&self.queues.deleted),
            busy: count_of(&self.queues.busy),
            extended: count_of(&self.queues.extended),
            undeleted: count_of(&self.queues.undeleted),
            failures: count_of(&self.queues.failures),
            note: Some(Arc::new(move |reason| {
                metrics.notes.set(
                    &name,
                    ChannelWork::Queue,
                    reason.map(|reason| NoteKind::QueueFailing.with(reason)),
                );
            })),
        }
    }

    /// The windows of a channel since this node started, for each class that had any.
    #[must_use]
    pub fn windows(&self, channel: &str) -> BTreeMap<&'static str, WrongQuantityTimes> {
        let windows = self.windows.lock();
        let of_class =
            |(class, name)| Some((name, windows.get(&(channel.to_string(), class)).cloned()?));
        Class::ALL.into_iter().filter_map(of_class).collect()
    }

    /// The number of sales that a channel has confirmed after their window.
    #[must_use]
    pub fn late_sales(&self, channel: &str) -> u64 {
        let windows = self.windows.lock();
        let sales = windows.get(&(channel.to_string(), Class::Sale));
        sales.map_or(0, |sales| sales.histogram.len().saturating_sub(sales.in_time))
    }

    /// The window of a channel over all classes.
    #[must_use]
    pub fn window(&self, channel: &str) -> WrongQuantityTimes {
        let mut all = WrongQuantityTimes::default();
        for window in self.windows(channel).into_values() {
            // This cannot fail, because their bounds are the same.
            let _ = all.histogram.add(&window.histogram);
            all.in_time += window.in_time;
        }
        all
    }
}

impl Default for NodeMetrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Default for WrongQuantityTimes {
    fn default() -> Self {
        // One day at most, three significant digits. The library accepts these constants.
        let histogram = Histogram::new_with_bounds(1, 86_400_000, 3);
        Self { histogram: histogram.expect("valid bounds"), in_time: 0 }
    }
}

fn name_of(class: Class) -> &'static str {
    Class::ALL.iter().find(|(candidate, _)| *candidate == class).map_or("", |(_, name)| name)
}

#[must_use]
pub fn of(channel: &str) -> OfChannel {
    OfChannel { channel: channel.into() }
}
