//! Bookings: lines of the ledger that are being written, for facts and for requests.

use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::ledger::{KindV1, MovementV1, RefusalV1, StockV1};
use crate::listing::StaleV1;
use crate::machine::{StampV1, StateV1, WorkV1};
use crate::notices::shortfalls;
use crate::{Millis, listing};

/// A movement that is about to be booked.
pub(crate) struct BookingV1<'a> {
    pub(crate) kind: KindV1,
    pub(crate) sku: &'a str,
    /// The stock that one unit takes, by SKU, if this is a kit; otherwise empty.
    pub(crate) parts: &'a [(String, i64)],
    pub(crate) quantity: i64,
    pub(crate) location: &'a str,
    pub(crate) to_location: Option<&'a str>,
    pub(crate) channel: Option<&'a str>,
    pub(crate) cause: &'a str,
    pub(crate) reference: Option<String>,
    pub(crate) reason: Option<&'a str>,
    /// When it happened, by the clock of whoever reported it.
    pub(crate) occurred: Option<Millis>,
    pub(crate) since: u64,
}

impl BookingV1<'_> {
    /// The units that it moves, by SKU.
    pub(crate) fn moves(&self) -> impl Iterator<Item = (&str, i64)> {
        let own = self.parts.is_empty().then_some((self.sku, self.quantity));
        let each = self.parts.iter();
        let parts = each.map(|(sku, units)| (sku.as_str(), units.saturating_mul(self.quantity)));
        own.into_iter().chain(parts)
    }

    /// Changes the levels of a SKU, and returns the line of the ledger.
    fn write(
        &self,
        stamp: StampV1,
        stock: &mut StockV1,
        (sku, quantity): (&str, i64),
    ) -> Result<MovementV1, RefusalV1> {
        let BookingV1 { kind, location, .. } = *self;
        let reference = self.reference.as_deref();
        let arrived = stock.book(kind, quantity, location, self.to_location, reference)?;
        let previous = core::mem::replace(&mut stock.newest, stamp.index);
        let level = stock.levels.entry(location.into());
        if kind.changes_on_hand() {
            level.counted = stamp.index;
        }
        Ok(MovementV1 {
            time: stamp.now,
            kind,
            sku: sku.into(),
            quantity,
            location: location.into(),
            to_location: self.to_location.map(Into::into),
            channel: self.channel.map(Into::into),
            cause: self.cause.into(),
            reference: self.reference.clone(),
            reason: self.reason.map(Into::into),
            occurred: self.occurred,
            on_hand: level.on_hand,
            available: level.available(),
            previous,
            kit: (!self.parts.is_empty()).then(|| (self.sku.to_string(), self.quantity)),
            arrived,
        })
    }
}

impl StateV1 {
    /// Writes one line of the ledger, or one for each component of a kit: all or none.
    pub(crate) fn book(
        &mut self,
        work: &mut WorkV1,
        booking: &BookingV1<'_>,
    ) -> Result<(), RefusalV1> {
        if !booking.parts.is_empty() && booking.kind.is_physical() {
            return Err(RefusalV1::Kit);
        }
        let mut booked = Vec::new();
        for (sku, quantity) in booking.moves() {
            let mut stock = self.data.stock.get(sku).cloned().unwrap_or_default();
            let stock_mut = Arc::make_mut(&mut stock);
            let movement = booking.write(work.stamp, stock_mut, (sku, quantity))?;
            booked.push((stock, movement));
        }
        self.note_share(work, booking);
        if !booking.parts.is_empty() {
            // The components may have changed since, so the kit itself must be looked at too.
            work.touch(booking.sku, None);
        }
        for (stock, movement) in booked {
            self.put_stock(work, &movement.sku, stock);
            let since = booking.since.min(work.stamp.now);
            work.touch(&movement.sku, Some(StaleV1::new(booking.kind.class(), since)));
            work.effects.movements.push(movement);
        }
        Ok(())
    }

    /// Replaces a SKU's levels.
    pub(crate) fn put_stock(&mut self, work: &mut WorkV1, sku: &str, stock: Arc<StockV1>) {
        let short = !shortfalls(&stock).is_empty();
        let before = self.data.stock.insert(sku.into(), stock).unwrap_or_default();
        work.note(sku, &before);
        if short {
            self.short.insert(sku.into());
        } else {
            self.short.remove(sku);
        }
    }

    /// The channel's own listing already shows what the channel did. What comes late, it may have shown when it was
    /// read or set since.
    pub(crate) fn hear(&mut self, stamp: StampV1, booking: &BookingV1<'_>) {
        self.explain_moved(booking);
        let Some(channel) = booking.channel else { return };
        let place = (channel.into(), booking.sku.into());
        let Some(known) = self.data.channels.get(channel) else { return };
        // What it does elsewhere, in a shop of bricks say, it does not show here.
        if booking.location != known.definition.location
            || booking.occurred.is_some_and(|at| known.is_before(at))
        {
            return;
        }
        let is_plain = !known.definition.compares;
        let late = listing::is_late(booking.occurred, stamp.now);
        self.explain_sold(&place, booking, is_plain || late);
        self.change_listing(&place, |listing| match booking.kind {
            KindV1::Sale => {
                let units = u64::try_from(booking.quantity).unwrap_or(0);
                listing.pace.sold = listing.pace.sold.saturating_add(units);
                if late {
                    listing.sold_long_ago(booking.quantity, stamp);
                } else {
                    listing.sold(booking.quantity, stamp);
                }
            }
            KindV1::Cancellation | KindV1::Return if is_plain || late => {
                listing.may_be_restocked(booking.quantity, booking.occurred, stamp);
            }
            KindV1::Cancellation | KindV1::Return => {
                listing.restocked(booking.quantity, booking.occurred, stamp);
            }
            _ => {}
        });
    }
}
