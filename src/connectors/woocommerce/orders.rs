//! Orders of a `WooCommerce` store, by its REST API v3.
//!
//! The API finds a page by counting from the front. An order that changes between two pages moves to the end, so that
//! the next page skips one. So each page begins at the time where the one before it ended, and pages are counted only
//! within one second.
//!
//! The status "any" does not include the trash, so the trash is listed separately afterwards. An order that was deleted
//! permanently is in no list ([`WoocommerceOrders::unlisted`]).

use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;

use super::{SCRIPT, modified_since, uncached, unread_key};
use crate::api::{
    ApiCall, ApiError, ChangesPage, ChannelApi, Credential, HttpResponse, check_page,
};
use crate::paging::no_such_page;
use crate::woocommerce::parser;

/// Most orders on one page, as the API allows.
const PAGE: usize = 100;
pub(super) const PATH: &str = "/wp-json/wc/v3/orders";
pub(super) const WEBHOOKS: &str = "/wp-json/wc/v3/webhooks";
/// Prefix of a page in the trash.
const TRASH: &str = "trash:";

/// The address and credentials of a store.
#[derive(Clone, Debug)]
pub struct WoocommerceSettings {
    /// `https://{host}`, with the path of the shop, if it has one.
    pub base_url: String,
    /// The consumer key, `ck_…`.
    pub consumer_key: Credential,
    /// The consumer secret, `cs_…`.
    pub consumer_secret: Credential,
}

impl WoocommerceSettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        Some(Self {
            base_url: api.base_url.clone(),
            consumer_key: api.consumer_key.as_ref()?.into(),
            consumer_secret: api.consumer_secret.as_ref()?.into(),
        })
    }

    /// Adds the key to a call, and its route if the base URL ends with `/index.php`.
    ///
    /// With plain permalinks, `WordPress` finds a route only in `rest_route`. `WooCommerce` still reads the key only if the
    /// path has `/wp-json/wc/`.
    pub(super) fn authorised(&self, mut call: ApiCall) -> ApiCall {
        if self.base_url.trim_end_matches('/').ends_with(SCRIPT) {
            let route = call.path().trim_start_matches("/wp-json").to_string();
            call = call.query("rest_route", &route);
        }
        call.basic(self.consumer_key.expose(), self.consumer_secret.expose())
    }
}

pub struct WoocommerceOrders {
    api: ChannelApi,
    settings: WoocommerceSettings,
}

impl WoocommerceOrders {
    /// Creates the client without a call. The error says what is wrong with the URL.
    pub fn new(settings: WoocommerceSettings) -> Result<Self, String> {
        Ok(Self { api: ChannelApi::of_json(&settings.base_url)?, settings })
    }

    /// One order; `None` if the store does not know it.
    pub async fn order(&self, id: &str) -> Result<Option<Bytes>, ApiError> {
        let response = self.send(ApiCall::get(PATH).segment(id)).await?;
        let error: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        // Only `WooCommerce` knows its orders. If something else answers 404, the API itself is missing: `WordPress`
        // says `rest_no_route` when `WooCommerce` or its permalinks are switched off.
        let code = error.get("code").and_then(Value::as_str).unwrap_or_default();
        if code.starts_with("woocommerce_") {
            response.body_if_found()
        } else {
            response.success().map(Some)
        }
    }

    /// One page of the orders changed since a time, the oldest change first. It begins with the last orders of the
    /// previous page.
    pub async fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let in_trash = page.and_then(|page| page.strip_prefix(TRASH));
        let (status, list) = if in_trash.is_some() { ("trash", TRASH) } else { ("any", "") };
        let (since_ms, number) = match in_trash.or(page) {
            None | Some("") => (since_ms, 1),
            Some(page) => parse_position(page).ok_or_else(no_such_page)?,
        };
        let call = modified_since(ApiCall::get(PATH).query("status", status), since_ms)
            .query("orderby", "modified")
            .query("order", "asc")
            .query("per_page", &PAGE.to_string())
            .query("page", &number.to_string());
        let response = self.send(call).await?;
        let pages = response.headers.get("x-wp-totalpages");
        let pages: Option<u64> = pages.and_then(|pages| pages.to_str().ok()?.parse().ok());
        let body = response.success()?;
        let next = next(&body, pages, since_ms, number)?.map(|next| format!("{list}{next}"));
        let next = next.or_else(|| in_trash.is_none().then(|| TRASH.into()));
        Ok(ChangesPage { body, next })
    }

    /// Those of at most `PAGE` orders that the store does not list: they are in the trash, or were deleted permanently.
    pub async fn unlisted(&self, ids: &[String]) -> Result<Vec<String>, ApiError> {
        let call = ApiCall::get(PATH)
            .query("status", "any")
            .query("include", &ids.join(","))
            .query("_fields", "id")
            .query("per_page", &PAGE.to_string());
        let listed = parser::poll::ids(&self.send(call).await?.success()?);
        let listed = listed.map_err(ApiError::Unreadable)?;
        Ok(ids.iter().filter(|id| !listed.contains(*id)).cloned().collect())
    }

    /// Topics of the webhooks that the store has switched off, among those whose address ends like this.
    pub async fn silenced(&self, address_end: &str) -> Result<Vec<String>, ApiError> {
        #[derive(Deserialize)]
        struct Webhook {
            topic: String,
            delivery_url: String,
        }
        let call =
            ApiCall::get(WEBHOOKS).query("status", "disabled").query("per_page", &PAGE.to_string());
        let body = self.send(call).await?.success()?;
        let off: Vec<Webhook> = serde_json::from_slice(&body)
            .map_err(|_| ApiError::Unreadable("it is no list of webhooks".into()))?;
        let own = off.into_iter().filter(|one| one.delivery_url.ends_with(address_end));
        Ok(own.map(|one| one.topic).collect())
    }

    pub(super) async fn send(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        let response = self.api.send(self.settings.authorised(uncached(call))).await?;
        unread_key(&response).map_or(Ok(response), |reason| Err(ApiError::unauthorised(reason)))
    }
}

/// Returns true if a page lists the trash.
pub(crate) fn is_in_trash(page: &str) -> bool {
    page.starts_with(TRASH)
}

/// Parses the start time and the number of the page since then: `1763650800000/2`.
fn parse_position(page: &str) -> Option<(u64, u64)> {
    let (since, number) = page.split_once('/')?;
    Some((since.parse().ok()?, number.parse().ok()?))
}

fn next(
    body: &[u8],
    pages: Option<u64>,
    since_ms: u64,
    number: u64,
) -> Result<Option<String>, ApiError> {
    let orders: Vec<Value> = serde_json::from_slice(body)
        .map_err(|_| ApiError::Unreadable("it is no list of orders".into()))?;
    check_page(orders.len(), PAGE)?;
    let Some(last) = orders.last() else { return Ok(None) };
    // A store may return fewer orders than requested.
    let more = pages.map_or(orders.len() >= PAGE, |pages| pages > number);
    let changed = last.get("date_modified_gmt").and_then(Value::as_str);
    let changed_ms = changed.and_then(|at| parsing::time::utc(at).ok()).unwrap_or(0);
    let on = if changed_ms / 1_000 > since_ms / 1_000 {
        format!("{changed_ms}/1")
    } else {
        format!("{since_ms}/{}", number.saturating_add(1))
    };
    Ok(more.then_some(on))
}

#[cfg(test)]
mod tests {
    use super::*;
    use marketplace::fake::{Fake, FakeRequest, reply_with};
    use serde_json::json;
    use std::sync::{Arc, Mutex};

    fn orders(fake: &Fake) -> WoocommerceOrders {
        let (base_url, key, secret) = (format!("{}/shop", fake.url), "ck_1", "cs_1");
        let (consumer_key, consumer_secret) = (key.into(), secret.into());
        WoocommerceOrders::new(WoocommerceSettings { base_url, consumer_key, consumer_secret })
            .unwrap()
    }

    /// A store whose API is switched off finds no order, and each would be given up as unknown.
    #[tokio::test]
    async fn a_missing_api_is_not_a_missing_order() {
        let of = |body| async move { orders(&Fake::always(404, body).await).order("5").await };
        let unknown = r#"{"code":"woocommerce_rest_shop_order_invalid_id","data":{"status":404}}"#;
        assert_eq!(of(unknown).await, Ok(None));
        assert_eq!(of(r#"{"code":"rest_no_route"}"#).await, Err(ApiError::NotFound(None)));
        assert_eq!(
            of(r#"{"code":"rest_forbidden_by_a_plugin"}"#).await,
            Err(ApiError::NotFound(None))
        );
        assert_eq!(of("<html>").await, Err(ApiError::NotFound(None)));
    }

    /// An order that was moved to the trash while the node was away does not have the status "any". Its units would be
    /// held forever.
    #[tokio::test]
    async fn the_trash_is_listed_too() {
        let fake = Fake::always(200, "[]").await;
        let orders = orders(&fake);
        let next = orders.changes(5_000, None).await.unwrap().next;
        assert_eq!(orders.changes(5_000, next.as_deref()).await.unwrap().next, None);
        let asked = fake.asked();
        let lists =
            asked.iter().map(|one| (parameter(one, "status"), parameter(one, "modified_after")));
        let since = "1970-01-01T00:00:04".to_string();
        assert_eq!(
            lists.collect::<Vec<_>>(),
            [("any".into(), since.clone()), ("trash".into(), since)]
        );
    }

    /// `WooCommerce` does not report an order that is deleted permanently.
    #[tokio::test]
    async fn deleted_orders_are_in_no_list() {
        let fake = Fake::always(200, r#"[{"id":7},{"id":9}]"#).await;
        let ids = ["7", "8", "9"].map(String::from);
        assert_eq!(orders(&fake).unlisted(&ids).await, Ok(vec!["8".into()]));
        assert_eq!(parameter(&fake.asked()[0], "include"), "7%2C8%2C9");
        let broken = orders(&Fake::always(200, r#"{"code":"no"}"#).await).unlisted(&ids).await;
        assert!(matches!(broken, Err(ApiError::Unreadable(_))), "{broken:?}");
    }

    /// A webhook that was switched off stays off, and nobody is told. The fields follow the REST API's reference of
    /// webhooks.
    #[tokio::test]
    async fn webhooks_that_are_off_are_named() {
        let response = r#"[{"id":1,"status":"disabled","topic":"order.created","delivery_url":"https://n.example/webhooks/woo"},
            {"id":2,"status":"disabled","topic":"order.updated","delivery_url":"https://other.example/hook"}]"#;
        let fake = Fake::always(200, response).await;
        let silenced = orders(&fake).silenced("/webhooks/woo").await;
        assert_eq!(silenced, Ok(vec!["order.created".into()]));
        assert_eq!(parameter(&fake.asked()[0], "status"), "disabled");
    }

    /// With "not authorised" alone, the operator would suspect a key that is right.
    #[tokio::test]
    async fn a_site_that_does_not_know_its_https_is_named() {
        let response = r#"{"code":"woocommerce_rest_cannot_view","message":"Sorry, you cannot list resources.","data":{"status":401}}"#;
        let denied = orders(&Fake::always(401, response).await).changes(0, None).await;
        assert!(
            matches!(&denied, Err(ApiError::Unauthorised(denial)) if denial.reason.contains("https")),
            "{denied:?}"
        );
    }

    fn parameter(asked: &FakeRequest, name: &str) -> String {
        let query = asked.target.split_once('?').unwrap().1;
        let value = query.split('&').find_map(|pair| pair.strip_prefix(&format!("{name}=")));
        value.unwrap().replace("%3A", ":")
    }

    /// A store whose orders are (id, time of the last change in seconds).
    fn store(orders: &Mutex<Vec<(u64, u64)>>, asked: &FakeRequest) -> (String, usize) {
        let after = parsing::time::utc(&parameter(asked, "modified_after")).unwrap() / 1000;
        let page: usize = parameter(asked, "page").parse().unwrap();
        let mut orders = orders.lock().unwrap();
        orders.sort_by_key(|(id, changed)| (*changed, *id));
        let found: Vec<_> = orders.iter().filter(|(_, changed)| *changed > after).collect();
        let shown = found.iter().skip((page - 1) * 100).take(100).map(|(id, changed)| {
            let at = runtime::clock::rfc3339(changed * 1000);
            json!({ "id": id, "date_modified_gmt": &at[..19] })
        });
        (json!(shown.collect::<Vec<_>>()).to_string(), found.len().div_ceil(100))
    }

    /// An order that changes between two pages moves the others forward, and a page that is found by counting skips one
    /// of them. A second with more orders than a page must not block the poll forever.
    #[tokio::test]
    async fn no_order_is_skipped_while_others_change() {
        let mut all: Vec<(u64, u64)> = (0..250).map(|id| (id, 10_000 + id)).collect();
        all.extend((250..600).map(|id| (id, 20_000)));
        all.extend((600..650).map(|id| (id, 30_000)));
        let all = Arc::new(Mutex::new(all));
        let shown = Arc::clone(&all);
        let fake = Fake::start(move |asked: FakeRequest| {
            let (body, pages) = store(&shown, &asked);
            let mut response = reply_with(200, body);
            response.headers_mut().insert("x-wp-totalpages", pages.into());
            std::future::ready(response)
        })
        .await;
        let orders = orders(&fake);
        let (mut seen, mut page) = (std::collections::BTreeSet::new(), None);
        for turn in 0..100 {
            let listed = orders.changes(10_000_000, page.as_deref()).await.unwrap();
            let body: Vec<Value> = serde_json::from_slice(&listed.body).unwrap();
            seen.extend(body.iter().map(|order| order["id"].as_u64().unwrap()));
            // Some orders that were already shown change again.
            if turn < 2 {
                let mut all = all.lock().unwrap();
                let early =
                    all.iter_mut().filter(|(id, _)| (turn * 40..turn * 40 + 30).contains(id));
                early.for_each(|order| order.1 = 40_000);
            }
            page = listed.next;
            if page.is_none() {
                break;
            }
        }
        assert_eq!(page, None, "it never ends");
        let missed: Vec<u64> = (0..650).filter(|id| !seen.contains(id)).collect();
        assert!(missed.is_empty(), "missed: {missed:?}");
        let first = &fake.asked()[0];
        assert!(first.target.starts_with("/shop/wp-json/wc/v3/orders?status=any&"), "{first:?}");
        assert_eq!(first.header("authorization"), "Basic Y2tfMTpjc18x");
    }

    /// An invalid page would be taken for a time.
    #[tokio::test]
    async fn a_page_is_one_that_was_given() {
        let fake = Fake::always(200, "[]").await;
        let orders = orders(&fake);
        for page in ["2", "trash:2"] {
            assert!(matches!(orders.changes(0, Some(page)).await, Err(ApiError::Refused(_))));
        }
        assert_eq!(orders.changes(0, Some("5000/2")).await.unwrap().next.as_deref(), Some(TRASH));
        assert_eq!(orders.changes(0, Some("trash:5000/2")).await.unwrap().next, None);
    }
}
