//! Tests that openraft's suite lacks: reopening the log, reading in pieces, and purging little by little.

use std::path::Path;

use futures::StreamExt;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};

use super::{Closed, READ_BYTES_MAX, RaftLog, key};
use crate::durable::{Db, RecordSize, WriteBatch};
use crate::types::{Entry, LogId, Payload, StampedCommand, Vote};
use crate::{codec, form};

fn id(term: u64, index: u64) -> LogId {
    LogId::new(term.into(), index)
}

fn entry(term: u64, index: u64, bytes: usize) -> Entry {
    let command = StampedCommand { at_ms: index, bytes: vec![7; bytes].into() };
    Entry { log_id: id(term, index), payload: Payload::Normal(command) }
}

async fn reopen(dir: &Path, open: Option<(RaftLog, Closed)>) -> (RaftLog, Closed) {
    if let Some((log, closed)) = open {
        close(log, closed).await;
    }
    RaftLog::open(dir, 1).unwrap()
}

/// Waits until the log is closed. A thread that still writes would end the process when its directory is removed.
async fn close(log: RaftLog, closed: Closed) {
    drop(log);
    closed.wait().await;
}

async fn indexes(log: &mut RaftLog, from: u64, to: u64) -> Vec<(u64, u64)> {
    let entries = log.try_get_log_entries(from..to).await.unwrap();
    entries.iter().map(|entry| (entry.log_id.leader_id.term, entry.log_id.index)).collect()
}

// After a restart the log must be exactly as before: above all it must know the vote, and no truncated entry may come
// back.
#[tokio::test]
async fn a_restart_finds_vote_marks_and_entries() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, closed) = reopen(dir.path(), None).await;
    log.save_vote(&Vote::new_committed(3, 2)).await.unwrap();
    log.blocking_append((1..=300).map(|index| entry(1, index, 100))).await.unwrap();
    log.truncate_after(Some(id(1, 290))).await.unwrap();
    log.blocking_append((291..=295).map(|index| entry(2, index, 40_000))).await.unwrap();
    log.save_committed(Some(id(1, 280))).await.unwrap();
    log.purge(id(1, 250)).await.unwrap();

    let (mut log, closed) = reopen(dir.path(), Some((log, closed))).await;
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 2)));
    assert_eq!(log.read_committed().await.unwrap(), Some(id(1, 280)));
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(id(1, 250)), Some(id(2, 295))));
    assert_eq!(indexes(&mut log, 0, 253).await, [(1, 251), (1, 252)]);
    assert_eq!(indexes(&mut log, 290, 999).await.first(), Some(&(1, 290)));
    assert_eq!(indexes(&mut log, 291, 999).await.len(), 5);

    // Read entries from disk and from memory in one call.
    log.blocking_append([entry(2, 296, 1)]).await.unwrap();
    assert_eq!(indexes(&mut log, 294, 999).await, [(2, 294), (2, 295), (2, 296)]);

    // Purge to the end of a snapshot from a peer, which lies beyond the end of the log. No old entry may remain
    // visible.
    log.purge(id(4, 1_000)).await.unwrap();
    log.blocking_append([entry(4, 1_001, 1)]).await.unwrap();
    let (mut log, closed) = reopen(dir.path(), Some((log, closed))).await;
    assert_eq!(indexes(&mut log, 0, 9_999).await, [(4, 1_001)]);
    close(log, closed).await;
}

/// Writes a log as release 0.2 has left it, and returns its entries. The first ten are purged.
fn write_to_sled(dir: &Path) -> Vec<Entry> {
    let entries: Vec<_> = (0..30).map(|index| entry(1, index, 40_000)).collect();
    let mut batch = WriteBatch::default();
    batch.put(key::NODE, &codec::encode(&1_u64));
    batch.put(key::VOTE, &codec::encode(&form::Vote { term: 3, node: 2, committed: true }));
    batch.put(key::PURGED, &codec::encode(&form::LogId { term: 1, index: 9 }));
    for entry in entries.clone() {
        batch
            .put(&key::entry(entry.log_id.index), &codec::encode(&form::LogEntryForm::from(entry)));
    }
    let db = Db::open(dir, RecordSize::Medium).unwrap();
    db.write(batch).and_then(|()| db.make_durable()).unwrap();
    entries
}

// Without room, the former release must still be able to start.
#[test]
fn a_log_in_sled_stays_if_the_disk_has_no_room() {
    let dir = tempfile::tempdir().unwrap();
    let file = std::fs::File::create(dir.path().join("db")).unwrap();
    // The file is sparse, so it takes no room itself.
    let bytes = crate::durable::free_bytes(dir.path());
    file.set_len(bytes).unwrap();
    let error = RaftLog::open(dir.path(), 1).unwrap_err().to_string();
    assert!(error.contains("MiB of free disk"), "{error}");
    assert_eq!(file.metadata().unwrap().len(), bytes);
    let names = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(names.filter(|name| name != "journal.lock").collect::<Vec<_>>(), ["db"]);
}

// An upgraded node must keep its vote and its entries, whenever it is killed during the migration. A backup migrates nothing.
#[tokio::test]
async fn a_log_in_sled_migrates_whole() {
    let dir = tempfile::tempdir().unwrap();
    let entries = write_to_sled(dir.path());
    let (log, closed) = RaftLog::open_to_read(dir.path(), 1).unwrap();
    assert!(log.read(0, 99, usize::MAX).unwrap() == entries[10..]);
    close(log, closed).await;
    assert!(dir.path().join("db").exists() && !dir.path().join("journal").exists());

    // A kill leaves half a copy.
    std::fs::write(dir.path().join("unfinished/000000000000.frames"), "half").unwrap();

    let mut open = reopen(dir.path(), None).await;
    for _ in 0..2 {
        assert_eq!(open.0.read_vote().await.unwrap(), Some(Vote::new_committed(3, 2)));
        assert!(open.0.try_get_log_entries(0..99).await.unwrap() == entries[10..]);
        assert!(!dir.path().join("db").exists());
        // A kill leaves sled's files behind the rename.
        std::fs::write(dir.path().join("db"), "old").unwrap();
        open = reopen(dir.path(), Some(open)).await;
    }
    close(open.0, open.1).await;
}

// A follower that is far behind, or a node that starts, must not receive the whole log at once.
#[tokio::test]
async fn reads_come_in_pieces_from_disk_and_from_memory() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, closed) = reopen(dir.path(), None).await;
    let large = READ_BYTES_MAX / 4;
    log.blocking_append((0..=20).map(|index| entry(1, index, large))).await.unwrap();
    let mut open = (log, closed);
    for round in 0..2 {
        let chunk = open.0.limited_get_log_entries(2, 21).await.unwrap();
        assert!((1..=4).contains(&chunk.len()), "{} entries in round {round}", chunk.len());
        let all: Vec<_> = open.0.entries_stream(0..21).await.collect().await;
        let all: Vec<_> = all.into_iter().map(|entry| entry.unwrap().log_id.index).collect();
        assert_eq!(all, (0..=20).collect::<Vec<_>>(), "round {round}");
        open = reopen(dir.path(), Some(open)).await;
    }
    let (mut log, closed) = open;
    log.purge(id(1, 10)).await.unwrap();
    assert!(log.limited_get_log_entries(5, 21).await.unwrap().is_empty(), "a hole, sent as a log");
    let missing: Vec<_> = log.entries_stream(5..21).await.collect().await;
    assert!(missing.first().unwrap().is_err(), "a hole, applied as a log");
    close(log, closed).await;
}

/// Waits until the disk holds no entry before `index`.
async fn begins_at(log: &RaftLog, index: u64) {
    let gone = async {
        while super::first_index(&log.0.db).unwrap() != Some(index) {
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(20), gone).await.unwrap();
}

// Entries that a purge left on disk must be removed later, also after a restart. Otherwise disks fill up.
#[tokio::test]
async fn purged_entries_leave_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, closed) = reopen(dir.path(), None).await;
    log.blocking_append((0..2_000).map(|index| entry(1, index, 10))).await.unwrap();
    log.purge(id(1, 1_989)).await.unwrap();
    let (log, closed) = reopen(dir.path(), Some((log, closed))).await;
    begins_at(&log, 1_990).await;

    // A restored cluster continues at an index far beyond the old log.
    let mut log = log;
    let far = 1 << 48;
    log.purge(id(2, far)).await.unwrap();
    log.blocking_append((1..=100).map(|n| entry(2, far + n, 10))).await.unwrap();
    begins_at(&log, far + 1).await;
    log.purge(id(2, far + 90)).await.unwrap();
    begins_at(&log, far + 91).await;
    close(log, closed).await;
}
