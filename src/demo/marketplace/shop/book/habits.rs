//! The reasons why a shop's quantities differ from its sales: units held for unpaid orders, lagging readings, and
//! copies of other channels' orders.

use super::{OrderBook, SaleWay, ShippedLine, ShopChange, ShopOrder, ShopOrderStatus};
use crate::{ShopError, ShopKind, clock::Millis};

/// The order of another channel that an app has copied into a shop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OriginalOrder {
    /// The kind of that channel.
    pub source: ShopKind,
    /// The order's number there.
    pub number: String,
}

impl ShopOrder {
    /// Returns true if the shop holds its units until it is paid.
    #[must_use]
    pub fn holds_units(&self) -> bool {
        self.began_unpaid && !self.paid && self.status == ShopOrderStatus::Open
    }
}

impl OrderBook {
    /// The units of an item that unpaid orders hold. They are in its quantity, and are not on sale.
    #[must_use]
    pub fn unpaid(&self, item: usize) -> i64 {
        self.extras.get(self.catalogue.stock_of(item)).map_or(0, |extra| extra.unpaid)
    }

    /// The units that an item has ever sold, including unpaid and cancelled ones.
    #[must_use]
    pub fn units_sold(&self, item: usize) -> i64 {
        self.items
            .get(item)
            .and_then(|item| self.index.sold.get(&item.listing))
            .copied()
            .unwrap_or(0)
    }

    /// Counts the units of an order as held (`sign` 1) or no longer held (-1), if the order holds any.
    pub(super) fn count_hold(&mut self, order: u64, sign: i64) {
        let Some(order) = self.orders.get(&order).filter(|order| order.holds_units()) else {
            return;
        };
        for line in &order.lines {
            if let Some(extra) = self.extras.get_mut(line.item) {
                extra.unpaid += sign * line.ordered;
            }
        }
    }

    /// The quantity of an item that the API reports. It has the held units, and may lack the newest settings.
    #[must_use]
    pub fn reading(&self, item: usize, now: Millis) -> i64 {
        let mut replaced = self.replaced.get(&item).into_iter().flatten();
        let old = replaced.find(|(until, _)| now < *until).map(|(_, units)| *units);
        old.unwrap_or_else(|| self.on_sale(item)) + self.unpaid(item)
    }

    /// Keeps the units that an item had before a setting, for readings that lag.
    pub(super) fn note_replaced(&mut self, item: usize, units: i64, now: Millis) {
        if self.reading_lag_ms > 0 {
            let replaced = self.replaced.entry(item).or_default();
            replaced.retain(|(until, _)| now < *until);
            replaced.push((now.saturating_add(self.reading_lag_ms), units));
        }
    }

    /// Adds a paid order that was placed and shipped at an earlier time. It changes no stock.
    pub(crate) fn add_earlier(
        &mut self,
        sku: &str,
        units: u32,
        at: Millis,
    ) -> Result<(), ShopError> {
        let item = self.item_of(sku)?;
        let (id, _) = self.place(&[(item, units)], SaleWay::Marketplace, at)?;
        let shipment = self.ids(self.catalogue.lines_of(item, units).len());
        let order = self.orders.get_mut(&id).ok_or(ShopError::UnknownOrder(id))?;
        (order.paid, order.by_marketplace, order.is_earlier) = (true, false, true);
        order.status = ShopOrderStatus::Shipped;
        for (line, sold) in order.lines.iter_mut().enumerate() {
            sold.fulfilled = sold.ordered;
            let (at_ms, quantity) = (order.created_ms, sold.ordered);
            order.shipments.push(ShippedLine { id: shipment, at_ms, line, quantity });
        }
        Ok(())
    }

    /// Adds a copy of another channel's order. It lowers the shop's quantity, also below 0, and takes no further stock.
    pub fn copy(
        &mut self,
        original: OriginalOrder,
        (item, units): (usize, u32),
        now: Millis,
    ) -> Result<(u64, ShopChange), ShopError> {
        let (id, change) = self.place(&[(item, units)], SaleWay::Marketplace, now)?;
        self.put_on_show(item, -i64::from(units));
        if let Some(order) = self.orders.get_mut(&id) {
            order.copy_of = Some(original);
        }
        Ok((id, change))
    }
}
