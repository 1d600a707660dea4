//! Decides which SKUs may be without stock, such as services and downloads. `stock::stockless` carries that out.

use alloc::string::String;

use crate::engine::{Engine, Work};
use crate::ledger::Level;
use crate::{Data, Id};

impl Data {
    /// Returns the reason why a SKU must keep its stock.
    pub(super) fn check_stockless(&self, sku: &str) -> Result<(), String> {
        self.check_no_quotas(sku)?;
        if self.kits.components(sku).is_some() {
            Err(types::errors::bundle_made_stockless(sku))
        } else if self.has_level(sku, |level| level.on_hand > 0 || !level.incoming.is_empty()) {
            Err(alloc::format!("{sku:?} has units on hand or incoming: take them out first"))
        } else {
            Ok(())
        }
    }

    fn has_level(&self, sku: &str, is_meant: fn(&Level) -> bool) -> bool {
        self.stock.get(sku).is_some_and(|stock| stock.levels.values().any(|level| is_meant(&level)))
    }
}

impl Engine {
    /// Follows a channel that says whether a SKU has stock, and creates the SKU if it is new. A person's decision stays,
    /// and a SKU with units or a count keeps its stock.
    pub(crate) fn set_stockless_by_channel(
        &mut self,
        work: &mut Work,
        sku: &str,
        is_stockless: bool,
    ) {
        let sku: &str = &Id::from(self.data.current_sku(sku));
        let status = self.data.stock.get(sku).map(|stock| stock.status);
        if status.is_none() {
            self.stock_mut(sku);
            work.touch(sku, None);
        }
        // Goods that came and were all shipped leave 0 on hand. Shipments alone leave less.
        let had_units = |level: &Level| level.is_counted || level.counted > 0 && level.on_hand >= 0;
        let keeps =
            || self.data.has_level(sku, had_units) || self.data.check_stockless(sku).is_err();
        if !(status.is_some_and(|status| status.is_decided) || is_stockless && keeps()) {
            self.set_stockless(work, sku, is_stockless);
        }
    }
}
