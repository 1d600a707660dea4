//! Keys that tell the listings of a SKU apart.
//!
//! A SKU may have several listings on one channel. The key of the first is just the channel's name, so that a SKU with
//! one listing takes no more memory. A further listing also has a slot: a number from 2 on, which it keeps while it
//! exists. Within a channel, for instance in its pushes, a listing is called by its SKU, and a further one by SKU and
//! slot.

use core::borrow::Borrow;

use serde::{Deserialize, Serialize};

use crate::Id;
use crate::collections::packed::TextKey;

/// Separates a channel or SKU from its slot. A text that contains this character gets an empty slot
/// appended, so that no SKU parses as another SKU's slot.
const MARK: char = '\u{1f}';

/// Identifies a listing among those of all SKUs and channels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ListingId {
    /// The channel, and the listing's slot on that channel.
    pub key: ListingKey,
    /// The SKU in the ledger, which may differ from the channel's own.
    pub sku: Id,
}

impl ListingId {
    /// The listing that a channel calls by this [name](ListingKey::name).
    #[must_use]
    pub fn parse(channel: &str, name: &str) -> Self {
        let (key, sku) = ListingKey::parse(channel, name);
        Self { key, sku: sku.into() }
    }

    /// The channel's name, without the slot.
    #[must_use]
    pub fn channel(&self) -> &str {
        self.key.channel()
    }
}

/// The channel of a listing, and its slot there. It identifies the listing among those of its SKU.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ListingKey(Id);

impl ListingKey {
    /// The key of the first listing on a channel.
    #[must_use]
    pub fn first(channel: &str) -> Self {
        Self(join(&channel.into(), ""))
    }

    /// The key of a further listing on a channel.
    #[must_use]
    pub fn further(channel: &str, slot: usize) -> Self {
        Self(join(&channel.into(), &alloc::format!("{slot}")))
    }

    /// The key under which the drift of an ERP's stock at a location is listed. No listing has it.
    #[must_use]
    pub fn of_location(channel: &str, location: &str) -> Self {
        Self(join(&channel.into(), &alloc::format!("@{}", location.replace(MARK, " "))))
    }

    /// The location of an ERP's stock, if it is the key of such a drift.
    #[must_use]
    pub fn location(&self) -> Option<&str> {
        split(&self.0).1.strip_prefix('@')
    }

    /// Splits the [name](Self::name) that a channel uses for a listing into key and SKU.
    #[must_use]
    pub fn parse<'a>(channel: &str, name: &'a str) -> (Self, &'a str) {
        let (sku, slot) = split(name);
        (Self(join(&channel.into(), slot)), sku)
    }

    /// The channel's name, without the slot.
    #[must_use]
    pub fn channel(&self) -> &str {
        split(&self.0).0
    }

    /// Returns true for the first listing of a SKU on its channel.
    #[must_use]
    pub fn is_first(&self) -> bool {
        split(&self.0).1.is_empty()
    }

    /// The name that identifies the listing within its channel: the SKU, and the slot if there is
    /// one.
    #[must_use]
    pub fn name(&self, sku: &Id) -> Id {
        join(sku, split(&self.0).1)
    }
}

impl TextKey for ListingKey {
    fn of_text(text: &str) -> Self {
        Self(text.into())
    }
}

impl Borrow<str> for ListingKey {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// The SKU of a listing that a channel calls by this name.
#[must_use]
pub fn sku_of(name: &str) -> &str {
    split(name).0
}

fn join(text: &Id, slot: &str) -> Id {
    if slot.is_empty() && !text.contains(MARK) {
        text.clone()
    } else {
        alloc::format!("{text}{MARK}{slot}").into()
    }
}

fn split(text: &str) -> (&str, &str) {
    text.rsplit_once(MARK).unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_sku_passes_for_a_slot_of_another() {
        // A webhook can name any text as a SKU. If one SKU's listing were found under another's name, it would never be
        // pushed again.
        let skus = ["MUG", "MUG\u{1f}2", "MUG\u{1f}", "", "\u{1f}"];
        let keys = [
            ListingKey::first("shop"),
            ListingKey::further("shop", 2),
            ListingKey::first("a\u{1f}2"),
        ];
        let mut names = alloc::collections::BTreeSet::new();
        for key in &keys {
            for sku in skus {
                let name = key.name(&sku.into());
                assert_eq!(ListingKey::parse(key.channel(), &name), (key.clone(), sku));
                assert!(names.insert((key.channel(), name)), "{key:?} {sku:?}");
            }
        }
        assert_eq!(keys.each_ref().map(ListingKey::channel), ["shop", "shop", "a\u{1f}2"]);
        assert_eq!(keys.each_ref().map(ListingKey::is_first), [true, false, true]);
        // There may be a million SKUs with one listing each, so a key must not take more than an id.
        assert_eq!(size_of::<ListingKey>(), size_of::<Id>());
    }
}
