//! Chooses the time that a probe asks for, and separates new changes from known ones.
//!
//! An ERP stamps a change with the start of its transaction, in whole seconds. So probes overlap, and records are
//! compared by fingerprints. Most probes overlap by seconds, so that a burst soon leaves their responses.

use std::collections::BTreeMap;

use connectors::erp::ChangedRecord;
use state::limits::SECOND_MS;
use state::{Key, Millis};

/// The overlap of most probes.
const SHORT_MS: Millis = 15 * SECOND_MS;
/// The overlap that covers a long request, and the time between such probes.
const LONG_MS: Millis = 150 * SECOND_MS;
const LONG_EVERY_MS: Millis = 30 * SECOND_MS;

/// The known changes of one list. Times are by this node's clock.
pub(super) struct ProbeWindow {
    /// The widest overlap.
    overlap_ms: Millis,
    /// The start of the last probe whose changes were handled, and of the last such probe with a long overlap.
    read_until: Millis,
    long_until: Millis,
    /// The ERP's clock is at most so far behind. Each record proves that it has reached the record's time.
    behind_ms: Millis,
    /// The fingerprints by id, each with the time of the last probe that listed it.
    known: BTreeMap<u64, (Key, Millis)>,
}

fn fingerprint(record: &ChangedRecord) -> Key {
    connectors::key(record.fields.to_string().as_bytes())
}

impl ProbeWindow {
    pub(super) fn new(read_until: Millis, overlap_ms: Millis) -> Self {
        let overlap_ms = overlap_ms.max(SHORT_MS);
        Self {
            overlap_ms,
            read_until,
            long_until: 0,
            behind_ms: overlap_ms,
            known: BTreeMap::new(),
        }
    }

    /// Gives the next probe the widest overlap, and measures the ERP's clock again.
    pub(super) const fn widen(&mut self) {
        self.behind_ms = self.overlap_ms;
    }

    pub(super) const fn has_rested(&self, now: Millis, rest_ms: Millis) -> bool {
        now.abs_diff(self.read_until) >= rest_ms
    }

    const fn is_long(&self, now: Millis) -> bool {
        now.abs_diff(self.long_until) >= LONG_EVERY_MS
    }

    /// The time from which a probe asks.
    pub(super) fn since(&self, now: Millis) -> Millis {
        let overlap = self.behind_ms + if self.is_long(now) { LONG_MS } else { SHORT_MS };
        self.read_until.min(now).saturating_sub(overlap.min(self.overlap_ms))
    }

    pub(super) fn is_news(&self, record: &ChangedRecord) -> bool {
        self.known.get(&record.id).is_none_or(|(known, _)| *known != fingerprint(record))
    }

    /// Notes that the records of a probe are handled.
    pub(super) fn advance(&mut self, began: Millis, records: &[ChangedRecord]) {
        if let Some(newest) = records.iter().filter_map(|record| record.written).max() {
            self.behind_ms = self.behind_ms.min(began.saturating_sub(newest));
        }
        self.known.extend(records.iter().map(|record| (record.id, (fingerprint(record), began))));
        if self.is_long(began) {
            let oldest = began.saturating_sub(self.overlap_ms + LONG_MS);
            self.known.retain(|_, (_, listed)| *listed >= oldest);
            self.long_until = began;
        }
        self.read_until = began;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A wide overlap lists a burst with each probe. A short one alone misses a transaction that commits late.
    #[test]
    fn a_burst_leaves_the_probes_and_a_late_commit_is_found() {
        let start = 1_000 * SECOND_MS;
        let record = |state: &str| ChangedRecord {
            written: Some(start),
            fields: state.into(),
            ..ChangedRecord::default()
        };
        let mut window = ProbeWindow::new(start, 600 * SECOND_MS);
        window.advance(start, &[record("assigned")]);
        let mut listed_after = Vec::new();
        for seconds in (5..600).step_by(5) {
            let now = start + seconds * SECOND_MS;
            listed_after.extend((window.since(now) <= start).then_some(seconds));
            window.advance(now, &[]);
        }
        assert_eq!(listed_after, [5, 10, 15, 20, 30, 60, 90, 120, 150]);
        assert!(!window.is_news(&record("assigned")));
        assert!(window.is_news(&record("done")), "a change within the same second");
    }
}
