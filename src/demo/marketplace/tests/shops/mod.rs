//! The simulated shops of all kinds but Shopify and Amazon from outside, over real sockets, and all kinds against
//! recorded answers or examples.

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
