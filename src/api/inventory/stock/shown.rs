//! A SKU with its quantities and listings, as the API shows it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use state::Data;
use state::allocation::Exposures;
use state::erp::BlockReason;
use state::limits::KITS_OF_SKU_MAX;
use state::links::catalogue::Description;
use state::listing::ListingKey;
use state::stock::Stock;

use crate::stock::{location_kinds, off_sale};
use context::http::view::{as_of, quantities, rounded, shortfall};
use node::leader::poisson::float;
use runtime::clock::rfc3339;
use schema::locations::LocationType;
use schema::stock::{BlockedReason, BlockedUnits, ListingDetails, StockDetails, UnitsByKind};

/// A SKU as a replica knows it that has applied the log through `index`.
pub fn stock(data: &Data, index: u64, sku: &str) -> Option<StockDetails> {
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
        drifts: crate::drifts::of_sku(data, sku).collect(),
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
