//! The listings of a SKU, as a change sets them and an undo restores them.
//!
//! A *change* is a set of rows, such as an imported file, that are applied and undone together. A
//! *mapping* is a change that links channels' listings to SKUs.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::catalogue::ListingSpec;

use crate::Id;
use crate::skus::renames::Renames;

/// The listings that a file names for a SKU on a channel. A single one with a new id replaces the first one there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuListings {
    /// The SKU, which may be new.
    pub sku: String,
    pub channel: String,
    pub specs: Vec<ListingSpec>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuListing {
    pub sku: String,
    pub channel: String,
    pub spec: ListingSpec,
}

/// The effect of one row of a mapping.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mapped {
    pub added: Vec<SkuListing>,
    /// The listings that it removed or altered, each with the SKU that its id then stood for.
    pub removed: Vec<(SkuListing, Option<Id>)>,
    /// The uncounted units that it took off sale, by listing.
    #[serde(with = "formats::since_5")]
    pub uncounted: Vec<(SkuListing, i64)>,
}

impl Mapped {
    /// Applies the SKU renames after log index `index`.
    pub(crate) fn follow(&mut self, renames: &Renames, index: u64) {
        self.added.iter_mut().for_each(|listing| renames.follow(&mut listing.sku, index));
        for (listing, _) in &mut self.uncounted {
            renames.follow(&mut listing.sku, index);
        }
        for (listing, holder) in &mut self.removed {
            renames.follow(&mut listing.sku, index);
            *holder = holder.as_ref().map(|sku| renames.since(sku, index).into());
        }
    }
}
