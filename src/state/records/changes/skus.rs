//! Rows that edit the texts, components and numbers of a SKU.

use alloc::string::String;

use serde::{Deserialize, Serialize};
use types::catalogue::Description;
use types::kit::Parts;

use crate::skus::renames::Renames;
use crate::skus::texts::SkuTexts;

/// A row of a file of SKUs, or all rows of one kit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuRow {
    /// The SKU, which may be new.
    pub sku: String,
    /// Its texts.
    pub description: Description,
    /// Its components; `None` leaves them as they are.
    pub components: Option<Parts>,
    /// Its reorder point; `None` leaves it as it is.
    #[serde(with = "formats::since_4")]
    pub low_at: Option<i64>,
    /// The same for its [cost](crate::stock::Margins::cost).
    #[serde(with = "formats::since_4")]
    pub cost: Option<i64>,
    /// The same for its [status](crate::skus::SkuStatus::is_discontinued).
    #[serde(with = "formats::since_5")]
    pub is_discontinued: Option<bool>,
}

/// The texts, components and status of a SKU, which a row can change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuSnapshot {
    pub texts: SkuTexts,
    pub components: Parts,
    #[serde(with = "formats::since_5")]
    pub is_discontinued: bool,
}

/// The reorder point and the cost.
pub type SkuNumbers = [Option<i64>; 2];

/// The values of a SKU before and after a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edited {
    pub sku: String,
    pub before: SkuSnapshot,
    pub after: SkuSnapshot,
    /// Its numbers before and after the row, if the row changed one.
    #[serde(with = "formats::since_4")]
    pub numbers: Option<[SkuNumbers; 2]>,
}

impl Edited {
    /// Applies the SKU renames after log index `index`.
    pub(crate) fn follow(&mut self, renames: &Renames, index: u64) {
        renames.follow(&mut self.sku, index);
        renames.follow_parts(&mut self.before.components, index);
        renames.follow_parts(&mut self.after.components, index);
    }
}
