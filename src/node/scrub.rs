//! Checks this node's files in the background, and repairs those that have another source.
//!
//! | damaged | repair |
//! | --- | --- |
//! | history | fetched from a peer, or written again if all needed records are readable |
//! | snapshot | written again from memory |
//! | inbox | salvaged at the next start: see `inbox::loss` |
//! | log | none: an operator decides, because the node would forget its votes |

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster::durable::DbError;
use cluster::{Member, Role};
use runtime::Backoff;
use runtime::clock::rfc3339;
use runtime::task::blocking;
use state::Command;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::inbox::Inbox;
use crate::metrics::NodeMetrics;
use crate::metrics::damage::StoreKind;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use crate::replica::history::History;
use crate::replica::{self, Frozen, repair};

/// The time from the start to the first scrub, and between two scrubs.
const FIRST_SCRUB: Duration = Duration::from_secs(10 * 60);
const SCRUB_EVERY: Duration = Duration::from_secs(6 * 60 * 60);
/// The time between two looks for damage that a reader has found.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Pauses between failed repairs.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
/// Timeout for a handover of leadership, and for a commit.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Checks and repairs the files of one node.
#[derive(Clone)]
pub struct Scrubber {
    /// The node's Raft part and replica.
    pub cluster: ClusterMember,
    pub inbox: Inbox,
    /// Receives the results.
    pub metrics: Arc<NodeMetrics>,
    /// Starts a scrub at once.
    pub requested: Arc<Notify>,
}

/// The progress with a damaged history.
struct HistoryRepair {
    /// False if this node's own records lack a movement.
    has_movements: bool,
    has_handed_over: bool,
    failures: u32,
    retry_at: Instant,
}

impl Scrubber {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let (mut scrub_at, mut progress) = (Instant::now() + FIRST_SCRUB, None);
        loop {
            self.report(StoreKind::Inbox, self.inbox.store().damage());
            if let Err(error) = Box::pin(self.follow_history(&mut progress)).await {
                tracing::warn!(%error, "the history is not repaired yet");
            }
            if timeout(CHECK_INTERVAL, self.requested.notified()).await.is_ok()
                || Instant::now() >= scrub_at
            {
                if let Err(error) = Box::pin(self.scrub()).await {
                    tracing::warn!(%error, "the scrub of this node's files is incomplete");
                }
                scrub_at = Instant::now() + SCRUB_EVERY;
            }
        }
    }

    /// Sets the damage of a store, and logs its beginning and its end.
    fn report(&self, store: StoreKind, damage: Option<String>) {
        let stores = &mut self.metrics.fitness.damage.lock().stores;
        match (stores.remove(&store), &damage) {
            (None, Some(reason)) => tracing::error!(?store, why = reason, "a store is damaged"),
            (Some(_), None) => tracing::info!(?store, "a store was repaired"),
            _ => {}
        }
        stores.extend(damage.map(|reason| (store, reason)));
    }

    fn replica(&self) -> (Frozen, History) {
        let replica = replica::read(&self.cluster.replica);
        (replica.freeze(), replica.history())
    }

    async fn scrub(&self) -> io::Result<()> {
        let this = self.clone();
        let stores = blocking(move || {
            let (Frozen { index, chain, .. }, history) = this.replica();
            let log = this.cluster.raft.repairs().scrub_log();
            let damage =
                log.as_ref().err().filter(|error| matches!(error, DbError::Corrupt { .. }));
            this.report(StoreKind::Log, damage.map(ToString::to_string));
            let inbox = this.inbox.store().scrub();
            if history.damage().is_none() {
                history.scrub(index, &chain).map_err(io::Error::other)?;
            }
            log.and(inbox).map_err(io::Error::other)
        });
        let stores = stores.await?;
        if !self.scrub_snapshot().await? {
            // Raft writes a snapshot only if an entry was applied since the last one.
            let tick = self.cluster.propose(&Command::Tick, TIMEOUT).await;
            let index = tick.map_err(io::Error::other)?.index;
            while self.cluster.raft.snapshot().await.map_err(io::Error::other)? < index {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            self.scrub_snapshot().await?;
        }
        stores.inspect(|()| tracing::info!("the scrub of this node's files is done"))
    }

    /// Returns true if the snapshot is whole.
    async fn scrub_snapshot(&self) -> io::Result<bool> {
        let repairs = self.cluster.raft.repairs();
        let checked = blocking(move || repairs.scrub_snapshot()).await?;
        self.report(StoreKind::Snapshot, checked.as_ref().err().map(ToString::to_string));
        Ok(checked.is_ok())
    }

    /// Reports the damage of the history, and tries a repair if one is due.
    async fn follow_history(&self, progress: &mut Option<HistoryRepair>) -> io::Result<()> {
        let damage = replica::read(&self.cluster.replica).history().damage();
        let Some(reason) = damage else {
            *progress = None;
            self.report(StoreKind::History, None);
            return Ok(());
        };
        let repair = match progress {
            Some(repair) => repair,
            None => progress.insert(self.assess(&reason).await?),
        };
        if Instant::now() < repair.retry_at {
            return Ok(());
        }
        let repaired = self.repair(repair).await;
        repair.retry_at = Instant::now() + RETRIES.delay(repair.failures);
        repair.failures = repair.failures.saturating_add(1);
        if repaired? {
            *progress = None;
            self.report(StoreKind::History, None);
        }
        Ok(())
    }

    /// Finds and reports the extent of the loss.
    async fn assess(&self, reason: &str) -> io::Result<HistoryRepair> {
        let (Frozen { index, chain, .. }, history) = self.replica();
        let found = blocking(move || history.follow_chain(index)).await?;
        let has_movements = found.ends_with(&chain).is_ok();
        let loss = match found.time.map(rfc3339) {
            _ if has_movements => "bodies of messages or dead letters may be lost".into(),
            Some(time) => {
                format!("movements after the first {} are lost, from {time} on", found.movements)
            }
            None => "movements are lost from the first one on".into(),
        };
        self.report(StoreKind::History, Some(format!("{loss}: {reason}")));
        Ok(HistoryRepair {
            has_movements,
            has_handed_over: false,
            failures: 0,
            retry_at: Instant::now(),
        })
    }

    /// Tries each source of a whole history. Returns false if there is none.
    async fn repair(&self, progress: &mut HistoryRepair) -> io::Result<bool> {
        let status = self.cluster.status();
        let mut peers = status.members;
        peers.retain(|peer| peer.reachable && peer.member.id != status.id);
        // A leader answers no proposal during the pause.
        if status.role == Role::Leader
            && let Some(heir) =
                peers.iter().filter(|status| status.voter).max_by_key(|status| status.matched)
            && !std::mem::replace(&mut progress.has_handed_over, true)
        {
            let _ = timeout(TIMEOUT, self.cluster.raft.transfer_leadership(heir.member.id)).await;
        }
        let peers: Vec<_> = peers.into_iter().map(|status| Some(status.member)).collect();
        let mut outcome = Ok(false);
        for source in peers.into_iter().chain(progress.has_movements.then_some(None)) {
            outcome = self.replace_history(source).await.map(|()| true);
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    /// Replaces the history by that of a peer, or else by its own readable records.
    async fn replace_history(&self, peer: Option<Member>) -> io::Result<()> {
        let (repairs, shared) = (self.cluster.raft.repairs(), Arc::clone(&self.cluster.replica));
        let pause = repairs.pause().await;
        let index = replica::read(&shared).index();
        let mut stream = None;
        if let Some(peer) = peer {
            let failed = |error| io::Error::other(format!("node {} sent none: {error}", peer.id));
            stream = Some(repairs.fetch(&peer, index).await.map_err(failed)?);
        }
        let replaced = blocking(move || {
            let _pause = pause;
            match stream {
                Some(mut stream) => repair::from_peer(&shared, &mut stream),
                None => repair::from_itself(&shared),
            }
        });
        replaced.await?.map_err(io::Error::other)
    }
}
