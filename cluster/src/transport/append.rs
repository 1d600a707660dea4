//! Sends entries to a follower, with many requests in flight. Answers arrive in the order of the requests.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{SplitSink, SplitStream};
use futures::{SinkExt, Stream, StreamExt, stream};
use openraft::errors::{NetworkError, RPCError};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::task::AbortOnDropHandle;

use super::message::{Append, Appended};
use super::wire::{self, Wire};
use crate::form::LogId;
use crate::types::TypeConfig;

type Sink = SplitSink<Wire, Bytes>;
type Response = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// One stream of entries over a connection. The connection is returned for reuse if the stream ends with no request
/// in flight.
struct AppendSession<'s> {
    slot: &'s mut Option<Wire>,
    responses: SplitStream<Wire>,
    /// One item for each request in flight.
    sent: mpsc::UnboundedReceiver<SentAppend>,
    writer: AbortOnDropHandle<io::Result<Sink>>,
    stall: Duration,
}

/// A request in flight.
struct SentAppend {
    previous: Option<LogId>,
    last: Option<LogId>,
    /// The request's share of the window.
    _share: OwnedSemaphorePermit,
}

/// Sends all of `input` over `wire`, with at most `window` bytes in flight, and streams the answers. An answer that
/// takes longer than `stall` is an error: either the peer is gone or its disk hangs.
pub(crate) fn run<S>(
    slot: &mut Option<Wire>,
    wire: Wire,
    input: S,
    window: usize,
    stall: Duration,
) -> impl Stream<Item = Response> + Send + '_
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    let (sink, responses) = wire.split();
    let (sending, sent) = mpsc::unbounded_channel();
    let writer = AbortOnDropHandle::new(tokio::spawn(write(sink, input, window, sending)));
    let session = AppendSession { slot, responses, sent, writer, stall };
    stream::unfold(Some(session), |session| async move {
        let mut session = session?;
        match session.next().await {
            Ok(Some(result)) => {
                let on = result.is_ok().then_some(session);
                Some((Ok(result), on))
            }
            Ok(None) => {
                session.finish().await;
                None
            }
            Err(error) => Some((Err(RPCError::Network(NetworkError::new(&error))), None)),
        }
    })
}

async fn write<S>(
    mut sink: Sink,
    mut input: S,
    window: usize,
    sending: mpsc::UnboundedSender<SentAppend>,
) -> io::Result<Sink>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin,
{
    let window = u32::try_from(window).unwrap_or(u32::MAX);
    let room = Arc::new(Semaphore::new(usize::try_from(window).map_err(io::Error::other)?));
    while let Some(request) = input.next().await {
        let append = Append::from(request);
        let (previous, last) = (append.previous, append.last());
        let frame = wire::frame(&append);
        let share = u32::try_from(frame.len()).unwrap_or(u32::MAX).min(window);
        let share = Arc::clone(&room).acquire_many_owned(share).await.map_err(io::Error::other)?;
        if sending.send(SentAppend { previous, last, _share: share }).is_err() {
            break;
        }
        sink.send(frame).await?;
    }
    Ok(sink)
}

impl AppendSession<'_> {
    /// The next answer, or `None` if all requests are answered and no more will follow.
    async fn next(&mut self) -> io::Result<Option<AppendResult<TypeConfig>>> {
        let Some(sent) = self.sent.recv().await else { return Ok(None) };
        let frame = tokio::time::timeout(self.stall, self.responses.next()).await;
        let frame = frame.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "no answer"))?;
        let frame = frame.ok_or(io::ErrorKind::UnexpectedEof)??;
        let appended: Appended = wire::read(&frame)?;
        if !appended.is_response_to(sent.previous, sent.last) {
            let reason = "an answer to what was not sent";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        Ok(Some(appended.into()))
    }

    async fn finish(self) {
        if let Ok(Ok(sink)) = self.writer.await {
            *self.slot = sink.reunite(self.responses).ok();
        }
    }
}
