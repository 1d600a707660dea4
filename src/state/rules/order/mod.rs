//! The rules that store orders, and compare them with each other. [`Order`] merges the facts about one order.
//!
//! | module | holds |
//! | --- | --- |
//! | `sale` | one sale that several channels report |
//! | `dating` | the time of shipments and returns |
//! | `store` | writes and forgets orders |

pub(crate) mod dating;
mod owned;
pub(crate) mod sale;
mod store;

pub use crate::engine::order_index::{OrderIndex, OrderSet};
pub use dating::DatedUnits;
pub use drawn::{DrawnMove, DrawnUnits, LineUnits};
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
