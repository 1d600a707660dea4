//! The processes of other systems.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::Fallible;

/// A server that ends when this is dropped.
pub(crate) struct PeerProcess(Child);

impl PeerProcess {
    /// Starts a server. Returns `None` if its program is not installed.
    pub(crate) fn start(mut command: Command) -> Option<Self> {
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(Self)
    }
}

impl Drop for PeerProcess {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Repeats an attempt for up to 30 seconds, while servers start and elect a leader.
pub(crate) async fn patiently<T>(attempt: impl AsyncFn() -> Fallible<T>) -> Fallible<T> {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let timed = tokio::time::timeout(Duration::from_secs(3), attempt()).await;
        match timed.unwrap_or_else(|late| Err(late.into())) {
            Err(_) if Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            outcome => return outcome,
        }
    }
}
