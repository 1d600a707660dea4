//! Stock at a marketplace that an opening count may have put on the seller's shelf too.
//!
//! A shop does not say where its units are. If it showed FBA stock when it was connected, and sells from the FBA location now, it
//! offers these units twice. Only a person knows, so this is a question that a count or a dismissal ends.

use std::collections::{BTreeMap, BTreeSet};

use context::wording::counted;
use schema::conditions::Condition;
use state::Data;

use super::findings::Findings;
use super::items::{named, product};

/// The read-only locations that a shop sells from, each with another location of that shop.
fn pairs(data: &Data) -> BTreeSet<(&String, &String)> {
    let mut pairs = BTreeSet::new();
    for channel in data.channels.values() {
        let (mirrors, own): (Vec<_>, Vec<_>) =
            channel.locations().partition(|at| data.location_kinds.mirrors.contains_key(*at));
        pairs.extend(mirrors.iter().flat_map(|mirror| own.iter().map(|own| (*mirror, *own))));
    }
    pairs
}

pub(super) fn list(found: &mut Findings, data: &Data) {
    for (mirror, own) in pairs(data) {
        let connections = data.connections.by_channel.iter();
        let openings: BTreeMap<u64, &String> = connections
            .filter(|(_, connection)| !connection.opening_mirrors.contains(mirror))
            .filter_map(|(name, connection)| Some((connection.opening_change?, name)))
            .collect();
        let mut doubted = data.stock.iter().filter_map(|(sku, _)| {
            let has_units = |at: &str| data.level(sku, at).is_some_and(|level| level.on_hand > 0);
            let is_at_both = !openings.is_empty() && has_units(mirror) && has_units(own);
            let count = is_at_both.then(|| data.standing_count(sku, own))??;
            Some((sku, *openings.get(&count.index)?))
        });
        let Some((sku, channel)) = doubted.next() else { continue };
        let goods = match doubted.count() {
            0 => product(data, sku),
            more => format!("{} and {}", product(data, sku), counted(more, "other SKU")),
        };
        let condition = Condition::opening_doubled(channel, goods, named(own), named(mirror));
        found.add(condition.keyed(format!("{own}/{mirror}")).sku(sku).location(own));
    }
}
