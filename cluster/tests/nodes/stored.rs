//! Promise: a node that finds damage on its disk names it and does not start. It skips nothing, repairs nothing by
//! guessing, and trusts no claimed length.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::client::Dice;
use crate::common::{Root, Seat, found, heavy};
use cluster::codec;
use cluster::durable::{Db, RecordSize, WriteBatch};

/// Moves the log of a stopped node to sled, where release 0.2 had it and where a test can change single records. The next
/// start migrates it.
pub(crate) fn move_to_sled(seat: &Seat) {
    let number =
        |bytes: &[u8]| usize::try_from(u64::from_le_bytes(bytes[..8].try_into().unwrap())).unwrap();
    let dir = seat.dir.join("log");
    let mut files: Vec<_> =
        fs::read_dir(dir.join("journal")).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    let frames: Vec<u8> = files.iter().flat_map(|file| fs::read(file).unwrap()).collect();
    let (mut frames, mut batch) = (&frames[..], WriteBatch::default());
    while !frames.is_empty() {
        let mut body;
        (body, frames) = frames[24..].split_at(number(frames));
        while let [key_bytes, rest @ ..] = body {
            let (key, rest) = rest.split_at(usize::from(*key_bytes));
            let length = number(rest).checked_sub(1);
            let value;
            (value, body) = rest[8..].split_at(length.unwrap_or(0));
            if length.is_some() { batch.put(key, value) } else { batch.remove(key) }
        }
    }
    fs::remove_dir_all(&dir).unwrap();
    let db = Db::open(&dir, RecordSize::Medium).unwrap();
    db.write(batch).and_then(|()| db.make_durable()).unwrap();
}

/// Opens the log's database with sled directly, in order to damage it.
fn raw(seat: &Seat) -> sled::Db {
    let config = sled::Config::new()
        .path(seat.dir.join("log"))
        .segment_size(2 * 1024 * 1024)
        .flush_every_ms(None);
    loop {
        match config.open() {
            Ok(db) => return db,
            Err(error) => assert!(error.to_string().contains("acquire lock"), "{error}"),
        }
        std::thread::yield_now();
    }
}

/// A stopped node that has purged its log, and has a snapshot with entries before and after it. Some entries have
/// several chunks.
async fn used(root: &Root) -> Seat {
    let mut seat = Seat::new(1, root.path());
    (seat.snapshot_every, seat.keep_log) = (30, 10);
    let nodes = found(std::slice::from_ref(&seat)).await;
    for id in 0..75 {
        let bytes = if id % 9 == 0 { 70_000 } else { 10 };
        nodes[0].agree(id, heavy(id, bytes)).await;
    }
    let ready = |s: &cluster::NodeStatus| s.purged.is_some() && s.snapshot >= Some(50);
    nodes[0].until("purged", ready).await;
    let purged = nodes[0].raft.status().purged.unwrap();
    for node in nodes {
        node.stop().await;
    }
    move_to_sled(&seat);
    // Purged entries are removed little by little. Remove the rest now, because nothing would read them and notice
    // the damage.
    let db = raw(&seat);
    let gone = [&b"e"[..], &(purged + 1).to_be_bytes()].concat();
    for row in db.range(&b"e"[..]..&gone[..]).keys() {
        db.remove(row.unwrap()).unwrap();
    }
    seat
}

/// Starts a node that must refuse to start, and returns the reason, which must be one line.
async fn refusal(seat: &Seat, damage: &str) -> String {
    match seat.try_start().await {
        Ok(node) => {
            let counter = node.counter();
            panic!("{damage}: it started, with {} of 75", counter.applied.len())
        }
        Err(error) => {
            let error = error.to_string();
            assert_eq!(error.lines().count(), 1, "{damage}: {error}");
            error
        }
    }
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let to = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy(&path, &to);
        } else {
            fs::copy(&path, to).unwrap();
        }
    }
}

/// Damages a copy of a node, and returns the reason why it does not start.
async fn damaged(seat: &Seat, root: &Root, what: &str, damage: impl FnOnce(&Seat)) -> String {
    let mut other = seat.clone();
    other.dir = root.path().join("damaged");
    let _ = fs::remove_dir_all(&other.dir);
    copy(&seat.dir, &other.dir);
    damage(&other);
    refusal(&other, what).await
}

// A flipped bit in a vote could elect two leaders. In an entry it would make replicas differ, and in a purge or
// commit position it would lose the entries after it. The test flips a random bit in each row of the log's database.
#[tokio::test(flavor = "multi_thread")]
async fn a_bit_flipped_in_any_record_of_the_log_is_named() {
    let root = Root::new();
    let seat = used(&root).await;
    let rows: Vec<_> = raw(&seat).iter().map(Result::unwrap).collect();
    assert!(rows.len() > 30, "{} rows", rows.len());
    let mut dice = Dice(77);
    for (key, value) in &rows {
        let at = usize::try_from(dice.roll(u64::try_from(value.len()).unwrap())).unwrap();
        let bit = 1 << dice.roll(8);
        let what = format!("{} byte {at}", String::from_utf8_lossy(key));
        let reason = damaged(&seat, &root, &what, |seat| {
            let mut value = value.to_vec();
            value[at] ^= bit;
            raw(seat).insert(key, value).unwrap();
        });
        let reason = reason.await;
        assert!(reason.contains("corrupt"), "{what}: {reason}");
    }
}

/// Stores a value through the database, so that its checksum is right.
pub(crate) fn put(seat: &Seat, key: &[u8], value: &[u8]) {
    let db = Db::open(&seat.dir.join("log"), RecordSize::Medium).unwrap();
    let mut batch = WriteBatch::default();
    batch.put(key, value);
    db.write(batch).unwrap();
    db.make_durable().unwrap();
}

fn entry_key(index: u64) -> Vec<u8> {
    [&b"e"[..], &index.to_be_bytes()].concat()
}

// A checksum proves that the bytes are those that were written. It does not prove that they make sense, or that this
// release can read them. And a false length costs nothing if it is checked before memory is allocated.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_cannot_be_is_named_whatever_its_checksum_says() {
    let root = Root::new();
    let seat = used(&root).await;
    let huge = {
        let mut bytes = vec![codec::FORMAT, 1, 70, 1, 5, 253];
        bytes.extend_from_slice(&(1_u64 << 50).to_le_bytes());
        bytes
    };
    let blank = |term: u64, index: u64| codec::encode(&((term, index), 0_u32));
    let cases: Vec<(&str, Vec<u8>, Vec<u8>)> = vec![
        ("an entry that claims 2^50 bytes", entry_key(70), huge.clone()),
        ("an entry of a later release", entry_key(70), vec![codec::FORMAT + 1, 0]),
        ("an entry in another's place", entry_key(70), blank(1, 71)),
        ("an entry of an earlier term", entry_key(70), blank(0, 70)),
        ("an entry that is empty", entry_key(70), Vec::new()),
        ("a vote that claims too much", b"mv".to_vec(), huge.clone()),
        ("a vote with more behind it", b"mv".to_vec(), codec::encode(&(1_u64, 1_u64, true, 9_u64))),
        (
            "a vote in the last of all terms",
            b"mv".to_vec(),
            codec::encode(&(u64::MAX, 1_u64, true)),
        ),
        ("a purge mark behind all logs", b"mp".to_vec(), codec::encode(&(1_u64, u64::MAX))),
        ("a purge mark that is none", b"mp".to_vec(), huge.clone()),
        ("a mark of what is agreed on", b"mc".to_vec(), huge),
        ("a node's id that is none", b"mn".to_vec(), vec![codec::FORMAT]),
    ];
    for (what, key, value) in cases {
        let reason = damaged(&seat, &root, what, |seat| put(seat, &key, &value)).await;
        assert!(reason.contains("damaged"), "{what}: {reason}");
    }
    // Entries that are missing: some before the snapshot, and one after it.
    let first = raw(&seat).range(&b"e"[..]..&b"f"[..]).next().unwrap().unwrap().0;
    let first = u64::from_be_bytes(first[1..9].try_into().unwrap());
    for index in [first, first + 3, 70] {
        let what = format!("entry {index} is gone");
        let reason = damaged(&seat, &root, &what, |seat| {
            let db = raw(seat);
            for row in db.scan_prefix(entry_key(index)).keys() {
                db.remove(row.unwrap()).unwrap();
            }
        });
        let reason = reason.await;
        assert!(reason.contains(&format!("entry {index} is missing")), "{what}: {reason}");
    }
}

fn snapshot_of(seat: &Seat) -> PathBuf {
    let mut files = fs::read_dir(seat.dir.join("snapshots")).unwrap();
    files.next().unwrap().unwrap().path()
}

// A snapshot replaces all entries that were purged before it. If it is damaged or missing, the node must not start
// with less data.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_is_damaged_or_gone_is_named() {
    let root = Root::new();
    let seat = used(&root).await;
    let whole = fs::read(snapshot_of(&seat)).unwrap();
    let header =
        12 + usize::try_from(u32::from_le_bytes(whole[8..12].try_into().unwrap())).unwrap();
    // Add a correct checksum, so that the content is checked too.
    let summed = |mut bytes: Vec<u8>| {
        let crc = crc32fast::hash(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    };
    let mut body = whole[..header].to_vec();
    body.extend_from_slice(&[codec::FORMAT, 253]);
    body.extend_from_slice(&(1_u64 << 50).to_le_bytes());
    let mut of_header = whole.clone();
    of_header[8..12].copy_from_slice(&u32::MAX.to_le_bytes());
    let mut flipped = whole.clone();
    flipped[header + 20] ^= 4;
    let cases = [
        ("a flipped bit", flipped),
        ("cut short", whole[..header + 3].to_vec()),
        ("a header that claims 4 GiB", of_header),
        ("a header that is none", summed([&whole[..12], &[0x5a; 40]].concat())),
        ("a state that claims 2^50 counts", summed(body)),
        ("a state that is none", summed([&whole[..header], &[0x5a; 99]].concat())),
    ];
    for (what, bytes) in cases {
        let reason =
            damaged(&seat, &root, what, |seat| fs::write(snapshot_of(seat), &bytes).unwrap());
        let reason = reason.await;
        assert!(reason.contains("snapshot") || reason.contains("restored"), "{what}: {reason}");
    }
    let reason = damaged(&seat, &root, "it is gone", |seat| {
        fs::remove_file(snapshot_of(seat)).unwrap();
    });
    let reason = reason.await;
    assert!(reason.contains("purged"), "{reason}");
    // The original from which all copies were made must still start.
    let node = seat.start().await;
    assert_eq!(node.counter().applied.len(), 75);
    node.stop().await;
}
