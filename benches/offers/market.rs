//! The marketplaces, the judge of their offers, and the plain hub.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use marketplace::season::sku_name;
use oracle::{Judge, JudgedItem, SellingChannel, SharingPolicy, StockEvent, Verdict, Webhook};

use super::Fallible;
use super::shops::{SERVICES, Shop};

const LOCATION: &str = "main";
/// How long a webhook takes to reach the plain hub.
const HEARD_AFTER: Duration = Duration::from_secs(1);

/// Marketplaces with their judge.
pub(crate) struct Market {
    pub(crate) shops: Vec<Shop>,
    judge: Judge,
    began: Instant,
    /// The last quantity that was reported to the judge, by marketplace and SKU.
    shown: BTreeMap<(usize, String), i64>,
    plain: Option<PlainHub>,
}

impl Market {
    /// Creates marketplaces that show nothing yet, with the opening stock of each SKU. If `is_plain` is true, the
    /// plain hub sets the quantities.
    pub(crate) fn new(
        shops: Vec<Shop>,
        (policy, is_plain, is_limited): (SharingPolicy, bool, bool),
        opening: &[i64],
    ) -> Self {
        let channel = |service: &super::shops::Service| SellingChannel {
            name: service.name.into(),
            kind: service.name.into(),
            weight: service.weight,
            buffer: 0,
        };
        let mut judge = Judge::new(policy, SERVICES.iter().map(channel).collect());
        let mut plain = is_plain.then(|| PlainHub::new(policy.is_split(), is_limited));
        for (n, units) in opening.iter().enumerate() {
            let sku = sku_name(n);
            judge.stock(&item(&sku), *units);
            for service in &SERVICES {
                judge.offer(service.name, &item(&sku), 0);
            }
            if let Some(plain) = &mut plain {
                plain.hear(sku, *units);
            }
        }
        Self { shops, judge, began: Instant::now(), shown: BTreeMap::new(), plain }
    }

    fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Lets the plain hub work, if there is one, and reports the offers to the judge.
    pub(crate) fn look(&mut self) -> Fallible<()> {
        if let Some(plain) = &mut self.plain {
            plain.work(&self.shops)?;
        }
        for shop in 0..self.shops.len() {
            self.read(shop);
        }
        Ok(())
    }

    /// Reports to the judge which quantities were set at a marketplace. Units may have been taken from another one since
    /// the last look, so lowerings there are reported before a raise.
    fn read(&mut self, shop: usize) {
        let shown = self.shops[shop].shown();
        if shown.iter().any(|(sku, quantity)| *quantity > self.known(shop, sku)) {
            for other in (0..self.shops.len()).filter(|other| *other != shop) {
                let mut lowered = self.shops[other].shown();
                lowered.retain(|sku, quantity| *quantity < self.known(other, sku));
                self.report(other, lowered);
            }
        }
        self.report(shop, shown);
    }

    fn known(&self, shop: usize, sku: &str) -> i64 {
        self.shown.get(&(shop, sku.into())).copied().unwrap_or(0)
    }

    fn report(&mut self, shop: usize, shown: BTreeMap<String, i64>) {
        let (at, channel) = (self.now(), SERVICES[shop].name);
        for (sku, quantity) in shown {
            if self.shown.insert((shop, sku.clone()), quantity).unwrap_or(0) != quantity {
                let event = StockEvent::Set { channel: channel.into(), quantity };
                self.judge.take(at, &item(&sku), &event);
            }
        }
    }

    /// A customer tries to buy units. Returns the order if there is one.
    pub(crate) fn wants(&mut self, shop: usize, sku: &str, units: i64) -> Option<u64> {
        self.read(shop);
        let (at, channel) = (self.now(), SERVICES[shop].name.to_string());
        let order = self.shops[shop].sell(sku, units);
        if order.is_some() {
            let webhook = self.shops[shop].webhook();
            self.judge.take(at, &item(sku), &StockEvent::Sold { channel, units, webhook });
            self.moved(shop, sku, -units);
        } else {
            self.judge.take(at, &item(sku), &StockEvent::TurnedAway { channel, units });
        }
        order
    }

    /// A customer cancels an order.
    pub(crate) fn cancels(&mut self, shop: usize, order: u64, sku: &str, units: i64) {
        self.read(shop);
        let before = self.shops[shop].shown().get(sku).copied();
        if !self.shops[shop].cancel(order) {
            return;
        }
        let is_restocked = self.shops[shop].shown().get(sku).copied() != before;
        let (at, channel) = (self.now(), SERVICES[shop].name.to_string());
        let webhook = self.shops[shop].webhook();
        let event = StockEvent::Cancelled { channel, units, is_restocked, webhook };
        self.judge.take(at, &item(sku), &event);
        self.moved(shop, sku, units);
        if !is_restocked {
            *self.shown.entry((shop, sku.into())).or_default() -= units;
        }
    }

    /// Records that a marketplace changed its own offer.
    fn moved(&mut self, shop: usize, sku: &str, units: i64) {
        *self.shown.entry((shop, sku.into())).or_default() += units;
        if let Some(plain) = &mut self.plain {
            let waits = match self.shops[shop].webhook() {
                Webhook::Late(after) => Duration::from_millis(after),
                Webhook::Prompt | Webhook::Lost => Duration::ZERO,
            };
            plain.hear_after(waits, sku.into(), units);
        }
    }

    /// Stock is received.
    pub(crate) fn receives(&mut self, sku: &str, units: i64) {
        self.judge.take(self.now(), &item(sku), &StockEvent::Received { units });
        if let Some(plain) = &mut self.plain {
            plain.hear(sku.into(), units);
        }
    }

    pub(crate) fn is_right(&self) -> bool {
        self.judge.wrong(self.now()).is_empty()
    }

    pub(crate) fn begin(&mut self) {
        self.judge.begin(self.now());
    }

    pub(crate) fn end(&mut self) {
        self.judge.end(self.now());
    }

    pub(crate) fn rest(&mut self, after: Duration) {
        let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
        self.judge.rest(self.now(), after_ms);
    }

    pub(crate) fn verdict(&mut self) -> Verdict {
        self.judge.verdict(self.now())
    }
}

fn item(sku: &str) -> JudgedItem {
    JudgedItem::new(sku, LOCATION)
}

/// A simple hub that sets the newest target at each event and never reads.
struct PlainHub {
    is_split: bool,
    is_limited: bool,
    ledger: BTreeMap<String, i64>,
    /// Events that have not reached the hub yet, by the time at which they will.
    news: VecDeque<(Instant, String, i64)>,
    /// For each marketplace, the SKUs to set and the earliest time of the next call.
    due: Vec<(BTreeSet<String>, Instant)>,
}

impl PlainHub {
    fn new(is_split: bool, is_limited: bool) -> Self {
        let due = SERVICES.iter().map(|_| (BTreeSet::new(), Instant::now())).collect();
        let (ledger, news) = (BTreeMap::new(), VecDeque::new());
        Self { is_split, is_limited, ledger, news, due }
    }

    fn hear(&mut self, sku: String, units: i64) {
        self.hear_after(Duration::ZERO, sku, units);
    }

    /// Hears of an event whose webhook waits so long at its shop.
    fn hear_after(&mut self, waits: Duration, sku: String, units: i64) {
        let at = Instant::now() + waits + HEARD_AFTER;
        let place = self.news.partition_point(|(known, ..)| *known <= at);
        self.news.insert(place, (at, sku, units));
    }

    fn work(&mut self, shops: &[Shop]) -> Fallible<()> {
        let now = Instant::now();
        while self.news.front().is_some_and(|(at, ..)| *at <= now)
            && let Some((_, sku, units)) = self.news.pop_front()
        {
            *self.ledger.entry(sku.clone()).or_default() += units;
            for (due, _) in &mut self.due {
                due.insert(sku.clone());
            }
        }
        for (n, service) in SERVICES.iter().enumerate() {
            if self.due[n].1 > now || self.due[n].0.is_empty() {
                continue;
            }
            let rows = if self.is_limited { service.rows } else { usize::MAX };
            for _ in 0..rows {
                let Some(sku) = self.due[n].0.pop_first() else { break };
                shops[n].set(&sku, self.target(n, &sku))?;
            }
            self.due[n].1 = now + if self.is_limited { service.gap } else { Duration::ZERO };
        }
        Ok(())
    }

    fn target(&self, shop: usize, sku: &str) -> i64 {
        let available = self.ledger.get(sku).copied().unwrap_or(0).max(0);
        if !self.is_split {
            return available;
        }
        let until = |count: usize| -> i64 {
            SERVICES.iter().take(count).map(|service| i64::from(service.weight)).sum()
        };
        let all = until(SERVICES.len());
        available * until(shop + 1) / all - available * until(shop) / all
    }
}
