//! Makes many calls at once over one connection to a peer, and reconnects when the connection is lost.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{SinkExt, StreamExt, stream};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use super::backoff::Backoff;
use super::dial::{Dialer, OtherRelease};
use super::message::{CallResponse, PeerCall, PeerReply, PeerRequest, Purpose};
use super::tls;
use super::wire::{self, Wire};
use crate::status::PeerFailure;

/// The most calls that wait for the connection. Further callers block.
const WAITING_MAX: usize = 1024;
/// Waiting calls are written together, up to this many bytes. Answers are read between two writes.
const WRITE_BYTES: usize = 64 * 1024;
/// The smoothing divisor of the round-trip estimate: the estimate follows a longer round trip after about this many
/// pings.
const ROUND_TRIP_SMOOTHING: u32 = 16;
/// How long a connection that is replaced waits for its last answers.
const DRAIN_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// The call was never sent.
    #[error("cannot be reached: {0}")]
    NotSent(String),
    /// The call may have arrived.
    #[error("connection lost: {0}")]
    Lost(String),
}

/// A peer's health, as measured by the calls to it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PeerHealth {
    pub(crate) reachable: bool,
    pub(crate) is_replaying: bool,
    /// The shortest recent round trip. Longer ones indicate load rather than distance.
    pub(crate) round_trip: Option<Duration>,
    pub(crate) clock: Option<ClockReading>,
}

/// A peer's clock reading, and the moment it was taken. The moment is monotonic, so the reading stays valid when this
/// node's clock is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ClockReading {
    at: Instant,
    ms: u64,
}

impl ClockReading {
    /// How far the peer's clock must be ahead of ours by now. Negative if it is behind.
    pub(crate) fn ahead_ms(&self, now_ms: u64) -> i64 {
        let since = i128::try_from(self.at.elapsed().as_millis()).unwrap_or(i128::MAX);
        let ahead = i128::from(self.ms).saturating_add(since) - i128::from(now_ms);
        i64::try_from(ahead).unwrap_or(if ahead > 0 { i64::MAX } else { i64::MIN })
    }
}

/// Sends calls to one peer for one purpose. A task holds the connection until `stop` is cancelled.
#[derive(Debug, Clone)]
pub(crate) struct Mux(mpsc::Sender<WaitingCall>);

struct WaitingCall {
    request: PeerRequest,
    done: oneshot::Sender<Result<PeerReply, CallError>>,
}

/// Everything that the task needs.
pub(crate) struct Setup {
    pub(crate) dialer: Arc<Dialer>,
    pub(crate) to: u64,
    pub(crate) address: String,
    pub(crate) purpose: Purpose,
    pub(crate) heartbeat: Duration,
    pub(crate) health: watch::Sender<PeerHealth>,
    pub(crate) failure: watch::Sender<Option<PeerFailure>>,
    /// Signals that the peer has connected to this node, which ends the pause before the next dial.
    pub(crate) returned: watch::Receiver<()>,
    pub(crate) stop: CancellationToken,
}

impl Mux {
    pub(crate) fn spawn(setup: Setup) -> Self {
        let (calls, waiting) = mpsc::channel(WAITING_MAX);
        tokio::spawn(async move {
            let stop = setup.stop.clone();
            let run = run(setup, waiting);
            stop.run_until_cancelled(run).await;
        });
        Self(calls)
    }

    /// Makes one call. There is no timeout: the caller sets one, and may drop the call at any time.
    pub(crate) async fn call(&self, request: PeerRequest) -> Result<PeerReply, CallError> {
        let (done, reply) = oneshot::channel();
        let stopped = || CallError::NotSent("this node is stopping".to_owned());
        self.0.send(WaitingCall { request, done }).await.map_err(|_| stopped())?;
        reply.await.unwrap_or_else(|_| Err(CallError::Lost("this node is stopping".to_owned())))
    }
}

async fn run(setup: Setup, mut waiting: mpsc::Receiver<WaitingCall>) {
    let (mut backoff, mut returned) = (Backoff::new(), setup.returned.clone());
    let always = setup.purpose == Purpose::Control;
    loop {
        // The control connection is opened at once, others with their first call.
        let first = if always { None } else { waiting.recv().await };
        if !always && first.is_none() {
            return;
        }
        returned.mark_unchanged();
        let reconnects = setup.dialer.reconnects.subscribe();
        let dialled = setup.dialer.dial(setup.to, &setup.address, setup.purpose).await;
        let error = match dialled {
            Ok(wire) => {
                setup.failure.send_replace(None);
                let mut connection = PeerConnection::new(&setup, wire);
                let ended = connection.run(first, &mut waiting, reconnects).await;
                if connection.last_response.is_some() {
                    backoff = Backoff::new();
                }
                let Err(lost) = ended else { continue };
                connection.fail(&lost.to_string());
                lost
            }
            Err(error) => {
                refuse(first, &error);
                error
            }
        };
        if always {
            let is_new = setup.failure.send_if_modified(|failure| record(failure, &error));
            setup.health.send_if_modified(|health| std::mem::take(&mut health.reachable) || is_new);
        }
        if waiting.is_closed() {
            return;
        }
        tracing::debug!(peer = setup.to, purpose = ?setup.purpose, %error, "peer not reached");
        let pause = tokio::time::sleep(backoff.next_pause());
        tokio::pin!(pause);
        loop {
            tokio::select! {
                () = &mut pause => break,
                Ok(()) = returned.changed() => break,
                call = waiting.recv() => match call {
                    None => return,
                    call => refuse(call, &error),
                },
            }
        }
    }
}

/// Keeps the reason of a failed connection. Returns true if it is another than before.
fn record(peer_failure: &mut Option<PeerFailure>, error: &io::Error) -> bool {
    let rejection = tls::rejection(error);
    // A peer that refuses a certificate closes the connection, and now and then that arrives before its reason.
    let is_gone =
        matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::TimedOut);
    if rejection.is_none()
        && !is_gone
        && peer_failure.as_ref().is_some_and(|failure| failure.is_certificate)
    {
        return false;
    }
    let is_certificate = rejection.is_some();
    let failure = PeerFailure {
        reason: rejection.unwrap_or_else(|| error.to_string()),
        is_certificate,
        is_other_release: error
            .get_ref()
            .is_some_and(<dyn Error + Send + Sync>::is::<OtherRelease>),
    };
    peer_failure.replace(failure.clone()) != Some(failure)
}

fn refuse(call: Option<WaitingCall>, error: &io::Error) {
    if let Some(WaitingCall { done, .. }) = call {
        let _ = done.send(Err(CallError::NotSent(error.to_string())));
    }
}

/// Returns the new round-trip estimate, which falls at once and rises slowly.
fn closer(estimate: Duration, measured: Duration) -> Duration {
    measured.min(estimate + measured.saturating_sub(estimate) / ROUND_TRIP_SMOOTHING)
}

async fn next_response(wire: &mut Wire) -> io::Result<CallResponse> {
    let closed = || io::Error::new(io::ErrorKind::UnexpectedEof, "it has closed the connection");
    wire::read(&wire.next().await.ok_or_else(closed)??)
}

struct PeerConnection<'a> {
    setup: &'a Setup,
    wire: Wire,
    next: u64,
    pending: BTreeMap<u64, oneshot::Sender<Result<PeerReply, CallError>>>,
    /// The ping in flight, and when it was sent.
    ping: Option<(u64, Instant)>,
    last_response: Option<Instant>,
}

impl<'a> PeerConnection<'a> {
    fn new(setup: &'a Setup, wire: Wire) -> Self {
        let pending = BTreeMap::new();
        Self { setup, wire, next: 0, pending, ping: None, last_response: None }
    }

    /// Runs until the connection is lost, or must be opened again with new certificates.
    async fn run(
        &mut self,
        first: Option<WaitingCall>,
        waiting: &mut mpsc::Receiver<WaitingCall>,
        mut reconnects: watch::Receiver<()>,
    ) -> io::Result<()> {
        let mut tick = interval(self.setup.heartbeat);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        if let Some(call) = first {
            self.send(call, waiting).await?;
        }
        loop {
            tokio::select! {
                call = waiting.recv() => match call {
                    None => return Err(io::Error::other("this node is stopping")),
                    Some(call) => self.send(call, waiting).await?,
                },
                response = next_response(&mut self.wire) => self.handle_response(response?),
                _ = tick.tick() => self.tick().await?,
                _ = reconnects.changed() => break,
            }
        }
        // Calls in flight get their answers, and new ones wait for the next connection.
        let until = Instant::now() + DRAIN_MAX;
        while self.pending.values().any(|done| !done.is_closed()) {
            let response = tokio::time::timeout_at(until, next_response(&mut self.wire)).await??;
            self.handle_response(response);
        }
        Ok(())
    }

    /// Sends a call together with those that are waiting. Proposals that are sent together arrive together, and are
    /// appended as one batch.
    async fn send(
        &mut self,
        first: WaitingCall,
        waiting: &mut mpsc::Receiver<WaitingCall>,
    ) -> io::Result<()> {
        let (mut frames, mut bytes) = (Vec::new(), 0);
        let mut next = Some(first);
        while let Some(WaitingCall { request, done }) = next {
            self.next += 1;
            let frame = wire::frame(&PeerCall { id: self.next, request });
            bytes += frame.len();
            frames.push(frame);
            self.pending.insert(self.next, done);
            next = if bytes < WRITE_BYTES { waiting.try_recv().ok() } else { None };
        }
        self.write(frames).await
    }

    /// Sends frames within the silence timeout. A peer that accepts no data for that long counts as lost, like one
    /// that does not answer.
    async fn write(&mut self, frames: Vec<Bytes>) -> io::Result<()> {
        let silence_max = self.silence_max();
        let mut frames = stream::iter(frames.into_iter().map(Ok));
        let write = tokio::time::timeout(silence_max, self.wire.send_all(&mut frames));
        write.await.map_err(io::Error::other)?
    }

    fn handle_response(&mut self, response: CallResponse) {
        self.last_response = Some(Instant::now());
        if let Some((id, sent)) = self.ping.filter(|(id, _)| *id == response.id) {
            debug_assert!(!self.pending.contains_key(&id), "a ping has an id of its own");
            self.ping = None;
            if let PeerReply::Pong { at_ms, is_replaying } = response.reply {
                self.pong(sent, at_ms, is_replaying);
            }
        } else if let Some(done) = self.pending.remove(&response.id) {
            let _ = done.send(Ok(response.reply));
        }
    }

    /// The best estimate is that the peer read its clock half a round trip ago.
    fn pong(&self, sent: Instant, at_ms: u64, is_replaying: bool) {
        if self.setup.purpose == Purpose::Control {
            let measured = sent.elapsed();
            let reading = ClockReading { at: sent + measured / 2, ms: at_ms };
            self.setup.health.send_if_modified(|health| {
                let changed = !health.reachable || health.is_replaying != is_replaying;
                let round_trip =
                    health.round_trip.map_or(measured, |estimate| closer(estimate, measured));
                *health = PeerHealth {
                    reachable: true,
                    is_replaying,
                    round_trip: Some(round_trip),
                    clock: Some(reading),
                };
                changed
            });
        }
    }

    /// Sends a ping if calls are waiting for answers, and gives up on a peer that does not answer.
    async fn tick(&mut self) -> io::Result<()> {
        self.pending.retain(|_, done| !done.is_closed());
        if let Some((_, sent)) = self.ping {
            if sent.elapsed() > self.silence_max() && self.last_response < Some(sent) {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "the peer has gone silent"));
            }
            return Ok(());
        }
        if self.setup.purpose == Purpose::Control || !self.pending.is_empty() {
            self.next += 1;
            self.ping = Some((self.next, Instant::now()));
            self.write(vec![wire::frame(&PeerCall { id: self.next, request: PeerRequest::Ping })])
                .await?;
        }
        Ok(())
    }

    fn silence_max(&self) -> Duration {
        (self.setup.heartbeat * 4).max(Duration::from_secs(1))
    }

    fn fail(&mut self, reason: &str) {
        for done in std::mem::take(&mut self.pending).into_values() {
            let _ = done.send(Err(CallError::Lost(reason.to_owned())));
        }
    }
}
