//! Tells whether a listing may keep selling at 0.

use records::links::catalogue::entry::CatalogueEntry;
use records::order::OrderLine;

use crate::engine::Engine;
use crate::engine::catalogue_index::EntrySet;
use crate::{Data, Millis};

impl Data {
    /// Returns true if the ledger's own settings let a channel sell a SKU that is out of stock.
    fn allows_backorders(&self, channel: &str, sku: &str) -> bool {
        let allows = |part: &str| {
            let is_named = |named: Option<&str>| named.is_none_or(|named| named == channel);
            self.takes_no_stock(part)
                || self.stock.get(part).is_some_and(|stock| stock.margins.get().backorder > 0)
                || self
                    .preorders(part)
                    .is_some_and(|all| all.entries().any(|entry| is_named(entry.0)))
        };
        self.kits
            .components(sku)
            .map_or_else(|| allows(sku), |parts| parts.iter().all(|(part, _)| allows(part)))
    }

    /// The decision on a listing's backorders: its own, else its channel's, else that of its SKU's settings.
    /// `None` if a person must be asked.
    #[must_use]
    pub fn backorder_intent(&self, channel: &str, entry: &CatalogueEntry) -> Option<bool> {
        let of_channel = || self.catalogues.channels.get(channel)?.backorders_intended;
        let of_sku = || {
            let name = self.names.firm(channel, &entry.item.spec.id)?;
            self.allows_backorders(channel, &name.sku).then_some(true)
        };
        entry.backorders_intended.or_else(of_channel).or_else(of_sku)
    }
}

impl Engine {
    /// The entry that has the stock of a listing, and so its setting: its own, or that of its parent.
    pub(crate) fn stock_keeper(&self, channel: &str, id: &str) -> Option<CatalogueEntry> {
        let entry = self.entry_named(channel, id)?;
        entry.parent().and_then(|parent| self.entry_named(channel, parent)).or(Some(entry))
    }

    /// Returns true if a line of an order that was placed at this time may wait for its goods. An ERP's own sales may:
    /// it plans their purchase or manufacture.
    #[must_use]
    pub fn may_backorder(&self, channel: &str, line: &OrderLine, placed: Millis) -> bool {
        if self.data.shows_on_hand(channel) {
            let intended = self.data.catalogues.of(channel).backorders_intended;
            return line.part.is_none() && intended != Some(false);
        }
        let by_text = || {
            let text = line.own_sku.as_ref().or(line.sku.as_ref())?;
            Some(self.entries_in(EntrySet::Text(channel, text), None).next()?.0.id.as_str())
        };
        let id = line.listing.as_deref().or_else(by_text);
        id.and_then(|id| self.stock_keeper(channel, id)).is_some_and(|entry| {
            (entry.item.sells_at_zero.is_some() || placed < entry.sold_at_zero_until)
                && entry.has_quantity()
                && self.data.backorder_intent(channel, &entry) != Some(false)
        })
    }
}
