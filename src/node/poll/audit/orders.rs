//! Compares the orders that a channel lists with the stored ones, and books those that differ.
//!
//! The audit ignores the cursor of the polls and the keys of known deliveries, because either may be the cause.

use std::collections::{BTreeMap, BTreeSet};

use connectors::api::ApiError;
use parsing::poll::PolledRecord;
use parsing::{ParseResult, Parsed};
use state::audit::{AuditGap, AuditStep, Finding, FindingSubject};
use state::command::Fact;
use state::limits::{DAY_MS, FINDINGS_MAX, HOUR_MS, MINUTE_MS, ORDER_KEEP_MS};
use state::order::{OrderId, OrderSet};
use state::{Id, Millis};
use tokio::time::{Instant, sleep};

use super::quantities::SALE_WINDOW;
use super::run::AuditRun;
use super::{Auditor, Occasion, count};
use crate::inbox::RecordStore;
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::poll::CHECK_INTERVAL;
use crate::poll::pages::{PageWalk, content};
use crate::replica::cluster_view::ClusterView;

/// An audit compares all orders since the last one. It reaches further back, for about this many orders and at most this long,
/// because a channel may list an order with an earlier time than polls still ask for.
const REACH_ORDERS: u64 = 500;
const REACH_MS_MAX: Millis = 7 * DAY_MS;
/// The same for a scheduled audit of a channel whose polls need most of its pages.
const SCARCE_REACH_MS_MAX: Millis = 3 * HOUR_MS;
/// Older open orders that one audit fetches, and the open orders of all channels among which it chooses.
const FETCHED_MAX: usize = 10;
const SCANNED_MAX: usize = 2_000;
/// Orders of open findings that one audit or follow-up fetches.
pub(super) const REFETCHED_MAX: usize = 100;

/// Listed orders that differ from the stored ones.
type Differing = BTreeMap<FindingSubject, PolledRecord>;

fn facts(record: &PolledRecord) -> &[Fact] {
    if let ParseResult::Facts(facts) = &record.understood { facts } else { &[] }
}

/// The id of a record's order, and its time of change.
fn order_of(record: &PolledRecord) -> Option<(&str, Millis)> {
    facts(record).iter().find_map(|fact| match fact {
        Fact::Image { order, version, .. } | Fact::Reload { order, version } => {
            Some((order.as_str(), *version))
        }
        _ => None,
    })
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    pub(super) async fn compare_orders(&self, run: &mut AuditRun) -> Result<(), AuditGap> {
        self.begin_step(AuditStep::Orders, 0);
        let (mut differing, mut seen) = (Differing::new(), BTreeSet::new());
        let mut outcome =
            self.list_orders(run, self.orders_since(run), &mut differing, &mut seen).await;
        if outcome.is_ok() {
            run.report.orders_until = Some(run.report.began);
            outcome = self.fetch_open_orders(run, &mut differing, &mut seen).await;
        }
        run.report.orders = count(seen.len());
        run.findings.retain(
            |subject, _| !matches!(subject, FindingSubject::Order(id) if seen.contains(id)),
        );
        // Their webhooks may be on their way.
        self.await_orders(&mut differing).await;
        // Only a requested audit reports orders that the next poll would have found.
        let polled_ms = self.poller.channel.poll.every().0.saturating_add(MINUTE_MS);
        let new_ms = if run.occasion == Occasion::Schedule { polled_ms } else { 0 };
        for record in differing.values() {
            let is_new = order_of(record)
                .is_some_and(|(_, changed)| changed.saturating_add(new_ms) >= run.report.began);
            let finding = if is_new { None } else { self.order_finding(record) };
            run.findings.extend(
                finding.map(|(at, finding)| (at, Finding { is_repaired: true, ..finding })),
            );
        }
        self.redeliver(&differing).await;
        self.await_orders(&mut differing).await;
        run.findings.extend(differing.values().filter_map(|record| self.order_finding(record)));
        outcome
    }

    /// Books the orders that were placed during the audit, because they explain quantities.
    pub(super) async fn fetch_new_orders(&self, run: &mut AuditRun) {
        let (mut differing, mut seen) = (Differing::new(), BTreeSet::new());
        let since = run.report.began.saturating_sub(MINUTE_MS);
        let progress = *self.progress.lock();
        // The comparison of the orders has reported a lasting failure.
        let _ = self.list_orders(run, since, &mut differing, &mut seen).await;
        *self.progress.lock() = progress;
        self.redeliver(&differing).await;
    }

    fn orders_since(&self, run: &AuditRun) -> Millis {
        let (poll, now) = (&self.poller.channel.poll, run.report.began);
        let (connected, stored) = self.read_state(|state| {
            let data = state.data();
            (
                data.channels.get(self.name).map_or(now, |channel| channel.since),
                data.orders.entries().len(),
            )
        });
        let first = connected.saturating_sub(poll.reach.0).max(now.saturating_sub(ORDER_KEEP_MS));
        let reach = now.saturating_sub(first) * REACH_ORDERS / count(stored).max(1);
        let since = run.report.orders_until.unwrap_or(now).saturating_sub(poll.overlap.0);
        let is_scarce = run.occasion != Occasion::Request && self.poller.source.has_scarce_pages();
        let reach_max = if is_scarce { SCARCE_REACH_MS_MAX } else { REACH_MS_MAX };
        since.min(now.saturating_sub(reach.min(reach_max))).max(first)
    }

    async fn list_orders(
        &self,
        run: &AuditRun,
        since: Millis,
        differing: &mut Differing,
        seen: &mut BTreeSet<Id>,
    ) -> Result<(), AuditGap> {
        let (channel, source) = (&self.poller.channel, &self.poller.source);
        let mut pages = PageWalk::default();
        loop {
            self.afford(run.occasion).await?;
            // The changes of an ERP include all its stock, which its polls compare.
            let request = || {
                if channel.kind.is_master() {
                    source.recent_changes(since, pages.page())
                } else {
                    source.changes(since, pages.page())
                }
            };
            let page = if pages.is_first() {
                self.call(request).await
            } else {
                self.call_for_next_page(request).await
            };
            let page = page.map_err(|error| self.gap(&error))?;
            let content = content(&page);
            self.advance(page.records.len());
            for record in page.records {
                let Some((id, changed)) = order_of(&record) else { continue };
                let (id, is_complete) = (Id::from(id), !crate::poll::is_named(&record.understood));
                let record = if is_complete || self.stored_version(&id) >= Some(changed) {
                    Some(record)
                } else {
                    self.fetch_order(run.occasion, &id).await?
                };
                differing.extend(
                    record.and_then(|record| Some((self.order_finding(&record)?.0, record))),
                );
                seen.insert(id);
            }
            if page.next.is_some() && differing.len() > FINDINGS_MAX {
                return Err(AuditGap::TooManyFindings(count(differing.len() - FINDINGS_MAX)));
            }
            if pages.advance(content, page.next).map_err(|reason| self.gap(&reason))? {
                return Ok(());
            }
        }
    }

    /// Fetches the orders of open findings, and some open orders that the list did not reach. Each audit takes others.
    async fn fetch_open_orders(
        &self,
        run: &AuditRun,
        differing: &mut Differing,
        seen: &mut BTreeSet<Id>,
    ) -> Result<(), AuditGap> {
        let mut ids: BTreeSet<Id> = self.read_state(|state| {
            let (index, orders) = (state.order_index(), state.data().orders.entries());
            let start = state::collections::buckets::rank_of(&run.report.began.to_string());
            let ranks =
                index.ranks(OrderSet::Open, Some(start)).chain(index.ranks(OrderSet::Open, None));
            let open = ranks.take(SCANNED_MAX).filter_map(|rank| orders.at_rank(rank));
            let own = open.filter(|(OrderId { channel, id }, order)| {
                channel == self.name && !seen.contains(id) && {
                    let order = order.get();
                    order.previous_number.is_none() && order.erp.is_none()
                }
            });
            own.map(|(OrderId { id, .. }, _)| id.clone()).take(FETCHED_MAX).collect()
        });
        ids.extend(
            run.findings
                .keys()
                .filter_map(|subject| match subject {
                    FindingSubject::Order(id) if !seen.contains(id) => Some(id.clone()),
                    _ => None,
                })
                .take(REFETCHED_MAX),
        );
        for id in ids {
            let record = self.fetch_order(run.occasion, &id).await?;
            differing
                .extend(record.and_then(|record| Some((self.order_finding(&record)?.0, record))));
            seen.insert(id);
            self.advance(1);
        }
        Ok(())
    }

    /// One order; `None` if the channel does not give it out.
    pub(super) async fn fetch_order(
        &self,
        occasion: Occasion,
        id: &str,
    ) -> Result<Option<PolledRecord>, AuditGap> {
        self.afford(occasion).await?;
        match self.call(|| self.poller.source.order(id)).await {
            Err(ApiError::Refused(_) | ApiError::NotFound(_)) => Ok(None),
            response => response.map_err(|error| self.gap(&error)),
        }
    }

    pub(super) fn order_finding(&self, record: &PolledRecord) -> Option<(FindingSubject, Finding)> {
        self.read_state(|state| state.audit_order(self.name, facts(record)))
    }

    fn stored_version(&self, id: &Id) -> Option<Millis> {
        let order_id = OrderId::new(self.name, id.clone());
        self.read_state(|state| Some(state.data().orders.get(&order_id)?.get().version()))
    }

    fn gap(&self, error: &dyn std::fmt::Display) -> AuditGap {
        AuditGap::Orders(self.reason(error))
    }

    /// Drops the orders that come to agree, until none has done so for some seconds.
    async fn await_orders(&self, differing: &mut Differing) {
        let mut until = Instant::now() + SALE_WINDOW;
        while !differing.is_empty() && Instant::now() < until {
            sleep(CHECK_INTERVAL * 2).await;
            let before = differing.len();
            differing.retain(|_, record| self.order_finding(record).is_some());
            until = if differing.len() < before { Instant::now() + SALE_WINDOW } else { until };
        }
    }

    /// Delivers orders under new keys. An order absorbs the facts that it has already.
    async fn redeliver(&self, differing: &Differing) {
        let (intake, now) = (&self.poller.intake, self.now());
        for record in differing.values() {
            let id = order_of(record).map(|(id, _)| format!("audit:{id}@{now}"));
            let parsed = Parsed { id, ..Parsed::new(record.topic, record.understood.clone()) };
            if let WebhookAction::Delivery(delivery, _) =
                deliver(intake.router(), self.name, parsed, &record.raw, now)
                && let Err(error) = intake.keep_in_order(*delivery).await
            {
                return tracing::warn!(channel = self.name, %error, "an audit cannot book an order");
            }
        }
    }
}
