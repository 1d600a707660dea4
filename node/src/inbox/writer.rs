//! The writer: it turns the deliveries since its last flush into segments, makes them durable, and only then answers.

use std::sync::Arc;
use std::time::Duration;

use cluster::codec;
use cluster::durable::{self, WriteBatch};
use state::command::{Delivery, Fact};
use state::erp::ErpFact;
use state::order::{LineImage, OrderTraits};
use state::origin::Lane;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::record::{SegmentRecord, segment_key};
use super::{
    Answer, BOOK, InboxPosition, InboxShared, LANES, MARK, RecordStore, StoredSegment,
    WaitingDelivery, beginnings,
};
use crate::planted::{self, Bug};

/// Most deliveries in one segment.
const SEGMENT_DELIVERIES_MAX: usize = 256;
/// Most bytes in one segment, not counting its last delivery. A segment must fit into one proposal.
const SEGMENT_BYTES_MAX: usize = 256 * 1024;
/// Estimated bytes of a delivery without its facts, of a line without its names, and of a message without its body.
const DELIVERY_BYTES: usize = 128;
const LINE_BYTES: usize = 16;
const MESSAGE_BYTES: usize = 48;
/// Deliveries stay in memory while fewer bytes than this wait, so that proposing them reads no disk. In a distant
/// region many small segments always wait for their commit.
const CACHED_BYTES_MAX: u64 = 4 << 20;
/// If nothing else is written for this long, the writer stores the mark of committed segments and removes old ones.
const IDLE_WRITE: Duration = Duration::from_secs(1);
/// How often the writer checks for expired segments. Nothing else wakes it when time passes.
const LOOK: Duration = Duration::from_secs(60);

/// Gathers deliveries, writes and flushes them, and answers.
pub struct InboxWriter<S> {
    shared: Arc<InboxShared<S>>,
    waiting: mpsc::Receiver<WaitingDelivery>,
}

/// Runs a writer on a thread of its own, until every handle of its inbox is dropped.
pub(super) fn run<S: RecordStore>(writer: InboxWriter<S>) {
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
        Self { shared, waiting }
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
            write_once(&self.shared, gathered)?;
        }
        write_once(&self.shared, Gathered::default())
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
        if waits { IDLE_WRITE } else { LOOK }
    }
}

/// The event that ended the writer's wait.
enum First {
    Delivery(WaitingDelivery),
    Time,
    /// Every handle of the inbox is dropped.
    End,
}

#[derive(Default)]
struct Gathered {
    lanes: [(Vec<Delivery>, Vec<Answer>); 2],
    bytes: usize,
}

impl Gathered {
    fn add(&mut self, waiting: WaitingDelivery) {
        self.bytes += size(&waiting.delivery);
        let [urgent, normal] = &mut self.lanes;
        let (deliveries, answers) = match waiting.lane {
            Lane::Urgent => urgent,
            Lane::Normal => normal,
        };
        deliveries.push(waiting.delivery);
        answers.push(waiting.answer);
    }

    fn has_room(&self) -> bool {
        let most = self.lanes.iter().map(|(deliveries, _)| deliveries.len()).max();
        most < Some(SEGMENT_DELIVERIES_MAX) && self.bytes < SEGMENT_BYTES_MAX
    }
}

/// Estimates the bytes that a delivery takes in its segment. The estimate is never far too low.
pub(crate) fn size(delivery: &Delivery) -> usize {
    let text = |text: &Option<String>| text.as_ref().map_or(0, String::len);
    let fact = |fact: &Fact| -> usize {
        match fact {
            Fact::Dead { reason, body } => reason.len() + body.len(),
            Fact::Image { lines, traits, .. } => image_size(lines, traits.as_deref()),
            Fact::Erp(fact) => erp_size(fact),
            Fact::Catalogue(fact) => cluster::codec::encode(fact).len(),
            Fact::Remaining { lines, .. } => {
                lines.iter().map(|of| of.line.len() + LINE_BYTES).sum()
            }
            Fact::Removals { lines, .. } => {
                let names = lines.iter().map(|line| {
                    line.id.len() + line.line.len() + text(&line.listing) + text(&line.sku)
                });
                names.map(|bytes| bytes + LINE_BYTES).sum()
            }
            Fact::Listed { listing, sku, .. } => listing.len() + sku.len() + LINE_BYTES,
            Fact::Shown { listing, sku, location, .. } => {
                listing.len() + text(sku) + text(location) + LINE_BYTES
            }
            Fact::Moved(moved) => {
                let names = [&moved.listing, &moved.sku, &moved.location, &moved.to_location];
                let names: usize = names.into_iter().map(text).sum();
                moved.id.len() + names + text(&moved.reference) + LINE_BYTES
            }
            Fact::Reload { order, .. } | Fact::Fetched { order, .. } | Fact::Unplaced { order } => {
                order.len() + LINE_BYTES
            }
            Fact::Held(unpaid) => {
                unpaid.lines.iter().map(|of| text(&of.listing) + text(&of.sku) + LINE_BYTES).sum()
            }
            Fact::Polled { .. } | Fact::Looked { .. } => LINE_BYTES,
            Fact::Places(places) => {
                places.iter().map(|(id, place)| id.len() + place.len() + LINE_BYTES).sum()
            }
            Fact::Assigned { order, units, .. } => {
                let units = units.iter().map(|of| of.line.len() + of.place.len() + LINE_BYTES);
                order.len() + units.sum::<usize>()
            }
            Fact::Escrow(event) => event.what.len(),
        }
    };
    let facts: usize = delivery.facts.iter().map(fact).sum();
    let publish = delivery.publish.iter().map(|(topic, message)| {
        topic.len() + text(&message.key) + message.body.len() + MESSAGE_BYTES
    });
    DELIVERY_BYTES + delivery.raw.len() + facts + publish.sum::<usize>()
}

fn text(text: Option<&String>) -> usize {
    text.map_or(0, String::len)
}

fn image_size(lines: &[LineImage], traits: Option<&OrderTraits>) -> usize {
    let erp = traits.and_then(|traits| traits.erp.as_ref());
    let lines = lines.iter().chain(erp.into_iter().flat_map(|erp| &erp.order.ordered));
    let lines = lines.map(|of| of.id.len() + text(of.listing.as_ref()) + text(of.sku.as_ref()));
    let originals = traits.into_iter().flat_map(|traits| &traits.originals);
    let originals = originals.map(|of| of.number.len() + of.source.len());
    let places = erp.into_iter().flat_map(|erp| {
        let moves = erp.moves.iter().map(|of| of.id.len() + of.line.len() + of.location.len());
        moves.chain(erp.locations.iter().map(|of| of.line.len() + of.location.len()))
    });
    lines.chain(originals).chain(places).map(|bytes| bytes + LINE_BYTES).sum()
}

fn erp_size(fact: &ErpFact) -> usize {
    match fact {
        ErpFact::Copy { lines, traits, .. } => image_size(lines, Some(traits)),
        ErpFact::OnHand { rows, .. } => {
            let rows =
                rows.iter().map(|of| of.listing.len() + text(of.sku.as_ref()) + of.location.len());
            rows.map(|bytes| bytes + LINE_BYTES).sum()
        }
        ErpFact::Delivers(_) => LINE_BYTES,
        ErpFact::Delivered(report) => {
            let lines = report.due.iter().chain(&report.sent);
            let lines = lines.map(|of| of.sku.len() + of.location.len() + LINE_BYTES);
            text(report.waits.as_ref()) + LINE_BYTES + lines.sum::<usize>()
        }
    }
}

/// A segment that is ready for the disk.
struct EncodedSegment {
    lane: Lane,
    deliveries: Vec<Delivery>,
    /// The encoded deliveries. They are proposed as they are.
    list: Vec<u8>,
    /// The encoded [`SegmentRecord`].
    record: Vec<u8>,
    answers: Vec<Answer>,
}

fn write_once<S: RecordStore>(
    shared: &InboxShared<S>,
    gathered: Gathered,
) -> Result<(), durable::DbError> {
    let now = (shared.clock)();
    // Encode before locking the queue: every webhook needs that lock.
    let filled = LANES.into_iter().zip(gathered.lanes).filter(|(_, (d, _))| !d.is_empty());
    let encoded: Vec<_> = filled
        .map(|(lane, (deliveries, answers))| {
            let (list, empty) = (codec::encode(&deliveries), Vec::new());
            let record = SegmentRecord { lane, written_ms: now, deliveries: empty };
            let record = codec::encode_with_list(&record, &list);
            EncodedSegment { lane, deliveries, list, record, answers }
        })
        .collect();
    let mut batch = WriteBatch::default();
    let events =
        encoded.iter().flat_map(|segment| &segment.deliveries).flat_map(super::found::quota_events);
    if let Some(event) = events.max_by_key(|event| event.serial) {
        batch.put(BOOK, &codec::encode(&(event.holder.book, event.serial)));
    }
    // The deliveries are freed after the answers.
    let (mut written, mut spent) = (Vec::new(), Vec::new());
    {
        let mut queue = shared.queue();
        for EncodedSegment { lane, deliveries, list, record, answers } in encoded {
            let id = queue.next_id;
            queue.next_id += 1;
            batch.put(&segment_key(id), &record);
            let segment = StoredSegment {
                id,
                bytes: u64::try_from(record.len()).unwrap_or(0),
                written_ms: now,
                keys: beginnings(&deliveries),
                cached: Some(Arc::new(list)),
                waiters: Vec::new(),
            };
            written.push((lane, segment, answers));
            spent.push(deliveries);
        }
        if std::mem::take(&mut queue.mark_changed) {
            let marks = LANES.map(|lane| queue.lane(lane).mark);
            batch.put(MARK, &codec::encode(&marks));
        }
        for id in queue.take_expired(now, shared.bounds.keep_ms) {
            batch.remove(&segment_key(id));
        }
    }
    if batch.is_empty() {
        return Ok(());
    }
    shared.db.write(batch)?;
    if !planted::has(Bug::SkipFlush) {
        let synced = shared.db.make_durable();
        if !planted::has(Bug::SyncErrorIgnored) {
            synced?;
        }
    }
    publish(shared, written);
    Ok(())
}

type Written = (Lane, StoredSegment, Vec<Answer>);

/// Answers the senders of durable segments, and offers these to the submitter.
fn publish<S>(shared: &InboxShared<S>, written: Vec<Written>) {
    for (lane, mut segment, answers) in written {
        shared.measures.accepted.inc_by(segment.count());
        shared.measures.backlog.inc_by(i64::try_from(segment.count()).unwrap_or(0));
        let mut queue = shared.queue();
        queue.waiting_bytes += segment.bytes;
        if queue.waiting_bytes > CACHED_BYTES_MAX {
            segment.cached = None;
        }
        let segments = queue.lane_mut(lane);
        segments.waiting.push_back(segment);
        let sequence = segments.agreed + u64::try_from(segments.waiting.len()).unwrap_or(0);
        drop(queue);
        for answer in answers {
            // A sender that has hung up will retry, and the delivery's key absorbs that.
            let _ = answer.send(Ok(InboxPosition { lane, sequence }));
        }
    }
    shared.changed.send_modify(|n| *n += 1);
}
