//! The rules that keep each listing at its target: the quantity that its channel should show.
//!
//! | module | holds |
//! | --- | --- |
//! | `schedule` | schedules the push of a listing |
//! | `pushes` | decides pushes and readings, and applies their outcomes |
//! | `remarks` | outcomes that qualify another outcome of the same listing |
//! | `owners` | the node that pushes; pauses, retries, scheduled readings and the end of a poll |
//! | `polls` | when to poll a channel's orders to explain a difference |
//! | `explaining` | the movements that explain a difference |
//! | `drift`, `decisions` | questions about the other differences, and their answers |
//! | `waiting` | missing units that stay off sale without a time limit |
//! | `edits` | quantities that somebody changed in a shop's admin |
//! | `writers` | detects other programs that write quantities |
//! | `first_counts` | takes the counts of new products from their shops |
//! | `held` | units that a channel holds for unpaid orders |
//! | `unshipped` | units that a shipment may put back on sale |
//! | `drafts` | units that a channel has committed without an order |
//! | `checkout` | holds that a shop requests before a payment |
//! | `test_push` | tests a channel by lowering and restoring one listing |
//! | `uncounted` | the quantity of an uncounted listing whose unlink is taken back |
//! | `restored` | the wait for orders after a restore |
//! | `owned` | the tables that only this area may change directly |

pub mod checkout;
mod decisions;
mod drafts;
pub mod drift;
pub mod edits;
pub(crate) mod explaining;
pub mod first_counts;
pub mod held;
mod owned;
pub(crate) mod owners;
mod polls;
pub(crate) mod pushes;
mod remarks;
mod restored;
mod schedule;
mod test_push;
mod uncounted;
pub mod unshipped;
pub mod waiting;
pub mod writers;

pub use crate::engine::due_listings::DueListings;
pub use pushes::PushReport;
