//! Nodes that push to simulated channels: their log without a cluster, and one interface for all kinds of channel.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use cluster::{NodeStatus, ProposalReply, ProposeError, Role, codec};
use state::command::reply::PushStep;
use state::command::{ApiRequest, ListingSpec, MovementRequest, Movements, SkuSettings};
use state::ledger::MovementKind as Moved;
use state::{Command, Stamp, State};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::metrics::NodeMetrics;
use crate::push::{self, Pusher};
use crate::replica::agreed::{ClusterView, status_at_once};
use base::clock;
use connectors::key;

/// One log, which applies each proposal at once, and the node that pushes at the moment.
#[derive(Clone)]
pub(super) struct Log {
    pub(super) world: Arc<Mutex<World>>,
    changed: watch::Sender<u64>,
    pub(super) home: Arc<AtomicU64>,
    /// How far cluster time is ahead of the clock.
    pub(super) ahead: Arc<AtomicU64>,
}

/// After this time the lease of a dead owner has expired, and another node claims the channel.
pub(super) const TAKEN_OVER_MS: u64 = 60_000;

#[derive(Default)]
pub(super) struct World {
    state: State,
    index: u64,
    /// The committed pushes of each SKU, in order.
    pub(super) intended: BTreeMap<String, Vec<i64>>,
}

impl Log {
    pub(super) fn new() -> Self {
        let (changed, home) = (watch::Sender::new(0), Arc::new(AtomicU64::new(1)));
        Self { world: Arc::default(), changed, home, ahead: Arc::default() }
    }

    pub(super) fn apply(&self, command: Command) -> (u64, state::Reply) {
        let mut world = self.world.lock().unwrap();
        world.index += 1;
        let now = clock::now_ms() + self.ahead.load(Ordering::SeqCst);
        let stamp = Stamp { index: world.index, now };
        let (reply, _) = world.state.apply(stamp, command);
        if let state::Reply::Intended(intended) = &reply {
            for next in intended {
                if let PushStep::Push { quantity, .. } = next.step {
                    world.intended.entry(next.sku.clone()).or_default().push(quantity);
                }
            }
        }
        let index = world.index;
        drop(world);
        self.changed.send_replace(index);
        (index, reply)
    }

    /// Units arrive, or are found to be missing.
    pub(super) fn adjust(&self, nth: u64, sku: &str, quantity: i64) {
        self.moved(Moved::Adjustment, nth, sku, quantity);
    }

    /// Books a movement.
    pub(super) fn moved(&self, kind: Moved, nth: u64, sku: &str, quantity: i64) {
        let id = format!("{nth}-{sku}");
        self.ask(MovementRequest::new(key(id.as_bytes()), id, kind, sku, quantity, "main"));
    }

    /// Books a sale on a channel.
    pub(super) fn sold(&self, channel: &str, sku: &str, quantity: i64) {
        let id = format!("{channel}-{sku}");
        let key = key(id.as_bytes());
        let movement = MovementRequest::new(key, id, Moved::Sale, sku, quantity, "main");
        self.ask(MovementRequest { channel: Some(channel.into()), ..movement });
    }

    fn ask(&self, movement: MovementRequest) {
        let asked = ApiRequest::Movements(Movements { atomic: false, movements: vec![movement] });
        let (_, reply) = self.apply(Command::Request { idempotency: None, asked, token: None });
        assert!(matches!(reply, state::Reply::Answered { .. }), "{reply:?}");
    }

    /// The quantities that the channel should show; `None` unless it is known to show them and no push is in flight.
    pub(super) fn settled(&self) -> Option<BTreeMap<String, i64>> {
        let world = self.world.lock().unwrap();
        let shown = world.state.data().stock.iter().map(|(sku, stock)| {
            let desired = world.state.data().allocation("shop", sku)?.desired;
            let listing = stock.listings.get("shop")?;
            let is_quiet = listing.in_flight.is_none() && !listing.must_read;
            (is_quiet && listing.shown == Some(desired)).then(|| (sku.to_string(), desired))
        });
        shown.collect()
    }
}

impl ClusterView for Log {
    fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&self.world.lock().unwrap().state)
    }

    fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    fn status(&self) -> NodeStatus {
        let id = self.home.load(Ordering::SeqCst);
        status_at_once(id, Role::Leader, std::iter::once(id))
    }

    async fn applied(&self, _index: u64) {}

    async fn propose(&self, command: &Command, _: Duration) -> Result<ProposalReply, ProposeError> {
        let (index, reply) = self.apply(command.clone());
        Ok(ProposalReply { index, bytes: codec::encode(&reply) })
    }
}

pub(super) fn push(
    log: &Log,
    channel: &ChannelConfig,
    node: u64,
    stop: &CancellationToken,
) -> JoinHandle<()> {
    let client = channel.target().unwrap();
    let measures = Arc::new(NodeMetrics::new());
    let pusher = Pusher::new(channel.clone(), client, node, log.clone(), measures);
    tokio::spawn(push::run(pusher, stop.clone()))
}

/// A simulated channel of any kind.
pub(super) struct Shop(SimulatedShop);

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

    /// Goes wrong every now and then.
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

/// A log that knows the channel and its listings.
pub(super) fn founded(shop: &Shop, channel: &ChannelConfig, skus: &[&str]) -> Log {
    let log = Log::new();
    log.apply(Command::PutLocations(vec!["main".into()]));
    let definition = channel.definition(0);
    log.apply(Command::PutChannel { name: "shop".into(), definition });
    for sku in skus {
        let OfferAddress { listing, settings, .. } = shop.place(sku);
        let listings = [("shop".to_owned(), ListingSpec { id: listing, settings })];
        let settings = SkuSettings { listings: Some(listings.into()), ..SkuSettings::default() };
        log.apply(Command::Map { sku: (*sku).into(), settings });
        log.adjust(0, sku, 1_000);
    }
    log
}
