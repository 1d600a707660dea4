//! Writes *movements*, the lines of the ledger, and changes the *levels*: the stock of a SKU at a
//! location.
//!
//! A *kit* has no stock of its own, so its movements change its components.

use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::engine::data::Data;
use crate::engine::work::SkuBefore;
use crate::engine::{Engine, Work};
use crate::ledger::{Booker, Level, Movement, MovementKind, MovementRejection};
use crate::listing::PendingChange;
use crate::stock::Stock;
use crate::{Amount, Millis};

/// A movement that is about to be booked.
pub(crate) struct NewMovement<'a> {
    pub(crate) kind: MovementKind,
    pub(crate) sku: &'a str,
    /// The stock that one unit takes, by SKU, if this is a kit; otherwise empty.
    pub(crate) parts: &'a [(String, Amount)],
    pub(crate) quantity: i64,
    /// A part of a unit on top of `quantity`. A kit has none.
    pub(crate) remainder: Amount,
    pub(crate) location: &'a str,
    pub(crate) to_location: Option<&'a str>,
    pub(crate) channel: Option<&'a str>,
    /// True if the channel reported it. Otherwise it follows from a request, or from the passing of time.
    pub(crate) is_reported: bool,
    /// The channel's id of the item, if it names one.
    pub(crate) listing: Option<&'a str>,
    /// The id of the delivery or request behind it.
    pub(crate) cause: &'a str,
    pub(crate) reference: Option<String>,
    pub(crate) reason: Option<&'a str>,
    /// When it happened, by the clock of the channel or client that reported it.
    pub(crate) occurred: Option<Millis>,
    /// When its order was placed, by the same clock.
    pub(crate) ordered_at: Option<Millis>,
    /// When the report was received. The deadlines of pushes count from then.
    pub(crate) since: u64,
    /// The site that sold the units, if they are drawn from a [sum](crate::allocation::sums).
    pub(crate) site: Option<&'a str>,
    /// True if an ERP has an order of the same sale, and so knows of this movement.
    pub(crate) is_sale_in_erp: bool,
}

impl<'a> NewMovement<'a> {
    /// A movement of a SKU that is no kit, which no channel has reported.
    pub(crate) const fn new(
        work: &Work,
        kind: MovementKind,
        sku: &'a str,
        quantity: i64,
        location: &'a str,
        cause: &'a str,
    ) -> Self {
        Self {
            kind,
            sku,
            parts: &[],
            quantity,
            remainder: Amount::ZERO,
            location,
            to_location: None,
            channel: None,
            is_reported: false,
            listing: None,
            cause,
            reference: None,
            reason: None,
            occurred: None,
            ordered_at: None,
            since: work.stamp.now,
            site: None,
            is_sale_in_erp: false,
        }
    }

    /// The same movement of another amount.
    pub(crate) fn of_amount(&self, amount: Amount) -> Self {
        Self {
            quantity: amount.floor(),
            remainder: amount.remainder(),
            reference: self.reference.clone(),
            ..*self
        }
    }

    pub(crate) fn amount(&self) -> Amount {
        self.remainder + self.quantity
    }

    /// The units that it moves wholly or in part, by SKU.
    pub(crate) fn moves(&self) -> impl Iterator<Item = (&str, i64)> {
        self.amounts()
            .map(|(sku, amount)| (sku, if amount < 0 { amount.floor() } else { amount.ceil() }))
    }

    /// The amounts that it moves, by SKU.
    pub(crate) fn amounts(&self) -> impl Iterator<Item = (&str, Amount)> {
        let own = self.parts.is_empty().then_some((self.sku, self.amount()));
        let each = self.parts.iter();
        let parts = each.map(|(sku, units)| (sku.as_str(), *units * self.quantity));
        own.into_iter().chain(parts)
    }

    /// Notes a change of the stock on hand for the comparison with an ERP, unless the ERP knows of it.
    fn record_for_erp(&self, level: &mut Level, change: Amount, now: Millis) {
        if change != 0
            && let Some(compared) = level.compared.as_mut()
            && self.channel != Some(&compared.channel)
            && !self.is_sale_in_erp
            && compared.followed.is_none()
        {
            compared.record_other(self.occurred.unwrap_or(now), change);
        }
    }

    /// Changes the levels of a SKU by any amount, and returns the lines of the ledger. A part of a unit may need none.
    fn write_amount(
        &self,
        work: &Work,
        stock: &mut Stock,
        (sku, amount): (&str, Amount),
        recorded_by: Option<&Booker>,
    ) -> Result<Vec<Movement>, MovementRejection> {
        if amount.is_whole() {
            return Ok(alloc::vec![self.write(
                work,
                stock,
                (sku, amount.floor()),
                recorded_by.cloned()
            )?]);
        }
        let mut level = stock.levels.entry(self.location);
        let (before, lines) = (level.exact_on_hand(), level.carry(self.kind, amount)?);
        let change = level.exact_on_hand() - before;
        self.record_for_erp(&mut level, change, work.stamp.now);
        drop(level);
        let write = |(kind, units)| {
            let reason = match self.reason {
                Some(reason) if kind == self.kind => Some(reason),
                _ => Some("rounded to whole units"),
            };
            let line = NewMovement { kind, reason, reference: self.reference.clone(), ..*self };
            line.write(work, stock, (sku, units), recorded_by.cloned())
        };
        lines.into_iter().map(write).collect()
    }

    /// Changes the levels of a SKU, and returns the line of the ledger.
    fn write(
        &self,
        work: &Work,
        stock: &mut Stock,
        (sku, quantity): (&str, i64),
        recorded_by: Option<Booker>,
    ) -> Result<Movement, MovementRejection> {
        let NewMovement { kind, location, .. } = *self;
        let stamp = work.stamp;
        let reference = self.reference.as_deref();
        let previous = stock.newest;
        let line = |level: &mut Level, arrived| {
            if let Some(sign) = kind.on_hand_sign() {
                level.counted = stamp.index;
                self.record_for_erp(level, (sign * quantity).into(), stamp.now);
            }
            Movement {
                time: stamp.now,
                kind,
                sku: sku.into(),
                quantity,
                location: location.into(),
                to_location: self.to_location.map(Into::into),
                channel: self.channel.map(Into::into),
                cause: self.cause.into(),
                reference: self.reference.clone(),
                reason: self.reason.map(Into::into),
                occurred: self.occurred,
                on_hand: level.on_hand,
                available: level.available(),
                previous,
                kit: (!self.parts.is_empty()).then(|| (self.sku.to_string(), self.quantity)),
                arrived,
                recorded_by,
                corrects: None,
            }
        };
        let movement = stock.levels.record_then(
            kind,
            quantity,
            (location, self.to_location),
            reference,
            line,
        )?;
        stock.newest = stamp.index;
        Ok(movement)
    }

    /// Adds its lines of one SKU to the results of the command.
    fn record(&self, work: &mut Work, sku: &str, lines: impl IntoIterator<Item = Movement>) {
        let since = self.since.min(work.stamp.now);
        work.touch(sku, Some(PendingChange::new(self.kind.class(), since)));
        work.effects.movements.extend(lines);
    }
}

impl SkuBefore {
    pub(crate) fn of(data: &Data, sku: &str, stock: &Stock) -> Self {
        let is_blank = stock.is_blank();
        Self { available: data.sellable(sku, stock), short: data.shortfalls(sku, stock), is_blank }
    }
}

impl Work {
    /// Notes how a SKU was before the command, unless that was noted already.
    pub(crate) fn record(&mut self, data: &Data, sku: &str, stock: &Stock) {
        if !self.before.contains_key(sku) {
            self.before.insert(sku.to_string(), SkuBefore::of(data, sku, stock));
        }
    }
}

impl Engine {
    /// Records a movement. If a stock count already includes it, the units on hand stay as they
    /// are.
    pub(crate) fn record_movement(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
    ) -> Result<(), MovementRejection> {
        self.write_lines(work, movement)?;
        if movement.kind == MovementKind::Receipt {
            self.arrive_elsewhere(work, movement);
        }
        self.take_back_counted(work, movement);
        self.record_backlog(movement);
        Ok(())
    }

    /// Books a movement, and notes it at the listings.
    pub(crate) fn record_and_observe(
        &mut self,
        work: &mut Work,
        movement: &NewMovement<'_>,
    ) -> Result<(), MovementRejection> {
        self.record_movement(work, movement).map(|()| self.observe(movement))
    }

    /// Writes one line of the ledger, or one for each component of a kit: all or none.
    pub(crate) fn write_lines(
        &mut self,
        work: &mut Work,
        pending: &NewMovement<'_>,
    ) -> Result<(), MovementRejection> {
        if !pending.parts.is_empty() && pending.kind.is_physical() {
            return Err(MovementRejection::Kit);
        }
        // Adjustments that a channel reports include those that carry an order's units to another location.
        let is_carried = pending.is_reported && pending.kind == MovementKind::Adjustment;
        if pending.kind.is_physical() && !is_carried {
            self.admit_stock(work, pending.sku)?;
        }
        let (origin, mut recorded) = (booker(work, pending), Vec::new());
        let first = work.effects.movements.len();
        // Most bookings concern one SKU that has stock already. It is changed in place.
        let is_plain = pending.parts.is_empty()
            && pending.remainder == 0
            && !self.data.is_stockless(pending.sku);
        if is_plain && let Some(stock) = self.data.stock.get(pending.sku) {
            let is_first = !work.before.contains_key(pending.sku);
            let before = is_first.then(|| SkuBefore::of(&self.data, pending.sku, stock));
            let stock = Arc::make_mut(self.data.stock_mut().entry(pending.sku.into()));
            let movement = pending.write(work, stock, (pending.sku, pending.quantity), origin)?;
            let owes = stock.owes();
            work.before.extend(before.map(|before| (pending.sku.into(), before)));
            self.record_short(pending.sku, owes);
            self.record_share(work, pending);
            pending.record(work, pending.sku, [movement]);
            self.update_documents(work, first);
            return Ok(());
        }
        // Copies are changed, so that a refusal of one component leaves all as they were.
        for (sku, amount) in pending.amounts().filter(|(sku, _)| !self.data.is_stockless(sku)) {
            let mut stock = self.data.stock.get(sku).cloned().unwrap_or_default();
            let lines = pending.write_amount(
                work,
                Arc::make_mut(&mut stock),
                (sku, amount),
                origin.as_ref(),
            )?;
            recorded.push((sku, stock, lines));
        }
        self.record_share(work, pending);
        if !pending.parts.is_empty() {
            // The kit may have other components by now, so mark the kit itself as changed too.
            work.touch(pending.sku, None);
        }
        for (sku, stock, lines) in recorded {
            self.put_stock(work, sku, stock);
            pending.record(work, sku, lines);
        }
        self.update_documents(work, first);
        Ok(())
    }

    /// Books the sale that a SKU lacks where more was shipped or cancelled than was committed. Otherwise units that are
    /// gone would be available.
    pub(crate) fn cover_committed(&mut self, work: &mut Work, sku: &str) {
        let Some(stock) = self.data.stock.get(sku) else {
            return;
        };
        if stock.units().all(|units| units.committed >= 0) {
            return;
        }
        let short = stock.levels.iter().filter(|(_, level)| level.committed < 0);
        for (location, amount) in
            short.map(|(at, level)| (at, -level.exact_committed())).collect::<Vec<_>>()
        {
            let movement = NewMovement {
                reason: Some("more was shipped or cancelled than was committed"),
                ..NewMovement::new(work, MovementKind::Sale, sku, 0, &location, "unknown sale")
                    .of_amount(amount)
            };
            // The level moves towards 0, so it stays within its bounds.
            let _ = self.record_movement(work, &movement);
        }
    }

    /// Replaces a SKU's levels.
    fn put_stock(&mut self, work: &mut Work, sku: &str, stock: Arc<Stock>) {
        let short = stock.owes();
        let before = self.data.stock_mut().insert(sku.into(), stock).unwrap_or_else(|| {
            self.record_new_sku(sku);
            Arc::default()
        });
        work.record(&self.data, sku, &before);
        self.record_short(sku, short);
    }

    fn record_short(&mut self, sku: &str, owes: bool) {
        if owes {
            self.short.insert(sku.into());
        } else {
            self.short.remove(sku);
        }
    }
}

fn booker(work: &Work, movement: &NewMovement<'_>) -> Option<Booker> {
    match movement.channel {
        Some(channel) if movement.is_reported => Some(Booker::Channel(channel.into())),
        _ => work.token.clone().map(Booker::Token),
    }
}
