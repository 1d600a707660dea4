//! eBay: a seller's orders by the Fulfillment API, and public keys by the Notification API.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::catalogue::CatalogueCache;
use super::span::Span;
use crate::PushError;
use crate::api::{ApiCall, ApiError, ChangesPage, ChannelApi, Credential, HttpResponse};
use crate::paging::no_such_page;
use crate::token::{self, ApiToken, ClientIn, TokenGrant};

pub(super) const PATH: &str = "/sell/fulfillment/v1/order";
/// Most orders on one page, as the API allows.
pub(crate) const PAGE: usize = 200;
/// The scope of calls that need no seller, such as reading public keys.
pub(super) const SCOPE: &str = "https://api.ebay.com/oauth/api_scope";

/// The address and credentials of a seller at eBay.
#[derive(Clone, Debug)]
pub struct EbaySettings {
    /// `https://api.ebay.com`.
    pub base_url: String,
    /// `https://api.ebay.com/identity/v1/oauth2/token`.
    pub token_url: String,
    /// The application's id.
    pub client_id: String,
    /// The application's secret.
    pub client_secret: Credential,
    /// The token that the seller granted. Without it, only public keys can be read, and no orders.
    pub refresh_token: Option<token::RefreshToken>,
}

impl EbaySettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        Some(Self {
            base_url: api.base_url.clone(),
            token_url: api.token_url("/identity/v1/oauth2/token"),
            client_id: api.client_id.clone()?,
            client_secret: api.client_secret.as_ref()?.into(),
            refresh_token: token::RefreshToken::of(api),
        })
    }
}

pub struct Ebay {
    api: ChannelApi,
    /// The same address, for answers in XML or without a body.
    pub(super) trading: ChannelApi,
    pub(super) cache: CatalogueCache,
    /// The last `QuantitySold` of each listing of Seller Hub, by our name of the listing.
    pub(super) sold: parking_lot::Mutex<BTreeMap<String, i64>>,
    pub(super) application: ApiToken,
    seller: Option<ApiToken>,
}

impl Ebay {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub fn new(settings: &EbaySettings) -> Result<Self, String> {
        let token = |grant| {
            ApiToken::new(token::TokenSettings {
                url: settings.token_url.clone(),
                client_id: settings.client_id.clone(),
                client_secret: settings.client_secret.clone(),
                client_in: ClientIn::Basic,
                grant,
                dress: std::convert::identity,
            })
        };
        // Without a scope, a refreshed token has all that the seller granted.
        let grant = |token| TokenGrant::RefreshToken { token, scope: None };
        Ok(Self {
            api: ChannelApi::of_json(&settings.base_url)?,
            trading: ChannelApi::new(&settings.base_url)?,
            cache: CatalogueCache::default(),
            sold: parking_lot::Mutex::default(),
            application: token(TokenGrant::ClientCredentials { scope: Some(SCOPE.into()) })?,
            seller: settings.refresh_token.clone().map(grant).map(token).transpose()?,
        })
    }

    /// One order; `None` if eBay does not know it.
    pub async fn order(&self, id: &str) -> Result<Option<Bytes>, ApiError> {
        self.of_seller(ApiCall::get(PATH).segment(id)).await?.body_if_found()
    }

    /// One page of the orders changed since a time, at most two years ago. A later page may repeat some.
    pub async fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let span = match page {
            None => Span::since(since_ms),
            Some(page) => Span::named(page).ok_or_else(no_such_page)?,
        };
        let (filter, offset) = (span.filter(), span.offset.to_string());
        let call = ApiCall::get(PATH)
            .query("filter", &filter)
            .query("limit", &PAGE.to_string())
            .query("offset", &offset);
        let body = self.of_seller(call).await?.success()?;
        let next = span.after(&body)?.map(|span| span.name());
        Ok(ChangesPage { body, next })
    }

    /// The record of a public key; `None` if there is none with this id.
    pub async fn public_key(&self, id: &str) -> Result<Option<Bytes>, ApiError> {
        let call = ApiCall::get("/commerce/notification/v1/public_key").segment(id);
        self.of_application(call).await?.body_if_found()
    }

    pub(super) async fn of_application(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        self.application.call(&self.api, |token| rest_call(call.clone(), token)).await
    }

    pub(super) async fn of_seller(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        self.seller()?.call(&self.api, |token| rest_call(call.clone(), token)).await
    }

    /// Makes a call that changes something of the seller.
    pub(super) async fn change(&self, call: ApiCall) -> Result<HttpResponse, PushError> {
        self.seller()?.change(&self.api, |token| rest_call(call.clone(), token)).await
    }

    pub(super) fn seller(&self) -> Result<&ApiToken, ApiError> {
        let missing = || ApiError::unauthorised("no seller granted a refresh token".into());
        self.seller.as_ref().ok_or_else(missing)
    }
}

/// Completes a call of a REST API. Each has a quota of its own, which is far above that of the Trading API.
fn rest_call(call: ApiCall, token: &str) -> ApiCall {
    call.bearer(token).outside_daily_quota()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::{Arc, Mutex};

    use serde_json::{Value, json};

    use super::*;
    use marketplace::fake::{Fake, FakeRequest, reply_with};
    use runtime::clock::rfc3339;

    async fn ebay() -> (Ebay, Fake) {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let of_seller = asked.body.starts_with(b"grant_type=refresh_token");
            match asked.target.as_str() {
                "/token" if of_seller => reply_with(200, r#"{"access_token":"seller"}"#),
                "/token" => reply_with(200, r#"{"access_token":"application"}"#),
                _ => reply_with(200, "{}"),
            }
        })
        .await;
        (Ebay::new(&settings(&fake)).unwrap(), fake)
    }

    fn settings(fake: &Fake) -> EbaySettings {
        EbaySettings {
            base_url: fake.url.clone(),
            token_url: format!("{}/token", fake.url),
            client_id: "app".into(),
            client_secret: "secret".into(),
            refresh_token: Some("refresh".into()),
        }
    }

    /// eBay refuses to return a key to a seller's token, or an order to the application's.
    #[tokio::test]
    async fn each_call_has_the_token_that_it_needs() {
        let (ebay, fake) = ebay().await;
        ebay.order("26-11111-22222").await.unwrap();
        ebay.public_key("a/b").await.unwrap();
        ebay.changes(1_000, None).await.unwrap();
        let asked: Vec<_> = fake.asked().into_iter().filter(|one| one.target != "/token").collect();
        let asked: Vec<_> =
            asked.iter().map(|one| (one.header("authorization"), one.target.as_str())).collect();
        let filter =
            "filter=lastmodifieddate%3A%5B1970-01-01T00%3A00%3A01.000Z..%5D&limit=200&offset=0";
        assert_eq!(
            asked,
            [
                ("Bearer seller", "/sell/fulfillment/v1/order/26-11111-22222"),
                ("Bearer application", "/commerce/notification/v1/public_key/a%2Fb"),
                ("Bearer seller", format!("{PATH}?{filter}").as_str()),
            ]
        );
    }

    /// An invalid page would be taken for a time.
    #[tokio::test]
    async fn a_page_is_one_that_was_given() {
        let (ebay, fake) = ebay().await;
        for page in ["https://evil.example.com/sell/fulfillment/v1/order?a=b", "5000", "1/2/3"] {
            assert!(matches!(ebay.changes(0, Some(page)).await, Err(ApiError::Refused(_))));
        }
        assert!(fake.asked().is_empty());
    }

    /// When each order changed, by its id, in milliseconds.
    type Shop = Mutex<Vec<u64>>;

    /// The answer of a seller's shop: 200 of the orders in the requested span, sorted by `sort`.
    fn page(shop: &Shop, sort: fn(usize, u64) -> i64, asked: &FakeRequest) -> String {
        let query = asked.target.replace("%3A", ":").replace("%5B", "[").replace("%5D", "]");
        let (from, rest) = query.split_once(":[").unwrap().1.split_once("..").unwrap();
        let (until, rest) = rest.split_once(']').unwrap();
        let offset: usize = rest.split_once("offset=").unwrap().1.parse().unwrap();
        let time = |text: &str| parsing::time::rfc3339(text).unwrap();
        let span = time(from)..=if until.is_empty() { u64::MAX } else { time(until) };
        let shop = shop.lock().unwrap();
        let mut found: Vec<usize> =
            (0..shop.len()).filter(|id| span.contains(&shop[*id])).collect();
        found.sort_by_key(|id| (sort(*id, shop[*id]), *id));
        let shown = found.iter().skip(offset).take(200);
        let shown =
            shown.map(|id| json!({ "orderId": id, "lastModifiedDate": rfc3339(shop[*id]) }));
        let next = (found.len() > offset + 200).then_some("https://api.ebay.com/another");
        json!({ "orders": shown.collect::<Vec<_>>(), "next": next }).to_string()
    }

    /// An order that changes between two pages moves the others, and a page that is found by counting skips one of
    /// them: a sale that is never read. A millisecond with more orders than a page must not block the poll forever.
    #[tokio::test]
    async fn no_order_is_skipped_while_others_change() {
        let sorts: [fn(usize, u64) -> i64; 3] = [
            |_, changed| changed.cast_signed(),
            |_, changed| -changed.cast_signed(),
            |id, _| -i64::try_from(id).unwrap(),
        ];
        for (n, sort) in sorts.into_iter().enumerate() {
            let spread = (0..450).map(|id| 10_000_000 + id * 7_000);
            let all = spread.chain([20_000_000; 450]).chain([30_000_000; 50]);
            let shop: Arc<Shop> = Arc::new(Mutex::new(all.collect()));
            let shown = Arc::clone(&shop);
            let fake = Fake::start(move |asked: FakeRequest| {
                let token = asked.target == "/token";
                let token = token.then(|| r#"{"access_token":"seller"}"#.to_string());
                std::future::ready(reply_with(
                    200,
                    token.unwrap_or_else(|| page(&shown, sort, &asked)),
                ))
            })
            .await;
            let ebay = Ebay::new(&settings(&fake)).unwrap();
            let (mut seen, mut next) = (BTreeSet::new(), None);
            for turn in 0..200 {
                let listed = ebay.changes(10_000_000, next.as_deref()).await.unwrap();
                let body: Value = serde_json::from_slice(&listed.body).unwrap();
                let orders = body["orders"].as_array().unwrap();
                seen.extend(orders.iter().map(|order| order["orderId"].as_u64().unwrap()));
                // Some orders that changed early change again.
                let mut shop = shop.lock().unwrap();
                let early = shop.iter_mut().skip(turn * 10).take(5);
                early.filter(|at| **at < 20_000_000).for_each(|at| *at = 40_000_000);
                drop(shop);
                next = listed.next;
                if next.is_none() {
                    break;
                }
            }
            assert_eq!(next, None, "sorted by {n}, it never ends");
            let missed: Vec<u64> = (0..950).filter(|id| !seen.contains(id)).collect();
            assert!(missed.is_empty(), "sorted by {n}, missed: {missed:?}");
        }
    }
}
