//! eBay. `orders` reads orders and public keys, in the spans of time that `span` chooses. `quantities` sets and reads
//! quantities, and `catalogue` reads listings. Both use the Inventory API and, through `trading`, the Trading API.
//! `connect` checks a new channel, and `subscriptions` keeps its notifications coming. `on_hold` finds blocked listings.

mod catalogue;
mod connect;
#[cfg(test)]
mod connect_tests;
mod on_hold;
mod orders;
pub mod parser;
pub mod quantities;
mod source;
mod span;
mod spec;
mod subscriptions;
#[cfg(test)]
mod tests;
mod trading;

pub use orders::{Ebay, EbaySettings};
pub use spec::KIND;
