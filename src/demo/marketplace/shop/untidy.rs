//! A shop that has been in use for years: the flaws of its catalogue, and its earlier orders.

use super::{Label, SaleWay, ShopKind, ShopOptions, SimulatedShop};
use crate::{
    ShopError,
    clock::{self, Millis},
    random::{Random, name_hash},
};

const NAMES: [&str; 4] =
    ["Кружка «Север»", "手ぬぐい 藍染め", "إبريق شاي", "Größe <XL> & \"mehr\""];
/// The first items have the flaws in turn, so that a small shop has them all. Later ones draw one of [`DRAWS`] numbers.
const IN_TURN: u64 = 10;
const DRAWS: u64 = 60;
/// Most earlier orders. Every second one is shipped.
const ORDERS_MAX: usize = 6;
const HOUR_MS: Millis = 3_600_000;

impl ShopOptions {
    /// Gives some items the flaws that shops of this kind can have. Call it before [`add_place`](Self::add_place).
    pub fn make_untidy(&mut self) {
        use ShopKind::{Amazon, Ebay, Generic, Odoo, Shopify, Walmart, WooCommerce};
        let mut random = Random::new(self.seed ^ name_hash("untidy"));
        // At Amazon and Walmart, the SKU is the listing's id.
        let is_sku_free = !matches!(self.kind, Amazon | Walmart);
        let parent_first = self.items.iter().map(|item| item.listing).max().unwrap_or(0) + 1;
        let mut previous = "";
        for (item, nth) in self.items.iter().zip(0..) {
            let mut label = Label::new(&item.sku);
            match if nth < IN_TURN { nth } else { random.below(DRAWS) } {
                1 if is_sku_free => previous.clone_into(&mut label.sku),
                2 if is_sku_free => label.sku.clear(),
                3 if matches!(self.kind, Shopify | WooCommerce | Odoo | Generic) => {
                    self.unmanaged.insert(item.listing);
                }
                4 => label.sku = format!(" {} ", item.sku),
                5 => label.sku = item.sku.to_lowercase(),
                6 | 7 if matches!(self.kind, Shopify | WooCommerce | Ebay) => {
                    self.parents.entry(item.listing).or_insert(parent_first + nth / DRAWS);
                }
                8 => {
                    let name = NAMES.into_iter().zip(0..).find(|(_, of)| *of == nth % 4);
                    name.map_or("", |(name, _)| name).clone_into(&mut label.name);
                }
                _ => {}
            }
            if label != Label::new(&item.sku) {
                self.labels.insert(item.listing, label);
            }
            previous = &item.sku;
        }
    }
}

impl SimulatedShop {
    /// Adds open and shipped orders of the last days, one unit each, without webhooks. Call it before any other sale.
    pub fn sell_earlier(&self) -> Result<(), ShopError> {
        self.inner.act(|state| {
            let (book, dialect) = (&mut state.book, &mut state.dialect);
            let stocked = (0..book.items.len()).filter(|item| book.on_sale(*item) > 0);
            let items: Vec<usize> = stocked.take(ORDERS_MAX).collect();
            for (item, nth) in items.into_iter().zip(0..) {
                let at = clock::now_ms() - (72 - 12 * nth) * HOUR_MS;
                let (order, placed) = book.place(&[(item, 1)], SaleWay::Online, at)?;
                dialect.follow(book, placed, at);
                if book.rules.paid_later {
                    let paid = book.pay(order, at)?;
                    dialect.follow(book, paid, at);
                }
                if nth % 2 == 1 {
                    let shipped = book.ship(order, None, at + HOUR_MS)?;
                    dialect.follow(book, shipped, at + HOUR_MS);
                }
            }
            Ok(())
        })
    }
}
