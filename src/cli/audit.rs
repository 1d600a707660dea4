//! `stockraft audit`

use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;

use super::ask::{fetch, fetch_all};
use super::attention::item_lines;
use super::output::{Rows, line, progress, show};
use super::{CommandError, NodeAddress};
use client::{ApiResponse, calls};
use runtime::text::counted;
use schema::audits::{AuditDetails, AuditFinding, AuditOverview, AuditQuery, AuditStatus};

/// The time between two requests for the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// How long the nodes may fail to respond meanwhile, as during a restart.
const OUTAGE_MAX: Duration = Duration::from_secs(30);
/// The least time between two lines of progress, if they do not go to a terminal.
const LOGGED_EVERY: Duration = Duration::from_secs(10);
/// Findings that the table shows.
const SHOWN_MAX: usize = 100;

#[derive(Args)]
pub(super) struct AuditArgs {
    /// The channel to audit. Defaults to all.
    channel: Option<String>,
    /// Show the result of the last audit instead of starting one.
    #[arg(long)]
    last: bool,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Serialize)]
struct AuditResult {
    #[serde(flatten)]
    overview: AuditOverview,
    findings: Vec<ApiResponse<AuditFinding>>,
}

pub(super) async fn run(args: AuditArgs) -> Result<(), CommandError> {
    let AuditArgs { channel, last, target } = args;
    let query = AuditQuery { channel };
    let call = if last { calls::list_audits() } else { calls::start_audits() };
    let mut overview = AuditOverview::clone(&*fetch(&target, call.query(&query)).await?);
    if !last {
        overview = wait(&target, &query, overview).await?;
    }
    let call = calls::list_audit_findings().query(&query);
    let result = AuditResult { overview, findings: fetch_all(&target, call).await?.items };
    show(&target, &result, rows);
    let repaired = result.findings.iter().filter(|finding| finding.repaired).count();
    match u64::try_from(result.findings.len()).unwrap_or(u64::MAX) {
        0 => Ok(()),
        all => Err(CommandError::Operation(format!(
            "the audit found {}; {repaired} repaired",
            counted(all, "problem")
        ))),
    }
}

/// Shows the progress until each requested audit has ended, or is overdue.
async fn wait(
    target: &NodeAddress,
    query: &AuditQuery,
    mut overview: AuditOverview,
) -> Result<AuditOverview, CommandError> {
    let (bar, mut responded_at, mut logged) = (progress(0), Instant::now(), Instant::now());
    let outcome = loop {
        let running = overview
            .audits
            .iter()
            .filter(|details| details.requested && details.status != AuditStatus::Overdue);
        let running: Vec<_> =
            running.map(|details| format!("{}: {}", name(details), details.activity())).collect();
        if running.is_empty() {
            break Ok(overview);
        }
        let message = line(&running.join("; "));
        if !std::io::stderr().is_terminal() && logged.elapsed() >= LOGGED_EVERY {
            logged = Instant::now();
            eprintln!("{message}");
        }
        bar.set_message(message);
        tokio::time::sleep(POLL_INTERVAL).await;
        match fetch(target, calls::list_audits().query(query)).await {
            Ok(newer) => (overview, responded_at) = (AuditOverview::clone(&newer), Instant::now()),
            Err(error) if responded_at.elapsed() > OUTAGE_MAX => break Err(error),
            Err(_) => {}
        }
    };
    bar.finish_and_clear();
    outcome
}

fn name(audit: &AuditDetails) -> &str {
    audit.channel.as_deref().unwrap_or("(ledger)")
}

fn rows(AuditResult { overview, findings }: &AuditResult) -> Rows {
    let header =
        ["channel", "audit", "listings", "verified", "not_synced", "orders", "open", "repaired"];
    let mut rows = vec![super::output::headings(&header)];
    for audit @ AuditDetails { verification, .. } in &overview.audits {
        let numbers = [
            verification.listings,
            verification.verified,
            verification.not_synced,
            audit.orders,
            audit.open,
            audit.repaired,
        ];
        let texts = [name(audit), audit.status.name()].map(line);
        rows.push(texts.into_iter().chain(numbers.map(|number| number.to_string())).collect());
    }
    let mut lines = Vec::new();
    for finding in findings.iter().take(SHOWN_MAX) {
        if finding.repaired {
            lines.push(format!("  Repaired: {}", finding.condition.text));
        } else {
            lines.extend(item_lines(&finding.condition));
        }
    }
    if let more @ 1.. = findings.len().saturating_sub(SHOWN_MAX) {
        lines.push(format!("  And {more} more: stockraft audit --last --output json"));
    }
    lines.push(overview.verification.text.clone());
    rows.push(Vec::new());
    rows.extend(lines.iter().map(|text| vec![line(text)]));
    rows
}
