//! Promise: Shopify's API answers and its webhooks give the same facts about an order.

use std::collections::BTreeMap;

use parsing::ParseResult;
use parsing::poll::RecordsPage;
use proptest::prelude::*;
use serde_json::{Value, json};
use types::fact::Fact;
use types::order::Removal;

use crate::shopify::parser::{parse, poll};
use crate::tests::common::parsed;
use crate::tests::payloads::{assert_dead, assert_sound, facts};

const KINDS: [(&str, Removal); 4] = [
    ("cancel", Removal::Cancelled),
    ("return", Removal::Returned),
    ("legacy_restock", Removal::Returned),
    ("no_restock", Removal::NoRestock),
];
const STATUSES: [&str; 4] = ["success", "cancelled", "error", "pending"];
const UPDATED: &str = "2026-11-20T10:05:00-05:00";
const UPDATED_MS: u64 = 1_795_187_100_000;

/// An order at one moment.
#[derive(Clone, Debug)]
struct Order {
    lines: Vec<Line>,
    refunds: Vec<Refund>,
    shipments: Vec<Shipment>,
}

/// For each row: the index of a line, its units and their kind.
type Refund = Vec<(usize, i64, usize)>;
/// A status, and the indexes of lines with their units.
type Shipment = (usize, Vec<(usize, i64)>);

#[derive(Clone, Debug)]
struct Line {
    edited_out: i64,
    rest: i64,
    variant: bool,
    tracked: bool,
    gift_card: bool,
    sku: Option<String>,
}

impl Order {
    fn refunded(&self, line: usize) -> i64 {
        self.refunds.iter().flatten().filter(|row| row.0 == line).map(|row| row.1).sum()
    }

    /// The ordered units, and those that remain.
    fn quantities(&self, line: usize) -> (i64, i64) {
        let Line { edited_out, rest, .. } = self.lines[line];
        (edited_out + self.refunded(line) + rest, rest)
    }

    /// The units that can have been shipped, because they were neither edited out nor cancelled.
    fn shippable(&self, line: usize) -> i64 {
        let refunds = self.refunds.iter().flatten().filter(|row| row.0 == line && row.2 != 0);
        self.lines[line].rest + refunds.map(|row| row.1).sum::<i64>()
    }

    /// The units that are still to be shipped. Refunded units had been shipped before.
    fn open(&self, line: usize) -> i64 {
        let shipped = self.shipments.iter().filter(|shipment| shipment.0 == 0);
        let rows = shipped.flat_map(|shipment| &shipment.1).filter(|row| row.0 == line);
        self.lines[line].rest.min(self.shippable(line) - rows.map(|row| row.1).sum::<i64>())
    }

    /// Removes shipped units that cannot have been shipped.
    fn possible(mut self) -> Self {
        let mut left: Vec<i64> = (0..self.lines.len()).map(|line| self.shippable(line)).collect();
        for (_, rows) in self.shipments.iter_mut().filter(|shipment| shipment.0 == 0) {
            rows.retain_mut(|(line, units)| {
                *units = left[*line].min(*units);
                left[*line] -= *units;
                *units > 0
            });
        }
        self
    }

    fn line_body(&self, n: usize, quantity: i64) -> Value {
        let line = &self.lines[n];
        json!({
            "id": 11_000 + n, "sku": line.sku, "gift_card": line.gift_card,
            "variant_id": line.variant.then_some(40_000 + n),
            "variant_inventory_management": (line.variant && line.tracked).then_some("shopify"),
            "quantity": quantity, "current_quantity": self.quantities(n).1,
            "fulfillable_quantity": self.open(n),
        })
    }

    fn webhook(&self) -> Value {
        let lines = 0..self.lines.len();
        let refund = |(n, rows): (usize, &Refund)| {
            let rows = rows.iter().enumerate().map(|(row, &(line, units, kind))| {
                json!({"id": 500 + row, "line_item_id": 11_000 + line, "quantity": units,
                    "restock_type": KINDS[kind].0, "line_item": self.line_body(line, 9)})
            });
            json!({"id": 900 + n, "order_id": 57, "created_at": "2026-11-20T10:04:00-05:00",
                "refund_line_items": rows.collect::<Vec<_>>()})
        };
        let shipment = |(n, (status, rows)): (usize, &Shipment)| {
            let rows = rows.iter().map(|&(line, units)| self.line_body(line, units));
            json!({"id": 700 + n, "order_id": 57, "created_at": "2026-11-20T10:03:00-05:00",
                "status": STATUSES[*status], "line_items": rows.collect::<Vec<_>>()})
        };
        json!({
            "id": 57, "updated_at": UPDATED, "test": false,
            "line_items": lines.map(|n| self.line_body(n, self.quantities(n).0)).collect::<Vec<_>>(),
            "refunds": self.refunds.iter().enumerate().map(refund).collect::<Vec<_>>(),
            "fulfillments": self.shipments.iter().enumerate().map(shipment).collect::<Vec<_>>(),
        })
    }

    /// The order as the API shows it, with other names, times in UTC, and lists in another order.
    fn answer(&self) -> Value {
        let gid = |kind: &str, id: usize| format!("gid://shopify/{kind}/{id}");
        let nodes = |nodes: Vec<Value>| json!({"nodes": nodes, "pageInfo": {"hasNextPage": false}});
        let line = |(n, line): (usize, &Line)| {
            let (ordered, current) = self.quantities(n);
            let variant = json!({"id": gid("ProductVariant", 40_000 + n),
                "inventoryItem": {"tracked": line.tracked}});
            json!({"id": gid("LineItem", 11_000 + n), "sku": line.sku, "quantity": ordered,
                "currentQuantity": current, "unfulfilledQuantity": self.open(n),
                "isGiftCard": line.gift_card,
                "variant": line.variant.then_some(variant)})
        };
        let refund = |(n, rows): (usize, &Refund)| {
            let rows = rows.iter().rev().map(|&(line, units, kind)| {
                json!({"lineItem": {"id": gid("LineItem", 11_000 + line)}, "quantity": units,
                    "restockType": KINDS[kind].0.to_uppercase()})
            });
            json!({"id": gid("Refund", 900 + n), "createdAt": "2026-11-20T15:04:00Z",
                "refundLineItems": nodes(rows.collect())})
        };
        let shipment = |(n, (status, rows)): (usize, &Shipment)| {
            let rows = rows.iter().rev().map(|&(line, units)| {
                json!({"lineItem": {"id": gid("LineItem", 11_000 + line)}, "quantity": units})
            });
            json!({"id": gid("Fulfillment", 700 + n), "createdAt": "2026-11-20T15:03:00Z",
                "status": STATUSES[*status].to_uppercase(),
                "fulfillmentLineItems": nodes(rows.collect())})
        };
        json!({
            "id": gid("Order", 57), "updatedAt": "2026-11-20T15:05:00Z", "test": false,
            "lineItems": nodes(self.lines.iter().enumerate().map(line).collect()),
            "refunds": self.refunds.iter().enumerate().rev().map(refund).collect::<Vec<_>>(),
            "fulfillments":
                self.shipments.iter().enumerate().rev().map(shipment).collect::<Vec<_>>(),
        })
    }
}

fn any_order() -> impl Strategy<Value = Order> {
    let weighted = prop::bool::weighted;
    let sku = prop::option::weighted(0.9, "[A-Z]{1,4}");
    let line = (0..3_i64, 0..4_i64, weighted(0.9), weighted(0.9), weighted(0.1), sku).prop_map(
        |(edited_out, rest, variant, tracked, gift_card, sku)| Line {
            edited_out,
            rest,
            variant,
            tracked,
            gift_card,
            sku,
        },
    );
    prop::collection::vec(line, 1..5).prop_flat_map(|lines| {
        let row = (0..lines.len(), 1..3_i64, 0..KINDS.len());
        let refunds = prop::collection::vec(prop::collection::vec(row, 0..4), 0..4);
        let row = (0..lines.len(), 1..3_i64);
        let shipment = (0..STATUSES.len(), prop::collection::vec(row, 0..4));
        let shipments = prop::collection::vec(shipment, 0..4);
        (Just(lines), refunds, shipments)
            .prop_map(|(lines, refunds, shipments)| Order { lines, refunds, shipments }.possible())
    })
}

fn by_webhook(order: &Order) -> ParseResult {
    let body = order.webhook().to_string();
    parsed(parse, &[("X-Shopify-Topic", "orders/updated")], body.as_bytes()).understood
}

fn one(order: &Value) -> ParseResult {
    let body = json!({"data": {"order": order}}).to_string();
    poll::order(body.as_bytes()).unwrap().unwrap().understood
}

fn page(orders: &[Value], cursor: Option<&str>) -> Value {
    let info = json!({"hasNextPage": cursor.is_some(), "endCursor": cursor});
    json!({"data": {"orders": {"nodes": orders, "pageInfo": info}}})
}

fn two_lines() -> Order {
    let line = |sku: &str| Line {
        edited_out: 0,
        rest: 2,
        variant: true,
        tracked: true,
        gift_card: false,
        sku: Some(sku.into()),
    };
    Order { lines: vec![line("TEE-M"), line("MUG")], refunds: vec![], shipments: vec![] }
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // A poll makes up for a lost webhook. If the two differed about the same moment, the second would move stock
    // again.
    #[test]
    fn both_roads_say_the_same(order in any_order()) {
        let webhook = facts(by_webhook(&order));
        prop_assert_eq!(&webhook, &facts(one(&order.answer())));
        let body = page(&[order.answer()], None).to_string();
        let records = poll::orders(body.as_bytes()).unwrap().records;
        prop_assert!(records.len() == 1 && records[0].topic == "poll/order");
    }

    // The image must hold the ordered units, and the removals must match the
    // refunds. The expected numbers are counted from the test's own order, without Shopify's representation.
    #[test]
    fn facts_say_what_happened(order in any_order()) {
        let facts = facts(by_webhook(&order));
        let stands = |n: usize| {
            let line = &order.lines[n];
            line.variant && line.tracked && !line.gift_card
        };
        let Fact::Image { whole, lines, version, .. } = &facts[0] else { panic!("{facts:?}") };
        prop_assert_eq!((*whole, *version), ((0..order.lines.len()).all(stands), UPDATED_MS));
        let missing_key = lines.iter().map(|line| (line.id.clone(), line.quantity));
        let ordered = |n: usize| (n + 11_000, order.quantities(n).0);
        let expected = (0..order.lines.len()).filter(|n| stands(*n)).map(ordered);
        prop_assert!(missing_key.eq(expected.map(|(id, units)| (id.to_string(), units))));

        let mut removed = BTreeMap::<(String, Removal), i64>::new();
        let mut ids = Vec::new();
        for fact in facts[1..].iter().filter(|fact| !matches!(fact, Fact::Remaining { .. })) {
            let Fact::Removals { lines, .. } = fact else { panic!("{fact:?}") };
            for line in lines {
                *removed.entry((line.line.clone(), line.removal)).or_default() += line.quantity;
                ids.push(line.id.clone());
            }
        }
        let refunded = order.refunds.iter().flatten().map(|&(n, units, kind)| (n, units, KINDS[kind].1));
        // A cancelled shipment removes 0 units.
        let shipped = order.shipments.iter().filter(|shipment| shipment.0 < 2);
        let shipped = shipped.flat_map(|(status, rows)| {
            rows.iter().map(move |&(n, units)| (n, if *status == 0 { units } else { 0 }, Removal::Fulfilled))
        });
        let mut expected = BTreeMap::<(String, Removal), i64>::new();
        // Any line but a gift card may have had stock when it was ordered.
        for (n, units, removal) in refunded.chain(shipped).filter(|row| !order.lines[row.0].gift_card) {
            *expected.entry(((n + 11_000).to_string(), removal)).or_default() += units;
        }
        prop_assert_eq!(removed, expected);
        let all = ids.len();
        ids.sort();
        ids.dedup();
        prop_assert_eq!(ids.len(), all, "two removals of one name: the second would not count");
    }

    // The API is trusted, but still no answer may stop the node.
    #[test]
    fn any_answer_is_survived(
        body in any_order().prop_flat_map(|order| crate::tests::payloads::spoilt(page(&[order.answer()], Some("c")))),
        bytes: Vec<u8>,
    ) {
        if let Ok(page) = poll::orders(body.to_string().as_bytes()) {
            page.records.iter().for_each(|record| assert_sound(&record.understood));
        }
        if let Some(order) = body.pointer("/data/orders/nodes/0") {
            let body = json!({"data": {"order": order}}).to_string();
            if let Ok(Some(record)) = poll::order(body.as_bytes()) {
                assert_sound(&record.understood);
            }
        }
        let _ = (poll::orders(&bytes), poll::order(&bytes));
    }
}

/// The number after `name(first: ` in a query.
fn asked_for(query: &str, name: &str) -> usize {
    let (_, rest) = query.split_once(&format!("{name}(first: ")).unwrap();
    rest.split([',', ')']).next().unwrap().parse().unwrap()
}

// An answer has at most as many lines as were requested, and nothing marks a cut list of refunds or shipments. If a
// cut list were taken for the whole, the order would lose lines, or units that a refund explains.
#[test]
fn an_order_that_goes_on_is_fetched_by_itself() {
    let reload = Fact::Reload { order: "57".into(), version: UPDATED_MS };
    let judge = |order: &Value, is_larger: bool, in_page: bool| {
        let body = page(std::slice::from_ref(order), None).to_string();
        let record = poll::orders(body.as_bytes()).unwrap().records.remove(0).understood;
        assert_eq!(facts(record) == std::slice::from_ref(&reload), in_page, "{order}");
        if is_larger {
            assert_dead(&one(order), "larger than one response");
        } else {
            assert!(matches!(facts(one(order))[0], Fact::Image { .. }));
        }
    };
    judge(&two_lines().answer(), false, false);
    let mut more = two_lines();
    more.refunds = vec![vec![(0, 1, 0)]];
    more.shipments = vec![(0, vec![(0, 1)])];
    for place in [
        "/lineItems/pageInfo/hasNextPage",
        "/refunds/0/refundLineItems/pageInfo/hasNextPage",
        "/fulfillments/0/fulfillmentLineItems/pageInfo/hasNextPage",
    ] {
        let mut response = more.answer();
        *response.pointer_mut(place).unwrap() = true.into();
        judge(&response, true, true);
    }
    for (query, is_page) in [(poll::ORDERS_QUERY, true), (poll::ORDER_QUERY, false)] {
        for list in ["refunds", "fulfillments"] {
            let asked = asked_for(query, list);
            let with = |count: usize| {
                let mut response = more.answer();
                response[list] = vec![response[list][0].clone(); count].into();
                response
            };
            judge(&with(asked), !is_page, true);
            judge(&with(asked - 1), false, !is_page);
        }
    }
}

/// The cost of a selection by the simplest count: one point for an object, and two for a connection plus its objects,
/// multiplied by the number that it may return.
fn cost<'q>(tokens: &mut impl Iterator<Item = &'q str>) -> u64 {
    let (mut sum, mut name, mut times) = (0, "", None);
    while let Some(token) = tokens.next() {
        match token {
            "{" => {
                let inner = cost(tokens);
                sum += match (name, times.take()) {
                    ("pageInfo", _) => 0,
                    ("nodes", _) => inner,
                    (_, None) => 1 + inner,
                    (_, Some(times)) => 2 + times * (1 + inner),
                };
            }
            "}" => return sum,
            number if name == "first:" => (name, times) = ("", number.parse::<u64>().ok()),
            other => name = other,
        }
    }
    sum
}

// Shopify refuses a query that could cost more than 1,000 points, whatever it would really cost. No order would ever
// be polled.
#[test]
fn queries_cost_less_than_a_query_may() {
    for query in [poll::ORDER_QUERY, poll::ORDERS_QUERY] {
        let query = query.replace("$first,", &format!("{},", poll::ORDERS_MAX));
        let (_, selection) = query.split_once(") {").unwrap();
        let tokens =
            selection.replace(['(', ')', ','], " ").replace('{', " { ").replace('}', " } ");
        let cost = cost(&mut tokens.split_whitespace());
        println!("{cost} points: {query}");
        assert!((100..=1_000).contains(&cost), "{cost} points: {query}");
    }
    for (ids, (orders, lines)) in
        [(1, poll::ASSIGNED_OF_ORDER), (poll::ORDERS_MAX, poll::ASSIGNED_OF_PAGE)]
    {
        let query = poll::ASSIGNED_QUERY.replace("$orders)", &format!("{orders})"));
        let query = query.replace("$lines)", &format!("{lines})"));
        let (_, order) = query.split_once("on Order {").unwrap();
        let tokens = order.replace(['(', ')'], " ");
        let cost = u64::from(ids) * (1 + cost(&mut tokens.split_whitespace()));
        assert!((100..=1_000).contains(&cost), "{cost} points for {ids} orders");
    }
}

/// What the store answers about the places of an order: for each fulfillment order its status, its location, and the units
/// of the first line in all and not shipped yet.
fn assigned(of: &[(&str, Option<u64>, i64, i64)]) -> Value {
    let nodes = |nodes: Vec<Value>| json!({"nodes": nodes, "pageInfo": {"hasNextPage": false}});
    let orders = of.iter().map(|&(status, place, total, remaining)| {
        let location = place.map(|id| json!({"id": format!("gid://shopify/Location/{id}")}));
        json!({"status": status, "assignedLocation": {"location": location},
            "lineItems": nodes(vec![json!({"lineItem": {"id": "gid://shopify/LineItem/11000"},
                "totalQuantity": total, "remainingQuantity": remaining})])})
    });
    json!({"data": {"nodes": [null,
        {"id": "gid://shopify/Order/57", "fulfillmentOrders": nodes(orders.collect())}]}})
}

// An online order leaves the location that the store assigned to it. Counted at the warehouse, a unit of the other
// location would be sold again.
#[test]
fn an_order_says_from_where_it_is_shipped() {
    let response = json!({"data": {"order": two_lines().answer()}}).to_string();
    assert_eq!(poll::ids(response.as_bytes()), ["gid://shopify/Order/57"]);
    let of = |places: &[(&str, Option<u64>, i64, i64)]| {
        let places = assigned(places).to_string();
        let whole = poll::with_assigned(response.as_bytes(), places.as_bytes()).unwrap();
        let facts = facts(poll::order(&whole).unwrap().unwrap().understood);
        let units = facts.into_iter().filter_map(|fact| match fact {
            Fact::Assigned { order, version, units } => {
                assert_eq!((order.as_str(), version), ("57", UPDATED_MS));
                Some(units)
            }
            _ => None,
        });
        let units = units.flatten().map(|assigned_units| {
            (assigned_units.line, assigned_units.place, assigned_units.units)
        });
        units.collect::<Vec<_>>()
    };
    let at = |place: u64, units| {
        (String::from("11000"), format!("gid://shopify/Location/{place}"), units)
    };
    assert_eq!(of(&[("OPEN", Some(2), 1, 1), ("OPEN", Some(3), 1, 1)]), [at(2, 1), at(3, 1)]);
    // One was moved from the first location to the second, after another had left.
    let moved = [("CLOSED", Some(2), 2, 1), ("CANCELLED", Some(4), 1, 1), ("OPEN", Some(3), 1, 1)];
    assert_eq!(of(&moved), [at(2, 1), at(3, 1)]);
    assert_eq!(of(&[("OPEN", None, 2, 2)]), [], "the location was deleted");
    let page = page(&[two_lines().answer()], None).to_string();
    let places = assigned(&[("OPEN", Some(2), 2, 2)]).to_string();
    let page = poll::with_assigned(page.as_bytes(), places.as_bytes()).unwrap();
    let record = poll::orders(&page).unwrap().records.remove(0);
    assert!(matches!(facts(record.understood).last(), Some(Fact::Assigned { .. })));
    assert!(poll::with_assigned(response.as_bytes(), b"{\"data\": null}").is_err());
}

// Errors arrive with status 200, sometimes beside incomplete data.
#[test]
fn an_answer_with_errors_is_none() {
    let good = page(&[two_lines().answer()], Some("cursor"));
    let first = poll::orders(good.to_string().as_bytes()).unwrap();
    assert_eq!((first.next.as_deref(), first.newest_ms), (Some("cursor"), Some(UPDATED_MS)));
    assert_eq!(poll::orders(page(&[], None).to_string().as_bytes()), Ok(RecordsPage::default()));
    let mut throttled = good;
    throttled["errors"] = json!([{"message": "Throttled", "extensions": {"code": "THROTTLED"}}]);
    let reason = poll::orders(throttled.to_string().as_bytes()).unwrap_err();
    assert!(reason.contains("Throttled"), "{reason}");
    let unknown = poll::order(b"{\"data\": {\"order\": null}}");
    assert_eq!(unknown, Ok(None));
}

// An order that cannot be understood must neither keep the rest of its page from being processed nor hold back the
// cursor.
#[test]
fn one_bad_order_does_not_spoil_its_page() {
    let (good, mut bad) = (two_lines().answer(), two_lines().answer());
    bad["lineItems"]["nodes"][0]["quantity"] = (-1).into();
    bad["lineItems"]["nodes"][1]["quantity"] = (-1).into();
    bad["updatedAt"] = "2026-11-20T16:05:00Z".into();
    let mut test = two_lines().answer();
    test["test"] = true.into();
    let body = page(&[bad, good, test], None).to_string();
    let page = poll::orders(body.as_bytes()).unwrap();
    assert_dead(&page.records[0].understood, "out of range");
    assert_eq!(facts(page.records[1].understood.clone()), facts(by_webhook(&two_lines())));
    assert!(matches!(page.records[2].understood, ParseResult::Ignored(_)));
    assert_eq!(page.newest_ms, Some(UPDATED_MS + 3_600_000));
}

// In the API, a custom line looks like a line whose variant was deleted. Neither may take units from stock, and
// neither may give units back because it is left out.
#[test]
fn a_line_without_a_variant_moves_nothing() {
    let mut order = two_lines();
    order.lines[1].variant = false;
    let facts = facts(one(&order.answer()));
    let [Fact::Image { whole, lines, .. }] = &facts[..] else { panic!("{facts:?}") };
    assert_eq!((*whole, lines.len(), lines[0].id.as_str()), (false, 1, "11000"));
}

// A new order has no fulfillment order until Shopify has routed it. It would stay at the wrong location.
#[test]
fn an_order_that_is_not_routed_yet_is_asked_for_again() {
    let page = page(&[two_lines().answer()], None).to_string();
    let page = poll::with_assigned(page.as_bytes(), assigned(&[]).to_string().as_bytes()).unwrap();
    let polled = facts(poll::orders(&page).unwrap().records.remove(0).understood);
    assert!(matches!(&polled[..], [Fact::Image { .. }, Fact::Unplaced { order }] if order == "57"));
    let id = "gid://shopify/FulfillmentOrder/1";
    for (topic, member) in [("order_routing_complete", ""), ("moved", "moved_")] {
        let body = json!({ format!("{member}fulfillment_order"): { "id": id, "status": "open" } });
        let topic = format!("fulfillment_orders/{topic}");
        let told = parsed(parse, &[("X-Shopify-Topic", &topic)], body.to_string().as_bytes());
        assert_eq!(facts(told.understood), [Fact::Reload { order: id.into(), version: 0 }]);
    }
}

// If the webhook is lost, a unit that came back to the counter would be on sale at the warehouse.
#[test]
fn a_polled_refund_says_where_units_came_back() {
    let mut response = Order { refunds: vec![vec![(0, 1, 1)]], ..two_lines() }.answer();
    response["refunds"][0]["refundLineItems"]["nodes"][0]["location"] =
        json!({ "id": "gid://shopify/Location/2" });
    let back = ("refund 900/11000/return".into(), "gid://shopify/Location/2".into());
    assert_eq!(facts(one(&response))[0], Fact::Places(vec![back]));
}
