//! Looks up the counts of a level. A count *stands* unless its *change*, the batch that brought it, is undone.

use alloc::string::String;
use alloc::vec::Vec;

use crate::engine::data::Data;
use crate::ledger::{LevelCount, RetainedCount};

impl Data {
    /// The recent counts of a level, also those whose change is undone.
    pub(crate) fn counts(&self, sku: &str, location: &str) -> Vec<RetainedCount> {
        self.level(sku, location).map(|mut level| level.take_counts()).unwrap_or_default()
    }

    /// Returns true unless the change of a count is undone.
    pub(crate) fn stands(&self, count: &LevelCount) -> bool {
        self.changes.by_id().get(&count.index).is_none_or(|change| change.undo.is_none())
    }

    /// The newest count of a level that stands.
    #[must_use]
    pub fn standing_count(&self, sku: &str, location: &str) -> Option<LevelCount> {
        let counts = self.counts(sku, location).into_iter().map(|retained| retained.count);
        counts.filter(|count| self.stands(count)).max_by_key(|count| count.at)
    }

    /// The name of the feed that sent a change, if any.
    pub(crate) fn feed_of(&self, change: u64) -> Option<&String> {
        self.changes.by_id.get(&change)?.header.feed.as_ref()
    }
}
