//! Permits for the calls of one push or one reading, by the channel's rate and the node's lease.
//!
//! A push may take several calls, some of them minutes apart: the shown quantity is read before it is set, and a
//! document is uploaded before a feed is made from it. So the lease is checked again before each call.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::lease::ChannelLease;
use super::rate_limit::{RateLimiter, Urgency};
use connectors::QuantityRow;
use connectors::api::gate::{Gate, through};

/// Returns true if a row is the newest committed push of its SKU.
pub(super) type IsNewest = Box<dyn Fn(&QuantityRow) -> bool + Send + Sync>;

/// Rows that were adapted to a reading, by listing.
pub(super) type AdaptedRows = Arc<Mutex<BTreeMap<String, QuantityRow>>>;

/// The permit for the calls of one push or one reading.
pub(super) struct CallPermit {
    rate_limiter: Arc<RateLimiter>,
    urgency: Urgency,
    /// The lease that the calls need; `None` for a reading.
    own: Option<Arc<ChannelLease>>,
    /// True if the next call already has its token.
    paid: AtomicBool,
    /// Set for a feed, which may read a lot before it sends its rows.
    is_newest: Option<IsNewest>,
    /// True once the newest rows were selected. From then on they grow old, so the calls no longer wait behind others.
    hurries: AtomicBool,
    /// Receives the rows that a push sends in place of the intended ones.
    adapted: AdaptedRows,
}

impl CallPermit {
    /// A permit for a reading whose first call has its token.
    pub(super) fn reading(rate_limiter: &Arc<RateLimiter>, urgency: Urgency) -> Self {
        let (rate_limiter, paid) = (Arc::clone(rate_limiter), AtomicBool::new(true));
        Self {
            rate_limiter,
            urgency,
            own: None,
            paid,
            is_newest: None,
            hurries: AtomicBool::new(false),
            adapted: AdaptedRows::default(),
        }
    }

    /// A permit for a push whose first call has its token.
    pub(super) fn setting(
        rate_limiter: &Arc<RateLimiter>,
        urgency: Urgency,
        own: &Arc<ChannelLease>,
    ) -> Self {
        Self { own: Some(Arc::clone(own)), ..Self::reading(rate_limiter, urgency) }
    }

    /// A permit for a feed whose first call has its token.
    pub(super) fn feeding(
        rate_limiter: &Arc<RateLimiter>,
        own: &Arc<ChannelLease>,
        is_newest: IsNewest,
    ) -> Self {
        Self { is_newest: Some(is_newest), ..Self::setting(rate_limiter, Urgency::Slow, own) }
    }

    /// The rows that the calls under this permit will have adapted.
    pub(super) fn adapted(&self) -> AdaptedRows {
        Arc::clone(&self.adapted)
    }

    /// Makes the calls under this permit.
    pub(super) async fn take<F: Future>(self, calls: F) -> F::Output {
        through(Arc::new(self), calls).await
    }
}

impl Gate for CallPermit {
    fn pass(&self) -> BoxFuture<'_, Result<Option<u64>, String>> {
        let pass = async {
            if !self.paid.swap(false, Ordering::Relaxed) {
                let hurries = self.hurries.load(Ordering::Relaxed);
                self.rate_limiter.more(if hurries { Urgency::Quick } else { self.urgency }).await;
            }
            match &self.own {
                Some(own) if own.is_held() => Ok(Some(own.epoch)),
                Some(_) => Err("the lease is over: another server may update the shop".into()),
                None => Ok(None),
            }
        };
        pass.boxed()
    }

    fn is_newest(&self, row: &QuantityRow) -> bool {
        self.hurries.store(true, Ordering::Relaxed);
        self.is_newest.as_ref().is_none_or(|is_newest| is_newest(row))
    }

    fn record_adapted(&self, row: &QuantityRow) {
        self.adapted.lock().insert(row.place.sku.clone(), row.clone());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;
    use connectors::OfferAddress;

    // Between the check for the newest rows and the call that submits them, a feed would wait as long as sales are
    // pushed, and then set quantities from before them.
    #[tokio::test(start_paused = true)]
    async fn what_was_found_to_be_the_newest_waits_behind_nobody() {
        let pace = Arc::new(RateLimiter::new());
        pace.allow(1_000, 10);
        let own = Arc::new(ChannelLease::new(1, Instant::now()));
        let turn = CallPermit::feeding(&pace, &own, Box::new(|_| true));
        turn.pass().await.unwrap();
        sleep(Duration::from_secs(1)).await;
        let began = Instant::now();
        turn.pass().await.unwrap();
        assert!(began.elapsed() >= Duration::from_millis(900), "it left nothing to sales");
        sleep(Duration::from_secs(1)).await;
        assert!(turn.is_newest(&QuantityRow {
            is_relative: false,
            place: OfferAddress::default(),
            quantity: 1,
            from: 0
        }));
        let began = Instant::now();
        turn.pass().await.unwrap();
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}
