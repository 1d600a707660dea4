//! Follows the shops' quantities for the oracle, and times each sale. Nothing here asks the node.

use std::collections::{BTreeMap, BTreeSet};

use marketplace::{ShopKind, SimulatedShop};
use oracle::{
    Judge, JudgedItem, Millis, SellingChannel, SharingPolicy, StockEvent, Units, Verdict, Webhook,
};
use runtime::clock::now_ms;

use crate::feeds::{CORRECTED_WITHIN, OverwrittenSales};
use crate::incidents;
use crate::plan::{MINUTE, Order, Plan, Setup, sku};

/// The time within which a sale with a webhook is sent to all shops.
pub(crate) const SENT_WITHIN: Millis = 5_000;
/// How long an offer is read after a push that it does not show yet.
const WATCHED_FOR: Millis = 20 * MINUTE;
/// The time within which a poll finds an order's change, and the offers show it.
const POLLED_WITHIN: Millis = 11 * MINUTE;

/// An order whose units the node may hold back from Walmart's offer.
struct WalmartOrder {
    order: Order,
    /// The time until which they may be held back. Set once the order is shipped or cancelled.
    until: Option<Millis>,
}

/// The time until a sale was sent to all other shops.
pub(crate) struct SaleDelay {
    pub(crate) kind: ShopKind,
    /// The stock before the sale.
    pub(crate) stock: Units,
    /// The time for which the shop's API hid the sale.
    pub(crate) lag: Millis,
    pub(crate) took: Millis,
}

struct Sale {
    sku: String,
    at: Millis,
    /// The shops that have not got it yet.
    waiting: BTreeSet<usize>,
    /// The highest quantity that includes it.
    left: Units,
    delay: SaleDelay,
}

pub(crate) struct Offers<'a> {
    shops: &'a [SimulatedShop],
    setup: Setup,
    pub(crate) judge: Judge,
    /// Each shop's quantities, as last read.
    shown: Vec<BTreeMap<String, Units>>,
    /// The number of each shop's pushes that were followed.
    followed: Vec<usize>,
    /// The time and the quantity of the pushes that are not shown yet.
    watched: BTreeMap<(usize, String), Vec<(Millis, Units)>>,
    pub(crate) overwritten: OverwrittenSales,
    sales: Vec<Sale>,
    /// By SKU.
    walmart_orders: BTreeMap<String, Vec<WalmartOrder>>,
    delays: Vec<SaleDelay>,
    /// The shop whose API is down.
    pub(crate) down: Option<ShopKind>,
    /// True once an outage has begun.
    pub(crate) had_outage: bool,
    /// The SKUs of which more was sold than there was.
    pub(crate) oversold: BTreeSet<String>,
}

fn judged(sku: &str) -> JudgedItem {
    JudgedItem::new(sku, "main")
}

impl<'a> Offers<'a> {
    pub(crate) fn new(plan: &Plan, shops: &'a [SimulatedShop]) -> Self {
        let names = shops.iter().map(|shop| shop.options().name.clone());
        let channel =
            |name: String| SellingChannel { kind: name.clone(), name, weight: 1, buffer: 0 };
        let mut judge = Judge::new(SharingPolicy::Shared, names.clone().map(channel).collect());
        for (item, units) in plan.stock.iter().enumerate() {
            judge.stock(&judged(&sku(item)), *units);
        }
        let mut shown: Vec<_> = shops.iter().map(SimulatedShop::shown).collect();
        // The SKUs of the incidents are idle, and would raise the fill.
        for quantities in &mut shown {
            for item in incidents::items() {
                quantities.remove(&item.sku);
            }
        }
        for (name, shown) in names.zip(&shown) {
            for (sku, units) in shown {
                judge.offer(&name, &judged(sku), *units);
            }
        }
        judge.begin(now_ms());
        let followed = shops.iter().map(|shop| shop.pushes().len()).collect();
        let (watched, sales, delays, oversold) = Default::default();
        Self {
            shops,
            setup: plan.setup,
            judge,
            shown,
            followed,
            watched,
            sales,
            delays,
            walmart_orders: BTreeMap::new(),
            overwritten: OverwrittenSales::default(),
            down: None,
            had_outage: false,
            oversold,
        }
    }

    fn name(&self, shop: usize) -> String {
        self.shops[shop].options().name.clone()
    }

    fn record(&mut self, sku: &str, event: &StockEvent) {
        tracing::debug!(sku, ?event);
        self.judge.take(now_ms(), &judged(sku), event);
        for sale in self.sales.iter_mut().filter(|sale| sale.sku == sku) {
            sale.left = sale.left.max(self.judge.available(&judged(sku)));
        }
    }

    /// Reads an offer. Returns its quantity if that has changed.
    fn read(&mut self, shop: usize, sku: &str) -> Option<Units> {
        let shown = self.shops[shop].available(sku).unwrap();
        (self.shown[shop].insert(sku.into(), shown) != Some(shown)).then_some(shown)
    }

    fn read_pushed(&mut self, shop: usize, sku: &str, pushes: &[(Millis, Units)]) {
        let Some(quantity) = self.read(shop, sku) else { return };
        let excess = quantity - self.judge.available(&judged(sku)).max(0);
        let push = pushes.iter().rfind(|(_, pushed)| *pushed == quantity);
        if push.is_some_and(|(sent, _)| self.overwritten.landed(shop, sku, *sent, excess)) {
            let (channel, for_ms) = (self.name(shop), CORRECTED_WITHIN - SENT_WITHIN);
            self.record(sku, &StockEvent::Unanswered { channel, quantity, for_ms });
        }
        self.record_shown(shop, sku);
    }

    /// Gives the oracle an offer's quantity. Units that are held back from Walmart's offer for unshipped orders count
    /// as on sale.
    fn record_shown(&mut self, shop: usize, sku: &str) {
        let orders = self.walmart_orders.get(sku).into_iter().flatten();
        let room: Units = orders
            .filter(|open| open.order.shop == shop && open.until.is_none_or(|end| now_ms() < end))
            .map(|open| Units::from(open.order.units))
            .sum();
        let shown = self.shown[shop][sku];
        let quantity = self.judge.available(&judged(sku)).clamp(shown, shown + room);
        self.record(sku, &StockEvent::Set { channel: self.name(shop), quantity });
    }

    /// Updates the units that are held back from Walmart's offer. They follow the stock even without a push.
    fn record_room(&mut self, sku: &str) {
        if let Some(shop) = self.walmart_orders.get(sku).map(|orders| orders[0].order.shop) {
            self.record_shown(shop, sku);
        }
    }

    fn end_room(&mut self, order: Order) {
        let mut orders = self.walmart_orders.get_mut(&sku(order.item)).into_iter().flatten();
        if let Some(open) = orders.find(|open| open.order == order) {
            open.until.get_or_insert(now_ms() + POLLED_WITHIN);
        }
    }

    pub(crate) fn read_all(&mut self) {
        for sku in (0..self.shown[0].len()).map(sku) {
            for shop in 0..self.shops.len() {
                self.read_pushed(shop, &sku, &[]);
            }
            self.record_room(&sku);
        }
    }

    /// Follows the pushes that have arrived since the last call.
    pub(crate) fn follow(&mut self) {
        for (index, shop) in self.shops.iter().enumerate() {
            let pushes = shop.pushes_from(self.followed[index]);
            self.followed[index] += pushes.len();
            for push in pushes.into_iter().filter(|push| push.applied) {
                let at = push.at_ms.cast_unsigned();
                for sale in &mut self.sales {
                    if sale.sku == push.sku && push.to <= sale.left && sale.waiting.remove(&index) {
                        sale.delay.took = sale.delay.took.max(at.saturating_sub(sale.at));
                    }
                }
                if self.shown[index].contains_key(&push.sku) {
                    self.watched.entry((index, push.sku)).or_default().push((at, push.to));
                }
            }
        }
        for ((shop, sku), mut pushes) in std::mem::take(&mut self.watched) {
            self.read_pushed(shop, &sku, &pushes);
            let shown = self.shown[shop][&sku];
            pushes.retain(|(at, quantity)| shown != *quantity && now_ms() < at + WATCHED_FOR);
            if !pushes.is_empty() {
                self.watched.insert((shop, sku), pushes);
            }
        }
        self.overwritten
            .check(|shop, sku| self.shown[shop][sku] > self.judge.available(&judged(sku)).max(0));
        // A shop that shows no more than is left needs no push.
        for sale in &mut self.sales {
            let before = sale.waiting.len();
            sale.waiting.retain(|shop| self.shown[*shop][&sale.sku] > sale.left);
            if sale.waiting.len() < before {
                sale.delay.took = now_ms() - sale.at;
            }
        }
        for sale in self.sales.extract_if(.., |sale| sale.waiting.is_empty()) {
            let SaleDelay { kind, stock, took, .. } = sale.delay;
            tracing::info!(sku = sale.sku, ?kind, stock, took, "sent to all shops");
            self.delays.push(sale.delay);
        }
    }

    /// The delay of a shop's webhooks.
    fn webhook(&self, kind: ShopKind) -> Webhook {
        match self.down.filter(|down| *down == kind) {
            // The shop's webhooks wait in a queue, and no poll can overtake them now.
            Some(ShopKind::WooCommerce) => Webhook::Late(MINUTE),
            // eBay's notifications lack the order's status, so the order must be fetched.
            Some(ShopKind::Ebay) => Webhook::Lost,
            _ => Webhook::Prompt,
        }
    }

    /// Records a sale whose order the shop lists only after `hidden_for`. Returns true if its units exist.
    pub(crate) fn sold(&mut self, order: Order, hidden_for: Millis) -> bool {
        let (sku, options) = (sku(order.item), self.shops[order.shop].options());
        let (stock, units) = (self.judge.available(&judged(&sku)), Units::from(order.units));
        let webhook = match self.setup {
            Setup::Webhooks => self.webhook(options.kind),
            Setup::Polls if options.kind == ShopKind::Amazon => Webhook::Lost,
            Setup::Polls if self.down == Some(options.kind) => Webhook::Lost,
            Setup::Polls => Webhook::Late(hidden_for + MINUTE),
        };
        let known_after = match webhook {
            Webhook::Prompt => SENT_WITHIN,
            Webhook::Late(after) => after,
            Webhook::Lost => POLLED_WITHIN,
        };
        self.overwritten.sold(&sku, units, now_ms() + known_after);
        self.read(order.shop, &sku);
        self.record(&sku, &StockEvent::Sold { channel: self.name(order.shop), units, webhook });
        // The other shops list an order, or show its quantity, at once.
        let lag = if options.kind == ShopKind::Amazon {
            options.reading_lag.as_secs() * 1_000
        } else {
            0
        };
        let waiting = (0..self.shops.len()).filter(|shop| *shop != order.shop).collect();
        let delay = SaleDelay { kind: options.kind, stock, lag, took: 0 };
        if options.kind == ShopKind::Walmart {
            self.walmart_orders
                .entry(sku.clone())
                .or_default()
                .push(WalmartOrder { order, until: None });
        }
        self.record_room(&sku);
        self.oversold.extend((stock < units).then(|| sku.clone()));
        self.sales.push(Sale { sku, at: now_ms(), waiting, left: (stock - units).max(0), delay });
        stock >= units
    }

    /// Records a cancellation or a return.
    pub(crate) fn restocked(&mut self, order: Order) {
        let (sku, channel, units) = (sku(order.item), self.name(order.shop), order.units.into());
        let kind = self.shops[order.shop].options().kind;
        let webhook = match (self.setup, kind) {
            (Setup::Webhooks, ShopKind::Shopify | ShopKind::WooCommerce | ShopKind::Amazon) => {
                self.webhook(kind)
            }
            // eBay and Walmart notify of new orders only.
            _ => Webhook::Lost,
        };
        let is_restocked = self.read(order.shop, &sku).is_some();
        self.record(&sku, &StockEvent::Cancelled { channel, units, is_restocked, webhook });
        self.end_room(order);
        self.record_room(&sku);
    }

    /// Records a shipment. Walmart may then raise its own offer, which the oracle judges like a push. Only an outage
    /// excuses an offer above the stock.
    pub(crate) fn shipped(&mut self, order: Order) {
        let sku = sku(order.item);
        self.end_room(order);
        if let Some(quantity) = self.read(order.shop, &sku) {
            assert_eq!(self.shops[order.shop].options().kind, ShopKind::Walmart);
            if self.had_outage && quantity > self.judge.available(&judged(&sku)) {
                self.record(&sku, &StockEvent::Edited { channel: self.name(order.shop), quantity });
            } else {
                self.record_shown(order.shop, &sku);
            }
        }
    }

    pub(crate) fn received(&mut self, item: usize, units: Units) {
        self.record(&sku(item), &StockEvent::Received { units });
        self.record_room(&sku(item));
    }

    /// The delays of the sales since the last call, including those that still wait.
    pub(crate) fn delays(&mut self) -> Vec<SaleDelay> {
        let waiting =
            self.sales.drain(..).map(|sale| SaleDelay { took: now_ms() - sale.at, ..sale.delay });
        self.delays.drain(..).chain(waiting).collect()
    }

    pub(crate) fn verdict(&mut self) -> Verdict {
        self.judge.verdict(now_ms())
    }
}
