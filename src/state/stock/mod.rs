//! The rules that change levels: movements, reservations, quotas, kits and pre-orders.

pub(crate) mod booking;
pub mod escrow;
pub mod kits;
pub(crate) mod preorders;
pub(crate) mod request;
pub mod reservation;
