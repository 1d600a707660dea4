//! Differences that wait for a decision.

use std::cmp::Reverse;

use state::Data;
use state::limits::FALLS_TOGETHER_MIN;
use state::listing::{EditUncertainty, ListingId, ListingKey};
use state::sync::drift::Drift;
use state::sync::edits::EditMode;

use super::findings::Findings;
use super::items::{examples, named, product};
use crate::channels::drifts::{details, is_followed, is_reverted};
use model::conditions::{Code, Condition};

pub(super) fn list(found: &mut Findings, data: &Data) {
    let mut drifts: Vec<_> = data.drifts.by_listing().entries().iter().collect();
    drifts.retain(|(id, _)| !is_followed(data, &id.key, &id.sku) && !is_reverted(data, id));
    drifts.sort_unstable_by_key(|(_, drift)| Reverse(drift.number));
    for shop in data.channels.keys() {
        let is_of_shop = |key: &ListingKey| key.channel() == shop && key.location().is_none();
        let own = drifts.iter().filter(|(ListingId { key, .. }, _)| is_of_shop(key));
        let of_many =
            own.clone().filter(|(_, drift)| drift.edits.uncertainty == Some(EditUncertainty::Many));
        let count = own.clone().count();
        if count < FALLS_TOGETHER_MIN && of_many.count() < 2 {
            continue;
        }
        let withheld = own.clone().map(|(ListingId { key, sku }, _)| data.withheld(key, sku));
        let withheld = withheld.fold(0, i64::saturating_add);
        let withheld = if withheld > 0 { withheld.to_string() } else { String::new() };
        let products = examples(own.clone().map(|(id, _)| product(data, &id.sku)));
        let since = own.map(|(_, drift)| drift.since).min();
        found.add(Condition::many_drifts(shop, count, products, withheld).keyed(shop).since(since));
        drifts.retain(|(ListingId { key, .. }, _)| !is_of_shop(key));
    }
    for code in [Code::Drift, Code::DriftWithheld, Code::ErpDrift] {
        let own = drifts
            .iter()
            .copied()
            .filter(|(ListingId { key, sku }, _)| code_of(data, key, sku) == code);
        found.add_many(
            code,
            own.clone().count(),
            own,
            |(_, drift)| drift.number.to_string(),
            |(ListingId { key, sku }, drift)| Some(difference(data, key, sku, drift)),
        );
    }
}

fn code_of(data: &Data, key: &ListingKey, sku: &str) -> Code {
    match key.location() {
        Some(_) => Code::ErpDrift,
        None if data.withheld(key, sku) > 0 => Code::DriftWithheld,
        None => Code::Drift,
    }
}

fn difference(data: &Data, key: &ListingKey, sku: &str, drift: &Drift) -> Condition {
    let (shop, product, units) = (key.channel(), product(data, sku), drift.adjustment());
    let difference = format!("{} {}", units.abs(), if units > 0 { "more" } else { "fewer" });
    let details = details(data, key, sku, drift);
    let has_places =
        data.channels.get(shop).is_some_and(|channel| !channel.places.locations.is_empty());
    let at = if has_places { named(&details.sells_from.join(" + ")) } else { String::new() };
    let mut condition = if let Some(location) = key.location() {
        Condition::erp_drift(shop, product, units, difference, named(location)).location(location)
    } else if details.withheld > 0 {
        Condition::drift_withheld(shop, product, units, difference, at)
    } else {
        let overwritten = if data.edit_mode(shop) == EditMode::Overwrite { shop } else { "" };
        Condition::drift(shop, product, units, difference, at, overwritten)
    };
    condition.subject.drift = Some(details.id);
    condition.sku(sku).since(drift.since).reason(details.cause)
}
