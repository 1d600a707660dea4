//! The details that only an ERP's orders have.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::{Amount, Millis};
use serde::{Deserialize, Serialize};

use crate::order::LineImage;

/// The details of an ERP's order in one image, apart from its lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErpImage {
    /// The part that the order keeps.
    pub order: ErpOrder,
    /// The locations that ship its lines.
    pub locations: Vec<LineLocation>,
    /// All its shipments and returns so far.
    pub moves: Vec<OrderMove>,
}

/// The traits of an order in an ERP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErpOrder {
    /// The creator of the order.
    pub origin: ErpOrigin,
    /// True once goods have left for it; of a delivery, once fewer have left without a backorder, or some have left
    /// elsewhere. From then on, a line that the warehouse has ended is final.
    pub has_shipped: bool,
    /// The goods as they were ordered, by which its original is told from another order with the same number. Empty if
    /// it names no number.
    pub ordered: Vec<LineImage>,
    /// True if a supplier, or a warehouse that the ledger lacks, ships some of its goods. Its lines leave these out.
    #[serde(with = "formats::since_4")]
    pub ships_elsewhere: bool,
    /// The parts of units that its lines leave out, by the ERP's id of the product.
    #[serde(with = "formats::since_4")]
    pub remainders: BTreeMap<String, LineRemainders>,
    /// True if it was cancelled after its goods were picked, and none has reached a customer.
    #[serde(with = "formats::since_5")]
    pub is_cancelled_after_picking: bool,
}

/// The sums of the parts of units of some movements. No line books them: they tell how many kits an order has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineRemainders {
    /// Those of the shipments, done or not.
    pub wanted: Amount,
    /// Those of the shipments that are done.
    pub shipped: Amount,
    /// Those of the returns.
    pub returned: Amount,
}

/// The creator of an order in an ERP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErpOrigin {
    /// Nothing says that. It is the ERP's own sale, unless it names another channel's order.
    #[default]
    Unmarked,
    /// A connector marked it as a copy. Without a known original its units do not count.
    Marked,
    /// The same, but its returns count, because the original's channel reports none.
    MarkedWithReturns,
    /// It is the [delivery](super::OrderDelivery) of another channel's order.
    Delivery,
}

/// The location that ships most units of a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineLocation {
    /// The id of the line.
    pub line: String,
    /// The ledger's location.
    pub location: String,
    /// The units that each location ships or has shipped, if there are several.
    #[serde(with = "formats::since_4")]
    pub units: Vec<(String, i64)>,
}

/// A shipment or a return of one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderMove {
    /// The id that it has as a [`StockMove`](crate::movement::StockMove) too. It is booked once, as whichever comes first.
    pub id: String,
    /// The id of the line. That of a kit's component is the id of the kit's line, `/`, and an id of its own.
    pub line: String,
    /// True if the units came back.
    pub is_return: bool,
    pub quantity: i64,
    /// The ledger's location.
    pub location: String,
    /// When, by the ERP's clock.
    pub version: Millis,
}
