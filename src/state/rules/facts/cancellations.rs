//! Cancellations for lack of stock. Their units are *unfound*: the ledger has them, and the seller did not find them.
//!
//! The order is cancelled like any other, so its listing expects the channel's own restock. The same command then holds
//! the freed units: see `stock::unfound`. A report that omits the reason is *deferred* until its order is fetched.
//!
//! A *sale* is an order together with its copies on other channels. It frees units once all of them are cancelled.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{Cause, next_letter};
use crate::command::{Delivery, Fact, Text};
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::{Order, OrderId, OrderLine, RecordedUnitsByKind, UnfoundUnits};
use crate::stock::booking::NewMovement;
use crate::{Amount, Millis, limits};

/// The stock of one SKU that a cancellation has freed.
#[derive(Default)]
struct FreedStock {
    amount: Amount,
    /// When the order was cancelled, by the channel's clock.
    at: Millis,
    /// The locations that its line sells from.
    sources: Vec<String>,
}

impl Engine {
    /// Defers the facts of a cancellation that omits its reason, and requests its order. Returns false if they apply now.
    pub(super) fn defer_cancellation(
        &mut self,
        work: &Work,
        delivery: &Delivery<impl Text>,
        facts: &[Fact<impl Text>],
    ) -> bool {
        let Some((Fact::ReasonOmitted { order, version }, rest)) = facts.split_last() else {
            return false;
        };
        let channel: &str = &delivery.channel;
        let is_old = self.data.channels.get(channel).is_none_or(|state| *version < state.since);
        let stored = self.order(&OrderId::new(channel, order.as_str()));
        let has_ended =
            stored.is_some_and(|stored| stored.version() > 0 && !stored.is_unfinished());
        if is_old || has_ended {
            return false;
        }
        let (received, letter) = (delivery.received_ms, next_letter(work));
        let cause = Cause { channel, delivery: &delivery.id, received, letter };
        // Without a version, only the fetched order ends the request.
        if self.reload(work, cause, order, 0).is_err() {
            return false;
        }
        let key = (channel.to_string(), order.clone());
        match self.data.reloads_mut().get_mut(&key) {
            Some(reload) if reload.deferred.len() + rest.len() <= limits::DEFERRED_FACTS_MAX => {
                reload.deferred.extend(rest.iter().map(Fact::owned));
                true
            }
            _ => false,
        }
    }

    /// Ends the request for an order, unless it was repeated after the fetch began. Applies its deferred facts, so that a
    /// cancellation is recorded even if the fetch was given up.
    pub(super) fn fetched(
        &mut self,
        work: &mut Work,
        delivery: &Delivery<impl Text>,
        order: &str,
        asked: u64,
    ) {
        let key = (delivery.channel.to_string(), order.to_string());
        if self.data.reloads.get(&key).is_some_and(|reload| reload.requested <= asked)
            && let Some(reload) = self.data.reloads_mut().remove(&key)
        {
            self.apply_facts(work, delivery, reload.deferred, &[]);
        }
    }

    /// Marks the lines that were cancelled for lack of stock, and holds their units. `lines` has the units by line
    /// id. The stored order supplies those of a line with 0, and of all lines if none is named.
    pub(super) fn out_of_stock(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (order, at): (&str, Millis),
        lines: &[(String, i64)],
    ) {
        let order_id = work.order_id(cause.channel, order);
        let Some(mut order) = self.order(&order_id).filter(|order| order.since <= at) else {
            return;
        };
        // An app may pass the reason on to a copy.
        let others = order.same_sale.iter().filter_map(|id| self.order(id));
        let marked: BTreeSet<String> = others
            .flat_map(|other| other.lines.into_values())
            .filter_map(|line| line.unfound.and(line.sku))
            .collect();
        let stated: BTreeMap<&String, i64> = lines.iter().map(|(id, units)| (id, *units)).collect();
        for (id, line) in &mut order.lines {
            let cancelled = line.part.as_ref().map_or(line.moved, |part| part.observed).cancelled;
            let units = match stated.get(id) {
                None if stated.is_empty() => cancelled,
                None => 0,
                // The report shows only what is left. A line that was never seen open had at least one unit.
                Some(0) => cancelled.max(i64::from(line.quantity == 0)),
                Some(units) => *units,
            };
            let (units, known) =
                (units.min(limits::QUANTITY_MAX), line.unfound.unwrap_or_default());
            if units <= known.units || line.sku.as_ref().is_none_or(|sku| marked.contains(sku)) {
                continue;
            }
            line.unfound = Some(UnfoundUnits { at, units, ..known });
            if line.written_off(order.complete_version) > 0 {
                self.count_written_off(work, cause.channel, line, at);
            }
        }
        self.put_order(order_id.clone(), &order);
        self.hold_freed(work, cause.delivery, &order_id);
    }

    /// Requests counts for a line that was cancelled without a restock. Its units are off sale already.
    fn count_written_off(&mut self, work: &mut Work, channel: &str, line: &OrderLine, at: Millis) {
        for location in self.line_sources(channel, line) {
            for (sku, _) in line.takes() {
                if !self.data.is_counted_after(&sku, &location, at) {
                    self.request_count(work, &sku, &location);
                }
            }
        }
    }

    fn line_sources(&self, channel: &str, line: &OrderLine) -> Vec<String> {
        if types::channel::is_sum(&line.location) {
            self.data.locations_of(channel, &line.location).to_vec()
        } else {
            alloc::vec![line.location.clone()]
        }
    }

    /// Holds the unfound units that the sale of an order has freed, each once. `cause` is the current delivery.
    pub(super) fn hold_freed(&mut self, work: &mut Work, cause: &str, order_id: &OrderId) {
        let Some(order) = self.order(order_id) else { return };
        let others = order.same_sale.iter().filter_map(|id| Some((id.clone(), self.order(id)?)));
        let mut sale: Vec<(OrderId, Order)> = others.collect();
        sale.push((order_id.clone(), order));
        for (member_id, member) in sale.iter().filter(|(_, member)| member.has_unfound()) {
            let is_kept = |sku: &str| {
                let due = sale.iter().map(|(_, other)| ordered(other, sku, OrderLine::due));
                due.sum::<Amount>() > ordered(member, sku, OrderLine::decided)
            };
            let (mut changed, mut freed) = (member.clone(), BTreeMap::<String, FreedStock>::new());
            for line in changed.lines.values_mut() {
                if line.takes().iter().any(|(sku, _)| is_kept(sku)) {
                    continue;
                }
                let Some((at, units)) = line.take_unfound(member.complete_version) else {
                    continue;
                };
                for (sku, each) in line.takes() {
                    let stock = freed.entry(sku).or_default();
                    stock.amount += each * units;
                    (stock.at, stock.sources) = (at, self.line_sources(&member_id.channel, line));
                }
            }
            self.put_order(member_id.clone(), &changed);
            freed.retain(|sku, _| !self.data.is_stockless(sku));
            self.hold_unless_oversold(work, cause, member_id, &freed);
        }
    }

    /// Holds freed stock, unless the ledger lacked some of it too. That explains the cancellation, and the rest is real.
    fn hold_unless_oversold(
        &mut self,
        work: &mut Work,
        cause: &str,
        order_id: &OrderId,
        freed: &BTreeMap<String, FreedStock>,
    ) {
        let mut holds = Vec::new();
        for (sku, stock) in freed {
            let mut shares = uncommitted(work, cause, sku);
            // If the reason arrives after the cancellation, nothing tells which location of a sum had the units.
            let known: BTreeSet<String> =
                shares.iter().map(|(location, _)| location.clone()).collect();
            let others = stock.sources.iter().filter(|location| !known.contains(*location));
            shares.extend(others.map(|location| (location.clone(), stock.amount)));
            // Movements show no parts of units.
            if let [(_, only)] = shares.as_mut_slice() {
                *only = stock.amount;
            }
            let (mut rest, mut total) = (stock.amount, Amount::ZERO);
            for (location, share) in shares {
                let free = self.data.undisputed_stock(sku, &location);
                let amount = rest.min(share).min(free.positive());
                (rest, total) = (rest - amount, total + free);
                if amount > 0 && !self.data.is_counted_after(sku, &location, stock.at) {
                    holds.push((sku, location, amount, stock.at));
                }
            }
            if total < stock.amount {
                return;
            }
        }
        for (sku, location, amount, at) in holds {
            let movement = NewMovement {
                reference: Some(alloc::format!("{} order {}", order_id.channel, order_id.id)),
                reason: Some("cancelled as out of stock: off sale until it is counted"),
                ..NewMovement::new(work, MovementKind::Hold, sku, 0, &location, cause)
                    .of_amount(amount)
            };
            self.hold_unfound(work, &movement, at);
        }
    }
}

/// The amount of a SKU that an order takes, by one view of its lines.
fn ordered(order: &Order, sku: &str, view: fn(&OrderLine, u64) -> RecordedUnitsByKind) -> Amount {
    let amounts = order.lines.values().filter_map(|line| {
        let (_, each) = line.takes().into_iter().find(|(part, _)| part == sku)?;
        let units = view(line, order.complete_version);
        Some(each * (units.sold - units.cancelled))
    });
    amounts.sum()
}

/// The locations at which a delivery has freed committed units of a SKU, with their amounts.
fn uncommitted(work: &Work, cause: &str, sku: &str) -> Vec<(String, Amount)> {
    let mut freed = BTreeMap::<String, Amount>::new();
    for movement in work.effects.movements.iter().filter(|one| one.cause == cause && one.sku == sku)
    {
        let units = match movement.kind {
            MovementKind::Cancellation => movement.quantity,
            MovementKind::Sale => -movement.quantity,
            _ => 0,
        };
        *freed.entry(movement.location.clone()).or_default() += units;
    }
    freed.into_iter().filter(|(_, amount)| *amount > 0).collect()
}
