//! Schedules the pushes of listings.
//!
//! A *listing* is one quantity that a channel shows for a SKU, and a *push* sets it. `stale` is the
//! change that waits to be pushed. In *shadow* mode, a quantity is recorded instead of sent.

use alloc::vec::Vec;

use crate::allocation::Exposures;
use crate::engine::Engine;
use crate::listing::{Class, ListingId, PendingChange};

impl Engine {
    /// Schedules each listing of a SKU that differs from its target (the quantity that it should
    /// show) or must be read, and unschedules the others. `cause` sets the urgency.
    pub(crate) fn refresh(
        &mut self,
        sku: &str,
        cause: Option<PendingChange>,
        exposures: &mut Exposures,
    ) {
        let now = self.data.now;
        let cause = cause.unwrap_or(PendingChange::new(Class::Return, now));
        let Some(stock) = self.data.stock.get(sku) else { return };
        let mut changes = Vec::new();
        let mut tested = None;
        for (key, listing) in stock.listings.iter() {
            let channel = self.data.channels.get(key.channel());
            let pushes = self.data.is_pushed(key.channel(), sku);
            // A test push is sent even in shadow mode.
            let shadow = channel.is_some_and(|channel| channel.definition.shadow)
                && listing.push.test_push().is_none();
            let allocation = self.data.allocation_of((&key, sku), &listing, exposures);
            let desired = allocation.map(|allocation| allocation.desired);
            if listing.ends_test(desired) {
                tested = Some(key);
                continue;
            }
            let recorded = listing.push.shadow().map(|(quantity, _)| quantity);
            let current = if shadow { recorded } else { listing.expected() };
            // No push is due while it is paused for a second writer, or if 0 would erase a real negative quantity.
            let stays = |target: i64| {
                let owes = |channel| target == 0 && self.data.owes(sku, channel, &listing);
                !shadow && (listing.paused_for(target).is_some() || channel.is_some_and(owes))
            };
            let is_right = current == desired || desired.is_some_and(stays);
            let is_retried = desired.is_some_and(|target| listing.is_worth_a_try(target));
            let must_push =
                listing.push.must_push() && listing.push.in_flight().is_none() && !shadow;
            let differs = listing.range.must_read() || must_push || !is_right;
            // A failed listing is scheduled only if its new target justifies a retry.
            let requested = pushes && (is_retried || listing.push.error().is_none() && differs);
            // Merge the cause with the change that already waits. `None` unschedules the listing.
            let stale =
                requested.then(|| listing.push.stale().map_or(cause, |stale| stale.and(cause)));
            if stale != listing.push.stale() {
                changes.push((key, listing, stale, is_retried));
            }
        }
        for (key, listing, stale, is_retried) in changes {
            self.change_unpacked(&ListingId { key, sku: sku.into() }, listing, |listing| {
                listing.push.schedule(stale);
                if is_retried {
                    listing.retry();
                }
            });
        }
        // A listing whose test push is over was skipped above. End the test, and evaluate it again.
        if let Some(key) = tested {
            self.change_listing(&ListingId { key, sku: sku.into() }, |listing| {
                listing.push.end_test();
            });
            self.refresh(sku, Some(cause), exposures);
        }
    }
}
