//! Tests of several kinds at once, and the helpers that the tests in the kinds' folders share.

pub(crate) mod catalogues;
pub(crate) mod clients;
pub(crate) mod common;
mod conformance;
mod copied_bundles;
mod costs;
mod json;
mod listings;
mod managed;
mod marketplace_orders;
mod odoo_and_generic;
mod order_ends;
mod order_parsers;
mod out_of_stock;
pub(crate) mod payloads;
mod personal;
mod recorded;
mod repository;
mod shop_catalogues;
mod sources;
#[allow(dead_code, reason = "the tests in `signature/` use the rest")]
pub(crate) mod support;
mod voids;

use std::path::Path;

use crate::settings::{ChannelConfig, check_channels};

/// Parses and checks the section of a channel in a private config file.
pub(crate) fn channel(section: &str) -> ChannelConfig {
    let mut channel: ChannelConfig = toml::from_str(section).unwrap();
    check_channels(std::slice::from_mut(&mut channel), Path::new(""), true, &mut |_, reason| {
        panic!("{reason}")
    });
    channel
}
