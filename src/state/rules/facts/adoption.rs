//! Moves the orders of a removed channel to a new channel that connects the same shop.
//!
//! An order moves with the first fact (reported event) about it. Otherwise it would look new, and
//! its units would be committed and shipped twice. A *copy* is another channel's order of the same
//! sale.

use alloc::string::String;

use crate::Data;
use crate::engine::{Engine, Work};
use crate::limits::DISTINCT_NUMBER_LEN;
use crate::links::catalogue::ShopMatch;
use crate::order::{Order, OrderId};

pub(super) use records::order::identity::Likeness;

impl Data {
    /// Returns true if no channel can report the end of an order: its own is removed, and so are those of its copies.
    #[must_use]
    pub fn is_orphan(&self, order_id: &OrderId, order: &Order) -> bool {
        let mut sale = order.same_sale.iter().chain([order_id]);
        !sale.any(|OrderId { channel, .. }| self.channels.contains_key(channel.as_str()))
    }
}

impl Engine {
    /// Moves an order of a removed channel to `order_id`, if both channels are one shop and nothing is stored there.
    pub(super) fn adopt_order(
        &mut self,
        work: &Work,
        order_id: &OrderId,
        likeness: impl Fn(&Order) -> Likeness,
    ) {
        let data = &self.data;
        if data.removed_channels.is_empty() || data.orders.get(order_id).is_some() {
            return;
        }
        let same_order = |previous: &String| {
            let from: OrderId = OrderId::new(previous, order_id.id.clone());
            let order = self.order(&from)?;
            let is_same = match (self.match_shop(previous, &order_id.channel), likeness(&order)) {
                (ShopMatch::Same, _) | (_, Likeness::Certain) => true,
                // A short order number, such as 1001, exists in every shop and proves nothing.
                (ShopMatch::Unknown, Likeness::Line) => order_id.id.len() >= DISTINCT_NUMBER_LEN,
                _ => false,
            };
            is_same.then_some((from, order))
        };
        let Some((from, order)) = data.removed_channels.iter().find_map(same_order) else { return };
        if order.erp.is_some() {
            // An ERP also reports these shipments apart from their order.
            for id in order.places.values().flat_map(|places| places.removed_at.keys()) {
                self.record_reported_move(work, &order_id.channel, id, true);
            }
        }
        self.move_order(&from, order_id, order);
    }
}
