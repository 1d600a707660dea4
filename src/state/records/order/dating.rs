//! The times at which the units of an order line were shipped or returned.
//!
//! These times decide whether a stock count already includes the units. An *image* is a reported
//! state of an order's lines, and a line's `version` is 0 before its first. `complete_version` is
//! the version of the newest image with all lines. A line is *settled* once its movements are
//! *booked*: recorded in the ledger.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::movement::MovementKind;
use types::order::Removal;

use crate::Millis;
use crate::limits::LINE_REMOVALS_MAX;
use crate::order::OrderLine;
use crate::order::places::LinePlaces;

/// Units of a line that left at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedUnits {
    /// The time, by the channel's clock.
    pub at: Millis,
    /// Above 0.
    pub units: i64,
}

/// Removes and returns the last units of a list, as far as it has them.
pub fn take_last(shipments: &mut Vec<DatedUnits>, mut units: i64) -> Vec<DatedUnits> {
    let mut taken = Vec::new();
    while units > 0
        && let Some(last) = shipments.last_mut()
    {
        let part = DatedUnits { units: last.units.min(units), ..*last };
        (last.units, units) = (last.units - part.units, units - part.units);
        shipments.pop_if(|last| last.units == 0);
        taken.insert(0, part);
    }
    taken
}

impl OrderLine {
    /// The time for its movements of units on hand, if it has one.
    #[must_use]
    pub fn goods_time(&self) -> Option<Millis> {
        (self.moved_at > 0).then_some(self.moved_at)
    }

    /// Notes the time of a shipment or return that waits for an image or a SKU. The units of a return are below 0.
    pub fn record_waiting_goods(&mut self, at: Millis, units: i64) {
        if self.version == 0 || self.sku.is_none() {
            self.moved_at = self.moved_at.max(at);
            self.record_shipment(at, units);
        }
    }

    /// Notes a shipment before it is booked.
    pub fn record_shipment(&mut self, at: Millis, units: i64) {
        let is_full = self.shipments.len() >= LINE_REMOVALS_MAX;
        match self.shipments.last_mut() {
            _ if units <= 0 => {}
            Some(last) if last.at == at || is_full => {
                *last = DatedUnits { at, units: last.units + units };
            }
            _ => self.shipments.push(DatedUnits { at, units }),
        }
    }

    /// The shipped units whose time is stored.
    #[must_use]
    pub fn dated_units(&self) -> i64 {
        self.shipments.iter().map(|shipment| shipment.units).sum()
    }

    /// Forgets the shipments that the line has not booked, after it is settled.
    pub fn trim_shipments(&mut self, complete_version: u64) {
        if self.version > 0 && self.sku.is_some() && !self.shipments.is_empty() {
            let retained =
                if self.has_returns() { 0 } else { self.due(complete_version).fulfilled };
            let spare = self.dated_units() - retained;
            take_last(&mut self.shipments, spare);
        }
    }

    /// The shipments that a movement of so many units books or takes back: those that arrived last.
    #[must_use]
    pub fn shipments_in(&self, kind: MovementKind, units: i64) -> Vec<DatedUnits> {
        if kind != MovementKind::Fulfilment && self.has_returns() {
            return Vec::new();
        }
        take_last(&mut self.shipments.clone(), units)
    }

    /// Applies a late report that `dated.units` in total had shipped by `dated.at`, by moving the
    /// earliest later shipments back to that time. Returns their former times.
    pub fn backdate(&mut self, dated: DatedUnits) -> Vec<DatedUnits> {
        let mut later: Vec<_> =
            self.shipments.extract_if(.., |shipment| shipment.at > dated.at).collect();
        later.sort_by_key(|shipment| core::cmp::Reverse(shipment.at));
        let previous = take_last(&mut later, dated.units - self.dated_units());
        self.record_shipment(dated.at, previous.iter().map(|shipment| shipment.units).sum());
        later.iter().rev().for_each(|shipment| self.record_shipment(shipment.at, shipment.units));
        previous
    }

    /// Returns true if the line, or its part of a sale, has a return.
    #[must_use]
    pub fn has_returns(&self) -> bool {
        self.returned > 0
            || self.part.as_ref().is_some_and(|part| part.due.returned > 0)
            || self.removals.values().any(|(removal, _)| *removal == Removal::Returned)
    }

    /// The change of the units on hand that is due and not yet recorded.
    #[must_use]
    pub fn owed_goods(&self, complete_version: u64) -> i64 {
        self.due(complete_version).net().1 - self.moved.net().1
    }
}

impl OrderLine {
    /// Its booked shipments less returns, by location.
    #[must_use]
    pub fn shipped_at(&self, places: Option<&LinePlaces>) -> BTreeMap<String, i64> {
        let all = places.unwrap_or(&LinePlaces::default()).by_location(self).into_iter();
        all.map(|(at, line_units)| (at, line_units.shipped - line_units.returned)).collect()
    }
}
