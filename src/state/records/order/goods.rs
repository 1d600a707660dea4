//! Keeps the shipped units of an order line on the goods that left, after the line's product or
//! link changes.
//!
//! *Goods* are a SKU, with its components if it is a kit. A *link* assigns a channel's product to a
//! SKU. An *image* is a reported state of an order's lines, and `complete_version` is the version
//! of the newest one with all lines.
//!
//! All units of a line are first booked on its current SKU. Then those that were shipped as other goods are carried over,
//! as far as that was not done before.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::kit::Parts;

use crate::Amount;
use crate::limits::LINE_CHANGES_MAX;
use crate::order::OrderLine;
use crate::stock::kits::Kits;

/// Goods of a line besides its current ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherGoods {
    pub sku: String,
    /// Its components at the sale, if it is a kit. They apply again if the line gets the SKU back.
    pub parts: Parts,
    /// Version of the newest image in which the line had these goods; 0 without one.
    pub version: u64,
    /// Shipped units less returned ones.
    pub shipped: i64,
    /// The part of `shipped` that is booked on this SKU.
    pub recorded: i64,
    /// The most units that were shipped, with those that came back since.
    pub delivered: i64,
}

impl OtherGoods {
    /// The stock that one unit takes, by SKU.
    #[must_use]
    pub fn takes(&self) -> Parts {
        let own = self.parts.is_empty().then(|| (self.sku.clone(), Amount::ONE));
        own.into_iter().chain(self.parts.clone()).collect()
    }
}

impl OrderLine {
    /// Sets the SKU, and with it the composition of a kit.
    pub fn name(&mut self, kits: &Kits, sku: String) {
        let recipe = kits.recipe(&sku);
        // A SKU that has become a kit has no stock of its own any more.
        let is_same =
            |goods: &OtherGoods| goods.sku == sku && (recipe.is_empty() || !goods.parts.is_empty());
        let previous = self.other_goods.iter().position(is_same);
        self.parts = previous.map_or(recipe, |at| self.other_goods.remove(at).parts);
        self.sku = Some(sku);
    }

    /// Takes the SKU off the line. The shipped units stay with it.
    pub fn retire_goods(&mut self, complete_version: u64) {
        let Some(sku) = self.sku.take() else { return };
        let (mut shipped, mut recorded) = (self.shipped(complete_version), -self.moved.net().1);
        for other in &self.other_goods {
            (shipped, recorded) = (shipped - other.shipped, recorded - other.recorded);
        }
        let (parts, version) = (core::mem::take(&mut self.parts), self.version);
        let all = self.decided(complete_version).fulfilled;
        let delivered = all - self.shipped_as_others(all).map(|(_, units)| units).sum::<i64>();
        self.add_goods(OtherGoods { sku, parts, version, shipped, recorded, delivered });
    }

    /// The other goods among so many shipped units, each with its units.
    pub fn shipped_as_others(&self, mut shipped: i64) -> impl Iterator<Item = (&OtherGoods, i64)> {
        self.other_goods.iter().filter_map(move |other| {
            let units = other.delivered.max(other.shipped).min(shipped);
            shipped -= units;
            (units > 0).then_some((other, units))
        })
    }

    /// The entry of a SKU that a fact names instead of the line's.
    pub fn other_goods_mut(&mut self, kits: &Kits, sku: &str) -> Option<&mut OtherGoods> {
        if !self.other_goods.iter().any(|goods| goods.sku == sku) {
            self.add_goods(OtherGoods {
                sku: sku.into(),
                parts: kits.recipe(sku),
                ..OtherGoods::default()
            });
        }
        self.other_goods.iter_mut().find(|goods| goods.sku == sku)
    }

    fn add_goods(&mut self, goods: OtherGoods) {
        if self.other_goods.len() >= LINE_CHANGES_MAX {
            let unshipped =
                self.other_goods.iter().position(|goods| goods.shipped == 0 && goods.recorded == 0);
            self.other_goods.remove(unshipped.unwrap_or(0));
        }
        self.other_goods.push(goods);
    }

    /// Shipped units less returned ones, with those that wait for the first image.
    fn shipped(&self, complete_version: u64) -> i64 {
        if self.version > 0 {
            return -self.decided(complete_version).net().1;
        }
        let removals = self.removals.iter().filter(|(id, _)| !self.early.contains(*id));
        removals.map(|(_, (removal, units))| removal.shipped_sign() * units).sum()
    }

    /// Marks the shipped units of the other goods as booked. Returns the stock that one unit of each takes, and the units that
    /// must leave it instead of the line's SKU. Returns beyond the shipments of the current goods are of the latest others.
    pub fn settle_other_goods(&mut self, complete_version: u64) -> Vec<(Parts, i64)> {
        if self.version == 0 {
            return Vec::new();
        }
        let early_returns: i64 = self.other_goods.iter().map(|goods| goods.shipped.min(0)).sum();
        let [mut reported, mut recorded] = [self.shipped(complete_version), -self.moved.net().1]
            .map(|units| (units - early_returns).max(0));
        let mut carried = Vec::new();
        for other in &mut self.other_goods {
            other.shipped = other.shipped.min(reported);
            other.delivered = other.delivered.max(other.shipped);
            let due = other.shipped.min(recorded);
            (reported, recorded) = (reported - other.shipped.max(0), recorded - due.max(0));
            let units = due - core::mem::replace(&mut other.recorded, due);
            if units != 0 {
                carried.push((other.takes(), units));
            }
        }
        carried
    }
}
