//! Serves the connections that peers open to this node.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use futures::stream::{self, SplitStream};
use futures::{SinkExt, Stream, StreamExt};
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::interval;

use super::message::{
    Append, Appended, CallResponse, Install, Lead, LeaderRejection, Led, PeerCall, PeerReply,
    PeerRequest, Purpose,
};
use super::outsiders::Outsiders;
use super::peers::Peers;
use super::snapshot::{Installer, WORKING_EVERY};
use super::wire::{self, Wire};
use crate::config::{Clock, ClusterId, KeyExchange};
use crate::drain::Drain;
use crate::form::LogId;
use crate::leader::Leader;
use crate::log::Recovery;
use crate::removal::{self, LeaderContact};
use crate::survivor::Outcasts;
use crate::types::{Blob, Core, TypeConfig};

/// The most calls of one connection that are processed at once. Further calls wait in the connection, and so at the
/// peer. A distant peer has thousands of small calls in flight.
const CALLS_MAX: usize = 8192;
/// The most bytes of calls of one connection that are processed at once.
const CALL_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The most requests that are read from an append connection before Raft takes them.
const APPENDS_MAX: usize = 16;
const OUTCAST: &str = "the cluster was recovered without this node: stop it, and empty its disk";
const STOPPING: &str = "this node is stopping";
const REVOKED: &str = "this node was removed, and the keys were rotated since";

/// Everything that is needed to serve peers.
#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) core: Core,
    pub(crate) leader: Arc<Leader>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) installer: Installer,
    pub(crate) clock: Clock,
    pub(crate) cluster_id: ClusterId,
    pub(crate) is_replaying: Arc<AtomicBool>,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) recovery: Recovery,
    pub(crate) outcasts: Outcasts,
    pub(crate) outsiders: Arc<Outsiders>,
    pub(crate) on_keys: Option<KeyExchange>,
}

impl Services {
    /// Serves one connection of node `from` until it ends.
    pub(crate) async fn run(&self, wire: Wire, purpose: Purpose, from: u64) -> io::Result<()> {
        if purpose == Purpose::Control
            && let Some(peer) = self.peers.find(from)
        {
            peer.dial_back();
            self.leader.drain.member_connects(from);
        }
        match purpose {
            Purpose::Control | Purpose::Forward => self.calls(wire, purpose, from).await,
            _ if self.is_outcast(from) => {
                Err(io::Error::new(io::ErrorKind::PermissionDenied, OUTCAST))
            }
            _ if self.refuses(from) => Err(io::Error::other(REVOKED)),
            Purpose::Append => self.append(wire, from).await,
            Purpose::Snapshot => self.snapshot(wire, from).await,
            Purpose::Repair if self.is_member(from) => crate::repair::serve(self, wire).await,
            Purpose::Repair => Err(io::ErrorKind::PermissionDenied.into()),
        }
    }

    /// Returns true for a node that this one has gone on without, unless it was added again.
    fn is_outcast(&self, id: u64) -> bool {
        self.outcasts.contains(id) && !self.is_member(id)
    }

    /// Returns true, and logs it, if a node may take no part in Raft.
    fn refuses(&self, id: u64) -> bool {
        let is_revoked = !self.is_member(id) && self.outsiders.is_revoked(id);
        if is_revoked {
            self.outsiders.log(id, "vote or log entries");
        }
        is_revoked
    }

    async fn lead(&self, lead: Lead, from: u64) -> Result<Led, LeaderRejection> {
        if !self.is_member(from) {
            if self.core.metrics().borrow_watched().state != ServerState::Leader {
                return Err(LeaderRejection::NotLeader);
            }
            self.outsiders.admit(from, &lead)?;
        }
        self.leader.lead(lead).await
    }

    fn is_member(&self, id: u64) -> bool {
        self.core.metrics().borrow_watched().membership_config.get_node(&id).is_some()
    }

    async fn calls(&self, wire: Wire, purpose: Purpose, from: u64) -> io::Result<()> {
        let (mut sink, mut calls) = wire.split();
        let (responses, mut receiver) = mpsc::channel::<CallResponse>(CALLS_MAX);
        let room = Arc::new(Semaphore::new(CALL_BYTES_MAX));
        let write = async {
            while let Some(response) = receiver.recv().await {
                sink.feed(wire::frame(&response)).await?;
                if receiver.is_empty() {
                    sink.flush().await?;
                }
            }
            Ok(())
        };
        let read = async {
            while let Some(frame) = calls.next().await {
                let frame = frame?;
                let share = frame.len().max(CALL_BYTES_MAX / CALLS_MAX);
                let share = u32::try_from(share).map_err(io::Error::other)?;
                let permit = Arc::clone(&room).acquire_many_owned(share).await;
                let permit = permit.map_err(io::Error::other)?;
                let PeerCall { id, request } = wire::read(&frame)?;
                let (services, responses) = (self.clone(), responses.clone());
                let mut work = Box::pin(async move {
                    let reply = services.handle(request, purpose, from).await;
                    let _ = responses.send(CallResponse { id, reply }).await;
                    drop(permit);
                });
                // Poll once here, so that proposals are accepted in the order in which they arrived. Without
                // `unconstrained`, Tokio might interrupt this task before that.
                if futures::poll!(tokio::task::unconstrained(&mut work)).is_pending() {
                    tokio::spawn(work);
                }
            }
            Ok(())
        };
        tokio::select! { end = read => end, end = write => end }
    }

    async fn handle(&self, request: PeerRequest, purpose: Purpose, from: u64) -> PeerReply {
        let failed = |error: &dyn std::fmt::Display| PeerReply::Failed(error.to_string());
        match request {
            PeerRequest::Ping => PeerReply::Pong {
                at_ms: (self.clock)(),
                is_replaying: self.is_replaying.load(Relaxed),
            },
            PeerRequest::Membership => {
                removal::respond(&self.core.metrics().borrow_watched(), from)
            }
            PeerRequest::Keys(theirs) => {
                self.keys(theirs, from).await.map_or_else(|e| failed(&e), PeerReply::Keys)
            }
            PeerRequest::Lead(lead) if purpose == Purpose::Forward => {
                PeerReply::Led(self.lead(lead, from).await)
            }
            _ if self.is_outcast(from) => failed(&OUTCAST),
            _ if self.refuses(from) => failed(&REVOKED),
            PeerRequest::Stopping if self.is_member(from) => {
                PeerReply::NeededThrough(self.leader.drain.member_stops(from).await)
            }
            PeerRequest::TakeOver { to, .. }
                if to == self.peers.dialer.id && self.leader.drain.begun.is_cancelled() =>
            {
                PeerReply::TakesOver(Err(STOPPING.to_owned()))
            }
            PeerRequest::Vote(ballot) | PeerRequest::PreVote(ballot)
                if ballot.is_of(from) && !self.recovery.supports(ballot.last) =>
            {
                let reason =
                    "this node's disk is new, and more may be agreed on than the candidate has";
                tracing::warn!(candidate = from, "no vote: {reason}");
                PeerReply::Failed(reason.to_owned())
            }
            PeerRequest::Vote(ballot) if ballot.is_of(from) => {
                self.core.vote(ballot.into()).await.map_or_else(|e| failed(&e), PeerReply::from)
            }
            PeerRequest::PreVote(ballot) if ballot.is_of(from) => {
                self.core.pre_vote(ballot.into()).await.map_or_else(|e| failed(&e), PeerReply::from)
            }
            PeerRequest::Heartbeat(append)
                if append.vote.node == from && append.entries.is_empty() =>
            {
                self.heartbeat(append).await.map_or_else(|e| failed(&e), PeerReply::Appended)
            }
            PeerRequest::TakeOver { from: vote, to, last }
                if vote.node == from
                    && vote.is_possible()
                    && last.is_none_or(LogId::is_possible) =>
            {
                let request = TransferLeaderRequest::new(vote.into(), to, last.map(Into::into));
                match self.core.handle_transfer_leader(request).await {
                    Ok(result) => PeerReply::TakesOver(result.map_err(|e| e.to_string())),
                    Err(error) => failed(&error),
                }
            }
            _ => PeerReply::Failed("not this peer's to ask".to_owned()),
        }
    }

    async fn heartbeat(&self, append: Append) -> io::Result<Appended> {
        let (leader, committed) = (append.vote, append.committed);
        let request = append.into_raft().map_err(io::Error::other)?;
        let result = self.core.append_entries(request).await.map_err(io::Error::other)?;
        if !matches!(result, Err(AppendError::HigherVote(_))) {
            self.leader_contact.now(committed);
            self.recovery.observe_commit(leader, committed);
        }
        Ok(result.into())
    }

    /// Exchanges keys with a member. A removed node still has its certificate, so that is not enough.
    async fn keys(&self, theirs: Blob, from: u64) -> io::Result<Blob> {
        let exchange = if self.is_member(from) { self.on_keys.clone() } else { None };
        let Some(exchange) = exchange else {
            self.outsiders.log(from, "keys");
            return Err(io::Error::other("only members get keys"));
        };
        Ok(tokio::task::spawn_blocking(move || exchange(&theirs.0)).await??.into())
    }

    /// Passes requests to Raft in order, and returns its answers in the same order.
    async fn append(&self, wire: Wire, from: u64) -> io::Result<()> {
        let (mut sink, frames) = wire.split();
        let (requests, taken) = mpsc::channel(APPENDS_MAX);
        let taken = admitted(taken, Arc::clone(&self.leader.drain));
        let mut responses = std::pin::pin!(self.core.stream_append(taken));
        let read = read_appends(self, frames, requests, from);
        let write = async {
            while let Some(response) = responses.next().await {
                let result = response.map_err(io::Error::other)?;
                let last = result.is_err();
                sink.send(wire::frame(&Appended::from(result))).await?;
                if last {
                    break;
                }
            }
            Ok(())
        };
        tokio::select! { end = read => end, end = write => end }
    }

    async fn snapshot(&self, mut wire: Wire, from: u64) -> io::Result<()> {
        let done = self.install(&mut wire, from).await;
        let response = match &done {
            Ok(install) => install,
            Err(error) => &Install::Failed(error.to_string()),
        };
        wire::send(&mut wire, response).await?;
        done.map(drop)
    }

    async fn install(&self, wire: &mut Wire, from: u64) -> io::Result<Install> {
        let (vote, received) = self.installer.receive(wire, from).await?;
        let Self { core, installer, .. } = self.clone();
        // The installation goes on even if the connection ends: Raft may already have the snapshot, and the next
        // snapshot must wait for that.
        let mut install = tokio::spawn(async move {
            // Install one snapshot at a time, because each builds the data beside the state on what the one before
            // left.
            let _turn = installer.turn().await;
            let committed = core.metrics().borrow_watched().local_committed;
            let header = received.header.clone();
            let snapshot =
                installer.prepare(header, move || received.body(), committed, None).await?;
            let installed = core.install_full_snapshot(vote.into(), snapshot).await;
            Ok::<_, io::Error>(installed.map_err(io::Error::other)?.vote.into())
        });
        let mut working = interval(WORKING_EVERY);
        loop {
            tokio::select! {
                vote = &mut install => {
                    return Ok(Install::Done { vote: vote.map_err(io::Error::other)?? });
                }
                _ = working.tick() => wire::send(wire, &Install::Working).await?,
            }
        }
    }
}

/// Streams requests to Raft, and stalls at the first entries that a drain refuses. The connection stays, so that the
/// leader gets the answers to the earlier ones.
fn admitted(
    requests: mpsc::Receiver<AppendEntriesRequest<TypeConfig>>,
    drain: Arc<Drain>,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> {
    stream::unfold((requests, drain, None), |(mut requests, drain, guard)| async move {
        // Raft asks for a request only after it has queued the one before.
        drop(guard);
        let request = requests.recv().await?;
        let guard = drain.admit_entries().await;
        if guard.is_none() && !request.entries.is_empty() {
            std::future::pending::<()>().await;
        }
        Some((request, (requests, drain, guard)))
    })
}

async fn read_appends(
    services: &Services,
    mut frames: SplitStream<Wire>,
    requests: mpsc::Sender<AppendEntriesRequest<TypeConfig>>,
    from: u64,
) -> io::Result<()> {
    while let Some(frame) = frames.next().await {
        let append: Append = wire::read(&frame?)?;
        if services.refuses(from) {
            return Err(io::Error::other(REVOKED));
        } else if append.vote.node != from {
            let reason = "entries under another node's vote";
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        }
        let wrong = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let request = append.into_raft().map_err(wrong)?;
        if requests.send(request).await.is_err() {
            // Raft sends no more answers on this connection. Wait here, so that the last answer, which gives the
            // reason, is still sent.
            return std::future::pending().await;
        }
    }
    Ok(())
}
