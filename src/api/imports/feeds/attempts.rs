//! Keeps a file that ends one node from ending the others.
//!
//! An attempt is committed before it starts, and its outcome closes it. An attempt that stays open may have crashed its
//! node. It is repeated once, and only while the cluster reaches all voters. After that, a person decides.

use state::Key;
use state::changes::{FeedAttempts, FeedEvent, StockFeed};
use state::limits::MINUTE_MS;

use crate::{AdminApi, Problem};
use runtime::clock::now_ms;

/// Attempts in a row that may end without an outcome. The first may have met an ordinary restart.
const ATTEMPTS_MAX: u32 = 2;
/// An attempt that is open for longer has broken off. Fetching may take half of this.
pub(super) const ATTEMPT_MS_MAX: u64 = 10 * MINUTE_MS;

/// Records that a file is about to be fetched, or that the upload with this hash is about to be read.
pub(super) async fn begin(
    admin: &AdminApi,
    name: &str,
    upload: Option<Key>,
) -> Result<(), Problem> {
    admin.feed_event(name, FeedEvent::Attempt(upload)).await
}

/// Returns true if such an attempt may begin without a person.
pub(super) fn may_begin(admin: &AdminApi, feed: &StockFeed, upload: Option<Key>) -> bool {
    feed.attempts.filter(|open| open.upload == upload).is_none_or(|open| {
        let (reached, voters) = admin.raft.status().voters_reached();
        open.count < ATTEMPTS_MAX && reached == voters
    })
}

/// The reason why a feed is failing, if it is.
pub(crate) fn last_error(name: &str, feed: &StockFeed) -> Option<String> {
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
