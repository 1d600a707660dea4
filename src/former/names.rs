//! Names: the SKUs behind the channels' own ids.
//!
//! An id is either *set* (through the API, or by an import) or *learned* from a payload that names both id and SKU. A
//! set id counts before the SKU in a payload, and that counts before a learned id.

use alloc::collections::VecDeque;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::buckets::BucketsV1;
use crate::command::MovedV1;
use crate::order::{LineV1, OrderV1};
use crate::{Id, Millis, limits};

/// The SKU behind one id of a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameV1 {
    /// The SKU.
    pub sku: Id,
    /// The source of that.
    pub source: SourceV1,
}

/// The source of an id's SKU.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SourceV1 {
    /// A person set it.
    Set,
    /// A payload named it at this time of the channel's clock. A newer payload may name another SKU.
    Learned(Millis),
}

/// A channel, and the channel's own id.
pub type Listed = (Id, Id);

/// A booking that waits for a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WaiterV1 {
    /// Lines of this order.
    Order(Id),
    /// A movement, with the delivery that reported it and the dead letter that lists it.
    Movement {
        /// The movement.
        moved: MovedV1,
        /// The delivery's id.
        delivery: String,
        /// When it was received.
        received: Millis,
        /// The position of the dead letter.
        letter: (u64, u32),
    },
}

/// All names, and the bookings that wait for one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NamesV1 {
    known: BucketsV1<Listed, NameV1>,
    waiting: BucketsV1<Listed, VecDeque<WaiterV1>>,
    /// Ids that have a name by now, and whose waiters are still being booked.
    ready: Vec<Listed>,
    waiters: usize,
}

impl NamesV1 {
    /// The names.
    #[must_use]
    pub const fn names(&self) -> &BucketsV1<Listed, NameV1> {
        &self.known
    }

    /// The SKU of an item that a payload names by id, by SKU or by both; `None` if it is not known yet.
    #[must_use]
    pub fn resolve(
        &self,
        channel: &str,
        listing: Option<&str>,
        sku: Option<&str>,
    ) -> Option<String> {
        let name = |id: &str| self.known.get(&(channel.into(), id.into()));
        let listed = listing.and_then(name);
        let set = |name: &&NameV1| name.source == SourceV1::Set;
        let set = listed.filter(set).or_else(|| sku.and_then(name).filter(set));
        let sku = set.map(|name| name.sku.as_str()).or(sku);
        sku.or_else(|| listed.map(|name| name.sku.as_str())).map(ToString::to_string)
    }

    /// Returns true if an id stands for this SKU or for none.
    pub(crate) fn is_of(&self, channel: &str, id: &str, sku: &str) -> bool {
        self.known.get(&(channel.into(), id.into())).is_none_or(|name| name.sku == sku)
    }

    /// Sets the SKU of an id, because a person said so.
    pub(crate) fn set(&mut self, listed: Listed, sku: &str) {
        self.put(listed, NameV1 { sku: sku.into(), source: SourceV1::Set });
    }

    /// Forgets the SKU of an id, if it was this one.
    pub(crate) fn unset(&mut self, listed: &Listed, sku: &str) {
        if self.known.get(listed).is_some_and(|name| name.sku == sku) {
            self.known.remove(listed);
            self.ready.retain(|ready| ready != listed);
        }
    }

    /// Learns the SKU of an id from a payload. A set SKU stays. Of two payloads the newer one counts, and of two with
    /// one time the greater SKU, so that the order of arrival does not.
    pub(crate) fn learn(&mut self, listed: Listed, sku: &str, version: Millis) {
        let newer = |name: &NameV1| match name.source {
            SourceV1::Set => false,
            SourceV1::Learned(known) => (version, sku) > (known, name.sku.as_str()),
        };
        let known = self.known.get(&listed);
        let room = self.known.len() < limits::NAMES_MAX;
        if known.map_or(room, newer) {
            self.put(listed, NameV1 { sku: sku.into(), source: SourceV1::Learned(version) });
        }
    }

    fn put(&mut self, listed: Listed, name: NameV1) {
        if self.waiting.get(&listed).is_some() && !self.ready.contains(&listed) {
            self.ready.push(listed.clone());
        }
        self.known.insert(listed, name);
    }

    /// Lets a booking wait for a name. Returns false if too many wait already; then it is not noted.
    pub(crate) fn wait(&mut self, listed: Listed, waiter: WaiterV1) -> bool {
        let room = self.waiters < limits::WAITING_MAX;
        if room {
            self.waiters += 1;
            self.waiting.entry(listed).push_back(waiter);
        }
        room
    }

    /// Lets a line of an order wait only while it would move stock, so that closed lines leave their room to open ones.
    pub(crate) fn note(&mut self, (channel, order): &(Id, Id), line: &mut LineV1, moves: bool) {
        let Some(listing) = line.listing.as_deref().filter(|_| moves != line.noted) else { return };
        let listed = (channel.clone(), listing.into());
        let waiter = WaiterV1::Order(order.clone());
        if moves {
            line.noted = self.wait(listed, waiter);
        } else {
            line.noted = false;
            self.wait_no_more(&listed, &waiter);
        }
    }

    /// Searches from the end, because the waiter was mostly added last: a closed order's image comes right before its
    /// shipments.
    fn wait_no_more(&mut self, listed: &Listed, waiter: &WaiterV1) {
        let Some(waiting) = self.waiting.get_mut(listed) else { return };
        let Some(place) = waiting.iter().rposition(|known| known == waiter) else { return };
        waiting.remove(place);
        self.waiters = self.waiters.saturating_sub(1);
        if waiting.is_empty() {
            self.waiting.remove(listed);
        }
    }

    /// Removes the waiters of an order that is forgotten.
    pub(crate) fn forget(&mut self, (channel, id): &(Id, Id), order: &OrderV1) {
        for line in order.lines.values().filter(|line| line.noted) {
            let Some(listing) = &line.listing else { continue };
            let listed = (channel.clone(), listing.as_str().into());
            let Some(waiting) = self.waiting.get_mut(&listed) else { continue };
            let before = waiting.len();
            waiting.retain(|waiter| !matches!(waiter, WaiterV1::Order(known) if known == id));
            self.waiters = self.waiters.saturating_sub(before - waiting.len());
            if waiting.is_empty() {
                self.waiting.remove(&listed);
            }
        }
    }

    /// Takes the oldest waiter of an id that has its name now.
    pub(crate) fn next_ready(&mut self) -> Option<(Listed, WaiterV1)> {
        loop {
            let listed = self.ready.last()?.clone();
            let waiter = self.waiting.get_mut(&listed).and_then(VecDeque::pop_front);
            if self.waiting.get(&listed).is_none_or(VecDeque::is_empty) {
                self.waiting.remove(&listed);
                self.ready.pop();
            }
            if let Some(waiter) = waiter {
                self.waiters = self.waiters.saturating_sub(1);
                return Some((listed, waiter));
            }
        }
    }
}
