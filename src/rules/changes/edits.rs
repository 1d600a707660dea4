//! Makes *edits* undoable: quantities that a person changed in a shop, and that the ledger
//! accepted.
//!
//! The edits that one command records form one *change*: a set of movements that are undone
//! together. Its id is the command's log index.

use super::{ChangeHeader, ChangeKind};
use crate::machine::{Engine, Work};

/// The most edits that the summary of a change names.
const NAMED_EDITS_MAX: u64 = 5;

impl Engine {
    /// Keeps the movements of an edit, from the number `first` on, in the change of this command.
    pub(crate) fn keep_edit(&mut self, work: &mut Work, channel: &str, first: usize) {
        let Some(movement) = work.effects.movements.get(first) else { return };
        let id = work.stamp.index;
        let summary =
            alloc::format!("{} {:+} at {}", movement.sku, movement.quantity, movement.location);
        let name = alloc::format!("Edited in {channel}");
        if !self.data.changes.by_id.contains_key(&id) {
            let kind = ChangeKind::Movements;
            self.begin_new(
                work,
                ChangeHeader { kind, name: name.clone(), ..ChangeHeader::default() },
            );
        }
        self.add_to_change(work, id, first);
        let Some(change) = self.data.changes_mut().get_mut(id) else { return };
        change.through += 1;
        change.header.rows = change.through;
        let existing = &change.header.summary;
        change.header.summary = match change.through {
            1 => summary,
            2..=NAMED_EDITS_MAX => alloc::format!("{existing}, {summary}"),
            more => alloc::format!("{more} quantities"),
        };
        if change.header.name != name {
            change.header.name = "Edited in several shops".into();
        }
    }

    /// Adds the movements of this command from the number `first` on to a change, so that its undo takes them back.
    pub(crate) fn add_to_change(&mut self, work: &Work, change: u64, first: usize) {
        let added = if change == work.stamp.index { 0 } else { work.stamp.index };
        let rows = Self::rows_of_movements(work, first, None).into_iter();
        self.data.changes_mut().keep(change, &rows.map(|row| row.added_at(added)).collect());
    }
}
