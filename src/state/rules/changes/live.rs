//! Takes a channel live: ends its *shadow mode*, in which no quantities are sent to it.
//!
//! Going live is a *change*: an undoable set of rows that arrive in pieces. The change is named
//! after the channel. Its pieces store the quantities that the channel showed, and its last row
//! ends the shadow mode. The stored quantities survive an undo and the channel's removal.

use alloc::string::String;
use alloc::vec::Vec;

use super::ChangeRows;
use super::undo::UndoRow;
use crate::channel::Definition;
use crate::engine::{Engine, Work};
use crate::{MovementOutcome, Packed, Reply};

pub use records::changes::live::{PreviousQuantity, QuantityMeaning};

impl Engine {
    /// Carries out [`ChangeRows::Quantities`] or [`ChangeRows::Live`].
    pub(super) fn go_live(
        &mut self,
        work: &mut Work,
        id: u64,
        rows: ChangeRows,
        done: &mut Vec<UndoRow>,
    ) -> Result<MovementOutcome, String> {
        let changes = self.data.changes_mut();
        // A late repetition must not end a shadow mode that began since.
        let Some(change) = changes.by_id.get(&id).filter(|change| !change.is_finished()) else {
            return Ok(MovementOutcome::Duplicate);
        };
        match rows {
            ChangeRows::Quantities { chunk, rows } if !change.is_final => {
                changes.put_quantities(id, chunk, Some(Packed::new(&rows)));
                changes.make_room();
            }
            ChangeRows::Live { chunks } => {
                let channel = change.header.name.clone();
                // An earlier try may have had more pieces.
                changes.drop_quantities(id, chunks);
                if self.set_shadow(work, &channel, false)? {
                    done.push(UndoRow::Live { channel });
                }
            }
            _ => {}
        }
        Ok(MovementOutcome::Applied)
    }

    /// Begins or ends the shadow mode of a channel. Returns false if it had that mode already.
    pub(super) fn set_shadow(
        &mut self,
        work: &mut Work,
        name: &str,
        shadow: bool,
    ) -> Result<bool, String> {
        let channel = self.data.channels.get(name).filter(|channel| channel.leaving.is_none());
        let channel = channel.ok_or_else(|| types::errors::channel_removed(name))?;
        let differs = channel.definition.shadow != shadow;
        match self.put_channel(work, name, Definition { shadow, ..channel.definition.clone() }) {
            Reply::Rejected(reason) => Err(reason),
            _ => Ok(differs),
        }
    }
}
