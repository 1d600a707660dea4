//! Pushes to a channel that compares, while customers change the quantities that it shows.

use std::mem::take;

use futures::future::{BoxFuture, join};
use state::command::{Outcome, Settled};

use super::send::ListingTask;
use super::{Lost, Pusher, Round, Rows};
use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;
use connectors::compared::followed;
use connectors::{QuantityRow, RowOutcome};

/// How often rows are sent again within one push.
const FOLLOWS_MAX: usize = 2;

impl<A: ClusterView> Pusher<A> {
    /// Like [`set`](Self::set). If a channel that compares finds rows stale, they are read, adapted and sent again at
    /// once. A busy SKU would sell again before another intent is committed.
    pub(super) async fn set_following(
        &self,
        round: Round<'_>,
        rows: &[(QuantityRow, u64)],
    ) -> Result<Vec<RowOutcome>, Lost> {
        let tries = rows.iter().map(|(row, revision)| RowTry {
            intended: row,
            revision: *revision,
            sent: row.clone(),
            result: RowOutcome::Untouched,
        });
        let mut tries: Vec<RowTry<'_>> = tries.collect();
        let follows = if self.compares() { FOLLOWS_MAX } else { 0 };
        self.try_rows(round, tries.iter_mut().collect(), follows).await?;
        Ok(tries.into_iter().map(|one| one.result.instead_of(one.intended, &one.sent)).collect())
    }

    /// Sends rows in one call, and follows it up at most `follows` times.
    ///
    /// One stale row makes the whole call fail, and the more rows a call has, the sooner one of them is sold. So the rows that
    /// were refused because of others do not wait for the reading, if the rate allows a call of their own.
    fn try_rows<'a>(
        &'a self,
        round: Round<'a>,
        mut tries: Vec<&'a mut RowTry<'_>>,
        follows: usize,
    ) -> BoxFuture<'a, Result<(), Lost>> {
        Box::pin(async move {
            if tries.is_empty() {
                return Ok(());
            }
            let rows: Rows = tries.iter().map(|one| (one.sent.clone(), one.revision)).collect();
            for (one, result) in tries.iter_mut().zip(self.set(round, &rows).await?) {
                one.result = result;
            }
            let mut stale: Vec<_> =
                tries.extract_if(.., |one| one.result == RowOutcome::Stale).collect();
            if stale.is_empty() || follows == 0 {
                return Ok(());
            }
            tries.retain(|one| one.result == RowOutcome::Untouched);
            let apart = if self.rate_limiter.has_spare_calls() { take(&mut tries) } else { vec![] };
            let after_reading = async {
                let tasks = stale.iter().map(|one| ListingTask::of(one.intended, 0)).collect();
                let read = self.read_back(tasks, round.urgency).await;
                stale.retain_mut(|one| one.follow(round, &read).is_some());
                tries.extend(stale);
                self.try_rows(round, tries, follows - 1).await
            };
            let (apart, followed) =
                join(self.try_rows(round, apart, follows - 1), after_reading).await;
            apart.and(followed)
        })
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
    /// Adapts the row to its reading, so that it is sent again. `None` for an outdated raise, or without a reading that
    /// differs from the last try.
    fn follow(&mut self, round: Round<'_>, readings: &[Outcome]) -> Option<()> {
        let reading = readings.iter().find(|outcome| outcome.sku == self.sent.place.sku)?;
        let Settled::Observed(shown) = reading.result else { return None };
        let adapted = followed(self.intended, shown);
        let is_outdated = adapted.quantity > shown && round.is_old();
        (shown != self.sent.from && !is_outdated).then(|| {
            (self.sent, self.result) = (adapted, RowOutcome::Untouched);
            if planted::has(Bug::SoldIsPutBack) {
                self.sent.quantity = self.intended.quantity;
            }
        })
    }
}
