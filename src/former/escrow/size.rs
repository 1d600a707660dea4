//! Sizes of quotas, and whether one is large enough for a request. Nothing here changes the state.

use super::SizeV1;
use crate::data::DataV1;

impl DataV1 {
    /// Units of a SKU at a location that may lie in all quotas together.
    pub(super) fn may_be_in_escrow(&self, sku: &str, location: &str) -> i64 {
        let size = self.escrow.skus.get(sku).map_or_else(SizeV1::default, |shares| shares.size);
        let level = self.stock.get(sku).and_then(|stock| stock.levels.get(location));
        // A shortfall lowers what can be set aside.
        let there = level.map_or(0, |level| (level.available() + level.escrowed).max(0));
        match size {
            SizeV1::Units(units) => units.min(there),
            SizeV1::Percent(percent) => {
                there / 100 * i64::from(percent) + there % 100 * i64::from(percent) / 100
            }
        }
    }

    /// Units by which the quotas of a SKU at a location may grow: no more than are available.
    pub(super) fn grantable(&self, sku: &str, location: &str) -> i64 {
        let level = self.stock.get(sku).and_then(|stock| stock.levels.get(location));
        level.map_or(0, |level| {
            (self.may_be_in_escrow(sku, location) - level.escrowed).min(level.available())
        })
    }
}
