//! What real shops do besides selling: unpaid orders, copies, flash sales, and a second program that writes.

use std::time::Duration;

use super::book::ShopOrderStatus;
use super::{OriginalOrder, SaleWay, ShopChange, ShopKind, ShopOrder, SimulatedShop};
use crate::ShopError;

/// An order that is neither shipped nor cancelled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenOrder {
    /// Its number in this simulation.
    pub id: u64,
    /// Its id in payloads.
    pub name: String,
    pub is_paid: bool,
    /// The SKU and the unshipped units of each line.
    pub lines: Vec<(String, u32)>,
}

impl SimulatedShop {
    /// A customer orders units and does not pay yet. `WooCommerce` holds them without lowering its quantity, until
    /// [`pay`](Self::pay) or [`cancel`](Self::cancel). eBay lowers its quantity, and lists the order only once it is paid.
    pub fn check_out(&self, basket: &[(&str, u32)]) -> Result<u64, ShopError> {
        if self.options().kind == ShopKind::Ebay {
            return self.place(basket, SaleWay::PaidLater);
        }
        self.must_be(ShopKind::WooCommerce, "holds units for unpaid orders")?;
        self.place(basket, SaleWay::Unpaid)
    }

    /// An app copies another channel's order into the shop. Only Shopify has such orders.
    pub fn copy(&self, original: OriginalOrder, sku: &str, units: u32) -> Result<u64, ShopError> {
        self.must_be(ShopKind::Shopify, "has copies of orders")?;
        self.inner.transact(|state, now| {
            let item = state.book.item_of(sku)?;
            state.book.copy(original, (item, units), now)
        })
    }

    /// Adds a paid order that was placed and shipped `age` ago. Add the oldest first. Only the API shows it: it changes
    /// no stock, sends no webhook, and is not among the expected numbers.
    ///
    /// # Panics
    ///
    /// If the shop has no such SKU.
    pub fn add_earlier_order(&self, sku: &str, units: u32, age: Duration) {
        let now = crate::clock::now_ms();
        let at = now - i64::try_from(age.as_millis()).unwrap_or(now);
        let added = self.inner.lock().book.add_earlier(sku, units, at);
        assert!(added.is_ok(), "{added:?}");
    }

    pub(super) fn must_be(&self, kind: ShopKind, what: &str) -> Result<(), ShopError> {
        if self.options().kind == kind {
            return Ok(());
        }
        Err(ShopError::Options { field: "kind", reason: format!("only {} {what}", kind.as_str()) })
    }

    /// Sells one unit of each item in turn, at most `orders` times, and sends no webhook. Returns the number of orders.
    #[must_use]
    pub fn flash_sale(&self, orders: u32) -> u32 {
        self.inner.settle();
        self.inner.act(|state| {
            let drop = std::mem::replace(&mut state.faults.drop, 1.0);
            let (items, mut sold, mut in_vain) = (state.book.items.len(), 0, 0);
            for item in (0..items).cycle() {
                if sold == orders || in_vain == items {
                    break;
                }
                match state.book.place(&[(item, 1)], SaleWay::Online, crate::clock::now_ms()) {
                    Ok((_, change)) => {
                        // All its webhooks are dropped, so there is nothing to send.
                        state.tell(change);
                        (sold, in_vain) = (sold + 1, 0);
                    }
                    Err(_) => in_vain += 1,
                }
            }
            state.faults.drop = drop;
            sold
        })
    }

    /// Another program sets the quantity of every item.
    pub fn overwrite(&self, units: i64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| {
            for item in 0..state.book.items.len() {
                state.book.set(item, units - state.book.unpaid(item), now);
            }
            Ok(((), ShopChange::QuantitiesSet))
        })
    }

    /// The orders that are neither shipped nor cancelled, oldest first.
    #[must_use]
    pub fn open_orders(&self) -> Vec<OpenOrder> {
        let state = self.inner.lock();
        let open = |order: &ShopOrder| {
            let units = |units| u32::try_from(units).unwrap_or(0);
            let lines = order.lines.iter().map(|line| (line.sku.clone(), units(line.unshipped())));
            let (id, name) = (order.id, state.dialect.order_name(order));
            OpenOrder { id, name, is_paid: order.paid, lines: lines.collect() }
        };
        let orders = state.book.orders.values();
        orders.filter(|order| order.status == ShopOrderStatus::Open).map(open).collect()
    }
}
