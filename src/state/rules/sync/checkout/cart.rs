//! Decides whether the stock covers a cart, when a shop asks before it takes the payment.
//!
//! A *listing* is one quantity that a channel shows for a SKU. A *hold* keeps its units for an
//! unpaid order. If a SKU is *split*, each listing sells only its own *share* of the stock. A shop
//! is *protected* while it requests a hold before each sale.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Cart, CartLine, LackingListing};
use crate::Amount;
use crate::allocation::Other;
use crate::engine::{Engine, Work};
use crate::limits::{LACKING_LISTINGS_MAX, ORDER_LINES_MAX, QUANTITY_MAX};
use crate::listing::ListingId;
use crate::order::{OrderId, OrderLine};

impl Engine {
    /// Returns a cart's units by listing if all fit in place of the order's current hold, and
    /// otherwise the listings that lack stock. Leaves all holds unchanged.
    pub(super) fn fit_cart(
        &mut self,
        work: &mut Work,
        order: &OrderId,
        cart: &Cart,
    ) -> Result<Vec<(ListingId, i64)>, Vec<LackingListing>> {
        let mut requested = BTreeMap::<ListingId, (&CartLine, i64)>::new();
        for line in cart.lines.iter().take(ORDER_LINES_MAX) {
            if let Some(id) = self.holder(&order.channel, &line.units) {
                requested.entry(id).or_insert((line, 0)).1 +=
                    line.units.quantity.clamp(0, QUANTITY_MAX);
            }
        }
        self.share_out_early(
            work,
            &requested.keys().map(|id| id.sku.as_str().into()).collect::<Vec<_>>(),
        );
        // Lines may share components, so each is held on trial while the next ones are checked.
        let mut trial = BTreeMap::<ListingId, i64>::new();
        for (id, units) in
            self.data.held.get(order).map(|hold| hold.units.clone()).unwrap_or_default()
        {
            self.hold_on_trial(&mut trial, &id, -units);
        }
        let mut lacking = Vec::new();
        for (id, (line, units)) in &requested {
            let freed = -trial.get(id).copied().unwrap_or(0);
            match self.sellable_max(id, line, freed).filter(|max| max < units) {
                None => self.hold_on_trial(&mut trial, id, *units),
                Some(available) => {
                    let listing = line.units.listing.clone().unwrap_or_default();
                    lacking.push(LackingListing { listing, available });
                }
            }
        }
        for (id, units) in trial {
            self.change_listing(&id, |listing| listing.range.change_unpaid(-units));
        }
        if lacking.is_empty() {
            return Ok(requested.into_iter().map(|(id, (_, units))| (id, units)).collect());
        }
        lacking.truncate(LACKING_LISTINGS_MAX);
        Err(lacking)
    }

    fn hold_on_trial(&mut self, trial: &mut BTreeMap<ListingId, i64>, id: &ListingId, units: i64) {
        self.change_listing(id, |listing| {
            let change = listing.range.change_unpaid(units);
            *trial.entry(id.clone()).or_default() += change;
        });
    }

    /// The most units that a listing may sell; `None` if the ledger sets no limit. `freed` units return to its share.
    fn sellable_max(&self, id: &ListingId, line: &CartLine, freed: i64) -> Option<i64> {
        let (data, name, sku) = (&self.data, id.channel(), id.sku.as_str());
        let (channel, listing) = (data.channels.get(name)?, data.listing_at(id)?);
        let sources = channel.sources_of(&listing);
        let is_managed = !channel.definition.shadow && !channel.is_left_alone();
        // The first reading decides whether a listing is uncounted. A channel without pushes is never read.
        let is_stocked = |at: &String| data.scarcest(sku, |part| data.on_hand(part, at).into()) > 0;
        let is_known = listing.range.shown().is_some()
            || data.is_counted_in(sku, sources)
            || !channel.definition.pushes && sources.iter().any(is_stocked);
        if !is_managed
            || !is_known
            || listing.discrepancy.is_uncounted()
            || data.takes_no_stock(sku)
        {
            return None;
        }
        if channel.closed.is_some()
            || channel.leaving.is_some()
            || listing.removing
            || data.is_archived(sku)
        {
            return Some(0);
        }
        let unsold = data.saleable_less(sku, name, sources, |part, at| {
            let all = data.others(part, at, None);
            all.iter().map(|other| self.taken_by(other)).sum()
        });
        let unsold = unsold.saturating_add(listing.carried() + data.kept(&id.key, sku));
        let limit = data.scarcest(sku, |part| {
            data.stock.get(part).map_or(0, |stock| stock.margins.get().backorder).into()
        });
        if limit > 0 {
            return Some(unsold.saturating_add(limit).max(0));
        }
        if self.is_on_backorder(name, line) {
            return None;
        }
        let share = listing.allocated + freed - (listing.missing() - listing.range.unpaid()).max(0);
        let units = if data.is_split(sku) { share.min(unsold) } else { unsold }.max(0);
        let policy = data.policy_of(sku);
        Some(policy.map_or(units, |policy| policy.shown_of(name, units, listing.velocity.buffer).1))
    }

    /// The stock that a listing holds, or that is missing there (sold without an order so far). A
    /// protected shop sells only units that a checkout holds, so its missing units overlap with
    /// those. They never overlap with units that are withheld for a person's decision.
    fn taken_by(&self, other: &Other) -> Amount {
        let units = if self.data.protection(other.key.channel()).is_active {
            let withheld = self.data.withheld(&other.key, &other.sku).min(other.held);
            other.held.max(other.missing.saturating_add(withheld))
        } else {
            other.held.saturating_add(other.missing)
        };
        other.each * units
    }

    /// Returns true if the shop or its catalogue allows backorders of a line, and no person has called them unintended.
    fn is_on_backorder(&self, channel: &str, line: &CartLine) -> bool {
        let listing = line.units.listing.clone();
        if !line.is_backorder {
            return self.may_backorder(
                channel,
                &OrderLine { listing, ..OrderLine::default() },
                self.data.now,
            );
        }
        let entry = listing.and_then(|id| self.stock_keeper(channel, &id));
        entry.is_none_or(|entry| self.data.backorder_intent(channel, &entry) != Some(false))
    }
}
