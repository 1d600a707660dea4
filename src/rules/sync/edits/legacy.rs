//! The rule of release 0.4 for edits (manual changes in a shop). Old logs replay with it.

use super::EditMode;
use crate::limits::DRIFT_MIN;
use crate::listing::{Edit, EditUncertainty, Listing, ListingId};
use crate::machine::{Engine, Work};

impl Engine {
    /// Accepts an edit even if its size is an estimate. A question reverts all but large decreases.
    pub(super) fn evaluate_by_estimate(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        listing: &Listing,
        mut edit: Edit,
    ) {
        edit = edit.doubted(self.uncertainty_of(id, listing, edit));
        let is_copy = !self.merge_twins(id, edit) && edit.marks.has_twin;
        edit = edit.doubted(is_copy.then_some(EditUncertainty::Repeated));
        self.check_size(work, id, edit);
        let accepts = self.data.edit_mode(id.channel()) == EditMode::Accept;
        if accepts && edit.marks.uncertainty.is_none() && self.accept_edit(work, id, edit) {
            return;
        }
        let is_large =
            edit.size() <= -DRIFT_MIN || edit.marks.typed.is_some_and(|typed| typed <= 0);
        let stands = is_large && !self.is_emptied(id.channel(), work.stamp.now);
        self.add_edit_to_drift(work, id, edit, stands);
    }
}
