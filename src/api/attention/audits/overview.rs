//! The state of each audit, and the numbers of verified listings.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use state::audit::{self, Audit, Defect, FindingSubject, Uncontrolled};
use state::channel::connections::Stage;
use state::limits::{HOUR_MS, MINUTE_MS};
use state::{Id, Millis, State};

use super::masters::{self, DoubtedMaster};
use crate::channels_lacking_orders;
use context::AdminApi;
use node::metrics::AuditCounts;
use node::poll::audit::due_at;
use runtime::clock::{now_ms, rfc3339};
use runtime::text::grouped;
use schema::audits::{
    AuditDetails, AuditOverview, AuditProgress, AuditStatus, AuditStep, Verification,
};

/// The time between two audits of the ledger, and of a channel whose settings this node lacks.
pub(super) const EVERY_MS: Millis = HOUR_MS;
/// How long a due audit may show no progress. A running one commits its progress every 2 minutes.
const SILENT_MS_MAX: Millis = 5 * MINUTE_MS;
/// How long a requested audit may take to begin.
const START_MS_MAX: Millis = MINUTE_MS;
/// How long an audit may run after it is due, beyond the time that the rate limit asks for.
const RUNNING_MS_MAX: Millis = 12 * HOUR_MS;

/// An audit, with the facts about its channel.
pub struct AuditView {
    /// `None` for the ledger.
    pub channel: Option<String>,
    pub(crate) audit: Audit,
    pub status: AuditStatus,
    pub due_at: Option<Millis>,
    pub now: Millis,
    /// The listings that the channel is known to have, apart from the findings.
    known_listings: u64,
    /// True if the channel's orders cannot be read or recorded. Its targets may then include sold units.
    pub(super) lacks_orders: bool,
    /// The names of the listings whose stock differs from its master's, or is withheld; `None` if that is unknown.
    differing: Option<BTreeSet<Id>>,
    /// The masters in doubt. Only the ledger's audit has them.
    pub(super) doubted: Vec<DoubtedMaster>,
}

/// The audits of all channels, and last that of the ledger. Cheap.
#[must_use]
pub fn views(admin: &AdminApi, state: &State) -> Vec<AuditView> {
    let (config, data, now) = (&admin.config, state.data(), now_ms());
    let lacking_orders = channels_lacking_orders(admin, data);
    let doubted = masters::doubted(admin, state, &lacking_orders);
    let differing = masters::differing_listings(data);
    let view = |channel: Option<&str>, every: Millis, since: Millis| {
        let audit = data.audits.of(channel);
        let is_scheduled = every > 0 && data.seeded;
        let due_at =
            is_scheduled.then(|| due_at(&audit, every).unwrap_or(data.audits.since).max(since));
        let (status, channel) = (status(&audit, due_at, now), channel.map(Into::into));
        AuditView {
            channel,
            audit,
            status,
            due_at,
            now,
            known_listings: 0,
            lacks_orders: false,
            differing: None,
            doubted: Vec::new(),
        }
    };
    let channels = data.channels.iter().map(|(name, channel)| {
        let definition = &channel.definition;
        let is_ready = definition.fetches && data.connections.stage(name) == Stage::Done;
        let every = config.channel(name).map_or(EVERY_MS, |channel| channel.poll.audit().0);
        let opened =
            data.connections.by_channel.get(name).map_or(0, |connection| connection.opened);
        let mut view =
            view(Some(name), if is_ready { every } else { 0 }, channel.since.max(opened));
        if !definition.fetches {
            (view.audit, view.status) = (Audit::default(), AuditStatus::NoApi);
        }
        view.lacks_orders = view.audit.report.as_ref().is_some_and(|report| {
            report.orders_until < Some(report.began) || lacking_orders.contains(&name.as_str())
        });
        let (linked, catalogue) = (state.counts(name).listed, state.catalogue_counts(name));
        view.known_listings = match (definition.pushes, definition.shows_on_hand()) {
            (true, _) => linked,
            (false, false) => linked.max(catalogue.listings),
            // Nobody buys by the quantities of an ERP, and its polls compare them.
            (false, true) => 0,
        };
        if view.known_listings > 0 && !doubted.iter().any(|master| master.supplies(data, channel)) {
            view.differing =
                differing.as_ref().map(|all| all.get(name).cloned().unwrap_or_default());
        }
        view
    });
    let mut all: Vec<AuditView> = channels.collect();
    let mut ledger = AuditView { doubted, ..view(None, EVERY_MS, 0) };
    if ledger.status == AuditStatus::Complete && !ledger.doubted.is_empty() {
        ledger.status = AuditStatus::Incomplete;
    }
    all.push(ledger);
    all
}

fn status(audit: &Audit, due_at: Option<Millis>, now: Millis) -> AuditStatus {
    let cost_ms = audit.report.as_ref().map_or(0, |report| report.cost_ms);
    let is_late = |due: Millis| {
        now.saturating_sub(due.max(audit.touched)) > SILENT_MS_MAX
            || now.saturating_sub(due).saturating_sub(cost_ms) > RUNNING_MS_MAX
                && !audit.is_requested()
    };
    let timeout = if audit.progress.is_some() { SILENT_MS_MAX } else { START_MS_MAX };
    match &audit.report {
        _ if audit.is_requested() && audit.touched + timeout < now => AuditStatus::Overdue,
        _ if due_at.is_some_and(is_late) => AuditStatus::Overdue,
        None => AuditStatus::Never,
        Some(report) if report.gap.is_some() => AuditStatus::Incomplete,
        Some(_) => AuditStatus::Complete,
    }
}

pub(crate) fn overview(views: &[AuditView]) -> AuditOverview {
    let (audits, mut sum): (Vec<_>, _) =
        (views.iter().map(AuditView::details).collect(), Verification::default());
    for AuditDetails { verification: one, .. } in &audits {
        sum.listings += one.listings;
        sum.verified += one.verified;
        sum.not_synced += one.not_synced;
        sum.within_hours = sum.within_hours.max(one.within_hours);
    }
    let mut verification = with_text(&sum);
    let lacking = views.iter().filter(|view| view.lacks_orders && view.known_listings > 0);
    let names: Vec<_> = lacking.filter_map(|view| view.channel.as_deref()).collect();
    if !names.is_empty() {
        // Writing to a `String` cannot fail.
        let _ = write!(verification.text, " Orders from {} may be missing.", names.join(", "));
    }
    for master in views.iter().flat_map(|view| &view.doubted) {
        // Writing to a `String` cannot fail.
        let _ = write!(verification.text, " Stock from {} is unconfirmed.", master.name());
    }
    AuditOverview { verification, audits }
}

impl AuditView {
    /// The values of the gauges; `None` for the ledger.
    #[must_use]
    pub fn counts(&self) -> Option<AuditCounts> {
        let Verification { listings, verified, not_synced, .. } = self.verification();
        Some(AuditCounts {
            channel: self.channel.clone()?,
            verified,
            not_synced,
            not_checked: listings - verified - not_synced,
            ended: self.audit.report.as_ref().map_or(0, |report| report.ended),
            is_failing: matches!(self.status, AuditStatus::Overdue | AuditStatus::Incomplete),
        })
    }

    fn verification(&self) -> Verification {
        let (mut wrong, mut unlinked, mut ids) = (0_u64, 0, BTreeSet::new());
        // Findings about quantities come first. A listing with two findings counts once.
        for (subject, finding) in self.audit.open() {
            let is_unlinked = matches!(
                finding.defect,
                Defect::Uncontrolled(
                    Uncontrolled::Unknown | Uncontrolled::Unlinked | Uncontrolled::Untracked
                )
            );
            match subject {
                FindingSubject::Quantity(_) => {
                    ids.insert(&finding.label);
                    wrong += 1;
                }
                FindingSubject::Listing(id) if !ids.contains(id) => {
                    *if is_unlinked { &mut unlinked } else { &mut wrong } += 1;
                }
                _ => {}
            }
        }
        for name in self.differing.iter().flatten() {
            let own = self.audit.findings.get(&FindingSubject::Quantity(name.clone()));
            wrong += u64::from(own.is_none_or(|finding| finding.is_repaired));
        }
        let is_void =
            self.lacks_orders || self.differing.is_none() || self.status == AuditStatus::Overdue;
        let report = if is_void { None } else { self.audit.report.as_ref() };
        let (compared, ended) =
            report.and_then(|report| Some((report.compared?, report.ended))).unwrap_or_default();
        let hours = self.now.saturating_sub(ended).div_ceil(HOUR_MS).max(1);
        with_text(&Verification {
            listings: self.known_listings.max(wrong) + unlinked,
            verified: compared.min(self.known_listings).saturating_sub(wrong),
            not_synced: wrong + unlinked,
            within_hours: if compared > 0 { hours } else { 0 },
            text: String::new(),
        })
    }

    fn details(&self) -> AuditDetails {
        let (audit, report) = (&self.audit, self.audit.report.as_ref());
        let repaired = audit.findings.values().map(|finding| u64::from(finding.is_repaired)).sum();
        AuditDetails {
            channel: self.channel.clone(),
            status: self.status.into(),
            requested: audit.is_requested(),
            progress: if self.now < audit.touched + SILENT_MS_MAX {
                audit.progress.map(progress)
            } else {
                None
            },
            ended_at: report.map(|report| rfc3339(report.ended)),
            due_at: self.due_at.map(rfc3339),
            verification: self.verification(),
            orders: report.map_or(0, |report| report.orders),
            open: audit.open().map(|_| 1).sum(),
            repaired,
        }
    }
}

fn progress(audit::AuditProgress { step, done, total }: audit::AuditProgress) -> AuditProgress {
    let step = match step {
        audit::AuditStep::Orders => AuditStep::Orders,
        audit::AuditStep::List => AuditStep::List,
        audit::AuditStep::Quantities => AuditStep::Quantities,
        audit::AuditStep::SecondLook => AuditStep::SecondLook,
        audit::AuditStep::Repair => AuditStep::Repair,
    };
    AuditProgress { step: step.into(), done, total: if total == 0 { 0 } else { total.max(done) } }
}

fn with_text(verification: &Verification) -> Verification {
    if verification.listings == 0 {
        return Verification { text: "There are no listings to verify.".into(), ..*verification };
    }
    let noun = if verification.listings == 1 { "listing" } else { "listings" };
    let mut text = format!(
        "{} of {} {noun} verified",
        grouped(verification.verified),
        grouped(verification.listings)
    );
    // Writing to a `String` cannot fail.
    let _ = match verification.within_hours {
        0 => Ok(()),
        1 => write!(text, " in the last hour"),
        hours => write!(text, " in the last {hours} hours"),
    };
    let unchecked = verification.listings - verification.verified - verification.not_synced;
    for (count, state) in [(verification.not_synced, "synced"), (unchecked, "checked")] {
        if count > 0 {
            let _ = write!(
                text,
                "; {} {} not {state}",
                grouped(count),
                if count == 1 { "is" } else { "are" }
            );
        }
    }
    Verification { text: text + ".", ..*verification }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A listing that nobody has checked must not pass for a verified one.
    #[test]
    fn the_sentence_accounts_for_each_listing() {
        let text = |listings, verified, not_synced, within_hours| {
            let text = String::new();
            with_text(&Verification { listings, verified, not_synced, within_hours, text }).text
        };
        assert_eq!(
            text(1_210, 1_204, 6, 1),
            "1,204 of 1,210 listings verified in the last hour; 6 are not synced."
        );
        assert_eq!(
            text(9, 8, 0, 3),
            "8 of 9 listings verified in the last 3 hours; 1 is not checked."
        );
        assert_eq!(text(2, 0, 0, 0), "0 of 2 listings verified; 2 are not checked.");
    }

    // A shop that offers its sold units again matches a ledger that lacks the sales.
    #[test]
    fn a_channel_that_lacks_orders_has_no_verified_listing() {
        let view = |name: &str, lacks_orders| {
            let report = audit::AuditReport { compared: Some(2), ..audit::AuditReport::default() };
            AuditView {
                channel: Some(name.into()),
                audit: Audit { report: Some(report), ..Audit::default() },
                status: AuditStatus::Complete,
                due_at: None,
                now: MINUTE_MS,
                known_listings: 2,
                lacks_orders,
                differing: Some(BTreeSet::new()),
                doubted: Vec::new(),
            }
        };
        assert_eq!(
            overview(&[view("ebay", false), view("shop", true)]).verification.text,
            "2 of 4 listings verified in the last hour; 2 are not checked. Orders from shop may be missing."
        );
    }

    // A stuck audit would leave the last result standing. A slow one is no cause for an alarm.
    #[test]
    fn an_audit_is_overdue_unless_it_runs_and_ends() {
        let is_overdue = |touched, now| {
            let audit = Audit { touched, ..Audit::default() };
            status(&audit, Some(HOUR_MS), now) == AuditStatus::Overdue
        };
        assert!(!is_overdue(0, HOUR_MS + MINUTE_MS));
        assert!(is_overdue(0, 2 * HOUR_MS));
        assert!(!is_overdue(2 * HOUR_MS - MINUTE_MS, 2 * HOUR_MS));
        assert!(is_overdue(20 * HOUR_MS - MINUTE_MS, 20 * HOUR_MS));
    }
}
