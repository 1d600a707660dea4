//! Reservations: units that are held for a buyer until they are confirmed or released.
//!
//! To *confirm* is to sell the held units. Either the cluster grants a reservation, or a *holder*
//! does: a node with a *quota*, units set aside for it to reserve by itself. A holder reports each
//! step afterwards as an event.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::quota::{Holder, QuotaEventKind, QuotaReservation, ReservedLine};

use crate::Millis;
use crate::command::Confirm;
use crate::command::reply::RequestRejection;
use crate::limits::{RESERVATION_KEEP_MS, RESERVATION_TTL_MAX_MS, TIME_MAX};

/// Units that are held for somebody.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// The held units.
    pub lines: Vec<ReservedLine>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// The caller's own reference.
    pub reference: Option<String>,
    /// When it was granted.
    pub created: Millis,
    /// When the units that are still held are released.
    pub expires: Millis,
    pub status: ReservationStatus,
    /// When it ended, once nothing is held any more.
    pub ended: Option<Millis>,
    /// Set if a node granted it from its quota. That node releases it by its own clock, and cluster time does not end
    /// it.
    pub escrow: Option<Escrowed>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReservationStatus {
    /// Units are held.
    Held,
    /// All units were sold.
    Confirmed,
    /// The units that were not sold were released.
    Released,
    /// The units that were not sold were released, because its time was over.
    Expired,
}

impl ReservationStatus {
    /// The name that the API uses.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Confirmed => "confirmed",
            Self::Released => "released",
            Self::Expired => "expired",
        }
    }
}

impl Reservation {
    /// How long it is kept at least: a day after its end. One that still holds units is checked again each day.
    #[must_use]
    pub fn retained_until(&self, now: Millis) -> Millis {
        self.ended.unwrap_or(now) + RESERVATION_KEEP_MS
    }
}

/// Divides units by SKU over the lines of a reservation, or returns why that is not possible.
pub fn part_of(
    lines: &[ReservedLine],
    requested: &[(String, i64)],
) -> Result<Vec<i64>, RequestRejection> {
    let mut sold = alloc::vec![0; lines.len()];
    for (sku, quantity) in requested {
        if *quantity < 1 {
            return Err(RequestRejection::Invalid("a quantity must be at least 1".into()));
        }
        let mut left = *quantity;
        for (line, sold) in lines.iter().zip(&mut sold).filter(|(line, _)| line.sku == *sku) {
            let units = left.min(line.held - *sold);
            *sold += units;
            left -= units;
        }
        if left > 0 {
            return Err(RequestRejection::MoreThanHeld { sku: sku.clone(), held: quantity - left });
        }
    }
    Ok(sold)
}

/// The part of a reservation that concerns its holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Escrowed {
    /// The holder that granted it, and that releases it.
    pub holder: Holder,
    /// How long it lasts, from when its holder began to count.
    pub ttl_ms: Millis,
}

impl Reservation {
    /// A reservation that a holder granted at a time of its own clock.
    #[must_use]
    pub fn of(holder: Holder, held: &QuotaReservation, at: Millis) -> Self {
        let at = at.min(TIME_MAX);
        Self {
            lines: held.lines.clone(),
            channel: held.channel.clone(),
            reference: held.reference.clone(),
            created: at,
            expires: at.saturating_add(held.ttl_ms).min(TIME_MAX),
            status: ReservationStatus::Held,
            ended: None,
            escrow: Some(Escrowed { holder, ttl_ms: held.ttl_ms.min(RESERVATION_TTL_MAX_MS) }),
        }
    }

    /// The event that sells a reservation, or a part of it.
    pub fn to_confirm(&self, request: &Confirm) -> Result<QuotaEventKind, RequestRejection> {
        self.is_held()?;
        let units = match &request.lines {
            Some(requested) => part_of(&self.lines, requested)?,
            None => self.lines.iter().map(|line| line.held).collect(),
        };
        let sold = self.lines.iter().zip(units).map(|(line, units)| line.confirmed + units);
        let (id, reference) = (request.id.clone(), request.reference.clone());
        Ok(QuotaEventKind::Confirmed { id, sold: sold.collect(), reference })
    }

    /// Returns an error unless the reservation still holds units.
    pub fn is_held(&self) -> Result<(), RequestRejection> {
        if self.status == ReservationStatus::Held {
            Ok(())
        } else {
            Err(RequestRejection::Ended(self.status))
        }
    }

    /// Applies an event that the holder reported. `at` is the time by the holder's clock.
    pub fn apply_event(&mut self, what: &QuotaEventKind, at: Millis) {
        let at = at.min(TIME_MAX);
        let ends = match what {
            QuotaEventKind::Opened | QuotaEventKind::Held(_) | QuotaEventKind::Returned { .. } => {
                return;
            }
            QuotaEventKind::Confirmed { sold, reference, .. } => {
                for (line, sold) in self.lines.iter_mut().zip(sold) {
                    let units = sold.saturating_sub(line.confirmed).min(line.held).max(0);
                    (line.held, line.confirmed) = (line.held - units, line.confirmed + units);
                }
                self.reference = reference.clone().or_else(|| self.reference.take());
                self.lines.iter().all(|line| line.held == 0).then_some(ReservationStatus::Confirmed)
            }
            QuotaEventKind::Released(_) => Some(ReservationStatus::Released),
            QuotaEventKind::Expired(_) => Some(ReservationStatus::Expired),
            QuotaEventKind::Extended(_, ttl_ms) => {
                self.expires = at.saturating_add(*ttl_ms).min(TIME_MAX);
                if let Some(escrow) = &mut self.escrow {
                    escrow.ttl_ms = (*ttl_ms).min(RESERVATION_TTL_MAX_MS);
                }
                None
            }
        };
        if self.status == ReservationStatus::Held
            && let Some(status) = ends
        {
            self.lines.iter_mut().for_each(|line| line.held = 0);
            (self.status, self.ended) = (status, Some(at));
        }
    }
}
