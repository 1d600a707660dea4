//! The creator and the last use of each credential. The credentials themselves are in the tables of their areas.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{Key, Millis, NodeId};

pub type CredentialRecords = Arc<BTreeMap<CredentialId, CredentialRecord>>;

/// Identifies a secret that gives access.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CredentialId {
    /// A person's session, by its hash.
    Session(Key),
    /// An API token, by its name.
    Token(String),
    /// A link that sets a password, by its hash.
    Invitation(Key),
    /// The invitation of a node, by its hash.
    NodeInvitation(Key),
    /// The pairing code of a checkout, by its channel.
    Pairing(String),
    /// The upload address of a feed, by the feed's name.
    Feed(String),
}

/// The origin and the use of a credential.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialRecord {
    /// The person or token that created it.
    pub created_by: Option<String>,
    pub created_at: Option<Millis>,
    /// The newest use that a node has reported.
    pub used_at: Option<Millis>,
    /// The creator of an invitation, if that is a token in a config file.
    pub file_token: Option<FileToken>,
    /// The last revocation of a pairing code. The next code is derived from this time.
    pub revoked_at: Option<Millis>,
}

/// A token in a config file. No command replaces it, so nodes must notice its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileToken {
    /// The node whose file had it.
    pub node: NodeId,
    /// The hash of its secret, salted with the invitation.
    pub fingerprint: Key,
}

/// A change of [`CredentialRecords`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessRequest {
    /// Records the command's token as the creator, unless there is one.
    Created(CredentialId, Option<FileToken>),
    /// Records the last uses that one node has seen.
    Used(Vec<(CredentialId, Millis)>),
    /// Ends a credential, and the invitations of its holder.
    Revoke(CredentialId),
}
