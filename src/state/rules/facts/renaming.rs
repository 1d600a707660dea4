//! Moves open order lines to another SKU when a channel's product id is mapped to that SKU.
//!
//! The unshipped units are cancelled on the old SKU and sold on the new one, whose stock will fill
//! the order. Shipped units stay recorded on the old SKU, and are returned to it.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::Cause;
use crate::ledger::MovementKind;
use crate::limits::WAITING_MAX;
use crate::links::names::{ItemId, Waiter};
use crate::machine::{Engine, Work};
use crate::order::{Order, OrderId, OrderLine, OrderSet};
use crate::stock::booking::NewMovement;

impl Engine {
    /// Lets the open orders that name an id of a channel wait for their move, because a person has mapped the id. Each
    /// command moves some of them.
    pub(crate) fn record_mapped(&mut self, channel: &str, id: &str, sku: &str) {
        // A line that was booked under the SKU in its payload may name the item by nothing else.
        let by_sku = (id != sku).then(|| self.orders_in(OrderSet::OpenOf(id)));
        let found = self.orders_in(OrderSet::OpenListed(id)).chain(by_sku.into_iter().flatten());
        let moving = found.filter(|(order_id, order)| {
            let moves = |order: Order| {
                order
                    .lines
                    .values()
                    .any(|line| self.new_sku(channel, id, line, order.complete_version).is_some())
            };
            order_id.channel == channel && moves(order.get())
        });
        let moving: BTreeSet<_> =
            moving.map(|(order_id, _)| order_id.id.clone()).take(WAITING_MAX).collect();
        let listed = ItemId::new(channel, id);
        self.data.retry_waiters(&listed, moving.into_iter().map(Waiter::Order));
    }

    /// The SKU to which an open line must move, now that an id is mapped.
    fn new_sku(
        &self,
        channel: &str,
        id: &str,
        line: &OrderLine,
        complete_version: u64,
    ) -> Option<String> {
        let (recorded, listing) = (line.sku.as_deref()?, line.listing.as_deref());
        let own = line.own_sku.as_deref().unwrap_or(recorded);
        if line.open(complete_version) == 0 || listing != Some(id) && own != id {
            return None;
        }
        // The shop took the units off the parent's quantity, so they stay there.
        let moves = |sku: &String| sku != recorded && !self.data.was_parent(channel, id, recorded);
        self.data.names.resolve(channel, listing, Some(own)).filter(moves)
    }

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
