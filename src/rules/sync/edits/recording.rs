//! Records edits (manual changes in a shop) as adjustments that can be undone.
//!
//! A late order, or a receipt of the same size, replaces a recorded edit. Example: a shop falls
//! from 10 to 7, and an adjustment deducts 3. An older order of 3 then arrives. The adjustment is
//! reversed, so that the units are deducted once.

use alloc::string::String;
use alloc::vec::Vec;

use super::EditMode;
use crate::Millis;
use crate::changes::later_than;
use crate::ledger::{MovementKind, Occurrence};
use crate::listing::{AcceptedEdit, Difference, Edit, EditUncertainty, ListingId, Trace};
use crate::machine::{Engine, Work};
use crate::stock::booking::NewMovement;

/// Units of a recorded edit that the current command takes back.
#[derive(Clone, Debug)]
pub(crate) struct ReplacedEdit {
    listing_id: ListingId,
    edit: AcceptedEdit,
    /// True if a receipt replaces the edit, false if an order does. A receipt may be for other
    /// goods, so a person is asked.
    is_received: bool,
}

impl Engine {
    fn edited_location(&self, id: &ListingId) -> Option<String> {
        let channel = self.data.channels.get(id.channel())?;
        channel.sources_of(&self.data.listing_at(id)?).first().cloned()
    }

    /// Records an edit as an adjustment. Returns false if the ledger refuses it.
    pub(super) fn accept_edit(&mut self, work: &mut Work, id: &ListingId, edit: Edit) -> bool {
        let Some(location) = self.edited_location(id) else { return false };
        let (channel, first) = (id.channel(), work.effects.movements.len());
        let (change, units, found_at) = (work.stamp.index, edit.size(), edit.found_at);
        let moved = units + edit.marks.unshown;
        let (cause, reason) =
            (alloc::format!("edit:{change}"), alloc::format!("edited in {channel}"));
        let movement = NewMovement {
            channel: Some(channel),
            is_reported: true,
            reference: Some(alloc::format!("change {change}")),
            reason: Some(&reason),
            occurred: Some(found_at),
            ..NewMovement::new(work, MovementKind::Adjustment, &id.sku, moved, &location, &cause)
        };
        if self.record_movement(work, &movement).is_err() {
            return false;
        }
        self.record_on_hand(&movement);
        self.keep_edit(work, channel, first);
        let accepted = AcceptedEdit { change, units, found_at, is_exact: edit.is_exact };
        self.trace(id, Trace::Accepted(accepted));
        self.mark_recorded(id, units, edit.marks.typed);
        if self.data.drifts.by_listing.get(id).is_some_and(|drift| drift.is_corrected_by(edit)) {
            self.data.drifts_mut().forget(id);
        }
        true
    }

    /// Notes that the ledger follows an edit, so that the same edit in another shop does not count again.
    pub(crate) fn mark_recorded(&mut self, id: &ListingId, units: i64, typed: Option<i64>) {
        let now = self.data.now;
        // The person may correct a typing error by the number that was pushed before.
        self.change_listing(id, |listing| {
            listing.discrepancy.clear_overwrite();
            listing
                .discrepancy
                .traces_mut()
                .forget(now, |trace| matches!(trace, Trace::Pushed { .. }));
        });
        for (sibling, _) in self.siblings(id) {
            if units > 0 {
                self.trace(&sibling, Trace::Received(units));
            }
            let drift =
                if typed.is_some() { self.data.drifts.by_listing.get(&sibling) } else { None };
            if drift.is_some_and(|drift| (drift.units, drift.edits.typed) == (units, typed)) {
                self.data.drifts_mut().forget(&sibling);
            }
        }
    }

    /// Replaces recorded edits by an older order, up to the order's open units (those that no
    /// reading has accounted for). The listing is read in any case, so if the order's time was
    /// wrong, the edit is found again.
    pub(super) fn replace_by_order(&mut self, id: &ListingId, units: i64, occurred: Millis) {
        let (now, apart, sign) = (self.data.now, self.times_apart_ms(id), units.signum());
        let mut replaced = Vec::new();
        self.change_listing(id, |listing| {
            let open =
                if units < 0 { listing.range.open().sold } else { listing.range.open().restocked };
            let mut left = units.abs().min(open);
            for edit in listing
                .discrepancy
                .traces_mut()
                .accepted_mut(now)
                .filter(|edit| !edit.is_exact && occurred <= edit.found_at + apart)
            {
                let taken = (sign * edit.units).min(left);
                if taken > 0 {
                    (left, edit.units) = (left - taken, edit.units - sign * taken);
                    listing.range.close_units(sign * taken);
                    replaced.push(AcceptedEdit { units: sign * taken, ..*edit });
                }
            }
        });
        let by_order = |edit| ReplacedEdit { listing_id: id.clone(), edit, is_received: false };
        self.replaced_edits.extend(replaced.into_iter().map(by_order));
    }

    /// Compares a receipt with the edits of a listing. Returns false if the receipt must not
    /// explain a difference or drift there. Where people type received goods into the shop, a
    /// receipt of another size is for other goods.
    pub(crate) fn match_receipt(&mut self, id: &ListingId, units: i64) -> bool {
        if self.data.edit_mode(id.channel()) == EditMode::Overwrite {
            return true;
        }
        let now = self.data.now;
        let is_accepting = self.data.edit_mode(id.channel()) == EditMode::Accept;
        let is_same = |found: &Difference| found.units + found.marks.masked == units;
        let is_listed =
            self.data.drifts.by_listing.get(id).is_some_and(|drift| drift.units == units);
        let is_used = self
            .replaced_edits
            .iter()
            .any(|edit| edit.listing_id.sku == id.sku && edit.edit.units == units);
        let mut replaced = None;
        let explains = self.change_listing(id, |listing| {
            listing.discrepancy.traces_mut().add(Trace::Received(units), now);
            let explains = is_listed || listing.discrepancy.is_uncounted();
            let waiting =
                listing.discrepancy.unexplained_mut().edits_mut().find(|found| is_same(found));
            if !explains && let Some(Difference { marks, .. }) = waiting {
                // It may be another delivery of the same size, so a person is asked.
                (marks.uncertainty, marks.is_carried) = (Some(EditUncertainty::Received), false);
                return !is_accepting;
            }
            let same =
                listing.discrepancy.traces_mut().accepted_mut(now).find(|edit| edit.units == units);
            if !explains
                && !is_used
                && let Some(edit) = same
            {
                replaced =
                    Some(ReplacedEdit { listing_id: id.clone(), edit: *edit, is_received: true });
                edit.units = 0;
            }
            explains
        });
        self.replaced_edits.extend(replaced);
        explains == Some(true)
    }

    /// Takes back the edits that this command has replaced, and frees the units of the drifts that it has dropped.
    pub(crate) fn settle_edits(&mut self, work: &mut Work) {
        for ReplacedEdit { listing_id, edit, is_received } in
            core::mem::take(&mut self.replaced_edits)
        {
            let AcceptedEdit { change, units, found_at, .. } = edit;
            let is_undone =
                self.data.changes.by_id().get(&change).is_some_and(|change| change.undo.is_some());
            let Some(location) = self.edited_location(&listing_id) else { continue };
            if is_undone {
                continue;
            }
            let by = if is_received { "a receipt" } else { "an order" };
            let reason = alloc::format!("{by} replaces the edit in {}", listing_id.channel());
            let (cause, first) = (alloc::format!("edit:{change}"), work.effects.movements.len());
            let movement = NewMovement {
                is_reported: true,
                reference: Some(alloc::format!("change {change}")),
                reason: Some(&reason),
                occurred: Some(found_at),
                ..NewMovement::new(
                    work,
                    MovementKind::Adjustment,
                    &listing_id.sku,
                    -units,
                    &location,
                    &cause,
                )
            };
            let occurrence = Occurrence::new(
                &listing_id.sku,
                change,
                later_than(Some(found_at), work.stamp.now),
            );
            let is_recorded = matches!(self.correct(work, &movement, &occurrence), Ok(None));
            self.add_to_change(work, change, first);
            if is_recorded && is_received {
                let edit = Edit { units, found_at, ..Edit::default() };
                self.add_edit_to_drift(
                    work,
                    &listing_id,
                    edit.doubted(Some(EditUncertainty::Received)),
                    false,
                );
            }
        }
        for sku in core::mem::take(&mut self.data.drifts_mut().freed) {
            work.touch(&sku, None);
        }
    }
}
