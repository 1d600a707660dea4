//! Computes how many units channels may sell ahead of stock, where a SKU's policy allows
//! pre-orders.
//!
//! Pre-orders are recorded like other orders, so the available units fall below zero. The policy
//! *covers* that up to the incoming units, or a fixed number. Only the rest is a *shortfall*. The
//! ledger assigns no goods to orders: the newest orders at a location are those that wait.
//!
//! A `part` is a SKU with stock of its own. A *sum* is several locations that a channel shows as
//! one quantity.

use alloc::collections::BTreeMap;

use records::stock::Stock;

use crate::allocation::policy::{Each, Preorders, WHOLE_PPM};
use crate::allocation::sums::narrow;
use crate::engine::data::Data;
use crate::ledger::Level;
use crate::{Amount, Id};

impl Data {
    /// The pre-orders of a stocked SKU; `None` if its policy allows none. A kit follows its components.
    #[must_use]
    pub fn preorders(&self, part: &str) -> Option<&Each<Preorders>> {
        let rules = &self.policy_of(part)?.preorders;
        rules.entries().next().map(|_| rules)
    }

    /// How far a level may be below zero without a shortfall: by all incoming units, or by a fixed number.
    fn cover(&self, part: &str, level: Option<&Level>) -> i64 {
        let rules = self.preorders(part).into_iter().flat_map(Each::entries);
        let units = rules.map(|(_, rule)| match rule {
            Preorders::Incoming(share) => {
                if share > 0 {
                    level.map_or(0, Level::incoming)
                } else {
                    0
                }
            }
            Preorders::Units(units) => units,
        });
        units.max().unwrap_or(0)
    }

    /// The units of a stocked SKU that can be sold at a location without a shortfall.
    #[must_use]
    pub fn covered_at(&self, part: &str, location: &str) -> Amount {
        let level = self.preorders(part).and_then(|_| self.level(part, location));
        let available = self.available_part(part, location) + self.backlog(part, location);
        available + self.cover(part, level.as_ref())
    }

    /// The units of a stocked SKU that a channel may sell at one of its locations; `None` stands for all channels. A fixed
    /// number of pre-orders counts at the first location of a listing.
    pub(super) fn saleable_at(
        &self,
        part: &str,
        channel: Option<&str>,
        location: &str,
        is_first: bool,
    ) -> Amount {
        let available = self.available_part(part, location) + self.backlog(part, location);
        if self.is_outdated_location(location) {
            return available.min(Amount::ZERO);
        }
        let Some(rules) = self.preorders(part) else { return available };
        if location.is_empty() {
            return available;
        }
        let rule = rules.entries().find(|(named, _)| named.is_none() || *named == channel);
        let share = match rule {
            Some((_, Preorders::Units(units))) => {
                return available + if is_first { units } else { 0 };
            }
            Some((_, Preorders::Incoming(share))) => share,
            None => 0,
        };
        let incoming = i128::from(self.level(part, location).map_or(0, |level| level.incoming()));
        let units = available + narrow(incoming * i128::from(share) / i128::from(WHOLE_PPM));
        // The pre-orders of other channels wait for their own goods, and take none from the other locations of a sum.
        units.max(self.covered_at(part, location).min(Amount::ZERO))
    }

    /// Shortfalls by location: how far the available units are below zero, beyond the pre-orders that are covered.
    #[must_use]
    pub fn shortfalls(&self, sku: &str, stock: &Stock) -> BTreeMap<Id, i64> {
        let owing = stock.owing();
        let short = owing.map(|(at, level)| {
            let cover = self.cover(sku, Some(&level)) + self.backlog(sku, &at).ceil();
            (at, -level.available() - cover)
        });
        short.filter(|(_, units)| *units > 0).collect()
    }

    /// The units of a SKU that were sold ahead of stock and are covered, by location.
    #[must_use]
    pub fn preordered(&self, sku: &str, stock: &Stock) -> BTreeMap<Id, i64> {
        let owing = stock.owing();
        let waiting =
            owing.map(|(at, level)| (at, self.cover(sku, Some(&level)).min(-level.available())));
        waiting.filter(|(_, units)| *units > 0).collect()
    }
}
