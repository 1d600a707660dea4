//! Sends snapshots to peers in pieces, and receives them.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use openraft::alias::SnapshotOf;
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc};

use super::message::{Install, SnapshotChunk};
use super::wire::{self, Wire};
use crate::error::RestoreError;
use crate::form::{self, Vote};
use crate::machine::adapter::{SnapshotData, blocking};
use crate::machine::files::{Files, ReceivedSnapshot, SnapshotHeader, StoredSnapshot};
use crate::machine::shared::SharedMachine;
use crate::machine::{Halt, SnapshotTransfer};
use crate::types::{LogId, TypeConfig};

const CHUNK_BYTES: usize = 256 * 1024;
/// The most pieces that are prepared before they are sent.
const CHUNKS_WAITING: usize = 4;
/// How often the receiver reports that it is still working.
pub(crate) const WORKING_EVERY: Duration = Duration::from_secs(1);
/// The timeout after which the other side counts as lost. A disk may stall for seconds, but not for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);

/// Sends a snapshot and waits until it is installed. Returns the peer's vote, which is higher than ours if the peer
/// refused.
pub(crate) async fn send(
    wire: &mut Wire,
    vote: Vote,
    stored: StoredSnapshot,
    transfer: Arc<dyn SnapshotTransfer>,
) -> io::Result<Vote> {
    let header = stored.header.clone();
    within(wire::send(wire, &SnapshotChunk::Begin { vote, header })).await?;
    let export = move |to: &mut dyn Write| {
        // The pieces get a new checksum, which would cover damage to the file.
        stored.verify()?;
        transfer.export(&mut stored.body(), to)
    };
    send_chunks(wire, export).await?;
    loop {
        match wire::receive_within(wire, STALL_TIMEOUT).await? {
            Install::Working => {}
            Install::Done { vote } => return Ok(vote),
            Install::Failed(reason) => return Err(io::Error::other(reason)),
        }
    }
}

/// Sends the bytes that `write` writes on another thread, and then their checksum.
pub(crate) async fn send_chunks(
    wire: &mut Wire,
    write: impl FnOnce(&mut dyn Write) -> Result<(), Halt> + Send + 'static,
) -> io::Result<()> {
    let (chunks, mut made) = mpsc::channel(CHUNKS_WAITING);
    let export = blocking(move || {
        let mut to = SnapshotChunks { chunks, chunk: Vec::with_capacity(CHUNK_BYTES) };
        write(&mut to)?;
        Ok(to.flush()?)
    });
    let carry = async {
        let (mut bytes, mut crc) = (0, crc32fast::Hasher::new());
        while let Some(chunk) = made.recv().await {
            let chunk: Bytes = chunk;
            crc.update(&chunk);
            bytes += u64::try_from(chunk.len()).map_err(io::Error::other)?;
            within(wire::send(wire, &SnapshotChunk::Bytes(crate::types::Blob(chunk)))).await?;
        }
        Ok::<_, io::Error>((bytes, crc.finalize()))
    };
    // Send the end only after the export has reported that it is complete.
    let ((), (bytes, crc)) = tokio::try_join!(export, carry)?;
    within(wire::send(wire, &SnapshotChunk::End { bytes, crc })).await
}

/// Receives snapshots and backups. They are checked completely before Raft sees any of them.
#[derive(Clone)]
pub(crate) struct Installer {
    machine: Arc<dyn SharedMachine>,
    pub(crate) transfer: Arc<dyn SnapshotTransfer>,
    pub(crate) files: Arc<Files>,
    turn: Arc<Mutex<()>>,
}

impl Installer {
    pub(crate) fn new(
        machine: Arc<dyn SharedMachine>,
        transfer: Arc<dyn SnapshotTransfer>,
        files: Arc<Files>,
    ) -> Self {
        Self { machine, transfer, files, turn: Arc::default() }
    }

    /// Waits until all other installations are done.
    pub(crate) async fn turn(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.turn).lock_owned().await
    }

    /// Receives a snapshot into a file, complete and unchanged.
    pub(crate) async fn receive(
        &self,
        wire: &mut Wire,
        from: u64,
    ) -> io::Result<(Vote, ReceivedSnapshot)> {
        let begin: SnapshotChunk = wire::receive_within(wire, STALL_TIMEOUT).await?;
        let SnapshotChunk::Begin { vote, header } = begin else { return Err(out_of_order()) };
        check(vote, &header, from)?;
        Ok((vote, self.receive_chunks(wire, header).await?))
    }

    /// Receives the bytes of [`send_chunks`] into a file.
    pub(crate) async fn receive_chunks(
        &self,
        wire: &mut Wire,
        header: SnapshotHeader,
    ) -> io::Result<ReceivedSnapshot> {
        let files = Arc::clone(&self.files);
        let (received, file) = blocking(move || Ok(files.receive(header)?)).await?;
        let mut file = tokio::fs::File::from_std(file);
        let (mut count, mut sum) = (0_u64, crc32fast::Hasher::new());
        loop {
            match wire::receive_within(wire, STALL_TIMEOUT).await? {
                SnapshotChunk::Bytes(chunk) => {
                    sum.update(&chunk.0);
                    count += u64::try_from(chunk.0.len()).map_err(io::Error::other)?;
                    tokio::io::AsyncWriteExt::write_all(&mut file, &chunk.0).await?;
                }
                SnapshotChunk::End { bytes, crc } if bytes == count && crc == sum.finalize() => {
                    break;
                }
                SnapshotChunk::End { .. } => return Err(wrong("it does not match its checksum")),
                SnapshotChunk::Begin { .. } => return Err(out_of_order()),
            }
        }
        tokio::io::AsyncWriteExt::flush(&mut file).await?;
        Ok(received)
    }

    /// Receives a backup, complete and unchanged.
    pub(crate) async fn take_in(
        &self,
        mut chunks: impl Stream<Item = io::Result<Bytes>> + Unpin,
    ) -> Result<StoredSnapshot, RestoreError> {
        let broken = |error: io::Error| RestoreError::Broken(error.to_string());
        let failed = |error: io::Error| RestoreError::Failed(error.to_string());
        let files = Arc::clone(&self.files);
        // The header is empty here, because the backup contains its own.
        let receive = blocking(move || Ok(files.receive(SnapshotHeader::default())?));
        let (received, file) = receive.await.map_err(failed)?;
        let mut file = tokio::fs::File::from_std(file);
        while let Some(chunk) =
            within(async { chunks.next().await.transpose() }).await.map_err(broken)?
        {
            tokio::io::AsyncWriteExt::write_all(&mut file, &chunk).await.map_err(failed)?;
        }
        tokio::io::AsyncWriteExt::flush(&mut file).await.map_err(failed)?;
        let backup = blocking(move || received.backup()).await;
        backup.map_err(|error| RestoreError::Unusable(error.to_string()))
    }

    /// Imports a received snapshot next to the current data, and reads its state. A snapshot that cannot be read is
    /// refused here, because Raft would end the node over it.
    pub(crate) async fn prepare<B: io::Read>(
        &self,
        header: SnapshotHeader,
        body: impl FnOnce() -> io::Result<B> + Send + 'static,
        committed: Option<LogId>,
        restore_plan: Option<Vec<u8>>,
    ) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
        let last: Option<LogId> = header.last.map(Into::into);
        // A snapshot with a later term that ends no further than the committed entries belongs to another log, so it
        // is refused.
        let further = last.map(|id| id.index) > committed.map(|id| id.index);
        if last > committed && !further {
            return Err(wrong("it contradicts what was agreed on"));
        }
        let meta = header.meta().map_err(|error| wrong(&error.to_string()))?;
        let Self { machine, transfer, files, .. } = self.clone();
        let snapshot = blocking(move || {
            let mut body = body()?;
            let prepared = files.prepare(&header, |to| match &restore_plan {
                Some(plan) => transfer.found(&mut body, to, plan),
                None => transfer.import(&mut body, to),
            })?;
            let state = machine.read(&mut prepared.body())?;
            Ok(SnapshotData::Received(prepared, state))
        });
        let snapshot = snapshot.await;
        let snapshot =
            snapshot.map_err(|reason| wrong(&format!("it cannot be taken in: {reason}")))?;
        Ok(SnapshotOf::<TypeConfig, _> { meta, snapshot })
    }
}

/// Checks that a leader can have sent this snapshot: under its own vote, and with nothing later than that vote.
pub(crate) fn check(vote: Vote, header: &SnapshotHeader, from: u64) -> io::Result<()> {
    let possible = |id: form::LogId| id.term <= vote.term && id.is_possible();
    let sound = vote.node == from
        && vote.committed
        && vote.is_possible()
        && header.last.is_none_or(possible)
        && header.members.at <= header.last;
    if sound { Ok(()) } else { Err(wrong("not this peer's to send")) }
}

fn out_of_order() -> io::Error {
    wrong("pieces out of order")
}

fn wrong(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

async fn within<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(STALL_TIMEOUT, work).await.map_err(io::Error::other)?
}

/// Cuts the written bytes into pieces, and blocks while enough pieces wait to be sent.
struct SnapshotChunks {
    chunks: mpsc::Sender<Bytes>,
    chunk: Vec<u8>,
}

impl Write for SnapshotChunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        let room = CHUNK_BYTES - self.chunk.len();
        let part = bytes.get(..room.min(bytes.len())).unwrap_or_default();
        self.chunk.extend_from_slice(part);
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }
        let chunk = std::mem::replace(&mut self.chunk, Vec::with_capacity(CHUNK_BYTES));
        self.chunks.blocking_send(chunk.into()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl From<Halt> for io::Error {
    fn from(halt: Halt) -> Self {
        Self::other(halt)
    }
}
