//! The inbox: deliveries that this node has answered with 200, on its own disk until the cluster has committed them.
//!
//! One thread writes. All deliveries since its last flush become one segment for each lane, with one flush. Only
//! then are the senders answered. Each process start numbers its segments anew, under a random incarnation. So neither an
//! empty inbox nor a disk that was restored from an older image can reuse a number that the cluster has seen.
//!
//! | modules | job |
//! | --- | --- |
//! | `delivery`, `accept` | turn an authentic request into a delivery; accept it, and wait for the disk or the commit |
//! | `writer` | writes deliveries to the disk, and answers |
//! | `record`, `store` | the form of a segment on the disk, and the interface to the disk |
//! | `submit` | proposes segments to the cluster, in order |
//! | `deferred` | delivers the facts that an earlier release has set aside |
//! | `found` | reads what the last process left |
//! | `loss` | salvages a damaged store, and records the time that it may lack |

pub mod accept;
pub mod deferred;
pub mod delivery;
mod found;
mod loss;
mod record;
mod store;
pub mod submit;
mod writer;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cluster::codec::EncodedList;
use cluster::durable::{self, Db};
use cluster::{Clock, codec};
use parking_lot::{Mutex, MutexGuard};
use state::Key;
use state::command::origin::{Lane, Origin};
use state::command::{Command, Delivery, Segment};
use state::machine::tables::LimitUse;
use state::stock::escrow::events::QuotaEvent;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::metrics::NodeMetrics;
use crate::planted::{self, Bug};
use runtime::clock;

pub use loss::InboxLoss;
use record::{QuotaPosition, SegmentRecord, segment_key};
pub use store::RecordStore;
pub(crate) use writer::InboxWriter;

/// Most deliveries that wait between the listener and the writer.
const WAITING_MAX: usize = 4096;
/// Most bytes that are kept after their commit, however young.
const RETAINED_BYTES_MAX: u64 = 256 << 20;
/// Old segments removed with one write. Removing thousands at once stalls the store.
const REMOVED_PER_WRITE: usize = 4;
/// How long the disk is taken to have room, before the system is asked again.
const FREE_SPACE_CACHE_MS: u64 = 5;

const LANES: [Lane; 2] = [Lane::Urgent, Lane::Normal];
const MARK: &[u8] = &[2];
/// Key of this disk's quota journal: its name and its newest serial.
const QUOTA_JOURNAL: &[u8] = &[3];

/// Position of a delivery in the inbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InboxPosition {
    pub lane: Lane,
    /// The number of the segment in its lane.
    pub sequence: u64,
}

/// A segment that waits for its commit.
pub struct Written {
    /// When it became durable, by this node's clock.
    pub durable_ms: u64,
    pub deliveries: Vec<Delivery>,
}

/// Why nothing can be made durable now.
#[derive(Debug, thiserror::Error)]
pub enum InboxError {
    /// Too many bytes wait for their commit.
    #[error("the inbox is at its bound")]
    Full,
    /// The disk is nearly full.
    #[error("the disk is nearly full")]
    Disk,
    /// The node is stopping.
    #[error("the node is shutting down")]
    Stopping,
}

#[derive(Clone, Copy, Debug)]
pub struct InboxLimits {
    /// Most bytes that may wait for their commit.
    pub waiting_bytes: u64,
    /// How long segments are kept after their commit.
    pub keep_ms: u64,
    /// Free bytes that must remain on the disk.
    pub free_disk: u64,
}

/// A handle of the inbox. Cheap to clone.
#[derive(Clone)]
pub struct Inbox<S = Db> {
    origin: Origin,
    writer: mpsc::Sender<WaitingDelivery>,
    shared: Arc<InboxShared<S>>,
}

struct WaitingDelivery {
    lane: Lane,
    /// The encoded delivery. It is stored and proposed as it is.
    bytes: Vec<u8>,
    /// The first 8 bytes of its key.
    key: u64,
    /// Its newest quota event.
    quota: Option<QuotaPosition>,
    responder: DurableSender,
}

/// Tells a waiting sender that its delivery is durable.
type DurableSender = oneshot::Sender<Result<InboxPosition, InboxError>>;

struct InboxShared<S> {
    db: S,
    bounds: InboxLimits,
    queue: Mutex<SegmentQueue>,
    /// Counts writes and commits, to wake the submitter.
    changed: watch::Sender<u64>,
    /// Wakes the writer when segments were committed.
    marked: Notify,
    /// When the disk was last found to have room.
    had_room_ms: AtomicU64,
    clock: Clock,
    metrics: Arc<NodeMetrics>,
}

/// Segments of both lanes: those that wait for their commit, and those that are kept after it.
#[derive(Default)]
struct SegmentQueue {
    lanes: [Segments; 2],
    /// Bytes of all segments that wait for their commit.
    waiting_bytes: u64,
    /// Committed segments that are still kept: id, bytes, time of writing.
    retained: VecDeque<(u64, u64, u64)>,
    /// Bytes of the segments in `retained`.
    retained_bytes: u64,
    /// True if segments were committed since the disk last stored the marks.
    mark_changed: bool,
    /// When the marks were last stored.
    marked_ms: u64,
    /// The id of the next segment. It grows over both lanes and all process starts.
    next_id: u64,
    recorded: Recorded,
}

/// Data about this node's quotas that the disk held when it was opened.
#[derive(Default)]
struct Recorded {
    /// Name of the quota journal, drawn at random for a new disk. A new name tells the cluster that the old journal is
    /// lost.
    journal: u64,
    /// The newest serial that was ever written.
    issued: u64,
    /// The quota events that the disk still holds.
    events: Vec<QuotaEvent>,
}

#[derive(Default)]
struct Segments {
    /// Segments that wait for their commit, in order. The first has the number `agreed + 1`.
    waiting: VecDeque<StoredSegment>,
    /// The last committed number.
    committed: u64,
    /// The id of the last committed segment, in any incarnation. This is what the disk stores.
    mark: u64,
}

impl Segments {
    /// Index of a segment among those that wait.
    fn position(&self, sequence: u64) -> Option<usize> {
        sequence.checked_sub(self.committed + 1).and_then(|before| usize::try_from(before).ok())
    }
}

struct StoredSegment {
    /// Its key on the disk.
    id: u64,
    bytes: u64,
    written_ms: u64,
    /// The first 8 bytes of its deliveries' keys, sorted. A search by key so reads no other segment.
    keys: Box<[u64]>,
    /// Its encoded deliveries, while few bytes wait for their commit. Otherwise they are read from the disk.
    cached: Option<Arc<EncodedList>>,
    /// Wakes those who wait for its commit.
    waiters: Vec<oneshot::Sender<()>>,
}

impl StoredSegment {
    /// The number of its deliveries.
    fn count(&self) -> u64 {
        u64::try_from(self.keys.len()).unwrap_or(0)
    }
}

fn beginning(key: &Key) -> u64 {
    key.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

impl Inbox {
    /// Opens the inbox in a directory and starts its writer. Segments that were not committed when the process ended
    /// are proposed again, under a new incarnation.
    pub fn open(
        dir: &Path,
        node: u64,
        bounds: InboxLimits,
        metrics: Arc<NodeMetrics>,
    ) -> Result<Self, durable::DbError> {
        let (db, mark, loss) = loss::open(dir)?;
        metrics.fitness.damage.lock().inbox_loss = loss;
        db.observe_syncs(metrics.syncs("inbox"));
        let mut incarnation = [0; 8];
        getrandom::fill(&mut incarnation).unwrap_or_else(|error| {
            durable::halt("cannot draw a random incarnation", &std::io::Error::other(error))
        });
        let origin = Origin { node, incarnation: u64::from_le_bytes(incarnation) };
        let (inbox, writer) = Self::over(db, origin, bounds, Arc::new(clock::now_ms), metrics)?;
        std::thread::Builder::new()
            .name("inbox".into())
            .spawn(move || writer::run(writer, mark))
            .unwrap_or_else(|error| durable::halt("cannot start the inbox", &error));
        Ok(inbox)
    }

    pub(crate) fn store(&self) -> &Db {
        &self.shared.db
    }
}

impl<S: RecordStore> Inbox<S> {
    /// Creates an inbox on a store, and its writer. The writer must run, or nothing is accepted.
    pub fn over(
        db: S,
        origin: Origin,
        bounds: InboxLimits,
        clock: Clock,
        metrics: Arc<NodeMetrics>,
    ) -> Result<(Self, InboxWriter<S>), durable::DbError> {
        let same = planted::has(Bug::SameIncarnation);
        let origin = if same { Origin { incarnation: 1, ..origin } } else { origin };
        let queue = found::read(&db, origin.incarnation)?;
        let backlog: u64 =
            queue.lanes.iter().flat_map(|l| &l.waiting).map(StoredSegment::count).sum();
        metrics.backlog.set(i64::try_from(backlog).unwrap_or(i64::MAX));
        let (writer, waiting) = mpsc::channel(WAITING_MAX);
        let queue = Mutex::new(queue);
        let changed = watch::Sender::new(0);
        let shared = Arc::new(InboxShared {
            db,
            bounds,
            queue,
            changed,
            marked: Notify::new(),
            had_room_ms: AtomicU64::new(u64::MAX),
            clock,
            metrics,
        });
        let of_writer = InboxWriter::new(Arc::clone(&shared), waiting);
        Ok((Self { origin, writer, shared }, of_writer))
    }

    /// The origin under which this inbox numbers its segments.
    #[must_use]
    pub const fn origin(&self) -> Origin {
        self.origin
    }

    /// The name of this disk's quota journal.
    #[must_use]
    pub fn journal_id(&self) -> u64 {
        self.shared.queue().recorded.journal
    }

    /// Returns the newest serial of quota events and the events that the disk held. Only the first call returns events.
    pub(crate) fn take_events(&self) -> (u64, Vec<QuotaEvent>) {
        let mut queue = self.shared.queue();
        (queue.recorded.issued, std::mem::take(&mut queue.recorded.events))
    }

    /// Makes a delivery durable. When this returns, it survives a power loss.
    pub async fn accept(
        &self,
        lane: Lane,
        delivery: Delivery,
    ) -> Result<InboxPosition, InboxError> {
        let written = self.put(lane, &delivery)?;
        drop(delivery);
        written.await.unwrap_or(Err(InboxError::Stopping))
    }

    /// Queues a delivery behind all earlier ones. The receiver gets its place once it is durable.
    pub(crate) fn put(
        &self,
        lane: Lane,
        delivery: &Delivery,
    ) -> Result<oneshot::Receiver<Result<InboxPosition, InboxError>>, InboxError> {
        self.ready()?;
        let quota = found::quota_events(delivery).max_by_key(|event| event.serial);
        let quota =
            quota.map(|event| QuotaPosition { journal: event.holder.book, serial: event.serial });
        let bytes = codec::encode(delivery);
        let (responder, receiver) = oneshot::channel();
        let waiting =
            WaitingDelivery { lane, bytes, key: beginning(&delivery.key), quota, responder };
        self.writer.try_send(waiting).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => InboxError::Full,
            mpsc::error::TrySendError::Closed(_) => InboxError::Stopping,
        })?;
        Ok(receiver)
    }

    /// The bytes that wait for their commit, and their limit.
    #[must_use]
    pub fn limit(&self) -> LimitUse {
        let waiting = self.shared.queue().waiting_bytes;
        LimitUse::new("inbox_bytes", waiting, self.shared.bounds.waiting_bytes)
    }

    /// Returns an error if no delivery could be accepted now.
    pub fn ready(&self) -> Result<(), InboxError> {
        if self.shared.queue().waiting_bytes >= self.shared.bounds.waiting_bytes {
            return Err(InboxError::Full);
        }
        let (now, had_room) = ((self.shared.clock)(), &self.shared.had_room_ms);
        if now.abs_diff(had_room.load(Ordering::Relaxed)) < FREE_SPACE_CACHE_MS {
            return Ok(());
        } else if self.shared.db.free_bytes() < self.shared.bounds.free_disk {
            return Err(InboxError::Disk);
        }
        had_room.store(now, Ordering::Relaxed);
        Ok(())
    }

    /// Waits until a segment is committed.
    pub async fn wait_committed(&self, position: InboxPosition) {
        let committed = {
            let mut queue = self.shared.queue();
            let lane = queue.lane_mut(position.lane);
            let segment = lane.position(position.sequence).and_then(|at| lane.waiting.get_mut(at));
            let Some(segment) = segment else { return };
            let (waiter, committed) = oneshot::channel();
            segment.waiters.push(waiter);
            committed
        };
        // The sender is dropped with its segment when that is committed.
        let _ = committed.await;
    }

    /// The last committed number of a lane.
    #[must_use]
    pub fn last_committed(&self, lane: Lane) -> u64 {
        self.shared.queue().lane(lane).committed
    }

    /// The last number of a lane that was assigned.
    #[must_use]
    pub fn last_written(&self, lane: Lane) -> u64 {
        let queue = self.shared.queue();
        let lane = queue.lane(lane);
        lane.committed + u64::try_from(lane.waiting.len()).unwrap_or(0)
    }

    /// The size in bytes of a segment that waits for its commit.
    #[must_use]
    pub fn bytes(&self, position: InboxPosition) -> u64 {
        self.waiting(position, |segment| segment.bytes).unwrap_or(0)
    }

    /// The deliveries of a segment that waits for its commit, and when they became durable.
    pub fn read(&self, position: InboxPosition) -> Result<Option<Written>, durable::DbError> {
        let Some(id) = self.waiting(position, |segment| segment.id) else { return Ok(None) };
        let Some(bytes) = self.shared.db.get(&segment_key(id))? else { return Ok(None) };
        let SegmentRecord { written_ms, deliveries, .. } = decode(&self.shared.db, id, &bytes)?;
        Ok(Some(Written { durable_ms: written_ms, deliveries }))
    }

    /// The encoded command that proposes a segment which waits for its commit.
    pub fn command(&self, position: InboxPosition) -> Result<Option<Vec<u8>>, durable::DbError> {
        let command = |durable_ms, deliveries| {
            let InboxPosition { lane, sequence } = position;
            Command::Segment(Segment {
                origin: self.origin,
                lane,
                sequence,
                durable_ms,
                deliveries,
            })
        };
        let cached = self.waiting(position, |segment| (segment.written_ms, segment.cached.clone()));
        if let Some((durable_ms, Some(list))) = cached {
            return Ok(Some(list.encode_in(&command(durable_ms, Vec::new()))));
        }
        Ok(self
            .read(position)?
            .map(|written| codec::encode(&command(written.durable_ms, written.deliveries))))
    }

    /// Looks at a segment that waits for its commit.
    fn waiting<T>(
        &self,
        position: InboxPosition,
        read: impl FnOnce(&StoredSegment) -> T,
    ) -> Option<T> {
        let queue = self.shared.queue();
        let lane = queue.lane(position.lane);
        lane.waiting.get(lane.position(position.sequence)?).map(read)
    }

    /// Returns when a delivery that waits for its commit was received and when it became durable. Reads only the
    /// segment that holds it, however many wait.
    pub fn find(&self, key: &Key) -> Result<Option<(u64, u64)>, durable::DbError> {
        for position in self.positions(beginning(key)) {
            let Some(written) = self.read(position)? else { continue };
            let found = written.deliveries.iter().find(|delivery| delivery.key == *key);
            if let Some(found) = found {
                return Ok(Some((found.received_ms, written.durable_ms)));
            }
        }
        Ok(None)
    }

    /// The segments that have a key with these first 8 bytes.
    fn positions(&self, beginning: u64) -> Vec<InboxPosition> {
        let queue = self.shared.queue();
        let of_lane = |lane| {
            let segments = queue.lane(lane);
            let numbered = (segments.committed + 1..).zip(&segments.waiting);
            let found = numbered.filter(|(_, one)| one.keys.binary_search(&beginning).is_ok());
            found.map(move |(sequence, _)| InboxPosition { lane, sequence })
        };
        LANES.into_iter().flat_map(of_lane).collect()
    }

    /// Marks all segments of a lane as committed, up to and including this place.
    pub fn mark_committed(&self, position: InboxPosition) {
        let mut queue = self.shared.queue();
        let mut done = Vec::new();
        let lane = queue.lane_mut(position.lane);
        while lane.committed < position.sequence {
            let Some(segment) = lane.waiting.pop_front() else { break };
            lane.committed += 1;
            lane.mark = segment.id;
            done.push(segment);
        }
        for segment in done {
            queue.waiting_bytes = queue.waiting_bytes.saturating_sub(segment.bytes);
            queue.keep(segment.id, segment.bytes, segment.written_ms);
            queue.mark_changed = true;
            self.shared.metrics.backlog.dec_by(i64::try_from(segment.count()).unwrap_or(0));
            for waiter in segment.waiters {
                // A sender that has hung up will retry.
                let _ = waiter.send(());
            }
        }
        drop(queue);
        self.shared.marked.notify_one();
        self.shared.changed.send_modify(|n| *n += 1);
    }

    /// Changes whenever a segment is written or committed.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.shared.changed.subscribe()
    }
}

impl<S> InboxShared<S> {
    fn queue(&self) -> MutexGuard<'_, SegmentQueue> {
        self.queue.lock()
    }
}

impl SegmentQueue {
    const fn lane(&self, lane: Lane) -> &Segments {
        let [urgent, normal] = &self.lanes;
        match lane {
            Lane::Urgent => urgent,
            Lane::Normal => normal,
        }
    }

    const fn lane_mut(&mut self, lane: Lane) -> &mut Segments {
        let [urgent, normal] = &mut self.lanes;
        match lane {
            Lane::Urgent => urgent,
            Lane::Normal => normal,
        }
    }

    const fn take_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }

    fn keep(&mut self, id: u64, bytes: u64, written_ms: u64) {
        self.retained.push_back((id, bytes, written_ms));
        self.retained_bytes += bytes;
    }

    /// The oldest kept segment, if it may be removed.
    fn expired(&self, now: u64, keep_ms: u64) -> Option<(u64, u64, u64)> {
        let too_many = self.retained_bytes > RETAINED_BYTES_MAX;
        let may_go =
            |retained: &(u64, u64, u64)| too_many || retained.2.saturating_add(keep_ms) < now;
        self.retained.front().copied().filter(may_go)
    }

    /// Takes out old segments that may be removed, a few at a time.
    fn take_expired(&mut self, now: u64, keep_ms: u64) -> Vec<u64> {
        let mut expired = Vec::new();
        while expired.len() < REMOVED_PER_WRITE
            && let Some((id, bytes, _)) = self.expired(now, keep_ms)
        {
            self.retained.pop_front();
            self.retained_bytes -= bytes;
            expired.push(id);
        }
        expired
    }
}

fn decode<S: RecordStore>(
    db: &S,
    id: u64,
    bytes: &[u8],
) -> Result<SegmentRecord, durable::DbError> {
    record::read(bytes).map_err(|error| db.corrupt(format!("segment {id}: {error}")))
}

#[cfg(test)]
mod tests;
