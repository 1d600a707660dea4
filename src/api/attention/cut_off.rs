//! Decides which channels are *cut off*: no node can record their orders. Their listings are neither raised nor verified.
//!
//! The leader commits the decision, because the state does not know which reports come from nodes that still run.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cluster::{NodeStatus, Role};
use state::notices::attention::{Attention, AttentionEvent, NodeErrorSubject, ReportedError};
use state::{Command, Data, NodeId};

use super::{faults, reports};
use context::AdminApi;
use schema::conditions::{Code, Condition};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long channels stay cut off after the nodes have changed. A new poller or a restarted node reports its fault meanwhile.
const TAKEOVER: Duration = Duration::from_secs(10);

/// The members that respond.
#[derive(Default, PartialEq, Eq)]
struct LiveNodes {
    members: Vec<NodeId>,
    voters: Vec<NodeId>,
}

impl LiveNodes {
    fn of(status: &NodeStatus) -> Self {
        let live = || status.members.iter().filter(|peer| peer.reachable);
        Self {
            members: live().map(|peer| peer.member.id).collect(),
            voters: live().filter(|peer| peer.voter).map(|peer| peer.member.id).collect(),
        }
    }

    /// Returns true if no voter can store orders, or if the channel's poller gets none.
    fn is_cut_off(&self, attention: &Attention, channel: &str) -> bool {
        let errors = |node: NodeId| attention.errors.get(&node).into_iter().flatten();
        let cannot_store = |node: NodeId| {
            let mut conditions = errors(node).filter_map(reports::condition);
            conditions.any(|error| matches!(error.code, Code::InboxRefuses | Code::DiskHangs))
        };
        let subject = NodeErrorSubject::Orders(channel.into());
        self.voters.iter().copied().all(cannot_store)
            || self.members.iter().any(|node| errors(*node).any(|error| error.subject == subject))
    }
}

fn signal(channel: &str) -> ReportedError {
    let subject = NodeErrorSubject::Orders(channel.into());
    ReportedError { subject, reason: String::new(), since: 0, code: None }
}

/// This node's signals to the leader, one for each channel whose orders it fails to poll.
pub(super) fn signals(admin: &AdminApi, data: &Data) -> Vec<ReportedError> {
    let is_failing =
        |name: &&str| admin.metrics.poll_rate_of(name).is_some_and(|rate| rate.is_cut_off);
    data.channels.keys().map(String::as_str).filter(is_failing).map(signal).collect()
}

/// The faults of a channel that the live nodes report. It does not lock the replica.
pub(crate) fn channel_faults(admin: &AdminApi, data: &Data, name: &str) -> Vec<Condition> {
    faults::reported(admin, &admin.raft.status(), data, Some(name), Vec::new())
}

/// The channels that are cut off, and those with a lesser fault that voids only an audit. It does not lock the replica.
pub(crate) fn channels_lacking_orders<'a>(admin: &AdminApi, data: &'a Data) -> Vec<&'a str> {
    let status = admin.raft.status();
    let mut nodes = LiveNodes::of(&status);
    // This node may be unable to commit its own fault.
    nodes.voters.retain(|node| *node != status.id || admin.inbox.ready().is_ok());
    let polls_fail = |name: &str| {
        faults::reported(admin, &status, data, Some(name), Vec::new()).iter().any(|error| {
            matches!(error.code, Code::PollsFailing | Code::PollsLimited | Code::PollPages)
        })
    };
    let lacking = data.channels.iter().filter(|&(name, channel)| {
        channel.lacks_orders
            || !status.has_majority()
            || nodes.is_cut_off(&data.attention, name)
            || polls_fail(name.as_str())
    });
    lacking.map(|(name, _)| name.as_str()).collect()
}

/// Commits the channels that are cut off, while this node leads.
pub(super) async fn watch(admin: &AdminApi) {
    let (mut nodes, mut changed_at) = (LiveNodes::default(), Instant::now());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let status = admin.raft.status();
        let (live, leads) =
            (LiveNodes::of(&status), status.role == Role::Leader && status.has_majority());
        if !leads || live != nodes {
            (nodes, changed_at) = (live, Instant::now());
        } else if let Some(event) = news(admin, &nodes, changed_at.elapsed() < TAKEOVER)
            && let Err(problem) = admin.change(&Command::Attention(event)).await
        {
            tracing::debug!(?problem, "the channels without orders could not be reported");
        }
    }
}

/// The event that brings the committed channels up to date.
fn news(admin: &AdminApi, nodes: &LiveNodes, is_takeover: bool) -> Option<AttentionEvent> {
    let replica = admin.read();
    let data = replica.state().data();
    let committed = &data.attention.cut_off;
    let names = data.channels.keys().filter(|&name| {
        nodes.is_cut_off(&data.attention, name) || is_takeover && committed.contains(name)
    });
    let channels: BTreeSet<String> = names.cloned().collect();
    (channels != *committed).then_some(AttentionEvent::CutOff(channels))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The last report of a dead node would stop raises forever, and its healthy disk would allow them.
    #[test]
    fn only_live_nodes_decide_whether_a_channel_is_cut_off() {
        let full = reports::stored(&Condition::inbox_refuses("eu"));
        let errors = [(1, vec![full]), (2, vec![signal("a")])].into();
        let attention = Attention { errors, ..Attention::default() };
        for (members, expected) in
            [(vec![1, 2, 3], [true, false]), (vec![1, 3], [false; 2]), (vec![1], [true; 2])]
        {
            let nodes = LiveNodes { voters: members.clone(), members };
            assert_eq!(["a", "b"].map(|name| nodes.is_cut_off(&attention, name)), expected);
        }
    }
}
