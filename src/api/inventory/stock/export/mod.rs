//! `/v1/export`: all data, as files for people and programs.

pub(crate) mod channel;
mod levels;
pub(crate) mod reorder;
mod rows;
pub(crate) mod value;
mod xlsx;

use std::io::{self, Write};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::header::{CONTENT_TYPE, HeaderName};
use axum::response::{IntoResponse, Response};
use futures::Stream;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};

use context::http::extract::Query;
use context::http::view;
use context::{AdminApi, Problem};
use levels::LevelExport;
use node::replica::Frozen;
use node::replica::history::History;
use rows::RowWriter;
use schema::export::{ExportFilters, ExportFormat, ExportKind, ExportQuery};

/// The columns of the movements, in the order of their fields in JSON.
const MOVEMENT_COLUMNS: [&str; 17] = [
    "index",
    "time",
    "kind",
    "sku",
    "quantity",
    "location",
    "to_location",
    "channel",
    "delivery",
    "reference",
    "reason",
    "occurred_at",
    "kit",
    "on_hand",
    "available",
    "hash",
    "booked_by",
];
/// Bytes that are sent together, and how many such pieces may wait for a slow client.
const CHUNK_BYTES: usize = 64 * 1024;
const CHUNKS_WAITING: usize = 4;
/// How long a client may take for one piece. While an export runs, everything that changes must be copied.
const STALL: Duration = Duration::from_secs(60);
/// Exports at once. Each occupies a thread for as long as its client reads.
const EXPORTS_MAX: usize = 4;
static EXPORTS: Semaphore = Semaphore::const_new(EXPORTS_MAX);

/// Streams levels, products or all movements as of one log index. The ledger continues meanwhile.
///
/// A response that breaks off is incomplete.
#[utoipa::path(get, path = "/v1/export", operation_id = "export", tag = "stock", params(ExportQuery, ExportFilters),
    responses((status = 200, content((String = "application/x-ndjson"), (String = "text/csv"),
        (Vec<u8> = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")),
        headers(("X-Stockraft-Index" = u64,
            description = "Log index of the newest command that counts"))),
        (status = 422, description = "A filter is invalid", body = Problem),
        (status = 503, description = "Too many exports go on, or the history is damaged", body = Problem)))]
pub(crate) async fn export(
    State(admin): State<AdminApi>,
    Query(request): Query<ExportQuery>,
    Query(filters): Query<ExportFilters>,
) -> Result<Response, Problem> {
    let levels = LevelExport::new(&admin, request, filters)?;
    let turn = turn()?;
    let (frozen, history) = {
        let replica = admin.read();
        (replica.freeze(), replica.history())
    };
    if matches!(request.what, ExportKind::Movements) {
        history.check_complete().map_err(|error| Problem::unavailable(error.to_string()))?;
    }
    let headers = headers(request.format, frozen.index);
    let body = body(turn, move |out| match request.what {
        ExportKind::Levels | ExportKind::Products => levels.write(&frozen.data, out),
        ExportKind::Movements => write_movements(&frozen, &history, request.format, out),
    });
    Ok((headers, body).into_response())
}

fn headers(format: ExportFormat, index: u64) -> [(HeaderName, String); 2] {
    let kind = match format {
        ExportFormat::Jsonl => "application/x-ndjson",
        ExportFormat::Csv | ExportFormat::PlainCsv => "text/csv; charset=utf-8; header=present",
        ExportFormat::Xlsx => "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    };
    [(CONTENT_TYPE, kind.into()), (HeaderName::from_static("x-stockraft-index"), index.to_string())]
}

/// Takes one of the permits to export.
pub fn turn() -> Result<SemaphorePermit<'static>, Problem> {
    EXPORTS.try_acquire().map_err(|_| {
        Problem::unavailable(format!("{EXPORTS_MAX} exports go on already; wait for one to end"))
    })
}

/// A body that a thread of its own writes, as fast as the client reads it.
pub fn body(
    turn: SemaphorePermit<'static>,
    write: impl FnOnce(&mut ExportChunks) -> io::Result<()> + Send + 'static,
) -> Body {
    let (to, chunks) = mpsc::channel(CHUNKS_WAITING);
    runtime::task::blocking(move || {
        let mut out = ExportChunks { to, buffer: Vec::new(), runtime: Handle::current() };
        // A client that disconnected is no fault of this node. One that still waits sees the stream break off.
        if let Err(error) = write(&mut out).and_then(|()| out.finish()) {
            tracing::warn!(%error, "an export ended early");
        }
        drop(turn);
    });
    Body::from_stream(stream(chunks))
}

fn write_movements(
    frozen: &Frozen,
    history: &History,
    format: ExportFormat,
    out: &mut ExportChunks,
) -> io::Result<()> {
    let mut rows = RowWriter::new(format, &MOVEMENT_COLUMNS, out)?;
    for line in history.all(frozen.index) {
        let (index, movement, hash) = line.map_err(io::Error::other)?;
        rows.put_movement(&view::movement(index, movement, &hash))?;
    }
    rows.finish()
}

/// Splits the written data into pieces for a client; `None` is the end.
pub struct ExportChunks {
    to: mpsc::Sender<Option<Bytes>>,
    buffer: Vec<u8>,
    runtime: Handle,
}

impl ExportChunks {
    fn send(&self, chunk: Option<Bytes>) -> io::Result<()> {
        let sent = async { tokio::time::timeout(STALL, self.to.send(chunk)).await };
        match self.runtime.block_on(sent) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(io::Error::other("the reader went away")),
            Err(_) => Err(io::Error::other("the reader is too slow")),
        }
    }

    fn finish(mut self) -> io::Result<()> {
        let last = std::mem::take(&mut self.buffer);
        self.send(Some(last.into()))?;
        self.send(None)
    }
}

impl Write for ExportChunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= CHUNK_BYTES {
            let chunk = std::mem::replace(&mut self.buffer, Vec::with_capacity(CHUNK_BYTES * 2));
            self.send(Some(chunk.into()))?;
        }
        Ok(bytes.len())
    }

    /// Does nothing: pieces are sent when they are large enough, and the last one by `finish`.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The pieces as the body of a response. If the end is missing, it fails, so that the response does not look complete.
fn stream(
    chunks: mpsc::Receiver<Option<Bytes>>,
) -> impl Stream<Item = io::Result<Bytes>> + Send + 'static {
    futures::stream::unfold(Some(chunks), |chunks| async move {
        let mut chunks = chunks?;
        match chunks.recv().await {
            Some(Some(chunk)) => Some((Ok(chunk), Some(chunks))),
            Some(None) => None,
            None => Some((Err(io::Error::other("the export broke off")), None)),
        }
    })
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;

    // An export that ends early and looks complete loses stock when it is imported.
    #[tokio::test]
    async fn a_stream_without_its_end_is_an_error() {
        for whole in [true, false] {
            let (to, chunks) = mpsc::channel(CHUNKS_WAITING);
            to.send(Some(Bytes::from_static(b"a"))).await.unwrap();
            if whole {
                to.send(None).await.unwrap();
            }
            drop(to);
            let chunks: Vec<_> = stream(chunks).collect().await;
            assert_eq!(chunks.iter().all(Result::is_ok), whole);
            assert_eq!(chunks.len(), if whole { 1 } else { 2 });
        }
    }
}
