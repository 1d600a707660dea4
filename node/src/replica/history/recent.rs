//! The newest records of bodies, which are not in the store yet.
//!
//! Their log entries are durable, and a replay makes them again. Workers read them here, and they go to the store in large batches.

use std::collections::BTreeMap;

use state::reply::StoredContent;

/// The bodies of a record, by number.
pub(super) type Together = Vec<(u32, StoredContent)>;
/// A log index, and the number of a body in that entry. A record has the place of its last body.
pub(super) type BodyPlace = (u64, u32);

/// A record in memory.
#[derive(Debug)]
pub(super) struct RecentRecord {
    /// The number of its first body, needed or not.
    pub(super) first: u32,
    /// The bodies that are needed.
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
    records: BTreeMap<BodyPlace, RecentRecord>,
    bytes: usize,
}

/// The result of dropping a body.
pub(super) enum Dropped {
    /// Its record is not in memory.
    Elsewhere,
    /// Other bodies of its record are needed.
    Part,
    /// It was the last one of the record with this place.
    Record(BodyPlace),
}

fn size((_, body): &(u32, StoredContent)) -> usize {
    size_of::<(u32, StoredContent)>() + body.len()
}

impl RecentBodies {
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn insert(&mut self, place: BodyPlace, record: RecentRecord) {
        self.remove(place);
        self.bytes += record.bytes();
        self.records.insert(place, record);
    }

    pub(super) fn remove(&mut self, place: BodyPlace) {
        self.bytes -= self.records.remove(&place).map_or(0, |record| record.bytes());
    }

    pub(super) fn record(&self, place: BodyPlace) -> Option<&RecentRecord> {
        self.records.get(&place)
    }

    /// The records, oldest first.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (&BodyPlace, &RecentRecord)> {
        self.records.iter()
    }

    pub(super) fn get(&self, (index, n): BodyPlace) -> Option<&StoredContent> {
        let (_, record) = self.records.range((index, n)..=(index, u32::MAX)).next()?;
        record.together.iter().find(|(number, _)| *number == n).map(|(_, body)| body)
    }

    pub(super) fn drop_body(&mut self, (index, n): BodyPlace) -> Dropped {
        let found = self.records.range_mut((index, n)..=(index, u32::MAX)).next();
        let Some((&place, record)) = found.filter(|(_, record)| record.first <= n) else {
            return Dropped::Elsewhere;
        };
        if let Some(at) = record.together.iter().position(|(number, _)| *number == n) {
            self.bytes -= size(&record.together.remove(at));
        }
        if record.together.len() < record.together.capacity() / 4 {
            record.together.shrink_to_fit();
        }
        if !record.together.is_empty() {
            return Dropped::Part;
        }
        self.records.remove(&place);
        Dropped::Record(place)
    }
}
