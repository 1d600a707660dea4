//! Calls that set and read quantities, and what their answers mean for the next call.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use state::command::{Outcome, Settled};
use state::limits::MINUTE_MS;
use state::listing::Listing;
use state::{Command, State};
use tokio::time::Instant;

use super::lease::ChannelLease;
use super::permit::{AdaptedRows, CallPermit, IsNewest};
use super::rate_limit::Urgency;
use super::{Lost, Pusher, Round, Rows};
use crate::metrics;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;
use connectors::outcome::NOT_KNOWN;
use connectors::settings::without_secrets;
use connectors::{OfferAddress, PushError, QuantityRow, RowOutcome};

/// The reason shown for a listing without a location.
pub(crate) const NO_LOCATION: &str =
    "no location: set api.location_id, or the location of the SKU's listing";
/// How often a push without an answer is sent, if the channel recognises repetitions.
const SEND_TRIES: u32 = 3;
/// Failed readings in a row, after which unknown outcomes are left to the next epoch.
const READ_TRIES: u32 = 5;
/// How long no feed is sent after one was refused as a whole.
const FEED_RETRY_DELAY: Duration = Duration::from_secs(600);
/// How long a channel rests after it refused our credentials, unless an operator resumes it.
const UNAUTHORISED_MS: u64 = 5 * MINUTE_MS;

impl<A: ClusterView> Pusher<A> {
    /// Reads what the channel shows. Listings without an answer are left out. A listing that makes the whole call fail
    /// is found by halving.
    pub(super) async fn read_back(
        &self,
        tasks: Vec<ListingTask>,
        urgency: Urgency,
    ) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        let mut by_location: BTreeMap<String, Vec<ListingTask>> = BTreeMap::new();
        for task in tasks {
            by_location.entry(task.place.location.clone()).or_default().push(task);
        }
        if self.client.calls().located {
            let nowhere = by_location.remove("").unwrap_or_default().into_iter();
            outcomes.extend(nowhere.map(|task| task.became(Settled::Failed(NO_LOCATION.into()))));
        }
        let locations = by_location.into_values().map(|task| self.read_location(task, urgency));
        outcomes.extend(join_all(locations).await.into_iter().flatten());
        outcomes
    }

    /// Like [`read_back`](Self::read_back), for listings at one location.
    async fn read_location(&self, tasks: Vec<ListingTask>, urgency: Urgency) -> Vec<Outcome> {
        let (mut outcomes, mut denied) = (Vec::new(), BTreeSet::new());
        let large = tasks.iter().map(|task| self.client.large_batch(&task.place)).min().flatten();
        let parts = tasks.chunks(large.unwrap_or_else(|| self.client.calls().reads_max).max(1));
        let mut parts: Vec<Vec<ListingTask>> = parts.map(<[ListingTask]>::to_vec).collect();
        while let Some(mut part) = parts.pop() {
            if part.is_empty() {
                continue;
            }
            let addresses: Vec<OfferAddress> = part.iter().map(|task| task.place.clone()).collect();
            self.rate_limiter.take(urgency).await;
            match CallPermit::reading(&self.rate_limiter, urgency)
                .take(self.client.read_each(&addresses))
                .await
            {
                Ok(response) => {
                    self.record_response(response.wait).await;
                    let mut again = Vec::new();
                    for (task, shown) in part.into_iter().zip(response.value) {
                        match shown {
                            Err(reason) if self.doubts(&task.place, &reason, &mut denied) => {
                                again.push(task);
                            }
                            shown => outcomes.push(task.shows(shown)),
                        }
                    }
                    parts.push(again);
                }
                Err(PushError::Suspect(reason)) => match part.pop() {
                    Some(task) if part.is_empty() => {
                        self.count_failure();
                        self.record_response(Duration::ZERO).await;
                        outcomes.push(task.became(failed(&reason)));
                    }
                    last => {
                        self.record_response(Duration::ZERO).await;
                        part.extend(last);
                        parts.push(part.split_off(part.len() / 2));
                        parts.push(part);
                    }
                },
                Err(error) => self.failed(&error, part.iter().map(|task| &task.place)).await,
            }
        }
        outcomes
    }

    /// Returns true the first time that a channel reports a working listing as unknown. The call should then be
    /// retried, because a single response may omit a listing. `denied` collects the SKUs for which this returned true.
    fn doubts(&self, address: &OfferAddress, reason: &str, denied: &mut BTreeSet<String>) -> bool {
        let was_working = |listing: Listing| {
            listing.range.shown().is_some() && listing.push.failures() == 0 && !listing.removing
        };
        let listing = |state: &State| state.data().listing(&self.channel.name, &address.sku);
        reason.starts_with(NOT_KNOWN)
            && self.cluster.read_state(listing).is_some_and(was_working)
            && denied.insert(address.sku.clone())
    }

    /// Reads until every outcome is known, or until several readings in a row return nothing: one listing that cannot
    /// be read must not block all others.
    pub(super) async fn read_all(
        &self,
        mut unread: Vec<ListingTask>,
        urgency: Urgency,
    ) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        let mut in_vain = 0;
        while !unread.is_empty() && in_vain < READ_TRIES {
            let readings = self.read_back(unread.clone(), urgency).await;
            in_vain = if readings.is_empty() { in_vain + 1 } else { 0 };
            unread.retain(|task| !readings.iter().any(|outcome| outcome.sku == task.place.sku));
            outcomes.extend(readings);
        }
        outcomes
    }

    /// Sends the committed quantities, and reads back listings that showed another quantity than expected.
    pub(super) async fn push(&self, round: Round<'_>, rows: Rows) -> Result<Vec<Outcome>, Lost> {
        let (mut outcomes, mut unread, mut denied) = (Vec::new(), Vec::new(), BTreeSet::new());
        let sent = rows.iter().map(|(row, _)| (row.place.sku.clone(), row.quantity));
        let mut sent: BTreeMap<String, i64> = sent.collect();
        let mut parts: Vec<Rows> = vec![rows];
        while let Some(part) = parts.pop() {
            if part.is_empty() {
                continue;
            }
            let (before, mut untouched, mut again) = (part.len(), Vec::new(), Vec::new());
            // Only the first call is followed up, so that sales of other listings do not wait for many.
            let results = if before == sent.len() {
                self.set_following(round, &part).await?
            } else {
                self.set(round, &part).await?
            };
            for ((row, revision), result) in part.into_iter().zip(results) {
                let task = ListingTask::of(&row, revision);
                match result {
                    RowOutcome::Untouched => untouched.push((row, revision)),
                    RowOutcome::Failed(reason) if self.doubts(&row.place, &reason, &mut denied) => {
                        again.push((row, revision));
                    }
                    RowOutcome::Accepted => self.accept(row, revision, false),
                    RowOutcome::AcceptedInstead { read, quantity } => {
                        self.accept(QuantityRow { from: read, quantity, ..row }, revision, true);
                    }
                    RowOutcome::Unknown | RowOutcome::UnknownInstead { .. }
                        if self.await_difference(&row, revision) => {}
                    RowOutcome::UnknownInstead { read, quantity } => {
                        sent.insert(row.place.sku, quantity);
                        outcomes.push(task.clone().became(Settled::Adapted { read, quantity }));
                        unread.push(task);
                    }
                    other => task.record(other, &mut outcomes, &mut unread),
                }
            }
            // The other rows are sent again without those at fault. If it is unknown which those are, they are sent in
            // halves.
            if untouched.len() == before && before > 1 {
                parts.push(untouched.split_off(before / 2));
            } else if untouched.len() == before {
                let alone = untouched.drain(..).map(|(row, revision)| {
                    ListingTask::of(&row, revision).became(Settled::Refused)
                });
                outcomes.extend(alone);
            }
            parts.extend([untouched, again]);
        }
        let read = self.read_all(unread, round.urgency).await;
        // A quantity that is shown was accepted, whatever the channel answered. The next sale of it need not wait.
        let is_taken = |outcome: &&Outcome| {
            sent.get(&outcome.sku).is_some_and(|sent| outcome.result == Settled::Observed(*sent))
        };
        self.retries.took(read.iter().filter(is_taken).map(|outcome| outcome.sku.as_str()));
        outcomes.extend(read);
        Ok(outcomes)
    }

    /// Waits for a call, sends rows, and returns one outcome for each. The wait may be long, so outdated raises are left
    /// out. The next intent has their current quantities.
    pub(super) async fn set(
        &self,
        round: Round<'_>,
        rows: &[(QuantityRow, u64)],
    ) -> Result<Vec<RowOutcome>, Lost> {
        self.rate_limiter.take(round.urgency).await;
        let mut outcomes = vec![RowOutcome::Refused; rows.len()];
        let (places, current): (Vec<&mut RowOutcome>, Rows) = outcomes
            .iter_mut()
            .zip(rows.iter().cloned())
            .filter(|(_, (row, _))| !round.is_old() || !self.raises_above_target(row))
            .unzip();
        if current.is_empty() {
            // If this was to be the probe, another call must not wait for its answer.
            self.rate_limiter.lives();
        } else {
            for (place, outcome) in places.into_iter().zip(self.send(round, &current).await?) {
                *place = outcome;
            }
        }
        Ok(outcomes)
    }

    /// Returns true if a row raises its listing to more than it should show by now.
    fn raises_above_target(&self, row: &QuantityRow) -> bool {
        row.quantity > row.from
            && self.cluster.read_state(|state| {
                let allocation = state.data().allocation(&self.channel.name, &row.place.sku);
                allocation.is_some_and(|allocation| row.quantity > allocation.desired)
            })
    }

    /// Sends rows in a call that has its token. If the channel compares quantities, rows without an answer are sent
    /// again with the same bytes and key. It then repeats its answer, or refuses if it had accepted them. A channel that
    /// does not compare would set them twice, over sales made in between.
    async fn send(
        &self,
        Round { own, urgency, .. }: Round<'_>,
        rows: &[(QuantityRow, u64)],
    ) -> Result<Vec<RowOutcome>, Lost> {
        let key = idempotency_key(&self.channel.name, rows);
        let mut plain: Vec<QuantityRow> = rows.iter().map(|(row, _)| row.clone()).collect();
        planted::spoil_rows(&mut plain);
        let all = |outcome: RowOutcome| Ok(vec![outcome; rows.len()]);
        let tries = if self.compares() { SEND_TRIES } else { 1 };
        let (mut unknown, mut adapted) = (false, AdaptedRows::default());
        for earlier in 0..tries {
            if earlier > 0 {
                self.rate_limiter.take(urgency).await;
            }
            self.hold(own).await?;
            if self.is_paused() {
                return all(if unknown { RowOutcome::Unknown } else { RowOutcome::Refused });
            }
            let turn = CallPermit::setting(&self.rate_limiter, urgency, own);
            adapted = turn.adapted();
            match turn.take(self.client.set(&plain, &key)).await {
                Ok(response) => {
                    self.record_response(response.wait).await;
                    self.record_sent(&plain);
                    let skus = plain.iter().map(|row| row.place.sku.as_str());
                    self.retries.record_response(plain.iter().zip(&response.value));
                    for (sku, outcome) in skus.zip(&response.value) {
                        let reason = match outcome {
                            RowOutcome::Held(reason) | RowOutcome::Unclear(reason) => {
                                Some(reason.as_str())
                            }
                            _ => None,
                        };
                        self.metrics.notes.defer(&self.channel.name, sku, reason);
                    }
                    return Ok(with_adapted(&plain, response.value, &adapted));
                }
                Err(PushError::Suspect(reason)) if !unknown => {
                    self.count_failure();
                    self.record_response(Duration::ZERO).await;
                    let alone = rows.len() == 1;
                    return all(if alone {
                        RowOutcome::Failed(reason)
                    } else {
                        RowOutcome::Untouched
                    });
                }
                Err(error) => {
                    self.failed(&error, plain.iter().map(|row| &row.place)).await;
                    unknown |= matches!(error, PushError::Unknown(_))
                        && !planted::has(Bug::UnknownIsRefused);
                    // A refusal proves nothing if an earlier try had no answer.
                    if !unknown {
                        return all(RowOutcome::Refused);
                    }
                }
            }
        }
        Ok(with_adapted(&plain, vec![RowOutcome::Unknown; rows.len()], &adapted))
    }

    /// Sends many rows as one feed, and returns one outcome for each.
    pub(super) async fn feed(
        &self,
        own: &Arc<ChannelLease>,
        rows: &[(QuantityRow, u64)],
    ) -> Result<Vec<RowOutcome>, Lost> {
        let all = |outcome: RowOutcome| Ok(vec![outcome; rows.len()]);
        self.rate_limiter.take(Urgency::Slow).await;
        self.hold(own).await?;
        if self.is_paused() {
            return all(RowOutcome::Refused);
        }
        let key = idempotency_key(&self.channel.name, rows);
        let plain: Vec<QuantityRow> = rows.iter().map(|(row, _)| row.clone()).collect();
        let turn = CallPermit::feeding(&self.rate_limiter, own, self.newest(rows));
        match turn.take(self.client.feed(&plain, &key)).await {
            Ok(response) => {
                self.record_response(Duration::ZERO).await;
                self.rest_feeds(response.wait);
                self.record_sent(&plain);
                // If rows lack an outcome, all are unknown.
                let is_complete = response.value.len() == rows.len();
                if is_complete { Ok(response.value) } else { all(RowOutcome::Unknown) }
            }
            // Channels allow few feeds. Single calls need not wait for the next one.
            Err(PushError::Limited { wait_ms }) => {
                tracing::warn!(channel = self.channel.name, wait_ms, "the channel limits feeds");
                self.count_failure();
                self.rate_limiter.lives();
                self.rest_feeds(Duration::from_millis(wait_ms));
                all(RowOutcome::Refused)
            }
            Err(error) => {
                self.record(&error).await;
                if matches!(error, PushError::Suspect(_)) {
                    // Single calls in the other lane will show which row is at fault.
                    self.rest_feeds(FEED_RETRY_DELAY);
                }
                match error {
                    PushError::Unknown(_) => all(RowOutcome::Unknown),
                    _ => all(RowOutcome::Refused),
                }
            }
        }
    }

    /// Sends no feeds for this time.
    fn rest_feeds(&self, wait: Duration) {
        let mut from = self.feeds_from.lock();
        *from = Instant::now() + wait;
    }

    /// Returns a check that a row is still the newest push of its SKU, as far as this node knows. A feed must not set
    /// an older quantity after a sale was pushed.
    pub(super) fn newest(&self, rows: &[(QuantityRow, u64)]) -> IsNewest {
        let (cluster, channel) = (self.cluster.clone(), self.channel.name.clone());
        let revision = |(row, revision): &(QuantityRow, u64)| (row.place.sku.clone(), *revision);
        let revisions: BTreeMap<String, u64> = rows.iter().map(revision).collect();
        Box::new(move |row| {
            let listing =
                cluster.read_state(|state| state.data().listing(&channel, &row.place.sku));
            let push = listing.and_then(|listing| listing.push.in_flight());
            push.is_some_and(|push| revisions.get(&row.place.sku) == Some(&push.revision))
        })
    }

    /// Records a response: the pause that the channel asks for, and that it accepts our credentials.
    pub(super) async fn record_response(&self, wait: Duration) {
        self.rate_limiter.succeeded(wait);
        self.metrics.notes.set(&self.channel.name, ChannelWork::Pushes, None);
        let resting = self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel
                .and_then(|channel| channel.paused.as_ref())
                .is_some_and(|rest| rest.until.is_some())
        });
        if resting || self.rests.swap(false, Ordering::Relaxed) {
            self.propose_best_effort(Command::Resume {
                channel: self.channel.name.clone(),
                owner: true,
            })
            .await;
        }
    }

    /// Records a failed call for these listings.
    pub(super) async fn failed(
        &self,
        error: &PushError,
        addresses: impl Iterator<Item = &OfferAddress> + Clone,
    ) {
        let is_theirs = matches!(error, PushError::Refused(_) | PushError::Unknown(_))
            && !self.retries.failed(addresses.map(|address| address.sku.as_str()));
        if is_theirs {
            tracing::warn!(channel = self.channel.name, %error, "it fails for some listings");
            let reason = NoteKind::SomePushesFailing.with(error);
            self.metrics.notes.set(&self.channel.name, ChannelWork::Pushes, Some(reason));
            self.count_failure();
            self.rate_limiter.lives();
        } else {
            self.record(error).await;
        }
    }

    async fn record(&self, error: &PushError) {
        tracing::warn!(channel = self.channel.name, %error, "a push needs another try");
        let reason = match error {
            // The pause that follows states the reason for refused credentials.
            PushError::Unauthorised(_) => None,
            PushError::Limited { .. } => Some(NoteKind::PushesLimited.with(error)),
            _ => Some(NoteKind::PushesFailing.with(error)),
        };
        self.metrics.notes.set(&self.channel.name, ChannelWork::Pushes, reason);
        self.count_failure();
        match error {
            PushError::Limited { wait_ms } | PushError::Unavailable { wait_ms } => {
                self.rate_limiter.limited(Duration::from_millis(*wait_ms));
            }
            PushError::Refused(_) | PushError::Suspect(_) | PushError::Unknown(_) => {
                self.rate_limiter.failed();
            }
            PushError::Unauthorised(reason) => {
                self.rate_limiter.refused(Duration::from_millis(UNAUTHORISED_MS));
                self.rests.store(true, Ordering::Relaxed);
                let channel = self.channel.name.clone();
                let reason = without_secrets(reason);
                let cause = format!(
                    "the shop does not accept our credentials: {reason}. They are tried again every 5 \
                     minutes. New ones in a config file are read when the server reloads it; those in the \
                     environment need a restart"
                );
                self.propose_best_effort(Command::Pause {
                    channel,
                    reason: cause,
                    for_ms: Some(UNAUTHORISED_MS),
                })
                .await;
            }
        }
    }

    /// Proposes a command that can be repeated later if this fails.
    async fn propose_best_effort(&self, command: Command) {
        if let Err(error) = self.propose(&command).await {
            tracing::debug!(%error, "that is not agreed on yet");
        }
    }

    fn count_failure(&self) {
        self.metrics.push_failures.get_or_create(&metrics::of(&self.channel.name)).inc();
    }

    /// Returns true if the channel refuses a push when it shows another quantity than expected.
    pub(super) fn compares(&self) -> bool {
        self.cluster.read_state(|state| {
            let channel = state.data().channels.get(&self.channel.name);
            channel.is_some_and(|channel| channel.definition.compares)
        })
    }
}

/// A listing that is pushed or read.
#[derive(Clone)]
pub(super) struct ListingTask {
    pub(super) place: OfferAddress,
    /// The revision of the push; 0 for a reading without one.
    pub(super) revision: u64,
}

impl ListingTask {
    pub(super) fn of(row: &QuantityRow, revision: u64) -> Self {
        Self { place: row.place.clone(), revision }
    }

    /// Sorts a row's result: final outcomes go to the state at once, and the others must be read back.
    pub(super) fn record(
        self,
        result: RowOutcome,
        outcomes: &mut Vec<Outcome>,
        unread: &mut Vec<Self>,
    ) {
        let settled = match result {
            RowOutcome::Confirmed => Settled::Confirmed,
            RowOutcome::Followed { read, quantity } => Settled::Followed { read, quantity },
            RowOutcome::Refused | RowOutcome::Held(_) | RowOutcome::Untouched => Settled::Refused,
            RowOutcome::Failed(reason) => failed(&reason),
            RowOutcome::Stale => {
                // This push is over, so the reading counts as one without a push.
                unread.push(Self { revision: 0, ..self.clone() });
                Settled::Refused
            }
            RowOutcome::Accepted
            | RowOutcome::AcceptedInstead { .. }
            | RowOutcome::Unknown
            | RowOutcome::UnknownInstead { .. }
            | RowOutcome::Unclear(_) => return unread.push(self),
        };
        outcomes.push(self.became(settled));
    }

    pub(super) fn became(self, result: Settled) -> Outcome {
        let Self { place: OfferAddress { sku, listing, .. }, revision } = self;
        Outcome { sku, listing, revision, result }
    }

    pub(super) fn shows(self, shown: Result<i64, String>) -> Outcome {
        self.became(shown.map_or_else(Settled::Failed, Settled::Observed))
    }
}

/// Adds to each unknown outcome the row that was sent, if that was not the intended one.
fn with_adapted(
    rows: &[QuantityRow],
    mut outcomes: Vec<RowOutcome>,
    adapted: &AdaptedRows,
) -> Vec<RowOutcome> {
    let adapted = adapted.lock();
    for (row, outcome) in rows.iter().zip(&mut outcomes) {
        if let RowOutcome::Unknown | RowOutcome::Unclear(_) = outcome
            && let Some(sent) = adapted.get(&row.place.sku)
        {
            *outcome = RowOutcome::UnknownInstead { read: sent.from, quantity: sent.quantity };
        }
    }
    outcomes
}

/// An idempotency key that is the same for the same rows of the same intent, so that the channel recognises a
/// repetition.
fn idempotency_key(channel: &str, rows: &[(QuantityRow, u64)]) -> String {
    let text = format!("{channel}/{rows:?}");
    uuid::Builder::from_custom_bytes(connectors::key(text.as_bytes())).into_uuid().to_string()
}

/// The outcome for a listing that the channel refuses. Its reason goes into the log of Raft, and into backups.
fn failed(reason: &str) -> Settled {
    Settled::Failed(without_secrets(reason).into())
}
