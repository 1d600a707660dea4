//! `/v1/channels/{channel}/opening`: where a channel and the ledger differ, and which of them gives the opening count.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use schema::changes::{ChangeType, DryRun, Imported};
use schema::connect::{OpeningChoice, OpeningDetails, OpeningSource, ShopLevel};
use state::allocation::sums::spread;
use state::channel::Channel;
use state::channel::connections::{ConnectionEvent, Stage};
use state::links::names::ItemId;
use state::stock::Stock;
use state::{Command, Data, Id};

use crate::http::extract::{Json, Path, Query};
use crate::http::view::count;
use crate::{AdminApi, Problem, imports};

/// Differences that a response lists.
const LISTED_MAX: usize = 1_000;
/// SKUs without a quantity that it names.
const NAMED_MAX: usize = 10;

/// The quantities of a channel, beside the ledger's. A kit has no stock of its own.
pub(crate) fn shop_levels<'a>(
    data: &'a Data,
    name: &'a str,
) -> impl Iterator<Item = ShopLevel> + 'a {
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
fn shown(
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

/// The SKUs of a channel that have no count, and get none from it.
fn unknown<'a>(
    data: &'a Data,
    name: &'a str,
    channel: &'a Channel,
) -> impl Iterator<Item = &'a Id> {
    let is_unknown = move |(sku, stock): &(&Id, &Arc<Stock>)| {
        let is_stocked = data.kits.components(sku).is_none() && !data.takes_no_stock(sku);
        let is_counted = stock.levels.iter().any(|(_, level)| level.is_counted);
        is_stocked
            && !is_counted
            && data.listed_on(name, sku).next().is_some()
            && shown(data, name, channel, sku, stock).is_empty()
    };
    data.stock.iter().filter(is_unknown).map(|(sku, _)| sku)
}

/// The channel, once its orders and quantities are read.
pub(crate) fn ready(admin: &AdminApi, name: &str) -> Result<Channel, Problem> {
    let replica = admin.read();
    let data = replica.state().data();
    let channel = data
        .channels
        .get(name)
        .ok_or_else(|| Problem::missing(format!("there is no channel {name:?}")))?;
    if data.connections.stage(name) < Stage::Opening {
        let reason = format!(
            "its orders and quantities are still being read: try again when the connection of {name} has finished these steps"
        );
        return Err(Problem::conflict("connecting", reason));
    }
    Ok(channel.clone())
}

/// Returns true if the channel shows what the ledger has pushed to it. That lacks the buffers and the shares of the others.
fn shows_ledger(data: &Data, name: &str, channel: &Channel) -> bool {
    channel.definition.receives_pushes()
        || channel.pushed.is_some() && data.connections.stage(name) == Stage::Done
}

/// Returns true for an ERP whose quantities replace the ledger's once it is connected.
fn becomes_master(channel: &Channel) -> bool {
    channel.definition.shows_on_hand() && !channel.definition.pushes
}

/// The differences between a channel and the ledger.
#[utoipa::path(get, path = "/v1/channels/{channel}/opening", operation_id = "get_opening", tag = "channels",
    params(("channel" = String, Path)),
    responses((status = 200, body = OpeningDetails), (status = 404, body = Problem),
        (status = 409, description = "It is still being read", body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<OpeningDetails>, Problem> {
    let channel = ready(&admin, &name)?;
    let is_master = becomes_master(&channel);
    let live = admin.clone();
    let details = admin.read_state(move |frozen, _| {
        let shows_ledger = shows_ledger(&frozen.data, &name, &channel);
        let mut details = OpeningDetails { shows_ledger, ..OpeningDetails::default() };
        for level in shop_levels(&frozen.data, &name) {
            match level.ledger {
                None => details.uncounted += 1,
                Some(ledger) if ledger == level.shop => details.same += 1,
                Some(_) => details.differences.push(level),
            }
        }
        let mut unknown = unknown(&frozen.data, &name, &channel);
        details.unknown_skus = unknown.by_ref().take(NAMED_MAX).map(ToString::to_string).collect();
        details.unknown = count(details.unknown_skus.len() + unknown.count());
        details.different = count(details.differences.len());
        let changes = details
            .differences
            .iter()
            .filter_map(|row| live.read().state().first_reading_change(&row.sku, &row.location));
        let replaced = is_master.then(|| count(changes.count()));
        details.replaced = replaced;
        details.differences.sort_by_cached_key(|level| {
            (Reverse(level.ledger.map(|ledger| ledger.abs_diff(level.shop))), level.sku.clone())
        });
        details.differences.truncate(LISTED_MAX);
        Ok(details)
    });
    details.await.map(Json)
}

/// Chooses the opening count.
///
/// A shop's quantity becomes the available one, so the units of open orders come on top. That is a change, which can be
/// undone. The polls of an ERP take its quantities for the levels that were never counted. After `shop` and `new`, a shop
/// also gives the first count of each new product. An ERP without pushes replaces counted levels too, unless `ledger` rejects
/// its present differences.
#[utoipa::path(post, path = "/v1/channels/{channel}/opening", operation_id = "choose_opening", tag = "channels",
    params(("channel" = String, Path), DryRun), request_body = OpeningChoice,
    responses((status = 200, body = Imported), (status = 404, body = Problem), (status = 422, body = Problem),
        (status = 409, description = "It is still being read, or shows the ledger's quantities already", body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
    Json(OpeningChoice { source }): Json<OpeningChoice>,
) -> Result<Json<Imported>, Problem> {
    admin.barrier().await?;
    let channel = ready(&admin, &name)?;
    let shows_target = shows_ledger(admin.read().state().data(), &name, &channel);
    let response = match source.known() {
        Some(OpeningSource::Ledger) => {
            Imported { kind: ChangeType::Levels.into(), dry_run, ..Imported::default() }
        }
        Some(OpeningSource::Shop) if shows_target => {
            let reason = format!(
                "{name:?} is or was live, so it shows the quantities that were sent to it: count the stock instead"
            );
            return Err(Problem::conflict("live", reason));
        }
        Some(OpeningSource::Shop | OpeningSource::New) if channel.closed.is_some() => {
            return Err(Problem::conflict(
                "closed",
                format!("{name:?} is closed, so it shows 0: open it first"),
            ));
        }
        Some(OpeningSource::Shop | OpeningSource::New) => {
            imports::opening(&admin, &headers, name.clone(), source == OpeningSource::New, dry_run)
                .await?
        }
        None => {
            return Err(
                Problem::unprocessable("source", "\"shop\", \"ledger\" or \"new\"").at("source")
            );
        }
    };
    if !dry_run {
        if channel.definition.shows_on_hand() && source != OpeningSource::Ledger {
            admin.change(&Command::TakeOpening { channel: name.clone() }).await?;
        } else if becomes_master(&channel) {
            admin.change(&Command::Overrule { channel: name.clone() }).await?;
        }
        let gives_counts = source != OpeningSource::Ledger && !channel.definition.shows_on_hand();
        let event = if gives_counts {
            ConnectionEvent::OpenedByShop(response.change.unwrap_or(0))
        } else {
            ConnectionEvent::Opened
        };
        admin.change(&Command::Connection { channel: name, event }).await?;
        if let Some(change) = response.change {
            admin.observe_change(change);
        }
    }
    Ok(Json(response))
}
