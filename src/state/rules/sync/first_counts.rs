//! First counts: a shop that gave the opening count also gives the count of each new product.
//!
//! The listing is [uncounted](crate::listing::Discrepancy::is_uncounted), and keeps its quantity,
//! until its channel has listed the orders from before its last change. That quantity then becomes
//! the available one. The first listing's count stands. A lower quantity of a later listing is
//! overwritten, because it may be a form's default. A higher one is a [drift](super::drift), for a
//! person to decide on.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::engine::catalogue_index::EntrySet;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::ledger::{LevelCount, MovementKind};
use crate::limits::{CLOCKS_APART_MS, FIRST_COUNT_MAX, FIRST_COUNT_OPEN_MS, LOOKED_AT_ONCE_MAX};
use crate::listing::{CountNote, Counted, Listing, ListingId};
use crate::stock::Stock;
use crate::stock::booking::NewMovement;
use crate::{Data, Id};

impl Data {
    /// The listing that recently gave the current count of a level, and the counted units.
    fn first_count_at(&self, sku: &str, location: &str) -> Option<(ListingId, i64)> {
        let count = self.level(sku, location)?.count;
        let count = count.filter(|count| self.now < count.at + FIRST_COUNT_OPEN_MS)?;
        self.stock.get(sku)?.listings.iter().find_map(|(key, listing)| {
            let CountNote::Given { index, units } = listing.discrepancy.count_note()? else {
                return None;
            };
            let id = ListingId { key, sku: Id::from(sku) };
            let is_there = self.sources_at(&id, &listing).iter().any(|at| at == location);
            (index == count.index && is_there).then_some((id, units))
        })
    }

    /// Returns true if a listing's shop is the only source for the count of its SKU.
    fn is_counted_by_shop(&self, id: &ListingId, listing: &Listing) -> bool {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let channel =
            if self.connections.gives_counts(channel) { self.channels.get(channel) } else { None };
        let Some((channel, stock)) = channel.zip(self.stock.get(sku)) else { return false };
        let sources = channel.sources_of(listing);
        let is_selling = channel.definition.receives_pushes()
            && channel.closed.is_none()
            && channel.leaving.is_none()
            && !listing.removing
            && listing.push.error().is_none()
            && sources.first().is_some_and(|at| !at.is_empty());
        let has_erp = stock.listings.keys().any(|key| self.shows_on_hand(key.channel()))
            || sources.iter().any(|at| self.master_of(sku, at).is_some());
        let is_received =
            listing.range.shown_with_drafts() == Some(self.available_in(sku, sources));
        let is_open = stock.levels.iter().all(|(at, level)| {
            if self.check_writable(&at).is_err() && !sources.iter().any(|source| *source == at) {
                true
            } else if level.is_counted {
                self.first_count_at(sku, &at).is_some()
            } else {
                level.on_hand <= 0 || is_received
            }
        });
        is_selling && is_open && !has_erp && self.kits.components(sku).is_none()
    }

    /// Returns true if a listing's quantity will become a count without a person.
    pub(crate) fn awaits_first_count(&self, id: &ListingId, listing: &Listing) -> bool {
        let Some(shown) = listing.range.shown() else { return false };
        if !listing.discrepancy.is_uncounted() {
            return false;
        }
        let unsold = shown - self.available_in(&id.sku, self.sources_at(id, listing));
        shown <= FIRST_COUNT_MAX
            && listing.discrepancy.uncounted_units().is_none()
            && listing.discrepancy.count_note() != Some(CountNote::Inherited(unsold))
            && self.is_counted_by_shop(id, listing)
    }

    /// Returns true if a shop shows, or may show, stock of a SKU that nobody has counted. Its sales are then no oversell.
    #[must_use]
    pub fn shows_new_stock(&self, stock: &Stock) -> bool {
        let mut listings = stock.listings.packed();
        listings.any(|(key, listing)| {
            let listing = self.connections.gives_counts(key.channel()).then(|| listing.get());
            listing.is_some_and(|listing| {
                let is_unread = listing.range.shown().is_none() || listing.range.must_read();
                let is_given =
                    matches!(listing.discrepancy.count_note(), Some(CountNote::Given { .. }));
                listing.discrepancy.is_uncounted()
                    || is_given
                    || is_unread && listing.push.confirmed().is_none()
            })
        })
    }
}

impl Engine {
    /// Returns true if a SKU has no count yet, and a shop may have its stock: one that is being connected, or has it as a
    /// new or an unlinked product. Its shortfall then shows no oversell. Only views ask this.
    #[must_use]
    pub fn awaits_count(&self, sku: &str) -> bool {
        let data = &self.data;
        let is_unlinked_in = |channel: &String| {
            self.entries_in(EntrySet::Text(channel, sku), None)
                .any(|(_, entry)| entry.get().needs_person())
        };
        data.kits.components(sku).is_none()
            && data.stock.get(sku).is_some_and(|stock| {
                stock.is_blank()
                    && (data.connections.may_count(stock)
                        || data.shows_new_stock(stock)
                        // A SKU that was received and has sold out is blank too.
|| !data.is_established(sku) && data.channels.keys().any(is_unlinked_in))
            })
    }

    /// The number of a channel's listings whose SKU a person must count.
    #[must_use]
    pub fn listings_to_count(&self, channel: &str) -> u64 {
        let uncounted = self.counts(channel).uncounted;
        if uncounted == 0 || !self.data.connections.gives_counts(channel) {
            return uncounted;
        }
        let waiting = self.wakes().of(channel).chain(self.due().of(channel));
        let places =
            waiting.take(LOOKED_AT_ONCE_MAX).map(|(_, name)| ListingId::parse(channel, name));
        let mut listing_ids: BTreeSet<ListingId> = places.collect();
        listing_ids.retain(|id| {
            self.data
                .listing_at(id)
                .is_some_and(|listing| self.data.awaits_first_count(id, &listing))
        });
        uncounted.saturating_sub(u64::try_from(listing_ids.len()).unwrap_or(0))
    }

    /// Applies a reading to the count of its SKU. `before` is the listing without that reading.
    pub(crate) fn read_for_count(&mut self, work: &mut Work, id: &ListingId, before: &Listing) {
        self.read_unlinked_units(id, before, work.stamp.now);
        let listing = self.data.listing_at(id);
        let channel = self.data.channels.get(id.channel()).filter(|channel| channel.sells());
        let Some((listing, channel)) = listing.zip(channel) else { return };
        let (now, timeout) = (work.stamp.now, channel.order_timeout_ms());
        let is_pushed = before.push.in_flight().is_some() || before.range.unanswered().is_some();
        // Sold units that the shop had already deducted at the previous reading.
        let quantities = listing.explained_quantity().zip(before.explained_quantity());
        let early = match quantities {
            Some((new, old)) if !is_pushed => (new - old).max(0),
            _ => 0,
        };
        if listing.discrepancy.is_uncounted() {
            // The first difference assumed that the shop had deducted the open sales.
            let twice = if before.range.shown().is_none() { listing.range.open().sold } else { 0 };
            self.change_listing(id, |listing| {
                listing.discrepancy.unexplained_mut().explain(twice);
                listing.discrepancy.unexplained_mut().find(early, now, timeout);
            });
        } else if let Some(units) = self.new_stock(id, &listing, before)
            && !is_pushed
        {
            self.change_listing(id, |listing| {
                listing.discrepancy.mark_uncounted(units, now, timeout);
            });
        }
    }

    /// The difference to the ledger, if a listing that was never pushed to shows a first count.
    fn new_stock(&self, id: &ListingId, listing: &Listing, before: &Listing) -> Option<i64> {
        let (data, sku) = (&self.data, id.sku.as_str());
        if listing.push.confirmed().is_some() || !data.is_counted_by_shop(id, listing) {
            return None;
        }
        let (stock, shown) = (data.stock.get(sku)?, listing.range.shown_with_drafts()?);
        let units = shown - data.available_in(sku, data.sources_at(id, listing));
        let is_sold_out = || {
            let entry = self.entry_named(id.channel(), &listing.spec.id);
            (listing.velocity.sold > 0 || stock.listings.keys().nth(1).is_none())
                && entry.is_none_or(|entry| !entry.sells_at_zero())
        };
        let is_new = if stock.is_blank() {
            shown > 0 || shown == 0 && is_sold_out()
        } else {
            shown > 0 && before.range.shown().is_none()
        };
        (units > 0 && is_new).then_some(units)
    }

    /// Takes the first counts that the listings of a SKU are ready to give.
    pub(crate) fn take_first_counts(&mut self, work: &mut Work, sku: &str) {
        while let Some((id, listing)) = self.next_first_count(sku) {
            let sources = self.data.sources_at(&id, &listing).to_vec();
            self.take_first_count(work, &id, &listing, &sources);
            if self.awaiting_first_count(sku).next().is_none() {
                let levels =
                    self.data.stock.get(sku).into_iter().flat_map(|stock| stock.levels.keys());
                for location in levels.collect::<Vec<_>>() {
                    self.record_counted(work, sku, &location);
                }
            }
        }
    }

    fn awaiting_first_count(&self, sku: &str) -> impl Iterator<Item = (ListingId, Listing)> {
        let stock = if self.data.connections.by_channel.is_empty() {
            None
        } else {
            self.data.stock.get(sku)
        };
        let listings = stock.into_iter().flat_map(|stock| stock.listings.packed());
        listings
            .filter(|(key, _)| self.counts(key.channel()).uncounted > 0)
            .map(move |(key, listing)| (ListingId { key, sku: sku.into() }, listing.get()))
            .filter(|(id, listing)| self.data.awaits_first_count(id, listing))
    }

    /// The next listing whose quantity is ready to become a count. A listing that shows at least
    /// the existing count need not wait for its orders, unless it replaces that count.
    fn next_first_count(&self, sku: &str) -> Option<(ListingId, Listing)> {
        self.awaiting_first_count(sku).find(|(id, listing)| {
            let sources = self.data.sources_at(id, listing);
            let is_no_less = self.data.is_counted_in(sku, sources)
                && listing.range.shown_with_drafts() >= Some(self.data.available_in(sku, sources))
                && !self.replaces_count(sku, listing, sources);
            !listing.range.must_read()
                && (is_no_less || listing.discrepancy.unexplained().found().is_empty())
        })
    }

    /// Returns true if a later listing gave the count while this one waited for its orders.
    fn replaces_count(&self, sku: &str, listing: &Listing, sources: &[String]) -> bool {
        let given = sources.iter().find_map(|at| self.data.first_count_at(sku, at));
        given
            .and_then(|(id, _)| self.data.listing_at(&id))
            .is_some_and(|other| listing.velocity.since < other.velocity.since)
    }

    fn take_first_count(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        listing: &Listing,
        sources: &[String],
    ) {
        let (sku, stamp, shown) =
            (id.sku.as_str(), work.stamp, listing.range.shown_with_drafts().unwrap_or(0));
        self.data.forget_drift(id);
        self.change_listing(id, |listing| {
            listing.discrepancy.give_first_count(stamp.now);
        });
        let given = sources.iter().find_map(|at| Some((at, self.data.first_count_at(sku, at)?)));
        let Some(location) = given.as_ref().map(|(at, _)| *at).or(sources.first()) else { return };
        let surplus = shown - self.data.available_in(sku, sources);
        let unsold = surplus - self.sold_elsewhere(id, listing, sources);
        let replaces = self.replaces_count(sku, listing, sources);
        let difference = match given {
            Some((_, (higher, _))) if surplus < 0 && replaces => {
                self.data.put_drift(&higher, -surplus, stamp.now);
                surplus
            }
            Some((_, (_, units))) if !replaces => {
                self.data.put_drift(id, unsold.min(shown - units).max(0), stamp.now);
                return;
            }
            _ => unsold,
        };
        let difference = difference.max(-self.data.on_hand(sku, location));
        self.adjust_by_shop(work, id, location, difference, "first count of a new product");
        self.add_count(sku, location, LevelCount::single(stamp));
        self.stock_mut(sku).levels.entry(location).is_counted = true;
        let note = CountNote::Given { index: stamp.index, units: self.data.on_hand(sku, location) };
        self.change_listing(id, |listing| listing.discrepancy.set_count_note(Some(note)));
        let found_at = listing.known_at();
        let count = Counted { change: stamp.index, shown: Some(shown), found_at };
        self.keep_count(id, count);
        work.shares.full.insert(sku.into());
    }

    /// The unshipped units that other channels have sold since a listing was mapped. The listing's
    /// own quantity still includes them.
    fn sold_elsewhere(
        &self,
        ListingId { key, sku }: &ListingId,
        listing: &Listing,
        sources: &[String],
    ) -> i64 {
        let mut units = 0;
        for (place, order) in self.orders_in(OrderSet::OpenOf(sku)) {
            let order = order.get();
            let is_own = order
                .same_sale
                .iter()
                .chain([place])
                .any(|order_id| order_id.channel == key.channel());
            if is_own || order.placed_at().saturating_add(CLOCKS_APART_MS) < listing.velocity.since
            {
                continue;
            }
            let lines = order.lines.iter().filter(|(_, line)| line.sku.as_deref() == Some(sku));
            let open = lines.flat_map(|(id, line)| line.committed_at(order.places.get(id)));
            units += open.filter(|(at, _)| sources.contains(at)).map(|(_, n)| n).sum::<i64>();
        }
        units
    }

    /// Records an adjustment that a listing already shows. It explains no difference of any
    /// listing.
    fn adjust_by_shop(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        at: &str,
        units: i64,
        reason: &str,
    ) {
        let movement = NewMovement {
            channel: Some(id.channel()),
            is_reported: true,
            reason: Some(reason),
            ..NewMovement::new(work, MovementKind::Adjustment, &id.sku, units, at, "count")
        };
        if units != 0 && self.write_lines(work, &movement).is_ok() {
            self.record_on_hand(&movement);
        }
    }
}
