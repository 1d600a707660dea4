//! Finds listings that show their targets and cannot be bought.
//!
//! A blocked listing offers 0 to customers, whatever the pusher reads. So it gets the second look and the
//! follow-up of a wrong quantity.

use std::collections::BTreeSet;

use state::Id;
use state::audit::{AuditGap, Defect, FindingSubject};

use super::run::AuditRun;
use super::suspect::{Suspect, Suspects};
use super::{Auditor, Occasion, count};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// Inactive listings without a finding that one audit asks about. A seller's holiday makes all listings inactive.
const ASKED_MAX: usize = 100;

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// Checks that the verified listings sell, if the list marks them as `inactive` or an earlier audit doubted that.
    pub(super) async fn find_blocked(&self, run: &mut AuditRun, inactive: &BTreeSet<Id>) {
        let (last, mut suspects) = (self.committed(), Suspects::new());
        // A listing that was blocked stays a suspect, even if its quantity is right or the list fails.
        for (subject, finding) in last.open() {
            if let FindingSubject::Quantity(name) = subject
                && finding.defect == Defect::Blocked
                && self.withdraw_verdict(run, name)
            {
                run.findings.insert(subject.clone(), finding.clone());
                suspects.insert(name.clone(), Suspect::by_status());
            }
        }
        let mut names = Vec::new();
        for name in inactive {
            if self.withdraw_verdict(run, name) {
                names.push(name.clone());
            }
            tokio::task::coop::consume_budget().await;
        }
        // Rotate the names, so that each audit starts with different listings.
        let first = run.report.began.checked_rem(count(names.len()));
        names.rotate_left(first.and_then(|first| usize::try_from(first).ok()).unwrap_or(0));
        names.truncate(ASKED_MAX);
        for name in names {
            match self.is_blocked(run.occasion, &name).await {
                Ok(true) => drop(suspects.insert(name, Suspect::by_status())),
                Ok(false) => run.verify(name),
                Err(gap) => {
                    run.record_gap(gap);
                    break;
                }
            }
        }
        self.read(run, &mut suspects).await;
        self.recheck(run, suspects).await;
    }

    /// Makes a verified listing unchecked again if it should have units on sale. Returns true if it did.
    fn withdraw_verdict(&self, run: &mut AuditRun, name: &Id) -> bool {
        !run.findings.contains_key(&FindingSubject::Quantity(name.clone()))
            && self.target(name).is_some_and(|target| target.min > 0)
            && run.compared.remove(name)
    }

    async fn is_blocked(&self, occasion: Occasion, name: &str) -> Result<bool, AuditGap> {
        let listing = self.read_state(|state| state.data().listing(self.name, name));
        let Some(id) = listing.map(|listing| listing.spec.id) else { return Ok(false) };
        self.afford(occasion).await?;
        let response = self.call(|| self.poller.source.is_blocked(&id)).await;
        response.map_err(|error| AuditGap::List(self.reason(&error)))
    }
}
