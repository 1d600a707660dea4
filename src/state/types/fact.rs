//! The events that channels report, in one form for all kinds of channel.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Deref;

use crate::Millis;
use serde::{Deserialize, Serialize};

use crate::catalogue::CatalogueFact;
use crate::erp::ErpFact;
use crate::movement::StockMove;
use crate::order::{
    AssignedUnits, LineImage, OrderTraits, RemainingUnits, RemovalLine, UnpaidOrder,
};
use crate::quota::QuotaEvent;

/// An event that a channel reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact<T = String> {
    /// Lines of an order as the channel shows them.
    Image {
        /// The channel's id of the order.
        order: T,
        /// Grows with each change of the order: the channel's own time of change, in milliseconds.
        version: u64,
        /// True if these are all lines of the order. Lines that are not named were taken out.
        whole: bool,
        /// Its lines, without those that take no stock.
        lines: Vec<LineImage<T>>,
        /// The order's other details.
        #[serde(with = "formats::since_3")]
        traits: Option<Box<OrderTraits>>,
    },
    /// Units of an order that were fulfilled, returned or cancelled. Removals have ids of their own, and are only ever
    /// added.
    Removals {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock.
        version: u64,
        /// The removals.
        lines: Vec<RemovalLine>,
    },
    /// An authentic delivery that could not be parsed. It is kept with its body, so that nothing is lost.
    Dead {
        /// Why it could not be parsed.
        reason: String,
        /// The body as it was received.
        #[serde(with = "crate::collections::bytes")]
        body: Vec<u8>,
    },
    /// The channel's id of an item belongs to this SKU. Learned from a payload that names both.
    Listed {
        /// The channel's id.
        listing: T,
        /// The SKU, as the channel spells it.
        sku: T,
        /// When, by the channel's clock. The newest wins.
        version: u64,
    },
    /// The quantity that the channel shows. An observation: it never moves stock.
    Shown {
        /// The channel's id of the item.
        listing: String,
        /// The SKU, where the payload names one.
        sku: Option<String>,
        /// The channel's id of the place, if it has several.
        location: Option<String>,
        quantity: i64,
        /// When, by the channel's clock. The newest wins.
        version: u64,
    },
    /// Stock that moved outside of any order: a receipt, a transfer, a shipment of a warehouse.
    Moved(StockMove),
    /// The order changed, and the delivery does not say how. The order must be fetched.
    Reload {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock.
        version: u64,
    },
    /// The order was fetched. That answers all requests for it up to `asked`.
    Fetched {
        /// The channel's id of the order.
        order: String,
        /// Log index of the newest [`Fact::Reload`] that this answers.
        asked: u64,
    },
    /// The orders were polled up to `cursor`. The poll's results are in earlier deliveries.
    Polled {
        /// Where the next poll begins, by the channel's clock. Two nodes may poll at once, so the latest cursor is
        /// kept.
        cursor: u64,
    },
    /// An event of a node's quotas. It does not come from a channel.
    Escrow(QuotaEvent),
    /// All orders that the channel listed at a time have arrived, in earlier deliveries. Units that went missing well
    /// before that time, and still are, become a drift.
    Looked {
        /// When the poll began.
        began: Millis,
    },
    /// The channel's places that the next facts of this delivery are about, by the ids of their lines and removals.
    Places(Vec<(String, String)>),
    /// The channel's places from which the lines of an order are shipped, including units that have already left.
    Assigned {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock: the newest counts.
        version: u64,
        /// All lines of which that is known.
        units: Vec<AssignedUnits>,
    },
    /// A new order does not say from which of the channel's places it is shipped: only fetching it tells.
    Unplaced {
        /// The channel's id of the order.
        order: String,
    },
    /// The channel holds the units of an order until it is paid, and does not lower its quantities for them.
    Held(UnpaidOrder),
    /// Only so many units of these lines will still be shipped. Their other open units did not go back on sale.
    Remaining {
        /// The channel's id of the order.
        order: String,
        /// The version of the image that says so: the newest counts.
        version: u64,
        lines: Vec<RemainingUnits>,
    },
    /// An event that only an ERP reports.
    Erp(ErpFact),
    /// News of the channel's catalogue.
    Catalogue(CatalogueFact),
    /// The channel asks to erase buyers' data.
    Erase(ErasureRequest),
    /// News of the stock that the channel keeps for the seller.
    Mirror(MirrorFact),
    /// The earlier facts of this delivery cancel units, and only the fetched order says why. It must be the last fact.
    ReasonOmitted {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock.
        version: u64,
    },
    /// The earlier facts of this delivery cancel units that the seller does not have.
    OutOfStock {
        /// The channel's id of the order.
        order: String,
        /// When they were cancelled, by the channel's clock.
        version: u64,
        /// All such units so far, by line id. If it is empty, all cancelled units of the order are meant. With 0 units, all
        /// cancelled units of that line are.
        lines: Vec<(String, i64)>,
    },
    /// The shop reports who changed a quantity. In a poll, it must precede [`Fact::Looked`].
    Written(StockWrite),
}

impl<T: Text> Fact<T> {
    /// Returns true if it reports neither an order nor a movement, so that nothing is lost without its channel.
    pub const fn only_describes_channel(&self) -> bool {
        matches!(
            self,
            Self::Polled { .. }
                | Self::Looked { .. }
                | Self::Fetched { .. }
                | Self::Places(_)
                | Self::ReasonOmitted { .. }
                | Self::Listed { .. }
                | Self::Shown { .. }
                | Self::Catalogue(_)
                | Self::Mirror(MirrorFact::Levels { .. })
                | Self::Erp(
                    ErpFact::OnHand { .. }
                        | ErpFact::Delivers(_)
                        | ErpFact::Unreported(_)
                        | ErpFact::Database { .. }
                )
        )
    }

    /// A copy that outlives the log entry, for a dead letter.
    pub fn owned(&self) -> Fact {
        crate::collections::packed::convert(self)
    }
}

/// A text in a delivery: `String`, or `&str` if it is read in place.
pub trait Text: Deref<Target = str> + Serialize {}

impl<T: Deref<Target = str> + Serialize> Text for T {}

/// One change of a quantity, as the shop logged it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockWrite {
    /// Identifies the write on its channel: the state drops repeats, in any delivery. A number that
    /// a restored or new log uses again needs another id.
    pub id: String,
    /// The channel's id of the item that holds the stock, as in [`Fact::Shown`].
    pub listing: String,
    /// The quantity just before the write. It may be negative.
    pub old: i64,
    /// The quantity just after the write. It may be negative.
    pub new: i64,
    /// The author of the write.
    pub origin: WriteOrigin,
    /// The time of the write, by the channel's clock.
    pub at: Millis,
}

/// The author of a [`StockWrite`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOrigin {
    /// A person in the shop's admin.
    Person,
    /// A product import.
    Import,
    /// Another program or plugin.
    App,
    /// An order, a cancellation or a refund. It is never an edit, and need not be reported.
    Order,
    /// A push. It is never an edit, and need not be reported.
    Stockraft,
    /// An author that the shop does not name, because its log has a gap. A reading finds the size of the edit.
    Unknown,
}

/// A request to erase personal data. A subject is the hash of a field that identifies a buyer or an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasureRequest {
    /// Concerns these subjects at the channel that sent it.
    Customer(Vec<String>),
    /// Concerns these subjects at all channels of its kind: a marketplace notifies only one of them.
    Account(Vec<String>),
    /// Concerns all buyers of the channel.
    Shop,
}

/// The free units of a SKU at a mirror.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirroredLevel {
    /// The ledger's SKU.
    pub sku: String,
    pub free: i64,
}

/// News of the stock that a channel keeps for the seller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorFact {
    /// A part of a reading.
    Levels {
        /// The channel's name of the place.
        place: String,
        /// When the reading ended, in cluster time.
        read_at: Millis,
        /// The levels that differ from the ledger's.
        rows: Vec<MirroredLevel>,
        /// The number of listings that have units, but no SKU that can have stock.
        unlinked: u64,
    },
    /// The order with this id is shipped from such a place, and not by the seller.
    Fulfilled(String),
}
