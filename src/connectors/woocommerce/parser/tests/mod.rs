//! Promise: orders and products of `WooCommerce` are understood, and webhooks and API answers give the same facts.

mod lines;

use std::collections::BTreeMap;

use parsing::ParseResult;
use proptest::prelude::*;
use serde_json::{Value, json};
use state::order::OrderLine;
use types::catalogue::{CatalogueFact, Tracking};
use types::fact::Fact;
use types::order::{LineImage, Removal};

use crate::tests::common::{golden, parsed, woo as parse};
use crate::tests::payloads::{assert_dead, assert_sound, facts, sample, sample_json};
use crate::woocommerce::parser::{OrderSettings, poll};

const TOPICS: [(&str, &str); 11] = [
    ("order.created.json", "order.created"),
    ("order.updated.json", "order.updated"),
    ("order.updated_partial_refund.json", "order.updated"),
    ("order.deleted.json", "order.deleted"),
    ("product.created.json", "product.created"),
    ("product.updated.json", "product.updated"),
    ("product.updated_variable_parent.json", "product.updated"),
    ("product.updated_variation.json", "product.updated"),
    ("product.deleted.json", "product.deleted"),
    ("action.woocommerce_product_set_stock.json", "action.woocommerce_product_set_stock"),
    // The plugin sends a body of this shape if the webhook's owner may not read the order.
    ("error_413.json", "order.updated"),
];

const NOT_PARSED: [(&str, &str); 1] =
    [("ping.txt", "a form without a signature: answered before anything is verified")];

fn understood(topic: &str, body: &[u8]) -> ParseResult {
    let parsed = parsed(parse, &[("x-wc-webhook-topic", topic)], body);
    assert_eq!((parsed.id, parsed.essence), (None, None), "no id of WooCommerce's is one");
    assert_eq!(parsed.topic, topic);
    parsed.understood
}

fn said(topic: &str, body: &Value) -> ParseResult {
    understood(topic, body.to_string().as_bytes())
}

fn image(parse_result: ParseResult) -> (String, u64, Vec<LineImage>) {
    match &facts(parse_result)[..] {
        [Fact::Image { order, version, whole: true, lines, .. }]
        | [Fact::Image { order, version, whole: true, lines, .. }, Fact::Held(_)] => {
            (order.clone(), *version, lines.clone())
        }
        other => panic!("{other:?}"),
    }
}

/// The sample order with a change.
fn order_with(change: impl Fn(&mut Value)) -> Value {
    let mut order = sample_json("woocommerce", "order.created.json");
    change(&mut order);
    order
}

fn line_of(order: &Value) -> LineImage {
    image(said("order.updated", order)).2.remove(0)
}

// The shop keeps the units of a customer who is paying, without lowering its number. Another shop would sell them.
#[test]
fn an_unpaid_checkout_holds_its_units() {
    let held = |status: &str, via: &str| {
        let order = order_with(|order| {
            (order["status"], order["created_via"]) = (status.into(), via.into());
            order["line_items"][0]["quantity"] = json!(2.5);
        });
        facts(said("order.updated", &order)).into_iter().find_map(|fact| match fact {
            Fact::Held(unpaid) => Some(unpaid.lines[0].quantity),
            _ => None,
        })
    };
    assert_eq!([held("pending", "store-api"), held("pending", "checkout")], [Some(3); 2]);
    assert_eq!([held("pending", "admin"), held("failed", "checkout")], [None; 2]);
    assert_eq!(held("processing", "checkout"), None, "it is sold");
    // A bundle's line stands beside those of its parts, and only they have stock.
    let bundle = order_with(|order| {
        order["status"] = "pending".into();
        order["line_items"] =
            json!([{ "id": 1, "product_id": 9, "quantity": 1, "bundled_items": [2] }]);
    });
    assert!(!facts(said("order.updated", &bundle)).iter().any(|of| matches!(of, Fact::Held(_))));
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for (file, topic) in TOPICS {
        let body = sample("woocommerce", file);
        let parsed = parsed(parse, &[("x-wc-webhook-topic", topic)], &body);
        golden("woocommerce", file, &format!("{parsed:#?}"));
    }
    crate::tests::payloads::assert_all_named(
        "woocommerce",
        &TOPICS.map(|(file, _)| file),
        &NOT_PARSED,
    );
}

// The topic is not signed, so someone who has a signed body could send it under another topic.
#[test]
fn a_body_under_another_topic_is_dead() {
    let order = sample_json("woocommerce", "order.created.json");
    let product = sample_json("woocommerce", "product.updated.json");
    let poke = sample_json("woocommerce", "action.woocommerce_product_set_stock.json");
    for (topic, body) in [
        ("order.updated", &product),
        ("order.deleted", &product),
        ("order.deleted", &order),
        ("product.updated", &order),
        ("product.deleted", &order),
        ("coupon.updated", &order),
        ("customer.updated", &product),
        ("action.woocommerce_variation_set_stock", &poke),
        ("action.woocommerce_product_set_stock", &order),
        ("order.updated", &poke),
    ] {
        assert!(matches!(said(topic, body), ParseResult::Dead(_)), "{topic}: {body}");
    }
    assert_dead(&said("order.unheard_of", &order), "unknown");
    assert_dead(&said("order", &order), "unknown");
    let missing = parsed(parse, &[], order.to_string().as_bytes());
    assert_dead(&missing.understood, "header is missing");
}

// If an order in the trash or a draft held units, it would hold them for ever. If an order on hold held none, its
// units would be sold twice.
#[test]
fn a_status_says_whether_units_are_held() {
    let held = |status: &str| {
        let line = line_of(&order_with(|order| order["status"] = status.into()));
        (line.quantity, line.fulfilled)
    };
    for status in ["on-hold", "processing", "awaiting-pickup", "wholesale-quote"] {
        assert_eq!(held(status), (2, 0), "{status}");
    }
    assert_eq!(held("completed"), (2, 2));
    for status in ["pending", "failed", "cancelled", "trash", "checkout-draft", "auto-draft"] {
        assert_eq!(held(status), (0, 0), "{status}");
    }
}

// Goods of a refunded order may be with the customer, or packed and waiting. If the order was cancelled first, its
// units are on sale again. If the shop never counted them, the order looks the same. So the last known state stays.
#[test]
fn money_that_was_given_back_moves_nothing() {
    let refunded = |completed: Value, meta: Value| {
        let order = order_with(|order| {
            order["status"] = "refunded".into();
            order["date_completed_gmt"] = completed.clone();
            order["line_items"][0]["meta_data"] = meta.clone();
        });
        let said = facts(said("order.updated", &order)).remove(0);
        let Fact::Image { whole, lines, .. } = said else { panic!("{said:?}") };
        assert_eq!(whole, !lines.is_empty());
        lines.first().map(|line| (line.quantity, line.fulfilled, line.returned))
    };
    let reduced = json!([{"id": 1, "key": "_reduced_stock", "value": "2"}]);
    for (completed, left) in [(json!("2026-11-20T15:00:00"), 2), (Value::Null, 0)] {
        assert_eq!(refunded(completed.clone(), reduced.clone()), Some((2, left, 0)));
        assert_eq!(refunded(completed.clone(), json!([])), None);
        let back = json!([{"id": 2, "key": "_restock_refunded_items", "value": "1"}]);
        assert_eq!(refunded(completed, back), None);
    }
}

// Old orders are moved to the trash, and the shop gives nothing back for that. If their units were freed, goods that
// customers have would be on sale again. But if a completed order was cancelled first, the shop has given everything
// back.
#[test]
fn what_was_shipped_stays_away_when_its_order_is_thrown_away() {
    let trashed = |completed: Value, reduced: Value| {
        let line = line_of(&order_with(|order| {
            order["status"] = "trash".into();
            order["date_completed_gmt"] = completed.clone();
            order["line_items"][0]["meta_data"] =
                json!([{"id": 1, "key": "_reduced_stock", "value": reduced}]);
        }));
        (line.quantity, line.fulfilled)
    };
    let at = json!("2026-11-20T15:00:01");
    assert_eq!(trashed(at.clone(), json!("2")), (2, 2));
    assert_eq!(trashed(at.clone(), json!(2)), (2, 2));
    assert_eq!(trashed(at.clone(), json!("0")), (0, 0));
    assert_eq!(trashed(at, Value::Null), (0, 0));
    assert_eq!(trashed(Value::Null, json!("2")), (0, 0), "it was never shipped");
}

// If a plugin saves all orders again, each is reported as changed now. Units that left before stock was counted would
// then be taken from the shelf a second time.
#[test]
fn what_left_long_ago_says_when() {
    let left = |completed: &str, restocked: i64| {
        let order = order_with(|order| {
            order["status"] = "completed".into();
            order["date_completed_gmt"] = completed.into();
            order["line_items"][0]["meta_data"] =
                json!([{"id": 2, "key": "_restock_refunded_items", "value": restocked}]);
        });
        let said = said("order.updated", &order);
        facts(said).into_iter().find_map(|fact| match fact {
            Fact::Removals { version, lines, .. } => Some((version, lines)),
            _ => None,
        })
    };
    let (version, lines) = left("2026-03-01T09:00:00", 0).unwrap();
    assert_eq!(version, 1_772_355_600_000);
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!((line.quantity, line.removal), (2, Removal::Fulfilled));
    assert_eq!(left("2026-11-20T14:59:00", 0), None, "the image says it");
    assert_eq!(left("2026-03-01T09:00:00", 1), None, "when that came back, nobody knows");
    assert_eq!(left("some day", 0), None);
}

// A refund alone is only money. If units were put back into stock and then freed again by a cancellation, they would
// be sold twice.
#[test]
fn what_was_put_back_counts_once() {
    let restocked = |status: &str, count: Value| {
        let line = line_of(&order_with(|order| {
            order["status"] = status.into();
            order["refunds"] = json!([{"id": 728, "reason": "", "total": "-19.90"}]);
            order["line_items"][0]["meta_data"] = json!([
                {"id": 1, "key": "_reduced_stock", "value": "1"},
                {"id": 2, "key": "_restock_refunded_items", "value": count},
            ]);
        }));
        (line.quantity, line.fulfilled, line.returned)
    };
    assert_eq!(restocked("processing", json!(null)), (2, 0, 0));
    assert_eq!(restocked("processing", json!("1")), (2, 1, 1));
    assert_eq!(restocked("processing", json!(1)), (2, 1, 1));
    assert_eq!(restocked("completed", json!("1")), (2, 2, 1));
    assert_eq!(restocked("refunded", json!("2")), (2, 2, 2));
    assert_eq!(restocked("cancelled", json!("1")), (0, 1, 1));
    let garbled = order_with(|order| {
        let meta = json!([{"key": "_restock_refunded_items", "value": "some"}]);
        order["line_items"][0]["meta_data"] = meta;
    });
    assert_dead(&said("order.updated", &garbled), "_restock_refunded_items");
    // PHP writes a list with gaps as an object.
    let gaps = order_with(|order| {
        let meta = json!({"3": {"key": "_restock_refunded_items", "value": "1"}});
        order["line_items"][0]["meta_data"] = meta;
    });
    assert_eq!(line_of(&gaps).returned, 1);
}

// If a variation were booked under its parent's listing, the units of another SKU would change.
#[test]
fn a_line_names_what_was_sold() {
    let line = line_of(&order_with(|_| ()));
    assert_eq!((line.listing.as_deref(), line.sku.as_deref()), (Some("93"), Some("TEE-M")));
    let line = line_of(&order_with(|order| order["line_items"][0]["variation_id"] = 101.into()));
    assert_eq!(line.listing.as_deref(), Some("101"));
    // The product was deleted. The line waits for a person.
    let line = line_of(&order_with(|order| {
        order["line_items"][0]["product_id"] = 0.into();
        order["line_items"][0]["sku"] = Value::Null;
    }));
    assert_eq!((line.listing, line.sku, line.quantity), (None, None, 2));
    let line = line_of(&order_with(|order| order["line_items"][0]["sku"] = "  ".into()));
    assert_eq!(line.sku, None);
}

// If the shop's local time were read as UTC, every change would be hours in the past or in the future.
#[test]
fn the_version_is_the_time_in_utc() {
    let (order, version, _) = image(said("order.updated", &order_with(|_| ())));
    assert_eq!((order.as_str(), version), ("727", 1_795_186_802_001), "2026-11-20T15:00:02Z");
    let undated = order_with(|order| order["date_modified_gmt"] = Value::Null);
    assert!(matches!(said("order.updated", &undated), ParseResult::Dead(_)));
}

// An order that is placed, paid and cancelled within one second has three images with the same time. If they had
// equal versions, the last to arrive would count. It could hold units for nobody, or free units that were paid.
#[test]
fn within_a_second_an_order_only_goes_on() {
    let version = |status: &str| {
        image(said("order.updated", &order_with(|order| order["status"] = status.into()))).1
    };
    assert!(version("pending") < version("processing"));
    assert_eq!(version("processing"), version("completed"));
    assert!(version("completed") < version("cancelled"));
    let next = order_with(|order| order["date_modified_gmt"] = "2026-11-20T15:00:03".into());
    assert!(version("cancelled") < image(said("order.updated", &next)).1);
}

// An order may be moved to the trash, restored, and moved to the trash again. The body is the same, but the second
// webhook is not a repetition.
#[test]
fn an_order_can_be_put_into_the_trash_twice() {
    let trashed = |sent: &str| {
        let headers = [("x-wc-webhook-topic", "order.deleted"), ("x-wc-webhook-delivery-id", sent)];
        parsed(parse, &headers, br#"{"id":727}"#).id
    };
    assert_eq!(trashed("ab12"), Some("727/ab12".into()));
    assert_ne!(trashed("ab12"), trashed("cd34"));
    assert_eq!(trashed("a b"), None, "then the body is the key");
    let order = sample_json("woocommerce", "order.created.json").to_string();
    let headers = [("x-wc-webhook-topic", "order.updated"), ("x-wc-webhook-delivery-id", "ab12")];
    assert_eq!(parsed(parse, &headers, order.as_bytes()).id, None, "two orders may share it");
}

// A variation shows its parent's SKU if it has none. Taken for its own, it would link all sizes to one SKU.
#[test]
fn a_product_is_news_for_the_catalogue() {
    let news = |mut body: Value| -> Vec<_> {
        body["date_modified_gmt"] = "2026-11-20T15:00:00".into();
        let news = |fact| if let Fact::Catalogue(news) = fact { Some(news) } else { None };
        facts(said("product.updated", &body)).into_iter().filter_map(news).collect()
    };
    let ebook =
        news(json!({"id": 80, "sku": "EBOOK", "manage_stock": false, "stock_quantity": null}));
    assert!(
        matches!(&ebook[..], [CatalogueFact::Changed(of)] if of.items[0].tracking == Some(Tracking::Untracked))
    );
    let outdated = CatalogueFact::Outdated { id: "7".into() };
    let size = news(json!({"id": 8, "parent_id": 7, "sku": "TEE", "manage_stock": "parent"}));
    let [CatalogueFact::Changed(product), rest] = &size[..] else { panic!("{size:?}") };
    assert_eq!(
        (&product.items[0].sku, &product.items[0].tracking, rest),
        (&None, &Some(Tracking::Parent("7".into())), &outdated)
    );
    assert_eq!(news(json!({"id": 7, "type": "variable", "manage_stock": false})), [outdated]);
    let trashed = news(json!({"id": 7, "status": "trash", "manage_stock": true}));
    assert_eq!(trashed, [CatalogueFact::Deleted { id: "7".into() }]);
}

// The quantity of a product must be ignored if the product sells its parent's stock or is not counted.
#[test]
fn a_product_shows_only_a_stock_of_its_own() {
    let product = |manages: Value, quantity: Value, sku: &str| {
        let mut product = sample_json("woocommerce", "product.updated.json");
        product["manage_stock"] = manages;
        product["stock_quantity"] = quantity;
        product["sku"] = sku.into();
        said("product.updated", &product)
    };
    let shown = |parse_result: ParseResult| {
        facts(parse_result).into_iter().find_map(|fact| match fact {
            Fact::Shown { listing, quantity, .. } => Some((listing, quantity)),
            _ => None,
        })
    };
    let of_93 = |quantity| Some(("93".to_string(), quantity));
    assert_eq!(shown(product(json!(true), json!(17), "TEE")), of_93(17));
    assert_eq!(shown(product(json!(true), json!(17.0), "")), of_93(17));
    assert_eq!(shown(product(json!(true), json!(-3), "TEE")), of_93(0), "on backorder");
    assert_eq!(shown(product(json!(true), json!(null), "TEE")), None);
    assert_eq!(shown(product(json!(false), json!(17), "TEE")), None);
    assert_eq!(shown(product(json!("parent"), json!(17), "TEE")), None);
    assert_eq!(shown(product(json!("parent"), json!(17), "")), None);
    assert_eq!(
        shown(product(json!(true), json!(98.5), "ROPE")),
        of_93(98),
        "half of one is not for sale"
    );
    assert_dead(&product(json!(true), json!("some"), "TEE"), "stock_quantity");
}

// Without a limit, one order could fill the log, or stop every node that cannot store it.
#[test]
fn what_is_too_large_is_dead() {
    let many = order_with(|order| {
        let line = order["line_items"][0].clone();
        order["line_items"] = vec![line; 1001].into();
    });
    assert_dead(&said("order.updated", &many), "more than 1000 lines");
    let long = order_with(|order| order["line_items"][0]["sku"] = "x".repeat(257).into());
    assert_dead(&said("order.updated", &long), "longer than 256");
}

// An order that cannot be understood must neither hide its neighbours nor hold back the cursor.
#[test]
fn a_page_survives_a_bad_order() {
    let mut late = order_with(|order| order["line_items"] = Value::Null);
    late["date_modified_gmt"] = "2026-11-20T15:00:09".into();
    let page = json!([order_with(|_| ()), late, 5]);
    let page = poll::orders(page.to_string().as_bytes(), &OrderSettings::default()).unwrap();
    assert_eq!(page.newest_ms, Some(1_795_186_809_000));
    image(page.records[0].understood.clone());
    assert_dead(&page.records[1].understood, "unexpected shape");
    assert_dead(&page.records[2].understood, "unexpected shape");
}

#[derive(Clone, Debug)]
enum Change {
    Status(usize),
    Restock(usize, i64),
    Quantity(usize, i64),
    Add(i64),
    Remove(usize),
}

const STATUSES: [&str; 8] =
    ["pending", "on-hold", "processing", "completed", "refunded", "cancelled", "trash", "custom"];

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let change = prop_oneof![
        (0..STATUSES.len()).prop_map(Change::Status),
        (0_usize..4, 1_i64..3).prop_map(|(line, units)| Change::Restock(line, units)),
        (0_usize..4, 0_i64..9).prop_map(|(line, units)| Change::Quantity(line, units)),
        (1_i64..9).prop_map(Change::Add),
        (0_usize..4).prop_map(Change::Remove),
    ];
    prop::collection::vec(change, 1..12)
}

/// The shop's own view of an order. Each line has an id, the ordered units, and those that were put back into stock.
struct Shop {
    status: &'static str,
    lines: Vec<(u64, i64, i64)>,
    second: u64,
    next_line: u64,
}

impl Shop {
    fn apply(&mut self, change: &Change) {
        self.second += 1;
        match *change {
            Change::Status(n) => self.status = STATUSES[n],
            Change::Add(units) => {
                self.next_line += 1;
                self.lines.push((self.next_line, units, 0));
            }
            Change::Remove(line) if line < self.lines.len() => drop(self.lines.remove(line)),
            Change::Restock(line, units) => {
                if let Some((_, ordered, restocked)) = self.lines.get_mut(line) {
                    *restocked = (*restocked + units).min(*ordered);
                }
            }
            Change::Quantity(line, units) => {
                if let Some((_, ordered, restocked)) = self.lines.get_mut(line) {
                    *ordered = units.max(*restocked);
                }
            }
            Change::Remove(_) => {}
        }
    }

    /// The units that the shop takes from its own stock for a line.
    fn reduced(&self, line: &(u64, i64, i64)) -> i64 {
        let held = ["on-hold", "processing", "completed", "refunded", "custom"];
        if held.contains(&self.status) { line.1 - line.2 } else { 0 }
    }

    /// The order as a webhook shows it, or as the API does, which adds links.
    fn json(&self, api: bool) -> Value {
        let line = |&(id, ordered, restocked): &(u64, i64, i64)| {
            let mut meta = vec![json!({"id": 1, "key": "_reduced_stock", "value": "1"})];
            if restocked > 0 {
                let value = if api { json!(restocked.to_string()) } else { json!(restocked) };
                meta.push(json!({"id": 2, "key": "_restock_refunded_items", "value": value}));
            }
            json!({"id": id, "product_id": 90 + id, "variation_id": 0, "sku": format!("SKU-{id}"),
                "quantity": ordered, "price": 19.9, "meta_data": meta})
        };
        let lines: Vec<Value> = self.lines.iter().map(line).collect();
        let gmt = format!("2026-11-20T15:00:{:02}", self.second);
        let mut order = json!({"id": 727, "status": self.status, "date_modified_gmt": gmt,
            "date_modified": "2026-11-20T10:00:00", "line_items": lines, "refunds": []});
        if api {
            order["_links"] = json!({"self": [{"href": "https://shop.example/727"}]});
        }
        order
    }
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // A change that is reported by a webhook and by a poll must give the same fact, or stock would move twice. Its
    // units must be those that the shop took from its own stock, whatever happened to the order before.
    #[test]
    fn a_webhook_and_an_answer_say_the_same(changes in changes()) {
        let mut shop = Shop { status: "pending", lines: Vec::new(), second: 0, next_line: 0 };
        let (mut merged, mut edited) = (BTreeMap::<String, OrderLine>::new(), false);
        for change in &changes {
            shop.apply(change);
            edited |= matches!(change, Change::Quantity(..));
            let webhook = facts(said("order.updated", &shop.json(false)));
            let page = Value::from(vec![shop.json(true)]).to_string();
            let mut page = poll::orders(page.as_bytes(), &OrderSettings::default()).unwrap();
            let one = poll::order(shop.json(true).to_string().as_bytes(), &OrderSettings::default()).unwrap();
            prop_assert_eq!(&webhook, &facts(page.records.remove(0).understood));
            prop_assert_eq!(&webhook, &facts(one.understood));
            let [Fact::Image { lines, version, .. }, ..] = &webhook[..] else { panic!("{webhook:?}") };
            prop_assert_eq!(page.newest_ms, Some(*version / 1000 * 1000));
            prop_assert_eq!(lines.len(), shop.lines.len());
            for (line, of_shop) in lines.iter().zip(&shop.lines) {
                prop_assert_eq!((line.quantity - line.returned).max(0), shop.reduced(of_shop));
                let known = merged.entry(line.id.clone()).or_default();
                known.merge(*version, line);
                let (committed, on_hand) = known.implied(*version).net();
                prop_assert!(edited || committed - on_hand == shop.reduced(of_shop), "{known:?}");
            }
        }
    }

    // Bytes from a stranger must not stop the node, and must not put anything into the log that the state cannot
    // store.
    #[test]
    fn nothing_panics_over_bytes(topic in 0..TOPICS.len(), body in prop::collection::vec(any::<u8>(), 1..200)) {
        assert_sound(&understood(TOPICS[topic].1, &body));
    }

    #[test]
    fn nothing_panics_over_json(
        (topic, body) in (0..TOPICS.len()).prop_flat_map(|n| {
            (Just(TOPICS[n].1), crate::tests::payloads::spoilt(sample_json("woocommerce", TOPICS[n].0)))
        })
    ) {
        assert_sound(&said(topic, &body));
        if let Ok(record) = poll::order(body.to_string().as_bytes(), &OrderSettings::default()) {
            assert_sound(&record.understood);
        }
        if let Ok(page) = poll::orders(Value::from(vec![body]).to_string().as_bytes(), &OrderSettings::default()) {
            page.records.iter().for_each(|record| assert_sound(&record.understood));
        }
    }
}
