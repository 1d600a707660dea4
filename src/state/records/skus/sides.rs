//! The two SKUs of a merge, so that a late report is compared with the right counts.
//!
//! A *count* states the units on hand of a *level*: a SKU at a location. A count from before a
//! merge covers only one of the SKUs, its *side*. Each side keeps its listings and open order
//! lines, which tell whose units a late report is about.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Id;
use crate::ledger::{Level, RetainedCount, SkuAt};
use crate::limits::SIDE_COUNTS_MAX;

/// One of two SKUs, right before they were merged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeSide {
    pub sku: SkuAt,
    /// The channel and the id of each listing.
    pub listings: Vec<(Id, Id)>,
    /// The channel and the reference of each line of an open order.
    pub lines: Vec<(Id, Id)>,
}

impl MergeSide {
    /// Returns true if this SKU had the order line or the listing of a channel's sale.
    #[must_use]
    pub fn has_sold(
        &self,
        seller: Option<&str>,
        line: Option<&str>,
        listing: Option<&str>,
    ) -> bool {
        let has = |all: &[(Id, Id)], id: Option<&str>| {
            all.iter().any(|(channel, own)| seller == Some(channel) && id == Some(own))
        };
        has(&self.lines, line) || has(&self.listings, listing)
    }

    /// The counts of its level, as the merged level keeps them.
    #[must_use]
    pub fn counts(&self, own: &Level, other: &Level) -> Vec<RetainedCount> {
        let mut counts = own.clone().take_counts();
        counts.drain(..counts.len().saturating_sub(SIDE_COUNTS_MAX));
        // A SKU that never had units on hand is only another name for the counted ones.
        if other.counted > 0 {
            for retained in &mut counts {
                retained.side.get_or_insert_with(|| self.sku.clone());
            }
        }
        counts
    }
}
