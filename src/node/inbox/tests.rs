use std::sync::atomic::AtomicUsize;

use cluster::durable::{DbError, KeyValue, RecordSize, WriteBatch};

use super::*;
use connectors::key;

/// A store that counts how often a record is read.
#[derive(Clone)]
struct Counted {
    db: Db,
    read: Arc<AtomicUsize>,
}

impl RecordStore for Counted {
    fn write(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.db.write(batch)
    }

    fn write_each(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.db.write_each(batch)
    }

    fn make_durable(&self) -> Result<(), DbError> {
        self.db.make_durable()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        self.read.fetch_add(1, Ordering::Relaxed);
        self.db.get(key)
    }

    fn range(&self, from: &[u8], to: &[u8]) -> impl Iterator<Item = Result<KeyValue, DbError>> {
        self.db.range(from, to)
    }

    fn free_bytes(&self) -> u64 {
        u64::MAX
    }

    fn corrupt(&self, what: String) -> DbError {
        RecordStore::corrupt(&self.db, what)
    }
}

// A search for an unknown delivery would otherwise read everything that waits. In a region that is cut off, that is
// hundreds of megabytes for each request.
#[tokio::test]
async fn whoever_looks_for_a_delivery_reads_one_segment() {
    let dir = tempfile::tempdir().unwrap();
    let db =
        Counted { db: Db::open(dir.path(), RecordSize::Medium).unwrap(), read: Arc::default() };
    let read = Arc::clone(&db.read);
    let bounds = InboxLimits { waiting_bytes: 1 << 30, keep_ms: 1 << 20, free_disk: 0 };
    let clock: Clock = Arc::new(|| 7);
    let open = |incarnation| {
        let origin = Origin { node: 1, incarnation };
        let metrics = Arc::new(NodeMetrics::new());
        Inbox::over(db.clone(), origin, bounds, Arc::clone(&clock), metrics).unwrap()
    };
    let name = |n: u64| format!("d{n}");
    let (inbox, writer) = open(1);
    let written = tokio::spawn(writer.write_all());
    for n in 0..100 {
        let key = key(name(n).as_bytes());
        let delivery = Delivery { key, id: name(n), received_ms: n, ..Delivery::default() };
        let lane = if n % 3 == 0 { Lane::Normal } else { Lane::Urgent };
        inbox.accept(lane, delivery).await.unwrap();
    }
    let looked = |inbox: &Inbox<Counted>, name: &str| {
        let before = read.load(Ordering::Relaxed);
        let found = inbox.find(&key(name.as_bytes())).unwrap();
        (found, read.load(Ordering::Relaxed) - before)
    };
    assert_eq!(looked(&inbox, "unknown"), (None, 0));
    for n in 0..100 {
        let (found, read) = looked(&inbox, &name(n));
        assert!(found == Some((n, 7)) && read <= 1, "{n}: {found:?}, {read} read");
    }
    // The command is made of the bytes in memory, and must be the one that the disk would give.
    let place = InboxPosition { lane: Lane::Urgent, sequence: 2 };
    let Written { durable_ms, deliveries } = inbox.read(place).unwrap().unwrap();
    let segment =
        Segment { origin: inbox.origin(), lane: place.lane, sequence: 2, durable_ms, deliveries };
    let command: Command = codec::decode(&inbox.command(place).unwrap().unwrap()).unwrap();
    assert_eq!(command, Command::Segment(segment));
    drop(inbox);
    written.await.unwrap().unwrap();
    let (inbox, _writer) = open(2);
    assert_eq!(looked(&inbox, "unknown"), (None, 0));
    assert_eq!(looked(&inbox, "d99"), (Some((99, 7)), 1));
    inbox.mark_committed(InboxPosition { lane: Lane::Normal, sequence: 1 });
    assert_eq!(looked(&inbox, "d0"), (None, 0));
    assert_eq!(looked(&inbox, "d3"), (Some((3, 7)), 1));
}
