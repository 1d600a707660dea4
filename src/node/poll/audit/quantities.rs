//! Reads the quantities of single listings, and looks again at those that differ from their targets.

use std::collections::BTreeMap;
use std::time::Duration;

use connectors::api::ApiError;
use connectors::lagging::LAG;
use connectors::outcome::{ListingReading, NOT_KNOWN};
use connectors::{OfferAddress, PushError, QuantityApi};
use parsing::catalogue::LookupResult;
use state::Id;
use state::allocation::Exposures;
use state::audit::{AuditGap, AuditStep, Defect, Finding, FindingSubject, Obstacle, TargetRange};
use state::limits::{FEED_KEEP_MS, WINDOW_RETURN_MS};
use state::listing::sku_of;
use tokio::time::{Instant, sleep};

use super::list::ListResult;
use super::run::AuditRun;
use super::suspect::{AuditReading, ReadBy, Suspect, Suspects};
use super::{Auditor, Occasion};
use crate::inbox::RecordStore;
use crate::push::{NO_LOCATION, address};
use crate::replica::cluster_view::ClusterView;

/// Listings that are examined while the replica is locked.
pub(super) const AT_ONCE_MAX: usize = 200;
/// Listings whose first looks are kept in memory together.
const FIRST_READINGS_MAX: usize = 5_000;
/// Failed readings in a row, after which the other listings are not tried.
const FAILURES_MAX: u32 = 3;
/// The time in which a sale reaches the other channels, and a second more.
pub(super) const SALE_WINDOW: Duration =
    Duration::from_millis(state::limits::WINDOW_SALE_MS + 1_000);
/// The least time between two samples of a target, and the time that each further listing adds.
const SAMPLE_MIN: Duration = Duration::from_millis(500);
const SAMPLE_EACH: Duration = Duration::from_micros(500);

/// The readings of some listings; `None` if the channel refuses one of several, and does not say which.
type Readings = Option<Vec<ListingReading>>;

/// Returns true if the finding has a cause other than a push or a sale that may still be in transit.
const fn is_obstructed(finding: &Finding) -> bool {
    !matches!(
        finding.defect,
        Defect::Quantity(Obstacle::Queued | Obstacle::NotApplied | Obstacle::ListDiffers)
            | Defect::Blocked
    )
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// Reads each linked listing that has no verdict yet. Returns those that differ.
    pub(super) async fn first_reading(
        &self,
        run: &mut AuditRun,
        list: &mut ListResult,
    ) -> Suspects {
        let (stock, mut names) = (self.read_state(|state| state.data().stock.clone()), Vec::new());
        for (sku, stock) in stock.iter() {
            let own = stock.listings.keys().filter(|key| key.channel() == self.name);
            names.extend(own.map(|key| key.name(sku)).filter(|name| !run.compared.contains(name)));
            tokio::task::coop::consume_budget().await;
        }
        drop(stock);
        // A listing without a target cannot be wrong.
        for name in names.extract_if(.., |name| self.target(name).is_none()) {
            run.verify(name);
        }
        run.findings.retain(|subject, _| {
            !matches!(subject, FindingSubject::Quantity(name) if self.target(name).is_none())
        });
        self.begin_step(AuditStep::Quantities, names.len());
        let mut suspects = Suspects::new();
        for some in names.chunks(FIRST_READINGS_MAX) {
            let mut read = some.iter().map(|name| (name.clone(), Suspect::default())).collect();
            self.read(run, &mut read).await;
            if read.is_empty() {
                break;
            }
            for (name, suspect) in read {
                self.record_omitted(list, &name, &suspect);
                if suspect.is_right() {
                    run.verify(name);
                } else {
                    suspects.insert(name, suspect);
                }
            }
        }
        suspects
    }

    /// Reads the suspects up to three more times, until each shows its target or has stayed wrong.
    ///
    /// A listing that keeps changing gets no verdict. There is one exception, because sales can hide a small, lasting
    /// difference: the listing counts as wrong if it differs at every reading, and `is_obstructed` holds for at least
    /// two of them.
    pub(super) async fn recheck(&self, run: &mut AuditRun, mut suspects: Suspects) {
        let timeout = if run.occasion == Occasion::Request { SALE_WINDOW } else { LAG };
        if run.occasion == Occasion::Request {
            self.await_polls(&mut suspects).await;
        }
        for (pause, is_last) in [(SALE_WINDOW, false), (timeout, false), (timeout, true)] {
            if suspects.is_empty() {
                return;
            }
            self.begin_step(AuditStep::SecondLook, suspects.len());
            self.follow_targets(&mut suspects, pause / 2).await;
            self.fetch_new_orders(run).await;
            self.follow_targets(&mut suspects, pause / 2).await;
            self.read(run, &mut suspects).await;
            for (name, mut suspect) in std::mem::take(&mut suspects) {
                let finding = self.finding(&name, &suspect);
                suspect.obstructed_readings +=
                    u32::from(finding.as_ref().is_some_and(is_obstructed));
                let is_wrong =
                    suspect.is_wrong_for(timeout) || is_last && suspect.obstructed_readings > 1;
                if suspect.is_right() {
                    run.verify(name);
                } else if !is_wrong
                    || finding
                        .as_ref()
                        .is_some_and(|finding| self.is_on_its_way(&name, &suspect, finding))
                {
                    suspects.insert(name, suspect);
                } else if let Some(finding) = finding {
                    run.findings.insert(FindingSubject::Quantity(name.clone()), finding);
                    run.compared.insert(name);
                }
            }
        }
    }

    /// Returns true if a difference is a push within the service's deadline, or a raise in a queue that moves.
    pub(super) fn is_on_its_way(&self, name: &str, suspect: &Suspect, finding: &Finding) -> bool {
        let (now, shown) = (self.now(), finding.found);
        let is_sent = suspect.last.as_ref().is_some_and(|reading| {
            self.poller.metrics.sent.explains(self.name, name, shown, reading.at)
        });
        let is_pending = self.read_state(|state| {
            let listing = state.data().listing(self.name, name)?;
            if let Some(push) = listing.push.in_flight() {
                return Some(push.fed && now < push.stale.deadline + FEED_KEEP_MS);
            }
            let pushed = state.data().channels.get(self.name)?.pushed;
            let moves = pushed.is_some_and(|at| now < at + WINDOW_RETURN_MS)
                || state.flights().count(self.name) > 0;
            Some(
                moves
                    && listing.is_due()
                    && shown < finding.expected
                    && listing.range.shown() == Some(shown),
            )
        });
        !is_obstructed(finding) && (is_sent || is_pending == Some(true))
    }

    /// Waits while a poll is about to free cancelled units, for the time window of a return at most.
    async fn await_polls(&self, suspects: &mut Suspects) {
        let (began, names) = (self.now(), suspects.keys().cloned().collect::<Vec<_>>());
        for name in names {
            let awaits_poll = || {
                let times = self.now().saturating_sub(WINDOW_RETURN_MS)..=began;
                self.read_state(|state| state.data().awaits_poll(sku_of(&name), &times))
            };
            while awaits_poll() {
                self.follow_targets(suspects, SALE_WINDOW / 2).await;
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Samples the targets of listings for a time.
    async fn follow_targets(&self, suspects: &mut Suspects, time: Duration) {
        let until = Instant::now() + time;
        let pause = SAMPLE_MIN + SAMPLE_EACH * u32::try_from(suspects.len()).unwrap_or(u32::MAX);
        while Instant::now() < until {
            sleep(pause.min(until - Instant::now())).await;
            for (name, suspect) in &mut *suspects {
                if let Some(target) = self.target(name) {
                    suspect.follow(target);
                }
                tokio::task::coop::consume_budget().await;
            }
        }
    }

    pub(super) fn target(&self, name: &str) -> Option<TargetRange> {
        self.read_state(|state| {
            state.data().audit_target(self.name, name, &mut Exposures::default())
        })
    }

    /// Returns true if a reading has the target, but may lag behind a recent push that set another quantity.
    pub(super) fn is_inconclusive(&self, name: &str, shown: i64, target: TargetRange) -> bool {
        let Some(delay) = self.poller.channel.delay() else { return false };
        let listing = self.read_state(|state| state.data().listing(self.name, name));
        let is_recent = |at| Duration::from_millis(self.now().saturating_sub(at)) < delay.deadline;
        target.excess(shown) == 0
            && listing.is_some_and(|listing| {
                listing.push.in_flight().is_none()
                    && listing.push.confirmed().is_some_and(|(_, at)| is_recent(at))
                    && listing.range.shown().is_some_and(|known| target.excess(known) != 0)
            })
    }

    /// The finding by the last look at a listing; `None` if the listing is gone.
    pub(super) fn finding(&self, name: &str, suspect: &Suspect) -> Option<Finding> {
        let (reading, now) = (suspect.last.as_ref()?, self.now());
        let calls_fail = self.poller.metrics.notes.of_calls(self.name, name).is_some();
        self.read_state(|state| {
            let data = state.data();
            let listing = data.listing(self.name, name)?;
            // While calls fail, a push in flight may not have reached the channel.
            let is_undelivered = calls_fail && listing.push.in_flight().is_some();
            let defect = match &reading.shown {
                Ok(_) if reading.is_blocked => Defect::Blocked,
                Ok(_) if suspect.read_by == ReadBy::List => Defect::Quantity(Obstacle::ListDiffers),
                Ok(shown) => Defect::Quantity(match data.obstacle(self.name, name, *shown)? {
                    Obstacle::NotApplied if is_undelivered => Obstacle::Queued,
                    obstacle => obstacle,
                }),
                Err(reason) => Defect::Unreadable(self.reason(reason)),
            };
            Some(Finding {
                sku: Some(sku_of(name).into()),
                label: listing.spec.id.into(),
                found: reading.shown.as_ref().map_or(0, |shown| *shown),
                expected: reading.target.max,
                ..Finding::new(defect, now)
            })
        })
    }

    /// Gives each listing another look, and drops those that get none. An inconclusive look is not recorded.
    pub(super) async fn read(&self, run: &mut AuditRun, suspects: &mut Suspects) {
        let mut unread = std::mem::take(suspects);
        let Some(reader) = self.poller.reader.as_deref() else { return };
        let (mut parts, mut failures) = (self.calls_for(reader, &unread), 0);
        while let Some((mut part, read_by)) = parts.pop()
            && failures < FAILURES_MAX
        {
            if let Err(gap) = self.afford(run.occasion).await {
                return run.record_gap(gap);
            }
            let request = async || {
                let before: Vec<_> = part.iter().map(|address| self.target(&address.sku)).collect();
                let is_blocked = match (part.first(), read_by) {
                    (Some(address), ReadBy::Status) => {
                        self.poller.source.is_blocked(&address.listing).await?
                    }
                    _ => false,
                };
                let shown = match (part.first(), read_by) {
                    _ if is_blocked => Some(vec![Ok(0)]),
                    (Some(address), ReadBy::List) => Some(vec![self.read_listed(address).await?]),
                    _ => self.read_places(reader, &part).await?,
                };
                Ok(shown.map(|shown| (shown.into_iter().zip(before), is_blocked)))
            };
            match self.call(|| Box::pin(request())).await {
                Ok(Some((readings, is_blocked))) => {
                    failures = 0;
                    self.advance(part.len());
                    for (address, (shown, before)) in part.iter().zip(readings) {
                        let target = before.zip(self.target(&address.sku)).map(|(a, b)| a.join(b));
                        let found = unread.remove_entry(address.sku.as_str()).zip(target);
                        let Some(((name, mut suspect), target)) = found else { continue };
                        if !shown.as_ref().is_ok_and(|n| self.is_inconclusive(&name, *n, target)) {
                            let at = Instant::now();
                            suspect.see(AuditReading { shown, is_blocked, target, at });
                        }
                        suspects.insert(name, suspect);
                    }
                }
                Ok(None) => {
                    parts.extend([(part.split_off(part.len() / 2), read_by), (part, read_by)]);
                }
                Err(error) => {
                    failures += 1;
                    run.record_gap(AuditGap::Quantities(self.reason(&error)));
                }
            }
        }
    }

    /// Divides listings into requests.
    fn calls_for(
        &self,
        reader: &dyn QuantityApi,
        all: &Suspects,
    ) -> Vec<(Vec<OfferAddress>, ReadBy)> {
        let (mut parts, mut by_location) = (Vec::new(), BTreeMap::<Id, Vec<_>>::new());
        for (name, suspect) in all {
            let Some(listing) = self.read_state(|state| state.data().listing(self.name, name))
            else {
                continue;
            };
            let address = address(&self.poller.channel, name, listing.spec);
            if suspect.read_by != ReadBy::Quantity {
                parts.push((vec![address], suspect.read_by));
                continue;
            }
            let part = by_location.entry(Id::from(&address.location)).or_default();
            part.push(address);
            if part.len() >= reader.calls().reads_max {
                parts.push((std::mem::take(part), ReadBy::Quantity));
            }
        }
        parts.extend(
            by_location
                .into_values()
                .filter(|batch| !batch.is_empty())
                .map(|batch| (batch, ReadBy::Quantity)),
        );
        parts
    }

    /// Reads the units on sale at one channel location.
    async fn read_places(
        &self,
        reader: &dyn QuantityApi,
        addresses: &[OfferAddress],
    ) -> Result<Readings, ApiError> {
        if reader.calls().located && addresses.iter().any(|address| address.location.is_empty()) {
            return Ok(Some(vec![Err(NO_LOCATION.into()); addresses.len()]));
        }
        match reader.read_each(addresses).await {
            Ok(response) => {
                self.budget.rest(response.wait);
                let on_sale = |(shown, address): (ListingReading, _)| {
                    Ok(shown?.saturating_sub(reader.set_aside(address).unwrap_or(0)))
                };
                Ok(Some(response.value.into_iter().zip(addresses).map(on_sale).collect()))
            }
            Err(PushError::Suspect(reason)) => {
                Ok((addresses.len() == 1).then(|| vec![Err(reason)]))
            }
            Err(PushError::Limited { wait_ms }) => Err(ApiError::Limited { wait_ms }),
            Err(PushError::Unavailable { wait_ms }) => Err(ApiError::Unavailable { wait_ms }),
            Err(PushError::Unauthorised(reason)) => Err(ApiError::unauthorised(reason)),
            Err(PushError::Refused(reason) | PushError::Unknown(reason)) => {
                Err(ApiError::Unreachable(reason))
            }
        }
    }

    /// Reads the quantity that the channel's catalogue has for a listing.
    async fn read_listed(&self, address: &OfferAddress) -> Result<ListingReading, ApiError> {
        let LookupResult::Found(product) = self.poller.source.look_up(&address.listing).await?
        else {
            return Ok(Err(NOT_KNOWN.into()));
        };
        let item = product.items.iter().find(|item| item.spec.id == address.listing);
        Ok(item.and_then(|item| item.quantity).ok_or_else(|| NOT_KNOWN.into()))
    }
}
