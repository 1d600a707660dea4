//! Sets and reads the quantities of listings of Seller Hub, by the Trading API.
//!
//! The reading before a push also finds today's SKU of each variation, by which `ReviseInventoryStatus` names it.

use std::collections::{BTreeMap, BTreeSet};

use super::NO_ZERO;
use crate::api::ApiError;
use crate::compared::{self, NotShown, Shown, UNKNOWN};
use crate::ebay::Ebay;
use crate::ebay::parser::catalogue::{API, LABEL, TRADING};
use crate::ebay::parser::trading::{Article, ListingState, TradingError, TradingListing, item_of};
use crate::ebay::trading::{
    LIMIT_WAIT_MS, ListPage, NO_ITEM, PAGE, TOO_MANY, TradingCall, element, only_listing, words,
};
use crate::outcome::{OfferAddress, PushError, QuantityRow, RowOutcome};
use types::errors::ErrorCode;

/// Most rows of `ReviseInventoryStatus`.
pub(super) const ROWS_MAX: usize = 4;
/// Errors for a listing that has ended.
const ENDED: [u64; 3] = [NO_ITEM, 291, 21_916_750];
/// The error for a SKU that the listing does not have: it was renamed since the reading.
const OTHER_SKU: u64 = 21_916_799;
/// The error for a listing of the Inventory API.
const OF_INVENTORY: u64 = 21_919_474;
/// The error for a raise above the seller's selling limit.
const SELLING_LIMIT: u64 = 21_919_188;
/// The error for an invalid quantity.
const INVALID_QUANTITY: u64 = 515;
/// Pages of the list that may fail in a row.
const FAILED_PAGES_MAX: u32 = 3;
const NOT_LISTED: &str = "eBay's list of all listings lacks it, or could not be read";
const NO_CALLS: &str = "eBay's limit on calls of the Trading API is reached. Set rate.per_day to the application's \
    limit, or ask eBay for a higher one";
const NO_PRICE: &str = "a variation without a SKU can only be set together with its price, and this listing is in a \
    markdown sale. Give the variation a SKU at eBay";

/// Returns true if a mapping is of a listing of Seller Hub.
pub(super) fn is_of(address: &OfferAddress) -> bool {
    address.settings.get(API).is_some_and(|api| api.eq_ignore_ascii_case(TRADING))
}

/// Returns true if a listing of Seller Hub can be searched for by its custom label.
pub(super) fn has_label(address: &OfferAddress) -> bool {
    is_of(address) && address.settings.contains_key(LABEL)
}

/// The listings that were read, by their numbers.
pub(super) struct Listings(ByNumber);

type ByNumber = BTreeMap<String, Result<TradingListing, NotShown>>;

/// A row to send, with its reading.
#[derive(Clone)]
struct Revision<'a> {
    /// The position among the rows.
    index: usize,
    listing: &'a TradingListing,
    article: &'a Article,
    /// The row, adapted to the reading.
    row: QuantityRow,
}

/// The result of sending a revision.
struct Sent {
    outcome: RowOutcome,
    /// The units that were sold between the reading and the revision.
    overwritten: i64,
}

/// Adds listings from the seller's list. Its length is unknown, so pages are read until they have cost as much as the missing
/// listings would one by one. A page that fails is left out.
async fn read_list(
    ebay: &Ebay,
    items: &BTreeSet<&str>,
    read: &mut ByNumber,
) -> Result<(), ApiError> {
    let (mut next, mut pages, mut failures) = (Some(ListPage::first()), 0, 0);
    while let Some(page) = next {
        if items.iter().filter(|item| !read.contains_key(**item)).count() <= pages.max(ROWS_MAX) {
            break;
        }
        pages += 1;
        match ebay.fetch(page).await {
            Ok(fetched) => {
                let desired = fetched
                    .listings
                    .into_iter()
                    .filter(|listing| items.contains(listing.item.as_str()));
                read.extend(desired.map(|listing| (listing.item.clone(), Ok(listing))));
                (next, failures) = (fetched.next, 0);
            }
            Err(ApiError::Refused(_) | ApiError::Unreadable(_) | ApiError::Unreachable(_)) => {
                failures += 1;
                next = (failures < FAILED_PAGES_MAX).then(|| page.skipped());
            }
            // The calls for single listings that follow report the rate limit.
            Err(ApiError::Limited { wait_ms: LIMIT_WAIT_MS.. }) => break,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl Listings {
    /// Reads listings: those with a label in one call, many others from the seller's list, and the rest one by one.
    pub(super) async fn read(ebay: &Ebay, addresses: &[&OfferAddress]) -> Result<Self, PushError> {
        let items: BTreeSet<&str> =
            addresses.iter().filter_map(|one| item_of(&one.listing)).collect();
        let labels = addresses.iter().filter_map(|address| address.settings.get(LABEL));
        let labels: BTreeSet<&str> = labels.map(String::as_str).collect();
        let mut read = BTreeMap::new();
        if (2..=PAGE).contains(&items.len()) && !labels.is_empty() {
            // An error is ignored here: the calls for single listings that follow report its cause.
            let found = ebay.labelled(&Vec::from_iter(labels)).await.unwrap_or_default();
            read.extend(found.into_iter().map(|listing| (listing.item.clone(), Ok(listing))));
        }
        read_list(ebay, &items, &mut read).await?;
        let (mut is_limited, mut singles) = (false, 0);
        for item in items {
            if read.contains_key(item) {
                continue;
            }
            singles += 1;
            if singles > PAGE {
                read.insert(item.into(), Err(NotShown::Now(NOT_LISTED.into())));
                continue;
            }
            let response = if is_limited {
                Err(ApiError::Limited { wait_ms: LIMIT_WAIT_MS })
            } else {
                ebay.item(item).await
            };
            let listing =
                match response.and_then(|found| found.as_ref().map(only_listing).transpose()) {
                    Ok(listing) => listing.ok_or(NotShown::Unknown),
                    // The Inventory API has a limit of its own, and its listings must not wait.
                    Err(ApiError::Limited { wait_ms: LIMIT_WAIT_MS.. }) => {
                        is_limited = true;
                        Err(NotShown::Now(NO_CALLS.into()))
                    }
                    Err(ApiError::Refused(reason) | ApiError::Unreadable(reason)) => {
                        Err(NotShown::Now(reason))
                    }
                    Err(error) => return Err(error.into()),
                };
            read.insert(item.into(), listing);
        }
        Ok(Self(read).record_sold(ebay, addresses.iter().copied()))
    }

    /// Reads listings from the seller's list, or with one call those that changed since a time.
    ///
    /// Source: eBay's reference of `GetSellerEvents`. An item there may lack its quantity, and is then left out.
    pub(super) async fn listed(
        ebay: &Ebay,
        addresses: &[OfferAddress],
        since_ms: Option<u64>,
    ) -> Result<Self, ApiError> {
        let mut read = ByNumber::new();
        if let Some(since_ms) = since_ms {
            let response = ebay.events(since_ms, None).await?;
            read.extend(response.listings().flatten().map(|one| (one.item.clone(), Ok(one))));
        } else {
            let items: BTreeSet<&str> =
                addresses.iter().filter_map(|one| item_of(&one.listing)).collect();
            read_list(ebay, &items, &mut read).await?;
        }
        Ok(Self(read).record_sold(ebay, addresses.iter()))
    }

    fn record_sold<'a>(
        self,
        ebay: &Ebay,
        addresses: impl Iterator<Item = &'a OfferAddress>,
    ) -> Self {
        let counts =
            addresses.filter_map(|one| Some((one.sku.clone(), self.find(one).ok()?.1.sold)));
        ebay.sold.lock().extend(counts);
        self
    }

    /// The units on sale.
    pub(super) fn shown(&self, address: &OfferAddress) -> Shown {
        self.find(address).map(|(_, article)| article.available)
    }

    fn find(&self, address: &OfferAddress) -> Result<(&TradingListing, &Article), NotShown> {
        let listing = item_of(&address.listing).and_then(|item| self.0.get(item));
        let listing = listing.ok_or("with api = trading, the id must begin with an item number")?;
        let listing = listing.as_ref().map_err(Clone::clone)?;
        let article = listing.articles.iter().find(|article| article.id == address.listing);
        match (listing.state, article, listing.articles.first()) {
            (ListingState::FixedPrice, Some(article), _) => Ok((listing, article)),
            (ListingState::FixedPrice, None, Some(first)) if listing.item == address.listing => {
                Err(format!("the listing has variations: map each, such as {}", first.id).into())
            }
            (ListingState::Auction, ..) => Err("the quantity of an auction cannot be set".into()),
            _ => Err(NotShown::Unknown),
        }
    }
}

impl Revision<'_> {
    /// Returns true for a variation without a SKU. Only `ReviseFixedPriceItem` can name it.
    const fn is_unnamed(&self) -> bool {
        self.article.sku.is_empty() && !self.article.specifics.is_empty()
    }

    /// The SKU, if the item number is not enough.
    fn sku(&self) -> Option<&str> {
        let is_needed = self.listing.is_tracked_by_sku || !self.article.specifics.is_empty();
        is_needed.then_some(&self.article.sku)
    }

    /// Its part of the request. eBay wants the price of a variation with its quantity, and gets the one that was read.
    fn fields(&self) -> String {
        let item = element("ItemID", &self.listing.item);
        let quantity = element("Quantity", &self.row.quantity.to_string());
        if !self.is_unnamed() {
            let sku = self.sku().map(|sku| element("SKU", sku)).unwrap_or_default();
            return format!("<InventoryStatus>{sku}{item}{quantity}</InventoryStatus>");
        }
        let specifics = self.article.specifics.iter().map(|one| {
            let (name, value) = (element("Name", &one.name), element("Value", &one.value));
            format!("<NameValueList>{name}{value}</NameValueList>")
        });
        format!(
            "<Item>{item}<Variations><Variation><StartPrice currencyID=\"{}\">{}</StartPrice>{quantity}\
             <VariationSpecifics>{}</VariationSpecifics></Variation></Variations></Item>",
            crate::ebay::parser::xml::escape(&self.listing.currency),
            crate::ebay::parser::xml::escape(&self.article.price),
            specifics.collect::<Vec<_>>().concat(),
        )
    }
}

/// Reads and sets up to [`ROWS_MAX`] rows. After an error, none of them is known to be set.
pub(super) async fn set(ebay: &Ebay, rows: &[QuantityRow]) -> Result<Vec<RowOutcome>, PushError> {
    let addresses: Vec<&OfferAddress> = rows.iter().map(|row| &row.place).collect();
    let listings = Listings::read(ebay, &addresses).await?;
    let mut outcomes = Vec::new();
    let mut calls: Vec<Vec<Revision<'_>>> = Vec::new();
    for (index, intended) in rows.iter().enumerate() {
        outcomes.push(match listings.find(&intended.place) {
            Err(NotShown::Unknown) => RowOutcome::Failed(UNKNOWN.into()),
            Err(NotShown::Never(reason)) => RowOutcome::Failed(reason),
            Err(NotShown::Now(reason)) => RowOutcome::Held(reason),
            Ok((listing, article)) => {
                let row = compared::adapt(intended, article.available);
                let revision = Revision { index, listing, article, row };
                if revision.row.quantity == article.available {
                    // eBay would count the call, and answer that it is redundant.
                    RowOutcome::Confirmed.instead_of(intended, &revision.row)
                } else if revision.is_unnamed() && listing.is_marked_down {
                    RowOutcome::Held(NO_PRICE.into())
                } else {
                    let fits = |other: &Revision<'_>| {
                        !other.is_unnamed()
                            && !revision.is_unnamed()
                            && other.listing.site == listing.site
                    };
                    match calls.iter_mut().find(|call| call.iter().all(fits)) {
                        Some(call) => call.push(revision),
                        None => calls.push(vec![revision]),
                    }
                    RowOutcome::Untouched
                }
            }
        });
    }
    let mut is_first = true;
    while let Some(call) = calls.pop() {
        let response = match send(ebay, &call).await {
            Ok(response) => response,
            Err(error) if is_first => return Err(error),
            // These rows may have been set, by this call or by an earlier one.
            Err(_) => {
                for revision in calls.iter().flatten().chain(&call) {
                    compared::put(&mut outcomes, revision.index, RowOutcome::Unknown);
                }
                break;
            }
        };
        is_first = false;
        for (mut revision, sent) in call.into_iter().zip(response) {
            // Resend the same quantity without a new reading, which would mistake the effect of this call for a sale.
            let Some(Sent { mut outcome, overwritten }) = sent else {
                calls.push(vec![revision]);
                continue;
            };
            if overwritten > 0 {
                outcome = lower(ebay, &mut revision, overwritten).await;
            }
            if let Some(intended) = rows.get(revision.index) {
                let outcome = outcome.instead_of(intended, &revision.row);
                compared::put(&mut outcomes, revision.index, outcome);
            }
        }
    }
    Ok(outcomes)
}

/// Takes units off again that were sold between the reading and the revision.
async fn lower(ebay: &Ebay, revision: &mut Revision<'_>, sold: i64) -> RowOutcome {
    ebay.sold.lock().insert(revision.row.place.sku.clone(), revision.article.sold + sold);
    let before = revision.row.quantity;
    revision.row = compared::followed(&revision.row, (revision.row.from - sold).max(0));
    if revision.row.quantity == before {
        return RowOutcome::Confirmed;
    }
    match send(ebay, std::slice::from_ref(revision)).await.as_deref() {
        Ok([Some(Sent { outcome: RowOutcome::Confirmed, overwritten })])
            if *overwritten <= sold =>
        {
            RowOutcome::Confirmed
        }
        _ => RowOutcome::Unknown,
    }
}

/// Makes one call. The answer has the rows that were set, but its errors do not say which row they mean. So if several
/// rows failed, each of them gets `None`.
async fn send(ebay: &Ebay, revisions: &[Revision<'_>]) -> Result<Vec<Option<Sent>>, PushError> {
    let Some(first) = revisions.first() else { return Ok(Vec::new()) };
    let name = if first.is_unnamed() { "ReviseFixedPriceItem" } else { "ReviseInventoryStatus" };
    let fields: String = revisions.iter().map(Revision::fields).collect();
    let response =
        ebay.revise(TradingCall { name, site: &first.listing.site, fields: &fields }).await?;
    let revised = |revision: &Revision<'_>| {
        let mut rows = response.revised().filter(|row| row.item == revision.listing.item);
        rows.find(|row| revision.sku().is_none_or(|sku| sku == row.sku))
    };
    let failed = revisions.iter().filter(|revision| revised(revision).is_none()).count();
    let sent = revisions.iter().map(|revision| {
        let row = revised(revision);
        let expected = revision.row.quantity + revision.article.sold;
        let overwritten = row.as_ref().and_then(|row| row.total).map_or(0, |all| all - expected);
        let outcome = match response.errors.first().filter(|_| row.is_none()) {
            None => RowOutcome::Confirmed,
            Some(_) if response.errors.iter().any(|error| error.is_system) => RowOutcome::Unknown,
            Some(error) if TOO_MANY.contains(&error.code) => RowOutcome::Held(NO_CALLS.into()),
            Some(_) if failed > 1 => return None,
            Some(error) => refused(error, revision.row.quantity),
        };
        Some(Sent { outcome, overwritten })
    });
    Ok(sent.collect())
}

/// The result of a row that eBay refused. A refused 0 is tried again, because the listing goes on selling.
fn refused(error: &TradingError, quantity: i64) -> RowOutcome {
    let reason = words(error);
    match error.code {
        code if ENDED.contains(&code) => RowOutcome::Failed(format!("{UNKNOWN} ({reason})")),
        OTHER_SKU => RowOutcome::Refused,
        OF_INVENTORY => {
            RowOutcome::Failed(format!("{reason}: {}", ErrorCode::OfferIdMissing.text()))
        }
        INVALID_QUANTITY if quantity == 0 => RowOutcome::Held(format!("{NO_ZERO} ({reason})")),
        SELLING_LIMIT if quantity > 0 => RowOutcome::Failed(format!(
            "{reason}: ask eBay for a higher selling limit, or set a maximum quantity for this shop"
        )),
        // A listing may be revised 250 times a day, and not while it is on hold.
        _ if quantity == 0 || error.message.contains("revis") => RowOutcome::Held(reason),
        _ => RowOutcome::Failed(reason),
    }
}
