//! The keys that need a person: those that removed nodes hold, and a recovery key that nobody has saved.

use cluster::NodeStatus;
use state::Data;
use state::machine::trust::{Rotation, RotationStep};

use crate::AdminApi;
use config::Config;
use node::credentials::all_sealed;
use node::rotation::exposed_to;
use runtime::clock::rfc3339;
use schema::rotation::{AwaitedMember, RotationProgress, RotationStage, RotationStatus};

/// Returns true if a member's disk has a key that protects something.
#[must_use]
pub fn has_keys(config: &Config, data: &Data) -> bool {
    config.peer_tls.is_some() || all_sealed(data).next().is_some()
}

fn progress(rotation: &Rotation, status: &NodeStatus) -> RotationProgress {
    let step = match rotation.step {
        RotationStep::Distribute => RotationStage::Distribute,
        RotationStep::Reissue => RotationStage::Reissue,
        RotationStep::Retire => RotationStage::Retire,
        RotationStep::AddKey => RotationStage::AddKey,
        RotationStep::Reseal => RotationStage::Reseal,
    };
    let awaited = status.members.iter().filter_map(|peer| {
        let failure = match rotation.outcomes.get(&peer.member.id) {
            Some(Ok(())) => return None,
            _ if !peer.reachable => Some("it does not answer".into()),
            Some(Err(reason)) => Some(reason.clone()),
            None => None,
        };
        Some(AwaitedMember { id: peer.member.id, failure })
    });
    RotationProgress {
        began_at: rfc3339(rotation.began),
        replaces_ca: rotation.replaces_ca,
        step: step.into(),
        waits_for: awaited.collect(),
    }
}

pub fn rotation_status(config: &Config, status: &NodeStatus, data: &Data) -> RotationStatus {
    let trust = &data.trust;
    RotationStatus {
        running: trust.rotation.as_ref().map(|rotation| progress(rotation, status)),
        finished_at: trust.rotated.map(rfc3339),
        exposed_to: if has_keys(config, data) {
            exposed_to(trust, status).into_iter().collect()
        } else {
            Vec::new()
        },
        needs_export: trust.awaits_export && all_sealed(data).next().is_some(),
    }
}

/// Returns true if a restore needs a recovery key that nobody has saved.
#[must_use]
pub fn has_unsaved_key(admin: &AdminApi, state: &state::State) -> bool {
    let data = state.data();
    let is_unsaved = !admin.vault.keys.unsaved(data).is_empty();
    (is_unsaved || data.trust.awaits_export) && all_sealed(data).next().is_some()
}
