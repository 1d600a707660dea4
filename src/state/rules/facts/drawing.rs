//! Chooses the locations that supply an order which was sold from several, and records the
//! movements.
//!
//! A *sum* is a list of locations whose stock a channel shows as one quantity. A *site* is where
//! the channel sees a line's units: a sum or a single location. The ledger knows only locations, so
//! units sold at a sum are *drawn* from them, that is, assigned to them. A location that can ship
//! all new units of the order is preferred.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::context::OrderContext;
use crate::allocation::sums::{Router, is_sum};
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::drawn::by_location;
use crate::order::{CloseAs, DrawnUnits, LinePlaces, LineUnits, Order, OrderLine};
use crate::stock::booking::NewMovement;
use crate::{Amount, Millis};

/// The lines of an order whose sites have changed, each with the units that the ledger has of it.
pub(super) type ChangedLines = BTreeMap<String, Vec<DrawnUnits>>;

impl Data {
    /// The locations of a channel's site.
    pub(super) fn locations_of(&self, channel: &str, site: &str) -> &[String] {
        self.channels.get(channel).map(|channel| channel.sources_of_site(site)).unwrap_or_default()
    }

    /// The first location of each site that can ship all new units of an order.
    fn locations_with_all_units(
        &self,
        channel: &str,
        order: &Order,
        lines: &ChangedLines,
    ) -> BTreeMap<String, String> {
        let mut needs: BTreeMap<String, BTreeMap<String, Amount>> = BTreeMap::new();
        for id in lines.keys() {
            let Some((line, places)) = order.lines.get(id).zip(order.places.get(id)) else {
                continue;
            };
            for (site, desired) in places.by_site(line).into_iter().filter(|(site, _)| is_sum(site))
            {
                let more = desired.sold() - places.drawn_for(&site).sold();
                if more > 0 {
                    for (part, each) in line.takes() {
                        let sum = needs.entry(site.clone()).or_default().entry(part).or_default();
                        *sum += each * more;
                    }
                }
            }
        }
        let whole = |(site, parts): (String, BTreeMap<String, Amount>)| {
            let mut router = Router::new(
                self,
                channel,
                self.locations_of(channel, &site),
                parts.into_iter().collect(),
            );
            Some((site, router.location_with_all(1)?.clone()))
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
            let had = before
                .iter()
                .find(|drawn| drawn.site == location)
                .map_or(0, |drawn| drawn.units.sold());
            // If the channel names a location of the sum, the units there are meant.
            let is_named = sites.get(location).is_some_and(|units| units.sold() > had);
            let is_short = parts.iter().any(|(part, _)| self.available(part, location) < 0);
            if is_named { 0 } else { 2 - u8::from(is_short) }
        };
        for (site, desired) in sites.iter().filter(|(site, _)| is_sum(site)) {
            let sources = self.locations_of(channel, site);
            places.take_back(site, desired.sold());
            let more = desired.sold() - places.drawn_for(site).sold();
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
            if let Some(at) = line.goods_time()
                && desired.shipped > places.drawn_for(site).shipped
            {
                places.undo_moves_after(site, at);
            }
            places.follow(site, *desired, rank);
            let returned = desired.returned - places.drawn_for(site).returned;
            if returned > 0
                && let Some(first) = sources.first()
            {
                places.draw(site, first, LineUnits { returned, ..LineUnits::default() });
            }
        }
    }
}

impl Engine {
    /// Draws and books the units of an order's lines, after their facts are merged by site.
    pub(super) fn draw_order(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (number, order): (&str, &mut Order),
        lines: &ChangedLines,
        happened: Option<Millis>,
    ) {
        let whole = self.data.locations_with_all_units(context.cause.channel, order, lines);
        for (id, before) in lines {
            let Some((line, places)) = order.lines.get(id).zip(order.places.get_mut(id)) else {
                continue;
            };
            self.data.draw_line(context.cause.channel, (line, places), before, &whole);
            let after = places.everywhere(line);
            let own = line.decided(order.complete_version);
            if after.iter().map(|drawn| drawn.units.sold()).sum::<i64>() >= own.sold - own.cancelled
            {
                places.handed_over.clear();
            } else if places.handed_over.is_empty() {
                places.handed_over = by_location(before);
            }
            if context.closing != Some(CloseAs::Booked) {
                let sale = NewMovement {
                    is_reported: context.closing.is_none(),
                    reason: context.reason(line.written_off(order.complete_version) > 0),
                    occurred: Some(happened.unwrap_or(line.version)),
                    ..context.movement((number, id), line, MovementKind::Sale, 0)
                };
                self.record_drawn(work, &sale, line, before, &after);
            }
        }
    }

    /// Books the difference between two states of a line. `movement` has all but kind, units and location.
    pub(super) fn record_drawn(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
        line: &OrderLine,
        before: &[DrawnUnits],
        after: &[DrawnUnits],
    ) {
        let [had, has] = [before, after].map(by_location);
        let changed = before
            .iter()
            .chain(after)
            .filter(|drawn| !(before.contains(drawn) && after.contains(drawn)));
        let sites: BTreeMap<&String, &String> =
            changed.map(|drawn| (&drawn.location, &drawn.site)).collect();
        for (location, site) in sites {
            let [had, has] =
                [&had, &has].map(|all| all.get(location).copied().unwrap_or_default().movements());
            for (kind, quantity) in had.up_to(has).into_iter().filter(|(_, units)| *units > 0) {
                let movement = NewMovement {
                    kind,
                    quantity,
                    location,
                    site: Some(site),
                    reference: movement.reference.clone(),
                    ..*movement
                };
                // A level at its limit stays as it is. Somebody must count it in any case.
                if self.record_dated(work, &movement, line).is_ok() {
                    self.record_on_hand(&movement);
                }
            }
        }
    }
}
