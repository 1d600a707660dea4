//! Stock writes that a shop reports with their old quantity, new quantity and author.
//!
//! Where edits are accepted, a person's write behaves like one of the shop's orders: the ledger follows at once, and its units
//! are open until a reading. Any other write only requests a reading, and names the author of the resulting question.
//!
//! A reading mixes an edit with concurrent sales, which is why the `WooCommerce` plugin logs each write. A difference
//! that this log does not explain waits for an answer, which also covers a restored shop.

use super::EditMode;
use crate::Millis;
use crate::command::{ListingSpec, StockWrite, WriteOrigin};
use crate::engine::{Engine, Work};
use crate::limits::{DAY_MS, QUANTITY_MAX};
use crate::listing::{Difference, Listing, ListingId, Written};
use crate::sync::drift::Edit;

/// The plugin deletes writes of this age from its log.
const LOG_KEEP_MS: Millis = 3 * DAY_MS;

/// The difference from `old` to `new`.
fn difference(old: i64, new: i64, since: Millis) -> Difference {
    let mut found = Difference { units: new - old, since, ..Difference::default() };
    (found.note.shown, found.note.is_kept) = (Some(new), true);
    found
}

impl Engine {
    /// Applies a reported write, once.
    pub(crate) fn record_write(&mut self, work: &mut Work, channel: &str, write: &StockWrite) {
        let (now, origin) = (work.stamp.now, write.origin);
        let [old, new] =
            [write.old, write.new].map(|units| units.clamp(-QUANTITY_MAX, QUANTITY_MAX));
        let key = alloc::format!("write:{}", write.id);
        if matches!(origin, WriteOrigin::Order | WriteOrigin::Stockraft)
            || old == new
            || self.is_move_recorded(channel, &key).is_some()
        {
            return;
        }
        self.record_reported_move(work, channel, &key, true);
        let item = ListingSpec { id: write.listing.clone(), ..ListingSpec::default() };
        let listings = self.data.linked_listings(channel, &item);
        let found = difference(old, new, write.at.min(now));
        let corrects_barcode = Edit::default().then(&difference(new, old, now)).is_implausible();
        // Only the other listings show whether an import empties the shop. An app may deduct for an order, or copy a push.
        let is_believed = origin == WriteOrigin::Person || origin == WriteOrigin::Import && new > 0;
        for (name, listing) in &listings {
            let id = ListingId::parse(channel, name);
            let is_counted = is_believed
                && listings.len() == 1
                && !corrects_barcode
                && self.follows_writes(&id, listing, found.since)
                && self.doubt_of(&id, listing, Edit::default().then(&found)).is_none()
                && self.accept_write(work, &id, listing, found);
            self.change_listing(&id, |listing| {
                listing.discrepancy.written =
                    Some(Written { origin, quantity: new, at: now, is_counted });
                listing.range.require_reading();
                if origin == WriteOrigin::Person {
                    listing.discrepancy.clear_overwrite();
                }
            });
            work.touch(&id.sku, None);
        }
    }

    /// Returns true if a listing accepts edits, its log is complete, and no count includes a write of this time.
    fn follows_writes(&self, id: &ListingId, listing: &Listing, at: Millis) -> bool {
        let data = &self.data;
        let Some(channel) = data.channels.get(id.channel()) else { return false };
        let counts = data.counts(&id.sku, channel.location_of(listing));
        // A deleted write may have cancelled this one out, which only a reading shows.
        let has_gap = (1..data.now.saturating_sub(LOG_KEEP_MS)).contains(&channel.polled_through);
        // The write may correct one that waits for a person.
        let edit = data.settled_edit(id);
        let is_waiting = edit.kept != edit.withheld && edit.found_at < Some(at);
        channel.definition.edit_mode() == EditMode::Accept
            && !has_gap
            && !is_waiting
            && channel.leaving.is_none()
            && channel.since <= at
            && !listing.removing
            && listing.range.shown().is_some()
            && data.is_edited(id, listing)
            && listing.discrepancy.counted.is_none_or(|count| count.found_at < at)
            && counts.iter().all(|retained| retained.count.at < at)
    }

    /// Records a write in the ledger. Returns false if the ledger refuses it.
    fn accept_write(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        listing: &Listing,
        mut found: Difference,
    ) -> bool {
        let (now, new) = (work.stamp.now, found.note.shown.unwrap_or(0));
        self.data.relate_to_stock(id, listing, Edit::default(), None, &mut found);
        let edit = Edit::default().then(&found);
        // The write's difference is exact. But reports may arrive out of order, so its new quantity may be outdated,
        // unless another shop shows it too.
        let is_outdated = edit.adjustment(0) == 0 && !self.data.is_counted_elsewhere(id, new);
        let edit = if is_outdated { Edit { offset: 0, ..edit } } else { edit };
        // A negative quantity reads as 0.
        let units = new.max(0) - (new - found.units).max(0);
        let adjustment = edit.adjustment(self.data.held_before(id, edit));
        if self.adjust_to_edit(work, id, edit, adjustment).is_err() {
            return false;
        }
        let rest = self.change_listing(id, |listing| {
            listing.range.confirm_restock(units);
            listing.moved(units, None, now)
        });
        self.record_explained(id, units, rest.unwrap_or(0), Some(found.since));
        true
    }
}
