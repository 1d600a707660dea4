//! eBay. `orders` reads orders and public keys, in the spans of time that `span` chooses. `quantities` sets and reads
//! quantities, and `catalogue` reads listings. Both use the Inventory API and, through `trading`, the Trading API.

mod catalogue;
pub(crate) mod connect;
mod orders;
pub mod quantities;
mod span;
#[cfg(test)]
mod tests;
mod trading;

pub(crate) use orders::PAGE;
pub use orders::{Ebay, EbaySettings};
