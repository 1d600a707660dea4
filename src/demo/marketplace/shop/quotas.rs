//! The quotas of a shop's API, their use, and the options of a shop that is as strict as its service.

use std::{collections::BTreeMap, time::Duration};

use super::{ShopKind, ShopOptions, SimulatedShop};
use crate::amazon::UsagePlan;

/// The quotas that a shop applies, besides [`ShopOptions::rate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppliedQuotas {
    /// Shopify's costs, eBay's daily limits, and Amazon's plans for orders, listings, feeds and reports.
    Main,
    /// Also those of Walmart, and of Amazon's other operations.
    All,
}

/// The use of one quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUse {
    /// The calls that arrived, with any result.
    pub calls: u64,
    /// Those that a rate limit refused. Faults and outages do not count.
    pub refused: u64,
}

/// The quota that a call counts for.
#[derive(Clone, Copy)]
pub(crate) struct CallQuota {
    pub(crate) name: &'static str,
    /// Its limit with [`AppliedQuotas::All`]; `None` if it has none, or if the dialect applies it.
    pub(crate) plan: Option<UsagePlan>,
}

impl CallQuota {
    pub(crate) const fn named(name: &'static str) -> Self {
        Self { name, plan: None }
    }

    pub(crate) const fn limited(name: &'static str, per_second: f64, burst: f64) -> Self {
        Self { name, plan: Some(UsagePlan { per_second, burst }) }
    }
}

/// What is left of a rate limit after a call.
#[derive(Clone, Copy)]
pub(crate) struct CallsLeft {
    pub(crate) per_second: f64,
    /// A whole number.
    pub(crate) calls: f64,
    /// The time until there is one more.
    pub(crate) next: Duration,
}

impl CallsLeft {
    /// What a shop without a limit reports.
    pub(super) const PLENTY: Self = Self { per_second: 1e6, calls: 1e6, next: Duration::ZERO };
}

impl ShopOptions {
    /// A shop without customers or faults that has the documented quotas of its service, and ordinary delays.
    ///
    /// Page sizes, lifetimes of tokens and the lag of Amazon's search are those of [`ShopOptions::new`]. The services
    /// promise no times for the other delays, so these are estimates.
    pub fn documented(name: impl Into<String>, kind: ShopKind) -> Self {
        let (reading_lag, queue_runs_every, feed_after) = match kind {
            ShopKind::Amazon | ShopKind::Walmart => (60, 0, 180),
            ShopKind::WooCommerce => (0, 60, 0),
            ShopKind::Shopify => (0, 0, 60),
            ShopKind::Ebay | ShopKind::Odoo | ShopKind::Generic => (0, 0, 0),
        };
        Self {
            quotas: AppliedQuotas::All,
            answer_after: Duration::from_millis(200),
            reading_lag: Duration::from_secs(reading_lag),
            queue_runs_every: Duration::from_secs(queue_runs_every),
            feed_after: Duration::from_secs(feed_after),
            ..Self::new(name, kind)
        }
    }
}

impl SimulatedShop {
    /// All calls of its API, by operation or quota. Those of its queue are not included.
    #[must_use]
    pub fn quota_use(&self) -> BTreeMap<&'static str, QuotaUse> {
        self.inner.lock().quota_use.clone()
    }
}
