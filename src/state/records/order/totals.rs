//! The shipped and returned units of a line, merged from images in any order of arrival.
//!
//! An *image* is a reported state of an order's lines, and its *version* is its time by the channel's clock. Most images give
//! only a lower bound of these units. An [exact](ImagePrecision) total replaces all older numbers, and so takes back a voided
//! shipment.

use alloc::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use types::fact::Text;
use types::order::{ImagePrecision, LineImage};

use crate::order::{Order, OrderLine};

/// Units with the version of their image. They are ordered by version first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct VersionedUnits {
    version: u64,
    units: i64,
}

/// One total of a line. Merging only takes maxima, so the order of arrival does not matter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct MergedTotal {
    /// The newest exact total.
    exact: VersionedUnits,
    /// The highest lower bound, with the version of the newest one above 0.
    bound: VersionedUnits,
}

impl MergedTotal {
    fn merge(&mut self, version: u64, units: i64, is_exact: bool) {
        if is_exact {
            self.exact = self.exact.max(VersionedUnits { version, units });
        } else if units > 0 {
            self.bound.version = self.bound.version.max(version);
            self.bound.units = self.bound.units.max(units);
        }
    }

    /// Adds units that the line has from elsewhere: an earlier release, a summary or an import.
    fn adopt(&mut self, version: u64, units: i64) {
        if units > self.units() {
            self.merge(version, units, false);
        }
    }

    fn units(&self) -> i64 {
        let is_replaced = self.bound.version < self.exact.version;
        if is_replaced { self.exact.units } else { self.exact.units.max(self.bound.units) }
    }
}

/// The sources of a line's shipped and returned units.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineTotals {
    fulfilled: MergedTotal,
    returned: MergedTotal,
    /// The highest value that `fulfilled` had in any image.
    fulfilled_max: i64,
    /// The newest exact total of shipped units that left some open.
    partial: VersionedUnits,
}

impl LineTotals {
    fn adopt(&mut self, version: u64, fulfilled: i64, returned: i64) {
        self.fulfilled.adopt(version, fulfilled);
        self.returned.adopt(version, returned);
        self.fulfilled_max = self.fulfilled_max.max(fulfilled);
    }

    fn merge(&mut self, version: u64, image: &LineImage<impl Text>, precision: ImagePrecision) {
        self.fulfilled.merge(version, image.fulfilled, precision.exact_fulfilled);
        self.returned.merge(version, image.returned, precision.exact_returned);
        self.fulfilled_max = self.fulfilled_max.max(image.fulfilled);
        if precision.exact_fulfilled && image.fulfilled < image.quantity {
            self.partial = self.partial.max(VersionedUnits { version, units: image.fulfilled });
        }
    }

    fn units(&self) -> (i64, i64) {
        (self.fulfilled.units(), self.returned.units())
    }
}

impl OrderLine {
    /// Like [`merge`](Self::merge), but exact totals replace older ones. `is_before` marks an image from before
    /// [`Order::since`].
    pub fn merge_with_totals(
        &mut self,
        version: u64,
        image: &LineImage<impl Text>,
        precision: ImagePrecision,
        is_before: bool,
    ) {
        let is_exact = precision.exact_fulfilled || precision.exact_returned;
        let has_totals = is_exact || image.fulfilled > 0 || image.returned > 0;
        if is_before && (has_totals || self.totals_before.is_some()) {
            let totals = self.totals_before.get_or_insert_default();
            totals.adopt(self.before.ordered.0, self.before.fulfilled, self.before.returned);
            totals.merge(version, image, precision);
        }
        if precision.unique_version {
            self.record_quantity(version, image.quantity);
        }
        let (former_version, fulfilled, returned) = (self.version, self.fulfilled, self.returned);
        self.merge(version, image);
        if has_totals {
            let totals = self.totals.get_or_insert_default();
            totals.adopt(former_version, fulfilled, returned);
            totals.merge(version, image, precision);
            (self.fulfilled, self.returned) = totals.units();
        }
    }

    /// The part of an image's shipped units that no newer image has voided.
    #[must_use]
    pub fn unvoided(&self, version: u64, units: i64) -> i64 {
        match &self.totals {
            Some(totals) if totals.partial.version > version => units.min(totals.partial.units),
            _ => units,
        }
    }

    /// The shipped units by its images. Returned units stay shipped after a void, or they would come back twice.
    pub(super) fn fulfilled_with_returns(&self) -> i64 {
        let highest = self.totals.as_ref().map_or(0, |totals| totals.fulfilled_max);
        let returns = self.removals.values().filter(|(removal, _)| removal.shipped_sign() < 0);
        let returned = returns.map(|(_, units)| units).sum::<i64>().max(self.returned);
        self.fulfilled.max(returned.min(highest))
    }

    /// Returns true if an image with the line's version has other units.
    fn differs_from(&self, image: &LineImage<impl Text>, precision: ImagePrecision) -> bool {
        let differs = |own: i64, new: i64, is_exact: bool| new > own || is_exact && new < own;
        self.quantity != image.quantity
            || differs(self.fulfilled, image.fulfilled, precision.exact_fulfilled)
            || differs(self.returned, image.returned, precision.exact_returned)
    }
}

impl Order {
    /// Lets exact totals replace the maxima that [`was_so_before`](Self::was_so_before) took.
    pub fn apply_totals_before(&mut self, lines: &[LineImage<impl Text>]) {
        for image in lines {
            if let Some(line) = self.lines.get_mut(&*image.id)
                && let Some(totals) = &line.totals_before
            {
                (line.before.fulfilled, line.before.returned) = totals.units();
            }
        }
    }

    /// Returns true if an image has lines, and the order has each of them in that version.
    #[must_use]
    pub fn has_version(&self, version: u64, lines: &[LineImage<impl Text>]) -> bool {
        let has = |id: &str| self.lines.get(id).is_some_and(|line| line.version == version);
        !lines.is_empty() && lines.iter().all(|image| has(&image.id))
    }

    /// Returns true if an image has the order's newest version, but another state.
    #[must_use]
    pub fn conflicts_with(
        &self,
        version: u64,
        is_complete: bool,
        lines: &[LineImage<impl Text>],
        precision: ImagePrecision,
    ) -> bool {
        if !precision.unique_version || version != self.version() {
            return false;
        }
        let differs = lines.iter().any(|image| match self.lines.get(&*image.id) {
            Some(line) if line.version == version => line.differs_from(image, precision),
            _ => version == self.complete_version && image.quantity > 0,
        });
        let ids: BTreeSet<&str> = lines.iter().map(|image| &*image.id).collect();
        let mut omitted = self.lines.iter().filter(|(id, _)| !ids.contains(id.as_str()));
        differs
            || is_complete && omitted.any(|(_, line)| line.version == version && line.quantity > 0)
    }
}
