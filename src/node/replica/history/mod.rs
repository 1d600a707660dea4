//! The history: all movements of the ledger and the bodies of dead letters and messages, on disk beside the state.
//!
//! Records are keyed by log index, so a replayed entry writes the same records again. Movements are chained over the
//! whole ledger: each one's hash covers it and the one before. The module `bodies` describes how bodies are stored.
//!
//! Each movement names the log index of the previous movement of the same SKU. So the history of a SKU is read
//! backwards, newest first. Past levels, and orders that wait for missing units, are found in
//! the same way. The module `offsets` finds a SKU within a large entry.

use std::io::{Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use cluster::codec;
use cluster::durable::{self, Db, RecordSize, WriteBatch};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use state::Key;
use state::ledger::Movement;

pub use bodies::Bodies;
pub use confirmations::{ConfirmedPush, put_confirmations};
pub use damage::ChainCheck;
pub use names::SkuHistory;

mod bodies;
mod confirmations;
mod damage;
mod mover;
mod names;
pub(crate) mod offsets;
mod recent;
mod rewrite;

/// A SHA-256.
pub type Hash = [u8; 32];

const MOVEMENTS: u8 = 1;
const BODIES: u8 = 2;
const ARRIVALS: u8 = 3;
const NEEDED: u8 = 4;
const CONFIRMATIONS: u8 = 5;
const OFFSETS: u8 = 6;
/// Each record of movements has at least this many bytes. They hold its format, its count and the time of its first movement.
const HEAD_BYTES: usize = 32;
/// The format byte under which movements are hashed. It never changes, or the chain would break at an upgrade.
const CHAIN_FORMAT: u8 = 1;
/// Most bytes of one record that is received: many times what one log entry can leave.
const RECORD_BYTES_MAX: u64 = 256 << 20;
/// Records written at once when a history is received.
const IMPORT_BATCH: usize = 64;

/// The movements of one log entry, each with its hash in the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lines(pub Vec<(Movement, Hash)>);

/// The applied deliveries of one log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrivals {
    /// When they became durable on the node that received them, by its clock.
    pub durable_ms: u64,
    /// Their keys, and when each was received.
    pub received: Vec<(Key, u64)>,
}

/// The history of one replica. Cheap to clone.
#[derive(Clone, Debug)]
pub struct History {
    db: Db,
    bodies: Arc<bodies::BodyStore>,
    mover: Arc<mover::BodyMover>,
    tables: Arc<offsets::TableCache>,
    /// True from a [`write`](Self::write) until the next [`catch_up`](Self::catch_up).
    has_written: Arc<AtomicBool>,
    /// The first entry that was applied since it was opened. Earlier damage has left no hole from there on.
    applied_from: Arc<AtomicU64>,
}

#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The store failed or is corrupt.
    #[error(transparent)]
    Store(#[from] durable::DbError),
    /// Records are missing.
    #[error("the history is damaged: {0}")]
    Damaged(String),
    /// A record cannot be read.
    #[error("a record of the history: {0}")]
    Record(#[from] codec::CodecError),
    /// A stream ended too soon or failed.
    #[error("the stream of a history: {0}")]
    Stream(#[from] std::io::Error),
    /// Bodies could not be moved to the store, now or earlier.
    #[error(transparent)]
    Move(Arc<HistoryError>),
}

/// One record in a stream to another node; `None` at the end.
type Framed = Option<(Vec<u8>, Vec<u8>)>;

impl History {
    /// Opens or creates the history in a directory. A damaged one opens with its readable records: see [`damage`](Self::damage).
    pub fn open(dir: &Path) -> Result<Self, HistoryError> {
        let db = Db::open_or_salvage(dir, RecordSize::Medium)?;
        let bodies = Arc::new(bodies::BodyStore::of(&db));
        let applied_from = Arc::new(AtomicU64::new(u64::MAX));
        Ok(Self {
            db,
            bodies,
            mover: Arc::default(),
            tables: Arc::default(),
            has_written: Arc::default(),
            applied_from,
        })
    }

    /// Returns an error if damage may have removed records from this index on. A reader would take the rest for all.
    fn check_from(&self, index: u64) -> Result<(), HistoryError> {
        if index < self.applied_from.load(Ordering::Relaxed) {
            self.check_complete()
        } else {
            Ok(())
        }
    }

    /// Writes the records of entries. They are durable only after [`make_durable`](Self::make_durable). A crash may leave a
    /// part of them, and the replay writes the rest.
    pub fn write(&self, batch: WriteBatch) -> Result<(), HistoryError> {
        if !batch.is_empty() {
            self.has_written.store(true, Ordering::Relaxed);
            self.db.write_each(batch)?;
        }
        Ok(())
    }

    /// Makes everything written so far survive a power loss.
    pub fn make_durable(&self) -> Result<(), HistoryError> {
        self.store_bodies()?;
        self.db.make_durable()?;
        // If the mover's sync has failed, this one proves nothing.
        self.mover.finish()
    }

    /// Call this after writes. It syncs if the store needs that, and makes room in memory for more bodies.
    pub fn catch_up(&self) -> Result<(), HistoryError> {
        // The mover syncs its own writes.
        if self.has_written.swap(false, Ordering::Relaxed) {
            self.db.catch_up()?;
        }
        self.mover.make_room(self)
    }

    /// The movements of one entry.
    pub fn lines(&self, index: u64) -> Result<Option<Lines>, HistoryError> {
        let bytes = self.db.get(&movements_key(index))?;
        if bytes.is_none() {
            self.check_from(index)?;
        }
        bytes.map(|bytes| codec::decode(&bytes).map_err(HistoryError::from)).transpose()
    }

    /// The deliveries that one entry applied.
    pub fn arrivals(&self, index: u64) -> Result<Option<Arrivals>, HistoryError> {
        let bytes = self.db.get(&arrivals_key(index))?;
        bytes.map(|bytes| codec::decode(&bytes).map_err(HistoryError::from)).transpose()
    }

    /// The movements of a SKU, newest first, from the entry `newest` backwards.
    pub fn of_sku<'a>(
        &'a self,
        sku: &'a str,
        newest: u64,
    ) -> impl Iterator<Item = Result<(u64, Movement, Hash), HistoryError>> + 'a {
        let mut next = newest;
        let entries = std::iter::from_fn(move || {
            if next == 0 {
                return None;
            }
            let index = next;
            match self.lines_of_sku(index, sku) {
                Ok(Lines(lines)) => {
                    let mut of_sku: Vec<(u64, Movement, Hash)> =
                        lines.into_iter().map(|(movement, hash)| (index, movement, hash)).collect();
                    // The first movement of the entry points to an earlier entry, and the others to this one.
                    next = of_sku.first().map_or(0, |(_, movement, _)| movement.previous);
                    of_sku.reverse();
                    Some(Ok(of_sku))
                }
                Err(error) => {
                    next = 0;
                    Some(Err(error))
                }
            }
        });
        entries.flat_map(|lines| match lines {
            Ok(lines) => lines.into_iter().map(Ok).collect::<Vec<_>>(),
            Err(error) => vec![Err(error)],
        })
    }

    /// All movements through a log index, in the order of the log.
    pub fn all(
        &self,
        through: u64,
    ) -> impl Iterator<Item = Result<(u64, Movement, Hash), HistoryError>> + use<> {
        self.between(0, through)
    }

    /// A log index from which on all movements were booked after a time, and before which none was.
    pub fn first_after(&self, time: u64, through: u64) -> Result<u64, HistoryError> {
        let (mut low, mut high) = (0, through.saturating_add(1));
        while low < high {
            let middle = low + (high - low) / 2;
            match self.first_entry(middle, through)? {
                Some((index, booked)) if booked <= time => low = index + 1,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// The log index and the time of the first entry with movements in a range.
    fn first_entry(&self, from: u64, through: u64) -> Result<Option<(u64, u64)>, HistoryError> {
        self.check_from(from)?;
        let end = movements_key(through.saturating_add(1));
        let Some(key) = self.db.first_key(&movements_key(from), &end)? else { return Ok(None) };
        let head = self.db.get_part(&key, 0..HEAD_BYTES)?;
        let (_count, time): (u64, u64) = codec::decode_from(&mut head.as_slice())?;
        Ok(key.last_chunk::<8>().map(|index| (u64::from_be_bytes(*index), time)))
    }

    /// The movements from one log index through another, in the order of the log.
    pub fn between(
        &self,
        from: u64,
        through: u64,
    ) -> impl Iterator<Item = Result<(u64, Movement, Hash), HistoryError>> + use<> {
        let end = through.saturating_add(1);
        let records = self.db.range(&movements_key(from.min(end)), &movements_key(end));
        let hole = self.check_from(from).err().filter(|_| from < end).map(Err);
        let entries = records.map(|record| {
            let (key, bytes) = record?;
            let index = key.get(1..).and_then(|index| index.try_into().ok());
            let index = index.map_or(0, u64::from_be_bytes);
            let Lines(lines) = codec::decode(&bytes)?;
            Ok((index, lines))
        });
        hole.into_iter().chain(entries).flat_map(|entry: Result<_, HistoryError>| match entry {
            Ok((index, lines)) => {
                let of_entry = lines.into_iter();
                of_entry.map(|(movement, hash)| Ok((index, movement, hash))).collect::<Vec<_>>()
            }
            Err(error) => vec![Err(error)],
        })
    }

    /// Streams all records through the index of a snapshot to another node. Later bodies may be in memory only.
    pub fn export(&self, through: u64, to: &mut dyn Write) -> Result<ChainCheck, HistoryError> {
        self.check_complete()?;
        let mut chain = ChainCheck::default();
        // Bodies can be deleted during the export. Export the `NEEDED` markers before the records: a record that
        // arrives without its marker would never be deleted by the receiver.
        for kind in [MOVEMENTS, NEEDED, BODIES, ARRIVALS, CONFIRMATIONS] {
            let end = through.saturating_add(1).to_be_bytes();
            let from = [&[kind][..], &0u64.to_be_bytes()].concat();
            for record in self.db.range(&from, &[&[kind][..], &end].concat()) {
                let (key, value) = record?;
                chain.add(&key, &value);
                codec::encode_into::<Framed>(&Some((key, value)), to)?;
            }
        }
        codec::encode_into::<Framed>(&None, to)?;
        Ok(chain)
    }

    /// Imports what [`export`](Self::export) wrote, and makes it durable.
    pub fn import(&self, from: &mut dyn Read) -> Result<ChainCheck, HistoryError> {
        let (mut batch, mut chain) = (WriteBatch::default(), ChainCheck::default());
        while let Some((key, value)) = next_record(from)? {
            chain.add(&key, &value);
            offsets::put_imported(&mut batch, &key, &value);
            batch.insert(key, value);
            if batch.len() >= IMPORT_BATCH {
                self.write(std::mem::take(&mut batch))?;
            }
        }
        self.write(batch)?;
        self.make_durable().map(|()| chain)
    }
}

/// Follows the chain through an exported history, and stores nothing.
pub(super) fn scan(from: &mut dyn Read) -> Result<ChainCheck, HistoryError> {
    let mut chain = ChainCheck::default();
    while let Some((key, value)) = next_record(from)? {
        chain.add(&key, &value);
    }
    Ok(chain)
}

fn next_record(from: &mut dyn Read) -> Result<Framed, HistoryError> {
    let record: Framed = codec::decode_from(&mut from.take(RECORD_BYTES_MAX))?;
    if record.as_ref().is_some_and(|(key, _)| !is_key(key)) {
        let reason = "a record that is none of a history's";
        return Err(std::io::Error::new(std::io::ErrorKind::InvalidData, reason).into());
    }
    Ok(record)
}

/// Adds an entry's movements to a batch, and to the chain.
pub fn put_movements(
    batch: &mut WriteBatch,
    chain: &mut Hash,
    index: u64,
    movements: Vec<Movement>,
) {
    if movements.is_empty() {
        return;
    }
    let chained = movements.into_iter().map(|movement| {
        *chain = link(chain, &movement);
        (movement, *chain)
    });
    put_lines(batch, index, &Lines(chained.collect()));
}

/// Adds the movements of an entry, with their hashes, to a batch.
pub fn put_lines(batch: &mut WriteBatch, index: u64, lines: &Lines) {
    let record = codec::encode(lines);
    offsets::put(batch, index, &record);
    batch.insert(movements_key(index), record);
}

/// Adds an entry's deliveries to a batch.
pub fn put_arrivals(batch: &mut WriteBatch, index: u64, arrivals: &Arrivals) {
    if !arrivals.received.is_empty() {
        batch.insert(arrivals_key(index), codec::encode(arrivals));
    }
}

/// The hash of a movement that follows one with the hash `previous`.
#[must_use]
pub fn link(previous: &Hash, movement: &Movement) -> Hash {
    let encoded = codec::encode(movement);
    // The fields of later formats, last first. Each takes one byte while it is unset, and is hashed only if it or a later one
    // is set. So a new field changes no hash.
    let later = [movement.corrects.is_none(), movement.recorded_by.is_none()];
    let unset = later.into_iter().take_while(|is_unset| *is_unset).count();
    let fields = encoded.get(1..encoded.len() - unset).unwrap_or_default();
    let hash = Sha256::new().chain_update(previous).chain_update([CHAIN_FORMAT]);
    hash.chain_update(fields).finalize().into()
}

fn movements_key(index: u64) -> Vec<u8> {
    [&[MOVEMENTS][..], &index.to_be_bytes()].concat()
}

fn arrivals_key(index: u64) -> Vec<u8> {
    [&[ARRIVALS][..], &index.to_be_bytes()].concat()
}

fn is_key(key: &[u8]) -> bool {
    match key.split_first() {
        Some((&(MOVEMENTS | ARRIVALS | CONFIRMATIONS), index)) => index.len() == size_of::<u64>(),
        Some((&(BODIES | NEEDED), index)) => index.len() == size_of::<u64>() + size_of::<u32>(),
        _ => false,
    }
}
