//! Records what a node has done with its *quota*: stock set aside so that it can grant reservations
//! by itself.
//!
//! The *holder* is that node together with the quota journal on its disk. It numbers its events by
//! a *serial*, and may report one twice. The client has its response already, so no event is
//! refused for lack of stock. A holder is *closed* once an operator declares its disk destroyed.

use alloc::string::{String, ToString};

use records::machine::answers::{RequestKind, StoredResponse};

use super::Holder;
use crate::command::reply::RequestOutcome;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::limits::TIME_MAX;
use crate::stock::reservation::{Reservation, ReservationStatus};
use crate::{Millis, Reply, limits};

pub use records::stock::reservation::Escrowed;
pub use types::quota::{QuotaEvent, QuotaEventKind, QuotaReservation};

impl Engine {
    /// Records an event of a holder. Returns the reason for a dead letter if its reservation is not known any more.
    pub(crate) fn quota_event(
        &mut self,
        work: &mut Work,
        event: &QuotaEvent,
    ) -> Result<(), String> {
        let holder = event.holder;
        let status = self.observe_holder(work, holder);
        let again = event.serial <= status.serial;
        if let Some(standing) = self.data.escrow_mut().holders.get_mut(&holder) {
            standing.serial = standing.serial.max(event.serial);
        }
        let done = match &event.what {
            QuotaEventKind::Opened => Ok(()),
            // The serial was reported before. Either this reservation ended and was forgotten since, or another event
            // had the serial. It is unknown which.
            QuotaEventKind::Held(held) if again && self.is_forgotten(work, event.at, &held.id) => {
                Err(types::errors::reservation_too_old(&held.id))
            }
            QuotaEventKind::Held(held) => {
                self.held(work, event, held);
                Ok(())
            }
            QuotaEventKind::Confirmed { id, sold, reference } => {
                self.sold(work, id, sold, reference.as_ref())
            }
            QuotaEventKind::Released(id) => {
                self.let_go(work, holder, id, ReservationStatus::Released);
                Ok(())
            }
            QuotaEventKind::Expired(id) => {
                self.let_go(work, holder, id, ReservationStatus::Expired);
                Ok(())
            }
            QuotaEventKind::Extended(id, _) => {
                if let Some(reservation) = self.data.reservations_mut().get_mut(id.as_str())
                    && reservation.escrow.is_some_and(|escrow| escrow.holder == holder)
                {
                    reservation.apply_event(&event.what, event.at);
                }
                Ok(())
            }
            QuotaEventKind::Returned { sku, location, units } => {
                if !again {
                    self.debit(work, holder, (sku, location), *units, None);
                    self.data.escrow_mut().tidy(sku);
                }
                Ok(())
            }
        };
        self.remember(work, event);
        done
    }

    /// Returns true if a reservation of that time may have been known once, and is not any more.
    fn is_forgotten(&self, work: &Work, at: Millis, id: &str) -> bool {
        self.data.reservations.get(id).is_none()
            && at.saturating_add(limits::RESERVATION_KEEP_MS) < work.stamp.now
    }

    /// Keeps the answer for callers that repeat the request under the same key, at this node or another one.
    fn remember(&mut self, work: &Work, event: &QuotaEvent) {
        let Some((key, body)) = event.idempotency else { return };
        let Some(id) = event.what.id() else { return };
        let Some(mut reservation) = self.data.reservations.get(id).cloned() else { return };
        if self.data.responses.get(&key).is_some() {
            return;
        }
        reservation.ended = reservation.ended.map(|_| event.at.min(TIME_MAX));
        let answer = RequestOutcome::Reservation(id.to_string(), reservation);
        let reply = Reply::Answered { index: work.stamp.index, answer };
        self.data.keep_response(
            RequestKind::Request,
            key,
            &StoredResponse { body, reply, time: work.stamp.now },
        );
    }

    fn held(&mut self, work: &mut Work, event: &QuotaEvent, held: &QuotaReservation) {
        if self.data.reservations.get(&held.id).is_some() {
            return;
        }
        let (holder, now) = (event.holder, work.stamp.now);
        let mut reservation = Reservation::of(holder, held, event.at);
        let mut lines = core::mem::take(&mut reservation.lines);
        for line in &mut lines {
            let key = (line.sku.as_str(), line.location.as_str());
            // Units that the quota lacks are reserved all the same, because they were promised.
            self.debit(work, holder, key, line.held, held.channel.as_deref());
            if let Some(quota) = self.data.escrow_mut().quota_mut(holder, key.0, key.1) {
                quota.record_demand(line.held, now);
            }
            let units = line.held;
            if self
                .move_held(work, &held.id, &reservation, line, MovementKind::Hold, units)
                .is_err()
            {
                line.held = 0;
            }
        }
        reservation.lines = lines;
        self.escrowed.insert((holder, held.id.clone()));
        self.record_reservation(now, held.id.clone(), reservation);
        let closed = self.data.escrow.holders.get(&holder).is_some_and(|status| status.closed);
        if closed {
            // The holder may not exist any more to release it.
            self.adopt(work, &held.id);
        }
    }

    /// Books a sale, even if the units are not reserved any more: the client was told that they are sold.
    fn sold(
        &mut self,
        work: &mut Work,
        id: &str,
        sold: &[i64],
        reference: Option<&String>,
    ) -> Result<(), String> {
        let Some(mut reservation) = self.data.reservations.get(id).cloned() else {
            return Err(alloc::format!("reservation {id} was sold, and is forgotten"));
        };
        reservation.reference = reference.cloned().or_else(|| reservation.reference.take());
        let mut lines = core::mem::take(&mut reservation.lines);
        for (line, sold) in lines.iter_mut().zip(sold) {
            let units = sold.saturating_sub(line.confirmed).min(limits::QUANTITY_MAX);
            let held = units.min(line.held);
            if units < 1 {
                continue;
            }
            let mut record =
                |kind, units| self.move_held(work, id, &reservation, line, kind, units);
            if held > 0 && record(MovementKind::Release, held).is_err() {
                continue;
            }
            if record(MovementKind::Sale, units).is_ok() {
                line.held -= held.max(0);
                line.confirmed += units;
            } else if held > 0 {
                // If the level is at its bounds, the units stay reserved.
                let _ = record(MovementKind::Hold, held);
            }
        }
        reservation.lines = lines;
        let over = reservation.lines.iter().all(|line| line.held == 0);
        if over && reservation.status != ReservationStatus::Confirmed {
            self.ends(work, id, &mut reservation, ReservationStatus::Confirmed);
        }
        self.put_reservation(id, reservation);
        Ok(())
    }

    /// Ends a released or expired reservation. Its units return to the holder's quota, within the
    /// quota size, if the holder is open and still owns the reservation.
    fn let_go(&mut self, work: &mut Work, holder: Holder, id: &str, status: ReservationStatus) {
        let Some(mut reservation) = self.data.reservations.get(id).cloned() else { return };
        let own = reservation.escrow.is_some_and(|escrow| escrow.holder == holder);
        // While the holder could not be reached, the reservation may have ended, or the cluster may have taken it over.
        if reservation.status != ReservationStatus::Held
            || (status == ReservationStatus::Expired && !own)
        {
            return;
        }
        self.ends(work, id, &mut reservation, status);
        let mut lines = core::mem::take(&mut reservation.lines);
        let open = self.data.escrow.holders.get(&holder).is_some_and(|status| !status.closed);
        for line in lines.iter_mut().filter(|line| line.held > 0) {
            let units = line.held;
            if self.move_held(work, id, &reservation, line, MovementKind::Release, units).is_err() {
                continue;
            }
            line.held = 0;
            let key = (line.sku.as_str(), line.location.as_str());
            let shares = self.data.escrow.skus.get(key.0);
            if own && open && shares.is_some_and(|shares| shares.size.is_on()) {
                self.credit(work, holder, key, units, reservation.channel.as_deref());
            }
        }
        reservation.lines = lines;
        self.put_reservation(id, reservation);
    }

    fn ends(
        &mut self,
        work: &Work,
        id: &str,
        reservation: &mut Reservation,
        status: ReservationStatus,
    ) {
        (reservation.status, reservation.ended) = (status, Some(work.stamp.now));
        self.holds.remove(&(reservation.expires, id.to_string()));
        if let Some(escrow) = reservation.escrow {
            self.escrowed.remove(&(escrow.holder, id.to_string()));
        }
    }
}
