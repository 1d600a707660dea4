//! Moves bodies from the memory to the store on a thread of its own, so that commands are applied meanwhile. Commands that write to
//! the store themselves may still wait for a sync.
//!
//! The thread ends after one group of records. If it fails, every later call fails, because a later sync may succeed without
//! the data. Errors of a history that a snapshot has replaced are ignored.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use parking_lot::Mutex;

use super::{History, HistoryError};

/// Most bytes of bodies that are in memory only, besides those of the newest batch of commands.
const RECENT_BYTES_MAX: usize = 32 << 20;
/// The thread starts above this many. The difference holds two batches of commands.
const MOVED_ABOVE_BYTES: usize = RECENT_BYTES_MAX - (2 << 20);

#[derive(Debug, Default)]
pub(super) struct BodyMover(Mutex<Moves>);

#[derive(Debug, Default)]
struct Moves {
    /// The last move, until its result is taken.
    last: Option<JoinHandle<Result<(), HistoryError>>>,
    failure: Option<Arc<HistoryError>>,
}

impl BodyMover {
    /// Starts a move if the memory is nearly full. Waits only while it is full.
    pub(super) fn make_room(&self, history: &History) -> Result<(), HistoryError> {
        let mut moves = self.0.lock();
        loop {
            let is_full = || history.recent_bytes() > RECENT_BYTES_MAX;
            if !is_full() && moves.last.as_ref().is_some_and(|last| !last.is_finished()) {
                return Ok(());
            }
            moves.finish()?;
            if history.recent_bytes() <= MOVED_ABOVE_BYTES {
                return Ok(());
            }
            let shared = history.clone();
            moves.last = Some(thread::spawn(move || shared.store_oldest_bodies()));
            if !is_full() {
                return Ok(());
            }
        }
    }

    /// Waits for the last move. Fails if any move has failed.
    pub(super) fn finish(&self) -> Result<(), HistoryError> {
        self.0.lock().finish()
    }
}

impl Moves {
    fn finish(&mut self) -> Result<(), HistoryError> {
        if let Some(last) = self.last.take() {
            let moved = last.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            self.failure = moved.err().map(Arc::new);
        }
        self.failure.clone().map_or(Ok(()), |failure| Err(HistoryError::Move(failure)))
    }
}

#[cfg(test)]
mod tests {
    use state::command::reply::{BodyToKeep, StoredContent};
    use tempfile::tempdir;

    use super::*;

    /// Adds an entry with one body of a MiB for each index.
    fn put(history: &History, indexes: std::ops::Range<u64>) {
        for index in indexes {
            let kept = StoredContent::Body(vec![7; 1 << 20]);
            history.put_bodies(index, vec![BodyToKeep { n: 0, kept }]);
        }
    }

    // Without a bound, a store that is slower than the log would fill the memory.
    #[test]
    fn bodies_move_when_the_memory_is_nearly_full() {
        let dir = tempdir().unwrap();
        let history = History::open(dir.path()).unwrap();
        let after_move = || {
            history.catch_up().and_then(|()| history.mover.finish()).unwrap();
            history.recent_bytes() >> 20
        };
        put(&history, 0..29);
        assert_eq!(after_move(), 29);
        put(&history, 29..31);
        assert_eq!(after_move(), 30);
        put(&history, 31..40);
        history.catch_up().unwrap();
        assert!(history.recent_bytes() <= RECENT_BYTES_MAX);
        assert!((0..40).all(|index| history.bodies().get(index, 0).unwrap().is_some()));
        history.mover.finish().unwrap();
    }

    // A sync after a failed one may succeed without the data. A snapshot would then let the log be purged.
    #[test]
    fn a_failed_move_fails_later_commands_and_snapshots() {
        let dir = tempdir().unwrap();
        let [here, away] = ["here", "away"].map(|name| dir.path().join(name));
        let history = History::open(&here).unwrap();
        put(&history, 0..33);
        std::fs::rename(&here, &away).unwrap();
        history.catch_up().unwrap_err();
        std::fs::rename(&away, &here).unwrap();
        history.catch_up().unwrap_err();
        history.make_durable().unwrap_err();
    }
}
