//! The difference between an ERP's stock on hand and the ledger's.
//!
//! Polls compare each *level*, the stock of a SKU at a location, with the ERP's quantity. *Others*
//! are the ledger's movements that the ERP did not report. A *disputed* difference waits for a
//! person, and is listed as a *drift* if it lasts. *Deliveries* are the ERP's delivery orders for
//! other channels' sales.

use crate::channel::Channel;
use crate::erp::ErpChannel;
use crate::ledger::{Comparison, Level, OtherMovement};
use crate::limits::{LISTED_WITHIN_MS, OTHER_MOVEMENTS_MAX};
use crate::{Amount, Millis};

/// The likely cause of a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DifferenceCause {
    /// The ledger never counted the stock.
    Uncounted,
    /// The ledger has movements of so many units that the ERP lacks.
    OnlyInLedger(i64),
    /// Nothing else is known.
    Unknown,
}

impl Comparison {
    /// Notes a movement that the ERP did not report.
    pub fn record_other(&mut self, at: Millis, units: Amount) {
        self.others.push(OtherMovement { at, units });
        if self.others.len() > OTHER_MOVEMENTS_MAX {
            let second = self.others.remove(1);
            if let Some(first) = self.others.first_mut() {
                first.units += second.units;
            }
        }
    }

    /// The net units of the other movements.
    #[must_use]
    pub fn others_sum(&self) -> Amount {
        self.others.iter().map(|other| other.units).sum()
    }

    /// The ERP's amount less the ledger's, at the last poll.
    #[must_use]
    pub fn difference(&self) -> Amount {
        self.remainder + self.units
    }

    /// The difference, if rounded movements explain it. Movements of others are no part of it, unless the ERP gets them too.
    #[must_use]
    pub fn rounding_error(&self, erp: &Channel) -> Option<Amount> {
        let others = if erp.gets_others() { Amount::ZERO } else { self.others_sum() };
        let error = self.difference() + others;
        // A count in the ledger has whole units, so only the ERP knows the rest.
        let is_remainder = self.units == 0 && self.others.is_empty() && error != 0;
        (is_remainder || self.rounded.is_some_and(|[min, max]| (min..=max).contains(&error)))
            .then_some(error)
    }

    /// Returns true if a person has decided this dispute in favour of the ledger.
    #[must_use]
    pub const fn is_overruled(&self, erp: &ErpChannel) -> bool {
        self.is_disputed && self.since <= erp.overruled
    }

    /// Returns true if a poll that began at this time and finds the same difference makes it a drift.
    #[must_use]
    pub const fn has_lasted(&self, began: Millis) -> bool {
        self.is_disputed && !self.is_listed && self.since + LISTED_WITHIN_MS <= began
    }
}

impl Channel {
    /// Returns true for an ERP that gets the movements of other channels, as pushes or as deliveries.
    #[must_use]
    pub fn gets_others(&self) -> bool {
        self.definition.receives_pushes() || self.erp.delivers
    }
}

impl Level {
    /// The level's comparison with this channel.
    #[must_use]
    pub fn compared_with(&self, channel: &str) -> Option<&Comparison> {
        self.compared.as_deref().filter(|compared| compared.channel == channel)
    }

    /// The likely cause of its difference from the ERP.
    #[must_use]
    pub fn difference_cause(&self) -> DifferenceCause {
        match self.compared.as_deref().map_or(0, |comparison| comparison.others_sum().floor()) {
            _ if !self.is_counted => DifferenceCause::Uncounted,
            0 => DifferenceCause::Unknown,
            units => DifferenceCause::OnlyInLedger(units),
        }
    }
}
