//! Moves a channel's work from a node that runs, but cannot store orders or reach the shop.
//!
//! A handover needs two committed [`signals`]: the home reports its fault, and another voter offers to stand in. A voter offers
//! only after the shop has responded to it. So nothing moves while the shop is down for all nodes.
//!
//! A node cannot tell its own lost route from an outage. The lease keeps both nodes from pushing at once.

pub mod signals;

use std::sync::Arc;
use std::time::Duration;

use cluster::NodeStatus;
use connectors::api::ChannelApi;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::inbox::accept::Intake;
use crate::metrics::NodeMetrics;
use crate::replica::cluster_view::ClusterView;
use signals::{Handover, Signal};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The time between two probes of the shop, and their timeout.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a fault lasts before it is signalled. It spans two probes.
const FAULT_AFTER: Duration = Duration::from_secs(4);
/// How long the shop responds to a voter before that offers. After an outage, the home withdraws its signal within this time.
const OFFER_AFTER: Duration = Duration::from_secs(9);
/// How long a node is free of faults before it takes its work back from a fit stand-in.
const RETURN_AFTER: Duration = Duration::from_secs(300);

/// Decides this node's signals about one channel.
pub struct HandoverWatch<A> {
    channel: String,
    cluster: A,
    metrics: Arc<NodeMetrics>,
    refuses_since: Option<Instant>,
    unreached_since: Option<Instant>,
    /// Since when a stand-in is wanted, and this node could be it.
    eligible_since: Option<Instant>,
    /// The last time of a signalled fault, until this node has recovered.
    failed_at: Option<Instant>,
    stands_in: bool,
}

/// Keeps the time since which something is true. Returns true once that is `after` ago.
fn has_lasted(since: &mut Option<Instant>, is_true: bool, after: Duration) -> bool {
    *since = is_true.then_some(since.unwrap_or_else(Instant::now));
    since.is_some_and(|at| at.elapsed() >= after)
}

impl<A: ClusterView> HandoverWatch<A> {
    /// Creates a watch that does not run yet.
    pub const fn new(channel: String, cluster: A, metrics: Arc<NodeMetrics>) -> Self {
        Self {
            channel,
            cluster,
            metrics,
            refuses_since: None,
            unreached_since: None,
            eligible_since: None,
            failed_at: None,
            stands_in: false,
        }
    }

    /// Watches the inbox and the route to the channel's API until `stop`.
    pub async fn run(mut self, api: ChannelApi, intake: Intake, stop: CancellationToken) {
        let api = api.lasting(PROBE_INTERVAL);
        let checks = Box::pin(self.check(|| intake.is_ready(), || api.responds()));
        stop.run_until_cancelled(checks).await;
        self.metrics.handover.set(&self.channel, Vec::new());
    }

    /// Keeps the signals current. The shop is probed only during a fault, or while a stand-in is wanted.
    pub(crate) async fn check<F: Future<Output = bool>>(
        &mut self,
        is_ready: impl Fn() -> bool,
        probe: impl Fn() -> F,
    ) {
        let meter = self.metrics.meter(&self.channel);
        loop {
            let (began, status) = (Instant::now(), self.cluster.status());
            let handover =
                self.cluster.read_state(|state| Handover::of(state.data(), &status, &self.channel));
            let has_peers = status.members.len() > 1;
            let is_in_doubt = self.unreached_since.is_some()
                || handover.has(status.id, Signal::Recovering)
                || turn(&handover, &status).is_some() && is_ready();
            let must_probe = has_peers && meter.take_unanswered().unwrap_or(is_in_doubt);
            let is_reached = !must_probe || probe().await;
            let signals = self.decide(&handover, &status, is_ready(), is_reached);
            self.metrics.handover.set(&self.channel, if has_peers { signals } else { Vec::new() });
            sleep_until(began + if must_probe { PROBE_INTERVAL } else { CHECK_INTERVAL }).await;
        }
    }

    fn decide(
        &mut self,
        handover: &Handover,
        status: &NodeStatus,
        is_ready: bool,
        is_reached: bool,
    ) -> Vec<Signal> {
        let mut signals = Vec::new();
        if has_lasted(&mut self.refuses_since, !is_ready, FAULT_AFTER) {
            signals.push(Signal::InboxRefuses);
        }
        if has_lasted(&mut self.unreached_since, !is_reached, FAULT_AFTER) {
            signals.push(Signal::NoRoute);
        }
        if !signals.is_empty() {
            self.failed_at = Some(Instant::now());
        } else if handover.has_fit_stand_in()
            && self.failed_at.is_some_and(|at| at.elapsed() < RETURN_AFTER)
        {
            signals.push(Signal::Recovering);
        } else {
            self.failed_at = None;
        }
        let ahead = turn(handover, status);
        let is_eligible = ahead.is_some() && is_ready && is_reached;
        let wait = OFFER_AFTER + PROBE_INTERVAL * ahead.unwrap_or(0);
        let stands_in = has_lasted(&mut self.eligible_since, is_eligible, wait)
            || handover.stand_in() == Some(status.id);
        if std::mem::replace(&mut self.stands_in, stands_in) != stands_in {
            tracing::info!(channel = self.channel, stands_in, "the channel's work is handed over");
        }
        signals.extend(stands_in.then_some(Signal::StandsIn));
        signals
    }
}

/// The number of voters that may offer before this node. `None` if no stand-in is wanted, or this node cannot be one.
fn turn(handover: &Handover, status: &NodeStatus) -> Option<u32> {
    if !handover.is_requested() || handover.has_fit_stand_in() {
        return None;
    }
    let voters = status.members.iter().filter(|peer| peer.voter && peer.reachable);
    let mut others = voters.filter(|peer| Some(peer.member.id) != handover.home);
    u32::try_from(others.position(|peer| peer.member.id == status.id)?).ok()
}
