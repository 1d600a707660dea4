//! Names: the SKUs behind the channels' own ids.
//!
//! An order line or a movement whose id has no SKU yet cannot be *booked* (recorded in the ledger).
//! It is queued here as a *waiter* until the id gets one.
//!
//! An id is *set* by a person, *linked* by the [catalogue](crate::links::catalogue), or *learned* from a payload that names both
//! id and SKU. A set or linked id is *firm*. It wins over the SKU in a payload, and that SKU over a learned id.

pub mod spellings;
pub mod table;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::movement::StockMove;

use crate::collections::buckets::Buckets;
use crate::links::names::spellings::Spellings;
use crate::links::names::table::NameTable;
use crate::order::{Order, OrderId, OrderLine};
use crate::skus::renames::Renames;
use crate::{Id, Millis, limits};

/// The SKU behind one id of a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedSku {
    /// The SKU. It is the first field, which the table searches in place.
    pub sku: Id,
    pub source: NameSource,
}

impl NamedSku {
    const fn is_firm(&self) -> bool {
        !matches!(self.source, NameSource::Learned(_))
    }
}

/// The source of an id's SKU.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameSource {
    /// A person set it.
    Set,
    /// A payload named it at this time of the channel's clock. A newer payload may name another SKU.
    Learned(Millis),
    /// The catalogue linked it.
    Linked,
}

/// Identifies an item of a channel's catalogue, whether or not it is linked to a SKU.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ItemId {
    /// The name of its channel.
    pub channel: Id,
    /// The id that the channel gave it.
    pub id: Id,
}

impl ItemId {
    pub fn new(channel: impl Into<Id>, id: impl Into<Id>) -> Self {
        Self { channel: channel.into(), id: id.into() }
    }
}

/// A booking that waits for a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Waiter {
    /// Lines of this order.
    Order(Id),
    /// A movement, with the delivery that reported it and the dead letter that lists it.
    Movement {
        moved: StockMove,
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
pub struct Names {
    /// The SKU of each id.
    pub table: NameTable,
    waiting: Buckets<ItemId, VecDeque<Waiter>>,
    /// Ids that have a name by now, and whose waiters are still being booked.
    ready: Vec<ItemId>,
    /// The number of all waiting bookings.
    pub waiters: usize,
    /// SKUs with spaces around them, which releases up to 0.2 have stored, by their trimmed name. Also those with
    /// HTML entities, by their decoded name.
    #[serde(with = "formats::since_3")]
    pub spaced: BTreeMap<Id, SpacedSku>,
    /// The former names of SKUs.
    #[serde(with = "formats::since_3")]
    pub renames: Renames,
    /// The spellings of SKUs, former ones included.
    #[serde(with = "formats::since_4")]
    pub skus: Spellings,
    /// The spellings of locations.
    #[serde(with = "formats::since_4")]
    pub locations: Spellings,
}

/// A stored SKU with spaces around it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpacedSku {
    pub sku: Id,
    /// True if its trimmed name is a SKU too. Otherwise that name stands for it.
    pub has_twin: bool,
}

/// Returns true if the text has only ASCII digits, or is empty.
#[must_use]
pub fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

impl Names {
    /// The SKU of each id.
    #[must_use]
    pub const fn names(&self) -> &NameTable {
        &self.table
    }

    /// Waiting bookings, by id.
    #[must_use]
    pub const fn waiting(&self) -> &Buckets<ItemId, VecDeque<Waiter>> {
        &self.waiting
    }

    /// Ids whose waiters are being booked.
    #[must_use]
    pub const fn ready(&self) -> &Vec<ItemId> {
        &self.ready
    }

    /// The SKU of an item that a payload names by id, by SKU or by both; `None` if it is not known yet.
    #[must_use]
    pub fn resolve(
        &self,
        channel: &str,
        listing: Option<&str>,
        sku: Option<&str>,
    ) -> Option<String> {
        let listed = listing.and_then(|id| self.table.get(channel, id));
        // Some channels use their SKUs as ids. Where ids are numbers, a SKU may be the id of another listing by chance.
        let as_id = |text: &str| {
            self.firm(channel, text)
                .filter(|name| !is_number(text) || name.source == NameSource::Set)
        };
        let set = listed.clone().filter(NamedSku::is_firm).or_else(|| sku.and_then(as_id));
        let reported = || sku.or_else(|| listed.as_ref().map(|name| name.sku.as_str()));
        set.map(|name| name.sku.into()).or_else(|| reported().map(|sku| self.stored(sku).into()))
    }

    /// The SKU of an id that is set or linked.
    #[must_use]
    pub fn firm(&self, channel: &str, id: &str) -> Option<NamedSku> {
        self.table.get(channel, id).filter(NamedSku::is_firm)
    }

    /// The stored SKUs with spaces around them, by their trimmed name.
    #[must_use]
    pub const fn spaced(&self) -> &BTreeMap<Id, SpacedSku> {
        &self.spaced
    }

    /// The SKU that a trimmed name stands for.
    #[must_use]
    pub fn stored<'a>(&'a self, name: &'a str) -> &'a str {
        let name = self.skus.find(name).unwrap_or(name);
        let spaced = self.spaced.get(name).filter(|spaced| !spaced.has_twin);
        self.renames.current(spaced.map_or(name, |spaced| &spaced.sku))
    }

    /// Lets all ids of a SKU stand for another.
    pub fn merge(&mut self, from: &Id, into: &Id) {
        for id in self.table.ids_of(from) {
            let Some(name) = self.table.get(&id.channel, &id.id) else { continue };
            self.table.put(&id, Some(&NamedSku { sku: into.clone(), ..name }));
        }
        self.spaced.get_mut(into).into_iter().for_each(|spaced| spaced.has_twin = true);
        self.spaced.retain(|_, spaced| !spaced.has_twin || spaced.sku != *from);
    }

    /// Returns true if an id stands for this SKU or for none.
    #[must_use]
    pub fn is_of(&self, channel: &str, id: &str, sku: &str) -> bool {
        self.table.get(channel, id).is_none_or(|name| name.sku == sku)
    }

    /// Sets or links the SKU of an id.
    pub fn set(&mut self, listed: &ItemId, sku: &str, source: NameSource) {
        self.put(listed, &NamedSku { sku: sku.into(), source });
    }

    /// Forgets the SKU of an id, if it was this one.
    pub fn unset(&mut self, listed: &ItemId, sku: &str) {
        if self.table.get(&listed.channel, &listed.id).is_some_and(|name| name.sku == sku) {
            self.table.put(listed, None);
            self.ready.retain(|ready| ready != listed);
        }
    }

    /// Learns the SKU of an id from a payload. A firm SKU stays. The newer of two payloads wins. If their times are
    /// equal, the greater SKU wins, so that the order of arrival does not matter.
    pub fn learn(&mut self, listed: &ItemId, sku: &str, version: Millis) {
        let newer = |name: NamedSku| match name.source {
            NameSource::Set | NameSource::Linked => false,
            NameSource::Learned(existing) => (version, sku) > (existing, name.sku.as_str()),
        };
        let named = self.table.get(&listed.channel, &listed.id);
        let room = self.table.len() < limits::NAMES_MAX;
        if named.map_or(room, newer) {
            self.put(listed, &NamedSku { sku: sku.into(), source: NameSource::Learned(version) });
        }
    }

    fn put(&mut self, listed: &ItemId, name: &NamedSku) {
        self.wake(listed);
        self.table.put(listed, Some(name));
    }

    /// Lets the bookings that wait for an id go on.
    pub fn wake(&mut self, listed: &ItemId) {
        if self.waiting.get(listed).is_some() && !self.ready.contains(listed) {
            self.ready.push(listed.clone());
        }
    }

    /// Returns true if all lines of another order can wait.
    #[must_use]
    pub const fn has_room(&self) -> bool {
        self.waiters + limits::ORDER_LINES_MAX < limits::WAITING_MAX
    }

    /// Lets a booking wait for a name. Returns false if too many wait already; then it is not noted.
    pub fn wait(&mut self, listed: ItemId, waiter: Waiter) -> bool {
        let room = self.waiters < limits::WAITING_MAX;
        if room {
            self.waiters += 1;
            self.waiting.entry(listed).push_back(waiter);
        }
        room
    }

    /// Queues waiters of an id that already has a SKU, so that the next commands record them.
    pub fn make_ready(&mut self, listed: &ItemId, waiters: impl Iterator<Item = Waiter>) {
        let before = self.waiters;
        for waiter in waiters {
            // These waiters leave within moments, so `WAITING_MAX` is not checked for them.
            self.waiters += 1;
            self.waiting.entry(listed.clone()).push_back(waiter);
        }
        if self.waiters > before && !self.ready.contains(listed) {
            self.ready.push(listed.clone());
        }
    }

    /// Keeps an order line among the waiters only while it would move stock, so that closed lines free their slots for
    /// open ones.
    pub fn record(
        &mut self,
        OrderId { channel, id: order }: &OrderId,
        line: &mut OrderLine,
        moves: bool,
    ) {
        if moves == line.awaits_name {
            return;
        }
        let Some(listing) = line.listing.as_deref() else { return };
        let listed = ItemId::new(channel.clone(), listing);
        let waiter = Waiter::Order(order.clone());
        if moves {
            line.awaits_name = self.wait(listed, waiter);
        } else {
            line.awaits_name = false;
            self.wait_no_more(&listed, &waiter);
        }
    }

    /// Searches from the end, because the waiter was mostly added last: a closed order's image comes right before its
    /// shipments.
    fn wait_no_more(&mut self, listed: &ItemId, waiter: &Waiter) {
        let Some(waiting) = self.waiting.get_mut(listed) else { return };
        let Some(position) = waiting.iter().rposition(|candidate| candidate == waiter) else {
            return;
        };
        waiting.remove(position);
        self.waiters = self.waiters.saturating_sub(1);
        if waiting.is_empty() {
            self.waiting.remove(listed);
        }
    }

    /// Removes the waiters of an order that is forgotten.
    pub fn forget(&mut self, OrderId { channel, id }: &OrderId, order: &Order) {
        for line in order.lines.values().filter(|line| line.awaits_name) {
            let Some(listing) = &line.listing else { continue };
            let listed = ItemId::new(channel.clone(), listing.as_str());
            let Some(waiting) = self.waiting.get_mut(&listed) else { continue };
            let before = waiting.len();
            waiting.retain(|waiter| !matches!(waiter, Waiter::Order(candidate) if candidate == id));
            self.waiters = self.waiters.saturating_sub(before - waiting.len());
            if waiting.is_empty() {
                self.waiting.remove(&listed);
            }
        }
    }

    /// Takes the oldest booking that waited for an id which has a SKU by now.
    pub fn next_ready(&mut self) -> Option<(ItemId, Waiter)> {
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
