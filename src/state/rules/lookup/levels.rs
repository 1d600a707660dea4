//! Looks up the fraction of a unit that a SKU has left at a location.
//!
//! Stock is counted in whole units, but a kit (a bundle) may take 0.25 of a component. So
//! *remainders* are stored too.

use crate::Amount;
use crate::ledger::{LevelUnits, Remainders};
use crate::machine::data::Data;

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
}
