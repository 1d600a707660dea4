//! Remembers the ids of the movements that channels report, so that each is recorded once.

use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::{Id, limits};

impl Data {
    /// The key under which the id of a reported movement is remembered.
    fn movement_key(&self, channel: &str, id: &str) -> (Id, Id) {
        match self.resynced(channel) {
            0 => (channel.into(), id.into()),
            at => (channel.into(), alloc::format!("{id}@{at}").into()),
        }
    }
}

impl Engine {
    /// Returns true if a movement is booked, false if it waits for a mapping, and `None` if it is not known.
    pub(crate) fn is_move_recorded(&self, channel: &str, id: &str) -> Option<bool> {
        let key = self.data.movement_key(channel, id);
        let existing = self.data.stock_moves.get(&key).copied();
        existing.or_else(|| self.data.summaries.has_reported(channel, &key.1).then_some(true))
    }

    /// Remembers the id of a movement that is booked, or that waits for a mapping.
    pub(crate) fn record_reported_move(
        &mut self,
        work: &Work,
        channel: &str,
        id: &str,
        is_recorded: bool,
    ) {
        let key = self.data.movement_key(channel, id);
        if let Some(existing) = self.data.stock_moves_mut().get_mut(&key) {
            *existing = is_recorded;
            return;
        }
        let expires = work.stamp.now + limits::ORDER_KEEP_MS;
        // `summarise` bounds the table.
        self.data.stock_moves_mut().insert(key, is_recorded, expires, usize::MAX);
    }

    /// Forgets the id of a reported movement, so that it can be reported again.
    pub(crate) fn forget_reported_move(&mut self, channel: &str, id: &str) {
        let key = self.data.movement_key(channel, id);
        self.data.stock_moves_mut().remove(&key);
    }
}
