//! A fake cluster that pushes to simulated channels, and one interface for all kinds of channel.

use std::collections::BTreeMap;

use state::Command;
use state::command::{ListingSpec, MovementRequest, SkuSettings};
use state::ledger::MovementKind as Moved;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::fakes::FakeCluster;
use crate::replica::cluster_view::ClusterView as _;

impl FakeCluster {
    /// Units arrive, or are found to be missing.
    pub(super) fn adjust(&self, sku: &str, quantity: i64) {
        self.record(&[self.movement(Moved::Adjustment, sku, quantity)]);
    }

    /// Records a sale on a channel.
    pub(super) fn sold(&self, channel: &str, sku: &str, quantity: i64) {
        let sale = self.movement(Moved::Sale, sku, quantity);
        self.record(&[MovementRequest { channel: Some(channel.into()), ..sale }]);
    }

    /// The quantities that the channel should show; `None` unless it is known to show them and no push is in flight.
    pub(super) fn settled(&self) -> Option<BTreeMap<String, i64>> {
        self.read_state(|state| {
            let shown = state.data().stock.iter().map(|(sku, stock)| {
                let desired = state.data().allocation("shop", sku)?.desired;
                let listing = stock.listings.get("shop")?;
                let is_quiet = listing.push.in_flight().is_none() && !listing.range.must_read();
                (is_quiet && listing.range.shown() == Some(desired))
                    .then(|| (sku.to_string(), desired))
            });
            shown.collect()
        })
    }
}

pub(super) fn push(
    log: &FakeCluster,
    channel: &ChannelConfig,
    stop: &CancellationToken,
) -> JoinHandle<()> {
    log.start_pusher(channel.clone(), channel.target().unwrap(), stop.clone())
}

/// A simulated channel of any kind.
pub(super) struct Shop(pub(super) SimulatedShop);

impl std::ops::Deref for Shop {
    type Target = SimulatedShop;

    fn deref(&self) -> &SimulatedShop {
        &self.0
    }
}

impl Shop {
    pub(super) async fn open(kind: ShopKind, skus: &[&str]) -> Self {
        Self::late(kind, skus, Duration::from_millis(2)).await
    }

    /// An Amazon account shows accepted quantities this much later.
    pub(super) async fn late(kind: ShopKind, skus: &[&str], applied_after: Duration) -> Self {
        let items = (101..).zip(skus);
        let items = items
            .map(|(listing, sku)| ShopItem { sku: (*sku).into(), listing, units: 5 })
            .collect();
        let shop = open(kind, |options| {
            options.items = items;
            options.amazon.applied_after = applied_after;
            if kind == ShopKind::Amazon {
                options.time_scale = 1e6;
            }
        });
        Self(shop.await)
    }

    /// Makes some calls fail at random.
    pub(super) fn fault(&self) {
        self.set_faults(ShopFaults {
            push_answer_lost: 0.2,
            api_answer_lost: 0.05,
            row_error: 0.05,
            conflict: 0.2,
            ..ShopFaults::default()
        });
    }

    pub(super) fn config(&self) -> String {
        shop_config(self, "http://127.0.0.1:1/webhooks/")
            .replace("marketplaces", "applied_within = \"200ms\", marketplaces")
    }

    pub(super) fn place(&self, sku: &str) -> OfferAddress {
        place(self, sku)
    }

    pub(super) fn told(&self, sku: &str) -> Vec<i64> {
        told(self, sku)
    }

    /// Waits until it receives a call.
    pub(super) async fn called(&self) {
        let calls = self.stats().calls + self.stats().call_faults;
        self.wait_until(|stats| stats.calls + stats.call_faults > calls).await;
    }

    /// The secret that its callers need.
    pub(super) fn secret(&self) -> String {
        self.options().api_secret.clone()
    }

    /// Cuts all connections.
    pub(super) async fn cut(&self) {
        let address = self.address();
        self.set_outage(Outage::Down);
        while TcpStream::connect(address).await.is_ok() {
            tokio::task::yield_now().await;
        }
        self.set_outage(Outage::None);
    }

    /// Ends all faults.
    pub(super) fn calm(&self) {
        self.set_faults(ShopFaults::default());
    }
}

/// A cluster that knows the channel and its listings.
pub(super) fn founded(shop: &Shop, channel: &ChannelConfig, skus: &[&str]) -> FakeCluster {
    let log = FakeCluster::new(runtime::clock::now_ms());
    log.apply(Command::PutLocations(vec!["main".into()]));
    let definition = channel.definition(0);
    log.apply(Command::PutChannel { name: "shop".into(), definition });
    for sku in skus {
        let OfferAddress { listing, settings, .. } = shop.place(sku);
        let listings = [("shop".to_owned(), ListingSpec { id: listing, settings })];
        let settings = SkuSettings { listings: Some(listings.into()), ..SkuSettings::default() };
        log.apply(Command::Map { sku: (*sku).into(), settings });
        log.adjust(sku, 1_000);
    }
    log
}
