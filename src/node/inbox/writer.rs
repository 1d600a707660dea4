//! The writer: it turns the deliveries since its last flush into segments, makes them durable, and only then answers.

use std::sync::Arc;
use std::time::Duration;

use cluster::codec::{self, EncodedList};
use cluster::durable::{self, Mark, WriteBatch};
use state::command::origin::Lane;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::record::{QuotaPosition, SegmentRecord, segment_key};
use super::{
    DurableSender, InboxPosition, InboxShared, LANES, MARK, QUOTA_JOURNAL, RecordStore,
    StoredSegment, WaitingDelivery,
};
use crate::planted::{self, Bug};

/// Most deliveries in one segment.
const SEGMENT_DELIVERIES_MAX: usize = 256;
/// Most bytes in one segment, not counting its last delivery. A segment must fit into one proposal.
const SEGMENT_BYTES_MAX: usize = 256 * 1024;
/// Deliveries stay in memory while fewer bytes than this wait, so that proposing them reads no disk. In a distant
/// region many small segments always wait for their commit.
const CACHED_BYTES_MAX: u64 = 4 << 20;
/// A flush costs as much as several deliveries. So after a write of this many, the writer pauses as long as the write took.
const BUSY_DELIVERIES: usize = 4;
/// There is no pause if this many wait.
const ENOUGH_DELIVERIES: usize = 32;
/// The longest pause.
const GATHER_MAX: Duration = Duration::from_millis(1);
/// If nothing else is written for this long, the writer stores the mark of committed segments and removes old ones.
const IDLE_WRITE: Duration = Duration::from_secs(1);
/// The least time between two marks of a busy inbox. A mark makes sled write the segments beside it again.
const MARK_PAUSE_MS: u64 = 50;
/// How often the writer checks for expired segments. Nothing else wakes it when time passes.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Gathers deliveries, writes and flushes them, and answers.
pub struct InboxWriter<S> {
    shared: Arc<InboxShared<S>>,
    waiting: mpsc::Receiver<WaitingDelivery>,
    /// The mark that `loss` reads. A simulated store has none.
    mark: Option<Mark<2>>,
}

/// Runs a writer on a thread of its own, until every handle of its inbox is dropped.
pub(super) fn run<S: RecordStore>(mut writer: InboxWriter<S>, mark: Mark<2>) {
    writer.mark = Some(mark);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.unwrap_or_else(|error| durable::halt("cannot start the inbox", &error));
    if let Err(error) = runtime.block_on(writer.write_all()) {
        durable::halt("the inbox cannot be written", &error);
    }
}

impl<S: RecordStore> InboxWriter<S> {
    pub(super) const fn new(
        shared: Arc<InboxShared<S>>,
        waiting: mpsc::Receiver<WaitingDelivery>,
    ) -> Self {
        Self { shared, waiting, mark: None }
    }

    /// Writes until every handle is dropped. After an error nothing may be answered any more.
    pub async fn write_all(mut self) -> Result<(), durable::DbError> {
        loop {
            let mut gathered = Gathered::default();
            match self.first().await {
                First::Delivery(first) => gathered.add(first),
                First::Time => {}
                First::End => break,
            }
            while gathered.has_room() {
                let Ok(next) = self.waiting.try_recv() else { break };
                gathered.add(next);
            }
            let (began, count) = (Instant::now(), gathered.count());
            write_once(&self.shared, self.mark.as_ref(), gathered)?;
            if count >= BUSY_DELIVERIES && self.waiting.len() < ENOUGH_DELIVERIES {
                // The thread has no other task, and tokio's timers are too coarse. A simulated write takes no time.
                std::thread::sleep(began.elapsed().min(GATHER_MAX));
            }
        }
        write_once(&self.shared, self.mark.as_ref(), Gathered::default())
    }

    /// Waits for the next delivery, or for the time of a write without one.
    async fn first(&mut self) -> First {
        let mut until = Instant::now() + self.rest();
        loop {
            tokio::select! {
                biased;
                first = self.waiting.recv() => return first.map_or(First::End, First::Delivery),
                () = self.shared.marked.notified() => {
                    until = until.min(Instant::now() + IDLE_WRITE);
                }
                () = tokio::time::sleep_until(until) => return First::Time,
            }
        }
    }

    fn rest(&self) -> Duration {
        let now = (self.shared.clock)();
        let queue = self.shared.queue();
        let waits = queue.mark_changed || queue.expired(now, self.shared.bounds.keep_ms).is_some();
        if waits { IDLE_WRITE } else { CHECK_INTERVAL }
    }
}

/// The event that ended the writer's wait.
enum First {
    Delivery(WaitingDelivery),
    Time,
    /// Every handle of the inbox is dropped.
    End,
}

/// The deliveries of one write.
#[derive(Default)]
struct Gathered {
    segments: Vec<NewSegment>,
    bytes: usize,
    /// The newest of their quota events.
    quota: Option<QuotaPosition>,
}

/// A segment that is not on the disk yet.
struct NewSegment {
    lane: Lane,
    list: EncodedList,
    keys: Vec<u64>,
    responders: Vec<DurableSender>,
}

impl Gathered {
    fn add(&mut self, WaitingDelivery { lane, bytes, key, quota, responder }: WaitingDelivery) {
        self.bytes += bytes.len();
        self.quota = self.quota.into_iter().chain(quota).max_by_key(|quota| quota.serial);
        if let Some(segment) = self.segments.iter_mut().find(|segment| segment.lane == lane) {
            segment.list.push(&bytes);
            segment.keys.push(key);
            segment.responders.push(responder);
            return;
        }
        let mut list = EncodedList::default();
        list.push(&bytes);
        self.segments.push(NewSegment { lane, list, keys: vec![key], responders: vec![responder] });
    }

    fn count(&self) -> usize {
        self.segments.iter().map(|segment| segment.keys.len()).sum()
    }

    fn has_room(&self) -> bool {
        let max = self.segments.iter().map(|segment| segment.keys.len()).max();
        max < Some(SEGMENT_DELIVERIES_MAX) && self.bytes < SEGMENT_BYTES_MAX
    }
}

fn write_once<S: RecordStore>(
    shared: &InboxShared<S>,
    mark: Option<&Mark<2>>,
    Gathered { segments, quota, .. }: Gathered,
) -> Result<(), durable::DbError> {
    let now = (shared.clock)();
    let (mut batch, mut written) = (WriteBatch::default(), Vec::new());
    for NewSegment { lane, list, mut keys, responders } in segments {
        let record = list.encode_in(&SegmentRecord { lane, written_ms: now, deliveries: vec![] });
        keys.sort_unstable();
        let segment = StoredSegment {
            id: shared.queue().take_id(),
            bytes: u64::try_from(record.len()).unwrap_or(0),
            written_ms: now,
            keys: keys.into(),
            cached: Some(Arc::new(list)),
            waiters: Vec::new(),
        };
        batch.insert(segment_key(segment.id), record);
        written.push((lane, segment, responders));
    }
    {
        let mut queue = shared.queue();
        let may_wait = !written.is_empty() && now.abs_diff(queue.marked_ms) < MARK_PAUSE_MS;
        if !may_wait && std::mem::take(&mut queue.mark_changed) {
            let marks = LANES.map(|lane| queue.lane(lane).mark);
            batch.put(MARK, &codec::encode(&marks));
            queue.marked_ms = now;
        }
        for id in queue.take_expired(now, shared.bounds.keep_ms) {
            batch.remove(&segment_key(id));
        }
    }
    if batch.is_empty() {
        return Ok(());
    }
    if let Some(quota) = quota {
        // The journal's position must be that of the events on the disk.
        batch.put(QUOTA_JOURNAL, &codec::encode(&quota));
        shared.db.write(batch)?;
    } else {
        shared.db.write_each(batch)?;
    }
    if !planted::has(Bug::SkipFlush) {
        let synced = shared.db.make_durable();
        if !planted::has(Bug::SyncErrorIgnored) {
            synced?;
        }
    }
    if let Some(mark) = mark {
        let lanes = LANES.map(|lane| {
            shared.queue().lane(lane).waiting.front().map(|segment| segment.written_ms)
        });
        let backlog = u64::try_from(shared.metrics.backlog.get()).unwrap_or(0);
        let new: u64 = written.iter().map(|(_, segment, _)| segment.count()).sum();
        mark.set([lanes.into_iter().flatten().fold(now, u64::min), backlog + new])?;
    }
    publish(shared, written);
    Ok(())
}

type Written = (Lane, StoredSegment, Vec<DurableSender>);

/// Answers the senders of durable segments, and offers these to the submitter.
fn publish<S>(shared: &InboxShared<S>, written: Vec<Written>) {
    for (lane, mut segment, responses) in written {
        shared.metrics.accepted.inc_by(segment.count());
        shared.metrics.backlog.inc_by(i64::try_from(segment.count()).unwrap_or(0));
        let mut queue = shared.queue();
        queue.waiting_bytes += segment.bytes;
        if queue.waiting_bytes > CACHED_BYTES_MAX {
            segment.cached = None;
        }
        let segments = queue.lane_mut(lane);
        segments.waiting.push_back(segment);
        let sequence = segments.committed + u64::try_from(segments.waiting.len()).unwrap_or(0);
        drop(queue);
        for response in responses {
            // A sender that has hung up will retry, and the delivery's key absorbs that.
            let _ = response.send(Ok(InboxPosition { lane, sequence }));
        }
    }
    shared.changed.send_modify(|n| *n += 1);
}
