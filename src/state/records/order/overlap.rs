//! Cancellations that an adapter reports twice: as a refund, and as a lower quantity.
//!
//! An adapter may also edit a line and refund other units of it, so the two add up by default. They overlap if they have about
//! the same time, or if the shipped units leave no room for both. The order of arrival does not matter.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::order::{Removal, RemovalLine};

use crate::Millis;
use crate::limits::LINE_REMOVALS_MAX;
use crate::order::OrderLine;

/// The longest time between two reports of one cancellation, by the channel's clock.
const SAME_CHANGE_MS: Millis = 30_000;

/// The reports that can lower a line's open units.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuantityReports {
    /// The version and the quantity of each image from an adapter, oldest first.
    quantities: Vec<(Millis, i64)>,
    /// The earliest version of each refund that cancels units, by its id.
    refunds: BTreeMap<String, Millis>,
}

impl QuantityReports {
    /// The version and the size of each decrease of the quantity.
    fn decreases(&self) -> Vec<(Millis, i64)> {
        let pairs = self.quantities.iter().zip(self.quantities.iter().skip(1));
        let changes = pairs.map(|((_, before), (at, after))| (*at, before - after));
        changes.filter(|(_, units)| *units > 0).collect()
    }
}

impl OrderLine {
    /// Records the quantity in an adapter's image, before that is merged.
    pub(super) fn record_quantity(&mut self, version: Millis, quantity: i64) {
        let quantities = &mut self.reports.get_or_insert_default().quantities;
        if quantities.is_empty() && self.version > 0 {
            // The line comes from an earlier release or a summary.
            quantities.push((self.version, self.quantity));
        }
        if let Err(position) = quantities.binary_search(&(version, quantity)) {
            quantities.insert(position, (version, quantity));
        }
        if quantities.len() > LINE_REMOVALS_MAX {
            quantities.dedup_by_key(|(_, units)| *units);
            quantities.truncate(LINE_REMOVALS_MAX);
        }
    }

    /// Records the time of a removal if it cancels units.
    pub fn date_cancellation(&mut self, version: Millis, removal: &RemovalLine) {
        if removal.removal == Removal::Cancelled {
            let refunds = &mut self.reports.get_or_insert_default().refunds;
            let earliest = refunds.entry(removal.id.clone()).or_insert(version);
            *earliest = version.min(*earliest);
        }
    }

    /// The refunded units that the quantity lacks already. `excess` is the refunded units beyond the unshipped ones, and `counts`
    /// selects the refunds.
    pub(super) fn cancelled_twice(&self, excess: i64, counts: impl Fn(&str) -> bool) -> i64 {
        let Some(reports) = self.reports.as_ref().filter(|reports| !reports.refunds.is_empty())
        else {
            return 0;
        };
        let mut decreases = reports.decreases();
        let lowered: i64 = decreases.iter().map(|(_, units)| units).sum();
        let mut simultaneous: i64 = 0;
        for (id, refunded_at) in &reports.refunds {
            let mut left = self.removals.get(id).map_or(0, |(_, units)| *units);
            for (at, units) in &mut decreases {
                if counts(id) && refunded_at.abs_diff(*at) <= SAME_CHANGE_MS {
                    let matched = left.min(*units);
                    left -= matched;
                    *units -= matched;
                    simultaneous += matched;
                }
            }
        }
        simultaneous.max(excess.min(lowered))
    }
}
