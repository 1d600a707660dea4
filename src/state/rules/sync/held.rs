//! Units that a channel holds for a customer who has not paid yet, without lowering its quantity.
//!
//! The ledger records no movement for held units. They come off the quantities of all listings,
//! except that of the holding listing, whose channel subtracts them itself. Example: with 10 shared
//! units and 2 held in shop A, A is set to 10 and the other shops to 8.
//!
//! A hold ends with the next version of its order, or when the channel's own time limit has passed.
//!
//! A line that was added to a paid order is held in the same way until the shop deducts it, without a time limit.

use alloc::vec::Vec;

use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::listing::{Class, Listing, ListingId, PendingChange};
use crate::order::{CloseAs, LineImage, OrderId};
use crate::{Millis, limits};

pub use records::sync::checkout::ChannelHold;
pub use types::order::{UnpaidLine, UnpaidOrder};

impl Data {
    /// The holds of lines that were added to paid orders.
    pub fn held_lines(&self) -> impl Iterator<Item = (&OrderId, &ChannelHold)> {
        self.held.iter().filter(|(_, hold)| hold.until == Millis::MAX)
    }

    /// Returns true if an order has added lines that are held.
    pub(crate) fn has_held_lines(&self, key: &OrderId) -> bool {
        self.held.get(key).is_some_and(|hold| hold.until == Millis::MAX)
    }
}

impl Engine {
    /// Holds the units of an unpaid order. Lines without a listing on the channel are left out.
    pub(crate) fn hold_unpaid(
        &mut self,
        work: &mut Work,
        channel: &str,
        unpaid: &UnpaidOrder,
    ) -> Result<(), &'static str> {
        let (now, version) = (work.stamp.now, unpaid.version);
        let key: OrderId = OrderId::new(channel, unpaid.order.as_str());
        // The channel's clock may be behind. A hold that ends too early sells its units twice.
        let since = version.saturating_add(limits::CLOCKS_APART_MS).min(now);
        let until = since + unpaid.for_ms.min(limits::RESERVATION_TTL_MAX_MS);
        let is_outdated =
            self.data.orders.get(&key).is_some_and(|order| order.get().version() > version)
                || self.data.held.get(&key).is_some_and(|hold| hold.version > version)
                || self.data.checkout_overrules(&key, version);
        if is_outdated || until <= now {
            return Ok(());
        }
        let channel_hold = self.release_hold(work, &key);
        if self.data.held.len() >= limits::UNPAID_ORDERS_MAX {
            return Err("too many unpaid orders hold units; this one counts when it is paid");
        }
        let units = self.unpaid_units(channel, unpaid);
        if units.is_empty() {
            return Ok(());
        }
        // A repetition does not prolong the hold.
        let until =
            channel_hold.filter(|hold| hold.version == version).map_or(until, |hold| hold.until);
        self.put_hold(work, key, ChannelHold { version, until, units });
        Ok(())
    }

    /// Holds lines of a paid order until its next image, which may have the same version.
    pub(crate) fn hold_lines(
        &mut self,
        work: &mut Work,
        key: &OrderId,
        version: u64,
        lines: Vec<LineImage>,
    ) {
        self.release_hold(work, key);
        let mut units = Vec::new();
        for LineImage { listing, sku, quantity, .. } in lines {
            let holder = self.holder(&key.channel, &UnpaidLine { listing, sku, quantity });
            units.extend(holder.map(|id| (id, quantity)));
        }
        if !units.is_empty() && self.data.held.len() < limits::UNPAID_ORDERS_MAX {
            let hold =
                ChannelHold { version: version.saturating_sub(1), until: Millis::MAX, units };
            self.put_hold(work, key.clone(), hold);
        }
    }

    /// Releases the added lines of some listings, in order versions up to `through`.
    pub(crate) fn release_lines(
        &mut self,
        work: &mut Work,
        through: Millis,
        is_meant: impl Fn(&ListingId) -> bool,
    ) {
        let holds = self.data.held_lines().filter(|(_, hold)| {
            hold.version <= through && hold.units.iter().any(|(id, _)| is_meant(id))
        });
        let keys: Vec<_> = holds.map(|(key, _)| key.clone()).collect();
        for key in keys {
            let Some(mut hold) = self.release_hold(work, &key) else { continue };
            hold.units.retain(|(id, _)| !is_meant(id));
            if !hold.units.is_empty() {
                self.put_hold(work, key, hold);
            }
        }
    }

    /// Releases the added lines of an order that a person closes. Shipped ones need a count, because no movement recorded them.
    pub(crate) fn close_held_lines(&mut self, work: &mut Work, key: &OrderId, outcome: CloseAs) {
        if !self.data.has_held_lines(key) {
            return;
        }
        if let Some(hold) = self.release_hold(work, key)
            && outcome == CloseAs::Shipped
        {
            for (id, _) in &hold.units {
                let listing = self.data.listing_at(id).unwrap_or_default();
                for location in self.data.sources_at(id, &listing).to_vec() {
                    self.request_count(work, &id.sku, &location);
                }
            }
        }
    }

    /// Drops the added lines of a removed channel, which no image can end any more.
    pub(crate) fn forget_held_lines(&mut self, channel: &str) {
        let keys = self.data.held_lines().map(|(key, _)| key).filter(|key| key.channel == channel);
        for key in keys.cloned().collect::<Vec<_>>() {
            self.data.held_mut().remove(&key);
            self.held_ends.remove(&(Millis::MAX, key));
        }
    }

    /// Stores the hold of an order that has none.
    pub(super) fn put_hold(&mut self, work: &mut Work, key: OrderId, hold: ChannelHold) {
        for (id, units) in &hold.units {
            self.change_held(work, id, |listing| {
                listing.range.change_unpaid(*units);
            });
        }
        self.held_ends.insert((hold.until, key.clone()));
        self.data.held_mut().insert(key, hold);
    }

    /// The units of an unpaid order's lines, each with its listing.
    pub(crate) fn unpaid_units(
        &self,
        channel: &str,
        unpaid: &UnpaidOrder,
    ) -> Vec<(ListingId, i64)> {
        let lines = unpaid.lines.iter().take(limits::ORDER_LINES_MAX);
        let lines = lines.filter(|line| (1..=limits::QUANTITY_MAX).contains(&line.quantity));
        lines.filter_map(|line| Some((self.holder(channel, line)?, line.quantity))).collect()
    }

    /// The listing that a line names. Falls back to the SKU's first listing on the channel.
    pub(super) fn holder(&self, channel: &str, line: &UnpaidLine) -> Option<ListingId> {
        let id = line.listing.as_deref();
        let sku = self.data.names.resolve(channel, id, line.sku.as_deref())?;
        let listings = self.data.listed_on(channel, &sku);
        let (key, _) = listings.min_by_key(|(_, listing)| {
            !listing.get().spec.ids().any(|candidate| Some(candidate) == id)
        })?;
        Some(ListingId { key: key.clone(), sku: sku.as_str().into() })
    }

    /// Ends the hold of an order that has changed since: it was paid, cancelled or edited.
    pub(crate) fn end_hold<T>(
        &mut self,
        work: &mut Work,
        channel: &str,
        order: &str,
        version: u64,
        lines: &[LineImage<T>],
    ) {
        let key = OrderId::new(channel, order);
        if lines.iter().any(|line| line.quantity > 0) {
            self.complete_checkout(work, &key, version);
        }
        if self.data.held.get(&key).is_some_and(|hold| hold.version < version)
            && !self.data.is_in_checkout(&key, version)
        {
            self.release_hold(work, &key);
        }
    }

    /// Ends the holds whose time is over.
    pub(crate) fn expire_unpaid(&mut self, work: &mut Work) {
        for _ in 0..limits::EXPIRED_PER_COMMAND_MAX {
            let first = self.held_ends.first().filter(|(until, _)| *until <= work.stamp.now);
            let Some((_, key)) = first.cloned() else { return };
            self.release_hold(work, &key);
        }
    }

    pub(super) fn release_hold(&mut self, work: &mut Work, key: &OrderId) -> Option<ChannelHold> {
        let hold = self.data.held_mut().remove(key)?;
        self.held_ends.remove(&(hold.until, key.clone()));
        for (id, units) in &hold.units {
            // The listing may have been recreated since, and then holds fewer units.
            self.change_held(work, id, |listing| {
                listing.range.change_unpaid(-units);
            });
        }
        Some(hold)
    }

    /// Changes the units that a listing holds. In `split` they come off its own share, and return to it.
    pub(crate) fn change_held(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        change: impl FnOnce(&mut Listing),
    ) {
        let freed = self.change_listing(id, |listing| {
            let before = listing.held() + listing.range.drafts();
            change(listing);
            before - listing.held() - listing.range.drafts()
        });
        let Some(freed) = freed.filter(|freed| *freed != 0) else { return };
        work.shares.charge(&id.sku, &id.key, freed);
        let class = if freed < 0 { Class::Sale } else { Class::Return };
        work.touch(&id.sku, Some(PendingChange::new(class, work.stamp.now)));
    }
}
