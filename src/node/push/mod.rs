//! Pushes quantities to each channel that this node owns. First the intent is committed, then the quantity is sent,
//! then the outcome is committed.
//!
//! Pushing is level-triggered: ten changes of a listing become one push of the newest quantity, which the state
//! computes when it applies the intent. A listing has one outstanding push at a time, and nothing is sent before its
//! intent is applied. So an older value can never follow a newer one.
//!
//! Two lanes run at once if a channel takes feeds: urgent listings go by single calls, large numbers go by feed, and no
//! listing is in both. Without feeds, the one lane takes urgent listings first, and the others use the rest of the
//! rate.
//!
//! No sale waits for a feed. The fastest-selling fifth of the listings never goes by feed. If a listing is sold while
//! its feed is on its way, the sale is pushed at once. No channel says in which order it applies the two, so the feed's
//! quantity counts as exposed until the feed has ended. Then the listing is read, and pushed again even if it looks right,
//! because readings may lag behind the feed.
//!
//! A call without an answer is repeated only if the channel knows idempotency keys (Shopify). Any other channel would
//! set the quantity twice, over sales made in between, so the listing is read instead. After several failed readings
//! the node claims its own channel again: under the new epoch, one listing that cannot be read blocks no others.
//!
//! | modules | job |
//! | --- | --- |
//! | `home`, `lease` | decide which node pushes; keep its lease |
//! | `schedule` | chooses what is pushed next |
//! | `rate_limit`, `permit` | limit the rate of calls; permit the calls of one push |
//! | `send` | makes the calls, and judges their answers |
//! | `follow` | adapts rows that a channel found stale, and sends them again |
//! | `accepted` | reads pushes that were accepted or may still land, and are not shown yet |
//! | `retry` | schedules retries |
//! | `sold` | reports the channel's count of each listing's sales |
//! | `unshipped` | reports the units of open orders, and learns whether shipments put them on sale |

mod accepted;
mod follow;
pub mod home;
mod lease;
mod list;
mod permit;
mod rate_limit;
mod retry;
mod schedule;
mod send;
mod sold;
#[cfg(test)]
mod tests;
mod unshipped;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use cluster::{ProposeError, codec};
use futures::FutureExt as _;
use futures::future::join;
use parking_lot::Mutex;
use state::command::origin::Lane;
use state::command::reply::{Intended, PushStep};
use state::command::{ListingSpec, Outcome, Settled};
use state::listing::{CommittedReading, CommittedUnits, Listing};
use state::{Command, Reply};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::metrics::NodeMetrics;
use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;
use accepted::{AcceptedPush, ReadingLag};
use config::ChannelConfig;
use connectors::api::budget::{Priority, with_priority};
use connectors::api::meter::{CallMeter, measured};
use connectors::{OfferAddress, QuantityApi, QuantityRow, RowOutcome};
use lease::{ChannelLease, OwnerStatus};
use rate_limit::{RateLimiter, Urgency};
use retry::RetrySchedule;
use schedule::Tiers;
use send::ListingTask;
pub(crate) use send::NO_LOCATION;

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a node checks for changes that do not wake it, such as a change of the members.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The age up to which a committed quantity may raise a listing unchecked. With the call itself, this must stay within
/// the time in which sales at other channels are shown.
const RAISE_AGE_MAX: Duration = Duration::from_millis(state::limits::WINDOW_SALE_MS * 3 / 5);

/// Pushes to one channel until `stop`.
pub async fn run(pusher: Pusher<impl ClusterView>, stop: CancellationToken) {
    pusher.meter.budget().configure(&pusher.channel);
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        () = measured(Arc::clone(&pusher.meter), pusher.work()) => {}
    }
}

/// Pushes to one channel.
pub struct Pusher<A> {
    channel: ChannelConfig,
    client: Box<dyn QuantityApi>,
    node: u64,
    cluster: A,
    metrics: Arc<NodeMetrics>,
    rate_limiter: Arc<RateLimiter>,
    meter: Arc<CallMeter>,
    /// The earliest time of the next search for listings that are read from a list.
    lists_from: Mutex<Instant>,
    /// The earliest time of the next search for due listings, while the daily quota is used up.
    others_from: Mutex<Instant>,
    tiers: Tiers,
    retries: RetrySchedule,
    accepted: Mutex<Vec<AcceptedPush>>,
    /// The lag of the channel's readings, if they have lacked an accepted push for longer than a sale waits.
    lag: Mutex<Option<ReadingLag>>,
    /// True if this node has reported that the channel rests because of refused credentials.
    rests: AtomicBool,
    /// No feeds are sent before this time. Set when the channel limits feeds, or refused a whole feed without naming
    /// the row at fault.
    feeds_from: Mutex<Instant>,
    /// The listings whose newer push a feed may have overwritten.
    overwritten: Mutex<BTreeSet<String>>,
    /// Rounds for sales since the last round for anything else.
    sales_in_a_row: AtomicUsize,
}

/// The lease, urgency and start time of the pushes of one intent.
#[derive(Clone, Copy)]
struct Round<'a> {
    own: &'a Arc<ChannelLease>,
    urgency: Urgency,
    /// When the intent was proposed. Its quantities are no older.
    began: Instant,
}

impl Round<'_> {
    /// Returns true if a raise of this round may lack sales that the channel should show by now.
    fn is_old(&self) -> bool {
        self.began.elapsed() > RAISE_AGE_MAX
    }
}

/// This node can no longer rely on its epoch: another node has the channel, or it is unknown whether an intent was
/// committed or a push was carried out. The next epoch finds that out for each listing, beside other work.
struct Lost;

/// The rows of one intent, each with the revision of its push.
type Rows = Vec<(QuantityRow, u64)>;

/// The address of a listing: at its own location, or at the channel's if it has none.
#[must_use]
pub fn address(channel: &ChannelConfig, name: &str, spec: ListingSpec) -> OfferAddress {
    let own = || channel.api.as_ref().and_then(|api| api.location_id.clone());
    let location = spec.settings.get("location_id").cloned().or_else(own).unwrap_or_default();
    OfferAddress { sku: name.into(), listing: spec.id, location, settings: spec.settings }
}

/// Returns true if a reading has not moved, although orders from before its request should have moved it.
fn lacks_orders(listing: &Listing, read: i64) -> bool {
    let (open, later) = (listing.range.open(), listing.range.since_request());
    let moved = (open.restocked - later.restocked).max(0) - (open.sold - later.sold).max(0);
    listing.push.in_flight().is_none()
        && listing.range.shown() == Some(read)
        && (read + moved).max(0) != read
}

/// Returns true if every row has an outcome.
fn have_outcomes(rows: &[(QuantityRow, u64)], outcomes: &[Outcome]) -> bool {
    // An `Adapted` outcome does not settle a push.
    let settled =
        outcomes.iter().filter(|outcome| !matches!(outcome.result, Settled::Adapted { .. }));
    let settled: BTreeSet<&str> = settled.map(|outcome| outcome.sku.as_str()).collect();
    rows.iter().all(|(row, _)| settled.contains(row.place.sku.as_str()))
}

impl<A: ClusterView> Pusher<A> {
    /// Creates a pusher that calls the channel's API from node `node`, and proposes intents and outcomes to `cluster`.
    pub fn new(
        channel: ChannelConfig,
        client: Box<dyn QuantityApi>,
        node: u64,
        cluster: A,
        metrics: Arc<NodeMetrics>,
    ) -> Self {
        Self {
            meter: metrics.meter(&channel.name),
            lists_from: Mutex::new(Instant::now()),
            others_from: Mutex::new(Instant::now()),
            channel,
            client,
            node,
            cluster,
            metrics,
            rate_limiter: Arc::new(RateLimiter::new()),
            tiers: Tiers::default(),
            retries: RetrySchedule::default(),
            accepted: Mutex::default(),
            lag: Mutex::default(),
            rests: AtomicBool::new(false),
            feeds_from: Mutex::new(Instant::now()),
            overwritten: Mutex::default(),
            sales_in_a_row: AtomicUsize::new(0),
        }
    }

    async fn work(&self) {
        loop {
            let (own, is_new) = self.own().await;
            if is_new {
                self.rate_limiter.empty();
            }
            self.forget_accepted();
            let (epoch, own) = (own.epoch, Arc::new(own));
            tracing::info!(channel = self.channel.name, epoch, "this node pushes to the channel");
            let rate_limiter = Arc::clone(&self.rate_limiter);
            self.metrics
                .allowance(&self.channel.name, Some(Box::new(move || rate_limiter.allowed())));
            // The first of these to end stops all of them. Pushes that are on their way are then read back under the
            // next epoch.
            tokio::select! {
                biased;
                () = self.keep(&own) => {}
                // The next sale waits for any call of this lane.
                () = with_priority(Priority::Sale, self.lane(&own, Lane::Urgent)) => {}
                () = self.lane(&own, Lane::Normal) => {}
            }
            if self.standing(&own) == OwnerStatus::Wanted {
                tracing::info!(channel = self.channel.name, "another node takes the channel over");
                self.give_back(&own).await;
            }
            self.metrics.breaker(&self.channel.name, None);
            self.metrics.allowance(&self.channel.name, None);
            self.metrics.notes.forget_pushes(&self.channel.name);
        }
    }

    /// Runs the rounds of one lane until another node owns the channel.
    async fn lane(&self, own: &Arc<ChannelLease>, lane: Lane) {
        if lane == Lane::Normal && self.client.calls().feed_rows_max == 0 {
            // This channel takes no feeds.
            std::future::pending::<()>().await;
        }
        while self.standing(own) == OwnerStatus::Owner {
            let round = match lane {
                Lane::Urgent => self.round(own).await,
                Lane::Normal => self.bulk_round(own).await,
            };
            if round.is_err() {
                return;
            }
            self.metrics.breaker(&self.channel.name, Some(self.rate_limiter.breaker()));
        }
    }

    /// Commits one intent, sends its quantities and commits the outcomes.
    async fn round(&self, own: &Arc<ChannelLease>) -> Result<(), Lost> {
        // Subscribe before looking, so that a sale right after the look is noticed.
        let changed = self.cluster.watch();
        let to_read = self.take_due();
        let due =
            if to_read.is_empty() { self.wait_for_a_call(changed).await } else { self.due_now() };
        if due == Some(Urgency::Slow)
            && let Some(skus) = self.due_in_list()
        {
            self.put_back(to_read);
            return self.list_round(own, skus).await;
        }
        let (urgency, skus) =
            due.map_or((Urgency::Quick, Vec::new()), |urgency| (urgency, self.due(urgency)));
        if skus.is_empty() && to_read.is_empty() {
            return Ok(());
        }
        let round = Round { own, urgency, began: Instant::now() };
        let Some((intent, intended)) = self.intend(own, Lane::Urgent, skus).await? else {
            self.put_back(to_read);
            return Ok(());
        };
        let unknown = intended.iter().filter(|next| next.step == PushStep::Observe);
        let unknown = unknown.map(|next| self.listing_task(&next.sku, 0));
        let rows = self.rows(&intended);
        let pushes = async {
            let mut outcomes = Vec::new();
            for rows in rows.chunks(self.client.calls().rows_max.max(1)) {
                outcomes.extend(self.push(round, rows.to_vec()).await?);
            }
            Ok(outcomes)
        };
        // The readings are of other listings, so no push waits for them.
        let ended = CancellationToken::new();
        let calls = join(self.read_back(unknown.collect(), urgency), pushes);
        let calls = calls.inspect(|_| ended.cancel());
        let (seen, (read, sent)) = join(self.read_due(to_read, &ended), calls).await;
        let outcomes = [seen, read, sent?].concat();
        let left =
            |(row, revision): &(QuantityRow, u64)| !self.is_accepted(*revision, &row.place.sku);
        let rows: Rows = rows.into_iter().filter(left).collect();
        let have_outcomes = have_outcomes(&rows, &outcomes);
        self.settle(own, Lane::Urgent, intent, outcomes).await?;
        if have_outcomes { Ok(()) } else { Err(Lost) }
    }

    /// Sends one feed with as many rows as it takes. They may come from several intents.
    async fn bulk_round(&self, own: &Arc<ChannelLease>) -> Result<(), Lost> {
        if self.something_is_due(Lane::Normal, self.cluster.watch()).await.is_none() {
            return Ok(());
        }
        self.rate_limiter.ready(Urgency::Slow).await;
        let mut intents: Vec<(u64, usize)> = Vec::new();
        let mut rows: Rows = Vec::new();
        loop {
            let max = self.client.calls().feed_rows_max.saturating_sub(rows.len());
            let skus = self.bulk_due(max);
            if skus.is_empty() {
                break;
            }
            let Some((intent, intended)) = self.intend(own, Lane::Normal, skus).await? else {
                break;
            };
            let some = self.rows(&intended);
            if some.is_empty() {
                break;
            }
            intents.push((intent, some.len()));
            rows.extend(some);
        }
        if rows.is_empty() {
            // All listings that are due must be read first, which the other lane does.
            tokio::time::sleep(CHECK_INTERVAL).await;
            return Ok(());
        }
        let results = self.feed(own, &rows).await?;
        let (mut existing, is_newest) = (true, self.newest(&rows));
        let mut became = rows.into_iter().zip(results);
        for (intent, count) in intents {
            let (mut sent, mut outcomes, mut unread) = (Rows::new(), Vec::new(), Vec::new());
            for ((row, revision), result) in became.by_ref().take(count) {
                // After an unknown result the feed may still be running, so a reading cannot settle its push.
                let is_over = result != RowOutcome::Unknown;
                let task = ListingTask::of(&row, if is_over { revision } else { 0 });
                if result == RowOutcome::Confirmed && !is_newest(&row) {
                    self.overwritten.lock().insert(row.place.sku.clone());
                }
                task.record(result, &mut outcomes, &mut unread);
                sent.push((row, revision));
            }
            outcomes.extend(self.read_all(unread, Urgency::Slow).await);
            existing &= have_outcomes(&sent, &outcomes);
            self.settle(own, Lane::Normal, intent, outcomes).await?;
        }
        if existing { Ok(()) } else { Err(Lost) }
    }

    /// Commits an intent to push these SKUs. Returns `None` if that is not possible now.
    async fn intend(
        &self,
        own: &ChannelLease,
        lane: Lane,
        skus: Vec<String>,
    ) -> Result<Option<(u64, Vec<Intended>)>, Lost> {
        let (channel, epoch) = (self.channel.name.clone(), own.epoch);
        let requested_at = Instant::now();
        match self.propose(&Command::Intend { channel, epoch, lane, skus }).await {
            Ok((index, Reply::Intended(intended))) => {
                own.renew(requested_at);
                Ok(Some((index, intended)))
            }
            Err(ProposeError::Unknown(_)) if planted::has(Bug::IntentForgotten) => Ok(None),
            Ok((_, Reply::Fenced)) | Err(ProposeError::Unknown(_)) => Err(Lost),
            Ok(_) | Err(_) => {
                // The cluster does not answer, or the channel was paused just now.
                tokio::time::sleep(Duration::from_millis(200)).await;
                Ok(None)
            }
        }
    }

    fn rows(&self, intended: &[Intended]) -> Rows {
        let row = |next: &Intended| match next.step {
            PushStep::Push { quantity, from, revision, is_relative } => {
                let ListingTask { place, revision } = self.listing_task(&next.sku, revision);
                Some((QuantityRow { place, quantity, from, is_relative }, revision))
            }
            PushStep::Observe => None,
        };
        intended.iter().filter_map(row).collect()
    }

    async fn settle(
        &self,
        own: &ChannelLease,
        lane: Lane,
        intent: u64,
        mut outcomes: Vec<Outcome>,
    ) -> Result<(), Lost> {
        if outcomes.is_empty() {
            return Ok(());
        }
        let sold = self.sold_counts(&outcomes).boxed().await;
        let remarks = outcomes.iter().flat_map(|outcome| {
            [
                self.set_aside(outcome),
                self.after_feed(lane, outcome).or_else(|| self.lagged(outcome)),
            ]
        });
        let remarks: Vec<Outcome> =
            remarks.flatten().chain(self.shipment_remarks(&outcomes)).collect();
        outcomes.extend(remarks);
        outcomes.extend(sold);
        // Released drafts change the range that a reading is compared with, so they come first.
        let committed: Vec<Outcome> =
            outcomes.iter().filter_map(|outcome| self.committed(outcome)).collect();
        outcomes = committed.into_iter().chain(outcomes).collect();
        let (channel, epoch, calls) = (self.channel.name.clone(), own.epoch, self.meter.take());
        let command = Command::Settle { channel, epoch, lane, intent, calls, outcomes };
        loop {
            let requested_at = Instant::now();
            match self.propose(&command).await {
                Ok((_, Reply::Done)) => {
                    own.renew(requested_at);
                    return Ok(());
                }
                Ok(_) | Err(ProposeError::TooLarge { .. }) => return Err(Lost),
                // The state accepts the outcomes of an intent only once, so a repetition is safe.
                Err(error) => tracing::debug!(%error, "a push is not settled yet"),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// The committed units of a reading, unless neither the channel nor the state has any.
    fn committed(&self, outcome: &Outcome) -> Option<Outcome> {
        let (Settled::Observed(shown) | Settled::Followed { read: shown, .. }) = outcome.result
        else {
            return None;
        };
        let task = self.listing_task(&outcome.sku, 0);
        let committed = self.client.committed(&task.place)?;
        let matters = self.cluster.read_state(|state| {
            let listing = state.data().listing(&self.channel.name, &outcome.sku);
            let known = listing.map(|listing| listing.range.committed()).unwrap_or_default();
            committed > 0 || known != CommittedUnits::default()
        });
        matters.then(|| task.became(Settled::Committed(CommittedReading { shown, committed })))
    }

    /// The units that a reading found set aside, if the state has another number.
    fn set_aside(&self, outcome: &Outcome) -> Option<Outcome> {
        if !matches!(outcome.result, Settled::Observed(_) | Settled::Followed { .. }) {
            return None;
        }
        let task = self.listing_task(&outcome.sku, 0);
        let units = self.client.set_aside(&task.place)?;
        let differs = self.cluster.read_state(|state| {
            let listing = state.data().listing(&self.channel.name, &outcome.sku);
            listing.is_some_and(|listing| listing.range.set_aside() != units)
        });
        differs.then(|| task.became(Settled::SetAside(units)))
    }

    /// The `Lagged` outcome that forces a push, if a feed may have overwritten a newer push. It follows the listing's
    /// next outcome, because the confirmation of an earlier push would cancel it.
    fn after_feed(&self, lane: Lane, outcome: &Outcome) -> Option<Outcome> {
        let is_forced = lane == Lane::Urgent && self.overwritten.lock().remove(&outcome.sku);
        is_forced.then(|| self.listing_task(&outcome.sku, 0).became(Settled::Lagged))
    }

    /// The `Lagged` outcome that forces a push, if a lagging reading was meant to settle open units, a shipment or a
    /// push. On a channel with delayed readings, a reading that [lacks orders](lacks_orders) also counts as lagging.
    fn lagged(&self, outcome: &Outcome) -> Option<Outcome> {
        let Settled::Observed(read) = outcome.result else { return None };
        let task = self.listing_task(&outcome.sku, 0);
        let (lags, unshipped) = (self.client.lags(&task.place), self.client.unshipped(&task.place));
        let is_lagged = self.cluster.read_state(|state| {
            let Some(listing) = state.data().listing(&self.channel.name, &outcome.sku) else {
                return false;
            };
            let was_to_settle = listing.push.in_flight().is_some()
                || !listing.range.open().is_empty()
                || listing.range.unsure().open() > 0
                || unshipped.is_some_and(|units| units < listing.range.unshipped());
            let may_lag = self.channel.delay().is_some();
            (lags && was_to_settle) || (may_lag && lacks_orders(&listing, read))
        });
        is_lagged.then(|| task.became(Settled::Lagged))
    }

    fn is_paused(&self) -> bool {
        self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel.is_some_and(|channel| channel.is_paused(state.data().now))
        })
    }

    fn listing_task(&self, sku: &str, revision: u64) -> ListingTask {
        let listing =
            self.cluster.read_state(|state| state.data().listing(&self.channel.name, sku));
        let spec = listing.map(|listing| listing.spec).unwrap_or_default();
        ListingTask { place: address(&self.channel, sku, spec), revision }
    }

    /// Proposes a command. Returns its log index and reply once it is committed.
    async fn propose(&self, command: &Command) -> Result<(u64, Reply), ProposeError> {
        let reply = self.cluster.propose(command, PROPOSE_TIMEOUT).await?;
        // Due listings are read from this node's own replica. If that were behind, a listing that was just handled
        // would still be due, and would be proposed again for nothing.
        self.cluster.applied(reply.index).await;
        let decoded = codec::decode(&reply.bytes);
        let decoded = decoded.map_err(|error| ProposeError::Unknown(error.to_string()))?;
        Ok((reply.index, decoded))
    }
}
