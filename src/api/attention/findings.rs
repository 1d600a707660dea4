//! The list of conditions while it is made.

use std::collections::{BTreeMap, BTreeSet};

use state::notices::attention::{HiddenUntil, ItemKey};
use state::{Data, Millis};

use super::folding::{FailureTimes, FixKey, Folding};
use super::items::{self, group};
use runtime::clock::{now_ms, rfc3339};
use schema::attention::{AttentionItem, AttentionKind, AttentionList, ConditionCount, Hiding};
use schema::conditions::folds::CALL_FAULTS;
use schema::conditions::{Code, Condition, Severity};
use schema::{Named as _, OpenEnum};

/// The conditions of one code.
#[derive(Default)]
struct Tally {
    /// The keys of those that were made.
    keys: BTreeSet<String>,
    /// The number of those that are not hidden.
    total: usize,
    /// The number of these that were kept.
    retained: usize,
    /// The number of those that are hidden.
    hidden: usize,
    /// The snoozes and dismissals of this code, by id.
    hidings: BTreeMap<String, HiddenUntil>,
}

/// The list while it is made. Each code has its own bound, so many conditions of one code displace no other.
pub(crate) struct Findings {
    pub(crate) now: Millis,
    limit: usize,
    /// If set, conditions with another subject than this channel are left out.
    pub(super) channel: Option<String>,
    pub(super) failures: FailureTimes,
    codes: BTreeMap<Code, Tally>,
    /// The number of conditions that merge and are not hidden. The first of each key is kept, also beyond the bound.
    sizes: BTreeMap<FixKey, usize>,
    retained: Vec<(Condition, Option<HiddenUntil>)>,
}

impl Findings {
    pub(super) fn new(limit: usize, data: &Data) -> Self {
        let mut codes = BTreeMap::<Code, Tally>::new();
        for (ItemKey { code, id }, until) in &data.attention.hidden {
            if let OpenEnum::Known(code) = code.as_str().into() {
                codes.entry(code).or_default().hidings.insert(id.clone(), *until);
            }
        }
        Self {
            now: now_ms(),
            limit,
            channel: None,
            failures: FailureTimes::default(),
            codes,
            sizes: BTreeMap::new(),
            retained: Vec::new(),
        }
    }

    /// Adds a condition, unless one with its code and key was added.
    pub(crate) fn add(&mut self, condition: Condition) {
        if self.channel.is_some() && self.channel != condition.subject.channel {
            return;
        }
        let (tally, key) = (self.codes.entry(condition.code).or_default(), condition.key());
        let hiding = tally.hidings.get(&items::id(condition.code, &key)).copied();
        let hiding = hiding.filter(|until| match *until {
            HiddenUntil::Time(time) => self.now < time,
            HiddenUntil::Changed(version) => version == items::version(&condition),
        });
        if !tally.keys.insert(key) {
            return;
        } else if hiding.is_some() {
            tally.hidden += 1;
        } else {
            tally.total += 1;
            let is_first = condition.code.merges() && {
                let size = self.sizes.entry(FixKey::of(&condition)).or_default();
                *size += 1;
                *size == 1
            };
            if tally.retained >= self.limit && !is_first {
                return;
            }
            tally.retained += 1;
        }
        self.retained.push((condition, hiding));
    }

    /// Counts `total` conditions of one code, and makes only those that are listed or may be hidden. `key` gives the key of
    /// each. `sources` may have fewer than `total`. If the code merges, all must have one channel and one obstacle.
    pub(crate) fn add_many<T>(
        &mut self,
        code: Code,
        total: usize,
        sources: impl IntoIterator<Item = T>,
        key: impl Fn(&T) -> String,
        mut make: impl FnMut(T) -> Option<Condition>,
    ) {
        let (mut unmade, merges) = (total, code.merges());
        let mut fix: Option<FixKey> = None;
        for source in sources {
            let (tally, key) = (self.codes.entry(code).or_default(), key(&source));
            // A channel filter needs the built condition, because the source does not name its channel.
            if self.channel.is_some()
                || tally.retained < self.limit
                || merges && fix.as_ref().is_none_or(|fix| !self.sizes.contains_key(fix))
                || tally.hidings.contains_key(&items::id(code, &key))
            {
                unmade = unmade.saturating_sub(1);
                if let Some(condition) = make(source) {
                    debug_assert!(condition.code == code, "it is counted under another code");
                    fix = Some(FixKey::of(&condition));
                    self.add(condition.keyed(key));
                }
            } else if tally.hidden == tally.hidings.len() {
                break;
            }
        }
        if self.channel.is_none() {
            self.codes.entry(code).or_default().total += unmade;
            if let Some(size) = fix.and_then(|fix| self.sizes.get_mut(&fix)) {
                *size += unmade;
            }
        }
    }

    /// Adds `shop_failing` for each channel whose calls fail, in the words of its most telling fault.
    fn summarise_faults(&mut self) {
        let mut summaries = Vec::new();
        for code in CALL_FAULTS {
            for (fault, hiding) in &self.retained {
                if fault.code == *code && hiding.is_none() {
                    let AttentionItem { channel, text, cure, .. } = items::item(fault.clone());
                    let summary = Condition::shop_failing(
                        channel.unwrap_or_default(),
                        code.name(),
                        text,
                        cure,
                    );
                    summaries.push(summary.since(fault.since).reason(fault.reason.clone()));
                }
            }
        }
        for summary in summaries {
            self.add(summary);
        }
    }

    /// The items, hidden ones too. Those about listings come last.
    pub(super) fn take_items(&mut self) -> Vec<(Code, AttentionItem)> {
        self.retained.sort_by_key(|(condition, _)| (condition.rank(), condition.code));
        let mut ids = BTreeSet::new();
        let item = |(condition, hiding): (Condition, Option<HiddenUntil>)| {
            let (code, mut item) = (condition.code, items::item(condition));
            if !ids.insert(item.id.clone()) {
                item.id = format!("{}{}", item.id, items::suffix(code.name()));
            }
            item.hidden = hiding.map(|until| match until {
                HiddenUntil::Time(time) => Hiding { until: Some(rfc3339(time)) },
                HiddenUntil::Changed(_) => Hiding { until: None },
            });
            (code, item)
        };
        self.retained.drain(..).map(item).collect()
    }

    /// The list, with up to `limit` items of each kind.
    pub(super) fn into_list(mut self) -> AttentionList {
        self.summarise_faults();
        let (mut list, mut groups) = (AttentionList::default(), BTreeMap::new());
        for (code, &Tally { total, hidden, .. }) in &self.codes {
            let (kind, severity) = (code.spec().kind, code.spec().severity);
            if total > 0 && severity != Severity::Info && !code.merges() {
                let group = groups.entry(kind).or_insert_with(|| group(kind));
                group.total += total;
                group.urgent |= severity == Severity::Critical;
            }
            if total + hidden > 0 {
                let (code, severity) = ((*code).into(), severity.into());
                list.counts.push(ConditionCount { code, severity, total, hidden });
            }
        }
        let mut all = self.take_items();
        Folding::new(&all, &self.failures, self.now).apply(&mut all, &self.sizes);
        // A further listing of an item must not displace the only condition of another code.
        let mut codes = BTreeSet::new();
        let mut ranked = Vec::new();
        for (code, item) in all {
            let is_repeated = !codes.insert(code) && item.part_of.is_some();
            ranked.push(((item.severity == Severity::Info, is_repeated), code, item));
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        for (_, code, item) in ranked {
            if code.spec().kind == AttentionKind::NoMajority {
                list.alarm = Some(item.text.clone());
            }
            if item.hidden.is_some() {
                list.hidden.push(item);
            } else if code.spec().severity == Severity::Info {
                list.notes.push(item);
            } else {
                let kind = item.fault().unwrap_or(code).spec().kind;
                let group = groups.entry(kind).or_insert_with(|| group(kind));
                group.total += usize::from(code.merges() && item.severity != Severity::Info);
                group.urgent |= item.severity == Severity::Critical;
                group.items.extend((group.items.len() < self.limit).then_some(item));
            }
        }
        list.groups = groups.into_values().collect();
        list.groups.sort_by_key(|group| (!group.urgent, group.total == 0));
        list.total = list.groups.iter().map(|group| group.total).sum();
        list
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deferred(number: usize) -> Condition {
        Condition::push_deferred("shop", number).sku(&number.to_string()).keyed(number)
    }

    // Making every item would take a processor. Counting them blindly would count hidden ones, and fill the group.
    #[test]
    fn many_listings_are_counted_and_displace_no_channel() {
        let mut data = Data::default();
        for (number, until) in [
            (0, HiddenUntil::Time(Millis::MAX)),
            (5_000, HiddenUntil::Changed(items::version(&deferred(5_000)))),
            (6_000, HiddenUntil::Changed(items::version(&deferred(6_000).with("product", "x")))),
            (7_000, HiddenUntil::Time(1)),
        ] {
            data.attention.hidden.insert(items::key(&items::item(deferred(number))), until);
        }
        let (mut found, mut made) = (Findings::new(3, &data), Vec::new());
        found.add_many(Code::PushDeferred, 10_000, 0..10_000, usize::to_string, |number| {
            made.push(number);
            Some(deferred(number))
        });
        found.add(Condition::catalogue_failing("shop", ""));
        found.add(Condition::catalogue_reading("other", 5));
        let list = found.into_list();
        assert_eq!(made, [0, 1, 2, 3, 5_000, 6_000, 7_000]);
        let conditions = list.conditions_in(&list.groups[0]);
        assert_eq!((conditions, list.hidden.len(), list.notes.len()), (9_999, 2, 1));
        let codes: Vec<_> = list.groups[0].items.iter().map(|item| item.code.name()).collect();
        assert_eq!(codes, ["catalogue_failing", "push_deferred", "push_deferred"]);
    }
}
