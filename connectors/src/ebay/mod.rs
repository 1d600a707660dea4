//! eBay. `orders` reads orders and public keys, in the spans of time that `span` chooses. `quantities` sets and reads
//! quantities.

mod orders;
pub mod quantities;
mod span;

pub(crate) use orders::PAGE;
pub use orders::{Ebay, EbaySettings};
