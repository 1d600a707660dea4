//! The evidence that returns units to sale. Missing units may be sold, so elapsed time is none.
//!
//! Units whose deadline passes become *overdue*: they stay off sale, and have no timer.

use crate::listing::{Difference, DifferenceOrigin, Listing, Unexplained, UnlistedCause};
use crate::{Amount, Millis};

/// The reason to end a [`Wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The channel reported the order that moved the units.
    Order,
    /// The channel holds the units for a draft order or a transfer.
    Draft,
    /// A count or another movement changed the ledger by the same units.
    Movement,
    /// A person's count at this time, or a changed quantity of an ERP or a mirror.
    Count(Millis),
    /// A feed's row at this time, and the units that it removed. It may repeat an old number, so it covers no others.
    FeedRow(Millis, Amount),
    /// The level no longer has the units. Their release puts nothing on sale.
    Shortfall,
    /// The channel shows the units again.
    Restock,
    /// A complete order poll began after the reading.
    Poll,
    /// A person decided that the units are not sold.
    Decision,
    /// Another difference or a new baseline accounts for the units.
    Superseded,
    /// The deadline of a difference that cannot become overdue has passed.
    Expiry,
}

/// Units that wait for evidence.
#[derive(Clone, Copy, Debug)]
pub enum Wait<'a> {
    /// Units by which a reading differed from the expected range.
    Difference(&'a Difference),
    /// Units that a channel has committed without an order.
    Draft,
    /// Units that were cancelled as out of stock up to this time.
    Unfound(Millis),
}

impl Evidence {
    /// Returns true if the evidence suffices to end a wait. No other function decides that.
    #[must_use]
    pub fn ends(self, wait: Wait<'_>) -> bool {
        match wait {
            // Later orders, drafts and restocks concern other units.
            Wait::Difference(found) if found.purchase == Some(UnlistedCause::Transfer) => {
                matches!(self, Self::Movement | Self::Decision)
            }
            Wait::Difference(found) => match self {
                Self::Order | Self::Draft | Self::Restock | Self::Decision => true,
                Self::Movement => found.purchase != Some(UnlistedCause::ReportedSale),
                Self::Poll => found.purchase.is_none(),
                Self::Superseded | Self::Expiry => found.wait_reason().is_none(),
                Self::Count(_) | Self::FeedRow(..) | Self::Shortfall => false,
            },
            Wait::Draft => {
                matches!(self, Self::Order | Self::Restock | Self::Decision | Self::Superseded)
            }
            Wait::Unfound(since) => match self {
                Self::Count(at) | Self::FeedRow(at, _) => since <= at,
                _ => self == Self::Shortfall,
            },
        }
    }
}

/// The reason why missing units stay off sale without a time limit, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitReason {
    /// Neither an order nor a complete poll arrived in time. No listing of the channel is raised.
    OrdersUnread,
    /// A push or a skipped restock probably took the units, but no poll has ruled out a sale.
    PollAwaited,
    /// The channel lists only paid orders, and does not tell a purchase from an edit.
    PossibleSale,
    /// The channel counts the units as sold, and has not listed their order.
    ReportedSale,
    /// Committed units left the channel's location without an order, and the ledger may still have them.
    Transferred,
}

impl Difference {
    /// Returns true if the deadline has passed without evidence.
    #[must_use]
    pub const fn is_overdue(&self) -> bool {
        self.until == Millis::MAX
    }

    /// Why the units wait without a time limit; `None` during the ordinary wait for an order.
    #[must_use]
    pub const fn wait_reason(&self) -> Option<WaitReason> {
        match (self.purchase, self.origin) {
            (Some(UnlistedCause::ReportedSale), _) => Some(WaitReason::ReportedSale),
            (Some(UnlistedCause::PossibleSale), _) => Some(WaitReason::PossibleSale),
            (Some(UnlistedCause::Transfer), _) => Some(WaitReason::Transferred),
            _ if !self.is_overdue() => None,
            (None, DifferenceOrigin::Order) => Some(WaitReason::OrdersUnread),
            (None, _) => Some(WaitReason::PollAwaited),
        }
    }
}

impl Listing {
    /// The most urgent reason for which units wait.
    #[must_use]
    pub fn wait_reason(&self) -> Option<WaitReason> {
        let found = self.discrepancy.unexplained.found().iter();
        let reason = found.filter_map(Difference::wait_reason).min()?;
        let is_cancelled = self.has_cancelled_purchases();
        Some(if is_cancelled { reason.min(WaitReason::PollAwaited) } else { reason })
    }

    /// Ends the differences found up to `through`, because the channel has listed all orders up to
    /// that time. Returns the edits among them, or `None` if no difference ended.
    pub fn end_listed(&mut self, through: Millis) -> Option<Unexplained> {
        let is_cancelled = self.has_cancelled_purchases();
        let evidence = if is_cancelled { Evidence::Order } else { Evidence::Poll };
        // An order may have shrunk since the last reading, or may hide a part of a surplus.
        let awaits_reading = self.range.must_read() && self.range.busy_at >= self.known_at();
        self.discrepancy.unexplained.end(evidence, |found| {
            // Listed orders account for all sales that the channel has counted, so a reported purchase awaits no other order.
            let is_counted = is_cancelled && found.purchase == Some(UnlistedCause::ReportedSale);
            // A failed listing may never get its reading.
            (found.since <= through || is_counted) && (found.is_overdue() || !awaits_reading)
        })
    }

    /// Takes the former drafts out of `ended` missing units, and keeps them off sale if they need a person.
    pub fn hold_transferred(&mut self, ended: &mut Unexplained, is_accepted: bool) {
        let Some(since) = ended.missing_since() else { return };
        let units = self.range.take_departed(ended.missing(), is_accepted);
        if units > 0 {
            ended.explain(-units);
            self.discrepancy.clear_overwrite();
            self.discrepancy.unexplained.add(Difference {
                units: -units,
                since,
                until: Millis::MAX,
                purchase: Some(UnlistedCause::Transfer),
                ..Difference::default()
            });
        }
    }

    /// Returns the missing units and drafts found up to `found_by` to sale, because a person says so.
    pub fn release_missing(&mut self, found_by: Millis) {
        // The next sale may leave the same number, and must not pass for a second writer.
        self.discrepancy.clear_overwrite();
        let is_seen = |found: &Difference| found.units < 0 && found.since <= found_by;
        self.discrepancy.unexplained.end(Evidence::Decision, is_seen);
        self.range.release_drafts(found_by);
    }
}
