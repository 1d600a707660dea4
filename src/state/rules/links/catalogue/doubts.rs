//! Rechecks an automatic link between a channel's product (a *listing*) and a SKU.
//!
//! An *entry* stores what the channel reported about a listing, and its *text* is the SKU as the
//! channel spells it. A link moves only when the listing's text or barcode changes. Any other
//! contradiction is shown to a person.

use alloc::string::ToString;

use records::notices::NoticeEvent;

use super::{CatalogueEntry, Hindrance, Presence};
use crate::Id;
use crate::engine::catalogue_index::EntrySet;
use crate::engine::{Engine, Work};
use crate::names::{ItemId, decoded};

impl Engine {
    /// Returns true if another listing of the channel has a text, and is linked to a SKU.
    fn has_other(&self, key: &ItemId, text: Option<&str>, sku: &str) -> bool {
        let others = text.map(|text| self.others_in(EntrySet::Text(&key.channel, text), key));
        others.into_iter().flatten().any(|other| {
            let name = self.data.names.firm(&key.channel, &other.item.spec.id);
            other.presence == Presence::Listed
                && other.parent().is_none()
                && name.is_some_and(|name| name.sku == sku)
        })
    }

    /// The SKU of a linked listing after a change; `None` if it must find one anew.
    ///
    /// If its new text or barcode names another SKU, the old link was probably wrong. But if that SKU has a listing on the
    /// channel, two may be swapping their names.
    pub(super) fn relabelled(
        &self,
        work: &mut Work,
        key: &ItemId,
        [before, entry]: [&CatalogueEntry; 2],
        sku: Id,
    ) -> Option<Id> {
        if before.text().is_some_and(|old| is_decoded(old, entry)) {
            return Some(sku);
        }
        let (is_renamed, named) = (before.text() != entry.text(), self.data.sku_of_text(entry));
        // A product begins as a copy of another, and then gets its own SKU.
        if is_renamed && named != Some(&sku) && self.has_other(key, before.text(), &sku) {
            return None;
        }
        let other = match named {
            Some(named) => is_renamed.then(|| Id::from(named)),
            None if before.barcode() == entry.barcode() => None,
            None => self.sku_of_barcode(key, entry).ok().flatten(),
        };
        let Some(other) = other.filter(|other| *other != sku && self.links_itself(&key.channel))
        else {
            return Some(sku);
        };
        let is_taken = self.data.listed_on(&key.channel, &other).next().is_some()
            || [before, entry].iter().any(|entry| self.has_other(key, entry.text(), &other));
        let (channel, listing) = (key.channel.to_string(), key.id.to_string());
        let event = NoticeEvent::Relabelled {
            channel,
            listing,
            other: other.to_string(),
            is_moved: !is_taken,
        };
        work.notices.push((sku.to_string(), event));
        Some(if is_taken { sku } else { other })
    }

    /// Returns the reason why a person should look at an automatic link.
    pub(super) fn check_link(
        &self,
        key: &ItemId,
        entry: &CatalogueEntry,
        sku: &str,
    ) -> Result<(), Hindrance> {
        if self.shares_its_text(key, entry) {
            Err(Hindrance::SharedSku)
        } else if self.data.sku_of_text(entry).is_some_and(|named| named != sku) {
            Err(Hindrance::OtherSku)
        } else {
            Ok(())
        }
    }
}

/// Returns true if an entry's SKU is the old one with its HTML entities decoded.
fn is_decoded(old: &str, entry: &CatalogueEntry) -> bool {
    old.contains('&') && Some(old) != entry.text() && Some(decoded(old).as_str()) == entry.text()
}
