//! Stores the questions about listings, and derives the units that they keep off sale.
//!
//! Listings that show the same shared stock can have a question each. Their numbers do not add up: the lowest one holds.
//! Example: the stock is 10, and both shops show 4. So 6 units are *withheld*, and accepting either question ends both.

use alloc::vec::Vec;

use records::sync::drift::{Answered, Drift, Edit};

use crate::Millis;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::listing::{Listing, ListingId, ListingKey};

impl Data {
    /// The units that stay off sale everywhere for the question about a listing, beyond those of older questions.
    #[must_use]
    pub fn withheld(&self, key: &ListingKey, sku: &str) -> i64 {
        if self.drifts.by_listing.entries().is_empty() {
            return 0;
        }
        let id = ListingId { key: key.clone(), sku: sku.into() };
        let edit = self.settled_edit(&id);
        if edit.withheld == 0 {
            return 0;
        }
        let held = self.held_before(&id, edit);
        edit.off_sale(held) - held
    }

    /// The units by which only this listing differs from the ledger until its question is answered.
    #[must_use]
    pub fn kept(&self, key: &ListingKey, sku: &str) -> i64 {
        if self.drifts.by_listing.entries().is_empty() {
            return 0;
        }
        self.settled_edit(&ListingId { key: key.clone(), sku: sku.into() }).own_units()
    }

    /// The edit of a listing whose wait for orders is over; the default without one.
    pub(crate) fn settled_edit(&self, id: &ListingId) -> Edit {
        self.drifts.by_listing.get(id).map(|drift| drift.edit).unwrap_or_default()
    }

    /// The edit that a person is asked about: the settled one, followed by a surplus that still waits for orders.
    pub(crate) fn asked_edit(&self, id: &ListingId, settled: Edit) -> Edit {
        self.last_edits(id, settled).1
    }

    /// The edit before the newest waiting surplus, if there is one, and the [asked](Self::asked_edit) edit.
    pub(crate) fn last_edits(&self, id: &ListingId, settled: Edit) -> (Edit, Edit) {
        let first = (Edit::default(), settled);
        let listing = self.listing_at(id).filter(|listing| self.is_edited(id, listing));
        let Some(listing) = listing else { return first };
        let waiting = listing.discrepancy.unexplained().edits();
        waiting
            .filter(|found| found.units > 0 && !listing.may_excuse(found))
            .fold(first, |(_, edit), found| (edit, edit.then(found)))
    }

    /// Returns true if a listing's differences are edits: its shop gets the quantities of a counted SKU.
    pub(crate) fn is_edited(&self, id: &ListingId, listing: &Listing) -> bool {
        let channel = self.channels.get(id.channel());
        channel.is_some_and(|channel| channel.sells() && channel.definition.receives_pushes())
            && !listing.discrepancy.is_uncounted()
    }

    /// The listings that show the same stock as this one, including it. A share of split stock is a stock of its own.
    pub(crate) fn same_stock(&self, id: &ListingId) -> Vec<ListingId> {
        let stock = self.stock.get(id.sku.as_str()).filter(|_| !self.is_split(&id.sku));
        let all = || stock.into_iter().flat_map(|stock| stock.listings.packed());
        let Some((key, own)) = all().find(|(key, _)| *key == id.key) else {
            return alloc::vec![id.clone()];
        };
        let sources = self.sources_of(&key, &own);
        all()
            .filter(|(other, listing)| {
                *other == key
                    || !self.shows_on_hand(other.channel())
                        && self.sources_of(other, listing) == sources
            })
            .map(|(key, _)| ListingId { key, sku: id.sku.clone() })
            .collect()
    }

    /// The units that the older questions about the same stock withhold.
    pub(crate) fn held_before(&self, id: &ListingId, edit: Edit) -> i64 {
        let all = self.same_stock(id).into_iter().filter(|other| other != id);
        let mut older: Vec<_> = all.map(|other| (self.settled_edit(&other), other)).collect();
        older.retain(|(other, key)| (other.found_at, key) < (edit.found_at, id));
        older.sort_by_key(|(other, _)| other.found_at);
        older.iter().fold(0, |held, (other, _)| other.off_sale(held))
    }

    /// The units that all questions about the stock of a listing withhold.
    pub(crate) fn withheld_of_stock(&self, id: &ListingId) -> i64 {
        self.same_stock(id).iter().map(|other| self.withheld(&other.key, &other.sku)).sum()
    }

    /// Returns true if a person has counted all stock of a listing since a time. `counted` is a level that is being counted.
    pub(crate) fn is_counted_since(
        &self,
        id: &ListingId,
        since: Option<Millis>,
        counted: Option<(&str, &str, Millis)>,
    ) -> bool {
        let listing = self.listing_at(id).unwrap_or_default();
        let time_of = |sku: &str, location: &str| match counted {
            Some((own, at, time)) if (own, at) == (sku, location) => Some(time),
            _ => self
                .standing_count(sku, location)
                .filter(|count| self.feed_of(count.index).is_none())
                .map(|count| count.at),
        };
        let (parts, sources) = (self.stocked_parts(&id.sku), self.sources_at(id, &listing));
        let mut levels = parts.iter().flat_map(|(sku, _)| sources.iter().map(move |at| (sku, at)));
        levels.all(|(sku, at)| time_of(sku, at).is_some_and(|time| since <= Some(time)))
    }
}

impl Engine {
    /// Replaces the settled edit of a listing, and reallocates its SKU. The question keeps its number unless its units change,
    /// so that one which another program repeats can be answered.
    pub(crate) fn put_edit(&mut self, work: &mut Work, id: &ListingId, settled: Edit) {
        let settled = if settled.adjustment(0) == 0 { Edit::default() } else { settled };
        let before = self.data.drifts.by_listing.get(id).copied();
        let units = self.data.asked_edit(id, settled).adjustment(0);
        if before.map_or((0, Edit::default()), |drift| (drift.units, drift.edit))
            == (units, settled)
        {
            return;
        }
        let withheld = self.data.withheld(&id.key, &id.sku);
        let drifts = self.data.drifts_mut();
        match drifts.by_listing.get_mut(id).filter(|drift| drift.units == units && units != 0) {
            Some(drift) => drift.edit = settled,
            None => {
                drifts.store(id, Drift { number: 0, units, since: work.stamp.now, edit: settled });
            }
        }
        // In `split`, withheld units come off the listing's own share, and return to it.
        let freed = withheld - self.data.withheld(&id.key, &id.sku);
        if freed != 0 {
            work.shares.charge(&id.sku, &id.key, freed);
        }
        work.touch(&id.sku, None);
    }

    /// Keeps an ended question for the undo of a change.
    pub(crate) fn keep_question(
        &mut self,
        id: &ListingId,
        change: u64,
        edit: Edit,
        adjustment: i64,
    ) {
        // A surplus was set back, and must not return to sale by an undo.
        let (edit, now) = (Edit { kept: edit.kept.min(0), ..edit }, self.data.now);
        let answered = Answered { change, edit, adjustment, replaced: Edit::default() };
        self.data.drifts_mut().keep_answered(id, answered, now);
    }

    /// Ends the questions about a level that a person has counted since. The count already allows for their units.
    /// `change` is its id, if it can be undone.
    pub(crate) fn end_questions(
        &mut self,
        work: &mut Work,
        (sku, location): (&str, &str),
        at: Millis,
        change: Option<u64>,
    ) {
        if self.data.drifts.by_listing.entries().is_empty() {
            return;
        }
        let counted = Some((sku, location, at));
        for holder in core::iter::once(sku.into()).chain(self.data.kits.containing(sku)) {
            for id in self.listed_at(&holder, location) {
                let Some(drift) = self.data.drifts.by_listing.get(&id) else { continue };
                let edit = self.data.asked_edit(&id, drift.edit);
                let is_edited = self
                    .data
                    .listing_at(&id)
                    .is_some_and(|listing| self.data.is_edited(&id, &listing));
                if is_edited && self.data.is_counted_since(&id, edit.found_at, counted) {
                    if let Some(change) = change {
                        self.keep_question(&id, change, edit, 0);
                    }
                    self.change_listing(&id, |listing| {
                        listing.discrepancy.unexplained_mut().forget_surplus(at);
                    });
                    self.put_edit(work, &id, Edit::default());
                }
            }
        }
    }

    /// Resumes the pushes that waited for a count of this SKU at a location. That includes kits
    /// whose components are now all counted.
    pub(crate) fn record_counted(&mut self, work: &mut Work, sku: &str, location: &str) {
        for holder in core::iter::once(sku.into()).chain(self.data.kits.containing(sku)) {
            let places = self.listed_at(&holder, location);
            if places.is_empty() || !self.data.is_counted(&holder, location) {
                continue;
            }
            for id in places {
                let was_uncounted = |listing: &mut Listing| listing.discrepancy.mark_counted();
                if self.change_listing(&id, was_uncounted) == Some(true) {
                    self.data.forget_drift(&id);
                    work.touch(&holder, None);
                }
            }
        }
    }
}
