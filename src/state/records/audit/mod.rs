//! The progress and the results of audits.
//!
//! An *audit* compares a channel's own lists of orders and listings with the ledger, or checks the
//! ledger's own quantities. A node runs it, and commits its progress and its *findings*, the
//! differences that it saw twice.

pub mod finding;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::movement::Class;

use crate::audit::finding::{Finding, FindingSubject};
use crate::limits::AUDIT_BATCH_MAX;
use crate::{Id, Millis};

/// The audits of the ledger and of all channels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audits {
    /// When the cluster switched to a version with audits. None was due before.
    pub since: Millis,
    /// The audit of the ledger's own levels.
    pub ledger: Audit,
    /// By channel.
    pub channels: BTreeMap<String, Audit>,
    /// The time of the last request. Each master of stock, such as an ERP or a feed, is read again after it.
    #[serde(with = "formats::since_5")]
    pub requested_at: Millis,
}

pub type Findings = BTreeMap<FindingSubject, Finding>;

/// The audits of one channel, or of the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audit {
    /// Log index of the newest request; 0 before the first.
    pub request: u64,
    /// The progress of a running audit.
    pub progress: Option<AuditProgress>,
    /// The time of the last request or progress.
    pub touched: Millis,
    /// The result of the last audit.
    pub report: Option<AuditReport>,
    /// Its findings. Repaired ones stay until the next audit.
    pub findings: Arc<Findings>,
    /// The last requested reading of the stock that the channel is the master of.
    #[serde(with = "formats::since_5")]
    pub reading: MasterReading,
}

/// The outcome of reading a master's stock for a requested audit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MasterReading {
    /// The time of the [request](Audits::requested_at).
    pub requested_at: Millis,
    /// The reason why it failed.
    pub error: Option<String>,
}

/// The steps of an audit, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditStep {
    /// Compares the channel's orders.
    #[default]
    Orders,
    /// Reads the channel's list of listings.
    List,
    /// Reads the quantities that the list did not verify.
    Quantities,
    /// Reads the differing quantities again.
    SecondLook,
    /// Waits for repairs.
    Repair,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditProgress {
    pub step: AuditStep,
    /// The orders or listings that the step has handled.
    pub done: u64,
    /// Their expected number; 0 if it is unknown.
    pub total: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditReport {
    /// The newest [request](Audit::request) before it began.
    pub request: u64,
    pub began: Millis,
    pub ended: Millis,
    /// The time, counted from `began`, that its API calls would take at a tenth of the channel's rate limit.
    pub cost_ms: Millis,
    /// Audits have compared the orders that changed before this time.
    pub orders_until: Option<Millis>,
    /// The orders that it compared.
    pub orders: u64,
    /// The linked listings whose quantity it compared; `None` if it was about orders only.
    pub compared: Option<u64>,
    /// The first reason why it is incomplete.
    pub gap: Option<AuditGap>,
}

/// Why an audit is incomplete. A text is the channel's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditGap {
    /// The orders cannot be read.
    Orders(String),
    /// The list of listings, or some of its rows, cannot be read.
    List(String),
    /// The list omits this number of listings that the channel still sells.
    ListEndsEarly(u64),
    /// The list has older quantities than the listings themselves.
    ListOutdated,
    /// Quantities cannot be read.
    Quantities(String),
    /// The audits' part of the daily rate limit is used up.
    RateLimit,
    /// The number of findings that exceeded the limit.
    TooManyFindings(u64),
}

/// A change of an [`Audit`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditEvent {
    /// A person asks for an audit now.
    Requested,
    /// An audit is running.
    Progress(AuditProgress),
    /// Sets findings. `None` removes one.
    Findings(Vec<(FindingSubject, Option<Finding>)>),
    /// Has listings read and corrected by the usual rules, so a repair overwrites no sale.
    Repair(Vec<(Id, Class)>),
    /// An audit has ended.
    Ended(AuditReport),
    /// The channel's stock was read and committed, or could not be read.
    MasterRead(MasterReading),
}

impl Audits {
    /// The audits of a channel, or of the ledger. Cheap.
    #[must_use]
    pub fn of(&self, channel: Option<&str>) -> Audit {
        let audit = channel.map_or(Some(&self.ledger), |name| self.channels.get(name));
        audit.cloned().unwrap_or_default()
    }
}

impl Audit {
    /// Returns true while a request has no result.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        self.request > self.report.as_ref().map_or(0, |report| report.request)
    }

    /// The findings that are not repaired.
    pub fn open(&self) -> impl Iterator<Item = (&FindingSubject, &Finding)> {
        self.findings.iter().filter(|(_, finding)| !finding.is_repaired)
    }

    /// The events that replace its findings. An open finding keeps the time at which it was first found.
    #[must_use]
    pub fn replace_findings(&self, findings: Findings) -> Vec<AuditEvent> {
        let gone = self.findings.keys().filter(|subject| !findings.contains_key(subject));
        let mut changes: Vec<_> = gone.map(|subject| (subject.clone(), None)).collect();
        for (subject, mut finding) in findings {
            let existing = self.findings.get(&subject);
            finding.since =
                existing.filter(|old| !old.is_repaired).map_or(finding.since, |old| old.since);
            if existing != Some(&finding) {
                changes.push((subject, Some(finding)));
            }
        }
        changes.chunks(AUDIT_BATCH_MAX).map(|some| AuditEvent::Findings(some.to_vec())).collect()
    }
}
