//! Orders of a Shopify store, by its GraphQL Admin API.
//!
//! Without the scope `read_all_orders`, a store lists only the orders of the last 60 days.
//!
//! The fulfillment orders of an order say from which places it is shipped. They need a scope of their own, so they are
//! requested separately. Without the scope, only they are missing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use runtime::clock;
use serde_json::{Value, json};

use super::ShopifySettings;
use super::catalogue::PausedDownload;
use super::client::GraphQl;
use super::store::ShopifyStore;
use super::whole::OrderCalls;
use crate::api::ApiError;
use crate::outcome::PushError;
use crate::shopify::parser::poll::{
    self, ASSIGNED_OF_ORDER, ASSIGNED_OF_PAGE, ASSIGNED_QUERY, ORDER_OF_QUERY, ORDER_QUERY,
    ORDERS_MAX, ORDERS_QUERY,
};
use crate::source::HasPlaces;

/// The note for `channel status` if the scope for fulfillment orders is missing.
const UNPLACED: &str = "the shop does not tell from which place it will ship an order, so online orders count at the shop's default \
     location until they are shipped";

/// How often an order without a fulfillment order is fetched again. The poller's pauses add up to a minute. An order
/// that only a third party ships never shows one, if the app may not see third-party fulfillment orders.
const ROUTING_TRIES: u32 = 5;
/// Most orders that wait to be routed. Others are taken as they are.
const UNROUTED_MAX: usize = 10_000;

pub struct ShopifyOrders {
    store: ShopifyStore,
    /// Most orders on one page. Lowered if the store found a query too expensive.
    page: AtomicU32,
    pub(super) has_places: HasPlaces,
    /// The number of `api.location_id`, unless `api.sells_online` is false.
    pub(super) main_location: Option<u64>,
    /// The reason why the store does not say from which places it ships.
    unplaced: Mutex<Option<String>>,
    /// How often each order was found not routed yet.
    unrouted: Mutex<BTreeMap<String, u32>>,
    pub(super) download: PausedDownload,
    /// True if the store has http, which only a store on loopback may.
    pub(super) is_on_loopback: bool,
}

impl ShopifyOrders {
    /// Creates the client without a call. The error says what is wrong with the URL.
    pub fn new(settings: ShopifySettings) -> Result<Self, String> {
        Ok(Self {
            download: PausedDownload::default(),
            is_on_loopback: settings.base_url.starts_with("http://"),
            store: ShopifyStore::new(settings)?,
            page: AtomicU32::new(ORDERS_MAX),
            has_places: Arc::new(|| false),
            main_location: None,
            unplaced: Mutex::default(),
            unrouted: Mutex::default(),
        })
    }

    /// Also requests the places from which orders are shipped, while `has_places` returns true.
    #[must_use]
    pub fn placed(self, has_places: HasPlaces) -> Self {
        Self { has_places, ..self }
    }

    /// The reason why the store does not say from which places it ships; `None` if it does, or was not asked.
    #[must_use]
    pub fn unplaced(&self) -> Option<String> {
        self.unplaced.lock().clone()
    }

    /// A store's answer for one order with all its lists, by its number, its gid, or the gid of one of its fulfillment
    /// orders.
    pub async fn order(&self, id: &str) -> Result<Bytes, ApiError> {
        let gid = self.gid(id).await?;
        let body = self.body(ORDER_QUERY, &json!({ "id": gid })).await?;
        let body = self.with_assigned(body, ASSIGNED_OF_ORDER).await?;
        let mut response: Value = parsing::json::read(&body).map_err(ApiError::Unreadable)?;
        let Some(order) = response.pointer_mut("/data/order") else { return Ok(body) };
        if self.awaits_routing(gid, poll::is_unrouted(order)) {
            return Err(ApiError::Unreachable("Shopify has not routed the order yet".into()));
        }
        OrderCalls::new(self).complete(order).await?;
        Ok(response.to_string().into())
    }

    /// The gid of an order.
    async fn gid(&self, id: &str) -> Result<String, ApiError> {
        if !id.starts_with("gid://shopify/FulfillmentOrder/") {
            let kind = "gid://shopify/Order/";
            return Ok(format!("{kind}{}", id.strip_prefix(kind).unwrap_or(id)));
        }
        let response = self.json_response(ORDER_OF_QUERY, &json!({ "id": id })).await?;
        let gid = response.pointer("/data/fulfillmentOrder/order/id").and_then(Value::as_str);
        gid.map(Into::into).ok_or_else(|| ApiError::Refused("the store does not know it".into()))
    }

    /// Counts an answer for an order. Returns true if the order is to be asked for again.
    fn awaits_routing(&self, gid: String, is_unrouted: bool) -> bool {
        let mut unrouted = self.unrouted.lock();
        let tries = unrouted.remove(&gid).unwrap_or(0);
        let awaits = is_unrouted && tries < ROUTING_TRIES && unrouted.len() < UNROUTED_MAX;
        if awaits {
            unrouted.insert(gid, tries + 1);
        }
        awaits
    }

    /// One page of the orders changed since a time. `page` is the `endCursor` of the previous page.
    pub async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<Bytes, ApiError> {
        self.search(since_ms, "", page).await
    }

    /// Like [`changes`](Self::changes), without fully shipped orders. The negation keeps those on hold or scheduled.
    ///
    /// Source: the filters of <https://shopify.dev/docs/api/admin-graphql/latest/queries/orders>.
    pub(super) async fn unshipped(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<Bytes, ApiError> {
        self.search(since_ms, " -fulfillment_status:fulfilled", page).await
    }

    async fn search(
        &self,
        since_ms: u64,
        filter: &str,
        page: Option<&str>,
    ) -> Result<Bytes, ApiError> {
        let query = format!("updated_at:>='{}'{filter}", clock::rfc3339(since_ms));
        loop {
            let first = self.page.load(Ordering::Relaxed);
            let variables = json!({ "first": first, "after": page, "query": query });
            let (body, response) = self.send_request(ORDERS_QUERY, &variables).await?;
            // The cost of a page depends on the query and on the store's plan, and fewer orders cost less.
            if response.costs_too_much() && first > 1 {
                self.page.store(first / 2, Ordering::Relaxed);
                continue;
            }
            failed(&response)?;
            return self.with_assigned(body, ASSIGNED_OF_PAGE).await;
        }
    }

    /// Adds the places from which the orders in an answer are shipped. The numbers limit the fulfillment orders of each
    /// order, and their lines.
    async fn with_assigned(
        &self,
        body: Bytes,
        (orders, lines): (u32, u32),
    ) -> Result<Bytes, ApiError> {
        let ids = if (self.has_places)() { poll::ids(&body) } else { Vec::new() };
        if ids.is_empty() {
            return Ok(body);
        }
        let variables = json!({ "ids": ids, "orders": orders, "lines": lines });
        let (assigned, response) = self.send_request(ASSIGNED_QUERY, &variables).await?;
        let (complete, unplaced) = match failed(&response) {
            Ok(()) => {
                let complete =
                    poll::with_assigned(&body, &assigned).map_err(ApiError::Unreadable)?;
                (complete.into(), None)
            }
            Err(ApiError::Unauthorised(reason)) => (body, Some(format!("{UNPLACED}: {reason}"))),
            Err(error) => return Err(error),
        };
        *self.unplaced.lock() = unplaced;
        Ok(complete)
    }

    /// The JSON of an answer without errors.
    pub(super) async fn json_response(
        &self,
        query: &str,
        variables: &Value,
    ) -> Result<Value, ApiError> {
        parsing::json::read(&self.body(query, variables).await?).map_err(ApiError::Unreadable)
    }

    /// The body of an answer without errors.
    pub(super) async fn body(&self, query: &str, variables: &Value) -> Result<Bytes, ApiError> {
        let (body, response) = self.send_request(query, variables).await?;
        failed(&response).map(|()| body)
    }

    pub(super) async fn send_request(
        &self,
        query: &str,
        variables: &Value,
    ) -> Result<(Bytes, GraphQl), ApiError> {
        let body = self.store.send_request(query, variables).await?.success()?;
        let response = parsing::json::read(&body)
            .map_err(|error| ApiError::Unreadable(format!("it is no GraphQL: {error}")))?;
        Ok((body, response))
    }
}

/// The error in an answer. It comes with HTTP 200.
pub(super) fn failed(response: &GraphQl) -> Result<(), ApiError> {
    Err(match response.error() {
        None => return Ok(()),
        Some(PushError::Limited { wait_ms }) => ApiError::Limited { wait_ms },
        Some(PushError::Unavailable { wait_ms }) => ApiError::Unavailable { wait_ms },
        Some(PushError::Unauthorised(reason)) => ApiError::unauthorised(reason),
        Some(PushError::Unknown(reason)) => ApiError::Unreachable(reason),
        Some(PushError::Refused(reason) | PushError::Suspect(reason)) => ApiError::Refused(reason),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shopify::Access;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    fn orders(fake: &Fake) -> ShopifyOrders {
        ShopifyOrders::new(ShopifySettings {
            base_url: fake.url.clone(),
            version: "2026-04".into(),
            access: Access::Token("shpat_1".into()),
        })
        .unwrap()
    }

    /// If an error with status 200 counted as an answer, the requested orders would be lost.
    #[tokio::test]
    async fn an_answer_with_errors_is_an_error() {
        let of = |body| async move { orders(&Fake::always(200, body).await).order("5678").await };
        assert!(of(r#"{"data":{"order":{"id":"x"}}}"#).await.is_ok());
        let denied = r#"{"data":{"order":null},"errors":[{"message":"no","extensions":{"code":"ACCESS_DENIED"}}]}"#;
        assert!(matches!(of(denied).await, Err(ApiError::Unauthorised(_))));
        let slow = r#"{"errors":[{"message":"slow","extensions":{"code":"THROTTLED"}}]}"#;
        assert!(matches!(of(slow).await, Err(ApiError::Limited { wait_ms: 100.. })));
        let fault = r#"{"errors":[{"message":"x","extensions":{"code":"INTERNAL_SERVER_ERROR"}}]}"#;
        assert!(matches!(of(fault).await, Err(ApiError::Unreachable(_))));
    }

    /// Without the scope for fulfillment orders, an app must still get all orders. With it, an order that the counter
    /// ships must not reduce the stock of the warehouse.
    #[tokio::test]
    async fn places_are_asked_for_where_there_are_several() {
        let order = r#"{"id":"gid://shopify/Order/5","test":false}"#;
        let assigned = r#"{"data":{"nodes":[{"id":"gid://shopify/Order/5","fulfillmentOrders":{"nodes":[]}}]}}"#;
        let denied = r#"{"errors":[{"message":"no right","extensions":{"code":"ACCESS_DENIED"}}]}"#;
        for (response, is_told) in [(assigned, true), (denied, false)] {
            let fake = Fake::start(move |asked: FakeRequest| async move {
                let is_assigned = asked.json()["variables"]["ids"][0] == "gid://shopify/Order/5";
                let whole = format!(r#"{{"data":{{"order":{order}}}}}"#);
                reply_with(200, if is_assigned { response.to_string() } else { whole })
            })
            .await;
            assert!(!orders(&fake).order("5").await.unwrap().is_empty());
            assert_eq!(fake.asked().len(), 1, "one place is not asked for");
            let orders = orders(&fake).placed(Arc::new(|| true));
            let body = orders.order("5").await.unwrap();
            let told: Value = serde_json::from_slice(&body).unwrap();
            assert_eq!(told["data"]["order"]["id"], "gid://shopify/Order/5");
            assert_eq!(told["data"]["order"]["fulfillmentOrders"].is_object(), is_told, "{told}");
            let note = orders.unplaced().unwrap_or_default();
            assert_eq!(note.contains("no right"), !is_told, "{note}");
        }
    }

    /// An order would stay at the wrong location until the next poll, or be asked for without end. The webhook that
    /// tells of its routing names only a fulfillment order.
    #[tokio::test]
    async fn an_order_that_is_not_routed_is_asked_for_some_more_times() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let all = |nodes: Value| json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } });
            let line = json!({ "id": "gid://shopify/LineItem/1", "quantity": 1, "currentQuantity": 1,
                "isGiftCard": false, "variant": { "id": "v", "inventoryItem": { "tracked": true } } });
            let id = "gid://shopify/Order/5";
            let data = match asked.json()["variables"]["id"].as_str() {
                Some("gid://shopify/Order/5") => json!({ "order": { "id": id, "updatedAt": "", "test": false,
                    "lineItems": all(json!([line])), "refunds": [], "fulfillments": [] } }),
                Some(_) => json!({ "fulfillmentOrder": { "order": { "id": id } } }),
                None => json!({ "nodes": [{ "id": id, "fulfillmentOrders": all(json!([])) }] }),
            };
            reply_with(200, json!({ "data": data }).to_string())
        })
        .await;
        let orders = orders(&fake).placed(Arc::new(|| true));
        for _ in 0..ROUTING_TRIES {
            assert!(matches!(orders.order("5").await, Err(ApiError::Unreachable(_))));
        }
        let body = orders.order("gid://shopify/FulfillmentOrder/9").await.unwrap();
        assert_eq!(poll::ids(&body), ["gid://shopify/Order/5"]);
    }

    /// The location of a fulfillment service could not be entered, and neither could the 251st shop of a chain.
    #[tokio::test]
    async fn all_locations_are_listed() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            assert!(asked.json()["query"].as_str().unwrap().contains("includeLegacy: true"));
            let is_first = asked.json()["variables"]["after"].is_null();
            let page = json!({ "nodes": [{ "id": is_first.to_string(), "name": "a" }],
                "pageInfo": { "hasNextPage": is_first, "endCursor": "c" } });
            reply_with(200, json!({ "data": { "locations": page } }).to_string())
        })
        .await;
        assert_eq!(orders(&fake).places().await.unwrap().len(), 2);
    }

    /// Shipped orders would take most of the time of connecting.
    #[tokio::test]
    async fn the_first_poll_lists_unshipped_orders_and_then_one_day() {
        use crate::OrderSource as _;
        let fake = Fake::start(|asked: FakeRequest| async move {
            let is_first = asked.json()["variables"]["after"].is_null();
            let page =
                json!({ "nodes": [], "pageInfo": { "hasNextPage": is_first, "endCursor": "c" } });
            reply_with(200, json!({ "data": { "orders": page } }).to_string())
        })
        .await;
        let source = crate::shopify::source::ShopifySource(orders(&fake));
        let open = "updated_at:>='1970-01-01T00:00:00.000Z' -fulfillment_status:fulfilled";
        let recent = "updated_at:>='1970-01-10T00:00:00.000Z'";
        let (connected, mut next) = (10 * types::limits::DAY_MS, None::<String>);
        for (query, after) in [(open, None), (open, Some("c")), (recent, None), (recent, Some("c"))]
        {
            let page = source.first_changes(0, connected, next.as_deref()).await.unwrap();
            next = page.next;
            let variables = fake.asked().pop().unwrap().json()["variables"].clone();
            assert_eq!(variables, json!({ "first": 11, "after": after, "query": query }));
        }
        assert_eq!(next, None);
    }

    /// A page that exceeds the cost limit fails on every retry, so no order would ever be polled.
    #[tokio::test]
    async fn a_page_that_costs_too_much_is_halved() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let dear = r#"{"errors":[{"message":"x","extensions":{"code":"MAX_COST_EXCEEDED"}}]}"#;
            let is_dear = asked.json()["variables"]["first"].as_u64().unwrap() > 5;
            reply_with(200, if is_dear { dear } else { r#"{"data":{"orders":{}}}"# })
        })
        .await;
        let orders = orders(&fake);
        orders.changes(1_000, Some("cursor")).await.unwrap();
        orders.changes(1_000, None).await.unwrap();
        let asked = fake.asked();
        let firsts: Vec<_> = asked.iter().map(|a| a.json()["variables"]["first"].clone()).collect();
        assert_eq!(firsts, [11, 5, 5]);
        let variables = asked[0].json()["variables"].clone();
        assert_eq!(variables["after"], "cursor");
        assert_eq!(variables["query"], "updated_at:>='1970-01-01T00:00:01.000Z'");
        assert_eq!(asked[0].header("x-shopify-access-token"), "shpat_1");
        assert_eq!(asked[0].target, "/admin/api/2026-04/graphql.json");
    }
}
