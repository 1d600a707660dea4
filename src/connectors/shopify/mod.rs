//! Shopify. `store` makes the calls, with the token that they need. `orders` reads orders, and `client` sets and reads
//! quantities. `catalogue` reads listings, with `download`. `connect` checks a new store, and `subscriptions` keeps its
//! webhooks.

mod catalogue;
pub mod client;
pub(crate) mod connect;
mod download;
pub mod orders;
mod places;
mod store;
mod subscriptions;
mod whole;

pub use store::{Access, ShopifySettings};
