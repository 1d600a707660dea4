//! The usage of bounded tables, and of the other limits.

use core::hash::Hash;

use crate::collections::dedup::Expiring;

/// The behaviour of a full table when an entry is added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenFull {
    /// It forgets its oldest one.
    Forgets,
    /// It keeps a [summary](crate::machine::summaries) of an old one, and grows if all are still needed.
    Summarises,
    /// It refuses the new one.
    Refuses,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableUse {
    /// The table's name in metrics.
    pub name: &'static str,
    pub when_full: WhenFull,
    /// The effect of that, as a sentence.
    pub effect: &'static str,
    pub entries: usize,
    pub entries_max: usize,
    /// The entries that it has evicted early since the cluster was bootstrapped.
    pub forgotten: u64,
}

impl TableUse {
    /// A table that forgets entries when it is full. `effect` tells operators the consequence.
    #[must_use]
    pub const fn of<K: Ord + Hash + Clone, V: Clone>(
        name: &'static str,
        table: &Expiring<K, V>,
        entries_max: usize,
        effect: &'static str,
    ) -> Self {
        let (entries, forgotten) = (table.entries().len(), table.evicted());
        Self { name, when_full: WhenFull::Forgets, effect, entries, entries_max, forgotten }
    }

    /// A table that replaces old entries with summaries when it is full.
    #[must_use]
    pub const fn summarising<K: Ord + Hash + Clone, V: Clone>(
        name: &'static str,
        table: &Expiring<K, V>,
        entries_max: usize,
    ) -> Self {
        let effect = "None of them is dropped, so the nodes need more memory.";
        Self { when_full: WhenFull::Summarises, ..Self::of(name, table, entries_max, effect) }
    }

    /// A table that rejects new entries when it is full.
    #[must_use]
    pub const fn refusing(name: &'static str, entries: usize, entries_max: usize) -> Self {
        let effect = "End or remove those that are not needed.";
        Self { name, when_full: WhenFull::Refuses, effect, entries, entries_max, forgotten: 0 }
    }

    /// Returns true at 90 % of the limit. A table that summarises is normally full, so for it the threshold is 110 %.
    #[must_use]
    pub fn is_nearly_full(&self) -> bool {
        let tenths = if self.when_full == WhenFull::Summarises { 11 } else { 9 };
        self.entries * 10 >= self.entries_max * tenths
    }
}

/// The use of a limit that is not that of a [table](TableUse). Usual work may reach most of these, so few have an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitUse {
    /// The limit's name in metrics.
    pub name: &'static str,
    /// The entries or bytes in use. For a limit of each topic, group or recipient, those of the fullest.
    pub used: i64,
    pub max: i64,
}

impl LimitUse {
    /// A number that does not fit counts as the largest.
    pub fn new<N: TryInto<i64>>(name: &'static str, used: N, max: N) -> Self {
        let [used, max] = [used, max].map(|number| number.try_into().unwrap_or(i64::MAX));
        Self { name, used, max }
    }
}
