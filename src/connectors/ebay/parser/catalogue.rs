//! Turns eBay's listings into products, and parses the answers of the Inventory API that say which of them are its own.
//!
//! | listing | `id` | settings |
//! | --- | --- | --- |
//! | Inventory API | the SKU | `offer_id`; `item_id`, the [`article_id`] of order lines |
//! | Seller Hub | the [`article_id`] | [`API`] is [`TRADING`]; [`LABEL`] |
//!
//! Source: eBay's `OpenAPI` document of the Inventory API, 1.18.

use std::collections::BTreeMap;

use parsing::catalogue::description;
use parsing::json;
use serde::Deserialize;
use types::catalogue::{CatalogueItem, ListingSpec, Product, Tracking};

use super::trading::{Article, TradingListing, article_id, barcode, item_of};

/// The setting that names the API of a listing. Without it, that is the Inventory API.
pub const API: &str = "api";
/// The value of [`API`] for a listing of Seller Hub.
pub const TRADING: &str = "trading";
/// The setting with a listing's custom label. One call reads many listings by their labels, and only one by its number.
pub const LABEL: &str = "label";

/// Errors for a SKU that is no inventory item, or cannot be one.
const NO_ITEM: [u64; 5] = [25_702, 25_707, 25_708, 25_709, 25_710];

/// An offer of an inventory item at a fixed price, which has or had a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    pub id: String,
    /// The number of its listing.
    pub item: String,
    /// False if its listing has ended.
    pub is_live: bool,
    /// True if eBay blocks its purchases for a policy violation.
    pub is_on_hold: bool,
    /// The units that it has ever sold.
    pub sold: Option<i64>,
}

/// What the Inventory API knows of a SKU.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InventoryItem {
    /// Its barcode; may be empty.
    pub barcode: String,
    pub offers: Vec<Offer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fault {
    error_id: Option<u64>,
}

impl Fault {
    fn is_no_item(&self) -> bool {
        self.error_id.is_some_and(|id| NO_ITEM.contains(&id))
    }
}

/// Returns true if a whole call was refused because a SKU is no inventory item.
#[must_use]
pub fn is_no_item(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Refusal {
        errors: Vec<Fault>,
    }
    json::read(body).is_ok_and(|Refusal { errors }| errors.iter().any(Fault::is_no_item))
}

/// Parses the number of inventory items in an answer of `getInventoryItems`.
pub fn total(body: &[u8]) -> Result<u64, String> {
    #[derive(Deserialize)]
    struct Answer {
        total: u64,
    }
    json::read(body).map(|Answer { total }| total)
}

/// Parses `bulkGetInventoryItem`: the barcode by SKU, or `None` for a SKU that is no inventory item. A SKU that eBay
/// could not look up is left out.
pub fn barcodes(body: &[u8]) -> Result<BTreeMap<String, Option<String>>, String> {
    #[derive(Deserialize)]
    struct Answer {
        responses: Vec<Response>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Response {
        status_code: u16,
        sku: Option<String>,
        inventory_item: Option<Item>,
        #[serde(default)]
        errors: Vec<Fault>,
    }
    #[derive(Deserialize)]
    struct Item {
        product: Option<Codes>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Codes {
        ean: Vec<String>,
        upc: Vec<String>,
        isbn: Vec<String>,
    }
    let Answer { responses } = json::read(body)?;
    let barcodes = responses.into_iter().filter_map(|one| {
        let codes = one.inventory_item.and_then(|item| item.product).unwrap_or_default();
        let codes = codes.ean.iter().chain(&codes.upc).chain(&codes.isbn).map(String::as_str);
        match one.status_code {
            200..300 => Some((one.sku?, Some(barcode(codes).into()))),
            400..500 if one.errors.iter().any(Fault::is_no_item) => Some((one.sku?, None)),
            _ => None,
        }
    });
    Ok(barcodes.collect())
}

/// Parses `getOffers`. The offers are sorted by their listings.
pub fn offers(body: &[u8]) -> Result<Vec<Offer>, String> {
    #[derive(Deserialize)]
    struct Answer {
        #[serde(default)]
        offers: Vec<Row>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Row {
        offer_id: json::Scalar,
        format: Option<String>,
        status: Option<String>,
        listing: Option<Listed>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Listed {
        listing_id: Option<String>,
        listing_status: Option<String>,
        listing_on_hold: Option<bool>,
        sold_quantity: Option<i64>,
    }
    let Answer { offers } = json::read(body)?;
    let fixed = offers.into_iter().filter(|row| row.format.as_deref() != Some("AUCTION"));
    let listed = fixed.filter_map(|row| {
        let listed = row.listing?;
        let is_ended = matches!(listed.listing_status.as_deref(), Some("ENDED" | "EBAY_ENDED"));
        Some(Offer {
            id: row.offer_id.id("offerId").ok()?,
            item: item_of(&listed.listing_id?)?.into(),
            is_live: !is_ended && row.status.as_deref() != Some("UNPUBLISHED"),
            is_on_hold: listed.listing_on_hold == Some(true),
            sold: listed.sold_quantity,
        })
    });
    let mut offers: Vec<Offer> = listed.collect();
    offers.sort_by(|one, other| one.item.cmp(&other.item));
    Ok(offers)
}

/// The product of a listing. `inventory` has the items of its SKUs if it is a listing of the Inventory API. An article
/// of such a listing without a live offer is left out, since nothing can set it.
#[must_use]
pub fn product(
    listing: &TradingListing,
    inventory: Option<&BTreeMap<String, InventoryItem>>,
) -> Product {
    let item = |article: &Article| {
        let (spec, code) = match inventory {
            Some(inventory) => {
                let item = inventory.get(&article.sku)?;
                (inventory_spec(article, &item.offers)?, item.barcode.as_str())
            }
            None => (trading_spec(listing, article), ""),
        };
        let values: Vec<&str> = article.specifics.iter().map(|one| one.value.as_str()).collect();
        let name = match values.join(" / ") {
            values if values.is_empty() => listing.title.clone(),
            values => format!("{} - {values}", listing.title),
        };
        let code = barcode([article.barcode.as_str(), code]);
        Some(CatalogueItem {
            spec,
            sku: Some(types::text::trimmed(&article.sku).into()),
            description: description(Some(&name), Some(code), Some(&listing.picture)),
            places: Vec::new(),
            quantity: Some(article.available),
            tracking: Some(Tracking::Own),
            sells_at_zero: None,
            is_draft: None,
            cost: None,
        })
    };
    let has_variations = listing.articles.iter().any(|article| article.id != listing.item);
    Product {
        id: has_variations.then(|| listing.item.clone()),
        version: 0,
        is_whole: true,
        items: listing.articles.iter().filter_map(item).collect(),
    }
}

fn trading_spec(listing: &TradingListing, article: &Article) -> ListingSpec {
    let settings = [(API, TRADING), (LABEL, &listing.label)].into_iter();
    let settings = settings.filter(|(_, value)| !value.is_empty());
    let settings = settings.map(|(name, value)| (name.into(), value.into())).collect();
    ListingSpec { id: article.id.clone(), settings }
}

/// An item that is offered on several sites is one listing. The order lines of all but the first are found by their SKU.
fn inventory_spec(article: &Article, offers: &[Offer]) -> Option<ListingSpec> {
    let live: Vec<&Offer> = offers.iter().filter(|offer| offer.is_live).collect();
    let item_id = article_id(&live.first()?.item, &article.specifics);
    let ids: Vec<&str> = live.iter().map(|offer| offer.id.as_str()).collect();
    let offer_id = json::name("offer_id", &ids.join(",")).ok()?;
    let settings = [("item_id".into(), item_id), ("offer_id".into(), offer_id)].into();
    Some(ListingSpec { id: article.sku.clone(), settings })
}
