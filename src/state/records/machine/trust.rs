//! Invitations, removed nodes, and the progress of a key rotation.
//!
//! An *invitation* lets a new node join. A removed node still holds the cluster's keys, so a
//! *rotation* replaces them: the *cluster key*, which *seals* (encrypts) credentials, and
//! optionally the CA. The state holds each member's progress, so that any leader can continue, and
//! never these keys.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::channel::connections::Sealed;
use crate::command::reply::Reply;
use crate::limits::{INVITATIONS_MAX, REMOVED_NODES_MAX};
use crate::{Key, Millis, NodeId};

/// The invitations, the removed nodes and the rotation of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterTrust {
    /// Invitations, by the key under which `Data::responses` records their use.
    pub invitations: BTreeMap<Key, OpenInvitation>,
    /// Nodes that hold the current keys, and whose removal was requested. One whose removal failed is still a member.
    pub leaving: BTreeSet<NodeId>,
    /// Removed nodes that a rotation has shut out.
    pub revoked: BTreeSet<NodeId>,
    /// The number of rotations that have begun.
    pub rotations: u64,
    /// The unfinished rotation.
    pub rotation: Option<Rotation>,
    /// When the last rotation finished.
    pub rotated: Option<Millis>,
    /// The id of the cluster key that seals credentials; `None` before the first rotation.
    pub sealing_key: Option<u64>,
    /// True until a person exports that key.
    pub awaits_export: bool,
    /// The ids of the cluster keys that a person has saved.
    #[serde(with = "formats::since_5")]
    pub saved_keys: BTreeSet<u64>,
}

/// An invitation that was not withdrawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenInvitation {
    /// When it expires.
    pub ends: Millis,
    /// The name of the API token that made it.
    pub made_by: String,
}

/// An unfinished rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    pub began: Millis,
    /// False if the CA stays.
    pub replaces_ca: bool,
    /// The nodes that were removed before it began.
    pub shuts_out: BTreeSet<NodeId>,
    /// The new keys; `None` until a leader has made them.
    pub keys: Option<KeyIds>,
    pub step: RotationStep,
    /// The outcome of that step on each member that has tried it.
    pub outcomes: BTreeMap<NodeId, Result<(), String>>,
}

/// Names the new keys of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyIds {
    /// The hash of the file with all of them.
    pub digest: Key,
    /// The id of the cluster key.
    pub sealing_key: u64,
}

/// The steps of a rotation, in order. Each begins when all members have finished the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RotationStep {
    /// Members store the new keys, and trust both CAs.
    Distribute,
    /// Members use certificates of the new CA.
    Reissue,
    /// Members stop trusting the old CA.
    Retire,
    /// Members add the new cluster key to those that peers can ask for.
    AddKey,
    /// Credentials are sealed with it.
    Reseal,
}

/// A change of [`ClusterTrust`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrustEvent {
    /// Records an invitation.
    Invite(Key, OpenInvitation),
    /// Withdraws an invitation.
    Withdraw(Key),
    /// Announces the removal of a node.
    Leave(NodeId),
    /// Begins a rotation, in place of an unfinished one.
    Rotate {
        /// See [`Rotation::replaces_ca`].
        replaces_ca: bool,
        /// See [`Rotation::shuts_out`].
        shuts_out: BTreeSet<NodeId>,
    },
    /// The leader has made the keys for the rotation with this number.
    KeysMade(u64, KeyIds),
    /// A member has tried a step.
    Tried(KeyIds, RotationStep, NodeId, Result<(), String>),
    /// All members have finished a step.
    Finished(KeyIds, RotationStep),
    /// Replaces sealed bytes, unless they have changed meanwhile.
    Resealed {
        /// The bytes under a former key.
        old: Sealed,
        /// The same content under the sealing key.
        new: Sealed,
    },
    /// A person has exported the cluster key with this id.
    Exported(u64),
}

impl Rotation {
    /// Returns true if a member has finished the current step.
    #[must_use]
    pub fn is_done_by(&self, node: NodeId) -> bool {
        self.outcomes.get(&node).is_some_and(Result::is_ok)
    }
}

impl ClusterTrust {
    /// The part that a restored cluster keeps. It has other members, and may have another CA.
    #[must_use]
    pub fn restored(&self) -> Self {
        Self {
            rotations: self.rotations,
            sealing_key: self.sealing_key,
            saved_keys: self.saved_keys.clone(),
            ..Self::default()
        }
    }

    /// The rotation, unless it has left this step or has other keys by now.
    pub fn at(&mut self, keys: KeyIds, step: RotationStep) -> Option<&mut Rotation> {
        self.rotation
            .as_mut()
            .filter(|rotation| (rotation.keys, rotation.step) == (Some(keys), step))
    }

    /// Opens an invitation for a node. Rejects it during a key rotation, or if too many are open.
    pub fn invite(&mut self, now: Millis, key: Key, invitation: OpenInvitation) -> Reply {
        self.invitations.retain(|_, open| now <= open.ends);
        if self.rotation.is_some() {
            return Reply::Rejected(
                "the keys are being rotated: `stockraft cluster rotation` shows the progress"
                    .into(),
            );
        } else if self.invitations.len() >= INVITATIONS_MAX {
            return Reply::Rejected("too many invitations are open: withdraw some".into());
        }
        self.invitations.insert(key, invitation);
        Reply::Done
    }

    /// Advances the rotation, if it has these keys and is at this step.
    pub fn finish_step(&mut self, now: Millis, keys: KeyIds, step: RotationStep) {
        let Some(rotation) = self.at(keys, step) else { return };
        rotation.outcomes.clear();
        match step {
            RotationStep::Distribute => rotation.step = RotationStep::Reissue,
            RotationStep::Reissue => rotation.step = RotationStep::Retire,
            RotationStep::Retire => rotation.step = RotationStep::AddKey,
            RotationStep::AddKey => {
                rotation.step = RotationStep::Reseal;
                (self.sealing_key, self.awaits_export) = (Some(keys.sealing_key), true);
            }
            RotationStep::Reseal => {
                for node in core::mem::take(&mut rotation.shuts_out) {
                    self.leaving.remove(&node);
                    remember(&mut self.revoked, node);
                }
                (self.rotation, self.rotated) = (None, Some(now));
            }
        }
    }
}

/// Adds the id of a node or a key to a set. A full set forgets its lowest id.
pub fn remember(ids: &mut BTreeSet<u64>, id: u64) {
    if ids.len() >= REMOVED_NODES_MAX {
        ids.pop_first();
    }
    ids.insert(id);
}
