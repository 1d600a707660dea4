//! Reservations: units that are held until they are confirmed, released or expired.
//!
//! A reservation is granted only if it can be kept, as a whole or not at all. From then on it counts against every
//! later request. It expires by cluster time: no node's own clock decides that.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::collections::dedup::Expiring;
use crate::command::reply::{Lacking, RequestOutcome, RequestRejection};
use crate::command::{Confirm, HoldLine, UnitsToHold};
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::limits::{
    QUANTITY_MAX, RESERVATION_KEEP_MS, RESERVATION_LINES_MAX, RESERVATION_TTL_MAX_MS,
    RESERVATION_TTL_MIN_MS, RESERVATIONS_MAX,
};
use crate::locations::LocationKind;
use crate::stock::booking::NewMovement;
use crate::stock::kits::Parts;
use crate::{Amount, Millis};

pub(crate) use records::stock::reservation::part_of;
pub use records::stock::reservation::{Reservation, ReservationStatus};
pub use types::quota::ReservedLine;

/// Units needed of SKUs at locations.
type Needs = BTreeMap<(String, String), Amount>;

impl Engine {
    /// Reserves units: all of them or none.
    pub fn hold(&mut self, work: &mut Work, request: UnitsToHold) -> RequestOutcome {
        if let Some(reservation) = self.data.reservations.get(&request.id) {
            return RequestOutcome::Reservation(request.id, reservation.clone());
        }
        let lines = match self.granted(&request) {
            Ok(lines) => lines,
            Err(refused) => return RequestOutcome::Refused(refused),
        };
        let now = work.stamp.now;
        let mut reservation = Reservation {
            lines: Vec::new(),
            channel: request.channel,
            reference: request.reference,
            created: now,
            expires: now + request.ttl_ms,
            status: ReservationStatus::Held,
            ended: None,
            escrow: None,
        };
        for line in lines {
            let held = self.move_held(
                work,
                &request.id,
                &reservation,
                &line,
                MovementKind::Hold,
                line.held,
            );
            let Err(rejection) = held else {
                reservation.lines.push(line);
                continue;
            };
            for line in &reservation.lines {
                // Units that were just reserved can be released.
                let _ = self.move_held(
                    work,
                    &request.id,
                    &reservation,
                    line,
                    MovementKind::Release,
                    line.held,
                );
            }
            return RequestOutcome::Refused(RequestRejection::Invalid(rejection.reason().into()));
        }
        self.holds.insert((reservation.expires, request.id.clone()));
        self.record_reservation(now, request.id.clone(), reservation.clone());
        RequestOutcome::Reservation(request.id, reservation)
    }

    /// Stores a new reservation. If there are too many, some that have ended are forgotten before their day is over.
    pub(crate) fn record_reservation(&mut self, now: Millis, id: String, reservation: Reservation) {
        let reservations = self.data.reservations_mut();
        if reservations.entries().len() >= 2 * RESERVATIONS_MAX {
            forget_ended(reservations, now);
        }
        reservations.insert(id, reservation, now + RESERVATION_KEEP_MS, usize::MAX);
    }

    /// The lines that can be reserved, each at its location.
    fn granted(&self, request: &UnitsToHold) -> Result<Vec<ReservedLine>, RequestRejection> {
        // Reservations that have ended are kept for a while, and do not count here.
        if self.holds.len() >= RESERVATIONS_MAX {
            return Err(RequestRejection::TooMany);
        }
        let wrong = |reason: &str| Err(RequestRejection::Invalid(reason.into()));
        if !(1..=RESERVATION_LINES_MAX).contains(&request.lines.len()) {
            return wrong("a reservation has between 1 and 100 lines");
        }
        if !(RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS).contains(&request.ttl_ms) {
            return wrong("ttl_s must be between 1 and 2592000, which is 30 days");
        }
        if !request.lines.iter().all(|line| (1..=QUANTITY_MAX).contains(&line.quantity)) {
            return wrong("a quantity must be between 1 and 1000000000");
        }
        if let Some(channel) = &request.channel
            && !self.data.channels.contains_key(channel)
        {
            return Err(RequestRejection::Invalid(alloc::format!(
                "there is no channel {channel:?}"
            )));
        }
        let (mut taken, mut lines, mut lacking) = (Needs::new(), Vec::new(), Vec::new());
        for line in &request.lines {
            if self.data.stock.get(line.sku.as_str()).is_none() {
                return Err(RequestRejection::UnknownSku(line.sku.clone()));
            }
            if self.data.is_archived(&line.sku) {
                let reason = types::errors::sku_archived(&line.sku);
                return Err(RequestRejection::Invalid(reason));
            }
            match self.choose_location(line, request.channel.as_deref(), &mut taken) {
                Ok(granted) => lines.push(granted),
                Err(lack) => lacking.push(lack),
            }
        }
        if lacking.is_empty() { Ok(lines) } else { Err(RequestRejection::Insufficient(lacking)) }
    }

    /// Finds a location for a line, besides what other lines of the request take, or returns what is missing.
    fn choose_location(
        &self,
        line: &HoldLine,
        channel: Option<&str>,
        taken: &mut Needs,
    ) -> Result<ReservedLine, Lacking> {
        let parts = self.data.stocked_parts(&line.sku);
        let mut max = Lacking {
            sku: line.sku.clone(),
            location: None,
            requested: line.quantity,
            available: i64::MIN,
        };
        // A stockless SKU is at no location, but its line needs one.
        let anywhere = parts.is_empty().then(|| String::from("main"));
        for location in self.locations(line, channel, &parts).into_iter().chain(anywhere) {
            let left = |(part, units): &(String, Amount)| {
                let stock = self.data.stock.get(part.as_str());
                let level = stock.and_then(|stock| stock.levels.get(location.as_str()));
                let available = level.unwrap_or_default().exact_available();
                let backorder = stock.map_or(0, |stock| stock.margins.get().backorder);
                let key = (part.clone(), location.clone());
                let taken = taken.get(&key).copied().unwrap_or_default();
                (available + backorder - taken).div_floor(*units)
            };
            let left = parts.iter().map(left).min().unwrap_or(i64::MAX);
            if left >= line.quantity {
                for (part, units) in &parts {
                    *taken.entry((part.clone(), location.clone())).or_default() +=
                        *units * line.quantity;
                }
                return Ok(ReservedLine {
                    sku: line.sku.clone(),
                    location,
                    parts: self.data.kits.recipe(&line.sku),
                    held: line.quantity,
                    confirmed: 0,
                });
            }
            if left > max.available {
                (max.available, max.location) = (left, Some(location));
            }
        }
        max.available = max.available.max(0);
        Err(max)
    }

    /// The locations where a line may be reserved, the first choice first: the one that it names, or those of its
    /// channel. Otherwise the configured order counts, and then all locations of its parts, by name.
    pub(crate) fn locations(
        &self,
        line: &HoldLine,
        channel: Option<&str>,
        parts: &Parts,
    ) -> Vec<String> {
        let of_channel = || Some(self.data.channels.get(channel?)?.sources_at(None).to_vec());
        if let Some(mut locations) =
            line.location.clone().map(|at| alloc::vec![at]).or_else(of_channel)
        {
            let data = &self.data;
            locations.retain(|at| {
                data.location_kind(at) != LocationKind::NotForSale && !data.is_outdated_location(at)
            });
            return locations;
        }
        let mut locations = self.data.locations.clone();
        for (part, _) in parts {
            let levels = self.data.stock.get(part.as_str()).map(|stock| &stock.levels);
            locations.extend(levels.into_iter().flat_map(|levels| levels.keys()).map(String::from));
        }
        let ranked = self.data.locations.len();
        let mut rest = locations.split_off(ranked);
        rest.sort_unstable();
        rest.dedup();
        rest.retain(|location| !locations.contains(location));
        locations.extend(rest);
        locations.retain(|location| self.data.is_reservable(location));
        locations
    }

    /// Writes a line of the ledger for units of a reservation.
    pub(crate) fn move_held(
        &mut self,
        work: &mut Work,
        id: &str,
        reservation: &Reservation,
        line: &ReservedLine,
        kind: MovementKind,
        quantity: i64,
    ) -> Result<(), crate::ledger::MovementRejection> {
        let over = match reservation.escrow {
            Some(_) => reservation.status == ReservationStatus::Expired,
            None => reservation.expires <= work.stamp.now,
        };
        let expired = kind == MovementKind::Release && over;
        let movement = NewMovement {
            parts: &line.parts,
            channel: reservation.channel.as_deref(),
            reference: reservation.reference.clone(),
            reason: expired.then_some("expired"),
            ..NewMovement::new(work, kind, &line.sku, quantity, &line.location, id)
        };
        if kind != MovementKind::Sale {
            return self.record_movement(work, &movement);
        }
        let sales = self.sold_kits(&line.sku, &line.location);
        self.record_movement(work, &movement).map(|()| self.record_sold_kits(&movement, sales))
    }

    /// Sells the held units, or a part of them.
    pub fn confirm(&mut self, work: &mut Work, request: Confirm) -> RequestOutcome {
        let mut reservation = match self.open(work, &request.id) {
            Ok(reservation) => reservation,
            Err(refused) => return RequestOutcome::Refused(refused),
        };
        let mut sold: Vec<i64> = reservation.lines.iter().map(|line| line.held).collect();
        if let Some(requested) = &request.lines {
            sold = match part_of(&reservation.lines, requested) {
                Ok(sold) => sold,
                Err(refused) => return RequestOutcome::Refused(refused),
            };
        }
        if let Some(reference) = request.reference {
            reservation.reference = Some(reference);
        }
        let mut lines = core::mem::take(&mut reservation.lines);
        for (line, units) in lines.iter_mut().zip(sold).filter(|(_, units)| *units > 0) {
            let mut record =
                |kind| self.move_held(work, &request.id, &reservation, line, kind, units);
            if record(MovementKind::Release).is_err() {
                continue;
            }
            if record(MovementKind::Sale).is_ok() {
                line.held -= units;
                line.confirmed += units;
            } else {
                // If the level is at its bounds, the units stay held.
                let _ = record(MovementKind::Hold);
            }
        }
        reservation.lines = lines;
        if reservation.lines.iter().all(|line| line.held == 0) {
            (reservation.status, reservation.ended) =
                (ReservationStatus::Confirmed, Some(work.stamp.now));
            self.holds.remove(&(reservation.expires, request.id.clone()));
        }
        self.store(request.id, reservation)
    }

    /// Releases the units that are still held.
    pub fn release(&mut self, work: &mut Work, id: String) -> RequestOutcome {
        match self.open(work, &id) {
            Ok(_) => self.end(work, id, ReservationStatus::Released),
            // A second release changes nothing, and is no error.
            Err(RequestRejection::Ended(
                ReservationStatus::Released | ReservationStatus::Expired,
            )) => match self.data.reservations.get(&id) {
                Some(reservation) => RequestOutcome::Reservation(id, reservation.clone()),
                None => RequestOutcome::Refused(RequestRejection::UnknownReservation),
            },
            Err(refused) => RequestOutcome::Refused(refused),
        }
    }

    /// Lets a reservation last this long from now.
    pub fn extend(&mut self, work: &mut Work, id: String, ttl_ms: Millis) -> RequestOutcome {
        let mut reservation = match self.open(work, &id) {
            Ok(reservation) => reservation,
            Err(refused) => return RequestOutcome::Refused(refused),
        };
        if !(RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS).contains(&ttl_ms) {
            let reason = "ttl_s must be between 1 and 2592000, which is 30 days";
            return RequestOutcome::Refused(RequestRejection::Invalid(reason.into()));
        }
        self.holds.remove(&(reservation.expires, id.clone()));
        reservation.expires = work.stamp.now + ttl_ms;
        self.holds.insert((reservation.expires, id.clone()));
        self.store(id, reservation)
    }

    /// Releases reservations whose time is over, a bounded number with each command.
    pub(crate) fn expire_holds(&mut self, work: &mut Work) {
        for _ in 0..crate::limits::EXPIRED_PER_COMMAND_MAX {
            let Some((time, id)) = self.holds.first() else { return };
            if *time > work.stamp.now {
                return;
            }
            let id = id.clone();
            self.end(work, id, ReservationStatus::Expired);
        }
    }

    /// A reservation that holds units. If its time is over, it ends now.
    fn open(&mut self, work: &mut Work, id: &str) -> Result<Reservation, RequestRejection> {
        let reservation = self.data.reservations.get(id);
        let reservation = reservation.ok_or(RequestRejection::UnknownReservation)?;
        if reservation.status != ReservationStatus::Held {
            return Err(RequestRejection::Ended(reservation.status));
        }
        if reservation.expires <= work.stamp.now {
            self.end(work, id.to_string(), ReservationStatus::Expired);
            return Err(RequestRejection::Ended(ReservationStatus::Expired));
        }
        Ok(reservation.clone())
    }

    fn end(&mut self, work: &mut Work, id: String, status: ReservationStatus) -> RequestOutcome {
        let Some(mut reservation) = self.data.reservations.get(&id).cloned() else {
            self.holds.retain(|(_, held)| *held != id);
            return RequestOutcome::Refused(RequestRejection::UnknownReservation);
        };
        self.holds.remove(&(reservation.expires, id.clone()));
        let mut lines = core::mem::take(&mut reservation.lines);
        for line in lines.iter_mut().filter(|line| line.held > 0) {
            if self
                .move_held(work, &id, &reservation, line, MovementKind::Release, line.held)
                .is_ok()
            {
                line.held = 0;
            }
        }
        reservation.lines = lines;
        (reservation.status, reservation.ended) = (status, Some(work.stamp.now));
        self.store(id, reservation)
    }

    fn store(&mut self, id: String, reservation: Reservation) -> RequestOutcome {
        self.put_reservation(&id, reservation.clone());
        RequestOutcome::Reservation(id, reservation)
    }

    pub(crate) fn put_reservation(&mut self, id: &str, reservation: Reservation) {
        if let Some(key) = self.data.reservations_mut().get_mut(id) {
            *key = reservation;
        }
    }
}

/// Forgets some reservations that have ended, the oldest first.
fn forget_ended(reservations: &mut Expiring<String, Reservation>, now: Millis) {
    // At this time every entry is due, so all are examined. Those that still hold units are kept.
    let soon = now + 2 * RESERVATION_KEEP_MS;
    reservations.expire(soon, |one| one.ended.map_or(soon + RESERVATION_KEEP_MS, |_| 0));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::DAY_MS;

    // Otherwise a shop that reserves carts all day would be refused further ones, though hardly anything is held.
    #[test]
    fn what_ended_makes_room_and_what_is_held_stays() {
        let one = |ended: Option<Millis>| Reservation {
            lines: Vec::new(),
            channel: None,
            reference: None,
            created: 0,
            expires: 30 * DAY_MS,
            status: if ended.is_some() {
                ReservationStatus::Released
            } else {
                ReservationStatus::Held
            },
            ended,
            escrow: None,
        };
        let mut known = Expiring::default();
        for n in 0..600_u64 {
            let ended = (n % 2 == 0).then_some(n);
            known.insert(n.to_string(), one(ended), n + RESERVATION_KEEP_MS, usize::MAX);
        }
        (0..3).for_each(|_| forget_ended(&mut known, 600));
        assert_eq!(known.entries().len(), 300);
        assert!(known.entries().iter().all(|(_, one)| one.ended.is_none()));
        // A reservation for a month that is released at once is kept for a day.
        let now = 2 * DAY_MS;
        for n in (1..600_u64).step_by(2) {
            known.get_mut(&n.to_string()).unwrap().ended = Some(now);
        }
        (0..9).for_each(|n| {
            drop(known.expire(now + DAY_MS * (1 + n), |one| one.retained_until(now)));
        });
        assert_eq!(known.entries().len(), 0);
    }
}
