//! The list of all access.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{OpenEnum, named_enum};

named_enum! {
    /// The kind of a credential.
    AccessKind {
        Session = "session", Token = "token", Invitation = "invitation",
        NodeInvitation = "node_invitation", Pairing = "pairing", Feed = "feed",
    }
}

/// A credential, without its secret.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct AccessEntry {
    #[schema(example = "token.scanner")]
    pub id: String,
    /// `token`, `session`, `invitation`, `node_invitation`, `pairing`, or `feed` for an upload address.
    #[schema(value_type = String)]
    pub kind: OpenEnum<AccessKind>,
    /// The person, token, channel or feed. Null for the invitation of a node or of the first owner.
    #[schema(example = "scanner")]
    pub name: Option<String>,
    /// The person or token that created it, if that is known.
    pub created_by: Option<String>,
    pub created_at: Option<String>,
    /// A use on another node appears within about five minutes.
    pub last_used_at: Option<String>,
    pub expires_at: Option<String>,
    /// True for a token of this node's config file, which the API cannot revoke.
    pub in_file: bool,
}
