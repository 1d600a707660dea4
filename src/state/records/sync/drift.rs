//! Questions: differences between a channel and the ledger that no order explained. The API calls them *drifts*.
//!
//! A shop's question holds the number that it showed, and the time. A newer reading replaces it. Until it is answered,
//! missing units are *withheld* from all channels, and a surplus is set back unless the shop *keeps* it.

use alloc::string::String;
use alloc::vec::Vec;

use formats::Retired;
use serde::{Deserialize, Serialize};
use types::fact::WriteOrigin;

use crate::collections::dedup::Expiring;
use crate::limits::{DRIFT_KEEP_MS, DRIFTS_MAX, EDIT_FACTOR_MAX, EDIT_UNITS_MAX, LEVEL_MAX};
use crate::listing::{Difference, DifferenceOrigin, ListingId, Overlap};
use crate::{Id, Millis, retired};

/// The question about a listing, or about a level of an ERP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// Identifies the question. New `units` give it a new number, so that nobody answers what they did not see.
    pub number: u64,
    /// Surplus units; below zero, missing ones. They include a surplus that still waits for orders.
    pub units: i64,
    /// When it was recorded. It expires [`DRIFT_KEEP_MS`] later, unless it keeps units off sale.
    pub since: Millis,
    /// The part whose wait for orders is over.
    #[serde(with = "formats::since_4")]
    pub edit: Edit,
}

/// The reason why a person must answer, although the channel accepts edits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AskReason {
    /// The number is too large for a quantity, as a barcode is.
    Implausible,
    /// The listing's quantity implies no single stock level.
    Partial,
    /// An ERP, a feed or a marketplace manages the location.
    Managed,
    /// Many listings changed at once.
    Many,
    /// Another program is evident.
    Program,
    /// The same increase was made before.
    Repeated,
    /// Orders or pushes were near the edit.
    Busy,
    /// The shop logs its writes, and has logged no such write by a person.
    Unlogged,
}

/// A number that a shop showed, and its distance from the ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// Missing units that stay off sale in all shops. `0 <= withheld <= max(0, -units)`.
    pub withheld: i64,
    /// The surplus that readings found; below zero, the missing units.
    pub units: i64,
    /// When a reading found the number.
    pub found_at: Option<Millis>,
    /// The number.
    pub shown: Option<i64>,
    #[doc(hidden)]
    pub retired: Retired<Option<retired::Variant>>,
    /// The author, if the shop reported one.
    #[serde(with = "formats::since_5")]
    pub origin: Option<WriteOrigin>,
    /// Units by which only this listing goes on differing: a surplus, or below zero another program's decrease.
    #[serde(with = "formats::since_5")]
    pub kept: i64,
    /// Further units by which the stock must change for the listing to show the number, such as its safety stock.
    #[serde(with = "formats::since_5")]
    pub offset: i64,
    /// The units by which the listing was lowered for other listings. The number includes those that they withhold.
    #[serde(with = "formats::since_6")]
    pub lowered: i64,
    /// The reason to ask that was found with the edit.
    #[serde(with = "formats::since_6")]
    pub reason: Option<AskReason>,
    /// How far orders and pushes may have affected it.
    #[serde(with = "formats::since_6")]
    pub overlap: Overlap,
}

impl Edit {
    /// The edit after a later difference of its listing.
    ///
    /// Example: the stock is 10. A decrease to 8 stands, so a later one to 7 gives 3 missing units. A surplus of 5 was set
    /// back, so a later one of 6 gives 6.
    #[must_use]
    pub fn then(self, later: &Difference) -> Self {
        let (standing, note) = (self.kept - self.withheld, later.note);
        let units = if note.is_capped && later.units < 0 {
            standing.min(later.units)
        } else {
            (standing + later.units).clamp(-LEVEL_MAX, LEVEL_MAX)
        };
        let written = if later.origin == DifferenceOrigin::SecondWriter { later.units } else { 0 };
        let kept = if units < 0 {
            (self.kept.min(0) + written).max(units)
        } else if note.is_kept {
            units
        } else {
            self.kept.clamp(0, units)
        };
        let earlier = if standing == 0 { Self::default() } else { self };
        Self {
            withheld: (kept - units).max(0),
            units,
            found_at: Some(later.since),
            shown: note.shown,
            kept,
            offset: earlier.offset + if written == 0 { note.offset } else { 0 },
            lowered: note.lowered,
            overlap: note.overlap.max(earlier.overlap),
            ..earlier
        }
    }

    /// The change of the stock that makes the listing show the number. Older questions withhold `held` units.
    #[must_use]
    pub fn adjustment(self, held: i64) -> i64 {
        if self.units == 0 { 0 } else { self.units + self.offset - self.lowered.min(held) }
    }

    /// The units that must be off sale for it, including those of older questions, which withhold `held` units.
    #[must_use]
    pub fn off_sale(self, held: i64) -> i64 {
        if self.withheld == 0 {
            return held;
        }
        (self.withheld - self.offset + self.lowered.min(held)).max(held)
    }

    /// The units by which only its own listing differs from the ledger.
    #[must_use]
    pub fn own_units(self) -> i64 {
        if self.kept > 0 { (self.kept + self.offset).max(0) } else { self.kept }
    }

    /// Takes units with its own sign off the edit, because a movement explains them.
    pub fn explain(&mut self, units: i64) {
        let explained = units.clamp(self.units.min(0), self.units.max(0));
        self.units -= explained;
        self.kept = if self.kept > 0 {
            (self.kept - explained).max(0)
        } else {
            self.kept.max(self.units.min(0))
        };
        self.withheld = (self.withheld + explained.min(0)).max(0);
    }

    /// Returns true if the change exceeds both [`EDIT_UNITS_MAX`] and [`EDIT_FACTOR_MAX`] times the
    /// previous quantity, as a scanned barcode does.
    #[must_use]
    pub fn is_implausible(self) -> bool {
        let previous = self.shown.map_or(0, |shown| shown - self.units);
        self.units.abs() > EDIT_UNITS_MAX.max(previous.saturating_mul(EDIT_FACTOR_MAX))
    }
}

/// An answer to the questions of a shop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopDecision {
    /// The name of the shop's channel.
    pub channel: String,
    /// The highest number that the person has seen. Later questions stay open.
    pub through: u64,
    /// True if the shop was right.
    pub accept: bool,
    /// The numbers of the selected questions; `None` for all.
    pub only: Option<Vec<u64>>,
}

/// A question that a change has ended. The undo of that change brings it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answered {
    /// The id of the change.
    pub change: u64,
    pub edit: Edit,
    /// The units by which accepting it has changed the stock.
    pub adjustment: i64,
    /// The surplus that its number had replaced. It is asked about again if that number turns out to be a restock.
    pub replaced: Edit,
}

/// The open questions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Drifts {
    /// At most one for each listing, and [`DRIFTS_MAX`] in total, besides those that keep units off sale.
    pub by_listing: Expiring<ListingId, Drift>,
    /// The highest number assigned so far.
    last: u64,
    #[serde(with = "formats::since_5")]
    retired: Retired<bool>,
    /// The last answered question of each listing.
    #[serde(with = "formats::since_6")]
    pub answered: Expiring<ListingId, Answered>,
    /// The SKUs of dropped questions that kept a surplus. Empty between two commands.
    #[serde(skip)]
    pub freed: Vec<Id>,
}

impl Drifts {
    /// The highest number assigned so far. It rises when a question is added or its units change.
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// The questions about a channel's listings.
    pub fn of_shop(&self, channel: &str) -> impl Iterator<Item = (&ListingId, &Drift)> {
        let all = self.by_listing.entries().iter();
        all.filter(move |(ListingId { key, .. }, _)| {
            key.channel() == channel && key.location().is_none()
        })
    }

    /// Converts the questions of formats up to 5, which added their edits up.
    pub fn upgrade(&mut self) {
        let all = self.by_listing.entries().iter();
        for id in all.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            if let Some(drift) = self.by_listing.get_mut(&id) {
                let edit = &mut drift.edit;
                // Edits that were all set back are replaced by the last one.
                if edit.shown.is_none() || edit.units == 0 || (edit.withheld, edit.kept) != (0, 0) {
                    edit.units = drift.units;
                }
                // The withheld units of several listings added up, and stay off sale.
                edit.lowered = if edit.withheld > 0 { LEVEL_MAX } else { 0 };
                drift.units = edit.units + edit.offset;
            }
        }
    }

    /// Drops questions and answers older than [`DRIFT_KEEP_MS`].
    pub fn expire(&mut self, now: Millis) {
        let dropped = self.by_listing.expire(now, |drift| drift.since + DRIFT_KEEP_MS);
        self.keep_or_free(dropped, now + DRIFT_KEEP_MS);
        self.answered.expire(now, |old| old.edit.found_at.unwrap_or(0) + DRIFT_KEEP_MS);
    }

    /// Puts back the dropped questions that keep units off sale, and notes those that kept a surplus.
    fn keep_or_free(
        &mut self,
        dropped: impl IntoIterator<Item = (ListingId, Drift)>,
        until: Millis,
    ) {
        for (id, drift) in dropped {
            if drift.edit.withheld > 0 || drift.edit.kept < 0 {
                self.by_listing.insert(id, drift, until, usize::MAX);
            } else if drift.edit.kept > 0 {
                self.freed.push(id.sku);
            }
        }
    }

    /// Forgets the question about a listing.
    pub fn forget(&mut self, id: &ListingId) {
        self.by_listing.remove(id);
    }

    /// Sets a question that keeps no units on or off sale.
    pub fn put(&mut self, id: &ListingId, units: i64, since: Millis) {
        self.store(id, Drift { number: 0, units, since, edit: Edit { units, ..Edit::default() } });
    }

    /// Stores a question under a new number. One without units only removes the previous one.
    pub fn store(&mut self, id: &ListingId, drift: Drift) {
        self.by_listing.remove(id);
        if drift.units != 0 || drift.edit.adjustment(0) != 0 {
            self.last += 1;
            let (drift, until) =
                (Drift { number: self.last, ..drift }, drift.since + DRIFT_KEEP_MS);
            let dropped = self.by_listing.insert(id.clone(), drift, until, DRIFTS_MAX);
            self.keep_or_free(dropped, until);
        }
    }

    /// Keeps an answered edit for the undo of a change.
    pub fn keep_answered(&mut self, id: &ListingId, answered: Answered, now: Millis) {
        self.answered.remove(id);
        self.answered.insert(id.clone(), answered, now + DRIFT_KEEP_MS, DRIFTS_MAX);
    }
}
