//! *Settles* orders: records the movements that the ledger still lacks for them, and stores them.
//!
//! A line *owes* the difference between the movements that its channel's reports imply and those
//! already recorded. So a repeated report moves no stock. A line without a SKU waits for one.
//!
//! A *sale* is an order together with its copies on other channels. They are settled together, and
//! each line records only its *part*, so that a unit is deducted once. To *observe* a movement is
//! to note that the channel changed its own quantity by it.
//!
//! A *sum* is a list of locations whose stock a channel shows as one quantity. A *site* is where the channel sees a
//! line's units: a sum or a single location. Units sold at a sum are *drawn* from (assigned to) its locations.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;

use super::context::{LineId, OrderContext};
use super::drawing::ChangedLines;
use super::fulfilled::leave_to_marketplace;
use super::{Cause, NotApplied};
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::listing::PendingChange;
use crate::order::dating::date_goods;
use crate::order::{CloseAs, Order, OrderId, OrderLine, sale};
use crate::stock::booking::NewMovement;
use crate::{Millis, limits};

/// A line whose movements are booked.
struct LineToRecord<'a> {
    context: OrderContext<'a>,
    id: LineId<'a>,
    /// Version of the newest report that listed all lines of the order, or 0. Lines with an older one were removed.
    complete_version: u64,
    /// When the change happened, by the channel's clock.
    at: Millis,
    /// True if that was before `Order::since`, the start of the ledger's history of the order: usually when the channel
    /// became known. Earlier shipments and returns move no stock.
    is_before: bool,
}

impl LineToRecord<'_> {
    /// A movement of the line at its own location.
    fn movement<'a>(
        &'a self,
        line: &'a OrderLine,
        kind: MovementKind,
        quantity: i64,
    ) -> NewMovement<'a> {
        // An event from before the channel was known can undo a sale that is known only since. The undo must not look
        // older than that sale, or the channel's listing would ignore it.
        let undoes =
            self.is_before && matches!(kind, MovementKind::Cancellation | MovementKind::Return);
        let occurred = Some(if undoes { self.at.max(line.version) } else { self.at });
        NewMovement { occurred, ..self.context.movement(self.id, line, kind, quantity) }
    }
}

impl Engine {
    /// Settles `lines` of an order, and the other orders of its sale. `happened` is the time of the
    /// change by the channel's clock, and defaults to each line's version.
    pub(super) fn settle_order(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (order_id, order): (OrderId, Order),
        lines: &BTreeSet<String>,
        happened: Option<Millis>,
    ) -> Result<(), NotApplied> {
        let may_free_unfound = order.has_unfound() || !order.same_sale.is_empty();
        let followed = self.followed_levels(&order_id, &order);
        let outcome = self.settle_sale(work, context, (order_id.clone(), order), lines, happened);
        if !followed.is_empty() {
            self.track_pending(&order_id, &followed, context.cause.received.min(work.stamp.now));
        }
        if may_free_unfound {
            self.hold_freed(work, context.cause.delivery, &order_id);
        }
        outcome
    }

    fn settle_sale(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (order_id, mut order): (OrderId, Order),
        lines: &BTreeSet<String>,
        happened: Option<Millis>,
    ) -> Result<(), NotApplied> {
        // Apply the SKU renames since the order was stored.
        self.data.names.renames.follow_order(&mut order);

        let others = order
            .same_sale
            .iter()
            .map(|member_key| Some((member_key.clone(), self.order(member_key)?)));
        let Some(mut orders) = others.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
        else {
            // The order has no copies, or one is no longer stored. In the second case its parts must not grow.
            order.keep_parts();
            (order.differs_from_copies, order.unmatched) = (false, None);
            let mut alone = [(order_id, order)];
            // If a marketplace ships the order from its own stock, that affects all lines, not only `lines`.
            let all = leave_to_marketplace(&mut alone)
                .then(|| alone[0].1.lines.keys().cloned().collect());
            if alone[0].1.same_sale.is_empty() {
                self.plan_delivery(&mut alone);
            }
            date_goods(&mut alone, happened);
            let [order] = alone;
            return self.settle_lines(
                work,
                context,
                order,
                all.as_ref().unwrap_or(lines),
                happened,
            );
        };
        orders.push((order_id.clone(), order));
        orders.sort_by(|(one, _), (other, _)| one.cmp(other));
        self.divide_sale(&mut orders);
        // No units are due if a marketplace ships the sale, unless an ERP has shipped goods for it.
        leave_to_marketplace(&mut orders);
        // Record when goods left or came back, which decides whether a stock count already includes them.
        date_goods(&mut orders, happened);
        // Decide what the sale's delivery in an ERP must contain.
        self.plan_delivery(&mut orders);
        // Flag units on which the shop and the ERP disagree.
        self.compare_sides(&mut orders);
        // `doubted` has the sale's orders if it is about to ship more than any of its channels ordered.
        let doubted = self.compare_copies(&mut orders);
        let is_sale_in_erp = orders.iter().any(|(_, order)| order.erp.is_some());
        let mut outcome = Ok(());
        for (member_key, mut order) in orders {
            // The orders of a sale are forgotten together.
            order.touched = work.stamp.now;
            // Only the reported order decides the result. Any part may have changed, so all lines with one are settled.
            let is_told = member_key == order_id;
            let all = order.lines.iter();
            let all =
                all.filter(|(id, line)| line.part.is_some() || is_told && lines.contains(*id));
            let all = all.map(|(id, _)| id.clone()).collect();
            let channel = member_key.channel.clone();
            let cause = Cause { channel: &channel, ..context.cause };
            let context = OrderContext { cause, is_sale_in_erp, ..context };
            let settled = self.settle_lines(work, context, (member_key, order), &all, happened);
            if is_told {
                outcome = settled;
            }
        }
        // Request stock counts of the goods that these orders shipped.
        for order_id in doubted {
            self.mark_shipped_uncertain(work, &order_id);
        }
        outcome
    }

    /// Decides which of the orders of one sale records each unit.
    fn divide_sale(&self, orders: &mut [(OrderId, Order)]) {
        let channels = &self.data.channels;
        let has_places = |name: &str| {
            channels.get(name).is_some_and(|channel| !channel.places.locations.is_empty())
        };
        sale::divide(orders, has_places);
    }

    fn settle_lines(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (order_id, mut order): (OrderId, Order),
        lines: &BTreeSet<String>,
        happened: Option<Millis>,
    ) -> Result<(), NotApplied> {
        let complete_version = order.complete_version;
        let context =
            OrderContext { ordered_at: Some(order.placed).filter(|at| *at > 0), ..context };
        let is_before = happened.is_some_and(|at| order.is_before(at));
        // `waits` has the lines that begin to wait for a SKU. `still` is true if a line continues to wait.
        let (mut outcome, mut waits, mut still) = (Ok(()), Vec::new(), false);
        let (mut at_sums, mut shipped) = (ChangedLines::new(), Vec::new());
        for id in lines {
            let Some(line) = order.lines.get_mut(id) else { continue };
            // A line without a SKU waits for a mapping only if it would move stock.
            let moves = line.sku.is_none() && line.due(complete_version).net() != (0, 0);
            self.data.track_line_name(&order_id, line, moves);
            if line.sku.is_none() {
                still |= moves && line.waits;
                if moves && !line.waits {
                    waits.push((id.as_str(), line.listing.clone()));
                }
                line.waits = moves;
                continue;
            }
            // `places` tracks the line's units at locations other than its own. `desired` is what belongs there now.
            let mut places = order.places.remove(id).unwrap_or_default();
            let desired = places.target_units(line, line.due(complete_version));
            // `is_by_site` marks a line with units at a sum. Its ledger movements are left to `draw_order` below.
            let context = OrderContext { is_by_site: places.has_sums(line), ..context };
            let at = happened.unwrap_or(line.version);
            let to_record =
                LineToRecord { context, id: (&order_id.id, id), complete_version, at, is_before };
            if context.is_by_site {
                at_sums.insert(id.clone(), places.everywhere(line));
            }
            if !line.other_goods.is_empty() || !line.shipments.is_empty() {
                shipped.push((id, line.shipped_at(Some(&places))));
            }
            if context.closing == Some(CloseAs::Booked) {
                // A person closes the order and the ledger already has its movements, so the line owes nothing.
                (line.moved, places.recorded) = (line.due(complete_version), desired.clone());
            }
            // The line is recorded at its own location. Shipments, returns and released units of other locations are
            // transferred first. `commit_elsewhere` then commits units at the other locations that will ship them.
            self.bring_back(work, context, to_record.id, line, (&mut places, &desired));
            if !self.record_line(work, &to_record, line) {
                outcome = Err("the level would leave its bounds".into());
            }
            self.observe_part(work, &to_record, line);
            self.commit_elsewhere(work, context, to_record.id, line, (&mut places, &desired));
            if context.is_by_site || !places.is_empty() {
                order.places.insert(id.clone(), places);
            }
        }
        // Choose locations for the units at sums, and record the change from the earlier state in `at_sums`.
        self.draw_order(work, context, (&order_id.id, &mut order), &at_sums, happened);
        for (id, before) in shipped {
            // If units were shipped as another product, move their deduction to that product's SKU.
            self.carry_other_goods(work, context, (&order_id.id, id), &mut order, &before);
            let Some(line) = order.lines.get_mut(id) else { continue };
            // Request a count if shipments of several locations or products lie on both sides of a stock count.
            self.mark_divided_shipments_uncertain(work, (line, order.places.get(id)), &before);
            line.trim_shipments(complete_version);
        }
        if waits.is_empty() {
            self.unlist_order(work, &mut order);
            outcome = if still { outcome.and(Err(NotApplied::Waits)) } else { outcome };
        } else {
            // The report becomes a dead letter. The order keeps its id, to remove it once no line waits.
            outcome = Err(NotApplied::Pending(in_words(&waits)));
            if order.letters.len() < limits::ORDER_LETTERS_MAX {
                order.letters.push(context.cause.letter);
            }
        }
        if order.delivery.is_some() && !at_sums.is_empty() {
            // The ERP delivery is planned again later, with the locations that were just chosen.
            work.drawn_deliveries.push(order_id.clone());
        }
        self.put_order(order_id, &order);
        outcome
    }

    /// Books the movements that a line owes. Returns false if a level is at its bounds.
    fn record_line(
        &mut self,
        work: &mut Work,
        to_record: &LineToRecord<'_>,
        line: &mut OrderLine,
    ) -> bool {
        let (context, mut is_recorded) = (to_record.context, true);
        for (kind, quantity) in
            line.owed(to_record.complete_version).into_iter().filter(|(_, units)| *units > 0)
        {
            let is_written_off = kind == MovementKind::Fulfilment
                && line.written_off(to_record.complete_version) > 0;
            let (reason, is_reported) = (context.reason(is_written_off), context.closing.is_none());
            let movement =
                NewMovement { is_reported, reason, ..to_record.movement(line, kind, quantity) };
            if !context.is_by_site && self.record_dated(work, &movement, line).is_err() {
                is_recorded = false;
                continue;
            }
            if !context.is_by_site {
                self.record_on_hand(&movement);
            }
            if line.part.is_none() {
                self.observe_line(work, &movement);
            }
            line.moved.record_movement(kind, quantity);
        }
        is_recorded
    }

    /// Notes what a channel did to its own quantity for a movement of an order line.
    fn observe_line(&mut self, work: &mut Work, movement: &NewMovement<'_>) {
        self.record_on_sale(movement);
        if movement.kind == MovementKind::Fulfilment
            && let Some(channel) = movement.channel.and_then(|name| self.data.channels.get(name))
            && channel.definition.capabilities().resells_shipped
        {
            self.add_unrecorded(work, movement);
        }
    }

    /// Notes what a channel did to its own quantity for a line of which the ledger books only a part.
    fn observe_part(
        &mut self,
        work: &mut Work,
        to_record: &LineToRecord<'_>,
        line: &mut OrderLine,
    ) {
        let Some(mut observed) = line.part.as_ref().map(|part| part.observed) else { return };
        let changes = observed.up_to(line.implied(to_record.complete_version));
        for (kind, quantity) in changes.into_iter().filter(|(_, units)| *units > 0) {
            let movement = to_record.movement(line, kind, quantity);
            self.observe_line(work, &movement);
            let stale = PendingChange::new(kind.class(), movement.since.min(work.stamp.now));
            for sku in movement.moves().map(|(sku, _)| sku).chain([movement.sku]) {
                work.touch(sku, Some(stale));
            }
            observed.record_movement(kind, quantity);
        }
        line.part_mut().observed = observed;
    }

    /// Takes an order's dead letters off the list, if none of its lines waits any more. An open order that has lost its
    /// number waits for a person.
    fn unlist_order(&mut self, work: &mut Work, order: &mut Order) {
        let is_lost = order.previous_number.is_some() && order.open() > 0;
        if is_lost || order.lines.values().any(|line| line.waits) {
            return;
        }
        for letter in core::mem::take(&mut order.letters) {
            self.unbury(work, &letter);
        }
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
