//! Orders: polls, the search, and delivery orders in an ERP.

mod asked;
mod deliveries;
pub(crate) mod search;
mod sources;
