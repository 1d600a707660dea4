//! Tells a listing's [drafts](crate::listing::ExpectedRange::drafts) from its orders. The channel reports both as *committed*.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use records::channel::Channel;
use records::channel::connections::Stage;

use crate::Millis;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::limits::{LEVEL_MAX, QUANTITY_MAX};
use crate::listing::{Class, CommittedReading, Listing, ListingId, PendingChange};
use crate::order::{Order, OrderLine};

impl Engine {
    /// Applies the committed units of a reading that was requested at log index `intent`. Its quantity is applied next.
    pub(super) fn record_committed(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        intent: u64,
        reported: CommittedReading,
    ) {
        let Some(before) = self.data.listing_at(id) else { return };
        if before.range.requested() > intent || !before.may_be_read_by(intent) {
            return;
        }
        let shown = reported.shown.clamp(-LEVEL_MAX, LEVEL_MAX);
        let (committed, now) = (reported.committed.clamp(0, QUANTITY_MAX), work.stamp.now);
        let reading = CommittedReading { shown, committed };
        let is_first = before.range.shown().is_none() || self.data.is_outdated(&before);
        let ordered = if is_first || before.must_divide(reading) {
            self.ordered_units(id, &before).max(0)
        } else {
            committed
        };
        if is_first {
            let max = self.first_drafts_max(id, &before, shown);
            self.change_held(work, id, |listing| {
                listing.range.begin_drafts(committed, ordered, max, now);
            });
        } else {
            self.change_held(work, id, |listing| listing.divide_committed(reading, ordered, now));
        }
    }

    /// The most drafts of a first reading. A coming count includes them all. An existing one includes at most the units
    /// that the listing lacks: orders that nobody ever marked as shipped must not empty the shops.
    fn first_drafts_max(&self, id: &ListingId, listing: &Listing, shown: i64) -> i64 {
        let sources = self.data.sources_at(id, listing);
        if self.data.connections.stage(id.channel()) < Stage::Done || self.uncounted(id).is_some() {
            return QUANTITY_MAX;
        }
        self.data.available_in(&id.sku, sources).saturating_sub(shown)
    }

    /// Has those listings read whose missing units may be drafts, after a poll found no orders for the units up to `polled`.
    /// Returns the other listings, whose differences up to `through` may end.
    pub(super) fn check_drafts(
        &mut self,
        work: &mut Work,
        mut waiting: Vec<ListingId>,
        polled: Millis,
        through: Millis,
    ) -> Vec<ListingId> {
        waiting.retain(|id| {
            let Some(before) = self.data.listing_at(id) else { return true };
            // A failed listing may never get its reading, and its overdue units stop the channel's raises.
            if before.push.error().is_some() && before.wait_reason().is_some() {
                return true;
            }
            let committed = before.unchecked_committed(polled, through);
            if committed.is_none_or(|units| units <= self.ordered_units(id, &before)) {
                return !before.range.awaits_draft_check();
            }
            self.change_listing(id, |listing| listing.range.request_draft_check(polled));
            work.touch(&id.sku, Some(PendingChange::new(Class::Return, work.stamp.now)));
            false
        });
        waiting
    }

    /// The units of known orders that the channel has not shipped from a listing. A kit commits only its own listing.
    fn ordered_units(&self, id: &ListingId, listing: &Listing) -> i64 {
        let Some(channel) = self.data.channels.get(id.channel()) else { return 0 };
        let sku = id.sku.as_str();
        let listed = listing.spec.ids().map(OrderSet::OpenListed);
        // A rename, a merge or a new mapping rewrites only the orders that are open in the ledger.
        let previous = self.data.names.renames.previous_names(sku);
        let names = previous.iter().map(|old| old.name.as_str()).chain([sku]);
        let closed = names.chain(listing.spec.ids()).map(OrderSet::OpenAtChannel);
        let mut order_ids = BTreeSet::new();
        for set in listed.chain([OrderSet::OpenOf(sku)]).chain(closed) {
            let found = self.orders_in(set).map(|(order_id, _)| order_id);
            order_ids.extend(found.filter(|order_id| order_id.channel == id.channel()));
        }
        let all = self.data.listed_on(id.channel(), sku).map(|(_, other)| other.get());
        let others: Vec<Listing> = all.filter(|other| other.spec.id != listing.spec.id).collect();
        let is_meant = |line: &OrderLine| {
            let is_named =
                |one: &Listing| one.spec.ids().any(|item| Some(item) == line.listing.as_deref());
            is_named(listing) || line.sku.as_deref() == Some(sku) && !others.iter().any(is_named)
        };
        let orders = order_ids.into_iter().filter_map(|order_id| self.order(order_id));
        orders.map(|order| unshipped(&order, channel, listing, is_meant)).sum()
    }
}

/// The unshipped units of some lines of an order, at a listing's location.
fn unshipped(
    order: &Order,
    channel: &Channel,
    listing: &Listing,
    is_meant: impl Fn(&OrderLine) -> bool,
) -> i64 {
    let is_here = |site: &str| channel.distance(listing, site).is_some();
    let mut units = 0;
    for (id, line) in &order.lines {
        if !is_meant(line) {
            continue;
        }
        let implied = line.implied(order.complete_version);
        let mut rest = implied.net().0.max(0);
        let routed = order.places.get(id).map(|places| places.target_units(line, implied));
        for (site, there) in routed.unwrap_or_default() {
            rest -= there.committed;
            if is_here(&site) {
                units += there.committed;
            }
        }
        if is_here(&line.location) {
            units += rest;
        }
    }
    units
}
