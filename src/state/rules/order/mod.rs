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
pub use sale::LinePart;
pub(crate) use stored::order::drawn;
pub use stored::order::ending::{CloseAs, Closing, UnfoundUnits, WriteOff};
pub use stored::order::goods::OtherGoods;
pub use stored::order::places::{LinePlaces, RecordedUnits};
pub use stored::order::{LineBefore, Order, OrderId, OrderLine, RecordedUnitsByKind};
pub use types::order::{
    History, LineImage, OrderStatus, OrderTraits, OriginalNumber, RemainingUnits, Removal,
    RemovalLine,
};
