//! The recent counts of a level, and the movements that they include.
//!
//! A *level* is the stock of a SKU at a location, and a *count* states its units on hand. A
//! movement that a count includes must not change those units again. Its *occurrence*, a time and a
//! log index, decides that. A *repeat* is a count by which a stock feed only confirms its previous
//! one. After two SKUs are merged, a count's *side* names the one that was counted.

use alloc::vec::Vec;

use crate::changes::undo::later_than;
use crate::ledger::{Level, LevelCount, Movement, Occurrence, RetainedCount};
use crate::limits::LEVEL_COUNTS_MAX;

impl Movement {
    /// The occurrence of a movement in this log entry. A correction has that of the movement that it corrects.
    #[must_use]
    pub fn occurrence(&self, index: u64) -> Occurrence {
        let own = || Occurrence::new(&self.sku, index, later_than(self.occurred, self.time));
        self.corrects.as_deref().cloned().unwrap_or_else(own)
    }
}

impl LevelCount {
    /// Returns true if the counted units include a movement. Without a stated time, they include those booked before.
    #[must_use]
    pub const fn includes(&self, movement: &Occurrence) -> bool {
        if self.is_timed { movement.at <= self.at } else { movement.index < self.index }
    }
}

impl Level {
    /// Removes and returns its counts. Those of the same units are in the order of their booking.
    pub fn take_counts(&mut self) -> Vec<RetainedCount> {
        let mut counts = core::mem::take(&mut self.earlier_counts);
        counts.extend(self.count.take().map(|count| RetainedCount { count, side: None }));
        counts
    }

    /// Replaces the recent counts. `counts` has the oldest first.
    pub fn put_counts(&mut self, mut counts: Vec<RetainedCount>) {
        self.count = counts.pop_if(|newest| newest.side.is_none()).map(|newest| newest.count);
        self.earlier_counts = counts;
    }

    /// Adds the newest count, and drops the oldest beyond the limit. A repeat replaces a repeat directly before it.
    pub fn add_count(&mut self, count: LevelCount) {
        self.count.take_if(|newest| newest.is_repeat && count.is_repeat);
        let mut counts = self.take_counts();
        counts.push(RetainedCount { count, side: None });
        let mut whole = counts.iter().enumerate().filter(|(_, retained)| retained.side.is_none());
        if let Some((surplus, _)) = whole.nth_back(LEVEL_COUNTS_MAX) {
            counts.drain(..=surplus);
        }
        self.put_counts(counts);
    }
}
