//! The ERP data of an order: its origin, its remainders, and stock moves that were recorded before it.
//!
//! The *origin* says who created the order in the ERP. *Remainders* are the fractions of units in
//! its stock moves. The line id of a kit's component is the id of the kit's line, `/`, and an id of
//! its own.

use types::erp::{ErpOrigin, LineRemainders, OrderMove};
use types::movement::MovementKind;

use crate::order::{Order, OrderLine};

impl Order {
    /// Returns true if a third-party connector or this program created it from another channel's
    /// order.
    #[must_use]
    pub fn is_marked(&self) -> bool {
        self.erp.as_ref().is_some_and(|erp| erp.origin != ErpOrigin::Unmarked)
    }

    /// The parts of units of each product, with its first line.
    pub fn erp_remainders(&self) -> impl Iterator<Item = (&OrderLine, LineRemainders)> {
        self.erp.iter().flat_map(|erp| &erp.remainders).filter_map(|(product, part)| {
            let is_own =
                |line: &&OrderLine| line.listing.as_ref() == Some(product) && line.sku.is_some();
            Some((self.lines.values().find(is_own)?, *part))
        })
    }

    /// Returns true if the order has committed the goods of a line, as themselves or as the components of a kit.
    #[must_use]
    pub fn has_committed(&self, line: &str) -> bool {
        let own = line.split('/').next().unwrap_or(line);
        let order_line = self.lines.get(own).filter(|line| line.moved.sold > 0);
        order_line.is_some_and(|order_line| own == line || !order_line.parts.is_empty())
    }

    /// Notes a movement of a line that is in the ledger already. Release 0.2 booked them apart from their orders.
    pub fn credit(&mut self, moved: &OrderMove, was_committed: bool) {
        let Some(line) = self.lines.get_mut(&moved.line) else { return };
        let (kind, units) = if moved.is_return {
            (MovementKind::Return, moved.quantity)
        } else {
            (MovementKind::Fulfilment, -moved.quantity)
        };
        line.moved.record_movement(kind, moved.quantity);
        if !moved.is_return && !was_committed {
            // The ledger has booked the sale that such a shipment lacked.
            line.moved.record_movement(MovementKind::Sale, moved.quantity);
        }
        if moved.location != line.location {
            let places = self.places.entry(moved.line.clone()).or_default();
            places.recorded.entry(moved.location.clone()).or_default().on_hand += units;
        }
    }
}
