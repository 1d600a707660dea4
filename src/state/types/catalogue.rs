//! The products that a channel lists, and their ids there.
//!
//! Payloads differ in how much they tell. So `None` means that a payload is silent, and what is known stays. An empty
//! text means that there is none.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use crate::limits::{BARCODE_LEN_MAX, PICTURE_LEN_MAX, TITLE_LEN_MAX};
use serde::{Deserialize, Serialize};

use crate::text::trimmed;

/// News of a channel's catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatalogueFact {
    /// A product was made or changed.
    Changed(Product),
    /// The channel was asked for a product, and has it so now.
    Fetched(Product),
    /// The channel says that a listing, or a product with all its listings, does not exist any more.
    Deleted {
        /// Any id of the listing, or the id of the product.
        id: String,
    },
    /// A product changed, and the delivery does not say how. It must be fetched.
    Outdated {
        /// Any id of a listing, or the id of a product.
        id: String,
    },
    /// Products from a reading of the whole catalogue. They are linked by SKU only, until the reading has ended.
    Page(Vec<Product>),
    /// The channel was asked for these ids. Order lines that waited for them go on.
    Asked(Vec<String>),
    /// A reading of the whole catalogue has ended.
    Read {
        /// When it began, in cluster time.
        began: Millis,
    },
    /// A poll of changed products has ended.
    Polled {
        /// When it began, by the clock of its node.
        began: Millis,
    },
}

/// Some or all listings of one product.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Product {
    /// The id that the listings share, if the channel groups them and the payload names it.
    pub id: Option<String>,
    /// When it last changed, by the channel's clock; 0 if unknown. An older report does not replace a newer one.
    pub version: Millis,
    /// True if these should be all its listings. Known ones that are left out are fetched, and not deleted.
    pub is_whole: bool,
    /// The listings.
    pub items: Vec<CatalogueItem>,
}

/// One listing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogueItem {
    /// All ids that a push or an order line needs, as a mapping stores them, without a place.
    pub spec: ListingSpec,
    /// Its SKU, as the channel spells it.
    pub sku: Option<String>,
    /// Its name, barcode and picture.
    pub description: Description,
    /// The channel's ids of the places that stock it; empty if the channel has one place, or does not say.
    pub places: Vec<String>,
    /// The units that it shows, over all places.
    pub quantity: Option<i64>,
    pub tracking: Option<Tracking>,
    /// True if the channel takes orders for it while its quantity is 0.
    #[serde(with = "formats::since_4")]
    pub sells_at_zero: Option<bool>,
    /// True if it is not published. Its SKU and quantity may still be those that a duplicate begins with.
    #[serde(with = "formats::since_4")]
    pub is_draft: Option<bool>,
    /// Its unit cost, in ten-thousandths of the channel's currency. It is above 0.
    #[serde(with = "formats::since_4")]
    pub cost: Option<i64>,
}

/// The texts by which people know an article.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// Its name, with that of its variant.
    pub name: Option<String>,
    /// Its GTIN, EAN, UPC or ISBN.
    pub barcode: Option<String>,
    /// The address of its picture.
    pub picture: Option<String>,
}

/// The way in which the stock of a listing is tracked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tracking {
    /// It has a quantity of its own.
    Own,
    /// It sells the stock of the listing with this id.
    Parent(String),
    /// It has no quantity.
    Untracked,
    /// The marketplace ships it from its own warehouse.
    Marketplace,
}

fn is_barcode(text: &&str) -> bool {
    text.len() <= BARCODE_LEN_MAX
}

/// Pages show the address as a link or an image, so it may have no other scheme.
fn is_picture(text: &&str) -> bool {
    let is_web = text.starts_with("https://") || text.starts_with("http://");
    text.is_empty() || is_web && text.len() <= PICTURE_LEN_MAX
}

impl Description {
    /// Checks the texts of a person or a file.
    pub fn check(&self) -> Result<(), String> {
        let [name, barcode, picture] = self.trimmed().map(Option::unwrap_or_default);
        if name.len() > TITLE_LEN_MAX {
            Err(alloc::format!("name: at most {TITLE_LEN_MAX} bytes"))
        } else if !is_barcode(&barcode) {
            Err(alloc::format!("barcode: at most {BARCODE_LEN_MAX} bytes"))
        } else if !is_picture(&picture) {
            Err(alloc::format!(
                "picture: an http or https address of at most {PICTURE_LEN_MAX} bytes"
            ))
        } else {
            Ok(())
        }
    }

    fn trimmed(&self) -> [Option<&str>; 3] {
        [&self.name, &self.barcode, &self.picture].map(|text| text.as_deref().map(trimmed))
    }

    /// The texts that can be kept: a long name is cut, and another wrong text is left out.
    pub fn usable(&self) -> [Option<&str>; 3] {
        let [name, barcode, picture] = self.trimmed();
        let name = name.and_then(|name| {
            (0..=TITLE_LEN_MAX).rev().find_map(|end| name.get(..end.min(name.len())))
        });
        [name, barcode.filter(is_barcode), picture.filter(is_picture)]
    }
}

/// The ids of a listing, from its mapping.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingSpec {
    /// The channel's id of the item whose quantity is pushed.
    pub id: String,
    /// Further settings that this kind of channel needs to address it.
    pub settings: BTreeMap<String, String>,
}

impl ListingSpec {
    /// The setting for further ids that sell the same stock, separated by spaces: variations of a product that keeps
    /// their stock.
    pub const ALSO: &str = "also";

    /// The ids by which the channel's payloads may name the listing: its own, and settings with the id of something
    /// that is sold, such as a variant or a product. Ids of places, and of a parent of several variants, are left out.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        let is_id = |(key, _): &(&String, &String)| {
            key.ends_with("_id") && !matches!(key.as_str(), "location_id" | "parent_id")
        };
        let others = self.settings.iter().filter(is_id).map(|(_, id)| id.as_str());
        let own = core::iter::once(self.id.as_str());
        own.chain(others).chain(self.also()).filter(|id| !id.is_empty())
    }

    fn also(&self) -> impl Iterator<Item = &str> {
        self.settings.get(Self::ALSO).map_or("", String::as_str).split([' ', ',', ';'])
    }

    /// Returns true if `id` is one of the further ids that sell its stock.
    #[must_use]
    pub fn sells_for(&self, id: &str) -> bool {
        self.also().any(|candidate| candidate == id)
    }

    /// The same without one of the further ids.
    #[must_use]
    pub fn without_also(mut self, id: &str) -> Self {
        let others: Vec<_> =
            self.also().filter(|candidate| ![id, ""].contains(candidate)).collect();
        match others.join(" ") {
            none if none.is_empty() => self.settings.remove(Self::ALSO),
            others => self.settings.insert(Self::ALSO.into(), others),
        };
        self
    }
}
