//! Fetches the single orders that were only reported as changed.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use connectors::api::ApiError;
use parsing::ParseResult;
use parsing::poll::PolledRecord;
use runtime::Backoff;
use state::command::Fact;
use tokio::time::Instant;

use super::{PollPause, Poller, RETRY_DELAY, RETRY_DELAY_MAX};
use crate::inbox::RecordStore;
use crate::metrics;
use crate::replica::cluster_view::ClusterView;

/// Orders fetched in one go.
const ORDERS_MAX: usize = 8;
/// Refusals after which an order that cannot be fetched becomes a dead letter.
pub(super) const REJECTIONS_MAX: u32 = 8;
/// Repeated fetches of an order that does not show its reported cancellation yet. They take about four minutes.
const LAGGING_FETCHES_MAX: u32 = 7;

/// An order that was fetched lately: when it may be fetched again, and how often that failed.
pub(super) struct Tried {
    pub(super) next: Instant,
    failures: u32,
    /// Failures that the channel meant as final. An outage is no refusal.
    rejections: u32,
    /// The request for which it was fetched last.
    fetched: Option<u64>,
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Fetches orders that wait for it.
    pub(super) async fn fetch(&self, tried: &mut BTreeMap<String, Tried>) {
        let waiting = self.waiting();
        let waits = |order: &String| {
            waiting.binary_search_by(|(candidate, _)| candidate.cmp(order)).is_ok()
        };
        tried.retain(|order, _| waits(order));
        let now = Instant::now();
        let due = |order: &String| tried.get(order).is_none_or(|tried| tried.next <= now);
        let mut due: Vec<_> = waiting.into_iter().filter(|(order, _)| due(order)).collect();
        // The newest go first, so that the backlog of an outage delays no new sale.
        due.sort_by_key(|(_, requested)| Reverse(*requested));
        for (order, requested) in due.into_iter().take(ORDERS_MAX) {
            let first = Tried { next: now, failures: 0, rejections: 0, fetched: None };
            let tried = tried.entry(order.clone()).or_insert(first);
            let outcome = self.fetch_one(&order, requested, tried).await;
            let backoff = Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX).delay(tried.failures);
            tried.next = Instant::now()
                + outcome.as_ref().err().map_or(backoff, |reason| reason.pause(backoff));
            let Err(reason) = outcome else { continue };
            tried.failures += 1;
            tried.rejections += u32::from(matches!(reason, PollPause::Api(ApiError::Refused(_))));
            self.failed(&reason, "an order could not be fetched yet");
            if !self.is_mine() {
                return;
            }
            if let PollPause::Api(
                ApiError::Limited { wait_ms } | ApiError::Unavailable { wait_ms },
            ) = reason
            {
                tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                return;
            }
        }
    }

    /// The channel's orders that wait to be fetched, each with the number of its request.
    pub(super) fn waiting(&self) -> Vec<(String, u64)> {
        let name = &self.channel.name;
        self.cluster.read_state(|state| {
            let own = state.data().reloads.range((name.clone(), String::new())..);
            let own = own.take_while(|((channel, _), _)| channel == name);
            own.map(|((_, order), reload)| (order.clone(), reload.requested)).collect()
        })
    }

    async fn fetch_one(
        &self,
        order: &str,
        requested: u64,
        tried: &mut Tried,
    ) -> Result<(), PollPause> {
        let is_given_up = tried.rejections + 1 >= REJECTIONS_MAX;
        let given_up =
            |reason: &str| missing(format!("order {order:?} cannot be fetched: {reason}"));
        let key = (self.channel.name.clone(), order.to_string());
        if self.cluster.read_state(|state| {
            state.data().reloads.get(&key).is_some_and(|reload| reload.is_guess)
        }) {
            return self.fetch_guessed(order, requested).await;
        }
        let record = match self.source.order(order).await {
            Ok(Some(record)) => record,
            Ok(None) if is_given_up => {
                self.deleted(order).unwrap_or_else(|| given_up("the shop does not know it"))
            }
            // A channel may report an order before its API shows it: eBay waits for the payment.
            Ok(None) => return Err(ApiError::Refused("the shop does not know it".into()).into()),
            Err(ApiError::Refused(reason)) if is_given_up => given_up(&reason),
            Err(error) => return Err(error.into()),
        };
        let is_lagging =
            tried.failures < LAGGING_FETCHES_MAX && self.lacks_cancellation(&key, &record);
        self.check_database().await?;
        self.keep_record(record).await?;
        if is_lagging {
            tried.failures += 1;
            return Ok(());
        }
        self.metrics.fetched.get_or_create(&metrics::of(&self.channel.name)).inc();
        // A webhook may come before its change is committed, so the first fetch may return the old order. Fetch it
        // twice.
        if tried.fetched.replace(requested) != Some(requested)
            && self.channel.meaning.erp.has_early_webhooks
        {
            return Ok(());
        }
        let fetched = Fact::Fetched { order: order.into(), asked: requested };
        self.record(format!("fetched:{order}@{requested}"), fetched).await?;
        Ok(())
    }

    /// Returns true if a fetched order still has units that its deferred cancellation ends. It then lacks the reason too.
    fn lacks_cancellation(&self, key: &(String, String), record: &PolledRecord) -> bool {
        let ParseResult::Facts(facts) = &record.understood else { return false };
        let fetched = line_quantities(facts);
        self.cluster.read_state(|state| {
            state.data().reloads.get(key).is_some_and(|reload| {
                let cancelled = line_quantities(&reload.deferred);
                cancelled.iter().any(|(id, units)| fetched.get(*id) > Some(units))
            })
        })
    }

    /// Asks whether the channel ships an order that a copy names. The seller's own orders are left to the polls.
    async fn fetch_guessed(&self, order: &str, requested: u64) -> Result<(), PollPause> {
        let record = match self.source.order(order).await {
            Err(ApiError::Refused(_)) => None,
            found => found?,
        };
        let mut facts = match record.map(|record| record.understood) {
            Some(ParseResult::Facts(facts)) => facts,
            _ => Vec::new(),
        };
        facts.retain(|fact| matches!(fact, Fact::Mirror(_)));
        facts.push(Fact::Fetched { order: order.into(), asked: requested });
        Ok(self.record_all(format!("guessed:{order}@{requested}:{}", facts.len()), facts).await?)
    }
}

/// The ordered units in images, by line id.
fn line_quantities(facts: &[Fact]) -> BTreeMap<&str, i64> {
    let lines = facts.iter().flat_map(|fact| match fact {
        Fact::Image { lines, .. } => lines.as_slice(),
        _ => &[],
    });
    lines.map(|line| (line.id.as_str(), line.quantity)).collect()
}

fn missing(reason: String) -> PolledRecord {
    let raw = reason.clone().into_bytes();
    PolledRecord { topic: "poll/order", raw, understood: ParseResult::Dead(reason) }
}
