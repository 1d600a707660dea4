//! The kinds of simulated marketplaces, and the offers of each: one for each listing at each place.

use marketplace::ShopKind;
use oracle::JudgedItem;
use state::command::ListingSpec;

use crate::LOCATION;
use connectors::OfferAddress;

/// One kind of marketplace.
pub(super) struct StorefrontKind {
    pub(super) name: &'static str,
    pub(super) shop: ShopKind,
    /// Its part of all sales, and its weight with split stock. A marketplace without sales shows the stock on hand.
    pub(super) weight: u32,
    /// True if it always puts cancelled units back on sale. The others sometimes do, and do not report it.
    pub(super) restocks: bool,
    /// True if it sells from a warehouse and over a counter. Each place has a quantity of its own.
    pub(super) has_counter: bool,
    /// The warehouses that it sells from, in a run with several.
    pub(super) sells_from: &'static [&'static str],
}

impl StorefrontKind {
    /// Returns true if it shows the stock on hand, sold or not.
    pub(super) const fn shows_on_hand(&self) -> bool {
        self.weight == 0
    }

    /// Returns true if its simulated API can compare and set, or add a difference.
    pub(super) const fn has_safe_write(&self) -> bool {
        matches!(self.shop, ShopKind::Shopify | ShopKind::WooCommerce)
    }
}

pub(super) const KINDS: [StorefrontKind; 6] = [
    StorefrontKind {
        name: "shopify",
        shop: ShopKind::Shopify,
        sells_from: &[LOCATION, "north", "south"],
        weight: 30,
        restocks: true,
        has_counter: true,
    },
    StorefrontKind {
        name: "woocommerce",
        shop: ShopKind::WooCommerce,
        sells_from: &["north", LOCATION],
        weight: 22,
        restocks: true,
        has_counter: false,
    },
    StorefrontKind {
        name: "ebay",
        shop: ShopKind::Ebay,
        sells_from: &[LOCATION],
        weight: 16,
        restocks: false,
        has_counter: false,
    },
    StorefrontKind {
        name: "amazon",
        shop: ShopKind::Amazon,
        sells_from: &["south", "north"],
        weight: 14,
        restocks: false,
        has_counter: false,
    },
    StorefrontKind {
        name: "walmart",
        shop: ShopKind::Walmart,
        sells_from: &["south"],
        weight: 10,
        restocks: false,
        has_counter: true,
    },
    StorefrontKind {
        name: "odoo",
        shop: ShopKind::Odoo,
        sells_from: &[LOCATION],
        weight: 0,
        restocks: true,
        has_counter: false,
    },
];

/// The places of marketplaces that have several, by their own ids. The ledger calls the counter the same.
pub(super) const WAREHOUSE: &str = "warehouse";
pub(super) const COUNTER: &str = "counter";
/// Added to the listing in the id of its offer at the counter.
const AT_COUNTER: &str = "@counter";

/// The marketplace that lists each SKU twice, like a shop with two variants of one SKU.
const TWICE: &str = "woocommerce";
/// Added to the SKU in the id of its second listing, and to the marketplace's name in the judge's events.
const SECOND: &str = "+second";

/// The names of a marketplace's channels for the judge. Two listings of a SKU are two channels, each with its part of the
/// weight.
pub(super) fn judged_channels(kind: &StorefrontKind) -> Vec<String> {
    for_each_listing(kind, kind.name)
}

/// The ids of a marketplace's offers that sell an item.
pub(super) fn offers(kind: &StorefrontKind, item: &JudgedItem) -> Vec<String> {
    if item.location == COUNTER {
        return kind.has_counter.then(|| format!("{}{AT_COUNTER}", item.sku)).into_iter().collect();
    }
    for_each_listing(kind, &item.sku)
}

/// A name for each listing of a SKU on a marketplace.
fn for_each_listing(kind: &StorefrontKind, name: &str) -> Vec<String> {
    let second = (kind.name == TWICE).then(|| format!("{name}{SECOND}"));
    [name.to_string()].into_iter().chain(second).collect()
}

/// The item of an offer, and the name of its channel for the judge.
pub(super) fn judged_as(kind: &StorefrontKind, offer: &str) -> (JudgedItem, String) {
    if let Some(sku) = offer.strip_suffix(AT_COUNTER) {
        return (JudgedItem::new(sku, COUNTER), kind.name.into());
    }
    match offer.strip_suffix(SECOND) {
        Some(sku) => (JudgedItem::new(sku, LOCATION), format!("{}{SECOND}", kind.name)),
        None => (JudgedItem::new(offer, LOCATION), kind.name.into()),
    }
}

/// The mapping of an offer.
pub(super) fn spec_of(offer: &str) -> ListingSpec {
    let place = offer.strip_suffix(AT_COUNTER).map(|_| ("location_id".into(), COUNTER.into()));
    ListingSpec { id: listing_of(offer).into(), settings: place.into_iter().collect() }
}

/// The id of the offer of a mapping.
pub(super) fn offer_of(spec: &ListingSpec) -> String {
    let place = if spec.settings.is_empty() { "" } else { AT_COUNTER };
    format!("{}{place}", spec.id)
}

/// The id of an offer that a node addresses.
pub(super) fn offer_at(address: &OfferAddress) -> String {
    let place = if address.location == COUNTER { AT_COUNTER } else { "" };
    format!("{}{place}", address.listing)
}

/// The listing of an offer, by its id at the marketplace.
pub(super) fn listing_of(offer: &str) -> &str {
    offer.strip_suffix(AT_COUNTER).unwrap_or(offer)
}

/// The place of an offer, if its marketplace has several.
pub(super) fn place_of(kind: &StorefrontKind, offer: &str) -> Option<&'static str> {
    let is_at_counter = offer.ends_with(AT_COUNTER);
    kind.has_counter.then_some(if is_at_counter { COUNTER } else { WAREHOUSE })
}
