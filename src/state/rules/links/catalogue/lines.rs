//! Finds the SKU of an order line, even if the channel's stored catalogue lacks its *listing* (the
//! product sold).
//!
//! Such a listing is fetched. If the line's *text*, the SKU as the channel spells it, is no known
//! SKU, the line waits for the response or a timeout, because the listing may link to a SKU of
//! another name.
//!
//! An id is *firm* if a person or the catalogue has linked it. A listing is *untracked* if its
//! channel keeps no quantity for it. An *image* is a channel's report of an order's lines.

use alloc::string::String;
use alloc::vec::Vec;

use records::links::catalogue::AwaitedName;

use super::{Presence, Tracking};
use crate::command::Text;
use crate::engine::catalogue_index::EntrySet;
use crate::engine::{Engine, Work};
use crate::limits;
use crate::names::{ItemId, is_number};
use crate::order::{LineImage, Order, OrderId, OrderLine, OrderTraits};

impl Engine {
    /// The SKU of a new line, or `None` if the line has to wait. `text` is the SKU in its payload.
    pub(crate) fn sku_of_line(
        &mut self,
        work: &mut Work,
        channel: &str,
        line: &mut OrderLine,
        text: Option<&str>,
    ) -> Option<String> {
        if let Some(id) = line.listing.as_deref().filter(|id| self.has_no_sku(channel, id)) {
            self.want(channel, id);
            return None;
        }
        let linked = if line.listing.is_none() {
            text.and_then(|text| self.linked_by_text(channel, text))
        } else {
            None
        };
        let is_linked = linked.is_some();
        let named =
            linked.or_else(|| self.data.names.resolve(channel, line.listing.as_deref(), text));
        line.waits &= named.is_none();
        // Where ids are numbers, a text may be the id of another listing by chance.
        let id = line.listing.as_deref().or(text.filter(|text| !is_number(text) && !is_linked));
        let Some(id) = id.filter(|id| self.data.names.firm(channel, id).is_none()) else {
            return named;
        };
        let id = String::from(id);
        let is_read = self
            .data
            .catalogues
            .channels
            .get(channel)
            .is_some_and(|catalogue| catalogue.read.is_some());
        let is_known = self.entry_named(channel, &id).is_some_and(|entry| !entry.may_link_soon());
        if is_known || !is_read {
            self.record_untracked(work, channel, &id, named.as_deref()?);
            return named;
        }
        self.want(channel, &id);
        let (key, catalogues): (ItemId, _) =
            (ItemId::new(channel, id.as_str()), &self.data.catalogues);
        let text = named?;
        let has_room =
            catalogues.awaited.len() < limits::AWAITED_LISTINGS_MAX && self.data.names.has_room();
        if self.data.stock.get(text.as_str()).is_some()
            || !has_room
            || !catalogues.requested.contains(&key)
        {
            return Some(text);
        }
        let until = work.stamp.now + limits::LISTING_AWAITED_MS;
        self.data.catalogues_mut().awaited.entry(key).or_insert(AwaitedName { text, until });
        // It gets no dead letter, because nobody needs to act.
        (line.listing, line.waits) = (Some(id), true);
        None
    }

    /// Returns true if a listing has stock of its own, and neither a link nor a text. `WooCommerce` names such a variation
    /// by the SKU of its product, which is other stock.
    pub(crate) fn has_no_sku(&self, channel: &str, id: &str) -> bool {
        let entry =
            self.entry_named(channel, id).filter(|_| self.data.names.firm(channel, id).is_none());
        entry.is_some_and(|entry| {
            entry.item.tracking == Some(Tracking::Own) && entry.item.sku.as_deref() == Some("")
        })
    }

    /// The SKU of the listings that have a text, if they all have the same one.
    fn linked_by_text(&self, channel: &str, text: &str) -> Option<String> {
        let entries =
            self.entries_in(EntrySet::Text(channel, text), None).take(limits::SAME_TEXT_MAX);
        let entries = entries.filter(|(_, entry)| entry.get().presence == Presence::Listed);
        let mut skus = entries
            .map(|(ItemId { id, .. }, _)| self.data.names.firm(channel, id).map(|name| name.sku));
        let first = skus.next()??;
        skus.all(|other| other.as_ref() == Some(&first)).then(|| first.as_str().into())
    }

    /// Marks the SKU that an order is about to create as stockless, if its listing is untracked.
    fn record_untracked(&mut self, work: &mut Work, channel: &str, id: &str, sku: &str) {
        let tracking = || self.entry_named(channel, id)?.item.tracking;
        if self.data.stock.get(sku).is_none() && tracking() == Some(Tracking::Untracked) {
            self.set_stockless_by_channel(work, sku, true);
        }
    }

    /// The lines of an image with its [untracked](OrderTraits::untracked) ones that count; `None` if none does.
    pub(crate) fn with_untracked(
        &self,
        order_id: &OrderId,
        lines: &[LineImage<impl Text>],
        traits: &OrderTraits,
    ) -> Option<Vec<LineImage>> {
        let order = traits.untracked.first().map(|_| self.order(order_id).unwrap_or_default())?;
        let data = &self.data;
        let counts = |image: &&LineImage| {
            let sku = data.names.resolve(
                &order_id.channel,
                image.listing.as_deref(),
                image.sku.as_deref(),
            );
            let has_stock =
                sku.is_some_and(|name| data.is_established(&name) && !data.takes_no_stock(&name));
            // A line that was left out and has shipped since stays out.
            let order_line = if order.placed > 0 { order.lines.get(&image.id) } else { None };
            let units = [image.quantity, image.fulfilled, image.returned];
            order_line.map_or(has_stock, |line| line.version > 0)
                && units.iter().all(|units| (0..=limits::QUANTITY_MAX).contains(units))
        };
        let tracked = lines.iter().map(owned_line);
        let all: Vec<_> = tracked.chain(traits.untracked.iter().filter(counts).cloned()).collect();
        (all.len() > lines.len()).then_some(all)
    }

    /// Holds the lines that were added to a sale and are still [undeducted](OrderTraits::undeducted). Returns the
    /// image's other lines, or `None` if no line waits. As a sale, their units would come off the listing by a push, and
    /// again by the shop.
    ///
    /// The shop may never deduct an untracked listing, or a new order without any deducted line, so these do not wait.
    pub(crate) fn hold_undeducted(
        &mut self,
        work: &mut Work,
        order_id: &OrderId,
        version: u64,
        lines: &[LineImage<impl Text>],
        traits: &OrderTraits,
    ) -> Option<Vec<LineImage>> {
        if traits.undeducted.is_empty() {
            return None;
        }
        // No later image would end the hold of a finished order.
        let summaries = &self.data.summaries;
        let is_finished = version.saturating_add(limits::ORDER_KEEP_MS) < work.stamp.now
            || summaries.closed_at(order_id).is_some()
            || lines.iter().any(|line| summaries.line(order_id, &line.id).is_some());
        let order = self.order(order_id).or_else(|| (!is_finished).then(Order::default))?;
        let has_deducted_line = lines
            .iter()
            .any(|line| line.quantity > 0 && traits.undeducted.iter().all(|id| **id != *line.id));
        if !has_deducted_line && order.lines.values().all(|line| line.quantity == 0)
            || traits.key.is_some_and(|key| order.is_other(key, traits.placed, lines))
        {
            return None;
        }
        let tracking = |id: &str| self.entry_named(&order_id.channel, id)?.item.tracking;
        let waits = |line: &LineImage| {
            !order.lines.contains_key(&line.id)
                && traits.undeducted.contains(&line.id)
                && matches!(
                    line.listing.as_deref().and_then(tracking),
                    Some(Tracking::Own | Tracking::Parent(_))
                )
        };
        let (waiting, rest): (Vec<_>, Vec<_>) = lines.iter().map(owned_line).partition(waits);
        if waiting.is_empty() {
            return None;
        }
        if version >= order.version() {
            self.hold_lines(work, order_id, version, waiting);
        }
        Some(rest)
    }

    /// Ends the wait for a listing to be fetched, and resumes the order lines that waited for it.
    pub(super) fn end_wait(&mut self, work: &mut Work, key: &ItemId) {
        let Some(awaited) = self.data.catalogues_mut().awaited.remove(key) else { return };
        let sku = self.linked_by_text(&key.channel, &awaited.text).unwrap_or(awaited.text);
        self.data.learn_name(key, &sku, 0);
        self.data.wake_waiters(key);
        if let Some(sku) = self.data.names.resolve(&key.channel, Some(&key.id), None) {
            self.record_untracked(work, &key.channel, &key.id, &sku);
        }
    }

    pub(crate) fn expire_waits(&mut self, work: &mut Work) {
        let due =
            self.data.catalogues.awaited.iter().filter(|(_, name)| name.until <= work.stamp.now);
        for key in due.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.end_wait(work, &key);
        }
    }
}

fn owned_line(line: &LineImage<impl Text>) -> LineImage {
    LineImage {
        id: String::from(&*line.id),
        listing: line.listing.as_deref().map(String::from),
        sku: line.sku.as_deref().map(String::from),
        quantity: line.quantity,
        fulfilled: line.fulfilled,
        returned: line.returned,
    }
}
