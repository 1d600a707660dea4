//! Reports a channel's count of each listing's sales, which tells an unpaid purchase from an edit.
//!
//! Some readings include the count. For other listings it takes a call each, which is made only if the rate has room.
//! A missing count is safe: the state then treats any fall as a possible purchase.

use std::time::Duration;

use connectors::{OfferAddress, PushError};
use futures::future::try_join_all;
use state::command::{Outcome, Settled};

use super::Pusher;
use super::permit::CallPermit;
use super::rate_limit::Urgency;
use super::send::ListingTask;
use crate::replica::cluster_view::ClusterView;

/// The longest time by which the calls for counts delay the next sale.
const FETCH_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Calls that counts leave to sales. They also leave half of the rest.
const RESERVED_CALLS: u32 = 4;
/// A push of at most this quantity needs a count at once, because it may have overwritten a purchase of the last units.
const SCARCE_UNITS_MAX: i64 = 5;

/// A listing whose count takes a call.
struct CountRequest {
    task: ListingTask,
    /// The quantity after its reading or push.
    shown: i64,
}

impl<A: ClusterView> Pusher<A> {
    /// The counts that belong to the readings and pushes among these outcomes.
    pub(super) async fn sold_counts(&self, outcomes: &[Outcome]) -> Vec<Outcome> {
        let is_wanted = self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel.is_some_and(|channel| channel.definition.capabilities().lists_when_paid)
        });
        if !is_wanted {
            return Vec::new();
        }
        let (mut counts, mut requests) = (Vec::new(), Vec::new());
        for outcome in outcomes {
            let listing = self
                .cluster
                .read_state(|state| state.data().listing(&self.channel.name, &outcome.sku));
            let Some(listing) = listing else { continue };
            let (read, shown) = match (&outcome.result, listing.push.in_flight()) {
                (Settled::Observed(read), _) => (*read, *read),
                (Settled::Followed { read, quantity }, _) => (*read, *quantity),
                (Settled::Confirmed, Some(push)) => (push.from, push.quantity),
                _ => continue,
            };
            let task = self.listing_task(&outcome.sku, 0);
            let is_scarce_push = listing.push.in_flight().is_some() && shown <= SCARCE_UNITS_MAX;
            if let Some(total) = self.client.sold(&task.place) {
                counts.push(task.became(Settled::Sold(total)));
            } else if is_scarce_push || listing.needs_sold_count(read) {
                requests.push(CountRequest { task, shown });
            }
        }
        requests.truncate(self.count_calls_max());
        if requests.is_empty() {
            return counts;
        }
        match tokio::time::timeout(FETCH_TIMEOUT, self.fetch_counts(requests)).await {
            Ok(Ok(fetched)) => counts.extend(fetched),
            Ok(Err(PushError::Limited { wait_ms } | PushError::Unavailable { wait_ms })) => {
                self.rate_limiter.limited(Duration::from_millis(wait_ms));
            }
            Ok(Err(error)) => tracing::debug!(%error, "the counts of sales cannot be read"),
            Err(error) => tracing::debug!(%error, "the counts of sales take too long"),
        }
        counts
    }

    fn count_calls_max(&self) -> usize {
        let allowed = self.rate_limiter.allowed();
        let calls = (1..u32::MAX).take(self.client.calls().reads_max);
        calls.take_while(|calls| f64::from(2 * calls + RESERVED_CALLS) <= allowed).count()
    }

    /// Fetches counts, and drops those of listings whose quantity has changed. Such a count may include a purchase that
    /// its reading lacks, which the next reading would take for an edit.
    async fn fetch_counts(&self, requests: Vec<CountRequest>) -> Result<Vec<Outcome>, PushError> {
        let addresses: Vec<OfferAddress> =
            requests.iter().map(|one| one.task.place.clone()).collect();
        let permit = || CallPermit::reading(&self.rate_limiter, Urgency::Quick);
        // These calls are no probes, because the circuit breaker does not get their results.
        self.rate_limiter.more(Urgency::Quick).await;
        let calls: Vec<_> =
            addresses.iter().map(|address| self.client.read_sold(address)).collect();
        let totals = permit().take(try_join_all(calls)).await?;
        self.rate_limiter.more(Urgency::Quick).await;
        let readings = permit().take(self.client.read(&addresses)).await?.value;
        let mut counts = Vec::new();
        for ((request, total), reading) in requests.into_iter().zip(totals).zip(readings) {
            if reading == Some(request.shown) {
                counts.extend(total.map(|total| request.task.became(Settled::Sold(total))));
            }
        }
        Ok(counts)
    }
}
