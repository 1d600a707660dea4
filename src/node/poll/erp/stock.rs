//! The last reading of each product of an ERP, and the rows that these give for the ledger's SKUs.
//!
//! An ERP hides the records that its user may not read, without an error. So a master's stock is *held*, and not
//! reported, if its records vanish although the recorded movements leave units.

use std::collections::{BTreeMap, BTreeSet};

use connectors::erp::{ChangedRecord, ProductStock};
use state::erp::OnHand;
use state::{Amount, Data, Millis};

/// Readings in a row that may count as changing. The next one is taken as exact, or a busy product would never be set.
/// A reading that crossed a finished movement is never exact, because that movement could count twice.
const CROSSINGS_MAX: u32 = 3;

/// The products of each SKU.
type Groups = BTreeMap<String, Vec<u64>>;

struct ProductReading {
    stock: ProductStock,
    /// Cluster time before the reading.
    began: Millis,
    /// Readings in a row that crossed a change.
    crossings: u32,
    /// True if records may have vanished since the last report.
    may_have_vanished: bool,
    /// Its SKU and that SKU's newest movement, when the reading was last compared with the state.
    checked: Option<(String, u64)>,
}

/// The readings by the ids of their products.
#[derive(Default)]
pub(super) struct StockCache {
    readings: BTreeMap<u64, ProductReading>,
    /// The codes of the products that are listed, and have no reading yet.
    unread: BTreeMap<u64, Option<String>>,
    /// Fresh products whose SKU has an unread one.
    deferred: BTreeSet<u64>,
    /// True once all products were read.
    pub(super) is_complete: bool,
    /// Products that must be read again.
    pub(super) stale: BTreeSet<u64>,
    /// Products whose readings are not reported yet.
    pub(super) fresh: BTreeSet<u64>,
    /// Products whose stock has vanished.
    pub(super) held: BTreeSet<u64>,
}

/// Returns true if the ERP had units at its last reading, and no movement or count has taken them since.
fn expects_units(data: &Data, channel: &str, sku: &str, location: &str) -> bool {
    let Some(level) = data.level(sku, location) else { return false };
    level.compared_with(channel).is_some_and(|compared| {
        compared.on_hand > 0
            && compared.counted.is_none()
            && level.exact_on_hand() - compared.offset() >= Amount::ONE
    })
}

impl StockCache {
    /// Adds listed products. A SKU is not reported until all its products are read.
    pub(super) fn add_unread(&mut self, mut products: BTreeMap<u64, Option<String>>) {
        products.retain(|id, _| !self.readings.contains_key(id));
        self.unread.extend(products);
    }

    /// Notes that the last fresh rows are stored.
    pub(super) fn mark_reported(&mut self) {
        self.fresh = std::mem::take(&mut self.deferred);
    }

    /// Replaces the readings of the requested products. The `movements` have changed meanwhile.
    pub(super) fn replace(
        &mut self,
        was_requested: impl Fn(u64) -> bool,
        found: BTreeMap<u64, ProductStock>,
        began: Millis,
        movements: &[ChangedRecord],
    ) {
        let changed: BTreeSet<&u64> = movements.iter().flat_map(|one| &one.products).collect();
        let finished = movements.iter().filter(|one| one.is_finished);
        let moved: BTreeSet<&u64> = finished.flat_map(|one| &one.products).collect();
        self.stale.retain(|id| !was_requested(*id));
        self.unread.retain(|id, _| !was_requested(*id));
        self.readings.retain(|id, _| !was_requested(*id) || found.contains_key(id));
        self.held.retain(|id| self.readings.contains_key(id));
        for (id, stock) in found {
            let last = self.readings.get(&id);
            let may_have_vanished = last.map_or(!self.is_complete, |last| {
                last.may_have_vanished || !last.stock.recorded_at.is_subset(&stock.recorded_at)
            });
            let crossings = last.map_or(0, |last| last.crossings) + 1;
            let is_changing =
                moved.contains(&id) || (changed.contains(&id) && crossings <= CROSSINGS_MAX);
            let crossings = if is_changing { crossings } else { 0 };
            let reading =
                ProductReading { stock, began, crossings, may_have_vanished, checked: None };
            self.readings.insert(id, reading);
            self.fresh.insert(id);
        }
    }

    fn groups(&self, data: &Data, channel: &str) -> Groups {
        let mut groups = Groups::new();
        for (id, reading) in &self.readings {
            let Some(row) = reading.stock.rows.first() else { continue };
            if let Some(sku) = data.names.resolve(channel, Some(&row.listing), row.sku.as_deref()) {
                groups.entry(sku).or_default().push(*id);
            }
        }
        for (id, code) in &self.unread {
            let sku = data.names.resolve(channel, Some(&id.to_string()), code.as_deref());
            if let Some(products) = sku.and_then(|sku| groups.get_mut(&sku)) {
                products.push(*id);
            }
        }
        groups
    }

    fn of<'a>(&'a self, products: &'a [u64]) -> impl Iterator<Item = &'a ProductReading> {
        products.iter().filter_map(move |id| self.readings.get(id))
    }

    /// Adds up the products of a SKU, such as an archived one and its successor. A sum names the mapped one.
    fn sums(&self, data: &Data, channel: &str, sku: &str, products: &[u64]) -> Vec<OnHand> {
        let mut sums: BTreeMap<&String, OnHand> = BTreeMap::new();
        for row in self.of(products).flat_map(|reading| &reading.stock.rows) {
            let add = |sum: &mut OnHand| {
                sum.units += row.units;
                if let Some((free, more)) = sum.free.as_mut().zip(row.free.as_ref()) {
                    free.add(more);
                }
            };
            let sum = sums.entry(&row.location).and_modify(add).or_insert_with(|| row.clone());
            if data.listed_on(channel, sku).any(|(_, listing)| listing.get().spec.id == row.listing)
            {
                sum.listing.clone_from(&row.listing);
            }
        }
        sums.into_values().collect()
    }

    /// The rows of the SKUs with fresh readings, grouped by the time at which their reading began. Stock that has
    /// vanished is held back.
    pub(super) fn fresh_rows(
        &mut self,
        data: &Data,
        channel: &str,
        is_master: bool,
    ) -> BTreeMap<Millis, Vec<OnHand>> {
        let is_confirmed = data.channels.get(channel).is_some_and(|erp| erp.erp.opening.is_some());
        let mut all: BTreeMap<Millis, Vec<OnHand>> = BTreeMap::new();
        let mut is_released = false;
        for (sku, products) in self.groups(data, channel) {
            if !products.iter().any(|id| self.fresh.contains(id)) {
                continue;
            }
            let (unread, read): (Vec<u64>, Vec<u64>) =
                products.iter().copied().partition(|id| self.unread.contains_key(id));
            if !unread.is_empty() {
                self.stale.extend(unread);
                self.deferred.extend(read);
                continue;
            }
            let mut rows = self.sums(data, channel, &sku, &products);
            let count = rows.len();
            if is_master && !is_confirmed && self.of(&products).any(|one| one.may_have_vanished) {
                rows.retain(|row| {
                    self.of(&products).any(|one| one.stock.recorded_at.contains(&row.location))
                        || !expects_units(data, channel, &sku, &row.location)
                });
            }
            let is_held = rows.len() < count;
            for id in &products {
                self.readings.entry(*id).and_modify(|one| one.may_have_vanished = is_held);
                if is_held {
                    self.held.insert(*id);
                } else {
                    is_released |= self.held.remove(id);
                }
            }
            let is_changing = self.of(&products).any(|one| one.crossings > 0)
                || products.iter().any(|id| self.stale.contains(id));
            for free in rows.iter_mut().filter_map(|row| row.free.as_mut()) {
                free.is_changing = is_master && is_changing;
            }
            let began = self.of(&products).map(|one| one.began).max().unwrap_or(0);
            all.entry(began).or_default().extend(rows);
        }
        if is_released {
            self.stale.extend(&self.held);
        }
        all
    }

    /// Marks products as stale if their SKU has changed in the ledger, and their last reading would now change the
    /// ledger.
    pub(super) fn recheck(
        &mut self,
        data: &Data,
        channel: &str,
        is_news: impl Fn(&OnHand) -> bool,
    ) {
        for (sku, products) in self.groups(data, channel) {
            let checked = data.stock.get(sku.as_str()).map(|stock| (sku.clone(), stock.newest));
            let is_held = products.iter().any(|id| self.held.contains(id));
            if is_held || self.of(&products).all(|one| one.checked == checked) {
                continue;
            }
            if self.sums(data, channel, &sku, &products).iter().any(&is_news) {
                self.stale.extend(&products);
            }
            for id in products {
                self.readings.entry(id).and_modify(|one| one.checked.clone_from(&checked));
            }
        }
    }

    /// The SKUs and locations of the levels that follow the ERP, and for which it has no product or no location any more.
    pub(super) fn unreported(&self, data: &Data, channel: &str) -> Vec<(String, String)> {
        let (groups, mut found) = (self.groups(data, channel), Vec::new());
        for (sku, stock) in data.stock.iter() {
            let products = groups.get(sku.as_str()).map(Vec::as_slice).unwrap_or_default();
            let levels = stock.levels.iter().filter(|(location, level)| {
                let is_own = level.erp.as_ref().is_some_and(|erp| erp.channel == channel)
                    || (level.compared_with(channel).is_some()
                        && level.followed().is_some_and(|followed| !followed.is_unreported));
                let mut rows = self.of(products).flat_map(|one| &one.stock.rows);
                is_own && !rows.any(|row| row.location == location.as_str())
            });
            found.extend(levels.map(|(location, _)| (sku.to_string(), location.to_string())));
        }
        found
    }

    pub(super) fn is_empty(&self) -> bool {
        self.readings.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use state::State;
    use state::erp::FreeStock;

    use super::*;

    /// A product with one mug.
    fn mug(id: u64) -> BTreeMap<u64, ProductStock> {
        let row = OnHand {
            listing: id.to_string(),
            sku: Some("MUG".into()),
            location: "main".into(),
            units: Amount::ONE,
            free: Some(FreeStock::default()),
        };
        [(id, ProductStock { rows: vec![row], ..ProductStock::default() })].into()
    }

    // After a restart, the changed product alone would be taken for the whole stock of its SKU.
    #[test]
    fn a_sku_waits_only_for_its_own_unread_products() {
        for (sibling, units) in [(mug(2), 2), (BTreeMap::new(), 1)] {
            let (state, mut cache) = (State::current(), StockCache::default());
            let codes = [(1_u64, "MUG"), (2, "MUG"), (3, "CUP")];
            cache.add_unread(codes.map(|(id, code)| (id, Some(code.to_string()))).into());
            cache.replace(|id| id == 1, mug(1), 7, &[]);
            assert!(cache.fresh_rows(state.data(), "erp", true).is_empty());
            cache.mark_reported();
            assert_eq!(cache.stale, BTreeSet::from([2]));
            cache.replace(|id| id == 2, sibling, 7, &[]);
            assert_eq!(cache.fresh_rows(state.data(), "erp", true)[&7][0].units.floor(), units);
        }
    }

    // A reading of one product must not replace the sum of its SKU, and a product that always moves must be set too.
    #[test]
    fn a_busy_product_is_summed_with_its_siblings_and_is_set_at_last() {
        let (state, mut cache) = (State::current(), StockCache::default());
        let mut read = |id: u64, changed: &[ChangedRecord]| {
            cache.replace(|other| other == id, mug(id), 7, changed);
            let row = cache.fresh_rows(state.data(), "erp", true).remove(&7).unwrap().remove(0);
            (row.units.floor(), row.free.unwrap().is_changing)
        };
        assert_eq!(read(1, &[]), (1, false));
        let moves = |is_finished: bool| {
            [ChangedRecord { products: [2].into(), is_finished, ..ChangedRecord::default() }]
        };
        for is_changing in [true, true, true, false, true] {
            assert_eq!(read(2, &moves(false)), (2, is_changing));
        }
        for _ in 0..=CROSSINGS_MAX {
            assert_eq!(read(2, &moves(true)), (2, true), "a receipt would count twice");
        }
        assert_eq!(read(2, &moves(false)), (2, false));
    }
}
