//! The rules that change the levels of a SKU.
//!
//! | module | holds |
//! | --- | --- |
//! | `booking` | writes movements to the ledger |
//! | `observing` | notes movements on the listings |
//! | `on_hand` | places counts, late reports and corrections in time |
//! | `unfound` | holds units that were cancelled for lack of stock |
//! | `request` | checks and applies API requests |
//! | `returns` | goods that a person takes back from an order |
//! | `reservation`, `escrow` | reservations; quotas from which a node reserves by itself |
//! | `sold_kits` | the components of kits that were sold without an order |
//! | `incoming` | transfers on their way, and goods that arrive elsewhere |
//! | `reported` | the ids of the movements that channels report |
//! | `sides` | the counts of merged SKUs, and the side that a late report concerns |
//! | `stockless` | frees or commits the units of a SKU that loses or gets its stock |

pub(crate) mod booking;
pub mod escrow;
mod incoming;
mod observing;
pub(crate) mod on_hand;
mod owned;
mod reported;
pub(crate) mod request;
pub mod reservation;
pub mod returns;
pub(crate) mod sides;
mod sold_kits;
pub(crate) mod stockless;
pub(crate) mod unfound;

pub use records::stock::kits;
pub use records::stock::{Margins, Stock};
