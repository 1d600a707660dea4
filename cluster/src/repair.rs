//! Checks a running node's files, and fetches the data beside the state from a peer.
//!
//! A node that repairs itself keeps its log, its vote and its state, so the cluster keeps its majority. It only applies no
//! commands meanwhile: the fetched data then fit its state exactly.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::durable::DbError;
use crate::log::{LogFiles, RaftLog};
use crate::machine::Halt;
use crate::machine::adapter::RaftAdapter;
use crate::machine::files::SnapshotHeader;
use crate::status::wait_for;
use crate::transport::dial::Dialer;
use crate::transport::message::Purpose;
use crate::transport::peers::Peers;
use crate::transport::session::Services;
use crate::transport::snapshot::{Installer, send_chunks};
use crate::transport::wire::{self, Wire};
use crate::types::Member;

/// Timeout for the request, and for the peer to apply the requested index.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The checks and repairs of one node. Cheap to clone.
#[derive(Clone)]
pub struct Repairs {
    log: LogFiles,
    installer: Installer,
    dialer: Arc<Dialer>,
    applying: Arc<Mutex<()>>,
}

/// Keeps the state machine unchanged until it is dropped.
pub struct MachinePause {
    _installing: OwnedMutexGuard<()>,
    _applying: OwnedMutexGuard<()>,
}

impl Repairs {
    pub(crate) fn new(
        log: &RaftLog,
        installer: &Installer,
        peers: &Peers,
        adapter: &RaftAdapter,
    ) -> Self {
        let (dialer, applying) = (Arc::clone(&peers.dialer), Arc::clone(&adapter.applying));
        Self { log: log.files(), installer: installer.clone(), dialer, applying }
    }

    /// Checks every durable byte of the log. This is slow.
    pub fn scrub_log(&self) -> Result<(), DbError> {
        self.log.scrub()
    }

    /// Checks every byte of the newest snapshot. This is slow.
    pub fn scrub_snapshot(&self) -> Result<(), Halt> {
        self.installer.files.scrub()
    }

    /// Stops applying commands and installing snapshots.
    pub async fn pause(&self) -> MachinePause {
        // An installation waits for the commands before it, so its lock comes first.
        MachinePause {
            _installing: self.installer.turn().await,
            _applying: Arc::clone(&self.applying).lock_owned().await,
        }
    }

    /// Fetches the bytes of a member's [`export_beside`](crate::SnapshotTransfer::export_beside).
    pub async fn fetch(&self, from: &Member, through: u64) -> io::Result<Box<dyn Read + Send>> {
        let mut wire = self.dialer.dial(from.id, &from.peer, Purpose::Repair).await?;
        wire::send(&mut wire, &through).await?;
        let received = self.installer.receive_chunks(&mut wire, SnapshotHeader::default()).await?;
        Ok(Box::new(received.body()?))
    }
}

/// Answers a member's [`Repairs::fetch`].
pub(crate) async fn serve(services: &Services, mut wire: Wire) -> io::Result<()> {
    let through: u64 = wire::receive_within(&mut wire, TIMEOUT).await?;
    let transfer = Arc::clone(&services.installer.transfer);
    transfer.check_complete()?;
    let mut metrics = services.core.metrics();
    let applied =
        wait_for(&mut metrics, |now| now.last_applied.map(|id| id.index) >= Some(through));
    tokio::time::timeout(TIMEOUT, applied).await?.ok_or(io::ErrorKind::Interrupted)?;
    send_chunks(&mut wire, move |to| transfer.export_beside(through, to)).await
}
