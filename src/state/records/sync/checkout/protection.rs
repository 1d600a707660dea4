//! Checkout protection: the heartbeat and counters of a shop that requests a hold before each sale.

use serde::{Deserialize, Serialize};
use types::checkout::{PluginVersion, ShopStatus};

use crate::Millis;
use crate::limits::{DAY_MS, MINUTE_MS};

/// A running shop sends its status at this interval.
const STATUS_EVERY_MS: Millis = MINUTE_MS;

/// A shop counts as silent after so long.
const SILENT_AFTER_MS: Millis = 3 * STATUS_EVERY_MS;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckoutProtection {
    /// True from the shop's first request until it signs off.
    pub is_active: bool,
    /// When the shop's last request arrived.
    pub last_seen_at: Option<Millis>,
    /// The number of orders that were refused for lack of stock.
    pub prevented: u64,
    /// The shop's newest status, with the time by the shop's clock.
    status: Option<(Millis, ShopStatus)>,
    /// The unchecked checkouts since the last day without one, and the time of the last report.
    unchecked: (u64, Millis),
    /// The arrival of the first sale that the shop made while its status was overdue.
    unheard_sale: Option<Millis>,
}

impl CheckoutProtection {
    /// Records a request from the shop, which proves that the protection is active.
    pub const fn observe(&mut self, now: Millis) {
        (self.is_active, self.last_seen_at, self.unheard_sale) = (true, Some(now), None);
    }

    /// Records a status that the shop sent at `at`, by its own clock. Ignores older and repeated
    /// ones.
    pub fn report(&mut self, at: Millis, now: Millis, status: ShopStatus) {
        let (previous_at, previous) = self.status.unwrap_or_default();
        if at < previous_at || (at, status) == (previous_at, previous) {
            return;
        }
        // A lower total means that the shop has reset its counter.
        let more = status.unchecked.checked_sub(previous.unchecked).unwrap_or(status.unchecked);
        if more > 0 {
            let recent = self.unchecked(now).map_or(0, |(count, _)| count);
            self.unchecked = (recent.saturating_add(more), now);
        }
        self.observe(now);
        (self.is_active, self.status) = (status.is_active, Some((at, status)));
    }

    /// Records a sale made at the time `sold`. If the status was overdue then, the shop may be
    /// bypassing the protection.
    pub fn record_sale(&mut self, sold: Millis, now: Millis) {
        if self.is_unheard_for(STATUS_EVERY_MS, sold.min(now)) {
            self.unheard_sale.get_or_insert(now);
        }
    }

    fn is_unheard_for(&self, duration: Millis, now: Millis) -> bool {
        self.is_active
            && self.status.is_some()
            && self.last_seen_at.is_some_and(|at| at + duration < now)
    }

    /// Returns true if the shop has stopped sending its status.
    fn is_silent(&self, now: Millis) -> bool {
        self.is_unheard_for(SILENT_AFTER_MS, now)
    }

    /// Returns true if the shop has sent a request recently, and has not sold without one since.
    #[must_use]
    pub fn is_in_contact(&self, now: Millis) -> bool {
        self.unheard_sale.is_none()
            && self.last_seen_at.is_some_and(|at| now <= at + SILENT_AFTER_MS)
    }

    /// Since when the shop sells without asking. Silence alone proves nothing: an idle shop may run no code.
    #[must_use]
    pub fn bypassed_since(&self, now: Millis) -> Option<Millis> {
        self.unheard_sale.filter(|at| at + SILENT_AFTER_MS < now)
    }

    /// Returns true if the shop is alive and reports each change at once.
    #[must_use]
    pub fn sends_events(&self, now: Millis) -> bool {
        self.is_active
            && !self.is_silent(now)
            && self.status.is_some_and(|(_, status)| status.sends_events)
    }

    /// The plugin's version in the shop's newest status.
    #[must_use]
    pub fn plugin(&self) -> Option<PluginVersion> {
        self.status.and_then(|(_, status)| status.plugin)
    }

    /// Returns true if the shop's plugin logs its stock writes. Each plugin that reports its version does.
    #[must_use]
    pub fn logs_writes(&self) -> bool {
        self.is_active && self.plugin().is_some()
    }

    /// The number of recent checkouts that proceeded without a response, and the time of their last report.
    #[must_use]
    pub fn unchecked(&self, now: Millis) -> Option<(u64, Millis)> {
        Some(self.unchecked).filter(|(count, at)| *count > 0 && now < at + DAY_MS)
    }
}
