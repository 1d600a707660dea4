//! Promise: once `make_durable` has returned, the data is there and complete, or the database reports that it is not.

use cluster::durable::{Db, DbError, RecordSize, WriteBatch};

const KEY: &[u8] = b"k0000001";

fn open(dir: &tempfile::TempDir) -> Db {
    Db::open(&dir.path().join("data"), RecordSize::Small).unwrap()
}

fn put(db: &Db, key: &[u8], value: &[u8]) {
    let mut batch = WriteBatch::default();
    batch.put(key, value);
    db.write(batch).unwrap();
}

fn noise(bytes: usize) -> Vec<u8> {
    let mut noise = vec![0; bytes];
    fastrand::Rng::with_seed(7).fill(&mut noise);
    noise
}

/// Opens the database with sled directly, in order to damage it. Waits until the [`Db`] has released it.
fn raw(dir: &tempfile::TempDir) -> sled::Db {
    let path = dir.path().join("data");
    let config = sled::Config::new().path(path).segment_size(512 * 1024).flush_every_ms(None);
    loop {
        match config.open() {
            Ok(db) => return db,
            Err(error) => assert!(error.to_string().contains("acquire lock"), "{error}"),
        }
        std::thread::yield_now();
    }
}

// sled writes its settings in two steps. After a kill between them, the node would never start again.
#[test]
fn a_database_whose_creation_was_cut_short_opens() {
    let whole = tempfile::tempdir().unwrap();
    drop(open(&whole));
    let settings = std::fs::read(whole.path().join("data/conf")).unwrap();
    for length in [0, settings.len() / 2, settings.len() - 4] {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("data")).unwrap();
        std::fs::write(dir.path().join("data/conf"), &settings[..length]).unwrap();
        put(&open(&dir), KEY, b"value");
        assert_eq!(std::fs::read(dir.path().join("data/conf")).unwrap(), settings);
    }
}

// A crash can leave a mark that is old or cut, and half of sled's index. Only a mark that is ahead means damage.
#[test]
fn only_a_database_that_ends_before_its_mark_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let db = open(&dir);
    let [(old_data, old_mark), (_, new_mark)] = [b"old", b"new"].map(|value| {
        put(&db, KEY, value);
        db.make_durable().unwrap();
        (std::fs::read(data.join("db")).unwrap(), std::fs::read(data.join("mark")).unwrap())
    });
    drop(db);
    for mark in [&old_mark[..], &new_mark[..5], &[], &[0xff; 12]] {
        std::fs::write(data.join("mark"), mark).unwrap();
        std::fs::write(data.join("snap.00000000FFFFFFFF.generating"), b"half").unwrap();
        assert_eq!(open(&dir).get(KEY).unwrap().unwrap(), b"new");
    }
    let cut = dir.path().join("cut");
    std::fs::create_dir(&cut).unwrap();
    std::fs::write(cut.join("db"), old_data).unwrap();
    std::fs::write(cut.join("mark"), new_mark).unwrap();
    for _ in 0..2 {
        let db = Db::open_or_salvage(&cut, RecordSize::Small).unwrap();
        assert_eq!(db.damage().unwrap(), "it ends after 1 of 2 synced writes");
        assert_eq!(db.get(KEY).unwrap().unwrap(), b"old");
    }
}

// A value at the edge of a chunk could lose its last byte, or gain an empty chunk.
#[test]
fn values_of_every_length_come_back_also_after_reopening() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let room = RecordSize::Small.record_bytes_max() - KEY.len() - 4 - 9;
    let lengths = [0, 1, room - 1, room, room + 1, 2 * room, 2 * room + 1, 300_000];
    for length in lengths {
        let key = format!("k{length:07}");
        put(&db, key.as_bytes(), &noise(length));
        assert_eq!(db.get(key.as_bytes()).unwrap().unwrap(), noise(length));
    }
    db.make_durable().unwrap();
    drop(db);

    let db = open(&dir);
    let read: Vec<_> = db.range(b"k", b"l").map(|entry| entry.unwrap().1.len()).collect();
    assert_eq!(read, lengths);
    assert_eq!(db.last(b"k", b"l").unwrap().unwrap().0, b"k0300000");
    assert_eq!(
        db.last(b"k", b"k0300000").unwrap().unwrap().0,
        format!("k{:07}", 2 * room + 1).as_bytes()
    );
    assert!(db.last(b"l", b"m").unwrap().is_none());
    assert!(db.get(b"k9999999").unwrap().is_none());
}

// After a power loss, sled cannot open a database in which a page became a file of its own.
#[test]
fn the_largest_records_never_become_blobs() {
    for (records, rounds) in [(RecordSize::Small, 60_u32), (RecordSize::Medium, 20)] {
        let dir = tempfile::tempdir().unwrap();
        let db = Db::open(dir.path(), records).unwrap();
        let value = noise(20 * records.record_bytes_max());
        for round in 0..rounds {
            let mut batch = WriteBatch::default();
            batch.put(&round.to_be_bytes(), &value);
            if let Some(old) = round.checked_sub(10) {
                batch.remove(&old.to_be_bytes());
            }
            db.write(batch).unwrap();
            db.make_durable().unwrap();
            assert!(db.blobs_empty(), "{records:?}, round {round}");
        }
    }
}

// If a key is so long that no value fits beside it, its records would exceed the limit.
#[test]
fn a_key_that_leaves_no_room_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let mut batch = WriteBatch::default();
    batch.put(&[b'x'; 7_489], b"value");
    batch.put(b"beside", b"value");
    assert!(matches!(db.write(batch), Err(DbError::KeyTooLong { key_bytes: 7_489, .. })));
    assert!(db.get(b"beside").unwrap().is_none(), "a refused batch wrote half of itself");
}

// Chunks that remain after an overwrite or a removal would be joined to the next value.
#[test]
fn overwriting_and_removing_leave_no_chunk() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    put(&db, KEY, &noise(50_000));
    put(&db, KEY, b"short");
    assert_eq!(db.get(KEY).unwrap().unwrap(), b"short");
    put(&db, KEY, &noise(50_000));
    let mut batch = WriteBatch::default();
    batch.put(KEY, &noise(90_000));
    batch.remove(KEY);
    assert_eq!(batch.len(), 1, "of two writes to a key the later counts");
    db.write(batch).unwrap();
    db.make_durable().unwrap();
    drop(db);
    assert_eq!(raw(&dir).len(), 0);
}

type Damage = fn(&sled::Db, &dyn Fn(u32) -> Vec<u8>);

// A lost or damaged chunk must be reported with its key, and never be read as a shorter value or as no value.
#[test]
fn a_damaged_value_is_named_not_guessed() {
    let chunk = |number: u32| [KEY, &number.to_be_bytes()].concat();
    let damages: [(&str, Damage); 6] = [
        ("first chunk gone", |db, chunk| drop(db.remove(chunk(0)).unwrap())),
        ("middle chunk gone", |db, chunk| drop(db.remove(chunk(1)).unwrap())),
        ("last chunk gone", |db, chunk| drop(db.remove(chunk(2)).unwrap())),
        ("a byte flipped", |db, chunk| {
            let mut bytes = db.get(chunk(1)).unwrap().unwrap().to_vec();
            bytes[100] ^= 1;
            db.insert(chunk(1), bytes).unwrap();
        }),
        ("a chunk emptied", |db, chunk| drop(db.insert(chunk(1), &[]).unwrap())),
        ("an unknown format", |db, chunk| drop(db.insert(chunk(1), &[9, 9]).unwrap())),
    ];
    for (name, damage) in damages {
        let dir = tempfile::tempdir().unwrap();
        let db = open(&dir);
        put(&db, KEY, &noise(20_000));
        db.make_durable().unwrap();
        drop(db);
        let behind = raw(&dir);
        damage(&behind, &chunk);
        drop(behind);

        let db = open(&dir);
        let Err(DbError::Corrupt { what, .. }) = db.get(KEY) else { panic!("{name}: not noticed") };
        assert!(what.starts_with("key 6b30303030303031 "), "{name}: {what}");
        assert!(db.range(b"k", b"l").next().unwrap().is_err(), "{name}: not noticed by range");
    }
}

// Half of a batch would be a log entry without its neighbour, or a purge without its position.
#[test]
fn a_batch_is_seen_whole_by_readers() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let reader = db.clone();
    let stop = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let stopped = std::sync::Arc::clone(&stop);
    let watching = std::thread::spawn(move || {
        while !stopped.load(std::sync::atomic::Ordering::Relaxed) {
            // The reader reads the keys in the order in which a batch writes them, so the second value is never older
            // than the first.
            let first = reader.get(b"first").unwrap().map_or(0, |bytes| bytes[0]);
            let second = reader.get(b"other").unwrap().map_or(0, |bytes| bytes[0]);
            assert!(second >= first, "first is {first}, other is {second}");
        }
    });
    for round in 1..=200_u8 {
        let mut batch = WriteBatch::default();
        batch.put(b"first", &[round; 100]);
        batch.put(b"other", &[round; 100]);
        db.write(batch).unwrap();
    }
    stop.store(true, std::sync::atomic::Ordering::Relaxed);
    watching.join().unwrap();
}

// Without a batch, a value of several chunks could be seen in part, or keep chunks of the value before it.
#[test]
fn each_value_is_seen_whole_by_readers() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let write = |change: &dyn Fn(&mut WriteBatch)| {
        let mut batch = WriteBatch::default();
        change(&mut batch);
        db.write_each(batch).unwrap();
    };
    for bytes in [10, 50_000, 20_000, 10, 20] {
        write(&|batch| batch.put(KEY, &noise(bytes)));
        assert_eq!(db.get(KEY).unwrap().unwrap(), noise(bytes));
    }
    std::thread::scope(|scope| {
        let key = |n: u8| [b'n', n];
        scope.spawn(move || {
            (0..50).for_each(|n| write(&|batch| batch.put(&key(n), &noise(50_000))));
        });
        for n in 0..50 {
            while db.get(&key(n)).unwrap().is_none() {}
        }
    });
    write(&|batch| (0..50).for_each(|n| batch.remove(&[b'n', n])));
    write(&|batch| batch.remove(KEY));
    db.make_durable().unwrap();
    drop(db);
    assert_eq!(raw(&dir).len(), 0);
}

// One append may hold many megabytes, and all of them must be written.
#[test]
fn a_batch_of_many_segments_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let mut batch = WriteBatch::default();
    for number in 0..32_u32 {
        batch.put(&number.to_be_bytes(), &noise(500_000));
    }
    db.write(batch).unwrap();
    db.make_durable().unwrap();
    drop(db);
    let db = open(&dir);
    assert_eq!(
        db.range(&[0], &[1]).filter(|entry| entry.as_ref().unwrap().1.len() == 500_000).count(),
        32
    );
    assert!(db.blobs_empty());
}

// A writer that counted on a snapshot's unfinished sync would write twice what is safe without one.
#[test]
fn only_a_finished_sync_lets_a_writer_go_on() {
    let dir = tempfile::tempdir().unwrap();
    let [data, away] = ["data", "away"].map(|name| dir.path().join(name));
    let db = open(&dir);
    put(&db, KEY, &noise(100_000));
    // Without its directory, a sync fails at its last step. That stands for one that still runs.
    std::fs::rename(&data, &away).unwrap();
    db.make_durable().unwrap_err();
    db.catch_up().unwrap_err();
    std::fs::rename(&away, &data).unwrap();
    db.catch_up().unwrap();
    std::fs::rename(&data, &away).unwrap();
    db.catch_up().unwrap();
}

// Two processes in one directory would overwrite each other's pages.
#[test]
fn a_directory_in_use_is_refused_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let error = Db::open(&dir.path().join("data"), RecordSize::Small).unwrap_err();
    assert!(matches!(error, DbError::Locked(_)), "{error}");
    assert!(error.to_string().contains("in use by another process"));
    drop(db);
    open(&dir);
}

// The error for a path that cannot be a directory must differ from that for a damaged database.
#[test]
fn an_unusable_directory_is_told_in_one_line() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("data"), b"a file").unwrap();
    let error = Db::open(&dir.path().join("data"), RecordSize::Small).unwrap_err();
    assert!(matches!(error, DbError::Io { .. }), "{error}");
    assert_eq!(error.to_string().lines().count(), 1);
}

/// Runs `work`, and returns the bytes that this thread read from files meanwhile.
fn bytes_read_by(work: impl FnOnce()) -> u64 {
    let total = || -> u64 {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
    };
    let before = total();
    work();
    total() - before
}

// sled alone keeps all these pages, so a backup would leave the whole history in memory. Only evicted pages are read from the file again.
#[test]
fn writes_scans_and_single_reads_evict_old_pages() {
    // These make 48 MiB, and the cache has 32 MiB.
    const RECORDS: u32 = 3_072;
    const EVICTED_BYTES_MIN: u64 = 3 << 20;
    let dir = tempfile::tempdir().unwrap();
    let reopen = || Db::open(dir.path(), RecordSize::Medium).unwrap();
    let (db, value) = (reopen(), noise(16 << 10));
    let scan = |db: &Db, end: u32| {
        assert!(db.range(&[], &end.to_be_bytes()).all(|entry| entry.unwrap().1 == value));
    };
    let get_some = |db: &Db| {
        assert!((0..RECORDS).step_by(8).all(|n| db.get(&n.to_be_bytes()).unwrap().is_some()));
    };
    for n in 0..RECORDS {
        let mut batch = WriteBatch::default();
        batch.put(&n.to_be_bytes(), &value);
        db.write_each(batch).unwrap();
    }
    db.make_durable().unwrap();
    let by_writes = bytes_read_by(|| scan(&db, RECORDS / 4));
    drop(db);

    let read_twice = |read: &dyn Fn(&Db)| {
        let db = reopen();
        read(&db);
        bytes_read_by(|| read(&db))
    };
    let evicted = [by_writes, read_twice(&|db: &Db| scan(db, RECORDS)), read_twice(&get_some)];
    assert!(evicted.iter().all(|bytes| *bytes > EVICTED_BYTES_MIN), "{evicted:?}");
}
