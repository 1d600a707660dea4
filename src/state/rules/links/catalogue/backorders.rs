//! Listings that keep selling at 0. No push stops their sales, so a person says whether that is intended.
//!
//! Their sales below 0 are backorders, unless the answer is no. The ledger assigns no goods to orders: the newest open
//! orders at a location are those that wait. So backorders are derived, and follow an answer that changes.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::CatalogueEntry;
use crate::engine::Engine;
use crate::engine::catalogue_index::EntrySet;
use crate::engine::order_index::OrderSet;
use crate::names::ItemId;
use crate::order::Order;
use crate::{Amount, Id, Millis, Reply};

/// The units of an order line that are committed at one location.
struct OpenUnits {
    placed: Millis,
    location: Id,
    units: i64,
    may_wait: bool,
}

impl Engine {
    /// Stores an answer for all of these listings or for none.
    pub(super) fn answer_backorders(
        &mut self,
        channel: &str,
        ids: &[String],
        intended: Option<bool>,
    ) -> Reply {
        if ids.is_empty() {
            self.catalogue_mut(channel).backorders_intended = intended;
        }
        let mut entries = Vec::new();
        for id in ids {
            let Some(entry) = self.stock_keeper(channel, id) else {
                return Reply::Rejected(alloc::format!("{channel:?} has no listing {id:?}"));
            };
            entries.push(CatalogueEntry { backorders_intended: intended, ..entry });
        }
        for entry in entries {
            self.put_entry(&ItemId::new(channel, entry.item.spec.id.as_str()), Some(&entry));
        }
        Reply::Done
    }

    /// The linked listings of a channel that sell at 0, and have this [intent](crate::Data::backorder_intent).
    pub fn selling_at_zero<'a>(
        &'a self,
        channel: &'a str,
        intent: Option<bool>,
    ) -> impl Iterator<Item = (&'a ItemId, CatalogueEntry)> {
        let of_channel = self.data.catalogues.of(channel).backorders_intended;
        let may_inherit = of_channel == intent || of_channel.is_none() && intent == Some(true);
        let answers = intent.map(Some).into_iter().chain(may_inherit.then_some(None));
        answers
            .flat_map(move |own| self.entries_in(EntrySet::SellingAtZero(channel, own), None))
            .map(|(key, entry)| (key, entry.get()))
            .filter(move |(_, entry)| self.data.backorder_intent(channel, entry) == intent)
    }

    /// The [shortfalls](crate::Data::shortfalls) of a SKU by location, without the units of backorders.
    #[must_use]
    pub fn oversold(&self, sku: &str) -> BTreeMap<Id, i64> {
        let stock = self.data.stock.get(sku);
        let mut short = stock.map(|stock| self.data.shortfalls(sku, stock)).unwrap_or_default();
        let may_have_backorders = || {
            self.entries_in(EntrySet::EverSellingAtZero, None).next().is_some()
                || self.data.channels.values().any(|channel| channel.definition.shows_on_hand())
        };
        if short.is_empty() || !may_have_backorders() {
            return short;
        }
        let mut open = self.open_units(sku);
        open.sort_by_key(|open_units| Reverse((open_units.placed, open_units.may_wait)));
        short.retain(|location, oversold| {
            let mut untraced = *oversold;
            for line in open.iter().filter(|line| line.location == *location) {
                let missing = line.units.min(untraced);
                untraced -= missing;
                *oversold -= if line.may_wait { missing } else { 0 };
            }
            *oversold > 0
        });
        short
    }

    fn open_units(&self, sku: &str) -> Vec<OpenUnits> {
        let orders = self.orders_in(OrderSet::OpenOf(sku));
        let orders: Vec<_> = orders.filter_map(|(at, _)| Some((at, self.order(at)?))).collect();
        // An ERP that lacks a shop's order may have sold the same units unawares.
        let is_in_erp = |order: &Order| order.erp.is_some() || !order.same_sale.is_empty();
        let erp_knows_all = orders.iter().all(|(_, order)| is_in_erp(order));
        let mut open = Vec::new();
        for (order_id, order) in orders {
            let placed = order.placed_at();
            for (id, line) in &order.lines {
                let as_part = line.parts.iter().find(|(part, _)| part == sku).map(|entry| entry.1);
                let as_whole = (line.sku.as_deref() == Some(sku)).then_some(Amount::ONE);
                let Some(each) = as_part.or(as_whole) else { continue };
                let may_wait = self.may_backorder(&order_id.channel, line, placed)
                    && (erp_knows_all || order.erp.is_none());
                for (location, units) in line.committed_at(order.places.get(id)) {
                    let units = (each * units).ceil().max(0);
                    open.push(OpenUnits { placed, location: location.into(), units, may_wait });
                }
            }
        }
        open
    }
}
