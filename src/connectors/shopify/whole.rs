//! Completes an order whose lists do not fit into one answer: its lines, its refunds, shipments and fulfillment orders,
//! and the lines of each of these.

use std::time::Duration;

use parsing::json;
use serde_json::{Value, json};

use super::orders::ShopifyOrders;
use crate::api::{ApiError, RESPONSE_BYTES_MAX};
use crate::shopify::parser::poll::{
    LISTS_ARE_COMPLETE, LISTS_QUERY, NestedList, ORDER_LIST_MAX, UPDATED_QUERY,
};

/// Most calls for one order: enough for 1,000 lines and some hundred shipments.
const CALLS_MAX: usize = 500;

/// The further calls for one order. All their answers together have the bounds of a single answer.
pub(super) struct OrderCalls<'a> {
    orders: &'a ShopifyOrders,
    calls: usize,
    bytes: usize,
    values: usize,
}

impl<'a> OrderCalls<'a> {
    pub(super) const fn new(orders: &'a ShopifyOrders) -> Self {
        Self { orders, calls: 0, bytes: 0, values: 0 }
    }

    /// Completes all lists of an order. An order that fits needs no call.
    pub(super) async fn complete(&mut self, order: &mut Value) -> Result<(), ApiError> {
        self.complete_list(order, NestedList::LINES).await?;
        let id = json!({ "id": order.get("id") });
        let is_full = |list: &str| items(order.get(list)).len() >= ORDER_LIST_MAX;
        if is_full("refunds") || is_full("fulfillments") {
            let lists = self.send_request(LISTS_QUERY, &id).await?;
            for list in ["refunds", "fulfillments"] {
                let all = items(Some(part(&lists, &format!("/order/{list}"))?));
                let fetched = items(order.get(list));
                let best =
                    |one| fetched.iter().find(|value| value.get("id") == Value::get(one, "id"));
                let all = all.iter().map(|one| best(one).unwrap_or(one).clone()).collect();
                set(order, list, all);
            }
            set(order, LISTS_ARE_COMPLETE, true.into());
        }
        if order.get(NestedList::FULFILLMENT_ORDERS.field).is_some() {
            self.complete_list(order, NestedList::FULFILLMENT_ORDERS).await?;
        }
        for (parents, list) in [
            ("/refunds", NestedList::REFUNDED),
            ("/fulfillments", NestedList::SHIPPED),
            ("/fulfillmentOrders/nodes", NestedList::ASSIGNED),
        ] {
            let parents = order.pointer_mut(parents).and_then(Value::as_array_mut);
            for parent in parents.into_iter().flatten() {
                if parent.get(list.field).is_none() {
                    set(parent, list.field, json!({ "pageInfo": { "hasNextPage": true } }));
                }
                self.complete_list(parent, list).await?;
            }
        }
        // Lines from after a refund, without that refund, would look like an edit.
        if self.calls > 0 {
            let now = self.send_request(UPDATED_QUERY, &id).await?;
            if now.pointer("/order/updatedAt") != order.get("updatedAt") {
                return Err(ApiError::Unreachable("the order changed while it was read".into()));
            }
        }
        Ok(())
    }

    /// Reads a list of an object page by page, if the object has only its start.
    async fn complete_list(&mut self, value: &mut Value, list: NestedList) -> Result<(), ApiError> {
        if !value.get(list.field).is_some_and(goes_on) {
            return Ok(());
        }
        let (query, mut nodes, mut after) = (list.query(), Vec::new(), Value::Null);
        loop {
            let response = self
                .send_request(&query, &json!({ "id": value.get("id"), "after": after }))
                .await?;
            let page = part(&response, &format!("/{}/{}", list.parent, list.field))?;
            nodes.extend_from_slice(items(page.get("nodes")));
            if !goes_on(page) {
                break;
            }
            after = part(page, "/pageInfo/endCursor")?.clone();
        }
        set(value, list.field, json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } }));
        Ok(())
    }

    /// The data of an answer. Waits for the store's rate: a large order costs more than the store allows at once, so it
    /// would never be read if each limit made it start anew.
    async fn send_request(&mut self, query: &str, variables: &Value) -> Result<Value, ApiError> {
        let too_large =
            |reason| ApiError::Refused(format!("the order is too large: it takes {reason}"));
        while self.calls < CALLS_MAX {
            self.calls += 1;
            match self.orders.body(query, variables).await {
                Err(ApiError::Limited { wait_ms }) => {
                    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                }
                body => {
                    let body = body?;
                    self.bytes += body.len();
                    self.values += json::values(&body);
                    if self.bytes > RESPONSE_BYTES_MAX || self.values > json::VALUES_MAX {
                        return Err(too_large("more memory than a response may".into()));
                    }
                    let mut response: Value = json::read(&body).map_err(ApiError::Unreadable)?;
                    return Ok(response.get_mut("data").map(Value::take).unwrap_or_default());
                }
            }
        }
        Err(too_large(format!("more than {CALLS_MAX} calls")))
    }
}

fn goes_on(connection: &Value) -> bool {
    connection.pointer("/pageInfo/hasNextPage") == Some(&Value::Bool(true))
}

fn items(list: Option<&Value>) -> &[Value] {
    list.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// A part of an answer that must be there.
fn part<'a>(response: &'a Value, pointer: &str) -> Result<&'a Value, ApiError> {
    let part = response.pointer(pointer).filter(|part| !part.is_null());
    part.ok_or_else(|| ApiError::Refused(format!("the response has no {pointer}")))
}

fn set(object: &mut Value, name: &str, value: Value) {
    if let Some(members) = object.as_object_mut() {
        members.insert(name.into(), value);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use marketplace::fake::{Fake, FakeRequest, reply_with};
    use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
    use parsing::ParseResult;
    use types::fact::Fact;

    use super::*;
    use crate::shopify::{Access, ShopifySettings};

    fn client(base_url: String, token: &str) -> ShopifyOrders {
        let (version, access) = ("2026-04".into(), Access::Token(token.into()));
        ShopifyOrders::new(ShopifySettings { base_url, version, access }).unwrap()
    }

    // A wholesale order would be a dead letter, and its units would stay on sale at the other channels.
    #[tokio::test]
    async fn all_lists_of_a_large_order_are_read() {
        let skus: Vec<String> = (0..130).map(|n| format!("S{n}")).collect();
        let items =
            (1..).zip(&skus).map(|(n, sku)| ShopItem { sku: sku.clone(), listing: n, units: 9 });
        let options =
            ShopOptions { items: items.collect(), ..ShopOptions::new("a", ShopKind::Shopify) };
        let shop = SimulatedShop::start(options).await.unwrap();
        let basket: Vec<(&str, u32)> = skus.iter().map(|sku| (sku.as_str(), 1)).collect();
        let order = shop.sell(&basket).unwrap();
        shop.ship_part(order, &basket[..110]).unwrap();
        for n in 110..116 {
            shop.ship_part(order, &basket[n..=n]).unwrap();
            shop.reduce(order, basket[n + 10].0, 1, true).unwrap();
        }
        let orders = client(shop.url(), &shop.options().api_secret).placed(Arc::new(|| true));
        let body = orders.order(&order.to_string()).await.unwrap();
        let record = crate::shopify::parser::poll::order(&body).unwrap().unwrap();
        let ParseResult::Facts(facts) = record.understood else {
            panic!("{:?}", record.understood)
        };
        let (mut ordered, mut removed, mut assigned) = (0, 0, 0);
        for fact in facts {
            match fact {
                Fact::Image { lines, .. } => ordered += lines.len(),
                Fact::Removals { lines, .. } => removed += lines.len(),
                Fact::Assigned { units, .. } => assigned += units.len(),
                _ => {}
            }
        }
        assert_eq!((ordered, removed, assigned), (130, 110 + 6 + 6, 130 - 6));
        shop.shutdown().await;
    }

    // A store must not keep the poll busy for ever, and parts of two versions must not be mixed.
    #[tokio::test]
    async fn a_list_without_an_end_and_an_order_that_changes_are_not_taken() {
        for (is_endless, reason) in [(true, "500 calls"), (false, "changed")] {
            let fake = Fake::start(move |asked: FakeRequest| async move {
                let is_first = asked.json()["query"].as_str().unwrap().starts_with("query Order(");
                let info = json!({ "hasNextPage": is_first || is_endless, "endCursor": "c" });
                let order = json!({ "id": "gid://shopify/Order/5", "updatedAt": is_first.to_string(),
                    "lineItems": { "nodes": [], "pageInfo": info } });
                reply_with(200, json!({ "data": { "order": order } }).to_string())
            })
            .await;
            let error = client(fake.url.clone(), "t").order("5").await.unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
