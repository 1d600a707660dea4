//! Finds the *policy* of a SKU: the settings that decide how much of its stock each channel shows.
//! The first policy whose pattern matches the SKU applies.

use crate::Data;

pub use types::policy::{
    Buffer, Each, HALF_LIFE_DEFAULT_MS, LOW_DEFAULT_PPM, Mode, Policy, Ppm, Preorders,
    RISK_DEFAULT_PPM, WHOLE_PPM, Weights, covers, matches_sku,
};

impl Data {
    /// The policy that applies to a SKU.
    #[must_use]
    pub fn policy_of(&self, sku: &str) -> Option<&Policy> {
        self.policies.iter().find(|policy| policy.applies_to(sku))
    }
}
