//! The view of senders and clients: what they sent, how it was answered, and what they were granted.

use std::collections::{BTreeMap, BTreeSet};

use super::truth::LineId;

/// One delivery, after all its attempts.
#[derive(Clone, Debug, Default)]
pub(super) struct SentDelivery {
    pub(super) channel: String,
    /// True if it was answered 200 at least once.
    pub(super) promised: bool,
    /// True if a node may have accepted it.
    pub(super) possible: bool,
    /// The nodes whose disks alone keep the promise.
    pub(super) kept_by: BTreeSet<usize>,
    /// The order line that only this delivery reports.
    pub(super) line: Option<LineId>,
}

/// A moment in both times.
#[derive(Clone, Copy, Debug)]
pub(super) struct SimMoment {
    /// Cluster time.
    pub(super) agreed: u64,
    /// True time.
    pub(super) truly: u64,
}

/// Units that a client was granted.
#[derive(Clone, Debug)]
pub(super) struct SimReservation {
    /// Units of the SKU that only reservations take.
    pub(super) units: i64,
    /// Those of them that were sold.
    pub(super) sold: i64,
    /// Cluster time until which the rest is held.
    pub(super) expires: u64,
    /// True time until which it must be held, whatever clocks show.
    pub(super) least: u64,
    /// True if the rest may have been released.
    pub(super) gone: bool,
}

impl SimReservation {
    /// Returns true if its time may be over.
    pub(super) const fn ends(&self, now: SimMoment) -> bool {
        self.gone || self.expires <= now.agreed && self.least <= now.truly
    }

    /// Units that are certainly held or sold.
    const fn taken(&self, now: SimMoment) -> i64 {
        if self.ends(now) { self.sold } else { self.units }
    }
}

#[derive(Default)]
pub(super) struct SimJournal {
    /// By the delivery's id.
    pub(super) sent: BTreeMap<String, SentDelivery>,
    /// Movements that were requested and applied, by the request's id: SKU and units.
    pub(super) moved: BTreeMap<String, (&'static str, i64)>,
    /// By the reservation's id.
    pub(super) held: BTreeMap<String, SimReservation>,
    /// Units that may have been received, of the SKU that only reservations take.
    pub(super) received: i64,
    /// Sold units of reservations that have ended.
    ended: i64,
    serial: u64,
}

impl SimJournal {
    /// A new number.
    pub(super) fn serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// Units that are certainly held or sold, of the SKU that only reservations take.
    pub(super) fn taken(&self, now: SimMoment) -> i64 {
        self.ended + self.held.values().map(|held| held.taken(now)).sum::<i64>()
    }

    /// Records that a node's disk is destroyed. Promises of this node alone that are not committed are void.
    pub(super) fn disk_lost(&mut self, n: usize, is_agreed: impl Fn(&str) -> bool) {
        for (id, sent) in &mut self.sent {
            if sent.kept_by.contains(&n) && !is_agreed(id) {
                sent.kept_by.remove(&n);
                sent.promised = !sent.kept_by.is_empty();
            }
        }
    }

    /// Records that units of a reservation were sold.
    pub(super) fn sold(&mut self, id: &str, units: i64) {
        match self.held.get_mut(id) {
            Some(held) => held.sold += units,
            None => self.ended += units,
        }
    }

    /// Forgets reservations that ended long ago.
    pub(super) fn forget(&mut self, now: SimMoment) {
        let ended = &mut self.ended;
        self.held.retain(|_, held| {
            let ends = held.ends(now);
            *ended += if ends { held.sold } else { 0 };
            !ends
        });
    }
}
