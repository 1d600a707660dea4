//! Reads the stock writes that a shop's plugin has logged, at the end of each full poll. This finds those whose report was lost.
//!
//! The log is read by time, because its numbers go back when the shop's database is restored. The cursor of orders moves only
//! after the log was read, so it also serves a node that has restarted or taken over.

use connectors::api::ApiError;
use state::Millis;
use state::limits::MINUTE_MS;

use super::pages::{self, PageWalk};
use super::round::PollRound;
use super::{PollPause, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// A write within a transaction appears in the log later than its time says.
const OVERLAP_MS: Millis = MINUTE_MS;

/// The progress of one poll in the log.
#[derive(Debug, Default)]
pub(super) struct WritesRead {
    /// The time until which the log was read or skipped, or 0.
    pub(super) until: Millis,
    pages: PageWalk,
    /// True if the request for this page has failed once.
    has_failed: bool,
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Stores the new writes. A log that keeps failing is skipped, because the shop is not raised until its poll ends.
    /// Readings then find the unreported edits, as in a shop without the plugin.
    pub(super) async fn read_writes(&self, round: &mut PollRound) -> Result<(), PollPause> {
        let Err(reason) = self.read_log(round).await else { return Ok(()) };
        if matches!(reason, PollPause::Later(_) | PollPause::Api(ApiError::Limited { .. })) {
            return Err(reason);
        }
        if reason.passes() && !round.writes.has_failed {
            round.writes.has_failed = true;
            return Err(reason);
        }
        self.failed(&reason, "the plugin's log of stock writes cannot be read, and is skipped");
        round.writes.until = round.began;
        Ok(())
    }

    /// Reads the remaining pages. After an error, it resumes at the same page.
    async fn read_log(&self, round: &mut PollRound) -> Result<(), PollPause> {
        let Some(earliest) = self.earliest_write() else { return Ok(()) };
        let read = &mut round.writes;
        let since = earliest.max(round.from).max(read.until.saturating_sub(OVERLAP_MS));
        loop {
            let page = self.source.stock_writes(since, read.pages.page()).await?;
            let content = pages::content(&page);
            for record in page.records {
                self.keep_record(record).await?;
            }
            if read.pages.advance(content, page.next)? {
                read.until = page.newest_ms.map_or(read.until, |now| now.min(round.began));
                return Ok(());
            }
            read.has_failed = false;
            tokio::time::sleep(read.pages.pause()).await;
        }
    }

    /// The time at which the channel was connected; `None` if the shop keeps no log.
    fn earliest_write(&self) -> Option<Millis> {
        let name = self.channel.name.as_str();
        self.cluster.read_state(|state| {
            let channel = state.data().channels.get(name)?;
            state.data().protection(name).logs_writes().then_some(channel.since)
        })
    }
}
