//! The status of a SKU, and requests to edit or merge it.

pub mod renames;
pub mod sides;
pub mod texts;

use alloc::string::String;

use serde::{Deserialize, Serialize};
use types::catalogue::Description;

/// The status of a SKU: on sale or archived, with or without stock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "stored flags, which combine freely")]
pub struct SkuStatus {
    /// True if lists hide it, and its listings show 0.
    pub is_archived: bool,
    /// True if it has no stock. All its levels are 0 then.
    pub is_stockless: bool,
    /// True if a person said whether it has stock. No channel changes that.
    pub is_decided: bool,
    /// True if its remaining units are sold, and it is never reordered.
    #[serde(with = "formats::since_5")]
    pub is_discontinued: bool,
}

/// A person's edit of a SKU. `None` leaves a value as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuEdit {
    /// Its texts. An empty one is removed, and a channel may set it again.
    pub description: Description,
    /// See [`SkuStatus::is_stockless`].
    pub is_stockless: Option<bool>,
    /// See [`SkuStatus::is_archived`].
    pub is_archived: Option<bool>,
    /// See [`SkuStatus::is_discontinued`].
    #[serde(with = "formats::since_5")]
    pub is_discontinued: Option<bool>,
    /// Its [cost](crate::stock::Margins::cost). A negative one removes it.
    #[serde(with = "formats::since_5")]
    pub cost: Option<i64>,
}

/// A request to rename a SKU, or to merge it into another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuMerge {
    /// The SKU that gives up its name.
    pub from: String,
    /// The SKU that gets all of it.
    pub into: String,
    /// True if `into` must be new. Otherwise it must exist.
    pub is_rename: bool,
}
