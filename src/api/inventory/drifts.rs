//! Drifts as the API shows them.

use state::Data;
use state::command::WriteOrigin;
use state::listing::ListingId;
use state::locations::Manager;
use state::sync::drift::AskReason;

use crate::erp;
use crate::stock::location_kinds;
use runtime::clock::rfc3339;
use schema::channels::DriftDetails;

/// Missing units join the question only after their wait for orders.
const NEWER_DECREASE: &str =
    "A newer decrease in the shop is being checked, so these numbers may change.";

const fn reason_in_words(reason: AskReason) -> &'static str {
    match reason {
        AskReason::Implausible => "The number is very large.",
        AskReason::Partial => "The listing does not show the whole stock of one location.",
        AskReason::Managed => "Another system reports the stock of this location.",
        AskReason::Many => "Many listings changed at once.",
        AskReason::Program => "Another program seems to set this shop's quantities.",
        AskReason::Repeated => "The number has appeared before.",
        AskReason::Busy => "Orders or updates came close to the change.",
        AskReason::Unlogged => {
            "The shop logged no such edit. A restore, an import by SQL or a double deduction can cause this."
        }
    }
}

const fn origin_in_words(origin: WriteOrigin) -> &'static str {
    match origin {
        WriteOrigin::Person => "The shop reported a change by a person.",
        WriteOrigin::Import => "The shop reported a change by an import.",
        WriteOrigin::App => "The shop reported a change by another app.",
        WriteOrigin::Order | WriteOrigin::Stockraft | WriteOrigin::Unknown => {
            "The shop reported a change."
        }
    }
}

/// The drift of a listing or of an ERP's level, if it has one.
pub fn details(data: &Data, id: &ListingId) -> Option<DriftDetails> {
    let ListingId { key, sku } = id;
    let (drift, question) = (data.drifts.by_listing.get(id)?, data.question(id)?);
    let channel = key.channel();
    let listing = data.listing(channel, &key.name(sku));
    let sources = data
        .channels
        .get(channel)
        .zip(listing.as_ref())
        .map(|(channel, listing)| channel.sources_of(listing));
    let of_erp = key.location().and_then(|location| {
        let level = data.level(sku, location)?;
        Some(erp::drift_cause(&level, level.compared_with(channel)?, drift.units))
    });
    let reason = question.reason.map(reason_in_words).or(question.origin.map(origin_in_words));
    let is_overtaken = listing.as_ref().is_some_and(|listing| {
        let waiting = listing.discrepancy.unexplained().found();
        waiting.iter().any(|found| found.units < 0 && found.since > question.found_at)
    });
    let cause = if is_overtaken { Some(NEWER_DECREASE) } else { reason };
    let of_shop = key.location().is_none().then_some(&question);
    let refused_at = sources.filter(|_| of_shop.is_some() && question.if_accepted.is_none());
    let overwritten = listing.as_ref().filter(|listing| {
        let is_kept = drift.edit.kept > 0
            || listing.discrepancy.unexplained().edits().any(|found| found.note.is_kept);
        drift.units > 0 && !is_kept && listing.range.shown() < question.shown
    });
    let set_back_to = overwritten.and_then(|listing| listing.range.shown());
    let parts = data.stocked_parts(sku);
    let stocks = parts.iter().filter_map(|(part, _)| data.stock.get(part.as_str()));
    let location_count = stocks.map(|stock| stock.levels.len()).max().unwrap_or(0);
    Some(DriftDetails {
        id: question.number.to_string(),
        channel: channel.into(),
        sku: sku.to_string(),
        units: question.adjustment,
        since: rfc3339(drift.since),
        shown: question.shown,
        shown_at: Some(rfc3339(question.found_at)),
        on_sale: of_shop.map(|question| question.on_sale),
        if_accepted: of_shop.and_then(|question| question.if_accepted),
        if_rejected: of_shop.map(|question| question.if_rejected),
        master: refused_at.unwrap_or_default().iter().find_map(|at| master(data, sku, at)),
        pending: question.is_pending && question.origin != Some(WriteOrigin::Person),
        escalated: needs_attention(data, id),
        location: key.location().map(Into::into),
        cause: of_erp.or(cause.map(Into::into)),
        sells_from: sources.unwrap_or_default().to_vec(),
        location_count,
        available: sources.map(|sources| data.available_in(sku, sources)),
        withheld: of_shop.map_or(0, |question| question.withheld),
        withheld_total: sources.map_or(0, |sources| withheld_at(data, sku, sources)),
        set_back_to,
        followed: is_followed(data, id),
        listing: if key.is_first() { None } else { listing.map(|listing| listing.spec.id) },
    })
}

/// The units that all drifts of a SKU keep off sale at some locations.
fn withheld_at(data: &Data, sku: &str, sources: &[String]) -> i64 {
    let listings = data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.packed());
    listings
        .filter(|(key, listing)| data.sources_of(key, listing) == sources)
        .map(|(key, _)| data.withheld(&key, sku))
        .sum()
}

/// The drifts of a SKU's listings in shops.
pub(crate) fn of_sku<'a>(data: &'a Data, sku: &'a str) -> impl Iterator<Item = DriftDetails> {
    let listings = data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.packed());
    listings
        .filter(|(key, _)| key.location().is_none())
        .filter_map(move |(key, _)| details(data, &ListingId { key, sku: sku.into() }))
}

/// Returns true for the drift of a level that follows its ERP.
fn is_followed(data: &Data, ListingId { key, sku }: &ListingId) -> bool {
    key.location().is_some_and(|location| data.master_of(sku, location).is_some())
}

/// Returns true if a drift is an alert, or a part of one.
#[must_use]
pub fn needs_attention(data: &Data, id: &ListingId) -> bool {
    match id.key.location() {
        Some(_) => !is_followed(data, id),
        None => data.question(id).is_some_and(|question| question.is_escalated),
    }
}

/// The channel or the feed that reports the stock of a SKU at a location.
fn master(data: &Data, sku: &str, location: &str) -> Option<String> {
    location_kinds::master(data, sku, location).or_else(|| {
        let (Manager::Channel(name) | Manager::Feed(name)) = data.manager_of(location)?;
        Some(name)
    })
}
