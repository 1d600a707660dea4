//! Helpers that several areas share.

pub(crate) mod api;
pub(crate) mod command;
pub(crate) mod mugs;
pub(crate) mod seller;
