//! The calls and comparisons of one survey.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use connectors::api::gate::{Gate, through};
use connectors::pushed::wait_of;
use connectors::{OfferAddress, PushError, QuantityApi};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use state::limits::AUDIT_BATCH_MAX;
use state::listing::{Class, Listing};
use state::{Id, Millis};
use tokio::time::{Instant, sleep, sleep_until};

use super::{Purpose, Survey};
use crate::inbox::RecordStore;
use crate::poll::Poller;
use crate::replica::cluster_view::ClusterView;

/// Failed calls in a row that end a survey.
const FAILURES_MAX: u32 = 3;
/// Most listings of one survey that are read as urgently as sales. More are a bulk edit, and would delay real sales.
const URGENT_MAX: usize = 20;
/// How long a batch yields to sales.
const GIVES_WAY: Duration = Duration::from_millis(500);

/// A listing and its quantity; `None` if it could not be read.
type Reading = (OfferAddress, Option<i64>);

/// Counts calls, and keeps them apart.
struct Pace {
    gap: Duration,
    next: Mutex<Instant>,
    calls: AtomicU64,
}

impl Gate for Pace {
    fn pass(&self) -> BoxFuture<'_, Result<Option<u64>, String>> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let at = Instant::now().max(*self.next.lock());
        *self.next.lock() = at + self.gap;
        Box::pin(async move {
            sleep_until(at).await;
            Ok(None)
        })
    }
}

/// One survey in progress.
pub(super) struct SurveyPass<'a, A, S> {
    poller: &'a Poller<A, S>,
    reader: &'a dyn QuantityApi,
    survey: Survey,
    /// The listings that have differed so far.
    differing: usize,
    /// True if the list could not be read.
    pub(super) lacks_list: bool,
}

impl<'a, A: ClusterView, S: RecordStore> SurveyPass<'a, A, S> {
    pub(super) const fn new(
        poller: &'a Poller<A, S>,
        reader: &'a dyn QuantityApi,
        survey: Survey,
    ) -> Self {
        Self { poller, reader, survey, differing: 0, lacks_list: false }
    }

    /// Compares listings, and returns the number of calls. With a time, a list need only have the changes since.
    pub(super) async fn run(
        &mut self,
        addresses: Vec<OfferAddress>,
        since_ms: Option<Millis>,
    ) -> u64 {
        let rate_milli = self.poller.allowed_calls().rate_milli.max(1);
        let gap = Duration::from_millis(self.survey.purpose.rate_parts() * 1_000_000 / rate_milli);
        let pace =
            Arc::new(Pace { gap, next: Mutex::new(Instant::now()), calls: AtomicU64::new(0) });
        let rest = through(Arc::<Pace>::clone(&pace), self.read_list(addresses, since_ms)).await;
        through(Arc::<Pace>::clone(&pace), self.read_batches(rest)).await;
        pace.calls.load(Ordering::Relaxed)
    }

    /// Compares the listings that the list has. Returns those that must still be read.
    async fn read_list(
        &mut self,
        addresses: Vec<OfferAddress>,
        since_ms: Option<Millis>,
    ) -> Vec<OfferAddress> {
        let (listed, mut rest): (Vec<_>, Vec<_>) =
            addresses.into_iter().partition(|address| self.reader.is_read_from_list(address));
        if listed.is_empty() {
            return rest;
        }
        let quantities = match self.reader.read_list(&listed, since_ms).await {
            Ok(quantities) => quantities,
            Err(error) => {
                self.rest_after(&error).await;
                self.lacks_list = true;
                if self.survey.takes_quota {
                    // Batches would cost the calls of many surveys.
                    return rest;
                }
                vec![None; listed.len()]
            }
        };
        let (found, left_out): (Vec<Reading>, Vec<Reading>) =
            listed.into_iter().zip(quantities).partition(|(_, shown)| shown.is_some());
        self.compare(&found).await;
        if since_ms.is_none() {
            rest.extend(left_out.into_iter().map(|(address, _)| address));
        }
        rest
    }

    async fn read_batches(&mut self, mut rest: Vec<OfferAddress>) {
        rest.sort_by(|a, b| (&a.location, &a.settings).cmp(&(&b.location, &b.settings)));
        let (poller, mut failures) = (self.poller, 0);
        while failures < FAILURES_MAX && !rest.is_empty() && poller.may_survey(self.survey) {
            if poller.has_waiting_sales() {
                sleep(GIVES_WAY).await;
            }
            let batch = take_batch(&mut rest, self.reader.calls().reads_max.max(1));
            let quantities: Vec<Option<i64>> = match self.reader.read_each(&batch).await {
                Ok(response) => {
                    failures = 0;
                    sleep(response.wait).await;
                    response.value.into_iter().map(Result::ok).collect()
                }
                // The pusher finds the listing that is at fault.
                Err(PushError::Suspect(_)) => vec![None; batch.len()],
                Err(error) => {
                    failures += 1;
                    self.rest_after(&error).await;
                    if failures == 1 || matches!(error, PushError::Limited { .. }) {
                        rest.extend(batch);
                        continue;
                    }
                    vec![None; batch.len()]
                }
            };
            let readings: Vec<Reading> = batch.into_iter().zip(quantities).collect();
            self.compare(&readings).await;
        }
    }

    async fn rest_after(&self, error: &PushError) {
        tracing::warn!(channel = self.poller.channel.name, %error, "quantities cannot be read");
        sleep(wait_of(error)).await;
    }

    /// Has the pusher read the listings that differ from the state.
    async fn compare(&mut self, readings: &[Reading]) {
        let Poller { cluster, channel, .. } = self.poller;
        for some in readings.chunks(AUDIT_BATCH_MAX) {
            let mut names = Vec::new();
            for (address, shown) in some {
                let listing =
                    cluster.read_state(|state| state.data().listing(&channel.name, &address.sku));
                if listing.is_some_and(|listing| self.differs(&listing, address, *shown)) {
                    self.differing += usize::from(shown.is_some());
                    let is_sale = self.survey.purpose == Purpose::LowStock
                        && shown.is_some()
                        && self.differing <= URGENT_MAX;
                    let class = if is_sale { Class::Sale } else { Class::Adjustment };
                    names.push((Id::from(&address.sku), class));
                }
            }
            self.poller.request_readings(&names).await;
            tokio::task::yield_now().await;
        }
    }

    fn differs(&self, listing: &Listing, address: &OfferAddress, shown: Option<i64>) -> bool {
        if listing.push.in_flight().is_some() || !self.survey.purpose.covers(listing) {
            return false;
        }
        let (Some(shown), range) = (shown, &listing.range) else { return !listing.is_due() };
        match self.survey.purpose {
            Purpose::LowStock => Some(shown) < listing.shown_min(),
            Purpose::Drift => {
                range.shown().map(|units| units.max(0)) != Some(shown.max(0))
                    || shown < 0 && range.observed().is_none_or(|(units, _)| units != shown)
                    || !range.open().is_empty()
                    // A transfer that leaves changes only the committed units.
                    || range.drafts() > 0
                    || self
                        .reader
                        .set_aside(address)
                        .is_some_and(|units| units != range.set_aside())
                    || self.unshipped_differs(listing, address)
            }
        }
    }

    /// Returns true if the channel reserves other units than the state knows. That can change the target alone.
    fn unshipped_differs(&self, listing: &Listing, address: &OfferAddress) -> bool {
        self.reader.unshipped(address).is_some_and(|units| units != listing.range.unshipped())
    }
}

/// Takes up to `max` listings of one location from the end.
fn take_batch(rest: &mut Vec<OfferAddress>, max: usize) -> Vec<OfferAddress> {
    let location = rest.last().map(|last| &last.location);
    let count =
        rest.iter().rev().take(max).take_while(|one| Some(&one.location) == location).count();
    rest.split_off(rest.len() - count)
}
