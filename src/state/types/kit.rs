//! The contents of a bundle.

use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;

/// SKUs, with the amount of each.
pub type Parts = Vec<(String, Amount)>;
