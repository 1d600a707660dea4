//! The state as JSON, as the API shows it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use state::allocation::Exposures;
use state::erp::BlockReason;
use state::ledger::{Booker, Level, Movement};
use state::limits::KITS_OF_SKU_MAX;
use state::links::catalogue::Description;
use state::listing::ListingKey;
use state::order::OrderLine;
use state::skus::SkuPosition;
use state::stock::Stock;
use state::stock::kits::amount_in;
use state::{Amount, Data};

use super::extract::Json;
use crate::Problem;
use crate::stock::{location_kinds, off_sale};
use node::leader::poisson::float;
use node::replica::history::Hash;
use runtime::clock::{now_ms, rfc3339};
use schema::cluster::Confirmation;
use schema::locations::LocationType;
use schema::movements::{BookedBy, MovementDetails};
use schema::stock::{AsOf, BlockedReason, BlockedUnits, ListingDetails, StockDetails, UnitsByKind};

/// Parses the log index and the number in a cursor or an id.
pub(crate) fn parse_position<T: FromStr>(cursor: &str) -> Result<(u64, T), Problem> {
    let parts = cursor.split_once('.');
    let parts = parts.and_then(|(index, n)| Some((index.parse().ok()?, n.parse().ok()?)));
    parts.ok_or_else(no_cursor)
}

/// Parses the cursor of a sorted list of SKUs: the rank and the name of the last SKU of a page.
pub(crate) fn sku_position(cursor: &str) -> Result<SkuPosition, Problem> {
    let (rank, sku) = cursor.split_once(':').ok_or_else(no_cursor)?;
    Ok(SkuPosition { rank: rank.parse().map_err(|_| no_cursor())?, sku: sku.into() })
}

/// The error for an invalid cursor.
pub(crate) fn no_cursor() -> Problem {
    Problem::bad_request("send `next` of the page before").at("cursor")
}

/// The first `limit` places after one, in order, and whether more follow.
pub(crate) fn first<T: Ord>(
    positions: impl Iterator<Item = T>,
    after: Option<T>,
    limit: usize,
) -> (Vec<T>, bool) {
    let mut first: BTreeSet<T> = BTreeSet::new();
    for position in
        positions.filter(move |position| after.as_ref().is_none_or(|after| position > after))
    {
        if first.len() > limit && first.last().is_some_and(|last| position > *last) {
            continue;
        }
        first.insert(position);
        if first.len() > limit + 1 {
            first.pop_last();
        }
    }
    let more = first.len() > limit;
    (first.into_iter().take(limit).collect(), more)
}

/// A reading at a log index and its cluster time.
pub(crate) fn as_of(index: u64, time: u64) -> AsOf {
    AsOf { index, time: rfc3339(time), age_ms: now_ms().saturating_sub(time) }
}

/// A line of the ledger, with the log index that recorded it.
pub(crate) fn movement(index: u64, movement: Movement, hash: &Hash) -> MovementDetails {
    MovementDetails {
        index,
        time: rfc3339(movement.time),
        kind: movement.kind.name().into(),
        sku: movement.sku,
        quantity: movement.quantity,
        location: movement.location,
        to_location: movement.to_location,
        channel: movement.channel,
        delivery: movement.cause,
        reference: movement.reference,
        order: None,
        order_number: None,
        reason: movement.reason,
        occurred_at: movement.occurred.map(rfc3339),
        kit: movement.kit.map(|(sku, _)| sku),
        on_hand: movement.on_hand,
        available: movement.available,
        hash: hex::encode(hash),
        booked_by: movement.recorded_by.map(booked_by),
    }
}

/// The origin of a movement.
pub(crate) fn booked_by(booker: Booker) -> BookedBy {
    match booker {
        Booker::Token(name) => BookedBy { token: Some(name), ..BookedBy::default() },
        Booker::Channel(name) => BookedBy { channel: Some(name), ..BookedBy::default() },
    }
}

/// The quantities of a level.
pub(crate) fn units(level: &Level) -> UnitsByKind {
    UnitsByKind {
        on_hand: level.on_hand,
        committed: level.committed,
        reserved: level.reserved,
        escrowed: level.escrowed,
        incoming: level.incoming(),
        available: level.available(),
    }
}

/// A SKU as a replica knows it that has applied the log through `index`.
pub(crate) fn stock(data: &Data, index: u64, sku: &str) -> Option<StockDetails> {
    let locations = quantities(data, sku)?;
    let mut total = UnitsByKind::default();
    for quantities in locations.values() {
        total.add(quantities);
    }
    let mut exposures = Exposures::default();
    let mut channels: BTreeMap<String, ListingDetails> = BTreeMap::new();
    let mut more_listings: BTreeMap<String, Vec<ListingDetails>> = BTreeMap::new();
    for (key, existing) in data.stock.get(sku)?.listings.iter() {
        let Some(shown) = listing(data, (&key, sku), existing, &mut exposures) else { continue };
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
    let shortfall = locations.keys().map(|at| shortfall(data, sku, at)).sum::<i64>();
    let preordered = locations.values().map(|at| (-at.available).max(0)).sum::<i64>() - shortfall;
    let as_of = as_of(index, data.now);
    let quotas = quotas(data, sku);
    let overlap = data.overlap(sku);
    let (stock, previous) = (data.stock.get(sku)?, data.names.renames.previous_names(sku));
    let Description { name, barcode, picture } = data.description(sku);
    let roles = locations.keys().map(|at| (at.clone(), location_kinds::role(data, at)));
    let location_kinds = roles.filter(|(_, role)| role.kind != LocationType::Own).collect();
    let master = |at: &String| Some((at.clone(), data.master_of(sku, at)?.to_string()));
    let masters = locations.keys().filter_map(master).collect();
    let listed = channels.keys().flat_map(|channel| off_sale::of_listings(data, channel, sku));
    let unfound = locations.keys().filter_map(|at| off_sale::of_level(data, sku, at));
    let off_sale = listed.chain(unfound).collect();
    Some(StockDetails {
        sku: sku.into(),
        name,
        barcode,
        picture,
        archived: stock.status.is_archived,
        discontinued: stock.status.is_discontinued.then_some(true),
        cost: stock.margins.get().unit_cost().map(sheets::money_text),
        no_stock: stock.status.is_stockless,
        former_names: previous.iter().map(|previous| previous.name.to_string()).collect(),
        is_kit: data.kits.components(sku).is_some(),
        in_kits: data.kits.containing(sku).into_iter().take(KITS_OF_SKU_MAX).collect(),
        sales_per_day: Some(rounded(data.daily_sales(sku, stock), 1e6)),
        sellable: Some(data.available_of(sku, stock, None)),
        location_kinds,
        days_left: data.days_left(sku, stock, None).map(|days| rounded(days, 1e3)),
        total,
        locations,
        quotas,
        masters,
        blocked: blocked(stock),
        off_sale,
        drifts: crate::channels::drifts::of_sku(data, sku).collect(),
        channels,
        more_listings,
        shortfall,
        backordered: None,
        awaits_count: None,
        preordered,
        overlap,
        as_of,
    })
}

/// The units of a SKU or a kit that were sold at a location and are not there, without pre-orders.
pub(crate) fn shortfall(data: &Data, sku: &str, location: &str) -> i64 {
    let parts = data.stocked_parts(sku).into_iter();
    parts.map(|(part, each)| -data.covered_at(&part, location).div_floor(each)).fold(0, i64::max)
}

/// A number that is counted in parts of a whole, to a hundredth.
pub(crate) fn rounded(parts: i64, whole: f64) -> f64 {
    (float(parts.unsigned_abs()) * 100.0 / whole).round() / 100.0
}

/// The units of a SKU that an ERP does not call free.
fn blocked(stock: &Stock) -> Vec<BlockedUnits> {
    let mut found = Vec::new();
    for (location, level) in stock.levels.iter() {
        let Some(erp) = &level.erp else { continue };
        for (reason, units) in level.block_reasons() {
            let (reason, reference) = match reason {
                BlockReason::Reserved(reference) => {
                    (BlockedReason::Reserved, Some(reference.into()))
                }
                BlockReason::Expired => (BlockedReason::Expired, None),
                BlockReason::Archived => (BlockedReason::Archived, None),
                BlockReason::Other => (BlockedReason::Other, None),
                BlockReason::Unexplained => (BlockedReason::Unexplained, None),
            };
            let (location, channel) = (location.to_string(), erp.channel.to_string());
            found.push(BlockedUnits { location, channel, units, reason: reason.into(), reference });
        }
    }
    found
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
pub(crate) fn quantities(data: &Data, sku: &str) -> Option<BTreeMap<String, UnitsByKind>> {
    let own = data.stock.get(sku)?.levels.iter();
    let mut found: BTreeMap<String, UnitsByKind> =
        own.map(|(location, level)| (location.to_string(), units(&level))).collect();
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
    let confirmed = listing.push.confirmed().map(|(quantity, _)| quantity);
    Some(ListingDetails {
        allocated: allocation.allocated,
        buffer: allocation.buffer,
        available_to_sell: allocation.available_to_sell,
        desired: allocation.desired,
        sent: listing.push.sent(),
        confirmed,
        observed: listing.range.observed().map(|(quantity, _)| quantity),
        shown: listing.range.shown(),
        stale_since: listing.push.stale().map(|stale| rfc3339(stale.since)),
        deadline: listing.push.stale().map(|stale| rfc3339(stale.deadline)),
        exposure: data.exposure(channel, &listing),
        target: data.target(channel, &key.name(&sku.into())),
        velocity_per_hour: float(listing.velocity.velocity) / 1e6,
        leaves: listing.removing,
        uncounted: listing.discrepancy.is_uncounted(),
        fault: listing.push.error().map(String::from),
        shadow: listing.push.shadow().map(|(quantity, _)| quantity),
        listing: (!key.is_first()).then_some(listing.spec.id),
    })
}

/// A length as a number of a response.
pub(crate) fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// The known name that differs least from a new one, if that is by letter case, punctuation, or two letters at one place.
/// It takes time in proportion to the names, because there may be a million.
pub(crate) fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<String> {
    let letters = |text: &'_ str| {
        let letters = text.bytes().filter(|byte| byte.is_ascii_alphanumeric() || !byte.is_ascii());
        letters.map(|byte| byte.to_ascii_lowercase()).collect::<Vec<u8>>()
    };
    let own = letters(name);
    let distance = |other: &str| {
        let other =
            Some(other).filter(|other| other.len().abs_diff(name.len()) <= 4).map(letters)?;
        let begin = own.iter().zip(&other).take_while(|(one, other)| one == other).count();
        let ends = own.iter().skip(begin).rev().zip(other.iter().skip(begin).rev());
        let same = begin + ends.take_while(|(one, other)| one == other).count();
        let differ = own.len().max(other.len()) - same;
        (differ <= 2 && differ < same).then_some(differ)
    };
    candidates
        .filter_map(|other| Some((distance(other)?, other)))
        .min()
        .map(|(_, other)| other.into())
}

/// The response of an operation that has no result.
pub(crate) const DONE: Json<Confirmation> = Json(Confirmation { ok: true });

/// The units of a SKU that one unit of a line takes.
pub(crate) fn each(line: &OrderLine, sku: &str) -> Amount {
    amount_in(line.sku.as_deref(), &line.parts, sku)
}
