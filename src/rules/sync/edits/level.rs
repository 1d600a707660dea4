//! Derives the stock level from a quantity that was typed into a shop.
//!
//! Safety stock stays on top of the typed number: with a safety stock of 2, typing 20 for a
//! sold-out product adds 22 units. A typed 0 leaves nothing for sale in any shop.

use crate::limits::LEVEL_MAX;
use crate::listing::{Edit, Listing, ListingId};
use crate::machine::Engine;
use crate::machine::data::Data;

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

    /// The change of safety stock that goes with an edit of `units`. `None` if the edit implies no single level.
    pub(super) fn safety_stock_change(
        &self,
        id: &ListingId,
        listing: &Listing,
        units: i64,
    ) -> Option<i64> {
        let (sku, channel) = (id.sku.as_str(), self.channels.get(id.channel())?);
        let is_closed = channel.closed.is_some() || self.is_archived(sku);
        if is_closed || self.is_split(sku) || self.kits.components(sku).is_some() {
            return None;
        }
        let shown = |level: i64| self.shown_at_level(id, listing, level);
        let before = self.saleable(sku, id.channel(), channel.sources_of(listing)).max(0);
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
}

impl Engine {
    /// The units that a new edit moves besides its own, because its listing does not show them.
    pub(super) fn unshown_units(&self, id: &ListingId, edit: Edit) -> i64 {
        let data = &self.data;
        let Some(listing) = data.listing_at(id) else { return 0 };
        // Earlier edits that still wait have moved their own part.
        let earlier = listing
            .discrepancy
            .unexplained()
            .edits()
            .filter(|found| found.marks.unshown != 0)
            .fold(Edit::default(), Edit::and);
        let (standing, unshown) = data.undecided(&id.key, &id.sku).standing();
        let units = standing + earlier.size() + edit.size();
        let moved = unshown + earlier.marks.unshown;
        let Some(change) = data.safety_stock_change(id, &listing, units) else { return 0 };
        if edit.size() > 0 || edit.marks.typed != Some(0) {
            return change - moved;
        }
        // Other available units stay, because their orders may be on their way.
        let available = data.available_in(&id.sku, data.sources_at(id, &listing)).max(0);
        let safety_stock = available - data.shown_at_level(id, &listing, available);
        let held: i64 = self.siblings(id).iter().map(|(_, other)| other.range.unpaid()).sum();
        -(safety_stock + held).min(available + units).max(0) - moved
    }
}
