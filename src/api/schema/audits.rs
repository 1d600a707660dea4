//! Audits: comparisons of each channel's own lists with the ledger.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::attention::AttentionItem;
use crate::{OpenEnum, named_enum};

/// Which audits a request is about. That of the ledger is always among them.
#[derive(Clone, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// One channel; all if not given.
    pub channel: Option<String>,
}

/// The state of the audits.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AuditOverview {
    /// The sum of the channels.
    pub verification: Verification,
    /// One for each channel, and last that of the ledger.
    pub audits: Vec<AuditDetails>,
}

/// How many listings are known to be correct. The others are `not_synced`, or were not checked.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct Verification {
    /// The linked listings, and the others that sell.
    pub listings: u64,
    /// Listings that showed their targets in an audit that is not overdue.
    pub verified: u64,
    /// Listings with an open finding.
    pub not_synced: u64,
    /// The hours since the oldest of these audits ended, rounded up.
    pub within_hours: u64,
    /// All of it in a sentence.
    pub text: String,
}

/// The audits of one channel, or of the ledger.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AuditDetails {
    /// Null for the ledger.
    pub channel: Option<String>,
    /// `never` (none has ended yet), `complete`, `incomplete`, `overdue`, or `no_api` for a channel that cannot be audited.
    #[schema(value_type = String)]
    pub status: OpenEnum<AuditStatus>,
    /// True until a requested audit has ended.
    pub requested: bool,
    /// Set while one runs.
    pub progress: Option<AuditProgress>,
    /// When the last one ended.
    pub ended_at: Option<String>,
    /// When the next one is due. Null if audits run only on request.
    pub due_at: Option<String>,
    pub verification: Verification,
    /// The orders that the last one compared.
    pub orders: u64,
    /// Its findings that are open.
    pub open: u64,
    /// Its findings that are repaired.
    pub repaired: u64,
}

impl AuditDetails {
    /// The work of a requested or running audit, in words.
    #[must_use]
    pub fn activity(&self) -> String {
        let Some(AuditProgress { step, done, total }) = &self.progress else {
            return "starting".into();
        };
        let step = match step.known() {
            Some(AuditStep::Orders) => "comparing orders",
            Some(AuditStep::List) => "reading the list",
            Some(AuditStep::Quantities) => "reading quantities",
            Some(AuditStep::SecondLook) => "checking differences again",
            Some(AuditStep::Repair) => "repairing",
            None => step.name(),
        };
        if *total == 0 {
            format!("{step}, {done} so far")
        } else {
            format!("{step}, {done} of {total}")
        }
    }
}

/// The progress of a running audit.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
pub struct AuditProgress {
    /// `orders`, `list`, `quantities`, `second_look` or `repair`.
    #[schema(value_type = String)]
    pub step: OpenEnum<AuditStep>,
    /// The orders or listings that the step has handled.
    pub done: u64,
    /// Their expected number; 0 if it is unknown.
    pub total: u64,
}

/// A finding of the last audit, or the reason why it is incomplete or overdue.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AuditFinding {
    /// True if a later look found no difference. It needs no attention then.
    pub repaired: bool,
    /// The condition, as `/v1/attention` has it.
    pub condition: AttentionItem,
}

named_enum! {
    /// The result of the last audit.
    AuditStatus {
        Never = "never",
        Complete = "complete",
        Incomplete = "incomplete",
        Overdue = "overdue",
        NoApi = "no_api",
    }
}

named_enum! {
    /// The steps of an audit.
    AuditStep {
        Orders = "orders",
        List = "list",
        Quantities = "quantities",
        SecondLook = "second_look",
        Repair = "repair",
    }
}
