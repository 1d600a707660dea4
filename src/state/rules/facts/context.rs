//! The context for *settling* an order: recording the movements that the ledger still lacks for it.
//!
//! A *sale* is an order together with its copies on other channels. A *site* is where a channel
//! sees a line's units: one location, or a *sum* of several that it shows as one quantity.

use alloc::collections::BTreeSet;

use super::Cause;
use crate::ledger::MovementKind;
use crate::order::{CloseAs, OrderLine};
use crate::stock::booking::NewMovement;
use crate::{Amount, Millis};

/// A line of an order: the channel's ids of the order and of the line.
pub(super) type LineId<'a> = (&'a str, &'a str);

/// Everything besides the order itself that decides how its movements are recorded.
#[derive(Clone, Copy)]
pub(super) struct OrderContext<'a> {
    pub(super) cause: Cause<'a>,
    /// Set if a person closes the order.
    pub(super) closing: Option<CloseAs>,
    /// Lines whose channel location has just become known. Until now, their sales were noted at another.
    pub(super) placed: &'a BTreeSet<&'a str>,
    /// True if an ERP has one of the orders of the sale.
    pub(super) is_sale_in_erp: bool,
    /// When the order was placed, if that is known.
    pub(super) ordered_at: Option<Millis>,
    /// True for a line at a [sum](crate::allocation::sums). Its facts are merged by site first, and the ledger follows.
    pub(super) is_by_site: bool,
}

impl<'a> OrderContext<'a> {
    pub(super) const fn new(cause: Cause<'a>) -> Self {
        let placed = const { &BTreeSet::new() };
        Self {
            cause,
            closing: None,
            placed,
            is_sale_in_erp: false,
            ordered_at: None,
            is_by_site: false,
        }
    }

    /// The reason for a movement of an order line, if it is an unusual one.
    pub(super) fn reason(self, is_written_off: bool) -> Option<&'static str> {
        let written_off = is_written_off.then_some("taken out of the order without a restock");
        self.closing.map(|_| "a person closed the order").or(written_off)
    }

    /// A movement of a line at its own location, as its channel reported it.
    pub(super) fn movement(
        self,
        (order, id): LineId<'_>,
        line: &'a OrderLine,
        kind: MovementKind,
        quantity: i64,
    ) -> NewMovement<'a> {
        NewMovement {
            kind,
            sku: line.sku.as_deref().unwrap_or_default(),
            parts: &line.parts,
            quantity,
            remainder: Amount::ZERO,
            location: &line.location,
            to_location: None,
            channel: Some(self.cause.channel),
            is_reported: true,
            listing: line.listing.as_deref(),
            cause: self.cause.delivery,
            reference: Some([order, "/", id].concat()),
            reason: None,
            occurred: None,
            ordered_at: self.ordered_at,
            since: self.cause.received,
            site: None,
            is_sale_in_erp: self.is_sale_in_erp,
        }
    }
}
