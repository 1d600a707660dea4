//! The steps of one audit. Orders come first, because a missing one makes the targets wrong.

use std::collections::BTreeSet;
use std::time::Duration;

use connectors::lagging::LAG;
use state::audit::{
    Audit, AuditEvent, AuditGap, AuditProgress, AuditReport, AuditStep, Defect, Finding,
    FindingSubject, Findings, Obstacle, bound_findings,
};
use state::limits::AUDIT_BATCH_MAX;
use state::listing::Class;
use state::{Id, Millis};
use tokio::time::{Instant, sleep};

use super::suspect::{Suspect, Suspects};
use super::{Auditor, Occasion, awaits_masters, count};
use crate::inbox::RecordStore;
use crate::planted::{self, Bug};
use crate::poll::CHECK_INTERVAL;
use crate::replica::cluster_view::ClusterView;

/// The further looks of a scheduled audit at repairs that are under way. They cover a full poll and a late push.
const FURTHER_PAUSES: [Duration; 10] = [Duration::from_secs(60); 10];

/// The results of an audit so far.
pub(super) struct AuditRun {
    pub(super) occasion: Occasion,
    pub(super) report: AuditReport,
    /// Begins with the open findings of the last audit. Each stays unless this audit has examined its subject.
    pub(super) findings: Findings,
    /// The names of the listings with a verdict on their quantity.
    pub(super) compared: BTreeSet<Id>,
}

impl AuditRun {
    pub(super) fn new(occasion: Occasion, findings: Findings, began: Millis) -> Self {
        let report = AuditReport { began, ..AuditReport::default() };
        Self { occasion, report, findings, compared: BTreeSet::new() }
    }

    pub(super) fn record_gap(&mut self, gap: AuditGap) {
        self.report.gap.get_or_insert(gap);
    }

    /// Records that a listing shows its target.
    pub(super) fn verify(&mut self, name: Id) {
        self.findings.remove(&FindingSubject::Quantity(name.clone()));
        self.compared.insert(name);
    }
}

impl Occasion {
    /// The pauses before each look at the repairs.
    fn repair_pauses(self) -> [Duration; 3] {
        match self {
            Self::Request => [2, 4, 9],
            Self::Schedule => [10, 50, 140],
        }
        .map(Duration::from_secs)
    }
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// Audits the channel, and commits the findings. Returns true if the audit was complete. If it was not, and `may_retry`,
    /// it stays in progress.
    pub(super) async fn run(&self, occasion: Occasion, last: &Audit, may_retry: bool) -> bool {
        self.commit(AuditEvent::Progress(AuditProgress::default())).await;
        let open = last.open().map(|(subject, finding)| (subject.clone(), finding.clone()));
        let mut run =
            AuditRun::new(occasion, open.collect(), self.read_state(|state| state.data().now));
        run.report.request = last.request;
        run.report.orders_until = last.report.as_ref().and_then(|report| report.orders_until);
        let calls = self.budget.calls();
        tokio::select! {
            biased;
            () = self.examine(&mut run) => {}
            never = self.publish_progress(occasion) => match never {},
        }
        if let Some(gap) = bound_findings(&mut run.findings) {
            run.record_gap(gap);
        }
        if planted::has(Bug::FindingsAreDropped) {
            run.findings.clear();
        }
        let AuditRun { mut report, findings, .. } = run;
        report.cost_ms = self.cost_ms(self.budget.calls() - calls);
        let is_complete = report.gap.is_none();
        tracing::info!(
            channel = self.name,
            findings = findings.len(),
            is_complete,
            "an audit has ended"
        );
        for event in self.committed().replace_findings(findings) {
            self.commit(event).await;
        }
        if is_complete || !may_retry || report.cost_ms > super::RETRY_MS {
            self.commit(AuditEvent::Ended(report)).await;
        }
        is_complete
    }

    async fn examine(&self, run: &mut AuditRun) {
        if let Err(gap) = Box::pin(self.compare_orders(run)).await {
            run.record_gap(gap);
        }
        let pushes = self.poller.read_channel(|channel| channel.definition.pushes) == Some(true);
        let is_requested = self.is_live() || pushes && run.occasion == Occasion::Request;
        if is_requested && self.poller.reader.is_some() {
            self.await_masters().await;
            Box::pin(self.compare_listings(run)).await;
            Box::pin(self.repair(run)).await;
            run.report.compared = Some(count(run.compared.len()));
        } else {
            run.findings.retain(|subject, _| matches!(subject, FindingSubject::Order(_)));
        }
    }

    /// Waits until the targets follow from the requested readings of the masters.
    async fn await_masters(&self) {
        loop {
            let now = self.now();
            if !self.read_state(|state| awaits_masters(state, now)) {
                return;
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    async fn compare_listings(&self, run: &mut AuditRun) {
        let mut list = self.read_list(run).await;
        self.verify_by_quantity_list(run, &list).await;
        let sample = self.take_sample(run);
        let mut suspects = self.first_reading(run, &mut list).await;
        let mut is_outdated = self.is_outdated(run, &list, &mut suspects).await;
        if !is_outdated {
            self.recheck(run, suspects).await;
            is_outdated = self.is_refuted(run, &list, &sample);
        }
        if is_outdated {
            run.record_gap(AuditGap::ListOutdated);
            run.compared.clear();
            let suspects = self.first_reading(run, &mut list).await;
            self.recheck(run, suspects).await;
        }
        Box::pin(self.find_blocked(run, &list.inactive)).await;
        self.confirm_list(run, list).await;
    }

    /// Has the pusher correct the wrong quantities, and waits a while for the results.
    async fn repair(&self, run: &mut AuditRun) {
        let repairs = run.findings.iter().filter_map(|(subject, finding)| {
            let FindingSubject::Quantity(name) = subject else { return None };
            let needs_person = matches!(
                finding.defect,
                Defect::Quantity(Obstacle::NotUpdated | Obstacle::Undecided) | Defect::Blocked
            );
            // Thousands of repairs must not delay the sales.
            let class =
                if finding.found > finding.expected { Class::Return } else { Class::Adjustment };
            (!needs_person && run.compared.contains(name)).then(|| (name.clone(), class))
        });
        let mut repairs: Vec<_> = repairs.collect();
        for some in repairs.chunks(AUDIT_BATCH_MAX) {
            self.commit(AuditEvent::Repair(some.to_vec())).await;
        }
        let pauses = run.occasion.repair_pauses();
        let further =
            (run.occasion == Occasion::Schedule).then_some(FURTHER_PAUSES).into_iter().flatten();
        for (look, pause) in pauses.into_iter().chain(further).enumerate() {
            if repairs.is_empty() {
                return;
            }
            self.begin_step(AuditStep::Repair, repairs.len());
            sleep(pause).await;
            let read_at = Instant::now();
            let names = repairs.iter().map(|(name, _)| name.clone());
            self.recheck_quantities(run, names.collect()).await;
            repairs.retain(|(name, _)| {
                let finding = run.findings.get(&FindingSubject::Quantity(name.clone()));
                finding.is_some_and(|finding| {
                    !finding.is_repaired
                        && (look + 1 < pauses.len() || self.is_being_raised(name, finding, read_at))
                })
            });
        }
    }

    /// Returns true if a quantity is too low only until a poll ends, or the service applies a push.
    fn is_being_raised(&self, name: &str, finding: &Finding, read_at: Instant) -> bool {
        let is_waiting =
            matches!(finding.defect, Defect::Quantity(Obstacle::AwaitsOrder | Obstacle::Queued));
        // The sent pushes lack those without a response, and those of other nodes.
        let listing = self.read_state(|state| state.data().listing(self.name, name));
        let may_lag = listing.is_some_and(|listing| {
            let age = Duration::from_millis(self.now().saturating_sub(listing.known_at()));
            listing.push.in_flight().is_some() || age < LAG
        });
        finding.found < finding.expected
            && (is_waiting
                || may_lag && finding.defect == Defect::Quantity(Obstacle::NotApplied)
                || self.poller.metrics.sent.explains(self.name, name, finding.found, read_at))
    }

    /// The time within which the channel must show a push.
    pub(super) fn push_deadline(&self) -> Duration {
        self.poller.channel.delay().map_or(LAG, |delay| delay.deadline)
    }

    /// Returns true if a listing has shown this quantity beyond the deadline of a push. A repetition gets no new deadline.
    fn is_ignored(&self, name: &str, shown: i64) -> bool {
        self.poller.metrics.notes.not_shown_for(self.name, name, shown) >= self.push_deadline()
    }

    /// Reads listings with an open finding once, and brings each finding up to date. No call is spent on a listing whose
    /// update still waits to be sent.
    pub(super) async fn recheck_quantities(&self, run: &mut AuditRun, names: Vec<Id>) {
        let mut suspects = Suspects::new();
        for name in names {
            let subject = FindingSubject::Quantity(name.clone());
            let Some(finding) = run.findings.get_mut(&subject) else { continue };
            let obstacle =
                self.read_state(|state| state.data().obstacle(self.name, &name, finding.found));
            match (obstacle, &mut finding.defect) {
                (None, _) => finding.is_repaired = true,
                (_, Defect::Quantity(Obstacle::ListDiffers)) => {
                    suspects.insert(name, Suspect::by_list());
                }
                (_, Defect::Blocked) => drop(suspects.insert(name, Suspect::by_status())),
                (Some(Obstacle::Queued), Defect::Quantity(obstacle)) => {
                    *obstacle = Obstacle::Queued;
                }
                _ => drop(suspects.insert(name, Suspect::default())),
            }
        }
        self.read(run, &mut suspects).await;
        suspects.retain(|_, suspect| suspect.last.is_some());
        for (name, suspect) in suspects {
            let newer = self.finding(&name, &suspect);
            let is_on_its_way = newer.as_ref().is_some_and(|newer| {
                self.is_on_its_way(&name, &suspect, newer) && !self.is_ignored(&name, newer.found)
            });
            let Some(finding) = run.findings.get_mut(&FindingSubject::Quantity(name)) else {
                continue;
            };
            let was_queued = finding.defect == Defect::Quantity(Obstacle::Queued);
            match newer.filter(|_| !suspect.is_right()) {
                // The update has left the queue, and the service has its whole deadline to show it.
                Some(newer) if was_queued && is_on_its_way => {
                    (finding.found, finding.expected) = (newer.found, newer.expected);
                }
                Some(newer) => *finding = newer,
                None => finding.is_repaired = true,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use connectors::PushError;
    use parking_lot::Mutex;
    use state::Command;
    use state::allocation::Policy;
    use state::channel::Definition;
    use state::command::{ListingSpec, StockCount};
    use state::ledger::MovementKind;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::fakes::{CHANNEL, FakeCluster, FakeShop};
    use crate::poll::audit::budget::CallBudget;
    use crate::poll::audit::list::ListResult;

    /// A cluster whose channel of this kind lists 4 mugs.
    fn listing_mugs(kind: &str) -> (FakeCluster, config::ChannelConfig) {
        let node = FakeCluster::new(1_900_000_000_000);
        let definition = Definition { home: Some(1), ..Definition::new(kind, "main") };
        node.apply(Command::PutChannel { name: CHANNEL.into(), definition });
        let policy = Policy { sku: "*".into(), ..Policy::default() };
        node.apply(Command::PutPolicies { policies: vec![policy], replaces: None });
        let spec = ListingSpec { id: "MUG".into(), ..ListingSpec::default() };
        node.apply(Command::List(vec![("MUG".into(), CHANNEL.into(), spec)]));
        count_mugs(&node, 4);
        tokio::spawn(node.clone().tick());
        (node, toml::from_str(&format!("name = \"shop\"\nkind = \"{kind}\"")).unwrap())
    }

    fn count_mugs(node: &FakeCluster, units: i64) {
        let mut counted = node.movement(MovementKind::Adjustment, "MUG", 0);
        counted.count = Some(StockCount { units, index: u64::MAX });
        node.record(&[counted]);
    }

    // A listing at 0 would count as verified, by a reading from before its push.
    #[tokio::test(start_paused = true)]
    async fn a_lagging_reading_does_not_verify_a_raise_that_is_stuck() {
        let ((node, channel), shop) = (listing_mugs("walmart"), FakeShop::with(250, 0));
        shop.lock().stock.set("MUG", 4);
        let pushing = CancellationToken::new();
        node.start_pusher(channel.clone(), Box::new(shop.clone()), pushing.clone());
        sleep(Duration::from_secs(10)).await;
        count_mugs(&node, 0);
        sleep(Duration::from_secs(10)).await;
        pushing.cancel();
        sleep(Duration::from_secs(10)).await;
        count_mugs(&node, 4);

        let lagging = FakeShop::with(250, 0);
        lagging.lock().stock.set("MUG", 4);
        let (mut poller, _inbox) = node.poller(channel, Box::new(shop.clone()));
        poller.reader = Some(Box::new(lagging.clone()));
        let (lists, progress) = (Mutex::default(), Mutex::default());
        let budget = Arc::new(CallBudget::new());
        let auditor = Auditor { poller: &poller, name: CHANNEL, lists: &lists, budget, progress };
        let mut run = AuditRun::new(Occasion::Schedule, Findings::new(), node.now());
        let suspects = auditor.first_reading(&mut run, &mut ListResult::default()).await;
        assert_eq!(suspects.len(), 1, "it is verified");

        let subject = FindingSubject::Quantity("MUG".into());
        let unreadable = Finding::new(Defect::Unreadable("500".into()), node.now());
        let open = Findings::from([(subject.clone(), unreadable)]);
        let mut follow_up = AuditRun::new(Occasion::Request, open, node.now());
        auditor.recheck_quantities(&mut follow_up, vec!["MUG".into()]).await;
        assert!(!follow_up.findings[&subject].is_repaired, "an open finding has ended");

        let catch_up = async {
            sleep(Duration::from_secs(60)).await;
            lagging.lock().stock.set("MUG", 0);
        };
        tokio::join!(Box::pin(auditor.recheck(&mut run, suspects)), catch_up);
        let finding = &run.findings[&subject];
        assert_eq!((finding.found, finding.expected), (0, 4));
    }

    // The end of an outage would raise a second alert, about a push that the shop got a moment ago or not at all.
    #[tokio::test(start_paused = true)]
    async fn a_push_after_an_outage_gets_the_whole_deadline() {
        for is_in_flight in [false, true] {
            Box::pin(audit_after_an_outage(is_in_flight)).await;
        }
    }

    async fn audit_after_an_outage(is_in_flight: bool) {
        let ((node, channel), shop) = (listing_mugs("amazon"), FakeShop::with(250, 0));
        let deadline = channel.delay().unwrap().deadline;
        shop.lock().stock.set("MUG", 4);
        node.start_pusher(channel.clone(), Box::new(shop.clone()), CancellationToken::new());
        sleep(Duration::from_secs(10)).await;
        shop.lock().faults = vec![PushError::Refused("503".into()); 1_000];
        count_mugs(&node, 2);
        sleep(2 * deadline).await;
        if is_in_flight {
            // The next push gets no response, and the pusher cannot read its result.
            shop.lock().stalls = true;
            shop.lock().unreadable.insert("MUG".into());
            sleep(Duration::from_secs(35)).await;
        }

        let reader = FakeShop::with(250, 0);
        reader.lock().stock.set("MUG", 4);
        let (mut poller, _inbox) = node.poller(channel, Box::new(shop.clone()));
        poller.reader = Some(Box::new(reader));
        let (lists, progress) = (Mutex::default(), Mutex::default());
        let budget = Arc::new(CallBudget::new());
        let auditor = Auditor { poller: &poller, name: CHANNEL, lists: &lists, budget, progress };
        let mut run = AuditRun::new(Occasion::Request, Findings::new(), node.now());
        let suspects = auditor.first_reading(&mut run, &mut ListResult::default()).await;
        Box::pin(auditor.recheck(&mut run, suspects)).await;
        let subject = FindingSubject::Quantity("MUG".into());
        assert_eq!(run.findings[&subject].defect, Defect::Quantity(Obstacle::Queued));

        // The shop accepts pushes again, and never shows them.
        shop.lock().faults.clear();
        shop.lock().unreadable.clear();
        shop.lock().forgets = true;
        for (pause, obstacle) in
            [(deadline / 2, Obstacle::Queued), (deadline, Obstacle::NotApplied)]
        {
            sleep(pause).await;
            auditor.recheck_quantities(&mut run, vec!["MUG".into()]).await;
            assert_eq!(run.findings[&subject].defect, Defect::Quantity(obstacle));
        }
    }

    // The audit would blame the shop for a raise that is late, or that one reading lacks.
    #[tokio::test(start_paused = true)]
    async fn a_scheduled_audit_awaits_a_late_raise_and_its_reading() {
        let ((node, channel), shop) = (listing_mugs("shopify"), FakeShop::with(250, 0));
        shop.lock().stock.set("MUG", 3);
        let (mut poller, _inbox) = node.poller(channel.clone(), Box::new(shop.clone()));
        poller.reader = Some(Box::new(shop.clone()));
        let (lists, progress) = (Mutex::default(), Mutex::default());
        let budget = Arc::new(CallBudget::new());
        let auditor = Auditor { poller: &poller, name: CHANNEL, lists: &lists, budget, progress };
        let subject = FindingSubject::Quantity("MUG".into());
        let queued = Finding::new(Defect::Quantity(Obstacle::Queued), node.now());
        let mut run = AuditRun::new(Occasion::Schedule, Findings::new(), node.now());
        run.findings.insert(subject.clone(), Finding { found: 3, expected: 4, ..queued });
        run.compared.insert("MUG".into());

        // The raise is still queued at the look after 200 seconds. The next look reads the old quantity.
        let raise = async {
            sleep(Duration::from_secs(210)).await;
            node.start_pusher(channel, Box::new(shop.clone()), CancellationToken::new());
            for (pause, shown) in [(45, 3), (15, 4)] {
                sleep(Duration::from_secs(pause)).await;
                shop.lock().stock.set("MUG", shown);
            }
        };
        tokio::join!(Box::pin(auditor.repair(&mut run)), raise);
        assert!(run.findings[&subject].is_repaired, "{:?}", run.findings);
    }
}
