//! Moves orders from a location that runs short to other locations of their [sums](crate::allocation::sums).
//!
//! A *sum* is a list of locations whose stock a channel shows as one quantity; `site` names it. A
//! *way out* is a list of its other locations, with the units that each takes over. The newest
//! orders move.
//!
//! A *sale* is an order together with its *copies* on other channels. An *idle* copy has no units
//! of its own. If the location is still short, such a copy commits the sale's units within its own
//! sum instead.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::context::OrderContext;
use super::{Cause, next_letter};
use crate::Amount;
use crate::allocation::sums::{Reach, Router};
use crate::engine::data::Data;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::limits::MOVED_PER_COMMAND_MAX;
use crate::order::{DrawnMove, LineUnits, Order, OrderId, OrderLine};
use crate::stock::booking::NewMovement;
use crate::stock::kits::Parts;

/// The units of an order line that wait at a location.
struct WaitingLine {
    order: OrderId,
    line: String,
    site: String,
    units: i64,
    /// Its components, if its kit has other ones today.
    sold_as: Parts,
}

impl Data {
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
        let lacking = |has: &dyn Fn(&str) -> Amount| {
            let stocked = parts.iter().filter(|(part, _)| !self.is_stockless(part));
            let lack = stocked.map(|(part, each)| -has(part).div_floor(*each));
            lack.max().unwrap_or(0).clamp(0, waiting)
        };
        let owed = lacking(&|part| self.available_amount(part, from));
        let mut short = lacking(&|part| self.covered_at(part, from));
        let mut router =
            Router::new(self, channel, self.locations_of(channel, site), parts).leaving(from);
        if let Some(single_location) = router.location_with_all(units)
            && owed > 0
        {
            return alloc::vec![(single_location.clone(), units)];
        }
        short -= router.take(owed, Reach::Free);
        for reach in [Reach::FreeAhead, Reach::Any, Reach::AnyAhead] {
            short -= router.take(short, reach);
        }
        router.taken()
    }
}

impl Engine {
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
                // Lines of one sum with the same components have the same ways out.
                let mut stuck = BTreeSet::new();
                for waiting in self.movable(&sku, &location) {
                    let alike = (
                        waiting.order.channel.clone(),
                        waiting.site.clone(),
                        waiting.sold_as.clone(),
                    );
                    if budget == 0 {
                        self.data.moving_mut().insert(sku.as_str().into());
                        break;
                    } else if !stuck.contains(&alike) && self.move_line(work, &waiting, &location) {
                        budget -= 1;
                    } else {
                        stuck.insert(alike);
                    }
                }
                for (copy, line) in self.idle_copies(&sku, &location) {
                    if self.data.available(&sku, &location) >= 0 {
                        break;
                    } else if budget == 0 {
                        self.data.moving_mut().insert(sku.as_str().into());
                        break;
                    } else if self.take_over(work, copy, line, &location) {
                        budget -= 1;
                    }
                }
            }
        }
    }

    /// Goes on moving the orders of one SKU.
    pub fn continue_moving(&mut self, work: &mut Work) {
        if let Some(sku) = self.data.moving_mut().pop_first() {
            work.touch(&sku, None);
        }
    }

    /// The orders of each sum that has units of a SKU elsewhere than at a location. `set` names them by channel and site.
    fn with_way_out(
        &self,
        (sku, location): (&str, &str),
        set: impl for<'b> Fn(&'b str, &'b str, &'b str, &'b str) -> OrderSet<'b>,
    ) -> Vec<(OrderId, Order, String)> {
        let (data, mut found) = (&self.data, Vec::new());
        for (channel, channel_state) in &data.channels {
            for site in channel_state.sums().filter_map(|(place, _)| channel_state.sum_site(place))
            {
                let mut orders = self.orders_in(set(channel, &site, sku, location)).peekable();
                let way_out =
                    || data.way_out((channel, &site), data.kits.parts(sku), location, 1, 1);
                if orders.peek().is_some() && !way_out().is_empty() {
                    let own = orders.filter(|(order_id, _)| order_id.channel == *channel);
                    found.extend(own.map(|(at, order)| (at.clone(), order.get(), site.clone())));
                }
            }
        }
        found.sort_by_cached_key(|(at, order, _)| {
            Reverse((order.placed_at(), at.id.len(), at.clone()))
        });
        found
    }

    /// The units of a SKU in one unit of a line, and its components if the line's kit has other ones today. Such a line counts
    /// for each of its components, and any other line for its own SKU.
    fn units_of(&self, sku: &str, line: &OrderLine) -> Option<(Amount, Parts)> {
        let (own, takes) = (line.sku.as_deref()?, line.takes());
        if takes != self.data.kits.parts(own) {
            let (_, each) = takes.iter().find(|(part, _)| part == sku)?;
            return Some((*each, takes));
        }
        (own == sku).then(|| (Amount::ONE, Parts::new()))
    }

    /// The newest order lines of a SKU at a location that together cover its deficit, oldest first. A line qualifies
    /// only if its sum has units at another location.
    fn movable(&self, sku: &str, location: &str) -> Vec<WaitingLine> {
        let orders = self.with_way_out((sku, location), |channel, site, sku, location| {
            OrderSet::Drawn { channel, site, sku, location }
        });
        let (mut lacking, mut found) = (BTreeMap::new(), Vec::new());
        for (order_id, order, site) in orders {
            for (id, places) in &order.places {
                let line = order.lines.get(id).and_then(|line| self.units_of(sku, line));
                let here = places
                    .drawn
                    .iter()
                    .find(|drawn| drawn.site == site && drawn.location == location);
                let Some(((each, sold_as), here)) = line.zip(here) else { continue };
                let lacking = lacking
                    .entry(sold_as.clone())
                    .or_insert_with(|| -self.data.available_amount(sku, location).div_floor(each));
                let units = here.units.committed.min(*lacking);
                if units > 0 {
                    *lacking -= units;
                    let (order, line, site) = (order_id.clone(), id.clone(), site.clone());
                    found.push(WaitingLine { order, line, site, units, sold_as });
                }
            }
        }
        found.reverse();
        found
    }

    /// The lines of copies whose sums have units of a SKU that a location lacks, newest first.
    fn idle_copies(&self, sku: &str, location: &str) -> Vec<(OrderId, String)> {
        if self.data.available(sku, location) >= 0 {
            return Vec::new();
        }
        let orders = self.with_way_out((sku, location), |channel, site, sku, _| {
            OrderSet::IdleCopies { channel, site, sku }
        });
        let mut found = Vec::new();
        for (order_id, order, _) in orders {
            let lines = order.lines.iter().filter(|(_, line)| self.units_of(sku, line).is_some());
            found.extend(lines.map(|(id, _)| (order_id.clone(), id.clone())));
        }
        found
    }

    /// Lets the line of a copy commit the units that its sale has at `from`. Returns false if the sale has none there, or if
    /// the copy's sum has none elsewhere.
    fn take_over(&mut self, work: &mut Work, order_id: OrderId, id: String, from: &str) -> bool {
        let Some(mut copy) = self.order(&order_id).filter(|order| order.is_idle_copy(&id)) else {
            return false;
        };
        let Some(line) = copy.lines.get(&id) else { return false };
        let committed = |order: Order| -> i64 {
            let lines = order.lines.iter().filter(|(_, order_line)| order_line.sku == line.sku);
            lines
                .filter_map(|(id, line)| line.committed_at(order.places.get(id)).remove(from))
                .sum()
        };
        let units = copy
            .same_sale
            .iter()
            .filter_map(|sibling_id| self.order(sibling_id))
            .map(committed)
            .sum();
        let sum = (order_id.channel.as_str(), line.location.as_str());
        if units <= 0 || self.data.way_out(sum, line.takes(), from, units, units).is_empty() {
            return false;
        }
        copy.places.entry(id.clone()).or_default().took_over = true;
        let (channel, delivery) =
            (order_id.channel.clone(), alloc::format!("move:{}:{}", order_id.channel, order_id.id));
        let (received, letter) = (work.stamp.now, next_letter(work));
        let cause = Cause { channel: &channel, delivery: &delivery, received, letter };
        // If a level is at its bounds, the next fact about the sale books the rest.
        let _ =
            self.settle_order(work, OrderContext::new(cause), (order_id, copy), &[id].into(), None);
        true
    }

    /// Moves units of a line away from a location. Returns false if there is no other for them.
    fn move_line(&mut self, work: &mut Work, waiting: &WaitingLine, from: &str) -> bool {
        let WaitingLine { order: order_id, line: id, site, .. } = waiting;
        let Some(mut order) = self.order(order_id) else { return false };
        let Some((line, places)) = order.lines.get(id).zip(order.places.get_mut(id)) else {
            return false;
        };
        let before = places.everywhere(line);
        let here = before.iter().find(|drawn| drawn.site == *site && drawn.location == from);
        let units = here.map_or(0, |drawn| drawn.units.committed);
        // All committed units move if one location can ship them. Otherwise at most the lacking ones do.
        let moves =
            self.data.way_out((&order_id.channel, site), line.takes(), from, units, waiting.units);
        if moves.is_empty() {
            return false;
        }
        for (to, units) in moves {
            places.shift(site, from, &to, units);
            let (site, from, at) = (site.clone(), from.into(), work.stamp.now);
            places.record_move(DrawnMove { site, from, to, units, at });
        }
        places.drawn.retain(|drawn| drawn.units != LineUnits::default());
        // No channel reported this move, so it gets a delivery id of its own as its cause.
        let delivery = alloc::format!("move:{}:{}", order_id.channel, order_id.id);
        let cause = Cause {
            channel: &order_id.channel,
            delivery: &delivery,
            received: work.stamp.now,
            letter: next_letter(work),
        };
        let reason = Some("the order moves, because its location lacks units");
        let sale =
            OrderContext::new(cause).movement((&order_id.id, id), line, MovementKind::Sale, 0);
        let movement = NewMovement { reason, is_reported: false, ..sale };
        // Record the change at each location. `movement` is only the template for those movements.
        self.record_drawn(work, &movement, line, &before, &places.everywhere(line));
        self.put_order(order_id.clone(), &order);
        if order.delivery.is_some() {
            // The ERP delivery is planned again later, with the new locations.
            work.drawn_deliveries.push(order_id.clone());
        }
        true
    }
}
