//! Replaces the CA and the cluster key while the cluster runs. [The state](state::machine::trust) holds the progress.
//!
//! The log holds the steps of a rotation, never its keys.
//!
//! | module | holds |
//! | --- | --- |
//! | `new_keys` | the new keys, and the files that they replace |
//! | `removed` | the rights of a removed node |
//!
//! A removed machine can pose as any member until the old CA is retired. So nobody can ask for the new keys before that:
//! members only send them, to the addresses in the membership.

mod new_keys;
mod removed;

use std::sync::Arc;
use std::time::Duration;

use cluster::Role;
use config::Config;
use state::Command;
use state::machine::trust::{ClusterTrust, KeyIds, Rotation, RotationStep, TrustEvent};

use crate::credentials::Vault;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use crate::tls::NodeTls;
pub use new_keys::key_exchange;
use new_keys::{NewKeys, NewKeysFile};
pub use removed::{RemovalRules, exposed_to};

/// The pause between two rounds during a rotation, and at other times.
const BUSY_PAUSE: Duration = Duration::from_millis(250);
const IDLE_PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);

/// One node's part in rotations.
#[derive(Clone)]
pub struct Rotator {
    pub config: Arc<Config>,
    pub cluster: ClusterMember,
    /// The node's cluster keys.
    pub vault: Vault,
    pub tls: NodeTls,
}

impl Rotator {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let (file, mut logged) = (NewKeysFile::of(&self.config), None);
        loop {
            let is_busy = self.cluster.read_state(|state| state.data().trust.rotation.is_some());
            // A node that has just sealed a value with the former key may commit it after the rotation.
            let outcome = if is_busy || file.0.exists() {
                self.round(&file).await
            } else {
                self.reseal().await
            };
            let failure = outcome.err();
            if failure != logged
                && let Some(reason) = failure.as_ref()
            {
                tracing::warn!(why = reason, "the key rotation waits");
            }
            tokio::time::sleep(if is_busy && failure.is_none() { BUSY_PAUSE } else { IDLE_PAUSE })
                .await;
            logged = failure;
        }
    }

    async fn round(&self, file: &NewKeysFile) -> Result<(), String> {
        // A replica that replays its log shows steps that are long over.
        self.cluster.raft.barrier(TIMEOUT).await.map_err(|error| error.to_string())?;
        let (trust, status) =
            (self.cluster.read_state(|state| state.data().trust.clone()), self.cluster.status());
        let Some(rotation) = &trust.rotation else {
            // After a failure, the next round tries again.
            let _ = std::fs::remove_file(&file.0);
            return Ok(());
        };
        if status.role == Role::Leader
            && let Some(event) = self.lead(file, &trust, rotation).await?
        {
            return self.commit(event).await;
        }
        let Some((ids, bytes)) = rotation.keys.and_then(|ids| Some((ids, file.read(ids)?))) else {
            return Ok(());
        };
        let mut others =
            status.members.iter().filter(|member_status| member_status.member.id != status.id);
        if others.any(|status| status.reachable && !rotation.is_done_by(status.member.id)) {
            self.cluster.raft.exchange_keys(bytes.clone()).await;
        }
        if rotation.is_done_by(status.id) {
            Ok(())
        } else {
            self.take_step(rotation, ids, bytes).await
        }
    }

    /// The leader's next event.
    async fn lead(
        &self,
        file: &NewKeysFile,
        trust: &ClusterTrust,
        rotation: &Rotation,
    ) -> Result<Option<TrustEvent>, String> {
        let (status, replaces_ca) = (self.cluster.status(), rotation.replaces_ca);
        let shuts_out = exposed_to(trust, &status);
        // A node that was removed meanwhile may have the new keys, and those of a former leader may be lost with it.
        let lacks_keys = rotation.keys.is_some_and(|ids| file.read(ids).is_none());
        if lacks_keys || !shuts_out.is_subset(&rotation.shuts_out) {
            return Ok(Some(TrustEvent::Rotate { replaces_ca, shuts_out }));
        }
        let Some(ids) = rotation.keys else {
            return Ok(Some(TrustEvent::KeysMade(
                trust.rotations,
                file.create(&self.config, replaces_ca)?,
            )));
        };
        if !status.members.iter().all(|peer| rotation.is_done_by(peer.member.id)) {
            return Ok(None);
        }
        self.reseal().await?;
        Ok(Some(TrustEvent::Finished(ids, rotation.step)))
    }

    /// Takes the current step on this node, and reports a new outcome.
    async fn take_step(
        &self,
        rotation: &Rotation,
        ids: KeyIds,
        bytes: Vec<u8>,
    ) -> Result<(), String> {
        let (this, step, node) = (self.clone(), rotation.step, self.config.node.id);
        let installed = runtime::task::blocking(move || this.install(&bytes, step)).await;
        let outcome = installed.map_err(|error| error.to_string())?;
        if outcome.is_ok() {
            tracing::info!(?step, "a step of the key rotation is done");
        }
        if step == RotationStep::Reseal {
            // The leader needs each former key to open the credentials.
            self.vault.exchange_keys().await;
        }
        // The state shortens a long reason.
        let is_known = matches!((rotation.outcomes.get(&node), &outcome), (Some(Err(existing)), Err(reason)) if reason.starts_with(existing));
        if !is_known {
            self.commit(TrustEvent::Tried(ids, step, node, outcome.clone())).await?;
        }
        outcome
    }

    /// Brings this node's files to a step. It includes the earlier steps, which a member that was added meanwhile has missed.
    fn install(&self, bytes: &[u8], step: RotationStep) -> Result<(), String> {
        let NewKeys { cluster_key, ca } =
            serde_json::from_slice(bytes).map_err(|_| "it cannot read the new keys")?;
        if let Some(ca) = &ca {
            self.tls.change_ca(&self.config, &self.cluster.raft, || {
                new_keys::install_ca(&self.config, ca, step)
            })?;
        }
        if step >= RotationStep::AddKey {
            self.vault
                .keys
                .import(&cluster_key)
                .map_err(|error| format!("it cannot store the cluster key: {error}"))?;
        }
        Ok(())
    }

    /// Seals all credentials with the sealing key, if this node leads.
    async fn reseal(&self) -> Result<(), String> {
        while self.cluster.status().role == Role::Leader
            && let Some(event) = self.vault.next_resealed()
        {
            self.commit(event).await?;
        }
        Ok(())
    }

    async fn commit(&self, event: TrustEvent) -> Result<(), String> {
        let reply = self.cluster.propose(&Command::Trust(event), TIMEOUT).await;
        self.cluster.applied(reply.map_err(|error| error.to_string())?.index).await;
        Ok(())
    }
}
