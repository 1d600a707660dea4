//! Calls of the Trading API: XML at one address, with the seller's token in a header.
//!
//! By default, an application may make 5,000 of them a day.

use std::fmt::Write as _;

use runtime::clock::rfc3339;
use types::limits::DAY_MS;

use super::Ebay;
use crate::PushError;
use crate::api::{ApiCall, ApiError, HttpResponse, NoResponse};
use crate::ebay::parser::trading::{
    FIELDS, ListingState, TradingError, TradingListing, TradingResponse,
};
use crate::ebay::parser::xml::escape;

const PATH: &str = "/ws/api.dll";
/// The version of the schema.
const VERSION: &str = "1349";
/// Most listings on a page of `GetSellerList`.
pub(super) const PAGE: usize = 200;
/// Errors for a token that is invalid or has expired.
const BAD_TOKEN: [u64; 5] = [930, 931, 932, 21_916_984, 21_917_053];
/// Errors for too many calls: in a day, and in 15 seconds.
pub(super) const TOO_MANY: [u64; 2] = [518, 21_919_144];
/// The wait after one of them.
pub(super) const LIMIT_WAIT_MS: u64 = 60_000;
/// The error for a listing that was deleted, or never existed.
pub(super) const NO_ITEM: u64 = 17;
/// The sites by their names in listings.
const SITES: [(&str, u8); 20] = [
    ("Canada", 2),
    ("UK", 3),
    ("Australia", 15),
    ("Austria", 16),
    ("Belgium_French", 23),
    ("France", 71),
    ("Germany", 77),
    ("eBayMotors", 100),
    ("Italy", 101),
    ("Belgium_Dutch", 123),
    ("Netherlands", 146),
    ("Spain", 186),
    ("Switzerland", 193),
    ("HongKong", 201),
    ("Ireland", 205),
    ("Malaysia", 207),
    ("CanadaFrench", 210),
    ("Philippines", 211),
    ("Poland", 212),
    ("Singapore", 216),
];

/// A call, before it is sent.
#[derive(Clone, Copy)]
pub(super) struct TradingCall<'a> {
    pub(super) name: &'a str,
    /// The name of the listing's site. Readings work on any.
    pub(super) site: &'a str,
    /// The elements of the request, in the order of the schema.
    pub(super) fields: &'a str,
}

/// A page of the listings that end after a time, sorted by end time.
#[derive(Clone, Copy, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub(super) struct ListPage {
    pub(super) from_ms: u64,
    pub(super) size: usize,
    /// The first is 1.
    pub(super) number: usize,
}

impl ListPage {
    /// The first page of the active listings.
    pub(super) fn first() -> Self {
        Self { from_ms: runtime::clock::now_ms(), size: PAGE, number: 1 }
    }

    /// The following page, for when this one cannot be read.
    pub(super) const fn skipped(self) -> Self {
        Self { number: self.number.saturating_add(1), ..self }
    }
}

/// An element with a text.
pub(super) fn element(name: &str, text: &str) -> String {
    format!("<{name}>{}</{name}>", escape(text))
}

/// The text of an error.
pub(super) fn words(error: &TradingError) -> String {
    format!("{}: {}", error.code, crate::api::quoted(&error.message))
}

/// The elements that ask for the fields that are read of each listing at `parent`, and for one more.
fn selection(parent: &str, more: &str) -> String {
    FIELDS.iter().fold(element("DetailLevel", "ReturnAll"), |mut all, field| {
        // Writing to a `String` cannot fail.
        let _ = write!(all, "<OutputSelector>{parent}.{field}</OutputSelector>");
        all
    }) + &element("OutputSelector", more)
}

/// Returns true if eBay refuses the token. It says so with the status 200, in a short answer.
fn is_token_refused(response: &HttpResponse) -> bool {
    let parsed = (response.body.len() < 8192).then(|| TradingResponse::parse(&response.body).ok());
    let errors = parsed.flatten().map(|parsed| parsed.errors).unwrap_or_default();
    response.status == 401 || errors.iter().any(|error| BAD_TOKEN.contains(&error.code))
}

/// Parses an answer. A refused token is an error of the whole call.
fn parsed(body: &[u8]) -> Result<TradingResponse, ApiError> {
    let response = TradingResponse::parse(body).map_err(ApiError::Unreadable)?;
    match response.errors.iter().find(|error| BAD_TOKEN.contains(&error.code)) {
        Some(error) => Err(ApiError::unauthorised(words(error))),
        None => Ok(response),
    }
}

/// The answer to a reading, if that succeeded.
fn succeeded(response: TradingResponse) -> Result<TradingResponse, ApiError> {
    match response.errors.first() {
        None => Ok(response),
        Some(error) if TOO_MANY.contains(&error.code) => {
            Err(ApiError::Limited { wait_ms: LIMIT_WAIT_MS })
        }
        Some(error) if error.is_system => Err(ApiError::Unreachable(words(error))),
        Some(error) => Err(ApiError::Refused(words(error))),
    }
}

impl Ebay {
    async fn trade<E: From<ApiError> + From<NoResponse>>(
        &self,
        TradingCall { name, site, fields }: TradingCall<'_>,
    ) -> Result<HttpResponse, E> {
        let site = SITES.iter().find(|(candidate, _)| *candidate == site).map_or(0, |(_, id)| *id);
        let body = format!(
            "<?xml version=\"1.0\" encoding=\"utf-8\"?>\
             <{name}Request xmlns=\"urn:ebay:apis:eBLBaseComponents\">{fields}</{name}Request>"
        );
        let call = |token: &str| {
            ApiCall::post(PATH)
                .harmless_if(name.starts_with("Get"))
                .header("X-EBAY-API-IAF-TOKEN", token)
                .header("X-EBAY-API-CALL-NAME", name)
                .header("X-EBAY-API-COMPATIBILITY-LEVEL", VERSION)
                .header("X-EBAY-API-SITEID", &site.to_string())
                .body("text/xml; charset=utf-8", body.clone())
        };
        self.seller()?.send_checked(&self.trading, &call, is_token_refused).await
    }

    async fn get(&self, name: &str, fields: &str) -> Result<TradingResponse, ApiError> {
        parsed(&self.trade::<ApiError>(TradingCall { name, site: "", fields }).await?.success()?)
    }

    /// Makes a call that changes listings. The answer may have errors.
    pub(super) async fn revise(&self, call: TradingCall<'_>) -> Result<TradingResponse, PushError> {
        parsed(&self.trade::<PushError>(call).await?.changed()?).map_err(|error| match error {
            ApiError::Unreadable(reason) => PushError::Unknown(reason),
            error => error.into(),
        })
    }

    /// The answer with one listing of any seller; `None` if no listing has this number.
    pub(super) async fn item(&self, item: &str) -> Result<Option<TradingResponse>, ApiError> {
        let fields = selection("Item", "Item.Seller.UserID") + &element("ItemID", item);
        let response = self.get("GetItem", &fields).await?;
        let is_unknown = response.errors.iter().any(|error| error.code == NO_ITEM);
        if is_unknown { Ok(None) } else { succeeded(response).map(Some) }
    }

    /// The seller's name at eBay.
    pub(super) async fn user(&self) -> Result<String, ApiError> {
        let response = self.get("GetUser", &element("OutputSelector", "User.UserID")).await?;
        Ok(succeeded(response)?.user().into())
    }

    /// Returns true if the seller's out-of-stock option is on.
    pub(super) async fn keeps_sold_out(&self) -> Result<bool, ApiError> {
        let fields = element("ShowOutOfStockControlPreference", "true");
        Ok(succeeded(self.get("GetUserPreferences", &fields).await?)?.keeps_sold_out())
    }

    /// Switches the seller's out-of-stock option on. Returns false if it was on already.
    ///
    /// Source: eBay's reference of `SetUserPreferences`.
    pub(super) async fn start_keeping_sold_out(&self) -> Result<bool, PushError> {
        if self.keeps_sold_out().await? {
            return Ok(false);
        }
        let fields = element("OutOfStockControlPreference", "true");
        let call = TradingCall { name: "SetUserPreferences", site: "", fields: &fields };
        succeeded(self.revise(call).await?)?;
        Ok(true)
    }

    /// A page of the seller's listings; only of those with these custom labels, if there are any.
    pub(super) async fn list(
        &self,
        page: ListPage,
        labels: &[&str],
    ) -> Result<TradingResponse, ApiError> {
        let labels: String = labels.iter().map(|label| element("SKU", label)).collect();
        let fields = format!(
            "{}<EndTimeFrom>{}</EndTimeFrom><EndTimeTo>{}</EndTimeTo><Sort>2</Sort><Pagination>\
             <EntriesPerPage>{}</EntriesPerPage><PageNumber>{}</PageNumber></Pagination>{}\
             <IncludeVariations>true</IncludeVariations>",
            selection("ItemArray.Item", "HasMoreItems"),
            rfc3339(page.from_ms),
            // A span must be shorter than 120 days. A listing renews itself every month.
            rfc3339(page.from_ms.saturating_add(119 * DAY_MS)),
            page.size,
            page.number,
            if labels.is_empty() { labels } else { format!("<SKUArray>{labels}</SKUArray>") },
        );
        succeeded(self.get("GetSellerList", &fields).await?)
    }

    /// The listings that were modified in a span of time. Without an end, it ends now.
    pub(super) async fn events(
        &self,
        from_ms: u64,
        to_ms: Option<u64>,
    ) -> Result<TradingResponse, ApiError> {
        let fields = [
            element("DetailLevel", "ReturnAll"),
            element("ModTimeFrom", &rfc3339(from_ms)),
            to_ms.map(|to_ms| element("ModTimeTo", &rfc3339(to_ms))).unwrap_or_default(),
            element("IncludeVariationSpecifics", "true"),
        ];
        succeeded(self.get("GetSellerEvents", &fields.concat()).await?)
    }

    /// The listings that end or renew themselves in a span of time.
    pub(super) async fn ending(
        &self,
        from_ms: u64,
        to_ms: u64,
    ) -> Result<TradingResponse, ApiError> {
        let fields = [
            element("DetailLevel", "ReturnAll"),
            element("EndTimeFrom", &rfc3339(from_ms)),
            element("EndTimeTo", &rfc3339(to_ms)),
            element("IncludeVariationSpecifics", "true"),
        ];
        succeeded(self.get("GetSellerEvents", &fields.concat()).await?)
    }

    /// The active listings with these custom labels, as far as one page holds them.
    pub(super) async fn labelled(&self, labels: &[&str]) -> Result<Vec<TradingListing>, ApiError> {
        let response = self.list(ListPage::first(), labels).await?;
        Ok(response.listings().flatten().filter(|one| one.state != ListingState::Ended).collect())
    }
}

/// The listing in an answer of `GetItem`.
pub(super) fn only_listing(response: &TradingResponse) -> Result<TradingListing, ApiError> {
    let listing = response.listings().next().unwrap_or_else(|| Err("it has no item".into()));
    listing.map_err(ApiError::Unreadable)
}
