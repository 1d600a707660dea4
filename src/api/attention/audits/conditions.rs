//! Findings as conditions.

use std::collections::BTreeMap;

use state::audit::{AuditGap, Defect, Deviation, Finding, FindingSubject, Obstacle, Uncontrolled};
use state::limits::PAID_WITHIN_MS;
use state::{Data, Millis};

use super::masters::DoubtedMaster;
use super::overview::AuditView;
use crate::findings::Findings;
use crate::items::{named, product};
use schema::audits::AuditStatus;
use schema::conditions::{Code, Condition};
use state::links::names::ItemId;

/// How long a quantity may wait for an order before a person must look: twice the longest time that a channel takes to list one.
const AWAITS_ORDER_MS_MAX: Millis = 2 * PAID_WITHIN_MS;

/// A finding with its audit.
pub(super) struct LocatedFinding<'a> {
    view: &'a AuditView,
    subject: &'a FindingSubject,
    pub(super) finding: &'a Finding,
}

pub(super) fn located(view: &AuditView) -> impl Iterator<Item = LocatedFinding<'_>> {
    view.audit.findings.iter().map(move |(subject, finding)| LocatedFinding {
        view,
        subject,
        finding,
    })
}

/// Lists the open findings, and the audits that are overdue or incomplete.
pub(crate) fn list(found: &mut Findings, data: &Data, views: &[AuditView]) {
    let mut by_fix = BTreeMap::<_, Vec<_>>::new();
    for view in views {
        if let Some(condition) = of_audit(view) {
            found.add(condition);
        }
        let open = located(view).filter(|finding| !finding.finding.is_repaired);
        for one in open.filter(|finding| !finding.needs_no_item(data)) {
            by_fix
                .entry((one.code(), view.channel.as_deref(), one.obstacle().0))
                .or_default()
                .push(one);
        }
    }
    for ((code, ..), all) in by_fix {
        found.add_many(code, all.len(), all, LocatedFinding::key, |finding| {
            Some(finding.condition(data))
        });
    }
}

/// Returns true if the last audit has a gap.
pub(crate) fn is_incomplete(view: &AuditView) -> bool {
    view.audit.report.as_ref().is_some_and(|report| report.gap.is_some())
}

/// The reasons why an audit cannot verify all listings. Missing orders and masters in doubt raise no alert here,
/// because their causes do.
pub(super) fn shortcomings(view: &AuditView) -> Vec<Condition> {
    let channel = view.channel.as_deref().unwrap_or_default();
    let own = of_audit(view)
        .or_else(|| view.lacks_orders.then(|| Condition::audit_awaits_orders(channel)));
    own.into_iter().chain(view.doubted.iter().map(DoubtedMaster::condition)).collect()
}

/// The condition of an audit that is overdue or incomplete.
fn of_audit(view: &AuditView) -> Option<Condition> {
    let channel = view.channel.as_deref().unwrap_or_default();
    if view.status == AuditStatus::Overdue {
        return Some(
            Condition::audit_overdue(channel).since(view.due_at.filter(|at| *at < view.now)),
        );
    }
    let report = view.audit.report.as_ref()?;
    let condition = match report.gap.clone()? {
        AuditGap::Orders(reason) => Condition::audit_lacks_orders(channel).reason(reason),
        AuditGap::List(reason) => Condition::audit_lacks_list(channel).reason(reason),
        AuditGap::Quantities(reason) => Condition::audit_lacks_quantities(channel).reason(reason),
        AuditGap::ListEndsEarly(listings) => Condition::audit_list_short(channel, listings),
        AuditGap::ListOutdated => Condition::audit_list_outdated(channel),
        AuditGap::RateLimit => Condition::audit_limited(channel),
        AuditGap::TooManyFindings(more) => Condition::audit_overflow(channel, more),
    };
    Some(condition.since(report.ended))
}

/// The name of an obstacle in the API, and the advice for it.
const fn advice(obstacle: Obstacle) -> (&'static str, &'static str) {
    match obstacle {
        Obstacle::NotUpdated => {
            ("not_updated", "The shop is paused or only watched. Resume its updates, or go live.")
        }
        Obstacle::Undecided => ("undecided", "Count the stock, or say which side is right."),
        Obstacle::Refused => ("refused", "The shop refuses the quantity. Fix the listing there."),
        Obstacle::SecondWriter => {
            ("second_writer", "Switch off the stock sync of other apps in the shop.")
        }
        Obstacle::AwaitsOrder => (
            "awaits_order",
            "A shop shows a change whose order it has not listed. Check the listing's history there.",
        ),
        Obstacle::AwaitsRoom => (
            "awaits_room",
            "Other listings of the product or its bundles may still sell the units. Fix or limit those.",
        ),
        Obstacle::Queued => {
            ("queued", "Its update waits. Check the shop's connection and its rate limit.")
        }
        Obstacle::NotApplied => (
            "not_applied",
            "The shop has not applied the update. If this lasts, set the quantity there, and look for errors on the listing.",
        ),
        Obstacle::ListDiffers => (
            "list_differs",
            "Updates do not reach the quantity that the shop lists. Check the listing's link, and any cache of the shop.",
        ),
    }
}

/// The name of a deviation in the API, and the advice for it.
const fn master_advice(deviation: Deviation) -> (&'static str, &'static str) {
    match deviation {
        Deviation::Rejected => (
            "rejected",
            "That number was rejected here. Count the product in the ERP, or accept the ERP's number.",
        ),
        Deviation::Written => (
            "written",
            "The stock was changed here, and the next report replaces that. Make the change there too, or undo it here.",
        ),
        Deviation::Undecided => advice(Obstacle::Undecided),
    }
}

impl LocatedFinding<'_> {
    /// Returns true if a person chose the cause, or if it has a condition that does not wait for an audit.
    fn needs_no_item(&self, data: &Data) -> bool {
        match (&self.finding.defect, &self.view.channel, self.subject) {
            (
                Defect::Uncontrolled(Uncontrolled::OtherSku),
                Some(channel),
                FindingSubject::Listing(id),
            ) => {
                let entry = data.catalogues.entries.get(&ItemId::new(channel.as_str(), id.clone()));
                entry.is_some_and(|entry| entry.get().needs_person())
            }
            (defect, ..) => matches!(defect, Defect::SellsAtZero | Defect::MasterDiffers(_)),
        }
    }

    pub(super) fn code(&self) -> Code {
        let Finding { defect, found, expected, since, .. } = self.finding;
        match defect {
            Defect::Quantity(Obstacle::AwaitsOrder)
                if self.view.now.saturating_sub(*since) < AWAITS_ORDER_MS_MAX =>
            {
                Code::QuantityAwaitsOrder
            }
            // The cause has a condition of its own, with its own severity.
            Defect::Quantity(Obstacle::NotUpdated | Obstacle::Undecided) => {
                Code::QuantityNotUpdated
            }
            Defect::Quantity(_) if found > expected => Code::QuantityTooHigh,
            Defect::Quantity(_) => Code::QuantityTooLow,
            Defect::Blocked => Code::ListingBlocked,
            Defect::Unreadable(_) => Code::QuantityUnreadable,
            Defect::Uncontrolled(Uncontrolled::Unknown) => Code::ListingUnknown,
            Defect::Uncontrolled(Uncontrolled::Unlinked) => Code::ListingUnlinked,
            Defect::Uncontrolled(Uncontrolled::Untracked) => Code::ListingUntracked,
            Defect::Uncontrolled(Uncontrolled::OtherSku) => Code::ListingOtherSku,
            Defect::Uncontrolled(Uncontrolled::OtherLocation) => Code::ListingOtherLocation,
            Defect::SellsAtZero => Code::ListingSellsAtZero,
            Defect::OrderMissing => Code::OrderMissing,
            Defect::OrderDiffers => Code::OrderDiffers,
            Defect::CommittedDiffers => Code::CommittedDiffers,
            Defect::FreeDiffers => Code::FreeDiffers,
            Defect::MasterDiffers(_) => Code::MasterDiffers,
            Defect::NegativeOnHand => Code::NegativeOnHand,
            Defect::SharesDiffer => Code::SharesDiffer,
            Defect::HoldDiffers => Code::HoldDiffers,
        }
    }

    /// The name of a wrong quantity's cause, and the advice for it.
    const fn obstacle(&self) -> (&'static str, &'static str) {
        match &self.finding.defect {
            Defect::Quantity(reason) => advice(*reason),
            Defect::MasterDiffers(deviation) => master_advice(*deviation),
            _ => ("", ""),
        }
    }

    fn key(&self) -> String {
        let channel = self.view.channel.as_deref().unwrap_or_default();
        match self.subject {
            FindingSubject::Quantity(name) => {
                format!("{channel}/{}", name.replace(char::is_control, "/"))
            }
            FindingSubject::Listing(id) | FindingSubject::Order(id) => format!("{channel}/{id}"),
            FindingSubject::OnHand(sku, location) => format!("/on_hand/{sku}/{location}"),
            FindingSubject::Committed(sku, location) => format!("/committed/{sku}/{location}"),
            FindingSubject::Free(sku, location) => format!("/free/{sku}/{location}"),
            FindingSubject::Master(sku, location) => format!("/master/{sku}/{location}"),
            FindingSubject::Shares(sku) => format!("/shares/{sku}"),
        }
    }

    pub(super) fn condition(&self, data: &Data) -> Condition {
        let Finding { defect, sku, label, found, expected, since, .. } = self.finding;
        let (code, channel) = (self.code(), self.view.channel.as_deref().unwrap_or_default());
        let title = || {
            let entry = data.catalogues.entries.get(&ItemId::new(channel, label.clone()))?.get();
            entry.item.description.name.filter(|name| !name.is_empty()).as_deref().map(named)
        };
        let goods = sku.as_ref().map(|sku| product(data, sku));
        let (goods, location) = match self.subject {
            FindingSubject::Listing(_) => (goods.or_else(title), None),
            FindingSubject::OnHand(_, at)
            | FindingSubject::Committed(_, at)
            | FindingSubject::Master(_, at)
            | FindingSubject::Free(_, at) => (goods, Some(at)),
            FindingSubject::Quantity(_) | FindingSubject::Order(_) | FindingSubject::Shares(_) => {
                (goods, None)
            }
        };
        let (cause, advice) = self.obstacle();
        let all = [
            ("channel", channel.into()),
            ("product", goods.unwrap_or_default()),
            ("listing", named(label)),
            ("number", named(label)),
            ("master", named(label)),
            ("location", location.map(|at| named(at)).unwrap_or_default()),
            ("found", found.to_string()),
            ("expected", expected.to_string()),
            ("cause", cause.into()),
            ("advice", advice.into()),
        ];
        let own = all.into_iter().filter(|(name, _)| code.spec().parameters.contains(name));
        let mut condition =
            Condition::new(code, own.map(|(name, value)| (name.into(), value)).collect());
        condition.subject.sku = sku.as_deref().map(Into::into);
        condition.subject.location = location.map(ToString::to_string);
        match (self.subject, defect) {
            (FindingSubject::Order(id), _) => condition.order(channel, id),
            (_, Defect::Unreadable(reason)) => condition.reason(reason.clone()),
            _ => condition,
        }
        .keyed(self.key())
        .since(*since)
    }
}
