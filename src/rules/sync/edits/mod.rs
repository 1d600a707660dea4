//! Edits: quantities that somebody changed in a shop's admin. The channel's [`EditMode`] says what becomes of them.
//!
//! An edit is evaluated twice. When a reading (a quantity fetched from the shop) finds it,
//! `review_reading` decides whether the shop keeps a surplus meanwhile. When the channel has listed
//! its orders, `evaluate_edit` records the edit, or lists it as a [drift](super::drift) for a
//! person to decide on.
//!
//! A *twin* is the same number typed into another listing of the same stock, and counts once. An
//! *echo* is a pushed number that another program writes back. An order's units are *open* until a
//! reading shows whether the shop has counted them.
//!
//! | module | job |
//! | --- | --- |
//! | `rule` | accepts an edit of a quiet listing, and asks about any other |
//! | `uncertainty` | detects the exceptions to that rule |
//! | `level` | derives the stock level from a typed quantity |
//! | `recording` | records edits as changes, and takes them back for late orders and receipts |
//! | `writes` | records the edits that a shop reports with their author, without a reading |

mod level;
pub(crate) mod recording;
mod rule;
mod uncertainty;
mod writes;

use alloc::vec::Vec;

use crate::Millis;
use crate::limits::{DRIFT_MIN, ECHO_WITHIN_MS, MINUTE_MS};
use crate::listing::{Difference, Edit, EditUncertainty, Listing, ListingId, ListingKey, Trace};
use crate::machine::data::Data;
use crate::machine::{Engine, Work};
use crate::order::OrderLine;
use crate::sync::drift::DriftEdits;

pub use types::channel::EditMode;
pub use uncertainty::RecentEdits;

impl Data {
    /// The edit mode in effect for a channel; the default mode for an unknown channel.
    #[must_use]
    pub fn edit_mode(&self, channel: &str) -> EditMode {
        self.channels.get(channel).map(|channel| channel.definition.edit_mode()).unwrap_or_default()
    }

    /// Returns true if a push is sent as a difference. An overwritten sale would look like a part of an edit.
    ///
    /// A lost difference may be added on top of a later push. So the pushes after a lost one are absolute, and so are those of
    /// split stock, which must never show too much.
    pub(super) fn is_relative(
        &self,
        ListingId { key, sku }: &ListingId,
        listing: &Listing,
        from: i64,
        quantity: i64,
    ) -> bool {
        let definition = self.channels.get(key.channel()).map(|channel| &channel.definition);
        definition.is_some_and(|definition| {
            definition.edit_mode() != EditMode::Overwrite
                && definition.capabilities().adds_differences
        }) && from.min(quantity) > 0
            && listing.range.lost_push_units().is_none()
            && !self.takes_split_stock(sku)
    }

    /// The units that stay off sale everywhere until a person decides on the drift of a listing.
    #[must_use]
    pub fn withheld(&self, key: &ListingKey, sku: &str) -> i64 {
        let (units, unshown) = self.undecided(key, sku).standing();
        (-units - unshown).max(0)
    }

    /// The typed units that only this listing offers until a person decides on its drift.
    #[must_use]
    pub fn kept(&self, key: &ListingKey, sku: &str) -> i64 {
        let (units, unshown) = self.undecided(key, sku).standing();
        (units + unshown).max(0)
    }

    /// Returns true if an edit waits for a decision, and was not set back.
    pub(super) fn has_standing_edit(&self, id: &ListingId) -> bool {
        let edits = self.undecided(&id.key, &id.sku);
        edits.withheld > 0 || edits.kept > 0
    }

    /// The edits that wait for a decision. A channel that overwrites edits has none.
    pub(super) fn undecided(&self, key: &ListingKey, sku: &str) -> DriftEdits {
        let drifts = &self.drifts.by_listing;
        if drifts.entries().is_empty() || self.edit_mode(key.channel()) == EditMode::Overwrite {
            return DriftEdits::default();
        }
        drifts
            .get(&ListingId { key: key.clone(), sku: sku.into() })
            .map(|drift| drift.edits)
            .unwrap_or_default()
    }
}

impl Engine {
    /// The other listings of the SKU that draw from this listing's first location, except those of
    /// ERPs.
    fn siblings(&self, id: &ListingId) -> Vec<(ListingId, Listing)> {
        let listing = self.data.listing_at(id).unwrap_or_default();
        let channel = self.data.channels.get(id.channel());
        let location = channel.and_then(|channel| channel.sources_of(&listing).first());
        let all = location.into_iter().flat_map(|location| self.listed_at(&id.sku, location));
        let others =
            all.filter(|other| other != id && !self.data.shows_on_hand(other.key.channel()));
        others
            .filter_map(|other| self.data.listing_at(&other).map(|listing| (other, listing)))
            .collect()
    }

    /// Adds an event to a listing, unless its channel overwrites edits.
    pub(crate) fn trace(&mut self, id: &ListingId, trace: Trace) {
        if self.data.edit_mode(id.channel()) != EditMode::Overwrite {
            let now = self.data.now;
            self.change_listing(id, |listing| listing.discrepancy.traces_mut().add(trace, now));
        }
    }

    /// Records that a shop has restocked the freed units of an order line. If no reading shows the
    /// restock, an edit removed the same number of units.
    pub(crate) fn record_restocked(
        &mut self,
        channel: &str,
        line: &OrderLine,
        complete_version: u64,
    ) {
        let Some(sku) = line.sku.as_ref() else { return };
        if line.implied(complete_version).net() == line.moved.net() {
            return;
        }
        for id in self.meant(channel, sku, &line.location, line.listing.as_deref()) {
            self.trace(&id, Trace::Restocked);
        }
    }

    /// Records a quantity that the channel reported by itself.
    pub(crate) fn record_reported(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        quantity: i64,
        version: Millis,
    ) {
        let report = |listing: &mut Listing| {
            (
                listing.record_reported(quantity, version),
                listing.discrepancy.unexplained().drifting() != 0,
            )
        };
        let Some((is_expected, differs)) = self.change_listing(id, report) else { return };
        if !is_expected {
            work.touch(&id.sku, None);
        }
        if !is_expected || differs {
            self.trace(id, Trace::Reported);
        }
    }

    /// Classifies the difference that a reading has just found: a twin, an echo, or a surplus that
    /// the shop keeps. `unseen` is the number of open sold units that the reading did not find
    /// gone.
    pub(super) fn review_reading(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        before: &Listing,
        unseen: i64,
    ) {
        let (now, channel) = (work.stamp.now, id.channel());
        let mode = self.data.edit_mode(channel);
        if mode == EditMode::Overwrite {
            return;
        }
        let Some(listing) =
            self.data.listing_at(id).filter(|listing| !listing.discrepancy.is_uncounted())
        else {
            return;
        };
        self.review_late_sales(work, id, before, unseen);
        if self.logs_writes(channel) {
            self.review_missed_restock(id, before, unseen);
        }
        let is_new = |found: &Difference| {
            found.since == now && !before.discrepancy.unexplained().found().contains(found)
        };
        let Some(found) = listing.discrepancy.unexplained().edits().find(|found| is_new(found))
        else {
            return;
        };
        let (edit, siblings) = (Edit::default().and(found), self.siblings(id));
        let updated = before.known_at().max(now.saturating_sub(ECHO_WITHIN_MS));
        let mut typed = siblings
            .iter()
            .filter_map(|(_, sibling)| sibling.discrepancy.traces().time_of(edit.trace()?, now));
        if typed.any(|at| updated <= at) {
            self.forget_twins(id, is_new);
            return;
        }
        let has_like = |listing: &Listing| {
            listing.discrepancy.unexplained().edits().any(|found| edit.is_like(found))
        };
        // An order explained a part of a larger edit, and this reading finds exactly that part
        // again. It is the order's own deduction, and not a twin.
        let is_found_again =
            |older: &Difference| edit.units < 0 && older.marks.explained_units == -edit.units;
        let is_own_sale = before.discrepancy.unexplained().edits().any(is_found_again);
        let has_twin = !is_own_sale && siblings.iter().any(|(_, sibling)| has_like(sibling));
        let target = self
            .data
            .allocation(channel, &id.key.name(&id.sku))
            .map(|allocation| allocation.available_to_sell);
        // The other shops also lack the units of a waiting copy, so the next copy does too.
        let waiting = before.discrepancy.unexplained().drifting();
        let is_ahead_of_push = (waiting == 0 || self.has_waiting_copy(id, before))
            && edit.marks.typed == target.map(|target| target + waiting);
        let is_ours = is_ahead_of_push || uncertainty::is_echo(before, edit, None, now);
        // The listing has never shown the quantity of the push in flight, so that number is no echo.
        let is_chance = is_ours
            && self.may_be_chance(id, before, edit)
            && !uncertainty::is_echo(before, edit, before.push.in_flight(), now);
        let has_twin = has_twin || is_chance;
        let is_echo = is_ours && !is_chance || has_like(before);
        let doubt = self
            .uncertainty_of(id, &listing, edit)
            .or(is_echo.then_some(EditUncertainty::Repeated));
        let may_stay = doubt.is_none() || !is_echo && self.may_stand(id, &listing, edit);
        let is_carried = mode == EditMode::Accept && edit.units > 0 && may_stay;
        let unshown = self.unshown_units(id, edit);
        self.change_listing(id, |listing| {
            let edits = listing.discrepancy.unexplained_mut().edits_mut();
            for Difference { marks, .. } in edits.filter(|difference| is_new(difference)) {
                (marks.has_twin, marks.uncertainty, marks.is_carried) =
                    (has_twin, doubt, is_carried);
                marks.unshown = unshown;
            }
        });
        // A restored shop reports nothing. Only its other listings show that this raise is one of many.
        if is_carried
            && self.data.channels.get(channel).is_some_and(|channel| channel.edits.is_quiet(now))
        {
            self.reconcile(work, channel, MINUTE_MS);
        }
    }

    /// Asks about `unseen` units of late orders, which a reading did not find gone.
    fn review_late_sales(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        before: &Listing,
        unseen: i64,
    ) {
        let now = work.stamp.now;
        let is_certain = before.range.unanswered().is_none() && before.range.late().is_none();
        // A shop that reports its writes has reported any raise that the sales hid.
        let reports_writes = before
            .discrepancy
            .traces()
            .recent(now)
            .any(|(trace, _)| matches!(trace, Trace::Accepted(edit) if edit.is_exact));
        if unseen >= DRIFT_MIN
            && !reports_writes
            && is_certain
            && before.discrepancy.traces().time_of(Trace::LateSales, now).is_some()
        {
            // Either sales during an outage used up a typed raise, or these orders never lowered
            // the shop.
            let edit = Edit { units: unseen, found_at: now, ..Edit::default() };
            self.add_edit_to_drift(work, id, edit.doubted(Some(EditUncertainty::Orders)), false);
        }
    }

    /// Requests a count if a push may have overwritten an order around an edit.
    fn check_size(&mut self, work: &mut Work, id: &ListingId, edit: Edit) {
        let now = work.stamp.now;
        let evaluated =
            |listing: &mut Listing| listing.record_evaluated(edit.marks.masked, edit.found_at, now);
        if self.change_listing(id, evaluated) == Some(true) || edit.marks.is_inexact {
            self.mark_size_uncertain(work, id, edit.found_at);
        }
    }

    /// Lets an edit stand for its twins, including those found later. Returns true if one was waiting.
    fn merge_twins(&mut self, id: &ListingId, edit: Edit) -> bool {
        let mut twins = self.siblings(id);
        twins.retain(|(_, twin)| {
            twin.discrepancy.unexplained().edits().any(|found| edit.is_like(found))
        });
        for (twin, _) in &twins {
            self.forget_twins(twin, |found| edit.is_like(found));
        }
        if let Some(trace) = edit.trace() {
            self.trace(id, trace);
        }
        !twins.is_empty()
    }

    /// Requests a count because the edit found at `found_at` may have a wrong size. Skips locations
    /// that were counted since.
    fn mark_size_uncertain(&mut self, work: &mut Work, id: &ListingId, found_at: Millis) {
        let Some(listing) = self.data.listing_at(id) else { return };
        for location in self.data.sources_at(id, &listing).to_vec() {
            if !self.data.is_counted_between(&id.sku, &location, [found_at, self.data.now]) {
                self.request_count(work, &id.sku, &location);
            }
        }
    }

    /// Checks the sizes of a listing's edits, now that its channel has listed all orders up to a time.
    pub(crate) fn check_balance(&mut self, work: &mut Work, id: &ListingId, through: Millis) {
        if self
            .data
            .listing_at(id)
            .is_none_or(|listing| listing.discrepancy.edit_balance().is_none())
        {
            return;
        }
        let now = self.data.now;
        if let Some(Some(edited_at)) =
            self.change_listing(id, |listing| listing.end_balance(through, now))
        {
            self.mark_size_uncertain(work, id, edited_at);
        }
    }

    /// Relates the open units of an order to the edits of its listing.
    pub(super) fn record_open_units(&mut self, id: &ListingId, units: i64, occurred: Millis) {
        let (now, channel) = (self.data.now, id.channel());
        if self.dues.wakes.count(channel) > 0 {
            self.change_listing(id, |listing| listing.record_masking(units, occurred, now));
        }
        if self.data.edit_mode(channel) == EditMode::Overwrite {
            return;
        }
        self.replace_by_order(id, units, occurred);
        let since = self.data.channels.get(channel).map_or(now, |channel| channel.since);
        let is_late = (since..now.saturating_sub(MINUTE_MS)).contains(&occurred);
        if units < 0 && is_late && self.data.awaits_orders().is_none() {
            self.trace(id, Trace::LateSales);
        }
    }
}
