//! Tracks which locations supply an order line that was sold from several.
//!
//! A *sum* is a list of locations whose stock a channel shows as one quantity. A *site* is where
//! the channel sees a line's units: a sum or a single location. The ledger knows only locations, so
//! units sold at a sum are *drawn* from its locations, that is, assigned to them. The line stores
//! that assignment, so that a later shipment, cancellation or return changes the right location.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::channel::is_sum;

use crate::Millis;
use crate::limits::{LINE_CHANGES_MAX, SECOND_MS};
use crate::order::places::LinePlaces;
use crate::order::{OrderLine, RecordedUnitsByKind};

/// The units of a line at a site or a location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineUnits {
    /// Sold, and neither cancelled nor shipped.
    pub committed: i64,
    /// Shipped from there.
    pub shipped: i64,
    /// Returned to there.
    pub returned: i64,
}

/// The units that a line at a sum has at one location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrawnUnits {
    /// The site of the sum.
    pub site: String,
    /// The location. It may have been taken out of the sum since.
    pub location: String,
    pub units: LineUnits,
}

/// A move of committed units from a location that ran short to another of their sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrawnMove {
    pub site: String,
    pub from: String,
    pub to: String,
    pub units: i64,
    /// When, in cluster time.
    pub at: Millis,
}

impl LineUnits {
    /// The committed and the shipped units.
    #[must_use]
    pub const fn sold(self) -> i64 {
        self.committed + self.shipped
    }

    const fn add(&mut self, other: Self) {
        self.committed += other.committed;
        self.shipped += other.shipped;
        self.returned += other.returned;
    }

    /// Movements that add up to them.
    #[must_use]
    pub const fn movements(self) -> RecordedUnitsByKind {
        RecordedUnitsByKind {
            sold: self.sold(),
            cancelled: 0,
            fulfilled: self.shipped,
            returned: self.returned,
        }
    }
}

impl LinePlaces {
    /// Returns true if the line has units at a sum, or is to get some.
    #[must_use]
    pub fn has_sums(&self, line: &OrderLine) -> bool {
        let others =
            self.recorded.keys().chain(self.assigned.keys()).chain(self.removed_at.values());
        !self.drawn.is_empty() || others.chain([&line.location]).any(|site| is_sum(site))
    }

    /// The booked units of a line by site, as its channel sees them.
    #[must_use]
    pub fn by_site(&self, line: &OrderLine) -> BTreeMap<String, LineUnits> {
        let moved = line.moved;
        let mut own = LineUnits {
            committed: moved.net().0,
            shipped: moved.fulfilled,
            returned: moved.returned,
        };
        let mut all = BTreeMap::new();
        for (site, recorded) in &self.recorded {
            let (shipped, returned) = ((-recorded.on_hand).max(0), recorded.on_hand.max(0));
            all.insert(
                site.clone(),
                LineUnits { committed: recorded.committed, shipped, returned },
            );
            own.add(LineUnits {
                committed: -recorded.committed,
                shipped: -shipped,
                returned: -returned,
            });
        }
        // Only the difference of shipped and returned units counts, so neither needs to be below zero.
        let below = -own.shipped.min(own.returned).min(0);
        own.add(LineUnits { committed: 0, shipped: below, returned: below });
        all.entry(line.location.clone()).or_default().add(own);
        all
    }

    /// The booked units of a line by site and location. A site that is no sum is its own location.
    #[must_use]
    pub fn everywhere(&self, line: &OrderLine) -> Vec<DrawnUnits> {
        let plain = self.by_site(line).into_iter().filter(|(site, _)| !is_sum(site));
        let plain = plain.map(|(site, units)| DrawnUnits { location: site.clone(), site, units });
        plain.chain(self.drawn.iter().cloned()).collect()
    }

    /// The booked units of a line by location.
    #[must_use]
    pub fn by_location(&self, line: &OrderLine) -> BTreeMap<String, LineUnits> {
        by_location(&self.everywhere(line))
    }

    /// Adds units of a site at a location.
    pub fn draw(&mut self, site: &str, location: &str, units: LineUnits) {
        match self.drawn.iter_mut().find(|drawn| drawn.site == site && drawn.location == location) {
            Some(existing) => existing.units.add(units),
            None => {
                self.drawn.push(DrawnUnits { site: site.into(), location: location.into(), units });
            }
        }
    }

    /// Moves committed units of a site to another location.
    pub fn shift(&mut self, site: &str, from: &str, to: &str, committed: i64) {
        self.draw(site, to, LineUnits { committed, ..LineUnits::default() });
        self.draw(site, from, LineUnits { committed: -committed, ..LineUnits::default() });
    }

    /// Remembers a move, and drops the oldest beyond the limit.
    pub fn record_move(&mut self, moved: DrawnMove) {
        self.moves.push(moved);
        self.moves.drain(..self.moves.len().saturating_sub(LINE_CHANGES_MAX));
    }

    /// Undoes the moves of a site that came after a shipment, whose units had left by then. Many channels give whole seconds
    /// only, so a shipment within the second of a move is taken to be later.
    pub fn undo_moves_after(&mut self, site: &str, shipped: Millis) {
        let is_later = |drawn_move: &DrawnMove| {
            drawn_move.site == site && drawn_move.at / SECOND_MS > shipped / SECOND_MS
        };
        while let Some(at) = self.moves.iter().rposition(is_later) {
            let DrawnMove { from, to, units, .. } = self.moves.remove(at);
            let there = self.drawn.iter().find(|drawn| drawn.site == site && drawn.location == to);
            self.shift(site, &to, &from, there.map_or(0, |drawn| drawn.units.committed).min(units));
        }
    }

    /// The units that a site has at all its locations.
    #[must_use]
    pub fn drawn_for(&self, site: &str) -> LineUnits {
        let mut all = LineUnits::default();
        self.drawn.iter().filter(|drawn| drawn.site == site).for_each(|drawn| all.add(drawn.units));
        all
    }

    /// Assigns up to `sold` units to a site, at the locations of the units that the line
    /// [handed over](Self::handed_over).
    pub fn take_back(&mut self, site: &str, sold: i64) {
        for (location, previous) in self.handed_over.clone() {
            let here = self
                .drawn
                .iter()
                .filter(|drawn| drawn.location == location)
                .map(|drawn| drawn.units.sold());
            let committed =
                (previous.sold() - here.sum::<i64>()).min(sold - self.drawn_for(site).sold());
            if committed > 0 {
                self.draw(site, &location, LineUnits { committed, ..LineUnits::default() });
            }
        }
    }

    /// Ships, frees and takes back units, until a site has the wanted ones. It has enough sold units already. Locations
    /// of a low `rank` are freed first and ship last.
    pub fn follow(&mut self, site: &str, desired: LineUnits, rank: impl Fn(&str) -> u8) {
        let has = self.drawn_for(site);
        let mut all: Vec<&mut DrawnUnits> =
            self.drawn.iter_mut().filter(|drawn| drawn.site == site).rev().collect();
        all.sort_by_cached_key(|drawn| rank(&drawn.location));
        let take = |rest: &mut i64, max: i64| {
            let units = max.min(*rest).max(0);
            *rest -= units;
            units
        };
        let (mut shipped, mut unshipped) =
            (desired.shipped - has.shipped, has.shipped - desired.shipped);
        let (mut returned, mut unreturned) =
            (desired.returned - has.returned, has.returned - desired.returned);
        let mut freed = has.sold() - desired.sold();
        for DrawnUnits { units, .. } in all.iter_mut().rev() {
            let gone = take(&mut shipped, units.committed);
            units.add(LineUnits { committed: -gone, shipped: gone, returned: 0 });
        }
        for DrawnUnits { units, .. } in &mut all {
            let back = take(&mut unshipped, units.shipped);
            units.add(LineUnits { committed: back, shipped: -back, returned: 0 });
            units.committed -= take(&mut freed, units.committed);
            units.returned -= take(&mut unreturned, units.returned);
            // Goods come back to where they were shipped from.
            units.returned += take(&mut returned, units.shipped - units.returned);
        }
        self.drawn.retain(|drawn| drawn.units != LineUnits::default());
        self.moves.retain(|drawn_move| drawn_move.site != site || desired.committed > 0);
    }
}

/// Adds up drawn units by location.
#[must_use]
pub fn by_location(all: &[DrawnUnits]) -> BTreeMap<String, LineUnits> {
    let mut sums: BTreeMap<String, LineUnits> = BTreeMap::new();
    for drawn in all {
        sums.entry(drawn.location.clone()).or_default().add(drawn.units);
    }
    sums
}
