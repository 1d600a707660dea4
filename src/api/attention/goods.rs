//! Stock that may be wrong: differences, dead letters, feeds, changes that broke off, and locations without a shop.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use state::changes::StockFeed;
use state::listing::ListingKey;
use state::sync::drift::Drift;
use state::{Data, Millis};

use super::findings::{Findings, item, named, product};
use crate::channels::erp;
use crate::{changes, feeds};
use base::text::counted;
use model::attention::{AttentionItem, AttentionKind};

/// The newest changes among which one that broke off is looked for.
const CHANGES_MAX: usize = 1_000;

pub(super) fn list(found: &mut Findings, data: &Data) {
    let mut drifts: Vec<_> = data.drifts.known().entries().iter().collect();
    drifts.sort_unstable_by_key(|(_, drift)| Reverse(drift.number));
    let items = drifts.iter().map(|((key, sku), drift)| difference(data, key, sku, drift));
    found.add_first(AttentionKind::Difference, drifts.len(), items);
    dead_letters(found, data);
    for (name, known) in data.changes.feeds() {
        feed(found, name, known);
    }
    unfinished_changes(found, data);
    unsold_locations(found, data);
}

fn difference(data: &Data, key: &ListingKey, sku: &str, drift: &Drift) -> AttentionItem {
    let (shop, product) = (named(key.channel()), product(data, sku));
    let more = if drift.units > 0 { "more" } else { "fewer" };
    let units = format!("{} {more} of {product}", drift.units.abs());
    let (text, cure) = match key.location() {
        Some(location) => (
            format!("{shop} has {units} at {} than the stock here.", named(location)),
            "Say which side is right. Until then, both keep their numbers.",
        ),
        None => (
            format!(
                "{shop} showed {units} than its orders explain. Somebody may have edited it there."
            ),
            "Say which side is right. Until then, the stock stays as it is.",
        ),
    };
    let level = key.location().and_then(|location| data.level(sku, location));
    let id = drift.number.to_string();
    AttentionItem {
        reason: level
            .and_then(|level| Some(erp::cause(&level, level.compared_with(key.channel())?))),
        channel: Some(key.channel().into()),
        sku: Some(sku.into()),
        location: key.location().map(Into::into),
        units: Some(drift.units),
        drift: Some(id.clone()),
        ..item(&id, Some(drift.since), text, cure)
    }
}

/// The dead letters of one channel.
struct LetterPile<'a> {
    count: u64,
    since: Millis,
    /// The log index and the reason of the newest.
    newest: (u64, &'a str),
}

fn dead_letters(found: &mut Findings, data: &Data) {
    let mut piles = BTreeMap::new();
    for ((index, _), letter) in data.dead.entries().iter() {
        let first = LetterPile { count: 0, since: letter.time, newest: (0, "") };
        let pile = piles.entry(&letter.channel).or_insert(first);
        pile.count += 1;
        pile.since = pile.since.min(letter.time);
        pile.newest = pile.newest.max((*index, &letter.reason));
    }
    for (channel, LetterPile { count, since, newest: (_, reason) }) in piles {
        let (messages, shop) = (counted(count, "message"), named(channel));
        let text = format!(
            "{messages} of {shop} could not be booked, so sales may be missing from the stock."
        );
        let cure = "Remove the cause, for instance by linking the listing. Then try again.";
        let item = item(channel, Some(since), text, cure);
        let (channel, reason) = (Some(channel.clone()), Some(reason.into()));
        found.add(AttentionKind::NotBooked, AttentionItem { reason, channel, ..item });
    }
}

fn feed(found: &mut Findings, name: &str, feed: &StockFeed) {
    let (kind, since, fault, cure, reason) = if let Some(held) = &feed.held {
        let cure = "Book the file if it is right. If not, drop it.";
        (
            AttentionKind::FeedHeld,
            Some(held.at),
            "sent a file that would change much",
            cure,
            Some(&held.why),
        )
    } else if let Some(why) = &feed.fault {
        let cure = "Check its address, or ask its sender for a correct file.";
        (
            AttentionKind::FeedFailing,
            feed.tried,
            "fails, so its quantities are old",
            cure,
            Some(why),
        )
    } else if feeds::is_late(feed) {
        let since = feed.tried.or(Some(feed.since));
        (
            AttentionKind::FeedFailing,
            since,
            "is late, so its quantities are old",
            "Ask its sender.",
            None,
        )
    } else if let Some(rows) = &feed.wrong_rows {
        let cure = "Ask its sender to correct them, or create the SKUs.";
        (AttentionKind::FeedFailing, feed.tried, "sent rows that were left out", cure, Some(rows))
    } else {
        return;
    };
    let item = item(name, since, format!("The feed {name} {fault}."), cure);
    found.add(kind, AttentionItem { reason: reason.cloned(), feed: Some(name.into()), ..item });
}

/// A later change of the same kind and source finishes or replaces one that broke off.
fn unfinished_changes(found: &mut Findings, data: &Data) {
    let mut sources = BTreeSet::new();
    for (id, change) in data.changes.known().iter().rev().take(CHANGES_MAX) {
        let header = &change.header;
        let is_newest = sources.insert((changes::change_type(header.kind), &header.feed));
        if is_newest && changes::is_broken_off(change) {
            let (name, rows) = (named(&header.name), counted(header.rows, "row"));
            let text = format!("{name} broke off after {} of {rows}.", change.through);
            let cure = "Send the file again to finish it, or undo the part that was booked.";
            let item = item(&id.to_string(), Some(change.touched), text, cure);
            found.add(AttentionKind::UnfinishedChange, AttentionItem { change: Some(*id), ..item });
        }
    }
}

/// The available units at one location.
#[derive(Default)]
struct UnsoldStock<'a> {
    units: i128,
    skus: u64,
    /// The log index of the newest movement, and its SKU.
    newest: (u64, &'a str),
}

/// Lists the locations that no shop sells from, except those that a person has entered besides the first.
fn unsold_locations(found: &mut Findings, data: &Data) {
    let shops = data.channels.values().filter(|channel| !channel.definition.shows_on_hand());
    let sold = shops.flat_map(state::channel::Channel::locations);
    let mut known: BTreeSet<&str> = sold.map(String::as_str).collect();
    if known.is_empty() {
        return;
    }
    known.extend(data.locations.iter().skip(1).map(String::as_str));
    let mut unsold = BTreeMap::<state::Id, UnsoldStock<'_>>::new();
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            if level.available() > 0 && !known.contains(location.as_str()) {
                let here = unsold.entry(location).or_default();
                here.units += i128::from(level.available());
                here.skus += 1;
                here.newest = here.newest.max((level.counted, sku.as_str()));
            }
        }
    }
    for (location, UnsoldStock { units, skus, newest: (_, sku) }) in unsold {
        let goods = if skus == 1 { product(data, sku) } else { counted(skus, "SKU") };
        let (units, name) = (counted(units, "unit"), named(&location));
        let text = format!("No shop sells from the location {name}, which has {units} of {goods}.");
        let item = item(
            &location,
            None,
            text,
            "If its name is misspelt, book the units at the right location.",
        );
        let (sku, location) = (Some(sku.into()), Some(location.into()));
        found.add(AttentionKind::UnsoldLocation, AttentionItem { sku, location, ..item });
    }
}
