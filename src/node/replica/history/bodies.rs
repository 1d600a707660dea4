//! The bodies of dead letters and of messages.
//!
//! The bodies of one log entry are stored together, several in a record. They arrive together, most are read together,
//! and a record for each would cost the store more than the body itself. A second, small record says which bodies of a
//! record are still needed. Once none is, both are deleted. Once few are, the record is written again with only those.
//!
//! New records stay in memory until the next snapshot, or until they are too many: see `recent` and `mover`.

use std::sync::atomic::Ordering;

use cluster::codec;
use cluster::durable::{Db, WriteBatch};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use state::command::reply::{BodyToKeep, StoredContent};

use super::recent::{BodyPosition, RecentBodies, RecentRecord, Together};
use super::{BODIES, History, HistoryError, NEEDED};

/// Most bytes of the bodies in one record, unless a single one is larger. This much is read to find one of them.
const RECORD_BYTES_MAX: usize = 8 << 10;
/// Most bodies in one record: the number of bits in [`Needed`].
const RECORD_BODIES_MAX: u32 = u64::BITS;
/// Estimated bytes that a record takes for a body besides its content.
const OVERHEAD: usize = 16;
/// A record is written again when at most one in this many of its bodies is needed.
const REWRITE_BELOW: u32 = 4;
/// Records written or removed at once when bodies are dropped. A deleted topic has very many, and synced data are safe
/// only while little is written without a sync.
const DROPPED_AT_ONCE: usize = 64;
/// Most records, and most of their bytes, that are moved to the store at once.
const STORED_RECORDS_MAX: usize = 128;
const STORED_BYTES_MAX: usize = 1 << 20;

/// The state of the bodies that all clones of a history share.
#[derive(Debug)]
pub(super) struct BodyStore {
    recent: Mutex<RecentBodies>,
    /// The store has no bodies of later log entries. It is locked while bodies are stored or dropped.
    pub(super) stored_through: Mutex<u64>,
}

impl BodyStore {
    pub(super) fn of(db: &Db) -> Self {
        let last = |kind| match db.last(&[kind], &[kind + 1]) {
            Ok(last) => last.and_then(|(key, _)| key.get(1..)?.first_chunk().copied()),
            // The reader of a damaged record reports it.
            Err(_) => Some([u8::MAX; 8]),
        };
        let through = last(BODIES).max(last(NEEDED)).map_or(0, u64::from_be_bytes);
        Self { recent: Mutex::default(), stored_through: through.into() }
    }
}

/// The bodies of a record that are still needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Needed {
    /// The number of the body that the lowest bit stands for.
    first: u32,
    /// Bodies in the record, needed or not.
    count: u32,
    /// A bit for each body: 1 while it is needed.
    pub(super) bits: u64,
}

/// Reads bodies one after the other. Those in the same record are fetched once.
#[derive(Debug)]
pub struct Bodies {
    history: History,
    /// The last record that was read, with its log index.
    last: Option<(u64, Together)>,
}

impl Bodies {
    /// The body with this log index and number.
    pub fn get(&mut self, index: u64, n: u32) -> Result<Option<StoredContent>, HistoryError> {
        let found = |(record_index, together): &(u64, Together)| {
            if *record_index != index {
                return None;
            }
            let mut together = together.iter();
            together.find(|(number, _)| *number == n).map(|(_, content)| content.clone())
        };
        if let Some(content) = self.last.as_ref().and_then(found) {
            return Ok(Some(content));
        }
        // A record leaves the memory only once it is in the store.
        if let Some(content) = self.history.bodies.recent.lock().get((index, n)) {
            return Ok(Some(content.clone()));
        }
        let Some((_, together)) = self.history.record::<Together>(BODIES, index, n)? else {
            return self.history.check_from(index).map(|()| None);
        };
        let last = (index, together);
        let content = found(&last);
        self.last = Some(last);
        if content.is_none() {
            self.history.check_from(index)?;
        }
        Ok(content)
    }
}

impl History {
    /// A reader for the bodies of dead letters and messages.
    #[must_use]
    pub fn bodies(&self) -> Bodies {
        Bodies { history: self.clone(), last: None }
    }

    /// Keeps the bodies of an entry. They are numbered in their order.
    pub fn put_bodies(&self, index: u64, bodies: Vec<BodyToKeep>) {
        self.applied_from.fetch_min(index, Ordering::Relaxed);
        let (mut recent, mut bodies) = (self.bodies.recent.lock(), bodies.into_iter());
        while let Some(first) = bodies.as_slice().first().map(|body| body.n) {
            let mut bytes = 0;
            let fits = |body: &&BodyToKeep| {
                bytes += body.kept.len() + OVERHEAD;
                body.n == first || (bytes <= RECORD_BYTES_MAX && body.n - first < RECORD_BODIES_MAX)
            };
            let count = bodies.as_slice().iter().take_while(fits).count();
            let together: Together =
                bodies.by_ref().take(count).map(|body| (body.n, body.kept)).collect();
            let last = together.last().map_or(first, |(n, _)| *n);
            let count = last - first + 1;
            let needed = Needed { first, count, bits: u64::MAX >> (RECORD_BODIES_MAX - count) };
            recent.insert((index, last), RecentRecord { needed, together });
        }
    }

    /// The bytes of the bodies that are in memory only.
    pub(super) fn recent_bytes(&self) -> usize {
        self.bodies.recent.lock().bytes()
    }

    /// Moves all bodies that are in memory now to the store.
    pub(super) fn store_bodies(&self) -> Result<(), HistoryError> {
        let newest = self.bodies.recent.lock().iter().next_back().map(|(position, _)| *position);
        while let Some(through) = newest
            && self.store_group(through)?
        {}
        Ok(())
    }

    /// Moves one group of the oldest bodies to the store.
    pub(super) fn store_oldest_bodies(&self) -> Result<(), HistoryError> {
        self.store_group((u64::MAX, u32::MAX)).map(drop)
    }

    /// Moves one group of the oldest records to the store, none later than `through`. Returns false if there was none.
    fn store_group(&self, through: BodyPosition) -> Result<bool, HistoryError> {
        let recent = || self.bodies.recent.lock();
        let positions = self.begin_records(through)?;
        for &position in &positions {
            let writing = self.bodies.stored_through.lock();
            let batch = recent().record(position).map(|record| record_batch(position, record));
            self.db.write_each(batch.unwrap_or_default())?;
            recent().remove(position);
            drop(writing);
            self.db.catch_up()?;
        }
        Ok(!positions.is_empty())
    }

    /// Selects the oldest records in memory, and writes an empty placeholder for each large one. sled copies a page's
    /// records when it splits the page, so it would otherwise write each body three times. Replacing a record splits no
    /// page.
    fn begin_records(&self, through: BodyPosition) -> Result<Vec<BodyPosition>, HistoryError> {
        let mut stored_through = self.bodies.stored_through.lock();
        let (mut batch, mut positions, mut bytes) = (WriteBatch::default(), Vec::new(), 0);
        for (&(index, last), record) in self.bodies.recent.lock().iter().take(STORED_RECORDS_MAX) {
            if (index, last) > through || bytes >= STORED_BYTES_MAX {
                break;
            }
            if record.bytes() > RECORD_BYTES_MAX / 4 {
                batch.insert(key(BODIES, index, last), codec::encode(&Together::new()));
            }
            *stored_through = index.max(*stored_through);
            bytes += record.bytes();
            positions.push((index, last));
        }
        self.db.write_each(batch)?;
        Ok(positions)
    }

    /// Drops bodies that are no longer needed, given by log index and number. Those that are already gone are skipped,
    /// so that an entry can be replayed.
    pub fn drop_bodies(&self, mut dropped: Vec<(u64, u32)>) -> Result<(), HistoryError> {
        if dropped.is_empty() {
            return Ok(());
        }
        let stored_through = self.bodies.stored_through.lock();
        let mut ended = self.bodies.recent.lock().drop_bodies(&mut dropped);
        // After a replay, the store may have these records too.
        ended.retain(|(index, _)| *index <= *stored_through);
        for positions in ended.chunks(DROPPED_AT_ONCE) {
            let mut batch = WriteBatch::default();
            for position in positions {
                remove_record(&mut batch, *position);
            }
            self.write(batch)?;
            self.db.catch_up()?;
        }
        dropped.sort_unstable();
        let mut batch = WriteBatch::default();
        let mut rest = dropped.as_slice();
        while let Some((&(index, n), behind)) = rest.split_first() {
            let Some((last, needed)) = self.record::<Needed>(NEEDED, index, n)? else {
                rest = behind;
                continue;
            };
            let together = rest.partition_point(|position| *position <= (index, last)).max(1);
            let (together, behind) = rest.split_at(together);
            rest = behind;
            let gone = together.iter().fold(0, |bits, (_, n)| bits | needed.bit(*n));
            let left = Needed { bits: needed.bits & !gone, ..needed };
            if left != needed {
                self.keep(&mut batch, (index, last), left)?;
            }
            if batch.len() >= DROPPED_AT_ONCE {
                self.write(std::mem::take(&mut batch))?;
                self.db.catch_up()?;
            }
        }
        self.write(batch)
    }

    /// Reduces a record to its needed bodies.
    fn keep(
        &self,
        batch: &mut WriteBatch,
        (index, last): (u64, u32),
        needed: Needed,
    ) -> Result<(), HistoryError> {
        if needed.bits == 0 {
            remove_record(batch, (index, last));
            return Ok(());
        }
        let few = needed.is_few();
        let record = if few { self.record::<Together>(BODIES, index, last)? } else { None };
        let mut needed = needed;
        if let Some((_, mut together)) = record {
            needed.reduce(&mut together);
            batch.put(&key(BODIES, index, last), &codec::encode(&together));
        }
        batch.put(&key(NEEDED, index, last), &codec::encode(&needed));
        Ok(())
    }

    /// The record that holds a body, if there is one, and the number of its last body.
    fn record<T: serde::de::DeserializeOwned>(
        &self,
        kind: u8,
        index: u64,
        n: u32,
    ) -> Result<Option<(u32, T)>, HistoryError> {
        let end = [&[kind][..], &index.saturating_add(1).to_be_bytes()].concat();
        let found = self.db.range(&key(kind, index, n), &end).next().transpose()?;
        let Some((key, bytes)) = found else { return Ok(None) };
        let last = key.last_chunk().map_or(n, |last| u32::from_be_bytes(*last));
        Ok(Some((last, codec::decode(&bytes)?)))
    }
}

impl Needed {
    /// The bit of a body; 0 if the body is in another record.
    pub(super) fn bit(self, n: u32) -> u64 {
        n.checked_sub(self.first).and_then(|position| 1u64.checked_shl(position)).unwrap_or(0)
    }

    /// Returns true if the record is worth [reducing](Self::reduce).
    pub(super) const fn is_few(self) -> bool {
        self.bits.count_ones() * REWRITE_BELOW <= self.count
    }

    /// Takes the bodies that are not needed out of the record.
    pub(super) fn reduce(&mut self, together: &mut Together) {
        together.retain(|(n, _)| self.bits & self.bit(*n) != 0);
        together.shrink_to_fit();
        self.count = self.bits.count_ones();
    }
}

fn record_batch((index, last): BodyPosition, record: &RecentRecord) -> WriteBatch {
    let mut batch = WriteBatch::default();
    batch.insert(key(BODIES, index, last), codec::encode_sized(&record.together));
    batch.insert(key(NEEDED, index, last), codec::encode(&record.needed));
    batch
}

/// Removes a record. The bodies go first, by the order of the keys, so a replay after a crash finds the rest.
fn remove_record(batch: &mut WriteBatch, (index, last): BodyPosition) {
    batch.remove(&key(BODIES, index, last));
    batch.remove(&key(NEEDED, index, last));
}

/// The key of a record of bodies. It ends with the number of the last one, so a search for any of them finds this as
/// the next key.
pub(super) fn key(kind: u8, index: u64, last: u32) -> Vec<u8> {
    [&[kind][..], &index.to_be_bytes(), &last.to_be_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use tempfile::tempdir;

    use super::*;

    fn body(n: u32, bytes: usize) -> BodyToKeep {
        BodyToKeep { n, kept: StoredContent::Body(vec![u8::try_from(n % 251).unwrap(); bytes]) }
    }

    fn of_entry(sizes: &[usize]) -> Vec<BodyToKeep> {
        sizes.iter().zip(0..).map(|(bytes, n)| body(n, *bytes)).collect()
    }

    fn put(history: &History, index: u64, bodies: &[BodyToKeep]) {
        history.put_bodies(index, bodies.to_vec());
        history.store_bodies().unwrap();
    }

    fn records(history: &History) -> usize {
        history.db.range(&[0], &[u8::MAX]).count() + history.recent_bytes()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        // A message whose body is deleted with its neighbours cannot be worked on. A body that is never deleted fills
        // the disk. This must hold for all sizes, orders and combinations, and while the mover runs.
        #[test]
        fn what_is_needed_stays_and_nothing_else(
            entries in proptest::collection::vec(proptest::collection::vec(
                prop_oneof![6 => 0..400usize, 3 => 400..9_000usize, 1 => 9_000..80_000usize], 1..150), 1..4),
            seed in any::<u64>(),
            at_once in 1..40usize,
            is_replayed in any::<bool>(),
        ) {
            let dir = tempdir().unwrap();
            let history = History::open(dir.path()).unwrap();
            let mut needed = BTreeMap::new();
            for (sizes, index) in entries.iter().zip(7u64..) {
                let bodies = of_entry(sizes);
                if is_replayed {
                    put(&history, index, &bodies);
                }
                history.put_bodies(index, bodies.clone());
                needed.extend(bodies.into_iter().map(|body| ((index, body.n), body.kept)));
            }
            let mut order: Vec<(u64, u32)> = needed.keys().copied().collect();
            let all = order.clone();
            let mixed = |(index, n): &(u64, u32)| {
                (seed ^ (index << 32 | u64::from(*n))).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 13
            };
            if seed % 3 > 0 {
                order.sort_by_key(mixed);
            }
            for (round, dropped) in order.chunks(at_once).enumerate() {
                for place in dropped {
                    needed.remove(place);
                }
                std::thread::scope(|scope| {
                    if round % 7 == 3 {
                        scope.spawn(|| history.store_oldest_bodies().unwrap());
                    }
                    history.drop_bodies(dropped.to_vec()).unwrap();
                });
                // A replayed entry drops them again.
                history.drop_bodies(dropped.to_vec()).unwrap();
                if round % 5 == 2 {
                    history.store_group(dropped[0]).unwrap();
                }
                if round % 4 == 0 {
                    let mut reader = history.bodies();
                    for (place, kept) in &needed {
                        let found = reader.get(place.0, place.1).unwrap();
                        prop_assert_eq!(found.as_ref(), Some(kept));
                    }
                }
            }
            prop_assert_eq!(records(&history), 0);
            prop_assert_eq!(history.bodies().get(all[0].0, all[0].1).unwrap(), None);
        }
    }

    // Bodies that are needed must be stored before the log is purged.
    #[test]
    fn bodies_are_stored_for_a_snapshot() {
        let dir = tempdir().unwrap();
        let history = History::open(dir.path()).unwrap();
        let stored = |history: &History| history.db.range(&[BODIES], &[BODIES + 1]).count();
        (1..=3).for_each(|index| history.put_bodies(index, of_entry(&[100])));
        history.drop_bodies(vec![(2, 0)]).unwrap();
        history.catch_up().unwrap();
        assert_eq!(stored(&history), 0);
        history.make_durable().unwrap();
        assert_eq!(stored(&history), 2);

        // A replay after a restart drops in memory what the store has too.
        drop(history);
        let history = History::open(dir.path()).unwrap();
        history.put_bodies(3, of_entry(&[100]));
        history.drop_bodies(vec![(3, 0)]).unwrap();
        assert_eq!(stored(&history), 1);
    }

    // A kill may leave records without their bodies. The replay must fill or remove them.
    #[test]
    fn records_that_were_only_begun_are_replayed() {
        let dir = tempdir().unwrap();
        let replay =
            |history: &History| (1..=2).for_each(|n| history.put_bodies(n, of_entry(&[5_000])));
        let history = History::open(dir.path()).unwrap();
        replay(&history);
        history.begin_records((2, 0)).unwrap();
        history.db.make_durable().unwrap();
        drop(history);
        let history = History::open(dir.path()).unwrap();
        assert_eq!(records(&history), 2);
        replay(&history);
        history.drop_bodies(vec![(2, 0)]).unwrap();
        history.make_durable().unwrap();
        assert_eq!(history.bodies().get(1, 0).unwrap(), Some(body(0, 5_000).kept));
        history.drop_bodies(vec![(1, 0)]).unwrap();
        assert_eq!(records(&history), 0);
    }

    // One body that nobody finishes would keep all others in its record on the disk.
    #[test]
    fn the_last_of_many_does_not_keep_the_rest() {
        let dir = tempdir().unwrap();
        let history = History::open(dir.path()).unwrap();
        put(&history, 1, &of_entry(&[100; 60]));
        let record = || history.record::<Together>(BODIES, 1, 59).unwrap().unwrap().1.len();
        assert_eq!(record(), 60);
        history.drop_bodies((0..44).map(|n| (1, n)).collect()).unwrap();
        assert_eq!(record(), 60);
        history.drop_bodies((44..59).map(|n| (1, n)).collect()).unwrap();
        assert_eq!(record(), 1);
        assert!(history.bodies().get(1, 59).unwrap().is_some());
        assert_eq!(history.bodies().get(1, 58).unwrap(), None);
    }

    // A node that was killed replays what it had written, in part or as a whole. One that starts from another's
    // snapshot finds records of which the other has dropped more bodies than it knows.
    #[test]
    fn what_is_written_again_is_what_it_was() {
        let (dir, other) = (tempdir().unwrap(), tempdir().unwrap());
        let history = History::open(dir.path()).unwrap();
        put(&history, 1, &of_entry(&[100; 60]));
        history.drop_bodies((0..50).map(|n| (1, n)).collect()).unwrap();
        let copy = History::open(other.path()).unwrap();
        let mut stream = Vec::new();
        history.export(1, &mut stream).unwrap();
        copy.import(&mut stream.as_slice()).unwrap();
        put(&history, 1, &of_entry(&[100; 60]));
        assert!(history.bodies().get(1, 3).unwrap().is_some());
        for history in [history, copy] {
            assert!(history.bodies().get(1, 57).unwrap().is_some());
            history.drop_bodies((0..50).map(|n| (1, n)).collect()).unwrap();
            history.drop_bodies((50..60).map(|n| (1, n)).collect()).unwrap();
            assert_eq!(records(&history), 0);
        }
    }
}
