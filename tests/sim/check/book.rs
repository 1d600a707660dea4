//! The view of senders and clients: what they sent, how it was answered, and what they were granted.

use std::collections::{BTreeMap, BTreeSet};

use super::truth::LineId;

/// One delivery, after all its attempts.
#[derive(Clone, Debug, Default)]
pub(crate) struct SentDelivery {
    pub(crate) channel: String,
    /// True if it was answered 200 at least once.
    pub(crate) promised: bool,
    /// True if a node may have accepted it.
    pub(crate) possible: bool,
    /// The nodes that answered 200 with the delivery only on their own disk.
    pub(crate) kept_by: BTreeSet<usize>,
    /// The order line that only this delivery reports.
    pub(crate) line: Option<LineId>,
}

/// A moment in cluster time and in true time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SimMoment {
    /// Cluster time.
    pub(crate) agreed: u64,
    /// True time.
    pub(crate) truly: u64,
}

/// Units that a client was granted.
#[derive(Clone, Debug)]
pub(crate) struct SimReservation {
    /// Units of the SKU that only reservations take.
    pub(crate) units: i64,
    /// Those of them that were sold.
    pub(crate) sold: i64,
    /// Cluster time until which the rest is held.
    pub(crate) expires: u64,
    /// True time until which it must be held, whatever clocks show.
    pub(crate) least: u64,
    /// True if the rest may have been released.
    pub(crate) gone: bool,
}

impl SimReservation {
    /// Returns true if its time may be over.
    pub(crate) const fn ends(&self, now: SimMoment) -> bool {
        self.gone || self.expires <= now.agreed && self.least <= now.truly
    }

    /// Units that are certainly held or sold.
    const fn taken(&self, now: SimMoment) -> i64 {
        if self.ends(now) { self.sold } else { self.units }
    }
}

#[derive(Default)]
pub(crate) struct SimJournal {
    /// By the delivery's id.
    pub(crate) sent: BTreeMap<String, SentDelivery>,
    /// Movements that were requested and applied, by the request's id: SKU and units.
    pub(crate) moved: BTreeMap<String, (&'static str, i64)>,
    /// By the reservation's id.
    pub(crate) held: BTreeMap<String, SimReservation>,
    /// Units that may have been received, of the SKU that only reservations take.
    pub(crate) received: i64,
    /// Sold units of reservations that have ended.
    ended: i64,
    serial: u64,
}

impl SimJournal {
    /// A new number.
    pub(crate) fn serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// Units that are certainly held or sold, of the SKU that only reservations take.
    pub(crate) fn taken(&self, now: SimMoment) -> i64 {
        self.ended + self.held.values().map(|held| held.taken(now)).sum::<i64>()
    }

    /// Records that a node's disk is destroyed. An uncommitted delivery that only this node stored no longer counts as
    /// promised.
    pub(crate) fn disk_lost(&mut self, n: usize, is_agreed: impl Fn(&str) -> bool) {
        for (id, sent) in &mut self.sent {
            if sent.kept_by.contains(&n) && !is_agreed(id) {
                sent.kept_by.remove(&n);
                sent.promised = !sent.kept_by.is_empty();
            }
        }
    }

    /// Records that units of a reservation were sold.
    pub(crate) fn sold(&mut self, id: &str, units: i64) {
        match self.held.get_mut(id) {
            Some(held) => held.sold += units,
            None => self.ended += units,
        }
    }

    /// Forgets reservations that ended long ago.
    pub(crate) fn forget(&mut self, now: SimMoment) {
        let ended = &mut self.ended;
        self.held.retain(|_, held| {
            let ends = held.ends(now);
            *ended += if ends { held.sold } else { 0 };
            !ends
        });
    }
}
