//! Orders: merged from facts, with the same result in any order of arrival.
//!
//! Images of an order merge by the channel's own version. A removal (cancelled, shipped or returned units) is a fact
//! with an id of its own. It is kept even if it arrives first, and the lowest number of units that was reported under
//! its id counts. Stock moves by the difference between what the merged line implies and what was already moved for it.
//! So a fact that arrives as a webhook, again in a later delivery about the order, and once more by polling moves stock
//! once.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::kits::{KitsV1, Parts};
use crate::ledger::KindV1;
use crate::limits::LATE_MS;

/// One line of an order's image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineImageV1 {
    /// The channel's id of the line.
    pub id: String,
    /// The channel's id of the item (a variant, a product), if it has one besides the SKU.
    pub listing: Option<String>,
    /// The SKU, if the payload names one.
    pub sku: Option<String>,
    /// Ordered units, without those that an edit took out; 0 once the whole order is cancelled.
    pub quantity: i64,
    /// Units shipped so far, if the image itself says so; otherwise 0.
    pub fulfilled: i64,
    /// Units returned so far, if the image itself says so; otherwise 0.
    pub returned: i64,
}

/// Units of one line that were cancelled, shipped or returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalLineV1 {
    /// The channel's id of this removal.
    pub id: String,
    /// The line.
    pub line: String,
    /// The channel's id of the item, if it has one besides the SKU.
    pub listing: Option<String>,
    /// The SKU, if the payload names one.
    pub sku: Option<String>,
    /// Units.
    pub quantity: i64,
    /// The reason for the removal.
    pub removal: RemovalV1,
}

/// Why units were removed from an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RemovalV1 {
    /// They were not shipped and can be sold again.
    Cancelled,
    /// They came back.
    Returned,
    /// Stock does not change.
    NoRestock,
    /// They were shipped.
    Fulfilled,
}

/// An order, merged from all facts about it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderV1 {
    /// Lines by the channel's id.
    pub lines: BTreeMap<String, LineV1>,
    /// Version of the newest image that named all lines; 0 without one. Lines with an older version were taken out.
    pub whole: u64,
    /// Version of the newest such image from before `since`.
    pub whole_before: u64,
    /// When the last fact about it arrived.
    pub touched: Millis,
    /// Shipments and returns from before this time move no stock, because no level includes those units. It is the time
    /// at which the channel became known, or before which an order may have been booked and forgotten. An image only
    /// describes its own time: only a removal says that a shipped unit left earlier.
    pub since: Millis,
    /// Dead letters that leave the list once no line waits for a mapping any more.
    pub letters: Vec<(u64, u32)>,
}

/// One line, merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineV1 {
    /// Version of the image that `quantity` comes from; 0 before the first image.
    pub version: u64,
    /// Units ordered in that image.
    pub quantity: i64,
    /// The most units that any image called shipped.
    pub fulfilled: i64,
    /// The most units that any image called returned.
    pub returned: i64,
    /// The line in images from before [`Order::since`].
    pub before: BeforeV1,
    /// The channel's id of the item, from the first fact that names one.
    pub listing: Option<String>,
    /// The SKU, from the first fact that names one or from a mapping. Without a SKU the line waits.
    pub sku: Option<String>,
    /// The stock that one unit takes, by SKU, if the SKU was a kit when it was set; otherwise empty.
    pub parts: Parts,
    /// True if a dead letter lists it as waiting for a mapping.
    pub waits: bool,
    /// True if it is noted among the [names](crate::names), and will be booked once the mapping exists.
    pub noted: bool,
    /// The location it draws from, fixed by the first fact.
    pub location: String,
    /// Its removals, by id.
    pub removals: BTreeMap<String, (RemovalV1, i64)>,
    /// Removals from before [`Order::since`].
    pub early: BTreeSet<String>,
    /// Units that were booked for it already.
    pub moved: MovedV1,
}

/// A line as it was before [`Order::since`], merged from the images of that time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeforeV1 {
    /// Version of the newest of these images, and the units ordered in it; 0 without one.
    pub ordered: (u64, i64),
    /// The most units that one of them called shipped.
    pub fulfilled: i64,
    /// The most units that one of them called returned.
    pub returned: i64,
}

/// Units booked for a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedV1 {
    /// Booked as sold.
    pub sold: i64,
    /// Booked as cancelled.
    pub cancelled: i64,
    /// Booked as shipped.
    pub fulfilled: i64,
    /// Booked as returned.
    pub returned: i64,
}

impl OrderV1 {
    /// Returns true if an event happened before [`Order::since`], by the channel's clock.
    #[must_use]
    pub const fn is_before(&self, at: Millis) -> bool {
        at.saturating_add(LATE_MS) < self.since
    }

    /// Merges an image from before [`Order::since`].
    pub(crate) fn was_so_before(&mut self, version: u64, whole: bool, lines: &[LineImageV1]) {
        for image in lines {
            let Some(LineV1 { before, .. }) = self.lines.get_mut(&image.id) else { continue };
            before.ordered = before.ordered.max((version, image.quantity));
            before.fulfilled = before.fulfilled.max(image.fulfilled);
            before.returned = before.returned.max(image.returned);
        }
        if whole {
            self.whole_before = self.whole_before.max(version);
        }
        for LineV1 { before, .. } in self.lines.values_mut() {
            if (1..self.whole_before).contains(&before.ordered.0) {
                before.ordered = (self.whole_before, 0);
            }
        }
    }
}

impl MovedV1 {
    /// Notes a booked movement.
    pub const fn book(&mut self, kind: KindV1, quantity: i64) {
        match kind {
            KindV1::Sale => self.sold += quantity,
            KindV1::Cancellation => self.cancelled += quantity,
            KindV1::Fulfilment => self.fulfilled += quantity,
            KindV1::Return => self.returned += quantity,
            _ => {}
        }
    }

    /// The net change of committed units, and of units on hand. Only this counts: fewer sold units equal more cancelled
    /// ones, and units that were cancelled after they were shipped have come back.
    #[must_use]
    pub const fn net(&self) -> (i64, i64) {
        (self.sold - self.cancelled - self.fulfilled, self.returned - self.fulfilled)
    }

    /// The movements for a ledger that starts when the line stood at `then`: units that had left by then were on no
    /// shelf.
    fn since(self, then: Self) -> Self {
        let gone = then.fulfilled.min(self.fulfilled);
        // Units that had left and are no longer called shipped have come back since.
        let returned = self.returned - then.returned + then.fulfilled - gone;
        // Units that had come back and are no longer called returned have left again.
        let again = (-returned).max(0);
        Self {
            sold: self.sold - gone + again,
            cancelled: self.cancelled,
            fulfilled: self.fulfilled - gone + again,
            returned: returned + again,
        }
    }
}

impl LineV1 {
    /// Sets the SKU, and with it the composition of a kit.
    pub(crate) fn name(&mut self, kits: &KitsV1, sku: String) {
        self.parts = kits.recipe(&sku);
        self.sku = Some(sku);
    }

    /// Merges an image, if it is newer. Of two images with one version the larger quantity counts, so that the order of
    /// arrival does not.
    pub fn merge(&mut self, version: u64, image: &LineImageV1) {
        if (version, image.quantity) > (self.version, self.quantity) {
            (self.version, self.quantity) = (version, image.quantity);
        }
        self.fulfilled = self.fulfilled.max(image.fulfilled);
        self.returned = self.returned.max(image.returned);
    }

    /// The movements that all facts so far imply. `whole` is the version of the order's newest whole image. Removals
    /// wait for an image, because nothing was sold before it.
    #[must_use]
    pub fn implied(&self, whole: u64) -> MovedV1 {
        if self.version == 0 {
            return MovedV1::default();
        }
        let sold = if self.version < whole { 0 } else { self.quantity };
        let BeforeV1 { ordered, fulfilled, returned } = self.before;
        // Without an image from that time, as many units were ordered then as now.
        let ordered = if ordered.0 == 0 { sold } else { ordered.1 };
        let then = self.comes_to(ordered, (fulfilled, returned), |id| self.early.contains(id));
        self.comes_to(sold, (self.fulfilled, self.returned), |_| true).since(then)
    }

    /// The movements for `sold` ordered units, of which images call some shipped and some returned, with the removals
    /// that count.
    fn comes_to(
        &self,
        sold: i64,
        (fulfilled, returned): (i64, i64),
        counts: impl Fn(&str) -> bool,
    ) -> MovedV1 {
        let sum = |wanted: RemovalV1| -> i64 {
            let of_kind =
                self.removals.iter().filter(|(id, (removal, _))| *removal == wanted && counts(id));
            of_kind.map(|(_, (_, quantity))| quantity).sum()
        };
        let cancelled = sum(RemovalV1::Cancelled).min(sold);
        let shipped = sum(RemovalV1::Fulfilled).max(fulfilled);
        let returned = sum(RemovalV1::Returned).max(returned);
        // Units that were shipped and are no longer ordered have come back. Reported returns are these units first.
        let back = (shipped - sold).max(0);
        MovedV1 {
            sold,
            cancelled,
            // Units that were cancelled after they were shipped have come back too.
            fulfilled: shipped.min(sold - cancelled),
            returned: (returned - back).max(0),
        }
    }

    /// The movements that are still to be booked: kind and units, in this order. Those of 0 units do not count. After
    /// they are booked, the net of `moved` equals the net of what is implied.
    #[must_use]
    pub fn owed(&self, whole: u64) -> [(KindV1, i64); 4] {
        let implied = self.implied(whole);
        let (committed, on_hand) = implied.net();
        let mut moved = self.moved;
        let sold = (implied.sold - moved.sold).max(0);
        moved.sold += sold;
        moved.fulfilled += (implied.fulfilled - moved.fulfilled).max(0);
        moved.returned += (implied.returned - moved.returned).max(0);
        // Correct the units on hand first. That changes the committed units too.
        let missing = on_hand - moved.net().1;
        moved.returned += missing.max(0);
        moved.fulfilled += (-missing).max(0);
        let surplus = moved.net().0 - committed;
        [
            (KindV1::Sale, sold + (-surplus).max(0)),
            (KindV1::Cancellation, surplus.max(0)),
            (KindV1::Fulfilment, moved.fulfilled - self.moved.fulfilled),
            (KindV1::Return, moved.returned - self.moved.returned),
        ]
    }
}
