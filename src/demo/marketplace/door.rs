//! The listening port of a simulated service, with outages and faults of calls. All services use it.

use std::{
    collections::VecDeque,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Request, Response,
    body::Incoming,
    header::{DATE, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::watch,
    time::{Instant, sleep},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{history::Arrival, options::Outage, random::Random};

/// The timeout for reading a request's header, which also closes idle connections. In virtual time, a whole number of
/// seconds would close a connection just when a poll uses it.
const HEADER_READ_MAX: Duration = Duration::from_millis(30_437);
const BACKLOG: u32 = 1024;
/// The pause before a port that was taken is tried again.
const PORT_RETRY: Duration = Duration::from_millis(5);

pub(crate) type Answer = Response<Full<Bytes>>;

/// A fault of a single call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallFault {
    /// The call is not carried out. The answer is that of a broken server.
    ServerError,
    /// The call is refused because of a rate limit, and not carried out.
    Throttled,
    /// The call is carried out. Then the connection is closed without an answer.
    AnswerLost,
}

impl CallFault {
    /// Returns the first fault that occurs. Each has its own probability.
    pub(crate) fn roll(
        random: &mut Random,
        server_error: f64,
        throttled: f64,
        answer_lost: f64,
    ) -> Option<Self> {
        let faults = [
            (server_error, Self::ServerError),
            (throttled, Self::Throttled),
            (answer_lost, Self::AnswerLost),
        ];
        faults.into_iter().find_map(|(chance, fault)| random.chance(chance).then_some(fault))
    }
}

/// The reason why a call is refused before its handler sees it. Each service has its own shape for the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallRefusal {
    /// A server error with this 5xx status.
    ServerError(u16),
    /// Too many calls. Has the seconds until the next one is allowed, if the service tells them.
    Throttled { retry_after: u32 },
}

/// Most calls whose times are kept.
const CALLS_MAX: usize = 100_000;

/// The times of the newest calls, with any result. All clones share them.
#[derive(Clone, Default)]
pub(crate) struct ReceivedCalls(Arc<Mutex<VecDeque<Arrival>>>);

impl ReceivedCalls {
    fn note(&self, headers: &HeaderMap) {
        let epoch = headers.get("stockraft-epoch").and_then(|epoch| epoch.to_str().ok());
        let epoch = epoch.and_then(|epoch| epoch.parse().ok());
        let mut calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if calls.len() >= CALLS_MAX {
            calls.pop_front();
        }
        calls.push_back(Arrival { at: Instant::now().into_std(), epoch });
    }

    /// All times that are kept, in order.
    pub(crate) fn all(&self) -> Vec<Arrival> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().copied().collect()
    }
}

/// The port of one service. Cheap to clone; all clones are one port.
#[derive(Clone)]
pub(crate) struct ServicePort {
    pub(crate) address: SocketAddr,
    pub(crate) outage: watch::Receiver<Outage>,
    pub(crate) stop: CancellationToken,
    pub(crate) tasks: TaskTracker,
    pub(crate) arrivals: ReceivedCalls,
}

impl ServicePort {
    /// Accepts connections until the service stops. Closes the port during an outage of the kind `Down`.
    pub(crate) async fn serve<H, F>(self, listener: TcpListener, handle: H)
    where
        H: Fn(Request<Incoming>) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Answer, io::Error>> + Send + 'static,
    {
        let handle = Arc::new(handle);
        let mut listener = Some(listener);
        loop {
            let Some(open) = &listener else {
                tokio::select! {
                    () = self.stop.cancelled() => return,
                    opened = self.reopen() => listener = Some(opened),
                }
                continue;
            };
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return,
                () = self.until(|outage| *outage == Outage::Down) => listener = None,
                accepted = open.accept() => match accepted {
                    Ok((stream, _)) => {
                        let door = self.clone();
                        self.tasks.spawn(door.connection(stream, Arc::clone(&handle)));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "a simulated service could not accept a connection");
                        sleep(PORT_RETRY).await;
                    }
                },
            }
        }
    }

    /// Answers one call under the current outage and fault. An error closes the connection without an answer.
    pub(crate) async fn answer(
        &self,
        outage: Outage,
        fault: Option<CallFault>,
        refuse: impl Fn(CallRefusal) -> Answer,
        call: impl Future<Output = Result<Answer, io::Error>>,
    ) -> Result<Answer, io::Error> {
        match &outage {
            Outage::Slow(wait) => sleep(*wait).await,
            Outage::ServerError(status) => return Ok(refuse(CallRefusal::ServerError(*status))),
            Outage::TooManyRequests { retry_after } => {
                return Ok(refuse(CallRefusal::Throttled { retry_after: *retry_after }));
            }
            _ => {}
        }
        match fault {
            Some(CallFault::ServerError) => return Ok(refuse(CallRefusal::ServerError(502))),
            Some(CallFault::Throttled) => {
                return Ok(refuse(CallRefusal::Throttled { retry_after: 1 }));
            }
            _ => {}
        }
        let response = call.await?;
        if fault == Some(CallFault::AnswerLost) || outage == Outage::DropAfterApply {
            return Err(lost());
        }
        if outage == Outage::TimeoutAfterApply {
            self.until(|outage| *outage != Outage::TimeoutAfterApply).await;
            return Err(lost());
        }
        Ok(response)
    }

    /// Closes the connections and ends the tasks of the service.
    pub(crate) async fn close(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Keeps the port without listening, so that connections are refused and no other process takes the port. Listens
    /// again after the outage.
    async fn reopen(&self) -> TcpListener {
        loop {
            match self.reserve() {
                Ok(socket) => {
                    self.until(|outage| *outage != Outage::Down).await;
                    match socket.listen(BACKLOG) {
                        Ok(listener) => return listener,
                        Err(error) => {
                            tracing::warn!(%error, "a simulated service could not listen");
                        }
                    }
                }
                Err(error) => tracing::debug!(%error, "the port is not free yet"),
            }
            sleep(PORT_RETRY).await;
        }
    }

    fn reserve(&self) -> io::Result<TcpSocket> {
        let socket =
            if self.address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(self.address)?;
        Ok(socket)
    }

    /// Waits for an outage that meets the condition.
    async fn until(&self, such: impl Fn(&Outage) -> bool) {
        if self.outage.clone().wait_for(such).await.is_err() {
            // No outage can begin or end any more.
            self.stop.cancelled().await;
        }
    }

    async fn connection<H, F>(self, stream: TcpStream, handle: Arc<H>)
    where
        H: Fn(Request<Incoming>) -> F,
        F: Future<Output = Result<Answer, io::Error>>,
    {
        // Otherwise an answer waits until the peer has acknowledged the header. A failure is harmless.
        let _ = stream.set_nodelay(true);
        let serving = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEADER_READ_MAX)
            .serve_connection(
                TokioIo::new(stream),
                service_fn(|request: Request<Incoming>| {
                    self.arrivals.note(request.headers());
                    let response = handle(request);
                    async move { response.await.map(dated) }
                }),
            );
        tokio::select! {
            biased;
            () = self.stop.cancelled() => {}
            () = self.until(|outage| *outage == Outage::Down) => {}
            ended = serving => if let Err(error) = ended {
                tracing::debug!(%error, "a connection of a simulated service ended");
            },
        }
    }
}

/// Adds the header `Date`, which hyper would take from the system's clock.
fn dated(mut response: Answer) -> Answer {
    let now = jiff::Timestamp::from_millisecond(crate::clock::now_ms()).unwrap_or_default();
    let text = jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&now);
    if let Some(date) = text.ok().and_then(|text| HeaderValue::from_str(&text).ok()) {
        response.headers_mut().entry(DATE).or_insert(date);
    }
    response
}

/// The error that closes a connection without an answer.
pub(crate) fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the answer is lost on order")
}
