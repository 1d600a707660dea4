//! Connected channels and the quantities that they show.

mod adapters;
mod backorders;
mod catalogue;
mod checkout;
pub(crate) mod connect;
mod customer_data;
mod dialects;
mod drifts;
pub(crate) mod erp;
mod large_answers;
mod manage;
mod master;
mod moving;
mod opening;
mod places;
mod products;
mod recordings;
mod services;
mod shares;
mod test_push;
mod two_shops;
mod waiting;
