//! How a line ends without a shipment or a restock: its units are written off or not found, or a person closes it.
//!
//! *Open* units are ordered, and neither shipped nor cancelled. An *image* is a reported state of
//! an order's lines. The *version* of a report is its time by the channel's clock.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::order::{Order, OrderLine, RecordedUnitsByKind};
use crate::{Millis, limits};

/// Marks a line whose channel took units out of the order without a restock. The channel does not sell them again, and
/// nothing says that they are on the shelf. So they leave the ledger like shipped ones, until a count finds them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOff {
    /// Version of the newest statement of how many units will still be shipped; 0 without one.
    pub version: u64,
    /// The units in that statement.
    pub remaining: Option<i64>,
    /// The fewest units in such a statement from before [`Order::since`](super::Order::since).
    pub remaining_before: Option<i64>,
}

impl WriteOff {
    /// Merges a statement. Of two with the same version, the one with fewer units counts.
    pub fn merge(&mut self, version: u64, units: i64, is_before: bool) {
        let fewer =
            |current: Option<i64>| Some(current.map_or(units, |current| current.min(units)));
        if version > self.version {
            (self.version, self.remaining) = (version, Some(units));
        } else if version == self.version {
            self.remaining = fewer(self.remaining);
        }
        if is_before {
            self.remaining_before = fewer(self.remaining_before);
        }
    }

    /// Notes an image in which all units are awaited again.
    pub const fn revoke(&mut self, version: u64) {
        (self.version, self.remaining) = (version, None);
    }

    /// How many of `owed` units are written off. A refund without a restock does not say whether its units had been
    /// shipped. Unless the channel says what remains, they count as not shipped, so that the line ends.
    pub(crate) fn units(
        remaining: Option<i64>,
        owed: i64,
        not_restocked: i64,
        shipped: i64,
    ) -> i64 {
        let units =
            remaining.map_or(not_restocked, |rest| (owed - rest).max(not_restocked - shipped));
        units.clamp(0, owed.max(0))
    }
}

/// The units of a line that were cancelled for lack of stock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfoundUnits {
    /// When, by the channel's clock.
    pub at: Millis,
    /// The most units that any report stated.
    pub units: i64,
    /// The part of `units` that the ledger has freed, and then held if necessary.
    pub freed: i64,
}

impl OrderLine {
    /// Returns the unfound units that were cancelled since the last call, after the time of their cancellation.
    pub fn take_unfound(&mut self, complete_version: u64) -> Option<(Millis, i64)> {
        let unfound = self.unfound?;
        // A newer image still has the units.
        let is_overruled = self.version > unfound.at && self.decided(complete_version).net().0 > 0;
        let freed = unfound.units - self.written_off(complete_version);
        if is_overruled || freed <= unfound.freed {
            return None;
        }
        self.unfound = Some(UnfoundUnits { freed, ..unfound });
        Some((unfound.at, freed - unfound.freed))
    }
}

/// The outcome for the open units of an order that a person closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CloseAs {
    /// They leave the stock on hand now.
    Shipped,
    /// They are on the shelf, and can be sold again.
    Cancelled,
    /// They have left, and a count has already taken them off the stock on hand.
    Counted,
    /// Like [`Counted`](Self::Counted), but a requested movement has also freed them, so nothing is booked.
    Booked,
}

impl CloseAs {
    /// All outcomes, by their names in the API.
    pub const NAMES: [(&'static str, Self); 4] = [
        ("shipped", Self::Shipped),
        ("cancelled", Self::Cancelled),
        ("counted", Self::Counted),
        ("booked", Self::Booked),
    ];

    /// The name that the API uses.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, outcome)| *outcome == self).map_or("", |(name, _)| name)
    }
}

/// A person's decision on the open units of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closing {
    /// What became of them.
    pub outcome: CloseAs,
    /// The units that were open.
    pub units: i64,
    /// The units that were ordered then. Units that are added later are open.
    pub ordered: i64,
    /// When, in cluster time.
    pub time: Millis,
}

impl Closing {
    /// The movements of a line with this decision. The channel's later reports replace the decision, so that no unit
    /// leaves twice.
    pub(crate) fn apply(self, mut units: RecordedUnitsByKind) -> RecordedUnitsByKind {
        let open = (self.ordered.min(units.sold) - units.cancelled - units.fulfilled).max(0);
        match self.outcome {
            CloseAs::Cancelled => units.cancelled += open,
            CloseAs::Shipped => units.fulfilled += open,
            CloseAs::Counted | CloseAs::Booked => {
                units.fulfilled += open;
                // Units that a movement has freed may never have left, so a cancellation brings none of them back.
                let is_recorded = self.outcome == CloseAs::Booked;
                let fulfilled =
                    if is_recorded { self.units.min(units.fulfilled) } else { self.units };
                return units.since(RecordedUnitsByKind { fulfilled, ..Default::default() });
            }
        }
        units
    }
}

impl Order {
    /// Returns true if it has unfound units that are not freed yet.
    #[must_use]
    pub fn has_unfound(&self) -> bool {
        self.lines
            .values()
            .filter_map(|line| line.unfound)
            .any(|unfound| unfound.freed < unfound.units)
    }

    /// Ends the open units of all lines with the outcome that a person chose.
    pub fn close(&mut self, outcome: CloseAs, time: u64) -> Result<(), String> {
        self.touched = time;
        for line in self.lines.values_mut() {
            let (ordered, units) = (
                line.implied(self.complete_version).sold,
                line.decided(self.complete_version).net().0,
            );
            if units <= 0 {
                continue;
            }
            let closings = &mut line.part_mut().closings;
            if closings.len() >= limits::LINE_REMOVALS_MAX {
                return Err("the order was closed too often".into());
            }
            closings.push(Closing { outcome, units, ordered, time });
        }
        Ok(())
    }
}
