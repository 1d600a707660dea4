//! Derives the stock level from a quantity that a shop showed.
//!
//! Safety stock stays on top of the typed number: with a safety stock of 2, typing 20 for a
//! sold-out product adds 22 units. A typed 0 leaves nothing for sale in any shop.

use crate::Millis;
use crate::allocation::Exposures;
use crate::engine::data::Data;
use crate::limits::LEVEL_MAX;
use crate::listing::{Difference, Listing, ListingId, Overlap};
use crate::sync::drift::Edit;

/// The lowest level at which a listing shows exactly `quantity`. `shown` must not decrease.
fn level_showing(quantity: i64, shown: impl Fn(i64) -> i64) -> Option<i64> {
    let (mut low, mut high) = (0, LEVEL_MAX);
    while low < high {
        let middle = i64::midpoint(low, high);
        if shown(middle) < quantity {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    (shown(low) == quantity).then_some(low)
}

impl Data {
    /// The quantity that a listing's policy shows of `level` saleable units.
    fn shown_at_level(&self, id: &ListingId, listing: &Listing, level: i64) -> i64 {
        let policy = self.policy_of(&id.sku);
        policy
            .map_or(level, |policy| policy.shown_of(id.channel(), level, listing.velocity.buffer).1)
    }

    /// The change of safety stock that goes with an edit of `units`, after earlier ones that imply a change of the stock by
    /// `standing`. `None` if the edit implies no single level.
    pub(super) fn safety_stock_change(
        &self,
        id: &ListingId,
        listing: &Listing,
        standing: i64,
        units: i64,
    ) -> Option<i64> {
        let (sku, channel) = (id.sku.as_str(), self.channels.get(id.channel())?);
        let is_closed = channel.closed.is_some() || self.is_archived(sku);
        if is_closed || self.is_split(sku) || self.kits.components(sku).is_some() {
            return None;
        }
        let shown = |level: i64| self.shown_at_level(id, listing, level);
        let saleable = self.saleable(sku, id.channel(), channel.sources_of(listing));
        let before = (saleable.max(0) + standing).max(0);
        let after = before.saturating_add(units).max(0);
        if shown(after) - shown(before) == after - before {
            return Some(0);
        }
        let is_capped = shown(before) == shown(LEVEL_MAX);
        if is_capped {
            return None;
        }
        let quantity = shown(before).saturating_add(units);
        if quantity <= 0 { Some(0) } else { Some(level_showing(quantity, shown)? - after) }
    }

    /// Notes how the number of a new difference relates to the stock. `earlier` has the listing's edits before it,
    /// and `pushed_at` is the time of the last push before its reading.
    pub(super) fn relate_to_stock(
        &self,
        id: &ListingId,
        listing: &Listing,
        earlier: Edit,
        pushed_at: Option<Millis>,
        found: &mut Difference,
    ) {
        let (sku, sources) = (id.sku.as_str(), self.sources_at(id, listing));
        let Some(shown) = found.note.shown.filter(|_| !self.is_split(sku)) else { return };
        let standing = earlier.kept - earlier.withheld;
        let standing = if standing == 0 { 0 } else { standing + earlier.offset };
        let exposures = &mut Exposures::default();
        let held = |part: &str, at: &str| self.held_at(part, at, exposures);
        let free =
            self.saleable_less(sku, id.channel(), sources, held) + self.withheld_of_stock(id);
        // The quantity that the ledger and the listing's own edits would have it show.
        let own = self.shown_at_level(id, listing, (free + standing).max(0));
        let target = own + listing.held();
        // Sales blur the comparison, so an earlier surplus counts as still shown if more than half of it is.
        let above = (shown - found.units - target).min(earlier.units);
        let is_standing = pushed_at <= earlier.found_at && (1..2 * above).contains(&earlier.units);
        if found.units > 0 && earlier.kept == 0 && is_standing {
            // The earlier surplus has not been set back yet, so this number includes it.
            found.units += above;
            if found.note.overlap.max(earlier.overlap) > Overlap::Quiet {
                found.note.overlap = Overlap::Inexact;
            }
        }
        let expected = shown - found.units;
        found.note.is_capped = own == self.shown_at_level(id, listing, LEVEL_MAX);
        found.note.lowered = (target - expected.max(0)).max(0);
        if expected > target {
            // A lowering is due, and an app may have copied its sale first.
            found.note.overlap = found.note.overlap.max(Overlap::Busy);
        }
        let withheld = self.withheld_of_stock(id) - self.withheld(&id.key, sku);
        let awaited = self.sum_of_others(id, |other| other.missing() + other.doubtful());
        // The units of a raise that was still to come.
        let due = (found.note.lowered - withheld - awaited - listing.doubtful()).max(0);
        let due = if found.units > 0 && listing.missing() == 0 { due } else { 0 };
        if found.units == due || shown == target && self.is_counted_elsewhere(id, shown) {
            // The ledger has this number already.
            (found.note.offset, found.note.lowered) = (-found.units, 0);
        } else if shown <= 0 && found.units < 0 && self.kits.components(sku).is_none() {
            // Other available units stay, because their orders may be on their way.
            let available = (self.available_in(sku, sources).max(0) + standing).max(0);
            let unshown = available - self.shown_at_level(id, listing, available);
            let unpaid = self.sum_of_others(id, |other| other.range.unpaid());
            let left = available + found.units - found.note.lowered.min(withheld);
            found.note.offset = -(unshown + unpaid).min(left).max(0);
        } else {
            // The raise may be that of an accepted number, and two numbers must not add up. A reported write has an exact size.
            let was_counted = |listing: &Listing| i64::from(listing.discrepancy.counted.is_some());
            let follows_count = was_counted(listing) + self.sum_of_others(id, was_counted) > 0;
            let due = if follows_count && !found.note.is_kept { due } else { 0 };
            let units = found.units - due;
            if units < 0 && due > 0 {
                found.note.overlap = found.note.overlap.max(Overlap::Busy);
            }
            // Units that were oversold before the reading are not deducted again.
            let debt =
                if standing + units > 0 { (expected.min(0) - free - standing).max(0) } else { 0 };
            let change = self.safety_stock_change(id, listing, standing, units);
            found.note.offset += change.map_or(0, |change| change + debt) - due;
            found.note.lowered -= due;
        }
    }

    /// The sum over the other listings that show the same stock.
    fn sum_of_others(&self, id: &ListingId, units_of: impl Fn(&Listing) -> i64) -> i64 {
        let others = self.same_stock(id).into_iter().filter(|other| other != id);
        others.filter_map(|other| self.listing_at(&other)).map(|other| units_of(&other)).sum()
    }

    /// Returns true if the same number in another listing has just become a count.
    pub(super) fn is_counted_elsewhere(&self, id: &ListingId, shown: i64) -> bool {
        self.sum_of_others(id, |other| other.was_counted_as(shown, self.now).into()) > 0
    }
}
