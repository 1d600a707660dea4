//! The name, barcode and picture of a SKU, and the index of barcodes.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::text::trimmed;

use crate::collections::buckets::Buckets;
use crate::stock::Stock;
use crate::{Id, Packed};

/// The texts of a SKU. With `&str` they are read in place from their packed bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuTexts<S = String> {
    pub name: SkuText<S>,
    pub barcode: SkuText<S>,
    /// The address of its picture.
    pub picture: SkuText<S>,
}

/// One text of a SKU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuText<S = String> {
    /// The text; empty if there is none.
    pub text: S,
    /// Who set it.
    pub source: TextSource<S>,
}

/// The source of a text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TextSource<S = String> {
    /// There is no text.
    #[default]
    Nobody,
    /// This channel.
    Channel(S),
    /// A person or a file.
    Person,
}

impl<S> SkuTexts<S> {
    /// The name, the barcode and the picture, in this order.
    pub fn into_all(self) -> [SkuText<S>; 3] {
        [self.name, self.barcode, self.picture]
    }

    /// The name, the barcode and the picture, in this order.
    pub const fn all_mut(&mut self) -> [&mut SkuText<S>; 3] {
        [&mut self.name, &mut self.barcode, &mut self.picture]
    }
}

impl SkuText<&str> {
    /// The text, if there is one.
    #[must_use]
    pub fn known(&self) -> Option<String> {
        (!self.text.is_empty()).then(|| self.text.into())
    }
}

impl Stock {
    /// Its name, barcode and picture, without an allocation.
    #[must_use]
    pub fn texts(&self) -> SkuTexts<&str> {
        self.texts.as_ref().and_then(Packed::view).unwrap_or_default()
    }
}

/// SKUs by barcode, sorted. Derived from their texts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Barcodes(pub Buckets<Id, Vec<Id>>);

/// A UPC is an EAN with a leading zero, and spreadsheets drop it.
#[must_use]
pub fn barcode_key(barcode: &str) -> &str {
    trimmed(barcode).trim_start_matches('0')
}

impl Barcodes {
    /// Moves a SKU from one barcode to another. An empty text means no barcode.
    pub fn change(&mut self, sku: &Id, before: &str, after: &str) {
        let (before, after) = (barcode_key(before), barcode_key(after));
        if let Some(skus) = self.0.get_mut(before) {
            skus.retain(|candidate| candidate != sku);
            if skus.is_empty() {
                self.0.remove(before);
            }
        }
        if !after.is_empty() {
            let skus = self.0.entry(after.into());
            crate::collections::buckets::make_room(skus);
            skus.insert(skus.partition_point(|candidate| candidate < sku), sku.clone());
        }
    }
}
