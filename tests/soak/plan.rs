//! The seller's stock, and the events that a seed plans.

use std::fmt;

use marketplace::random::Random;
use oracle::{Millis, Units};

pub(crate) const MINUTE: Millis = 60_000;
pub(crate) const HOUR: Millis = 60 * MINUTE;
pub(crate) const DAY: Millis = 24 * HOUR;
pub(crate) const ORDERS_A_DAY: u64 = 500;
/// The orders of a day's first hour, which is its peak.
const ORDERS_AT_PEAK: u64 = 100;

/// How the shops are connected.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// With a public address, and with Amazon's queue.
    Webhooks,
    /// Without either. Some buyers at eBay also pay late.
    Polls,
}

impl fmt::Display for Setup {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::Webhooks => "with webhooks",
            Self::Polls => "without webhooks",
        })
    }
}

/// An order with one line. Shops and items are given by their index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Order {
    pub(crate) shop: usize,
    pub(crate) id: u64,
    pub(crate) item: usize,
    pub(crate) units: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// A customer buys an item of which the shop shows at least so many units.
    Sale {
        shown_min: Units,
    },
    /// A customer buys one unit, unless the shop is sold out.
    SaleOf {
        shop: usize,
        item: usize,
    },
    Payment(Order),
    Shipment(Order),
    Cancellation(Order),
    Return(Order),
    /// A fifth of all SKUs is delivered.
    Receipt,
}

pub(crate) struct Plan {
    pub(crate) setup: Setup,
    pub(crate) seed: u64,
    pub(crate) length: Millis,
    /// The opening stock of each item. The first ones sell best.
    pub(crate) stock: Vec<Units>,
}

impl Plan {
    /// Without variables, this is the short run of `make test-all`.
    pub(crate) fn from_env(setup: Setup) -> Self {
        let number = |name: &str, default: u64| {
            let text = std::env::var(name).ok().filter(|text| !text.is_empty());
            text.map_or(default, |text| {
                text.parse().unwrap_or_else(|_| panic!("{name} is no number"))
            })
        };
        let (seed, skus) = (number("SEED", 1), number("SKUS", 300));
        assert!(skus >= 100, "SKUS must be at least 100");
        let mut random = Random::new(seed);
        let usual = [0, 1, 3, 5, 8, 12, 12, 25, 40, 100];
        let stock = (0..skus).map(|_| usual[index(&mut random, usual.len())]).collect();
        Self { setup, seed, length: number("HOURS", 2) * HOUR, stock }
    }

    /// The sales and the receipt, by the time since the start.
    pub(crate) fn events(&self, random: &mut Random) -> Vec<(Millis, Event)> {
        let mut events = vec![(self.length / 2 + 10 * MINUTE, Event::Receipt)];
        for day in 0..self.length.div_ceil(DAY) {
            for order in 0..ORDERS_A_DAY {
                let (from, span) =
                    if order < ORDERS_AT_PEAK { (0, HOUR) } else { (HOUR, DAY - HOUR) };
                events.push((day * DAY + from + random.below(span), Event::Sale { shown_min: 1 }));
            }
        }
        events.retain(|(at, _)| *at < self.length);
        events
    }

    /// An item that a customer wants. The first fifth gets about half of the orders.
    pub(crate) fn wanted(&self, random: &mut Random) -> usize {
        let among = 1 + index(random, self.stock.len());
        index(random, among)
    }
}

pub(crate) fn index(random: &mut Random, below: usize) -> usize {
    random.below(below.try_into().unwrap()).try_into().unwrap()
}

pub(crate) fn sku(item: usize) -> String {
    format!("SKU-{item:05}")
}
