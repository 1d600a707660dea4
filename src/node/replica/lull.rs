//! Waits for the replica's lock without blocking a thread.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::Shared;

/// The longest wait. Nobody is notified after the swap of a snapshot.
const WAIT_MAX: Duration = Duration::from_millis(20);

/// The time between two batches of commands.
pub struct Lull {
    replica: Shared,
    unlocked: Arc<Notify>,
}

impl Lull {
    /// Watches a replica.
    #[must_use]
    pub fn of(replica: &Shared) -> Self {
        let unlocked = Arc::clone(&crate::replica::read(replica).unlocked);
        Self { replica: Arc::clone(replica), unlocked }
    }

    /// Returns once a reader will probably get the lock at once. Other requests use the thread meanwhile.
    pub async fn wait(&self) {
        let unlocked = self.unlocked.notified();
        if self.replica.try_read().is_err() {
            let _ = tokio::time::timeout(WAIT_MAX, unlocked).await;
        }
    }
}
