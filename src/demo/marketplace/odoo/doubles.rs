//! Second quants of a product at one location.
//!
//! A delivery that finds its quant locked leaves a new one with a negative quantity. A count then changes only one of
//! them, with the removal strategy LIFO the newest. Opening the list of counts merges them.
//!
//! Source: four deliveries that were validated at the same time in Odoo 19.0.

use std::collections::BTreeMap;

use super::records::{self, OdooRecord, quant_id};
use crate::{
    random::Random,
    shop::{
        ShopOptions,
        book::{OrderBook, ShopOrder},
    },
};

/// The difference between the ids of a second quant and of the first.
const ID_OFFSET: u64 = 100_000_000;

/// The second quants of a database.
pub(super) struct DoubleQuants {
    /// The probability that a delivery leaves one.
    pub(super) chance: f64,
    random: Random,
    /// The delivered units that each second quant lacks, by item.
    delivered: BTreeMap<usize, i64>,
}

impl DoubleQuants {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let (chance, random) = (options.faults.double_quant, Random::new(options.seed));
        Self { chance, random, delivered: BTreeMap::new() }
    }

    /// Records the delivery of an order.
    pub(super) fn deliver(&mut self, order: &ShopOrder) {
        if self.random.chance(self.chance) {
            for line in &order.lines {
                *self.delivered.entry(line.item).or_default() += line.fulfilled;
            }
        }
    }

    pub(super) fn merge(&mut self) {
        self.delivered.clear();
    }

    /// The id of the quant that a count of an item changes.
    pub(super) fn counted_id(&self, item: usize) -> u64 {
        quant_id(item) + if self.delivered.contains_key(&item) { ID_OFFSET } else { 0 }
    }

    /// Applies a count to an item that has `on_hand` units in all its quants. Returns their new sum.
    pub(super) fn count(&mut self, item: usize, on_hand: i64, counted: i64) -> i64 {
        let Some(delivered) = self.delivered.get_mut(&item) else { return counted };
        on_hand + std::mem::replace(delivered, -counted) + counted
    }

    /// All quants of an item.
    pub(super) fn quants(&self, book: &OrderBook, item: usize) -> Vec<OdooRecord> {
        let mut quants = records::quants(book, item);
        if let (Some(delivered), Some(first)) = (self.delivered.get(&item), quants.first_mut()) {
            let (on_hand, reserved) = book.shelf(item).unwrap_or_default();
            let second = first.quant_with(self.counted_id(item), -delivered, -delivered);
            *first = first.quant_with(first.id, on_hand + delivered, reserved + delivered);
            quants.push(second);
        }
        quants
    }
}
