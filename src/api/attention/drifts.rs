//! Differences that wait for a decision. Only those that are escalated become items.

use std::cmp::Reverse;

use state::Data;
use state::limits::FALLS_TOGETHER_MIN;
use state::listing::ListingId;
use state::sync::drift::{AskReason, Drift};
use state::sync::edits::EditMode;

use super::findings::Findings;
use super::items::{examples, named, product};
use super::shops::second_writer_at;
use inventory::drifts::{details, needs_attention};
use schema::channels::DriftDetails;
use schema::conditions::{Code, Condition};

/// Drifts that the list describes besides its items.
const NEWEST_MAX: usize = 5;

/// All drifts, newest first.
pub(super) fn newest_first(data: &Data) -> Vec<(&ListingId, &Drift)> {
    let mut drifts: Vec<_> = data.drifts.by_listing.entries().iter().collect();
    drifts.sort_unstable_by_key(|(_, drift)| Reverse(drift.number));
    drifts
}

/// The number of drifts in one shop or in all, and the newest of them.
pub(super) fn open(data: &Data, shop: Option<&str>) -> (usize, Vec<DriftDetails>) {
    let mut drifts = newest_first(data);
    drifts.retain(|(id, _)| {
        id.key.location().is_none() && shop.is_none_or(|shop| shop == id.key.channel())
    });
    (drifts.len(), drifts.iter().take(NEWEST_MAX).filter_map(|(id, _)| details(data, id)).collect())
}

pub(super) fn list(found: &mut Findings, data: &Data) {
    let mut drifts = newest_first(data);
    drifts.retain(|(id, _)| needs_attention(data, id));
    let reason = |id: &ListingId| data.question(id).and_then(|question| question.reason);
    for (shop, channel) in &data.channels {
        let is_of_shop = |id: &ListingId| id.key.channel() == shop && id.key.location().is_none();
        if second_writer_at(channel, found.now).is_some() {
            // The alert about the other program already covers the drifts that it caused.
            drifts.retain(|(id, _)| !is_of_shop(id) || reason(id) != Some(AskReason::Program));
        }
        let own = drifts.iter().filter(|(id, _)| is_of_shop(id));
        let of_many = own
            .clone()
            .filter(|(id, _)| matches!(reason(id), Some(AskReason::Many | AskReason::Program)));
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
        drifts.retain(|(id, _)| !is_of_shop(id));
    }
    for code in [Code::Drift, Code::DriftWithheld, Code::ErpDrift] {
        let own = drifts.iter().copied().filter(|(id, _)| code_of(data, id) == code);
        found.add_many(
            code,
            own.clone().count(),
            own,
            |(_, drift)| drift.number.to_string(),
            |(id, drift)| Some(condition(data, code, details(data, id)?).since(drift.since)),
        );
    }
}

/// The condition of the question about a listing.
pub(crate) fn drift_condition(data: &Data, id: &ListingId) -> Option<Condition> {
    let drift = data.drifts.by_listing.get(id)?;
    let condition = condition(data, code_of(data, id), details(data, id)?);
    Some(condition.keyed(drift.number).since(drift.since))
}

fn code_of(data: &Data, ListingId { key, sku }: &ListingId) -> Code {
    match key.location() {
        Some(_) => Code::ErpDrift,
        None if data.withheld(key, sku) > 0 => Code::DriftWithheld,
        None => Code::Drift,
    }
}

fn condition(data: &Data, code: Code, drift: DriftDetails) -> Condition {
    let (shop, product) = (drift.channel.as_str(), product(data, &drift.sku));
    let mut condition = if let Some(location) = &drift.location {
        Condition::erp_drift(shop, product, drift.units, drift.difference(), named(location))
            .location(location)
    } else {
        let has_places =
            data.channels.get(shop).is_some_and(|channel| !channel.places.locations.is_empty());
        let at = if has_places { named(&drift.sells_from.join(" + ")) } else { String::new() };
        let overwrites = code == Code::Drift && data.edit_mode(shop) == EditMode::Overwrite;
        let text = |units: Option<i64>| units.map(|units| units.to_string()).unwrap_or_default();
        let parameters = [
            ("channel", shop.into()),
            ("product", product),
            ("units", drift.units.to_string()),
            ("difference", drift.difference()),
            ("sells_from", at),
            ("overwritten", if overwrites { shop.into() } else { String::new() }),
            ("withheld", text(Some(drift.withheld).filter(|units| *units > 0))),
            ("shown", drift.showed()),
            ("shown_at", drift.time().into()),
            ("on_sale", text(drift.on_sale)),
            ("if_accepted", text(drift.if_accepted)),
            ("to_count", drift.to_count().unwrap_or_default()),
            ("if_rejected", text(drift.if_rejected)),
        ];
        Condition::new(code, parameters.map(|(name, value)| (name.into(), value)).into())
    };
    condition.subject.drift = Some(drift.id);
    condition.sku(&drift.sku).reason(drift.cause)
}
