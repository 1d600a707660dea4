//! Audits: comparisons of each channel's own lists with the ledger. `docs/use/audit.md` is the manual.
//!
//! A node runs an audit and commits its findings. The checks only read the state, so a change of them is no change of a rule.
//!
//! | module | holds |
//! | --- | --- |
//! | `listings` | the target of a listing, and whether the ledger controls it |
//! | `masters` | the readings that a request waits for, and a level's difference from its ERP |
//! | `orders` | the comparison of a listed order with the stored one |

mod listings;
mod masters;
mod orders;
mod owned;

use alloc::sync::Arc;

use crate::Reply;
use crate::engine::{Engine, Work};
use crate::limits::{AUDIT_BATCH_MAX, FINDINGS_MAX};
use crate::listing::ListingId;

pub use listings::TargetRange;
pub use records::audit::finding::{
    Defect, Deviation, Finding, FindingSubject, Obstacle, Uncontrolled,
};
pub use records::audit::{
    Audit, AuditEvent, AuditGap, AuditProgress, AuditReport, AuditStep, Audits, Findings,
    MasterReading,
};

/// Drops the least urgent findings beyond the limit. Returns the gap if open ones were among them.
pub fn bound_findings(findings: &mut Findings) -> Option<AuditGap> {
    let mut dropped = 0;
    let rules: [fn(&Finding) -> bool; 3] =
        [|finding| finding.is_repaired, |finding| finding.found < finding.expected, |_| true];
    for may_go in rules {
        let mut surplus = findings.len().saturating_sub(FINDINGS_MAX);
        findings.retain(|_, finding| {
            let goes = surplus > 0 && may_go(finding);
            surplus -= usize::from(goes);
            dropped += u64::from(goes && !finding.is_repaired);
            !goes
        });
    }
    (dropped > 0).then_some(AuditGap::TooManyFindings(dropped))
}

impl Engine {
    /// Records a step of the audit of a channel, or of the ledger if `channel` is `None`.
    pub fn audit_event(
        &mut self,
        work: &mut Work,
        channel: Option<&str>,
        event: AuditEvent,
    ) -> Reply {
        if channel.is_none() && event == AuditEvent::Requested {
            self.data.audits_mut().requested_at = work.stamp.now;
        }
        let (data, now) = (&mut self.data, work.stamp.now);
        let audit = match channel {
            None => &mut data.audits_mut().ledger,
            Some(name) if data.channels.contains_key(name) => {
                data.audits_mut().channels.entry(name.into()).or_default()
            }
            Some(name) => return Reply::Rejected(alloc::format!("there is no channel {name:?}")),
        };
        match event {
            AuditEvent::Requested => (audit.request, audit.touched) = (work.stamp.index, now),
            AuditEvent::Progress(progress) => {
                (audit.progress, audit.touched) = (Some(progress), now);
            }
            AuditEvent::MasterRead(reading) => audit.reading = reading,
            AuditEvent::Findings(changes) => {
                let findings = Arc::make_mut(&mut audit.findings);
                for (subject, finding) in changes {
                    findings.remove(&subject);
                    let finding = if findings.len() < FINDINGS_MAX { finding } else { None };
                    findings.extend(finding.map(|finding| (subject, finding)));
                }
            }
            AuditEvent::Repair(listings) => {
                for (name, class) in listings.into_iter().take(AUDIT_BATCH_MAX) {
                    self.resync_listing(
                        work,
                        &ListingId::parse(channel.unwrap_or_default(), &name),
                        class,
                    );
                }
            }
            // Two nodes may audit at once, and the one that began first may end last.
            AuditEvent::Ended(report)
                if audit.report.as_ref().is_some_and(|last| last.began > report.began) => {}
            AuditEvent::Ended(report) => {
                let (began, is_complete) =
                    (report.began.min(now), report.compared.is_some() && report.gap.is_none());
                (audit.progress, audit.report) =
                    (None, Some(AuditReport { began, ended: now, ..report }));
                // The audit has read all listings, so it counts as a check for drift.
                if is_complete
                    && let Some(channel) = channel.and_then(|name| data.channel_mut(name))
                    && channel.reading.is_none()
                {
                    channel.reconciled = channel.reconciled.max(began);
                }
            }
        }
        Reply::Done
    }
}
