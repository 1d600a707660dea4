//! Keeps a file that ends one node from ending the others.
//!
//! An attempt is committed before it starts, and its outcome closes it. An attempt that stays open may have crashed its
//! node. It is repeated once, and only while the cluster reaches all voters. After that, a person decides.

use state::Key;
use state::changes::{FeedEvent, StockFeed};

use super::commit_event;
use context::{AdminApi, Problem};
use inventory::feeds::ATTEMPTS_MAX;

/// Records that a file is about to be fetched, or that the upload with this hash is about to be read.
pub(super) async fn begin(
    admin: &AdminApi,
    name: &str,
    upload: Option<Key>,
) -> Result<(), Problem> {
    commit_event(admin, name, FeedEvent::Attempt(upload)).await
}

/// Returns true if such an attempt may begin without a person.
pub(super) fn may_begin(admin: &AdminApi, feed: &StockFeed, upload: Option<Key>) -> bool {
    feed.attempts.filter(|open| open.upload == upload).is_none_or(|open| {
        let (reached, voters) = admin.raft.status().voters_reached();
        open.count < ATTEMPTS_MAX && reached == voters
    })
}
