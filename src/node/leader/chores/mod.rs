//! Tasks of the leader.

mod former_edits;
mod missing;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::{Clock, Role, codec};
use state::channel::Channel;
use state::limits::DAY_MS;
use state::queue::request::{QueueRequest, QueueRequestKind};
use state::queue::settings::TopicSettings;
use state::{Command, Reply, State, messages, notices};
use tokio_util::sync::CancellationToken;

use crate::poll::survey::is_surveyed;
use crate::queue::route;
use crate::replica::cluster_view::ClusterView;
use config::{Builtin, Config, cron};
pub(crate) use former_edits::ask_instead_of_overwrite;
pub use missing::{missing_channel_hint, missing_channels};

/// Shortest pause between two tasks, and how often an empty cluster is checked.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause while work is left that was too much for one command.
const BACKLOG_PAUSE: Duration = Duration::from_millis(50);
/// How often a node checks what does not wake it: whether it leads, and its clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const CHORE_TIMEOUT: Duration = Duration::from_secs(5);
/// Most schedules that fire with one command.
const FIRED_MAX: usize = 100;

/// Creates the topics and channels of a new cluster, fires schedules, and lets cluster time pass if something is due
/// and nothing else is proposed. Every node warns of the channels
/// of its file that the cluster lacks. Runs until `stop`.
pub async fn run(
    config: Arc<Config>,
    cluster: impl ClusterView,
    clock: Clock,
    stop: CancellationToken,
) {
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        _ = futures::future::join(work(&config, &cluster, &clock), missing::warn(&config, &cluster)) => {}
    }
}

async fn work(config: &Config, cluster: &impl ClusterView, clock: &Clock) {
    let mut changed = cluster.watch();
    let mut topics = ConfiguredTopics::of(config);
    let mut overwriting = former_edits::NamedInFile::of(config);
    let mut unread = BTreeSet::new();
    loop {
        changed.borrow_and_update();
        if cluster.status().role != Role::Leader {
            tokio::time::sleep(CHECK_INTERVAL).await;
            continue;
        }
        let now = clock();
        let (seeded, wakes_at, committed, missing, due) = cluster.read_state(|state| {
            let data = state.data();
            (data.seeded, state.wakes_at(), data.now, topics.missing(state), due(state, now))
        });
        if missing.is_empty() {
            topics.configured.clear();
        }
        let fired = fire(due, now, &mut unread);
        let unread_for = config.allocation.reconcile_every.0;
        let reconciled = cluster.read_state(|state| reconciled_next(state, unread_for, now));
        let rest =
            wakes_at.map_or(CHECK_INTERVAL, |time| Duration::from_millis(time.saturating_sub(now)));
        // Before the channels: the first webhook would create a topic with default settings.
        let command = if !missing.is_empty() {
            Command::Queue(missing)
        } else if !seeded {
            let policies = config.policies.iter().map(Into::into).collect();
            let locations = config.ledger.locations.clone();
            Command::Seed { channels: config.definitions(), policies, locations }
        } else if let Some(command) = cluster.read_state(|state| overwriting.next(state.data())) {
            command
        } else if !fired.is_empty() {
            Command::Queue(fired)
        } else if let Some(channel) = reconciled {
            // Skip only listings that were just read, because a skipped listing waits for the next check.
            Command::Reconcile { channel, unknown_for: unread_for / 20 }
        } else if rest.is_zero() {
            Command::Tick
        } else {
            // Both a change and the timeout lead to another look.
            let _ = tokio::time::timeout(rest.min(CHECK_INTERVAL), changed.changed()).await;
            continue;
        };
        match cluster.propose(&command, CHORE_TIMEOUT).await {
            Ok(reply) => {
                overwriting.record_decided(&command);
                if !topics.configured.is_empty() {
                    // The topics exist now, or were refused for good. The channels need not wait for them.
                    topics.configured.clear();
                    continue;
                }
                if let Ok(Reply::Rejected(reason)) = codec::decode(&reply.bytes) {
                    tracing::error!(
                        why = reason,
                        "the channels of this node's file were not taken"
                    );
                }
            }
            Err(error) => tracing::debug!(%error, "a chore has to wait"),
        }
        let backlog = wakes_at.is_some_and(|time| time <= committed);
        tokio::time::sleep(if backlog { BACKLOG_PAUSE } else { PAUSE }).await;
    }
}

/// The next channel whose last drift check was at least `every` milliseconds ago. A channel that its home surveys is
/// checked this way only after a day without a complete audit.
fn reconciled_next(state: &State, every: u64, now: u64) -> Option<String> {
    let mut channels = state.data().channels.iter();
    let is_due = |name: &str, channel: &Channel| {
        let every = if is_surveyed(state, name) { every.max(DAY_MS) } else { every };
        let receives_pushes = channel.definition.receives_pushes() && channel.leaving.is_none();
        receives_pushes
            && channel.reading.is_none()
            && channel.reconciled.saturating_add(every) <= now
    };
    let next = channels.find(|(name, channel)| every > 0 && is_due(name, channel));
    next.map(|(name, _)| name.clone())
}

/// Built-in topics and those of the config file that were not requested yet. The cluster creates each only once, so a topic that was
/// deleted through the API stays deleted.
struct ConfiguredTopics {
    configured: Vec<(String, TopicSettings)>,
}

impl ConfiguredTopics {
    fn of(config: &Config) -> Self {
        let mut configured: Vec<_> =
            config.topics.iter().map(|topic| (topic.name.clone(), topic.settings())).collect();
        let mut builtin = vec![notices::TOPIC];
        if config.queue.routes == Builtin::Default {
            builtin.extend([messages::STOCK_TOPIC, messages::ORDERS_TOPIC]);
            builtin.extend(route::builtin_topics());
        }
        for topic in builtin {
            if !configured.iter().any(|(name, _)| name == topic) {
                let settings = TopicSettings { drop_oldest: true, ..TopicSettings::default() };
                configured.push((topic.into(), settings));
            }
        }
        Self { configured }
    }

    fn missing(&self, state: &State) -> Vec<QueueRequest> {
        let queue = &state.data().queue;
        let missing =
            self.configured.iter().filter(|(name, _)| !queue.seeded.contains(name.as_str()));
        let query = |(topic, settings): &(String, TopicSettings)| QueueRequest {
            idempotency: None,
            topic: topic.clone(),
            what: QueueRequestKind::Seed(settings.clone()),
        };
        missing.map(query).collect()
    }
}

/// A schedule that is due.
struct DueSchedule {
    topic: String,
    name: String,
    cron: String,
    at: u64,
}

fn due(state: &State, now: u64) -> Vec<DueSchedule> {
    let topics = state.data().queue.topics.iter();
    let schedules = topics.flat_map(|(topic, topic_state)| {
        topic_state.schedules.iter().map(move |(name, schedule)| (topic, name, schedule))
    });
    let due =
        schedules.filter(|(.., schedule)| schedule.next <= now).map(|(topic, name, schedule)| {
            DueSchedule {
                topic: topic.to_string(),
                name: name.clone(),
                cron: schedule.cron.clone(),
                at: schedule.next,
            }
        });
    due.take(FIRED_MAX).collect()
}

/// Fires each schedule once, however many times were missed, and sets its next time after now. `unread` holds schedules
/// whose expression was already reported as invalid here: it may name a time zone that this machine lacks.
fn fire(
    due: Vec<DueSchedule>,
    now: u64,
    unread: &mut BTreeSet<(String, String)>,
) -> Vec<QueueRequest> {
    let fired =
        due.into_iter().filter_map(|DueSchedule { topic, name, cron, at }| {
            match cron::next(&cron, now.max(at)) {
                Ok(next) => {
                    let what = QueueRequestKind::Fire { name, at, next };
                    Some(QueueRequest { idempotency: None, topic, what })
                }
                Err(reason) => {
                    if unread.insert((topic.clone(), name.clone())) {
                        tracing::error!(topic, name, why = reason, "a schedule cannot fire");
                    }
                    None
                }
            }
        });
    fired.collect()
}

#[cfg(test)]
mod tests;
