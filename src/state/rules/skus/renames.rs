//! Recognises the movements of a rename or a merge, which `changes::merge` makes.

use crate::ledger::Movement;

pub use records::skus::renames::{PreviousSku, Renames};

/// The cause of the movements that carry units to another name.
pub(crate) const CAUSE: &str = "sku:merge";

/// Returns true if a movement carries units to another name of their SKU. Nothing was sold or moved.
#[must_use]
pub fn is_of_merge(movement: &Movement) -> bool {
    movement.cause == CAUSE
}
