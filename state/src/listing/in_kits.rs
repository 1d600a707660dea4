//! Units of a SKU that its channel sold in kits.
//!
//! Some shops take the components of a kit off sale, and others do not. So a lower reading of a component is either that
//! deduction, or a sale of the component whose order is on its way. Such units are [in doubt](Listing::doubtful): they are
//! no drift and lower nothing, but no listing is raised by them.

use serde::{Deserialize, Serialize};

use super::Listing;
use crate::{Millis, limits};

/// Units that were sold in kits, and that the channel may have taken off a component's listing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SoldInKits {
    /// Those that arrived since `shown` was requested.
    open: i64,
    /// Those that arrived since the newest request.
    since_request: i64,
}

impl SoldInKits {
    pub(super) const fn request(&mut self) {
        self.since_request = 0;
    }

    /// Applies a reading that lacks `gone` units beyond the open sales. Returns those that kits may have taken.
    ///
    /// A sale whose order arrived since the request may have happened after the reading. So that many units of kits stay open.
    pub(super) fn read(&mut self, gone: i64, sold_since: i64) -> i64 {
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
    /// Records units that the channel sold in kits. They first put missing units in doubt. Returns the other units.
    pub(crate) fn sold_in_kits(&mut self, units: i64, now: Millis) -> i64 {
        let rest = -self.unexplained.explain(-units);
        self.unexplained.doubt(units - rest, now);
        self.overwrite.take_if(|_| rest != units);
        self.retry_refused();
        for open in [&mut self.in_kits.open, &mut self.in_kits.since_request] {
            *open = (*open + rest).min(limits::LEVEL_MAX);
        }
        self.must_read |= rest > 0;
        rest
    }
}
