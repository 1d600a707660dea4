//! Books amounts with a part of a unit.
//!
//! Movements and levels have whole units. So a level keeps the [remainders](Remainders) of its quantities, and a movement is written
//! whenever one of them passes a whole unit. A unit of which only a part is free counts as reserved. So the available units are always
//! the exact ones, rounded down.

use alloc::vec::Vec;

use types::movement::MovementKind;

use crate::Amount;
use crate::ledger::{Level, Levels, MovementRejection, Remainders};

impl Remainders {
    /// The remainder on hand, less the committed and reserved ones. It can be negative.
    #[must_use]
    pub fn free(self) -> Amount {
        self.on_hand - self.committed - self.reserved
    }

    /// The units that count as reserved, because only a part of them is free.
    fn padding(self) -> i64 {
        -self.free().floor()
    }
}

impl Level {
    /// The parts of units; all zero if the level has only whole units.
    #[must_use]
    pub fn remainders(&self) -> Remainders {
        self.remainders.unwrap_or_default()
    }

    #[must_use]
    pub fn exact_on_hand(&self) -> Amount {
        self.remainders().on_hand + self.on_hand
    }

    #[must_use]
    pub fn exact_committed(&self) -> Amount {
        self.remainders().committed + self.committed
    }

    /// The amount that reservations hold, or that an ERP blocks.
    #[must_use]
    pub fn exact_reserved(&self) -> Amount {
        self.remainders().reserved + self.reserved - self.remainders().padding()
    }

    #[must_use]
    pub fn exact_available(&self) -> Amount {
        self.remainders().free().remainder() + self.available()
    }

    /// Adds a movement to the remainders. Returns the movements of whole units that must be booked with it.
    pub fn carry(
        &mut self,
        kind: MovementKind,
        amount: Amount,
    ) -> Result<Vec<(MovementKind, i64)>, MovementRejection> {
        use MovementKind::{Adjustment, Cancellation, Fulfilment, Hold, Release, Return, Sale};
        let (before, mut after) = (self.remainders(), self.remainders());
        match kind {
            Adjustment => after.on_hand += amount,
            _ if amount < 0 => return Err(MovementRejection::Quantity),
            Sale => after.committed += amount,
            Cancellation => after.committed -= amount,
            Fulfilment => {
                (after.on_hand, after.committed) =
                    (after.on_hand - amount, after.committed - amount);
            }
            Return => after.on_hand += amount,
            Hold => after.reserved += amount,
            Release => after.reserved -= amount,
            _ => return Err(MovementRejection::Quantity),
        }
        let [on_hand, committed, reserved] =
            [&mut after.on_hand, &mut after.committed, &mut after.reserved]
                .map(|sum| core::mem::replace(sum, sum.remainder()).floor());
        self.remainders = Some(after).filter(|after| *after != Remainders::default());
        let reserved = reserved.saturating_add(after.padding() - before.padding());
        // A unit that leaves the shelf must have been committed, and a committed one may end without leaving.
        let (moved, committed) = if kind == Fulfilment {
            (on_hand.saturating_neg(), committed - on_hand)
        } else {
            (on_hand, committed)
        };
        let lines = [
            (Release, reserved.saturating_neg().max(0)),
            (Sale, committed.max(0)),
            (Cancellation, committed.saturating_neg().max(0)),
            (kind, moved),
            (Hold, reserved.max(0)),
        ];
        Ok(lines.into_iter().filter(|(_, units)| *units != 0).collect())
    }
}

impl Levels {
    /// Like [`record_movement`](Self::record_movement), for any amount. After a refusal, the levels must not be used.
    pub fn record_amount(
        &mut self,
        kind: MovementKind,
        amount: Amount,
        location: &str,
        to_location: Option<&str>,
        reference: Option<&str>,
    ) -> Result<(), MovementRejection> {
        let lines = if amount.is_whole() {
            alloc::vec![(kind, amount.floor())]
        } else {
            self.entry(location).carry(kind, amount)?
        };
        lines.into_iter().try_for_each(|(kind, units)| {
            self.record_movement(kind, units, location, to_location, reference).map(drop)
        })
    }
}
