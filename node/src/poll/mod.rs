//! Asks a channel's API for orders: for single ones that were only reported as changed, and regularly for all that
//! changed. The answers are handled like every delivery. So a known order changes nothing, and an order whose webhook
//! was lost is found.
//!
//! A page is committed before the marker that the poll has read it, in one lane of the inbox. So a disk that is
//! destroyed in between loses both, and the page is read again. The cursor never goes back, since two nodes may poll at
//! once. If a channel counts pages, a page is named by the last record of the page before, because changes between two
//! pages would move the others. The next poll begins `poll.overlap` before the newest change that was read, but never
//! after this one began.
//!
//! | module | job |
//! | --- | --- |
//! | `deleted` | finds orders that were deleted without a webhook |
//! | `shipped` | finds listings that put shipped units back on sale |
//! | `silenced` | finds webhooks that the channel has switched off |
//! | `fault` | says what to do about a failing API |

mod deleted;
mod fault;
mod shipped;
mod silenced;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use channels::poll::PolledRecord;
use channels::{Parsed, Understood};
use cluster::durable::Db;
use cluster::{Clock, Role};
use futures::future::try_join_all;
use sha2::{Digest, Sha256};
use state::command::{Delivery, Fact};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::inbox::RecordStore;
use crate::inbox::accept::{AcceptError, Intake};
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::metrics::{self, NodeMetrics};
use crate::push::home::home;
use crate::queue::route::Router;
use crate::replica::agreed::ClusterView;
use config::ChannelConfig;
use connectors::OrderSource;
use connectors::api::ApiError;

/// How often this node looks for orders to fetch, while the state changes.
const LOOK: Duration = Duration::from_millis(250);
/// How often it checks for changes that do not wake it, such as whether this is its work.
const IDLE: Duration = Duration::from_secs(5);
/// How long a node that does not poll goes by what it knows of a channel at the least.
const PREPARED: Duration = Duration::from_secs(60);
/// Orders fetched in one go.
const ORDERS_MAX: usize = 32;
/// Smallest overlap of two polls, since some channels have times in whole seconds only.
const OVERLAP_MS_MIN: u64 = 2_000;
/// Pause before an order is fetched again, after a success or a failure. Each failure doubles it.
const PATIENCE: Duration = Duration::from_secs(2);
const PATIENCE_MAX: Duration = Duration::from_secs(300);
/// Refusals after which an order that cannot be fetched becomes a dead letter.
const REFUSALS_MAX: u32 = 8;

/// Asks one channel's API for orders.
pub struct Poller<O, A, S = Db> {
    /// The channel, with its credentials.
    pub channel: ChannelConfig,
    /// The channel's API.
    pub source: O,
    /// The id of this node.
    pub node: u64,
    /// The cluster, which knows the orders to fetch and the channel's home.
    pub cluster: A,
    /// Stores the answers.
    pub intake: Intake<S>,
    /// This node's clock.
    pub clock: Clock,
    /// The node's metrics.
    pub measures: Arc<NodeMetrics>,
}

/// An order that was fetched lately: when it may be fetched again, and how often that failed.
struct Tried {
    next: Instant,
    failures: u32,
    /// Failures that the channel meant as final. An outage is no refusal.
    refusals: u32,
}

/// A poll in progress. It is kept when it has to stop: a poll with many pages would never end if it restarted each time
/// that the channel limits it.
#[derive(Debug)]
struct PollRound {
    /// The end of the previous poll. For the first poll, the time when the channel became known.
    since: u64,
    /// True for the first poll of a channel. Its cursor is recorded even if nothing changed.
    is_first: bool,
    /// The poll asks for changes since this time.
    from: u64,
    /// When it began, by this node's clock.
    began: u64,
    /// Cluster time when it began.
    agreed: u64,
    /// The newest change that was read so far, by the channel's clock. Never below `since`.
    newest: u64,
    /// The page to ask for; `None` for the first.
    page: Option<String>,
    /// How often in a row the poll was put off, and the pause that the channel asks for.
    delays: u32,
    wait: Duration,
}

impl PollRound {
    fn new(since: u64, overlap: u64, now: u64) -> Self {
        let from = since.saturating_sub(overlap.max(OVERLAP_MS_MIN));
        Self {
            since,
            is_first: false,
            from,
            began: now,
            agreed: 0,
            newest: since,
            page: None,
            delays: 0,
            wait: Duration::ZERO,
        }
    }

    /// Records that a page was stored. Returns true if it was the last. The last page stays the next one to ask for, in
    /// case the end of the poll cannot be recorded.
    fn kept(&mut self, newest_ms: Option<u64>, next: Option<String>) -> bool {
        self.newest = self.newest.max(newest_ms.unwrap_or(0));
        if next.is_none() {
            return true;
        }
        self.page = next;
        (self.delays, self.wait) = (0, Duration::ZERO);
        false
    }

    /// Puts the poll off: the channel limits it or does not answer, or its answer cannot be stored.
    fn put_off(mut self, wait_ms: u64) -> Self {
        self.delays = self.delays.saturating_add(1);
        self.wait = Duration::from_millis(wait_ms);
        self
    }

    /// Returns true if the poll can go on at once with its next page.
    const fn goes_on(&self) -> bool {
        self.delays == 0
    }

    /// The pause before the next page. Zero if the poll was not put off. Otherwise at least what the channel asks for,
    /// and longer each time, up to the time between two polls.
    fn pause(&self, every: Duration) -> Duration {
        let Some(before) = self.delays.checked_sub(1) else { return Duration::ZERO };
        let patience = PATIENCE.saturating_mul(2_u32.saturating_pow(before));
        patience.min(every).max(self.wait)
    }

    /// The start of the next poll, if it is later than this one's. Never later than the time at which this poll began:
    /// an order that changed meanwhile may be on a page that was read before, and a record with a time in the future
    /// would hide all changes until then.
    fn cursor(&self) -> Option<u64> {
        let cursor = self.newest.min(self.began);
        (self.is_first || cursor > self.since).then_some(cursor)
    }
}

/// Why the poll goes on later.
#[derive(Debug, thiserror::Error)]
enum PollPause {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Later(#[from] AcceptError),
}

/// Asks until `stop`, while this node is the channel's home.
pub async fn run<S: RecordStore>(
    poller: Poller<impl OrderSource, impl ClusterView, S>,
    stop: CancellationToken,
) {
    let asked = poller.ask();
    tokio::pin!(asked);
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        () = &mut asked => {}
    }
}

impl<O: OrderSource, A: ClusterView, S: RecordStore> Poller<O, A, S> {
    async fn ask(&self) {
        let mut tried = BTreeMap::new();
        let every = self.channel.poll.every.duration();
        let mut poll_at = (!every.is_zero()).then(Instant::now);
        let mut round = None;
        let mut changed = self.cluster.watch();
        let (mut mine, mut asked) = (false, self.reconciled());
        // When the last poll began, by this node's clock.
        let (mut polled, mut walk) = (0, deleted::DeletedOrdersWalk::new());
        let mut prepare_at = Instant::now();
        loop {
            let retries = tried.values().map(|tried: &Tried| tried.next);
            let next = retries.chain(poll_at).min().filter(|_| mine);
            let rest = next.map_or(IDLE, |at| at.saturating_duration_since(Instant::now()));
            // Both a change and the timeout lead to another look.
            let _ = tokio::time::timeout(rest.min(IDLE), changed.changed()).await;
            mine = self.is_mine();
            if !mine {
                if Instant::now() >= prepare_at {
                    prepare_at = Instant::now() + every.max(PREPARED);
                    if let Err(error) = self.source.prepare().await {
                        tracing::debug!(channel = self.channel.name, %error, "it is asked again later");
                    }
                }
                continue;
            }
            if !round.as_ref().is_some_and(PollRound::goes_on) {
                tokio::time::sleep(LOOK).await;
            }
            changed.borrow_and_update();
            self.fetch(&mut tried).await;
            // A drift check was requested, so find missed orders now. If a poll is in progress, it will find them.
            let reconciled = self.reconciled();
            let is_wanted = reconciled > std::mem::replace(&mut asked, reconciled)
                || self.misses_orders(polled);
            if is_wanted && round.is_none() {
                poll_at = poll_at.map(|_| Instant::now());
            }
            if poll_at.is_some_and(|at| Instant::now() >= at) {
                polled = if round.is_none() { (self.clock)() } else { polled };
                let mut done = self.poll(&mut round).await;
                if done.is_ok() && round.is_none() {
                    done = self.find_deleted(&mut walk).await;
                }
                if let Err(why) = &done {
                    self.failed(why, "a poll broke off, and is tried again later");
                }
                self.note_fault(&done, round.as_ref().map_or(0, |round| round.delays));
                let wait = round.as_ref().map_or(every, |round| round.pause(every));
                poll_at = Some(Instant::now() + wait);
            }
        }
    }

    /// Returns true if the channel shows fewer units than its orders explain, and was not asked for orders since.
    fn misses_orders(&self, polled: u64) -> bool {
        let name = &self.channel.name;
        let wanted = self.cluster.look(|state| state.asks_at(name, polled));
        wanted.is_some_and(|at| at <= (self.clock)())
    }

    /// When the channel was last checked for drift.
    fn reconciled(&self) -> u64 {
        let name = &self.channel.name;
        self.cluster.look(|state| state.data().channels.get(name).map_or(0, |of| of.reconciled))
    }

    /// Returns true if this node is the channel's home, or if it leads while the home cannot be reached. Two nodes that
    /// both ask do no harm.
    fn is_mine(&self) -> bool {
        let wanted = self.cluster.look(|state| {
            let known = state.data().channels.get(&self.channel.name)?;
            known.definition.fetches.then_some(known.definition.home)
        });
        let Some(wanted) = wanted else { return false };
        let status = self.cluster.status();
        let home = home(&status, wanted);
        let gone = || {
            let mut members = status.members.iter();
            !members.any(|known| Some(known.member.id) == home && known.reachable)
        };
        home == Some(self.node) || (status.role == Role::Leader && gone())
    }

    /// Fetches orders that wait for it.
    async fn fetch(&self, tried: &mut BTreeMap<String, Tried>) {
        let waiting = self.waiting();
        let waits =
            |order: &String| waiting.binary_search_by(|(known, _)| known.cmp(order)).is_ok();
        tried.retain(|order, _| waits(order));
        let now = Instant::now();
        let due = |order: &String| tried.get(order).is_none_or(|tried| tried.next <= now);
        let due: Vec<_> =
            waiting.into_iter().filter(|(order, _)| due(order)).take(ORDERS_MAX).collect();
        for (order, asked) in due {
            let first = Tried { next: now, failures: 0, refusals: 0 };
            let known = tried.entry(order.clone()).or_insert(first);
            let outcome = self.fetch_one(&order, asked, known.refusals).await;
            let patience = PATIENCE * 2_u32.saturating_pow(known.failures.min(8));
            known.next = Instant::now() + patience.min(PATIENCE_MAX);
            let Err(why) = outcome else { continue };
            known.failures += 1;
            known.refusals += u32::from(matches!(why, PollPause::Api(ApiError::Refused(_))));
            self.failed(&why, "an order could not be fetched yet");
            if let PollPause::Api(ApiError::Limited { wait_ms }) = why {
                tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                return;
            }
        }
    }

    /// The channel's orders that wait to be fetched, each with the number of its request.
    fn waiting(&self) -> Vec<(String, u64)> {
        let name = &self.channel.name;
        self.cluster.look(|state| {
            let own = state.data().reloads.range((name.clone(), String::new())..);
            let own = own.take_while(|((channel, _), _)| channel == name);
            own.map(|((_, order), reload)| (order.clone(), reload.asked)).collect()
        })
    }

    async fn fetch_one(&self, order: &str, asked: u64, refusals: u32) -> Result<(), PollPause> {
        let is_given_up = refusals + 1 >= REFUSALS_MAX;
        let given_up = |why: &str| missing(format!("order {order:?} cannot be fetched: {why}"));
        let record = match self.source.order(order).await {
            Ok(Some(record)) => record,
            Ok(None) if is_given_up => {
                self.deleted(order).unwrap_or_else(|| given_up("the channel does not know it"))
            }
            // A channel may report an order before its API shows it: eBay waits for the payment.
            Ok(None) => return Err(ApiError::Refused("the channel does not know it".into()).into()),
            Err(ApiError::Refused(why)) if is_given_up => given_up(&why),
            Err(error) => return Err(error.into()),
        };
        self.keep_record(record).await?;
        self.measures.fetched.get_or_create(&metrics::of(&self.channel.name)).inc();
        let fetched = Fact::Fetched { order: order.into(), asked };
        self.note(format!("fetched:{order}@{asked}"), fetched).await?;
        Ok(())
    }

    /// Reads one page of the changes since the last poll. Waiting orders are fetched between two pages. `left` holds
    /// the rest of the poll.
    async fn poll(&self, left: &mut Option<PollRound>) -> Result<(), PollPause> {
        let mut round = left.take().unwrap_or_else(|| self.begin());
        let asked = self.next_page(&mut round).await;
        *left = match &asked {
            Ok(is_last) => (!is_last).then_some(round),
            Err(PollPause::Api(ApiError::Limited { wait_ms })) => Some(round.put_off(*wait_ms)),
            Err(PollPause::Api(ApiError::Unreachable(_)) | PollPause::Later(_)) => {
                Some(round.put_off(0))
            }
            // It would most likely fail again, so the next poll starts anew.
            Err(PollPause::Api(_)) => None,
        };
        asked.map(drop)
    }

    /// Asks for the next page of a poll and stores its records. Returns true if it was the last page.
    async fn next_page(&self, round: &mut PollRound) -> Result<bool, PollPause> {
        let page = self.source.changes(round.from, round.page.as_deref()).await?;
        if page.next.is_some() && page.next == round.page {
            let why = "the next page is this one again, which would never end";
            return Err(ApiError::Unreadable(why.into()).into());
        }
        let shipped = self.shipped(&page.records);
        // All at once: one by one, each would wait for the disk, or for the other regions.
        try_join_all(page.records.into_iter().map(|record| self.keep_record(record))).await?;
        self.tell_again(shipped).await?;
        if !round.kept(page.newest_ms, page.next) {
            return Ok(false);
        }
        self.looked(round).await?;
        if let Some(cursor) = round.cursor() {
            self.note(format!("polled:{cursor}"), Fact::Polled { cursor }).await?;
        }
        self.measures.polls.get_or_create(&metrics::of(&self.channel.name)).inc();
        Ok(true)
    }

    fn begin(&self) -> PollRound {
        let (cursor, since, agreed) = self.cluster.look(|state| {
            let known = state.data().channels.get(&self.channel.name);
            let (cursor, since) = known.map_or((None, 0), |known| (known.cursor, known.since));
            (cursor, since, state.data().now)
        });
        let (poll, is_first) = (&self.channel.poll, cursor.is_none());
        let overlap = if is_first { poll.reach.0.max(poll.overlap.0) } else { poll.overlap.0 };
        let round = PollRound::new(cursor.unwrap_or(since), overlap, (self.clock)());
        PollRound { is_first, agreed, ..round }
    }

    /// If units are missing that no order explains, records that all orders are in that the channel listed when the
    /// poll began.
    async fn looked(&self, round: &PollRound) -> Result<(), AcceptError> {
        let name = self.channel.name.as_str();
        if !self.cluster.look(|state| state.has_doubts(name)) {
            return Ok(());
        }
        let began = round.agreed;
        self.note(format!("looked:{began}@{}", round.began), Fact::Looked { began }).await
    }

    /// Stores a record, unless the very same one was stored before.
    async fn keep_record(&self, record: PolledRecord) -> Result<(), AcceptError> {
        let PolledRecord { topic, raw, understood } = record;
        // A fetched order may have the same bytes as the page that only named it, so the latter gets an id of its own.
        let id = is_named(&understood)
            .then(|| format!("named:{}", connectors::hex(&Sha256::digest(&raw))));
        let name = self.channel.name.as_str();
        let since = self
            .cluster
            .look(|state| state.data().channels.get(name).map_or(0, |known| known.since));
        // Orders from before the channel was connected publish no messages.
        let silent = Router::default();
        let router = if is_older(&understood, since) { &silent } else { self.intake.router() };
        let parsed = Parsed { id, ..Parsed::new(topic, understood) };
        match deliver(router, name, parsed, &raw, (self.clock)()) {
            WebhookAction::Delivery(delivery, _) if !self.is_known(&delivery) => {
                self.intake.keep_in_order(*delivery).await
            }
            _ => Ok(()),
        }
    }

    fn is_known(&self, delivery: &Delivery) -> bool {
        self.cluster.look(|state| state.data().seen.get(&delivery.key).is_some())
    }

    /// Stores a marker for the state, behind the data that it is about.
    async fn note(&self, id: String, fact: Fact) -> Result<(), AcceptError> {
        let parsed =
            Parsed { id: Some(id), ..Parsed::new("poll/note", Understood::Facts(vec![fact])) };
        // A marker is internal and publishes no message.
        let router = Router::default();
        match deliver(&router, &self.channel.name, parsed, &[], (self.clock)()) {
            WebhookAction::Delivery(delivery, _) => self.intake.keep_in_order(*delivery).await,
            _ => Ok(()),
        }
    }

    /// Shows operators why nothing comes from the channel, if somebody has to fix that.
    fn note_fault(&self, done: &Result<(), PollPause>, delays: u32) {
        let why = match done {
            Ok(()) => {
                let locations = self.source.locations();
                self.measures.notes.listing(&self.channel.name, "locations", locations.as_deref());
                None
            }
            // That is a fault of this node, not of the channel.
            Err(PollPause::Later(_)) => return,
            Err(PollPause::Api(error)) => match fault::words(self.channel.kind, error, delays) {
                None => return,
                why => why,
            },
        };
        self.measures.notes.channel(&self.channel.name, why);
    }

    fn failed(&self, why: &PollPause, what: &'static str) {
        tracing::warn!(channel = self.channel.name, %why, "{what}");
        self.measures.fetch_failures.get_or_create(&metrics::of(&self.channel.name)).inc();
    }
}

/// Returns true if it only says that orders changed.
fn is_named(understood: &Understood) -> bool {
    let is_named = |fact: &Fact| matches!(fact, Fact::Reload { .. });
    matches!(understood, Understood::Facts(facts) if facts.iter().any(is_named))
}

/// Returns true if its orders last changed before `than`.
fn is_older(understood: &Understood, than: u64) -> bool {
    let changed = |fact: &Fact| match fact {
        Fact::Image { version, .. } | Fact::Reload { version, .. } => Some(*version),
        _ => None,
    };
    let Understood::Facts(facts) = understood else { return false };
    facts.iter().filter_map(changed).max().is_some_and(|changed| changed < than)
}

fn missing(reason: String) -> PolledRecord {
    let raw = reason.clone().into_bytes();
    PolledRecord { topic: "poll/order", raw, understood: Understood::Dead(reason) }
}

#[cfg(test)]
mod tests;
