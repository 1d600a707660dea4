//! Gives a cluster its id, and keeps a [copy](state::machine::identity) from changing anything outside.
//!
//! The [gate](connectors::api::gate) refuses such calls. Tasks that make no others wait in [`when_active`], so that they
//! report no failures.

use std::sync::Arc;
use std::time::Duration;

use cluster::{ClusterId, Role};
use state::machine::identity::IdentityEvent;
use state::{Command, State};
use tokio_util::sync::CancellationToken;

use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use crate::replica::{self, Shared};
use types::errors::ErrorCode;

/// The reason why a copy sends nothing.
pub const IS_COPY: &str = ErrorCode::RestoredCopy.text();
/// The reason why a node does nothing that needs its state.
pub const IS_REPLAYING: &str = "this node is upgrading the data of an earlier release, which needs a majority of nodes on this release";
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(200);

/// Fails with the reason if this node must not change external systems: it belongs to a restored copy, or it has no
/// cluster yet and may become a copy.
fn allow_effects(state: &State) -> Result<(), &'static str> {
    if state.is_copy() {
        Err(IS_COPY)
    } else if state.data().seeded {
        Ok(())
    } else {
        Err("this node is not part of a cluster yet")
    }
}

/// Makes the replica's state decide whether this process may change external systems.
pub fn restrict_effects(replica: &Shared) {
    let replica = Arc::downgrade(replica);
    connectors::api::gate::restrict_effects(Box::new(move || {
        let replica = replica.upgrade().ok_or("this node has stopped")?;
        let replica = replica::read(&replica);
        if replica.is_replaying() { Err(IS_REPLAYING) } else { allow_effects(replica.state()) }
    }));
}

/// The id that a node names to its peers.
#[must_use]
pub fn cluster_id(replica: &Shared) -> ClusterId {
    let replica = Arc::clone(replica);
    Arc::new(move || replica::read(&replica).outline().identity.id.map(hex::encode))
}

/// A new id; `None` if the system gives no random bytes.
#[must_use]
pub fn new_id() -> Option<[u8; 16]> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).ok().map(|()| id)
}

/// Returns once the cluster has an id, and proposes one while this node leads.
pub async fn name_cluster(cluster: ClusterMember) {
    while cluster.read_outline(|data| data.identity.id.is_none()) {
        if let Some(id) = new_id()
            && cluster.status().role == Role::Leader
        {
            // After a failure, the next round tries again.
            let _ = cluster
                .propose(&Command::Identity(IdentityEvent::Named(id)), PROPOSE_TIMEOUT)
                .await;
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Starts `work` once this node may change external systems, unless `stop` comes first.
pub async fn when_active(
    cluster: ClusterMember,
    stop: CancellationToken,
    work: impl Future<Output = ()>,
) {
    let active = until(&cluster, |state| allow_effects(state).is_ok());
    if stop.run_until_cancelled(active).await.is_some() {
        work.await;
    }
}

/// Returns once this node belongs to a copy, and never in another cluster.
pub async fn becomes_copy(cluster: &ClusterMember) {
    until(cluster, |state| state.data().seeded || state.is_copy()).await;
    if !cluster.read_state(|state| state.is_copy()) {
        std::future::pending::<()>().await;
    }
}

async fn until(cluster: &ClusterMember, holds: fn(&State) -> bool) {
    let mut changed = cluster.watch();
    while !cluster.read_state(holds) {
        // The sender lives as long as `cluster`.
        let _ = changed.changed().await;
    }
}
