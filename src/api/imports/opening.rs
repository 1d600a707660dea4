//! A channel's quantities beside the ledger's, and the change that takes them as the opening count.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use schema::connect::ShopLevel;
use state::Data;
use state::allocation::sums::spread;
use state::channel::Channel;
use state::channel::connections::Stage;
use state::links::names::ItemId;
use state::stock::Stock;

use super::chunks::{Lined, Plan, PlannedLevel, PlannedRows};
use super::run::Import;
use context::{AdminApi, Problem, changes};
use schema::changes::{ImportQuery, Imported};

/// The quantities of a channel, beside the ledger's. A kit has no stock of its own.
pub fn shop_levels<'a>(data: &'a Data, name: &'a str) -> impl Iterator<Item = ShopLevel> + 'a {
    let stocked = data.stock.iter().filter(|(sku, _)| data.kits.components(sku).is_none());
    let channel = data.channels.get(name);
    stocked.flat_map(move |(sku, stock)| {
        let is_erp = channel.is_some_and(|channel| channel.definition.shows_on_hand());
        let shown =
            channel.map(|channel| shown(data, name, channel, sku, stock)).unwrap_or_default();
        shown.into_iter().map(move |(sources, shop)| {
            let location = sources.first().cloned().unwrap_or_default();
            let ledger = if is_erp {
                data.level(sku, &location).map_or(0, |level| level.on_hand)
            } else {
                let backlog: i64 = sources.iter().map(|at| data.backlog(sku, at).ceil()).sum();
                let available = data.available_in(sku, &sources);
                // Shops that were kept equal by hand have deducted each other's open orders already.
                let available = if available + backlog == shop { shop } else { available };
                // A shop shows no less than 0, unless it takes orders ahead of stock.
                available.max(shop.min(0))
            };
            // A count stays one if more was shipped since, and a pushed quantity is the ledger's own.
            let was_counted =
                |at: &String| data.level(sku, at).is_some_and(|level| level.is_counted);
            let is_pushed = || {
                channel.is_some_and(|channel| shows_ledger(data, name, channel))
                    && data
                        .listed_on(name, sku)
                        .all(|(_, listing)| !listing.get().discrepancy.is_uncounted())
            };
            let is_counted = data.is_counted_in(sku, &sources)
                || !is_erp && (sources.iter().any(was_counted) || is_pushed());
            let ledger = is_counted.then_some(ledger);
            let sells_from = if sources.len() > 1 { sources } else { Vec::new() };
            ShopLevel { sku: sku.to_string(), location, sells_from, shop, ledger }
        })
    })
}

/// Returns true if the ledger's count agrees with a shop, and lacks the units of that shop's open orders.
pub(crate) fn lacks_open_orders(data: &Data, level: &ShopLevel) -> bool {
    let own = std::slice::from_ref(&level.location);
    let sources = if level.sells_from.is_empty() { own } else { &level.sells_from };
    let backlog: i64 = sources.iter().map(|at| data.backlog(&level.sku, at).ceil()).sum();
    backlog > 0 && data.available_in(&level.sku, sources) + backlog == level.shop
}

/// Turns the quantities of sums into those of locations. A shop does not say where its units lie. So more units are at the
/// first location, and fewer come off the locations as an order would. A quantity that another place gives stays.
pub(crate) fn by_location(data: &Data, levels: Vec<ShopLevel>) -> Vec<ShopLevel> {
    let (sums, mut rows): (Vec<_>, Vec<_>) =
        levels.into_iter().partition(|level| !level.sells_from.is_empty());
    let mut given: BTreeMap<_, _> = rows
        .iter()
        .map(|level| ((level.sku.clone(), level.location.clone()), level.shop))
        .collect();
    for ShopLevel { sku, sells_from, shop, .. } in sums {
        let given_at = |at: &String| given.get(&(sku.clone(), at.clone())).copied();
        let rest = shop - sells_from.iter().filter_map(given_at).sum::<i64>();
        let open: Vec<String> =
            sells_from.iter().filter(|at| given_at(at).is_none()).cloned().collect();
        let fewer = data.available_in(&sku, &open) - rest;
        let has = |at: &str| if fewer > 0 { data.available(&sku, at) } else { i64::MAX };
        for (location, units) in spread(&open, fewer, has) {
            let shop = data.available(&sku, location) - units;
            given.insert((sku.clone(), location.clone()), shop);
            rows.push(ShopLevel {
                sku: sku.clone(),
                location: location.clone(),
                sells_from: Vec::new(),
                shop,
                ledger: None,
            });
        }
    }
    rows
}

/// The units that a channel has of a SKU by its locations, once it has counted all orders that the ledger knows and no others.
pub fn shown(
    data: &Data,
    name: &str,
    channel: &Channel,
    sku: &str,
    stock: &Stock,
) -> BTreeMap<Vec<String>, i64> {
    if channel.definition.shows_on_hand() {
        let levels = stock.levels.iter();
        return levels
            .filter_map(|(at, level)| {
                Some((vec![at.to_string()], level.compared_with(name)?.on_hand))
            })
            .collect();
    }
    let mut lowest = BTreeMap::new();
    for listing in data.listed_on(name, sku).map(|(_, listing)| listing.get()) {
        let sources = channel.sources_of(&listing);
        if let Some(min) = listing.shown_min()
            && !listing.removing
            && !sources.iter().all(String::is_empty)
        {
            // Some kinds read a quantity below zero as 0. Their catalogues have the units that were sold ahead of stock.
            let entry = data.catalogues.entries.get(&ItemId::new(name, listing.spec.id.as_str()));
            let item = entry.map(|entry| entry.get().item).filter(|item| item.places.len() < 2);
            let owed = item
                .and_then(|item| item.quantity)
                .filter(|units| *units < 0 && listing.range.shown() == Some(0));
            let min = min - listing.range.unsure().open() + listing.range.drafts();
            let units = owed.unwrap_or(min + listing.range.open().restocked + listing.missing());
            lowest
                .entry(sources.to_vec())
                .and_modify(|other: &mut i64| *other = units.min(*other))
                .or_insert(units);
        }
    }
    lowest
}

/// Returns true if the channel shows the quantities that the ledger has pushed. Those exclude the buffers and the other
/// channels' shares.
#[must_use]
pub fn shows_ledger(data: &Data, name: &str, channel: &Channel) -> bool {
    channel.definition.receives_pushes()
        || channel.pushed.is_some() && data.connections.stage(name) == Stage::Done
}

/// Takes a channel's quantities as a count, as a change. With `only_new`, counted levels stay.
pub async fn take(
    admin: &AdminApi,
    headers: &HeaderMap,
    channel: String,
    only_new: bool,
    dry_run: bool,
) -> Result<Imported, Problem> {
    let query = ImportQuery {
        name: Some(format!("opening count of {channel}")),
        dry_run,
        ..ImportQuery::default()
    };
    let import = Import::without_file(admin, query, changes::token(headers)?).await?;
    let plan = move |data: &state::Data| {
        let is_available =
            !data.channels.get(&channel).is_some_and(|channel| channel.definition.shows_on_hand());
        // The polls of an ERP take the counts that are missing.
        let is_requested = |level: &ShopLevel| {
            level.ledger.map_or(is_available, |ledger| !only_new && ledger != level.shop)
                || is_available && lacks_open_orders(data, level)
        };
        let levels = by_location(data, shop_levels(data, &channel).filter(is_requested).collect());
        let digest = connectors::key(&serde_json::to_vec(&levels).unwrap_or_default());
        let row = |(line, ShopLevel { sku, location, shop, .. })| Lined {
            line,
            row: PlannedLevel { sku, location, units: shop, at: None },
        };
        let (rows, id) =
            ((1..).zip(levels).map(row).collect(), format!("opening:{}", hex::encode(digest)));
        Ok(Plan {
            is_of_state: true,
            ..Plan::new(PlannedRows::Levels { rows, is_available, id }, digest)
        })
    };
    import.run(plan).await
}
