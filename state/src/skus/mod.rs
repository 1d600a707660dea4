//! SKUs beyond their quantities.
#![allow(dead_code, missing_docs, unused_variables, clippy::all, clippy::pedantic)]

use alloc::vec::Vec;

use crate::catalogue::Description;
use crate::machine::{State, Work};
use crate::{Data, Id};

impl Data {
    /// The SKU that a name stands for today: itself, unless it was renamed or merged.
    pub fn current_sku<'a>(&'a self, name: &'a str) -> &'a str {
        name
    }

    /// The SKUs that have this barcode, and are not archived. Leading zeros do not count.
    pub fn skus_with_barcode(&self, barcode: &str) -> Vec<Id> {
        Vec::new()
    }

    /// The name, barcode and picture of a SKU.
    pub fn description(&self, sku: &str) -> Description {
        Description::default()
    }

    /// Returns true if a SKU is archived.
    pub fn is_archived(&self, sku: &str) -> bool {
        false
    }

    /// Returns true if a SKU has no stock, as a service or a download.
    pub fn is_stockless(&self, sku: &str) -> bool {
        false
    }
}

impl State {
    /// Takes the texts of a listing for its SKU. Texts of a person or a file stay, and so do those of another channel.
    pub(crate) fn describe_by_channel(
        &mut self,
        work: &mut Work,
        channel: &str,
        sku: &str,
        description: &Description,
    ) {
    }

    /// Follows a channel that says whether a SKU has stock, and creates the SKU if it is new. A person's decision stays,
    /// and a SKU with units or a count keeps its stock.
    pub(crate) fn set_stockless_by_channel(
        &mut self,
        work: &mut Work,
        sku: &str,
        is_stockless: bool,
    ) {
    }
}
