//! Invitations, with which new nodes join a cluster.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The settings of an invitation.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InvitationRequest {
    /// Seconds for which it can be used: 3600 if not given, at most 86400.
    pub valid_s: Option<u64>,
}

/// An invitation for one node.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct NewInvitation {
    /// Its id in the list of invitations.
    pub id: Option<String>,
    /// The word for `stockraft join`. Whoever has it gets the cluster's keys, tokens and data.
    pub token: String,
    pub ends_at: String,
}

/// An invitation that can still be used.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct InvitationDetails {
    pub id: String,
    /// The name of the API token that made it.
    pub made_by: String,
    pub ends_at: String,
}

/// All invitations that can still be used.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct InvitationList {
    pub items: Vec<InvitationDetails>,
}

/// A node that uses its invitation.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The token of the invitation.
    pub token: String,
    /// A random text. A request with the same one may be repeated, if its response was lost.
    pub attempt: String,
    pub region: String,
    /// `host:port` of its peer listener.
    pub peer: String,
    /// `host:port` of its admin listener.
    pub admin: String,
}

/// All that a new node needs for its config. It is a learner now.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct NodeGrant {
    pub id: u64,
    /// The cluster's name.
    pub cluster: String,
    /// Null in a cluster on loopback without TLS.
    pub authority: Option<AuthorityFiles>,
    /// The tokens of the API.
    pub tokens: Vec<GrantedToken>,
    /// The sections that the inviting node's config file has, and that all nodes should have alike.
    pub sections_to_copy: Vec<String>,
}

/// The cluster's CA as PEM.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct AuthorityFiles {
    pub certificate: String,
    pub key: String,
}

/// A token of the API.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct GrantedToken {
    pub name: String,
    pub secret: String,
    pub scopes: Vec<String>,
}
