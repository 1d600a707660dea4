//! One poll, from its first page to its last.

use std::time::Duration;

use runtime::Backoff;
use state::Key;

use super::erp::StockSweep;
use super::pages::PageWalk;
use super::writes::WritesRead;
use super::{PollPause, RETRY_DELAY};

/// Smallest overlap of two polls, since some channels have times in whole seconds only.
const OVERLAP_MS_MIN: u64 = 2_000;

/// A poll in progress. It is kept when it has to stop: a poll with many pages would never end if it restarted each time
/// that the channel limits it.
#[derive(Debug)]
pub(super) struct PollRound {
    /// The end of the previous poll. For the first poll, the time when the channel became known.
    pub(super) since: u64,
    /// True for the first poll of a channel. Its cursor is recorded even if nothing changed.
    pub(super) is_first: bool,
    /// True if it may leave out the orders that were finished before the channel was connected.
    pub(super) skips_finished: bool,
    /// True once it has read all changes, and lists the same time again by when the orders were placed.
    pub(super) lists_placed: bool,
    /// The poll asks for changes since this time.
    pub(super) from: u64,
    /// When it began, by this node's clock.
    pub(super) began: u64,
    /// Cluster time when it began.
    pub(super) committed: u64,
    /// The newest change that was read so far, by the channel's clock.
    pub(super) newest: Option<u64>,
    /// How often in a row the poll was put off, and the pause after the last time.
    pub(super) delays: u32,
    wait: Duration,
    pub(super) pages: PageWalk,
    pub(super) writes: WritesRead,
    /// How long the channel took for the pages of a quick poll.
    pub(super) took: Duration,
    /// Set once a full poll of an ERP has read all orders.
    pub(super) sweep: Option<StockSweep>,
}

impl PollRound {
    pub(super) fn new(since: u64, overlap: u64, now: u64) -> Self {
        let from = since.saturating_sub(overlap.max(OVERLAP_MS_MIN));
        Self {
            since,
            is_first: false,
            skips_finished: false,
            lists_placed: false,
            from,
            began: now,
            committed: 0,
            newest: None,
            delays: 0,
            wait: Duration::ZERO,
            pages: PageWalk::default(),
            writes: WritesRead::default(),
            took: Duration::ZERO,
            sweep: None,
        }
    }

    /// Cuts the overlap down, unless this is the first poll.
    pub(super) fn shortened(mut self, overlap: u64) -> Self {
        if !self.is_first {
            self.from = self.from.max(self.since.saturating_sub(overlap));
        }
        self
    }

    /// Records that a page was stored: see [`PageWalk::advance`]. Returns true if it was the last.
    pub(super) fn record_stored(
        &mut self,
        content: Option<Key>,
        newest_ms: Option<u64>,
        next: Option<String>,
    ) -> Result<bool, PollPause> {
        let is_last = self.pages.advance(content, next)?;
        // Placed orders may have changes that are newer than others which are still unread.
        self.newest = self.newest.max(newest_ms.filter(|_| !self.lists_placed));
        if !is_last {
            (self.delays, self.wait) = (0, Duration::ZERO);
        }
        Ok(is_last)
    }

    /// Continues with the first page of the placed orders.
    pub(super) fn begin_placed(&mut self) {
        (self.lists_placed, self.pages, self.delays) = (true, PageWalk::default(), 0);
    }

    /// Puts the poll off: the channel limits it or does not answer, or its answer cannot be stored. The pause grows
    /// each time, up to `every`.
    pub(super) fn put_off(mut self, reason: &PollPause, every: Duration) -> Self {
        self.wait = reason.pause(Backoff::new(RETRY_DELAY, every).delay(self.delays));
        self.delays = self.delays.saturating_add(1);
        self
    }

    /// The pause before the next page.
    pub(super) fn pause(&self) -> Duration {
        if self.delays == 0 { self.pages.pause() } else { self.wait }
    }

    /// The start of the next poll, if it is later than this one's. Never later than the time at which this poll began:
    /// an order that changed meanwhile may be on a page that was read before, and a record with a time in the future
    /// would hide all changes until then.
    pub(super) fn cursor(&self) -> Option<u64> {
        let cursor = self.newest.unwrap_or(0).max(self.since).min(self.began);
        (self.is_first || cursor > self.since).then_some(cursor)
    }
}
