//! One simulated marketplace of each kind to which quantities are pushed, over real sockets.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::season::sku_name;
use marketplace::{AnswerRate, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use oracle::Webhook;
use serde_json::{Map, Value, json};

use super::{Fallible, Hardship};

/// The webhook URL as registered at eBay. The answer to eBay's challenge contains it.
const ENDPOINT: &str = "https://bench.example/webhooks/";
/// How often a `WooCommerce` shop with default settings runs its queue of webhooks.
const QUEUE_RUNS_EVERY: Duration = Duration::from_secs(60);

/// A kind of marketplace, with the limits of the real service.
pub(crate) struct Service {
    pub(crate) name: &'static str,
    /// Its share of all sales, and its weight in `split`.
    pub(crate) weight: u32,
    /// Calls a second, and calls at once, as nodes are configured for the real service.
    rate: (f64, u32),
    /// For the plain hub: quantities in one call, and the time between two calls.
    pub(crate) rows: usize,
    pub(crate) gap: Duration,
}

const fn service(name: &'static str, weight: u32, rate: (f64, u32), rows: usize) -> Service {
    // Setting a quantity takes a single call if it is not read before.
    let gap = Duration::from_millis(if rate.0 < 4.0 { 500 } else { 200 });
    Service { name, weight, rate, rows, gap }
}

/// Shopify's bucket refills by 100 points a second, and setting a quantity costs 10. Amazon allows 5 calls a second
/// for each operation, and Walmart 200 a minute. The other services publish no figure, so these are the product's
/// defaults.
pub(crate) const SERVICES: [Service; 5] = [
    service("shopify", 30, (5.0, 40), 250),
    service("woocommerce", 22, (2.0, 40), 100),
    service("ebay", 16, (2.0, 40), 25),
    service("amazon", 14, (5.0, 10), 1),
    service("walmart", 10, (6.0, 10), 1),
];

pub(crate) struct Shop(SimulatedShop);

/// Opens one marketplace of each kind.
pub(crate) async fn open(skus: usize, hardship: Hardship) -> Fallible<Vec<Shop>> {
    let is_limited = hardship == Hardship::CallLimits;
    let mut shops = Vec::new();
    for service in &SERVICES {
        let kind = match service.name {
            "shopify" => ShopKind::Shopify,
            "woocommerce" => ShopKind::WooCommerce,
            "amazon" => ShopKind::Amazon,
            "ebay" => ShopKind::Ebay,
            _ => ShopKind::Walmart,
        };
        let items = (0..skus).map(sku_name).zip(1_000_u64..);
        // Two hundred readings and as many settings a minute.
        let rate = AnswerRate { per_second: 7, burst: 20 };
        let mut options = ShopOptions {
            items: items.map(|(sku, listing)| ShopItem { sku, listing, units: 0 }).collect(),
            endpoint: Some(format!("{ENDPOINT}{}", service.name)),
            rate: (is_limited && kind == ShopKind::Walmart).then_some(rate),
            ..ShopOptions::new(service.name, kind)
        };
        if hardship == Hardship::LateWebhooks && kind == ShopKind::WooCommerce {
            options.queue_runs_every = QUEUE_RUNS_EVERY;
        }
        if !is_limited {
            (options.costs.maximum_available, options.costs.restore_rate) = (1_000_000, 1_000_000);
            if kind == ShopKind::Amazon {
                options.time_scale = 1_000.0;
                options.amazon.plans.patch.per_second = 1_000.0;
            }
        }
        shops.push(Shop(SimulatedShop::start(options).await?));
    }
    Ok(shops)
}

/// The marketplaces as part of a node's configuration.
pub(crate) fn config(shops: &[Shop], is_limited: bool) -> String {
    let mut text = String::new();
    for (n, (shop, service)) in shops.iter().zip(&SERVICES).enumerate() {
        let (per_second, burst) = if is_limited { service.rate } else { (1_000.0, 1_000) };
        // With `every`, the quick polls that a WooCommerce has by default must be asked for.
        let is_woocommerce = shop.0.options().kind == ShopKind::WooCommerce;
        let quick = if is_woocommerce { ", quick = \"2s\"" } else { "" };
        // Writing to a String cannot fail.
        let _ = write!(
            text,
            "[[channel]]\n{}home = {}\npoll = {{ every = \"1m\"{quick} }}\n\
             rate = {{ per_second = {per_second}, burst = {burst} }}\n",
            shop_config(&shop.0, ENDPOINT),
            n % 3 + 1
        );
    }
    text
}

impl Shop {
    /// The listing of a SKU as it appears in a mapping.
    pub(crate) fn listing(&self, sku: &str) -> Value {
        let item = self.0.options().items.iter().find(|item| item.sku == sku);
        let (id, settings) = item.map(|item| shop_listing(&self.0, item)).unwrap_or_default();
        let settings = settings.into_iter().map(|(name, value)| (name.to_string(), json!(value)));
        settings.chain([("id".to_string(), json!(id))]).collect::<Map<_, _>>().into()
    }

    /// Sends the marketplace's webhooks to a node's public port.
    pub(crate) async fn subscribe(&self, port: u16) -> Fallible<()> {
        let webhooks = format!("http://127.0.0.1:{port}/webhooks/");
        self.0.set_targets(&[shop_target(&self.0, &webhooks)])?;
        self.0.subscribed().await;
        Ok(())
    }

    /// The fate of a webhook about an event at this moment.
    pub(crate) fn webhook(&self) -> Webhook {
        let every = u64::try_from(self.0.options().queue_runs_every.as_millis()).unwrap_or(0);
        let since_run = marketplace::clock::now_ms().unsigned_abs().checked_rem(every);
        since_run.map_or(Webhook::Prompt, |since_run| Webhook::Late(every - since_run))
    }

    /// A customer buys units. Returns the order if the offer shows enough.
    pub(crate) fn sell(&self, sku: &str, units: i64) -> Option<u64> {
        self.0.sell_one(sku, u32::try_from(units).unwrap_or(1)).ok()
    }

    /// A customer cancels an order. Returns true if that was still possible.
    pub(crate) fn cancel(&self, order: u64) -> bool {
        self.0.cancel(order).is_ok()
    }

    /// Quantities on sale by SKU.
    pub(crate) fn shown(&self) -> BTreeMap<String, i64> {
        self.0.shown()
    }

    /// Sets the quantity of an offer, whatever it showed before.
    pub(crate) fn set(&self, sku: &str, units: i64) -> Fallible<()> {
        Ok(self.0.set_available(sku, units)?)
    }

    pub(crate) async fn close(&self) {
        self.0.shutdown().await;
    }
}
