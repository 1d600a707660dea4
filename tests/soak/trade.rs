//! Carries out the events of a run, second by second.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fmt::Write as _;
use std::time::{Duration, Instant};

use marketplace::random::Random;
use marketplace::{Outage, ShopKind, SimulatedShop};
use oracle::{Millis, Units, Verdict};
use runtime::clock::now_ms;

use crate::merchant::{LOOK_INTERVAL, Merchant};
use crate::offers::Offers;
use crate::plan::{Event, HOUR, MINUTE, Order, Plan, Setup, index, sku};

/// The time without events after which all offers must be right.
const REST: Millis = 20 * MINUTE;
const OUTAGE: Millis = 40 * MINUTE;

pub(crate) struct Trade<'a> {
    plan: &'a Plan,
    shops: &'a [SimulatedShop],
    merchant: &'a Merchant,
    pub(crate) offers: Offers<'a>,
    random: Random,
    due: BinaryHeap<Reverse<(Millis, Event)>>,
}

impl<'a> Trade<'a> {
    pub(crate) fn new(plan: &'a Plan, shops: &'a [SimulatedShop], merchant: &'a Merchant) -> Self {
        let (offers, random) = (Offers::new(plan, shops), Random::new(plan.seed ^ 2));
        Self { plan, shops, merchant, offers, random, due: BinaryHeap::new() }
    }

    pub(crate) async fn ordinary_days(&mut self) {
        for (after, event) in self.plan.events(&mut self.random) {
            self.schedule(after, event);
        }
        let (hours, began) = (self.plan.length / HOUR, Instant::now());
        for hour in 1..=hours {
            self.pass(HOUR).await;
            println!(
                "{}: hour {hour} of {hours}, after {} s",
                self.plan.setup,
                began.elapsed().as_secs()
            );
            let Verdict { faults, late, .. } = self.offers.verdict();
            tracing::info!(?faults, ?late, feeds = ?self.offers.overwritten.late, "so far");
        }
        self.rest().await;
    }

    /// Takes the API of one shop down for a while, and returns the shop's name.
    pub(crate) async fn outage(&mut self) -> &'a str {
        let shop = &self.shops[usize::try_from(self.plan.seed).unwrap() % self.shops.len()];
        let name = shop.options().name.as_str();
        for minute in (0..OUTAGE / MINUTE).step_by(2) {
            // An oversell would rightly be a second alert.
            self.schedule(minute * MINUTE, Event::Sale { shown_min: 10 });
        }
        shop.set_outage(Outage::ServerError(503));
        (self.offers.had_outage, self.offers.down) = (true, Some(shop.options().kind));
        self.offers.judge.down(now_ms(), name);
        self.pass(OUTAGE).await;
        shop.set_outage(Outage::None);
        self.offers.down = None;
        self.offers.judge.up(now_ms(), name);
        self.rest().await;
        name
    }

    /// Completes the payments and cancellations, and has the oracle compare all offers some time later.
    async fn rest(&mut self) {
        while let Some(Reverse((_, event))) = self.due.pop() {
            if matches!(event, Event::Payment(_) | Event::Cancellation(_)) {
                self.carry_out(event).await;
            }
        }
        self.pass(REST).await;
        self.offers.read_all();
        self.offers.judge.rest(now_ms(), REST);
    }

    fn schedule(&mut self, after: Millis, event: Event) {
        self.due.push(Reverse((now_ms() + after, event)));
    }

    async fn pass(&mut self, time: Millis) {
        let (end, mut next_look) = (now_ms() + time, 0);
        while now_ms() < end {
            self.offers.follow();
            while let Some(&Reverse((_, event))) =
                self.due.peek().filter(|next| next.0.0 <= now_ms())
            {
                self.due.pop();
                self.carry_out(event).await;
            }
            if now_ms() >= next_look {
                self.merchant.look().await;
                next_look = now_ms() + LOOK_INTERVAL;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    async fn carry_out(&mut self, event: Event) {
        match event {
            Event::Sale { shown_min } => self.sell(shown_min),
            Event::SaleOf { shop, item } => {
                if self.shops[shop].available(&sku(item)) > Some(0) {
                    self.order(shop, item, 1);
                }
            }
            Event::Payment(order) => self.shops[order.shop].pay(order.id).unwrap(),
            Event::Shipment(order) => {
                self.shops[order.shop].ship(order.id).unwrap();
                self.offers.shipped(order);
            }
            Event::Cancellation(order) => {
                self.shops[order.shop].cancel(order.id).unwrap();
                self.offers.restocked(order);
            }
            Event::Return(order) => {
                self.shops[order.shop]
                    .reduce(order.id, &sku(order.item), order.units, true)
                    .unwrap();
                self.offers.restocked(order);
            }
            Event::Receipt => self.receive().await,
        }
    }

    /// Books the receipt. Each shop sells one of its SKUs while the feeds are under way.
    async fn receive(&mut self) {
        // Its size follows the run's length, so that a feed's minutes weigh the same in the fill of each run.
        let units = self.plan.length.div_ceil(2 * HOUR).cast_signed();
        let items: Vec<usize> =
            (0..self.plan.stock.len()).filter(|_| self.random.chance(0.2)).collect();
        let mut csv = String::from("sku,quantity\n");
        for &item in &items {
            writeln!(csv, "{},{units}", sku(item)).unwrap();
            self.offers.received(item, units);
        }
        for (shop, item) in (0..self.shops.len()).zip(items.into_iter().rev()) {
            let after = self.random.below(3 * MINUTE);
            self.schedule(after, Event::SaleOf { shop, item });
        }
        self.merchant.receive(csv).await;
    }

    fn sell(&mut self, shown_min: Units) {
        let at = index(&mut self.random, self.shops.len());
        let (shop, units) = (&self.shops[at], if self.random.chance(0.15) { 2 } else { 1 });
        let is_shown =
            |item: &usize| shop.available(&sku(*item)) >= Some(shown_min.max(units.into()));
        let item = (0..10_000).map(|_| self.plan.wanted(&mut self.random)).find(is_shown);
        self.order(at, item.expect("the shop is sold out"), units);
    }

    /// Places an order, and schedules the rest of its life.
    fn order(&mut self, at: usize, item: usize, units: u32) {
        let shop = &self.shops[at];
        let order = Order { shop: at, id: shop.sell_one(&sku(item), units).unwrap(), item, units };
        let kind = shop.options().kind;
        let payment = match (kind, self.plan.setup) {
            (ShopKind::Amazon, _) => Some(25 * MINUTE),
            (ShopKind::Ebay, Setup::Polls) if self.random.chance(0.25) => {
                Some(self.random.below(25 * MINUTE))
            }
            (ShopKind::Ebay, Setup::Polls) => Some(0),
            _ => None,
        };
        if let Some(after) = payment {
            self.schedule(after, Event::Payment(order));
        }
        let can_ship =
            self.offers.sold(order, payment.filter(|_| kind == ShopKind::Ebay).unwrap_or(0));
        // Parcels leave together: twice a day, or four times in a short run.
        let pickups = (self.plan.length / 4).min(12 * HOUR);
        let shipped = (now_ms() + 30 * MINUTE).next_multiple_of(pickups) - now_ms();
        if self.random.chance(0.05) || !can_ship {
            self.schedule(30 * MINUTE, Event::Cancellation(order));
            return;
        }
        self.schedule(shipped, Event::Shipment(order));
        // The marketplaces do not report that a return is back on the shelf.
        if matches!(kind, ShopKind::Shopify | ShopKind::WooCommerce) && self.random.chance(0.15) {
            let after = shipped + MINUTE + self.random.below(pickups);
            self.schedule(after, Event::Return(order));
        }
    }
}
