//! The audit of the ledger's own levels: none has fewer than 0 units on hand, each commits the units of its open orders,
//! each agrees with its master, and the shares of a split SKU add up.
//!
//! The leader runs it. It is here and not in `node`, because it reads the history on a thread of its own, as requests do.

use std::time::Duration;

use cluster::Role;
use state::audit::{
    AuditEvent, AuditProgress, AuditReport, AuditStep, Defect, Deviation, Finding, FindingSubject,
    Findings, bound_findings,
};
use state::channel::connections::Stage;
use state::ledger::MovementKind;
use state::limits::{MINUTE_MS, WALKED_SKUS_MAX};
use state::order::OrderSet;
use state::{Command, Data, Id};
use tokio::time::sleep;

use super::feeds;
use super::overview::EVERY_MS;
use context::{AdminApi, Problem};
use inventory::stock::shortfalls::order_line;
use node::poll::audit::{awaits_masters, due_at};
use node::replica::history::{History, HistoryError};
use runtime::clock::now_ms;
use tokio::time::Instant;

/// How often the leader checks whether an audit is due.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The time between the two looks of an audit, and the least between two looks at its open findings.
const RECHECK_DELAY: Duration = Duration::from_secs(3);
/// The pause after a recheck of open findings is at least this many times as long as the recheck, which bounds its CPU
/// use.
const RECHECK_PAUSE_FACTOR: u32 = 100;
/// Movements of one SKU that are searched for sales without an order.
const MOVEMENTS_MAX: usize = 10_000;
/// The time for which an ERP may reserve units for an order that the ledger does not count, before that is a finding.
const COPIED_WITHIN_MS: u64 = 15 * MINUTE_MS;

/// Audits the ledger while this node leads.
pub(crate) async fn run(admin: &AdminApi) {
    let mut follow_up_at = Instant::now();
    loop {
        sleep(CHECK_INTERVAL).await;
        if admin.raft.status().role == Role::Leader
            && admin.read().state().data().seeded
            && let Err(problem) = step(admin, &mut follow_up_at).await
        {
            tracing::warn!(?problem, "the ledger could not be audited");
            sleep(RECHECK_DELAY * 10).await;
        }
    }
}

/// Runs an audit if one is due, or else looks at the open findings.
async fn step(admin: &AdminApi, follow_up_at: &mut Instant) -> Result<(), Problem> {
    let (audit, since, must_wait) = {
        let replica = admin.read();
        let audits = &replica.state().data().audits;
        (audits.of(None), audits.since, awaits_masters(replica.state(), now_ms()))
    };
    if must_wait {
        if audit.progress.is_none() {
            let progress = AuditProgress { step: AuditStep::Quantities, done: 0, total: 0 };
            let event = AuditEvent::Progress(progress);
            admin.change(&Command::Audit { channel: None, event }).await?;
        }
        return Ok(());
    }
    let (now, began) = (now_ms(), Instant::now());
    let is_due =
        audit.is_requested() || due_at(&audit, EVERY_MS).unwrap_or(since + MINUTE_MS) <= now;
    if !is_due && (began < *follow_up_at || audit.open().next().is_none()) {
        return Ok(());
    }
    let mut findings = collect_findings(admin).await?;
    *follow_up_at = Instant::now() + RECHECK_DELAY.max(began.elapsed() * RECHECK_PAUSE_FACTOR);
    if !is_due {
        findings.retain(|subject, _| audit.findings.contains_key(subject));
        for (subject, finding) in audit.findings.iter().filter(|(_, finding)| finding.is_repaired) {
            findings.entry(subject.clone()).or_insert_with(|| finding.clone());
        }
    } else if !findings.is_empty() {
        sleep(RECHECK_DELAY).await;
        let first = std::mem::replace(&mut findings, collect_findings(admin).await?);
        findings.retain(|subject, _| first.contains_key(subject));
        repair_shares(admin, &mut findings).await?;
    }
    let gap = bound_findings(&mut findings);
    let began = now.max(audit.report.as_ref().map_or(0, |last| last.began));
    let report = AuditReport { request: audit.request, began, gap, ..AuditReport::default() };
    let ended = is_due.then_some(AuditEvent::Ended(report));
    for event in audit.replace_findings(findings).into_iter().chain(ended) {
        admin.change(&Command::Audit { channel: None, event }).await?;
    }
    Ok(())
}

/// Rebalances the SKUs with wrong shares. That is safe, because raises still wait for the lowerings.
async fn repair_shares(admin: &AdminApi, findings: &mut Findings) -> Result<(), Problem> {
    let mut wrong: Vec<(&Id, &mut Finding)> = Vec::new();
    for (subject, finding) in findings {
        if let FindingSubject::Shares(sku) = subject {
            wrong.push((sku, finding));
        }
    }
    for some in wrong.chunks_mut(WALKED_SKUS_MAX) {
        let skus = some.iter().map(|(sku, _)| sku.to_string()).collect();
        admin.change(&Command::Rebalance(Some(skus))).await?;
        admin.barrier().await?;
        for (sku, finding) in some {
            finding.is_repaired = admin.read().state().data().audit_shares(sku).is_none();
        }
    }
    Ok(())
}

async fn collect_findings(admin: &AdminApi) -> Result<Findings, Problem> {
    // The index of orders is no part of a frozen state, and must be of the same moment as the levels.
    let (data, open, history) = {
        let replica = admin.read();
        let open: Vec<u64> = replica.state().order_index().ranks(OrderSet::Open, None).collect();
        (replica.state().data().clone(), open, replica.history())
    };
    let found = runtime::task::blocking(move || -> Result<Findings, HistoryError> {
        let mut findings = compare(&data, &open, &history)?;
        findings.extend(compare_with_masters(&data, &history)?);
        Ok(findings)
    });
    found.await?.map_err(|error| Problem::internal(error.to_string()))
}

fn compare(data: &Data, open: &[u64], history: &History) -> Result<Findings, HistoryError> {
    let (ordered, mut findings, now) = (data.ordered_units(open), Findings::new(), now_ms());
    // The shipments of a new shop may come before its opening count.
    let is_connecting =
        data.connections.by_channel.values().any(|connection| connection.stage < Stage::Done);
    for (sku, stock) in data.stock.iter().filter(|(sku, _)| !data.is_stockless(sku)) {
        if data.is_split(sku)
            && let Some(finding) = data.audit_shares(sku)
        {
            findings.insert(FindingSubject::Shares(sku.clone()), finding);
        }
        for (location, level) in stock.levels.iter() {
            let finding = |defect, found, expected| Finding {
                sku: Some(sku.clone()),
                found,
                expected,
                ..Finding::new(defect, now)
            };
            if level.on_hand < 0
                && (level.is_counted || !is_connecting && !data.shows_new_stock(stock))
            {
                let subject = FindingSubject::OnHand(sku.clone(), location.clone());
                findings.insert(subject, finding(Defect::NegativeOnHand, level.on_hand, 0));
            }
            if let Some(erp) = level.erp.as_deref()
                && erp.unexplained_since.is_some_and(|since| since + COPIED_WITHIN_MS <= now)
                // All demand in a master is rightly off sale.
                && data.master_of(sku, &location).is_none()
                // A difference on hand is a drift.
                && level.compared_with(&erp.channel).is_none_or(|comparison| comparison.on_hand >= level.on_hand)
            {
                let (subject, free) =
                    (FindingSubject::Free(sku.clone(), location.clone()), erp.free.units.floor());
                findings
                    .insert(subject, finding(Defect::FreeDiffers, free, free + erp.unexplained()));
            }
            let (key, committed) = ((sku.clone(), location), level.committed);
            let ordered = ordered.get(&key).copied().unwrap_or_default();
            // A sale of a part of a unit may have no movement.
            let (surplus, ordered) = ((level.exact_committed() - ordered).floor(), ordered.floor());
            if surplus < 0
                || surplus > 0 && !is_sold_directly(data, history, &key, committed, ordered)?
            {
                let subject = FindingSubject::Committed(key.0, key.1);
                findings.insert(subject, finding(Defect::CommittedDiffers, committed, ordered));
            }
        }
    }
    Ok(findings)
}

/// The levels that differ from their ERP or their feed. Nothing but its readings can change a mirror.
fn compare_with_masters(data: &Data, history: &History) -> Result<Findings, HistoryError> {
    let (mut findings, now) = (Findings::new(), now_ms());
    let on_hand = |sku: &Id, at: &Id| data.level(sku, at).unwrap_or_default().on_hand;
    let mut add = |master: &Id, sku: &Id, location: &Id, deviation: Deviation, expected: i64| {
        let finding = Finding {
            sku: Some(sku.clone()),
            label: master.clone(),
            found: on_hand(sku, location),
            expected,
            ..Finding::new(Defect::MasterDiffers(deviation), now)
        };
        findings.insert(FindingSubject::Master(sku.clone(), location.clone()), finding);
    };
    for level in feeds::differing(data, history)? {
        let expected = on_hand(&level.sku, &level.location) - level.surplus;
        add(&level.feed, &level.sku, &level.location, Deviation::Written, expected);
    }
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            if let Some(compared) = &level.compared
                && let Some((deviation, expected)) = data.audit_erp_level(sku, &location, &level)
            {
                add(&compared.channel, sku, &location, deviation, expected);
            }
        }
    }
    Ok(findings)
}

/// Returns true if sales without an order, such as those through the API, can explain the committed units beyond
/// `ordered`. The search goes back only to the last time that the level had no committed units.
fn is_sold_directly(
    data: &Data,
    history: &History,
    (sku, location): &(Id, Id),
    mut committed: i64,
    ordered: i64,
) -> Result<bool, HistoryError> {
    let mut unexplained = committed - ordered;
    let newest = data.stock.get(sku).map_or(0, |stock| stock.newest);
    for line in history.of_sku(sku, newest).take(MOVEMENTS_MAX) {
        let (_, movement, _) = line?;
        let units = if movement.location == *location { movement.quantity } else { 0 };
        match movement.kind {
            MovementKind::Sale => {
                committed -= units;
                unexplained -= if order_line(data, &movement).is_none() { units } else { 0 };
            }
            MovementKind::Cancellation | MovementKind::Fulfilment => committed += units,
            _ => {}
        }
        if unexplained <= 0 || committed <= 0 {
            return Ok(unexplained <= 0);
        }
    }
    // Older movements may explain them.
    Ok(true)
}
