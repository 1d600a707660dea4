//! The defects that an audit finds when it compares a channel with the ledger, or checks the ledger
//! itself.
//!
//! A listing's *target* is the quantity that it should show. A *level* is the stock of a SKU at a
//! location. A *split* SKU gives each listing its own *share* of the stock.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{Id, Millis};

/// The thing that a finding is about. It has one finding at most.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FindingSubject {
    /// The quantity of a linked listing, by its [name](crate::listing::ListingKey::name).
    Quantity(Id),
    /// A listing in the channel's list, by the channel's id.
    Listing(Id),
    /// An order, by the channel's id.
    Order(Id),
    /// The units on hand of a SKU at a location.
    OnHand(Id, Id),
    /// The committed units of a SKU at a location.
    Committed(Id, Id),
    /// The shares of a split SKU.
    Shares(Id),
    /// The free units of a SKU at a location of an ERP.
    Free(Id, Id),
    /// The units on hand of a SKU at a location that has a master: an ERP or a feed.
    Master(Id, Id),
}

/// A difference that an audit saw twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The kind of difference.
    pub defect: Defect,
    /// The SKU, if one is known.
    pub sku: Option<Id>,
    /// The channel's id of the listing, the number by which people know the order, or the name of the master.
    pub label: Id,
    /// The units that the channel has, or that the level has.
    pub found: i64,
    /// The units by the ledger, by the open orders, or by the master.
    pub expected: i64,
    /// When it was first found.
    pub since: Millis,
    /// True once a later look found no difference.
    pub is_repaired: bool,
}

impl Finding {
    /// An open finding without a SKU, a label or units.
    #[must_use]
    pub fn new(defect: Defect, since: Millis) -> Self {
        let label = Id::default();
        Self { defect, sku: None, label, found: 0, expected: 0, since, is_repaired: false }
    }
}

/// The kinds of finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Defect {
    /// A listing shows another quantity than its target.
    Quantity(Obstacle),
    /// The channel has no quantity of a linked listing, for this reason of its own.
    Unreadable(String),
    /// A listing sells, and the ledger does not control it.
    Uncontrolled(Uncontrolled),
    /// A listing keeps selling at 0, and nobody has said that this is intended.
    SellsAtZero,
    /// The channel lists an order that the ledger lacks.
    OrderMissing,
    /// The channel lists an order with other units or products than the ledger has.
    OrderDiffers,
    /// A level's committed units differ from those of its open orders.
    CommittedDiffers,
    /// A level has fewer than 0 units on hand.
    NegativeOnHand,
    /// The shares of a split SKU do not match its free units.
    SharesDiffer,
    /// The channel holds other units for an unpaid order than are off sale elsewhere.
    HoldDiffers,
    /// An ERP has fewer free units than the ledger's orders and its own reservations explain.
    FreeDiffers,
    /// A listing should have units on sale, and its status keeps customers from buying them.
    Blocked,
    /// A level has other units on hand than its master and the orders since leave.
    MasterDiffers(Deviation),
}

/// The cause of a level's difference from its master.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deviation {
    /// A person has rejected the master's number.
    Rejected,
    /// A person or a script has changed the level since the master's last report.
    Written,
    /// A drift waits for a decision.
    Undecided,
}

/// The sync engine's reason for a wrong quantity. It chooses the advice, and never hides a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Obstacle {
    /// The channel is paused, or in shadow mode.
    NotUpdated,
    /// The SKU was never counted, or a person must decide on an ERP's quantity.
    Undecided,
    /// The channel refuses the quantity.
    Refused,
    /// Another program sets the quantity.
    SecondWriter,
    /// A channel shows a change whose order it has not listed yet.
    AwaitsOrder,
    /// Other listings may still sell the units.
    AwaitsRoom,
    /// An update waits to be sent.
    Queued,
    /// The engine has sent the target, or believes that the channel shows it.
    NotApplied,
    /// The channel has the target where the engine reads and sets it, and lists another quantity.
    ListDiffers,
}

/// Why the ledger does not control a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Uncontrolled {
    /// The catalogue lacks it: it is new, restored or relisted.
    Unknown,
    /// It gets the quantity of no SKU.
    Unlinked,
    /// The channel does not track its stock.
    Untracked,
    /// It gets the quantity of another SKU than the one that it names.
    OtherSku,
    /// It is stocked at a mapped channel location where it gets no quantity.
    OtherLocation,
}
