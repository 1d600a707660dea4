//! Remarks: outcomes that qualify the reading or push of the same listing in the same report.

use alloc::collections::BTreeMap;
use alloc::string::String;

use crate::command::{Outcome, Settled};
use crate::limits::LEVEL_MAX;
use crate::listing::InFlight;

/// The remarks on one listing.
#[derive(Clone, Copy, Default)]
pub(super) struct Remarks {
    /// The channel's count of the listing's sales.
    pub(super) sold: Option<i64>,
    /// The quantity that an unconfirmed push read before it wrote, and the one that it sent.
    adapted: Option<(i64, i64)>,
    /// True if the reading lags.
    pub(super) is_lagged: bool,
}

impl Remarks {
    /// The remarks among outcomes, by the name of their listing.
    pub(super) fn by_listing(outcomes: &[Outcome]) -> BTreeMap<String, Self> {
        let mut all: BTreeMap<String, Self> = BTreeMap::new();
        for Outcome { sku, result, .. } in outcomes {
            match *result {
                Settled::Sold(total) => all.entry(sku.clone()).or_default().sold = Some(total),
                Settled::Adapted { read, quantity } => {
                    all.entry(sku.clone()).or_default().adapted = Some((read, quantity));
                }
                Settled::Lagged => all.entry(sku.clone()).or_default().is_lagged = true,
                _ => {}
            }
        }
        all
    }

    /// The push that was sent in place of `intended`; `None` if it was not adapted.
    pub(super) fn sent_instead(self, intended: InFlight) -> Option<InFlight> {
        let (read, quantity) = self.adapted?;
        let [from, quantity] = [read, quantity].map(|units| units.clamp(0, LEVEL_MAX));
        Some(InFlight { quantity, from, ..intended })
    }
}
