//! An audit's checks of orders: compares an order as its channel lists it with the stored one, and
//! adds up the units that open orders commit.
//!
//! A listed order arrives as *facts*. An *image* is a fact with the state of its lines; a *removal*
//! reports cancelled, shipped or returned units. A *version* is a time by the channel's clock. The
//! facts are applied to a clone of the stored order, and a difference in stock is a *finding*.

use alloc::collections::BTreeMap;

use super::{Defect, Finding, FindingSubject};
use crate::command::Fact;
use crate::facts::with_distinct_id;
use crate::limits::{CLOCKS_APART_MS, ORDER_KEEP_MS, QUANTITY_MAX, RESERVATION_TTL_MAX_MS};
use crate::listing::ListingId;
use crate::order::{LineImage, Order, OrderId, OrderLine, OrderTraits};
use crate::sync::held::UnpaidOrder;
use crate::{Engine, Id, Millis};

/// Lets a listed fact replace what an order has. Unlike the intake, it wins against a stored image of the same version.
fn overlay(order: &mut Order, fact: &Fact, now: Millis) {
    let bounded = |units: i64| units.clamp(0, QUANTITY_MAX);
    match fact {
        Fact::Image { version, whole: is_complete, lines, traits, .. }
            if *version >= order.version() =>
        {
            let (version, is_new) = ((*version).max(1), order.version() == 0);
            let is_before = order.is_before(version);
            let precision = traits.as_ref().map(|traits| traits.precision).unwrap_or_default();
            for image in lines {
                let line = order.lines.entry(image.id.clone()).or_default();
                let [quantity, fulfilled, returned] =
                    [image.quantity, image.fulfilled, image.returned].map(bounded);
                let listed: LineImage =
                    LineImage { quantity, fulfilled, returned, ..LineImage::default() };
                line.merge_with_totals(version, &listed, precision, is_before);
                line.quantity = quantity;
                if precision.exact_fulfilled {
                    line.fulfilled = fulfilled;
                }
                if precision.exact_returned {
                    line.returned = returned;
                }
            }
            let none = OrderTraits::default();
            order.merge_traits(version, traits.as_deref().unwrap_or(&none), lines, is_new, now);
            if is_before {
                order.was_so_before(version, *is_complete, lines);
                order.apply_totals_before(lines);
            }
            order.complete_version = if *is_complete { version } else { order.complete_version };
        }
        Fact::Removals { version, lines, .. } => {
            let is_before = order.is_before(*version);
            for reported in lines {
                let renamed = with_distinct_id(order, reported);
                let removal = renamed.as_ref().unwrap_or(reported);
                let line = order.lines.entry(removal.line.clone()).or_default();
                let units = bounded(removal.quantity);
                let known =
                    line.removals.entry(removal.id.clone()).or_insert((removal.removal, units));
                known.1 = known.1.min(units);
                line.date_cancellation(*version, removal);
                line.early.extend(is_before.then(|| removal.id.clone()));
            }
        }
        _ => {}
    }
}

impl Engine {
    /// The finding about an order whose listed facts would change the stock.
    #[must_use]
    pub fn audit_order(&self, channel: &str, facts: &[Fact]) -> Option<(FindingSubject, Finding)> {
        self.audit_lines(channel, facts).or_else(|| self.audit_hold(channel, facts))
    }

    /// Compares the units that the channel holds for an unpaid order with those that its listings count as held.
    fn audit_hold(&self, channel: &str, facts: &[Fact]) -> Option<(FindingSubject, Finding)> {
        let data = &self.data;
        let (id, version) = facts.iter().find_map(|fact| match fact {
            Fact::Image { order, version, .. } => Some((Id::from(order), *version)),
            _ => None,
        })?;
        let unpaid = facts
            .iter()
            .find_map(|fact| if let Fact::Held(order) = fact { Some(order) } else { None });
        let key = OrderId::new(channel, id.clone());
        let hold = data.held.get(&key);
        // A hold ends by the channel's clock, so near its end it may or may not exist.
        let may_have_ended = |unpaid: &UnpaidOrder| {
            version.saturating_add(unpaid.for_ms.min(RESERVATION_TTL_MAX_MS))
                <= data.now + CLOCKS_APART_MS
        };
        if unpaid.map_or_else(|| hold.is_none_or(|hold| hold.version >= version), may_have_ended) {
            return None;
        }
        let order = self.order(&key).unwrap_or_default();
        let follows_checkout = if unpaid.is_some() {
            data.checkout_overrules(&key, version)
        } else {
            data.is_in_checkout(&key, version)
        };
        if order.version() > version || follows_checkout {
            return None;
        }
        // The listed and the stored units of each listing.
        let mut units = BTreeMap::<ListingId, (i64, i64)>::new();
        for (listing_id, listed) in
            unpaid.into_iter().flat_map(|order| self.unpaid_units(channel, order))
        {
            units.entry(listing_id).or_default().0 += listed;
        }
        for (listing_id, stored) in hold.into_iter().flat_map(|hold| &hold.units) {
            let counted = data.listing_at(listing_id).map_or(0, |listing| listing.range.unpaid());
            units.entry(listing_id.clone()).or_default().1 += counted.min(*stored);
        }
        let (ListingId { sku, .. }, (found, expected)) =
            units.into_iter().find(|(_, (listed, stored))| listed != stored)?;
        let label = order.name.as_ref().map_or_else(|| id.clone(), Id::from);
        let finding = Finding {
            sku: Some(sku),
            label,
            found,
            expected,
            ..Finding::new(Defect::HoldDiffers, data.now)
        };
        Some((FindingSubject::Order(id), finding))
    }

    /// Compares the units that an order has sold, shipped and returned.
    fn audit_lines(&self, channel: &str, facts: &[Fact]) -> Option<(FindingSubject, Finding)> {
        let data = &self.data;
        let (id, images, is_of_erp) = facts.iter().find_map(|fact| match fact {
            Fact::Image { order, lines, traits, .. } => Some((
                order,
                &lines[..],
                traits.as_ref().is_some_and(|traits| traits.erp.is_some()),
            )),
            _ => None,
        })?;
        let order_id = OrderId::new(channel, id);
        let stored = self.order(&order_id);
        let is_summarised =
            |image: &LineImage| data.recognised_order(&order_id, &image.id).is_some();
        // An ERP's order follows its deliveries, so only its presence can be compared.
        if if stored.is_some() { is_of_erp } else { images.iter().any(is_summarised) } {
            return None;
        }
        let since = data.channels.get(channel)?.since.max(data.now.saturating_sub(ORDER_KEEP_MS));
        let stored = stored.unwrap_or_else(|| Order { since, ..Order::default() });
        let mut listed = stored.clone();
        for fact in facts {
            overlay(&mut listed, fact, self.data.now);
        }
        let image = |id: &str| images.iter().find(|image| image.id == id);
        let sku_of = |image: &LineImage| {
            data.names.resolve(channel, image.listing.as_deref(), image.sku.as_deref())
        };
        let none = OrderLine::default();
        let (line, recorded, now) = listed.lines.iter().find_map(|(id, now)| {
            let recorded = stored.lines.get(id).unwrap_or(&none);
            let is_closed = recorded.part.as_ref().is_some_and(|part| !part.closings.is_empty());
            let is_unsettled = recorded.moved.net() != recorded.due(stored.complete_version).net();
            let is_replaced = |image: &LineImage| {
                image.listing.is_some()
                    && image.listing != recorded.listing
                    && recorded.open(stored.complete_version) > 0
                    && sku_of(image).is_some_and(|sku| Some(sku) != recorded.sku)
            };
            let differs = recorded.implied(stored.complete_version).net()
                != now.implied(listed.complete_version).net()
                || recorded.sku.is_some() && (is_unsettled || image(id).is_some_and(is_replaced));
            (differs && !is_closed).then_some((id, recorded, now))
        })?;
        let defect =
            if stored.version() == 0 { Defect::OrderMissing } else { Defect::OrderDiffers };
        let finding = Finding {
            sku: recorded.sku.clone().or_else(|| sku_of(image(line)?)).map(Id::from),
            label: listed.name.as_ref().unwrap_or(id).into(),
            found: now.implied(listed.complete_version).net().0,
            expected: recorded.moved.net().0,
            ..Finding::new(defect, data.now)
        };
        Some((FindingSubject::Order(id.into()), finding))
    }
}
