//! The simulated queue and the simulated seller who sends into it, from outside over real sockets.

mod account;
mod faults;
mod listings;
mod messages;
mod orders;
mod signing;
mod support;
