//! Joins the orders that report one purchase into a *sale*, so that its units are deducted once.
//!
//! A *copy* names the number of its *original*, an order of another channel. Example: an app
//! imports a marketplace order into a shop or an ERP. Either order may arrive first.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use crate::engine::Engine;
use crate::engine::order_index::OrderSet;
use crate::erp::{ErpOrder, ErpOrigin, OrderDelivery};
use crate::limits::{COPIED_WITHIN_MS, ORIGINAL_NUMBERS_MAX, SALE_ORDERS_MAX};
use crate::order::{LineImage, Order, OrderId, OriginalNumber};

/// Orders with one number that are examined.
const NAMING_MAX: usize = SALE_ORDERS_MAX * 4;

/// An order, stored or not.
#[derive(Clone, Copy)]
struct Placed<'a> {
    order_id: &'a OrderId,
    order: &'a Order,
}

/// How well an order fits a copy. Of two shops with the same number, the better one is the original.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
struct Fit {
    /// True if the copy names the order's channel.
    is_named: bool,
    has_same_goods: bool,
    has_no_copy: bool,
    /// True if both have as many units of some SKU.
    has_same_units: bool,
}

impl Engine {
    /// Joins an order with its original, and with its copies if it is new. The order itself is stored by the caller.
    pub(super) fn join_sale(
        &mut self,
        (order_id, order): (&OrderId, &mut Order),
        originals: &[OriginalNumber],
        is_new: bool,
    ) {
        for named in originals {
            if order.originals.len() < ORIGINAL_NUMBERS_MAX && !order.originals.contains(named) {
                order.originals.push(named.clone());
            }
        }
        if !order.is_copy
            && let Some(original) = self.original_of(Placed { order_id, order })
            && self.join((order_id, order), &original)
        {
            order.is_copy = true;
        }
        if !is_new {
            return;
        }
        let numbers = core::iter::once(order_id.id.as_str()).chain(order.name.as_deref());
        let naming: Vec<OrderId> = numbers.flat_map(|number| self.naming(number)).collect();
        for other in
            naming.into_iter().filter(|OrderId { channel, .. }| *channel != order_id.channel)
        {
            let is_copy = self.order(&other).is_some_and(|copy| {
                let (copy, original) =
                    (Placed { order_id: &other, order: &copy }, Placed { order_id, order });
                let mut named = copy.order.originals.iter();
                !copy.order.is_copy && named.any(|named| self.fit(copy, named, original).is_some())
            });
            if is_copy
                && self.join((order_id, order), &other)
                && let Some(copy) = self.order(&other)
            {
                self.put_order(other, &Order { is_copy: true, ..copy });
            }
        }
    }

    fn naming(&self, number: &str) -> Vec<OrderId> {
        let naming = self.orders_in(OrderSet::Naming(number)).take(NAMING_MAX);
        naming.map(|(order_id, _)| order_id.clone()).collect()
    }

    /// The order of another channel whose number an order names.
    fn original_of(&self, copy: Placed<'_>) -> Option<OrderId> {
        copy.order.originals.iter().find_map(|named| {
            let channels = self.data.channels.keys();
            let by_id = channels.map(|channel| OrderId::new(channel, named.number.as_str()));
            let fitting = by_id.chain(self.naming(&named.number)).filter_map(|order_id| {
                let order = self.order(&order_id)?;
                Some((
                    self.fit(copy, named, Placed { order_id: &order_id, order: &order })?,
                    order_id,
                ))
            });
            fitting.min_by_key(|(fit, _)| core::cmp::Reverse(*fit)).map(|(_, order_id)| order_id)
        })
    }

    /// How well an order fits a number that another one names; `None` if it is not the original.
    fn fit(&self, copy: Placed<'_>, named: &OriginalNumber, original: Placed<'_>) -> Option<Fit> {
        let OrderId { channel, id } = original.order_id;
        let definition = &self.data.channels.get(channel.as_str())?.definition;
        if *channel == copy.order_id.channel || definition.shows_on_hand() {
            return None;
        }
        let has_id = *id == named.number;
        let is_original = match copy.order.erp.as_deref() {
            None => has_id && named.may_be_of(channel, &definition.kind),
            Some(erp) if erp.origin == ErpOrigin::Delivery => has_id && *channel == named.source,
            Some(erp) => {
                let has_number = has_id || original.order.name.as_ref() == Some(&named.number);
                let is_named = named.names(channel, &definition.kind);
                return if has_number {
                    self.fit_by_goods(copy, erp, original.order, is_named)
                } else {
                    None
                };
            }
        };
        is_original.then(Fit::default)
    }

    /// Checks whether an ERP's order is a copy of the order whose number it names. A customer's own reference may equal
    /// that number by chance. So unless the order is known to be a copy, it must have the same quantity of some SKU, be
    /// placed within `COPIED_WITHIN_MS` of the original, and be its first copy.
    fn fit_by_goods(
        &self,
        copy: Placed<'_>,
        erp: &ErpOrder,
        original: &Order,
        is_named: bool,
    ) -> Option<Fit> {
        let channel = copy.order_id.channel.as_str();
        let sku_of = |line: &LineImage| {
            self.data.names.resolve(channel, line.listing.as_deref(), line.sku.as_deref())
        };
        let copied = self.goods(erp.ordered.iter().map(|line| (sku_of(line), line.quantity)));
        let lines = original.lines.values();
        let ordered =
            self.goods(lines.map(|line| (line.sku.clone(), line.quantity.max(line.moved.sold))));
        let is_copy = |OrderId { channel: order_channel, id }: &OrderId| {
            order_channel == channel && OrderDelivery::order_of(id).is_none()
        };
        let fit = Fit {
            is_named,
            has_same_goods: copied == ordered,
            has_no_copy: !original.same_sale.iter().any(is_copy),
            has_same_units: copied.iter().any(|(sku, units)| ordered.get(sku) == Some(units)),
        };
        let is_near = copy.order.placed_at().abs_diff(original.placed_at()) <= COPIED_WITHIN_MS;
        let fits = if is_named || copy.order.is_marked() {
            let is_edited = fit.has_no_copy || is_named;
            fit.has_same_units || is_edited && copied.keys().any(|sku| ordered.contains_key(sku))
        } else {
            fit.has_no_copy && fit.has_same_units && is_near
        };
        fits.then_some(fit)
    }

    /// Adds up lines by SKU. A kit counts as its components, because a connector may copy it as either.
    fn goods(
        &self,
        lines: impl Iterator<Item = (Option<String>, i64)>,
    ) -> BTreeMap<String, Amount> {
        let mut goods: BTreeMap<String, Amount> = BTreeMap::new();
        for (sku, units) in lines {
            for (part, each) in sku.iter().flat_map(|sku| self.data.kits.parts(sku)) {
                *goods.entry(part).or_default() += each * units;
            }
        }
        goods
    }

    /// Makes one sale of those of two orders. Returns false if they are one already, or if it would be too large.
    fn join(&mut self, (order_id, order): (&OrderId, &mut Order), other: &OrderId) -> bool {
        let Some(stored_order) = self.order(other) else { return false };
        if order.same_sale.contains(other) {
            return false;
        }
        let mut all =
            [&order.same_sale[..], &stored_order.same_sale, &[order_id.clone(), other.clone()]]
                .concat();
        all.sort();
        all.dedup();
        if all.len() > SALE_ORDERS_MAX {
            return false;
        }
        let others =
            |own_key: &OrderId| all.iter().filter(|other| *other != own_key).cloned().collect();
        for member in all.iter().filter(|member| *member != order_id) {
            let Some(order) = self.order(member) else { continue };
            self.put_order(member.clone(), &Order { same_sale: others(member), ..order });
        }
        order.same_sale = others(order_id);
        true
    }
}
