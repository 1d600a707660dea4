//! The rule for an edit that readings found: accept it on a quiet listing, and otherwise ask without reverting it.
//!
//! A listing is *quiet* if none of its orders or unanswered pushes overlaps the edit. An estimate
//! of such an overlap only sizes the question.

use super::EditMode;
use crate::Millis;
use crate::limits::{DRIFT_MIN, SECOND_MS};
use crate::listing::{Edit, EditUncertainty, Listing, ListingId, Trace};
use crate::machine::{Engine, Work};

/// A second deduction of an order is found within this time of the order.
const DEDUCTED_TWICE_WITHIN_MS: Millis = 5 * SECOND_MS;

/// Returns true if a decrease has the size of a sale, and was found at about its time.
fn repeats_sale(listing: &Listing, edit: Edit, now: Millis) -> bool {
    listing.discrepancy.traces().recent(now).any(|(trace, arrived)| {
        let Trace::Sold { units, at } = trace else { return false };
        units == -edit.size()
            && at <= edit.found_at + DEDUCTED_TWICE_WITHIN_MS
            && edit.found_at <= arrived + DEDUCTED_TWICE_WITHIN_MS
    })
}

impl Engine {
    /// Records an edit, or lists it for a person.
    pub(crate) fn evaluate_edit(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        listing: &Listing,
        found: Edit,
    ) {
        let mode = self.data.edit_mode(id.channel());
        if mode == EditMode::Overwrite || listing.discrepancy.is_uncounted() {
            return self.add_edit_to_drift(work, id, found, false);
        }
        let found = self.sized_by_balance(id, listing, found);
        let edit = found.doubted(self.reason_to_ask(id, listing, found));
        self.check_size(work, id, edit);
        let is_believed = mode == EditMode::Accept && edit.marks.uncertainty.is_none();
        if !(is_believed && self.accept_edit(work, id, edit)) {
            let stands = self.keeps_number(id, listing, edit);
            self.add_edit_to_drift(work, id, edit, stands);
        }
    }

    /// Corrects the size of an edit by the listing's balance, if no push of its channel can overwrite an order.
    fn sized_by_balance(&self, id: &ListingId, listing: &Listing, mut edit: Edit) -> Edit {
        let channel = self.data.channels.get(id.channel());
        if channel.is_some_and(|channel| channel.definition.capabilities().sets_atomically)
            && !edit.is_exact
            && let Some(masked) = listing.masked_by_balance()
            && (edit.units + masked).signum() == edit.units.signum()
        {
            edit.marks.masked = masked;
        }
        edit
    }

    /// An exception, or else a sign that the listing was not quiet. Uses up the edit's twins and logged writes.
    fn reason_to_ask(
        &mut self,
        id: &ListingId,
        listing: &Listing,
        edit: Edit,
    ) -> Option<EditUncertainty> {
        let exception = self.uncertainty_of(id, listing, edit);
        // If an order has explained the twin, this number is a copy of that sale.
        let is_copy = !self.merge_twins(id, edit)
            && edit.marks.has_twin
            && !self.may_be_chance(id, listing, edit);
        let is_doubled = repeats_sale(listing, edit, self.data.now);
        let is_unlogged = self.logs_writes(id.channel()) && !self.match_with_log(id, edit);
        let is_busy = edit.is_estimated() && self.data.edit_mode(id.channel()) == EditMode::Accept;
        exception
            .or(is_copy.then_some(EditUncertainty::Repeated))
            .or(is_doubled.then_some(EditUncertainty::DeductedTwice))
            .or(is_unlogged.then_some(EditUncertainty::Unlogged))
            .or(is_busy.then_some(EditUncertainty::Busy))
    }

    /// Returns true if the shop keeps its number during a question: a large decrease, or a plausible typed number.
    fn keeps_number(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let is_large =
            edit.size() <= -DRIFT_MIN || edit.marks.typed.is_some_and(|typed| typed <= 0);
        let is_typed = if edit.size() > 0 {
            edit.marks.is_carried
        } else {
            edit.marks.uncertainty != Some(EditUncertainty::Repeated)
        };
        (is_large || is_typed && self.may_stand(id, listing, edit))
            && !self.is_emptied(id.channel(), self.data.now)
    }
}
