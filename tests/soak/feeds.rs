//! Follows the sales that a feed overwrites. A feed cannot be recalled, so the node can only correct it.

use std::collections::BTreeMap;

use oracle::{Millis, Units};
use runtime::clock::{now_ms, rfc3339};

use crate::plan::MINUTE;

/// Only a feed takes so long to apply.
const FEED_TIME_MIN: Millis = MINUTE;
pub(crate) const CORRECTED_WITHIN: Millis = MINUTE;

#[derive(Default)]
pub(crate) struct OverwrittenSales {
    /// By SKU: the time by which the node must know of each sale, and its units.
    sales: BTreeMap<String, Vec<(Millis, Units)>>,
    /// The deadline of each offer that is still too high, by shop and SKU.
    open: BTreeMap<(usize, String), Millis>,
    pub(crate) count: usize,
    pub(crate) late: Vec<String>,
}

impl OverwrittenSales {
    pub(crate) fn sold(&mut self, sku: &str, units: Units, known_by: Millis) {
        self.sales.entry(sku.into()).or_default().push((known_by, units));
    }

    /// Records a push that has just been applied. Returns true for a feed that only later sales have made too high.
    pub(crate) fn landed(&mut self, shop: usize, sku: &str, sent: Millis, excess: Units) -> bool {
        let later = self.sales.get(sku).into_iter().flatten().filter(|(known, _)| *known > sent);
        let (known_by, sold) = later
            .fold((now_ms(), 0), |(last, sum), (known, units)| (last.max(*known), sum + units));
        let is_overwritten = sent + FEED_TIME_MIN < now_ms() && (1..=sold).contains(&excess);
        if is_overwritten {
            self.count += 1;
            self.open.insert((shop, sku.into()), known_by + CORRECTED_WITHIN);
        }
        is_overwritten
    }

    /// Ends the wait for offers that are corrected, or overdue.
    pub(crate) fn check(&mut self, is_high: impl Fn(usize, &str) -> bool) {
        self.open.retain(|(shop, sku), due| {
            let (is_high, is_due) = (is_high(*shop, sku), now_ms() > *due);
            if is_high && is_due {
                self.late.push(format!("{} shop {shop} shows too much of {sku}", rfc3339(*due)));
            }
            is_high && !is_due
        });
    }
}
