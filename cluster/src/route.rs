//! Finds the leader and sends it a request, until there is an answer or the timeout ends.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::leader::Leader;
use crate::status::wait_for;
use crate::transport::message::{Lead, LeaderRejection, Led, PeerReply, PeerRequest};
use crate::transport::mux::CallError;
use crate::transport::peers::Peers;
use crate::types::{Core, Member};

/// The pause between two attempts while the leader is unreachable or being elected.
const RETRY_PAUSE: Duration = Duration::from_millis(25);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Leadership {
    term: u64,
    leader: Option<u64>,
}

impl Leadership {
    /// Reports elections until the receiver is dropped. Raft's own metrics change with each entry, and would wake all
    /// proposals that wait for an answer.
    fn follow(core: &Core) -> watch::Receiver<Self> {
        let mut metrics = core.metrics();
        let (sender, leadership) = watch::channel(Self::default());
        tokio::spawn(async move {
            loop {
                let now = {
                    let metrics = metrics.borrow_and_update();
                    Self { term: metrics.current_term, leader: metrics.current_leader }
                };
                sender.send_if_modified(|leadership| std::mem::replace(leadership, now) != now);
                tokio::select! {
                    changed = metrics.changed() => if changed.is_err() { return },
                    () = sender.closed() => return,
                }
            }
        });
        leadership
    }
}

pub(crate) struct LeaderRouter {
    core: Core,
    leader: Arc<Leader>,
    peers: Arc<Peers>,
    /// The leader of the cluster that has removed this node.
    of_others: watch::Receiver<Option<Member>>,
    leadership: watch::Receiver<Leadership>,
}

impl LeaderRouter {
    pub(crate) fn new(
        core: Core,
        leader: Arc<Leader>,
        peers: Arc<Peers>,
        of_others: watch::Receiver<Option<Member>>,
    ) -> Self {
        let leadership = Leadership::follow(&core);
        Self { core, leader, peers, of_others, leadership }
    }

    /// Sends a request to the leader, which may be this node. `request` receives the number of milliseconds that are
    /// left.
    ///
    /// Tries again only while every attempt has certainly had no effect. An attempt that may have had one is the
    /// last.
    pub(crate) async fn lead(
        &self,
        request: impl Fn(u64) -> Lead,
        timeout: Duration,
    ) -> Result<Led, LeaderRejection> {
        let until = Instant::now() + timeout;
        loop {
            let left = until.saturating_duration_since(Instant::now());
            let lead = request(u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
            let rejection = match self.attempt(lead, until).await {
                Err(rejection @ (LeaderRejection::NotLeader | LeaderRejection::Unavailable(_))) => {
                    rejection
                }
                done => return done,
            };
            if Instant::now() + RETRY_PAUSE >= until {
                return Err(rejection);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn attempt(&self, lead: Lead, until: Instant) -> Result<Led, LeaderRejection> {
        let of_others = self.of_others.borrow().clone();
        if let Some(leader) = of_others {
            return self.send_request(&leader, lead, until).await;
        }
        let mut metrics = self.core.metrics();
        let leader_known = wait_for(&mut metrics, |metrics| {
            metrics.current_leader.is_some() || metrics.running_state.is_err()
        });
        if timeout_at(until, leader_known).await.is_err() {
            return Err(LeaderRejection::NotLeader);
        }
        let (own, term, leader, member) = {
            let metrics = metrics.borrow_watched();
            if let Err(error) = &metrics.running_state {
                return Err(LeaderRejection::Unavailable(error.to_string()));
            }
            let Some(leader) = metrics.current_leader else {
                return Err(LeaderRejection::NotLeader);
            };
            let member = metrics.membership_config.get_node(&leader).cloned();
            (metrics.id, metrics.current_term, leader, member)
        };
        if own == leader {
            return self.leader.lead(lead).await;
        }
        let Some(member) = member else { return Err(LeaderRejection::NotLeader) };
        let member = Member { id: leader, ..member };
        // A change of members is not interrupted by a new leader: it may remove the very leader that carries it out,
        // and that leader still answers.
        let is_change = matches!(lead, Lead::Change { .. });
        let mut leadership = self.leadership.clone();
        let moved = leadership
            .wait_for(|now| now.term > term && now.leader.is_some_and(|now| now != leader));
        tokio::select! {
            response = self.send_request(&member, lead, until) => response,
            // The old leader may have vanished silently, and its connection might be found dead only after the
            // timeout.
            _ = moved, if !is_change => Err(LeaderRejection::Unknown("another node leads now".to_owned())),
        }
    }

    async fn send_request(
        &self,
        leader: &Member,
        lead: Lead,
        until: Instant,
    ) -> Result<Led, LeaderRejection> {
        let peer = self.peers.get(leader);
        match timeout_at(until, peer.forward.call(PeerRequest::Lead(lead))).await {
            Ok(Ok(PeerReply::Led(response))) => response,
            Ok(Ok(PeerReply::Failed(reason)) | Err(CallError::NotSent(reason))) => {
                Err(LeaderRejection::Unavailable(reason))
            }
            Ok(Err(CallError::Lost(reason))) => Err(LeaderRejection::Unknown(reason)),
            Ok(Ok(_)) => Err(LeaderRejection::Unknown("an answer to another question".to_owned())),
            Err(_) => Err(LeaderRejection::Unknown("no answer in time".to_owned())),
        }
    }
}
