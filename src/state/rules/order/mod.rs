//! The rules that compare orders with each other, and their index. [`Order`] merges the facts about one order.
//!
//! | module | holds |
//! | --- | --- |
//! | `sale` | one sale that several channels report |
//! | `dating` | the time of shipments and returns |
//! | `index` | the search for open orders and for copies |

pub(crate) mod dating;
mod index;
pub(crate) mod sale;

pub use dating::DatedUnits;
pub use drawn::{DrawnMove, DrawnUnits, LineUnits};
pub use index::{OrderIndex, OrderSet};
pub(crate) use records::order::drawn;
pub use records::order::ending::{CloseAs, Closing, UnfoundUnits, WriteOff};
pub use records::order::goods::OtherGoods;
pub use records::order::places::{LinePlaces, RecordedUnits};
pub use records::order::{LineBefore, Order, OrderId, OrderLine, RecordedUnitsByKind};
pub use sale::LinePart;
pub use types::order::{
    History, LineImage, OrderStatus, OrderTraits, OriginalNumber, RemainingUnits, Removal,
    RemovalLine,
};
