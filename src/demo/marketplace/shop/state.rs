//! The state that the tasks of one shop share.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hyper::Uri;
use tokio::{
    sync::{Semaphore, watch},
    time::{Instant, sleep},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    QuotaUse, ShopFaults, ShopOptions, Stats, Subscription,
    allowance::Allowance,
    book::{OrderBook, ShopChange},
    courier::{self, WebhookJob},
    dialect::Dialect,
    incidents::AimedFaults,
    log::WebhookLog,
};
use crate::{
    ShopError,
    clock::{self, Millis},
    door::ReceivedCalls,
    options::Outage,
    random::{Random, name_hash},
    wire::HttpClient,
};

pub(super) struct ShopInner {
    pub(super) address: SocketAddr,
    pub(super) options: ShopOptions,
    /// A plain lock, because no holder of it waits.
    pub(super) state: Mutex<ShopState>,
    /// Notified after each change of the state.
    pub(super) changed: watch::Sender<()>,
    /// Orders per second.
    pub(super) pace: watch::Sender<f64>,
    /// Receipts, transfers and scraps per second.
    pub(super) move_pace: watch::Sender<f64>,
    /// What the API does to calls.
    pub(super) outage: watch::Sender<Outage>,
    pub(super) stop: CancellationToken,
    /// Ends the planned changes of orders.
    pub(super) stop_changes: CancellationToken,
    pub(super) tasks: TaskTracker,
    pub(super) arrivals: ReceivedCalls,
    pub(super) client: HttpClient,
    /// Limits the webhook requests at a time.
    pub(super) permits: Semaphore,
}

pub(super) struct ShopState {
    pub(super) book: OrderBook,
    pub(super) dialect: Box<dyn Dialect>,
    pub(super) log: WebhookLog,
    pub(super) stats: Stats,
    pub(super) faults: ShopFaults,
    pub(super) aimed: AimedFaults,
    pub(super) subscription: Subscription,
    /// Failed webhooks since the last acknowledged one.
    pub(super) failures_in_row: u32,
    pub(super) targets: Arc<[Uri]>,
    /// Topic and subject of waiting webhooks, for kinds that coalesce them.
    pub(super) waiting: BTreeSet<(&'static str, u64)>,
    /// Chooses for customers.
    pub(super) customers: Random,
    /// Chooses stock movements.
    pub(super) shifts: Random,
    /// Chooses the faults of API calls.
    pub(super) mishaps: Random,
    /// The rate limit of the API.
    pub(super) allowance: Option<Allowance>,
    /// The rate limits of single operations.
    pub(super) buckets: BTreeMap<&'static str, Allowance>,
    pub(super) quota_use: BTreeMap<&'static str, QuotaUse>,
    /// Together with a webhook's key, this decides its id and faults.
    seed: u64,
}

impl ShopState {
    pub(super) fn new(
        options: &ShopOptions,
        dialect: Box<dyn Dialect>,
        targets: Arc<[Uri]>,
    ) -> Mutex<Self> {
        let seed = options.seed ^ name_hash(&options.name);
        let stream = |of| Random::new(seed ^ name_hash(of));
        let mut state = Self {
            book: OrderBook::new(options),
            dialect,
            log: WebhookLog::new(options.webhooks_kept_max),
            stats: Stats::default(),
            faults: options.faults.clone(),
            aimed: AimedFaults::default(),
            subscription: Subscription::Pending,
            failures_in_row: 0,
            targets,
            waiting: BTreeSet::new(),
            customers: stream("customers"),
            shifts: stream("shifts"),
            mishaps: stream("mishaps"),
            allowance: options.rate.map(|rate| Allowance::full(rate, Instant::now())),
            buckets: BTreeMap::new(),
            quota_use: BTreeMap::new(),
            seed,
        };
        state.subscribe();
        Mutex::new(state)
    }

    /// The faults of a webhook depend only on its key, so they do not depend on the timing of the network.
    pub(super) fn fate(&self, key: &str) -> Random {
        Random::new(self.seed ^ name_hash(key))
    }

    /// Starts the handshake. Kinds without one are subscribed at once.
    pub(super) fn subscribe(&mut self) {
        self.failures_in_row = 0;
        let asks = |target: &Uri| self.dialect.handshake(target, "").is_some();
        let pending = self.targets.first().is_none_or(asks);
        self.subscription = if pending { Subscription::Pending } else { Subscription::Active };
    }

    pub(super) fn is_idle(&self) -> bool {
        self.stats.webhooks_pending == 0 && self.stats.changes_due == 0
    }

    /// The webhooks of a change.
    pub(super) fn tell(&mut self, change: ShopChange) -> Vec<WebhookJob> {
        self.tally(change);
        let notices = self.dialect.follow(&mut self.book, change, clock::now_ms());
        courier::book(self, notices)
    }

    fn tally(&mut self, change: ShopChange) {
        match change {
            ShopChange::Placed { order } => {
                let lines = self.book.orders.get(&order).map_or(&[][..], |order| &order.lines);
                let units: i64 = lines.iter().map(|line| line.ordered).sum();
                self.stats.orders += 1;
                self.stats.units_sold += u64::try_from(units).unwrap_or(0);
            }
            ShopChange::Cancelled { .. } => self.stats.cancellations += 1,
            ShopChange::Reduced { .. } => self.stats.reductions += 1,
            ShopChange::Edited { order } => {
                let edit = self.book.orders.get(&order).and_then(|order| order.edits.last());
                self.stats.edits += 1;
                self.stats.units_sold += edit.map_or(0, |e| u64::try_from(e.units).unwrap_or(0));
            }
            ShopChange::Shipped { .. } => self.stats.shipments += 1,
            ShopChange::Paid { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::Trashed { .. }
            | ShopChange::Product { .. }
            | ShopChange::QuantitiesSet => {}
            ShopChange::Moved { .. } => self.stats.moves += 1,
        }
    }
}

/// Applies accepted quantities when they are due, until the shop closes.
pub(super) async fn keep_settled(inner: Arc<ShopInner>) {
    let mut changed = inner.changed.subscribe();
    loop {
        let next = inner.lock().book.next_due();
        let due = async {
            match next.map(|at| u64::try_from(at - clock::now_ms()).unwrap_or(0)) {
                Some(wait) => sleep(Duration::from_millis(wait)).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = inner.stop.cancelled() => return,
            () = due => inner.settle(),
            // An error means that the sender is gone, but it lives in `inner`.
            _ = changed.changed() => {}
        }
    }
}

impl ShopInner {
    pub(super) fn lock(&self) -> MutexGuard<'_, ShopState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn act<T>(&self, change: impl FnOnce(&mut ShopState) -> T) -> T {
        let result = change(&mut self.lock());
        self.changed.send_replace(());
        result
    }

    /// Changes the book, and sends the webhooks of the change.
    pub(super) fn transact<T>(
        self: &Arc<Self>,
        change: impl FnOnce(&mut ShopState, Millis) -> Result<(T, ShopChange), ShopError>,
    ) -> Result<T, ShopError> {
        self.settle();
        let (result, jobs) = self.act(|state| -> Result<(T, Vec<WebhookJob>), ShopError> {
            let (result, change) = change(state, clock::now_ms())?;
            Ok((result, state.tell(change)))
        })?;
        self.send(jobs);
        Ok(result)
    }

    pub(super) fn send(self: &Arc<Self>, jobs: Vec<WebhookJob>) {
        for job in jobs {
            self.tasks.spawn(courier::deliver(Arc::clone(self), job));
        }
    }

    /// Applies accepted quantities that are due, and reports them.
    pub(super) fn settle(self: &Arc<Self>) {
        let now = clock::now_ms();
        let jobs = {
            let mut state = self.lock();
            if !state.book.settle(now) {
                return;
            }
            state.tell(ShopChange::QuantitiesSet)
        };
        self.changed.send_replace(());
        self.send(jobs);
    }

    pub(super) async fn wait_until(&self, condition: impl Fn(&ShopState) -> bool) {
        let mut changed = self.changed.subscribe();
        while !condition(&self.lock()) {
            if changed.changed().await.is_err() {
                return;
            }
        }
    }
}
