//! The newest records of bodies, which are not in the store yet.
//!
//! Their log entries are durable, and a replay makes them again. Workers read them here, and they go to the store in large batches.

use std::collections::{BTreeMap, BTreeSet};

use cluster::codec;
use state::command::reply::StoredContent;

use super::bodies::Needed;

/// The bodies of a record, by number.
pub(super) type Together = Vec<(u32, StoredContent)>;
/// A log index, and the number of a body in that entry. A record has the place of its last body.
pub(super) type BodyPosition = (u64, u32);

/// A record in memory.
#[derive(Debug)]
pub(super) struct RecentRecord {
    pub(super) needed: Needed,
    pub(super) together: Together,
}

impl RecentRecord {
    pub(super) fn bytes(&self) -> usize {
        self.together.iter().map(size).sum()
    }
}

/// The records, and their size.
#[derive(Debug, Default)]
pub(super) struct RecentBodies {
    records: BTreeMap<BodyPosition, RecentRecord>,
    bytes: usize,
}

fn size((_, body): &(u32, StoredContent)) -> usize {
    // For facts, `len` is only a fixed estimate, so use the encoded size.
    let bytes =
        if matches!(body, StoredContent::Facts(_)) { codec::size(body) } else { body.len() };
    size_of::<(u32, StoredContent)>() + bytes
}

impl RecentBodies {
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn insert(&mut self, position: BodyPosition, record: RecentRecord) {
        self.remove(position);
        self.bytes += record.bytes();
        self.records.insert(position, record);
    }

    pub(super) fn remove(&mut self, position: BodyPosition) {
        self.bytes -= self.records.remove(&position).map_or(0, |record| record.bytes());
    }

    pub(super) fn record(&self, position: BodyPosition) -> Option<&RecentRecord> {
        self.records.get(&position)
    }

    /// The records, oldest first.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (&BodyPosition, &RecentRecord)> {
        self.records.iter()
    }

    pub(super) fn get(&self, (index, n): BodyPosition) -> Option<&StoredContent> {
        let (_, record) = self.records.range((index, n)..=(index, u32::MAX)).next()?;
        record.together.iter().find(|(number, _)| *number == n).map(|(_, body)| body)
    }

    /// Drops the bodies in `dropped` that are in memory, by the same rules as the store, and leaves the others in the
    /// list. Returns the records that were removed.
    pub(super) fn drop_bodies(&mut self, dropped: &mut Vec<BodyPosition>) -> Vec<BodyPosition> {
        let mut changed = BTreeSet::new();
        dropped.retain(|&(index, n)| {
            let found = self.records.range_mut((index, n)..=(index, u32::MAX)).next();
            let found = found.filter(|(_, record)| record.needed.bit(n) != 0);
            let Some((position, record)) = found else { return true };
            record.needed.bits &= !record.needed.bit(n);
            changed.insert(*position);
            false
        });
        let mut gone = Vec::new();
        for position in changed {
            let Some(record) = self.records.get_mut(&position) else { continue };
            if record.needed.bits == 0 {
                self.remove(position);
                gone.push(position);
            } else if record.needed.is_few() {
                self.bytes -= record.bytes();
                record.needed.reduce(&mut record.together);
                self.bytes += record.bytes();
            }
        }
        gone
    }
}
