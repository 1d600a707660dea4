//! Parses answers of the Trading API, which knows all listings of a seller.
//!
//! `Quantity` in an answer includes the units that were ever sold. In a request it is the available units.
//!
//! Source: eBay's reference of the Trading API, for `GetItem`, `GetSellerList`, `GetSellerEvents` and
//! `ReviseInventoryStatus`.

use parsing::catalogue::ProductOutline;
use parsing::json::{self, shortened};
use parsing::time;
use sha2::{Digest as _, Sha256};
use types::limits::NAME_LEN_MAX;

use super::xml::Element;

/// The fields of a listing that are read. Calls select them, since a description may have 500,000 characters.
pub const FIELDS: [&str; 13] = [
    "ItemID",
    "SKU",
    "Title",
    "Site",
    "Currency",
    "ListingType",
    "InventoryTrackingMethod",
    "Quantity",
    "SellingStatus",
    "ListingDetails.EndTime",
    "PictureDetails.PictureURL",
    "ProductListingDetails",
    "Variations.Variation",
];

/// The answer to any call. Its HTTP status is 200 even if the call failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TradingResponse {
    /// Its errors, without warnings such as that of a redundant revision. There is one at least unless all succeeded.
    pub errors: Vec<TradingError>,
    root: Element,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TradingError {
    /// eBay's number of the error.
    pub code: u64,
    /// Its text, at most 200 characters.
    pub message: String,
    /// True if the fault is eBay's own.
    pub is_system: bool,
}

/// A listing, with or without variations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TradingListing {
    /// Its item number.
    pub item: String,
    /// Its own SKU, which Seller Hub calls custom label; may be empty.
    pub label: String,
    pub title: String,
    /// The address of its first picture; may be empty.
    pub picture: String,
    /// The name of the site that it was listed on.
    pub site: String,
    /// The currency of its prices.
    pub currency: String,
    /// When it ends or renews itself; 0 if unknown.
    pub ends_ms: u64,
    /// Whether its quantity can be set.
    pub state: ListingState,
    /// True if calls must name it by its SKU.
    pub is_tracked_by_sku: bool,
    /// True if it is in a markdown sale, so that its prices are not the seller's own.
    pub is_marked_down: bool,
    /// Its variations, or the listing itself if it has none.
    pub articles: Vec<Article>,
}

/// Whether a listing has a quantity to set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListingState {
    /// It sells at a fixed price, or is hidden while it is out of stock.
    FixedPrice,
    /// It is an auction or an advertisement.
    Auction,
    /// It has ended. A relisted item has another number.
    Ended,
}

/// A listing without variations, or one variation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Article {
    /// See [`article_id`].
    pub id: String,
    /// Its SKU as eBay spells it; may be empty.
    pub sku: String,
    /// The attributes that distinguish this variation from the others; empty without variations.
    pub specifics: Vec<Specific>,
    /// Its barcode; may be empty.
    pub barcode: String,
    /// The price of a variation, as eBay wrote it.
    pub price: String,
    /// The units on sale.
    pub available: i64,
    /// The units that were ever sold.
    pub sold: i64,
}

/// A name and its value, such as size and M. The Fulfillment API calls it aspect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
pub struct Specific {
    pub name: String,
    pub value: String,
}

/// A row that `ReviseInventoryStatus` has set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revised<'a> {
    /// The item number.
    pub item: &'a str,
    /// The SKU; may be empty.
    pub sku: &'a str,
    /// The units on sale and those ever sold, together.
    pub total: Option<i64>,
}

/// The id of an article: the item number, and for a variation its specifics, sorted by name: `110[Colour=Red|Size=M]`.
///
/// The Trading API does not tell the number of a variation, and its SKU may change or be missing. Order lines have the
/// specifics too. A digest stands for specifics that are too long for an id.
#[must_use]
pub fn article_id(item: &str, specifics: &[Specific]) -> String {
    let mut sorted: Vec<&Specific> = specifics.iter().collect();
    sorted.sort();
    let pairs = sorted.iter().map(|one| format!("{}={}", one.name.trim(), one.value.trim()));
    let pairs = pairs.collect::<Vec<_>>().join("|");
    if pairs.is_empty() {
        item.into()
    } else if item.len() + pairs.len() + 2 <= NAME_LEN_MAX {
        format!("{item}[{pairs}]")
    } else {
        let digest = Sha256::digest(pairs).into_iter().take(8);
        format!("{item}[{:016x}]", digest.fold(0, |all: u64, byte| all << 8 | u64::from(byte)))
    }
}

/// The item number in an article's id or in that of an order line; `None` if it has none.
#[must_use]
pub fn item_of(id: &str) -> Option<&str> {
    id.split(['[', '/']).next().filter(|item| is_item(item))
}

fn is_item(text: &str) -> bool {
    (1..=19).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The first text that is a GTIN. Sellers write "Does not apply", in their language, if there is none.
pub(super) fn barcode<'a>(texts: impl IntoIterator<Item = &'a str>) -> &'a str {
    let is_code = |text: &&str| {
        let digits = text.trim_end_matches(['X', 'x']);
        digits.len() >= 8 && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    texts.into_iter().map(str::trim).find(is_code).unwrap_or_default()
}

impl TradingResponse {
    /// Parses an answer. The error says why it is none of the Trading API.
    pub fn parse(body: &[u8]) -> Result<Self, String> {
        let root = Element::parse(body)?;
        let errors = root.all("Errors").filter(|error| error.text("SeverityCode") != "Warning");
        let error = |error: &Element| {
            let texts = ["LongMessage", "ShortMessage"].map(|name| error.text(name).trim());
            let message = texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default();
            TradingError {
                code: error.text("ErrorCode").trim().parse().unwrap_or(0),
                message: message.into(),
                is_system: error.text("ErrorClassification") == "SystemError",
            }
        };
        let mut failures: Vec<TradingError> = errors.map(error).collect();
        match root.text("Ack").trim() {
            "" => return Err("unexpected shape: no Ack".into()),
            "Success" | "Warning" => {}
            ack if failures.is_empty() => {
                failures.push(TradingError { code: 0, message: shortened(ack), is_system: true });
            }
            _ => {}
        }
        Ok(Self { errors: failures, root })
    }

    /// The listings of `GetSellerList`, or the one of `GetItem`. An error says why one cannot be read.
    pub fn listings(&self) -> impl Iterator<Item = Result<TradingListing, String>> {
        self.root.all("ItemArray/Item").chain(self.root.all("Item")).map(|item| {
            let number = shortened(item.text("ItemID"));
            listing(item).map_err(|reason| format!("the item {number:?}: {reason}"))
        })
    }

    /// The items of `GetSellerEvents`, which lack their SKU and may lack their quantity. `None` stands for one that does
    /// not sell at a fixed price.
    pub fn outlines(&self) -> impl Iterator<Item = Option<ProductOutline>> {
        self.root.all("ItemArray/Item").map(|element| {
            let item = element.text("ItemID").trim();
            let ids = articles(element).into_iter().map(|one| article_id(item, &specifics(one)));
            (is_item(item) && state(element) == ListingState::FixedPrice).then(|| ProductOutline {
                is_fulfilled: None,
                id: item.into(),
                listings: ids.collect(),
                is_draft: false,
            })
        })
    }

    /// The ids of the articles of `GetSellerEvents` whose title is masked with asterisks.
    #[must_use]
    pub fn masked(&self) -> Vec<String> {
        let titles = self.root.all("ItemArray/Item").map(|item| item.text("Title"));
        let masked = titles
            .zip(self.outlines())
            .filter(|(title, _)| !title.is_empty() && title.bytes().all(|byte| byte == b'*'));
        masked.filter_map(|(_, outline)| outline).flat_map(|outline| outline.listings).collect()
    }

    /// Returns true if the listing of `GetItem` is on hold, and has not ended.
    #[must_use]
    pub fn is_on_hold(&self) -> bool {
        self.root.all("Item").any(|item| {
            item.text("SellingStatus/ListingOnHold") == "true" && state(item) != ListingState::Ended
        })
    }

    /// Returns true if `GetSellerList` has further pages.
    #[must_use]
    pub fn has_more(&self) -> bool {
        self.root.text("HasMoreItems") == "true"
    }

    /// The user of `GetUser`, or the seller of `GetItem`.
    #[must_use]
    pub fn user(&self) -> &str {
        let user = self.root.text("User/UserID");
        if user.is_empty() { self.root.text("Item/Seller/UserID") } else { user }
    }

    /// Returns true if `GetUserPreferences` says that the out-of-stock option is on.
    #[must_use]
    pub fn keeps_sold_out(&self) -> bool {
        self.root.text("OutOfStockControlPreference") == "true"
    }

    /// The rows that `ReviseInventoryStatus` has set.
    pub fn revised(&self) -> impl Iterator<Item = Revised<'_>> {
        self.root.all("InventoryStatus").map(|row| Revised {
            item: row.text("ItemID").trim(),
            sku: row.text("SKU"),
            total: units(row, "Quantity").ok(),
        })
    }
}

fn units(element: &Element, path: &str) -> Result<i64, String> {
    let units = element.text(path).trim().parse::<u32>();
    units.map(i64::from).map_err(|_| format!("{path} is no number of units"))
}

/// The variations of an item, or the item itself.
fn articles(element: &Element) -> Vec<&Element> {
    let mut articles: Vec<&Element> = element.all("Variations/Variation").collect();
    if articles.is_empty() {
        articles.push(element);
    }
    articles
}

fn state(element: &Element) -> ListingState {
    match (element.text("SellingStatus/ListingStatus"), element.text("ListingType")) {
        ("Completed" | "Ended", _) => ListingState::Ended,
        (_, "FixedPriceItem" | "StoresFixedPrice" | "") => ListingState::FixedPrice,
        _ => ListingState::Auction,
    }
}

fn specifics(article: &Element) -> Vec<Specific> {
    let pairs = article.all("VariationSpecifics/NameValueList");
    pairs
        .map(|pair| Specific { name: pair.text("Name").into(), value: pair.text("Value").into() })
        .collect()
}

fn listing(element: &Element) -> Result<TradingListing, String> {
    let item = Some(element.text("ItemID").trim()).filter(|item| is_item(item));
    let item = item.ok_or("ItemID is no number")?;
    let (articles, state) = (articles(element), state(element));
    Ok(TradingListing {
        item: item.into(),
        label: json::name("a SKU", element.text("SKU"))?,
        title: element.text("Title").chars().take(NAME_LEN_MAX).collect(),
        picture: element.text("PictureDetails/PictureURL").into(),
        site: element.text("Site").into(),
        currency: element.text("Currency").into(),
        ends_ms: time::rfc3339(element.text("ListingDetails/EndTime")).unwrap_or(0),
        state,
        is_tracked_by_sku: element.text("InventoryTrackingMethod") == "SKU",
        is_marked_down: element.all("SellingStatus/PromotionalSaleDetails").next().is_some(),
        articles: articles.into_iter().map(|one| article(item, one)).collect::<Result<_, _>>()?,
    })
}

fn article(item: &str, element: &Element) -> Result<Article, String> {
    const SOLD: &str = "SellingStatus/QuantitySold";
    let specifics = specifics(element);
    let details = element.all("ProductListingDetails");
    let details = details.chain(element.all("VariationProductListingDetails"));
    let codes = details.flat_map(|details| ["EAN", "UPC", "ISBN"].map(|name| details.text(name)));
    let sold = if element.text(SOLD).is_empty() { 0 } else { units(element, SOLD)? };
    Ok(Article {
        id: article_id(item, &specifics),
        sku: json::name("a SKU", element.text("SKU"))?,
        specifics,
        barcode: barcode(codes).into(),
        price: element.text("StartPrice").into(),
        available: json::level((units(element, "Quantity")? - sold).max(0))?,
        sold,
    })
}
