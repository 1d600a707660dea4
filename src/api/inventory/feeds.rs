//! The state of a feed.

use state::Data;
use state::changes::{Change, FeedAttempts, StockFeed};
use state::limits::MINUTE_MS;

use runtime::clock::now_ms;

/// Attempts in a row that may end without an outcome. The first may have met an ordinary restart.
pub const ATTEMPTS_MAX: u32 = 2;
/// An attempt that is open for longer has broken off. Fetching may take half of this.
pub const ATTEMPT_MS_MAX: u64 = 10 * MINUTE_MS;

/// Returns true if no file has come for twice the usual time.
#[must_use]
pub fn is_late(feed: &StockFeed) -> bool {
    let last = feed.tried.unwrap_or(feed.since);
    feed.settings.every_ms.is_some_and(|every| now_ms() > last + 2 * every)
}

/// The reason why a feed is failing, if it is.
#[must_use]
pub fn last_error(name: &str, feed: &StockFeed) -> Option<String> {
    let is_given_up =
        |open: &FeedAttempts| open.count >= ATTEMPTS_MAX && open.began + ATTEMPT_MS_MAX < now_ms();
    let given_up = feed.attempts.filter(is_given_up).map(|FeedAttempts { count, .. }| {
        format!(
            "a server stopped {count} times while it read the file, perhaps for lack of memory. Check the file's size, \
             then fetch or upload the file of {name} again"
        )
    });
    given_up.or_else(|| feed.error.clone())
}

#[must_use]
pub fn last_change<'a>(data: &'a Data, feed: &str) -> Option<(u64, &'a Change)> {
    let mut changes = data.changes.by_id().iter().rev().map(|(id, change)| (*id, change));
    changes.find(|(_, change)| change.header.feed.as_deref() == Some(feed))
}
