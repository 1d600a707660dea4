//! The tables that `skus` owns, and the changes that other areas may make to them.

use crate::engine::ownership::{GuardedData, owns};
use crate::skus::Barcodes;

owns! {
    barcodes_mut => barcodes: Barcodes,
}

impl GuardedData {
    /// Sets the index of barcodes after a snapshot was read.
    pub(crate) fn load_barcodes(&mut self, barcodes: Barcodes) {
        *self.barcodes_mut() = barcodes;
    }
}
