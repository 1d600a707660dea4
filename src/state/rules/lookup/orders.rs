//! Looks up stored orders, and their open units.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};

use records::order::{Order, OrderId};

use crate::engine::Engine;
use crate::engine::order_index::OrderSet;
use crate::{Amount, Data, Id, Packed};

impl Data {
    /// The units that some orders commit, by SKU and location. A *rank* is the hash of an order's
    /// id.
    #[must_use]
    pub fn ordered_units(&self, ranks: &[u64]) -> BTreeMap<(Id, Id), Amount> {
        let mut sums = BTreeMap::<(Id, Id), Amount>::new();
        for (_, order) in ranks.iter().filter_map(|rank| self.orders.entries().at_rank(*rank)) {
            let mut order = order.get();
            self.names.renames.follow_order(&mut order);
            for (id, line) in &order.lines {
                for (location, units) in line.committed_at(order.places.get(id)) {
                    for (sku, each) in line.takes() {
                        *sums.entry((sku.into(), Id::from(&location))).or_default() += each * units;
                    }
                }
            }
        }
        sums
    }
}

impl Engine {
    /// A stored order, with the names that its SKUs have today.
    pub(crate) fn order(&self, order_id: &OrderId) -> Option<Order> {
        let mut order = self.data.orders.get(order_id)?.get();
        self.data.names.renames.follow_order(&mut order);
        Some(order)
    }

    /// The orders that the index lists in a set. Rarely one of them belongs to another set with the same hash.
    pub fn orders_in(
        &self,
        set: OrderSet<'_>,
    ) -> impl Iterator<Item = (&OrderId, &Packed<Order>)> + use<'_> {
        let orders = self.data.orders.entries();
        self.order_index.ranks(set, None).filter_map(|rank| orders.at_rank(rank))
    }

    /// The SKUs of a channel's deferred cancellations. The channel may have restocked them, which is no edit.
    pub(crate) fn deferred_skus(&self, channel: &str) -> BTreeSet<String> {
        let reloads = self.data.reloads.range((channel.to_string(), String::new())..);
        reloads
            .take_while(|((name, _), _)| name == channel)
            .filter(|(_, reload)| !reload.deferred.is_empty())
            .filter_map(|((_, order), _)| self.order(&OrderId::new(channel, order.as_str())))
            .flat_map(|order| order.lines.into_values())
            .flat_map(|line| line.parts.into_iter().map(|(part, _)| part).chain(line.sku))
            .collect()
    }
}
