//! SKUs beyond their quantities.
//!
//! | module | holds |
//! | --- | --- |
//! | `texts` | names, barcodes and pictures, and who may set them |
//! | `costs` | the unit cost, and the earlier ones |
//! | `stockless` | SKUs without stock, such as services and downloads |
//! | `renames` | the movements of a rename or a merge |
//! | `search` | searches and sorts all SKUs |

mod costs;
mod owned;
pub(crate) mod renames;
mod search;
mod stockless;
mod texts;

use alloc::string::String;

use crate::Data;
use crate::engine::{Engine, Work};

pub use records::skus::SkuMerge;
pub use records::skus::{SkuEdit, SkuStatus};
pub use renames::is_of_merge;
pub use renames::{PreviousSku, Renames};
pub use search::{SkuOrder, SkuPosition, SkuSearch};
pub use texts::{Barcodes, SkuText, SkuTexts, TextSource};

impl Data {
    /// Rejects a SKU that has quotas, from which nodes reserve units by themselves.
    pub(crate) fn check_no_quotas(&self, sku: &str) -> Result<(), String> {
        if self.escrow.skus.get(sku).is_none() {
            return Ok(());
        }
        Err(alloc::format!(
            "{sku:?} has quotas in escrow: set its escrow to a max of 0, and wait until the nodes have returned them"
        ))
    }
}

impl Engine {
    /// Returns the reason why an edit is not possible.
    pub(crate) fn check_edit(&self, sku: &str, edit: &SkuEdit) -> Result<(), String> {
        edit.description.check()?;
        if edit.is_stockless == Some(true) {
            self.data.check_stockless(sku)?;
        }
        if edit.is_archived == Some(true) && !self.data.is_archived(sku) {
            self.data.check_no_quotas(sku)?;
            let mut kits = self.data.kits.containing(sku).into_iter();
            if let Some(kit) = kits.find(|kit| !self.data.is_archived(kit)) {
                return Err(types::errors::component_in_use(sku, &kit));
            }
        }
        Ok(())
    }

    /// Applies an edit that was [checked](Self::check_edit).
    pub(crate) fn edit(&mut self, work: &mut Work, sku: &str, edit: &SkuEdit) {
        self.describe(work, sku, &edit.description, &TextSource::Person);
        if let Some(is_stockless) = edit.is_stockless {
            self.stock_mut(sku).status.is_decided = true;
            self.set_stockless(work, sku, is_stockless);
        }
        if let Some(cost) = edit.cost {
            self.change_cost(sku, |own| own.cost = (cost >= 0).then_some(cost));
        }
        if let Some(is_discontinued) = edit.is_discontinued {
            self.stock_mut(sku).status.is_discontinued = is_discontinued;
        }
        if let Some(is_archived) = edit.is_archived {
            self.stock_mut(sku).status.is_archived = is_archived;
            work.touch(sku, None);
        }
    }
}
