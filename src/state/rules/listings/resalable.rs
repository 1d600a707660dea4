//! Leaves room for units that a shipment may put back on sale.
//!
//! Some channels show their received quantity less the *unshipped* units of open orders. Unless the channel
//! deducts these units when they ship, they are *resalable*: the shipment raises the listing by them.
//! Example: with 8 units available and 2 resalable, the listing shows 6, and at most 8 after the shipment.

use records::channel::Channel;

use crate::listing::Listing;

/// The units by which shipments may raise a listing.
#[must_use]
pub const fn resalable(channel: &Channel, listing: &Listing) -> i64 {
    if channel.deducts_shipped { 0 } else { listing.range.unshipped() }
}

/// Lowers a target so that shipments cannot raise the listing above `stock`.
pub(crate) fn leave_room(target: i64, stock: i64, resalable: i64) -> i64 {
    if resalable > 0 { target.min(stock.saturating_sub(resalable).max(0)) } else { target }
}
