//! The totals of a channel's own orders.

use serde::Serialize;

use super::book::ShopOrderLine;
use crate::history::Expected;

/// Units of one SKU by their state, as the channel counts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    /// All ordered units.
    pub sold: i64,
    /// Of these, units that were cancelled before they were shipped.
    pub cancelled: i64,
    /// Of these, units that went back on the shelf after they were shipped.
    pub returned: i64,
    /// Of these, shipped units.
    pub fulfilled: i64,
    /// Of these, units that were refunded without a restock before they were shipped, and never will be.
    pub written_off: i64,
    /// Units from suppliers.
    pub received: i64,
    /// Scrapped units, as a negative number.
    pub adjusted: i64,
}

impl Totals {
    /// Units that left the channel's stock and did not come back.
    #[must_use]
    pub const fn taken(&self) -> i64 {
        self.sold - self.cancelled - self.returned
    }

    /// Units that customers still wait for: sold, and neither cancelled, shipped nor written off.
    #[must_use]
    pub const fn open(&self) -> i64 {
        self.sold - self.cancelled - self.fulfilled - self.written_off
    }

    /// These totals as a ledger counts them: written-off units count as shipped.
    #[must_use]
    pub const fn expected(&self) -> Expected {
        Expected {
            committed: self.sold - self.cancelled,
            returned: self.returned,
            fulfilled: self.fulfilled + self.written_off,
        }
    }

    pub(crate) fn of(line: &ShopOrderLine) -> Self {
        let mut totals = Self::default();
        totals.add(line);
        totals
    }

    pub(super) fn add(&mut self, line: &ShopOrderLine) {
        self.sold += line.ordered;
        self.cancelled += line.cancelled;
        self.returned += line.returned;
        self.fulfilled += line.fulfilled;
        self.written_off += line.lost;
    }
}
