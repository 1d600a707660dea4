//! Indexes the channels' catalogues, and SKUs that are spelt alike.
//!
//! An *entry* stores what a channel reported about one of its products or variations (a *listing*).
//! Its *text* is the SKU as the channel spells it. The index is derived, and holds only hashes:
//! that of each set, and the *rank* of each member. A rank is the hash of a key, by which its table
//! finds the record.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use records::links::catalogue::entry::{CatalogueEntry, Hindrance, LinkState, Presence, Tie};
use records::links::names::ItemId;
use types::text::composed;

use crate::collections::buckets::{hash_of, rank_of};
use crate::collections::ranks::{Member, RankIndex};
use crate::engine::Engine;
use crate::{Data, Id, Packed, limits};

/// A set of entries that the index lists. Of two texts, the first is the channel.
#[derive(Clone, Copy, Debug)]
pub enum EntrySet<'a> {
    /// Entries that have this id beside their own.
    FurtherId(&'a str, &'a str),
    /// The listings of a product, and those that sell the stock of this listing.
    Below(&'a str, &'a str),
    /// Entries with this text as their SKU, deleted ones too.
    Text(&'a str, &'a str),
    /// Listings with this barcode.
    Barcode(&'a str, &'a str),
    /// Listings of any channel that a SKU of this name would link, or put in doubt.
    AwaitingSku(&'a str),
    /// Listings of any channel that a SKU with this barcode would link.
    AwaitingBarcode(&'a str),
    /// The listings of a channel that [need a person](CatalogueEntry::needs_person).
    Unlinked(&'a str),
    /// The listings of a channel that [sell at 0](CatalogueEntry::sells_at_zero), and have this
    /// [answer](CatalogueEntry::backorders_intended) of their own.
    SellingAtZero(&'a str, Option<bool>),
    /// Entries of any channel that take backorders, or once did.
    EverSellingAtZero,
}

impl EntrySet<'_> {
    fn hash(self) -> u64 {
        hash_of(&match self {
            Self::FurtherId(channel, id) => (0_u32, channel, id),
            Self::Below(channel, id) => (1, channel, id),
            Self::Text(channel, text) => (2, channel, text),
            Self::Barcode(channel, code) => (3, channel, code.trim_start_matches('0')),
            Self::AwaitingSku(sku) => return hash_of(&(4_u32, "", &*composed(sku))),
            Self::AwaitingBarcode(code) => (5, "", code.trim_start_matches('0')),
            Self::Unlinked(channel) => (6, channel, ""),
            Self::SellingAtZero(channel, None) => (7, channel, ""),
            Self::SellingAtZero(channel, Some(false)) => (8, channel, ""),
            Self::SellingAtZero(channel, Some(true)) => (9, channel, ""),
            Self::EverSellingAtZero => (10, "", ""),
        })
    }
}

/// Counts of a channel's catalogue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CatalogueCounts {
    /// Listings that the channel has.
    pub listings: u64,
    /// Those that [need a person](CatalogueEntry::needs_person).
    pub unlinked: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CatalogueIndex {
    /// Hashes of sets, each with the ranks of its entries.
    sets: RankIndex,
    counts: BTreeMap<Id, CatalogueCounts>,
    /// Hashes of [loose] spellings, each with the ranks of its SKUs. SKUs that are gone may stay.
    spellings: RankIndex,
    /// Ids whose names the current command has changed. Empty between commands.
    pub(crate) renamed: BTreeSet<ItemId>,
}

/// A SKU without letter case, spaces, and zeros at the start of its numbers.
fn loose(sku: &str) -> String {
    let mut loose = String::with_capacity(sku.len());
    for letter in sku.chars().filter(|letter| !letter.is_whitespace()) {
        let head = if letter.is_ascii_digit() { loose.strip_suffix('0') } else { None };
        if head.is_some_and(|head| !head.ends_with(|last: char| last.is_ascii_digit())) {
            loose.pop();
        }
        loose.extend(letter.to_lowercase());
    }
    loose
}

fn spelling(sku: &str) -> Member {
    Member { set: hash_of(&loose(sku)), rank: rank_of(sku) }
}

/// The hashes of the sets to which an entry belongs.
fn sets(channel: &str, entry: &CatalogueEntry) -> Vec<u64> {
    let (text, barcode) = (entry.text(), entry.barcode());
    let mut sets: Vec<_> =
        entry.item.spec.ids().skip(1).map(|id| EntrySet::FurtherId(channel, id)).collect();
    let above = entry.product.as_deref().into_iter().chain(entry.parent());
    sets.extend(above.map(|id| EntrySet::Below(channel, id)));
    sets.extend(text.map(|text| EntrySet::Text(channel, text)));
    if entry.item.sells_at_zero.is_some() || entry.sold_at_zero_until > 0 {
        sets.push(EntrySet::EverSellingAtZero);
    }
    if entry.sells_at_zero() {
        sets.push(EntrySet::SellingAtZero(channel, entry.backorders_intended));
    }
    if entry.presence == Presence::Listed {
        sets.extend(barcode.map(|code| EntrySet::Barcode(channel, code)));
        sets.extend(entry.needs_person().then_some(EntrySet::Unlinked(channel)));
        if entry.link == LinkState::Linked && entry.tie == Tie::Apart {
            sets.extend(text.map(EntrySet::AwaitingSku));
        } else if let LinkState::Open(reason) = &entry.link {
            let by_barcode = *reason == Hindrance::NoMatch;
            let by_sku =
                by_barcode || matches!(reason, Hindrance::Unreviewed | Hindrance::SharedBarcode);
            if by_sku {
                sets.extend(text.map(EntrySet::AwaitingSku));
            }
            if by_barcode {
                sets.extend(barcode.map(EntrySet::AwaitingBarcode));
            }
        }
    }
    sets.into_iter().map(EntrySet::hash).collect()
}

impl CatalogueIndex {
    pub(crate) fn of(data: &Data) -> Self {
        let spellings = data.stock.iter().map(|(sku, _)| spelling(sku)).collect();
        let mut index = Self { spellings, ..Self::default() };
        for (key, entry) in data.catalogues.entries.iter() {
            index.change(key, None, Some(&entry.get()));
        }
        index
    }

    /// Returns true if both list the same entries.
    pub(crate) fn has_entries_of(&self, other: &Self) -> bool {
        self.sets == other.sets && self.counts == other.counts
    }

    /// Notes a new SKU.
    pub(crate) fn add_sku(&mut self, sku: &str) {
        self.spellings.insert(spelling(sku));
    }

    pub(crate) fn change(
        &mut self,
        key: &ItemId,
        before: Option<&CatalogueEntry>,
        after: Option<&CatalogueEntry>,
    ) {
        let rank = rank_of(key);
        let [old, new] = [before, after]
            .map(|entry| entry.map(|entry| sets(&key.channel, entry)).unwrap_or_default());
        for &set in old.iter().filter(|set| !new.contains(set)) {
            self.sets.remove(Member { set, rank });
        }
        for &set in new.iter().filter(|set| !old.contains(set)) {
            self.sets.insert(Member { set, rank });
        }
        let change = |count: u64, counts: fn(&CatalogueEntry) -> bool| {
            count + u64::from(after.is_some_and(counts)) - u64::from(before.is_some_and(counts))
        };
        let counts = self.counts.entry(key.channel.clone()).or_default();
        counts.listings = change(counts.listings, |entry| entry.presence == Presence::Listed);
        counts.unlinked = change(counts.unlinked, CatalogueEntry::needs_person);
        if counts.listings == 0 {
            self.counts.remove(&key.channel);
        }
    }
}

impl Engine {
    #[must_use]
    pub fn catalogue_counts(&self, channel: &str) -> CatalogueCounts {
        self.catalogue.counts.get(channel).copied().unwrap_or_default()
    }

    /// The entries of a set after a [rank](crate::collections::buckets::Buckets::ranked), by ascending rank.
    pub fn entries_in(
        &self,
        set: EntrySet<'_>,
        after: Option<u64>,
    ) -> impl Iterator<Item = (&ItemId, &Packed<CatalogueEntry>)> + use<'_> {
        let entries = &self.data.catalogues.entries;
        self.catalogue.sets.ranks(set.hash(), after).filter_map(|rank| entries.at_rank(rank))
    }

    /// The first few entries of a set, without the one that is asked about.
    pub(crate) fn others_in(&self, set: EntrySet<'_>, own: &ItemId) -> Vec<CatalogueEntry> {
        let (entries, own) = (&self.data.catalogues.entries, rank_of(own));
        let others = self.catalogue.sets.ranks(set.hash(), None).filter(|rank| *rank != own);
        let others = others.take(limits::SAME_TEXT_MAX).filter_map(|rank| entries.at_rank(rank));
        others.map(|(_, entry)| entry.get()).collect()
    }

    /// The entry of the listing that has this id, as its own or beside it.
    #[must_use]
    pub fn entry_named(&self, channel: &str, id: &str) -> Option<CatalogueEntry> {
        let own = self.data.catalogues.entries.get(&ItemId::new(channel, id));
        let further = || Some(self.entries_in(EntrySet::FurtherId(channel, id), None).next()?.1);
        own.or_else(further).map(Packed::get)
    }

    /// The SKUs that are spelt like a text, apart from letter case, spaces and leading zeros.
    pub(crate) fn skus_spelt_like(&self, text: &str) -> impl Iterator<Item = &Id> + use<'_> {
        let ranks = self.catalogue.spellings.ranks(hash_of(&loose(text)), None);
        ranks.filter_map(|rank| Some(self.data.stock.at_rank(rank)?.0))
    }
}

#[cfg(test)]
mod tests {
    use super::loose;

    // A suggestion of `MUG-10` for `MUG-1` would be accepted with the others, and link other goods.
    #[test]
    fn only_case_spaces_and_leading_zeros_are_loose() {
        for (one, other) in [("mug-01", "MUG-1"), ("00 12", "12"), ("Ö 0", "ö00"), ("A007", "a7")]
        {
            assert_eq!(loose(one), loose(other));
        }
        for (one, other) in
            [("MUG-10", "MUG-1"), ("100", "10"), ("A0", "A"), ("A-1", "A_1"), ("101", "11")]
        {
            assert_ne!(loose(one), loose(other));
        }
    }
}
