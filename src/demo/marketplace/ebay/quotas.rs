//! The daily limits of an application. Each API has its own.
//!
//! Source: "API Call Limits" at developer.ebay.com.

use std::collections::BTreeMap;

use super::{EbayOptions, trading};
use crate::clock::Millis;

const DAY_MS: Millis = 86_400_000;
/// Midnight in California in winter, after midnight UTC.
const DAY_BEGINS_MS: Millis = 8 * 3_600_000;

/// The API of a path, and its calls a day.
pub(super) fn of(options: &EbayOptions, path: &str) -> Option<(&'static str, u64)> {
    let limits = [
        (trading::PATH, "trading", options.trading_calls_max),
        ("/sell/inventory/", "inventory", 2_000_000),
        ("/sell/fulfillment/", "fulfillment", 100_000),
        ("/commerce/notification/", "notification", 10_000),
    ];
    limits.into_iter().find(|(start, ..)| path.starts_with(start)).map(|(_, api, most)| (api, most))
}

/// The calls of today, by API.
#[derive(Default)]
pub(super) struct DailyCalls {
    day: Millis,
    calls: BTreeMap<&'static str, u64>,
}

impl DailyCalls {
    /// Counts a call. Returns false if it is beyond the limit of its API.
    pub(super) fn take(&mut self, options: &EbayOptions, path: &str, now: Millis) -> bool {
        let Some((api, most)) = of(options, path) else {
            return true;
        };
        let day = (now - DAY_BEGINS_MS) / DAY_MS;
        if std::mem::replace(&mut self.day, day) != day {
            self.calls.clear();
        }
        let calls = self.calls.entry(api).or_default();
        *calls += 1;
        *calls <= most
    }
}
