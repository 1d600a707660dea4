//! Checks whether this machine has enough time for the demo.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

/// Time between two checks of the clock.
const LOOK: Duration = Duration::from_millis(50);
/// A check that comes later than this is late.
const LATE: Duration = Duration::from_millis(50);
/// The machine is busy if one in this many checks is late.
const BUSY_ONE_IN: u64 = 20;

/// Measures how late this process runs.
pub(super) struct LatenessMeter {
    counts: Arc<LatenessCounts>,
    watch: JoinHandle<()>,
}

#[derive(Default)]
struct LatenessCounts {
    looks: AtomicU64,
    late: AtomicU64,
}

impl LatenessMeter {
    /// Starts to measure.
    pub(super) fn watch() -> Self {
        let counts = Arc::new(LatenessCounts::default());
        let watch = tokio::spawn(look(Arc::clone(&counts)));
        Self { counts, watch }
    }

    /// Whether this process often waited for a processor.
    pub(super) fn is_busy(&self) -> bool {
        self.counts.late.load(Relaxed) * BUSY_ONE_IN > self.counts.looks.load(Relaxed)
    }
}

impl Drop for LatenessMeter {
    fn drop(&mut self) {
        self.watch.abort();
    }
}

async fn look(counts: Arc<LatenessCounts>) {
    loop {
        let before = Instant::now();
        sleep(LOOK).await;
        counts.looks.fetch_add(1, Relaxed);
        if before.elapsed() > LOOK + LATE {
            counts.late.fetch_add(1, Relaxed);
        }
    }
}
