//! The in-memory shop of the tests of the state, the pusher and the poller.
//!
//! It keeps quantities and orders, and reports them as facts. It has no clock, network or randomness: each test decides when a call
//! or a webhook arrives, and which are lost. Tests of a service's own protocol use the HTTP shops of `marketplace`.

use std::collections::BTreeMap;

use state::Millis;
use state::command::reply::PushStep;
use state::command::{Fact, Settled};
use state::order::{LineImage, OrderTraits, Removal, RemovalLine};

/// The id of the only line of each order.
const LINE: &str = "1";

/// A shop's quantities and orders. An order's id is its position.
#[derive(Debug, Default)]
pub struct MemoryShop {
    /// True if the shop rejects a write that expects another quantity than it shows.
    pub compares: bool,
    shown: BTreeMap<String, i64>,
    orders: Vec<ShopOrder>,
}

/// An order of one SKU.
#[derive(Clone, Debug, Default)]
pub struct ShopOrder {
    /// The time of the last change, by the shop's clock.
    pub version: Millis,
    /// The time of its creation.
    placed: Millis,
    sku: String,
    quantity: i64,
    fulfilled: i64,
    returned: i64,
    refunded: i64,
}

impl ShopOrder {
    /// The units that were sold and have not come back.
    #[must_use]
    pub const fn net_units(&self) -> i64 {
        self.quantity - self.returned - self.refunded
    }
}

/// A change of an order that its next snapshot shows.
#[derive(Clone, Copy, Debug)]
pub enum OrderChange {
    /// Cancels an open order.
    Cancel {
        /// True if its units go on sale again.
        restocks: bool,
    },
    /// Takes one of several units out of an open order, and restocks it.
    Reduce,
    /// Ships an open order.
    Ship {
        /// True if the shop offers the shipped units again, as Walmart does.
        resells: bool,
    },
    /// Restocks one shipped unit.
    Return,
}

impl MemoryShop {
    /// An empty shop.
    #[must_use]
    pub fn new(compares: bool) -> Self {
        Self { compares, ..Self::default() }
    }

    /// The quantity on sale. It is 0 for an unknown SKU.
    #[must_use]
    pub fn shows(&self, sku: &str) -> i64 {
        self.shown.get(sku).copied().unwrap_or(0)
    }

    /// Overwrites a quantity.
    pub fn set(&mut self, sku: &str, quantity: i64) {
        self.shown.insert(sku.into(), quantity);
    }

    /// Changes a quantity by a difference.
    pub fn add(&mut self, sku: &str, units: i64) {
        self.set(sku, self.shows(sku) + units);
    }

    /// Returns true if the shop accepts a write that expects this quantity.
    #[must_use]
    pub fn accepts(&self, sku: &str, expected: i64) -> bool {
        !self.compares || self.shows(sku) == expected
    }

    /// Carries out a step like a client that has read the quantity `read`, and that deducts missing units from its write.
    /// Returns the step's revision and its outcome.
    pub fn carry_out(&mut self, sku: &str, step: &PushStep, read: i64) -> (u64, Settled) {
        let PushStep::Push { quantity, from, revision, is_relative } = *step else {
            return (0, Settled::Observed(read));
        };
        if !self.accepts(sku, from) {
            return (revision, Settled::Observed(read));
        }
        let gone = if is_relative { from - read } else { (from - read).max(0) };
        let difference = (quantity - gone).min(quantity.max(read)).max(0) - read;
        let read = if is_relative { self.shows(sku) } else { read };
        let written = read + difference;
        self.set(sku, written);
        if (read, written) == (from, quantity) {
            (revision, Settled::Confirmed)
        } else {
            (revision, Settled::Followed { read, quantity: written })
        }
    }

    /// All orders, oldest first.
    #[must_use]
    pub fn orders(&self) -> &[ShopOrder] {
        &self.orders
    }

    /// The snapshots of all orders, as a poll lists them.
    pub fn snapshots(&self) -> impl Iterator<Item = Fact> {
        self.orders.iter().enumerate().map(|(id, order)| snapshot(id, order))
    }

    /// Sells units, even more than it shows. Returns the webhook.
    pub fn sell(&mut self, sku: &str, quantity: i64, now: Millis) -> Fact {
        self.add(sku, -quantity);
        let order = ShopOrder {
            version: now,
            placed: now,
            sku: sku.into(),
            quantity,
            ..ShopOrder::default()
        };
        let webhook = snapshot(self.orders.len(), &order);
        self.orders.push(order);
        webhook
    }

    /// Changes an order. Returns the webhook, or `None` if the order does not allow the change.
    pub fn change(&mut self, id: usize, change: OrderChange, now: Millis) -> Option<Fact> {
        let order = self.orders.get_mut(id)?;
        let is_open = order.quantity > order.fulfilled;
        let restocked = match change {
            OrderChange::Cancel { restocks } if is_open => {
                std::mem::take(&mut order.quantity) * i64::from(restocks)
            }
            OrderChange::Reduce if is_open && order.quantity > 1 => {
                order.quantity -= 1;
                1
            }
            OrderChange::Ship { resells } if is_open => {
                order.fulfilled = order.quantity;
                order.quantity * i64::from(resells)
            }
            OrderChange::Return if order.returned < order.fulfilled => {
                order.returned += 1;
                1
            }
            _ => return None,
        };
        order.version = now;
        *self.shown.get_mut(&order.sku)? += restocked;
        Some(snapshot(id, order))
    }

    /// Refunds and restocks one unit. Returns the webhook, which no snapshot repeats, or `None` if no unit is left.
    pub fn refund(&mut self, id: usize, removal: Removal, now: Millis) -> Option<Fact> {
        let order = self.orders.get_mut(id).filter(|order| order.net_units() > 0)?;
        order.refunded += 1;
        *self.shown.get_mut(&order.sku)? += 1;
        let line = RemovalLine {
            id: format!("refund {}", order.refunded),
            line: LINE.into(),
            listing: None,
            sku: Some(order.sku.clone()),
            quantity: 1,
            removal,
        };
        Some(Fact::Removals { order: id.to_string(), version: now, lines: vec![line] })
    }
}

fn snapshot(id: usize, order: &ShopOrder) -> Fact {
    let ShopOrder { version, placed, quantity, fulfilled, returned, .. } = *order;
    let sku = Some(order.sku.clone());
    let line = LineImage { id: LINE.into(), listing: None, sku, quantity, fulfilled, returned };
    let traits = OrderTraits { placed, ..OrderTraits::default() }.boxed();
    Fact::Image { order: id.to_string(), version, whole: true, lines: vec![line], traits }
}
