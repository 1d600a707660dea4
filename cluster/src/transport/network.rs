//! Implements openraft's network.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use openraft::alias::SnapshotOf;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes};
use parking_lot::Mutex;

use super::backoff::{Backoff, PAUSE_MAX};
use super::message::{Append, Ballot, PeerReply, PeerRequest, Purpose};
use super::mux::CallError;
use super::peers::{Peer, Peers};
use super::wire::Wire;
use super::{append, snapshot};
use crate::config::ClusterConfig;
use crate::log::Recovery;
use crate::machine::SnapshotTransfer;
use crate::machine::adapter::SnapshotData;
use crate::purge::LogHolds;
use crate::types::{Member, TypeConfig, Vote};

/// Entries that are not answered within this time are sent again over a new connection. A longer election timeout
/// raises it.
const RESPONSE_TIMEOUT_MIN: Duration = Duration::from_secs(3);

type Rpc = RPCError<TypeConfig>;

/// Creates the connections to peers.
#[derive(Clone)]
pub(crate) struct Factory {
    peers: Arc<Peers>,
    transfer: Arc<dyn SnapshotTransfer>,
    window: usize,
    /// The timeout for answers to entries.
    stall: Duration,
    /// Keeps the log for followers that are receiving a snapshot.
    holds: LogHolds,
    recovery: Recovery,
}

impl Factory {
    pub(crate) fn new(
        config: &ClusterConfig,
        peers: Arc<Peers>,
        transfer: Arc<dyn SnapshotTransfer>,
        holds: LogHolds,
        recovery: Recovery,
    ) -> Self {
        let stall = Duration::from_millis(config.timing.election_ms_max).max(RESPONSE_TIMEOUT_MIN);
        let window = config.append_window_bytes;
        Self { peers, transfer, window, stall, holds, recovery }
    }
}

/// The connections to one peer.
pub(crate) struct Network {
    factory: Factory,
    peer: Arc<Peer>,
    /// True for the network that sends heartbeats. They use another connection than the entries, so that they do not
    /// wait behind them.
    heartbeat: bool,
    /// The connection for entries, while no stream of entries uses it.
    wire: Mutex<Option<Wire>>,
}

impl RaftNetworkFactory<TypeConfig> for Factory {
    type Network = Network;

    async fn new_client(&mut self, target: u64, member: &Member) -> Network {
        let member = Member { id: target, ..member.clone() };
        let peer = self.peers.get(&member);
        Network { factory: self.clone(), peer, heartbeat: false, wire: Mutex::default() }
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Network {
        Network { heartbeat: true, ..self.new_client(target, member).await }
    }
}

impl Network {
    /// The peer at its newest address. Raft keeps its clients when an address changes.
    fn current_peer(&self) -> Arc<Peer> {
        self.factory.peers.find(self.peer.id).unwrap_or_else(|| Arc::clone(&self.peer))
    }

    /// Makes a call on the control connection, within its timeout.
    async fn call(
        &self,
        action: RPCTypes,
        request: PeerRequest,
        option: &RPCOption,
    ) -> Result<PeerReply, Rpc> {
        let timeout = option.hard_ttl();
        let (id, target) = (self.factory.peers.dialer.id, self.peer.id);
        match tokio::time::timeout(timeout, self.current_peer().control.call(request)).await {
            Ok(Ok(PeerReply::Failed(reason))) => {
                Err(RPCError::Network(NetworkError::from_string(reason)))
            }
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(error @ CallError::NotSent(_))) => {
                Err(RPCError::Unreachable(Unreachable::new(&error)))
            }
            Ok(Err(error @ CallError::Lost(_))) => {
                Err(RPCError::Network(NetworkError::new(&error)))
            }
            Err(_) => Err(RPCError::Timeout(Timeout { action, id, target, timeout })),
        }
    }

    /// Accessed only through `&mut self`. The lock is there only to make the struct `Sync`.
    fn slot(&mut self) -> &mut Option<Wire> {
        self.wire.get_mut()
    }

    /// Opens a connection once the control connection works. That one alone probes a peer that is gone.
    async fn dial(&self, purpose: Purpose) -> Result<Wire, Unreachable<TypeConfig>> {
        let (Peers { dialer, stop, .. }, peer) = (&*self.factory.peers, self.current_peer());
        let dial = async {
            if tokio::time::timeout(PAUSE_MAX, peer.reached()).await != Ok(true) {
                return Err(io::Error::other("the peer does not answer"));
            }
            dialer.dial(peer.id, &peer.address, purpose).await
        };
        let dialled = stop.run_until_cancelled(dial).await;
        let dialled = dialled.unwrap_or_else(|| Err(io::Error::other("this node is stopping")));
        dialled.map_err(|error| Unreachable::new(&error))
    }

    async fn voted(
        &self,
        action: RPCTypes,
        queue_request: fn(Ballot) -> PeerRequest,
        request: VoteRequest<TypeConfig>,
        option: &RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Rpc> {
        let ballot = Ballot::from(request);
        if !self.factory.recovery.supports(ballot.last) {
            let reason = "this node's disk is new, and it does not have all that is agreed on yet";
            return Err(RPCError::Network(NetworkError::from_string(reason)));
        }
        match self.call(action, queue_request(ballot), option).await? {
            PeerReply::Voted { vote, granted, last } if vote.is_possible() => {
                Ok(VoteResponse::new(Vote::from(vote), last.map(Into::into), granted))
            }
            _ => Err(unexpected()),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Network {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Rpc> {
        let append = Append::from(request);
        let (previous, last) = (append.previous, append.last());
        match self.call(RPCTypes::AppendEntries, PeerRequest::Heartbeat(append), &option).await? {
            PeerReply::Appended(appended) if appended.is_response_to(previous, last) => {
                Ok(appended.into())
            }
            _ => Err(unexpected()),
        }
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<BoxStream<'_, Result<AppendResult<TypeConfig>, Rpc>>, Rpc>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.heartbeat {
            return stream_append_sequential(self, input, option);
        }
        async move {
            let wire = match self.slot().take() {
                Some(wire) => wire,
                None => self.dial(Purpose::Append).await?,
            };
            let Factory { window, stall, .. } = self.factory;
            // openraft polls a stream to its end, and keeps the log open meanwhile. A silent peer must not delay a stop.
            let stopped = self.factory.peers.stop.clone().cancelled_owned();
            Ok(append::run(self.slot(), wire, input, window, stall).take_until(stopped).boxed())
        }
        .boxed()
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Rpc> {
        self.voted(RPCTypes::Vote, PeerRequest::Vote, request, &option).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Rpc> {
        self.voted(RPCTypes::PreVote, PeerRequest::PreVote, request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let SnapshotData::Local(stored) = snapshot.snapshot else {
            let reason = "only a snapshot of one's own is sent";
            return Err(StreamingError::Network(NetworkError::from_string(reason)));
        };
        let last = stored.header.last.map_or(0, |id| id.index);
        let hold = self.factory.holds.hold(self.peer.id, last);
        let mut wire = self.dial(Purpose::Snapshot).await?;
        let transfer = Arc::clone(&self.factory.transfer);
        let sent = snapshot::send(&mut wire, vote.into(), stored, transfer);
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sent => match sent {
                Ok(vote) if !vote.is_possible() => {
                    Err(StreamingError::Network(NetworkError::from_string("an impossible vote")))
                }
                Ok(vote) => {
                    hold.sent();
                    Ok(SnapshotResponse::new(vote.into()))
                }
                Err(error) => {
                    tracing::warn!(peer = self.peer.id, %error, "snapshot not sent");
                    // This error makes openraft wait before it tries again. A hundred more attempts would not help a
                    // peer that cannot accept a snapshot now.
                    Err(StreamingError::Unreachable(Unreachable::new(&error)))
                }
            },
        }
    }

    /// The pauses stay short while the peer is gone: `dial` then waits for it, and notices its return at once.
    fn backoff(&self) -> Option<openraft::network::Backoff> {
        let (peers, id) = (Arc::clone(&self.factory.peers), self.peer.id);
        let mut backoff = Backoff::new();
        Some(openraft::network::Backoff::new(std::iter::repeat_with(move || {
            if !peers.health(id).reachable {
                backoff = Backoff::new();
            }
            backoff.next_pause()
        })))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Rpc> {
        match self.call(RPCTypes::TransferLeader, request.into(), &option).await? {
            PeerReply::TakesOver(Ok(())) => Ok(Ok(())),
            PeerReply::TakesOver(Err(reason)) => {
                Err(RPCError::Network(NetworkError::from_string(reason)))
            }
            _ => Err(unexpected()),
        }
    }
}

fn unexpected() -> Rpc {
    RPCError::Network(NetworkError::from_string("an answer to another question"))
}
