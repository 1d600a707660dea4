//! Reads the body of a webhook whose sender is not verified yet. However it is split, a body takes only the memory of
//! its bytes, and all bodies together have a limit.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Bytes};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;

use crate::listen::ClientBody;
use crate::listen::room::{Guest, SharedCapacity};

/// Memory that each body may take without waiting for room. Most webhooks are smaller.
const SMALL: usize = 16 << 10;
/// Memory that larger bodies may take together, from their first bytes until they are answered.
const LARGE: usize = 128 << 20;
/// How long a larger body waits for memory. Other bodies are evicted sooner, unless all are complete and wait for the
/// disk.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(3);

static ROOM: LazyLock<Arc<SharedCapacity>> = LazyLock::new(|| SharedCapacity::new(LARGE));

/// A complete body, with the memory permit that it holds.
pub(super) struct CompleteBody {
    pub(super) bytes: Bytes,
    _room: Option<OwnedSemaphorePermit>,
}

/// Why a body was not read.
pub(super) enum BodyError {
    TooLarge,
    BrokeOff,
    /// The body was evicted to make room for later, faster ones.
    NoRoom,
}

/// Reads a body of at most `max` bytes.
pub(super) async fn read(body: ClientBody, max: usize) -> Result<CompleteBody, BodyError> {
    let gone = CancellationToken::new();
    let read = gone.run_until_cancelled(collect(body, max, &gone)).await;
    read.unwrap_or(Err(BodyError::NoRoom))
}

async fn collect(
    mut body: ClientBody,
    max: usize,
    gone: &CancellationToken,
) -> Result<CompleteBody, BodyError> {
    let expected = usize::try_from(body.size_hint().lower()).unwrap_or(SMALL);
    let mut bytes = Vec::with_capacity(expected.min(SMALL));
    let mut slot = None;
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| BodyError::BrokeOff)?.into_data() else { continue };
        let length = bytes.len() + data.len();
        if length > max {
            return Err(BodyError::TooLarge);
        }
        if length > bytes.capacity() {
            // Double the capacity each time, or a long body would be copied again and again.
            let capacity = length.max(2 * bytes.capacity()).min(max);
            if capacity > SMALL {
                grow(&mut slot, capacity, gone).await?;
            }
            bytes.reserve_exact(capacity - bytes.len());
        }
        bytes.extend_from_slice(&data);
    }
    Ok(CompleteBody { bytes: bytes.into(), _room: slot.map(|(room, _)| room) })
}

/// Reserves the memory for a body of this capacity. The body may be evicted until it is complete.
async fn grow(
    slot: &mut Option<(OwnedSemaphorePermit, Guest)>,
    capacity: usize,
    gone: &CancellationToken,
) -> Result<(), BodyError> {
    let held = slot.as_ref().map_or(0, |(room, _)| room.num_permits());
    let more = u32::try_from(capacity - held).map_err(|_| BodyError::TooLarge)?;
    let more = tokio::time::timeout(MEMORY_TIMEOUT, ROOM.take(more)).await;
    let more = more.ok().flatten().ok_or(BodyError::NoRoom)?;
    match slot {
        Some((room, _)) => room.merge(more),
        None => *slot = Some((more, ROOM.enter(gone.clone()))),
    }
    Ok(())
}
