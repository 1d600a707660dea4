//! Drifts: what a channel showed that nothing it told of explains, such as an edit by hand, or a sale that nobody will
//! hear of. Each listing's [`Tally`](crate::listing::Tally) finds them. The channel is told the ledger's quantity again
//! in any case. Whether the ledger is what is wrong, a person decides.

use alloc::string::ToString;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::booking::BookingV1;
use crate::dedup::ExpiringV1;
use crate::ledger::KindV1;
use crate::limits::{DRIFT_KEEP_MS, DRIFT_MIN, DRIFTS_MAX};
use crate::listing::{OddV1, Place, wrong_again};
use crate::machine::{StateV1, WorkV1};
use crate::notices::EventV1;
use crate::{Id, Millis, ReplyV1};

/// The surplus or missing units of a SKU on a channel, as of the last reading that found such a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriftV1 {
    /// Identifies the drift. Each change gives it a new number, so that nobody decides on units that they did not see.
    pub number: u64,
    /// Surplus units; below zero, missing ones.
    pub units: i64,
    /// When a reading found them.
    pub since: Millis,
}

/// Drifts that nobody has decided on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DriftsV1 {
    /// By channel and SKU.
    known: ExpiringV1<(Id, Id), DriftV1>,
    /// The last number that was given.
    last: u64,
}

impl DriftsV1 {
    pub(crate) fn expire(&mut self, now: Millis) {
        self.known.expire(now, |drift| drift.since + DRIFT_KEEP_MS);
    }

    /// Forgets the drift of a listing.
    pub(crate) fn forget(&mut self, place: &Place) {
        self.known.remove(place);
    }

    /// A listing showed a difference again. The channel was told the ledger's quantity in between.
    fn note(&mut self, place: &Place, OddV1 { units, since }: OddV1) {
        let before = self.known.get(place).map_or(0, |drift| drift.units);
        self.put(place, wrong_again(before, units), since);
    }

    fn put(&mut self, place: &Place, units: i64, since: Millis) {
        self.known.remove(place);
        if units != 0 {
            self.last += 1;
            let drift = DriftV1 { number: self.last, units, since };
            self.known.insert(place.clone(), drift, since + DRIFT_KEEP_MS, DRIFTS_MAX);
        }
    }

    /// Explains a drift by units that were sold (below zero), put back on sale or counted, and that are reported only
    /// now. `happened` is the time of that, if it is known.
    pub(crate) fn explain(&mut self, place: &Place, units: i64, happened: Option<Millis>) {
        let Some(DriftV1 { units: odd, since, .. }) = self.known.get(place).copied() else {
            return;
        };
        let explained = OddV1 { units: odd, since }.explained_by(units, happened);
        if explained != 0 {
            self.put(place, odd - explained, since);
        }
    }
}

impl StateV1 {
    /// Nothing explained in time what a listing showed. A few units of many are no matter for a person.
    pub(crate) fn note_drift(&mut self, work: &mut WorkV1, place: &Place, odd: OddV1) {
        let ((channel, sku), units) = (place, odd.units);
        let told = self.data.channels.get(channel.as_str());
        let told = told.is_some_and(|known| known.definition.is_told() && known.leaving.is_none());
        let listing = self.data.listing(channel, sku).filter(|listing| told && !listing.leaves);
        let Some(listing) = listing else { return };
        let shown = listing.shown.unwrap_or(0).max(0);
        // Of two that were there two are missing, or one of one.
        if units.abs() < DRIFT_MIN && units.abs() < shown.max(shown.saturating_sub(units)) {
            return;
        }
        self.data.drifts.note(place, odd);
        let event = EventV1::Drift { channel: channel.to_string(), units };
        work.noted.push((sku.to_string(), event));
    }

    /// Units were sold there or put back on sale, unless the channel may have left them off sale: `in_doubt`.
    pub(crate) fn explain_sold(&mut self, place: &Place, booking: &BookingV1<'_>, in_doubt: bool) {
        let (units, in_doubt) = match booking.kind {
            KindV1::Sale => (-booking.quantity, false),
            KindV1::Cancellation | KindV1::Return => (booking.quantity, in_doubt),
            _ => return,
        };
        let rest = self.change_listing(place, |listing| {
            let tally = &mut listing.tally;
            if in_doubt { tally.doubt(units) } else { tally.heard(units, booking.occurred) }
        });
        self.data.drifts.explain(place, rest.unwrap_or(0), booking.occurred);
    }

    /// Stock was counted, came or went where channels show it. Whoever told that here may have told a channel too: it
    /// explains what the channel showed, and the next reading is where its tally begins.
    pub(crate) fn explain_moved(&mut self, booking: &BookingV1<'_>) {
        let units = match booking.kind {
            KindV1::Receipt | KindV1::Adjustment => booking.quantity,
            KindV1::Transfer => -booking.quantity,
            KindV1::Return if booking.channel.is_none() => booking.quantity,
            _ => return,
        };
        let Some(stock) = self.data.stock.get(booking.sku) else { return };
        let is_there = |channel: &Id| {
            let known = self.data.channels.get(channel.as_str());
            known.is_some_and(|known| known.definition.location == booking.location)
        };
        let channels = stock.listings.iter().map(|(channel, _)| channel);
        let channels: Vec<Id> = channels.filter(|channel| is_there(channel)).cloned().collect();
        for channel in channels {
            let place = (channel, booking.sku.into());
            let rest = self.change_listing(&place, |listing| listing.tally.doubt(units));
            self.data.drifts.explain(&place, rest.unwrap_or(0), None);
        }
    }

    /// Applies a person's decision on a drift. If the channel was right, the ledger follows it; otherwise nothing
    /// moves.
    pub(crate) fn decide(&mut self, work: &mut WorkV1, number: u64, accept: bool) -> ReplyV1 {
        let known = self.data.drifts.known.entries();
        let found = known.iter().find(|(_, drift)| drift.number == number);
        let Some(((channel, sku), drift)) = found.map(|(place, drift)| (place.clone(), *drift))
        else {
            let why =
                "there is no such drift: it was decided on, or has changed since; list them again";
            return ReplyV1::Rejected(why.into());
        };
        if accept && let Err(why) = self.follow(work, (&channel, &sku), drift) {
            return ReplyV1::Rejected(why);
        }
        self.data.drifts.known.remove(&(channel, sku));
        ReplyV1::Done
    }

    /// Adjusts what is on hand by what the channel showed too many or too few.
    fn follow(
        &mut self,
        work: &mut WorkV1,
        (channel, sku): (&str, &str),
        drift: DriftV1,
    ) -> Result<(), alloc::string::String> {
        let Some(known) = self.data.channels.get(channel) else {
            return Err(alloc::format!("there is no channel {channel:?} any more"));
        };
        let location = known.definition.location.clone();
        let booking = BookingV1 {
            kind: KindV1::Adjustment,
            sku,
            parts: &self.data.kits.recipe(sku),
            quantity: drift.units,
            location: &location,
            to_location: None,
            channel: Some(channel),
            cause: &alloc::format!("drift:{}", drift.number),
            reference: None,
            reason: Some("a person found that the channel was right"),
            occurred: None,
            since: work.stamp.now,
        };
        self.book(work, &booking).map_err(|refusal| refusal.reason().into())
    }
}
