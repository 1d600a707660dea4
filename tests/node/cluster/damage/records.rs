//! Promise: a node reports damage in its inbox or its history, and never reads damaged data as less data or as
//! something else. `cluster` tests that checksums are checked (`cluster/tests/nodes/durable.rs`, `nodes/stored.rs`). Here,
//! records are wrong although their checksum is right.

use std::path::Path;
use std::sync::Arc;

use cluster::codec;
use cluster::durable::{Db, DbError, RecordSize, WriteBatch};
use node::inbox::{Inbox, InboxLimits};
use node::metrics::NodeMetrics;
use node::replica::history::{self, History};
use state::command::Delivery;
use state::command::origin::Lane;
use state::ledger::{Movement, MovementKind};
use testkit::unlocked;

fn open(dir: &Path) -> Result<Inbox, DbError> {
    let bounds = InboxLimits { waiting_bytes: 1 << 30, keep_ms: 1 << 40, free_disk: 0 };
    unlocked(|| Inbox::open(dir, 1, bounds, Arc::new(NodeMetrics::new())))
}

/// Opens the database directly.
fn store(dir: &Path) -> Db {
    unlocked(|| Db::open(dir, RecordSize::Medium)).unwrap()
}

fn put(dir: &Path, key: &[u8], value: &[u8]) {
    let mut batch = WriteBatch::default();
    batch.put(key, value);
    let db = store(dir);
    db.write(batch).unwrap();
    db.make_durable().unwrap();
}

fn key_of(id: u64) -> Vec<u8> {
    [&[1][..], &id.to_be_bytes()].concat()
}

fn delivery(n: u64) -> Delivery {
    Delivery { id: format!("north:{n}"), raw: vec![7; 300], ..Delivery::default() }
}

fn huge(before: &[u8]) -> Vec<u8> {
    let mut bytes = [&[codec::FORMAT][..], before, &[253]].concat();
    bytes.extend_from_slice(&(1_u64 << 50).to_le_bytes());
    bytes
}

// Each segment was answered with 200. A segment that cannot be read is a lost sale. If it were skipped, nobody would
// notice, and new segments could reuse its number.
#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_inbox_does_not_start_and_says_why() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("inbox");
    let inbox = open(&dir).unwrap();
    for n in 0..3 {
        inbox.accept(Lane::Urgent, delivery(n)).await.unwrap();
    }
    drop(inbox);
    let whole: Vec<_> = store(&dir).range(&[0], &[9]).map(Result::unwrap).collect();
    assert_eq!(whole.len(), 3, "a segment each: {whole:?}");
    let (second, bytes) = &whole[1];
    let mut flipped = bytes.clone();
    flipped[0] ^= 0x10;
    let cases: Vec<(&str, &[u8], Vec<u8>)> = vec![
        ("a format of a later release", second, flipped),
        ("a segment cut short", second, bytes[..bytes.len() - 1].to_vec()),
        ("a segment with more behind it", second, [bytes, &b"more"[..]].concat()),
        ("a claim of 2^50 deliveries", second, huge(&[0, 5])),
        ("an empty segment", second, Vec::new()),
        ("a lane that there is not", second, codec::encode(&(9_u32, 1_u64, 0_u64))),
        ("a mark that claims too much", &[2], huge(&[])),
        ("a mark cut short", &[2], codec::encode(&1_u64)),
        ("a mark past all numbers", &[2], codec::encode(&(u64::MAX, 0_u64))),
    ];
    for (what, key, value) in cases {
        let before = store(&dir).get(key).unwrap();
        put(&dir, key, &value);
        let Err(error) = open(&dir) else { panic!("{what}: it started") };
        assert!(matches!(error, DbError::Corrupt { .. }), "{what}: {error}");
        assert_eq!(error.to_string().lines().count(), 1, "{what}: {error}");
        let mut batch = WriteBatch::default();
        match before {
            Some(value) => batch.put(key, &value),
            None => batch.remove(key),
        }
        store(&dir).write(batch).unwrap();
    }
    for key in [key_of(u64::MAX), key_of(u64::MAX - 1), vec![1, 7], [key_of(7), vec![0]].concat()] {
        put(&dir, &key, bytes);
        let Err(error) = open(&dir) else { panic!("{key:?}: it started") };
        assert!(matches!(error, DbError::Corrupt { .. }), "{key:?}: {error}");
        let mut batch = WriteBatch::default();
        batch.remove(&key);
        store(&dir).write(batch).unwrap();
    }
    // The undamaged inbox must open with all its segments.
    let inbox = open(&dir).unwrap();
    assert_eq!(inbox.last_written(Lane::Urgent), 3);
}

fn movement(previous: u64) -> Movement {
    Movement {
        time: 1,
        kind: MovementKind::Receipt,
        sku: "MUG".into(),
        quantity: 1,
        location: "main".into(),
        to_location: None,
        channel: None,
        cause: "a test".into(),
        reference: None,
        reason: None,
        occurred: None,
        on_hand: 1,
        available: 1,
        previous,
        kit: None,
        arrived: 0,
        recorded_by: None,
        corrects: None,
    }
}

// The history is read backwards, from line to line. If a line cannot be read, that must be an error. If it were taken
// for the end, all older lines would seem not to exist.
#[test]
fn a_damaged_line_of_the_history_is_an_error_and_not_its_end() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("history");
    let mut batch = WriteBatch::default();
    let mut chain = history::Hash::default();
    for index in 1..=3 {
        history::put_movements(&mut batch, &mut chain, index, vec![movement(index - 1)]);
    }
    let history = History::open(&dir).unwrap();
    history.write(batch).unwrap();
    assert_eq!(history.of_sku("MUG", 3).flatten().count(), 3);
    drop(history);
    for bytes in [huge(&[]), vec![codec::FORMAT + 1], Vec::new(), codec::encode(&7_u64)] {
        put(&dir, &key_of(2), &bytes);
        let history = unlocked(|| History::open(&dir)).unwrap();
        let read: Vec<bool> = history.of_sku("MUG", 3).map(|line| line.is_ok()).collect();
        assert_eq!(read, [true, false]);
        assert!(history.all(9).any(|line| line.is_err()));
        assert!(history.lines(2).is_err());
    }
}
