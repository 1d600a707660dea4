//! A state without a cluster, a shop without a network, and nodes that connect them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use cluster::{NodeStatus, ProposeError, Role, codec};
use parking_lot::{Mutex, MutexGuard};
use state::allocation::Policy;
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::{
    ApiRequest as Request, Delivery, Fact, ListingSpec, MovementRequest, Movements, Segment,
};
use state::ledger::MovementKind;
use state::order::LineImage;
use state::{Command, Reply, Stamp, State};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::super::{Pusher, run};
use crate::metrics::NodeMetrics;
use crate::replica::agreed::{ClusterView, status_at_once};
use config::ChannelConfig;
use connectors::api::gate;
use connectors::pushed::FEED_ROWS_MIN;
use connectors::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedAnswer,
};

pub(super) const CHANNEL: &str = "shop";
pub(super) const BEGAN: u64 = 1_900_000_000_000;

/// One state, and the nodes that can reach it.
pub(super) struct World {
    pub(super) state: State,
    pub(super) index: u64,
    pub(super) began: Instant,
    pub(super) voters: u64,
    pub(super) cut: BTreeSet<u64>,
    /// The time at which cluster time stands still, if it does, because a leader's clock was ahead.
    pub(super) stands: Option<Duration>,
}

#[derive(Clone)]
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) world: Arc<Mutex<World>>,
    pub(super) changed: watch::Sender<u64>,
}

impl Node {
    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock()
    }

    pub(super) fn apply(&self, command: Command) -> (u64, Reply) {
        let mut world = self.world();
        world.index += 1;
        let since = world.stands.unwrap_or_else(|| world.began.elapsed());
        let since = u64::try_from(since.as_millis()).unwrap();
        let stamp = Stamp { index: world.index, now: BEGAN + since };
        let (reply, _) = world.state.apply(stamp, command);
        self.changed.send_replace(world.index);
        (world.index, reply)
    }

    pub(super) fn moved(
        &self,
        kind: MovementKind,
        skus: impl Iterator<Item = usize>,
        quantity: i64,
    ) {
        let index = self.world().index;
        let movement = |n: usize| {
            let id = format!("{kind:?} {n} at {index}");
            MovementRequest::new(connectors::key(id.as_bytes()), id, kind, sku(n), quantity, "main")
        };
        let movements: Vec<_> = skus.map(movement).collect();
        for some in movements.chunks(1_000) {
            let asked = Request::Movements(Movements { atomic: false, movements: some.to_vec() });
            self.apply(Command::Request { idempotency: None, asked, token: None });
        }
    }

    /// Reports a version of the shop's only order, which wants these units of the first SKU.
    pub(super) fn ordered(&self, version: u8, quantity: i64) {
        let line =
            LineImage { id: "1".into(), sku: Some(sku(0)), quantity, ..LineImage::default() };
        let image = Fact::Image {
            order: "1".into(),
            version: BEGAN + u64::from(version),
            whole: true,
            lines: vec![line],
            traits: None,
        };
        let delivery = Delivery {
            key: [version; 16],
            body: [version; 16],
            channel: CHANNEL.into(),
            received_ms: BEGAN,
            facts: vec![image],
            ..Delivery::default()
        };
        self.apply(Command::Segment(Segment {
            origin: Origin { node: 1, incarnation: 1 },
            lane: Lane::Urgent,
            sequence: version.into(),
            durable_ms: BEGAN,
            deliveries: vec![delivery],
        }));
    }

    pub(super) fn listing(&self, n: usize) -> state::listing::Listing {
        self.look(|state| {
            state.data().stock.get(sku(n).as_str()).unwrap().listings.get(CHANNEL).unwrap()
        })
    }

    pub(super) fn channel(&self) -> state::channel::Channel {
        self.look(|state| state.data().channels[CHANNEL].clone())
    }
}

impl ClusterView for Node {
    fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&self.world().state)
    }

    fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    fn status(&self) -> NodeStatus {
        status_at_once(self.id, Role::Follower, 1..=self.world().voters)
    }

    async fn applied(&self, _: u64) {}

    async fn propose(
        &self,
        command: &Command,
        timeout: Duration,
    ) -> Result<cluster::ProposalReply, ProposeError> {
        sleep(Duration::from_millis(20)).await;
        if self.world().cut.contains(&self.id) {
            sleep(timeout).await;
            return Err(ProposeError::Unavailable("cut off".into()));
        }
        let (index, reply) = self.apply(command.clone());
        sleep(Duration::from_millis(20)).await;
        Ok(cluster::ProposalReply { index, bytes: codec::encode(&reply) })
    }
}

/// A call: its time, the id of the node, its rows, and whether it was a feed.
pub(super) type Sent = (Instant, u64, Vec<QuantityRow>, bool);

#[derive(Clone, Default)]
pub(super) struct Shop(pub(super) Arc<ShopInner>);

#[derive(Default)]
pub(super) struct ShopInner {
    pub(super) calls: Mutex<Option<Calls>>,
    pub(super) shown: Mutex<BTreeMap<String, i64>>,
    pub(super) sent: Mutex<Vec<Sent>>,
    pub(super) reads: AtomicU64,
    /// SKUs that make every reading with them fail.
    pub(super) unreadable: Mutex<BTreeSet<String>>,
    /// SKUs whose quantity the shop refuses today.
    pub(super) refused: Mutex<BTreeSet<String>>,
    /// SKUs whose quantity the shop accepts, but answers with an error.
    pub(super) throws: Mutex<BTreeSet<String>>,
    /// True if the shop refuses a quantity when it shows another one than expected.
    pub(super) compares: AtomicBool,
    /// True if the shop accepts quantities and never shows them.
    pub(super) forgets: AtomicBool,
    /// The time of each call, and the node that made it.
    pub(super) arrived: Mutex<Vec<(Instant, u64)>>,
    /// Further calls that each set needs before the one that sets.
    pub(super) before: AtomicUsize,
    /// How long each node pauses between two calls of one set.
    pub(super) pauses: Mutex<BTreeMap<u64, Duration>>,
    /// Answers to the next calls.
    pub(super) faults: Mutex<Vec<PushError>>,
}

/// The shop as one node calls it.
pub(super) struct Caller {
    pub(super) node: u64,
    pub(super) shop: Shop,
}

impl Shop {
    pub(super) fn with(rows_max: usize, feed_rows_max: usize) -> Self {
        let shop = Self::default();
        let calls = Calls {
            rows_max,
            calls_a_set: 1,
            reads_max: 250,
            feed_rows_max,
            feed_rows_min: FEED_ROWS_MIN,
            located: false,
        };
        *shop.0.calls.lock() = Some(calls);
        shop
    }

    pub(super) fn fails(&self, fault: PushError) {
        self.0.faults.lock().push(fault);
    }

    pub(super) fn sent(&self) -> Vec<Sent> {
        self.0.sent.lock().clone()
    }

    pub(super) fn shows(&self, n: usize) -> i64 {
        self.0.shown.lock().get(&sku(n)).copied().unwrap_or(0)
    }
}

impl Caller {
    /// Makes a call, as soon as the permit allows it.
    async fn call(&self) -> Result<(), PushError> {
        gate::pass().await?;
        self.shop.0.arrived.lock().push((Instant::now(), self.node));
        Ok(())
    }

    pub(super) async fn take(&self, rows: &[QuantityRow], feed: bool) -> Answer {
        for _ in 0..self.shop.0.before.load(Ordering::Relaxed) {
            self.call().await?;
            let pause = self.shop.0.pauses.lock().get(&self.node).copied();
            sleep(pause.unwrap_or(Duration::from_millis(20))).await;
        }
        let became: Vec<RowOutcome> = rows.iter().map(|row| self.judge(row)).collect();
        let mut judged = became.iter();
        let mut rows = rows.to_vec();
        rows.retain(|_| matches!(judged.next(), Some(RowOutcome::Confirmed | RowOutcome::Unknown)));
        self.call().await?;
        let sent = (Instant::now(), self.node, rows.clone(), feed);
        self.shop.0.sent.lock().push(sent);
        sleep(if feed { Duration::from_secs(120) } else { Duration::from_millis(100) }).await;
        let fault = self.shop.0.faults.lock().pop();
        // A lost answer belongs to a call that was carried out.
        if let Some(fault) = fault.clone().filter(|fault| !matches!(fault, PushError::Unknown(_))) {
            return Err(fault);
        }
        let unreadable = self.shop.0.unreadable.lock().clone();
        if fault.is_none() && rows.iter().any(|row| unreadable.contains(&row.place.sku)) {
            return Err(PushError::Refused("500".into()));
        }
        if self.shop.0.forgets.load(Ordering::Relaxed) {
            return Ok(TimedAnswer::now(vec![RowOutcome::Accepted; rows.len()]));
        }
        if rows.iter().any(|row| self.shop.0.refused.lock().contains(&row.place.sku)) {
            return Ok(TimedAnswer::now(vec![RowOutcome::Refused; rows.len()]));
        }
        let mut shown = self.shop.0.shown.lock();
        shown.extend(rows.iter().map(|row| (row.place.sku.clone(), row.quantity)));
        if let Some(fault) = fault {
            return Err(fault);
        }
        Ok(TimedAnswer::now(became))
    }

    /// The result of a row, if its call succeeds.
    fn judge(&self, row: &QuantityRow) -> RowOutcome {
        let shown = self.shop.0.shown.lock().get(&row.place.sku).copied().unwrap_or(0);
        if !gate::is_newest(row) {
            RowOutcome::Refused
        } else if self.shop.0.compares.load(Ordering::Relaxed) && shown != row.from {
            RowOutcome::Stale
        } else if self.shop.0.throws.lock().contains(&row.place.sku) {
            RowOutcome::Unknown
        } else {
            RowOutcome::Confirmed
        }
    }
}

pub(super) type Answer = Result<TimedAnswer<Vec<RowOutcome>>, PushError>;

#[async_trait]
impl QuantityApi for Caller {
    fn calls(&self) -> Calls {
        self.shop.0.calls.lock().unwrap()
    }

    async fn set(&self, rows: &[QuantityRow], _: &str) -> Answer {
        self.take(rows, false).await
    }

    async fn feed(&self, rows: &[QuantityRow], _: &str) -> Answer {
        self.take(rows, true).await
    }

    async fn read(
        &self,
        places: &[OfferAddress],
    ) -> Result<TimedAnswer<Vec<Option<i64>>>, PushError> {
        self.call().await?;
        self.shop.0.reads.fetch_add(1, Ordering::Relaxed);
        sleep(Duration::from_millis(100)).await;
        let unreadable = self.shop.0.unreadable.lock();
        if places.iter().any(|place| unreadable.contains(&place.sku)) {
            return Err(PushError::Unknown("500".into()));
        }
        let shown = self.shop.0.shown.lock();
        let value = places.iter().map(|place| Some(shown.get(&place.sku).copied().unwrap_or(0)));
        Ok(TimedAnswer { value: value.collect(), wait: Duration::ZERO })
    }
}

pub(super) fn sku(n: usize) -> String {
    format!("SKU-{n:05}")
}

pub(super) fn definition() -> Definition {
    Definition { home: Some(1), burst: 4, ..Definition::new("shopify", "main") }
}

/// Creates a cluster of `voters` nodes with `skus` SKUs, of which the shop shows nothing yet.
pub(super) fn world(definition: Definition, voters: u64, skus: usize) -> Node {
    let world = World {
        state: State::default(),
        index: 0,
        began: Instant::now(),
        voters,
        cut: BTreeSet::new(),
        stands: None,
    };
    let node = Node { id: 1, world: Arc::new(Mutex::new(world)), changed: watch::Sender::new(0) };
    node.apply(Command::PutChannel { name: CHANNEL.into(), definition });
    let policy = Policy { sku: "*".into(), ..Policy::default() };
    node.apply(Command::PutPolicies { policies: vec![policy], replaces: None });
    let spec = |n: usize| ListingSpec { id: format!("id-{n}"), ..ListingSpec::default() };
    let rows: Vec<_> = (0..skus).map(|n| (sku(n), CHANNEL.to_string(), spec(n))).collect();
    for some in rows.chunks(1_000) {
        node.apply(Command::List(some.to_vec()));
    }
    tokio::spawn(tick(node.clone()));
    node
}

/// Lets cluster time pass once a second if something waits for it, as the leader does.
pub(super) async fn tick(node: Node) {
    loop {
        sleep(Duration::from_secs(1)).await;
        let due = {
            let world = node.world();
            let now = BEGAN + u64::try_from(world.began.elapsed().as_millis()).unwrap();
            world.state.wakes_at().is_some_and(|at| at <= now)
        };
        if due {
            node.apply(Command::Tick);
        }
    }
}

pub(super) fn start(node: &Node, id: u64, shop: &Shop) -> Arc<NodeMetrics> {
    let channel: ChannelConfig = toml::from_str("name = \"shop\"\nkind = \"shopify\"").unwrap();
    let measures = Arc::new(NodeMetrics::new());
    let caller = Caller { node: id, shop: shop.clone() };
    let node = Node { id, ..node.clone() };
    let pusher = Pusher::new(channel, Box::new(caller), id, node, Arc::clone(&measures));
    tokio::spawn(run(pusher, CancellationToken::new()));
    measures
}

pub(super) async fn at_rest(node: &Node) {
    let mut changed = node.watch();
    while node.look(|state| state.due().count(CHANNEL) + state.flights().count(CHANNEL)) > 0 {
        changed.changed().await.unwrap();
    }
}
