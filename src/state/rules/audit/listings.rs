//! An audit's checks of listings: the quantity that each should show (its *target*), and whether a
//! channel can sell an item regardless of the ledger.
//!
//! Neither check relies on what the sync engine has read from or pushed to the channel, except for
//! unpaid purchases and the units that questions withhold. An [`Obstacle`], the explanation of a wrong quantity, does.
//! A *finding* is a defect that a check
//! reports. The listings of a *split* SKU each show only their own *share* of its stock. A *sum* is
//! a list of locations shown as one quantity.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::{Defect, Finding, Obstacle, Uncontrolled};
use crate::allocation::shares::{have_same_locations, targets_in};
use crate::allocation::sums::fitted;
use crate::allocation::{Exposures, Mode, RaiseLimit};
use crate::limits::LISTED_WITHIN_MS;
use crate::links::catalogue::{CatalogueItem, LinkState, Presence, Tracking};
use crate::listing::{Listing, ListingKey};
use crate::listings::resalable::{leave_room, resalable};
use crate::names::NameSource;
use crate::{Data, Engine, Id, Millis};

/// A split kit or component may lack room for its share: in a sum, or beside a related SKU that is not split. The audit
/// then accepts any quantity down to its target divided by this number.
const OVERLAP_TARGET_DIVISOR: i64 = 4;

/// The quantities that are right for a listing, without the units that its channel has set aside. `min <= max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetRange {
    pub min: i64,
    /// The highest: the target.
    pub max: i64,
}

impl TargetRange {
    /// The units by which a quantity is above the range; negative if it is below. A quantity below 0 sells as little as 0.
    #[must_use]
    pub fn excess(self, shown: i64) -> i64 {
        shown.max(0) - shown.max(0).clamp(self.min, self.max)
    }

    /// The smallest range that includes both.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self { min: self.min.min(other.min), max: self.max.max(other.max) }
    }
}

impl Data {
    /// The target of a listing by ledger and policy; `None` if it gets no quantities.
    pub fn audit_target(
        &self,
        channel: &str,
        name: &str,
        exposures: &mut Exposures,
    ) -> Option<TargetRange> {
        let sku = crate::listing::sku_of(name);
        let listing = self.listing(channel, name)?;
        if !self.is_pushed(channel, sku) {
            return None;
        }
        let channel_state = self.channels.get(channel)?;
        let exactly = |units: i64| Some(TargetRange { min: units.max(0), max: units.max(0) });
        if channel_state.definition.shows_on_hand() {
            return exactly(self.on_hand(sku, channel_state.location_of(&listing)));
        }
        if listing.removing
            || channel_state.leaving.is_some()
            || channel_state.closed.is_some()
            || self.is_archived(sku)
        {
            return exactly(0);
        }
        let sources = channel_state.sources_of(&listing);
        let free =
            self.saleable_less(sku, channel, sources, |part, at| self.held_at(part, at, exposures));
        let is_split = self.is_split(sku);
        let (key, _) = ListingKey::parse(channel, name);
        let share = if is_split { listing.allocated.min(free) } else { free }.max(0);
        let by_policy = self
            .policy_of(sku)
            .map_or(share, |policy| policy.shown_of(channel, share, listing.velocity.buffer).1);
        let offered = leave_room(by_policy, share, resalable(channel_state, &listing));
        // The channel subtracts its held units itself, so they come on top, as far as they are there.
        let held = listing.held().saturating_add(free.min(0)).max(0);
        let max = (offered.saturating_add(held) - listing.range.set_aside()).max(0);
        let overlaps = is_split
            && (self.kits.is_component(sku) || self.kits.components(sku).is_some())
            && (self.is_summed(sources)
                || !self.kits.related(sku).iter().all(|related| self.is_split(related)));
        let mut min = if overlaps { max / OVERLAP_TARGET_DIVISOR } else { max };
        if self.has_purchases(sku) {
            let desired = self.allocation_of((&key, sku), &listing, exposures)?.desired;
            min = min.min(desired - listing.range.set_aside()).max(0);
        }
        Some(TargetRange { min, max })
    }

    /// Returns true if unpaid purchases, which the ledger lacks, may rightly lower a SKU's listings.
    fn has_purchases(&self, sku: &str) -> bool {
        self.kits.related(sku).into_iter().any(|sku| {
            let mut listings =
                self.stock.get(sku.as_str()).into_iter().flat_map(|stock| stock.listings.iter());
            listings.any(|(_, listing)| listing.discrepancy.unexplained().purchased() > 0)
        })
    }

    /// The finding about a SKU whose shares cannot be shipped together, or lack some of its free units. A walk over all
    /// SKUs may not have reached it, so there is none meanwhile.
    #[must_use]
    pub fn audit_shares(&self, sku: &str) -> Option<Finding> {
        if self.walk.is_some() {
            return None;
        }
        let split = self.policy_of(sku).filter(|policy| policy.mode == Mode::Split);
        self.sharing(sku, split).into_iter().find_map(|parts| {
            let supplies = self.supplies_of(sku, &parts);
            let shares: Vec<i64> = parts.iter().map(|part| part.allocated).collect();
            let desired: Vec<_> =
                parts.iter().map(|part| (part.sources, [part.allocated])).collect();
            let found: i64 = shares.iter().sum();
            let expected: i64 = targets_in(&supplies, &parts).iter().sum();
            // Without a weight, a listing may keep units at a location that no other sells from.
            let adds_up = found == expected || found > expected && !have_same_locations(&parts);
            (!adds_up || fitted(&supplies, &desired) != shares).then(|| Finding {
                sku: Some(sku.into()),
                found,
                expected,
                ..Finding::new(Defect::SharesDiffer, self.now)
            })
        })
    }

    /// The sync engine's reason why a listing shows `shown`, which is not its target.
    #[must_use]
    pub fn obstacle(&self, channel: &str, name: &str, shown: i64) -> Option<Obstacle> {
        let (channel_state, listing) = (self.channels.get(channel)?, self.listing(channel, name)?);
        let (key, sku) = ListingKey::parse(channel, name);
        let exposures = &mut Exposures::default();
        let allocation = self.allocation_of((&key, sku), &listing, exposures)?;
        let target = self.audit_target(channel, name, exposures)?;
        let is_on_purpose = allocation.desired - listing.range.set_aside() == shown.max(0);
        Some(if channel_state.definition.shadow || channel_state.is_paused(self.now) {
            Obstacle::NotUpdated
        } else if matches!(allocation.room, RaiseLimit::Uncounted | RaiseLimit::Disputed)
            || listing.carried() + self.kept(&key, sku) > 0
        {
            Obstacle::Undecided
        } else if listing.push.error().is_some() {
            Obstacle::Refused
        } else if self.kept(&key, sku) < 0
            || listing.discrepancy.overwrite().is_some_and(|last| last.paused_until.is_some())
        {
            Obstacle::SecondWriter
        } else if is_on_purpose && matches!(allocation.room, RaiseLimit::OrdersUnread) {
            Obstacle::AwaitsOrder
        } else if is_on_purpose && allocation.desired < allocation.uncapped {
            Obstacle::AwaitsRoom
        } else if is_on_purpose && allocation.uncapped - listing.range.set_aside() != target.max {
            Obstacle::AwaitsOrder
        } else if listing.is_due() {
            Obstacle::Queued
        } else {
            Obstacle::NotApplied
        })
    }

    /// Returns true if units of a SKU are held back until the next poll, by a reading or a push within `times`. That is
    /// usual after a cancellation that the channel does not restock, and after an edit that is being judged.
    #[must_use]
    pub fn awaits_poll(&self, sku: &str, times: &RangeInclusive<Millis>) -> bool {
        let evaluated = times.start().saturating_sub(LISTED_WITHIN_MS)..=*times.end();
        self.kits.related(sku).into_iter().any(|sku| {
            let mut listings =
                self.stock.get(sku.as_str()).into_iter().flat_map(|stock| stock.listings.iter());
            listings.any(|(_, listing)| {
                let waiting = listing.discrepancy.unexplained();
                waiting
                    .found()
                    .iter()
                    .any(|one| one.origin.is_hidden() && times.contains(&one.since))
                    || waiting.edits().any(|one| evaluated.contains(&one.since))
            })
        })
    }
}

impl Engine {
    /// Returns true once a reading of a catalogue that began at this time or later has ended, and its listings are linked.
    #[must_use]
    pub fn has_linked_since(&self, channel: &str, time: Millis) -> bool {
        let catalogues = &self.data.catalogues;
        catalogues.is_linked(channel) && catalogues.of(channel).read >= Some(time)
    }

    /// The finding about a listed item that can be sold whatever the ledger says.
    #[must_use]
    pub fn audit_control(&self, channel: &str, item: &CatalogueItem) -> Option<Finding> {
        let data = &self.data;
        let channel_state = data
            .channels
            .get(channel)
            .filter(|channel| channel.sells() && channel.definition.pushes)?;
        let link = data.names.firm(channel, &item.spec.id);
        let text = item.sku.as_deref().filter(|text| !text.is_empty());
        let named = text.map(|text| data.sku_named(text)).filter(|sku| data.is_established(sku));
        let sku = link.as_ref().map(|link| link.sku.as_str()).or(named);
        if sku.is_some_and(|sku| data.takes_no_stock(sku)) {
            return None;
        }
        let entry = self.entry_named(channel, &item.spec.id);
        let entry = entry.filter(|entry| entry.presence == Presence::Listed);
        let is_excluded = entry.as_ref().is_some_and(|entry| entry.link == LinkState::Excluded);
        let listings = data.linked_listings(channel, &item.spec);
        let lacks = |place: &alloc::string::String| {
            let is_there = |(_, listing): &(Id, Listing)| {
                let at = listing
                    .spec
                    .settings
                    .get("location_id")
                    .map(|at| &**at)
                    .or(channel_state.own_place());
                at.is_none_or(|at| at == place)
            };
            channel_state.places.locations.get(place).is_some_and(|at| !at.is_empty())
                && !listings.iter().any(is_there)
        };
        let is_automatic = link.as_ref().is_some_and(|link| link.source == NameSource::Linked);
        let sells_at_zero = item.sells_at_zero == Some(true);
        let is_intended = |entry| data.backorder_intent(channel, entry) == Some(true);
        let finding = |defect| Finding {
            sku: sku.or(text).map(Id::from),
            label: item.spec.id.as_str().into(),
            found: item.quantity.unwrap_or(0),
            ..Finding::new(defect, data.now)
        };
        let reason = match item.tracking {
            Some(Tracking::Untracked) if sku.is_some() && !is_excluded => Uncontrolled::Untracked,
            Some(Tracking::Untracked | Tracking::Marketplace | Tracking::Parent(_)) => return None,
            _ if item.quantity.is_some_and(|units| units <= 0) && !sells_at_zero => return None,
            _ if item.is_draft == Some(true) && listings.is_empty() => return None,
            // A person has unlinked it. That matters only while it offers units of a SKU with stock.
            _ if is_excluded && (sku.is_none() || item.quantity.is_none()) => return None,
            _ if listings.is_empty() && entry.is_none() => Uncontrolled::Unknown,
            _ if listings.is_empty() => Uncontrolled::Unlinked,
            _ if is_automatic && named.is_some() && named != sku => Uncontrolled::OtherSku,
            _ if is_automatic && item.places.iter().any(lacks) => Uncontrolled::OtherLocation,
            _ if sells_at_zero && !entry.as_ref().is_some_and(is_intended) => {
                return Some(finding(Defect::SellsAtZero));
            }
            _ => return None,
        };
        Some(finding(Defect::Uncontrolled(reason)))
    }
}
