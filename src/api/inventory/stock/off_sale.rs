//! Lists the units that are off sale, for a SKU, a listing and a channel.

use std::collections::BTreeSet;

use state::listing::{Difference, ListingId, WaitReason};
use state::stock::Stock;
use state::{Data, Millis, State};

use runtime::clock::rfc3339;
use schema::off_sale::{OffSaleReason, OffSaleUnits};

/// SKUs with waiting units that a channel lists.
const SKUS_MAX: usize = 50;

fn entry(sku: &str, channel: Option<&str>, units: i64, reason: OffSaleReason) -> OffSaleUnits {
    OffSaleUnits {
        sku: sku.into(),
        channel: channel.map(String::from),
        location: None,
        units,
        reason: reason.into(),
        since: None,
        releasable: None,
        drift: None,
    }
}

/// Units of one listing that wait for one reason.
struct Wait {
    units: i64,
    since: Millis,
    reason: OffSaleReason,
}

/// The missing units among some differences.
fn missing(found: &[Difference]) -> impl Iterator<Item = Wait> {
    found.iter().filter(|gone| gone.units < 0).map(|gone| {
        let reason = match gone.wait_reason() {
            None => OffSaleReason::OrderAwaited,
            Some(WaitReason::OrdersUnread) => OffSaleReason::OrdersUnread,
            Some(WaitReason::PollAwaited) => OffSaleReason::PollAwaited,
            Some(WaitReason::PossibleSale) => OffSaleReason::PossibleSale,
            Some(WaitReason::ReportedSale) => OffSaleReason::ReportedSale,
            Some(WaitReason::Transferred) => OffSaleReason::Transferred,
        };
        Wait { units: -gone.units, since: gone.since, reason }
    })
}

/// The entries for some waits, oldest first. A release frees all units up to its time, so each entry's releasable units
/// include the older ones.
fn entries(sku: &str, channel: &str, mut waits: Vec<Wait>) -> Vec<OffSaleUnits> {
    waits.sort_by_key(|wait| wait.since);
    let describe = |wait: &Wait| {
        let freed: i64 =
            waits.iter().filter(|other| other.since <= wait.since).map(|other| other.units).sum();
        OffSaleUnits {
            since: Some(rfc3339(wait.since)),
            releasable: (wait.reason != OffSaleReason::OrderAwaited).then_some(freed),
            ..entry(sku, Some(channel), wait.units, wait.reason)
        }
    };
    waits.iter().map(describe).collect()
}

/// The missing and withheld units, drafts and undeducted lines of all listings of a SKU on a channel.
#[must_use]
pub fn of_listings(data: &Data, channel: &str, sku: &str) -> Vec<OffSaleUnits> {
    if data.channels.get(channel).is_none_or(|known| known.definition.shows_on_hand())
        || data.is_on_trial(channel)
    {
        return Vec::new();
    }
    let (mut waits, mut withheld) = (Vec::new(), Vec::new());
    for (key, packed) in data.listed_on(channel, sku) {
        let question = data.question(&ListingId { key: key.clone(), sku: sku.into() });
        withheld.extend(question.filter(|question| question.withheld > 0).map(|question| {
            OffSaleUnits {
                since: Some(rfc3339(question.found_at)),
                drift: Some(question.number.to_string()),
                ..entry(sku, Some(channel), question.withheld, OffSaleReason::Drift)
            }
        }));
        let listing = packed.get();
        waits.extend(missing(listing.discrepancy.unexplained().found()));
        let (units, since) = (listing.range.drafts(), listing.range.drafts_found_at());
        waits.extend((units > 0).then_some(Wait { units, since, reason: OffSaleReason::Draft }));
        if listing.held() > 0 {
            for (_, hold) in data.held_lines() {
                let (since, reason) = (hold.version, OffSaleReason::Undeducted);
                let own =
                    hold.units.iter().filter(|(id, _)| id.key == key && id.sku.as_str() == sku);
                waits.extend(own.map(|&(_, units)| Wait { units, since, reason }));
            }
        }
    }
    [entries(sku, channel, waits), withheld].concat()
}

/// Returns true if a SKU has units off sale.
pub(crate) fn has_any(data: &Data, sku: &str, stock: &Stock) -> bool {
    let mut listings = stock.listings.packed();
    stock.levels.iter().any(|(_, level)| level.unfound.ceil() > 0)
        || listings.any(|(key, _)| !of_listings(data, key.channel(), sku).is_empty())
}

/// The units of a level that were cancelled as out of stock.
#[must_use]
pub fn of_level(data: &Data, sku: &str, location: &str) -> Option<OffSaleUnits> {
    let units = data.level(sku, location)?.unfound.ceil();
    (units > 0).then(|| OffSaleUnits {
        location: Some(location.into()),
        ..entry(sku, None, units, OffSaleReason::OutOfStock)
    })
}

/// The entries of a channel's most urgent SKUs with waiting units.
#[must_use]
pub fn of_channel(state: &State, channel: &str) -> Vec<OffSaleUnits> {
    let mut seen = BTreeSet::new();
    let skus = state.waiting_units(channel).map(|waiting| waiting.listing.sku);
    let holds = state.data().held_lines().filter(|(order, _)| order.channel == channel);
    let held = holds.flat_map(|(_, hold)| &hold.units).map(|(id, _)| id.sku.clone());
    let first = skus.chain(held).filter(|sku| seen.insert(sku.clone())).take(SKUS_MAX);
    first.flat_map(|sku| of_listings(state.data(), channel, &sku)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use state::command::{ApiRequest, MovementRequest, Movements};
    use state::ledger::MovementKind;
    use state::listing::UnlistedCause;
    use state::{Amount, Command, Stamp};

    use super::*;

    // A button that says 2 units would free 3, or take a newer sale with it.
    #[test]
    fn a_release_counts_earlier_units_and_no_later_ones() {
        let unpaid = Some(UnlistedCause::ReportedSale);
        let found =
            [(-4, 30, unpaid), (-1, 10, None), (9, 15, None), (-2, 20, unpaid), (-8, 40, None)]
                .map(|(units, since, purchase)| Difference {
                    units,
                    since,
                    purchase,
                    ..Difference::default()
                });
        let shown = entries("MUG", "shop", missing(&found).collect());
        let units: Vec<_> = shown.iter().map(|row| (row.units, row.releasable)).collect();
        assert_eq!(units, [(1, None), (2, Some(3)), (4, Some(7)), (8, None)]);
        assert_eq!(schema::off_sale::releases(&shown)["MUG"], rfc3339(30));
    }

    // They would show only as reserved, without a reservation.
    #[test]
    fn units_cancelled_as_out_of_stock_have_a_reason() {
        let mut state = State::current();
        let receipt = MovementRequest::new([1; 16], "r", MovementKind::Receipt, "MUG", 5, "main");
        let request = ApiRequest::Movements(Movements { atomic: false, movements: vec![receipt] });
        let command = Command::Request { idempotency: None, request, token: None };
        let _ = state.apply(Stamp { index: 1, now: 1 }, command);
        let mut data = state.data().clone();
        let is_listed = |data: &Data| has_any(data, "MUG", data.stock.get("MUG").unwrap());
        assert!(of_level(&data, "MUG", "main").is_none() && !is_listed(&data));
        let stock = Arc::make_mut(data.stock.get_mut("MUG").unwrap());
        stock.levels.entry("main").unfound = Amount::from(2_i64);
        let shown = crate::stock::shown::stock(&data, 1, "MUG").unwrap().off_sale.remove(0);
        assert_eq!((shown.place(), shown.units, shown.reason.name()), ("main", 2, "out_of_stock"));
        assert!(is_listed(&data));
    }
}
