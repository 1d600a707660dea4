//! Faults that only one node sees, such as the reason why its calls to a shop fail.
//!
//! Each node commits its own faults, so that all nodes list them and the leader can send them. A fault is committed once
//! it has lasted some seconds, so one failed call writes nothing to the log. The same report carries the signals of
//! [`node::handover`] and of `cut_off`.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster::{NodeStatus, Role};
use state::limits::{MINUTE_MS, NODE_FAULTS_MAX};
use state::notices::attention::{AttentionEvent, NodeErrorSubject, ReportedError};
use state::{Command, Data, Millis};

use super::{cut_off, local, reports};
use context::AdminApi;
use runtime::clock::now_ms;
use schema::conditions::folds::CALL_FAULTS;
use schema::conditions::{Code, Condition};

/// The time between two looks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a fault must last to be listed, and be gone to leave the list.
const SETTLE_MS: Millis = 3_000;
/// How long a node that has started keeps its committed faults, because it has not tried its shops yet.
const START_MS: Millis = 20_000;
/// The shortest time between two commits that only change the reasons.
const REWORD_MS: Millis = MINUTE_MS;
/// The sales that a channel may confirm late within this time.
const LATE_SALES_MAX: usize = 10;
const LATE_WITHIN_MS: Millis = 10 * MINUTE_MS;

/// The conditions that only members see, about a channel or about none. `standing` has this node's standing ones.
pub(super) fn reported(
    admin: &AdminApi,
    status: &NodeStatus,
    data: &Data,
    channel: Option<&str>,
    standing: Vec<Condition>,
) -> Vec<Condition> {
    let mut by_node = BTreeMap::from([(
        status.id,
        super::cache(admin).own_errors.lock().about(channel, standing),
    )]);
    for peer in status
        .members
        .iter()
        .filter(|member_status| member_status.reachable && member_status.member.id != status.id)
    {
        let node = peer.member.id;
        let errors = data.attention.errors.get(&node).into_iter().flatten();
        let errors = errors.filter(|error| channel_of(error) == channel);
        by_node.insert(node, errors.filter_map(reports::condition).collect());
    }
    by_node.into_values().flatten().collect()
}

fn channel_of(error: &ReportedError) -> Option<&str> {
    match &error.subject {
        NodeErrorSubject::Calls(name)
        | NodeErrorSubject::Channel(name)
        | NodeErrorSubject::Handover(name, _)
        | NodeErrorSubject::Orders(name)
        | NodeErrorSubject::LatePushes(name) => Some(name),
        NodeErrorSubject::Backup | NodeErrorSubject::Node | NodeErrorSubject::Setup => None,
    }
}

/// A condition, and the time until which it counts as present.
struct WatchedError {
    condition: Condition,
    until: Millis,
    is_standing: bool,
}

impl WatchedError {
    fn has_lasted(&self) -> bool {
        // The error was last seen `SETTLE_MS` before `until`.
        self.condition.since <= self.until.checked_sub(2 * SETTLE_MS)
    }
}

/// The conditions that this node has seen lately, by code and key.
#[derive(Default)]
pub(super) struct OwnErrors(BTreeMap<(Code, String), WatchedError>);

impl OwnErrors {
    fn since(&self, condition: &Condition) -> Option<Millis> {
        self.0.get(&(condition.code, condition.key()))?.condition.since
    }

    fn see(&mut self, condition: Condition, now: Millis, is_standing: bool) {
        let (key, since) =
            ((condition.code, condition.key()), self.since(&condition).unwrap_or(now));
        self.0.insert(
            key,
            WatchedError { condition: condition.since(since), until: now + SETTLE_MS, is_standing },
        );
    }

    /// Drops the errors that have ended. Call it after each check. Failed calls with a success between them do not add
    /// up.
    fn drop_ended(&mut self, now: Millis) {
        self.0.retain(|(code, _), watched| {
            let must_be_seen = CALL_FAULTS.contains(code) && !watched.has_lasted();
            watched.until >= now + if must_be_seen { SETTLE_MS } else { 0 }
        });
    }

    /// The errors that have lasted long enough to report, as many as a node may commit. Those of listings come last.
    fn lasting(&self) -> Vec<&WatchedError> {
        let mut lasting: Vec<_> = self.0.values().filter(|error| error.has_lasted()).collect();
        lasting.sort_by_key(|watched| watched.condition.rank());
        lasting.truncate(NODE_FAULTS_MAX);
        lasting
    }

    fn about(&self, channel: Option<&str>, mut standing: Vec<Condition>) -> Vec<Condition> {
        for condition in &mut standing {
            condition.since = self.since(condition);
        }
        let others = self
            .lasting()
            .into_iter()
            .filter(|error| !error.is_standing)
            .map(|error| &error.condition);
        standing.extend(
            others.filter(|condition| condition.subject.channel.as_deref() == channel).cloned(),
        );
        standing
    }
}

/// The sales that a channel has confirmed late.
struct LateSales {
    /// Their number since this node started.
    count: u64,
    /// When the newest were noticed.
    times: VecDeque<Millis>,
}

/// The faults of this node.
struct ErrorWatch<'a> {
    admin: &'a AdminApi,
    now: Millis,
    late: BTreeMap<String, LateSales>,
    committed_at: Millis,
}

/// Watches this node's faults, and commits them.
pub(super) async fn report(admin: &AdminApi) {
    let committed =
        admin.read().state().data().attention.errors.get(&admin.config.node.id).cloned();
    let now = now_ms();
    for condition in committed.iter().flatten().filter_map(reports::condition) {
        let until = if condition.subject.channel.is_some() { now + START_MS } else { 0 };
        let (key, watched) = (
            (condition.code, condition.key()),
            WatchedError { condition, until, is_standing: false },
        );
        super::cache(admin).own_errors.lock().0.entry(key).or_insert(watched);
    }
    let mut watch = ErrorWatch { admin, now, late: BTreeMap::new(), committed_at: 0 };
    loop {
        let (status, lasting) = (admin.raft.status(), watch.lasting_errors());
        if let Some(event) = watch.news(&status, &lasting)
            && status.reaches_leader()
        {
            watch.committed_at = watch.now;
            if let Err(problem) = admin.change(&Command::Attention(event)).await {
                tracing::debug!(?problem, "this node's faults could not be reported");
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

impl ErrorWatch<'_> {
    /// Returns the faults that have lasted.
    fn lasting_errors(&mut self) -> Vec<Condition> {
        self.now = now_ms();
        let admin = self.admin;
        let (mut standing, mut intermittent) =
            (local::standing_of_node(admin), local::intermittent_of_node(admin));
        let channels: Vec<_> = admin.read().state().data().channels.keys().cloned().collect();
        for name in &channels {
            if self.is_late(name) && admin.metrics.breaker_of(name).is_some() {
                intermittent.push(Condition::pushes_late(name).keyed(format!("{name}/late")));
            }
            let replica = admin.read();
            standing.extend(local::standing_of_channel(admin, replica.state().data(), name));
            intermittent.extend(local::intermittent_of_channel(
                admin,
                replica.state().data(),
                name,
            ));
        }
        let cache = super::cache(admin);
        let mut own = cache.own_errors.lock();
        for condition in standing.into_iter().filter(|condition| !local::is_info(condition)) {
            own.see(condition, self.now, true);
        }
        for condition in intermittent {
            own.see(condition, self.now, false);
        }
        own.drop_ended(self.now);
        own.lasting().into_iter().map(|watched| watched.condition.clone()).collect()
    }

    /// Returns true if a channel has confirmed too many sales late.
    fn is_late(&mut self, name: &str) -> bool {
        let count = self.admin.metrics.late_sales(name);
        // Where only a reading confirms a push, the time until then is the service's own delay.
        let count = self.admin.metrics.sent.accepted_late(name).unwrap_or(count);
        let late =
            self.late.entry(name.into()).or_insert(LateSales { count, times: VecDeque::new() });
        late.times.extend((late.count..count).take(LATE_SALES_MAX).map(|_| self.now));
        late.times.drain(..late.times.len().saturating_sub(LATE_SALES_MAX));
        late.times.retain(|time| self.now < time + LATE_WITHIN_MS);
        late.count = count;
        late.times.len() == LATE_SALES_MAX
    }

    /// The event that brings the committed faults up to date. The leader also drops those of former members.
    fn news(&self, status: &NodeStatus, lasting: &[Condition]) -> Option<AttentionEvent> {
        let replica = self.admin.read();
        let data = Some(replica.state().data()).filter(|data| data.seeded)?;
        let all = &data.attention.errors;
        let committed = all.get(&status.id).map_or(&[][..], Vec::as_slice);
        let mut errors = Vec::from_iter(self.admin.metrics.handover.stored());
        errors.extend(cut_off::signals(self.admin, data));
        errors.extend(lasting.iter().map(reports::stored));
        errors.truncate(NODE_FAULTS_MAX);
        let key = |error: &ReportedError| {
            let condition = reports::condition(error);
            (error.subject.clone(), condition.map(|condition| (condition.code, condition.key())))
        };
        let is_reworded = committed != errors && self.now >= self.committed_at + REWORD_MS;
        if is_reworded || !committed.iter().map(key).eq(errors.iter().map(key)) {
            return Some(AttentionEvent::Faults { node: status.id, errors });
        }
        let previous =
            all.keys().find(|node| status.members.iter().all(|peer| peer.member.id != **node));
        if status.role != Role::Leader {
            return None;
        }
        let node = *previous?;
        Some(AttentionEvent::Faults { node, errors: Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A busy shop loses two calls within seconds many times a day. An outage with one lucky call is still one outage.
    #[test]
    fn failed_calls_last_only_without_a_success() {
        for (looks, expected) in [("x..x.xxx", "........"), ("xxxx..x....", "...xxxxxxx.")] {
            let (mut own, mut listed) = (OwnErrors::default(), String::new());
            for (second, look) in (100..).zip(looks.chars()) {
                if look == 'x' {
                    own.see(Condition::pushes_failing("shop", ""), second * 1_000, false);
                }
                own.drop_ended(second * 1_000);
                listed.push(if own.lasting().is_empty() { '.' } else { 'x' });
            }
            assert_eq!(listed, expected);
        }
    }

    // The other nodes, and so mail, know only the faults that fit into a report.
    #[test]
    fn a_full_report_drops_listings_and_a_short_fault_is_not_in_it() {
        let mut own = OwnErrors::default();
        for now in [0, SETTLE_MS] {
            assert!(own.lasting().is_empty());
            for number in 0..2 * NODE_FAULTS_MAX {
                own.see(
                    Condition::lowering_deferred("a", number).sku(&number.to_string()),
                    now,
                    false,
                );
            }
            own.see(Condition::catalogue_failing("z", ""), now, false);
        }
        assert_eq!(own.lasting().len(), NODE_FAULTS_MAX);
        assert_eq!(own.about(Some("z"), Vec::new()).len(), 1);
    }
}
