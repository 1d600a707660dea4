//! The name, the barcode and the picture of a SKU. Each text has a source of its own: a person's or a file's wins, and
//! of the channels the first one that had a text.

use alloc::string::String;
use alloc::vec::Vec;

use types::catalogue::Description;

use crate::engine::{Engine, Work};
use crate::{Data, Id, Packed};

pub(super) use records::skus::texts::barcode_key;
pub use records::skus::texts::{Barcodes, SkuText, SkuTexts, TextSource};

impl Data {
    /// The SKUs that have this barcode, and are not archived. Leading zeros do not count.
    #[must_use]
    pub fn skus_with_barcode(&self, barcode: &str) -> Vec<Id> {
        let skus = self.barcodes.0.get(barcode_key(barcode)).into_iter().flatten();
        skus.filter(|sku| !self.is_archived(sku)).cloned().collect()
    }

    /// The name, barcode and picture of a SKU.
    #[must_use]
    pub fn description(&self, sku: &str) -> Description {
        let texts = self.stock.get(sku).map(|stock| stock.texts()).unwrap_or_default();
        let [name, barcode, picture] = texts.into_all().map(|text| text.known());
        Description { name, barcode, picture }
    }

    /// The texts of a SKU, to be changed.
    pub(crate) fn texts(&self, sku: &str) -> SkuTexts {
        self.stock
            .get(sku)
            .and_then(|stock| stock.texts.as_ref())
            .map(Packed::get)
            .unwrap_or_default()
    }
}

impl Engine {
    /// Takes the texts of a listing for its SKU. Texts of a person or a file stay, and so do those of another channel.
    pub(crate) fn describe_by_channel(
        &mut self,
        work: &mut Work,
        channel: &str,
        sku: &str,
        description: &Description,
    ) {
        self.describe(work, sku, description, &TextSource::Channel(channel));
    }

    /// Sets the texts of a known SKU that a source may set. Writes nothing if none changes.
    pub(crate) fn describe(
        &mut self,
        work: &mut Work,
        sku: &str,
        description: &Description,
        source: &TextSource<&str>,
    ) {
        let Some(stock) = self.data.stock.get(sku) else { return };
        let (before, mut texts) = (stock.texts(), stock.texts());
        for (sku_text, text) in texts.all_mut().into_iter().zip(description.usable()) {
            let is_free = match sku_text.source {
                TextSource::Nobody => true,
                TextSource::Channel(name) => !self.data.channels.contains_key(name),
                TextSource::Person => false,
            };
            let may_set = is_free || sku_text.source == *source || *source == TextSource::Person;
            match text.filter(|_| may_set) {
                Some("") => *sku_text = SkuText::default(),
                Some(text) => *sku_text = SkuText { text, source: *source },
                None => {}
            }
        }
        if texts != before {
            let [name, barcode, picture] = texts.into_all().map(|SkuText { text, source }| {
                let source = match source {
                    TextSource::Nobody => TextSource::Nobody,
                    TextSource::Channel(name) => TextSource::Channel(name.into()),
                    TextSource::Person => TextSource::Person,
                };
                SkuText { text: text.into(), source }
            });
            self.put_texts(work, sku, &SkuTexts { name, barcode, picture });
        }
    }

    pub(crate) fn put_texts(&mut self, work: &mut Work, sku: &str, texts: &SkuTexts) {
        let stock = self.stock_mut(sku);
        let before = String::from(stock.texts().barcode.text);
        stock.texts = (*texts != SkuTexts::default()).then(|| Packed::new(texts));
        if before != texts.barcode.text {
            self.data.barcodes_mut().change(&sku.into(), &before, &texts.barcode.text);
            // Listings with this barcode can link to it now.
            work.touch(sku, None);
        }
    }
}
