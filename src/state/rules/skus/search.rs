//! Searches and sorts all SKUs in one pass, which keeps only the best of a page.
//!
//! An index of words or of quantities would cost every sale. The pass reads texts in place and unpacks no listing.

use alloc::collections::BinaryHeap;
use alloc::vec::Vec;

use super::texts::barcode_key;
use crate::names::composed;
use crate::stock::Stock;
use crate::{Data, Id};

/// The orders of a list. SKUs that are equal by one are sorted by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SkuOrder {
    /// By name alone.
    #[default]
    Sku,
    /// By available units.
    Quantity,
    /// By units sold a day.
    Sales,
    /// By the days that the available units last. SKUs that do not sell come last.
    DaysLeft,
}

/// The place of a SKU in a sorted list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SkuPosition {
    /// The value by which it is sorted; the lowest comes first.
    pub rank: i64,
    pub sku: Id,
}

/// A request for one page of SKUs.
#[derive(Clone, Debug, Default)]
pub struct SkuSearch<'a> {
    /// Words that must all be in the SKU, its name or its barcode, in any letter case.
    pub text: &'a str,
    pub order: SkuOrder,
    /// True if the highest value comes first.
    pub is_descending: bool,
    /// The location whose units count; `None` for all.
    pub location: Option<&'a str>,
    /// True if archived SKUs are found too.
    pub with_archived: bool,
    /// The last SKU of the page before.
    pub after: Option<SkuPosition>,
    /// The most SKUs to return.
    pub limit: usize,
}

/// A word, with all cases of each letter. To fold the texts of all SKUs would take longer than to search them.
struct Word(Vec<[char; 4]>);

impl Word {
    fn new(word: &str) -> Self {
        let cases = |letter: char| {
            let upper = letter.to_uppercase();
            let upper = if upper.len() == 1 { upper.last() } else { None }.unwrap_or(letter);
            let lower = upper.to_lowercase().next().unwrap_or(letter);
            // Greek has a second small sigma, German a capital sharp s, and Turkish two kinds of i.
            match lower {
                'σ' => ['σ', 'Σ', 'ς', letter],
                'ß' => ['ß', 'ẞ', letter, letter],
                'i' => ['i', 'I', 'ı', 'İ'],
                _ => [lower, upper, letter, letter],
            }
        };
        Self(word.chars().map(cases).collect())
    }

    fn is_in(&self, text: &str) -> bool {
        let Some((first, others)) = self.0.split_first() else { return true };
        let mut letters = text.chars();
        while letters.any(|letter| first.contains(&letter)) {
            let mut rest = letters.clone();
            if others.iter().all(|cases| rest.next().is_some_and(|letter| cases.contains(&letter)))
            {
                return true;
            }
        }
        false
    }
}

impl Data {
    /// One page of the SKUs that match a search and that `takes` accepts. Only candidates for the page are passed to it.
    #[must_use]
    pub fn search(&self, search: &SkuSearch<'_>, takes: impl Fn(&str) -> bool) -> Vec<SkuPosition> {
        let words: Vec<Word> = composed(search.text).split_whitespace().map(Word::new).collect();
        let (renamed, barcode) = (self.current_sku(search.text.trim()), barcode_key(search.text));
        let matches = |sku: &str, stock: &Stock| {
            let texts = stock.texts();
            let all = [sku, texts.name.text, texts.barcode.text].map(composed);
            words.iter().all(|word| all.iter().any(|text| word.is_in(text)))
                || sku == renamed
                || !barcode.is_empty() && texts.barcode.text.trim_start_matches('0') == barcode
        };
        let after = search.after.as_ref().map(|after| (after.rank, &after.sku));
        let mut page: BinaryHeap<(i64, &Id)> = BinaryHeap::new();
        for (sku, stock) in self.stock.iter() {
            let position = (self.rank(search, sku, stock), sku);
            let is_candidate = after.is_none_or(|after| position > after)
                && (page.len() < search.limit || page.peek().is_some_and(|last| position < *last))
                && (search.with_archived || !stock.status.is_archived);
            if is_candidate && (words.is_empty() || matches(sku, stock)) && takes(sku) {
                page.push(position);
                if page.len() > search.limit {
                    page.pop();
                }
            }
        }
        let sorted = page.into_sorted_vec().into_iter();
        sorted.map(|(rank, sku)| SkuPosition { rank, sku: sku.clone() }).collect()
    }

    fn rank(&self, search: &SkuSearch<'_>, sku: &str, stock: &Stock) -> i64 {
        let value = match search.order {
            SkuOrder::Sku => Some(0),
            SkuOrder::Quantity => Some(self.available_of(sku, stock, search.location)),
            SkuOrder::Sales => Some(self.daily_sales(sku, stock)),
            SkuOrder::DaysLeft => self.days_left(sku, stock, search.location),
        };
        value.map_or(
            i64::MAX,
            |value| if search.is_descending { value.saturating_neg() } else { value },
        )
    }

    /// The available units of a SKU or a kit at a location, or else the [sellable](Self::sellable) ones of all locations.
    #[must_use]
    pub fn available_of(&self, sku: &str, stock: &Stock, location: Option<&str>) -> i64 {
        let is_kit = !self.kits.recipes().is_empty() && self.kits.components(sku).is_some();
        match location {
            Some(location) if is_kit => self.available(sku, location),
            Some(location) => stock.levels.get(location).map_or(0, |level| level.available()),
            None if is_kit => {
                let parts = self.kits.parts(sku);
                let parts = parts.iter().filter_map(|(part, _)| self.stock.get(part.as_str()));
                let mut locations: Vec<Id> = parts.flat_map(|part| part.levels.keys()).collect();
                locations.sort_unstable();
                locations.dedup();
                let part = |at: &Id| self.sellable_part(sku, stock, at, self.available(sku, at));
                locations.iter().map(part).fold(0, i64::saturating_add)
            }
            None => self.sellable(sku, stock),
        }
    }

    /// The units that the listings of a SKU, and those of its kits, sell a day, in millionths, as last measured.
    #[must_use]
    pub fn daily_sales(&self, sku: &str, stock: &Stock) -> i64 {
        let daily =
            |stock: &Stock| i64::try_from(stock.velocity).unwrap_or(i64::MAX).saturating_mul(24);
        if !self.kits.is_component(sku) {
            return daily(stock);
        }
        let of_kits = self.kits.containing(sku).into_iter().filter_map(|kit| {
            Some((self.kits.units_of(&kit, sku) * daily(self.stock.get(kit.as_str())?)).floor())
        });
        of_kits.fold(daily(stock), i64::saturating_add)
    }

    /// The days that the available units last at that pace, in thousandths; `None` if the SKU does not sell, or has no
    /// stock.
    #[must_use]
    pub fn days_left(&self, sku: &str, stock: &Stock, location: Option<&str>) -> Option<i64> {
        let sales = self.daily_sales(sku, stock);
        if sales == 0 || stock.status.is_stockless {
            return None;
        }
        let units = self.available_of(sku, stock, location).max(0);
        let is_endless = units == 0 && self.takes_no_stock(sku);
        (!is_endless).then(|| units.saturating_mul(1_000_000_000) / sales)
    }
}
