//! Moves open order lines to another SKU when a channel's product id is mapped to that SKU.
//!
//! The unshipped units are cancelled on the old SKU and sold on the new one, whose stock will fill
//! the order. Shipped units stay recorded on the old SKU, and are returned to it.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::Cause;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::{Order, OrderId, OrderLine};
use crate::stock::booking::NewMovement;

impl Engine {
    /// Moves the open units of the lines that name an id to the id's SKU. Returns the ids of these lines.
    pub(super) fn move_to_mapped(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order_id, order): (&OrderId, &mut Order),
        id: &str,
    ) -> BTreeSet<String> {
        let mut moved = BTreeSet::new();
        for (line_id, line) in &mut order.lines {
            let Some(sku) = self.new_sku(&order_id.channel, id, line, order.complete_version)
            else {
                continue;
            };
            let before = line.clone();
            line.own_sku =
                line.own_sku.take().or_else(|| line.sku.clone()).filter(|own| *own != sku);
            self.retire_shipped_goods(line, order.complete_version);
            line.name(&self.data.kits, sku);
            for (location, quantity) in line.committed_at(order.places.get(line_id)) {
                for (kind, line) in
                    [(MovementKind::Cancellation, &before), (MovementKind::Sale, &*line)]
                {
                    let sku = line.sku.as_deref().unwrap_or_default();
                    let movement = NewMovement {
                        parts: &line.parts,
                        channel: Some(&order_id.channel),
                        is_reported: true,
                        listing: line.listing.as_deref(),
                        reference: Some(alloc::format!("{}/{line_id}", order_id.id)),
                        reason: Some("the listing was mapped to another SKU"),
                        occurred: Some(line.version),
                        since: cause.received,
                        ..NewMovement::new(work, kind, sku, quantity, &location, cause.delivery)
                    };
                    // The shop put nothing back. It took the units off the listing that is mapped now.
                    if self.record_movement(work, &movement).is_ok()
                        && kind == MovementKind::Sale
                        && line.part.is_none()
                    {
                        self.observe(&movement);
                    }
                }
            }
            if let Some(part) = &mut line.part {
                part.observed.sold -= part.observed.net().0;
            }
            moved.insert(line_id.clone());
        }
        moved
    }

    /// Keeps the shipped units of a line with the SKU that it is about to lose.
    fn retire_shipped_goods(&self, line: &mut OrderLine, version: u64) {
        // A SKU that only orders have named has no shelf to which goods could return.
        if line.sku.as_ref().is_some_and(|line_sku| self.data.is_established(line_sku)) {
            line.retire_goods(version);
        }
    }
}
