//! The part that one order line has in a sale that several channels report.
//!
//! A *sale* is an order together with the *copies* that apps made of it on other channels. Its
//! units must count once, so they are divided among the lines, and each line *books* (records in
//! the ledger) only its *part*. A *closing* is a person's decision that ends a line's open units. A
//! *sum* is a list of locations whose stock a channel shows as one quantity.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::channel::is_sum;
use types::erp::ErpOrigin;

use crate::Amount;
use crate::order::ending::Closing;
use crate::order::{Order, OrderLine, RecordedUnitsByKind};

/// Set on a line for which the ledger books other units than its channel reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinePart {
    /// The movements that the ledger must have for the line.
    pub due: RecordedUnitsByKind,
    /// The movements that the channel made in its own quantity, as far as its listings know them. A shop takes the
    /// units of a copy off sale like those of any order.
    pub observed: RecordedUnitsByKind,
    /// Decisions of persons, oldest first.
    pub closings: Vec<Closing>,
}

/// The units of a SKU in a line, on a channel, or in the whole sale.
#[derive(Clone, Copy, Default)]
pub struct SaleUnits {
    /// Ordered and not cancelled, with the shipped ones.
    pub net_ordered: i64,
    pub shipped: i64,
    pub returned: i64,
}

impl SaleUnits {
    /// Converts recorded units. Cancellations are deducted from the sold units.
    #[must_use]
    pub const fn of(units: RecordedUnitsByKind) -> Self {
        let net_ordered = units.sold - units.cancelled;
        Self { net_ordered, shipped: units.fulfilled, returned: units.returned }
    }

    /// Combines two values field by field.
    #[must_use]
    pub fn with(self, other: Self, combine: fn(i64, i64) -> i64) -> Self {
        Self {
            net_ordered: combine(self.net_ordered, other.net_ordered),
            shipped: combine(self.shipped, other.shipped),
            returned: combine(self.returned, other.returned),
        }
    }

    /// The same number of ordered, shipped and returned units.
    #[must_use]
    pub const fn all(units: i64) -> Self {
        Self { net_ordered: units, shipped: units, returned: units }
    }

    /// The amounts of a component that so many kits take.
    #[must_use]
    pub fn of_component(self, each: Amount) -> [Amount; 3] {
        [self.net_ordered, self.shipped, self.returned].map(|kits| each * kits)
    }

    /// The units by kind of movement, with net sales and no cancellations.
    #[must_use]
    pub const fn movements(self) -> RecordedUnitsByKind {
        let Self { net_ordered, shipped, returned } = self;
        RecordedUnitsByKind { sold: net_ordered, cancelled: 0, fulfilled: shipped, returned }
    }
}

impl OrderLine {
    /// The line's part. A new one begins with what is booked.
    pub fn part_mut(&mut self) -> &mut LinePart {
        let moved = self.moved;
        self.part.get_or_insert_with(|| {
            LinePart { due: moved, observed: moved, closings: Vec::new() }.into()
        })
    }

    /// Adds the decision on another line of its sale.
    pub fn take_closing(&mut self, closing: Closing, complete_version: u64) {
        let sold = self.implied(complete_version).sold;
        let (units, ordered) = (closing.units.min(sold), closing.ordered.min(sold));
        self.part_mut().closings.push(Closing { units, ordered, ..closing });
    }

    /// The movements that the channel's facts and the decisions of persons imply, without regard to other orders.
    #[must_use]
    pub fn decided(&self, complete_version: u64) -> RecordedUnitsByKind {
        let closings = self.part.iter().flat_map(|part| &part.closings);
        closings.fold(self.implied(complete_version), |units, closing| closing.apply(units))
    }
}

impl Order {
    /// Returns true for an open line of a copy at a sum that has no units of its own, and could take over those of its sale.
    #[must_use]
    pub fn is_idle_copy(&self, id: &str) -> bool {
        let is_open = |line: &OrderLine| {
            is_sum(&line.location) && line.decided(self.complete_version).net().0 > 0
        };
        self.is_copy
            && !self.same_sale.is_empty()
            && self.fulfilled_by.is_none()
            && self.places.get(id).is_none_or(|at| at.drawn.is_empty() && !at.took_over)
            && self.lines.get(id).is_some_and(is_open)
    }

    /// Sets the parts of an order that is settled alone. If other orders of its sale are forgotten, they have booked
    /// their parts for good, so the parts of this order do not grow.
    pub fn keep_parts(&mut self) {
        let (complete_version, is_alone) = (self.complete_version, self.same_sale.is_empty());
        let origin = self.erp.as_ref().map(|erp| erp.origin).unwrap_or_default();
        let is_marked = origin != ErpOrigin::Unmarked;
        for line in self.lines.values_mut().filter(|line| line.part.is_some() || is_marked) {
            let own = line.decided(complete_version);
            let part = line.part_mut();
            if is_alone {
                let none = RecordedUnitsByKind::default();
                part.due = match origin {
                    ErpOrigin::Unmarked => own,
                    ErpOrigin::Marked | ErpOrigin::Delivery => none,
                    ErpOrigin::MarkedWithReturns => {
                        RecordedUnitsByKind { returned: own.returned, ..none }
                    }
                };
                continue;
            }
            let before = SaleUnits::of(part.due);
            let net_ordered =
                before.net_ordered.min(SaleUnits::of(own).net_ordered.max(before.shipped));
            let shipped = before.shipped.max(own.fulfilled).min(net_ordered);
            part.due = SaleUnits { net_ordered, shipped, ..before }.movements();
        }
    }
}
