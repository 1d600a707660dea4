//! Sales that a channel may or may not have taken off a listing.
//!
//! Some shops take the components of a kit off sale, and others do not. An order that names none of a SKU's listings was sold
//! at any of them. So a lower reading is either that order, or another sale whose order is on its way. Such units are
//! [in doubt](Listing::doubtful): they raise no question and lower nothing, but no listing is raised by them.
//!
//! Without this, the script `links::several_listings` raises a listing by a unit that may be sold.

use serde::{Deserialize, Serialize};

use crate::listing::Listing;
use crate::{Millis, limits};

/// Sold units that the channel may have taken off a listing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsureSales {
    /// Units that the last known quantity may or may not include.
    open: i64,
    /// Units whose orders arrived since the newest request to read or set the listing.
    since_request: i64,
}

impl UnsureSales {
    pub(crate) const fn request(&mut self) {
        self.since_request = 0;
    }

    /// Applies a reading that lacks `gone` units beyond the open sales. Returns those that these sales may have taken.
    ///
    /// A sale whose order arrived since the request may have happened after the reading. So that many units stay open.
    pub(crate) fn read(&mut self, gone: i64, sold_since: i64) -> i64 {
        let taken = gone.clamp(0, self.open);
        self.open = (self.since_request + sold_since).min(self.open - taken);
        taken
    }

    /// The units that no reading has judged yet.
    #[must_use]
    pub const fn open(self) -> i64 {
        self.open
    }
}

impl Listing {
    /// Records units that the channel may have taken off this listing. They first turn missing
    /// units (gone without an order) into doubtful ones. Returns the remaining units.
    pub fn maybe_sold(&mut self, units: i64, at: Option<Millis>, now: Millis) -> i64 {
        let (since, _) = self.record_order(0, at, now);
        self.count_ordered(units);
        let rest = -self.discrepancy.unexplained_mut().explain_since(since, -units);
        self.move_test(-rest);
        self.discrepancy.unexplained_mut().add_uncertain(units - rest, now);
        if rest != units {
            self.discrepancy.clear_overwrite();
        }
        self.retry_refused();
        for open in [&mut self.range.unsure.open, &mut self.range.unsure.since_request] {
            *open = (*open + rest).min(limits::LEVEL_MAX);
        }
        self.range.must_read |= rest > 0;
        rest
    }
}
