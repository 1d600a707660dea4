//! Stock that may be wrong: feeds, changes that broke off, overdue goods, and locations without a shop or without their ERP.

use std::collections::{BTreeMap, BTreeSet};

use state::Data;
use state::changes::StockFeed;
use state::ledger::Level;
use state::limits::DAY_MS;
use state::locations::Manager;

use super::findings::Findings;
use super::items::{named, product};
use context::http::calendar::Calendar;
use context::wording::counted;
use inventory::erp::Warehouses;
use inventory::stock::documents::is_overdue;
use inventory::stock::scan::prefetched;
use inventory::{changes, feeds};
use schema::conditions::Condition;

/// The newest changes among which one that broke off is looked for.
const CHANGES_MAX: usize = 1_000;
/// Overdue documents that their item names.
const OVERDUE_NAMED_MAX: usize = 5;

pub(super) fn list(found: &mut Findings, data: &Data, warehouses: &Warehouses) {
    for (name, stock_feed) in data.changes.feeds() {
        feed(found, name, stock_feed);
    }
    unfinished_changes(found, data);
    overdue_documents(found, data);
    levels(found, data, warehouses);
    super::doubled::list(found, data);
    let outdated = data.location_kinds.names().filter(|at| data.is_outdated_location(at));
    for location in outdated.collect::<BTreeSet<_>>() {
        let shops: Vec<_> = data.shops_at(location).map(String::as_str).collect();
        if !shops.is_empty() {
            let condition = Condition::location_outdated(named(location), shops.join(", "));
            found.add(
                condition.keyed(location).location(location).since(data.outdates_at(location)),
            );
        }
    }
}

fn feed(found: &mut Findings, name: &str, feed: &StockFeed) {
    let condition = if let Some(held) = &feed.held {
        Condition::feed_held(name, runtime::clock::rfc3339(held.at))
            .since(held.at)
            .reason(held.reason.clone())
    } else if let Some(reason) = feeds::last_error(name, feed) {
        Condition::feed_failing(name).since(feed.tried).reason(reason)
    } else if feeds::is_late(feed) {
        Condition::feed_late(name).since(feed.tried.unwrap_or(feed.since))
    } else if let Some(rows) = &feed.wrong_rows {
        Condition::feed_rows_skipped(name).since(feed.tried).reason(rows.clone())
    } else {
        return;
    };
    found.add(condition.keyed(name));
}

/// A later change of the same kind and source finishes or replaces one that broke off.
fn unfinished_changes(found: &mut Findings, data: &Data) {
    let mut sources = BTreeSet::new();
    let files = data.changes.by_id().iter().filter(|(_, change)| change.header.action.is_none());
    for (id, change) in files.rev().take(CHANGES_MAX) {
        let header = &change.header;
        let is_newest = sources.insert((changes::change_type(header.kind), &header.feed));
        if is_newest && changes::is_broken_off(change) {
            let mut condition =
                Condition::change_unfinished(named(&header.name), change.through, header.rows);
            condition.subject.change = Some(*id);
            found.add(condition.keyed(id).since(change.touched));
        }
    }
}

/// One item for all documents whose due date has passed in every time zone.
fn overdue_documents(found: &mut Findings, data: &Data) {
    let today =
        Calendar::of(None).ok().and_then(|utc| utc.day(found.now.saturating_sub(DAY_MS / 2)));
    let all = data.changes.documents.entries().iter();
    let overdue = all.filter(|(_, document)| is_overdue(document, today));
    let references: BTreeSet<&str> = overdue.map(|(reference, _)| reference.as_str()).collect();
    if references.is_empty() {
        return;
    }
    let names: Vec<_> = references.iter().copied().take(OVERDUE_NAMED_MAX).map(named).collect();
    let more = references.len() - names.len();
    let more = if more == 0 { String::new() } else { more.to_string() };
    found.add(Condition::goods_overdue(names.join(", "), more));
}

/// The available units at one location.
#[derive(Default)]
struct AvailableStock<'a> {
    units: i128,
    skus: u64,
    /// The log index of the newest movement, and its SKU.
    newest: (u64, &'a str),
}

impl<'a> AvailableStock<'a> {
    fn add(&mut self, sku: &'a str, level: &Level) {
        self.units += i128::from(level.available());
        self.skus += 1;
        self.newest = self.newest.max((level.counted, sku));
    }

    fn products(&self, data: &Data) -> String {
        if self.skus == 1 { product(data, self.newest.1) } else { counted(self.skus, "SKU") }
    }
}

/// The ERP that has reported a level, if no ERP has a warehouse at its location any more.
fn previous_erp<'a>(
    data: &Data,
    warehouses: &'a Warehouses,
    location: &str,
    level: &Level,
) -> Option<&'a str> {
    let erp = warehouses.keys().find(|erp| level.compared_with(erp).is_some())?;
    warehouses
        .values()
        .flatten()
        .all(|mapped| data.location_named(mapped) != location)
        .then_some(erp.as_str())
}

/// Lists the levels that need a count, and the locations that have lost their ERP. Also lists those that no shop sells
/// from, except those that a person has entered besides the first or given a kind, and the read-only ones.
fn levels(found: &mut Findings, data: &Data, warehouses: &Warehouses) {
    let shops = data.channels.values().filter(|channel| !channel.definition.shows_on_hand());
    let sold = shops.flat_map(state::channel::Channel::locations);
    let mut locations: BTreeSet<&str> = sold.map(String::as_str).collect();
    let has_shops = !locations.is_empty();
    locations.extend(data.locations.iter().skip(1).map(String::as_str));
    let kinds = &data.location_kinds;
    locations.extend(kinds.stated.keys().chain(kinds.mirrors.keys()).map(String::as_str));
    let mut unsold = BTreeMap::<state::Id, AvailableStock<'_>>::new();
    let mut unmapped = BTreeMap::<(&str, state::Id), AvailableStock<'_>>::new();
    for (sku, stock) in prefetched(data) {
        for (location, level) in stock.levels.iter() {
            if data.needs_count(&level) {
                let erp = data.master_of(sku, &location).unwrap_or_default();
                let condition = Condition::recount(product(data, sku), named(&location), erp);
                found
                    .add(condition.keyed(format!("{sku}/{location}")).sku(sku).location(&location));
            }
            if !has_shops || level.available() <= 0 {
                continue;
            }
            if !locations.contains(location.as_str()) {
                unsold.entry(location).or_default().add(sku, &level);
            } else if let Some(erp) = previous_erp(data, warehouses, &location, &level) {
                unmapped.entry((erp, location)).or_default().add(sku, &level);
            }
        }
    }
    for (location, stock) in unsold {
        let condition =
            Condition::location_unsold(named(&location), stock.units, stock.products(data));
        found.add(condition.keyed(&location).sku(stock.newest.1).location(&location));
    }
    unmapped.retain(|(_, at), _| {
        data.shops_at(at).next().is_some() && !matches!(data.manager_of(at), Some(Manager::Feed(_)))
    });
    for ((erp, location), stock) in unmapped {
        // These figures go into the reason. As parameters, they would end a dismissal with each sale.
        let goods = format!("{} available of {}", stock.units, stock.products(data));
        let condition = Condition::warehouse_unmapped(named(erp), named(&location)).reason(goods);
        found.add(
            condition.keyed(format!("{erp}/{location}")).sku(stock.newest.1).location(&location),
        );
    }
}
