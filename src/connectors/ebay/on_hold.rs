//! Finds listings that eBay has put on hold for a policy violation. They show their units, and cannot be bought.
//!
//! Only `GetItem` and `getOffers` report a hold, for one listing a call. `GetSellerEvents` masks the title of such a listing,
//! so it finds the listings to ask about.
//!
//! Source: eBay's announcement "API changes for actioned listings".

use types::limits::DAY_MS;

use super::Ebay;
use super::catalogue::{EVENTS_SPAN_MS_MAX, is_sku};
use super::parser::trading::item_of;
use crate::api::ApiError;

/// Every listing ends or renews itself within this time.
const RENEWAL_MS_MAX: u64 = 31 * DAY_MS;

impl Ebay {
    /// The masked listings in the next span of end times. One call cannot cover a month, so successive calls cycle
    /// through the spans.
    pub(super) async fn next_masked(&self) -> Result<Vec<String>, ApiError> {
        let (now_ms, searched_ms) = (runtime::clock::now_ms(), *self.cache.searched_ms.lock());
        let from_ms = if (now_ms..now_ms + RENEWAL_MS_MAX).contains(&searched_ms) {
            searched_ms
        } else {
            now_ms
        };
        let to_ms = from_ms + EVENTS_SPAN_MS_MAX;
        // A span that always fails must not hide the later ones.
        *self.cache.searched_ms.lock() = to_ms;
        Ok(self.ending(from_ms, to_ms).await?.masked())
    }

    /// Returns true if a listing of either API is on hold.
    pub(super) async fn is_on_hold(&self, id: &str) -> Result<bool, ApiError> {
        let item = item_of(id);
        let is_variation = item.is_some() && id.ends_with(']');
        // A SKU may look like an item number.
        if is_sku(id) && !is_variation {
            let offers = self.offers(id, None).await?;
            if !offers.is_empty() {
                return Ok(offers.iter().any(|offer| offer.is_live && offer.is_on_hold));
            }
        }
        let Some(item) = item else { return Ok(false) };
        Ok(self.item(item).await?.is_some_and(|response| response.is_on_hold()))
    }
}
