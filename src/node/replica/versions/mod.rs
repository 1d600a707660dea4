//! Lets a cluster use newer commands once all of its members know them; see [`state::machine::versions`].

use std::time::Duration;

use cluster::{MemberStatus, ProposeError, Role, codec};
use state::command::Fact;
use state::machine::versions::{LATEST_KNOWN, Versions};
use state::{Command, NodeId};
use tokio_util::sync::CancellationToken;

use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;

pub use state::machine::versions::FIRST;

/// How often a node checks the reported versions.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The latest version of commands that this node knows.
#[must_use]
pub fn latest_known() -> u32 {
    LATEST_KNOWN + u32::from(planted::has(Bug::NextRelease))
}

/// Returns an error with its cure if this node does not know a version that is in use.
pub fn check_known(in_use: u32) -> Result<(), String> {
    let latest = latest_known();
    if in_use <= latest {
        return Ok(());
    }
    Err(format!(
        "the cluster uses commands of version {in_use}, and this release knows them up to version {latest}: install the \
         release of the other nodes"
    ))
}

/// The version that all members must know before a command is proposed. It follows from the format of its encoding.
pub(crate) fn needed_by(encoded: &[u8]) -> u32 {
    let is_pretended = match planted::has(Bug::NextRelease).then(|| codec::decode(encoded)) {
        Some(Ok(Command::PutLocations(_))) => true,
        Some(Ok(Command::Segment(segment))) => {
            segment.deliveries.iter().flat_map(|delivery| &delivery.facts).any(pretends_later)
        }
        _ => false,
    };
    let needed =
        codec::format_of(encoded).map_or(LATEST_KNOWN, state::machine::versions::needed_for);
    if is_pretended { latest_known() } else { needed }
}

/// Returns true if a test has this node act as one of the next release, and this is the kind of fact that it added.
pub(crate) fn pretends_later(fact: &Fact) -> bool {
    matches!(fact, Fact::Moved(_)) && planted::has(Bug::NextRelease)
}

/// Refuses a command of a version that the cluster does not use yet.
pub(crate) fn check(
    needed: u32,
    versions: &Versions,
    members: &[MemberStatus],
) -> Result<(), ProposeError> {
    if needed <= versions.in_use() {
        return Ok(());
    }
    let older = members.iter().filter(|status| versions.of(status.member.id) < needed);
    let older: Vec<String> = older.map(|status| status.member.to_string()).collect();
    Err(ProposeError::Unavailable(if older.is_empty() {
        "the last member was upgraded a moment ago; try again in a few seconds".to_owned()
    } else {
        format!(
            "not all servers support this yet: install the release of this server on {}, then try again",
            older.join(" and ")
        )
    }))
}

/// Reports the version that this node knows. While it leads, it also lets the cluster use the version that all members
/// know. Runs until `stop`.
pub async fn run(node: NodeId, cluster: impl ClusterView, stop: CancellationToken) {
    let work = async {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let Some(command) = next(node, &cluster) else { continue };
            if let Err(error) = cluster.propose(&command, PROPOSE_TIMEOUT).await {
                tracing::debug!(%error, "a version of commands has to wait");
            }
        }
    };
    stop.run_until_cancelled(work).await;
}

fn next(node: NodeId, cluster: &impl ClusterView) -> Option<Command> {
    // Any command would end the rules of release 0.1, and that is left to the leader.
    if cluster.is_legacy() {
        return None;
    }
    let status = cluster.status();
    let is_member = status.members.iter().any(|peer| peer.member.id == node);
    cluster.read_state(|state| {
        let versions = &state.data().versions;
        if is_member && versions.of(node) != latest_known() {
            return Some(Command::ReportVersion { node, version: latest_known() });
        }
        let of_all = status.members.iter().map(|peer| versions.of(peer.member.id)).min()?;
        let is_due = status.role == Role::Leader && of_all > versions.in_use();
        is_due.then_some(Command::UseVersion(of_all))
    })
}

#[cfg(test)]
mod tests;
