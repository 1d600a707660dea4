//! Access to the cluster itself: open invitations, removed nodes, and the rotation of the keys that these still hold.
//!
//! The state has no key. It has the step of a rotation and each member's progress, so that any leader can continue.

use alloc::collections::BTreeMap;

use records::machine::trust::remember;

use crate::channel::connections::Sealed;
use crate::engine::data::Data;
use crate::engine::{Engine, shortened};
use crate::limits::REPORTS_MAX;
use crate::{Millis, Reply};

pub use records::machine::trust::{
    ClusterTrust, KeyIds, OpenInvitation, Rotation, RotationStep, TrustEvent,
};

impl Data {
    fn reseal(&mut self, old: &Sealed, new: Sealed) {
        let all = &mut self.connections;
        let sealed =
            all.by_channel.values_mut().map(|connection| &mut connection.settings.credentials);
        let drafts = all.drafts.values_mut().map(|draft| &mut draft.settings.credentials);
        let factors = self.people.all_mut().filter_map(|person| person.second_factor.as_mut());
        let mut slots = sealed
            .chain(drafts)
            .chain(all.tokens.values_mut())
            .chain(self.settings.values_mut())
            .chain(factors.map(|factor| &mut factor.secret))
            .chain(self.changes.sealed_urls_mut());
        if let Some(slot) = slots.find(|slot| *slot == old) {
            *slot = new;
        }
    }
}

impl Engine {
    /// Records an invitation, the removal of a node, or the progress of a key rotation.
    pub fn trust_event(&mut self, now: Millis, event: TrustEvent) -> Reply {
        let trust = self.data.trust_mut();
        match event {
            TrustEvent::Invite(key, invitation) => return trust.invite(now, key, invitation),
            TrustEvent::Withdraw(key) => drop(trust.invitations.remove(&key)),
            TrustEvent::Leave(node) => {
                // Drop the used invitations: a repeated request with one of them would add the node again.
                let mut unused = core::mem::take(&mut trust.invitations);
                unused.retain(|key, _| self.data.responses.get(key).is_none());
                let trust = self.data.trust_mut();
                trust.invitations = unused;
                trust.revoked.remove(&node);
                remember(&mut trust.leaving, node);
            }
            TrustEvent::Rotate { replaces_ca, shuts_out } => {
                trust.invitations.clear();
                trust.rotations += 1;
                let (step, outcomes) = (RotationStep::Distribute, BTreeMap::new());
                trust.rotation = Some(Rotation {
                    began: now,
                    replaces_ca,
                    shuts_out,
                    keys: None,
                    step,
                    outcomes,
                });
            }
            TrustEvent::KeysMade(number, keys) => {
                if let Some(rotation) = &mut trust.rotation
                    && (number, rotation.step) == (trust.rotations, RotationStep::Distribute)
                {
                    rotation.keys = Some(keys);
                    rotation.outcomes.clear();
                }
            }
            TrustEvent::Tried(keys, step, node, outcome) => {
                if let Some(Rotation { outcomes, .. }) = trust.at(keys, step)
                    && (outcomes.len() < REPORTS_MAX || outcomes.contains_key(&node))
                {
                    outcomes.insert(node, outcome.map_err(shortened));
                }
            }
            TrustEvent::Finished(keys, step) => trust.finish_step(now, keys, step),
            TrustEvent::Resealed { old, new } => self.data.all_areas().reseal(&old, new),
            TrustEvent::Exported(key) => {
                trust.awaits_export &= trust.sealing_key != Some(key);
                remember(&mut trust.saved_keys, key);
            }
        }
        Reply::Done
    }
}
