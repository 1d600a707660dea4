//! Events of quotas, as their holders report them. They are recorded, never refused.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::HolderV1;
use crate::answers::{AnswerV1, OfV1};
use crate::ledger::KindV1;
use crate::limits::{self, RESERVATION_TTL_MAX_MS, TIME_MAX};
use crate::machine::{StateV1, WorkV1};
use crate::reply::AnsweredV1;
use crate::reservation::{LineV1, ReservationV1, StatusV1};
use crate::{Key, Millis, ReplyV1};

/// An event of a holder's quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToldV1 {
    /// The holder.
    pub holder: HolderV1,
    /// Its number among all events of the holder: 1, 2, 3 …
    pub serial: u64,
    /// When it happened, by that node's clock. The node's answer to its caller has the same time.
    pub at: Millis,
    /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
    pub idempotency: Option<(Key, Key)>,
    /// The request.
    pub what: WhatV1,
}

/// The kinds of events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhatV1 {
    /// The holder has a journal, and may be granted quotas.
    Opened,
    /// It reserved units.
    Held(HeldV1),
    /// It sold reserved units.
    Confirmed {
        /// The reservation.
        id: String,
        /// Units sold of each line since the reservation was granted. If two reports name the same units, they count
        /// once.
        sold: Vec<i64>,
        /// The caller's new reference.
        reference: Option<String>,
    },
    /// It released a reservation.
    Released(String),
    /// A reservation expired, by that node's monotonic clock.
    Expired(String),
    /// A reservation lasts this long from then on.
    Extended(String, Millis),
    /// It returns units of its quota, and has taken them out already.
    Returned {
        /// The SKU.
        sku: String,
        /// The location.
        location: String,
        /// The units.
        units: i64,
    },
}

/// Units reserved from quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldV1 {
    /// The reservation's id.
    pub id: String,
    /// The units, by SKU and location.
    pub lines: Vec<LineV1>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// How long they are reserved.
    pub ttl_ms: Millis,
    /// The caller's own reference.
    pub reference: Option<String>,
}

/// The part of a reservation that concerns its holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EscrowedV1 {
    /// The holder that granted it, and that releases it.
    pub holder: HolderV1,
    /// How long it lasts, from when its holder began to count.
    pub ttl_ms: Millis,
}

impl WhatV1 {
    /// The reservation that the event is about.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        match self {
            Self::Opened | Self::Returned { .. } => None,
            Self::Held(held) => Some(&held.id),
            Self::Confirmed { id, .. }
            | Self::Released(id)
            | Self::Expired(id)
            | Self::Extended(id, _) => Some(id),
        }
    }
}

impl ReservationV1 {
    /// A reservation that a holder granted at a time of its own clock.
    #[must_use]
    pub fn of(holder: HolderV1, held: &HeldV1, at: Millis) -> Self {
        let at = at.min(TIME_MAX);
        Self {
            lines: held.lines.clone(),
            channel: held.channel.clone(),
            reference: held.reference.clone(),
            created: at,
            expires: at.saturating_add(held.ttl_ms).min(TIME_MAX),
            status: StatusV1::Held,
            ended: None,
            escrow: Some(EscrowedV1 { holder, ttl_ms: held.ttl_ms.min(RESERVATION_TTL_MAX_MS) }),
        }
    }

    /// Applies an event that the holder reported. `at` is the time by the holder's clock.
    pub fn tell(&mut self, what: &WhatV1, at: Millis) {
        let at = at.min(TIME_MAX);
        let ends = match what {
            WhatV1::Opened | WhatV1::Held(_) | WhatV1::Returned { .. } => return,
            WhatV1::Confirmed { sold, reference, .. } => {
                for (line, sold) in self.lines.iter_mut().zip(sold) {
                    let units = sold.saturating_sub(line.confirmed).min(line.held).max(0);
                    (line.held, line.confirmed) = (line.held - units, line.confirmed + units);
                }
                self.reference = reference.clone().or_else(|| self.reference.take());
                self.lines.iter().all(|line| line.held == 0).then_some(StatusV1::Confirmed)
            }
            WhatV1::Released(_) => Some(StatusV1::Released),
            WhatV1::Expired(_) => Some(StatusV1::Expired),
            WhatV1::Extended(_, ttl_ms) => {
                self.expires = at.saturating_add(*ttl_ms).min(TIME_MAX);
                if let Some(escrow) = &mut self.escrow {
                    escrow.ttl_ms = (*ttl_ms).min(RESERVATION_TTL_MAX_MS);
                }
                None
            }
        };
        if let Some(status) = ends.filter(|_| self.status == StatusV1::Held) {
            self.lines.iter_mut().for_each(|line| line.held = 0);
            (self.status, self.ended) = (status, Some(at));
        }
    }
}

impl StateV1 {
    /// Records an event of a holder. Returns the reason for a dead letter if its reservation is not known any more.
    pub(crate) fn told(&mut self, work: &mut WorkV1, told: &ToldV1) -> Result<(), String> {
        let holder = told.holder;
        let known = self.hear_of(work, holder);
        let again = told.serial <= known.serial;
        if let Some(standing) = self.data.escrow.holders.get_mut(&holder) {
            standing.serial = standing.serial.max(told.serial);
        }
        let done = match &told.what {
            WhatV1::Opened => Ok(()),
            // The serial was reported before. Either the reservation ended and was forgotten since, or another event
            // had its serial: nobody can tell.
            WhatV1::Held(held) if again && self.is_forgotten(work, told.at, &held.id) => Err(
                alloc::format!("too_old: reservation {} may have been forgotten already", held.id),
            ),
            WhatV1::Held(held) => {
                self.held(work, told, held);
                Ok(())
            }
            WhatV1::Confirmed { id, sold, reference } => {
                self.sold(work, id, sold, reference.as_ref())
            }
            WhatV1::Released(id) => {
                self.let_go(work, holder, id, StatusV1::Released);
                Ok(())
            }
            WhatV1::Expired(id) => {
                self.let_go(work, holder, id, StatusV1::Expired);
                Ok(())
            }
            WhatV1::Extended(id, _) => {
                if let Some(known) = self.data.reservations.get_mut(id.as_str())
                    && known.escrow.is_some_and(|escrow| escrow.holder == holder)
                {
                    known.tell(&told.what, told.at);
                }
                Ok(())
            }
            WhatV1::Returned { sku, location, units } => {
                if !again {
                    self.debit(work, holder, (sku, location), *units, None);
                    self.data.escrow.tidy(sku);
                }
                Ok(())
            }
        };
        self.remember(work, told);
        done
    }

    /// Returns true if a reservation of that time may have been known once, and is not any more.
    fn is_forgotten(&self, work: &WorkV1, at: Millis, id: &str) -> bool {
        self.data.reservations.get(id).is_none()
            && at.saturating_add(limits::RESERVATION_KEEP_MS) < work.stamp.now
    }

    /// Keeps the answer for callers that repeat the request under the same key, at this node or another one.
    fn remember(&mut self, work: &WorkV1, told: &ToldV1) {
        let Some((key, body)) = told.idempotency else { return };
        let Some(id) = told.what.id() else { return };
        let Some(mut known) = self.data.reservations.get(id).cloned() else { return };
        if self.data.answers.get(&key).is_some() {
            return;
        }
        known.ended = known.ended.map(|_| told.at.min(TIME_MAX));
        let answer = AnsweredV1::Reservation(id.to_string(), known);
        let reply = ReplyV1::Answered { index: work.stamp.index, answer };
        self.data.answers.keep(OfV1::Request, key, &AnswerV1 { body, reply, time: work.stamp.now });
    }

    fn held(&mut self, work: &mut WorkV1, told: &ToldV1, held: &HeldV1) {
        if self.data.reservations.get(&held.id).is_some() {
            return;
        }
        let (holder, now) = (told.holder, work.stamp.now);
        let mut reservation = ReservationV1::of(holder, held, told.at);
        let mut lines = core::mem::take(&mut reservation.lines);
        for line in &mut lines {
            let place = (line.sku.as_str(), line.location.as_str());
            // Units that the quota lacks are reserved all the same, because they were promised.
            self.debit(work, holder, place, line.held, held.channel.as_deref());
            if let Some(quota) = self.data.escrow.quota_mut(holder, place.0, place.1) {
                quota.ask(line.held, now);
            }
            let units = line.held;
            if self.move_held(work, &held.id, &reservation, line, KindV1::Hold, units).is_err() {
                line.held = 0;
            }
        }
        reservation.lines = lines;
        self.escrowed.insert((holder, held.id.clone()));
        self.note_reservation(now, held.id.clone(), reservation);
        let closed = self.data.escrow.holders.get(&holder).is_some_and(|known| known.closed);
        if closed {
            // The holder may not exist any more to release it.
            self.adopt(work, &held.id);
        }
    }

    /// Books a sale, even if the units are not reserved any more: somebody was told that they are theirs.
    fn sold(
        &mut self,
        work: &mut WorkV1,
        id: &str,
        sold: &[i64],
        reference: Option<&String>,
    ) -> Result<(), String> {
        let Some(mut known) = self.data.reservations.get(id).cloned() else {
            return Err(alloc::format!("reservation {id} was sold, and is forgotten"));
        };
        known.reference = reference.cloned().or_else(|| known.reference.take());
        let mut lines = core::mem::take(&mut known.lines);
        for (line, sold) in lines.iter_mut().zip(sold) {
            let units = sold.saturating_sub(line.confirmed).min(limits::QUANTITY_MAX);
            let held = units.min(line.held);
            if units < 1 {
                continue;
            }
            let mut book = |kind, units| self.move_held(work, id, &known, line, kind, units);
            if held > 0 && book(KindV1::Release, held).is_err() {
                continue;
            }
            if book(KindV1::Sale, units).is_ok() {
                line.held -= held.max(0);
                line.confirmed += units;
            } else if held > 0 {
                // If the level is at its bounds, the units stay reserved.
                let _ = book(KindV1::Hold, held);
            }
        }
        known.lines = lines;
        let over = known.lines.iter().all(|line| line.held == 0);
        if over && known.status != StatusV1::Confirmed {
            self.ends(work, id, &mut known, StatusV1::Confirmed);
        }
        self.put_reservation(id, known);
        Ok(())
    }

    fn let_go(&mut self, work: &mut WorkV1, holder: HolderV1, id: &str, status: StatusV1) {
        let Some(mut known) = self.data.reservations.get(id).cloned() else { return };
        let own = known.escrow.is_some_and(|escrow| escrow.holder == holder);
        // Another node went on with the reservation while its holder could not be reached.
        if known.status != StatusV1::Held || (status == StatusV1::Expired && !own) {
            return;
        }
        self.ends(work, id, &mut known, status);
        let mut lines = core::mem::take(&mut known.lines);
        let open = self.data.escrow.holders.get(&holder).is_some_and(|known| !known.closed);
        for line in lines.iter_mut().filter(|line| line.held > 0) {
            let units = line.held;
            if self.move_held(work, id, &known, line, KindV1::Release, units).is_err() {
                continue;
            }
            line.held = 0;
            let place = (line.sku.as_str(), line.location.as_str());
            let shares = self.data.escrow.skus.get(place.0);
            if own && open && shares.is_some_and(|shares| shares.size.is_on()) {
                self.credit(work, holder, place, units, known.channel.as_deref());
            }
        }
        known.lines = lines;
        self.put_reservation(id, known);
    }

    fn ends(&mut self, work: &WorkV1, id: &str, known: &mut ReservationV1, status: StatusV1) {
        (known.status, known.ended) = (status, Some(work.stamp.now));
        self.holds.remove(&(known.expires, id.to_string()));
        if let Some(escrow) = known.escrow {
            self.escrowed.remove(&(escrow.holder, id.to_string()));
        }
    }
}
