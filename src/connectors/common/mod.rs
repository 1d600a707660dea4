//! The parts that all kinds share. The crate's root re-exports each module.

pub mod account;
pub mod api;
pub mod compared;
pub mod connect;
pub mod erp;
pub mod kind;
pub mod lagging;
pub mod managed;
pub mod outcome;
pub(crate) mod paging;
pub mod places;
pub mod pushed;
pub(crate) mod report;
pub mod settings;
pub mod source;
pub mod token;
