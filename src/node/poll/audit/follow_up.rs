//! Rechecks open findings between two audits, so that a condition ends soon after its cause does.
//!
//! The pusher's record of a listing is no evidence. It only selects the listings that are worth a call: those that have
//! changed, or whose push never ends.

use std::collections::BTreeMap;
use std::time::Duration;

use parsing::catalogue::LookupResult;
use state::allocation::Exposures;
use state::audit::{Defect, FindingSubject, Findings, TargetRange, Uncontrolled};
use state::limits::AUDIT_BATCH_MAX;
use state::links::catalogue::Presence;
use state::order::OrderId;
use state::{Id, Millis, State};
use tokio::time::Instant;

use super::run::AuditRun;
use super::suspect::{Suspect, Suspects};
use super::{Auditor, Occasion, count};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// The least time between two follow-ups. Each finding adds a millisecond.
const PAUSE_MS_MIN: Millis = 3_000;
/// The bounds of the time between two looks at all findings. It grows with their age.
const ALL_MIN: Duration = Duration::from_secs(30);
const ALL_MAX: Duration = Duration::from_secs(900);

/// The things whose change may end a finding.
#[derive(PartialEq, Eq)]
enum Fingerprint {
    /// The target, the pusher's quantity, and when it last had news of the listing.
    Listing(TargetRange, Option<i64>, Millis),
    /// The time of the order's last fact.
    Order(Millis),
    /// The result of the control check on the listing's stored catalogue entry.
    Control(bool),
}

/// The schedule of the follow-ups since the last audit.
pub(super) struct FollowUp {
    since: Instant,
    next: Instant,
    all_at: Instant,
    findings: BTreeMap<FindingSubject, Option<Fingerprint>>,
}

impl FollowUp {
    pub(super) fn new() -> Self {
        let since = Instant::now();
        Self { since, next: since, all_at: since + ALL_MIN, findings: BTreeMap::new() }
    }
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    pub(super) async fn follow_up(&self, schedule: &mut FollowUp) {
        if Instant::now() < schedule.next {
            return;
        }
        let (audit, calls) = (self.committed(), self.budget.calls());
        let is_of_all = schedule.all_at <= Instant::now();
        let mut run =
            AuditRun::new(Occasion::Request, Findings::clone(&audit.findings), self.now());
        let (mut names, mut fetches) = (Vec::new(), 0..super::orders::REFETCHED_MAX);
        for (subject, finding) in
            run.findings.iter_mut().filter(|(_, finding)| !finding.is_repaired)
        {
            let fingerprint = self.read_state(|state| self.fingerprint(state, subject));
            let is_due = is_of_all
                || schedule.findings.get(subject).is_some_and(|other| *other != fingerprint);
            schedule.findings.insert(subject.clone(), fingerprint);
            match subject {
                FindingSubject::Quantity(name) if is_due => names.push(name.clone()),
                FindingSubject::Listing(id) => {
                    // The stored catalogue may be the cause of a wrong link, so only the channel can end that finding.
                    let is_wrong_link = matches!(
                        finding.defect,
                        Defect::Uncontrolled(Uncontrolled::OtherSku | Uncontrolled::OtherLocation)
                    );
                    finding.is_repaired = self
                        .read_state(|state| self.is_controlled(state, id, &finding.defect))
                        && (!is_wrong_link
                            || is_due
                                && fetches.next().is_some()
                                && self.confirms_control(id).await);
                }
                FindingSubject::Order(id) if is_due && fetches.next().is_some() => {
                    if let Ok(Some(record)) = self.fetch_order(Occasion::Request, id).await {
                        finding.is_repaired = self.order_finding(&record).is_none();
                    }
                }
                _ => {}
            }
            tokio::task::coop::consume_budget().await;
        }
        self.recheck_quantities(&mut run, names).await;
        if is_of_all {
            let mut overdue = self.overdue(&run.findings);
            self.read(&mut run, &mut overdue).await;
            overdue.retain(|_, suspect| !suspect.is_right());
            self.recheck(&mut run, overdue).await;
            let age =
                if audit.open().next().is_some() { schedule.since.elapsed() } else { ALL_MIN };
            schedule.all_at = Instant::now() + (age / 2).clamp(ALL_MIN, ALL_MAX);
        }
        let pause =
            PAUSE_MS_MIN + count(run.findings.len()) + self.cost_ms(self.budget.calls() - calls);
        schedule.next = Instant::now() + Duration::from_millis(pause);
        for event in audit.replace_findings(run.findings) {
            self.commit(event).await;
        }
    }

    fn fingerprint(&self, state: &State, subject: &FindingSubject) -> Option<Fingerprint> {
        let data = state.data();
        match subject {
            FindingSubject::Quantity(name) => {
                let target = data.audit_target(self.name, name, &mut Exposures::default())?;
                let listing = data.listing(self.name, name)?;
                Some(Fingerprint::Listing(target, listing.range.shown(), listing.known_at()))
            }
            FindingSubject::Order(id) => Some(Fingerprint::Order(
                data.orders.get(&OrderId::new(self.name, id.clone()))?.get().touched,
            )),
            FindingSubject::Listing(id) => {
                let entry = state.entry_named(self.name, id)?;
                Some(Fingerprint::Control(state.audit_control(self.name, &entry.item).is_none()))
            }
            _ => None,
        }
    }

    /// Returns true if a listing with this defect was linked, corrected or deleted since.
    fn is_controlled(&self, state: &State, id: &Id, defect: &Defect) -> bool {
        let Some(entry) = state.entry_named(self.name, id) else { return false };
        match entry.presence {
            Presence::Listed => state.audit_control(self.name, &entry.item).is_none(),
            Presence::Deleted(_) => *defect != Defect::Uncontrolled(Uncontrolled::Unknown),
            Presence::Unreported => false,
        }
    }

    /// Fetches a listing. Returns false if that fails, or if the ledger does not control it.
    async fn confirms_control(&self, id: &str) -> bool {
        match self.call(|| self.poller.source.look_up(id)).await {
            Ok(LookupResult::Found(product)) => {
                let item = product.items.iter().find(|item| item.spec.id == id);
                item.is_none_or(|item| {
                    self.read_state(|state| state.audit_control(self.name, item).is_none())
                })
            }
            response => response.is_ok(),
        }
    }

    /// The listings whose single push is long overdue, and that have no open finding. The pusher will take it for applied.
    fn overdue(&self, findings: &Findings) -> Suspects {
        let (now, is_on) = (self.now(), self.poller.channel.poll.audit().0 > 0);
        let allowed = self.push_deadline();
        self.read_state(|state| {
            let flights = state.flights().of(self.name).take(AUDIT_BATCH_MAX);
            let overdue = flights.take_while(|(deadline, _)| {
                is_on && Duration::from_millis(now.saturating_sub(*deadline)) > allowed
            });
            let is_new = |name: &Id| {
                let push = state
                    .data()
                    .listing(self.name, name)
                    .and_then(|listing| listing.push.in_flight());
                let finding = findings.get(&FindingSubject::Quantity(name.clone()));
                push.is_some_and(|push| !push.fed)
                    && finding.is_none_or(|finding| finding.is_repaired)
            };
            let names = overdue.map(|(_, name)| Id::from(name)).filter(is_new);
            names.map(|name| (name, Suspect::default())).collect()
        })
    }
}
