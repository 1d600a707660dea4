//! Stock that moved outside of any order, as a channel reports it.

use super::{CauseV1, HeldV1};
use crate::booking::BookingV1;
use crate::command::MovedV1;
use crate::ledger::{KindV1, RefusalV1, is_quantity};
use crate::limits;
use crate::machine::{StateV1, WorkV1};
use crate::names::WaiterV1;

impl StateV1 {
    /// Books a movement once, by its own id.
    pub(super) fn moved(
        &mut self,
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        moved: &MovedV1,
    ) -> Result<(), HeldV1> {
        let now = work.stamp.now;
        if !is_quantity(moved.kind, moved.quantity) {
            return Err("a movement's quantity is out of range".into());
        }
        if moved.kind == KindV1::Transfer && moved.to_location.is_none() {
            return Err("a transfer names no location to go to".into());
        }
        let place = (cause.channel.into(), moved.id.as_str().into());
        match self.data.told.get(&place) {
            Some(true) => return Ok(()),
            Some(false) => return Err(HeldV1::Waits),
            None => {}
        }
        if moved.version.saturating_add(limits::ORDER_KEEP_MS) < now {
            return Err("too_old: the movement may have been forgotten already".into());
        }
        // Every count since then includes this movement, unless its time is wrong. So a person must look.
        if self.data.channels.get(cause.channel).is_some_and(|known| known.is_before(moved.version))
        {
            return Err(
                "too_old: it moved before its channel was known, and every count since has it; if its time is wrong, book it by hand".into()
            );
        }
        self.book_moved(work, cause, moved)
    }

    /// Books a movement, or lets it wait for its mapping. Only then is its id marked as known: a refused movement is
    /// tried again when the channel repeats it.
    pub(super) fn book_moved(
        &mut self,
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        moved: &MovedV1,
    ) -> Result<(), HeldV1> {
        let (listing, sku) = (moved.listing.as_deref(), moved.sku.as_deref());
        let Some(sku) = self.data.names.resolve(cause.channel, listing, sku) else {
            let Some(listing) = listing else {
                return Err("a movement names neither SKU nor listing".into());
            };
            let waiter = WaiterV1::Movement {
                moved: moved.clone(),
                delivery: cause.delivery.into(),
                received: cause.received,
                letter: cause.letter,
            };
            if self.data.names.wait((cause.channel.into(), listing.into()), waiter) {
                self.note_told(work, cause.channel, &moved.id, false);
            }
            return Err(HeldV1::Pending(alloc::format!(
                "pending: no SKU is mapped to {listing:?}"
            )));
        };
        let channel = self.data.channels.get(cause.channel);
        let own = channel.map(|channel| channel.definition.location.clone()).unwrap_or_default();
        let parts = self.data.kits.recipe(&sku);
        let booking = BookingV1 {
            kind: moved.kind,
            sku: &sku,
            parts: &parts,
            quantity: moved.quantity,
            location: moved.location.as_deref().unwrap_or(&own),
            to_location: moved.to_location.as_deref(),
            channel: Some(cause.channel),
            cause: cause.delivery,
            reference: moved.reference.clone(),
            reason: None,
            occurred: Some(moved.version),
            since: cause.received,
        };
        let booked = if moved.own_order && booking.location != own {
            self.ship_by_way_of(work, &booking, &own)
        } else {
            self.book(work, &booking)
        };
        if let Err(refusal) = booked {
            self.data.told.remove(&(cause.channel.into(), moved.id.as_str().into()));
            return Err(refusal.reason().into());
        }
        self.hear(work.stamp, &booking);
        self.note_told(work, cause.channel, &moved.id, true);
        Ok(())
    }

    /// Books a shipment from another location: the goods first move to the location that owes them.
    fn ship_by_way_of(
        &mut self,
        work: &mut WorkV1,
        booking: &BookingV1<'_>,
        own: &str,
    ) -> Result<(), RefusalV1> {
        let moved = |quantity, location| BookingV1 {
            kind: KindV1::Adjustment,
            quantity,
            location,
            reference: booking.reference.clone(),
            ..*booking
        };
        self.book(work, &moved(-booking.quantity, booking.location))?;
        let arrives = moved(booking.quantity, own);
        self.book(work, &arrives)?;
        // Until then the channel showed them, while the ledger had them sold from here.
        self.explain_moved(&arrives);
        let shipped = BookingV1 { location: own, reference: booking.reference.clone(), ..*booking };
        self.book(work, &shipped)
    }

    fn note_told(&mut self, work: &WorkV1, channel: &str, id: &str, is_booked: bool) {
        let place = (channel.into(), id.into());
        if let Some(known) = self.data.told.get_mut(&place) {
            *known = is_booked;
            return;
        }
        let expires = work.stamp.now + limits::ORDER_KEEP_MS;
        self.data.told.insert(place, is_booked, expires, limits::MOVED_MAX);
    }
}
