//! Shopify. `store` makes the calls, with the token that they need. `orders` reads orders, and `client` sets and reads
//! quantities.

pub mod client;
pub mod orders;
mod places;
mod store;
mod whole;

pub use store::{Access, ShopifySettings};
