//! Looks up the units of a SKU at a location.
//!
//! Stock is counted in whole units, but a kit (a bundle) may take 0.25 of a component. So
//! *remainders* are stored too.

use alloc::string::String;

use crate::Amount;
use crate::engine::data::Data;
use crate::ledger::{Level, LevelUnits, Remainders};

impl Data {
    /// The part of a unit that a component has for its kits, beyond its available units.
    #[must_use]
    pub fn spare(&self, part: &str, location: &str) -> Amount {
        let stock = self.kits.is_component(part).then(|| self.stock.get(part)).flatten();
        let head =
            stock.and_then(|stock| stock.levels.head::<(LevelUnits, Option<Remainders>)>(location));
        head.and_then(|(_, remainders)| remainders)
            .map_or(Amount::ZERO, |remainders| remainders.free().remainder())
    }

    #[must_use]
    pub fn level(&self, sku: &str, location: &str) -> Option<Level> {
        self.stock.get(sku)?.levels.get(location)
    }

    fn units(&self, sku: &str, location: &str) -> Option<LevelUnits> {
        self.stock.get(sku)?.levels.head(location)
    }

    /// Units of a SKU on hand at a location, sold or not; 0 for a kit.
    pub(crate) fn on_hand(&self, sku: &str, location: &str) -> i64 {
        self.units(sku, location).map_or(0, |units| units.on_hand)
    }

    /// Units of a SKU that may still be sold at a location. For a kit, the scarcest component decides. Below zero it is
    /// a shortfall.
    #[must_use]
    pub fn available(&self, sku: &str, location: &str) -> i64 {
        self.scarcest(sku, |part| self.available_part(part, location))
    }

    /// The available units, with the part of a unit that a component has for its kits.
    pub(crate) fn available_amount(&self, sku: &str, location: &str) -> Amount {
        self.spare(sku, location) + self.available(sku, location)
    }

    pub(crate) fn available_part(&self, part: &str, location: &str) -> Amount {
        self.spare(part, location) + self.units(part, location).map_or(0, LevelUnits::available)
    }

    /// Units of a SKU. For a kit, `units_of` its components decide.
    pub(crate) fn scarcest(&self, sku: &str, mut units_of: impl FnMut(&str) -> Amount) -> i64 {
        if self.kits.components(sku).is_none() {
            return units_of(sku).floor();
        }
        let parts = self.stocked_parts(sku);
        parts.iter().map(|(part, each)| units_of(part).div_floor(*each)).min().unwrap_or(0)
    }

    /// Returns true if a person ever stated how much of a SKU there is at a location. If more was shipped since than
    /// that, the statement was wrong and does not count.
    #[must_use]
    pub fn is_counted(&self, sku: &str, location: &str) -> bool {
        let is_count = |level: Level| level.is_counted && level.on_hand >= 0;
        let counted = |part: &str| self.level(part, location).is_some_and(is_count);
        self.stocked_parts(sku).iter().all(|(part, _)| counted(part))
    }

    /// The available units of a SKU at some locations together. A kit counts only where all its components are.
    #[must_use]
    pub fn available_in(&self, sku: &str, locations: &[String]) -> i64 {
        locations.iter().map(|at| self.available(sku, at)).fold(0, i64::saturating_add)
    }

    /// Returns true if a SKU [was counted](Self::is_counted) at one of some locations. Most SKUs lie at only some
    /// locations of a sum, and nobody counts them at the others.
    #[must_use]
    pub fn is_counted_in(&self, sku: &str, locations: &[String]) -> bool {
        locations.iter().any(|location| self.is_counted(sku, location))
    }

    /// Returns true if a listing of an ERP is not pushed, because a person must decide on its difference first.
    pub(crate) fn is_disputed(&self, channel: &str, sku: &str, location: &str) -> bool {
        let level = self.level(sku, location);
        let compared = level.as_ref().and_then(|level| level.compared_with(channel));
        compared.is_some_and(|compared| compared.is_disputed)
    }
}
