//! Keeps the tokens that replace a channel's refresh token, so that another node can go on with them.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use connectors::settings::{IssuedTokens, Stored, TokenStore};
use parking_lot::Mutex;
use state::channel::connections::ConnectionEvent;
use state::{Command, Key};

use super::{ClusterKeys, sealing_key};
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};

/// How long a renewal waits for the cluster.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);

/// The tokens of one channel.
pub(super) struct StoredTokens {
    /// The channel, and the hash of the refresh token that a person gave.
    pub(super) id: (String, Key),
    keys: Arc<ClusterKeys>,
    member: ClusterMember,
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Tokens that this node got, until they are committed.
    uncommitted: Arc<Mutex<Option<IssuedTokens>>>,
}

impl fmt::Debug for StoredTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeptTokens")
    }
}

impl StoredTokens {
    pub(super) fn new(id: (String, Key), keys: Arc<ClusterKeys>, member: ClusterMember) -> Self {
        Self { id, keys, member, turn: Arc::default(), uncommitted: Arc::default() }
    }
}

impl TokenStore for StoredTokens {
    fn turn(&self) -> Stored<'_, Box<dyn Send + Sync>> {
        Box::pin(async {
            let turn: Box<dyn Send + Sync> = Box::new(Arc::clone(&self.turn).lock_owned().await);
            turn
        })
    }

    fn newest(&self) -> Stored<'_, Option<IssuedTokens>> {
        Box::pin(async {
            let own = self.uncommitted.lock().clone();
            if own.is_some() {
                return own;
            }
            // Without a leader, this node's replica is all that there is.
            let _ = self.member.raft.barrier(RENEWAL_TIMEOUT).await;
            let sealed =
                self.member.read_outline(|data| data.connections.tokens.get(&self.id).cloned())?;
            serde_json::from_slice(&self.keys.unseal(&self.id.1, &sealed)?).ok()
        })
    }

    fn keep(&self, tokens: IssuedTokens) -> Stored<'_, ()> {
        let sealed = serde_json::to_vec(&tokens)
            .ok()
            .and_then(|bytes| self.keys.seal(sealing_key(&self.member), &self.id.1, bytes));
        let (member, own) = (self.member.clone(), Arc::clone(&self.uncommitted));
        *own.lock() = Some(tokens.clone());
        let Some(sealed) = sealed else { return Box::pin(std::future::ready(())) };
        let command = Command::Connection {
            channel: self.id.0.clone(),
            event: ConnectionEvent::Tokens(self.id.1, sealed),
        };
        // The former token is no longer valid. So the commit runs in its own task, and continues if the caller is
        // cancelled.
        let committed = tokio::spawn(async move {
            let is_these = |issued_tokens: &IssuedTokens| *issued_tokens == tokens;
            while own.lock().as_ref().is_some_and(is_these) {
                if let Ok(reply) = member.propose(&command, RENEWAL_TIMEOUT).await {
                    member.applied(reply.index).await;
                    own.lock().take_if(|tokens| is_these(tokens));
                } else {
                    tokio::time::sleep(RENEWAL_TIMEOUT / 3).await;
                }
            }
        });
        Box::pin(async { drop(tokio::time::timeout(RENEWAL_TIMEOUT, committed).await) })
    }
}
