//! Orders: merged from facts, with the same result in any order of arrival.
//!
//! A *fact* is an event that a channel reports. An *image* is a fact with the state of an order's
//! lines, and is *complete* or *whole* if it lists them all. Its *traits* describe the order
//! itself. A *copy* is an order that repeats another channel's order. Both form one *sale*, of
//! which each line *books* (records in the ledger) only its *part*.
//!
//! Images of an order merge by the channel's own version. A removal (cancelled, shipped or returned units) is a fact
//! with an id of its own. It is kept even if it arrives first, and the lowest number of units that was reported under
//! its id counts. Stock moves by the difference between what the merged line implies and what was already moved for it.
//! So a fact that arrives as a webhook, again in a later delivery about the order, and once more by polling moves stock
//! once.
//!
//! | module | holds |
//! | --- | --- |
//! | `ending` | units that are written off or not found, and lines that a person closed |
//! | `sale` | one sale that several channels report |
//! | `places` | units at other locations than their line's |
//! | `drawn` | units at the locations of a sum |
//! | `goods` | units that were shipped as another product than their line has now |
//! | `dating` | the time of shipments and returns |
//! | `totals` | shipped and returned units, and voided shipments |
//! | `overlap` | cancellations that an adapter reports twice |
//! | `identity` | whether two reports with one number are the same order |

pub mod dating;
pub mod drawn;
pub mod ending;
pub mod goods;
pub mod identity;
pub mod overlap;
pub mod places;
pub mod sale;
pub mod totals;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::erp::{ErpOrder, OrderDelivery};
use types::fact::Text;
use types::kit::Parts;
use types::movement::MovementKind;
use types::order::{
    History, LineImage, OrderStatus, OrderTraits, OriginalNumber, Removal, UNKNOWN_UNITS_MAX,
};

use crate::erp::master::PendingShipment;
use crate::erp::one_sided::OneSidedUnits;
use crate::limits::LATE_MS;
use crate::order::dating::DatedUnits;
use crate::order::ending::{UnfoundUnits, WriteOff};
use crate::order::goods::OtherGoods;
use crate::order::overlap::QuantityReports;
use crate::order::places::LinePlaces;
use crate::order::sale::LinePart;
use crate::order::totals::LineTotals;
use crate::{Amount, Id, Millis};

/// Identifies an order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OrderId {
    /// The name of its channel.
    pub channel: Id,
    /// The id that the channel gave it.
    pub id: Id,
}

impl OrderId {
    pub fn new(channel: impl Into<Id>, id: impl Into<Id>) -> Self {
        Self { channel: channel.into(), id: id.into() }
    }
}

/// An order, merged from all facts about it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// Lines by the channel's id.
    pub lines: BTreeMap<String, OrderLine>,
    /// Version of the newest image that named all lines; 0 without one. Lines with an older version were taken out.
    pub complete_version: u64,
    /// Version of the newest such image from before `since`.
    pub complete_version_before: u64,
    /// When the last fact about it arrived.
    pub touched: Millis,
    /// Shipments and returns from before this time move no stock, because no level includes those units. It is the time
    /// at which the channel became known, or before which an order may have been booked and forgotten. An image only
    /// describes its own time: only a removal says that a shipped unit left earlier.
    pub since: Millis,
    /// Dead letters that leave the list once no line waits for a mapping any more.
    pub letters: Vec<(u64, u32)>,
    /// Lines of which some units are at another location than the line, by the channel's id of the line.
    pub places: BTreeMap<String, LinePlaces>,
    /// When it was placed, by the channel's clock, or else the version of its oldest image; 0 if release 0.2 stored it.
    #[serde(with = "formats::since_3")]
    pub placed: Millis,
    /// Tells it from another order with the same number; 0 if unknown. See [`OrderTraits::key`].
    #[serde(with = "formats::since_3")]
    pub key: u64,
    /// Its number, if a later order has that by now.
    #[serde(with = "formats::since_3")]
    pub previous_number: Option<String>,
    /// True if it was imported as history. The units that had left by then move no stock.
    #[serde(with = "formats::since_3")]
    pub is_history: bool,
    /// Numbers that it may have on another channel.
    #[serde(with = "formats::since_3")]
    pub originals: Vec<OriginalNumber>,
    /// True if one of these numbers is that of a known order.
    #[serde(with = "formats::since_3")]
    pub is_copy: bool,
    /// The other orders that report the same sale: its original, and copies.
    #[serde(with = "formats::since_3")]
    pub same_sale: Vec<OrderId>,
    /// The number that people know it by, if that is not its id.
    #[serde(with = "formats::since_3")]
    pub name: Option<String>,
    /// Set if it is an order of an ERP.
    #[serde(with = "formats::since_3")]
    pub erp: Option<Box<ErpOrder>>,
    /// Its delivery in an ERP.
    #[serde(with = "formats::since_3")]
    pub delivery: Option<Box<OrderDelivery>>,
    /// Log index of the last [rename](crate::skus::renames::Renames) that its SKUs have followed.
    #[serde(with = "formats::since_3")]
    pub renamed: u64,
    /// Set on one open order of a sale that takes more goods than any of its channels has ordered.
    #[serde(with = "formats::since_4")]
    pub differs_from_copies: bool,
    /// The channel that ships its original from a [mirror](crate::locations::Mirror), if it is the copy of such an order.
    #[serde(with = "formats::since_4")]
    pub fulfilled_by: Option<String>,
    /// Set on one order of a sale if its shop and an ERP disagree: see [`Order::one_sided`].
    #[serde(with = "formats::since_4")]
    pub unmatched: Option<OneSidedUnits>,
    /// Set on one order of a sale whose shipments the master of their stock has not booked.
    #[serde(with = "formats::since_5")]
    pub pending_shipments: Vec<PendingShipment>,
}

/// One line, merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderLine {
    /// Version of the image that `quantity` comes from; 0 before the first image.
    pub version: u64,
    /// Units ordered in that image.
    pub quantity: i64,
    /// The shipped units, [merged](totals) from its images.
    pub fulfilled: i64,
    /// The returned units, merged in the same way.
    pub returned: i64,
    /// The line in images from before [`Order::since`].
    pub before: LineBefore,
    /// The channel's id of the item, from the first fact that names one or the image that changed the product.
    pub listing: Option<String>,
    /// The SKU, from the first fact that names one or from a mapping. Without a SKU the line waits.
    pub sku: Option<String>,
    /// The stock that one unit takes, by SKU, if the SKU was a kit when it was set; otherwise empty.
    pub parts: Parts,
    /// True if a dead letter lists it as waiting for a mapping.
    pub waits: bool,
    /// True if it is noted among the [names](crate::links::names), and will be booked once the mapping exists.
    pub awaits_name: bool,
    /// The location or the sum it draws from: of the place that sold it, or that ships most of it; else the
    /// channel's own.
    pub location: String,
    /// Its removals, by id.
    pub removals: BTreeMap<String, (Removal, i64)>,
    /// Removals from before [`Order::since`].
    pub early: BTreeSet<String>,
    /// Units that were booked for it already.
    pub moved: RecordedUnitsByKind,
    /// The SKU in the channel's payloads, if a mapping gave the line another.
    #[serde(with = "formats::since_3")]
    pub own_sku: Option<String>,
    /// The status in the newest image.
    #[serde(with = "formats::since_3")]
    pub status: OrderStatus,
    /// The version and the units of the newest image in which the order was not [discarded](OrderStatus::Discarded).
    #[serde(with = "formats::since_3")]
    pub undiscarded: (u64, i64),
    /// Set once the channel has taken units out of the order without a restock.
    #[serde(with = "formats::since_3")]
    pub write_off: Option<WriteOff>,
    /// Set if another order reports the same sale, or if a person closed the line.
    #[serde(with = "formats::since_3")]
    pub part: Option<Box<LinePart>>,
    /// The goods that it had before, or that a shipment names instead, oldest first.
    #[serde(with = "formats::since_4")]
    pub other_goods: Vec<OtherGoods>,
    /// When its goods last left or came back, by the channel's clock; 0 if unknown.
    #[serde(with = "formats::since_4")]
    pub moved_at: Millis,
    /// Its shipments in the order of their arrival, until goods come back.
    #[serde(with = "formats::since_4")]
    pub shipments: Vec<DatedUnits>,
    /// Set if units were cancelled for lack of stock.
    #[serde(with = "formats::since_5")]
    pub unfound: Option<UnfoundUnits>,
    /// The sources of `fulfilled` and `returned`.
    #[serde(with = "formats::since_5")]
    pub totals: Option<Box<LineTotals>>,
    /// The sources of the same units in `before`.
    #[serde(with = "formats::since_5")]
    pub totals_before: Option<Box<LineTotals>>,
    /// The times of its quantities and cancellations, which show their [overlap].
    #[serde(with = "formats::since_5")]
    pub reports: Option<Box<QuantityReports>>,
    /// The units of `fulfilled` and `returned` that never left, and so count as cancelled.
    #[serde(with = "formats::since_5")]
    pub unshipped_returns: i64,
}

/// A line as it was before [`Order::since`], merged from the images of that time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineBefore {
    /// Version of the newest of these images, and the units ordered in it; 0 without one.
    pub ordered: (u64, i64),
    /// The shipped units in these images.
    pub fulfilled: i64,
    /// The returned units in these images.
    pub returned: i64,
}

/// Units booked for a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedUnitsByKind {
    /// Booked as sold.
    pub sold: i64,
    /// Booked as cancelled.
    pub cancelled: i64,
    /// Booked as shipped.
    pub fulfilled: i64,
    /// Booked as returned.
    pub returned: i64,
}

impl Order {
    /// Returns true if an event happened before [`Order::since`], by the channel's clock.
    #[must_use]
    pub const fn is_before(&self, at: Millis) -> bool {
        at.saturating_add(LATE_MS) < self.since
    }

    /// The version of its newest image; 0 without one.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.lines.values().map(|line| line.version).fold(self.complete_version, u64::max)
    }

    /// When it was placed, or the nearest time that is known.
    #[must_use]
    pub fn placed_at(&self) -> Millis {
        let versions = self.lines.values().map(|line| line.version);
        let times = versions.chain([self.placed]).filter(|time| *time > 0);
        times.min().unwrap_or(self.touched)
    }

    /// The [open](OrderLine::open) units of all lines.
    #[must_use]
    pub fn open(&self) -> i64 {
        self.lines.values().map(|line| line.open(self.complete_version)).sum()
    }

    /// Returns true if it holds units, or waits for those that another order of its sale holds. A line without a SKU
    /// holds none.
    #[must_use]
    pub fn is_unfinished(&self) -> bool {
        let mut recorded = self.lines.values().filter(|line| line.sku.is_some());
        recorded.any(|line| {
            line.open(self.complete_version) > 0 || line.decided(self.complete_version).net().0 > 0
        })
    }

    /// Merges the traits of an image, after its lines. `is_new` is true for the first image of the order.
    pub fn merge_traits(
        &mut self,
        version: u64,
        traits: &OrderTraits,
        lines: &[LineImage<impl Text>],
        is_new: bool,
        now: Millis,
    ) {
        let placed = if traits.placed == 0 { version } else { traits.placed };
        self.placed = if self.placed == 0 { placed } else { self.placed.min(placed) };
        self.key = traits.key.filter(|key| *key != 0).unwrap_or(self.key);
        self.name = self.name.take().or_else(|| traits.name.clone());
        // A shop that deletes its imported orders gets nothing back.
        let status = if self.is_history { OrderStatus::Discarded } else { traits.status };
        for image in lines {
            if let Some(line) = self.lines.get_mut(&*image.id) {
                line.merge_status(version, status);
                if traits.status != OrderStatus::Discarded {
                    line.undiscarded = line.undiscarded.max((version, image.quantity));
                }
            }
        }
        let is_history =
            |signs: &History| (is_new || signs.is_certain) && signs.is_past(self.since, now);
        if let Some(history) = traits.history.filter(is_history)
            && !self.is_history
        {
            // The units that had left at the import were on no shelf, like those from before the channel was known.
            self.is_history = true;
            self.since = self.since.max(history.imported.saturating_add(LATE_MS + 1));
            self.was_so_before(version, false, lines);
        }
    }

    /// Merges an image from before [`Order::since`].
    pub fn was_so_before(
        &mut self,
        version: u64,
        is_complete: bool,
        lines: &[LineImage<impl Text>],
    ) {
        for image in lines {
            let Some(OrderLine { before, .. }) = self.lines.get_mut(&*image.id) else { continue };
            before.ordered = before.ordered.max((version, image.quantity));
            before.fulfilled = before.fulfilled.max(image.fulfilled);
            before.returned = before.returned.max(image.returned);
        }
        if is_complete {
            self.complete_version_before = self.complete_version_before.max(version);
        }
        for OrderLine { before, .. } in self.lines.values_mut() {
            if (1..self.complete_version_before).contains(&before.ordered.0) {
                before.ordered = (self.complete_version_before, 0);
            }
        }
    }
}

impl RecordedUnitsByKind {
    /// Notes a booked movement.
    pub const fn record_movement(&mut self, kind: MovementKind, quantity: i64) {
        match kind {
            MovementKind::Sale => self.sold += quantity,
            MovementKind::Cancellation => self.cancelled += quantity,
            MovementKind::Fulfilment => self.fulfilled += quantity,
            MovementKind::Return => self.returned += quantity,
            _ => {}
        }
    }

    /// The net change of committed units, and of units on hand. Only this counts: fewer sold units equal more cancelled
    /// ones, and units that were cancelled after they were shipped have come back.
    #[must_use]
    pub const fn net(&self) -> (i64, i64) {
        (self.sold - self.cancelled - self.fulfilled, self.returned - self.fulfilled)
    }

    /// Counts some shipped and returned units as cancelled instead, which leaves the net unchanged.
    fn with_returns_cancelled(self, units: i64) -> Self {
        let units = units.min(self.fulfilled).min(self.returned).max(0);
        Self {
            sold: self.sold,
            cancelled: self.cancelled + units,
            fulfilled: self.fulfilled - units,
            returned: self.returned - units,
        }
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

impl OrderLine {
    /// The stock that one unit takes, by SKU.
    #[must_use]
    pub fn takes(&self) -> Parts {
        let own = self.sku.iter().filter(|_| self.parts.is_empty());
        own.map(|sku| (sku.clone(), Amount::ONE)).chain(self.parts.iter().cloned()).collect()
    }

    /// Merges an image, if it is newer. If two images have the same version, the larger quantity wins, so that the
    /// order of arrival does not matter.
    pub fn merge(&mut self, version: u64, image: &LineImage<impl Text>) {
        if (version, image.quantity) > (self.version, self.quantity) {
            (self.version, self.quantity) = (version, image.quantity);
        }
        self.fulfilled = self.fulfilled.max(image.fulfilled);
        self.returned = self.returned.max(image.returned);
    }

    /// The most units that the line once had and that are never booked, by an image that is not merged yet. `complete_version` is the
    /// version of the order's newest whole image.
    #[must_use]
    pub fn unbooked(&self, version: u64, complete_version: u64, quantity: i64) -> i64 {
        let observed = self.part.as_ref().map_or(self.moved, |part| part.observed).sold;
        if version < self.version.max(complete_version) {
            (quantity - observed).max(0)
        } else if version > self.version && quantity == 0 && observed == 0 {
            // The image of a cancelled order does not say what was ordered.
            UNKNOWN_UNITS_MAX
        } else {
            0
        }
    }

    /// Merges what the status in an image says, after the image itself.
    pub(crate) fn merge_status(&mut self, version: u64, status: OrderStatus) {
        if version != self.version {
            return;
        }
        self.status = status;
        if let Some(write_off) =
            self.write_off.as_mut().filter(|write_off| write_off.version < version)
            && status == OrderStatus::Awaited
        {
            write_off.revoke(version);
        }
    }

    /// The movements that all facts so far imply. `complete_version` is the version of the order's newest whole image. Removals
    /// wait for an image, because nothing was sold before it.
    #[must_use]
    pub fn implied(&self, complete_version: u64) -> RecordedUnitsByKind {
        if self.version == 0 {
            return RecordedUnitsByKind::default();
        }
        let (mut now, written_off) = self.comes_to_now(complete_version);
        now.fulfilled += written_off;
        let LineBefore { ordered, fulfilled, returned } = self.before;
        // Without an image from that time, as many units were ordered then as now.
        let ordered = if ordered.0 == 0 { now.sold } else { ordered.1 };
        let remaining = self.write_off.and_then(|write_off| write_off.remaining_before);
        let (mut then, written_off) =
            self.comes_to(ordered, (fulfilled, returned), remaining, |id| self.early.contains(id));
        // Units that were written off then, and are not any more, never left the shelf.
        then.fulfilled += written_off.min((now.fulfilled - then.fulfilled).max(0));
        now.since(then).with_returns_cancelled(self.unshipped_returns)
    }

    /// The movements that the ledger must have for the line: its part, or else all that its facts imply.
    #[must_use]
    pub fn due(&self, complete_version: u64) -> RecordedUnitsByKind {
        self.part.as_ref().map_or_else(|| self.implied(complete_version), |part| part.due)
    }

    /// The units that the line commits, or will once it has a SKU.
    #[must_use]
    pub fn open(&self, complete_version: u64) -> i64 {
        self.due(complete_version).net().0.max(0)
    }

    /// The units that were not shipped and never will be, and that the channel did not put back on sale.
    #[must_use]
    pub fn written_off(&self, complete_version: u64) -> i64 {
        self.write_off.map_or(0, |_| self.comes_to_now(complete_version).1)
    }

    fn comes_to_now(&self, complete_version: u64) -> (RecordedUnitsByKind, i64) {
        let sold = if self.version < complete_version { 0 } else { self.quantity };
        let remaining = self.write_off.and_then(|write_off| write_off.remaining);
        let sold = if self.status == OrderStatus::Discarded {
            // Units that were shipped, written off or closed do not come back from the trash.
            let written_off = remaining.map(|_| self.undiscarded.1);
            let closed =
                self.part.iter().flat_map(|part| &part.closings).map(|closing| closing.ordered);
            closed.chain(written_off).fold(sold.max(self.fulfilled), i64::max)
        } else {
            sold
        };
        self.comes_to(sold, (self.fulfilled_with_returns(), self.returned), remaining, |_| true)
    }

    /// The movements for `sold` ordered units, of which images call some shipped and some returned, with the removals
    /// that count. Also returns the units that are written off, which the movements still leave committed.
    fn comes_to(
        &self,
        sold: i64,
        (fulfilled, returned): (i64, i64),
        remaining: Option<i64>,
        counts: impl Fn(&str) -> bool,
    ) -> (RecordedUnitsByKind, i64) {
        let sum = |desired: Removal| -> i64 {
            let of_kind =
                self.removals.iter().filter(|(id, (removal, _))| *removal == desired && counts(id));
            of_kind.map(|(_, (_, quantity))| quantity).sum()
        };
        let shipped = sum(Removal::Fulfilled).max(fulfilled);
        let refunded = sum(Removal::Cancelled);
        let twice = self.cancelled_twice(refunded + shipped - sold, &counts);
        let cancelled = (refunded - twice).max(0).min(sold);
        let returned = sum(Removal::Returned).max(returned);
        // Units that were shipped and are no longer ordered have come back. Reported returns are these units first.
        let back = (shipped - sold).max(0);
        let units = RecordedUnitsByKind {
            sold,
            cancelled,
            // Units that were cancelled after they were shipped have come back too.
            fulfilled: shipped.min(sold - cancelled),
            returned: (returned - back).max(0),
        };
        let written_off =
            |_| WriteOff::units(remaining, units.net().0, sum(Removal::NoRestock), shipped);
        (units, self.write_off.map_or(0, written_off))
    }

    /// The movements that are still to be booked: kind and units, in this order. Those of 0 units do not count.
    #[must_use]
    pub fn owed(&self, complete_version: u64) -> [(MovementKind, i64); 4] {
        self.moved.up_to(self.due(complete_version))
    }
}

impl RecordedUnitsByKind {
    /// The movements after which the net of these units equals the net of `implied`.
    #[must_use]
    pub fn up_to(self, implied: Self) -> [(MovementKind, i64); 4] {
        let (committed, on_hand) = implied.net();
        let mut moved = self;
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
            (MovementKind::Sale, sold + (-surplus).max(0)),
            (MovementKind::Cancellation, surplus.max(0)),
            (MovementKind::Fulfilment, moved.fulfilled - self.fulfilled),
            (MovementKind::Return, moved.returned - self.returned),
        ]
    }
}
