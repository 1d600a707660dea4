//! Moves the units of an order line to the locations that its channel names for them.
//!
//! A *place* is a channel's own id for a store or warehouse. It maps to a *site*: one location of
//! the ledger, or a *sum* of several. All units of a line are first recorded at the line's own
//! location. Those that belong elsewhere are then moved, so the order in which reports arrive does
//! not matter.
//!
//! A *delivery* is one webhook or polled record. A *removal* reports cancelled, shipped or returned
//! units.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::context::{LineId, OrderContext};
use super::{Cause, NotApplied};
use crate::command::AssignedUnits;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::{LinePlaces, OrderId, OrderLine, RecordedUnits};
use crate::stock::booking::NewMovement;
use crate::{Millis, Packed};

impl Engine {
    /// The site of a place: its location, or its sum. `None` if it has none.
    fn location_of_place(&mut self, channel: &str, place: &str) -> Option<String> {
        let channel = self.data.channel_mut(channel)?;
        if !channel.places.locations.contains_key(place)
            && channel.sums().any(|(_, sum)| sum.iter().any(|at| at == place))
        {
            // A sender that knows the ledger's names needs no places.
            return Some(place.into());
        }
        let own = channel.own_place().map(String::from);
        let found = channel.places.find(place, own.as_deref()).map(String::from);
        let is_own = own.as_deref() == Some(place);
        let found = found.map(|location| channel.sum_site(Some(place)).unwrap_or(location));
        found.or_else(|| is_own.then(|| channel.own_site()))
    }

    /// Notes the places that the next facts of a delivery are about.
    pub(super) fn record_places(
        &mut self,
        work: &mut Work,
        channel: &str,
        places: &[(String, String)],
    ) {
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        let is_known = |(_, place): &&(String, String)| {
            !channel_state.places.locations.is_empty()
                || channel_state.definition.sells_from.contains(place)
        };
        let (located, first): (Vec<_>, Vec<_>) = places.iter().partition(is_known);
        work.places.extend(located.into_iter().cloned());
        self.record_first_places(channel, first.into_iter().map(|(_, place)| place));
    }

    /// Notes the places in an order of a channel of which no place was entered yet, so that a person is told of them.
    fn record_first_places<'a>(&mut self, channel: &str, places: impl Iterator<Item = &'a String>) {
        let Some(channel) = self.data.channel_mut(channel) else { return };
        let own = channel.own_place().map(String::from);
        let places = places.filter(|place| **place != channel.definition.location);
        places.for_each(|place| channel.places.record_first(place, own.as_deref()));
    }

    /// The ledger's location of the place that a delivery names for a line or a removal.
    pub(super) fn location_at(&mut self, work: &Work, channel: &str, id: &str) -> Option<String> {
        self.location_of_place(channel, work.places.get(id)?)
    }

    /// Requests a new order from the channel if the channel has several places, because the webhook does not say which
    /// of them ships it.
    pub(super) fn unplaced(
        &mut self,
        work: &Work,
        cause: Cause<'_>,
        order: &str,
    ) -> Result<(), NotApplied> {
        let channel = self.data.channels.get(cause.channel);
        let asks = channel.is_some_and(|channel| {
            channel.definition.fetches && !channel.places.locations.is_empty()
        });
        let is_assigned = |places: &LinePlaces| !places.assigned.is_empty();
        let is_known = || {
            let order = self.data.orders.get(&OrderId::new(cause.channel, order));
            order.map(Packed::get).is_some_and(|order| order.places.values().any(is_assigned))
        };
        // Only a fetched order has the places, so no version answers this request.
        if asks && !is_known() { self.reload(work, cause, order, 0) } else { Ok(()) }
    }

    /// Records from which places the lines of a known order are shipped. Units of a place without a location belong to
    /// the channel's own location.
    pub(super) fn assigned(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, version): (&str, Millis),
        units: &[AssignedUnits],
    ) -> Result<(), NotApplied> {
        let place = OrderId::new(cause.channel, order);
        let Some(mut stored_order) = self.order(&place) else { return Ok(()) };
        let Some(channel) = self.data.channels.get(cause.channel) else { return Ok(()) };
        if channel.places.locations.is_empty() {
            // No place is mapped to a location yet. Only note the places, so that a person is told of them.
            self.record_first_places(
                cause.channel,
                units.iter().map(|assigned_units| &assigned_units.place),
            );
            return Ok(());
        }
        let own = channel.own_site();
        let mut lines: BTreeMap<&str, BTreeMap<String, i64>> = BTreeMap::new();
        for AssignedUnits { line, place, units } in units {
            let location = self.location_of_place(cause.channel, place);
            let location = location.unwrap_or_else(|| own.clone());
            let sum = lines.entry(line).or_default().entry(location).or_default();
            *sum = sum.saturating_add((*units).clamp(0, crate::limits::QUANTITY_MAX));
        }
        // `located` has the lines that get their first assignment. Their sales may have been noted at another place.
        let (mut changed, mut located) = (BTreeSet::new(), BTreeSet::new());
        for (id, assigned) in lines {
            let Some(line) = stored_order.lines.get_mut(id) else { continue };
            let places = stored_order.places.entry(id.into()).or_default();
            if version < places.assigned_version {
                continue;
            }
            if places.assigned.is_empty() {
                located.insert(id);
            }
            (places.assigned, places.assigned_version) = (assigned, version);
            // The line moves to the location that ships most of its units.
            if let Some(to) = places.main().filter(|to| **to != line.location).cloned() {
                places.relocate(line, &to);
                self.observe_cancelled(cause, (order, id), line);
            }
            changed.insert(id.into());
        }
        let context = OrderContext { placed: &located, ..OrderContext::new(cause) };
        self.settle_order(work, context, (place, stored_order), &changed, Some(version))
    }

    /// Notes units that were sold and cancelled before the line's location was known. The channel took them off sale there
    /// too, and may have put them back.
    fn observe_cancelled(&mut self, cause: Cause<'_>, id: LineId<'_>, line: &OrderLine) {
        let units = line.moved.cancelled;
        if line.sku.is_some() && units > 0 {
            for kind in [MovementKind::Sale, MovementKind::Cancellation] {
                self.observe(&OrderContext::new(cause).movement(id, line, kind, units));
            }
        }
    }

    /// Moves units of a line away from a location to which they no longer belong: all goods, and units that are no
    /// longer committed there. Runs before the line's own movements are booked.
    pub(super) fn bring_back(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        id: LineId<'_>,
        line: &OrderLine,
        (places, desired): (&mut LinePlaces, &BTreeMap<String, RecordedUnits>),
    ) {
        let recorded = core::mem::take(&mut places.recorded);
        let all: BTreeSet<&String> = recorded.keys().chain(desired.keys()).collect();
        for at in all {
            let [before, after] =
                [&recorded, desired].map(|units| units.get(at).copied().unwrap_or_default());
            let goods = after.on_hand - before.on_hand;
            let freed = (before.committed - after.committed).max(0);
            for (kind, units, location) in [
                (MovementKind::Cancellation, freed, at),
                (MovementKind::Sale, freed, &line.location),
                (MovementKind::Adjustment, goods, at),
                (MovementKind::Adjustment, -goods, &line.location),
            ] {
                self.record_elsewhere(work, context, id, line, (kind, units, location));
            }
            let now = RecordedUnits { committed: before.committed - freed, on_hand: after.on_hand };
            if now != RecordedUnits::default() {
                places.recorded.insert(at.clone(), now);
            }
        }
    }

    /// Commits units of a line at the other locations that ship them. Runs after the line's own movements are booked.
    pub(super) fn commit_elsewhere(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        id: LineId<'_>,
        line: &OrderLine,
        (places, desired): (&mut LinePlaces, &BTreeMap<String, RecordedUnits>),
    ) {
        for (at, after) in desired {
            let before = places.recorded.get(at).copied().unwrap_or_default();
            let more = after.committed - before.committed;
            for (kind, location) in
                [(MovementKind::Cancellation, &line.location), (MovementKind::Sale, at)]
            {
                self.record_elsewhere(work, context, id, line, (kind, more, location));
            }
            places.recorded.insert(at.clone(), *after);
        }
    }

    /// Books units of a line at any location.
    fn record_elsewhere(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (order, id): LineId<'_>,
        line: &OrderLine,
        (kind, units, location): (MovementKind, i64, &str),
    ) {
        if units == 0 || line.sku.is_none() {
            return;
        }
        for (part, each) in line.takes() {
            let movement = NewMovement {
                sku: &part,
                parts: &[],
                location,
                reason: Some("the channel names another of its places"),
                ..context.movement((order, id), line, kind, 0).of_amount(each * units)
            };
            // A level at its limit stays as it is. Somebody must count it in any case.
            if !context.is_by_site && self.record_dated(work, &movement, line).is_err() {
                continue;
            }
            if kind == MovementKind::Cancellation && context.placed.contains(id) {
                self.record_sold_elsewhere(order, &movement);
            } else if context.is_by_site {
                self.record_on_sale(&movement);
            } else {
                self.observe(&movement);
            }
        }
    }
}
