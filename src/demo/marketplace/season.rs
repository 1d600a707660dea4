//! The actions of customers, suppliers and people at several marketplaces. They depend only on the seed, so different
//! hubs can be compared.

use crate::random::Random;

/// SKUs of a season.
pub const SKUS: usize = 20;
/// How long the opening stock lasts, in seconds.
const COVER_S: f64 = 600.0;
/// Percentage of orders with two units.
const PAIRS: u64 = 20;
/// Percentage of orders that are cancelled.
const CANCELLED: u64 = 5;
/// The mean time between two edits by hand, and between two outages of one marketplace.
const EDIT_EVERY_S: f64 = 120.0;
const OUTAGE_EVERY_S: f64 = 1_500.0;

/// An event at a marketplace, or a receipt.
#[derive(Clone, Debug)]
pub enum Happening {
    /// A customer wants units.
    Wants {
        shop: usize,
        sku: usize,
        units: i64,
        /// The time until the order is cancelled; `None` if it is not.
        cancelled_after_ms: Option<u64>,
    },
    /// New stock arrives.
    Receipt { sku: usize, units: i64 },
    /// A person changes a quantity at a marketplace.
    Edit {
        shop: usize,
        sku: usize,
        /// The difference in units. It may be negative.
        by: i64,
    },
    /// A marketplace's API does not answer for a while.
    Outage { shop: usize, for_ms: u64 },
}

/// The events of a run, with their times in milliseconds since the start.
#[derive(Clone, Debug)]
pub struct Season {
    /// The opening stock of each SKU.
    pub opening: Vec<i64>,
    /// The events, sorted by time.
    pub events: Vec<(u64, Happening)>,
}

#[must_use]
pub fn sku_name(sku: usize) -> String {
    format!("SKU-{:02}", sku + 1)
}

impl Season {
    /// Plans a season of so many seconds with so many sales a second. The weights of the marketplaces divide the sales
    /// between them. Edits by hand and outages are optional.
    #[must_use]
    pub fn new(seed: u64, (sales, seconds): (f64, u32), shops: &[u32], is_faulty: bool) -> Self {
        let mut random = Random::new(seed);
        let end = f64::from(seconds);
        let weights: Vec<f64> = (2_u32..).take(SKUS).map(|n| 1.0 / f64::from(n)).collect();
        let total: f64 = weights.iter().sum();
        let mut events = Vec::new();
        let mut opening = Vec::new();
        for (sku, weight) in weights.iter().enumerate() {
            let cover = COVER_S * sales * weight / total;
            opening.push(units(cover * between(&mut random, 0.8, 1.6)).max(4));
            let mut at = between(&mut random, 60.0, 600.0);
            while at < end - 30.0 {
                let units = units(cover * between(&mut random, 0.6, 1.3)).max(2);
                events.push((millis(at), Happening::Receipt { sku, units }));
                at += between(&mut random, 400.0, 800.0);
            }
        }
        let shops: Vec<f64> = shops.iter().map(|weight| f64::from(*weight)).collect();
        let mut at = random.gap(sales).as_secs_f64();
        while at < end {
            let (shop, sku) = (drawn(&mut random, &shops), drawn(&mut random, &weights));
            let units = if random.below(100) < PAIRS { 2 } else { 1 };
            let is_cancelled = random.below(100) < CANCELLED;
            let after_ms = 5_000 + random.below(200_000);
            let cancelled_after_ms = is_cancelled.then_some(after_ms);
            events.push((millis(at), Happening::Wants { shop, sku, units, cancelled_after_ms }));
            at += random.gap(sales).as_secs_f64();
        }
        if is_faulty {
            fail(&mut random, (end, shops.len()), &mut events);
        }
        events.sort_by_key(|(at, _)| *at);
        Self { opening, events }
    }
}

fn fail(random: &mut Random, (end, shops): (f64, usize), events: &mut Vec<(u64, Happening)>) {
    let mut at = random.gap(1.0 / EDIT_EVERY_S).as_secs_f64();
    while at < end {
        let (shop, sku) = (any(random, shops), any(random, SKUS));
        let units = 1 + i64::try_from(random.below(4)).unwrap_or(0);
        let by = if random.below(2) == 0 { units } else { -units };
        events.push((millis(at), Happening::Edit { shop, sku, by }));
        at += random.gap(1.0 / EDIT_EVERY_S).as_secs_f64();
    }
    for shop in 0..shops {
        let mut at = random.gap(1.0 / OUTAGE_EVERY_S).as_secs_f64();
        while at < end {
            let seconds = between(random, 20.0, 120.0).min(end - at);
            events.push((millis(at), Happening::Outage { shop, for_ms: millis(seconds) }));
            at += seconds + random.gap(1.0 / OUTAGE_EVERY_S).as_secs_f64();
        }
    }
}

fn between(random: &mut Random, least: f64, most: f64) -> f64 {
    least + (most - least) * random.fraction()
}

fn any(random: &mut Random, of: usize) -> usize {
    usize::try_from(random.below(u64::try_from(of).unwrap_or(1))).unwrap_or(0)
}

/// Chooses one of several by weight.
fn drawn(random: &mut Random, weights: &[f64]) -> usize {
    let mut left = random.fraction() * weights.iter().sum::<f64>();
    let found = weights.iter().position(|weight| {
        left -= weight;
        left < 0.0
    });
    found.unwrap_or(0)
}

fn units(units: f64) -> i64 {
    format!("{units:.0}").parse().unwrap_or(0)
}

fn millis(seconds: f64) -> u64 {
    u64::try_from(units(seconds * 1_000.0)).unwrap_or(0)
}
