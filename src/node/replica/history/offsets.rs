//! The positions of the movements in a large record, so that a SKU's history decodes only its own.
//!
//! A table has the record's format byte, and then a sorted row for each movement: the hash of its SKU, its start and its end.
//! Tables are derived, so they are not exported. A record of release 0.4 has none, and gets one in memory when it is first read.

use std::collections::BTreeMap;
use std::ops::Range;

use cluster::codec;
use cluster::durable::WriteBatch;
use parking_lot::Mutex;
use state::ledger::Movement;

use super::{Hash, History, HistoryError, Lines, MOVEMENTS, OFFSETS, movements_key};

/// The size from which a record gets a table. That is about 150 movements.
const RECORD_BYTES_MIN: usize = 16 * 1024;
/// The most movements of one SKU that are read one by one.
const SINGLE_READS_MAX: usize = 32;
/// The most tables in memory. That of an import's entry has 12 kB.
const CACHED_TABLES_MAX: usize = 512;

/// The tables that the store lacks, by log index.
pub(super) type TableCache = Mutex<BTreeMap<u64, Vec<u8>>>;

/// A `u32`, big-endian.
type Word = [u8; 4];

/// The FNV-1a hash of a SKU. It is stored, so it must never change.
fn hash(sku: &str) -> Word {
    let step = |sum: u32, byte: u8| (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    sku.bytes().fold(0x811c_9dc5, step).to_be_bytes()
}

fn key(index: u64) -> Vec<u8> {
    [&[OFFSETS][..], &index.to_be_bytes()].concat()
}

/// The table of a record, unless that is small.
fn table(record: &[u8]) -> Option<Vec<u8>> {
    if record.len() < RECORD_BYTES_MIN {
        return None;
    }
    let (&format, mut rest) = record.split_first()?;
    let position =
        |rest: &[u8]| u32::try_from(record.len() - rest.len()).ok().map(u32::to_be_bytes);
    let mut rows: Vec<[Word; 3]> = Vec::new();
    for _ in 0..codec::decode_next::<u64>(format, &mut rest).ok()? {
        let start = position(rest)?;
        let (movement, _): (Movement, Hash) = codec::decode_next(format, &mut rest).ok()?;
        rows.push([hash(&movement.sku), start, position(rest)?]);
    }
    rows.sort_unstable();
    Some([&[format][..], rows.as_flattened().as_flattened()].concat())
}

/// The positions in the rows that have the hash of a SKU, unless they are many or invalid.
pub(crate) fn ranges(rows: &[u8], sku: &str) -> Option<Vec<Range<usize>>> {
    let wanted = hash(sku);
    let rows: &[[Word; 3]] = rows.as_chunks::<4>().0.as_chunks::<3>().0;
    let first = rows.partition_point(|[own, ..]| *own < wanted);
    let rows = rows.get(first..rows.partition_point(|[own, ..]| *own <= wanted))?;
    if rows.len() > SINGLE_READS_MAX {
        return None;
    }
    let offset = |word: Word| usize::try_from(u32::from_be_bytes(word)).ok();
    rows.iter()
        .map(|&[_, start, end]| (start < end).then_some(offset(start)?..offset(end)?))
        .collect()
}

/// Adds the table of a large record to a batch.
pub(super) fn put(batch: &mut WriteBatch, index: u64, record: &[u8]) {
    if let Some(table) = table(record) {
        batch.insert(key(index), table);
    }
}

/// Adds the table of a record from another node, if it has many movements.
pub(super) fn put_imported(batch: &mut WriteBatch, record_key: &[u8], record: &[u8]) {
    if let Some((&MOVEMENTS, index)) = record_key.split_first()
        && let Ok(index) = <[u8; 8]>::try_from(index)
    {
        put(batch, u64::from_be_bytes(index), record);
    }
}

impl History {
    /// The movements of a SKU in one entry, oldest first.
    pub(super) fn lines_of_sku(&self, index: u64, sku: &str) -> Result<Lines, HistoryError> {
        let cached = self.tables.lock().get(&index).cloned();
        let known = cached.or_else(|| self.db.get(&key(index)).ok().flatten());
        let found = match known {
            Some(table) => self.lines_by_table(index, &table, sku),
            None => self.read_and_cache_table(index),
        };
        // After a failure, the plain read reports the cause.
        let mut lines = match found {
            Some(lines) => lines,
            None => self.lines(index)?.unwrap_or(Lines(Vec::new())),
        };
        lines.0.retain(|(movement, _)| movement.sku == sku);
        Ok(lines)
    }

    /// All movements of an entry that has no table.
    fn read_and_cache_table(&self, index: u64) -> Option<Lines> {
        let record = self.db.get(&movements_key(index)).ok()??;
        let lines: Lines = codec::decode(&record).ok()?;
        if let Some(table) = table(&record) {
            let mut tables = self.tables.lock();
            if tables.len() >= CACHED_TABLES_MAX {
                tables.pop_first();
            }
            tables.insert(index, table);
        }
        Some(lines)
    }

    /// The movements with the hash of a SKU, unless they are many. A table that lacks the SKU is not trusted.
    fn lines_by_table(&self, index: u64, table: &[u8], sku: &str) -> Option<Lines> {
        let (format, rows) = table.split_at_checked(1)?;
        let mut lines = Lines(Vec::new());
        for range in ranges(rows, sku)? {
            let part = self.db.get_part(&movements_key(index), range).ok()?;
            lines.0.push(codec::decode(&[format, part.as_slice()].concat()).ok()?);
        }
        lines.0.iter().any(|(movement, _)| movement.sku == sku).then_some(lines)
    }
}

#[cfg(test)]
mod tests {
    use state::command::{ApiRequest, Command, MovementRequest, Movements};
    use state::ledger::MovementKind;
    use state::{Stamp, State};

    use super::super::put_movements;
    use super::*;

    // A product's page would decode all lines of each import and purchase order that had the product.
    #[test]
    fn a_sku_is_read_without_the_rest_of_its_entry() {
        let receipt = |n: u32| {
            let (id, sku) = (format!("{n:0100}"), format!("SKU-{}", n % 250));
            let key = connectors::key(id.as_bytes());
            MovementRequest::new(key, id, MovementKind::Receipt, sku.as_str(), 1, "main")
        };
        let movements = Movements { atomic: false, movements: (0..500).map(receipt).collect() };
        let request = ApiRequest::Movements(movements);
        let command = Command::Request { idempotency: None, request, token: None };
        let (_, effects) = State::current().apply(Stamp { index: 1, now: 700 }, command);
        let dir = tempfile::tempdir().unwrap();
        let [own, peer, old] =
            ["own", "peer", "old"].map(|name| History::open(&dir.path().join(name)).unwrap());
        let (mut batch, mut stream) = (WriteBatch::default(), Vec::<u8>::new());
        put_movements(&mut batch, &mut [0; 32], 1, effects.movements);
        own.write(batch.clone()).unwrap();
        batch.remove(&key(1));
        old.write(batch).unwrap();
        assert_eq!(old.of_sku("SKU-0", 1).count(), 2);
        // A table without the SKU must not end its history.
        own.tables.lock().insert(1, vec![codec::FORMAT]);
        assert_eq!(own.of_sku("SKU-0", 1).count(), 2);
        own.tables.lock().clear();
        own.export(1, &mut stream).unwrap();
        peer.import(&mut stream.as_slice()).unwrap();
        let Lines(all) = own.lines(1).unwrap().unwrap();
        for history in [own, peer, old] {
            // A further byte makes the record as a whole undecodable.
            let mut record = history.db.get(&movements_key(1)).unwrap().unwrap();
            record.push(0);
            let mut batch = WriteBatch::default();
            batch.insert(movements_key(1), record);
            history.write(batch).unwrap();
            assert!(history.lines(1).is_err());
            for (older, newer) in all.iter().zip(&all[250..]) {
                let found = history.of_sku(&older.0.sku, 1).map(|line| line.unwrap().2);
                assert_eq!(found.collect::<Vec<_>>(), [newer.1, older.1]);
            }
            assert_eq!([699, 700].map(|time| history.first_after(time, 1).unwrap()), [0, 2]);
        }
    }
}
