//! The rules that change the levels of a SKU.
//!
//! | module | holds |
//! | --- | --- |
//! | `booking` | writes movements to the ledger, and notes them at the listings |
//! | `remainders` | looks up parts of units |
//! | `on_hand` | places counts, late reports and corrections in time |
//! | `unfound` | holds units that were cancelled for lack of stock |
//! | `request` | checks and applies API requests |
//! | `returns` | goods that a person takes back from an order |
//! | `reservation`, `escrow` | reservations; quotas from which a node reserves by itself |
//! | `preorders` | selling ahead of stock |
//! | `sold_kits` | the components of kits that were sold without an order |

pub(crate) mod booking;
pub mod escrow;
mod on_hand;
mod owned;
pub(crate) mod preorders;
mod remainders;
pub(crate) mod request;
pub mod reservation;
pub mod returns;
mod sold_kits;
pub(crate) mod unfound;

pub use records::stock::kits;
pub use records::stock::{Margins, Stock};
