//! Finds orders among millions: the open ones, and those that name the number of another order.
//!
//! The index is derived from the orders. It holds hashes only, so a caller checks each order that it finds.
//!
//! A *rank* is the hash of an order's id, by which the order can be looked up. A *copy* repeats
//! another channel's order, and both are one *sale*. A *sum* is a list of locations that a channel
//! sees as one *site*; an order there *draws* its units from these locations.

use alloc::collections::BTreeSet;

use records::order::drawn::DrawnUnits;
use records::order::{Order, OrderId};

use crate::Packed;
use crate::collections::buckets::{Buckets, hash_of, rank_of};
use crate::collections::ranks::{Member, RankIndex};

/// A set of orders that the index lists.
#[derive(Clone, Copy, Debug)]
pub enum OrderSet<'a> {
    /// Orders with units that are neither shipped nor cancelled.
    Open,
    /// Orders with open units of this SKU, also as a component of a kit.
    OpenOf(&'a str),
    /// Orders with an open line that names its item by this id of its channel.
    OpenListed(&'a str),
    /// Orders with a line of this SKU or item id that commits nothing in the ledger, and that its channel has not shipped:
    /// a copy, or a line that a person closed. The SKU may have been renamed since.
    OpenAtChannel(&'a str),
    /// Orders that have had this number, that people know by it, or that name it as their original's.
    Naming(&'a str),
    /// Orders whose delivery in an ERP is due.
    Undelivered,
    /// Orders whose delivery waits for a person.
    DeliveryWaits,
    /// Orders that [differ from their copies](Order::differs_from_copies).
    Differing,
    /// Orders with a [one-sided](Order::one_sided) shipment or cancellation.
    OneSided,
    /// Orders with copies and a [pending shipment](Order::pending_shipments) of this SKU.
    PendingOf(&'a str),
    /// Orders that have shipped this SKU, and whose delivery is due or waits. The SKU may have been renamed since.
    UndeliveredOf(&'a str),
    /// Orders with committed units that a sum of a channel has drawn from a location.
    Drawn {
        channel: &'a str,
        /// The site of the sum.
        site: &'a str,
        /// The SKU of the line, or one of its components.
        sku: &'a str,
        location: &'a str,
    },
    /// The same orders, of any sum of the channel and any SKU.
    DrawnFrom { channel: &'a str, location: &'a str },
    /// Copies with an open line at a sum whose units another order of their sale has committed.
    IdleCopies {
        channel: &'a str,
        /// The site of the sum.
        site: &'a str,
        /// The SKU of the line, or one of its components.
        sku: &'a str,
    },
}

impl OrderSet<'_> {
    fn hash(self) -> u64 {
        hash_of(&match self {
            Self::Open => (0_u32, ""),
            Self::OpenOf(sku) => (1, sku),
            Self::OpenListed(id) => (2, id),
            Self::Naming(number) => (3, number),
            Self::Undelivered => (4, ""),
            Self::DeliveryWaits => (5, ""),
            Self::Differing => (6, ""),
            Self::OneSided => (7, ""),
            Self::OpenAtChannel(name) => (8, name),
            Self::PendingOf(sku) => (9, sku),
            Self::UndeliveredOf(sku) => (10, sku),
            Self::Drawn { channel, site, sku, location } => {
                return hash_of(&[channel, site, sku, location]);
            }
            Self::IdleCopies { channel, site, sku } => return hash_of(&[channel, site, sku]),
            Self::DrawnFrom { channel, location } => return hash_of(&[channel, location]),
        })
    }
}

/// The index: hashes of sets, each with the [ranks](crate::collections::buckets::Buckets::ranked) of its orders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OrderIndex(RankIndex);

impl OrderIndex {
    /// Derives the index.
    #[must_use]
    pub fn of(orders: &Buckets<OrderId, Packed<Order>>) -> Self {
        let entries = orders.iter().flat_map(|(order_id, order)| {
            let rank = rank_of(order_id);
            sets(&order_id.channel, &order.get()).into_iter().map(move |set| Member { set, rank })
        });
        Self(entries.collect())
    }

    /// The ranks of the orders in a set, in ascending order, after a rank.
    pub fn ranks(
        &self,
        set: OrderSet<'_>,
        after: Option<u64>,
    ) -> impl Iterator<Item = u64> + use<'_> {
        self.0.ranks(set.hash(), after)
    }

    /// Notes that an order was added, changed or removed.
    pub(crate) fn change(
        &mut self,
        order_id: &OrderId,
        before: Option<&Order>,
        after: Option<&Order>,
    ) {
        let [before, after] = [before, after]
            .map(|order| order.map(|order| sets(&order_id.channel, order)).unwrap_or_default());
        let rank = rank_of(order_id);
        for &set in before.difference(&after) {
            self.0.remove(Member { set, rank });
        }
        for &set in after.difference(&before) {
            self.0.insert(Member { set, rank });
        }
    }
}

/// The hashes of the sets to which an order belongs.
fn sets(channel: &str, order: &Order) -> BTreeSet<u64> {
    let numbers = order.originals.iter().map(|number| &number.number).chain(&order.previous_number);
    let numbers = numbers.chain(&order.name);
    let mut sets: BTreeSet<u64> = numbers.map(|number| OrderSet::Naming(number).hash()).collect();
    sets.extend(order.differs_from_copies.then(|| OrderSet::Differing.hash()));
    sets.extend(order.one_sided().map(|_| OrderSet::OneSided.hash()));
    let pending = order.pending_shipments.iter().filter(|_| !order.same_sale.is_empty());
    sets.extend(pending.map(|shipment| OrderSet::PendingOf(&shipment.sku).hash()));
    if let Some(delivery) = &order.delivery {
        sets.extend(delivery.is_due().then(|| OrderSet::Undelivered.hash()));
        sets.extend(delivery.waits.as_ref().map(|_| OrderSet::DeliveryWaits.hash()));
        if delivery.is_due() || delivery.waits.is_some() {
            let shipped = delivery.due.iter().filter(|line| line.shipped > 0);
            sets.extend(shipped.map(|line| OrderSet::UndeliveredOf(&line.sku).hash()));
        }
    }
    for line in order.lines.values().filter(|line| line.open(order.complete_version) > 0) {
        let skus = line.sku.iter().chain(line.parts.iter().map(|(part, _)| part));
        let ids = line.listing.iter().chain(&line.own_sku).map(|id| OrderSet::OpenListed(id));
        let all = skus.map(|sku| OrderSet::OpenOf(sku)).chain(ids).chain([OrderSet::Open]);
        sets.extend(all.map(OrderSet::hash));
    }
    for (id, line) in &order.lines {
        let skus = || line.sku.iter().chain(line.parts.iter().map(|(part, _)| part));
        let drawn = order.places.get(id).into_iter().flat_map(|places| &places.drawn);
        for DrawnUnits { site, location, .. } in drawn.filter(|other| other.units.committed > 0) {
            let all = skus().map(|sku| OrderSet::Drawn { channel, site, sku, location });
            let from = line.sku.as_ref().map(|_| OrderSet::DrawnFrom { channel, location });
            sets.extend(all.chain(from).map(OrderSet::hash));
        }
        let version = order.complete_version;
        if line.part.is_some() && line.open(version) == 0 && line.implied(version).net().0 > 0 {
            let names = line.sku.iter().chain(&line.listing);
            sets.extend(names.map(|name| OrderSet::OpenAtChannel(name).hash()));
        }
        if order.is_idle_copy(id) {
            let site = &line.location;
            sets.extend(skus().map(|sku| OrderSet::IdleCopies { channel, site, sku }.hash()));
        }
    }
    sets
}
