//! `GET /cluster/verify`: checks that all nodes hold the same data, and that these match the ledger.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::State;
use state::command::CheckReport;
use state::{Command, NodeId, Reply};
use tokio::sync::Semaphore;

use context::http::extract::{Json, Query};
use context::{AdminApi, Problem};
use schema::cluster::{CheckVerdict, NodeVerdict, VerifyQuery};

/// How long to wait for the nodes' reports, in seconds: the default and the maximum.
const WAIT_S: u64 = 60;
const WAIT_S_MAX: u64 = 3600;
/// Only one check at a time. A node reports on the newest checkpoint, so a second one would take away the reports of
/// the first.
static ONE: Semaphore = Semaphore::const_new(1);

/// Checks the whole replica of every node at one log index.
///
/// Each node computes the hash chain of its movements again, and the levels from them. Then the nodes' states are
/// compared, part by part.
#[utoipa::path(get, path = "/cluster/verify", operation_id = "verify_cluster",
    tag = "cluster", params(VerifyQuery),
    responses((status = 200, body = CheckVerdict), (status = 503, body = Problem)))]
pub(crate) async fn verify(
    State(admin): State<AdminApi>,
    Query(query): Query<VerifyQuery>,
) -> Result<Json<CheckVerdict>, Problem> {
    let Ok(_one) = ONE.try_acquire() else {
        let reason = "the nodes are being verified already; ask again when that is done";
        return Err(Problem::unavailable(reason.into()));
    };
    let reply = admin.propose(&Command::Checkpoint).await?.1;
    let Reply::Checkpoint { index } = reply else {
        return Err(Problem::internal(format!("unexpected reply {reply:?}")));
    };
    let wait = Duration::from_secs(query.wait_s.unwrap_or(WAIT_S).min(WAIT_S_MAX));
    // After the timeout, use the reports that are in.
    let _ = tokio::time::timeout(wait, all_reported(&admin, index)).await;
    let reports = admin.read().state().data().checkpoints.get(&index).cloned();
    Ok(Json(compare(&admin, index, &reports.unwrap_or_default())))
}

async fn all_reported(admin: &AdminApi, checkpoint: u64) {
    let mut changed = admin.read().watch();
    loop {
        changed.borrow_and_update();
        let members = admin.raft.status().members;
        let complete = {
            let replica = admin.read();
            let reports = replica.state().data().checkpoints.get(&checkpoint);
            // If many checkpoints followed this one, its reports are deleted.
            let forgotten = reports.is_none() && replica.index() > checkpoint;
            let reported = |id: &NodeId| reports.is_some_and(|reports| reports.contains_key(id));
            forgotten || members.iter().all(|status| reported(&status.member.id))
        };
        if complete || changed.changed().await.is_err() {
            return;
        }
    }
}

fn compare(
    admin: &AdminApi,
    checkpoint: u64,
    reports: &BTreeMap<NodeId, CheckReport>,
) -> CheckVerdict {
    let majority = majority_hashes(reports);
    let nodes = admin.raft.status().members.into_iter().map(|status| {
        let report = reports.get(&status.member.id);
        let differs = report.into_iter().flat_map(|report| {
            parts(report).filter(|(name, hash)| majority.get(name) != Some(hash))
        });
        NodeVerdict {
            id: status.member.id,
            region: status.member.region,
            reported: report.is_some(),
            movements: report.map(|report| report.movements),
            chain: report.map(|report| hex::encode(report.chain)),
            fault: report.and_then(|report| report.error.clone()),
            differs: differs.map(|(name, _)| name.to_string()).collect(),
        }
    });
    let nodes: Vec<NodeVerdict> = nodes.collect();
    let good =
        |node: &NodeVerdict| node.reported && node.fault.is_none() && node.differs.is_empty();
    CheckVerdict { ok: nodes.iter().all(good), checkpoint, nodes }
}

type Hash = [u8; 32];

fn parts(report: &CheckReport) -> impl Iterator<Item = (&str, Hash)> {
    let digests = report.digests.iter().map(|(name, hash)| (name.as_str(), *hash));
    digests.chain([("movements", report.chain)])
}

/// The hash that most nodes have of each part. A part is left out if no two of several nodes agree.
fn majority_hashes(reports: &BTreeMap<NodeId, CheckReport>) -> BTreeMap<&str, Hash> {
    let mut votes: BTreeMap<&str, BTreeMap<Hash, usize>> = BTreeMap::new();
    for report in reports.values() {
        for (name, hash) in parts(report) {
            *votes.entry(name).or_default().entry(hash).or_default() += 1;
        }
    }
    let max = votes.into_iter().filter_map(|(name, votes)| {
        let (hash, count) = votes.into_iter().max_by_key(|(_, count)| *count)?;
        (count * 2 > reports.len()).then_some((name, hash))
    });
    max.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(stock: u8) -> CheckReport {
        let digests = [("orders", 1), ("stock", stock)].map(|(name, n)| (name.into(), [n; 32]));
        CheckReport { digests: digests.into(), chain: [9; 32], movements: 1, error: None }
    }

    #[test]
    fn the_one_that_differs_is_named() {
        // If all were compared with the first node's report, the two that are right would be blamed.
        let reports: BTreeMap<NodeId, CheckReport> =
            [(1, report(7)), (2, report(2)), (3, report(2))].into();
        let usual = majority_hashes(&reports);
        let differs = |id: NodeId| {
            let parts = parts(&reports[&id]).filter(|(name, hash)| usual.get(name) != Some(hash));
            parts.map(|(name, _)| name).collect::<Vec<_>>()
        };
        assert_eq!((differs(1), differs(2), differs(3)), (vec!["stock"], vec![], vec![]));
    }

    #[test]
    fn where_no_two_agree_all_are_named() {
        let reports: BTreeMap<NodeId, CheckReport> = [(1, report(7)), (2, report(2))].into();
        assert!(!majority_hashes(&reports).contains_key("stock"));
        assert!(majority_hashes(&reports).contains_key("orders"));
    }
}
