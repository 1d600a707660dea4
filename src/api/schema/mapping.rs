//! The definitions of SKUs, and the listings that stand for them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{OpenEnum, named_enum};

/// The definition of a SKU. Fields that a request leaves out stay as they are.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SkuDefinition {
    /// One listing for each channel. A listing that a request leaves out is lowered to 0. What it shows still counts
    /// until it is known to show nothing.
    pub listings: Option<BTreeMap<String, SkuListing>>,
    /// All further listings by channel, if the SKU has several on one. They stay as they are if this field is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub more_listings: Option<BTreeMap<String, Vec<SkuListing>>>,
    /// Channels whose listings were removed and may still sell. Ignored in a request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leaving: Vec<String>,
    /// The components of a kit; an empty list makes it an ordinary SKU. A kit has no stock of its own. Earlier sales
    /// keep the components of their time.
    pub components: Option<Vec<Component>>,
    /// How far below zero reservations may take the available quantity, for backorders and pre-orders. 0 if it was
    /// never set.
    pub backorder: Option<i64>,
    /// A notice is given when the available quantity, over all locations, falls to this or below. A negative number
    /// turns it off.
    pub low_at: Option<i64>,
    /// How much of the stock at each location may be assigned to the nodes as quotas. A node can reserve from its quota
    /// even while it is cut off. A `max` of 0 disables that.
    pub escrow: Option<QuotaLimit>,
    /// The name by which people know it. Like `barcode` and `picture`, it wins over a channel's. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub barcode: Option<String>,
    /// The http or https address of its picture.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<String>,
    /// True for a SKU without stock, such as a service or a download. Its sales move no stock, nothing is pushed to its
    /// listings, and it limits no kit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_stock: Option<bool>,
    /// True if lists hide it, and its listings show 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archived: Option<bool>,
    /// True if its remaining units are sold, and it is never suggested for reordering.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discontinued: Option<bool>,
    /// Its own unit cost, such as 12.50, which overrides a shop's. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cost: Option<String>,
}

/// The new name of a SKU.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RenameRequest {
    /// No SKU may have this name.
    pub to: String,
}

/// The SKU that another one is merged into.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MergeRequest {
    pub into: String,
}

/// A kit.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KitDetails {
    pub kit: String,
    pub components: Vec<Component>,
}

/// The limit of the quotas. Give one of the two.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuotaLimit {
    /// Units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max: Option<i64>,
    /// Percent of the units that are available or already assigned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
}

/// One listing.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct SkuListing {
    /// The channel's own id of the listing: for Shopify, `gid://shopify/InventoryItem/…`; for Amazon, eBay and Walmart,
    /// their SKU; for `WooCommerce` and Odoo, the product's id.
    pub id: String,
    /// Further settings. For Shopify: `location_id`, if it is not the channel's, and `variant_id`, which order lines
    /// use. Every setting that ends in `_id`, except `location_id`, is another id that deliveries may use. `also` has
    /// ids that sell the same stock, separated by spaces: for `WooCommerce`, the variations of a product that keeps
    /// their stock.
    #[serde(flatten)]
    pub settings: BTreeMap<String, String>,
}

/// A component of a kit.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Component {
    pub sku: String,
    /// The units in one kit, rounded up.
    pub quantity: i64,
    /// The exact quantity, if an ERP's bill of materials has a part of a unit. It stays while `quantity` is the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(read_only)]
    pub exact_quantity: Option<f64>,
}

impl Component {
    /// A component of whole units.
    #[must_use]
    pub const fn new(sku: String, quantity: i64) -> Self {
        Self { sku, quantity, exact_quantity: None }
    }

    /// The exact quantity as text.
    #[must_use]
    pub fn amount(&self) -> String {
        self.exact_quantity.map_or_else(|| self.quantity.to_string(), |exact| exact.to_string())
    }
}

/// A channel's id, and the SKU that it stands for.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ListedName {
    pub channel: String,
    /// The channel's own id of a listing, a variant or a product, or its spelling of a SKU.
    pub id: String,
    pub sku: String,
    /// `set` by a person, `linked` by the catalogue, or `learned` from a delivery that named both.
    #[schema(value_type = String)]
    pub source: OpenEnum<LinkSource>,
    /// When it was learned, by the channel's clock.
    pub learned: Option<String>,
}

/// Which ids to list.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListingsQuery {
    /// Only ids of this channel; all if not given.
    pub channel: Option<String>,
    /// Items a page: 100 if not given, at most 1000.
    pub limit: Option<usize>,
    /// `next` of the previous page.
    pub cursor: Option<String>,
}

/// Listings to add or change.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Listings {
    /// At most 1,000.
    pub listings: Vec<ListingRow>,
}

/// One listing of one SKU.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ListingRow {
    /// The SKU. A new one is created with no stock.
    pub sku: String,
    pub channel: String,
    #[serde(flatten)]
    pub listed: SkuListing,
}

/// The number of listings that were saved.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct SavedListings {
    pub listings: usize,
}

named_enum! { LinkSource { Set = "set", Linked = "linked", Learned = "learned" } }
