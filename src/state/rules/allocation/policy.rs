//! The *policy* of a SKU: the settings that decide how much of its stock each channel shows. [`Data::policy_of`](crate::Data::policy_of)
//! finds it.

pub use types::policy::{
    Buffer, Each, HALF_LIFE_DEFAULT_MS, LOW_DEFAULT_PPM, Mode, Policy, Ppm, Preorders,
    RISK_DEFAULT_PPM, WHOLE_PPM, Weights, covers, matches_sku,
};
