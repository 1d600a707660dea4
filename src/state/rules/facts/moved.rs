//! Records stock movements that a channel reports outside any order, such as an ERP's receipts.
//!
//! Each is recorded once, by the channel's id for it. Its `version` is its time by the channel's
//! clock. A movement of an unknown product waits for a *mapping* from the channel's product id to a
//! SKU.

use super::{Cause, NotApplied};
use crate::command::StockMove;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection, is_quantity};
use crate::limits;
use crate::names::{ItemId, Waiter};
use crate::stock::booking::NewMovement;

impl Engine {
    /// Books a movement once, by its own id.
    pub(super) fn moved(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        moved: &StockMove,
    ) -> Result<(), NotApplied> {
        let now = work.stamp.now;
        let is_confirming_count = moved.is_count && moved.quantity == 0;
        if !is_quantity(moved.kind, moved.quantity) && !is_confirming_count {
            return Err("a movement's quantity is out of range".into());
        }
        if moved.kind == MovementKind::Transfer && moved.to_location.is_none() {
            return Err("a transfer names no location to go to".into());
        }
        match self.is_move_recorded(cause.channel, &moved.id) {
            Some(true) => return Ok(()),
            Some(false) => return Err(NotApplied::Waits),
            None => {}
        }
        if moved.version.saturating_add(limits::ORDER_KEEP_MS) < now {
            return Err(types::errors::ErrorCode::MovementTooOld.text().into());
        }
        // Every count since then includes this movement, unless its time is wrong. So a person must look.
        if self
            .data
            .channels
            .get(cause.channel)
            .is_some_and(|channel| channel.is_before(moved.version))
        {
            return Err(types::errors::ErrorCode::MovementBeforeChannel.text().into());
        }
        self.record_moved(work, cause, moved)
    }

    /// Books a movement, or lets it wait for its mapping. Only then is its id marked as known: a refused movement is
    /// tried again when the channel repeats it.
    pub(super) fn record_moved(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        moved: &StockMove,
    ) -> Result<(), NotApplied> {
        // The count of the resync includes this movement, and the restored ERP may have reused its id.
        if moved.version < self.data.resynced(cause.channel) {
            return Ok(());
        }
        let (listing, sku) = (moved.listing.as_deref(), moved.sku.as_deref());
        let Some(sku) = self.data.names.resolve(cause.channel, listing, sku) else {
            return Err(self.await_mapping(work, cause, moved));
        };
        // A shipment that comes before its order must not take the units that other orders have committed.
        let sale = StockMove::sale_id(&moved.id);
        if moved.own_order && self.lacks_sale(cause.channel, &sale) {
            let shipped = StockMove { own_order: false, ..moved.clone() };
            let sold = StockMove { id: sale, kind: MovementKind::Sale, ..shipped.clone() };
            self.record_moved(work, cause, &sold)?;
            return self.record_moved(work, cause, &shipped);
        }
        let channel = self.data.channels.get(cause.channel);
        let own = channel
            .and_then(|channel| channel.sources_at(None).first())
            .cloned()
            .unwrap_or_default();
        let parts = self.data.kits.recipe(&sku);
        let location = moved.location.as_deref().unwrap_or(&own);
        let mut movement = NewMovement {
            parts: &parts,
            to_location: moved.to_location.as_deref(),
            channel: Some(cause.channel),
            is_reported: true,
            listing,
            reference: moved.reference.clone(),
            occurred: Some(moved.version),
            since: cause.received,
            ..NewMovement::new(work, moved.kind, &sku, moved.quantity, location, cause.delivery)
        };
        // If the counted product has the SKU's whole stock, the ledger takes the ERP's quantity after a poll instead.
        let is_comparable = |id| self.data.is_comparable(cause.channel, id, &sku);
        let is_counted = moved.is_count && listing.is_some_and(is_comparable);
        if is_counted {
            self.record_count(cause.channel, &sku, movement.location, moved.version);
        }
        if let Some(reference) = self.purchase_of(cause.channel, moved) {
            // Leave out the units that a file has already recorded under this reference.
            movement.quantity =
                self.record_erp_receipt([reference, &sku, location], moved.quantity);
        }
        if is_counted || movement.quantity == 0 {
            self.record_reported_move(work, cause.channel, &moved.id, true);
            return Ok(());
        }
        // The sale was committed at the channel's own location, so goods shipped from another move there first.
        let recorded = if moved.own_order && movement.location != own {
            self.ship_by_way_of(work, &movement, &own)
        } else {
            self.record_movement(work, &movement)
        };
        if let Err(rejection) = recorded {
            self.forget_reported_move(cause.channel, &moved.id);
            return Err(rejection.reason().into());
        }
        // Note the change on the affected listings, update the ERP's reservations, and mark the id as recorded.
        self.observe(&movement);
        self.record_for_master(&movement);
        self.follow_reserved(work, &moved.id, &movement);
        self.record_reported_move(work, cause.channel, &moved.id, true);
        Ok(())
    }

    /// Returns true if a channel has not reported the sale with this id.
    fn lacks_sale(&self, channel: &str, sale: &str) -> bool {
        self.is_move_recorded(channel, sale).is_none()
    }

    /// Lets a movement wait until its listing has a SKU. Returns the reason why it is not booked.
    fn await_mapping(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        moved: &StockMove,
    ) -> NotApplied {
        let Some(listing) = moved.listing.as_deref() else {
            return "a movement names neither SKU nor listing".into();
        };
        let waiter = Waiter::Movement {
            moved: moved.clone(),
            delivery: cause.delivery.into(),
            received: cause.received,
            letter: cause.letter,
        };
        if self.data.await_name(ItemId::new(cause.channel, listing), waiter) {
            self.record_reported_move(work, cause.channel, &moved.id, false);
        }
        NotApplied::Pending(alloc::format!("pending: no SKU is mapped to {listing:?}"))
    }

    /// The reference under which an ERP has received goods. A file may report the same goods.
    fn purchase_of<'a>(&self, channel: &str, moved: &'a StockMove) -> Option<&'a str> {
        let is_purchase = moved.kind == MovementKind::Receipt
            && !moved.is_count
            && self.data.shows_on_hand(channel);
        if is_purchase { moved.reference.as_deref() } else { None }
    }

    /// Books a shipment from another location than the order's: the goods first move to the location that owes them.
    fn ship_by_way_of(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
        own: &str,
    ) -> Result<(), MovementRejection> {
        let moved = |quantity, location| NewMovement {
            kind: MovementKind::Adjustment,
            quantity,
            location,
            reference: movement.reference.clone(),
            ..*movement
        };
        self.record_movement(work, &moved(-movement.quantity, movement.location))?;
        let arrives = moved(movement.quantity, own);
        self.record_movement(work, &arrives)?;
        // A channel that sells puts the units back on sale here, if it had taken them off. The stock on hand here stays
        // the same.
        self.record_on_sale(&arrives);
        let shipped =
            NewMovement { location: own, reference: movement.reference.clone(), ..*movement };
        self.record_movement(work, &shipped)
    }
}
