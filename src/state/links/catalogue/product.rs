//! Products and their listings, as channels report them.
//!
//! Payloads differ in how much they tell. So `None` means that a payload is silent, and what is known stays. An empty
//! text means that there is none.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::command::ListingSpec;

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
    #[serde(rename = "since 4: Polled")]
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
    /// The way its stock is tracked.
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
