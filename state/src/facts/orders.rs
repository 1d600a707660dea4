//! Orders: merges facts into them, and books the movements that follow.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write as _;

use super::{Cause, NotApplied, next_letter};
use crate::booking::Booking;
use crate::ledger::MovementKind;
use crate::limits;
use crate::machine::{State, Work};
use crate::order::{LineImage, Order, OrderLine, RemovalLine};
use crate::{Id, Millis, Packed};

/// Channel and the channel's id of an order.
type OrderPlace = (Id, Id);

/// A line as a fact names it: its id, the listing and the SKU.
type Named<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

impl State {
    /// Merges an image of an order.
    pub(super) fn image(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version, whole): (&str, u64, bool),
        lines: &[LineImage],
    ) -> Result<(), NotApplied> {
        let in_range = |units: i64| (0..=limits::QUANTITY_MAX).contains(&units);
        let is_good = |line: &LineImage| {
            in_range(line.quantity) && in_range(line.fulfilled) && in_range(line.returned)
        };
        if !lines.iter().all(is_good) {
            return Err("an order line's quantity is out of range".into());
        }
        let place = (cause.channel.into(), order.into());
        let named: Vec<Named<'_>> = lines
            .iter()
            .map(|line| (line.id.as_str(), line.listing.as_deref(), line.sku.as_deref()))
            .collect();
        let mut known = self.open_order(work, &place, version, &named)?;
        let version = version.max(1);
        let is_before = known.is_before(version);
        for image in lines {
            let Some(line) = known.lines.get_mut(&image.id) else { continue };
            line.merge(version, image);
        }
        if is_before {
            known.was_so_before(version, whole, lines);
        }
        let mut changed: BTreeSet<String> = lines.iter().map(|line| line.id.clone()).collect();
        if whole && (is_before || version > known.whole) {
            // Lines that the image does not name were taken out.
            changed.extend(known.lines.keys().cloned());
        }
        if whole && version > known.whole {
            known.whole = version;
            let answered = |reload: &crate::Reload| (1..=version).contains(&reload.version);
            let place = (cause.channel.to_string(), order.to_string());
            if self.data.reloads.get(&place).is_some_and(answered) {
                self.data.reloads.remove(&place);
            }
        }
        self.settle_order(work, cause, (place, known), &changed, Some(version))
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
        let place = (cause.channel.into(), order.into());
        let named: Vec<Named<'_>> = lines
            .iter()
            .map(|line| (line.line.as_str(), line.listing.as_deref(), line.sku.as_deref()))
            .collect();
        let mut known = self.open_order(work, &place, version, &named)?;
        let (is_before, mut full) = (known.is_before(version), false);
        for removal in lines {
            let Some(line) = known.lines.get_mut(&removal.line) else { continue };
            if line.removals.len() < limits::LINE_REMOVALS_MAX
                || line.removals.contains_key(&removal.id)
            {
                let what = (removal.removal, removal.quantity);
                let known_removal = line.removals.entry(removal.id.clone()).or_insert(what);
                // A removal can only shrink later. So the lowest quantity counts, in any order of arrival.
                known_removal.1 = known_removal.1.min(removal.quantity);
                if is_before {
                    line.early.insert(removal.id.clone());
                } else if let Some(at) = self.location_at(work, cause.channel, &removal.id) {
                    let places = known.places.entry(removal.line.clone()).or_default();
                    places.removed_at.entry(removal.id.clone()).or_insert(at);
                }
            } else {
                full = true;
            }
        }
        let changed = lines.iter().map(|line| line.line.clone()).collect();
        match self.settle_order(work, cause, (place, known), &changed, Some(version)) {
            Ok(()) | Err(NotApplied::Waits) if full => {
                Err("an order line has too many refunds or shipments".into())
            }
            settled => settled,
        }
    }

    /// Loads an order, or creates it, with all of these lines and their SKUs where they are known. It is stored again
    /// when it is settled.
    fn open_order(
        &mut self,
        work: &mut Work,
        place: &OrderPlace,
        version: u64,
        lines: &[Named<'_>],
    ) -> Result<Order, NotApplied> {
        let sold_at: Vec<Option<String>> =
            lines.iter().map(|(id, ..)| self.location_at(work, &place.0, id)).collect();
        let now = work.stamp.now;
        let known = self.data.orders.get(place).map(Packed::get);
        if known.is_none() && version.saturating_add(limits::ORDER_KEEP_MS) < now {
            return Err("too_old: the order may have been forgotten already".into());
        }
        let Some(channel) = self.data.channels.get(place.0.as_str()) else {
            return Err("no channel".into());
        };
        let since = channel.since.max(now.saturating_sub(limits::ORDER_KEEP_MS));
        let own = channel.definition.location.clone();
        let mut known = known.unwrap_or_else(|| Order { since, ..Order::default() });
        known.touched = now;
        let ids: BTreeSet<&str> = lines.iter().map(|(id, ..)| *id).collect();
        let new = ids.iter().filter(|id| !known.lines.contains_key(**id)).count();
        if known.lines.len() + new > limits::ORDER_LINES_MAX {
            return Err("the order has too many lines".into());
        }
        for ((id, listing, sku), sold_at) in lines.iter().zip(sold_at) {
            let location = sold_at.as_ref().unwrap_or(&own);
            let new_line = || OrderLine { location: location.clone(), ..OrderLine::default() };
            let line = known.lines.entry((*id).to_string()).or_insert_with(new_line);
            // A shipment from another place than that of the line reduces the stock there.
            let is_assigned =
                || known.places.get(*id).is_some_and(|places| !places.assigned.is_empty());
            if let Some(to) = sold_at.filter(|to| *to != line.location && !is_assigned()) {
                known.places.entry((*id).to_string()).or_default().relocate(line, &to);
            }
            if line.listing.is_none() {
                line.listing = listing.map(ToString::to_string);
            }
            if line.sku.is_none() {
                let named = self.data.names.resolve(&place.0, line.listing.as_deref(), *sku);
                line.waits &= named.is_none();
                if let Some(sku) = named {
                    line.name(&self.data.kits, sku);
                }
            }
            if let Some(id) = sku.filter(|id| self.tells_listing(&place.0, line, id)) {
                line.listing = Some(id.to_string());
            }
        }
        Ok(known)
    }

    /// Returns true if the SKU in a payload is the id of one of several listings of the SKU, and nothing else tells
    /// which of them sold the line.
    fn tells_listing(&self, channel: &str, line: &OrderLine, id: &str) -> bool {
        let Some(sku) = &line.sku else { return false };
        if self.data.listed_on(channel, sku).nth(1).is_none() {
            return false;
        }
        let has = |id: &str| {
            let mut listings = self.data.listed_on(channel, sku);
            listings.any(|(_, listing)| listing.get().spec.ids().any(|known| known == id))
        };
        has(id) && !line.listing.as_deref().is_some_and(has)
    }

    /// Books what is owed for lines of an order, and puts the order back. `happened` is when, by the channel's clock;
    /// without it, what was ordered waited since then.
    pub(super) fn settle_order(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (place, mut order): (OrderPlace, Order),
        lines: &BTreeSet<String>,
        happened: Option<Millis>,
    ) -> Result<(), NotApplied> {
        let whole = order.whole;
        let is_before = happened.is_some_and(|at| order.is_before(at));
        let (mut outcome, mut waits, mut still) = (Ok(()), Vec::new(), false);
        for id in lines {
            let Some(line) = order.lines.get_mut(id) else { continue };
            let moves = line.sku.is_none() && line.implied(whole).net() != (0, 0);
            self.data.names.note(&place, line, moves);
            let Some(sku) = &line.sku else {
                still |= moves && line.waits;
                if moves && !line.waits {
                    waits.push((id.as_str(), line.listing.clone()));
                }
                line.waits = moves;
                continue;
            };
            let at = happened.unwrap_or(line.version);
            let mut places = order.places.remove(id).unwrap_or_default();
            let wanted = places.wanted(line, line.implied(whole));
            self.bring_back(work, cause, (&place.1, id), line, (&mut places, &wanted));
            for (kind, quantity) in
                line.owed(whole).into_iter().filter(|(_, quantity)| *quantity > 0)
            {
                // An event from before the channel was known can undo a sale that is known only since. The undo must
                // not look older than that sale, or the channel's listing would ignore it.
                let undoes =
                    is_before && matches!(kind, MovementKind::Cancellation | MovementKind::Return);
                let booking = Booking {
                    kind,
                    sku,
                    parts: &line.parts,
                    quantity,
                    location: &line.location,
                    to_location: None,
                    channel: Some(&place.0),
                    is_reported: true,
                    listing: line.listing.as_deref(),
                    cause: cause.delivery,
                    reference: Some(alloc::format!("{}/{id}", place.1)),
                    reason: None,
                    occurred: Some(if undoes { at.max(line.version) } else { at }),
                    since: cause.received,
                };
                if self.book(work, &booking).is_err() {
                    outcome = Err("the level would leave its bounds".into());
                    continue;
                }
                self.hear(&booking);
                line.moved.book(kind, quantity);
            }
            self.commit_elsewhere(work, cause, (&place.1, id), line, (&mut places, &wanted));
            if !places.is_empty() {
                order.places.insert(id.clone(), places);
            }
        }
        if waits.is_empty() {
            self.unlist_order(work, &mut order);
            outcome = if still { outcome.and(Err(NotApplied::Waits)) } else { outcome };
        } else {
            outcome = Err(NotApplied::Pending(in_words(&waits)));
            if order.letters.len() < limits::ORDER_LETTERS_MAX {
                order.letters.push(cause.letter);
            }
        }
        self.put_order(place, &order);
        outcome
    }

    fn put_order(&mut self, place: OrderPlace, order: &Order) {
        let packed = Packed::new(order);
        let orders = &mut self.data.orders;
        if let Some(known) = orders.get_mut(&place) {
            *known = packed;
            return;
        }
        let expires = order.touched + limits::ORDER_KEEP_MS;
        if let Some((place, gone)) = orders.insert(place, packed, expires, limits::ORDERS_MAX) {
            self.data.names.forget(&place, &gone.get());
        }
    }

    /// Takes an order's dead letters off the list, if none of its lines waits any more.
    fn unlist_order(&mut self, work: &mut Work, order: &mut Order) {
        if order.lines.values().any(|line| line.waits) {
            return;
        }
        for letter in core::mem::take(&mut order.letters) {
            self.unbury(work, &letter);
        }
    }

    /// Books the lines of an order that waited for the SKU of a listing.
    pub(super) fn order_named(
        &mut self,
        work: &mut Work,
        channel: &str,
        listing: &str,
        order: &str,
    ) {
        let place = (channel.into(), order.into());
        let known = self.data.orders.get(&place).map(Packed::get);
        let sku = self.data.names.resolve(channel, Some(listing), None);
        let (Some(mut known), Some(sku)) = (known, sku) else { return };
        let mut named = BTreeSet::new();
        for (id, line) in &mut known.lines {
            if line.sku.is_none() && line.listing.as_deref() == Some(listing) {
                line.name(&self.data.kits, sku.clone());
                (line.waits, line.noted) = (false, false);
                named.insert(id.clone());
            }
        }
        let delivery = alloc::format!("{channel}:{order}");
        let (received, letter) = (work.stamp.now, next_letter(work));
        let cause = Cause { channel, delivery: &delivery, received, letter };
        // If a level is at its bounds, the next fact about the order lists it again.
        let _ = self.settle_order(work, cause, (place, known), &named, None);
    }
}

/// Says in words what lines wait for: their ids, and the listings without a SKU.
fn in_words(lines: &[(&str, Option<String>)]) -> String {
    let mut reason = String::from("pending:");
    for (id, listing) in lines {
        let Some(listing) = listing else {
            // Writing to a String cannot fail.
            let _ = write!(reason, " line {id:?} names no SKU and no listing;");
            continue;
        };
        if reason.len() < limits::NAME_LEN_MAX {
            let _ = write!(reason, " no SKU is mapped to {listing:?} of line {id:?};");
        }
    }
    reason.truncate(reason.trim_end_matches(';').len());
    reason
}
