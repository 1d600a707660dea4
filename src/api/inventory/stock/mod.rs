//! `/v1/stock`: quantities.

mod checks;
pub(crate) mod days;
pub mod details;
pub mod documents;
pub mod export;
mod ledger;
pub(crate) mod lifecycle;
pub mod location_kinds;
pub mod locations;
pub mod movements;
pub mod off_sale;
pub(crate) mod past;
pub mod preorders;
pub(crate) mod reorder;
pub(crate) mod reservations;
pub mod sales;
pub mod scan;
pub mod search;
pub mod shortfalls;
pub mod shown;
pub mod skus;
mod totals;
mod value;

use axum::extract::State;
use state::allocation::policy::matches_sku;
use state::limits::NAME_LEN_MAX;
use state::{Data, Id};

use crate::orders::timeline;
use context::http::extract::{Json, Path, Query};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::History;
use schema::movements::MovementDetails;
use schema::page::{ListPage, Paging};
use schema::stock::{Consistency, SkuFilters, StockDetails, StockQuery, UnitsByKind};

pub const ROUTES: &[Route] = routes! {
    Read: get, list, movements, ledger::list, days::get, reorder::list, export::reorder::export, shortfalls::list,
        preorders::list, locations::get, location_kinds::list, export::export, export::channel::export, skus::get,
        lifecycle::kits, reservations::get, reservations::list, sales::get, value::get, export::value::export;
    Read: documents::list, documents::lines, totals::get;
    Stock: documents::actions::post, movements::post;
    Write: reservations::post, reservations::confirm, reservations::release,
        reservations::extend, skus::put, lifecycle::rename, lifecycle::merge, lifecycle::archive,
        lifecycle::unarchive, locations::put, location_kinds::put;
};

/// SKUs that are examined beyond their name for one page. A search among a million continues with the cursor.
const SCANNED_MAX: usize = 50_000;

/// One SKU: quantities by location, and what each channel shows.
///
/// For a kit, the quantities say how many its components allow.
#[utoipa::path(get, path = "/v1/stock/{sku}", operation_id = "get_stock",
    tag = "stock", params(("sku" = String, Path), StockQuery),
    responses((status = 200, body = StockDetails), (status = 404, body = Problem),
        (status = 422, description = "`at` is no time, has not come yet, or is too far back", body = Problem),
        (status = 503, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    Query(reading): Query<StockQuery>,
) -> Result<Json<StockDetails>, Problem> {
    let at = reading.at.as_deref().map(past::moment).transpose()?;
    match reading.consistency {
        Consistency::Local => {}
        Consistency::Linearizable => admin.barrier().await?,
    }
    let sku = admin.sku(&sku);
    let missing = Problem::missing(format!("there is no SKU {sku:?}"));
    let stock = if let Some(at) = at {
        admin.read_state(move |frozen, history| past::stock(frozen, history, &sku, at)).await?
    } else {
        let replica = admin.read();
        let stock = shown::stock(replica.state().data(), replica.index(), &sku);
        stock.map(|mut stock| {
            stock.masters.retain(|at, erp| is_mapped(&admin, replica.state().data(), erp, at));
            with_shortfall_reasons(replica.state(), stock)
        })
    };
    stock.map(Json).ok_or(missing)
}

/// Returns false if an ERP no longer has a warehouse at a location. The state does not know the mapping.
fn is_mapped(admin: &AdminApi, data: &Data, erp: &str, location: &str) -> bool {
    let config = admin.config.channel(erp);
    config.is_none_or(|erp| erp.erp_locations().any(|at| data.location_named(at) == location))
}

/// Adds the reasons why a shortfall is no oversell. They need the indexes of the live state.
fn with_shortfall_reasons(state: &state::State, mut details: StockDetails) -> StockDetails {
    let (data, sku) = (state.data(), details.sku.as_str());
    if details.shortfall > 0
        && let Some(stock) = data.stock.get(sku)
    {
        let short: i64 = data.shortfalls(sku, stock).values().sum();
        let units = short - state.oversold(sku).values().sum::<i64>();
        details.backordered = (units > 0).then_some(units.min(details.shortfall));
        details.awaits_count = is_short_for_lack_of_count(state, sku).then_some(true);
    }
    details
}

/// Returns true if a SKU awaits its first count, or if a kit has short components and all of them do.
fn is_short_for_lack_of_count(state: &state::State, sku: &str) -> bool {
    let mut short = state.data().stocked_parts(sku);
    short.retain(|(part, _)| state.short().contains(part.as_str()));
    !short.is_empty() && short.iter().all(|(part, _)| state.awaits_count(part))
}

/// The beginning of all SKUs that the pattern can match. Comparing it is cheap.
fn begins_with(filters: &SkuFilters) -> &str {
    let glob = filters.sku.as_deref().unwrap_or_default();
    let plain = glob.split(['*', '?']).next().unwrap_or_default();
    // An accent may be stored as one character with the letter before it.
    let accent = plain.bytes().position(|byte| !byte.is_ascii());
    accent.and_then(|at| plain.get(..at.saturating_sub(1))).unwrap_or(plain)
}

fn takes_any_quantity(filters: &SkuFilters) -> bool {
    filters.location.is_none() && filters.below.is_none() && !filters.shortfall
}

fn takes_all(filters: &SkuFilters) -> bool {
    filters.sku.is_none() && takes_any_quantity(filters)
}

fn takes(filters: &SkuFilters, data: &Data, sku: &str) -> bool {
    if !filters.sku.as_deref().is_none_or(|glob| matches_sku(glob, sku)) {
        return false;
    }
    if takes_any_quantity(filters) {
        return true;
    }
    let Some(found) = view::quantities(data, sku) else { return false };
    let here: Vec<&UnitsByKind> = match &filters.location {
        Some(location) => found.get(data.location_named(location)).into_iter().collect(),
        None => found.values().collect(),
    };
    let is_short = |at: &String| {
        filters.location.as_ref().is_none_or(|location| data.location_named(location) == at)
            && view::shortfall(data, sku, at) > 0
    };
    let available: i64 = here.iter().map(|quantities| quantities.available).sum();
    (filters.location.is_none() || !here.is_empty())
        && filters.below.is_none_or(|below| available < below)
        && (!filters.shortfall || found.keys().any(is_short))
}

fn check_lengths(filters: &SkuFilters) -> Result<(), Problem> {
    for (name, text) in [("sku", &filters.sku), ("search", &filters.search)] {
        if text.as_ref().is_some_and(|text| text.len() > NAME_LEN_MAX) {
            let reason = format!("at most {NAME_LEN_MAX} bytes");
            return Err(Problem::unprocessable("too_long", reason).at(name));
        }
    }
    Ok(())
}

/// Returns true if only oversold SKUs are requested, and the shortfall of this one has another cause.
fn is_excused(admin: &AdminApi, filters: &SkuFilters, data: &Data, sku: &str) -> bool {
    filters.only.as_ref().is_some_and(|only| *only == schema::stock::StockCondition::Oversold) && {
        let replica = admin.read();
        data.kits.components(sku).is_none() && replica.state().oversold(sku).is_empty()
            || is_short_for_lack_of_count(replica.state(), sku)
    }
}

/// All SKUs, or those that match the filters, by name or as `sort` says.
///
/// A page may have fewer items than requested, or none, although a next page follows. A SKU whose quantity changes
/// between two pages of a sorted list may be on both, or on neither.
#[utoipa::path(get, path = "/v1/stock", operation_id = "list_stock",
    tag = "stock", params(SkuFilters),
    responses((status = 200, body = ListPage<StockDetails>),
        (status = 422, description = "the glob or the search is too long, or there is no such order or condition", body = Problem)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(filters): Query<SkuFilters>,
) -> Result<Json<ListPage<StockDetails>>, Problem> {
    check_lengths(&filters)?;
    let live = admin.clone();
    let read =
        move |frozen: &Frozen, _: &History| match (&filters.search, &filters.sort, &filters.only) {
            (None, None, None) => Ok(page(frozen, &filters, SCANNED_MAX)),
            _ => search::page(frozen, &filters, |sku| {
                takes(&filters, &frozen.data, sku)
                    && !is_excused(&live, &filters, &frozen.data, sku)
            }),
        };
    let ListPage { items, next } = admin.read_state(read).await?;
    let items = items.into_iter().map(|stock| with_shortfall_reasons(admin.read().state(), stock));
    Ok(Json(ListPage { items: items.collect(), next }))
}

/// One page, for which at most `max` SKUs are examined beyond their name.
fn page(frozen: &Frozen, filters: &SkuFilters, max: usize) -> ListPage<StockDetails> {
    let (data, limit) = (&frozen.data, schema::page::page_size(filters.limit));
    let after = filters.cursor.as_deref().map(Id::from);
    let (skus, more) = {
        let (begins, all) = (begins_with(filters), takes_all(filters));
        let skus = data.stock.iter().filter(|(sku, _)| sku.starts_with(begins));
        let with_archived = filters.archived || filters.shortfall;
        let skus = skus
            .filter(|(_, stock)| with_archived || !stock.status.is_archived)
            .map(|(sku, _)| sku);
        view::first(skus, after.as_ref(), if all { limit } else { max })
    };
    let mut next = if more { skus.last() } else { None };
    let mut found: Vec<&&Id> = Vec::new();
    for sku in skus.iter().filter(|sku| takes(filters, data, sku)) {
        if found.len() == limit {
            next = found.last().copied();
            break;
        }
        found.push(sku);
    }
    let next = next.map(ToString::to_string);
    let items = found.iter().filter_map(|sku| shown::stock(data, frozen.index, sku)).collect();
    ListPage { items, next }
}

/// The movements of one SKU, newest first. Those from before a rename or a merge have the `sku` of their time.
#[utoipa::path(get, path = "/v1/stock/{sku}/movements", operation_id = "list_movements",
    tag = "stock", params(("sku" = String, Path), Paging),
    responses((status = 200, body = ListPage<MovementDetails>), (status = 404, body = Problem)))]
pub async fn movements(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<MovementDetails>>, Problem> {
    let sku = admin.sku(&sku);
    let mut names = admin.read().state().data().history_names(&sku);
    if names.is_empty() {
        return Err(Problem::missing(format!("there is no SKU {sku:?}")));
    }
    // A cursor has the log index to continue with for each name of the SKU, and then the number of movements of the
    // newest of these entries that were already shown.
    let mut shown = 0;
    if let Some(cursor) = &paging.cursor {
        let numbers: Option<Vec<u64>> =
            cursor.split('.').map(|number| number.parse().ok()).collect();
        let mut numbers = numbers
            .filter(|numbers| numbers.len() == names.len() + 1)
            .ok_or_else(view::no_cursor)?;
        shown = numbers.pop().unwrap_or(0);
        names.iter_mut().zip(numbers).for_each(|(name, index)| name.newest = index);
    }
    let limit = paging.limit();
    let read = move |frozen: &Frozen, history: &History| {
        let (mut items, mut lines) = (Vec::new(), history.of_names(&names));
        let (mut entry, mut seen) = (lines.head(), 0);
        while let Some(head) = lines.head() {
            if Some(head) != entry {
                // A valid cursor cannot have shown more movements than the entry has. This check keeps a wrong one from
                // reading the whole history.
                if seen < shown {
                    break;
                }
                (entry, seen, shown) = (Some(head), 0, 0);
            }
            if items.len() == limit && head.1 < u64::MAX {
                let numbers = lines.positions().into_iter().chain([seen]);
                let next = numbers.map(|number| number.to_string()).collect::<Vec<_>>().join(".");
                return Ok(ListPage { items, next: Some(next) });
            }
            let Some(line) = lines.next() else { break };
            let (index, movement, hash) =
                line.map_err(|error| Problem::internal(error.to_string()))?;
            seen += 1;
            items.extend((seen > shown).then(|| {
                timeline::with_order(&frozen.data, view::movement(index, movement, &hash))
            }));
        }
        if seen < shown { Err(view::no_cursor()) } else { Ok(ListPage { items, next: None }) }
    };
    admin.read_state(read).await.map(Json)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

    use state::command::{Command, SkuSettings};
    use state::{Stamp, State as Agreed};

    use super::*;

    fn walked(frozen: &Frozen, wanted: &mut SkuFilters, most: usize) -> (Vec<String>, usize) {
        let (mut found, mut pages) = (Vec::new(), 0);
        loop {
            let page = serde_json::to_value(page(frozen, wanted, most)).unwrap();
            let items = page.get("items").and_then(serde_json::Value::as_array).unwrap();
            let name = |item: &serde_json::Value| Some(item.get("sku")?.as_str()?.to_string());
            found.extend(items.iter().filter_map(name));
            pages += 1;
            wanted.cursor = page.get("next").and_then(|next| Some(next.as_str()?.into()));
            if wanted.cursor.is_none() {
                return (found, pages);
            }
        }
    }

    // Repeated searches for SKUs that do not exist would examine all SKUs each time. If a page ends early, the SKUs
    // behind it must not be left out.
    #[test]
    fn what_is_looked_at_for_a_page_is_bounded_and_nothing_is_left_out() {
        let mut state = Agreed::current();
        for n in 0..60_u64 {
            let sku = format!("{}-{n:02}", if n % 3 == 0 { "CUP" } else { "MUG" });
            let map = Command::Map { sku, settings: SkuSettings::default() };
            state.apply(Stamp { index: n + 1, now: 1 }, map);
        }
        let data = state.data().clone();
        let frozen = Frozen { data, chain: [0; 32], index: 60, restores: 0 };
        let all: Vec<String> = {
            let mut all: Vec<_> =
                frozen.data.stock.iter().map(|(sku, _)| sku.to_string()).collect();
            all.sort();
            all
        };
        for (glob, shortfall, pages) in [
            (None, false, 12),
            (Some("*-*"), false, 12),
            (Some("CUP-*"), false, 4),
            // Seven SKUs a page, of which none match: the last page ends with the last SKU.
            (Some("*-x"), false, 9),
            (None, true, 9),
            (Some("NONE*"), false, 1),
        ] {
            let mut wanted = SkuFilters {
                sku: glob.map(Into::into),
                shortfall,
                limit: Some(5),
                ..SkuFilters::default()
            };
            let is_wanted =
                |sku: &&String| !shortfall && glob.is_none_or(|glob| matches_sku(glob, sku));
            let expected: Vec<String> = all.iter().filter(is_wanted).cloned().collect();
            assert_eq!(walked(&frozen, &mut wanted, 7), (expected, pages), "{glob:?} {shortfall}");
        }
    }
}
