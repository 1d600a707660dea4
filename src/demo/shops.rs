//! The demo's shops: a Shopify store in each region, and one shop of each other kind. They sell the quantities that
//! they receive, and send webhooks like the real ones. Odoo receives the stock on hand, and has no customers.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use marketplace::history::ExpectedByLine;
use marketplace::{
    ShopFaults, ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse, amazon, sqs, walmart,
};
use serde_json::{Map, Value, json};

use super::nodes::Nodes;
use super::{BUFFER, DemoOptions, FRAME, numbers, sku};
use marketplace::connect::{shop_config, shop_listing, shop_target};

/// How long a shop may take to find a node for its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(20);

/// The SKU that is edited in the first shop.
const EDITED: u64 = 5;

/// The kinds that `--channels` accepts besides `shopify`.
const KINDS: [ShopKind; 6] = [
    ShopKind::WooCommerce,
    ShopKind::Ebay,
    ShopKind::Walmart,
    ShopKind::Odoo,
    ShopKind::Generic,
    ShopKind::Amazon,
];

/// All shops, and the stock that they sell.
pub(super) struct DemoShops {
    pub(super) warehouse: Warehouse,
    /// The number of T-shirts that random customers buy.
    pub(super) products: u64,
    /// The store of each region, then the other shops.
    shops: Vec<SimulatedShop>,
}

/// The counters of one shop.
pub(super) struct ShopTally {
    pub(super) name: String,
    /// The index of the node that pushes to it.
    pub(super) home: usize,
    pub(super) orders: u64,
    /// Webhooks or notifications, without repetitions.
    pub(super) sent: u64,
    /// Of these, webhooks that were sent twice.
    pub(super) duplicates: u64,
    /// Of these, webhooks that a node accepted.
    pub(super) acknowledged: u64,
    pub(super) given_up: u64,
    /// Webhooks that were never sent.
    pub(super) dropped: u64,
    /// Quantities that it received.
    pub(super) pushed: u64,
}

fn is_erp(shop: &SimulatedShop) -> bool {
    shop.options().kind == ShopKind::Odoo
}

fn name(shop: &SimulatedShop) -> String {
    shop.options().name.clone()
}

impl DemoShops {
    /// Starts a store for each region, and a shop of each other kind.
    pub(super) async fn open(demo: &DemoOptions) -> Result<Self, String> {
        let (regions, kinds, seed) = (&demo.regions, &demo.channels, demo.seed);
        let warehouse = Warehouse::open(numbers(demo.products).map(|n| (sku(n), 0)));
        let mut shops = Vec::new();
        for (n, region) in (1_u64..).zip(regions) {
            let mut options = ShopOptions {
                secret: format!("hush_{region}_0f1e2d3c4b5a6978"),
                api_secret: format!("shpat_{region}_8796a5b4c3d2e1f0"),
                location_id: 24_826_418 + n,
                items: items(9_007_199_254_741_000, demo.products),
                warehouse: Some(warehouse.clone()),
                seed: seed.wrapping_mul(1000) + n,
                ..ShopOptions::lively(format!("shopify-{region}"), ShopKind::Shopify)
            };
            // A poll finds orders whose webhooks are never sent.
            options.faults.drop = 0.02;
            shops.push(start(options, demo).await?);
        }
        for wanted in kinds.iter().filter(|wanted| *wanted != ShopKind::Shopify.as_str()) {
            let kind = KINDS.into_iter().find(|kind| kind.as_str() == wanted).ok_or_else(|| {
                let known: Vec<&str> = KINDS.iter().map(|kind| kind.as_str()).collect();
                format!(
                    "--channels: there is no {wanted:?}; there are shopify, {}",
                    known.join(", ")
                )
            })?;
            let mut options = ShopOptions {
                items: items(900, demo.products),
                warehouse: Some(warehouse.clone()),
                seed,
                ..ShopOptions::lively(wanted.clone(), kind)
            };
            if kind == ShopKind::Amazon {
                options.queue = Some(open_queue(seed).await?);
                (options.faults.drop, options.faults.partial) = (0.02, 0.3);
                options.faults.amazon = amazon::AmazonFaults {
                    item_level: 0.2,
                    amazon_fulfilled: 0.05,
                    relisted: 0.5,
                    cancel_request: 0.05,
                    feed: 0.05,
                    ..amazon::AmazonFaults::default()
                };
            }
            shops.push(start(options, demo).await?);
        }
        Ok(Self { warehouse, products: demo.products, shops })
    }

    /// The channels in a node's config. `webhooks` is the node's URL for the shops.
    pub(super) fn config(&self, webhooks: &str, demo: &DemoOptions) -> String {
        // Polls must find lost webhooks during the demo, and must not overtake all late ones.
        let every = if demo.late_webhooks { 15 } else { 5 };
        let poll = format!("poll = {{ every = \"{every}s\", overlap = \"10m\" }}\n");
        let mut text = String::new();
        for (n, shop) in self.shops.iter().enumerate() {
            let home = n % demo.regions.len().max(1) + 1;
            let mut section = shop_config(shop, webhooks);
            if shop.options().kind == ShopKind::Walmart {
                // Its orders name this ship node, which would be reported as unknown.
                let api = format!("api = {{ location_id = \"{}\",", walmart::SHIP_NODE);
                section = section.replace("api = {", &api);
            }
            // Writing to a String cannot fail.
            let _ = write!(
                text,
                "\n[[channel]]\n{section}{poll}home = {home}\nrate = {{ per_second = 20, burst = 40 }}\n"
            );
        }
        text
    }

    /// Each shop sends to one node first. If that does not answer, it sends to the others, as with a DNS failover.
    pub(super) fn subscribe(&self, nodes: &Nodes) -> Result<(), String> {
        let count = nodes.count();
        for (n, shop) in self.shops.iter().enumerate() {
            let url = |k| shop_target(shop, &nodes.node((n + k) % count).webhook_url(""));
            let targets: Vec<String> = (0..count).map(url).collect();
            shop.set_targets(&targets).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// The shops with customers.
    fn sellers(&self) -> impl Iterator<Item = &SimulatedShop> {
        self.shops.iter().filter(|shop| !is_erp(shop))
    }

    /// The first shop of a kind.
    pub(super) fn of_kind(&self, kind: ShopKind) -> Option<&SimulatedShop> {
        self.shops.iter().find(|shop| shop.options().kind == kind)
    }

    /// The number of shops with customers.
    pub(super) fn count(&self) -> usize {
        self.sellers().count()
    }

    /// Sold units of each SKU, by the shops' own orders.
    pub(super) fn taken(&self) -> BTreeMap<String, i64> {
        let shops = self.shops.iter().flat_map(|shop| {
            let skus = shop.expected().into_iter();
            skus.map(|(sku, totals)| (sku, totals.taken() - totals.received - totals.adjusted))
        });
        sum(shops)
    }

    /// Shipped units of each SKU, by the shops' own orders.
    pub(super) fn shipped(&self) -> BTreeMap<String, i64> {
        let shops = self.shops.iter().flat_map(|shop| {
            let skus = shop.expected().into_iter();
            skus.map(|(sku, totals)| {
                (sku, -totals.expected().on_hand() - totals.received - totals.adjusted)
            })
        });
        sum(shops)
    }

    /// The quantities that each shop offers to customers.
    pub(super) fn offered(&self) -> Vec<(String, BTreeMap<String, i64>)> {
        self.sellers().map(|shop| (name(shop), shop.shown())).collect()
    }

    /// The stock on hand of every SKU in each ERP.
    pub(super) fn on_hand(&self) -> Vec<(String, BTreeMap<String, i64>)> {
        let erps = self.shops.iter().filter(|shop| is_erp(shop));
        erps.map(|shop| (name(shop), shop.shown())).collect()
    }

    /// The quantities that each channel shows. An ERP shows the stock on hand.
    pub(super) fn shown(&self) -> Vec<(String, BTreeMap<String, i64>)> {
        self.offered().into_iter().chain(self.on_hand()).collect()
    }

    /// The name and the kind of each shop with customers.
    pub(super) fn kinds(&self) -> Vec<(String, String)> {
        let kind = |shop: &SimulatedShop| shop.options().kind.as_str().to_owned();
        self.sellers().map(|shop| (name(shop), kind(shop))).collect()
    }

    /// The counters of each shop.
    pub(super) fn tallies(&self) -> impl Iterator<Item = ShopTally> {
        (0..).zip(&self.shops).map(|(home, shop)| {
            let stats = shop.stats();
            ShopTally {
                name: name(shop),
                home,
                orders: stats.orders,
                sent: stats.webhooks - stats.dropped,
                duplicates: stats.duplicates,
                acknowledged: stats.acknowledged,
                given_up: stats.given_up,
                dropped: stats.dropped,
                pushed: stats.rows,
            }
        })
    }

    pub(super) fn orders(&self) -> u64 {
        self.tallies().map(|tally| tally.orders).sum()
    }

    /// The listing of this SKU in each shop.
    pub(super) fn listings(&self, n: u64) -> Map<String, Value> {
        let shops = self.shops.iter().filter_map(|shop| {
            let item = shop.options().items.iter().find(|item| item.sku == sku(n))?;
            let (id, settings) = shop_listing(shop, item);
            let settings =
                settings.into_iter().map(|(name, value)| (name.to_owned(), json!(value)));
            let listing: Map<_, _> = settings.chain([("id".to_owned(), json!(id))]).collect();
            Some((name(shop), listing.into()))
        });
        shops.collect()
    }

    /// Waits until the handshakes of all shops have succeeded.
    pub(super) async fn subscribed(&self) {
        for shop in &self.shops {
            let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, shop.subscribed()).await;
        }
    }

    /// Starts the random faults, and the customers with this many orders a second in all shops together.
    pub(super) fn let_in(&self, rate: f64) {
        for shop in &self.shops {
            shop.set_faults(shop.options().faults.clone());
        }
        let each = rate / f64::from(u32::try_from(self.count()).unwrap_or(1));
        self.sellers().for_each(|shop| shop.set_orders_per_second(each));
    }

    /// Sells a unit in a shop. Returns false if it offers none.
    pub(super) fn sell_one(&self, seller: &str, sku: &str) -> bool {
        self.sellers().any(|shop| shop.options().name == seller && shop.sell_one(sku, 1).is_ok())
    }

    /// Sells a T-shirt in each shop, so that there are orders also without customers.
    pub(super) fn sell_first(&self) {
        for (n, shop) in (0..self.products).cycle().zip(self.sellers()) {
            // A shop refuses the sale only if customers have bought all units.
            let _ = shop.sell_one(&sku(n), 1);
        }
    }

    /// Raises a quantity in the first shop, as a person does on its pages. Returns the shop's name.
    pub(super) fn edit_by_hand(&self) -> Option<String> {
        let (shop, sku) = (self.shops.first()?, sku(EDITED));
        // The added units are within the shop's buffer, so they exist. None can be oversold before the edit is found.
        shop.set_available(&sku, shop.available(&sku)? + BUFFER - 1).ok().map(|()| name(shop))
    }

    /// Returns true if [`edit_by_hand`](Self::edit_by_hand) can have caused this difference.
    pub(super) fn may_be_edit(&self, shop: &str, of: &str, units: i64) -> bool {
        units > 0
            && of == sku(EDITED)
            && self.shops.first().is_some_and(|first| name(first) == shop)
    }

    /// Stops all customers and random faults, and waits until all webhooks are done.
    pub(super) async fn rest(&self) {
        for shop in &self.shops {
            shop.stop_selling();
            shop.drop_planned_changes();
            shop.set_faults(ShopFaults::default());
            if let Some(queue) = &shop.options().queue {
                queue.set_faults(sqs::QueueFaults::default());
            }
        }
        while !self.shops.iter().all(SimulatedShop::is_idle) {
            tokio::time::sleep(FRAME).await;
        }
    }

    /// Waits until Amazon's queue is empty too. A message whose response was lost stays there for 10 seconds.
    pub(super) async fn drained(&self) {
        for shop in &self.shops {
            shop.drained().await;
        }
    }

    pub(super) async fn close(&self) {
        for shop in &self.shops {
            shop.shutdown().await;
        }
    }

    /// The expected numbers of a ledger by channel: for each order line, or for each SKU if shipments are separate
    /// movements without a line.
    pub(super) fn expected(&self) -> impl Iterator<Item = (String, ExpectedByLine)> {
        self.shops.iter().map(|shop| {
            let lines = if is_erp(shop) {
                let skus = shop.expected().into_iter();
                skus.map(|(sku, totals)| (sku, totals.expected())).collect()
            } else {
                shop.expected_lines()
            };
            (name(shop), lines)
        })
    }

    /// Whether the expected numbers of this channel are by SKU.
    pub(super) fn is_by_sku(&self, channel: &str) -> bool {
        self.shops.iter().any(|shop| is_erp(shop) && shop.options().name == channel)
    }
}

/// The items of a shop. `first` is the first id. They show nothing until a node sets a quantity.
fn items(first: u64, products: u64) -> Vec<ShopItem> {
    let numbered = numbers(products).zip(first..);
    numbered.map(|(n, listing)| ShopItem { sku: sku(n), listing, units: 0 }).collect()
}

/// Starts the queue of the Amazon account. All nodes read it.
async fn open_queue(seed: u64) -> Result<sqs::SimulatedQueue, String> {
    let faults = sqs::QueueFaults {
        twice: 0.05,
        shuffle: 3,
        entry_failed: 0.02,
        server_error: 0.01,
        answer_lost: 0.01,
        ..sqs::QueueFaults::default()
    };
    let queue = sqs::QueueOptions { seed, faults, ..sqs::QueueOptions::new("orders") };
    sqs::SimulatedQueue::start(queue).await.map_err(|error| format!("a simulated queue: {error}"))
}

async fn start(mut options: ShopOptions, demo: &DemoOptions) -> Result<SimulatedShop, String> {
    if demo.late_webhooks {
        let faults = &mut options.faults;
        (faults.drop, faults.delay, faults.delay_max) = (0.1, 0.3, Duration::from_secs(20));
    }
    let name = options.name.clone();
    options.random_items_max = usize::try_from(demo.products).unwrap_or(usize::MAX);
    let shop = SimulatedShop::start(options)
        .await
        .map_err(|error| format!("a simulated {name}: {error}"))?;
    // Faults begin with the customers, because retries would delay the opening stock.
    shop.set_faults(ShopFaults::default());
    Ok(shop)
}

fn sum(units: impl Iterator<Item = (String, i64)>) -> BTreeMap<String, i64> {
    let mut sums = BTreeMap::new();
    for (sku, units) in units {
        *sums.entry(sku).or_default() += units;
    }
    sums
}
