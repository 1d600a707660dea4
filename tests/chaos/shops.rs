//! One simulated channel of each kind to which quantities are pushed, behind a common interface.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Deref;

use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::sqs::{self, SimulatedQueue};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse};
use serde_json::{Value, json};
use testkit::wan::Wan;

pub(crate) struct Shop(SimulatedShop);

/// Units that are owed to customers, and units that were shipped.
pub(crate) type Units = (i64, i64);

impl Deref for Shop {
    type Target = SimulatedShop;

    fn deref(&self) -> &SimulatedShop {
        &self.0
    }
}

impl Shop {
    /// A shop of this kind, whose channel has this name.
    pub(crate) async fn open(
        kind: ShopKind,
        name: &str,
        skus: &[String],
        seed: u64,
        warehouse: &Warehouse,
    ) -> Self {
        let listen = (Wan::address(0), 0).into();
        let item =
            |(n, sku): (u64, &String)| ShopItem { sku: sku.clone(), listing: 900 + n, units: 0 };
        let mut options = ShopOptions {
            listen,
            location_id: 24_826_418 + seed,
            items: (0..).zip(skus).map(item).collect(),
            warehouse: Some(warehouse.clone()),
            seed,
            ..ShopOptions::lively(name, kind)
        };
        if kind == ShopKind::Amazon {
            let faults = sqs::QueueFaults {
                twice: 0.05,
                shuffle: 3,
                server_error: 0.01,
                ..sqs::QueueFaults::default()
            };
            let queue =
                sqs::QueueOptions { listen, seed, faults, ..sqs::QueueOptions::new("orders") };
            options.queue = Some(SimulatedQueue::start(queue).await.unwrap());
        }
        Self(SimulatedShop::start(options).await.unwrap())
    }

    /// The [merchant's](crate::merchant) shop. It has no customers or faults of its own.
    pub(crate) async fn outlet() -> Self {
        let options = ShopOptions {
            listen: (Wan::address(0), 0).into(),
            items: vec![ShopItem { sku: crate::merchant::HAT.into(), listing: 1, units: 0 }],
            ..ShopOptions::new("outlet", ShopKind::Shopify)
        };
        Self(SimulatedShop::start(options).await.unwrap())
    }

    pub(crate) fn name(&self) -> &str {
        &self.options().name
    }

    /// The addresses on which it listens.
    pub(crate) fn addresses(&self) -> Vec<SocketAddr> {
        let queue = self.options().queue.iter().map(SimulatedQueue::address);
        [self.address()].into_iter().chain(queue).collect()
    }

    /// Its channel in a node's configuration. The node accepts webhooks under the URL `webhooks`, and reaches the
    /// channel at ports of its own loopback address.
    pub(crate) fn config(&self, webhooks: &str, ports: &[u16]) -> String {
        let places = self.addresses().into_iter().zip(ports);
        places.fold(shop_config(self, webhooks), |config, (address, port)| {
            config.replace(&address.to_string(), &format!("127.0.0.1:{port}"))
        })
    }

    /// Sends webhooks to these URLs, and tries the first one first.
    pub(crate) fn send_to(&self, webhooks: &[String]) {
        let targets: Vec<String> = webhooks.iter().map(|url| shop_target(self, url)).collect();
        self.set_targets(&targets).unwrap();
    }

    /// The listing of a SKU.
    pub(crate) fn listing(&self, sku: &str) -> Value {
        let item = self.options().items.iter().find(|item| item.sku == sku).unwrap();
        let (id, settings) = shop_listing(self, item);
        let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), json!(value)));
        let listing: serde_json::Map<_, _> =
            settings.chain([("id".to_owned(), json!(id))]).collect();
        listing.into()
    }

    /// Returns true if customers buy there. They do not at Odoo, which shows the quantity on hand.
    pub(crate) fn sells(&self) -> bool {
        !self.is_by_sku()
    }

    /// Returns true if it supports compare-and-set.
    pub(crate) fn compares(&self) -> bool {
        self.options().kind == ShopKind::Shopify
    }

    /// Returns true if the ledger can be compared with it only by SKU, because its shipments name no order line.
    pub(crate) fn is_by_sku(&self) -> bool {
        self.options().kind == ShopKind::Odoo
    }

    /// The units that the ledger must hold for each of its order lines or for each SKU.
    pub(crate) fn units(&self) -> BTreeMap<String, Units> {
        let lines = if self.is_by_sku() {
            let skus = self.expected().into_iter();
            skus.map(|(sku, totals)| (sku, totals.expected())).collect()
        } else {
            self.expected_lines()
        };
        lines
            .into_iter()
            .map(|(line, expected)| (line, (expected.open(), -expected.on_hand())))
            .collect()
    }

    /// The units of a SKU that were shipped to its customers and did not come back.
    pub(crate) fn shipped(&self, sku: &str) -> i64 {
        self.expected().get(sku).map_or(0, |totals| -totals.expected().on_hand())
    }

    /// The epochs of the owners that pushed to it, in the order of their calls.
    pub(crate) fn epochs(&self) -> Vec<u64> {
        self.calls().into_iter().filter_map(|call| call.epoch).collect()
    }
}
