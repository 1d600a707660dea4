//! Orders: polls, the search, and delivery orders in an ERP.

mod asked;
mod deliveries;
mod lives;
pub(crate) mod search;
mod sources;
