//! Merges the ERP-specific part of an *image*, a reported state of an order, into the stored order.
//!
//! An ERP's shipments and returns are stock movements with their own ids, and may be at any
//! location. The ERP can report one both alone and with its order, so its id is remembered and it
//! counts once. An order line stores them as its *removals*.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use types::erp::{ErpImage, ErpOrigin, LineLocation, OrderMove};

use crate::command::{StockMove, Text};
use crate::engine::{Engine, Work};
use crate::limits;
use crate::order::{LineImage, Order, OrderId, OrderTraits, Removal};

impl Engine {
    /// An ERP's image with the ids under which its lines are stored; `None` if it has them already. An ERP calls the current
    /// product of a line `LINE`, and any other `LINE/PRODUCT`. So a change of the product swaps ids, and their shipments.
    pub(crate) fn with_stable_ids(
        &self,
        order_id: &OrderId,
        lines: &[LineImage<impl Text>],
        traits: &OrderTraits,
    ) -> Option<(Vec<LineImage>, OrderTraits)> {
        let erp = traits.erp.as_ref()?;
        let order = self.order(order_id)?.lines;
        let mut ids: BTreeMap<&str, String> = BTreeMap::new();
        for image in lines {
            let Some(product) = image.listing.as_deref() else { continue };
            let own = image.id.split('/').next().unwrap_or_default();
            let further = [own, "/", product].concat();
            let stored = match order.get(own).and_then(|line| line.listing.as_deref()) {
                Some(first) if first == product => own.into(),
                None if !order.contains_key(&further) => continue,
                _ => further,
            };
            ids.extend((stored != *image.id).then_some((&*image.id, stored)));
        }
        // Release 0.3 has booked such a shipment under the id that the ERP gave it.
        let is_recorded = |order_move: &OrderMove| {
            ids.contains_key(order_move.line.as_str())
                && order
                    .get(&order_move.line)
                    .is_some_and(|line| line.removals.contains_key(&order_move.id))
        };
        if ids.is_empty() || erp.moves.iter().any(is_recorded) {
            return None;
        }
        let mut lines: Vec<LineImage> =
            lines.iter().map(crate::collections::packed::convert).collect();
        let mut erp = erp.clone();
        let named = lines
            .iter_mut()
            .map(|image| &mut image.id)
            .chain(erp.moves.iter_mut().map(|order_move| &mut order_move.line));
        for id in named.chain(erp.locations.iter_mut().map(|location| &mut location.line)) {
            if let Some(stored) = ids.get(id.as_str()) {
                id.clone_from(stored);
            }
        }
        Some((lines, OrderTraits { erp: Some(erp), ..traits.clone() }))
    }

    /// Merges what an ERP says in an image, after its lines. `is_newest` is false if a later image came first.
    pub(crate) fn merge_erp(
        &mut self,
        work: &Work,
        channel: &str,
        order: &mut Order,
        image: &ErpImage,
        is_newest: bool,
    ) {
        let committed: Vec<bool> =
            image.moves.iter().map(|moved| order.has_committed(&moved.line)).collect();
        for (moved, was_committed) in image.moves.iter().zip(committed) {
            let is_early = order.is_before(moved.version);
            let Some(line) = order.lines.get_mut(&moved.line) else { continue };
            let is_sound = (1..=limits::QUANTITY_MAX).contains(&moved.quantity);
            if !is_sound || line.removals.contains_key(&moved.id) {
                continue;
            }
            let sale = StockMove::sale_id(&moved.id);
            if line.removals.len() >= limits::LINE_REMOVALS_MAX {
                // The line is full, so this movement is recorded apart from its order. The order has already recorded
                // its sale.
                self.record_reported_move(work, channel, &sale, true);
                continue;
            }
            let removal = if moved.is_return { Removal::Returned } else { Removal::Fulfilled };
            line.removals.insert(moved.id.clone(), (removal, moved.quantity));
            let reported = self.is_move_recorded(channel, &moved.id);
            if reported.is_none() && is_early {
                line.early.insert(moved.id.clone());
                continue;
            }
            let places = order.places.entry(moved.line.clone()).or_default();
            places.removed_at.insert(moved.id.clone(), moved.location.clone());
            let is_forgotten = moved.version.saturating_add(limits::ORDER_KEEP_MS) < work.stamp.now;
            if reported.is_some() || is_forgotten {
                let has_sale =
                    reported == Some(false) || self.is_move_recorded(channel, &sale).is_some();
                order.credit(moved, was_committed && !has_sale);
            } else {
                if !moved.is_return {
                    line.record_shipment(moved.version, moved.quantity);
                }
                self.record_reported_move(work, channel, &moved.id, true);
            }
        }
        if !is_newest && order.erp.is_some() {
            return;
        }
        let stored = order.erp.iter().flat_map(|erp| &erp.remainders);
        if image.order.origin != ErpOrigin::Delivery && stored.ne(&image.order.remainders) {
            // Fractions of units in the ERP's own sales go off sale only through a poll.
            self.request_poll(channel, work.stamp.now);
        }
        order.erp = Some(image.order.clone().into());
        for LineLocation { line: id, location, units } in &image.locations {
            let Some(line) = order.lines.get_mut(id) else { continue };
            if line.location != *location {
                order.places.entry(id.clone()).or_default().relocate(line, location);
            }
            assign_locations(order, id, units);
        }
    }
}

/// Records the locations from which the ERP ships the units of a line.
fn assign_locations(order: &mut Order, id: &str, units: &[(String, i64)]) {
    if !units.is_empty() || order.places.contains_key(id) {
        let bounded =
            |(at, units): &(String, i64)| (at.clone(), (*units).clamp(0, limits::QUANTITY_MAX));
        order.places.entry(id.into()).or_default().assigned = units.iter().map(bounded).collect();
    }
}
