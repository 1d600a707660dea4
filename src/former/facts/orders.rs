//! Orders: merges facts into them, and books the movements that follow.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write as _;

use super::{CauseV1, HeldV1, next_letter};
use crate::booking::BookingV1;
use crate::ledger::KindV1;
use crate::limits;
use crate::machine::{StateV1, WorkV1};
use crate::order::{LineImageV1, LineV1, OrderV1, RemovalLineV1};
use crate::{Id, Millis, PackedV1};

/// Channel and the channel's id of an order.
type OrderPlace = (Id, Id);

/// A line as a fact names it: its id, the listing and the SKU.
type Named<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

impl StateV1 {
    /// Merges an image of an order.
    pub(super) fn image(
        &mut self,
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        (order, version, whole): (&str, u64, bool),
        lines: &[LineImageV1],
    ) -> Result<(), HeldV1> {
        let in_range = |units: i64| (0..=limits::QUANTITY_MAX).contains(&units);
        let is_good = |line: &LineImageV1| {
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
            let answered = |reload: &crate::ReloadV1| (1..=version).contains(&reload.version);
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
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        (order, version): (&str, u64),
        lines: &[RemovalLineV1],
    ) -> Result<(), HeldV1> {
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
                let known = line.removals.entry(removal.id.clone()).or_insert(what);
                // What was taken back is not told of again: in any order of arrival the fewest count.
                known.1 = known.1.min(removal.quantity);
                if is_before {
                    line.early.insert(removal.id.clone());
                }
            } else {
                full = true;
            }
        }
        let changed = lines.iter().map(|line| line.line.clone()).collect();
        match self.settle_order(work, cause, (place, known), &changed, Some(version)) {
            Ok(()) | Err(HeldV1::Waits) if full => {
                Err("an order line has too many refunds or shipments".into())
            }
            settled => settled,
        }
    }

    /// Loads an order, or creates it, with all of these lines and their SKUs where they are known. It is stored again
    /// when it is settled.
    fn open_order(
        &mut self,
        work: &WorkV1,
        place: &OrderPlace,
        version: u64,
        lines: &[Named<'_>],
    ) -> Result<OrderV1, HeldV1> {
        let now = work.stamp.now;
        let known = self.data.orders.get(place).map(PackedV1::get);
        if known.is_none() && version.saturating_add(limits::ORDER_KEEP_MS) < now {
            return Err("too_old: the order may have been forgotten already".into());
        }
        let Some(channel) = self.data.channels.get(place.0.as_str()) else {
            return Err("no channel".into());
        };
        let since = channel.since.max(now.saturating_sub(limits::ORDER_KEEP_MS));
        let mut known = known.unwrap_or_else(|| OrderV1 { since, ..OrderV1::default() });
        known.touched = now;
        let ids: BTreeSet<&str> = lines.iter().map(|(id, ..)| *id).collect();
        let new = ids.iter().filter(|id| !known.lines.contains_key(**id)).count();
        if known.lines.len() + new > limits::ORDER_LINES_MAX {
            return Err("the order has too many lines".into());
        }
        for (id, listing, sku) in lines {
            let location = &channel.definition.location;
            let new_line = || LineV1 { location: location.clone(), ..LineV1::default() };
            let line = known.lines.entry((*id).to_string()).or_insert_with(new_line);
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
        }
        Ok(known)
    }

    /// Books what is owed for lines of an order, and puts the order back. `happened` is when, by the channel's clock;
    /// without it, what was ordered waited since then.
    fn settle_order(
        &mut self,
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        (place, mut order): (OrderPlace, OrderV1),
        lines: &BTreeSet<String>,
        happened: Option<Millis>,
    ) -> Result<(), HeldV1> {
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
            for (kind, quantity) in
                line.owed(whole).into_iter().filter(|(_, quantity)| *quantity > 0)
            {
                // An event from before the channel was known can undo a sale that is known only since. The undo must
                // not look older than that sale, or the channel's listing would ignore it.
                let undoes = is_before && matches!(kind, KindV1::Cancellation | KindV1::Return);
                let booking = BookingV1 {
                    kind,
                    sku,
                    parts: &line.parts,
                    quantity,
                    location: &line.location,
                    to_location: None,
                    channel: Some(&place.0),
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
                self.hear(work.stamp, &booking);
                line.moved.book(kind, quantity);
            }
        }
        if waits.is_empty() {
            self.unlist_order(work, &mut order);
            outcome = if still { outcome.and(Err(HeldV1::Waits)) } else { outcome };
        } else {
            outcome = Err(HeldV1::Pending(in_words(&waits)));
            if order.letters.len() < limits::ORDER_LETTERS_MAX {
                order.letters.push(cause.letter);
            }
        }
        self.put_order(place, &order);
        outcome
    }

    fn put_order(&mut self, place: OrderPlace, order: &OrderV1) {
        let packed = PackedV1::new(order);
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
    fn unlist_order(&mut self, work: &mut WorkV1, order: &mut OrderV1) {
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
        work: &mut WorkV1,
        channel: &str,
        listing: &str,
        order: &str,
    ) {
        let place = (channel.into(), order.into());
        let known = self.data.orders.get(&place).map(PackedV1::get);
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
        let cause = CauseV1 { channel, delivery: &delivery, received, letter };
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
