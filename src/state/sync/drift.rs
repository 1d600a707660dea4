//! Drifts: differences between what a channel showed and what its orders explain, such as an edit by hand. Each listing
//! keeps [differences](crate::listing::Unexplained) until orders can no longer explain them. The ledger's quantity is
//! pushed again in any case. A person decides whether the ledger is wrong.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::allocation::sums::spread;
use crate::channel::Channel;
use crate::collections::dedup::Expiring;
use crate::ledger::{BookingRefusal, MovementKind};
use crate::limits::{CLOCKS_APART_MS, DRIFT_KEEP_MS, DRIFT_MIN, DRIFTS_MAX, LISTED_WITHIN_MS};
use crate::listing::{Listing, ListingKey, Place};
use crate::machine::versions::Feature;
use crate::machine::{State, Work};
use crate::notices::NoticeEvent;
use crate::stock::booking::Booking;
use crate::{Id, Millis, PackedRef, Reply};

/// The surplus or missing units of a SKU on a channel, as of the last reading that found such a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// Identifies the drift. Each change gives it a new number, so that nobody decides on units that they did not see.
    pub number: u64,
    /// Surplus units; below zero, missing ones.
    pub units: i64,
    /// When a reading found them.
    pub since: Millis,
}

/// Drifts that nobody has decided on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Drifts {
    /// By listing and SKU.
    pub(crate) known: Expiring<Place, Drift>,
    /// The last number that was given.
    last: u64,
}

impl Drifts {
    /// All drifts, by listing and SKU.
    #[must_use]
    pub const fn known(&self) -> &Expiring<(ListingKey, Id), Drift> {
        &self.known
    }

    /// The last number that was given. While it stays the same, no drift was added or changed.
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last
    }

    pub(crate) fn expire(&mut self, now: Millis) {
        self.known.expire(now, |drift| drift.since + DRIFT_KEEP_MS);
    }

    /// Forgets the drift of a listing.
    pub(crate) fn forget(&mut self, place: &Place) {
        self.known.remove(place);
    }

    /// Records another difference of a listing. The ledger's quantity was pushed since the last one, so a difference
    /// with the same sign replaces it. One with the other sign is added, because missing units have reappeared.
    fn note(&mut self, place: &Place, units: i64, since: Millis) {
        let before = self.known.get(place).map_or(0, |drift| drift.units);
        let units = if (before < 0) == (units < 0) { units } else { before + units };
        self.put(place, units, since);
    }

    /// Sets the drift of a listing.
    pub(crate) fn put(&mut self, place: &Place, units: i64, since: Millis) {
        self.known.remove(place);
        if units != 0 {
            self.last += 1;
            let drift = Drift { number: self.last, units, since };
            self.known.insert(place.clone(), drift, since + DRIFT_KEEP_MS, DRIFTS_MAX);
        }
    }

    /// Explains a drift by units that were sold (below zero), put back on sale or counted, and that are reported only
    /// now. `happened` is when they were, if that is known.
    pub(crate) fn explain(&mut self, place: &Place, units: i64, happened: Option<Millis>) {
        let Some(Drift { units: found, since, .. }) = self.known.get(place).copied() else {
            return;
        };
        let is_before = happened.is_none_or(|time| time <= since + CLOCKS_APART_MS);
        if is_before && units.signum() == found.signum() {
            self.put(place, found - units.signum() * units.abs().min(found.abs()), since);
        }
    }
}

/// Returns true if release 0.2 dropped a difference, because it was only a few units of many.
fn was_too_small(listing: &Listing, units: i64) -> bool {
    let shown = listing.shown.unwrap_or(0).max(0);
    let is_few = units.abs() < DRIFT_MIN && units.abs() < shown.max(shown.saturating_sub(units));
    is_few && !listing.uncounted
}

impl State {
    /// The time by which a channel's orders and its readings may be apart. `None` if its listings have no
    /// [leeway](crate::listing::ListingLeeway): an ERP reports each movement by itself.
    pub(crate) fn late_by(&self, channel: &Channel) -> Option<Millis> {
        (self.uses(Feature::LateEvents) && !channel.definition.shows_on_hand())
            .then(|| self.lists_within_ms(channel).min(LISTED_WITHIN_MS))
    }

    /// Notes that a channel may have changed its quantity by a movement that the ledger never records. The booking has the most
    /// units that it put on sale; below zero, that it took off.
    pub(crate) fn note_unbooked(&mut self, work: &mut Work, booking: &Booking<'_>) {
        let (Some(channel), Some(occurred)) = (booking.channel, booking.occurred) else { return };
        let known = self.data.channels.get(channel);
        let known = known.filter(|known| known.definition.pushes && !known.is_before(occurred));
        let Some(lag) = known.and_then(|known| self.late_by(known)) else { return };
        for (place, units) in self.moved_by(channel, booking) {
            let drift = self.data.drifts.known.get(&place).copied();
            let drift = drift.filter(|drift| occurred < drift.since);
            let explains = self.change_listing(&place, |listing| {
                listing.may_have_moved(units, lag, work.stamp);
                drift.is_some_and(|drift| listing.excuse(drift.units))
            });
            if explains == Some(true) {
                self.data.drifts.forget(&place);
                self.withdraw_writer(channel);
            }
            work.touch(&place.1, None);
        }
    }

    /// Records units of a listing that no order explained in time.
    pub(crate) fn note_drift(&mut self, work: &mut Work, place: &Place, units: i64) {
        if units == 0 {
            return;
        }
        let (key, sku) = place;
        let channel = self.data.channels.get(key.channel());
        let is_told =
            channel.is_some_and(|known| known.definition.is_told() && known.leaving.is_none());
        let listing = self.data.listing_at(place).filter(|listing| is_told && !listing.leaves);
        let Some(listing) = listing.filter(|of| !self.data.is_outdated(of)) else { return };
        if self.data.awaits_first_count(place, &listing) {
            return;
        }
        let is_new = self.uses(Feature::Offers);
        if !is_new && was_too_small(&listing, units) {
            return;
        }
        if self.uses(Feature::LateEvents) {
            if self.change_listing(place, |listing| listing.excuse(units)) == Some(true) {
                return;
            }
            self.confirm_writer(key.channel(), &listing, units);
        }
        // A second writer causes the same difference again and again. It keeps its number, so that it can be accepted.
        if is_new && self.data.drifts.known.get(place).is_some_and(|drift| drift.units == units) {
            return;
        }
        self.data.drifts.note(place, units, work.stamp.now);
        let event = NoticeEvent::Drift { channel: key.channel().to_string(), units };
        work.noted.push((sku.to_string(), event));
    }

    /// Units that are gone at one place of a channel, and as many too many at another, were carried there: the ledger
    /// follows, and nothing is left of these differences.
    pub(crate) fn follow_transfers(&mut self, work: &mut Work, found: &mut [(Place, i64)]) {
        for from in 0..found.len() {
            let Some(((key, sku), units)) = found.get(from).cloned().filter(|(_, n)| *n < 0) else {
                continue;
            };
            if self.data.kits.components(&sku).is_some() {
                continue;
            }
            let at = |place: &Place| {
                let listing = self.data.listing_at(place)?;
                let known = self.data.channels.get(place.0.channel())?;
                let sells = !known.definition.shows_on_hand() && !listing.leaves;
                let [location] = known.sources_of(&listing) else { return None };
                sells.then(|| location.clone())
            };
            let source = at(&(key.clone(), sku.clone()));
            let target = found.iter().enumerate().find_map(|(to, (place, more))| {
                let is_same = place.1 == sku && place.0.channel() == key.channel();
                let target = at(place).filter(|_| is_same && *more == -units)?;
                Some((to, target))
            });
            let Some((source, (to, target))) = source.zip(target) else { continue };
            if source == target {
                continue;
            }
            let followed =
                [(units, &source), (-units, &target)].into_iter().all(|(quantity, location)| {
                    let kind = MovementKind::Adjustment;
                    let booking = Booking {
                        channel: Some(key.channel()),
                        is_reported: true,
                        reason: Some("the channel shows them at another of its places"),
                        ..Booking::new(work, kind, &sku, quantity, location, "transfer")
                    };
                    let is_booked = self.book(work, &booking).is_ok();
                    if is_booked {
                        self.hear(&booking);
                    }
                    is_booked
                });
            // A level at its bounds takes nothing: a person has to count it.
            for place in [from, to].into_iter().filter(|_| followed) {
                if let Some((_, units)) = found.get_mut(place) {
                    *units = 0;
                }
            }
        }
    }

    /// The channel moved units itself: its listing shows that already, or will, or a push since has set it over.
    pub(crate) fn note_own_move(&mut self, place: &Place, units: i64, occurred: Option<Millis>) {
        let now = self.data.now;
        let rest = self.change_listing(place, |listing| listing.moved(units, now)).unwrap_or(0);
        self.note_explained(place, units, rest, occurred);
    }

    /// Explains a drift by the `rest` of moved units, which explained no difference of their listing.
    pub(crate) fn note_explained(
        &mut self,
        place: &Place,
        units: i64,
        rest: i64,
        occurred: Option<Millis>,
    ) {
        let now = self.data.now;
        let had_drift = self.data.drifts.known.get(place).is_some();
        self.data.drifts.explain(place, rest, occurred);
        let mut is_refuted = had_drift && self.data.drifts.known.get(place).is_none();
        if units < rest
            && self.uses(Feature::Offers)
            && let Some(channel) = self.data.channels.get_mut(place.0.channel())
        {
            channel.second_writer.note_explained(now);
            is_refuted |= channel.second_writer.is_reported_early()
                && self.dues.counts(place.0.channel()).missing == 0;
        }
        if !self.uses(Feature::LateEvents) {
            return;
        }
        if is_refuted {
            self.withdraw_writer(place.0.channel());
        }
        if units < rest && !self.data.shows_on_hand(place.0.channel()) {
            // The order may have been larger at the time of the reading. Then the other missing units are back.
            self.change_listing(place, |of| of.must_read |= of.unexplained.may_drift(units));
        }
    }

    /// Explains differences by stock that was counted, received or moved away. The person who booked that may have
    /// changed the channels by hand too.
    pub(crate) fn explain_moved(&mut self, booking: &Booking<'_>) {
        let units = match booking.kind {
            MovementKind::Receipt | MovementKind::Adjustment => booking.quantity,
            MovementKind::Transfer => -booking.quantity,
            MovementKind::Return if booking.channel.is_none() => booking.quantity,
            _ => return,
        };
        for place in self.listed_at(booking.sku, booking.location) {
            let channel = place.0.channel();
            if booking.channel == Some(channel) || self.data.shows_on_hand(channel) {
                continue;
            }
            let (has_leeway, now) = (self.uses(Feature::LateEvents), self.data.now);
            let rest = self.change_listing(&place, |listing| {
                let rest = listing.unexplained.explain(units);
                if has_leeway && !listing.uncounted {
                    listing.note_absorbed(units - rest, now);
                }
                rest
            });
            self.data.drifts.explain(&place, rest.unwrap_or(0), None);
        }
    }

    /// Notes that a person stated how much of a SKU there is at a location. Its listings that were left alone until
    /// then are pushed like others, and so are those of kits whose components are all counted by now.
    pub(crate) fn note_counted(&mut self, work: &mut Work, sku: &str, location: &str) {
        for holder in core::iter::once(sku.into()).chain(self.data.kits.containing(sku)) {
            let places = self.listed_at(&holder, location);
            if places.is_empty() || !self.data.is_counted(&holder, location) {
                continue;
            }
            for place in places {
                let was_uncounted = |listing: &mut Listing| {
                    let was_uncounted = core::mem::take(&mut listing.uncounted);
                    if was_uncounted {
                        listing.uncounted_units = None;
                        listing.unexplained.forget_surplus(Millis::MAX);
                    }
                    was_uncounted
                };
                if self.change_listing(&place, was_uncounted) == Some(true) {
                    self.data.drifts.forget(&place);
                    work.touch(&holder, None);
                }
            }
        }
    }

    /// The listings of a SKU that draw from a location.
    pub(crate) fn listed_at(&self, sku: &str, location: &str) -> Vec<Place> {
        let Some(stock) = self.data.stock.get(sku) else { return Vec::new() };
        let is_there = |(key, listing): &(ListingKey, PackedRef<'_, Listing>)| {
            self.data.sources_of(key, listing).iter().any(|source| source == location)
        };
        let listings = stock.listings.packed().filter(is_there);
        listings.map(|(key, _)| (key, sku.into())).collect()
    }

    /// Applies a person's decision on a drift. If the channel was right, the ledger follows it; otherwise nothing
    /// moves.
    pub(crate) fn decide(&mut self, work: &mut Work, number: u64, accept: bool) -> Reply {
        let known = self.data.drifts.known.entries();
        let found = known.iter().find(|(_, drift)| drift.number == number);
        let Some((place, drift)) = found.map(|(place, drift)| (place.clone(), *drift)) else {
            let why =
                "there is no such drift: it was decided on, or has changed since; list them again";
            return Reply::Rejected(why.into());
        };
        if let Some(location) = place.0.location() {
            if accept {
                self.note_count(place.0.channel(), &place.1, location, work.stamp.now);
            } else {
                self.end_dispute(work, &place.1, location);
            }
        } else if accept && let Err(why) = self.follow(work, &place, drift) {
            return Reply::Rejected(why);
        }
        self.data.drifts.known.remove(&place);
        Reply::Done
    }

    /// Adjusts the stock on hand by the units of a drift.
    fn follow(&mut self, work: &mut Work, place: &Place, drift: Drift) -> Result<(), String> {
        let (channel, sku) = (place.0.channel(), place.1.as_str());
        let Some(known) = self.data.channels.get(channel) else {
            return Err(alloc::format!("there is no channel {channel:?} any more"));
        };
        let listing = self.data.listing_at(place).unwrap_or_default();
        // Units that are gone come off the locations as those of an order would. Others are at the first location.
        let has = |location: &str| {
            if drift.units < 0 { self.data.available(sku, location) } else { i64::MAX }
        };
        let parts =
            spread(known.sources_of(&listing), drift.units.saturating_abs(), has).into_iter();
        let parts: Vec<(String, i64)> =
            parts.map(|(at, units)| (at.clone(), units * drift.units.signum())).collect();
        let again = if self.uses(Feature::Offers) { listing.unexplained.drifting() } else { 0 };
        if again != 0 && again != drift.units {
            let shown = listing.shown.unwrap_or(0);
            return Err(alloc::format!(
                "{channel} shows {shown} by now, which differs by {again} from what its orders explain. Wait until an \
                 order explains that or it is listed as a drift, or count the stock"
            ));
        }
        let (recipe, cause) =
            (self.data.kits.recipe(sku), alloc::format!("drift:{}", drift.number));
        let occurred = self.uses(Feature::Counts).then_some(drift.since);
        let bookings = parts.iter().map(|(location, units)| Booking {
            parts: &recipe,
            channel: Some(channel),
            reason: Some("a person found that the channel was right"),
            occurred,
            ..Booking::new(work, MovementKind::Adjustment, sku, *units, location, &cause)
        });
        let bookings: Vec<Booking<'_>> = bookings.collect();
        for booking in &bookings {
            self.book(work, booking).map_err(BookingRefusal::reason)?;
        }
        // The channel shows the accepted number again, so that is no difference any more.
        if again != 0 && !self.data.shows_on_hand(channel) {
            self.change_listing(place, |listing| listing.unexplained.explain(again));
        }
        for booking in &bookings {
            self.note_on_hand(booking);
            if self.data.listing_at(place).is_some_and(|listing| listing.uncounted) {
                // The first count of a SKU explains the differences of all its channels.
                self.explain_moved(booking);
            }
            self.count_in(work, sku, booking.location);
        }
        Ok(())
    }
}
