//! Audits: at a checkpoint every node checks its whole replica and reports the result.
//!
//! A checkpoint is a log entry, so all replicas have the same index when they take it. The reports go through the log
//! too, and the node that asked compares them. Nothing cached is trusted: digests are computed from the whole state,
//! and the chain from the first movement on.

use std::sync::Arc;
use std::time::Duration;

use state::command::{CheckReport, Command};
use state::machine::invariant::{self, Sums};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::replica::Frozen;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use crate::replica::digest;
use crate::replica::history::{self, Hash, History};
use runtime::clock;

/// A checkpoint older than this was met in a replay of the log, and nobody waits for its report.
const CHECKPOINT_AGE_MS_MAX: u64 = 10 * 60 * 1000;
/// Timeout of one try to report, and the number of tries.
const TIMEOUT: Duration = Duration::from_secs(10);
const TRIES: u32 = 6;

/// Reports on every checkpoint until `stop`. Each report is followed by a `scrub` of the files.
pub async fn run(node: u64, cluster: ClusterMember, scrub: Arc<Notify>, stop: CancellationToken) {
    let mut checkpoints = {
        let replica = crate::replica::read(&cluster.replica);
        replica.checkpoint()
    };
    loop {
        let frozen = crate::replica::read(&cluster.replica).take_checkpoint();
        if let Some(frozen) = frozen.filter(|frozen| is_new(frozen, node)) {
            tokio::select! {
                () = report(node, &cluster, frozen) => scrub.notify_one(),
                () = stop.cancelled() => return,
            }
        }
        tokio::select! {
            changed = checkpoints.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return,
        }
    }
}

fn is_new(frozen: &Frozen, node: u64) -> bool {
    let reports = frozen.data.checkpoints.get(&frozen.index);
    let open = reports.is_some_and(|reports| !reports.contains_key(&node));
    open && clock::now_ms().saturating_sub(frozen.data.now) < CHECKPOINT_AGE_MS_MAX
}

async fn report(node: u64, cluster: &ClusterMember, frozen: Arc<Frozen>) {
    let checkpoint = frozen.index;
    let history = crate::replica::read(&cluster.replica).history();
    let found = tokio::task::spawn_blocking(move || audit(&frozen, &history)).await;
    let Ok(report) = found else { return };
    if let Some(error) = &report.error {
        tracing::error!(checkpoint, fault = error, "this node's replica is damaged");
    }
    let command = Command::Report { checkpoint, node, report };
    for _ in 0..TRIES {
        match cluster.propose(&command, TIMEOUT).await {
            Ok(_) => return,
            Err(error) => tracing::debug!(checkpoint, %error, "a report has to wait"),
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Checks a whole replica.
#[must_use]
pub fn audit(frozen: &Frozen, history: &History) -> CheckReport {
    let mut report = CheckReport {
        digests: digest::of_parts(&frozen.data),
        chain: frozen.chain,
        movements: 0,
        error: None,
    };
    let checked = check(frozen, history, &mut report.movements);
    report.error = checked.err();
    report
}

fn check(frozen: &Frozen, history: &History, count: &mut u64) -> Result<(), String> {
    let unreadable = |error: history::HistoryError| error.to_string();
    let (mut chain, mut sums) = (Hash::default(), Sums::default());
    let mut position = (0, 0);
    for line in history.all(frozen.index) {
        let (index, movement, hash) = line.map_err(unreadable)?;
        position = if position.0 == index { (index, position.1 + 1) } else { (index, 0) };
        chain = history::link(&chain, &movement);
        if chain != hash {
            let (n, kind) = (position.1, movement.kind.name());
            return Err(format!(
                "the history is broken at log index {index}, line {n}: {kind} {} of {:?} at {:?} is \
                 not what follows the line before it",
                movement.quantity, movement.sku, movement.location
            ));
        }
        sums.add(&movement);
        *count += 1;
    }
    if chain != frozen.chain {
        return Err("the history ends with another line than the state".into());
    }
    let data = &frozen.data;
    invariant::levels_are_sums(data, sums)?;
    invariant::orders_are_settled(data)?;
    invariant::reserved_is_held(data)?;
    invariant::escrow_adds_up(data)
}

#[cfg(test)]
mod tests;
