//! Receives a file on disk, so that one which turns out too large has taken no memory.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::response::{IntoResponse as _, Response};
use cluster::durable::free_bytes;
use config::Config;
use futures::future::BoxFuture;
use http_body_util::BodyExt as _;
use tokio::time::timeout;

use context::Problem;
use context::http::view::count;

/// How long a file may stall while it arrives.
const STALL: Duration = Duration::from_secs(60);
/// Bytes that are collected for one write. A smaller file stays in memory.
const BUFFER_BYTES: usize = 1 << 20;
/// Disk space that stays free beyond `ingest.min_free_disk`, so that a file never makes the node refuse webhooks.
const SPARE_BYTES: u64 = 64 << 20;
/// How long the rest of a refused upload is discarded. A client that is cut off while it sends misses the response.
const LINGER: Duration = Duration::from_secs(5);

/// Receives a file for the console, which passes it to several routes. An error is a response of the API.
#[must_use]
pub fn spooled(config: Arc<Config>, body: Body) -> BoxFuture<'static, Result<Bytes, Response>> {
    Box::pin(async move { upload(&config, body).await.map_err(Problem::into_response) })
}

/// Receives the body of a request.
pub(crate) async fn upload<B>(config: &Config, mut body: B) -> Result<Bytes, Problem>
where
    B: HttpBody<Data = Bytes, Error: Display + Send> + Unpin + Send + 'static,
{
    let received = receive(config, &mut body).await;
    if received.is_err() {
        runtime::task::spawn(timeout(LINGER, async move {
            while let Some(Ok(_)) = body.frame().await {}
        }));
    }
    received
}

/// Receives a body of at most `ingest.max_file`. A declared length beyond that is refused before any byte is read.
pub(crate) async fn receive<B>(config: &Config, body: &mut B) -> Result<Bytes, Problem>
where
    B: HttpBody<Data = Bytes, Error: Display> + Unpin,
{
    let limit = config.ingest.max_file;
    let too_large =
        || Problem::too_large(format!("a file has at most {limit} (ingest.max_file); split it"));
    if body.size_hint().lower() > limit.0 {
        return Err(too_large());
    }
    let (mut file, mut buffer, mut length) = (None, Vec::new(), 0);
    let late = |_| Problem::timeout("the file did not arrive in time");
    let broken = |error| Problem::bad_request(format!("the file broke off: {error}"));
    while let Some(frame) =
        timeout(STALL, body.frame()).await.map_err(late)?.transpose().map_err(broken)?
    {
        let chunk = frame.into_data().unwrap_or_default();
        length += chunk.len();
        if length > limit.as_len() {
            return Err(too_large());
        }
        buffer.extend_from_slice(&chunk);
        if buffer.len() >= BUFFER_BYTES {
            file = Some(append(config, file, std::mem::take(&mut buffer)).await?);
        }
    }
    let Some(mut file) = file else { return Ok(buffer.into()) };
    let loaded = runtime::task::blocking(move || -> io::Result<Bytes> {
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(length)?;
        file.rewind()?;
        file.read_to_end(&mut bytes)?;
        bytes.extend_from_slice(&buffer);
        Ok(bytes.into())
    });
    loaded.await?.map_err(|error| no_room(&error))
}

/// Appends to a file without a name, which a crash does not leave behind. It is in the data directory, since `/tmp` may be
/// in memory.
async fn append(config: &Config, file: Option<File>, bytes: Vec<u8>) -> Result<File, Problem> {
    let dir = config.node.data_dir.clone();
    let needed = config.ingest.min_free_disk.0.saturating_add(SPARE_BYTES + count(bytes.len()));
    let written = runtime::task::blocking(move || -> io::Result<File> {
        if free_bytes(&dir) < needed {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let mut file = file.map_or_else(|| tempfile::tempfile_in(dir), Ok)?;
        file.write_all(&bytes)?;
        Ok(file)
    });
    written.await?.map_err(|error| no_room(&error))
}

fn no_room(error: &io::Error) -> Problem {
    Problem::too_large(format!("this server has no room for the file: {error}; split it"))
}
