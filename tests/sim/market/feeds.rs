//! Feeds of a simulated marketplace: many quantities that are submitted together, set one by one minutes later, and
//! reported at the end.
//!
//! A feed sets its rows whatever has happened since, each at a moment that only the marketplace knows. So it overwrites
//! a sale or a newer push. A feed may be cancelled, break off halfway, or be refused as a whole. Its rows may be
//! refused, lack a result, or be reported as set although they are not. It continues when the node that submitted it is
//! gone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::codec;
use state::Command;
use state::command::Outcome;
use state::command::reply::{Intended, PushStep};
use state::limits::{FEED_KEEP_MS, MINUTE_MS, SECOND_MS};
use tokio::time::sleep;

use super::shop;
use crate::check::truth::Intent;
use crate::faults::FaultKind;
use crate::market::{self, SimShopApi};
use crate::node::consensus;
use crate::world::{NODES, Sim, World};
use crate::{LISTED, PLAIN};
use connectors::api::gate;
use connectors::compared::{left, unset};
use connectors::pushed::{FeedTimeouts, wait_of};
use connectors::{PushError, QuantityRow, RowOutcome};
use runtime::task;

/// Most rows of a feed.
pub(crate) const ROWS_MAX: usize = 5;
/// Time after which a submitted feed has certainly ended. It is shorter than the time for which the ledger expects that
/// a feed may still be applied.
const THROUGH_MS: u64 = FEED_KEEP_MS - 2 * MINUTE_MS;
/// Time between two feeds that the marketplace allows.
const LIMITED_MS: u64 = MINUTE_MS;
/// How often a missing report is requested.
const TRIES: u32 = 4;
const LIMIT: Duration = Duration::from_secs(10);

/// Fewest rows that are worth a feed. It is 1 in every other run. In the others, a few rows are sent by single calls.
pub(crate) const fn rows_min(seed: u64) -> usize {
    if seed.is_multiple_of(2) { 1 } else { 3 }
}

/// The feeds of one marketplace.
#[derive(Default)]
pub(crate) struct SimFeeds {
    known: BTreeMap<u64, FeedStatus>,
    /// Pushes by feed that a sale overtook, by SKU and revision, until the end of the feed is committed.
    ahead: BTreeSet<(String, u64)>,
}

/// The reported status of a feed.
#[derive(Clone)]
enum FeedStatus {
    Working,
    /// It was cancelled before it began.
    Cancelled,
    /// It was refused as a whole, without naming a row.
    Refused,
    /// It broke off: some rows were set.
    Broken,
    /// It was processed, and there is a report.
    Done(Vec<RowOutcome>),
}

/// A submitted row.
#[derive(Clone)]
struct Handed {
    row: QuantityRow,
    intent: Option<Intent>,
}

impl SimShopApi {
    /// Reads the shown quantities, submits a feed and waits for its report, as clients of marketplaces with feeds do.
    /// Returns an error only if nothing was done.
    pub(crate) async fn run_feed(
        &self,
        rows: &[QuantityRow],
    ) -> Result<Vec<RowOutcome>, PushError> {
        turn().await?;
        let (m, all) = (self.market, rows.to_vec());
        self.sim.with(|world| world.called(m));
        let is_stale = move |world: &mut World| -> Vec<bool> {
            let market = world.market(m);
            all.iter().map(|row| market.shows(&row.place.sku) != row.from).collect()
        };
        let is_stale = self.call(is_stale, false).await.map_err(unset)?;
        turn().await?;
        let judge = |(row, is_stale): (&QuantityRow, bool)| {
            let (became, how) = match (gate::is_newest(row), is_stale) {
                (false, _) => (RowOutcome::Refused, "feed without what was sent before it"),
                (true, true) => (RowOutcome::Stale, "feed without what was stale"),
                (true, false) => return None,
            };
            self.sim.with(|world| world.tally.reach(how));
            Some(became)
        };
        let judged: Vec<Option<RowOutcome>> = rows.iter().zip(is_stale).map(judge).collect();
        let left: Vec<QuantityRow> = left(rows, &judged).into_iter().cloned().collect();
        let became = if left.is_empty() { Vec::new() } else { self.hand_in(&left).await? };
        let mut became = became.into_iter();
        let of = |judged: Option<RowOutcome>| judged.or_else(|| became.next());
        Ok(judged
            .into_iter()
            .map(of)
            .map(|outcome| outcome.unwrap_or(RowOutcome::Refused))
            .collect())
    }

    async fn hand_in(&self, rows: &[QuantityRow]) -> Result<Vec<RowOutcome>, PushError> {
        let m = self.market;
        let (handed, through_by) = self.sim.with(|world| {
            world.called(m);
            market::sent(world, m, rows);
            (handed(world, m, rows), world.now + THROUGH_MS)
        });
        // A document changes nothing until a feed is created from it.
        self.call(|_| (), false).await.map_err(unset)?;
        turn().await?;
        let sim = self.sim.clone();
        let make = move |world: &mut World| {
            let id = world.book.serial();
            world.market(m).feeds.known.insert(id, FeedStatus::Working);
            world.tally.reach("feed made");
            world.busy += 1;
            task::spawn(work_through(sim.clone(), m, (id, through_by), handed.clone()));
            id
        };
        self.sim.with(|world| world.called(m));
        match self.call(make, false).await {
            Ok(id) => self.finished(id, rows.len()).await,
            Err(PushError::Unknown(_)) => {
                self.sim.with(|world| world.tally.reach("feed of which nobody knows"));
                Ok(vec![RowOutcome::Unknown; rows.len()])
            }
            Err(PushError::Limited { wait_ms }) => {
                Err(PushError::Limited { wait_ms: wait_ms.max(LIMITED_MS) })
            }
            Err(error) => Err(error),
        }
    }

    /// Waits for a feed.
    async fn finished(&self, id: u64, rows: usize) -> Result<Vec<RowOutcome>, PushError> {
        let (mut pauses, mut wait) = (FeedTimeouts::FEED.begin(), Duration::ZERO);
        while pauses.pause(wait).await {
            let status = self.status(id).await;
            wait = status.as_ref().map_or_else(wait_of, |_| Duration::ZERO);
            match status {
                Ok(FeedStatus::Cancelled) => return Ok(vec![RowOutcome::Refused; rows]),
                Ok(FeedStatus::Refused) => {
                    return Err(PushError::Suspect("the feed is refused".into()));
                }
                Ok(FeedStatus::Broken) => return Ok(vec![RowOutcome::Unknown; rows]),
                Ok(FeedStatus::Done(_)) => return Ok(self.report(id, rows).await),
                Ok(FeedStatus::Working) | Err(_) => {}
            }
        }
        self.sim.with(|world| world.tally.reach("feed not waited for"));
        Ok(vec![RowOutcome::Unknown; rows])
    }

    async fn report(&self, id: u64, rows: usize) -> Vec<RowOutcome> {
        let mut pauses = FeedTimeouts::FEED.begin();
        for _ in 0..TRIES {
            let wait = match self.status(id).await {
                Ok(FeedStatus::Done(outcomes)) => return outcomes,
                Ok(_) => Duration::ZERO,
                Err(error) => wait_of(&error),
            };
            pauses.pause(wait).await;
        }
        self.sim.with(|world| world.tally.reach("feed without its report"));
        vec![RowOutcome::Unknown; rows]
    }

    /// The status of a feed. It is read even if the day's calls are used up.
    async fn status(&self, id: u64) -> Result<FeedStatus, PushError> {
        turn().await?;
        let m = self.market;
        let told = move |world: &mut World| world.market(m).feeds.known.get(&id).cloned();
        Ok(self.call(told, false).await?.unwrap_or(FeedStatus::Working))
    }
}

/// Waits until a call is allowed.
pub(super) async fn turn() -> Result<(), PushError> {
    gate::pass().await.map(drop).map_err(PushError::from)
}

fn handed(world: &World, m: usize, rows: &[QuantityRow]) -> Vec<Handed> {
    let name = world.markets.get(m).map_or("", |market| market.name.as_str());
    let truth = &world.log.truth;
    let intent =
        |row: &QuantityRow| truth.intent(name, &row.place.sku, (row.quantity, row.from)).cloned();
    rows.iter().map(|row| Handed { row: row.clone(), intent: intent(row) }).collect()
}

/// The marketplace processes a feed, in its own order and time.
async fn work_through(sim: Sim, m: usize, (id, through_by): (u64, u64), rows: Vec<Handed>) {
    let (epoch, queued, pause, end) = sim.with(|world| {
        let slow = world.happens(FaultKind::FeedSlow);
        let end = if world.happens(FaultKind::FeedCancelled) {
            FeedStatus::Cancelled
        } else if world.happens(FaultKind::FeedRefused) {
            FeedStatus::Refused
        } else if world.happens(FaultKind::FeedBroken) {
            FeedStatus::Broken
        } else {
            FeedStatus::Done(Vec::new())
        };
        let (least, most) =
            if slow { (8 * MINUTE_MS, 22 * MINUTE_MS) } else { (SECOND_MS, MINUTE_MS) };
        let pause = if slow { 2 * MINUTE_MS } else { 30 * SECOND_MS };
        (epoch(world), world.between(least, most), pause, end)
    });
    let rest = |sim: &Sim, wait: Duration| {
        let left = sim.with(|world| through_by.saturating_sub(world.now));
        wait.min(Duration::from_millis(left))
    };
    sleep(rest(&sim, queued)).await;
    let mut became = vec![RowOutcome::Unknown; rows.len()];
    if matches!(end, FeedStatus::Done(_) | FeedStatus::Broken) {
        for n in order(&sim, rows.len()) {
            let wait = sim.with(|world| world.between(500, pause));
            sleep(rest(&sim, wait)).await;
            let (Some(handed), Some(became)) = (rows.get(n), became.get_mut(n)) else { continue };
            *became = sim.with(|world| {
                let is_done = !matches!(end, FeedStatus::Broken) || world.dice.below(2) == 0;
                if is_done { take(world, m, handed) } else { RowOutcome::Unknown }
            });
        }
        let wait = sim.with(|world| world.between(500, pause));
        sleep(rest(&sim, wait)).await;
    }
    sim.with(|world| {
        let end = if matches!(end, FeedStatus::Done(_)) { FeedStatus::Done(became) } else { end };
        world.tally.reach(match end {
            FeedStatus::Cancelled => "feed cancelled",
            FeedStatus::Refused => "feed refused",
            FeedStatus::Broken => "feed broken off",
            _ => "feed done",
        });
        if self::epoch(world) != epoch {
            world.tally.reach("feed outlived its owner");
        }
        world.market(m).feeds.known.insert(id, end);
        world.busy -= 1;
    });
}

fn epoch(world: &World) -> Option<u64> {
    Some(world.log.head.state.data().channels.get(PLAIN)?.owner?.epoch)
}

/// A random order of the rows.
fn order(sim: &Sim, rows: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..rows).collect();
    sim.with(|world| {
        for n in 1..rows {
            let other = world.any(n + 1);
            order.swap(n, other);
        }
    });
    order
}

/// The marketplace processes a row.
fn take(world: &mut World, m: usize, handed: &Handed) -> RowOutcome {
    let Handed { row, intent } = handed;
    let sku = row.place.sku.as_str();
    if world.happens(FaultKind::FeedRowRefused) {
        world.tell(|| format!("a feed's row is refused: {sku} {}", row.quantity));
        return RowOutcome::Failed("the feed's row is refused".into());
    }
    if world.happens(FaultKind::FeedLies) {
        world.tell(|| format!("a feed says that it has set {sku} to {}", row.quantity));
        // As if a person had set the old quantity again without a webhook.
        let now = world.agreed_now();
        world.market(m).edit(sku);
        world.log.truth.late_all(sku, now);
        return RowOutcome::Confirmed;
    }
    let dark = world.happens(FaultKind::FeedRowUnknown);
    if dark && world.dice.below(2) == 0 {
        return RowOutcome::Unknown;
    }
    let shown = world.market(m).shows(sku);
    let newest = world.market(m).sent.get(sku).copied();
    let is_old = intent.as_ref().is_some_and(|intent| Some(intent.revision) < newest);
    if is_old {
        world.tally.reach("feed row set over a newer push");
    } else if shown != row.from {
        world.tally.reach("feed row set over what was sold");
    } else {
        world.tally.reach("feed row set");
    }
    world.tell(|| format!("a feed sets {sku} of {shown}: {} -> {}", row.from, row.quantity));
    market::set(world, m, row, intent.as_ref());
    if dark { RowOutcome::Unknown } else { RowOutcome::Confirmed }
}

/// The SKUs that the state no longer pushes to a channel until an operator requests it.
pub(crate) fn faulty(world: &World, channel: &str) -> Vec<&'static str> {
    let data = world.log.head.state.data();
    let is_faulty = |sku: &&str| {
        data.listing(channel, sku).is_some_and(|listing| listing.push.error().is_some())
    };
    LISTED.into_iter().filter(is_faulty).collect()
}

/// From time to time an operator fixes the refused listings, and requests a push.
pub(crate) async fn mend(sim: Sim) {
    loop {
        let pause = sim.with(|world| world.between(MINUTE_MS, 20 * MINUTE_MS));
        sleep(pause).await;
        for sku in sim.with(|world| faulty(world, PLAIN)) {
            let command = Command::PushNow {
                channel: PLAIN.into(),
                sku: Some(sku.into()),
                release_through: None,
            };
            let n = sim.with(|world| world.any(NODES));
            if consensus::propose(&sim, n, codec::encode(&command), LIMIT).await.is_ok() {
                sim.with(|world| world.tally.reach("listing pushed anew"));
            }
        }
    }
}

impl World {
    /// Records the pushes by feed that a sale overtook.
    pub(crate) fn goes_ahead(&mut self, channel: &str, intended: &[Intended]) {
        let m = shop::number(channel);
        for next in intended.iter().filter(|next| next.step == PushStep::Observe) {
            let listing = self.log.head.state.data().listing(channel, &next.sku);
            let overtaken =
                listing.and_then(|listing| listing.range.unanswered()).map_or(0, |push| push.feed);
            if overtaken == 0 {
                continue;
            }
            if self.market(m).feeds.ahead.insert((next.sku.clone(), overtaken)) {
                self.tally.reach("sale went ahead of a feed");
            }
        }
    }

    /// Records that the end of a feed was committed.
    pub(crate) fn feed_ended(&mut self, channel: &str, outcomes: &[Outcome]) {
        let m = shop::number(channel);
        for Outcome { sku, revision, .. } in outcomes {
            if self.market(m).feeds.ahead.remove(&(sku.clone(), *revision)) {
                self.tally.reach("end of a feed that was overtaken");
            }
        }
    }
}
