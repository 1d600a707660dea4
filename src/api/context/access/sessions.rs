//! Finds the person whose session has a token.

use state::people::{Person, PersonRole};

use crate::{AdminApi, Problem};
use connectors::key;
use runtime::clock::now_ms;
use schema::access::{TokenDetails, TokenScope, UserRole};

/// The beginning of each session's token.
pub const PREFIX: &str = "session-";

/// The person whose session has this token.
pub(crate) async fn person(
    admin: &AdminApi,
    token: &str,
    is_change: bool,
) -> Result<Option<TokenDetails>, Problem> {
    use TokenScope::{Admin, Read, Stock, Write};
    if !token.starts_with(PREFIX) {
        return Ok(None);
    }
    let find = || {
        let replica = admin.read();
        let person = replica.outline().people.of_session(&key(token.as_bytes()), now_ms())?;
        let scopes: &[TokenScope] = match person.role {
            PersonRole::Owner => &[Read, Write, Admin],
            PersonRole::Manager => &[Read, Write],
            PersonRole::Warehouse => &[Read, Stock],
            PersonRole::Viewer => &[Read],
        };
        let scopes = scopes.iter().copied().map(Into::into).collect();
        Some(TokenDetails { name: person.name.clone(), scopes, role: Some(role_of(person).into()) })
    };
    if let Some(person) = find()
        && !is_change
    {
        return Ok(Some(person));
    }
    // Another node may just have begun or revoked the session.
    admin.barrier().await?;
    Ok(find())
}

#[must_use]
pub const fn role_of(person: &Person) -> UserRole {
    match person.role {
        PersonRole::Owner => UserRole::Owner,
        PersonRole::Manager => UserRole::Manager,
        PersonRole::Warehouse => UserRole::Warehouse,
        PersonRole::Viewer => UserRole::Viewer,
    }
}
