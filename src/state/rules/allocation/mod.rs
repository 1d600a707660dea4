//! Allocation: how much of the available stock each channel may show.
//!
//! A *listing* is one quantity that a channel shows for a SKU. A *push* sets it, and a *reading*
//! fetches it. Its *exposure* is the most units that it may still sell. Each listing of a *shared*
//! SKU shows all available units. A listing of a *split* SKU shows only its *share*, and is raised
//! only as far as the exposure of the others leaves *room*.
//!
//! *Missing* units are gone from a channel without a known order, and count as sold. *Doubtful*
//! units may be sold, and only block raises. A channel *holds* units for unpaid orders. A *sum* is
//! a list of locations that a channel shows as one quantity.
//!
//! | module | holds |
//! | --- | --- |
//! | `kit_shares`, `turns` | each split kit's part of its components |
//! | `shares` | each listing's part of a split SKU |
//! | `sums` | selling from several locations |
//! | `velocity` | sales rates and lags |
//! | `preorders`, `backorders` | selling ahead of stock, and at 0 |

mod backorders;
pub(crate) mod kit_shares;
mod owned;
pub mod policy;
mod preorders;
pub mod shares;
pub mod sums;
mod turns;
pub mod velocity;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use records::channel::Channel;

use crate::engine::data::Data;
use crate::listing::{Listing, ListingKey};
use crate::listings::resalable::{leave_room, resalable};
use crate::{Amount, Id, PackedMap};
use shares::portion;
use sums::{Placements, spread};

pub use crate::allocation::policy::{Mode, Policy};

pub use types::policy::matches;

/// The allocation of one listing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allocation {
    /// Units allocated to it, before the buffer.
    pub allocated: i64,
    /// Units of these that are held back.
    pub buffer: i64,
    /// The quantity that it may show: allocated less buffer, within the bounds of the policy.
    pub available_to_sell: i64,
    /// The quantity that it should show now: `uncapped`, but raised no further than the exposure of other listings
    /// allows. A kit shows no more than its components leave.
    pub desired: i64,
    /// The target before the limits of `desired`: `available_to_sell`, less units that are missing on a channel and
    /// whose order has not arrived, and less those that other listings hold. It leaves room for [`resalable`] units.
    pub uncapped: i64,
    /// How far it may be raised, if the SKU is split and a raise is wanted.
    pub room: RaiseLimit,
}

/// How far a quantity may be raised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RaiseLimit {
    /// No raise is wanted, or nothing limits it.
    #[default]
    Open,
    /// Another listing was never read, so nobody knows what it may sell. No raise is allowed.
    Unknown,
    /// Up to this quantity.
    To(i64),
    /// Up to this quantity, because units that an unanswered push may have taken off the listing may be sold instead.
    Doubtful(i64),
    /// A kit and its components together show more than there is. The kit is lowered to this quantity.
    Left(i64),
    /// The channel showed stock that the ledger never counted. The listing keeps its quantity until a person counts the
    /// SKU.
    Uncounted,
    /// A backup was restored, and some channel has not listed the orders since. No raise is allowed.
    Restored,
    /// The channel's orders do not arrive, so a push could overwrite sales. No raise is allowed.
    OrdersUnread,
    /// An ERP had another quantity before it was pushed to. The listing keeps it until a person decides.
    Disputed,
}

/// A listing that sells from the stock of a SKU, and how much it may still sell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Other {
    /// The listed SKU: the same, or a kit that contains it.
    pub sku: Id,
    pub key: ListingKey,
    /// Units of stock that one unit of the listed SKU takes.
    pub each: Amount,
    /// Units that the listing may still sell; `None` while that is unknown.
    pub exposure: Option<i64>,
    /// Units that are missing there and count as sold, although their order has not arrived. Of a listing that shows a
    /// sum, only those count here and in `held` that would be drawn from the location.
    pub missing: i64,
    /// Units that its channel holds, and those withheld for its [question](crate::sync::drift).
    pub held: i64,
}

/// A cache for each SKU and location: the units that all its listings may still sell, and the units that kits give up.
/// It is valid while no listing changes. Without it, the work would grow with the square of the number of listings.
#[derive(Debug, Default)]
pub struct Exposures {
    /// By SKU and location.
    sums: BTreeMap<(Id, Id), Sum>,
    /// The units that each listing of a kit gives up, by component and location.
    given: BTreeMap<(Id, Id), BTreeMap<(Id, ListingKey), i64>>,
    /// The locations that would ship each listing's units, where listings of sums compete for stock.
    placements: Placements,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    /// The exposure, in [ticks](Amount::TICKS).
    units: i128,
    /// The units among these that are missing on a channel.
    missing: Amount,
    /// The units among these that a channel holds.
    held: Amount,
    /// Listings whose exposure is unknown.
    unknown: usize,
}

impl Sum {
    /// Uses a wider integer than the terms, so that subtracting a term from the sum is exact.
    fn of(exposure: Option<i64>, each: Amount) -> Self {
        let units = i128::from(exposure.unwrap_or(0)) * each.ticks();
        Self { units, unknown: usize::from(exposure.is_none()), ..Self::default() }
    }

    fn add(&mut self, other: Self) {
        self.units += other.units;
        self.missing += other.missing;
        self.held += other.held;
        self.unknown += other.unknown;
    }
}

/// The stock that a listing ties up once it shows no more than its share.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TiedUpUnits {
    /// Shown and missing units.
    pub(crate) units: i64,
    /// Shown units, if they are of a kit and may be lowered; otherwise 0.
    of_kit: i64,
}

impl Data {
    /// The units of a SKU that a channel may sell from some locations: the available ones, and pre-orders.
    #[must_use]
    pub fn saleable(&self, sku: &str, channel: &str, sources: &[String]) -> i64 {
        self.saleable_less(sku, channel, sources, |_, _| Amount::ZERO)
    }

    /// The same, less some units of each stocked SKU at each location.
    pub(crate) fn saleable_less(
        &self,
        sku: &str,
        channel: &str,
        sources: &[String],
        mut less: impl FnMut(&str, &str) -> Amount,
    ) -> i64 {
        let at = |(n, location): (usize, &String)| {
            self.scarcest(sku, |part| {
                // Available units plus the channel's pre-order allowance. A fixed one counts at the first location.
                self.saleable_at(part, Some(channel), location, n == 0) - less(part, location)
            })
        };
        sources.iter().enumerate().map(at).fold(0, i64::saturating_add)
    }

    /// The units that all channels may sell at a location, less those that they [hold](crate::sync::held).
    pub(crate) fn free(&self, sku: &str, location: &str, is_first: bool) -> i64 {
        let mut exposures = Exposures::default();
        self.scarcest(sku, |part| self.free_part(part, location, is_first, &mut exposures))
    }

    /// The free units of a stocked SKU, with the part of a unit.
    fn free_part(
        &self,
        part: &str,
        location: &str,
        is_first: bool,
        exposures: &mut Exposures,
    ) -> Amount {
        self.saleable_at(part, None, location, is_first) - self.held_at(part, location, exposures)
    }

    /// The units of a stocked SKU that channels hold at a location.
    pub(crate) fn held_at(&self, part: &str, location: &str, exposures: &mut Exposures) -> Amount {
        self.exposed(part, location, exposures).held
    }

    /// The units that a channel may sell from some locations, less the held and the missing ones.
    pub(crate) fn unsold(&self, sku: &str, channel: &str, sources: &[String]) -> i64 {
        let exposures = &mut Exposures::default();
        self.saleable_less(sku, channel, sources, |part, at| self.gone_at(part, at, exposures))
    }

    /// The held units, and those that are missing on a channel: they are sold, and their orders are on their way.
    fn gone_at(&self, part: &str, location: &str, exposures: &mut Exposures) -> Amount {
        let Sum { missing, held, .. } = self.exposed(part, location, exposures);
        missing + held
    }

    /// The allocation of a listing, by its [name](ListingKey::name) on the channel; `None` if there is no such listing.
    #[must_use]
    pub fn allocation(&self, channel: &str, name: &str) -> Option<Allocation> {
        let (key, sku) = ListingKey::parse(channel, name);
        let listing = self.listing(channel, name)?;
        self.allocation_of((&key, sku), &listing, &mut Exposures::default())
    }

    /// The allocation of a listing that was already looked up. Several calls can share `exposures` while nothing
    /// changes.
    #[must_use]
    pub fn allocation_of(
        &self,
        (key, sku): (&ListingKey, &str),
        listing: &Listing,
        exposures: &mut Exposures,
    ) -> Option<Allocation> {
        let channel = self.channels.get(key.channel())?;
        let (location, sources) = (channel.location_of(listing), channel.sources_of(listing));
        let (mut allocation, is_split) = if channel.definition.shows_on_hand() {
            (self.as_on_hand(sku, location, listing), false)
        } else {
            self.share_of((key, sku), listing, exposures)?
        };
        let uncapped = allocation.uncapped;
        let is_disputed =
            channel.definition.receives_pushes() && self.is_disputed(key.channel(), sku, location);
        if listing.discrepancy.is_uncounted() || is_disputed {
            // The ledger's quantity is not trusted, so the listing keeps its own: what it shows, or had before a
            // closure. It shows 0 if its channel is emptied: closed, or taken off sale for its removal.
            let shown =
                if channel.is_emptied() { 0 } else { self.own_quantity(sku, sources, listing) };
            let room = if listing.discrepancy.is_uncounted() {
                RaiseLimit::Uncounted
            } else {
                RaiseLimit::Disputed
            };
            return Some(Allocation { desired: shown, uncapped: shown, room, ..allocation });
        }
        // Units of open orders may be off sale already. To show them again is a raise.
        let min = listing.shown_min().unwrap_or(0).max(0);
        let less = if is_split { self.gives_way((sku, key), sources, exposures) } else { 0 };
        if less > 0 {
            let shows = listing.push.in_flight().map_or(min, |push| push.quantity);
            let left = (shows.clamp(0, uncapped) - less).max(0);
            (allocation.desired, allocation.room) = (left, RaiseLimit::Left(left));
        } else if is_split && uncapped > min {
            (allocation.desired, allocation.room) =
                match self.room((sku, key), channel, listing, exposures) {
                    None => (min, RaiseLimit::Unknown),
                    Some(room) => {
                        let room = room.saturating_sub(listing.missing() + listing.doubtful());
                        let max = if listing.awaits_lost_push(room) { min } else { room };
                        (max.clamp(min, uncapped), RaiseLimit::To(room))
                    }
                };
        } else if let Some(room) = room_beside_doubt(channel, listing, uncapped)
            && uncapped > min
        {
            (allocation.desired, allocation.room) = (room.max(min), RaiseLimit::Doubtful(room));
        }
        let shows =
            if channel.definition.shows_on_hand() { listing.range.shown() } else { Some(min) };
        let shows = shows.unwrap_or(0).max(0);
        // After a restore, nothing is raised until the channels have listed the orders since the backup.
        if self.awaits_orders().is_some() && allocation.desired > shows {
            (allocation.desired, allocation.room) = (shows, RaiseLimit::Restored);
        } else if channel.lacks_orders && !channel.definition.shadow && allocation.desired > shows {
            // In shadow mode, only a test pushes, and no later push would restore its unit.
            (allocation.desired, allocation.room) = (shows, RaiseLimit::OrdersUnread);
        } else if let Some(test) = listing.push.test_push() {
            allocation.desired =
                test.target(&channel.definition, allocation.desired, allocation.uncapped);
        }
        Some(allocation)
    }

    /// Returns true if a listing shows a negative quantity, and the ledger agrees that units are owed. Setting the
    /// listing to 0 would create stock that does not exist.
    #[must_use]
    pub fn owes(&self, sku: &str, channel: &Channel, listing: &Listing) -> bool {
        let mut exposures = Exposures::default();
        let unsold = |at: &String| {
            self.scarcest(sku, |part| {
                self.available_part(part, at) - self.gone_at(part, at, &mut exposures)
            })
        };
        listing.expected().is_some_and(|shown| shown < 0)
            && !channel.definition.shows_on_hand()
            && channel.sources_of(listing).iter().map(unsold).fold(0, i64::saturating_add) < 0
    }

    /// The allocation on a channel that shows the stock on hand, such as an ERP. If it shows another quantity, somebody
    /// may have counted or moved stock there. So the difference is not overwritten until the channel has reported the
    /// movement, or the time for that is over.
    fn as_on_hand(&self, sku: &str, location: &str, listing: &Listing) -> Allocation {
        let on_hand = self.on_hand(sku, location).max(0);
        let uncapped =
            (self.on_hand(sku, location) + listing.discrepancy.unexplained().net()).max(0);
        Allocation {
            allocated: on_hand,
            buffer: 0,
            available_to_sell: on_hand,
            desired: uncapped,
            uncapped,
            room: RaiseLimit::Open,
        }
    }

    /// A listing's allocation before the exposure of other listings limits it, and whether the SKU is split.
    fn share_of(
        &self,
        (key, sku): (&ListingKey, &str),
        listing: &Listing,
        exposures: &mut Exposures,
    ) -> Option<(Allocation, bool)> {
        let channel = key.channel();
        let channel_state = self.channels.get(channel)?;
        let policy = self.policy_of(sku);
        let is_split = policy.is_some_and(|policy| policy.mode == Mode::Split);
        let sources = channel_state.sources_of(listing);
        // Missing units of a split SKU come off the share of the listing that sold them, otherwise off what all may
        // show.
        let (allocated, unsold) = if is_split {
            (listing.allocated, listing.allocated - listing.missing() + self.kept(key, sku).min(0))
        } else {
            let unsold = self
                .saleable_less(sku, channel, sources, |part, at| self.gone_at(part, at, exposures));
            // Some corrections apply to this listing only: a surplus that it keeps, and units that another program took off
            // sale. `gone_at` omits those, so that they lower no other listing.
            let own = listing.carried() + self.kept(key, sku)
                - listing.discrepancy.unexplained().overwritten();
            (self.saleable(sku, channel, sources).max(0), unsold.saturating_add(own))
        };
        let removing = listing.removing
            || channel_state.leaving.is_some()
            || channel_state.closed.is_some()
            || self.is_archived(sku);
        let may_show = |units: i64| {
            let auto = listing.velocity.buffer;
            let shown = policy.map_or((0, units), |policy| policy.shown_of(channel, units, auto));
            if removing { (shown.0, 0) } else { shown }
        };
        let (buffer, available_to_sell) = may_show(allocated);
        let mut uncapped =
            if unsold == allocated { available_to_sell } else { may_show(unsold.max(0)).1 };
        uncapped = leave_room(uncapped, unsold, resalable(channel_state, listing));
        if listing.held() > 0 && !removing {
            // The channel subtracts its held units itself. So they come on top, as far as they are there.
            let free = self
                .saleable_less(sku, channel, sources, |part, at| self.held_at(part, at, exposures));
            let lacking = unsold.min(free).min(0);
            uncapped += listing.held().saturating_add(lacking).max(0);
        }
        let room = RaiseLimit::Open;
        let share =
            Allocation { allocated, buffer, available_to_sell, desired: uncapped, uncapped, room };
        Some((share, is_split))
    }

    /// The units by which a kit's listing must be lowered. When stock falls, each listing falls to its own share. With
    /// missing units, or beside a kit that is not split, the listings together may still exceed the stock. The kits are
    /// then lowered further.
    fn gives_way(
        &self,
        listing_ref: (&str, &ListingKey),
        sources: &[String],
        exposures: &mut Exposures,
    ) -> i64 {
        let mut parts = self.kits.recipe(listing_ref.0);
        parts.retain(|(part, _)| self.is_split(part));
        if parts.is_empty() {
            return 0;
        }
        let Some(location) = sources.first() else { return 0 };
        if self.is_summed(sources) {
            let shows = self.tied_up(listing_ref.1, listing_ref.0).unwrap_or_default().of_kit;
            // The kit gives up its unplaced units: those for which no single location has all components.
            return exposures.placements.unplaced(self, listing_ref).min(shows);
        }
        let over = |part: &str| self.stock.get(part).is_some_and(|stock| stock.overlap > 0);
        let parts = parts.into_iter().filter(|(part, _)| over(part));
        let listing_ref: (Id, ListingKey) = (listing_ref.0.into(), listing_ref.1.clone());
        let gives = parts.map(|(part, _)| {
            let key = (part.as_str().into(), location.into());
            let of_part = exposures.given.entry(key);
            let of_part = of_part.or_insert_with(|| self.given_to(&part, location));
            of_part.get(&listing_ref).copied().unwrap_or(0)
        });
        gives.max().unwrap_or(0)
    }

    /// The units that each listing gives up for one component. The excess over the available units is spread over all
    /// listings of kits, in proportion to what they show of the component.
    fn given_to(&self, part: &str, location: &str) -> BTreeMap<(Id, ListingKey), i64> {
        let others = self.others(part, location, None);
        let held: Vec<TiedUpUnits> = others
            .iter()
            .map(|other| self.tied_up(&other.key, &other.sku).unwrap_or_default())
            .collect();
        let with = || others.iter().zip(&held);
        let all = |(other, held): (&Other, &TiedUpUnits)| other.each * held.units;
        let over: Amount = with().map(all).sum();
        let over = (over - self.saleable_at(part, None, location, true).positive()).ceil();
        let kits = |(other, held): (&Other, &TiedUpUnits)| {
            (i128::from(held.of_kit) * other.each.ticks() + Amount::TICKS - 1) / Amount::TICKS
        };
        let kits: Vec<i128> = with().map(kits).collect();
        let max = i64::try_from(kits.iter().sum::<i128>()).unwrap_or(i64::MAX);
        let mut owed = Amount::ZERO;
        let mut given = BTreeMap::new();
        for ((other, held), part) in with().zip(portion(over.min(max), &kits)) {
            owed += part;
            // One unit of a kit may free several of the component. The next listings give up less for that.
            let units = owed.positive().div_ceil(other.each).min(held.of_kit);
            given.insert((other.sku.clone(), other.key.clone()), units);
            owed -= other.each * units;
        }
        given
    }

    pub(crate) fn tied_up(&self, key: &ListingKey, sku: &str) -> Option<TiedUpUnits> {
        let listing = self.stock.get(sku)?.listings.get(key)?;
        let (share, is_split) = self.share_of((key, sku), &listing, &mut Exposures::default())?;
        let shows = listing.expected().unwrap_or(0).clamp(0, share.uncapped);
        let pushes = self.channels.get(key.channel())?.definition.pushes;
        // Nobody controls what a channel without pushes shows, so its share is held back.
        let min = if pushes { 0 } else { listing.allocated };
        let gives = pushes && is_split && self.kits.components(sku).is_some();
        Some(TiedUpUnits {
            units: shows.max(min) + listing.missing() + listing.range.drafts(),
            of_kit: if gives { shows } else { 0 },
        })
    }

    /// The highest quantity that a listing may show, so that it and the exposure of all other listings stay within the
    /// available units of each SKU that it takes out of stock. `None` while that exposure is unknown.
    fn room(
        &self,
        (sku, key): (&str, &ListingKey),
        channel: &Channel,
        listing: &Listing,
        exposures: &mut Exposures,
    ) -> Option<i64> {
        let sources = channel.sources_of(listing);
        // An abandoned channel is removed at once, whatever it shows. `exposed` omits its listings, so there is no own
        // exposure to subtract from the total.
        let is_counted = channel.leaving.is_none_or(|leaving| !leaving.is_abandoned);
        let own = if is_counted { Self::exposure_of(channel, listing) } else { Some(0) };
        let mut room = i64::MAX;
        for (part, units) in self.stocked_parts(sku) {
            for location in sources {
                let all = self.exposed(&part, location, exposures);
                let own = Sum::of(own, units);
                if all.unknown > own.unknown {
                    return None;
                }
                let left =
                    self.saleable_at(&part, None, location, true).ticks() - (all.units - own.units);
                room = room.min(Amount::from_ticks(left).div_floor(units));
            }
        }
        if self.is_summed(sources) {
            // Sums may share locations, so the room is what remains once the other listings' units have a location.
            let with_drafts: i64 = exposures.placements.room(self, (sku, key), sources);
            room = with_drafts.saturating_sub(listing.range.drafts() + self.withheld(key, sku));
        }
        Some(room.saturating_sub(resalable(channel, listing)))
    }

    /// The units of a SKU that all listings at a location may still sell, those of kits included.
    fn exposed(&self, part: &str, location: &str, exposures: &mut Exposures) -> Sum {
        let key = (part.into(), location.into());
        *exposures.sums.entry(key).or_insert_with(|| {
            let mut sum = Sum::default();
            for other in self.others(part, location, None) {
                let missing = other.each * other.missing;
                let held = other.each * other.held;
                sum.add(Sum { missing, held, ..Sum::of(other.exposure, other.each) });
            }
            sum
        })
    }

    /// The most units that a listing may still sell. Nobody controls what a channel without pushes shows, so its share
    /// is held back.
    pub(crate) fn exposure_of(channel: &Channel, listing: &Listing) -> Option<i64> {
        // No shipment raises a listing that was set to 0.
        let shipped =
            |units: i64| if units > 0 { units + resalable(channel, listing) } else { units };
        let exposure = shown_exposure(listing).map(shipped);
        if channel.definition.pushes {
            exposure
        } else {
            Some(exposure.unwrap_or(0).max(listing.allocated))
        }
    }

    /// The most units that customers may still buy from a listing, judging by what it shows; `None` before its first
    /// reading.
    #[must_use]
    pub fn exposure(&self, channel: &str, listing: &Listing) -> Option<i64> {
        if self.shows_on_hand(channel) { Some(0) } else { shown_exposure(listing) }
    }

    /// The listings at a location that sell a SKU, alone or as a part of a kit, except one.
    #[must_use]
    pub fn others(
        &self,
        part: &str,
        location: &str,
        except: Option<(&str, &ListingKey)>,
    ) -> Vec<Other> {
        let mut others = Vec::new();
        for holder in core::iter::once(part.into()).chain(self.kits.containing(part)) {
            let each = self.kits.units_of(&holder, part);
            let listings = self.stock.get(holder.as_str()).map(|stock| &stock.listings);
            // The units that earlier listings of sums take from each location.
            let mut taken: BTreeMap<&str, i64> = BTreeMap::new();
            for (key, listing) in listings.into_iter().flat_map(PackedMap::packed) {
                let Some(channel) =
                    self.channels.get(key.channel()).filter(|channel| channel.sells())
                else {
                    continue;
                };
                let listing = listing.get();
                let sources = channel.sources_of(&listing);
                let unshown = listing.range.drafts() + self.withheld(&key, &holder);
                let mut gone = [
                    listing.held() + unshown,
                    listing.missing() - listing.discrepancy.unexplained().overwritten(),
                ];
                // A shop on trial is connected but has not gone live. It is only watched, so its held and missing units
                // must not lower the live channels.
                if gone != [0, 0] && self.is_on_trial(key.channel()) {
                    gone = [0, 0];
                }
                // Spread the units of a sum over its locations, and keep the part that falls on this one.
                for units in gone.iter_mut().filter(|units| sources.len() > 1 && **units > 0) {
                    let left = |at: &str| {
                        self.available(&holder, at) - taken.get(at).copied().unwrap_or(0)
                    };
                    for (at, part) in spread(sources, core::mem::take(units), left) {
                        *taken.entry(at).or_default() += part;
                        *units += if at == location { part } else { 0 };
                    }
                }
                if Some((holder.as_str(), &key)) != except
                    && sources.iter().any(|at| at == location)
                {
                    let [held, missing] = gone;
                    let exposure =
                        Self::exposure_of(channel, &listing).map(|units| units + unshown);
                    others.push(Other {
                        sku: holder.as_str().into(),
                        key,
                        each,
                        exposure,
                        missing,
                        held,
                    });
                }
            }
        }
        others
    }

    /// Units of a SKU that may be sold at the moment and are not there: how far the exposure of all listings exceeds
    /// the available units, summed over all locations. With `shared` allocation this is the price of showing all stock
    /// everywhere.
    #[must_use]
    pub fn overlap(&self, sku: &str) -> i64 {
        self.overlap_of(sku, &mut Exposures::default())
    }

    pub(crate) fn overlap_of(&self, sku: &str, exposures: &mut Exposures) -> i64 {
        if self.is_stockless(sku) {
            return 0;
        }
        let listings = core::iter::once(sku.into()).chain(self.kits.containing(sku));
        let mut places: Vec<&[String]> = Vec::new();
        for holder in listings {
            let stock = self.stock.get(holder.as_str());
            let listings = stock.into_iter().flat_map(|stock| stock.listings.packed());
            places.extend(listings.map(|(key, listing)| self.sources_of(&key, &listing)));
        }
        places.sort_unstable();
        places.dedup();
        let count = places.len();
        places.retain(|sources| !self.is_summed(sources));
        let in_sums = if places.len() < count { self.overlap_in_sums(sku) } else { 0 };
        let over = |location: &String| {
            let exposed = self.exposed(sku, location, exposures).units;
            // `covered_at` is what can be sold without a shortfall, including all incoming units if pre-orders use
            // them. `saleable_at` is what may be offered: only the allowed share of those, and nothing from a location
            // whose levels are outdated.
            let there = self.covered_at(sku, location).positive();
            Amount::from_ticks((exposed - there.ticks()).max(0)).ceil()
        };
        places.into_iter().flatten().map(over).fold(in_sums, i64::saturating_add)
    }

    /// The quantity of an uncounted listing of an open channel: the one that it shows, or had before a closure.
    pub(crate) fn own_quantity(&self, sku: &str, sources: &[String], listing: &Listing) -> i64 {
        let before = |units: i64| self.available_in(sku, sources).saturating_add(units);
        listing
            .discrepancy
            .uncounted_units()
            .map(before)
            .or(listing.range.shown())
            .unwrap_or(0)
            .max(0)
    }
}

/// The highest quantity to which a listing of shared stock may be raised, if it has doubtful units.
/// An unanswered raise may be repeated unless units are missing. A raise by feed may always be repeated, or a lost feed would
/// keep a listing sold out for half an hour.
fn room_beside_doubt(channel: &Channel, listing: &Listing, target: i64) -> Option<i64> {
    let raise = listing.range.unanswered().filter(|push| push.has_raise);
    let repeated = raise.filter(|push| push.has_feed() || listing.missing() == 0);
    let room = (target - listing.doubtful()).max(repeated.map_or(0, |push| push.max));
    (room < target && !channel.definition.shows_on_hand()).then_some(room)
}

/// A listing's exposure, with the restocks that may have come on top of its push in flight.
fn shown_exposure(listing: &Listing) -> Option<i64> {
    let restocked = listing.push.in_flight().map_or(0, |push| {
        push.quantity
            + listing.range.since_request().restocked
            + listing.missing()
            + listing.doubtful()
    });
    Some(listing.exposure()?.max(restocked))
}
