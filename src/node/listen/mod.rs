//! A listener with limits on connections, on what a client may leave unfinished, and on the time that stopping takes.
//! `room` decides which connection closes when there are too many. `body` announces a close after an early answer.

mod body;
pub(crate) mod room;

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::TryFutureExt as _;
use hyper::Request;
use hyper::body::{Body, Incoming};
use hyper::service::{HttpService, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::listen::room::SharedCapacity;
use crate::tls::ListenerTls;
pub use body::ClientBody;
use body::Unread;
use runtime::http::Caller;

/// Most bytes of request line and headers together. Beyond it, hyper answers 431.
const HEAD_BYTES_MAX: usize = 32 * 1024;
/// Most headers of one request.
const HEADERS_MAX: usize = 100;
/// How long an open connection may neither send nor accept data, and how long a request's head may take.
const IDLE: Duration = Duration::from_secs(75);
/// Connections that wait to be accepted. Clients beyond it retry after a second.
const WAITING: u32 = 1024;
/// How long answers in progress may take when the node stops. Then their connections are closed.
pub const DRAIN: Duration = Duration::from_secs(8);

/// A socket that listens, with its TLS.
pub struct Listener {
    pub socket: TcpListener,
    tls: ListenerTls,
}

/// Listens on an address.
pub fn on(address: SocketAddr, tls: ListenerTls) -> std::io::Result<Listener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // Without this, a restarted node would wait until the system has forgotten its old connections.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(Listener { socket: socket.listen(WAITING)?, tls })
}

/// How many connections `what` accepts: as many as wanted, but at most one `part`-th of the files that the process may
/// open. The rest is left to stores and peers, which must not fail because of many clients.
pub fn room(what: &str, requested: usize, part: u64) -> usize {
    let max = usize::try_from(files_max() / part).unwrap_or(usize::MAX).max(1);
    if requested > max {
        tracing::warn!(
            wanted = requested,
            most = max,
            "too few open files are allowed for all connections of {what}"
        );
    }
    requested.min(max)
}

/// The number of files that this process may open, after raising it to the allowed maximum.
fn files_max() -> u64 {
    let own = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: own.maximum, maximum: own.maximum };
    let got = if setrlimit(Resource::Nofile, raised).is_ok() { raised } else { own };
    got.current.unwrap_or(u64::MAX)
}

/// A stream that fails when the client accepts no data for [`IDLE`].
struct TimedStream<S> {
    stream: S,
    stalls: Option<Pin<Box<Sleep>>>,
}

impl<S> TimedStream<S> {
    fn watch(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if written.is_ready() {
            self.stalls = None;
            return written;
        }
        let stalls = self.stalls.get_or_insert_with(|| Box::pin(tokio::time::sleep(IDLE)));
        stalls.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.watch(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, bytes);
        self.watch(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Serves HTTP until `stop`, then finishes what is in progress. `what` names the listener in the log.
pub async fn serve<S, B>(
    what: &'static str,
    listener: Listener,
    connections_max: usize,
    service: S,
    stop: CancellationToken,
) where
    S: HttpService<ClientBody, ResBody = B> + Clone + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    B: Body + Send + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let room = SharedCapacity::of_places(connections_max);
    let (connections, cut) = (TaskTracker::new(), CancellationToken::new());
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            accepted = accept(what, &listener.socket, &room) => accepted,
        };
        let Some((stream, address, slot)) = accepted else { continue };
        let (gone, leave_signal) = (cut.child_token(), stop.child_token());
        let guest = room.enter(gone.clone());
        let on_proof = Arc::new(move |leave_signal: &CancellationToken| guest.prove(leave_signal));
        let caller = Caller { on_proof, address, leave_signal: leave_signal.clone() };
        let (service, unread) = (service.clone(), Unread::default());
        let service = service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(caller.clone());
            let (request, unread) = (request.map(|body| unread.follow(body)), unread.clone());
            service.clone().call(request).map_ok(move |response| unread.announce(response))
        });
        let tls = listener.tls.clone();
        let connection = async move {
            let Some(stream) = leave_signal.run_until_cancelled(tls.accept(stream)).await else {
                return Ok(());
            };
            let connection = hyper::server::conn::http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(IDLE)
                .max_headers(HEADERS_MAX)
                .max_buf_size(HEAD_BYTES_MAX)
                .serve_connection(
                    TokioIo::new(TimedStream { stream: stream?, stalls: None }),
                    service,
                );
            let mut connection = std::pin::pin!(connection);
            tokio::select! {
                ended = connection.as_mut() => return ended.map_err(io::Error::other),
                () = leave_signal.cancelled() => connection.as_mut().graceful_shutdown(),
            }
            connection.await.map_err(io::Error::other)
        };
        connections.spawn(async move {
            match gone.run_until_cancelled(connection).await {
                Some(Err(error)) => tracing::debug!(%error, "a connection for {what} ended"),
                None => tracing::debug!("a connection for {what} was cut off"),
                Some(Ok(())) => {}
            }
            drop(slot);
        });
    }
    drop(listener);
    connections.close();
    if tokio::time::timeout(DRAIN, connections.wait()).await.is_err() {
        tracing::warn!("some connections for {what} were still open");
    }
    cut.cancel();
}

/// Accepts the next connection, once there is a place for it.
async fn accept(
    what: &'static str,
    listener: &TcpListener,
    room: &SharedCapacity,
) -> Option<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
    match listener.accept().await {
        Ok((stream, address)) => {
            // Answers are small and must not wait for more data.
            let _ = stream.set_nodelay(true);
            Some((stream, address, room.take(1).await?))
        }
        Err(error) => {
            // Most often there are no file descriptors left, and other connections must finish first.
            tracing::warn!(%error, "cannot take a connection for {what}");
            tokio::time::sleep(Duration::from_millis(100)).await;
            None
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

    use std::convert::Infallible;

    use http_body_util::Full;
    use hyper::Response;
    use hyper::body::Bytes;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    // A client that requests much and reads nothing would occupy memory and its connection forever.
    #[tokio::test(start_paused = true)]
    async fn an_answer_that_nobody_reads_is_not_kept() {
        const LARGE: usize = 64 << 20;
        let listener = on(([127, 0, 0, 1], 0).into(), ListenerTls::default()).unwrap();
        let address = listener.socket.local_addr().unwrap();
        let service = service_fn(|_: Request<ClientBody>| async {
            Ok::<_, Infallible>(Response::new(Full::new(Bytes::from(vec![b'x'; LARGE]))))
        });
        tokio::spawn(serve("a test", listener, 1, service, CancellationToken::new()));
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        tokio::time::sleep(3 * IDLE).await;
        let mut read = Vec::new();
        let _ = stream.read_to_end(&mut read).await;
        assert!(read.len() < LARGE, "all of it was kept");
    }
}
