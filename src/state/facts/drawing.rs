//! Orders at [sums](crate::allocation::sums): commits their units at locations, and moves them when a location runs short.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::context::OrderContext;
use super::{Cause, next_letter};
use crate::Millis;
use crate::allocation::sums::{Reach, Router, is_sum};
use crate::ledger::MovementKind;
use crate::limits::MOVED_PER_COMMAND_MAX;
use crate::machine::data::Data;
use crate::machine::versions::Feature;
use crate::machine::{State, Work};
use crate::order::drawn::by_location;
use crate::order::{
    CloseAs, DrawnMove, DrawnUnits, LinePlaces, LineUnits, Order, OrderLine, OrderPlace, OrderSet,
};
use crate::stock::booking::Booking;
use crate::stock::kits::Parts;

/// The lines of an order whose sites have changed, each with the units that the ledger has of it.
pub(super) type ChangedLines = BTreeMap<String, Vec<DrawnUnits>>;

/// The units of an order line that wait at a location.
struct WaitingLine {
    placed: Millis,
    order: OrderPlace,
    line: String,
    site: String,
    units: i64,
}

impl Data {
    /// The locations of a channel's site.
    fn locations_of(&self, channel: &str, site: &str) -> &[String] {
        self.channels.get(channel).map(|known| known.sources_of_site(site)).unwrap_or_default()
    }

    /// The first location of each site that can ship all new units of an order.
    fn whole_locations(
        &self,
        channel: &str,
        order: &Order,
        lines: &ChangedLines,
    ) -> BTreeMap<String, String> {
        let mut needs: BTreeMap<String, BTreeMap<String, i64>> = BTreeMap::new();
        for id in lines.keys() {
            let Some((line, places)) = order.lines.get(id).zip(order.places.get(id)) else {
                continue;
            };
            for (site, wanted) in places.by_site(line).into_iter().filter(|(site, _)| is_sum(site))
            {
                let more = wanted.sold() - places.drawn_for(&site).sold();
                for (part, each) in line.takes().into_iter().filter(|_| more > 0) {
                    let sum = needs.entry(site.clone()).or_default().entry(part).or_default();
                    *sum = sum.saturating_add(more.saturating_mul(each));
                }
            }
        }
        let whole = |(site, parts): (String, BTreeMap<String, i64>)| {
            let mut router = Router::new(
                self,
                channel,
                self.locations_of(channel, &site),
                parts.into_iter().collect(),
            );
            Some((site, router.whole(1)?.clone()))
        };
        needs.into_iter().filter_map(whole).collect()
    }

    /// Draws the units of a line's sums from their locations. `before` are those that the ledger has.
    fn draw_line(
        &self,
        channel: &str,
        (line, places): (&OrderLine, &mut LinePlaces),
        before: &[DrawnUnits],
        whole: &BTreeMap<String, String>,
    ) {
        let (mut sites, parts) = (places.by_site(line), line.takes());
        for drawn in &places.drawn {
            sites.entry(drawn.site.clone()).or_default();
        }
        let rank = |location: &str| {
            let had = before.iter().find(|of| of.site == location).map_or(0, |of| of.units.sold());
            // If the channel names a location of the sum, the units there are meant.
            let is_named = sites.get(location).is_some_and(|units| units.sold() > had);
            let is_short = parts.iter().any(|(part, _)| self.available(part, location) < 0);
            if is_named { 0 } else { 2 - u8::from(is_short) }
        };
        for (site, wanted) in sites.iter().filter(|(site, _)| is_sum(site)) {
            let sources = self.locations_of(channel, site);
            places.take_back(site, wanted.sold());
            let more = wanted.sold() - places.drawn_for(site).sold();
            let taken = match whole.get(site) {
                _ if more <= 0 => Vec::new(),
                Some(location) => alloc::vec![(location.clone(), more)],
                None => {
                    let mut router = Router::new(self, channel, sources, parts.clone());
                    router.take_sale(more);
                    router.taken()
                }
            };
            for (location, committed) in taken {
                places.draw(site, &location, LineUnits { committed, ..LineUnits::default() });
            }
            if let Some(at) =
                line.goods_time().filter(|_| wanted.shipped > places.drawn_for(site).shipped)
            {
                places.undo_moves_after(site, at);
            }
            places.follow(site, *wanted, rank);
            let returned = wanted.returned - places.drawn_for(site).returned;
            if let Some(first) = sources.first().filter(|_| returned > 0) {
                places.draw(site, first, LineUnits { returned, ..LineUnits::default() });
            }
        }
    }

    /// The locations to which some committed units of a line move, because `from` lacks units. All of them move if one
    /// location can ship them. Otherwise the lacking ones do, and only a shortfall takes units that others have on sale.
    fn way_out(
        &self,
        (channel, site): (&str, &str),
        parts: Parts,
        from: &str,
        units: i64,
        waiting: i64,
    ) -> Vec<(String, i64)> {
        let lacking = |has: &dyn Fn(&str) -> i64| {
            let stocked = parts.iter().filter(|(part, _)| !self.is_stockless(part));
            let lack = stocked.map(|(part, each)| -has(part).div_euclid((*each).max(1)));
            lack.max().unwrap_or(0).clamp(0, waiting)
        };
        let owed = lacking(&|part| self.available(part, from));
        let mut short = lacking(&|part| self.covered_at(part, from));
        let mut router =
            Router::new(self, channel, self.locations_of(channel, site), parts).leaving(from);
        if let Some(whole) = router.whole(units).filter(|_| owed > 0) {
            return alloc::vec![(whole.clone(), units)];
        }
        short -= router.take(owed, Reach::Free);
        for reach in [Reach::FreeAhead, Reach::Any, Reach::AnyAhead] {
            short -= router.take(short, reach);
        }
        router.taken()
    }
}

impl State {
    /// Draws and books the units of an order's lines, after their facts are merged by site.
    pub(super) fn draw_order(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (number, order): (&str, &mut Order),
        lines: &ChangedLines,
        happened: Option<Millis>,
    ) {
        let whole = self.data.whole_locations(context.cause.channel, order, lines);
        for (id, before) in lines {
            let Some((line, places)) = order.lines.get(id).zip(order.places.get_mut(id)) else {
                continue;
            };
            self.data.draw_line(context.cause.channel, (line, places), before, &whole);
            let after = places.everywhere(line);
            let own = line.decided(order.whole);
            if after.iter().map(|of| of.units.sold()).sum::<i64>() >= own.sold - own.cancelled {
                places.handed_over.clear();
            } else if places.handed_over.is_empty() {
                places.handed_over = by_location(before);
            }
            if context.closing != Some(CloseAs::Booked) {
                let sale = Booking {
                    is_reported: context.closing.is_none(),
                    reason: context.reason(line.written_off(order.whole) > 0),
                    occurred: Some(happened.unwrap_or(line.version)),
                    ..context.booking((number, id), line, MovementKind::Sale, 0)
                };
                self.book_drawn(work, &sale, line, before, &after);
            }
        }
    }

    /// Books the difference between two states of a line. `booking` has all but kind, units and location.
    fn book_drawn(
        &mut self,
        work: &mut Work,
        booking: &Booking<'_>,
        line: &OrderLine,
        before: &[DrawnUnits],
        after: &[DrawnUnits],
    ) {
        let [had, has] = [before, after].map(by_location);
        let changed =
            before.iter().chain(after).filter(|of| !(before.contains(of) && after.contains(of)));
        let sites: BTreeMap<&String, &String> =
            changed.map(|of| (&of.location, &of.site)).collect();
        for (location, site) in sites {
            let [had, has] =
                [&had, &has].map(|all| all.get(location).copied().unwrap_or_default().movements());
            for (kind, quantity) in had.up_to(has).into_iter().filter(|(_, units)| *units > 0) {
                let booking = Booking {
                    kind,
                    quantity,
                    location,
                    site: Some(site),
                    reference: booking.reference.clone(),
                    ..*booking
                };
                // A level at its limit stays as it is. Somebody must count it in any case.
                if self.book_dated(work, &booking, line).is_ok() {
                    self.note_on_hand(&booking);
                }
            }
        }
    }

    /// Moves orders of the changed SKUs from locations that lack units to others of their sums. If there are too many, the
    /// next ticks go on.
    pub(crate) fn move_short_orders(&mut self, work: &mut Work, changed: &[String]) {
        if self.short.is_empty() || self.data.sums().next().is_none() {
            return;
        }
        let related: BTreeSet<String> =
            changed.iter().flat_map(|sku| self.data.kits.related(sku)).collect();
        let mut budget = MOVED_PER_COMMAND_MAX;
        for sku in related {
            let parts = self.data.stocked_parts(&sku);
            let stocks = parts.iter().filter_map(|(part, _)| self.data.stock.get(part.as_str()));
            let short = stocks.flat_map(|stock| stock.owing());
            for location in short.map(|(at, _)| at).collect::<BTreeSet<_>>() {
                let mut stuck = BTreeSet::new();
                for waiting in self.movable(&sku, &location) {
                    let sum = (waiting.order.0.clone(), waiting.site.clone());
                    if budget == 0 {
                        self.data.moving.insert(sku.as_str().into());
                        break;
                    } else if !stuck.contains(&sum) && self.move_line(work, &waiting, &location) {
                        budget -= 1;
                    } else {
                        stuck.insert(sum);
                    }
                }
            }
        }
    }

    /// Goes on moving the orders of one SKU.
    pub(crate) fn continue_moving(&mut self, work: &mut Work) {
        if let Some(sku) = self.data.moving.pop_first() {
            work.touch(&sku, None);
        }
    }

    /// The newest lines of a SKU at a location that have as many units as it lacks, oldest first. Only lines count whose
    /// sum has units elsewhere.
    fn movable(&self, sku: &str, location: &str) -> Vec<WaitingLine> {
        let (data, mut found) = (&self.data, Vec::new());
        for (channel, known) in &data.channels {
            for site in known.sums().filter_map(|(place, _)| known.sum_site(place)) {
                let set = OrderSet::Drawn { channel, site: &site, sku, location };
                let mut orders = self.orders_in(set).peekable();
                let way_out =
                    || data.way_out((channel, &site), data.kits.parts(sku), location, 1, 1);
                if orders.peek().is_none() || way_out().is_empty() {
                    continue;
                }
                for (place, order) in orders.filter(|(place, _)| place.0 == *channel) {
                    let order = order.get();
                    for (id, places) in &order.places {
                        let is_of_sku =
                            order.lines.get(id).is_some_and(|of| of.sku.as_deref() == Some(sku));
                        let drawn = places
                            .drawn
                            .iter()
                            .filter(|of| is_of_sku && of.site == site && of.location == location);
                        found.extend(drawn.filter(|of| of.units.committed > 0).map(|of| {
                            WaitingLine {
                                placed: order.placed_at(),
                                order: place.clone(),
                                line: id.clone(),
                                site: site.clone(),
                                units: of.units.committed,
                            }
                        }));
                    }
                }
            }
        }
        found.sort_by_cached_key(|of| Reverse((of.placed, of.order.1.len(), of.order.clone())));
        let mut lacking = -data.available(sku, location);
        found.retain_mut(|of| {
            of.units = of.units.min(lacking);
            lacking -= of.units;
            of.units > 0
        });
        found.reverse();
        found
    }

    /// Moves units of a line away from a location. Returns false if there is no other for them.
    fn move_line(&mut self, work: &mut Work, waiting: &WaitingLine, from: &str) -> bool {
        let WaitingLine { order: place, line: id, site, .. } = waiting;
        let Some(mut order) = self.order(place) else { return false };
        let Some((line, places)) = order.lines.get(id).zip(order.places.get_mut(id)) else {
            return false;
        };
        let before = places.everywhere(line);
        let here = before.iter().find(|of| of.site == *site && of.location == from);
        let units = here.map_or(0, |of| of.units.committed);
        let moves = self.data.way_out((&place.0, site), line.takes(), from, units, waiting.units);
        if moves.is_empty() {
            return false;
        }
        for (to, units) in moves {
            places.shift(site, from, &to, units);
            if self.uses(Feature::Shipments) {
                places.note_move(DrawnMove {
                    site: site.clone(),
                    from: from.into(),
                    to,
                    units,
                    at: work.stamp.now,
                });
            }
        }
        places.drawn.retain(|of| of.units != LineUnits::default());
        let delivery = alloc::format!("move:{}:{}", place.0, place.1);
        let cause = Cause {
            channel: &place.0,
            delivery: &delivery,
            received: work.stamp.now,
            letter: next_letter(work),
        };
        let reason = Some("the order moves, because its location lacks units");
        let sale = OrderContext::new(cause).booking((&place.1, id), line, MovementKind::Sale, 0);
        let booking = Booking { reason, is_reported: false, ..sale };
        self.book_drawn(work, &booking, line, &before, &places.everywhere(line));
        self.put_order(place.clone(), &order);
        if order.delivery.is_some() {
            work.drawn_deliveries.push(place.clone());
        }
        true
    }
}
