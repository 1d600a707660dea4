//! The page `audit`: how many listings are verified, and the findings of the last audits.

use askama::Template;

use super::{Route, channels};
use crate::filters;
use crate::reply::{Done, Outcome, page};
use crate::visit::Visit;
use client::calls;
use schema::audits::{AuditDetails, AuditFinding, AuditOverview, AuditQuery, AuditStatus};
use schema::page::ListPage;

pub(super) const ROUTES: &[Route] = routes![page "audit" => show, action "audit/start" => start];

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage<'a> {
    visit: &'a Visit,
    overview: AuditOverview,
    findings: ListPage<AuditFinding>,
}

impl AuditPage<'_> {
    /// The class and the words for the state of an audit.
    fn state(audit: &AuditDetails) -> (&'static str, String) {
        let (class, words) = match audit.status.known() {
            Some(AuditStatus::Overdue) => ("warn", "Overdue"),
            _ if audit.requested || audit.progress.is_some() => {
                return ("", format!("Running: {}", audit.activity()));
            }
            Some(AuditStatus::Complete) => ("", "Complete"),
            Some(AuditStatus::Incomplete) => ("warn", "Incomplete"),
            Some(AuditStatus::Never) => ("soft", "Not audited yet"),
            Some(AuditStatus::NoApi) => ("soft", "Not possible without an API"),
            None => ("soft", audit.status.name()),
        };
        (class, words.into())
    }
}

async fn show(visit: &Visit) -> Outcome {
    let mut overview = visit.fetch(calls::list_audits()).await?;
    let shops = channels::in_use(visit).await?;
    let is_used = |name: &String| shops.iter().any(|shop| shop.name == *name);
    overview.audits.retain(|audit| audit.channel.as_ref().is_none_or(is_used));
    let findings = visit.fetch(calls::list_audit_findings()).await?;
    page("Audit", &AuditPage { visit, overview, findings })
}

async fn start(visit: &Visit) -> Outcome {
    let query: AuditQuery = visit.input()?;
    visit.call(calls::start_audits().query(&query)).await?;
    Ok(Done::new("The audit has started.").then(filters::address("audit", &[])).into())
}
