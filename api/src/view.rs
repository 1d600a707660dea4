//! The state as JSON, as the API shows it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use state::Data;
use state::allocation::Exposures;
use state::ledger::{Level, Movement};
use state::listing::ListingKey;
use utoipa::{IntoParams, ToSchema};

use super::{PAGE_DEFAULT, PAGE_MAX, Problem};
use base::clock::{now_ms, rfc3339};
use connectors::hex;
use node::leader::poisson::float;
use node::replica::history::Hash;

/// One page of a list.
#[derive(Serialize, ToSchema)]
pub(super) struct ListPage<T> {
    /// The items.
    pub(super) items: Vec<T>,
    /// Send this as `cursor` to get the next page. Null on the last page.
    pub(super) next: Option<String>,
}

/// Which page of a list.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Paging {
    /// Items a page: 100 if not given, at most 1000.
    limit: Option<usize>,
    /// `next` of the previous page.
    pub(super) cursor: Option<String>,
}

impl Paging {
    pub(super) fn limit(&self) -> usize {
        limit(self.limit)
    }
}

/// The number of items on a page, for the requested number.
pub(super) fn limit(asked: Option<usize>) -> usize {
    asked.unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX)
}

/// Parses the log index and the number in a cursor or an id.
pub(super) fn place<T: FromStr>(cursor: &str) -> Result<(u64, T), Problem> {
    let parts = cursor.split_once('.');
    let parts = parts.and_then(|(index, n)| Some((index.parse().ok()?, n.parse().ok()?)));
    parts.ok_or_else(no_cursor)
}

/// The error for an invalid cursor.
pub(super) fn no_cursor() -> Problem {
    Problem::bad_request("cursor: send `next` of the page before")
}

/// The first `limit` places after one, in order, and whether more follow.
pub(super) fn first<'a, T: Ord>(
    places: impl Iterator<Item = &'a T>,
    after: Option<&T>,
    limit: usize,
) -> (Vec<&'a T>, bool) {
    let mut first: BTreeSet<&T> = BTreeSet::new();
    for place in places.filter(|place| after.is_none_or(|after| *place > after)) {
        if first.len() > limit && first.last().is_some_and(|last| place > *last) {
            continue;
        }
        first.insert(place);
        if first.len() > limit + 1 {
            first.pop_last();
        }
    }
    let more = first.len() > limit;
    (first.into_iter().take(limit).collect(), more)
}

/// Quantities of one SKU.
#[derive(Serialize, ToSchema)]
pub(super) struct StockDetails {
    sku: String,
    #[serde(flatten)]
    total: UnitsByKind,
    /// The quantities at each location.
    locations: BTreeMap<String, UnitsByKind>,
    /// The parts of `escrowed` that each node may still reserve alone, by location and node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    quotas: BTreeMap<String, BTreeMap<u64, i64>>,
    /// The allocation, the pushes and the shown quantity of each channel.
    channels: BTreeMap<String, ListingDetails>,
    /// Further listings, if the SKU has several on a channel.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    more_listings: BTreeMap<String, Vec<ListingDetails>>,
    /// Units that were sold and are not there: `available` below zero, added up over all locations.
    shortfall: i64,
    /// Units that could be sold now and are not there: the difference between what all channels may still sell and what
    /// is available. This is the risk of shared stock.
    overlap: i64,
    as_of: AsOf,
}

/// Quantities, in whole units.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct UnitsByKind {
    on_hand: i64,
    committed: i64,
    reserved: i64,
    /// Units that are assigned to nodes as quotas and not reserved yet.
    escrowed: i64,
    incoming: i64,
    available: i64,
}

/// One listing of a SKU.
#[derive(Serialize, ToSchema)]
pub(super) struct ListingDetails {
    /// The channel's own id, if this is a further listing.
    #[serde(skip_serializing_if = "Option::is_none")]
    listing: Option<String>,
    allocated: i64,
    buffer: i64,
    available_to_sell: i64,
    desired: i64,
    sent: Option<i64>,
    confirmed: Option<i64>,
    observed: Option<i64>,
    /// The quantity that the channel shows, as far as known; null until the first reading.
    shown: Option<i64>,
    /// Since when it shows a wrong quantity; null while it is right.
    stale_since: Option<String>,
    /// When it must show the right quantity at the latest, if it does not yet.
    deadline: Option<String>,
    /// The most units that may still be sold from it without being known here yet; null until the first reading.
    exposure: Option<i64>,
    /// The share that it should have, if the SKU's stock is split.
    target: Option<i64>,
    /// Units sold an hour, as last measured.
    velocity_per_hour: f64,
    /// True if the listing was removed from the SKU. It is lowered to 0, and deleted once nothing can be sold from it.
    leaves: bool,
    /// True if nothing is pushed, because the channel showed units of a SKU that the ledger never counted.
    uncounted: bool,
    /// Why the channel takes no push, if it does not.
    fault: Option<String>,
    /// The quantity that would have been pushed last, if the channel is in shadow mode.
    shadow: Option<i64>,
}

/// How current a reading is.
#[derive(Serialize, ToSchema)]
pub(super) struct AsOf {
    /// Log index of the last command in this node's replica. For a past time: of the newest movement included.
    index: u64,
    /// Cluster time of that command. For a past time: the requested time.
    time: String,
    /// Age of the reading in milliseconds, not below zero: this node's clock minus `time`. It grows while nothing is
    /// committed.
    age_ms: u64,
}

impl AsOf {
    pub(super) fn new(index: u64, time: u64) -> Self {
        Self { index, time: rfc3339(time), age_ms: now_ms().saturating_sub(time) }
    }
}

/// One movement of the ledger.
#[derive(Serialize, ToSchema)]
pub(super) struct MovementDetails {
    index: u64,
    time: String,
    kind: &'static str,
    sku: String,
    quantity: i64,
    location: String,
    to_location: Option<String>,
    channel: Option<String>,
    /// The delivery that caused it, or the id of the request.
    delivery: String,
    reference: Option<String>,
    reason: Option<String>,
    occurred_at: Option<String>,
    /// The kit that was sold or moved, if this is a component of it.
    kit: Option<String>,
    /// Units on hand at the location after the movement.
    on_hand: i64,
    /// Units available at the location after the movement.
    available: i64,
    /// Its hash in the chain: SHA-256 of the previous hash and this movement.
    hash: String,
}

impl MovementDetails {
    pub(super) fn sku(&self) -> &str {
        &self.sku
    }

    pub(super) fn new(index: u64, movement: Movement, hash: &Hash) -> Self {
        Self {
            index,
            time: rfc3339(movement.time),
            kind: movement.kind.name(),
            sku: movement.sku,
            quantity: movement.quantity,
            location: movement.location,
            to_location: movement.to_location,
            channel: movement.channel,
            delivery: movement.cause,
            reference: movement.reference,
            reason: movement.reason,
            occurred_at: movement.occurred.map(rfc3339),
            kit: movement.kit.map(|(sku, _)| sku),
            on_hand: movement.on_hand,
            available: movement.available,
            hash: hex(hash),
        }
    }
}

impl UnitsByKind {
    /// The units that may still be sold.
    pub(super) const fn available(&self) -> i64 {
        self.available
    }

    /// The units that were sold and are not there.
    pub(super) fn shortfall(&self) -> i64 {
        (-self.available).max(0)
    }

    pub(super) fn of(level: &Level) -> Self {
        Self {
            on_hand: level.on_hand,
            committed: level.committed,
            reserved: level.reserved,
            escrowed: level.escrowed,
            incoming: level.incoming(),
            available: level.available(),
        }
    }

    const fn add(&mut self, other: &Self) {
        self.on_hand += other.on_hand;
        self.committed += other.committed;
        self.reserved += other.reserved;
        self.escrowed += other.escrowed;
        self.incoming += other.incoming;
        self.available += other.available;
    }
}

/// A SKU as a replica knows it that has applied the log through `index`.
pub(super) fn stock(data: &Data, index: u64, sku: &str) -> Option<StockDetails> {
    let locations = quantities(data, sku)?;
    let mut total = UnitsByKind::default();
    for quantities in locations.values() {
        total.add(quantities);
    }
    let mut exposures = Exposures::default();
    let mut channels: BTreeMap<String, ListingDetails> = BTreeMap::new();
    let mut more_listings: BTreeMap<String, Vec<ListingDetails>> = BTreeMap::new();
    for (key, known) in &data.stock.get(sku)?.listings {
        let Some(shown) = listing(data, (key, sku), known.get(), &mut exposures) else { continue };
        let channel = key.channel().to_string();
        match channels.entry(channel.clone()) {
            Entry::Vacant(first) => {
                first.insert(shown);
            }
            Entry::Occupied(mut first) if first.get().leaves && !shown.leaves => {
                more_listings.entry(channel).or_default().push(first.insert(shown));
            }
            Entry::Occupied(_) => more_listings.entry(channel).or_default().push(shown),
        }
    }
    let shortfall = locations.values().map(UnitsByKind::shortfall).sum();
    let as_of = AsOf::new(index, data.now);
    let quotas = quotas(data, sku);
    let overlap = data.overlap(sku);
    Some(StockDetails {
        sku: sku.into(),
        total,
        locations,
        quotas,
        channels,
        more_listings,
        shortfall,
        overlap,
        as_of,
    })
}

/// The remaining units of quotas, by location and node.
fn quotas(data: &Data, sku: &str) -> BTreeMap<String, BTreeMap<u64, i64>> {
    let mut found: BTreeMap<String, BTreeMap<u64, i64>> = BTreeMap::new();
    let shares = data.escrow.skus().get(sku);
    for (location, quotas) in shares.into_iter().flat_map(|shares| &shares.quotas) {
        for (holder, quota) in quotas.iter().filter(|(_, quota)| quota.left > 0) {
            let of_node = found.entry(location.to_string()).or_default();
            *of_node.entry(holder.node).or_default() += quota.left;
        }
    }
    found
}

/// Quantities of a SKU by location. A kit has no stock of its own, and is available where its components are.
pub(super) fn quantities(data: &Data, sku: &str) -> Option<BTreeMap<String, UnitsByKind>> {
    let own = data.stock.get(sku)?.levels.iter();
    let mut found: BTreeMap<String, UnitsByKind> =
        own.map(|(location, level)| (location.to_string(), UnitsByKind::of(level))).collect();
    if data.kits.components(sku).is_some() {
        for (part, _) in data.kits.parts(sku) {
            let Some(stock) = data.stock.get(part.as_str()) else { continue };
            for location in stock.levels.keys() {
                found.entry(location.to_string()).or_default();
            }
        }
        for (location, quantities) in &mut found {
            quantities.available = data.available(sku, location);
        }
    }
    Some(found)
}

fn listing(
    data: &Data,
    (key, sku): (&ListingKey, &str),
    listing: state::listing::Listing,
    exposures: &mut Exposures,
) -> Option<ListingDetails> {
    let allocation = data.allocation_of((key, sku), &listing, exposures)?;
    let channel = key.channel();
    let confirmed = listing.confirmed.map(|(quantity, _)| quantity);
    Some(ListingDetails {
        allocated: allocation.allocated,
        buffer: allocation.buffer,
        available_to_sell: allocation.available_to_sell,
        desired: allocation.desired,
        sent: listing.in_flight.map(|push| push.quantity).or(confirmed),
        confirmed,
        observed: listing.observed.map(|(quantity, _)| quantity),
        shown: listing.shown,
        stale_since: listing.stale.map(|stale| rfc3339(stale.since)),
        deadline: listing.stale.map(|stale| rfc3339(stale.deadline)),
        exposure: data.exposure(channel, &listing),
        target: data.target(channel, &key.name(&sku.into())),
        velocity_per_hour: float(listing.pace.velocity) / 1e6,
        leaves: listing.leaves,
        uncounted: listing.uncounted,
        fault: listing.fault,
        shadow: listing.shadow.map(|(quantity, _)| quantity),
        listing: (!key.is_first()).then_some(listing.spec.id),
    })
}
