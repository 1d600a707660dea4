//! Holds *unfound* units, whose order was cancelled for lack of stock, until a count.
//!
//! They count as reserved and stay on hand. A write-off would differ from an ERP, would be undone by a mirror, and would
//! take the units twice if the seller corrects the stock too.

use alloc::vec::Vec;

use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::limits::CLOCKS_APART_MS;
use crate::listing::{Evidence, Wait};
use crate::stock::booking::NewMovement;
use crate::{Amount, Millis};

impl Data {
    /// Returns true if a level was certainly counted after a time of a channel's clock. A feed's row does not prove that.
    pub(crate) fn is_counted_after(&self, sku: &str, location: &str, at: Millis) -> bool {
        self.counts(sku, location).into_iter().map(|retained| retained.count).any(|count| {
            count.at > at.saturating_add(CLOCKS_APART_MS)
                && self.stands(&count)
                && self.feed_of(count.index).is_none()
        })
    }

    /// The available stock of a level, without the units that the last reading of its mirror lacked.
    pub(crate) fn undisputed_stock(&self, sku: &str, location: &str) -> Amount {
        let mirror = self.location_kinds.mirrors.get(location);
        let reported = mirror.and_then(|mirror| mirror.fewer.get(sku));
        let lacking =
            reported.map_or(0, |free| self.mirror_difference(sku, location, *free).min(0));
        self.level(sku, location).unwrap_or_default().exact_available() + lacking
    }
}

impl Engine {
    /// Records the hold of units that were cancelled at a time of a channel's clock, and requests a count.
    pub(crate) fn hold_unfound(&mut self, work: &mut Work, hold: &NewMovement<'_>, at: Millis) {
        if self.write_lines(work, hold).is_ok() {
            self.request_count(work, hold.sku, hold.location);
            let latest = at.saturating_add(CLOCKS_APART_MS).min(work.stamp.now);
            let mut level = self.stock_mut(hold.sku).levels.entry(hold.location);
            level.unfound += hold.amount();
            level.unfound_at = level.unfound_at.max(latest);
        }
    }

    /// Returns true if a level needs a count. It then takes one even at a mirror.
    pub(crate) fn is_count_requested(&self, sku: &str, location: &str) -> bool {
        self.data.level(sku, location).is_some_and(|level| self.data.needs_count(&level))
    }

    /// Releases the unfound units of a level, as far as the evidence suffices.
    pub(crate) fn release_unfound(
        &mut self,
        work: &mut Work,
        sku: &str,
        location: &str,
        evidence: Evidence,
    ) {
        let Some(level) = self.data.level(sku, location).filter(|level| level.unfound > 0) else {
            return;
        };
        if !evidence.ends(Wait::Unfound(level.unfound_at)) {
            return;
        }
        let (covered, reason) = match evidence {
            Evidence::Count(_) => (level.unfound, "counted"),
            Evidence::FeedRow(_, removed) => (removed, "no longer in stock"),
            _ => (-level.exact_available(), "no longer in stock"),
        };
        let amount = level.unfound.min(covered);
        let release = NewMovement {
            reason: Some(reason),
            ..NewMovement::new(work, MovementKind::Release, sku, 0, location, "out of stock")
                .of_amount(amount)
        };
        if amount > 0 && self.write_lines(work, &release).is_ok() {
            self.stock_mut(sku).levels.entry(location).unfound -= amount;
        }
    }

    /// Keeps unfound units from causing a shortfall, as when the seller writes them off.
    pub(crate) fn trim_unfound(&mut self, work: &mut Work, sku: &str) {
        let stock = self.data.stock.get(sku);
        let is_short = stock.is_some_and(|stock| stock.units().any(|units| units.available() < 0));
        if !is_short {
            return;
        }
        let levels = stock.into_iter().flat_map(|stock| stock.levels.iter());
        let held: Vec<_> = levels.filter(|(_, level)| level.unfound > 0).collect();
        for (location, _) in held {
            self.release_unfound(work, sku, &location, Evidence::Shortfall);
        }
    }
}
