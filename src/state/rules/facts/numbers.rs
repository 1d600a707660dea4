//! Separates orders that have the same number, because a shop that is restored from a backup reuses
//! numbers.
//!
//! An *image* is a channel's report of an order's lines. Its *key* distinguishes orders with one
//! number, and is 0 if unknown. The later order *displaces* the earlier one, which is then stored
//! under another id.

use alloc::string::{String, ToString};

use crate::command::Text;
use crate::engine::{Engine, Work};
use crate::order::{LineImage, Order, OrderId, OrderTraits};

/// The order that an image is about.
pub(super) struct Identified {
    pub(super) order_id: OrderId,
    /// The new id of an earlier order with the same number, if the image has just displaced one.
    pub(super) displaced: Option<OrderId>,
}

/// The id of a displaced order: `NUMBER~KEY`.
fn previous_order_id(OrderId { channel, id: number }: &OrderId, key: u64) -> OrderId {
    OrderId::new(channel.clone(), alloc::format!("{number}~{:x}", key >> 32))
}

impl Work {
    /// The id of the order that a fact names by its number: where the image of the same delivery
    /// was merged.
    pub(super) fn order_id(&self, channel: &str, number: &str) -> OrderId {
        let previous = self.previous_order.as_ref().filter(|(stored, _)| stored == number);
        OrderId::new(channel, previous.map_or_else(|| number.into(), |(_, id)| id.clone()))
    }
}

impl Engine {
    /// Finds the order that an image is about. Of two orders with one number, the later one has the number, because the
    /// channel knows only that one. The earlier one is kept as `NUMBER~KEY`.
    pub(super) fn identify(
        &mut self,
        order_id: OrderId,
        version: u64,
        traits: &OrderTraits,
        lines: &[LineImage<impl Text>],
    ) -> Identified {
        let stored = traits.key.and_then(|key| Some((key, self.order(&order_id)?)));
        let Some((key, order)) =
            stored.filter(|(key, order)| order.is_other(*key, traits.placed, lines))
        else {
            return Identified { order_id, displaced: None };
        };
        let previous = previous_order_id(&order_id, key);
        if key != 0 && self.data.orders.get(&previous).is_some() {
            return Identified { order_id: previous, displaced: None };
        }
        let placed = if traits.placed == 0 { version } else { traits.placed };
        if (placed, version) < (order.placed, order.version()) {
            // The image may be of an order that was displaced before its key was known.
            let keyless = previous_order_id(&order_id, 0);
            let is_it =
                self.order(&keyless).is_some_and(|order| order.key == 0 || order.key == key);
            return Identified {
                order_id: if is_it { keyless } else { previous },
                displaced: None,
            };
        }
        let to = previous_order_id(&order_id, order.key);
        self.move_order(
            &order_id,
            &to,
            Order { previous_number: Some(order_id.id.to_string()), ..order },
        );
        Identified { order_id, displaced: Some(to) }
    }

    /// Stores an order under another id or channel.
    pub(super) fn move_order(&mut self, from: &OrderId, to: &OrderId, mut order: Order) {
        self.data.remove_order(from);
        self.forget_order(from, &order);
        let complete_version = order.complete_version;
        for line in order.lines.values_mut().filter(|line| line.awaits_name) {
            line.awaits_name = false;
            let moves = line.due(complete_version).net() != (0, 0);
            self.data.track_line_name(to, line, moves);
        }
        for order_id in &order.same_sale {
            let Some(mut other) = self.order(order_id) else { continue };
            other
                .same_sale
                .iter_mut()
                .filter(|sibling_id| *sibling_id == from)
                .for_each(|sibling_id| sibling_id.clone_from(to));
            self.put_order(order_id.clone(), &other);
        }
        self.put_order(to.clone(), &order);
    }

    /// Links the dead letter `letter` to a displaced order that is still open, and returns the letter's reason. Closing
    /// the order removes the dead letter.
    pub(super) fn record_displaced(
        &mut self,
        order_id: &OrderId,
        letter: (u64, u32),
    ) -> Option<String> {
        let mut order = self.order(order_id).filter(|order| order.open() > 0)?;
        order.letters.push(letter);
        self.put_order(order_id.clone(), &order);
        let (OrderId { channel, id }, units) = (order_id, order.open());
        Some(types::errors::order_number_reused(units, channel, id))
    }
}
