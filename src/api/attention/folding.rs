//! Applies the [tables of folds](schema::conditions::folds) to the items of a list.
//!
//! A folded item keeps its code and its group, so programs still find it. It gets the severity `info`, and `part_of`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use state::Millis;
use state::limits::{DAY_MS, MINUTE_MS};
use state::notices::attention::NodeErrorSubject;

use crate::audits;
use context::AdminApi;
use runtime::clock::{now_ms, parse_rfc3339};
use schema::attention::{AttentionItem, AttentionKind};
use schema::conditions::folds::{FOLDS, OUTAGE, SHARED_OBSTACLES};
use schema::conditions::{Code, Condition, Severity};

/// The time between two looks for outages.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long before an outage is noticed its first symptom may arise.
const NOTICED_WITHIN_MS: Millis = 6 * MINUTE_MS;
/// How long after an outage its symptoms are status. By then, each kind of work was tried again.
const CATCH_UP_MS: Millis = 70 * MINUTE_MS;

/// The times of failures that no condition has, by channel.
#[derive(Clone, Default)]
pub(super) struct FailureTimes {
    /// The latest outage, for a day.
    outages: BTreeMap<String, RangeInclusive<Millis>>,
    /// Since when each audit was incomplete. A condition has only the time of the last try.
    audit_gaps: BTreeMap<String, Millis>,
}

/// Records the times of failures. They follow from the committed state, so all running nodes have the same.
pub(super) async fn watch_failures(admin: &AdminApi) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let (now, failing) = (now_ms(), failing_channels(admin));
        let views = audits::overview::views(admin, admin.read().state());
        let incomplete = views.into_iter().filter(audits::conditions::is_incomplete);
        let incomplete: Vec<_> = incomplete.filter_map(|view| view.channel).collect();
        let cache = super::cache(admin);
        let mut failures = cache.failures.lock();
        let FailureTimes { outages, audit_gaps } = &mut *failures;
        for name in failing {
            // A shop that fails now and then must not keep an old symptom quiet.
            let current = outages.get(&name).filter(|times| now < times.end() + NOTICED_WITHIN_MS);
            let began = current.map_or(now, |times| *times.start());
            outages.insert(name, began..=now);
        }
        outages.retain(|_, times| now < times.end() + DAY_MS);
        audit_gaps.retain(|name, _| incomplete.contains(name));
        for name in incomplete {
            audit_gaps.entry(name).or_insert(now);
        }
    }
}

fn failing_channels(admin: &AdminApi) -> Vec<String> {
    let (status, replica) = (admin.raft.status(), admin.read());
    let data = replica.state().data();
    let nodes = status.members.iter().filter(|peer| peer.reachable);
    let errors = nodes.filter_map(|peer| data.attention.errors.get(&peer.member.id)).flatten();
    let mut names = Vec::new();
    for error in errors {
        if let NodeErrorSubject::Calls(name) = &error.subject {
            names.push(name.clone());
        }
    }
    for (name, channel) in &data.channels {
        if channel.paused.as_ref().and_then(|paused| paused.until) > Some(now_ms()) {
            names.push(name.clone());
        }
    }
    names
}

/// The conditions that have the same fix, if their code [merges](Code::merges).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FixKey {
    code: Code,
    channel: Option<String>,
    /// The parameter `cause` of a wrong quantity, or empty.
    obstacle: String,
}

impl FixKey {
    pub(super) fn of(condition: &Condition) -> Self {
        let obstacle = condition.parameters.get("cause").cloned().unwrap_or_default();
        Self { code: condition.code, channel: condition.subject.channel.clone(), obstacle }
    }

    fn of_item(code: Code, item: &AttentionItem) -> Self {
        let obstacle = item.parameters.get("cause").cloned().unwrap_or_default();
        Self { code, channel: item.channel.clone(), obstacle }
    }
}

/// Returns true if two conditions merge into one item.
pub(super) fn has_same_fix(one: &AttentionItem, other: &AttentionItem) -> bool {
    one.code == other.code
        && one.code.known().is_some_and(|code| {
            code.merges() && FixKey::of_item(code, one) == FixKey::of_item(code, other)
        })
}

/// The item that stands for the conditions of one key.
struct Head {
    id: String,
    is_hidden: bool,
    /// True if the node handles all these conditions without a person.
    is_status: bool,
}

/// The heads of a list.
pub(super) struct Folding(BTreeMap<FixKey, Head>);

/// Returns true if the node still tries again, or catches up after an outage.
fn is_status(key: &FixKey, item: &AttentionItem, failures: &FailureTimes, now: Millis) -> bool {
    let channel = key.channel.as_deref().unwrap_or_default();
    let is_gap = item.is_of(AttentionKind::Audit) && key.code != Code::AuditOverdue;
    // A node dates its own condition a moment after it arises.
    let dated = item.since.as_ref().and_then(|since| parse_rfc3339(since).ok()).unwrap_or(now);
    let first_gap = if is_gap { failures.audit_gaps.get(channel) } else { None };
    let since = first_gap.map_or(dated, |first| dated.min(*first));
    let follows = |outage: &RangeInclusive<Millis>| {
        // An overdue audit is dated from the time when it was due. The next try of an incomplete one may be hours away.
        (key.code == Code::AuditOverdue || since + NOTICED_WITHIN_MS >= *outage.start())
            && (if is_gap { dated } else { now }) < outage.end() + CATCH_UP_MS
    };
    let patience = key.code.patience_minutes(&key.obstacle);
    patience.is_some_and(|minutes| now < since + minutes * MINUTE_MS)
        || OUTAGE.covers(key.code, &key.obstacle)
            && failures.outages.get(channel).is_some_and(follows)
}

impl Folding {
    pub(super) fn new(
        items: &[(Code, AttentionItem)],
        failures: &FailureTimes,
        now: Millis,
    ) -> Self {
        // A listing that was not dismissed takes the place of those that were. A snooze is about the whole item.
        let mut ordered: Vec<_> = items.iter().collect();
        ordered.sort_by_key(|(_, item)| {
            item.hidden.as_ref().is_some_and(|hiding| hiding.until.is_none())
        });
        let mut heads = BTreeMap::<FixKey, Head>::new();
        for (code, item) in ordered {
            let key = FixKey::of_item(*code, item);
            let is_status = is_status(&key, item, failures, now);
            let head = || Head { id: item.id.clone(), is_hidden: item.hidden.is_some(), is_status };
            heads.entry(key).or_insert_with(head).is_status &= is_status;
        }
        Self(heads)
    }

    /// The direct cause of a symptom. Hiding a cause silences nothing that is more severe.
    fn cause(&self, symptom: &FixKey) -> Option<&FixKey> {
        let is_shared = SHARED_OBSTACLES.contains(&symptom.obstacle.as_str());
        let folds = FOLDS.iter().filter(|fold| fold.covers(symptom.code, &symptom.obstacle));
        let found = folds.flat_map(|fold| fold.causes).find_map(|code| {
            let first = FixKey { code: *code, channel: None, obstacle: String::new() };
            self.0.range(first..).take_while(|(key, _)| key.code == *code).find(|(key, head)| {
                (is_shared || key.channel.is_none() || key.channel == symptom.channel)
                    && !head.is_status
                    && (!head.is_hidden || code.spec().severity <= symptom.code.spec().severity)
            })
        });
        found.map(|(key, _)| key)
    }

    /// The head of the item that holds the conditions of a key.
    fn root(&self, key: &FixKey) -> Option<&Head> {
        let chain = std::iter::successors(Some(key), |key| self.cause(key));
        self.0.get(chain.take(FOLDS.len()).last()?)
    }

    /// Folds the items. `sizes` counts the conditions that merge and are not hidden, also those without an item.
    pub(super) fn apply(
        &self,
        items: &mut [(Code, AttentionItem)],
        sizes: &BTreeMap<FixKey, usize>,
    ) {
        let mut held = BTreeMap::<&str, (usize, Severity)>::new();
        for (key, size) in sizes {
            let Some(root) = self.root(key) else { continue };
            let (count, worst) = held.entry(root.id.as_str()).or_insert((0, Severity::Info));
            *count += size;
            *worst = key.code.spec().severity.min(*worst);
        }
        for (code, item) in items {
            let merges = code.merges() && item.hidden.is_none();
            if let Some(&(count, worst)) = held.get(item.id.as_str()) {
                item.parts = count.saturating_sub(usize::from(merges));
                item.severity = worst.min(code.spec().severity).into();
            }
            if merges && let Some(root) = self.root(&FixKey::of_item(*code, item)) {
                item.part_of = (root.id != item.id).then(|| root.id.clone());
                if root.is_status || item.part_of.is_some() {
                    item.severity = Severity::Info.into();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use schema::Named as _;
    use schema::attention::AttentionList;
    use state::Data;
    use state::notices::attention::HiddenUntil;

    use super::super::findings::Findings;
    use super::super::items;
    use super::*;

    const NOW: Millis = 1_000 * MINUTE_MS;

    /// Findings whose conditions began 100 minutes ago.
    fn findings(data: &Data, conditions: &[Condition]) -> Findings {
        let mut found = Findings::new(5, data);
        found.now = NOW;
        for condition in conditions {
            found.add(condition.clone().since(NOW - 100 * MINUTE_MS));
        }
        found
    }

    fn alerts(list: &AttentionList) -> Vec<&str> {
        let all = list.groups.iter().flat_map(|group| &group.items);
        let codes: Vec<_> = all
            .filter(|item| item.severity != Severity::Info)
            .map(|item| item.code.name())
            .collect();
        assert_eq!(list.total, codes.len());
        codes
    }

    // Each detector notices an outage, and its end, at another time. Each change of the item would be a mail.
    #[test]
    fn an_outage_is_one_item_from_start_to_end() {
        let all = [
            Condition::pushes_stalled("shop", 1, "MUG"),
            Condition::polls_failing("shop", ""),
            Condition::credentials_refused("shop"),
            Condition::catalogue_failing("shop", ""),
            Condition::audit_lacks_orders("shop"),
        ];
        let mut data = Data::default();
        for stage in [&all[..1], &all[..2], &all[..], &all[2..]] {
            let list = findings(&data, stage).into_list();
            assert_eq!(alerts(&list), ["shop_failing"]);
            assert_eq!(
                list.groups.iter().map(|group| group.items.len()).sum::<usize>(),
                stage.len() + 1
            );
            let shown = list.by_fix();
            assert_eq!(shown.groups.len(), 1);
            assert_eq!(shown.groups[0].items[0].id, "shop_down/shop/shop_failing");
            assert_eq!(shown.groups[0].items[0].inside.len(), stage.len() - 1);
        }
        // Symptoms that are older than the outage have another cause.
        for (began, expected) in [(NOW - 100 * MINUTE_MS, 0), (NOW - MINUTE_MS, 2)] {
            let mut found = findings(&data, &all[3..]);
            found.failures.outages.insert("shop".into(), began..=NOW);
            assert_eq!(alerts(&found.into_list()).len(), expected);
        }
        let key = items::key(&findings(&data, &all).into_list().groups[0].items[0]);
        data.attention.hidden.insert(key, HiddenUntil::Time(Millis::MAX));
        assert_eq!(alerts(&findings(&data, &all).into_list()).len(), 0);
    }

    // The listings of one shop must neither be an alert each, nor displace the alert of another shop.
    #[test]
    fn listings_are_one_item_for_each_shop_and_fix() {
        let mut all = vec![Condition::listings_unlinked("a", 3, ""), Condition::pushes_late("a")];
        all.extend(
            ["S", "M", "L"].map(|size| Condition::listing_unlinked("a", "", size).keyed(size)),
        );
        all.push(Condition::quantity_too_high("b", "MUG", 1, 5, 4, "refused", "Fix it."));
        let mut found = findings(&Data::default(), &all);
        for shop in ["a", "b"] {
            let make = |number: usize| Some(Condition::push_refused(shop, number, "", ""));
            found.add_many(
                Code::PushRefused,
                100,
                0..100,
                |number: &usize| format!("{shop}/{number}"),
                make,
            );
        }
        let list = found.into_list();
        assert_eq!(alerts(&list), ["push_refused", "push_refused", "listings_unlinked"]);
        let shown = list.by_fix();
        let parts: Vec<_> =
            shown.groups.iter().flat_map(|group| &group.items).map(|item| item.parts).collect();
        assert_eq!((parts, shown.status.len()), (vec![99, 100, 3], 1));
    }

    // A shop that confirms other pushes would offer sold units for hours, unreported. One lost call needs no person.
    #[test]
    fn retried_work_is_an_alert_once_it_lasts() {
        let all = [Condition::pushes_behind("shop", 1, "MUG"), Condition::kits_unreadable("shop")];
        for condition in all {
            for (minutes, expected) in [(1, 0), (10, 1)] {
                let mut found = findings(&Data::default(), &[]);
                found.add(condition.clone().since(NOW - minutes * MINUTE_MS));
                assert_eq!(alerts(&found.into_list()).len(), expected, "{}", condition.code.name());
            }
        }
    }

    // Each try renews the time of the condition, so an audit that always fails would stay status.
    #[test]
    fn an_audit_that_keeps_failing_is_an_alert() {
        for (minutes, expected) in [(1, 0), (10, 1)] {
            let mut found = findings(&Data::default(), &[]);
            found.add(Condition::audit_lacks_orders("shop").since(NOW));
            found.failures.audit_gaps.insert("shop".into(), NOW - minutes * MINUTE_MS);
            assert_eq!(alerts(&found.into_list()).len(), expected);
        }
    }

    // Conditions that fold under each other would raise no alert at all.
    #[test]
    fn no_code_is_its_own_cause() {
        let mut codes = Code::ALL.to_vec();
        assert!(
            codes.iter().all(|code| code.merges() || code.patience_minutes("queued").is_none())
        );
        for _ in FOLDS {
            let folds = FOLDS.iter().filter(|fold| codes.iter().any(|code| fold.covers(*code, "")));
            let causes: Vec<_> = folds.flat_map(|fold| fold.causes).copied().collect();
            codes = causes;
        }
        assert_eq!(codes.len(), 0);
    }
}
