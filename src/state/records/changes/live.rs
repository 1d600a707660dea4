//! The quantities that listings showed before their channel went live.
//!
//! A channel *goes live* when it leaves shadow mode, in which its quantities are only read. That
//! step is a *change*, an operation that can be undone. The change stores the quantities in
//! numbered *pieces* (chunks), which count towards the size limit of all undo data.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Packed;
use crate::changes::Changes;

/// The quantity that a listing showed before its channel went live.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousQuantity {
    /// The listing's SKU.
    pub sku: String,
    /// The location that it sold from.
    pub location: String,
    /// The channel's own id of the listing.
    pub listing: String,
    /// The quantity; `None` if it was never read.
    pub shown: Option<i64>,
    /// The units of the SKU that the quantity states.
    pub meaning: QuantityMeaning,
}

/// The units of a SKU that the quantity of a listing states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuantityMeaning {
    /// The available units.
    Available,
    /// The units on hand, as in an ERP.
    OnHand,
    /// None, because the SKU has no stock of its own, or because it is a sum of locations.
    Nothing,
}

impl Changes {
    /// The quantities that a channel showed before this change made it live.
    pub fn previous_quantities(&self, change: u64) -> impl Iterator<Item = PreviousQuantity> {
        (0..).map_while(move |chunk| self.quantities.get(&(change, chunk))).flat_map(Packed::get)
    }

    /// Sets or removes a piece of quantities. Returns true if the change had that piece.
    pub fn put_quantities(
        &mut self,
        id: u64,
        number: u32,
        chunk: Option<Packed<Vec<PreviousQuantity>>>,
    ) -> bool {
        let added = chunk.as_ref().map_or(0, Packed::size);
        let previous = match chunk {
            Some(chunk) => self.quantities.insert((id, number), chunk),
            None if self.quantities.get(&(id, number)).is_none() => return false,
            None => self.quantities.remove(&(id, number)),
        };
        let removed = previous.as_ref().map_or(0, Packed::size);
        self.bytes = self.bytes + added - removed;
        if let Some(change) = self.get_mut(id) {
            change.bytes = change.bytes + added - removed;
        }
        previous.is_some()
    }

    /// Removes the pieces of quantities from the number `first` on.
    pub fn drop_quantities(&mut self, id: u64, mut first: u32) {
        while self.put_quantities(id, first, None) {
            first += 1;
        }
    }
}
