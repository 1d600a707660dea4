//! Drifts: differences between a channel and the ledger that no order explained in time.
//!
//! A drift waits for a person's decision. It adds up the *edits* (manual changes in the shop) of
//! one listing. Meanwhile, either a push *sets back* the shop to the ledger's quantity, or the
//! missing units are *withheld* from all channels, or the shop *keeps* its surplus.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::fact::WriteOrigin;

use crate::collections::dedup::Expiring;
use crate::limits::{CLOCKS_APART_MS, DRIFT_KEEP_MS, DRIFTS_MAX, OVERWRITE_KEEP_MS};
use crate::listing::{Edit, EditUncertainty, ListingId};
use crate::{Id, Millis};

/// The surplus or missing units of a SKU on a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// Identifies the drift. Each change gives it a new number, so that nobody decides on units that they did not see.
    pub number: u64,
    /// Surplus units; below zero, missing ones.
    pub units: i64,
    /// When the drift was recorded. It expires [`DRIFT_KEEP_MS`] later, unless it withholds units.
    pub since: Millis,
    /// The last edit, and the withheld units.
    #[serde(with = "formats::since_4")]
    pub edits: DriftEdits,
}

/// The edits behind a drift.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriftEdits {
    /// Missing units that stay off sale. `0 <= withheld <= max(0, -units)`.
    pub withheld: i64,
    /// The units of the last edit.
    pub last_units: i64,
    /// When a reading last found an edit.
    pub found_at: Option<Millis>,
    /// The quantity that the shop showed after the last edit.
    pub typed: Option<i64>,
    /// The reason why the last edit was not accepted.
    pub uncertainty: Option<EditUncertainty>,
    /// The author of the last edit, if the shop reported it.
    #[serde(with = "formats::since_5")]
    pub origin: Option<WriteOrigin>,
    /// Surplus units that stay on sale in this listing only. `0 <= kept <= max(0, units)`.
    #[serde(with = "formats::since_5")]
    pub kept: i64,
    /// Further units that the listing does not show, such as its safety stock. They have the sign of the drift.
    #[serde(with = "formats::since_5")]
    pub unshown: i64,
}

impl DriftEdits {
    /// The units by which the shop goes on differing from the ledger, and the unshown units that go with them.
    #[must_use]
    pub const fn standing(self) -> (i64, i64) {
        let units = self.kept - self.withheld;
        (units, if units == 0 { 0 } else { self.unshown })
    }
}

/// A decision on all drifts of a shop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopDecision {
    /// The name of the shop's channel.
    pub channel: String,
    /// The highest drift number that the person has seen. Later drifts stay undecided.
    pub through: u64,
    /// True if the shop was right.
    pub accept: bool,
}

impl Drift {
    /// The change of the stock on hand if the drift is accepted.
    #[must_use]
    pub const fn adjustment(&self) -> i64 {
        self.units + self.edits.unshown
    }

    /// Returns true if a later edit replaces the whole drift instead of adding to it.
    #[must_use]
    pub fn is_corrected_by(&self, edit: Edit) -> bool {
        let set_back = self.units + self.edits.withheld;
        self.edits.uncertainty == Some(EditUncertainty::Implausible)
            || edit.marks.typed.is_some_and(|typed| typed == 0 || typed + set_back < 0)
                && self.was_set_back(edit)
            || self.is_repeated_by(edit) && self.units == self.edits.last_units
    }

    /// Returns true if the shop showed the ledger's quantity again before a later edit.
    const fn was_set_back(&self, edit: Edit) -> bool {
        self.edits.withheld == 0
            && self.edits.kept == 0
            && (self.units > 0 || self.since <= edit.found_at)
    }

    /// Returns true if somebody made the last edit again, because it was set back.
    fn is_repeated_by(&self, edit: Edit) -> bool {
        let DriftEdits { last_units, found_at, typed, .. } = self.edits;
        let is_soon = found_at.is_some_and(|at| edit.found_at < at + OVERWRITE_KEEP_MS);
        let is_same =
            typed.is_some() && typed == edit.marks.typed || is_soon && last_units == edit.size();
        is_same && self.was_set_back(edit)
    }

    /// The units of the drift that remain when a later edit is added.
    ///
    /// Example: a person changes 10 to 15, a push sets the shop back, and the person types 15
    /// again. Nothing remains of the first edit, so the drift is 5 and not 10.
    #[must_use]
    pub fn retained_beside(&self, edit: Edit) -> i64 {
        let is_from_0_3 = self.edits.found_at.is_none() && (self.units < 0) == (edit.units < 0);
        if is_from_0_3 || self.is_corrected_by(edit) {
            self.edits.kept - self.edits.withheld
        } else if self.is_repeated_by(edit) {
            self.units - self.edits.last_units
        } else {
            self.units
        }
    }
}

/// Drifts that nobody has decided on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Drifts {
    /// At most one drift for each listing, and [`DRIFTS_MAX`] in total, besides those that withhold units.
    pub by_listing: Expiring<ListingId, Drift>,
    /// The highest drift number assigned so far.
    last: u64,
    /// True if no limit drops a drift that withholds units. See [`keep_withheld`](Self::keep_withheld).
    #[serde(with = "formats::since_5")]
    keeps_withheld: bool,
    /// The SKUs of dropped drifts that withheld or kept units. Empty between two commands.
    #[serde(skip)]
    pub freed: Vec<Id>,
}

impl Drifts {
    /// All drifts, by listing and SKU.
    #[must_use]
    pub const fn by_listing(&self) -> &Expiring<ListingId, Drift> {
        &self.by_listing
    }

    /// The highest drift number assigned so far. It rises when a drift is added or its units
    /// change.
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// The drifts of a channel's listings.
    pub fn of_shop(&self, channel: &str) -> impl Iterator<Item = (&ListingId, &Drift)> {
        let all = self.by_listing.entries().iter();
        all.filter(move |(ListingId { key, .. }, _)| {
            key.channel() == channel && key.location().is_none()
        })
    }

    /// Exempts the drifts that withhold units from the limits of age and number.
    pub fn keep_withheld(&mut self) {
        // An empty table keeps its bytes.
        self.keeps_withheld |= !self.by_listing.entries().is_empty();
    }

    /// Drops drifts older than [`DRIFT_KEEP_MS`].
    pub fn expire(&mut self, now: Millis) {
        let dropped = self.by_listing.expire(now, |drift| drift.since + DRIFT_KEEP_MS);
        self.keep_or_free(dropped, now + DRIFT_KEEP_MS);
    }

    /// Puts back the dropped drifts that withhold units, or adds their SKUs to `freed`.
    fn keep_or_free(
        &mut self,
        dropped: impl IntoIterator<Item = (ListingId, Drift)>,
        until: Millis,
    ) {
        let standing = dropped
            .into_iter()
            .filter(|(_, drift)| drift.edits.withheld > 0 || drift.edits.kept > 0);
        for (id, drift) in standing {
            if self.keeps_withheld && drift.edits.withheld > 0 {
                self.by_listing.insert(id, drift, until, usize::MAX);
            } else {
                self.freed.push(id.sku);
            }
        }
    }

    /// Forgets the drift of a listing.
    pub fn forget(&mut self, id: &ListingId) {
        self.by_listing.remove(id);
    }

    /// Records another difference of an ERP. A difference with the same sign
    /// replaces the last one. One with the other sign is added, because missing units have reappeared.
    pub fn record(&mut self, id: &ListingId, units: i64, since: Millis) {
        let before = self.by_listing.get(id).map_or(0, |drift| drift.units);
        let units = if (before < 0) == (units < 0) { units } else { before + units };
        self.put(id, units, since);
    }

    /// Sets the drift of a listing.
    pub fn put(&mut self, id: &ListingId, units: i64, since: Millis) {
        self.store(id, Drift { number: 0, units, since, edits: DriftEdits::default() });
    }

    /// Stores a drift under a new number. A drift of 0 units only removes the previous one.
    pub fn store(&mut self, id: &ListingId, drift: Drift) {
        self.by_listing.remove(id);
        if drift.units != 0 {
            self.last += 1;
            let (drift, until) =
                (Drift { number: self.last, ..drift }, drift.since + DRIFT_KEEP_MS);
            let dropped = self.by_listing.insert(id.clone(), drift, until, DRIFTS_MAX);
            self.keep_or_free(dropped, until);
        }
    }

    /// Explains a drift by a sale (below zero), restock or count that was reported late. `happened`
    /// is the time of that event, if known, accurate to `apart`. Returns the units that explain
    /// nothing.
    pub fn explain(
        &mut self,
        id: &ListingId,
        units: i64,
        happened: Option<Millis>,
        apart: Millis,
    ) -> i64 {
        let Some(mut drift) = self.by_listing.get(id).copied() else { return units };
        let latest = drift.edits.found_at.map_or(drift.since + CLOCKS_APART_MS, |at| at + apart);
        if happened.is_some_and(|time| time > latest) || units.signum() != drift.units.signum() {
            return units;
        }
        let explained = units.signum() * units.abs().min(drift.units.abs());
        if drift.edits.last_units == drift.units {
            drift.edits.last_units -= explained;
        }
        drift.units -= explained;
        drift.edits.withheld = (drift.edits.withheld + explained.min(0)).max(0);
        drift.edits.kept = (drift.edits.kept - explained.max(0)).max(0);
        self.store(id, drift);
        units - explained
    }
}
