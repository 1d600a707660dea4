//! Looks up the status of a SKU, and its *policy*: the settings that decide how much of its stock each channel shows.
//!
//! The first policy whose pattern matches the SKU applies. A *split* SKU gives each listing its own part of the stock.

use records::stock::kits::Parts;
use types::policy::{Mode, Policy};

use crate::Data;
use crate::ledger::{Level, MovementRejection};

impl Data {
    #[must_use]
    pub fn is_archived(&self, sku: &str) -> bool {
        self.stock.get(sku).is_some_and(|stock| stock.status.is_archived)
    }

    /// Returns true if a SKU has no stock, as a service or a download.
    #[must_use]
    pub fn is_stockless(&self, sku: &str) -> bool {
        self.stock.get(sku).is_some_and(|stock| stock.status.is_stockless)
    }

    /// The [parts](crate::stock::kits::Kits::parts) of a SKU that have stock.
    #[must_use]
    pub fn stocked_parts(&self, sku: &str) -> Parts {
        let mut parts = self.kits.parts(sku);
        parts.retain(|(part, _)| !self.is_stockless(part));
        parts
    }

    /// Returns true if a sale takes no stock: the SKU has none, or is a kit of such SKUs.
    #[must_use]
    pub fn takes_no_stock(&self, sku: &str) -> bool {
        match self.kits.components(sku) {
            Some(_) => self.stocked_parts(sku).is_empty(),
            None => self.is_stockless(sku),
        }
    }

    /// Refuses goods of a SKU of which a person said that it has no stock.
    pub fn check_may_have_stock(&self, sku: &str) -> Result<(), MovementRejection> {
        let status = self.stock.get(sku).map(|stock| stock.status).unwrap_or_default();
        if status.is_stockless && status.is_decided {
            Err(MovementRejection::Stockless)
        } else {
            Ok(())
        }
    }

    /// Returns true if a SKU is known from more than a text in an order. A link to a SKU that only an order created
    /// would hide that the listing's goods have another name in the ledger.
    pub(crate) fn is_established(&self, sku: &str) -> bool {
        let Some(stock) = self.stock.get(sku) else { return false };
        if self.is_archived(sku) {
            return false;
        }
        let was_stocked = |level: Level| {
            level.is_counted
                || !level.incoming.is_empty()
                || level.counted > 0 && level.on_hand >= 0
        };
        stock.levels.is_empty()
            || !stock.listings.is_empty()
            || stock.levels.values().any(was_stocked)
            || self.kits.components(sku).is_some()
    }

    #[must_use]
    pub fn policy_of(&self, sku: &str) -> Option<&Policy> {
        self.policies.iter().find(|policy| policy.applies_to(sku))
    }

    /// Returns true if the policy of a SKU is `split`.
    #[must_use]
    pub fn is_split(&self, sku: &str) -> bool {
        self.policy_of(sku).is_some_and(|policy| policy.mode == Mode::Split)
    }

    /// Returns true if a SKU or one of its components is split, so that a raise may wait for a lowering of its listings.
    #[must_use]
    pub fn takes_split_stock(&self, sku: &str) -> bool {
        self.is_split(sku) || self.kits.parts(sku).iter().any(|(part, _)| self.is_split(part))
    }
}
