//! Merges the facts that channels report into stored orders.
//!
//! A *fact* is a reported event. It may arrive late or twice; its *version* is its time by the
//! channel's clock. An *image* is a fact with the state of an order's lines, and is *complete* if
//! it lists them all. Its *traits* describe the order itself, such as its status and when it was
//! placed. A *removal* is a fact about cancelled, shipped or returned units.
//!
//! After a merge the order is *settled*: the movements that the ledger still lacks for it are
//! recorded, and the order is stored.
//!
//! `is_before` marks a fact from before the ledger's history of the order, for example from before
//! the channel was known. Of such an order, only the units still owed move stock.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::adoption::Likeness;
use super::context::OrderContext;
use super::numbers::Identified;
use super::{Cause, NotApplied, next_letter};
use crate::command::Text;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::{
    DatedUnits, LineImage, Order, OrderId, OrderLine, OrderTraits, Removal, RemovalLine,
};
use crate::stock::booking::NewMovement;
use crate::{Packed, limits};

/// A line as a fact names it: its id, the listing and the SKU.
type Named<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

/// An image whose lines are about to be merged.
struct OrderImage<'a, T> {
    order: &'a str,
    version: u64,
    lines: &'a [LineImage<T>],
    traits: &'a OrderTraits,
    is_before: bool,
    /// True if its version should be unique, and was merged before. Such an image dates no shipment.
    is_tied: bool,
}

/// The reason of a dead letter about an order whose lines are no longer known.
const CHANGED_TOO_LATE: &str = types::errors::ErrorCode::OrderFinished.text();

impl Engine {
    /// Validates an image, selects the lines that count or makes line ids stable, and merges it.
    pub(super) fn image<T: Text>(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version, is_complete): (&str, u64, bool),
        lines: &[LineImage<T>],
        traits: Option<&OrderTraits>,
    ) -> Result<(), NotApplied> {
        let in_range = |units: i64| (0..=limits::QUANTITY_MAX).contains(&units);
        let is_good = |line: &LineImage<T>| {
            in_range(line.quantity) && in_range(line.fulfilled) && in_range(line.returned)
        };
        if !lines.iter().all(is_good) {
            return Err("an order line's quantity is out of range".into());
        }
        let none = OrderTraits::default();
        let (order_id, stated) = (OrderId::new(cause.channel, order), traits.unwrap_or(&none));
        self.adopt_order(work, &order_id, |order| order.likeness(version, stated, lines));
        let head = (order, version, is_complete);
        let selected = self
            .with_untracked(&order_id, lines, stated)
            .or_else(|| self.hold_undeducted(work, &order_id, version, lines, stated));
        if let Some(lines) = selected {
            return self.merge_image(work, cause, head, &lines, traits);
        }
        match self.with_stable_ids(&order_id, lines, stated) {
            Some((lines, traits)) => self.merge_image(work, cause, head, &lines, Some(&traits)),
            None => self.merge_image(work, cause, head, lines, traits),
        }
    }

    /// Merges an image into its order, and settles the order.
    ///
    /// A line takes the quantity of the newest version, or the larger quantity if versions are
    /// equal. Its fulfilled and returned units fall only by a newer exact total. So the order of
    /// arrival does not matter. A complete image (`whole`) also takes out the older lines that it
    /// omits. A second state with a version that should be unique is merged too, and reported.
    fn merge_image<T: Text>(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version, whole): (&str, u64, bool),
        lines: &[LineImage<T>],
        traits: Option<&OrderTraits>,
    ) -> Result<(), NotApplied> {
        let none = OrderTraits::default();
        let traits = traits.unwrap_or(&none);
        let numbered = OrderId::new(cause.channel, order);
        // A channel may reuse an order number. The later order keeps it, and the earlier is displaced to another id.
        let Identified { order_id: place, displaced } =
            self.identify(numbered, version, traits, lines);
        work.previous_order = (place.id != order).then(|| (order.into(), place.id.clone()));
        let ids = lines.iter().map(|line| &*line.id);
        // Drop the summary of an older order that had this id.
        self.data.release_summary(&place, ids, traits.placed);
        let named: Vec<Named<'_>> = lines
            .iter()
            .map(|line| (&*line.id, line.listing.as_deref(), line.sku.as_deref()))
            .collect();
        let mut known = self.open_order(work, &place, version, &named)?;
        let version = version.max(1);
        if self.is_from_before_polls(cause.channel, &known, traits.placed, version) {
            known.since = known.since.max(version.saturating_add(limits::LATE_MS + 1));
        }
        let is_conflict = known.conflicts_with(version, whole, lines, traits.precision);
        let is_tied = traits.precision.unique_version && known.has_version(version, lines);
        let (is_before, is_new) = (known.is_before(version) && !is_tied, known.version() == 0);
        let is_newest = version >= known.version();
        let image = OrderImage { order, version, lines, traits, is_before, is_tied };
        self.merge_lines(work, OrderContext::new(cause), (&place, &mut known), &image);
        known.previous_number = (place.id != order).then(|| order.into());
        known.merge_traits(version, traits, lines, is_new, work.stamp.now);
        if let Some(erp) = &traits.erp {
            self.merge_erp(work, cause.channel, &mut known, erp, is_newest);
        }
        let named = known.originals.len();
        // Link the order with its original and its copies on other channels.
        self.join_sale((&place, &mut known), &traits.originals, is_new);
        if known.originals.len() > named {
            // The image names a new original, which a marketplace may ship from its own stock.
            self.seek_fulfiller(work.stamp, &place, &mut known);
        }
        if is_before {
            known.was_so_before(version, whole, lines);
            known.apply_totals_before(lines);
        }
        let mut changed: BTreeSet<String> = lines.iter().map(|line| line.id.to_string()).collect();
        if whole && (is_before || version > known.complete_version) || known.erp.is_some() {
            // Lines that the image does not name were taken out.
            changed.extend(known.lines.keys().cloned());
        }
        if whole && version > known.complete_version {
            known.complete_version = version;
            // Drop a request to fetch the order if this image is new enough. No image answers one for version 0.
            let answered = |reload: &crate::Reload| (1..=version).contains(&reload.version);
            let place = (cause.channel.to_string(), place.id.to_string());
            if self.data.reloads.get(&place).is_some_and(answered) {
                self.data.reloads_mut().remove(&place);
            }
        }
        // With its stale version, a shipment would seem included in a later count, and return to sale.
        let at =
            if is_conflict { version.max(cause.received.min(work.stamp.now)) } else { version };
        match self.settle_order(work, OrderContext::new(cause), (place, known), &changed, Some(at))
        {
            Ok(()) | Err(NotApplied::Waits) if is_conflict => {
                return Err(NotApplied::Dead(types::errors::order_conflict(order)));
            }
            settled => settled?,
        }
        // A displaced order that is still open needs a person, so it gets a dead letter.
        let lost = displaced.and_then(|place| self.record_displaced(&place, cause.letter));
        lost.map_or(Ok(()), |reason| Err(NotApplied::Dead(reason)))
    }

    /// Returns true for the first image of an order that ended before the first poll's reach, and has changed since, as by
    /// a refund. The image looks like a shipment of today, but its units are in no count.
    ///
    /// An order that was open at the connection is known from the first poll, unless it had not changed for weeks. Without
    /// a poll, the image may well report the shipment itself, and so it counts.
    fn is_from_before_polls(
        &self,
        channel: &str,
        order: &Order,
        placed: u64,
        version: u64,
    ) -> bool {
        let is_old = placed > 0
            && order.is_before(placed)
            && version.saturating_sub(placed) > limits::HISTORY_AFTER_MS;
        is_old
            && order.version() == 0
            && self.data.channels.get(channel).is_some_and(|channel| {
                channel.cursor.is_some() && channel.definition.capabilities().omits_shipment_times
            })
    }

    /// Merges the lines of an image into those of its order.
    fn merge_lines<T: Text>(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (place, known): (&OrderId, &mut Order),
        reported: &OrderImage<'_, T>,
    ) {
        let OrderImage { order, version, lines, traits, is_before, is_tied } = *reported;
        let is_new = known.version() == 0;
        let is_pending = work.is_unpaid || traits.is_pending;
        // An ERP would ship such units, and never get them back. Without one, both movements cancel out.
        let cancels_returns = !is_before && traits.has_unshipped_returns && self.has_master();
        for image in lines {
            let id = (order, &*image.id);
            // The image may name another product for the line, or an earlier time for its shipments.
            self.follow_product(work, context, (place, &mut *known), version, image);
            if !is_tied {
                let shipped = DatedUnits { at: version, units: image.fulfilled - image.returned };
                self.backdate_shipments(work, context, id, known, shipped);
            }
            let Some(line) = known.lines.get_mut(&*image.id) else { continue };
            if traits.precision.exact_fulfilled && image.fulfilled < line.fulfilled {
                let total = DatedUnits { at: version, units: image.fulfilled };
                self.mark_voided_uncertain(work, line, known.places.get(&*image.id), total);
            }
            // Units that the line once had and the ledger never records, as when the cancellation arrives first.
            let unbooked = line.unbooked(version, known.complete_version, image.quantity);
            // A shop may forget a shipment that the line knows. Returns that are already recorded stay returns.
            if cancels_returns && line.fulfilled <= line.returned {
                line.unshipped_returns += (image.returned - line.returned).max(0);
            }
            line.merge_with_totals(version, image, traits.precision, is_before);
            if traits.is_restocked {
                self.record_restocked(context.cause.channel, line, known.complete_version);
            }
            if unbooked > 0 && !is_before && !is_pending {
                let booking = context.movement(id, line, MovementKind::Adjustment, unbooked);
                let ordered_at = (traits.placed > 0).then_some(traits.placed);
                let movement = NewMovement { occurred: Some(version), ordered_at, ..booking };
                let size = traits.cancelled_units(&image.id);
                self.add_unrecorded_sale(work, movement, if is_new { size } else { None });
            }
        }
    }

    /// Records units that were cancelled, shipped or returned.
    pub(super) fn removals(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version): (&str, u64),
        lines: &[RemovalLine],
    ) -> Result<(), NotApplied> {
        if !lines.iter().all(|line| (0..=limits::QUANTITY_MAX).contains(&line.quantity)) {
            return Err("a removed quantity is out of range".into());
        }
        let order_id = work.order_id(cause.channel, order);
        // Take over the order if it is stored under a removed channel of the same shop.
        self.adopt_order(work, &order_id, |_| Likeness::Number);
        let named: Vec<Named<'_>> = lines
            .iter()
            .map(|line| (line.line.as_str(), line.listing.as_deref(), line.sku.as_deref()))
            .collect();
        let mut stored_order = self.open_order(work, &order_id, version, &named)?;
        let (is_before, mut full) = (stored_order.is_before(version), false);
        let context = OrderContext::new(cause);
        let channel = self.data.channels.get(cause.channel);
        let states_restocks =
            channel.is_some_and(|channel| channel.definition.capabilities().states_restocks);
        for reported in lines {
            let renamed = with_distinct_id(&stored_order, reported);
            let removal = renamed.as_ref().unwrap_or(reported);
            // An image may have reported this shipment already, with a later time.
            let is_in_image =
                |line: &OrderLine| line.removals.is_empty() && removal.quantity <= line.fulfilled;
            if removal.removal == Removal::Fulfilled
                && stored_order.lines.get(&removal.line).is_some_and(is_in_image)
            {
                let shipped = DatedUnits { at: version, units: removal.quantity };
                self.backdate_shipments(
                    work,
                    context,
                    (order, &removal.line),
                    &mut stored_order,
                    shipped,
                );
            }
            let Some(line) = stored_order.lines.get_mut(&removal.line) else { continue };
            if line.removals.len() < limits::LINE_REMOVALS_MAX
                || line.removals.contains_key(&removal.id)
            {
                if !is_before {
                    self.date_removal(cause.channel, line, removal, version);
                }
                let what = (removal.removal, removal.quantity);
                let known_removal = line.removals.entry(removal.id.clone()).or_insert(what);
                // A removal can only shrink later. So the lowest quantity counts, in any order of arrival.
                known_removal.1 = known_removal.1.min(removal.quantity);
                if removal.removal == Removal::NoRestock {
                    line.write_off.get_or_insert_default();
                }
                line.date_cancellation(version, removal);
                if is_before {
                    line.early.insert(removal.id.clone());
                } else if let Some(at) = self.location_at(work, cause.channel, &reported.id) {
                    let places = stored_order.places.entry(removal.line.clone()).or_default();
                    places.removed_at.entry(removal.id.clone()).or_insert(at);
                }
                if states_restocks
                    && matches!(removal.removal, Removal::Cancelled | Removal::Returned)
                {
                    self.record_restocked(cause.channel, line, stored_order.complete_version);
                }
            } else {
                full = true;
            }
        }
        let changed = lines.iter().map(|line| line.line.clone()).collect();
        match self.settle_order(work, context, (order_id, stored_order), &changed, Some(version)) {
            Ok(()) | Err(NotApplied::Waits) if full => {
                Err("an order line has too many refunds or shipments".into())
            }
            settled => settled,
        }
    }

    /// Records the time and the product of a new shipment or return.
    fn date_removal(
        &self,
        channel: &str,
        line: &mut OrderLine,
        removal: &RemovalLine,
        version: u64,
    ) {
        let sign = removal.removal.shipped_sign();
        if sign != 0 && !line.removals.contains_key(&removal.id) {
            line.record_waiting_goods(version, sign * removal.quantity - line.fulfilled);
            self.record_removed_product(channel, line, removal);
        }
    }

    /// Loads an order, or creates it, with all of these lines and their SKUs where they are known. It is stored again
    /// when it is settled.
    pub(super) fn open_order(
        &mut self,
        work: &mut Work,
        order_id: &OrderId,
        version: u64,
        lines: &[Named<'_>],
    ) -> Result<Order, NotApplied> {
        let sold_at: Vec<Option<String>> =
            lines.iter().map(|(id, ..)| self.location_at(work, &order_id.channel, id)).collect();
        let now = work.stamp.now;
        let order = self.data.orders.get(order_id).map(Packed::get);
        if order.is_none() && version.saturating_add(limits::ORDER_KEEP_MS) < now {
            return Err(types::errors::ErrorCode::OrderTooOld.text().into());
        }
        // Only a summary remains of a closed order. Older facts are repeats, and newer ones cannot be merged.
        match self.data.summaries.closed_at(order_id) {
            Some(closed) if version <= closed => return Err(NotApplied::Repeated),
            Some(_) => return Err(CHANGED_TOO_LATE.into()),
            None => {}
        }
        let Some(channel) = self.data.channels.get(order_id.channel.as_str()) else {
            return Err("no channel".into());
        };
        // Where the ledger's history of a new order starts. Earlier shipments and returns move no stock.
        let since = channel.since.max(now.saturating_sub(limits::ORDER_KEEP_MS));
        let since = since.max(self.data.history_ends(&order_id.channel, version));
        let own = channel.own_site();
        let mut order = order.unwrap_or_else(|| Order { since, ..Order::default() });
        self.data.names.renames.follow_order(&mut order);
        order.touched = now;
        let ids: BTreeSet<&str> = lines.iter().map(|(id, ..)| *id).collect();
        let new = ids.iter().filter(|id| !order.lines.contains_key(**id)).count();
        if order.lines.len() + new > limits::ORDER_LINES_MAX {
            return Err("the order has too many lines".into());
        }
        self.data.summaries.prepare(order_id, &mut order, ids.into_iter());
        for ((id, listing, sku), sold_at) in lines.iter().zip(sold_at) {
            let location = sold_at.as_ref().unwrap_or(&own);
            let new_line = || {
                let line = self.data.summaries.line(order_id, id);
                let line = line.map(|line| OrderLine { version: order.complete_version, ..line });
                OrderLine { location: location.clone(), ..line.unwrap_or_default() }
            };
            let line = order.lines.entry((*id).to_string()).or_insert_with(new_line);
            // A shipment from another place than that of the line reduces the stock there.
            let is_assigned =
                || order.places.get(*id).is_some_and(|places| !places.assigned.is_empty());
            if let Some(to) = sold_at.filter(|to| *to != line.location && !is_assigned()) {
                order.places.entry((*id).to_string()).or_default().relocate(line, &to);
            }
            if line.listing.is_none() {
                line.listing = listing.map(ToString::to_string);
            }
            // A late fact may name the product that the line had before.
            let is_late = version < line.version;
            let is_previous = line.listing.as_deref() != *listing
                && (is_late && listing.is_some() || !line.other_goods.is_empty());
            if line.sku.is_none() && !is_previous {
                self.name_line(work, &order_id.channel, line, *sku);
            }
            if let Some(id) = sku.filter(|id| self.identifies_listing(&order_id.channel, line, id))
            {
                line.listing = Some(id.to_string());
            }
        }
        Ok(order)
    }

    /// Gives a line its SKU, if that is known. `text` is the SKU in the payload.
    pub(super) fn name_line(
        &mut self,
        work: &mut Work,
        channel: &str,
        line: &mut OrderLine,
        text: Option<&str>,
    ) {
        let Some(named) = self.sku_of_line(work, channel, line, text) else { return };
        let own = text.filter(|own| *own != named);
        line.own_sku = own.map(ToString::to_string);
        line.name(&self.data.kits, named);
    }

    /// Returns true if the SKU in a payload is the id of one of several listings of the SKU, and nothing else tells
    /// which of them sold the line.
    fn identifies_listing(&self, channel: &str, line: &OrderLine, id: &str) -> bool {
        let Some(sku) = &line.sku else { return false };
        if self.data.listed_on(channel, sku).nth(1).is_none() {
            return false;
        }
        let has = |id: &str| {
            let mut listings = self.data.listed_on(channel, sku);
            listings.any(|(_, listing)| listing.get().spec.ids().any(|candidate| candidate == id))
        };
        has(id) && !line.listing.as_deref().is_some_and(has)
    }

    /// Books the lines of an order that waited for the SKU of a listing, and moves those that had another SKU.
    pub(super) fn order_named(
        &mut self,
        work: &mut Work,
        channel: &str,
        listing: &str,
        order: &str,
    ) {
        let order_id = OrderId::new(channel, order);
        let stored_order = self.order(&order_id);
        let sku = self.data.names.resolve(channel, Some(listing), None);
        let (Some(mut stored_order), Some(sku)) = (stored_order, sku) else { return };
        let mut named = BTreeSet::new();
        for (id, line) in &mut stored_order.lines {
            if line.sku.is_none() && line.listing.as_deref() == Some(listing) {
                line.name(&self.data.kits, sku.clone());
                (line.waits, line.awaits_name) = (false, false);
                named.insert(id.clone());
            }
        }
        let delivery = alloc::format!("{channel}:{order}");
        let (received, letter) = (work.stamp.now, next_letter(work));
        let cause = Cause { channel, delivery: &delivery, received, letter };
        named.extend(self.move_to_mapped(work, cause, (&order_id, &mut stored_order), listing));
        if stored_order.erp.is_some() {
            // The newly mapped SKUs may reveal which order this one is a copy of.
            self.join_sale((&order_id, &mut stored_order), &[], false);
        }
        // If a level is at its bounds, the next fact about the order lists it again.
        let _ = self.settle_order(
            work,
            OrderContext::new(cause),
            (order_id, stored_order),
            &named,
            None,
        );
    }
}

/// Renames a refund that has the id of a shipment, or the reverse. Shops number the two separately.
pub(crate) fn with_distinct_id(order: &Order, removal: &RemovalLine) -> Option<RemovalLine> {
    let (known, _) = order.lines.get(&removal.line)?.removals.get(&removal.id)?;
    let is_shipment = removal.removal == Removal::Fulfilled;
    let kind = if is_shipment { "shipment" } else { "refund" };
    (is_shipment != (*known == Removal::Fulfilled))
        .then(|| RemovalLine { id: alloc::format!("{}~{kind}", removal.id), ..removal.clone() })
}
