//! The simulated shops of all kinds but Shopify and Amazon from outside, over real sockets, and all kinds against
//! recorded answers or examples.

#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "clippy knows the tests themselves, and not the functions that they share"
)]

mod ebay;
mod examples;
mod forms;
mod generic;
mod odoo;
mod odoo_rpc;
mod recorded;
mod sending;
mod support;
mod told;
mod walmart;
mod woocommerce;
