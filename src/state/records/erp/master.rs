//! The records of a level that follows its *master*, an ERP without pushes.
//!
//! Such a level has the ERP's stock on hand, less the *pending shipments*: units that other channels have shipped, and
//! that the ERP has not booked yet. They are the level's [`Comparison::others`].

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::channel::Channel;
use crate::ledger::{Comparison, Level, OtherMovement};
use crate::limits::OTHER_MOVEMENTS_MAX;
use crate::{Amount, Millis};

/// The state of a level that follows its master.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Followed {
    /// The amount that the level keeps on top of the ERP's, because a person has rejected the ERP's number.
    pub kept: Amount,
    /// The ledger's surplus when a reading last replaced a number that was entered here. A rejection restores it.
    pub replaced: Amount,
    /// True if a person or a script has changed the level since the last reading.
    pub is_written: bool,
    /// The time of the ERP's last movement or reading. An earlier reading is stale.
    pub moved_at: Millis,
    /// The time of the newest pending shipment that a count has ended.
    pub ended_through: Millis,
    /// The pending amount from before the level followed whose orders are unknown. A sale claims its part when the ERP gets it.
    pub unclaimed: Amount,
    /// The timestamp under which the level stores that amount.
    pub unclaimed_at: Millis,
    /// True while the ERP has no product for the level. It is not the level's master meanwhile.
    pub is_unreported: bool,
}

/// An order's part of the pending shipments of a level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingShipment {
    /// The SKU, which is no kit.
    pub sku: String,
    /// The ledger's location.
    pub location: String,
    /// The shipped amount, above 0.
    pub amount: Amount,
    /// The timestamp under which the level stores the shipment.
    pub at: Millis,
}

impl Comparison {
    /// The amount by which a followed level exceeds the ERP's stock on hand.
    #[must_use]
    pub fn offset(&self) -> Amount {
        self.others_sum() + self.followed.unwrap_or_default().kept
    }

    /// Adds a pending shipment, and returns the time under which it is kept.
    pub fn add_pending(&mut self, at: Millis, amount: Amount) -> Millis {
        let at = at.max(self.followed.unwrap_or_default().ended_through + 1);
        let position = self.others.partition_point(|other| other.at <= at);
        self.others.insert(position, OtherMovement { at, units: -amount });
        if self.others.len() > OTHER_MOVEMENTS_MAX {
            // The sum has the later time, so that a count never ends a shipment that followed it.
            let oldest = self.others.remove(0);
            if let Some(first) = self.others.first_mut() {
                first.units += oldest.units;
            }
        }
        at
    }

    /// Removes an amount of the pending shipment of this time, unless a count has ended it.
    pub fn remove_pending(&mut self, at: Millis, mut amount: Amount) {
        if at <= self.followed.unwrap_or_default().ended_through {
            return;
        }
        let position = self.others.partition_point(|other| other.at < at);
        let (earlier, later) = self.others.split_at_mut(position);
        for other in later.iter_mut().chain(earlier) {
            let part = amount.min(-other.units);
            other.units += part;
            amount -= part;
        }
        self.others.retain(|other| other.units != 0);
    }

    /// The amount of the pending shipments up to a time.
    #[must_use]
    pub fn pending_through(&self, at: Millis) -> Amount {
        self.others.iter().filter(|other| other.at <= at).map(|other| -other.units).sum()
    }

    /// Ends the pending shipments up to a time.
    pub fn end_pending(&mut self, through: Millis) {
        let ended = self.others.partition_point(|other| other.at <= through);
        let newest = self.others.drain(..ended).next_back();
        if let Some((followed, newest)) = self.followed.as_mut().zip(newest) {
            followed.ended_through = newest.at;
        }
    }

    /// Adds the pending shipments and the rejection of a followed level that is merged into this one.
    pub fn add_followed(&mut self, more: &Self) {
        let Some((own, theirs)) = self.followed.as_mut().zip(more.followed) else { return };
        own.kept += theirs.kept;
        own.unclaimed += theirs.unclaimed;
        own.unclaimed_at = own.unclaimed_at.max(theirs.unclaimed_at);
        own.ended_through = own.ended_through.min(theirs.ended_through);
        for other in &more.others {
            self.add_pending(other.at, -other.units);
        }
    }

    /// Begins to follow the ERP. A rejected drift stays rejected, and shipments that explain a shortage stay deducted.
    pub fn begin_following(&mut self, erp: &Channel) {
        if self.followed.is_some() {
            return;
        }
        let is_rejected = self.is_listed && !self.is_disputed;
        let kept = if is_rejected { -self.difference() } else { Amount::ZERO };
        let others = core::mem::take(&mut self.others);
        let shipments = || others.iter().filter(|other| other.units < 0);
        let newest = shipments().map(|other| other.at).max().unwrap_or_default();
        // The last poll's difference lacks the shipments that followed it.
        let (earlier, later): (Amount, Amount) = (
            shipments().filter(|other| other.at <= self.since).map(|other| -other.units).sum(),
            shipments().filter(|other| other.at > self.since).map(|other| -other.units).sum(),
        );
        let shipped = earlier.min((self.difference() + kept).positive()) + later;
        self.followed = Some(Followed { kept, ..Followed::default() });
        (self.rounded, self.is_listed) = (None, false);
        if shipped > 0 && !erp.gets_others() {
            let unclaimed_at = self.add_pending(newest, shipped);
            self.followed =
                Some(Followed { kept, unclaimed: shipped, unclaimed_at, ..Followed::default() });
        }
    }

    /// Drops the deductions that exceed the ledger's `shortage`, beside the shipments of `known` orders: first unclaimed
    /// shipments, then the part of a rejection that those orders explain.
    pub fn fit_to_shortage(&mut self, shortage: Amount, known: Amount) {
        let Some(followed) = self.followed.as_mut() else { return };
        let excess = (followed.unclaimed + known - followed.kept - shortage).positive();
        let (at, ended) = (followed.unclaimed_at, excess.min(followed.unclaimed));
        followed.unclaimed -= ended;
        followed.kept += (excess - ended).min(known).min(-followed.kept).positive();
        self.remove_pending(at, ended);
    }
}

impl Level {
    /// The level's state, if it follows a master.
    #[must_use]
    pub fn followed(&self) -> Option<Followed> {
        self.compared.as_ref()?.followed
    }
}
