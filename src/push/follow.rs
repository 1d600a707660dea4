//! Pushes to a channel that compares, while customers change the quantities that it shows.

use std::sync::Arc;

use state::command::{Outcome, Settled};

use super::lease::ChannelLease;
use super::rate_limit::Urgency;
use super::send::ListingTask;
use super::{Lost, Pusher, Rows};
use crate::channel::compared::followed;
use crate::channel::{QuantityApi, QuantityRow, RowOutcome};
use crate::replica::agreed::ClusterView;

/// How often rows are adapted to a reading and sent again within one push.
const FOLLOWS_MAX: usize = 2;

impl<Q: QuantityApi, A: ClusterView> Pusher<Q, A> {
    /// Like [`set`](Self::set). If a channel that compares finds rows stale, they are read, adapted and sent again at once,
    /// with the rows that were refused because of them. Until another intent is committed, a busy SKU has sold again.
    pub(super) async fn set_following(
        &self,
        own: &Arc<ChannelLease>,
        rows: &[(QuantityRow, u64)],
        urgency: Urgency,
    ) -> Result<Vec<RowOutcome>, Lost> {
        let results = self.set(own, rows, urgency).await?;
        if !results.contains(&RowOutcome::Stale) || !self.compares() {
            return Ok(results);
        }
        let tries = rows.iter().zip(results).map(|((row, revision), result)| RowTry {
            intended: row,
            revision: *revision,
            sent: row.clone(),
            result,
        });
        let mut tries: Vec<RowTry<'_>> = tries.collect();
        for _ in 0..FOLLOWS_MAX {
            let stale = tries.iter().filter(|one| one.result == RowOutcome::Stale);
            let stale = stale.map(|one| ListingTask::of(one.intended, 0)).collect();
            let read = self.read_back(stale, urgency).await;
            if tries.iter_mut().filter_map(|one| one.follow(&read)).count() == 0 {
                break;
            }
            let again: Vec<_> =
                tries.iter_mut().filter(|one| one.result == RowOutcome::Untouched).collect();
            let rows: Rows = again.iter().map(|one| (one.sent.clone(), one.revision)).collect();
            for (one, result) in again.into_iter().zip(self.set(own, &rows, urgency).await?) {
                one.result = result;
            }
        }
        Ok(tries.into_iter().map(|one| one.result.instead_of(one.intended, &one.sent)).collect())
    }
}

/// The last try to set a row.
struct RowTry<'a> {
    intended: &'a QuantityRow,
    revision: u64,
    sent: QuantityRow,
    result: RowOutcome,
}

impl RowTry<'_> {
    /// Adapts the row to its reading, so that it is sent again. `None` without a reading that differs from the last try.
    fn follow(&mut self, readings: &[Outcome]) -> Option<()> {
        let reading = readings.iter().find(|of| of.sku == self.sent.place.sku)?;
        let Settled::Observed(shown) = reading.result else { return None };
        (shown != self.sent.from).then(|| {
            (self.sent, self.result) = (followed(self.intended, shown), RowOutcome::Untouched);
        })
    }
}
