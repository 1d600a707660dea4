//! The one status of a shop, and the conditions behind it.

use super::gets_orders;
use crate::filters::counted;
use crate::views::attention::ITEMS_MAX;
use schema::attention::{AttentionGroup, AttentionItem, AttentionKind, AttentionList};
use schema::channels::ChannelDetails;
use schema::conditions::folds::CALL_FAULTS;
use schema::conditions::{Code, Severity};

/// Conditions of one code that a shop's page has.
const CONDITIONS_MAX: usize = 3;

pub(crate) struct ShopStatus {
    pub(crate) shop: ChannelDetails,
    /// The class of its pill.
    pub(crate) tone: &'static str,
    pub(crate) label: String,
    /// True if its quantities may differ from the stock.
    pub(crate) is_out_of_sync: bool,
    /// The first condition of each code that needs a person.
    pub(super) alerts: Vec<AttentionItem>,
    /// The conditions that repeat an alert, end with one, are handled automatically or are hidden.
    pub(super) details: Vec<AttentionItem>,
    /// Progress and explanations.
    pub(super) notes: Vec<AttentionItem>,
}

impl ShopStatus {
    pub(crate) fn new(shop: ChannelDetails, list: &AttentionList) -> Self {
        let mut alerts = Vec::<AttentionItem>::new();
        let (mut details, mut notes) = (Vec::new(), Vec::new());
        let mut items = shop.conditions.clone();
        items.extend(list.further_items(&shop));
        for item in first_conditions(&items).cloned() {
            let is_repeated = alerts.iter().any(|alert| alert.code == item.code);
            // This note has the ERP's own ids. The tab Locations shows the mapping by name.
            let has_ids = item.code == Code::ErpLocations;
            if is_repeated || has_ids || item.hidden.is_some() || is_folded(&item, list) {
                details.push(item);
            } else if item.severity == Severity::Info {
                notes.push(item);
            } else {
                alerts.push(item);
            }
        }
        let problem = sync_problem(&shop);
        let is_out_of_sync = problem.is_some();
        let (tone, label) = problem.unwrap_or_else(|| working_status(&shop, alerts.len()));
        Self { shop, tone, label, is_out_of_sync, alerts, details, notes }
    }
}

/// The first conditions of each code. Refused listings have a section of their own.
pub(super) fn first_conditions(items: &[AttentionItem]) -> impl Iterator<Item = &AttentionItem> {
    let codes = items.chunk_by(|one, next| one.code == next.code);
    codes
        .flat_map(|same| same.iter().take(CONDITIONS_MAX))
        .filter(|item| item.code != Code::PushRefused)
}

/// Returns true if Needs attention lists a shop's conditions of this code, but asks nobody to act on them.
fn is_folded(item: &AttentionItem, list: &AttentionList) -> bool {
    let listed = list.groups.iter().flat_map(|group| &group.items);
    let mut same =
        listed.filter(|other| other.code == item.code && other.channel == item.channel).peekable();
    // A full group with fewer alerts than items omits only conditions that need nobody.
    let omits_it = |group: &AttentionGroup| {
        group.items.len() >= ITEMS_MAX
            && group.total < group.items.len()
            && group.items.iter().any(|other| other.code == item.code)
    };
    // Failed calls are folded into `shop_failing`, which a shop's page omits.
    CALL_FAULTS.iter().all(|code| item.code != *code)
        && (same.peek().is_some() || list.groups.iter().any(omits_it))
        && same.all(|other| other.severity == Severity::Info)
}

/// The tone and the label of a shop whose quantities may be wrong.
fn sync_problem(shop: &ChannelDetails) -> Option<(&'static str, String)> {
    let outage = shop.conditions.iter().find(|item| item.is_of(AttentionKind::ShopDown));
    let is_unreachable = matches!(
        outage.and_then(|item| item.code.known()),
        Some(Code::PollsFailing | Code::PushesFailing)
    );
    let is_wrong = |item: &AttentionItem| item.sku.is_some() && item.severity == Severity::Critical;
    if shop.listings_left.is_some() {
        Some(("warn", "being removed".into()))
    } else if shop.paused.is_some() {
        Some(("bad", "not updated, keeps selling".into()))
    } else if is_unreachable {
        Some(("bad", "cannot be reached".into()))
    } else if outage.is_some() {
        Some(("bad", "out of date".into()))
    } else if !shop.definition.pushes {
        None
    } else if shop.definition.shadow {
        Some(("warn", "watching only".into()))
    } else if shop.failing > 0 {
        Some(("bad", format!("refuses {}", counted(shop.failing, "listing"))))
    } else {
        shop.conditions.iter().any(is_wrong).then(|| ("bad", "out of date".into()))
    }
}

/// The tone and the label of any other shop. It is green only without alerts.
fn working_status(shop: &ChannelDetails, alerts: usize) -> (&'static str, String) {
    let pending = shop.backlog + shop.in_flight;
    if alerts > 0 {
        let closed = if shop.closed.is_some() { "closed, " } else { "" };
        ("warn", format!("{closed}{}", counted(alerts, "problem")))
    } else if !shop.definition.pushes {
        let label = if gets_orders(shop) { "gets delivery orders" } else { "read-only" };
        ("", label.into())
    } else if pending > 0 {
        ("", format!("{} pending", counted(pending, "update")))
    } else if shop.closed.is_some() {
        ("warn", "closed".into())
    } else {
        ("good", "up to date".into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A shop would count a problem that Needs attention does not show, because other shops fill the list.
    #[test]
    fn a_condition_stays_folded_beyond_the_end_of_the_list() {
        let item = |channel: &str, severity: Severity| AttentionItem {
            code: Code::ListingUntracked.into(),
            channel: Some(channel.into()),
            severity: severity.into(),
            ..AttentionItem::default()
        };
        for (severity, listed, total, expected) in [
            (Severity::Info, ITEMS_MAX, 0, true),
            (Severity::Info, 1, 0, false),
            (Severity::Warning, ITEMS_MAX, ITEMS_MAX + 1, false),
        ] {
            let group = AttentionGroup {
                kind: AttentionKind::Uncontrolled.into(),
                title: String::new(),
                urgent: false,
                command: String::new(),
                total,
                items: vec![item("outlet", severity); listed],
            };
            let list = AttentionList { groups: vec![group], ..AttentionList::default() };
            assert_eq!(is_folded(&item("retail", Severity::Warning), &list), expected);
        }
    }
}
