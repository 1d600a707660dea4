//! `/v1/deliveries/{id}`: the way of a delivery, from its receipt to the channels that show it.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use serde::Serialize;
use state::listing::Listing;
use state::{Data, Key};
use utoipa::ToSchema;

use context::http::extract::{Json, Path};
use context::http::view;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::rfc3339;
use schema::movements::MovementDetails;

/// How far a delivery has come. The time of a step that was not reached is null.
#[derive(Serialize, ToSchema)]
pub(crate) struct Passport {
    id: String,
    /// When it was received, by the clock of the node that received it.
    received: String,
    /// When it was synced to that node's disk, by the same clock.
    durable: String,
    /// When the cluster committed it: the time of its log entry.
    committed: Option<String>,
    /// When it took effect: the same time, once this node's replica has applied the entry.
    applied: Option<String>,
    /// Log index of its entry.
    index: Option<u64>,
    /// For each channel that sells a changed SKU: the time since which it shows the new quantity at the latest; null
    /// while it does not. A later push to the same listing moves the time.
    pushed: BTreeMap<String, Option<String>>,
    /// The movements that it caused.
    movements: Vec<MovementDetails>,
    /// Parts that could not be applied, or that wait for a mapping.
    dead: Vec<Letter>,
}

/// A dead letter of a delivery.
#[derive(Serialize, ToSchema)]
pub(crate) struct Letter {
    /// Its id among the dead letters.
    id: String,
    reason: String,
}

/// The way of a delivery, for as long as its key is remembered (`dedup_window`).
///
/// Until it is committed, only the node that accepted it knows it.
#[utoipa::path(get, path = "/v1/deliveries/{id}", operation_id = "get_delivery",
    tag = "deliveries", params(("id" = String, Path)),
    responses((status = 200, body = Passport), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
) -> Result<Json<Passport>, Problem> {
    let key = connectors::key(id.as_bytes());
    let inbox = admin.inbox.clone();
    let found = admin.read_state(move |frozen, history| {
        let committed = committed(frozen, history, &key, &id).map_err(|error| failed(&error))?;
        if let Some(passport) = committed {
            return Ok(Some(passport));
        }
        let waits = inbox.find(&key).map_err(|error| failed(&error))?;
        Ok(waits.map(|(received, durable)| Passport {
            id,
            received: rfc3339(received),
            durable: rfc3339(durable),
            committed: None,
            applied: None,
            index: None,
            pushed: BTreeMap::new(),
            movements: Vec::new(),
            dead: Vec::new(),
        }))
    });
    let missing = || Problem::missing("this node knows no such delivery, or no more".into());
    found.await?.map(Json).ok_or_else(missing)
}

fn failed(error: &impl ToString) -> Problem {
    Problem::internal(error.to_string())
}

fn committed(
    frozen: &Frozen,
    history: &History,
    key: &Key,
    id: &str,
) -> Result<Option<Passport>, HistoryError> {
    let data = &frozen.data;
    let Some(seen) = data.seen.get(key) else { return Ok(None) };
    let arrivals = history.arrivals(seen.index)?;
    let of_entry = arrivals.as_ref().and_then(|arrivals| {
        let (_, received) = arrivals.received.iter().find(|(candidate, _)| candidate == key)?;
        Some((*received, arrivals.durable_ms))
    });
    let (received, durable) = of_entry.unwrap_or((seen.time, seen.time));
    let lines = history.lines(seen.index)?.map(|lines| lines.0).unwrap_or_default();
    let lines = lines.into_iter().filter(|(movement, _)| movement.cause == id);
    let movements: Vec<MovementDetails> =
        lines.map(|(movement, hash)| view::movement(seen.index, movement, &hash)).collect();
    let letters = data.dead.entries().iter().filter(|(_, letter)| letter.delivery == id);
    let dead = letters.map(|((index, n), letter)| Letter {
        id: format!("{index}.{n}"),
        reason: letter.reason.clone(),
    });
    let committed = Some(rfc3339(seen.time));
    Ok(Some(Passport {
        id: id.into(),
        received: rfc3339(received),
        durable: rfc3339(durable),
        committed: committed.clone(),
        applied: committed,
        index: Some(seen.index),
        pushed: pushed(data, movements.iter().map(|line| line.sku.as_str()), seen.time),
        movements,
        dead: dead.collect(),
    }))
}

/// The SKUs whose listings follow a change of these: themselves, and those that share a kit with them.
pub(crate) fn concerned<'a>(data: &Data, skus: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    let skus: BTreeSet<&str> = skus.collect();
    skus.iter()
        .flat_map(|sku| data.kits.related(sku).into_iter().chain([(*sku).to_string()]))
        .collect()
}

/// Since when the channels show a change that was made at this time.
fn pushed<'a>(
    data: &Data,
    skus: impl Iterator<Item = &'a str>,
    changed: u64,
) -> BTreeMap<String, Option<String>> {
    let mut all: BTreeMap<String, Option<u64>> = BTreeMap::new();
    for sku in concerned(data, skus) {
        let listings = data.stock.get(sku.as_str()).map(|stock| &stock.listings);
        for (key, listing) in listings.into_iter().flat_map(state::PackedMap::packed) {
            let pushes = data.channels.get(key.channel()).is_some_and(|c| {
                let definition = &c.definition;
                definition.pushes && !definition.shadow
            });
            if pushes {
                let since = shown_since(&listing.get(), changed);
                let existing = all.entry(key.channel().to_string()).or_insert(Some(changed));
                *existing = existing.zip(since).map(|(existing, since)| existing.max(since));
            }
        }
    }
    all.into_iter().map(|(name, since)| (name, since.map(rfc3339))).collect()
}

/// Since when a listing shows a change that was made at this time. A listing that needed no push, such as the one that
/// was sold from, shows it from the start.
pub(crate) fn shown_since(listing: &Listing, changed: u64) -> Option<u64> {
    let owed = listing.push.stale().or(listing.push.in_flight().map(|push| push.stale));
    if listing.push.error().is_some() || owed.is_some_and(|stale| stale.since <= changed) {
        return None;
    }
    Some(listing.push.confirmed().map_or(changed, |(_, time)| time.max(changed)))
}
