//! Finds the token or the session of a request, and notes its use.

pub mod sessions;
pub mod tokens;
pub mod uses;

use std::sync::Arc;

use state::command::ApiRequest;
use state::people::AccessRequest;

use crate::{AdminApi, Problem};
use node::escrow::Requester;
use node::replica::Shared;

/// The data about credentials that a node keeps in memory.
pub struct AccessCache {
    tokens: tokens::StoredTokenCache,
    pub uses: uses::RecentUses,
}

impl AccessCache {
    #[must_use]
    pub fn of(replica: &Shared) -> Arc<Self> {
        let tokens = tokens::StoredTokenCache::of(replica);
        Arc::new(Self { tokens, uses: uses::RecentUses::default() })
    }
}

/// Commits a request in the name of a person or a token.
pub async fn commit(
    admin: &AdminApi,
    token: Option<&str>,
    request: AccessRequest,
) -> Result<(), Problem> {
    let requester = Requester { idempotency: None, token };
    Box::pin(admin.submit_as(requester, ApiRequest::Access(request))).await.map(drop)
}
