//! Walks the pages of a list, and bounds them in number and in pace. A channel decides whether there is a next page, and a
//! faulty one always says yes.

use std::collections::BTreeSet;
use std::time::Duration;

use parsing::poll::RecordsPage;
use sha2::{Digest, Sha256};
use state::Key;

use super::PollPause;

/// Most pages of one poll. The first poll of a shop with a million orders has fewer.
const PAGES_MAX: usize = 100_000;
/// Pages of one poll that are requested as fast as the channel answers.
const PAGES_AT_ONCE_MAX: usize = 1_000;
const PAUSE: Duration = Duration::from_millis(200);
/// Most pages in a row that are empty, or repeat an earlier one. Some channels list empty days page by page.
const FRUITLESS_MAX: usize = 200;
/// Such pages that are requested as fast as the channel answers.
const FRUITLESS_AT_ONCE_MAX: usize = 20;
const FRUITLESS_PAUSE: Duration = Duration::from_secs(1);

const FIX: &str = "Changes behind these pages are not found. Check the paging of the shop or its adapter, and any \
                    cache in front of it";

/// The position in a list, and the pages before it.
#[derive(Debug, Default)]
pub(super) struct PageWalk {
    /// The page to ask for; `None` for the first.
    page: Option<String>,
    /// Hashes of the names of the next pages, one for each page.
    names: BTreeSet<Key>,
    /// Hashes of the pages' records.
    contents: BTreeSet<Key>,
    /// Pages in a row that were empty, or repeated an earlier one.
    fruitless: usize,
}

/// A hash of a page's records; `None` if it has none.
pub(super) fn content(page: &RecordsPage) -> Option<Key> {
    let hash = page.records.iter().fold(Sha256::new(), |hash, one| hash.chain_update(&one.raw));
    (!page.records.is_empty()).then(|| connectors::key(&hash.finalize()))
}

impl PageWalk {
    /// The page to ask for; `None` for the first.
    pub(super) fn page(&self) -> Option<&str> {
        self.page.as_deref()
    }

    pub(super) const fn is_first(&self) -> bool {
        self.page.is_none()
    }

    /// Moves behind a page that was handled. Returns true if it was the last, and fails if the walk would never end. The
    /// last page stays the one to ask for, in case the end of the walk cannot be recorded.
    pub(super) fn advance(
        &mut self,
        content: Option<Key>,
        next: Option<String>,
    ) -> Result<bool, PollPause> {
        let Some(next) = next else { return Ok(true) };
        let is_new = content.is_some_and(|content| self.contents.insert(content));
        self.fruitless = if is_new { 0 } else { self.fruitless + 1 };
        let reason = if !self.names.insert(connectors::key(next.as_bytes())) {
            "the shop names a page as the next that was read before".into()
        } else if self.fruitless >= FRUITLESS_MAX {
            format!("{FRUITLESS_MAX} pages in a row had nothing new, and each named a next one")
        } else if self.names.len() >= PAGES_MAX {
            format!("the shop names more than {PAGES_MAX} pages; a shorter poll.reach has fewer")
        } else {
            self.page = Some(next);
            return Ok(false);
        };
        Err(PollPause::Endless(format!("a poll was given up: {reason}. {FIX}")))
    }

    /// The pause before the next page.
    pub(super) fn pause(&self) -> Duration {
        if self.fruitless >= FRUITLESS_AT_ONCE_MAX {
            FRUITLESS_PAUSE
        } else if self.names.len() >= PAGES_AT_ONCE_MAX {
            PAUSE
        } else {
            Duration::ZERO
        }
    }

    /// A note for operators, if the poll was slowed down.
    pub(super) fn record(&self) -> Option<String> {
        let (pages, fruitless) = (self.names.len(), self.fruitless);
        (!self.pause().is_zero()).then(|| {
            format!(
                "a poll has read {pages} pages, the last {fruitless} with nothing new, and the shop names further \
                 ones. It goes on slowly"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A channel that invents new records without end would fill the memory. A long first poll must not be given up.
    #[test]
    fn pages_with_new_records_are_bounded_too() {
        let mut pages = PageWalk::default();
        let mut count = |n: u128| pages.advance(Some(n.to_be_bytes()), Some(n.to_string()));
        let read = (0..).take(2 * PAGES_MAX).take_while(|n| count(*n).is_ok()).count();
        assert_eq!((read + 1, pages.pause()), (PAGES_MAX, PAUSE));
    }
}
