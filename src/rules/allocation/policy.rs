//! Finds the *policy* of a SKU: the settings that decide how much of its stock each channel shows.
//! The first policy whose pattern matches the SKU applies.

use crate::Data;
use crate::allocation::matches;

pub use types::policy::{
    Buffer, Each, HALF_LIFE_DEFAULT_MS, LOW_DEFAULT_PPM, Mode, Policy, Ppm, Preorders,
    RISK_DEFAULT_PPM, WHOLE_PPM, Weights, covers, matches_sku,
};

impl Data {
    /// Returns true if the selection or the pattern of a policy matches a SKU.
    #[must_use]
    pub fn applies(&self, policy: &Policy, sku: &str) -> bool {
        if !policy.skus.is_empty() {
            return policy.selects(sku);
        }
        if self.before_0_4() {
            return matches(&policy.sku, sku);
        }
        matches_sku(&policy.sku, sku)
    }

    /// The policy that applies to a SKU.
    #[must_use]
    pub fn policy_of(&self, sku: &str) -> Option<&Policy> {
        self.policies.iter().find(|policy| self.applies(policy, sku))
    }
}
