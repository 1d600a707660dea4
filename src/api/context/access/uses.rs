//! The last uses of tokens and sessions. A request only notes its time in memory.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use state::Millis;
use state::people::{AccessRequest, CredentialId};

use crate::{AdminApi, Problem};
use runtime::clock::now_ms;

/// The uses on this node that are not committed yet.
#[derive(Default)]
pub struct RecentUses(Mutex<BTreeMap<CredentialId, Millis>>);

impl RecentUses {
    pub fn record(&self, id: CredentialId) {
        self.0.lock().insert(id, now_ms());
    }

    pub fn all(&self) -> BTreeMap<CredentialId, Millis> {
        self.0.lock().clone()
    }
}

/// Commits all recent uses in one command. After an error, they are kept for the next call.
pub async fn commit(admin: &AdminApi) -> Result<(), Problem> {
    let uses = admin.access.uses.all();
    if !uses.is_empty() {
        super::commit(admin, None, AccessRequest::Used(uses.clone().into_iter().collect())).await?;
        admin.access.uses.0.lock().retain(|id, at| uses.get(id).copied() != Some(*at));
    }
    Ok(())
}
