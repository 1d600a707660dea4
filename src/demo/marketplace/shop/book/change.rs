//! The changes of an order: placed, edited, cancelled, refunded, shipped.

use serde::Serialize;

use super::{
    OrderBook, OrderEdit, SaleWay, ShippedLine, ShopChange, ShopOrder, ShopOrderLine,
    ShopOrderStatus, ShopRefund, SoldBundle,
};
use crate::{ShopError, clock::Millis, warehouse::Sale};

/// The use of refunded units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Restock {
    /// The units were not shipped and are for sale again.
    Cancel,
    /// The units were shipped and sent back. They are for sale again.
    Return,
    /// The units are lost: no stock changes.
    NoRestock,
}

impl Restock {
    /// True if the units are for sale again.
    #[must_use]
    pub fn puts_back(self) -> bool {
        !matches!(self, Self::NoRestock)
    }
}

/// Units of one line. The line is given by its index in the order.
#[derive(Clone, Copy)]
struct Pick {
    line: usize,
    units: i64,
}

impl OrderBook {
    /// Sells these items in one order. A customer cannot buy more than the shop shows, unless the marketplace ships the
    /// order itself.
    pub fn place(
        &mut self,
        basket: &[(usize, u32)],
        way: SaleWay,
        now: Millis,
    ) -> Result<(u64, ShopChange), ShopError> {
        let by_marketplace = way == SaleWay::Marketplace;
        if !by_marketplace {
            self.check_shown(basket)?;
        }
        let id = self.next_id();
        let mut lines = Vec::with_capacity(basket.len());
        for (item, units) in basket {
            let bundle = self.sold_bundle(*item, *units);
            for (item, units) in self.catalogue.lines_of(*item, *units) {
                if !by_marketplace {
                    self.take(id, item, units, now);
                }
                let line = self.line(item, units);
                lines.extend(line.map(|line| ShopOrderLine { bundle: bundle.clone(), ..line }));
            }
        }
        let at = self.whole_ticks(now);
        let order = ShopOrder {
            id,
            number: 1001 + u64::try_from(self.orders.len()).unwrap_or(0),
            created_ms: at,
            modified_ms: at,
            version: 1,
            status: ShopOrderStatus::Open,
            paid: !self.rules.paid_later && !matches!(way, SaleWay::Unpaid | SaleWay::PaidLater),
            began_unpaid: way == SaleWay::Unpaid,
            copy_of: None,
            cancel_requested: false,
            out_of_stock: false,
            by_marketplace,
            over_counter: way == SaleWay::Counter,
            trashed: false,
            is_earlier: false,
            lines,
            staged_line: None,
            refunds: Vec::new(),
            shipments: Vec::new(),
            edits: Vec::new(),
        };
        self.by_modified.insert((at, id));
        self.orders.insert(id, order);
        self.count_hold(id, 1);
        self.mark(id);
        Ok((id, ShopChange::Placed { order: id }))
    }

    fn check_shown(&self, basket: &[(usize, u32)]) -> Result<(), ShopError> {
        if let Some((item, _)) = basket.iter().find(|(item, _)| self.is_deleted(*item)) {
            return Err(ShopError::UnknownSku(self.sku_text(*item).to_owned()));
        }
        let lines = basket.iter().flat_map(|(item, units)| self.catalogue.lines_of(*item, *units));
        let taken: Vec<_> =
            lines.map(|(item, units)| (self.catalogue.stock_of(item), units)).collect();
        for (index, asked) in &taken {
            let item =
                self.items.get(*index).ok_or_else(|| ShopError::UnknownSku(index.to_string()))?;
            let wanted: i64 = taken.iter().filter(|b| b.0 == *index).map(|b| i64::from(b.1)).sum();
            let is_short = item.units < wanted && !self.allows_backorders(*index);
            if is_short || self.is_blocked(*index) || *asked == 0 {
                let (sku, asked, shown) = (item.sku.clone(), *asked, item.units);
                return Err(ShopError::OutOfStock { sku, asked, shown });
            }
        }
        Ok(())
    }

    /// Subtracts the units of a new line from the shown quantity.
    fn take(&mut self, order: u64, index: usize, quantity: u32, now: Millis) {
        let Some(item) = self.items.get_mut(self.catalogue.stock_of(index)) else { return };
        if let Some(warehouse) = &self.warehouse {
            warehouse.sell(&Sale {
                at_ms: now,
                store: &self.name,
                sku: &item.sku,
                order_id: order,
                quantity,
                shown_before: item.units,
            });
        }
        item.units -= i64::from(quantity);
    }

    /// The entry of a bundle in a new order; `None` if the item is no bundle.
    fn sold_bundle(&mut self, index: usize, quantity: u32) -> Option<SoldBundle> {
        let id = self.catalogue.is_bundle(index).then(|| self.next_id())?;
        let item = self.items.get(index)?;
        Some(SoldBundle {
            id,
            sku: self.sku_text(index).to_owned(),
            listing: item.listing,
            ordered: quantity.into(),
        })
    }

    /// A new line.
    fn line(&mut self, index: usize, quantity: u32) -> Option<ShopOrderLine> {
        let id = self.next_id();
        let item = self.items.get(index)?;
        *self.index.sold.entry(item.listing).or_default() += i64::from(quantity);
        Some(ShopOrderLine {
            id,
            item: self.catalogue.stock_of(index),
            sku: item.sku.clone(),
            sku_text: self.sku_text_or_parents(index).to_owned(),
            is_tracked: self.product(index)?.is_tracked,
            listing: item.listing,
            parent: self.catalogue.parents.get(&item.listing).copied(),
            bundle: None,
            in_tenths: self.catalogue.in_tenths.contains(&item.listing),
            ordered: i64::from(quantity),
            cancelled: 0,
            returned: 0,
            fulfilled: 0,
            refunded: 0,
            restocked: 0,
            lost: 0,
            taken_out: 0,
        })
    }

    pub fn pay(&mut self, id: u64, now: Millis) -> Result<ShopChange, ShopError> {
        self.count_hold(id, -1);
        self.open_order(id)?.paid = true;
        self.touch(id, now);
        Ok(ShopChange::Paid { order: id })
    }

    /// The customer requests the cancellation of a paid order.
    pub(crate) fn request_cancel(&mut self, id: u64, now: Millis) -> Result<ShopChange, ShopError> {
        let order = self.open_order(id)?;
        if !order.paid {
            return Err(ShopError::Unpaid(id));
        }
        order.cancel_requested = true;
        self.touch(id, now);
        Ok(ShopChange::CancelRequested { order: id })
    }

    /// Returns an order that is neither cancelled nor completely shipped.
    fn open_order(&mut self, id: u64) -> Result<&mut ShopOrder, ShopError> {
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        match order.status {
            ShopOrderStatus::Open => Ok(order),
            ShopOrderStatus::Shipped => Err(ShopError::Shipped(id)),
            ShopOrderStatus::Cancelled => Err(ShopError::Cancelled(id)),
        }
    }

    /// Cancels an order of which nothing was shipped. If it `relists`, its units are for sale again.
    pub fn cancel(&mut self, id: u64, relists: bool, now: Millis) -> Result<ShopChange, ShopError> {
        let order = self.orders.get(&id).ok_or(ShopError::UnknownOrder(id))?;
        if order.status == ShopOrderStatus::Cancelled {
            return Err(ShopError::Cancelled(id));
        }
        if order.status == ShopOrderStatus::Shipped
            || order.lines.iter().any(|line| line.fulfilled > 0)
        {
            return Err(ShopError::Shipped(id));
        }
        let picks = order.unshipped();
        let refund = self.rules.refund_ends_units.then(|| self.ids(picks.len()));
        self.count_hold(id, -1);
        let at = self.touch(id, now);
        let Some(order) = self.orders.get_mut(&id) else { return Err(ShopError::UnknownOrder(id)) };
        order.status = ShopOrderStatus::Cancelled;
        let mut freed = Vec::with_capacity(picks.len());
        for Pick { line: place, units } in picks {
            let Some(line) = order.lines.get_mut(place) else { continue };
            line.cancelled += units;
            freed.push((line.item, line.id, units));
            if let Some(refund) = refund {
                line.refunded += units;
                line.restocked += units;
                order.refunds.push(ShopRefund {
                    id: refund,
                    at_ms: at,
                    line: place,
                    quantity: units,
                    restock: Restock::Cancel,
                });
            }
        }
        let (is_copy, is_own) = (order.copy_of.is_some(), !order.by_marketplace);
        for (item, line_id, units) in freed {
            if is_own {
                self.put_back(item, line_id, units, relists);
            } else if is_copy && self.has_product_of(item, line_id) {
                self.put_on_show(item, units);
            }
        }
        Ok(ShopChange::Cancelled { order: id })
    }

    /// Refunds units of one line. With `restock`, they go back on the shelf: shipped units as returned, others as
    /// cancelled.
    pub fn reduce(
        &mut self,
        id: u64,
        sku: &str,
        quantity: u32,
        restock: bool,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let order = self.orders.get(&id).ok_or(ShopError::UnknownOrder(id))?;
        if order.status == ShopOrderStatus::Cancelled {
            return Err(ShopError::Cancelled(id));
        }
        if order.holds_units() {
            return Err(ShopError::Unpaid(id));
        }
        let units = i64::from(quantity);
        let fits = |(place, line): (usize, &ShopOrderLine)| {
            Some((place, line.refundable(units, restock)?))
        };
        let lines = order.lines.iter().enumerate().filter(|(_, line)| line.sku == sku);
        let found = lines.filter(|_| quantity > 0).find_map(fits);
        let Some((place, how)) = found else {
            return Err(ShopError::NothingLeft {
                order_id: id,
                sku: sku.to_owned(),
                asked: quantity,
            });
        };
        let refund = self.ids(1);
        let at = self.touch(id, now);
        let ends = self.rules.refund_ends_units;
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        order.refunds.push(ShopRefund {
            id: refund,
            at_ms: at,
            line: place,
            quantity: units,
            restock: how,
        });
        let Some(line) = order.lines.get_mut(place) else {
            return Err(ShopError::UnknownOrder(id));
        };
        let (item, line_id) = (line.item, line.id);
        match how {
            Restock::Cancel => line.cancelled += units,
            Restock::Return => line.returned += units,
            // Units that were not shipped yet are lost first.
            Restock::NoRestock if ends => {
                let lost = units.min(line.unshipped());
                line.lost += lost;
                if let Some(extra) = self.extras.get_mut(item) {
                    extra.delivered += lost;
                }
            }
            Restock::NoRestock => {}
        }
        line.refunded += units;
        if restock {
            line.restocked += units;
            self.put_back(item, line_id, units, true);
        }
        if let (Restock::Return, Some(extra)) = (how, self.extras.get_mut(item)) {
            extra.delivered -= units;
        }
        Ok(ShopChange::Reduced { order: id, line: place })
    }

    /// Adds a line to an order. The merchant cannot sell more than is shown either.
    pub(crate) fn add_line(
        &mut self,
        id: u64,
        item: usize,
        quantity: u32,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        self.stage_line(id, item, quantity)?;
        self.deduct_staged_line(id, now)
    }

    /// Stores a line without changing the stock or the order's time of change.
    pub(crate) fn stage_line(
        &mut self,
        id: u64,
        item: usize,
        quantity: u32,
    ) -> Result<(), ShopError> {
        self.check_editable(id)?;
        self.check_shown(&[(item, quantity)])?;
        let line =
            self.line(item, quantity).ok_or_else(|| ShopError::UnknownSku(item.to_string()))?;
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        order.staged_line = Some(Box::new(line));
        Ok(())
    }

    /// Takes the units of an order's staged line, whatever the shop shows by now.
    pub(crate) fn deduct_staged_line(
        &mut self,
        id: u64,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        self.check_editable(id)?;
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        let line = order.staged_line.take().ok_or(ShopError::UnknownOrder(id))?;
        let (item, pick) = (line.item, Pick { line: order.lines.len(), units: line.ordered });
        order.status = ShopOrderStatus::Open;
        order.lines.push(*line);
        self.take(id, item, u32::try_from(pick.units).unwrap_or(0), now);
        Ok(self.note_edit(id, pick, now))
    }

    /// Takes unshipped units of one SKU out of an order. They are for sale again. A shop whose refunds end units records
    /// that as a refund without money, as Shopify does.
    pub fn take_out(
        &mut self,
        id: u64,
        sku: &str,
        quantity: u32,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        self.check_editable(id)?;
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        let Pick { line: place, units } = order.pick(&[], sku, quantity)?;
        let Some(line) = order.lines.get_mut(place) else {
            return Err(ShopError::UnknownOrder(id));
        };
        line.cancelled += units;
        if self.rules.refund_ends_units {
            line.refunded += units;
            line.restocked += units;
        } else {
            line.taken_out += units;
        }
        let (item, line_id) = (line.item, line.id);
        self.put_back(item, line_id, units, true);
        let refund = self.rules.refund_ends_units.then(|| self.ids(1));
        let change = self.note_edit(id, Pick { line: place, units: -units }, now);
        if let Some((refund, order)) = refund.zip(self.orders.get_mut(&id)) {
            order.refunds.push(ShopRefund {
                id: refund,
                at_ms: order.modified_ms,
                line: place,
                quantity: units,
                restock: Restock::Cancel,
            });
        }
        Ok(change)
    }

    fn check_editable(&self, id: u64) -> Result<(), ShopError> {
        let order = self.orders.get(&id).ok_or(ShopError::UnknownOrder(id))?;
        if order.status == ShopOrderStatus::Cancelled {
            Err(ShopError::Cancelled(id))
        } else if order.holds_units() {
            Err(ShopError::Unpaid(id))
        } else {
            Ok(())
        }
    }

    fn note_edit(&mut self, order: u64, Pick { line, units }: Pick, now: Millis) -> ShopChange {
        let (id, at_ms) = (self.next_id(), self.touch(order, now));
        if let Some(order) = self.orders.get_mut(&order) {
            order.edits.push(OrderEdit { id, at_ms, line, units });
        }
        ShopChange::Edited { order }
    }

    /// Ships these units of an order, or all that are not shipped yet.
    pub fn ship(
        &mut self,
        id: u64,
        parts: Option<&[(&str, u32)]>,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let order = self.open_order(id)?;
        if !order.paid {
            return Err(ShopError::Unpaid(id));
        }
        let picks = match parts {
            Some(parts) => order.picks(parts)?,
            None => order.unshipped(),
        };
        // Other kinds complete an order even if all its units are gone.
        if picks.is_empty() && self.rules.refund_ends_units {
            return Err(ShopError::NothingLeft {
                order_id: id,
                sku: "any SKU".to_owned(),
                asked: 1,
            });
        }
        let shipment = self.ids(picks.len());
        let at_ms = self.touch(id, now);
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        for Pick { line: place, units } in picks {
            let Some(line) = order.lines.get_mut(place) else { continue };
            line.fulfilled += units;
            if let (false, Some(extra)) = (order.by_marketplace, self.extras.get_mut(line.item)) {
                extra.delivered += units;
            }
            order.shipments.push(ShippedLine { id: shipment, at_ms, line: place, quantity: units });
        }
        if order.unshipped().is_empty() {
            order.status = ShopOrderStatus::Shipped;
        }
        Ok(ShopChange::Shipped { order: id })
    }

    /// Moves a cancelled order to the trash.
    pub(crate) fn trash(&mut self, id: u64, now: Millis) -> Result<ShopChange, ShopError> {
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        if order.status != ShopOrderStatus::Cancelled || order.trashed {
            return Err(ShopError::UnknownOrder(id));
        }
        order.trashed = true;
        self.touch(id, now);
        Ok(ShopChange::Trashed { order: id })
    }

    /// Returns a new id. The ids after it are free for this many lines.
    pub(super) fn ids(&mut self, lines: usize) -> u64 {
        let id = self.next_id();
        self.id_last += u64::try_from(lines).unwrap_or(0);
        id
    }

    fn whole_ticks(&self, now: Millis) -> Millis {
        now - now.rem_euclid(self.rules.tick_ms)
    }

    /// Sets the time of an order's change. It is later than that of the previous change.
    fn touch(&mut self, id: u64, now: Millis) -> Millis {
        let (at, tick) = (self.whole_ticks(now), self.rules.tick_ms);
        let Some(order) = self.orders.get_mut(&id) else { return at };
        self.by_modified.remove(&(order.modified_ms, id));
        order.modified_ms = at.max(order.modified_ms + tick);
        order.version += 1;
        let modified_ms = order.modified_ms;
        self.by_modified.insert((modified_ms, id));
        self.mark(id);
        modified_ms
    }
}

impl ShopOrderLine {
    /// How this many units would be refunded now; `None` if there are fewer.
    fn refundable(&self, units: i64, restock: bool) -> Option<Restock> {
        let current = self.current();
        let (unshipped, shipped) = (self.unshipped().min(current), current - self.unshipped());
        let options = if restock {
            [(shipped, Restock::Return), (unshipped, Restock::Cancel)]
        } else {
            [(current, Restock::NoRestock); 2]
        };
        options.into_iter().find(|(most, _)| *most >= units).map(|(_, how)| how)
    }
}

impl ShopOrder {
    /// The number of its refunded and shipped parts.
    #[must_use]
    pub const fn removals(&self) -> usize {
        self.refunds.len() + self.shipments.len()
    }

    /// All units that are not shipped yet.
    fn unshipped(&self) -> Vec<Pick> {
        let lines = self.lines.iter().enumerate();
        let picks = lines.map(|(place, line)| Pick { line: place, units: line.unshipped() });
        picks.filter(|pick| pick.units > 0).collect()
    }

    /// The first line with enough unshipped units of a SKU, besides the picked ones.
    fn pick(&self, picked: &[Pick], sku: &str, quantity: u32) -> Result<Pick, ShopError> {
        let units = i64::from(quantity);
        let taken = |place: usize| -> i64 {
            picked.iter().filter(|pick| pick.line == place).map(|pick| pick.units).sum()
        };
        let has = |(place, line): (usize, &ShopOrderLine)| {
            line.sku == sku && line.unshipped() - taken(place) >= units
        };
        let line = if quantity > 0 { self.lines.iter().enumerate().position(has) } else { None };
        line.map(|line| Pick { line, units }).ok_or_else(|| ShopError::NothingLeft {
            order_id: self.id,
            sku: sku.to_owned(),
            asked: quantity,
        })
    }

    /// The lines from which these units are shipped. A shipment names each line once.
    fn picks(&self, parts: &[(&str, u32)]) -> Result<Vec<Pick>, ShopError> {
        let mut picks: Vec<Pick> = Vec::with_capacity(parts.len());
        for (sku, quantity) in parts {
            let next = self.pick(&picks, sku, *quantity)?;
            match picks.iter_mut().find(|pick| pick.line == next.line) {
                Some(pick) => pick.units += next.units,
                None => picks.push(next),
            }
        }
        Ok(picks)
    }
}
