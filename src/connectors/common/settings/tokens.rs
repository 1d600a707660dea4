//! The place where the cluster keeps tokens that change at each use.

use std::fmt;
use std::pin::Pin;

use serde::{Deserialize, Serialize};

/// The tokens that an issuer gave last.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedTokens {
    /// The refresh token for the next renewal.
    pub refresh: String,
    pub access: String,
    /// When the access token ends, in milliseconds since the Unix epoch.
    pub access_ends_ms: u64,
}

/// The result of a call to a [`TokenStore`].
pub type Stored<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Keeps the newest tokens of one channel, for all its clients on all nodes.
pub trait TokenStore: fmt::Debug + Send + Sync {
    /// Waits until no other client of this node renews the tokens. The turn lasts until the result is dropped.
    fn turn(&self) -> Stored<'_, Box<dyn Send + Sync>>;

    /// The newest tokens; `None` while the refresh token of the config is the newest.
    fn newest(&self) -> Stored<'_, Option<IssuedTokens>>;

    /// Keeps tokens. This node has them at once, and the others once they are committed.
    fn keep(&self, tokens: IssuedTokens) -> Stored<'_, ()>;
}
