//! Tokens, people and their sessions.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::changes::{ChangeDetails, ChangeType};
use crate::{Named as _, OpenEnum, named_enum};

/// The token of a request.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct TokenDetails {
    /// The name under which its changes are recorded.
    pub name: String,
    /// `read`, `stock`, `queue`, `write` and `admin`, as far as it has them.
    #[schema(value_type = Vec<String>)]
    pub scopes: Vec<OpenEnum<TokenScope>>,
    /// The role, if the token is the session of a person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub role: Option<OpenEnum<UserRole>>,
}

impl TokenDetails {
    /// Returns true if it has a scope, or one that includes it.
    #[must_use]
    pub fn allows(&self, scope: TokenScope) -> bool {
        self.scopes.contains(&scope.into())
            || scope.is_part_of_write() && self.allows(TokenScope::Write)
    }

    /// Returns true if it allows everything.
    #[must_use]
    pub fn allows_all(&self) -> bool {
        TokenScope::ALL.iter().all(|scope| self.allows(*scope))
    }

    /// Returns true if it may undo a change. The scope `stock` suffices for its own changes of stock.
    #[must_use]
    pub fn may_undo(&self, change: &ChangeDetails) -> bool {
        use ChangeType::{Levels, Movements, Receipt};
        let is_own = change.by.as_ref() == Some(&self.name)
            && matches!(change.kind.known(), Some(Levels | Movements | Receipt));
        self.allows(if is_own { TokenScope::Stock } else { TokenScope::Write })
    }
}

/// A person.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct UserDetails {
    pub name: String,
    /// `owner`, `manager`, `warehouse` or `viewer`.
    #[schema(value_type = String)]
    pub role: OpenEnum<UserRole>,
    /// When they last signed in. Null until they have used their invitation.
    pub signed_in_at: Option<String>,
    /// When their invitation expires, if one is open.
    pub invited_until: Option<String>,
    /// True if they use two-step sign-in.
    #[serde(default)]
    pub has_totp: bool,
}

/// A person to invite.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewUser {
    /// The name with which they sign in, in any letter case. The history shows it.
    pub name: String,
    /// `owner`, `manager`, `warehouse` or `viewer`.
    #[schema(value_type = String)]
    pub role: OpenEnum<UserRole>,
}

/// The new role of a person.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UserEdit {
    /// `owner`, `manager`, `warehouse` or `viewer`.
    #[schema(value_type = String)]
    pub role: OpenEnum<UserRole>,
}

/// An invitation, with which a person sets their password once. It is shown only here.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct UserInvitation {
    /// The address to put before `path`, if the console is on the public listener.
    pub console_url: Option<String>,
    /// The link, without the address of a node.
    pub path: String,
    /// The secret in that link.
    pub invitation: String,
    pub expires_at: String,
}

/// A sign-in, with either `password` or `invitation`.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SessionRequest {
    pub name: String,
    pub password: Option<String>,
    /// The secret of an invitation. It needs `new_password`.
    pub invitation: Option<String>,
    /// Replaces the password, and revokes the person's other sessions.
    pub new_password: Option<String>,
    /// With two-step sign-in, the code of the authenticator app or a recovery code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// A session.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct NewSession {
    /// A bearer token for all nodes, with the scopes of the person's role.
    pub token: String,
    pub expires_at: String,
}

/// Fewest characters of a password.
pub const PASSWORD_LEN_MIN: usize = 10;

named_enum! {
    UserRole { Owner = "owner", Manager = "manager", Warehouse = "warehouse", Viewer = "viewer" }
}
named_enum! {
    TokenScope { Read = "read", Stock = "stock", Queue = "queue", Write = "write", Admin = "admin" }
}

impl TokenScope {
    /// Returns true for the narrower scopes that `write` includes.
    #[must_use]
    pub const fn is_part_of_write(self) -> bool {
        matches!(self, Self::Stock | Self::Queue)
    }
}
