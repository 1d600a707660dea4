//! The order queries of the Admin API: fields, sort order, pagination and cost.

use std::collections::BTreeSet;

use marketplace::{Costs, ShopFaults, ShopOptions, SimulatedShop};
use serde_json::{Value, json};

use super::support::{call, item, item_gid, open, options, subscribed};
use crate::common::soon;

/// The documents that a poller sends.
const ORDER: &str = "query Order($id: ID!) { order(id: $id) { id updatedAt test \
    lineItems(first: 100) { nodes { id sku quantity currentQuantity isGiftCard \
    variant { id inventoryItem { tracked } } } pageInfo { hasNextPage } } \
    refunds(first: 5) { id createdAt refundLineItems(first: 20) { nodes { lineItem { id } quantity \
    restockType } pageInfo { hasNextPage } } } \
    fulfillments(first: 5) { id createdAt status fulfillmentLineItems(first: 40) { nodes \
    { lineItem { id } quantity } pageInfo { hasNextPage } } } } }";
const ORDERS: &str = "query Orders($query: String!, $after: String) { \
    orders(first: 12, after: $after, sortKey: UPDATED_AT, query: $query) { nodes { id updatedAt test \
    lineItems(first: 5) { nodes { id sku quantity currentQuantity isGiftCard \
    variant { id inventoryItem { tracked } } } pageInfo { hasNextPage } } \
    refunds(first: 3) { id createdAt refundLineItems(first: 3) { nodes { lineItem { id } quantity \
    restockType } pageInfo { hasNextPage } } } \
    fulfillments(first: 3) { id createdAt status fulfillmentLineItems(first: 4) { nodes \
    { lineItem { id } quantity } pageInfo { hasNextPage } } } } \
    pageInfo { hasNextPage endCursor } } }";

async fn ask(store: &SimulatedShop, document: &str, variables: Value) -> Value {
    call(store, &json!({"query": document, "variables": variables})).await.unwrap().body
}

async fn order(store: &SimulatedShop, id: u64) -> Value {
    let id = format!("gid://shopify/Order/{id}");
    ask(store, ORDER, json!({"id": id})).await["data"]["order"].take()
}

/// The orders of one page, and the cursor of the next.
async fn page(
    store: &SimulatedShop,
    query: &str,
    after: Option<&str>,
) -> (Vec<Value>, Option<String>) {
    let mut body = ask(store, ORDERS, json!({"query": query, "after": after})).await;
    let mut orders = body["data"]["orders"].take();
    let info = orders["pageInfo"].take();
    let cursor = info["endCursor"].as_str().map(str::to_owned);
    let next = cursor.filter(|_| info["hasNextPage"].as_bool().unwrap());
    let nodes = orders["nodes"].as_array_mut().unwrap_or_else(|| panic!("{body}"));
    (std::mem::take(nodes), next)
}

/// All pages. The store must have the points for them.
pub(crate) async fn every_order(store: &SimulatedShop, query: &str) -> Vec<Value> {
    let (mut orders, mut after) = page(store, query, None).await;
    while let Some(cursor) = after {
        let (more, next) = page(store, query, Some(&cursor)).await;
        orders.extend(more);
        after = next;
    }
    orders
}

fn at(value: &Value) -> &str {
    value["updatedAt"].as_str().unwrap()
}

/// A poller written against the real shape must find all it needs, in the real types: ids as text, enums
/// in capitals, times in UTC.
#[tokio::test]
async fn one_order_has_the_real_shape() {
    let store = open(options()).await;
    let id = store.sell(&[("MUG", 4), ("TEE", 1)]).unwrap();
    store.ship_part(id, &[("MUG", 2)]).unwrap();
    store.reduce(id, "MUG", 1, true).unwrap();
    store.take_out(id, "MUG", 1).unwrap();
    let told = order(&store, id).await;
    assert!(at(&told).ends_with('Z') && at(&told).len() == "2026-11-20T15:00:00Z".len());
    let page = json!({"hasNextPage": false});
    let line = |at: usize| told["lineItems"]["nodes"][at]["id"].clone();
    let variant = |n: u64| {
        let id = format!("gid://shopify/ProductVariant/{}", 9_307_199_254_740_000 + n);
        json!({"id": id, "inventoryItem": {"tracked": true}})
    };
    let times = [&told["refunds"][0]["createdAt"], &told["fulfillments"][0]["createdAt"]];
    let ids = [&told["refunds"][0]["id"], &told["fulfillments"][0]["id"]];
    assert_eq!(
        told,
        json!({
            "id": format!("gid://shopify/Order/{id}"), "updatedAt": at(&told), "test": false,
            "lineItems": {"pageInfo": page, "nodes": [
                {"id": line(0), "sku": "MUG", "quantity": 4, "currentQuantity": 2,
                 "isGiftCard": false, "variant": variant(1)},
                {"id": line(1), "sku": "TEE", "quantity": 1, "currentQuantity": 1,
                 "isGiftCard": false, "variant": variant(2)},
            ]},
            "refunds": [{
                "id": ids[0], "createdAt": times[0],
                "refundLineItems": {"pageInfo": page, "nodes": [
                    {"lineItem": {"id": line(0)}, "quantity": 1, "restockType": "RETURN"}]},
            }, {
                "id": told["refunds"][1]["id"], "createdAt": at(&told),
                "refundLineItems": {"pageInfo": page, "nodes": [
                    {"lineItem": {"id": line(0)}, "quantity": 1, "restockType": "CANCEL"}]},
            }],
            "fulfillments": [{
                "id": ids[1], "createdAt": times[1],
                "status": "SUCCESS",
                "fulfillmentLineItems": {"pageInfo": page, "nodes": [
                    {"lineItem": {"id": line(0)}, "quantity": 2}]},
            }],
        })
    );
    let ids = [ids[0].clone(), ids[1].clone(), line(0)];
    for (id, kind) in ids.iter().zip(["Refund", "Fulfillment", "LineItem"]) {
        assert!(id.as_str().unwrap().starts_with(&format!("gid://shopify/{kind}/")), "{id}");
    }
    let times: Vec<_> = times.iter().map(|time| time.as_str().unwrap()).collect();
    assert!(times[1] < times[0] && times[0] < at(&told), "{told}");
}

/// An unknown order gives null without an error. An id of another type gives an error.
#[tokio::test]
async fn an_order_that_is_not_there_is_null() {
    let store = open(options()).await;
    let unknown = ask(&store, ORDER, json!({"id": "gid://shopify/Order/1"})).await;
    assert_eq!((&unknown["data"]["order"], &unknown["errors"]), (&Value::Null, &Value::Null));
    assert_eq!(unknown["extensions"]["cost"]["actualQueryCost"], 0);
    for variables in [json!({"id": item_gid(1)}), json!({})] {
        let wrong = ask(&store, ORDER, variables).await;
        assert!(wrong["errors"][0]["extensions"]["code"].is_string(), "{wrong}");
    }
}

/// An order that changes during pagination moves to the end. It must be listed there again, and must not make the
/// poller skip another order.
#[tokio::test]
async fn pages_miss_nothing_while_orders_change() {
    let items = vec![item("MUG", 1, 100)];
    let store = open(ShopOptions { items, ..options() }).await;
    let sold: Vec<u64> = (0..30).map(|_| store.sell_one("MUG", 1).unwrap()).collect();
    let (first, next) = page(&store, "status:any", None).await;
    assert_eq!(first.len(), 12);
    store.cancel(sold[0]).unwrap();
    let (second, next) = page(&store, "status:any", next.as_deref()).await;
    let (third, none) = page(&store, "status:any", next.as_deref()).await;
    assert_eq!((second.len(), third.len(), none), (12, 7, None));
    let told: Vec<Value> = [first, second, third].concat();
    assert!(told.windows(2).all(|pair| at(&pair[0]) <= at(&pair[1])));
    let ids: Vec<&str> = told.iter().map(|order| order["id"].as_str().unwrap()).collect();
    let all: Vec<String> = sold.iter().map(|id| format!("gid://shopify/Order/{id}")).collect();
    assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), 30);
    // Orders that were placed in the second of its change come after it.
    let again = ids.iter().rposition(|id| *id == all[0]).unwrap();
    assert!(ids[0] == all[0] && again >= 12, "{ids:?}");
    assert_eq!(told[again]["lineItems"]["nodes"][0]["currentQuantity"], 0);
    assert_eq!(told[again]["refunds"][0]["refundLineItems"]["nodes"][0]["restockType"], "CANCEL");
}

/// A poller queries the changes since a time, with an inclusive or an exclusive bound.
#[tokio::test]
async fn a_query_finds_what_it_names() {
    let store = open(options()).await;
    let (kept, cancelled) = (store.sell_one("MUG", 1).unwrap(), store.sell_one("MUG", 1).unwrap());
    store.cancel(cancelled).unwrap();
    let told = order(&store, cancelled).await;
    let count = async |query: &str| every_order(&store, query).await.len();
    assert_eq!(count(&format!("updated_at:>='{}' AND status:any", at(&told))).await, 1);
    assert_eq!(count(&format!("updated_at:>'{}'", at(&told))).await, 0);
    assert_eq!(count("updated_at:>='2020-01-01T00:00:00-05:00'").await, 2);
    assert_eq!((count("status:cancelled").await, count("test:true").await), (1, 0));
    let open = every_order(&store, "status:open").await;
    assert_eq!(open[0]["id"], format!("gid://shopify/Order/{kept}"));
    assert_eq!(open.len(), 1);
}

/// An invalid or unsupported query must return an error, and must not look like "no orders".
#[tokio::test]
async fn wrong_questions_are_errors() {
    let store = open(options()).await;
    store.sell_one("MUG", 1).unwrap();
    for document in [
        "{ orders { nodes { id } } }",
        "{ orders(first: 251) { nodes { id } } }",
        "{ orders(first: 1, query: \"colour:red\") { nodes { id } } }",
        "{ orders(first: 1, after: \"bm9uc2Vuc2U=\") { nodes { id } } }",
        "{ orders(first: 1, sortKey: TOTAL_PRICE) { nodes { id } } }",
        "{ orders(first: 1, colour: \"red\") { nodes { id } } }",
        "{ orders(first: 1) { nodes { lineItems { nodes { id } } } } }",
        "{ orders(first: 1) { nodes { lineItems(first: 1, after: \"e30=\") { nodes { id } } } } }",
        "{ orders(first: 1) { nodes { id { id } } } }",
        "{ orders(first: 1) { nodes } }",
        "{ orders(first: 1) { id } }",
    ] {
        let answer = ask(&store, document, Value::Null).await;
        assert!(answer["errors"][0]["message"].is_string(), "{document}: {answer}");
        assert_eq!(answer["data"], Value::Null, "{document}");
    }
}

/// Reading edges, reversing the order and paging through lines must give the same elements.
#[tokio::test]
async fn edges_and_inner_pages() {
    let store = open(options()).await;
    store.sell(&[("MUG", 1), ("TEE", 1)]).unwrap();
    let last = store.sell_one("MUG", 2).unwrap();
    let document = "query($after: String, $line: String) { orders(first: 1, after: $after, \
        sortKey: CREATED_AT, reverse: true) { __typename edges { cursor node { id name \
        displayFulfillmentStatus lineItems(first: 1, after: $line) { nodes { sku } \
        pageInfo { hasNextPage hasPreviousPage endCursor } } } } pageInfo { endCursor } } }";
    let newest = ask(&store, document, json!({})).await["data"]["orders"].take();
    assert_eq!(newest["__typename"], "OrderConnection");
    assert_eq!(newest["edges"][0]["node"]["id"], format!("gid://shopify/Order/{last}"));
    assert_eq!(newest["edges"][0]["node"]["displayFulfillmentStatus"], "UNFULFILLED");
    let after = &newest["edges"][0]["cursor"];
    assert_eq!(*after, newest["pageInfo"]["endCursor"]);
    let read = async |line: &Value| {
        let response = ask(&store, document, json!({"after": after, "line": line})).await;
        response["data"]["orders"]["edges"][0]["node"].clone()
    };
    let first = read(&Value::Null).await;
    let info = &first["lineItems"]["pageInfo"];
    assert_eq!(
        (&first["name"], &first["lineItems"]["nodes"]),
        (&json!("#1001"), &json!([{"sku": "MUG"}]))
    );
    assert_eq!((&info["hasNextPage"], &info["hasPreviousPage"]), (&json!(true), &json!(false)));
    let second = read(&info["endCursor"]).await;
    let info = &second["lineItems"]["pageInfo"];
    assert_eq!(second["lineItems"]["nodes"], json!([{"sku": "TEE"}]));
    assert_eq!((&info["hasNextPage"], &info["hasPreviousPage"]), (&json!(false), &json!(true)));
}

/// A call is charged its highest possible cost, and the unused points are refunded. A client that counts only the
/// actual cost runs out of points, and one that counts only the requested cost is slow.
#[tokio::test]
async fn a_query_costs_what_it_returns_and_needs_what_it_may() {
    let costs = Costs { maximum_available: 1000, restore_rate: 0, ..Costs::default() };
    let store = open(ShopOptions { costs, ..options() }).await;
    let id = store.sell(&[("MUG", 1), ("TEE", 1)]).unwrap();
    store.ship(id).unwrap();
    let orders = ask(&store, ORDERS, json!({"query": "status:any"})).await;
    let cost = &orders["extensions"]["cost"];
    // A connection, an order; a connection, two lines of three objects; a list without refunds; a list,
    // a fulfilment, a connection, two lines of two.
    let actual = (2 + 1) + (2 + 2 * 3) + 2 + (2 + 1 + 2 + 2 * 2);
    assert_eq!(
        (&cost["requestedQueryCost"], &cost["actualQueryCost"]),
        (&json!(986), &json!(actual))
    );
    assert_eq!(cost["throttleStatus"]["currentlyAvailable"], 1000 - actual);
    let id = json!({"id": format!("gid://shopify/Order/{id}")});
    let one = ask(&store, ORDER, id.clone()).await;
    assert_eq!(one["extensions"]["cost"]["requestedQueryCost"], 937);
    assert_eq!(one["extensions"]["cost"]["actualQueryCost"], actual - 2);
    let mut body = one;
    while body["errors"].is_null() {
        body = ask(&store, ORDER, id.clone()).await;
    }
    assert_eq!(body["errors"][0]["extensions"]["code"], "THROTTLED");
    assert!(
        body["extensions"]["cost"]["throttleStatus"]["currentlyAvailable"].as_u64() < Some(937)
    );
    let dear = "{ orders(first: 250) { nodes { lineItems(first: 250) { nodes { id } } } } }";
    let dear = ask(&store, dear, Value::Null).await;
    assert_eq!(dear["errors"][0]["extensions"]["code"], "MAX_COST_EXCEEDED");
}

/// An order whose webhook is dropped can only be found by a query.
#[tokio::test]
async fn a_dropped_webhook_is_found_by_asking() {
    let faults = ShopFaults { drop: 1.0, ..ShopFaults::default() };
    let (store, receiver) = subscribed(ShopOptions { faults, ..options() }).await;
    let lost = store.sell_one("MUG", 2).unwrap();
    store.set_faults(ShopFaults::default());
    let told = store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let seen = receiver.seen();
    assert_eq!((seen.len(), &seen[0].json()["id"]), (1, &json!(told)));
    let stats = store.stats();
    assert_eq!((stats.webhooks, stats.dropped, stats.attempts), (2, 1, 1));
    let asked = every_order(&store, "status:any").await;
    let ids: Vec<_> = asked.iter().map(|order| order["id"].clone()).collect();
    assert_eq!(ids, [lost, told].map(|id| json!(format!("gid://shopify/Order/{id}"))));
}

/// A copy lowers the store's quantity like a sale. If it also took stock, a hub that counts it twice would pass.
#[tokio::test]
async fn a_copy_names_its_original_and_takes_no_stock() {
    let store = open(ShopOptions { items: vec![item("MUG", 1, 5)], ..options() }).await;
    let source = marketplace::ShopKind::Amazon;
    let original = marketplace::OriginalOrder { source, number: "111-1".into() };
    let id = format!("gid://shopify/Order/{}", store.copy(original, "MUG", 2).unwrap());
    let document = "query Order($id: ID!) { order(id: $id) { sourceName sourceIdentifier } }";
    let response = ask(&store, document, json!({"id": id})).await;
    assert_eq!(
        response["data"]["order"],
        json!({"sourceName": "amazon", "sourceIdentifier": "111-1"})
    );
    assert_eq!((store.available("MUG"), store.expected_lines().len()), (Some(3), 0));
}
