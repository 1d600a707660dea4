//! The tests of payloads, one file for each kind of channel. They form one program, which is built and linked once.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod common;
#[path = "../odoo/parser/tests/database.rs"]
mod database;
#[path = "payloads.rs"]
mod payloads;
mod support;

mod amazon;
mod ebay;
mod generic;
mod json;
mod listings;
mod odoo;
mod odoo_and_generic;
mod odoo_kits;
mod odoo_sales;
mod odoo_versions;
mod order_ends;
mod recorded;
mod shopify;
mod shopify_poll;
mod walmart;
mod woocommerce;
mod woocommerce_lines;
