//! Corrects the ledger when an order line changes its product.
//!
//! The newest *image* (a channel's report of an order's lines) decides which product is committed.
//! A shipment stays with the product that it names. A line's *other goods* are its products besides
//! the current one. Shipments are first recorded on the current SKU, and then *carried* to those by
//! adjustments.

use alloc::collections::BTreeMap;
use alloc::string::String;

use super::context::{LineId, OrderContext};
use crate::command::Text;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::order::{
    DrawnUnits, LineImage, LinePlaces, LineUnits, Order, OrderId, OrderLine, RecordedUnits,
    RemovalLine,
};
use crate::stock::booking::NewMovement;

/// A product as a payload names it.
#[derive(Clone, Copy)]
struct Item<'a> {
    listing: Option<&'a str>,
    text: Option<&'a str>,
}

impl Engine {
    /// Returns true if a payload names another product than a line has. A changed SKU text of one
    /// product does not count.
    fn is_other_item(&self, channel: &str, line: &OrderLine, item: Item<'_>) -> bool {
        let (data, own) = (&self.data, line.own_sku.as_deref().or(line.sku.as_deref()));
        let sku = || data.names.resolve(channel, item.listing, item.text);
        let is_stocked = || sku().is_some_and(|sku| data.stock.get(sku.as_str()).is_some());
        let may_be_parent = |old: &str, new: &str| {
            let entry = self.entry_named(channel, old);
            let channel = data.channels.get(channel);
            channel.is_some_and(|channel| channel.definition.capabilities().names_parent_of_deleted)
                && entry
                    .map_or_else(|| !is_stocked(), |entry| entry.product.as_deref() == Some(new))
        };
        let differs = match (line.listing.as_deref(), item.listing) {
            (Some(old), Some(new)) => old != new && !may_be_parent(old, new),
            (old, _) => {
                item.text != own
                    && (old.is_none() || old == own)
                    && is_stocked()
                    && sku() != data.names.resolve(channel, None, own)
            }
        };
        differs && (line.sku.is_none() || sku() != line.sku)
    }

    /// Returns true if an image gives a line another product.
    fn changes_product(
        &self,
        channel: &str,
        line: &OrderLine,
        image: &LineImage<impl Text>,
    ) -> bool {
        self.is_other_item(
            channel,
            line,
            Item { listing: image.listing.as_deref(), text: image.sku.as_deref() },
        )
    }

    /// Follows the product that an image names for a line, before the image is merged.
    pub(super) fn follow_product(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        (order_id, order): (&OrderId, &mut Order),
        version: u64,
        image: &LineImage<impl Text>,
    ) {
        let (id, is_before) = (&*image.id, order.is_before(version));
        let changes = |line: &&mut OrderLine| self.changes_product(&order_id.channel, line, image);
        let Some(line) = order.lines.get_mut(id).filter(changes) else { return };
        let (listing, text) = (image.listing.as_deref(), image.sku.as_deref());
        if version >= line.version {
            let mut none = LinePlaces::default();
            let places = order.places.get_mut(id).unwrap_or(&mut none);
            self.release_line(work, context, (&order_id.id, id), (line, places), version);
            self.data.track_line_name(order_id, line, false);
            line.retire_goods(order.complete_version);
            (line.listing, line.own_sku, line.waits) = (listing.map(Into::into), None, false);
            self.name_line(work, &order_id.channel, line, text);
        } else if image.fulfilled > 0
            && !is_before
            && let Some(sku) = self.data.names.resolve(&order_id.channel, listing, text)
        {
            // The numbers of an image include the line's earlier products.
            let earlier =
                line.other_goods.iter().filter(|goods| goods.sku != sku && goods.version < version);
            let earlier = earlier.map(|goods| goods.shipped).sum::<i64>() + line.before.fulfilled
                - line.before.returned;
            let goods = line.other_goods_mut(&self.data.kits, &sku);
            if let Some(goods) = goods.filter(|goods| goods.version < version) {
                (goods.version, goods.shipped) =
                    (version, (image.fulfilled - image.returned - earlier).max(0));
            }
        }
    }

    /// Notes a new shipment or return that names another product than its line has.
    pub(super) fn record_removed_product(
        &self,
        channel: &str,
        line: &mut OrderLine,
        removal: &RemovalLine,
    ) {
        let item = Item { listing: removal.listing.as_deref(), text: removal.sku.as_deref() };
        if self.is_other_item(channel, line, item)
            && let Some(sku) = self.data.names.resolve(channel, item.listing, item.text)
            && let Some(goods) = line.other_goods_mut(&self.data.kits, &sku)
        {
            goods.shipped += removal.removal.shipped_sign() * removal.quantity;
        }
    }

    /// Frees the committed units of a line. The line then owes their sale again.
    fn release_line(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        id: LineId<'_>,
        (line, places): (&mut OrderLine, &mut LinePlaces),
        version: u64,
    ) {
        let freed = |units| NewMovement {
            reason: Some("the order line has another product now"),
            occurred: Some(version),
            ..context.movement(id, line, MovementKind::Cancellation, units)
        };
        for DrawnUnits { site, location, units } in &places.everywhere(line) {
            let movement = NewMovement { location, site: Some(site), ..freed(units.committed) };
            if units.committed > 0
                && self.record_movement(work, &movement).is_ok()
                && line.part.is_none()
            {
                self.record_on_sale(&NewMovement { location: site, ..movement });
            }
        }
        let observed = line.part.as_ref().map_or(0, |part| part.observed.net().0);
        if observed > 0 {
            let movement = freed(observed);
            self.record_on_sale(&movement);
            work.touch(movement.sku, None);
            line.part_mut().observed.sold -= observed;
        }
        line.moved.sold -= line.moved.net().0;
        places.moves.clear();
        places.recorded.retain(|_, units| {
            units.committed = 0;
            *units != RecordedUnits::default()
        });
        places.drawn.retain_mut(|drawn| {
            drawn.units.committed = 0;
            drawn.units != LineUnits::default()
        });
    }

    /// Carries the shipments and returns of a line's other goods from its current SKU to theirs. `before` has the line's shipped units
    /// before it was settled.
    pub(super) fn carry_other_goods(
        &mut self,
        work: &mut Work,
        context: OrderContext<'_>,
        id: LineId<'_>,
        order: &mut Order,
        before: &BTreeMap<String, i64>,
    ) {
        let line = order.lines.get_mut(id.1).filter(|line| !line.other_goods.is_empty());
        let Some(line) = line else { return };
        let after = line.shipped_at(order.places.get(id.1));
        let shipped = |all: &BTreeMap<String, i64>, at: &str| all.get(at).copied().unwrap_or(0);
        for (other, units) in line.settle_other_goods(order.complete_version) {
            // The units have just been booked on the current SKU, or else were shipped earlier.
            let location = after.keys().chain(before.keys()).max_by_key(|at| {
                ((shipped(&after, at) - shipped(before, at)) * units.signum(), shipped(&after, at))
            });
            let Some(location) = location else { continue };
            for (parts, units) in [(line.takes(), units), (other, -units)] {
                for (sku, each) in &parts {
                    let movement = NewMovement {
                        sku,
                        parts: &[],
                        location,
                        reason: Some("the order line was shipped as another product"),
                        occurred: line.goods_time(),
                        ..context
                            .movement(id, line, MovementKind::Adjustment, 0)
                            .of_amount(*each * units)
                    };
                    // A level at its limit stays as it is. Somebody must count it in any case.
                    if self.record_movement(work, &movement).is_ok() {
                        self.record_on_hand(&movement);
                    }
                }
            }
        }
    }
}
