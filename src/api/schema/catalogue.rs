//! The catalogues of channels, and their links to SKUs.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::mapping::SkuListing;
use crate::{OpenEnum, named_enum};

/// The state of a channel's catalogue.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CatalogueDetails {
    /// How far its listings link themselves: `manual`, `match` or `create`.
    #[schema(value_type = String)]
    pub linking: OpenEnum<Linking>,
    /// When the last complete reading began; null before the first.
    pub read_at: Option<String>,
    /// True if a reading was requested since.
    pub requested: bool,
    /// Listings that the channel has.
    pub listings: u64,
    /// Those that need a person: they get no quantity, or their link is in doubt.
    pub unlinked: u64,
    /// The number of SKUs that automatic linking has created, from release 0.5 on.
    #[serde(default)]
    #[schema(example = 12)]
    pub created_skus: u64,
    /// True while its listings are checked again, after a reading or a new setting.
    #[serde(default)]
    #[schema(example = false)]
    pub is_relinking: bool,
    /// The decision on backorders for all its listings: `undecided`, `intended` or `unintended`.
    #[schema(value_type = Option<String>)]
    pub backorders: Option<OpenEnum<BackorderIntent>>,
}

/// The settings of a channel's catalogue.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CatalogueSettings {
    /// `manual`: only a person links listings. `match`: they link themselves to SKUs that exist. `create`: a listing
    /// whose SKU does not exist creates it.
    #[schema(value_type = String)]
    pub linking: OpenEnum<Linking>,
}

/// Which listings to list.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct CatalogueQuery {
    /// Only those that need a person: they get no quantity, or their link is in doubt.
    #[serde(default)]
    pub unlinked: bool,
    /// Only linked ones that keep selling at 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backorders: bool,
    /// Only those that have this text in their id, SKU, name or barcode, in any letter case.
    pub search: Option<String>,
}

// The schema of `SkuListing` takes only texts as further fields, and would refuse the other fields of `CatalogueListing`.
/// The id of a listing. Its further settings stand beside it as texts, as in `SkuListing`.
#[derive(ToSchema)]
pub struct ListingId {
    /// The channel's own id of the listing.
    pub id: String,
}

/// One listing of a channel's catalogue.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CatalogueListing {
    pub channel: String,
    #[serde(flatten)]
    #[schema(value_type = ListingId)]
    pub listed: SkuListing,
    /// Its SKU as the channel spells it.
    pub channel_sku: Option<String>,
    pub name: Option<String>,
    pub barcode: Option<String>,
    /// The address of its picture.
    pub picture: Option<String>,
    /// The channel's ids of the places that stock it.
    pub places: Vec<String>,
    /// The units that it showed when the catalogue was read.
    pub quantity: Option<i64>,
    /// The way its stock is tracked: `own`, `parent`, `untracked` or `marketplace`. Null if the channel has not said.
    #[schema(value_type = Option<String>)]
    pub tracking: Option<OpenEnum<StockTracking>>,
    /// The decision on its backorders: `undecided`, `intended` or `unintended`. Null unless it is linked and sells at 0.
    #[schema(value_type = Option<String>)]
    pub backorders: Option<OpenEnum<BackorderIntent>>,
    /// The SKU to which it is linked.
    pub sku: Option<String>,
    /// `set` by a person, `linked` by itself, `doubtful`, `unlinked`, `excluded` by a person, or `deleted`.
    #[schema(value_type = String)]
    pub status: OpenEnum<LinkStatus>,
    /// Why it needs a person, and the fix.
    pub reason: Option<String>,
    /// SKUs that are spelt like its own, or have its barcode.
    pub suggestions: Vec<String>,
}

/// Listings to link.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Links {
    pub links: Vec<Link>,
    /// Also link each unlinked listing that has exactly one suggestion, and shares neither its SKU nor its barcode.
    pub suggested: bool,
    /// SKUs in `links` may be new. Without `links`: make a SKU of each unlinked listing that has one and no suggestion.
    pub new_skus: bool,
}

/// A listing and its SKU.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// Any id of the listing.
    pub id: String,
    pub sku: String,
}

/// Listings to unlink.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Unlinks {
    /// Any id of each listing; at most 1,000.
    pub ids: Vec<String>,
    /// Leave the quantities that they show. Otherwise they are lowered to 0.
    #[serde(default)]
    pub abandon: bool,
}

/// A person's decision on listings that keep selling at 0.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackorderAnswer {
    /// Any id of each listing; 1 to 1,000. Without it, the decision applies to all listings of the channel that have none of their
    /// own, later ones too.
    pub ids: Option<Vec<String>>,
    /// `intended`, `unintended`, or `undecided` to withdraw a decision.
    #[schema(value_type = String)]
    pub answer: OpenEnum<BackorderIntent>,
}

named_enum! {
    BackorderIntent { Intended = "intended", Unintended = "unintended", Undecided = "undecided" }
}
named_enum! { Linking { Manual = "manual", Match = "match", Create = "create" } }
named_enum! {
    StockTracking {
        Own = "own", Parent = "parent", Untracked = "untracked", Marketplace = "marketplace",
    }
}
named_enum! {
    LinkStatus {
        Set = "set", Linked = "linked", Doubtful = "doubtful", Unlinked = "unlinked", Excluded = "excluded",
        Deleted = "deleted",
    }
}
