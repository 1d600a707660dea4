//! Sizes of readings and batches that a store handles in time. `WooCommerce` needs some 85 queries for each row, and PHP
//! goes on after a timeout. Sales wait for the push before them, and the quantities of a long push grow old.

use std::time::Duration;

use super::BATCH_MAX;

/// The time that the rows of one call may take. A store that is slow without any rows gets that time on top.
const ROWS_TIME: Duration = Duration::from_secs(4);
/// Parents of variations in one push or reading. Each needs calls of its own.
const PARENTS_MAX: usize = 4;

/// Most growth from one call to the next.
const GROWTH_MAX: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(super) enum CallSort {
    Reading,
    Batch,
}

/// The call sizes that were learned from a store's responses.
#[derive(Debug)]
pub(super) struct Sizes {
    reading: CallSize,
    batch: CallSize,
    /// The number of rows that spans about [`PARENTS_MAX`] parents.
    by_parents: usize,
}

/// The rows of one sort of calls.
#[derive(Debug)]
struct CallSize {
    /// From 1 to [`BATCH_MAX`].
    rows: usize,
    /// The time of the last call with one row. Smaller calls cannot save it.
    overhead: Duration,
}

impl Sizes {
    pub(super) const fn new() -> Self {
        Self { reading: CallSize::new(), batch: CallSize::new(), by_parents: BATCH_MAX }
    }

    /// Most rows of one reading.
    pub(super) fn reads_max(&self) -> usize {
        self.reading.rows.min(self.by_parents)
    }

    /// Most rows of one push, which reads them first.
    pub(super) fn rows_max(&self) -> usize {
        self.reads_max().min(self.batch.rows)
    }

    /// Records the time of a call. One that failed can only make the next smaller.
    pub(super) fn timed(&mut self, sort: CallSort, rows: usize, took: Duration, succeeded: bool) {
        // No batch is faster than a reading.
        let (min, size) = match sort {
            CallSort::Reading => (Duration::ZERO, &mut self.reading),
            CallSort::Batch => (self.reading.overhead, &mut self.batch),
        };
        if rows == 1 && succeeded {
            size.overhead = took;
        }
        let overhead = size.overhead.max(min);
        let (allowed, needed) = (ROWS_TIME + overhead, took.saturating_sub(overhead));
        let millis = |time: Duration| usize::try_from(time.as_millis()).unwrap_or(usize::MAX);
        let fitting = rows.saturating_mul(millis(allowed)) / millis(needed).max(1);
        if needed > allowed {
            size.rows = fitting.clamp(1, size.rows);
        } else if succeeded && 2 * rows > size.rows {
            size.rows = fitting.min(GROWTH_MAX * rows).clamp(size.rows, BATCH_MAX);
        }
    }

    /// Adjusts `by_parents` after `rows` rows needed `groups` groups of calls.
    pub(super) fn spread(&mut self, rows: usize, groups: usize) {
        let Some(fitting) = (rows * PARENTS_MAX).checked_div(groups) else { return };
        let rows = if groups > PARENTS_MAX { fitting } else { fitting.max(self.by_parents) };
        self.by_parents = rows.clamp(1, BATCH_MAX);
    }
}

impl CallSize {
    const fn new() -> Self {
        Self { rows: BATCH_MAX, overhead: Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The size of batches after some full pushes, at a store with these times for a call and for each row of a batch.
    fn settled(sizes: &mut Sizes, call_ms: u64, row_ms: u64) -> usize {
        for _ in 0..5 {
            let rows = sizes.rows_max();
            let took = call_ms + row_ms * u64::try_from(rows).unwrap();
            sizes.timed(CallSort::Reading, rows, Duration::from_millis(call_ms), true);
            sizes.timed(CallSort::Batch, rows, Duration::from_millis(took), true);
        }
        sizes.rows_max()
    }

    // Batches of 100 would time out again and again. A store that is slow whatever it is asked would get one row a minute.
    #[test]
    fn batches_fit_the_store() {
        let mut sizes = Sizes::new();
        assert_eq!(settled(&mut sizes, 100, 100), 39);
        assert_eq!(settled(&mut sizes, 100, 20), BATCH_MAX);
        settled(&mut sizes, 30_000, 20);
        assert_eq!(settled(&mut sizes, 30_000, 20), BATCH_MAX);
        let mut sizes = Sizes::new();
        sizes.timed(CallSort::Reading, BATCH_MAX, Duration::from_secs(10), false);
        sizes.timed(CallSort::Reading, 40, Duration::from_millis(1), false);
        assert_eq!(sizes.reads_max(), 40);
    }

    // A sale would wait for the 200 calls of a push of 100 parents.
    #[test]
    fn a_push_has_few_parents() {
        let mut sizes = Sizes::new();
        sizes.spread(99, 33);
        assert_eq!(sizes.rows_max(), 12);
        sizes.spread(1, 1);
        assert_eq!(sizes.rows_max(), 12);
        sizes.spread(12, 1);
        assert_eq!(sizes.rows_max(), 48);
    }
}
