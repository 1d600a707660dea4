//! The state as JSON, as the API shows it.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use state::ledger::{Booker, Level, Movement};
use state::order::OrderLine;
use state::skus::SkuPosition;
use state::stock::kits::amount_in;
use state::{Amount, Data};

use super::extract::Json;
use crate::Problem;
use node::leader::poisson::float;
use node::replica::history::Hash;
use runtime::clock::{now_ms, rfc3339};
use schema::cluster::Confirmation;
use schema::movements::{BookedBy, MovementDetails};
use schema::stock::{AsOf, UnitsByKind};

/// Parses the log index and the number in a cursor or an id.
pub fn parse_position<T: FromStr>(cursor: &str) -> Result<(u64, T), Problem> {
    let parts = cursor.split_once('.');
    let parts = parts.and_then(|(index, n)| Some((index.parse().ok()?, n.parse().ok()?)));
    parts.ok_or_else(no_cursor)
}

/// Parses the cursor of a sorted list of SKUs: the rank and the name of the last SKU of a page.
pub fn sku_position(cursor: &str) -> Result<SkuPosition, Problem> {
    let (rank, sku) = cursor.split_once(':').ok_or_else(no_cursor)?;
    Ok(SkuPosition { rank: rank.parse().map_err(|_| no_cursor())?, sku: sku.into() })
}

/// The error for an invalid cursor.
#[must_use]
pub fn no_cursor() -> Problem {
    Problem::bad_request("send `next` of the page before").at("cursor")
}

/// The first `limit` positions after `after`, in order, and whether more follow.
pub fn first<T: Ord>(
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
#[must_use]
pub fn as_of(index: u64, time: u64) -> AsOf {
    AsOf { index, time: rfc3339(time), age_ms: now_ms().saturating_sub(time) }
}

/// A line of the ledger, with the log index that recorded it.
pub fn movement(index: u64, movement: Movement, hash: &Hash) -> MovementDetails {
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
#[must_use]
pub fn booked_by(booker: Booker) -> BookedBy {
    match booker {
        Booker::Token(name) => BookedBy { token: Some(name), ..BookedBy::default() },
        Booker::Channel(name) => BookedBy { channel: Some(name), ..BookedBy::default() },
    }
}

/// The quantities of a level.
#[must_use]
pub fn units(level: &Level) -> UnitsByKind {
    UnitsByKind {
        on_hand: level.on_hand,
        committed: level.committed,
        reserved: level.reserved,
        escrowed: level.escrowed,
        incoming: level.incoming(),
        available: level.available(),
    }
}

/// The units of a SKU or a kit that were sold at a location and are not there, without pre-orders.
pub fn shortfall(data: &Data, sku: &str, location: &str) -> i64 {
    let parts = data.stocked_parts(sku).into_iter();
    parts.map(|(part, each)| -data.covered_at(&part, location).div_floor(each)).fold(0, i64::max)
}

/// A number that is counted in parts of a whole, to a hundredth.
#[must_use]
pub fn rounded(parts: i64, whole: f64) -> f64 {
    (float(parts.unsigned_abs()) * 100.0 / whole).round() / 100.0
}

/// Quantities of a SKU by location. A kit has no stock of its own, and is available where its components are.
#[must_use]
pub fn quantities(data: &Data, sku: &str) -> Option<BTreeMap<String, UnitsByKind>> {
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

/// A length as a number of a response.
#[must_use]
pub fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// The known name that differs least from a new one, if that is by letter case, punctuation, or two letters at one place.
/// It takes time in proportion to the names, because there may be a million.
pub fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<String> {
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
pub const DONE: Json<Confirmation> = Json(Confirmation { ok: true });

/// The units of a SKU that one unit of a line takes.
#[must_use]
pub fn each(line: &OrderLine, sku: &str) -> Amount {
    amount_in(line.sku.as_deref(), &line.parts, sku)
}
