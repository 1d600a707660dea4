//! Notices that a channel's webhooks cannot arrive, and decides where its subscriptions move. `upkeep` moves them.
//!
//! The members tell whether an address works. A request to it would not: a node that is cut off or removed still
//! responds, and many networks cannot reach their own public address. An address that no node has named is never left.
//!
//! Every node keeps the times, so that one that takes over the polls does not begin to wait anew.

use std::time::Duration;

use cluster::NodeStatus;
use config::ChannelConfig;
use connectors::kind::WebhookDelay;
use connectors::settings::{canonical_url, is_on_loopback};
use state::channel::connections::{ChannelWatch, ConnectionEvent, Stage};
use state::channel::webhook_route::{RouteEvent, WebhookMove};
use state::limits::{DAY_MS, MINUTE_MS, SECOND_MS};
use state::{Millis, NodeId};

use super::{PROPOSE_TIMEOUT, Poller};
use crate::handover::signals::Handover;
use crate::inbox::RecordStore;
use crate::metrics::WebhookPath;
use crate::metrics::notes::{ChannelWork, Note, NoteKind, StuckCause};
use crate::replica::cluster_view::ClusterView;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The default of `failover_after`. It outlasts a restart, and leaves a minute for the move.
const FAILOVER_AFTER_MS: Millis = MINUTE_MS;
/// The time after which an address without a member is left. A restored node may name it as its own before.
const GONE_AFTER_MS: Millis = 5 * SECOND_MS;
/// The longest time for which subscriptions stay at a node that has signalled a fault. No restart needs to be waited for.
const UNFIT_AFTER_MS: Millis = 10 * SECOND_MS;
/// Subscriptions return to an address that has worked for this many times `failover_after`.
const RETURN_FACTOR: u64 = 10;
/// The time after which an unfinished move is a condition.
const MOVE_WITHIN_MS: Millis = MINUTE_MS;
/// A webhook that is this much later than a loss was not received by the lost node, whatever its clock said.
const RECEIVED_AFTER_MS: Millis = 5 * SECOND_MS;
/// The longest time of quick polls after a removal or a restore, if no webhook ends them.
const UNPROVEN_MS: Millis = DAY_MS;
/// Sales without a webhook that are a condition. One webhook may get lost.
const UNHEARD_SALES_MIN: usize = 2;

/// The state of the nodes behind an address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Reach {
    /// No node has ever named it.
    #[default]
    Unknown,
    Up,
    /// Those that run cannot store webhooks, or have no route to the shop.
    Unfit,
    Down,
    /// Its nodes were removed, or have other addresses now.
    Gone,
}

fn reach(seen: &Observation<'_>, url: &str) -> Reach {
    let (route, status) = (&seen.watch.route, seen.status);
    let Some(nodes) = route.addresses.get(&canonical_url(url)) else { return Reach::Unknown };
    let members = status.members.iter().filter(|peer| nodes.contains(&peer.member.id));
    match members.map(|peer| (peer.reachable, !seen.handover.misses_webhooks(peer.member.id))).max()
    {
        Some((true, true)) => Reach::Up,
        Some((true, false)) => Reach::Unfit,
        Some((false, _)) => Reach::Down,
        None => Reach::Gone,
    }
}

/// Returns false if this node is removed or reaches no majority. It may then be the lost node itself.
fn is_in_touch(status: &NodeStatus) -> bool {
    status.has_majority() && !status.removed
}

/// A value, and the time since which it has not changed.
#[derive(Default)]
struct Lasting<T>(T, Millis);

impl<T: PartialEq> Lasting<T> {
    /// Takes the current value, and returns how long it has lasted.
    fn follow(&mut self, value: T, now: Millis) -> Millis {
        if self.0 != value || now < self.1 {
            *self = Self(value, now);
        }
        now - self.1
    }
}

/// The facts of one look.
struct Observation<'a> {
    channel: &'a ChannelConfig,
    watch: &'a ChannelWatch,
    status: &'a NodeStatus,
    handover: &'a Handover,
    /// The time of the newest webhook; 0 if this node knows none.
    last_seen_at: Millis,
    now: Millis,
}

/// The result of one look.
#[derive(Debug, Default, PartialEq, Eq)]
struct Decision {
    path: WebhookPath,
    move_to: Option<String>,
    stuck: Option<StuckCause>,
}

/// The times that decide about one channel.
#[derive(Default)]
struct Failover {
    /// The address in use, its state, and whether this node can judge that.
    current: Lasting<(String, Reach, bool)>,
    configured: Lasting<Reach>,
    is_moving: Lasting<bool>,
    members: Vec<NodeId>,
    /// The time of the last removal or restore.
    changed: Option<Millis>,
}

impl Failover {
    fn decide(&mut self, seen: &Observation<'_>) -> Decision {
        let Observation { channel, watch, status, last_seen_at, now, .. } = *seen;
        let unnamed = self.path_to_any_node(seen);
        let configured =
            if channel.kind.has_queue() { None } else { channel.webhook_url.as_deref() };
        let Some(configured) = configured else {
            return Decision { path: unnamed, ..Decision::default() };
        };
        let (route, is_moving) = (&watch.route, watch.is_moving());
        let url = route.current(configured);
        let (current, home) = (reach(seen, url), reach(seen, configured));
        let lasted_ms = self.current.follow((url.into(), current, is_in_touch(status)), now);
        let home_ms = self.configured.follow(home, now);
        let is_move_late = self.is_moving.follow(is_moving, now) >= MOVE_WITHIN_MS && is_moving;
        let is_of_one = route.addresses.get(&canonical_url(url)).is_some_and(|all| all.len() == 1);
        let path = match current {
            Reach::Unfit | Reach::Down | Reach::Gone => WebhookPath::Broken,
            _ if is_moving => WebhookPath::Broken,
            Reach::Up if is_of_one => WebhookPath::Open,
            Reach::Up | Reach::Unknown => unnamed,
        };
        let mut decision = Decision { path, ..Decision::default() };
        if !is_in_touch(status) {
            return decision;
        }
        let set_ms = channel.failover_after.map(|after| after.0);
        let after_ms = set_ms.filter(|ms| *ms > 0).unwrap_or(FAILOVER_AFTER_MS);
        let is_lost = current == Reach::Down && lasted_ms >= after_ms
            || current == Reach::Unfit && lasted_ms >= after_ms.min(UNFIT_AFTER_MS)
            || current == Reach::Gone && lasted_ms >= GONE_AFTER_MS;
        let is_steady = home_ms >= after_ms.saturating_mul(RETURN_FACTOR);
        let may_return = home == Reach::Up && (is_steady || is_lost || is_move_late);
        let pinned = if channel.has_movable_webhooks() {
            (set_ms == Some(0)).then_some(StuckCause::SwitchedOff)
        } else {
            Some(StuckCause::MadeByHand)
        };
        if route.moved.is_some() && (url == configured || may_return || pinned.is_some()) {
            decision.move_to = Some(configured.into());
        } else if is_lost {
            match pinned.map_or_else(|| stand_in(seen, configured), Err) {
                Ok(to) => decision.move_to = Some(to.clone()),
                // The node's own condition names the fix.
                Err(_) if current == Reach::Unfit => {}
                // Somebody has pointed the address, or the channel, at another node.
                Err(_) if last_seen_at > now - lasted_ms + RECEIVED_AFTER_MS => {
                    decision.path = unnamed;
                }
                Err(cause) => decision.stuck = Some(cause),
            }
        } else if is_move_late {
            decision.stuck = Some(StuckCause::MoveFailed);
        }
        decision
    }

    /// Judges webhooks that may go to any node.
    fn path_to_any_node(&mut self, seen: &Observation<'_>) -> WebhookPath {
        let Observation { channel, status, last_seen_at, now, .. } = *seen;
        let members = status.members.iter().map(|peer| peer.member.id);
        if self.members.iter().copied().ne(members.clone()) {
            let previous = std::mem::replace(&mut self.members, members.collect());
            if previous.iter().any(|id| !self.members.contains(id)) {
                self.changed = Some(now);
            }
        }
        let is_unproven = self.changed.is_some_and(|at| {
            last_seen_at <= at + RECEIVED_AFTER_MS && now.abs_diff(at) < UNPROVEN_MS
        });
        let (reached, voters) = status.voters_reached();
        let is_any_unfit = self.members.iter().any(|id| seen.handover.misses_webhooks(*id));
        // Every node reads a queue.
        let has_address = channel.sqs.is_none() && !channel.has_polls_only();
        if has_address && (reached < voters || is_any_unfit || is_unproven) {
            WebhookPath::Doubtful
        } else {
            WebhookPath::Open
        }
    }
}

/// The address of a living node, preferably of this one.
fn stand_in<'a>(seen: &Observation<'a>, configured: &str) -> Result<&'a String, StuckCause> {
    let (route, status) = (&seen.watch.route, seen.status);
    let fits = |url: &&String| {
        is_on_loopback(url) == is_on_loopback(configured) && reach(seen, url) == Reach::Up
    };
    let mut all = route.addresses_of(status.id).chain(route.addresses.keys());
    all.find(fits).ok_or(StuckCause::NoAddress)
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn fail_over(&self) {
        let (channel, name) = (&self.channel, self.channel.name.as_str());
        let delays = &self.metrics.webhook_delays;
        let (mut failover, mut path) = (Failover::default(), WebhookPath::Open);
        // Sales from before this time had a reason to lack their webhooks, which is over.
        let mut open_since = (self.clock)();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (status, now) = (self.cluster.status(), (self.clock)());
            let restored = self.cluster.read_state(|state| {
                let at = state.data().restored.as_ref().map(|restored| restored.at);
                if state.is_copy() { Some(now) } else { at }
            });
            failover.changed = failover.changed.max(restored);
            let Some(watch) = self.own_watch() else {
                open_since = now;
                self.note(ChannelWork::Arrival, None);
                self.note(ChannelWork::Failover, None);
                continue;
            };
            let last_seen_at = delays.last_received_ms(name).unwrap_or(0);
            let handover = &self.handover(&status);
            let seen = Observation {
                channel,
                watch: &watch,
                status: &status,
                handover,
                last_seen_at,
                now,
            };
            let decision = failover.decide(&seen);
            if path != WebhookPath::Open && decision.path == WebhookPath::Open {
                open_since = now;
            }
            path = decision.path;
            delays.set_path(name, path);
            let configured = channel.webhook_url.as_deref().unwrap_or_default();
            let url = watch.route.current(configured);
            let stuck = decision.stuck.map(|cause| NoteKind::WebhooksStuck(cause).with(url));
            let trouble = stuck.or_else(|| self.silence(&seen, path, open_since));
            self.note(ChannelWork::Arrival, trouble.filter(|_| self.is_mine()));
            let has_moved = url != configured && path != WebhookPath::Broken;
            let moved = has_moved.then(|| NoteKind::WebhooksMoved.with(url));
            self.note(ChannelWork::Failover, moved);
            if let Some(to) = decision.move_to
                && self.is_mine()
                && self.current_watch().await.as_ref() == Some(&watch)
            {
                tracing::warn!(channel = name, to, "its webhooks move to another address");
                let next = WebhookMove { configured: configured.into(), to };
                self.commit_event(ConnectionEvent::Route(RouteEvent::Move(next))).await;
            }
        }
    }

    /// The note about sales that only polls have found. A shop that sells nothing has none.
    fn silence(
        &self,
        seen: &Observation<'_>,
        path: WebhookPath,
        open_since: Millis,
    ) -> Option<Note> {
        let Observation { channel, watch, status, last_seen_at, now, .. } = *seen;
        let is_expected = match &watch.subscriptions {
            Some(check) if check.working > 0 => true,
            // Subscriptions that cannot be made have a condition of their own.
            Some(check) if check.trouble.is_some() => false,
            _ => last_seen_at > 0 || watch.route.was_observed,
        };
        let minutes = match (channel.kind.webhooks.delay, path) {
            _ if !is_expected || channel.has_polls_only() || !is_in_touch(status) => return None,
            (WebhookDelay::Unmeasured, _) | (_, WebhookPath::Broken) => return None,
            // A shop may send its webhooks from a cron job, every 15 minutes.
            (WebhookDelay::OftenLate, WebhookPath::Open) => 20,
            (WebhookDelay::UsuallyPrompt, WebhookPath::Doubtful) => 1,
            _ => 5,
        };
        let sold_after = open_since.max(watch.repaired).max(last_seen_at);
        let found_before = now.saturating_sub(minutes * MINUTE_MS);
        let sales = self.metrics.webhook_delays.unheard(&channel.name, sold_after, found_before);
        let kind = NoteKind::WebhooksSilent { is_node_lost: path == WebhookPath::Doubtful };
        (sales >= UNHEARD_SALES_MIN).then(|| kind.into())
    }

    /// The checks of the channel, unless its subscriptions are not this cluster's to keep.
    pub(super) fn own_watch(&self) -> Option<ChannelWatch> {
        let name = &self.channel.name;
        self.cluster.read_state(|state| {
            let (data, all) = (state.data(), &state.data().connections);
            let stays = data.channels.get(name)?.leaving.is_none();
            // The subscriptions of a copy belong to its original.
            let is_own = stays && !state.is_copy() && all.stage(name) > Stage::Catalogue;
            is_own.then(|| all.watches.get(name).cloned().unwrap_or_default())
        })
    }

    /// Like `own_watch`, but only after this node has caught up. A node that is cut off or has just started would undo
    /// a move.
    pub(super) async fn current_watch(&self) -> Option<ChannelWatch> {
        let status = self.cluster.status();
        let index = status.leader_committed?;
        if !is_in_touch(&status) || !status.reaches_leader() {
            return None;
        }
        tokio::time::timeout(PROPOSE_TIMEOUT, self.cluster.applied(index)).await.ok()?;
        self.own_watch()
    }
}

#[cfg(test)]
mod tests;
