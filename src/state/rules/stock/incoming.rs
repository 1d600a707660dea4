//! Units that are on their way: transfers, and goods that arrive at another location than expected.

use alloc::string::String;
use alloc::vec::Vec;

use crate::command::MovementRequest;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection};
use crate::stock::booking::NewMovement;

impl Data {
    /// Returns true if a SKU was transferred under a reference. Unrelated movements share the empty one.
    pub(crate) fn is_transferred(&self, reference: &str, sku: &str) -> bool {
        let Some(document) = self.changes.documents.get(reference) else { return false };
        !reference.is_empty() && document.lines_of(sku).any(|(_, line)| line.origin.is_some())
    }

    /// Returns true if a SKU was transferred under a reference, or if the reference is unclassified.
    fn may_be_transferred(&self, reference: &str, sku: &str) -> bool {
        self.is_transferred(reference, sku)
            || self.changes.documents.get(reference).is_some_and(|old| old.is_unclassified)
    }

    /// The incoming units of a SKU under a reference, at all locations.
    #[must_use]
    pub fn in_transit(&self, reference: &str, sku: &str) -> i64 {
        let levels = self.stock.get(sku).into_iter().flat_map(|stock| stock.levels.iter());
        let units = levels.filter_map(|(_, level)| level.incoming.get(reference).copied());
        units.fold(0, i64::saturating_add)
    }

    /// Refuses a request by which a transfer would create units. The `earlier` ones are not recorded yet.
    pub(super) fn check_transit(
        &self,
        request: &MovementRequest,
        earlier: &[&MovementRequest],
    ) -> Result<(), MovementRejection> {
        use MovementKind::{Incoming, Transfer};
        let (sku, reference) = (&request.sku, request.reference.as_deref().unwrap_or_default());
        let adds = matches!(request.kind, Incoming | MovementKind::Receipt) && request.quantity > 0;
        if reference.is_empty() || !adds {
            return Ok(());
        }
        let related = earlier
            .iter()
            .filter(|other| other.sku == *sku && other.reference == request.reference);
        if !self.is_transferred(reference, sku)
            && related.clone().all(|other| other.kind != Transfer)
        {
            return Ok(());
        }
        let open = related.fold(self.in_transit(reference, sku), |open, other| match other.kind {
            Incoming | Transfer => open.saturating_add(other.quantity),
            MovementKind::Receipt => open.saturating_sub(other.quantity).max(0),
            _ => open,
        });
        if request.kind == Incoming || request.quantity > open {
            return Err(MovementRejection::NotInTransit);
        }
        Ok(())
    }

    /// Returns true if goods that arrive at one location are no longer expected at another. Otherwise a transfer, pre-orders, or a
    /// sum of both locations, would count them twice.
    pub(crate) fn arrives_for(
        &self,
        reference: &str,
        sku: &str,
        location: &str,
        other: &str,
    ) -> bool {
        let has_both = |sum: &[String]| {
            [location, other].iter().all(|at| sum.iter().any(|location| location == at))
        };
        location != other
            && (self.preorders(sku).is_some()
                || self.sums().any(has_both)
                || self.may_be_transferred(reference, sku))
    }
}

impl Engine {
    /// Takes the units of a receipt that its location did not expect off the incoming ones of its reference elsewhere.
    pub(super) fn arrive_elsewhere(&mut self, work: &mut Work, receipt: &NewMovement<'_>) {
        let NewMovement { sku, location, .. } = *receipt;
        let reference = receipt.reference.as_deref().filter(|reference| !reference.is_empty());
        let (Some(reference), Some(stock)) = (reference, self.data.stock.get(sku)) else { return };
        let mut rest =
            receipt.quantity - work.effects.movements.last().map_or(0, |last| last.arrived);
        let others = stock
            .levels
            .packed()
            .filter(|(at, _)| self.data.arrives_for(reference, sku, location, at));
        let expected =
            others.filter_map(|(at, level)| Some((at, *level.get().incoming.get(reference)?)));
        for (other, expected) in expected.collect::<Vec<_>>() {
            let units = expected.min(rest);
            let movement = NewMovement {
                kind: MovementKind::Incoming,
                quantity: -units,
                location: &other,
                reference: receipt.reference.clone(),
                reason: Some("they have arrived at another location"),
                ..*receipt
            };
            if units > 0 && self.write_lines(work, &movement).is_ok() {
                rest -= units;
            }
        }
    }
}
