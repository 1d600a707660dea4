//! The quota journal: events of this node that its replica does not contain yet, and the reservations that it manages.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use state::stock::escrow::Holder;
use state::stock::escrow::events::{QuotaEvent, QuotaEventKind};
use state::stock::reservation::{Reservation, ReservationStatus};
use state::{Key, State};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::planted::{self, Bug};

/// Most keys of requests that were sent to the cluster.
const AWAY_MAX: usize = 10_000;

pub(super) struct QuotaJournal {
    holder: Holder,
    /// The newest serial that was assigned. Never below `settled`.
    issued: u64,
    /// The newest serial that this replica was seen to contain.
    settled: u64,
    /// The events between the two, in order.
    pending: VecDeque<PendingEvent>,
    /// The units that these events take from quotas, by SKU and location.
    taken: BTreeMap<String, BTreeMap<String, i64>>,
    /// Reservations that this node manages, and those that ended while the replica does not know it yet.
    live: BTreeMap<String, Live>,
    /// When the reservations end.
    ends: BTreeSet<(Instant, String)>,
    /// The idempotency keys of pending events, with their serials.
    keys: BTreeMap<Key, u64>,
    /// Keys of requests that were sent to the cluster. This node must not answer them by itself.
    away: BTreeSet<Key>,
}

struct PendingEvent {
    event: QuotaEvent,
    /// The answer to the client. Unknown for events that were read back from the disk.
    response: Option<Reservation>,
    /// True once the event is on this node's disk.
    durable: bool,
    /// Wake the clients that wait for that.
    waiters: Vec<oneshot::Sender<()>>,
}

struct Live {
    reservation: Reservation,
    /// The serial of the newest event about it.
    last: u64,
    ends: Instant,
}

/// The earlier answer to a key.
pub(super) struct EarlierResponse {
    pub(super) body: Key,
    pub(super) id: String,
    pub(super) reservation: Reservation,
    /// Reports when the answer is durable.
    pub(super) durable: oneshot::Receiver<()>,
}

impl QuotaJournal {
    /// Restores the journal from the inbox. All held reservations start their time again at `now`: late is safe, early
    /// is not.
    pub(super) fn new(
        holder: Holder,
        issued: u64,
        mut events: Vec<QuotaEvent>,
        now: Instant,
    ) -> Self {
        let mut journal = Self {
            holder,
            issued: 0,
            settled: 0,
            pending: VecDeque::new(),
            taken: BTreeMap::new(),
            live: BTreeMap::new(),
            ends: BTreeSet::new(),
            keys: BTreeMap::new(),
            away: BTreeSet::new(),
        };
        events.retain(|event| event.holder == holder);
        events.sort_by_key(|event| event.serial);
        events.dedup_by_key(|event| event.serial);
        for event in events {
            let (serial, at, what) = (event.serial, event.at, event.what.clone());
            journal.push(event);
            journal.written(serial, true);
            let id = what.id().unwrap_or_default();
            let reservation = match &what {
                QuotaEventKind::Held(held) => Some(Reservation::of(holder, held, at)),
                _ => journal.live.get(id).map(|live| live.reservation.clone()),
            };
            if let Some(mut reservation) = reservation {
                reservation.apply_event(&what, at);
                journal.record(id, reservation, now);
            }
        }
        journal.issued = journal.issued.max(issued);
        journal
    }

    pub(super) const fn next_serial(&self) -> u64 {
        self.issued + 1
    }

    /// Returns true if the replica lacks an event.
    pub(super) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The units of a quota that are taken by events which the replica lacks.
    pub(super) fn taken(&self, sku: &str, location: &str) -> i64 {
        if planted::has(Bug::SpentIsLeft) {
            return 0;
        }
        self.taken.get(sku).and_then(|by_location| by_location.get(location)).copied().unwrap_or(0)
    }

    /// The units of all quotas that are taken by such events.
    pub(super) fn all_taken(&self) -> i64 {
        self.taken.values().flat_map(BTreeMap::values).sum()
    }

    pub(super) fn send_away(&mut self, key: Key) {
        if self.away.len() >= AWAY_MAX {
            self.away.pop_first();
        }
        self.away.insert(key);
    }

    pub(super) fn is_away(&self, key: Option<(Key, Key)>) -> bool {
        key.is_some_and(|(key, _)| self.away.contains(&key))
    }

    /// Drops the events that the replica contains by now. Returns true if the journal is complete. If an event is
    /// neither in the replica nor in the inbox, it is unknown what is left of the quotas.
    pub(super) fn settle(&mut self, state: &State) -> bool {
        let status = state.data().escrow.holders().get(&self.holder);
        let serial = status.map_or(0, |standing| standing.serial);
        if serial < self.settled {
            return false;
        }
        self.settled = serial;
        self.issued = self.issued.max(serial);
        while self.pending.front().is_some_and(|first| first.event.serial <= serial) {
            let Some(event) = self.pending.pop_front() else { break };
            self.strike_out(&event.event);
            for waiter in event.waiters {
                // A committed event is also durable.
                let _ = waiter.send(());
            }
        }
        u64::try_from(self.pending.len()) == Ok(self.issued - self.settled)
    }

    fn strike_out(&mut self, event: &QuotaEvent) {
        for (sku, location, units) in event.what.takes() {
            let Some(by_location) = self.taken.get_mut(sku) else { continue };
            if let Some(sum) = by_location.get_mut(location) {
                *sum -= units;
                if *sum == 0 {
                    by_location.remove(location);
                }
            }
            if by_location.is_empty() {
                self.taken.remove(sku);
            }
        }
        if let Some((key, _)) = event.idempotency
            && self.keys.get(&key) == Some(&event.serial)
        {
            self.keys.remove(&key);
        }
        let Some(id) = event.what.id() else { return };
        let over = |live: &Live| live.last <= event.serial && live.reservation.is_held().is_err();
        if self.live.get(id).is_some_and(over) {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: &str) {
        if let Some(live) = self.live.remove(id) {
            self.ends.remove(&(live.ends, id.to_string()));
        }
    }

    /// Adds an event with its serial. The receiver reports when it is durable.
    pub(super) fn push(&mut self, event: QuotaEvent) -> oneshot::Receiver<()> {
        self.issued = event.serial;
        for (sku, location, units) in event.what.takes() {
            let by_location = self.taken.entry(sku.to_string()).or_default();
            *by_location.entry(location.to_string()).or_default() += units;
        }
        if let Some((key, _)) = event.idempotency {
            self.keys.insert(key, event.serial);
        }
        let (waiter, durable) = oneshot::channel();
        let waiters = vec![waiter];
        self.pending.push_back(PendingEvent { event, response: None, durable: false, waiters });
        durable
    }

    fn position(&self, serial: u64) -> Option<usize> {
        self.pending.binary_search_by_key(&serial, |pending| pending.event.serial).ok()
    }

    /// Records whether an event was written to the disk.
    pub(super) fn written(&mut self, serial: u64, durable: bool) {
        let at = self.position(serial);
        let Some(pending) = at.and_then(|at| self.pending.get_mut(at)) else { return };
        pending.durable = durable;
        for waiter in std::mem::take(&mut pending.waiters) {
            if durable {
                // A client that has hung up will retry.
                let _ = waiter.send(());
            }
        }
    }

    /// Records a reservation as it is after the newest event. Returns true if it now ends before all others.
    pub(super) fn record(&mut self, id: &str, reservation: Reservation, now: Instant) -> bool {
        let newest = self.pending.back_mut().filter(|pending| pending.event.what.id() == Some(id));
        let (mut last, mut anew) = (self.settled, true);
        if let Some(pending) = newest {
            pending.response = Some(reservation.clone());
            last = pending.event.serial;
            anew = matches!(
                pending.event.what,
                QuotaEventKind::Held(_) | QuotaEventKind::Extended(..)
            );
        }
        let before = self.live.get(id).map(|live| live.ends);
        self.forget(id);
        let ttl = reservation.escrow.map_or(0, |escrow| escrow.ttl_ms);
        let ends = match before {
            Some(before) if !anew => before,
            _ => now + Duration::from_millis(ttl),
        };
        let first = self.ends.first().is_none_or(|(first, _)| ends < *first);
        if reservation.status == ReservationStatus::Held {
            self.ends.insert((ends, id.to_string()));
        }
        self.live.insert(id.to_string(), Live { reservation, last, ends });
        first
    }

    /// A reservation that this node manages. `None` if the cluster has taken it over.
    pub(super) fn reservation(
        &mut self,
        state: &State,
        id: &str,
        now: Instant,
    ) -> Option<&Reservation> {
        if let Some(reservation) = state.data().reservations.get(id) {
            if reservation.escrow.is_none_or(|escrow| escrow.holder != self.holder) {
                self.forget(id);
                return None;
            }
            if !self.live.contains_key(id) && reservation.status == ReservationStatus::Held {
                self.take_in(id, reservation.clone(), now);
            }
        } else if self.live.get(id).is_some_and(|live| live.last <= self.settled) {
            // It ended elsewhere, so long ago that the cluster has forgotten it.
            self.forget(id);
        }
        self.held(id)
    }

    /// The reservation as [`reservation`](Self::reservation) last found it.
    pub(super) fn held(&self, id: &str) -> Option<&Reservation> {
        self.live.get(id).map(|live| &live.reservation)
    }

    /// Takes over a reservation from the replica, and applies the events since.
    fn take_in(&mut self, id: &str, mut reservation: Reservation, now: Instant) {
        let mut last = self.settled;
        for pending in self.pending.iter().filter(|p| p.event.what.id() == Some(id)) {
            reservation.apply_event(&pending.event.what, pending.event.at);
            last = pending.event.serial;
        }
        let ttl = reservation.escrow.map_or(0, |escrow| escrow.ttl_ms);
        let ends = now + Duration::from_millis(ttl);
        if reservation.status == ReservationStatus::Held {
            self.ends.insert((ends, id.to_string()));
        }
        self.live.insert(id.to_string(), Live { reservation, last, ends });
    }

    /// Takes over all reservations that the replica assigns to this node.
    pub(super) fn take_over(&mut self, state: &State, now: Instant) {
        let holder = self.holder;
        let own = state.escrowed().range((holder, String::new())..);
        for (_, id) in own.take_while(|(candidate, _)| *candidate == holder) {
            if !self.live.contains_key(id) {
                self.reservation(state, id, now);
            }
        }
    }

    /// The ids of the reservations whose time is over and that this node still manages.
    pub(super) fn over(&mut self, state: &State, now: Instant) -> Vec<String> {
        let over = self.ends.iter().take_while(|(ends, _)| *ends <= now);
        let over: Vec<String> = over.map(|(_, id)| id.clone()).collect();
        let held = |id: &String| {
            self.reservation(state, id, now)
                .is_some_and(|reservation| reservation.is_held().is_ok())
        };
        over.into_iter().filter(held).collect()
    }

    /// When the next reservation ends.
    pub(super) fn next_end(&self) -> Option<Instant> {
        self.ends.first().map(|(ends, _)| *ends)
    }

    /// The earlier answer to a key, if the replica lacks its event.
    pub(super) fn before(
        &mut self,
        state: &State,
        key: &Key,
        now: Instant,
    ) -> Option<EarlierResponse> {
        let serial = *self.keys.get(key)?;
        let at = self.position(serial)?;
        let event = &self.pending.get(at)?.event;
        let (id, (_, body)) = (event.what.id()?.to_string(), event.idempotency?);
        let response = self.pending.get(at)?.response.clone();
        let reservation = match response {
            Some(response) => response,
            None => self.reservation(state, &id, now)?.clone(),
        };
        let (waiter, durable) = oneshot::channel();
        let pending = self.pending.get_mut(at)?;
        if pending.durable {
            // The receiver still exists, just below.
            let _ = waiter.send(());
        } else {
            pending.waiters.push(waiter);
        }
        Some(EarlierResponse { body, id, reservation, durable })
    }
}

#[cfg(test)]
mod tests;
