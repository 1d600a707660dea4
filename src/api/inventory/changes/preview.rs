//! The preview of a change: its commands are applied to a copy of the state, and the copy is compared with the original.
//! So a preview follows the same rules as the change itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use state::allocation::Exposures;
use state::ledger::Level;
use state::limits::WALKED_SKUS_MAX;
use state::listing::ListingKey;
use state::stock::Stock;
use state::{Command, Data, Id, Reply, Stamp, State};

use crate::stock::details;
use crate::stock::documents::transit::RehearsedChange;
use crate::stock::location_kinds::master_warning;
use context::changes::rejection;
use context::http::view::{count, nearest};
use context::wording::{counted, part_of, signed};
use context::{AdminApi, Problem};
use node::replica::history::History;
use runtime::clock::now_ms;
use runtime::text::grouped;
use schema::changes::{
    ChannelEffect, FieldDifference, LevelDifference, ListingEffect, NewName, Preview,
};

/// New names, and differences, that a preview lists.
pub const LISTED_MAX: usize = 10;
/// SKUs that are examined for new policies.
const SAMPLE_MAX: usize = 100_000;
/// The fewest units for which losing half of the stock counts as a large change, and the same for a tenfold increase.
const LARGE_FALL: i64 = 100;
const LARGE_INCREASE: i64 = 1_000;
/// A rise of one level that looks like an article's number.
pub(crate) const HUGE_INCREASE: i64 = 1_000_000;

pub(crate) const fn is_large_fall(down: i64, units: i64) -> bool {
    down >= LARGE_FALL && down >= units / 2
}

pub(crate) const fn is_large_increase(up: i64, units: i64) -> bool {
    up >= LARGE_INCREASE && units > 0 && up / 10 >= units
}

/// A copy of the state, to try commands on.
pub struct Rehearsal {
    before: Data,
    state: State,
    stamp: Stamp,
    /// The history up to the log index `index`, at which the copy was made.
    pub history: History,
    pub index: u64,
    /// How many differences the preview lists. At least 1.
    pub differences: usize,
}

/// Runs work on a copy of the state, on a thread of its own.
pub async fn rehearse<T: Send + 'static>(
    admin: &AdminApi,
    work: impl FnOnce(&mut Rehearsal) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let replica = Arc::clone(&admin.replica);
    let rehearsed = admin.read_state(move |_, _| {
        let (mut state, index, history) = {
            let replica = node::replica::read(&replica);
            (replica.state().clone(), replica.index(), replica.history())
        };
        // A tick runs first, so that expiries and other due work do not appear as effects of the change.
        let stamp = Stamp { index: index + 1, now: now_ms() };
        state.apply(stamp, Command::Tick);
        let (before, differences) = (state.data().clone(), LISTED_MAX);
        work(&mut Rehearsal { before, state, stamp, history, index, differences })
    });
    rehearsed.await
}

impl Rehearsal {
    /// The copy as it is now.
    #[must_use]
    pub fn data(&self) -> &Data {
        self.state.data()
    }

    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    pub fn apply(&mut self, command: Command) -> Result<Reply, Problem> {
        self.stamp.index += 1;
        rejection(self.state.apply(self.stamp, command).0)
    }

    /// The effect of the commands so far.
    #[must_use]
    pub fn change(&self) -> RehearsedChange<'_> {
        let (before, after) = (&self.before, self.data());
        RehearsedChange { before, after, history: &self.history, skus: changed(before, after) }
    }

    /// The effect of the commands so far, after the work that they have begun is finished.
    pub fn preview(&mut self) -> Preview {
        while self.data().changes.is_undoing() {
            let _ = self.apply(Command::Tick);
        }
        let mut skus = changed(&self.before, self.data());
        let mut sample = None;
        if self.before.policies != self.data().policies {
            skus = self.data().stock.iter().take(SAMPLE_MAX).map(|(sku, _)| sku.clone()).collect();
            sample = (self.data().stock.len() > SAMPLE_MAX).then(|| count(skus.len()));
            for some in skus.chunks(WALKED_SKUS_MAX) {
                let some = some.iter().map(ToString::to_string).collect();
                let _ = self.apply(Command::Rebalance(Some(some)));
            }
        }
        let mut sums = Sums { differences: self.differences, ..Sums::default() };
        for sku in &skus {
            sums.described +=
                u64::from(self.before.description(sku) != self.data().description(sku));
            let [was, is] = [&self.before, self.data()].map(|data| {
                data.stock.get(sku).map(|stock| stock.margins.get()).unwrap_or_default()
            });
            sums.numbered += u64::from((was.low_at, was.cost) != (is.low_at, is.cost));
            sums.composed +=
                u64::from(self.before.kits.components(sku) != self.data().kits.components(sku));
            sums.add_fields(&self.before, self.data(), sku);
            sums.add_levels(&self.before, self.data(), sku);
            sums.add_listings(&self.before, self.data(), sku);
        }
        let mut preview = sums.preview(&self.before, count(skus.len()));
        let name = |sku: &str| self.data().description(sku).name;
        preview.largest.iter_mut().for_each(|level| level.name = name(&level.sku));
        preview.listings.iter_mut().for_each(|listing| listing.name = name(&listing.sku));
        let shadowed = self.data().channels.iter().find(|(name, now)| {
            now.definition.shadow
                && self.before.channels.get(*name).is_some_and(|channel| !channel.definition.shadow)
        });
        let shadowed = shadowed.map(|(name, _)| {
            format!("the shop {name} is only watched again, and keeps its current quantities")
        });
        Preview { sample, summary: shadowed.unwrap_or(preview.summary), ..preview }
    }
}

/// The SKUs that were written to, and the kits that contain them, sorted.
fn changed(before: &Data, after: &Data) -> Vec<Id> {
    let writes: BTreeMap<u128, u64> =
        before.stock.buckets().map(|(n, writes, _)| (n, writes)).collect();
    let written = after.stock.buckets().filter(|(n, now, _)| writes.get(n) != Some(now));
    let is_new = |(sku, stock): &&(Id, Arc<Stock>)| {
        before.stock.get(sku).is_none_or(|previous| !Arc::ptr_eq(previous, stock))
    };
    let mut skus: Vec<Id> =
        written.flat_map(|(.., all)| all).filter(is_new).map(|(sku, _)| sku.clone()).collect();
    let kits: BTreeSet<String> = skus.iter().flat_map(|sku| after.kits.containing(sku)).collect();
    skus.extend(kits.into_iter().map(Id::from));
    skus.sort_unstable();
    skus.dedup();
    skus
}

/// The differences of the SKUs so far.
#[derive(Default)]
struct Sums {
    preview: Preview,
    /// How many of them the preview lists.
    differences: usize,
    /// The levels that had stock, and their units.
    stocked: u64,
    units: i64,
    /// The differences of the units that are on their way, and of those that are sold.
    incoming: i64,
    committed: i64,
    /// The SKUs with other texts, with other components, and with another cost or reorder point.
    described: u64,
    composed: u64,
    numbered: u64,
    /// The SKUs that are discontinued, or no longer.
    discontinued: u64,
    continued: u64,
    /// The effect on each channel, and its listings that were on sale.
    channels: BTreeMap<String, (ChannelEffect, u64)>,
}

/// The quantity that each listing of a SKU is to show, by channel and id. One that leaves has none.
fn targets(data: &Data, sku: &str) -> BTreeMap<(String, String), Option<i64>> {
    let mut exposures = Exposures::default();
    let listings = data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.iter());
    let target = |(key, listing): (ListingKey, state::listing::Listing)| {
        let definition = &data.channels.get(key.channel())?.definition;
        if !definition.pushes && definition.shows_on_hand() {
            return None;
        }
        let uncapped = data.allocation_of((&key, sku), &listing, &mut exposures)?.uncapped;
        Some(((key.channel().into(), listing.spec.id), (!listing.removing).then_some(uncapped)))
    };
    listings.filter_map(target).collect()
}

/// Returns true if `some` is at least a fifth of `all`, and too many for a coincidence: five, or all of at least two.
#[must_use]
pub const fn is_many(some: u64, all: u64) -> bool {
    (some >= 5 || some >= 2 && some == all) && some * 5 >= all
}

impl Sums {
    fn add_fields(&mut self, before: &Data, after: &Data, sku: &str) {
        let (was, is) = (details::current(before, sku), details::current(after, sku));
        if was == is {
            return;
        }
        self.discontinued += u64::from(is.is_discontinued > was.is_discontinued);
        self.continued += u64::from(is.is_discontinued < was.is_discontinued);
        let all = details::FIELDS.into_iter().zip(details::cells(&was)).zip(details::cells(&is));
        for ((field, old_value), new_value) in all.filter(|((_, old), new)| old != new) {
            if self.preview.fields.len() < self.differences {
                let (sku, name, field) = (sku.into(), was.description.name.clone(), field.into());
                self.preview.fields.push(FieldDifference {
                    sku,
                    name,
                    field,
                    old_value,
                    new_value,
                });
            } else {
                self.preview.more_fields += 1;
            }
        }
    }

    fn add_levels(&mut self, before: &Data, after: &Data, sku: &str) {
        let preview = &mut self.preview;
        if before.stock.get(sku).is_none() {
            preview.new_sku_count += 1;
            let is_listed = preview.new_skus.len() < LISTED_MAX;
            preview.new_skus.extend(is_listed.then(|| NewName { name: sku.into(), nearest: None }));
        }
        for (location, level) in
            after.stock.get(sku).into_iter().flat_map(|stock| stock.levels.iter())
        {
            let previous = before.level(sku, &location);
            let previous = previous.as_ref();
            let more = level.incoming() - previous.map_or(0, Level::incoming);
            self.incoming = self.incoming.saturating_add(more);
            if preview.warning.is_none()
                && (more > 0 || level.on_hand != previous.map_or(0, |old| old.on_hand))
            {
                preview.warning = before.master_of(sku, &location).as_deref().map(master_warning);
            }
            let more = level.committed - previous.map_or(0, |old| old.committed);
            self.committed = self.committed.saturating_add(more);
            let (before, after) = (previous.map_or(0, |old| old.on_hand), level.on_hand);
            self.stocked += u64::from(before > 0);
            self.units = self.units.saturating_add(before.max(0));
            preview.levels_emptied += u64::from(before > 0 && after <= 0);
            preview.levels_up += u64::from(after > before);
            preview.levels_down += u64::from(after < before);
            preview.units_up = preview.units_up.saturating_add((after - before).max(0));
            preview.units_down = preview.units_down.saturating_add((before - after).max(0));
            let size = |difference: &LevelDifference| difference.before.abs_diff(difference.after);
            let index = preview
                .largest
                .partition_point(|difference| size(difference) >= before.abs_diff(after));
            if before != after && index < self.differences {
                let (sku, location) = (sku.into(), location.to_string());
                let difference =
                    LevelDifference { sku, name: None, location, before, after, counted: None };
                preview.largest.insert(index, difference);
                preview.largest.truncate(self.differences);
            }
        }
    }

    fn add_listings(&mut self, before: &Data, after: &Data, sku: &str) {
        let (before, after) = (targets(before, sku), targets(after, sku));
        for listing in before.keys().chain(after.keys().filter(|key| !before.contains_key(*key))) {
            let (was, is) = (before.get(listing).copied().flatten(), after.get(listing).copied());
            let (effect, was_on_sale) = self.channels.entry(listing.0.clone()).or_default();
            effect.added += u64::from(was.is_none() && is.flatten().is_some());
            effect.removed += u64::from(was.is_some() && is.flatten().is_none());
            // A listing that is removed at once keeps what it shows.
            let Some(is) = is.map(Option::unwrap_or_default) else { continue };
            let was = was.unwrap_or(0);
            *was_on_sale += u64::from(was > 0);
            effect.changed += u64::from(was != is);
            effect.to_zero += u64::from(was > 0 && is == 0);
            effect.on_sale += u64::from(was == 0 && is > 0);
            if was != is && self.preview.listings.len() < self.differences {
                let (channel, sku) = (listing.0.clone(), sku.into());
                let effect = ListingEffect { channel, sku, name: None, before: was, after: is };
                self.preview.listings.push(effect);
            }
        }
    }

    fn preview(self, before: &Data, skus: u64) -> Preview {
        let Self {
            mut preview,
            stocked,
            units,
            incoming,
            committed,
            described,
            composed,
            numbered,
            discontinued,
            continued,
            channels,
            ..
        } = self;
        for new in &mut preview.new_skus {
            new.nearest = nearest(&new.name, before.stock.iter().map(|(sku, _)| sku.as_str()));
        }
        let Preview {
            units_up: up,
            units_down: down,
            levels_emptied: emptied,
            new_sku_count: new,
            ..
        } = preview;
        let huge = preview
            .largest
            .iter()
            .find(|difference| difference.after - difference.before > HUGE_INCREASE);
        let large = [
            is_many(emptied, stocked)
                .then(|| format!("{} levels with stock go to 0", part_of(emptied, stocked))),
            is_large_fall(down, units)
                .then(|| format!("{} units are taken off", part_of(down, units))),
            is_large_increase(up, units)
                .then(|| format!("{} units are added to {}", grouped(up), grouped(units))),
            huge.map(|difference| {
                format!("{:?} rises to {} units", difference.sku, grouped(difference.after))
            }),
            (is_many(new, skus) && !before.stock.is_empty())
                .then(|| format!("{} SKUs are new", part_of(new, skus))),
        ];
        preview.large.extend(large.into_iter().flatten());
        for (channel, (effect, was_on_sale)) in channels {
            if is_many(effect.to_zero, was_on_sale) {
                let to_zero = part_of(effect.to_zero, was_on_sale);
                preview.large.push(format!("{to_zero} listings at {channel} go to 0"));
            }
            let is_concerned = effect.changed + effect.added + effect.removed > 0;
            preview.channels.extend(is_concerned.then_some(ChannelEffect { channel, ..effect }));
        }
        let others = [
            (committed != 0).then(|| format!("{} committed", signed(committed))),
            (incoming != 0).then(|| format!("{} incoming", signed(incoming))),
            (described > 0).then(|| {
                format!("{} with a new name, barcode or picture", counted(described, "SKU"))
            }),
            (numbered > 0)
                .then(|| format!("{} with a new cost or reorder point", counted(numbered, "SKU"))),
            (discontinued > 0).then(|| format!("{} discontinued", counted(discontinued, "SKU"))),
            (continued > 0)
                .then(|| format!("{} no longer discontinued", counted(continued, "SKU"))),
            (composed > 0)
                .then(|| format!("{} with other components", counted(composed, "bundle"))),
        ];
        Preview { summary: summary(&preview, others), ..preview }
    }
}

fn summary(preview: &Preview, others: impl IntoIterator<Item = Option<String>>) -> String {
    let levels = |levels: u64, way: &str, units: i64| {
        (levels > 0)
            .then(|| format!("{} {way} {}", counted(units, "unit"), counted(levels, "stock level")))
    };
    let listings = |what: &str, count: fn(&ChannelEffect) -> u64| {
        let all: u64 = preview.channels.iter().map(count).sum();
        (all > 0).then(|| format!("{} {what}", counted(all, "listing")))
    };
    let stock = [
        levels(preview.levels_up, "added to", preview.units_up),
        levels(preview.levels_down, "removed from", preview.units_down),
    ];
    let parts = [
        (preview.new_sku_count > 0).then(|| counted(preview.new_sku_count, "new SKU")),
        listings("added", |effect| effect.added),
        listings("removed", |effect| effect.removed),
        listings("to 0", |effect| effect.to_zero),
        listings("newly on sale", |effect| effect.on_sale),
        listings("with a new quantity", |effect| effect.changed - effect.to_zero - effect.on_sale),
    ];
    let parts: Vec<String> = stock.into_iter().chain(others).chain(parts).flatten().collect();
    if parts.is_empty() {
        "no change to the stock or to any listing".into()
    } else {
        parts.join(", ")
    }
}
