//! Reservations: units that are held until they are confirmed, released or expired.
//!
//! A reservation is granted only if it can be kept, as a whole or not at all. From then on it counts against every
//! later request. It expires by cluster time: no node's own clock decides that.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::booking::BookingV1;
use crate::command::{ConfirmV1, HoldLineV1, HoldV1};
use crate::dedup::ExpiringV1;
use crate::escrow::told::EscrowedV1;
use crate::kits::Parts;
use crate::ledger::{KindV1, LevelV1};
use crate::limits::{
    QUANTITY_MAX, RESERVATION_KEEP_MS, RESERVATION_LINES_MAX, RESERVATION_TTL_MAX_MS,
    RESERVATION_TTL_MIN_MS, RESERVATIONS_MAX,
};
use crate::machine::{StateV1, WorkV1};
use crate::reply::{AnsweredV1, LackingV1, RefusedV1};
use crate::{FewV1, Millis};

/// Units that are held for somebody.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservationV1 {
    /// The held units.
    pub lines: Vec<LineV1>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// The caller's own reference.
    pub reference: Option<String>,
    /// When it was granted.
    pub created: Millis,
    /// When the units that are still held are released.
    pub expires: Millis,
    /// Its status.
    pub status: StatusV1,
    /// When it ended, once nothing is held any more.
    pub ended: Option<Millis>,
    /// Set if a node granted it from its quota. That node releases it by its own clock, and cluster time does not end
    /// it.
    pub escrow: Option<EscrowedV1>,
}

/// One line of a reservation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineV1 {
    /// The SKU.
    pub sku: String,
    /// The location.
    pub location: String,
    /// The stock that one unit took when it was granted, by SKU, if this is a kit; otherwise empty.
    pub parts: Parts,
    /// Units still held.
    pub held: i64,
    /// Sold units.
    pub confirmed: i64,
}

/// The status of a reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StatusV1 {
    /// Units are held.
    Held,
    /// All units were sold.
    Confirmed,
    /// The units that were not sold were released.
    Released,
    /// The units that were not sold were released, because its time was over.
    Expired,
}

impl ReservationV1 {
    /// How long it is kept at least: a day after its end. One that still holds units is checked again each day.
    pub(crate) fn kept_until(&self, now: Millis) -> Millis {
        self.ended.unwrap_or(now) + RESERVATION_KEEP_MS
    }
}

/// Units needed of SKUs at locations.
type Needs = BTreeMap<(String, String), i64>;

impl StateV1 {
    /// Reserves units: all of them or none.
    pub(crate) fn hold(&mut self, work: &mut WorkV1, asked: HoldV1) -> AnsweredV1 {
        if let Some(known) = self.data.reservations.get(&asked.id) {
            return AnsweredV1::Reservation(asked.id, known.clone());
        }
        let lines = match self.granted(&asked) {
            Ok(lines) => lines,
            Err(refused) => return AnsweredV1::Refused(refused),
        };
        let now = work.stamp.now;
        let mut reservation = ReservationV1 {
            lines: Vec::new(),
            channel: asked.channel,
            reference: asked.reference,
            created: now,
            expires: now + asked.ttl_ms,
            status: StatusV1::Held,
            ended: None,
            escrow: None,
        };
        for line in lines {
            let held =
                self.move_held(work, &asked.id, &reservation, &line, KindV1::Hold, line.held);
            let Err(refusal) = held else {
                reservation.lines.push(line);
                continue;
            };
            for line in &reservation.lines {
                // Units that were just reserved can be released.
                let _ =
                    self.move_held(work, &asked.id, &reservation, line, KindV1::Release, line.held);
            }
            return AnsweredV1::Refused(RefusedV1::Invalid(refusal.reason().into()));
        }
        self.holds.insert((reservation.expires, asked.id.clone()));
        self.note_reservation(now, asked.id.clone(), reservation.clone());
        AnsweredV1::Reservation(asked.id, reservation)
    }

    /// Stores a new reservation. If there are too many, some that have ended are forgotten before their day is over.
    pub(crate) fn note_reservation(&mut self, now: Millis, id: String, reservation: ReservationV1) {
        let known = &mut self.data.reservations;
        if known.entries().len() >= 2 * RESERVATIONS_MAX {
            forget_ended(known, now);
        }
        known.insert(id, reservation, now + RESERVATION_KEEP_MS, usize::MAX);
    }

    /// The lines that can be reserved, each at its location.
    fn granted(&self, asked: &HoldV1) -> Result<Vec<LineV1>, RefusedV1> {
        // Reservations that have ended are kept for a while, and do not count here.
        if self.holds.len() >= RESERVATIONS_MAX {
            return Err(RefusedV1::TooMany);
        }
        let wrong = |why: &str| Err(RefusedV1::Invalid(why.into()));
        if !(1..=RESERVATION_LINES_MAX).contains(&asked.lines.len()) {
            return wrong("a reservation has between 1 and 100 lines");
        }
        if !(RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS).contains(&asked.ttl_ms) {
            return wrong("ttl_s must be between 1 and 2592000, which is 30 days");
        }
        if !asked.lines.iter().all(|line| (1..=QUANTITY_MAX).contains(&line.quantity)) {
            return wrong("a quantity must be between 1 and 1000000000");
        }
        if let Some(channel) = &asked.channel
            && !self.data.channels.contains_key(channel)
        {
            return Err(RefusedV1::Invalid(alloc::format!("there is no channel {channel:?}")));
        }
        let (mut taken, mut lines, mut lacking) = (Needs::new(), Vec::new(), Vec::new());
        for line in &asked.lines {
            if self.data.stock.get(line.sku.as_str()).is_none() {
                return Err(RefusedV1::UnknownSku(line.sku.clone()));
            }
            match self.place(line, asked.channel.as_deref(), &mut taken) {
                Ok(granted) => lines.push(granted),
                Err(lack) => lacking.push(lack),
            }
        }
        if lacking.is_empty() { Ok(lines) } else { Err(RefusedV1::Insufficient(lacking)) }
    }

    /// Finds a location for a line, besides what other lines of the request take, or returns what is missing.
    fn place(
        &self,
        line: &HoldLineV1,
        channel: Option<&str>,
        taken: &mut Needs,
    ) -> Result<LineV1, LackingV1> {
        let kit = self.data.kits.components(&line.sku).is_some();
        let parts = self.data.kits.parts(&line.sku);
        let mut most = LackingV1 {
            sku: line.sku.clone(),
            location: None,
            requested: line.quantity,
            available: i64::MIN,
        };
        for location in self.locations(line, channel, &parts) {
            let left = |(part, units): &(String, i64)| {
                let stock = self.data.stock.get(part.as_str());
                let level = stock.and_then(|stock| stock.levels.get(location.as_str()));
                let available = level.map_or(0, LevelV1::available);
                let backorder = stock.map_or(0, |stock| stock.backorder);
                let place = (part.clone(), location.clone());
                let taken = taken.get(&place).copied().unwrap_or(0);
                available.saturating_add(backorder).saturating_sub(taken).div_euclid(*units)
            };
            let left = parts.iter().map(left).min().unwrap_or(0);
            if left >= line.quantity {
                for (part, units) in &parts {
                    let sum = taken.entry((part.clone(), location.clone())).or_default();
                    *sum = sum.saturating_add(units.saturating_mul(line.quantity));
                }
                return Ok(LineV1 {
                    sku: line.sku.clone(),
                    location,
                    parts: if kit { parts } else { Parts::new() },
                    held: line.quantity,
                    confirmed: 0,
                });
            }
            if left > most.available {
                (most.available, most.location) = (left, Some(location));
            }
        }
        most.available = most.available.max(0);
        Err(most)
    }

    /// The locations where a line may be reserved, the first choice first: the one that it names, or that of its
    /// channel. Otherwise the configured order counts, and then all locations of its parts, by name.
    pub(crate) fn locations(
        &self,
        line: &HoldLineV1,
        channel: Option<&str>,
        parts: &Parts,
    ) -> Vec<String> {
        let of_channel = || Some(self.data.channels.get(channel?)?.definition.location.clone());
        if let Some(location) = line.location.clone().or_else(of_channel) {
            return alloc::vec![location];
        }
        let mut locations = self.data.locations.clone();
        for (part, _) in parts {
            let levels = self.data.stock.get(part.as_str()).map(|stock| &stock.levels);
            locations.extend(levels.into_iter().flat_map(FewV1::keys).map(ToString::to_string));
        }
        let ranked = self.data.locations.len();
        let mut rest = locations.split_off(ranked);
        rest.sort_unstable();
        rest.dedup();
        rest.retain(|location| !locations.contains(location));
        locations.extend(rest);
        locations
    }

    /// Writes a line of the ledger for units of a reservation.
    pub(crate) fn move_held(
        &mut self,
        work: &mut WorkV1,
        id: &str,
        of: &ReservationV1,
        line: &LineV1,
        kind: KindV1,
        quantity: i64,
    ) -> Result<(), crate::ledger::RefusalV1> {
        let over = match of.escrow {
            Some(_) => of.status == StatusV1::Expired,
            None => of.expires <= work.stamp.now,
        };
        let expired = kind == KindV1::Release && over;
        let booking = BookingV1 {
            kind,
            sku: &line.sku,
            parts: &line.parts,
            quantity,
            location: &line.location,
            to_location: None,
            channel: of.channel.as_deref(),
            cause: id,
            reference: of.reference.clone(),
            reason: expired.then_some("expired"),
            occurred: None,
            since: work.stamp.now,
        };
        self.book(work, &booking)
    }

    /// Sells the held units, or a part of them.
    pub(crate) fn confirm(&mut self, work: &mut WorkV1, asked: ConfirmV1) -> AnsweredV1 {
        let mut known = match self.open(work, &asked.id) {
            Ok(known) => known,
            Err(refused) => return AnsweredV1::Refused(refused),
        };
        let mut sold: Vec<i64> = known.lines.iter().map(|line| line.held).collect();
        if let Some(wanted) = &asked.lines {
            sold = match part_of(&known.lines, wanted) {
                Ok(sold) => sold,
                Err(refused) => return AnsweredV1::Refused(refused),
            };
        }
        if let Some(reference) = asked.reference {
            known.reference = Some(reference);
        }
        let mut lines = core::mem::take(&mut known.lines);
        for (line, units) in lines.iter_mut().zip(sold).filter(|(_, units)| *units > 0) {
            let mut book = |kind| self.move_held(work, &asked.id, &known, line, kind, units);
            if book(KindV1::Release).is_err() {
                continue;
            }
            if book(KindV1::Sale).is_ok() {
                line.held -= units;
                line.confirmed += units;
            } else {
                // If the level is at its bounds, the units stay held.
                let _ = book(KindV1::Hold);
            }
        }
        known.lines = lines;
        if known.lines.iter().all(|line| line.held == 0) {
            (known.status, known.ended) = (StatusV1::Confirmed, Some(work.stamp.now));
            self.holds.remove(&(known.expires, asked.id.clone()));
        }
        self.store(asked.id, known)
    }

    /// Releases the units that are still held.
    pub(crate) fn release(&mut self, work: &mut WorkV1, id: String) -> AnsweredV1 {
        match self.open(work, &id) {
            Ok(_) => self.end(work, id, StatusV1::Released),
            // A second release changes nothing, and is no error.
            Err(RefusedV1::Ended(StatusV1::Released | StatusV1::Expired)) => {
                match self.data.reservations.get(&id) {
                    Some(known) => AnsweredV1::Reservation(id, known.clone()),
                    None => AnsweredV1::Refused(RefusedV1::UnknownReservation),
                }
            }
            Err(refused) => AnsweredV1::Refused(refused),
        }
    }

    /// Lets a reservation last this long from now.
    pub(crate) fn extend(&mut self, work: &mut WorkV1, id: String, ttl_ms: Millis) -> AnsweredV1 {
        let mut known = match self.open(work, &id) {
            Ok(known) => known,
            Err(refused) => return AnsweredV1::Refused(refused),
        };
        if !(RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS).contains(&ttl_ms) {
            let why = "ttl_s must be between 1 and 2592000, which is 30 days";
            return AnsweredV1::Refused(RefusedV1::Invalid(why.into()));
        }
        self.holds.remove(&(known.expires, id.clone()));
        known.expires = work.stamp.now + ttl_ms;
        self.holds.insert((known.expires, id.clone()));
        self.store(id, known)
    }

    /// Releases reservations whose time is over, a bounded number with each command.
    pub(crate) fn expire_holds(&mut self, work: &mut WorkV1) {
        for _ in 0..crate::limits::EXPIRED_PER_COMMAND_MAX {
            let Some((time, id)) = self.holds.first() else { return };
            if *time > work.stamp.now {
                return;
            }
            let id = id.clone();
            self.end(work, id, StatusV1::Expired);
        }
    }

    /// A reservation that holds units. If its time is over, it ends now.
    fn open(&mut self, work: &mut WorkV1, id: &str) -> Result<ReservationV1, RefusedV1> {
        let known = self.data.reservations.get(id);
        let known = known.ok_or(RefusedV1::UnknownReservation)?;
        if known.status != StatusV1::Held {
            return Err(RefusedV1::Ended(known.status));
        }
        if known.expires <= work.stamp.now {
            self.end(work, id.to_string(), StatusV1::Expired);
            return Err(RefusedV1::Ended(StatusV1::Expired));
        }
        Ok(known.clone())
    }

    fn end(&mut self, work: &mut WorkV1, id: String, status: StatusV1) -> AnsweredV1 {
        let Some(mut known) = self.data.reservations.get(&id).cloned() else {
            self.holds.retain(|(_, held)| *held != id);
            return AnsweredV1::Refused(RefusedV1::UnknownReservation);
        };
        self.holds.remove(&(known.expires, id.clone()));
        let mut lines = core::mem::take(&mut known.lines);
        for line in lines.iter_mut().filter(|line| line.held > 0) {
            if self.move_held(work, &id, &known, line, KindV1::Release, line.held).is_ok() {
                line.held = 0;
            }
        }
        known.lines = lines;
        (known.status, known.ended) = (status, Some(work.stamp.now));
        self.store(id, known)
    }

    fn store(&mut self, id: String, reservation: ReservationV1) -> AnsweredV1 {
        self.put_reservation(&id, reservation.clone());
        AnsweredV1::Reservation(id, reservation)
    }

    pub(crate) fn put_reservation(&mut self, id: &str, known: ReservationV1) {
        if let Some(place) = self.data.reservations.get_mut(id) {
            *place = known;
        }
    }
}

/// Forgets some reservations that have ended, the oldest first.
fn forget_ended(known: &mut ExpiringV1<String, ReservationV1>, now: Millis) {
    // By this time every entry is due, so that all are looked at. Those that still hold units are kept.
    let soon = now + 2 * RESERVATION_KEEP_MS;
    known.expire(soon, |one| one.ended.map_or(soon + RESERVATION_KEEP_MS, |_| 0));
}

/// Divides units by SKU over the lines of a reservation, or returns why that is not possible.
pub(crate) fn part_of(lines: &[LineV1], wanted: &[(String, i64)]) -> Result<Vec<i64>, RefusedV1> {
    let mut sold = alloc::vec![0; lines.len()];
    for (sku, quantity) in wanted {
        if *quantity < 1 {
            return Err(RefusedV1::Invalid("a quantity must be at least 1".into()));
        }
        let mut left = *quantity;
        for (line, sold) in lines.iter().zip(&mut sold).filter(|(line, _)| line.sku == *sku) {
            let units = left.min(line.held - *sold);
            *sold += units;
            left -= units;
        }
        if left > 0 {
            return Err(RefusedV1::MoreThanHeld { sku: sku.clone(), held: quantity - left });
        }
    }
    Ok(sold)
}
