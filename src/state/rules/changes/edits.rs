//! Makes the answers to [questions](crate::sync::drift) undoable.
//!
//! The answers of one command form one *change*: a set of movements that are undone together. Its id is the command's log index.

use super::{ChangeHeader, ChangeKind};
use crate::engine::{Engine, Work};
use crate::ledger::Movement;
use crate::listing::ListingId;

/// The most edits that the summary of a change names.
const NAMED_EDITS_MAX: u64 = 5;

impl Engine {
    /// Keeps an answer in the change of this command, with its movements from the number `first` on.
    pub(crate) fn keep_answer(&mut self, work: &mut Work, listing: &ListingId, first: usize) {
        let (id, channel) = (work.stamp.index, listing.channel());
        let (name, summary) = match work.effects.movements.get(first) {
            Some(Movement { sku, quantity, location, .. }) => (
                alloc::format!("Edited in {channel}"),
                alloc::format!("{sku} {quantity:+} at {location}"),
            ),
            None => (alloc::format!("Overruled {channel}"), listing.sku.as_str().into()),
        };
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
