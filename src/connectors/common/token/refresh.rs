//! Refresh tokens, which an issuer may replace at each use. It then refuses the former one, so all clients of a channel
//! must share the newest.

use std::fmt;
use std::sync::Arc;

use tokio::sync::Mutex;

use crate::api::Credential;
use crate::settings::{IssuedTokens, Stored, TokenStore};

/// The refresh token that a seller granted, and the store for the tokens that replace it.
#[derive(Clone, Debug)]
pub struct RefreshToken {
    pub(super) first: Credential,
    pub(super) store: Arc<dyn TokenStore>,
    pub(super) is_single_use: bool,
}

impl RefreshToken {
    /// The refresh token of a config, if it has one. Without a store, its successors are kept in memory.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        let store = api.tokens.clone().unwrap_or_else(|| Arc::new(MemoryTokens::default()));
        Some(Self { first: api.refresh_token.as_ref()?.into(), store, is_single_use: false })
    }

    /// Marks the token of an issuer that is known to replace it at each use.
    #[must_use]
    pub fn single_use(self) -> Self {
        Self { is_single_use: true, ..self }
    }
}

impl From<&str> for RefreshToken {
    fn from(text: &str) -> Self {
        Self { first: text.into(), store: Arc::new(MemoryTokens::default()), is_single_use: false }
    }
}

impl crate::settings::ChannelConfig {
    /// The same channel with a copy of its newest tokens, for calls after the cluster has forgotten it.
    pub async fn with_copied_tokens(mut self) -> Self {
        if let Some(store) = self.api.as_mut().and_then(|api| api.tokens.as_mut()) {
            let newest = Mutex::new(store.newest().await);
            *store = Arc::new(MemoryTokens { newest, ..MemoryTokens::default() });
        }
        self
    }
}

/// An in-memory token store. Its tokens are lost when its last client is dropped.
#[derive(Default)]
pub(crate) struct MemoryTokens {
    turn: Arc<Mutex<()>>,
    newest: Mutex<Option<IssuedTokens>>,
}

/// Hides the tokens.
impl fmt::Debug for MemoryTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MemoryTokens")
    }
}

impl TokenStore for MemoryTokens {
    fn turn(&self) -> Stored<'_, Box<dyn Send + Sync>> {
        Box::pin(async {
            let turn: Box<dyn Send + Sync> = Box::new(Arc::clone(&self.turn).lock_owned().await);
            turn
        })
    }

    fn newest(&self) -> Stored<'_, Option<IssuedTokens>> {
        Box::pin(async { self.newest.lock().await.clone() })
    }

    fn keep(&self, tokens: IssuedTokens) -> Stored<'_, ()> {
        Box::pin(async { *self.newest.lock().await = Some(tokens) })
    }
}
