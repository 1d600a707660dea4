//! The simulated Shopify store from outside, over real sockets.

mod calls;
mod changes;
mod customers;
mod faults;
mod ledger;
mod loads;
mod orders;
mod pushes;
mod support;
mod webhooks;
