//! The stored results of synchronising with channels.
//!
//! | module | holds |
//! | --- | --- |
//! | [`checkout`] | units held for checkouts and unpaid orders |
//! | [`drift`] | questions: differences that no order explained |
//! | [`writers`] | evidence that another program writes a channel's quantities |

pub mod checkout;
pub mod drift;
pub mod writers;
