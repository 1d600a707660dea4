//! Finds the token that has a secret.
//!
//! Stored tokens are read from the replica. The config has them too, but only after the node's parts have restarted.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use state::people::CredentialId;
use subtle::ConstantTimeEq as _;
use tokio::sync::watch;

use crate::AdminApi;
use crate::http::access::scopes;
use config::{AdminToken, Scope};
use node::replica::{SealedSettingsByName, Shared};
use schema::access::TokenDetails;

/// The longest wait for the leader before a node judges a token by its own replica.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

type Tokens = Arc<[AdminToken]>;

/// The decrypted tokens of the cluster, so that a request needs neither the replica's lock nor the key.
pub(super) struct StoredTokenCache {
    settings: watch::Receiver<SealedSettingsByName>,
    /// The settings that the tokens were decrypted from, and those tokens.
    opened: Mutex<(SealedSettingsByName, Tokens)>,
}

impl StoredTokenCache {
    pub(super) fn of(replica: &Shared) -> Self {
        let settings = node::replica::read(replica).settings();
        Self { settings, opened: Mutex::default() }
    }

    fn current(&self, admin: &AdminApi) -> Tokens {
        let sealed = Arc::clone(&self.settings.borrow());
        let (source, cached) = self.opened.lock().clone();
        if sealed == source {
            return cached;
        }
        let (mut tokens, mut lacks_key) = (Vec::new(), false);
        for (setting, value) in &*sealed {
            let Some(name) = setting.strip_prefix("token.") else { continue };
            match admin.vault.open_setting(setting, value) {
                Some(values) => tokens.extend(config::stored::token(name, &values).ok()),
                None => lacks_key = true,
            }
        }
        let tokens = Tokens::from(tokens);
        // A missing key may arrive without a change of the settings.
        if !lacks_key {
            *self.opened.lock() = (sealed, Arc::clone(&tokens));
        }
        tokens
    }
}

pub fn details(token: &AdminToken) -> TokenDetails {
    let scopes = scopes(token).map(Into::into).collect();
    TokenDetails { name: token.name.clone(), scopes, role: None }
}

/// Compares a secret with all tokens, by hash, so that the time does not say how close a guess was.
fn matching<'a>(
    tokens: impl Iterator<Item = &'a AdminToken>,
    secret: &str,
) -> Option<TokenDetails> {
    let (sent, mut found) = (Sha256::digest(secret), None);
    for token in tokens {
        let expected = Sha256::digest(token.secret.expose());
        if bool::from(expected.as_slice().ct_eq(sent.as_slice())) {
            found = Some(token);
        }
    }
    found.map(details)
}

/// Finds a token among those that this node knows now, and notes its use.
#[must_use]
pub fn find(admin: &AdminApi, secret: &str) -> Option<TokenDetails> {
    let stored = admin.access.tokens.current(admin);
    let of_file: Vec<_> = admin.config.file_tokens().collect();
    let usable = stored.iter().filter(|token| of_file.iter().all(|own| own.name != token.name));
    let found = matching(of_file.iter().copied().chain(usable), secret)?;
    admin.access.uses.record(CredentialId::Token(found.name.clone()));
    Some(found)
}

/// Like [`find`], but catches up with the leader before it refuses a token, or admits a stored one to the scope `admin`.
///
/// Another node may just have created or revoked the token. Other requests do not wait, because reservations must stay local.
pub(crate) async fn find_current(
    admin: &AdminApi,
    secret: &str,
    scope: Scope,
) -> Option<TokenDetails> {
    let found = find(admin, secret);
    let is_decided = match &found {
        Some(token) => scope != Scope::Admin || admin.config.file_token(&token.name).is_some(),
        None => secret.is_empty() || secret.starts_with(super::sessions::PREFIX),
    };
    if is_decided || !admin.raft.status().reaches_leader() {
        return found;
    }
    // Without a leader, an operator still needs the token to repair the cluster.
    let _ = Box::pin(admin.raft.barrier(CATCH_UP_TIMEOUT)).await;
    find(admin, secret)
}
