//! Reads the catalogue of both APIs.
//!
//! `GetSellerList` of the Trading API has all active listings, and does not say which belong to the Inventory API. Those
//! are the listings whose SKU is an inventory item with an offer for them. Offers can only be read for one SKU a call, so
//! they are remembered for the next reading.

use std::collections::BTreeMap;
use std::sync::Arc;

use hyper::StatusCode;
use parking_lot::Mutex;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use types::catalogue::Product;

use super::Ebay;
use super::quantities::{GET, ROWS_MAX};
use super::trading::{ListPage, PAGE, only_listing};
use crate::api::{ApiCall, ApiError};
use crate::ebay::parser::catalogue::{self, InventoryItem, Offer};
use crate::ebay::parser::trading::{ListingState, TradingListing, item_of};
use crate::paging::{no_such_page, read_cursor, with_cursor};

/// The size of pages once one was too large: a listing may have 250 variations. It divides [`PAGE`].
const SMALL_PAGE: usize = 25;
/// A part of a page ends once it has this many articles, if the Inventory API need not be asked.
const PART: usize = 1_000;
/// Most SKUs whose offer is remembered, in about 40 MB.
const OFFERS_MAX: usize = 200_000;
/// Most characters of a SKU in the Inventory API.
const SKU_LEN_MAX: usize = 50;
/// An answer of `GetSellerEvents` with this many items is incomplete. The call has no pages.
const EVENTS_MAX: usize = 3_000;
/// The longest span of time that it should be asked for, and the shortest one that is halved.
pub(super) const EVENTS_SPAN_MS_MAX: u64 = 47 * 3_600_000;
const EVENTS_SPAN_MS_MIN: u64 = 60_000;

/// The data that catalogue readings cache between calls. All of it can be fetched again.
#[derive(Default)]
pub(super) struct CatalogueCache {
    /// The page whose parts are being handed out.
    page: Mutex<Option<Arc<FetchedPage>>>,
    /// The offer of each SKU that has just one. It stays the same as long as its listing is active.
    offers: Mutex<BTreeMap<String, Offer>>,
    user: OnceCell<String>,
    /// The end time up to which listings were searched for holds.
    pub(super) searched_ms: Mutex<u64>,
}

pub(super) struct FetchedPage {
    page: ListPage,
    /// Listings at a fixed price.
    pub(super) listings: Vec<TradingListing>,
    unreadable: Vec<String>,
    pub(super) next: Option<ListPage>,
}

/// The position of a reading in the catalogue.
#[derive(Clone, Copy, Deserialize, Serialize)]
struct Cursor {
    #[serde(flatten)]
    page: ListPage,
    /// The listings of the page that were handed out.
    done: usize,
    has_inventory: bool,
}

/// Leaves out one page of the list.
pub(super) fn skip_part(page: Option<&str>) -> SkippedPart {
    // Without a cursor it is unknown whether the account has inventory items.
    let first = Cursor { page: ListPage::first(), done: 0, has_inventory: true };
    let cursor = read_cursor::<Option<Cursor>>(page).ok().flatten().unwrap_or(first);
    let (ListPage { from_ms, size, .. }, page) = (cursor.page, cursor.page.skipped());
    let name = format!("up to {size} listings that end after {}", runtime::clock::rfc3339(from_ms));
    SkippedPart { name, next: Some(json!(Cursor { page, done: 0, ..cursor }).to_string()) }
}

impl Ebay {
    /// One page of the catalogue. `cursor` is `next` of the previous one.
    pub(crate) async fn catalogue_page(
        &self,
        cursor: Option<&str>,
    ) -> Result<CataloguePage, ApiError> {
        let cursor = if let Some(cursor) = cursor {
            serde_json::from_str(cursor).map_err(|_| no_such_page())?
        } else {
            let call = ApiCall::get("/sell/inventory/v1/inventory_item").query("limit", "1");
            let total = catalogue::total(&self.of_seller(call).await?.success()?);
            let has_inventory = total.map_err(ApiError::Unreadable)? > 0;
            Cursor { page: ListPage::first(), done: 0, has_inventory }
        };
        let cached = self.cache.page.lock().clone().filter(|cached| cached.page == cursor.page);
        let fetched = match cached {
            Some(cached) => cached,
            None => Arc::new(self.fetch(cursor.page).await?),
        };
        *self.cache.page.lock() = Some(Arc::clone(&fetched));
        let rest = fetched.listings.get(cursor.done..).unwrap_or_default();
        let (mut articles, articles_max) = (0, if cursor.has_inventory { ROWS_MAX } else { PART });
        let fits = |listing: &&TradingListing| {
            articles += listing.articles.len();
            articles - listing.articles.len() < articles_max
        };
        let part: Vec<&TradingListing> = rest.iter().take_while(fits).collect();
        let mut page = CataloguePage::default();
        if cursor.done == 0 {
            page.unreadable.clone_from(&fetched.unreadable);
        }
        let skus = part.iter().filter(|_| cursor.has_inventory).map(|listing| first_sku(listing));
        let barcodes = self.barcodes(skus).await?;
        for listing in &part {
            let product = if cursor.has_inventory {
                self.product(listing, &barcodes, true).await
            } else {
                Ok(catalogue::product(listing, None))
            };
            match product {
                Ok(product) => page.products.push(product),
                Err(ApiError::Refused(reason) | ApiError::Unreadable(reason)) => {
                    page.unreadable.push(format!("the item {:?}: {reason}", listing.item));
                }
                Err(error) => return Err(error),
            }
        }
        let next = if part.len() < rest.len() {
            Some(Cursor { page: fetched.page, done: cursor.done + part.len(), ..cursor })
        } else {
            *self.cache.page.lock() = None;
            fetched.next.map(|page| Cursor { page, done: 0, ..cursor })
        };
        page.next = next.map(|next| json!(next).to_string());
        Ok(page)
    }

    /// Fetches a page, or a smaller one from the same place.
    ///
    /// A listing that renews itself moves to the end of the list, and a page that is found by counting would skip another.
    /// So the next page begins at the last end time of this one, and gets all listings of that time.
    pub(super) async fn fetch(&self, mut page: ListPage) -> Result<FetchedPage, ApiError> {
        let response = match self.list(page, &[]).await {
            Err(ApiError::Unreadable(_)) if page.size == PAGE => {
                let before = page.number.saturating_sub(1).saturating_mul(PAGE / SMALL_PAGE);
                page = ListPage { size: SMALL_PAGE, number: before.saturating_add(1), ..page };
                self.list(page, &[]).await?
            }
            response => response?,
        };
        let (mut listings, mut unreadable) = (Vec::new(), Vec::new());
        for listing in response.listings() {
            match listing {
                Ok(listing) => listings.push(listing),
                Err(reason) => unreadable.push(reason),
            }
        }
        let ends: Vec<u64> = listings.iter().map(|listing| listing.ends_ms).collect();
        let next = match ends[..] {
            _ if !response.has_more() || ends.len() + unreadable.len() == 0 => None,
            [first, .., last] if page.from_ms <= first && first < last && ends.is_sorted() => {
                listings.retain(|listing| listing.ends_ms < last);
                Some(ListPage { from_ms: last, number: 1, ..page })
            }
            _ => Some(ListPage { number: page.number.saturating_add(1), ..page }),
        };
        listings.retain(|listing| listing.state == ListingState::FixedPrice);
        Ok(FetchedPage { page, listings, unreadable, next })
    }

    /// The outlines and quantities of the listings that changed since a time. A cursor is a span of time.
    pub(crate) async fn changed_products(
        &self,
        since_ms: u64,
        cursor: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        let now_ms = runtime::clock::now_ms();
        let whole = (since_ms.max(now_ms.saturating_sub(EVENTS_SPAN_MS_MAX)), None);
        let (from_ms, to_ms) = read_cursor::<Option<(u64, Option<u64>)>>(cursor)?.unwrap_or(whole);
        let events = self.events(from_ms, to_ms).await?;
        let items: Vec<_> = events.outlines().collect();
        let quantities = events
            .listings()
            .flatten()
            .filter(|listing| listing.state == ListingState::FixedPrice)
            .flat_map(|listing| listing.articles)
            .map(|article| (article.id, article.available))
            .collect();
        let span_ms = to_ms.unwrap_or(now_ms).saturating_sub(from_ms);
        let next = if items.len() >= EVENTS_MAX && span_ms >= EVENTS_SPAN_MS_MIN {
            Some((from_ms, Some(from_ms + span_ms / 2)))
        } else {
            to_ms.map(|to_ms| (to_ms, None))
        };
        let outlines = items.into_iter().flatten().collect();
        Ok(ChangedProducts {
            outlines,
            quantities,
            ..with_cursor(CataloguePage::default(), next).into()
        })
    }

    /// One listing or product, by the SKU of an inventory item, an item number or the id of a variation.
    pub(crate) async fn catalogue_item(&self, id: &str) -> Result<LookupResult, ApiError> {
        // A SKU may look like an item number.
        if inventory_barcode(&self.barcodes([id]).await?, id)?.is_some() {
            let offers = self.offers(id, None).await?;
            let Some(offer) = offers.iter().find(|offer| offer.is_live) else {
                return Ok(LookupResult::Unknown);
            };
            return Ok(match self.look_up(&offer.item, RequestedArticles::Sku(id)).await? {
                LookupResult::Deleted => LookupResult::Unknown,
                found => found,
            });
        }
        let found = match item_of(id) {
            Some(item) if id.ends_with(']') => {
                self.look_up(item, RequestedArticles::Id(id)).await?
            }
            Some(item) => self.look_up(item, RequestedArticles::All).await?,
            None => LookupResult::Deleted,
        };
        // A person may have mapped a listing of Seller Hub by its label, only to name its order lines.
        let may_be_label = found == LookupResult::Deleted && is_sku(id) && !id.ends_with(']');
        let is_label = may_be_label && !self.labelled(&[id]).await?.is_empty();
        Ok(if is_label { LookupResult::Unknown } else { found })
    }

    async fn look_up(
        &self,
        item: &str,
        requested: RequestedArticles<'_>,
    ) -> Result<LookupResult, ApiError> {
        let Some(response) = self.item(item).await? else { return Ok(LookupResult::Deleted) };
        // `GetItem` answers for the listings of all sellers.
        if response.user() != self.cache.user.get_or_try_init(|| self.user()).await? {
            return Ok(LookupResult::Unknown);
        }
        let mut listing = only_listing(&response)?;
        let count = listing.articles.len();
        listing.articles.retain(|article| match requested {
            RequestedArticles::All => true,
            RequestedArticles::Id(id) => article.id == id,
            RequestedArticles::Sku(sku) => article.sku == sku,
        });
        if listing.articles.is_empty() {
            return Ok(LookupResult::Deleted);
        }
        let barcodes = self.barcodes([first_sku(&listing)]).await?;
        let product = self.product(&listing, &barcodes, false).await?;
        let is_of_hub = |product: &Product| {
            product.items.iter().any(|item| item.spec.settings.contains_key(catalogue::API))
        };
        Ok(match listing.state {
            ListingState::Ended if is_of_hub(&product) => LookupResult::Deleted,
            // An inventory item outlives its listing, and may be published again.
            _ if product.items.is_empty() => LookupResult::Unknown,
            ListingState::Auction => LookupResult::Unknown,
            _ => LookupResult::Found(Product {
                is_whole: listing.articles.len() == count,
                ..product
            }),
        })
    }

    /// The product of a listing. `barcodes` has the answer for its first SKU: all variations belong to one API.
    async fn product(
        &self,
        listing: &TradingListing,
        barcodes: &Barcodes,
        may_remember: bool,
    ) -> Result<Product, ApiError> {
        if inventory_barcode(barcodes, first_sku(listing))?.is_none() {
            return Ok(catalogue::product(listing, None));
        }
        let mut inventory = BTreeMap::new();
        for sku in listing.articles.iter().map(|article| &article.sku) {
            let offers = self.offers(sku, may_remember.then_some(&listing.item)).await?;
            if inventory.is_empty() && offers.iter().all(|offer| offer.item != listing.item) {
                return Ok(catalogue::product(listing, None));
            }
            let barcode = barcodes.get(sku).cloned().flatten().unwrap_or_default();
            inventory.insert(sku.clone(), InventoryItem { barcode, offers });
        }
        Ok(catalogue::product(listing, Some(&inventory)))
    }

    /// Asks the Inventory API for up to [`ROWS_MAX`] SKUs.
    async fn barcodes(&self, skus: impl IntoIterator<Item = &str>) -> Result<Barcodes, ApiError> {
        let mut skus: Vec<&str> = skus.into_iter().filter(|sku| is_sku(sku)).collect();
        skus.sort_unstable();
        skus.dedup();
        let mut barcodes = Barcodes::new();
        let mut parts = vec![&skus[..]];
        while let Some(part) = parts.pop().filter(|part| !part.is_empty()) {
            let requests: Vec<Value> = part.iter().map(|sku| json!({ "sku": sku })).collect();
            let body = json!({ "requests": requests });
            let response = self.of_seller(ApiCall::post(GET).harmless_if(true).json(&body)).await?;
            // If no SKU is known, the results may come with an error's status.
            let is_refused =
                matches!(response.status, StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND);
            match (catalogue::barcodes(&response.body), part) {
                (Ok(rows), _) if is_refused => barcodes.extend(rows),
                // Seller Hub allows labels for which the Inventory API may refuse the whole call.
                (_, [alone]) if is_refused && catalogue::is_no_item(&response.body) => {
                    barcodes.insert((*alone).into(), None);
                }
                (_, [_, _, ..]) if is_refused => parts.extend(part.chunks(part.len() / 2)),
                (rows, _) => {
                    response.success()?;
                    barcodes.extend(rows.map_err(ApiError::Unreadable)?);
                }
            }
        }
        Ok(barcodes)
    }

    /// The offers of an inventory item. If a remembered one is of the listing `item`, no call is made.
    pub(super) async fn offers(
        &self,
        sku: &str,
        item: Option<&String>,
    ) -> Result<Vec<Offer>, ApiError> {
        let cached = self.cache.offers.lock().get(sku).cloned();
        if let Some(offer) = cached.filter(|offer| Some(&offer.item) == item) {
            return Ok(vec![offer]);
        }
        let call = ApiCall::get("/sell/inventory/v1/offer").query("sku", sku);
        let offers =
            self.of_seller(call).await?.body_if_found()?.map(|body| catalogue::offers(&body));
        let offers = offers.transpose().map_err(ApiError::Unreadable)?.unwrap_or_default();
        let mut cached = self.cache.offers.lock();
        match &offers[..] {
            [only] if only.is_live && cached.len() < OFFERS_MAX => {
                cached.insert(sku.into(), only.clone())
            }
            _ => cached.remove(sku),
        };
        drop(cached);
        Ok(offers)
    }
}

/// The articles of a listing that a look-up asks for.
#[derive(Clone, Copy)]
enum RequestedArticles<'a> {
    All,
    Id(&'a str),
    Sku(&'a str),
}

/// See [`catalogue::barcodes`].
type Barcodes = BTreeMap<String, Option<String>>;

/// The barcode of an inventory item; `None` if the SKU is not an inventory item. A SKU that eBay could not look up is
/// an error, so that its listing is not mistaken for one of Seller Hub.
fn inventory_barcode<'a>(barcodes: &'a Barcodes, sku: &str) -> Result<Option<&'a str>, ApiError> {
    match barcodes.get(sku) {
        None if is_sku(sku) => Err(ApiError::Refused("eBay could not look up the SKU".into())),
        found => Ok(found.and_then(Option::as_deref)),
    }
}

pub(super) fn is_sku(text: &str) -> bool {
    (1..=SKU_LEN_MAX).contains(&text.chars().count())
}

fn first_sku(listing: &TradingListing) -> &str {
    listing.articles.first().map_or("", |article| &article.sku)
}
