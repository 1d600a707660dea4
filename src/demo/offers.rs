//! Checks the quantities that the demo's shops show. It uses only their own orders and the received stock.

use std::collections::BTreeMap;

use oracle::{
    Figures, Judge, JudgedItem, SellingChannel, SharingPolicy, StockEvent, WrongOffer, percent,
};
use tokio::time::Instant;

use super::shops::DemoShops;
use super::{BUFFER, SIGNED, sku};

/// The ledger's only location.
pub(super) const LOCATION: &str = "main";
/// A share is low if it is below this part of its target. This is the product's default.
const LOW_SHARE_PPM: u64 = 250_000;
/// Shares must be exact this long after a receipt.
const LONG_AFTER_MS: u64 = 3_600_000;

/// An oracle with the data that it got so far.
struct Bench {
    judge: Judge,
    /// Units of each SKU that are gone, by the orders of the marketplaces.
    gone: BTreeMap<String, i64>,
    shown: BTreeMap<(String, String), i64>,
}

/// The quantities that shops and ERPs show, and should show.
pub(super) struct Offers {
    /// The oracle for shops. A unit is gone when it is sold.
    shops: Bench,
    /// The oracle for ERPs, which show the stock on hand. A unit is gone when it is shipped.
    shelves: Bench,
    began: Instant,
    /// True once every offer has shown stock. From then on, the fill rate is measured.
    is_stocked: bool,
}

/// The figures of one kind of channel.
pub(super) struct KindOfOffers {
    pub(super) kind: String,
    /// Shown units as a percentage of those that should have been shown, since every offer has shown stock.
    pub(super) fill: Option<String>,
    pub(super) wrong: usize,
}

impl Bench {
    /// Creates an oracle for channels that show nothing yet. Each SKU has this many units.
    fn new(
        policy: SharingPolicy,
        channels: Vec<SellingChannel>,
        products: u64,
        put_in: i64,
    ) -> Self {
        let names: Vec<String> = channels.iter().map(|channel| channel.name.clone()).collect();
        let mut judge = Judge::new(policy, channels);
        for item in (0..products).map(item) {
            judge.stock(&item, put_in);
            for name in &names {
                judge.offer(name, &item, 0);
            }
        }
        Self { judge, gone: BTreeMap::new(), shown: BTreeMap::new() }
    }

    /// Passes changes to the oracle.
    fn look(
        &mut self,
        at: u64,
        gone: BTreeMap<String, i64>,
        shown: Vec<(String, BTreeMap<String, i64>)>,
    ) {
        for (sku, units) in gone {
            let before = self.gone.insert(sku.clone(), units).unwrap_or(0);
            if units != before {
                let event = StockEvent::Adjusted { units: before - units };
                self.judge.take(at, &JudgedItem::new(&sku, LOCATION), &event);
            }
        }
        for (channel, skus) in shown {
            for (sku, quantity) in skus {
                let before = self.shown.insert((channel.clone(), sku.clone()), quantity);
                if before != Some(quantity) {
                    let event = StockEvent::Set { channel: channel.clone(), quantity };
                    self.judge.take(at, &JudgedItem::new(&sku, LOCATION), &event);
                }
            }
        }
    }
}

impl Offers {
    /// Creates the oracles for all channels that receive quantities. Each SKU has this many units.
    pub(super) fn new(shops: &DemoShops, put_in: i64) -> Self {
        let sellers = shops.kinds().into_iter();
        let sellers =
            sellers.map(|(name, kind)| SellingChannel { name, kind, weight: 1, buffer: BUFFER });
        let erps = shops.on_hand().into_iter().map(|(name, _)| SellingChannel {
            kind: name.clone(),
            name,
            weight: 0,
            buffer: 0,
        });
        let split = SharingPolicy::Split { low_share_ppm: LOW_SHARE_PPM };
        Self {
            shops: Bench::new(split, sellers.collect(), shops.products, put_in),
            shelves: Bench::new(SharingPolicy::Shared, erps.collect(), shops.products, put_in),
            began: Instant::now(),
            is_stocked: false,
        }
    }

    /// Returns true once every offer has shown stock.
    pub(super) const fn is_stocked(&self) -> bool {
        self.is_stocked
    }

    fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Reads the sold, shipped and shown units of all shops.
    pub(super) fn look(&mut self, shops: &DemoShops) {
        let at = self.now();
        self.shops.look(at, shops.taken(), shops.offered());
        self.shelves.look(at, shops.shipped(), shops.on_hand());
        if self.shops.shown.iter().all(|((_, sku), shown)| *shown > 0 || sku == SIGNED) {
            self.begin();
        }
    }

    fn begin(&mut self) {
        if !self.is_stocked {
            self.is_stocked = true;
            let at = self.now();
            self.shops.judge.begin(at);
            self.shelves.judge.begin(at);
        }
    }

    /// Records a receipt. It lets shares reach their targets.
    pub(super) fn receive(&mut self, sku: &str, units: i64) {
        self.record(sku, &StockEvent::Received { units });
    }

    /// Records a change of the stock on hand.
    pub(super) fn adjust(&mut self, sku: &str, units: i64) {
        self.record(sku, &StockEvent::Adjusted { units });
    }

    fn record(&mut self, sku: &str, event: &StockEvent) {
        let at = self.now();
        for bench in [&mut self.shops, &mut self.shelves] {
            bench.judge.take(at, &JudgedItem::new(sku, LOCATION), event);
        }
    }

    /// The offers whose quantity is wrong, assuming that no webhook or push is in flight.
    pub(super) fn wrong_at_rest(&mut self, shops: &DemoShops) -> Vec<WrongOffer> {
        self.begin();
        self.look(shops);
        let at = self.now() + LONG_AFTER_MS;
        let mut wrong = self.shops.judge.wrong(at);
        wrong.extend(self.shelves.judge.wrong(at));
        wrong
    }

    /// The figures of each kind of channel.
    pub(super) fn by_kind(&mut self, wrong: &[WrongOffer]) -> Vec<KindOfOffers> {
        let at = self.now();
        let of_shops = self.shops.judge.verdict(at).kinds.into_iter();
        let kinds = of_shops.chain(self.shelves.judge.verdict(at).kinds);
        let kinds = kinds.map(|(kind, figures)| {
            let wrong = wrong.iter().filter(|offer| offer.kind == kind).count();
            KindOfOffers { fill: measured_fill(&figures), wrong, kind }
        });
        kinds.collect()
    }

    /// Units on sale as a percentage of those that should have been, since every offer has shown stock. `None` until
    /// some time has been measured.
    pub(super) fn fill(&mut self) -> Option<String> {
        measured_fill(&self.shops.judge.verdict(self.now()).whole)
    }
}

fn measured_fill(figures: &Figures) -> Option<String> {
    (figures.wanted > 0).then(|| percent(figures.fill_ppm()))
}

fn item(n: u64) -> JudgedItem {
    JudgedItem::new(&sku(n), LOCATION)
}
