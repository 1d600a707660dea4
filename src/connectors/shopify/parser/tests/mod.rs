//! Promise: Shopify's webhooks are understood, and nothing is read into them.

mod polled;

use parsing::{ParseResult, Parsed};
use proptest::prelude::*;
use serde_json::{Value, json};
use types::catalogue::CatalogueFact;
use types::fact::Fact;
use types::order::{LineImage, Removal};

use crate::shopify::parser::parse;
use crate::tests::common::{golden, parsed};
use crate::tests::payloads::{assert_dead, assert_sound, facts, sample, sample_json};

const SAMPLES: [(&str, &str); 17] = [
    ("app_uninstalled.json", "app/uninstalled"),
    ("inventory_items_create.json", "inventory_items/create"),
    ("inventory_items_delete.json", "inventory_items/delete"),
    ("inventory_items_update.json", "inventory_items/update"),
    ("inventory_levels_connect.json", "inventory_levels/connect"),
    ("inventory_levels_disconnect.json", "inventory_levels/disconnect"),
    ("inventory_levels_update.json", "inventory_levels/update"),
    ("inventory_levels_update_untracked.json", "inventory_levels/update"),
    ("orders_cancelled.json", "orders/cancelled"),
    ("orders_create.json", "orders/create"),
    ("orders_edited.json", "orders/edited"),
    ("orders_updated.json", "orders/updated"),
    ("products_delete.json", "products/delete"),
    ("products_update.json", "products/update"),
    ("refunds_create.json", "refunds/create"),
    ("refunds_create_no_restock.json", "refunds/create"),
    ("shop_redact.json", "shop/redact"),
];

const TOPICS: [&str; 27] = [
    "orders/create",
    "orders/updated",
    "orders/cancelled",
    "orders/paid",
    "orders/fulfilled",
    "orders/partially_fulfilled",
    "orders/edited",
    "orders/delete",
    "refunds/create",
    "fulfillments/create",
    "fulfillments/update",
    "inventory_levels/update",
    "inventory_levels/connect",
    "inventory_levels/disconnect",
    "inventory_items/create",
    "inventory_items/update",
    "inventory_items/delete",
    "products/create",
    "products/update",
    "products/delete",
    "app/uninstalled",
    "customers/data_request",
    "customers/redact",
    "shop/redact",
    "orders/unheard_of",
    "",
    "x",
];

fn said(topic: &str, body: &Value) -> ParseResult {
    delivered(topic, body.to_string().as_bytes()).understood
}

fn delivered(topic: &str, body: &[u8]) -> Parsed {
    parsed(parse, &[("X-Shopify-Topic", topic), ("X-Shopify-Webhook-Id", "b54557e4")], body)
}

fn of_sample(topic: &str, file: &str) -> Vec<Fact> {
    facts(said(topic, &sample_json("shopify", file)))
}

/// The sample order with a change.
fn order_with(change: impl FnOnce(&mut Value)) -> Value {
    let mut order = sample_json("shopify", "orders_create.json");
    change(&mut order);
    order
}

fn image(facts: &[Fact]) -> &[LineImage] {
    let [Fact::Image { lines, .. }, ..] = facts else { panic!("no image comes first: {facts:?}") };
    lines
}

/// The line, the units and the kind of every removal.
fn removals(facts: &[Fact]) -> Vec<(&str, i64, Removal)> {
    let lines = facts.iter().filter_map(|fact| match fact {
        Fact::Removals { lines, .. } => Some(lines),
        _ => None,
    });
    let lines = lines.flatten();
    lines.map(|line| (line.line.as_str(), line.quantity, line.removal)).collect()
}

fn shipment(status: &str) -> Value {
    json!({
        "id": 255_858_046_u64, "order_id": 5_678_901_234_567_u64, "status": status,
        "created_at": "2026-11-21T09:00:00-05:00", "updated_at": "2026-11-21T09:00:00-05:00",
        "line_items": [{"id": 11001, "variant_id": 40001, "sku": "TEE-M", "quantity": 1,
            "gift_card": false, "variant_inventory_management": "shopify"}],
    })
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for (file, topic) in SAMPLES {
        golden("shopify", file, &format!("{:#?}", delivered(topic, &sample("shopify", file))));
    }
    crate::tests::payloads::assert_all_named("shopify", &SAMPLES.map(|(file, _)| file), &[]);
}

// `quantity` counts the ordered units, and `current_quantity` those that remain after refunds and edits. A mistake
// between the two would change the stock.
#[test]
fn an_order_says_what_was_ordered() {
    let facts = of_sample("orders/create", "orders_create.json");
    let [Fact::Image { order, version, whole, lines, .. }, unplaced] = &facts[..] else {
        panic!("{facts:?}")
    };
    assert_eq!(*unplaced, Fact::Unplaced { order: order.clone() }, "it was sold online");
    assert_eq!((order.as_str(), *whole), ("5678901234567", true));
    assert_eq!(*version, 1_795_186_802_000, "2026-11-20T10:00:02-05:00");
    assert_eq!(lines.len(), 1);
    assert_eq!(lines[0].id, "11001");
    assert_eq!((lines[0].sku.as_deref(), lines[0].quantity), (Some("TEE-M"), 2));
    assert_eq!(lines[0].listing.as_deref(), Some("gid://shopify/ProductVariant/40001"));
}

// Without these places, units that were sold over the counter or shipped from another place would be taken from the
// warehouse.
#[test]
fn an_order_says_where_it_was_sold_and_shipped() {
    let mut shipped = shipment("success");
    shipped["location_id"] = json!(3);
    let order = order_with(|order| {
        order["location_id"] = json!(2);
        order["fulfillments"] = json!([shipped]);
    });
    let place = |id: &str, place: u64| (id.to_string(), format!("gid://shopify/Location/{place}"));
    let left = place("fulfillment 255858046/11001", 3);
    let facts = facts(said("orders/updated", &order));
    assert_eq!(facts[0], Fact::Places(vec![place("11001", 2), left.clone()]));
    assert!(matches!(facts[1], Fact::Image { .. }), "the places stand before what they are about");
    let facts = crate::tests::payloads::facts(said("fulfillments/create", &shipped));
    assert_eq!(facts[0], Fact::Places(vec![left]));
    assert!(matches!(facts[1], Fact::Removals { .. }));
}

// A cancellation contains the whole order. Its refunds say what goes back to stock. If the image shrank as well,
// units would go back twice.
#[test]
fn a_cancelled_order_says_what_goes_back_once() {
    let cancelled = of_sample("orders/cancelled", "orders_cancelled.json");
    assert_eq!(image(&cancelled)[0].quantity, 2);
    assert_eq!(removals(&cancelled), [("11001", 2, Removal::Cancelled)]);
}

// If a merchant cancels without restocking, the units are gone. If they were freed, they would be sold again.
#[test]
fn a_cancellation_without_a_restock_frees_nothing() {
    let order = order_with(|order| {
        order["cancelled_at"] = "2026-11-20T11:00:00-05:00".into();
        order["line_items"][0]["current_quantity"] = 0.into();
        order["refunds"] = json!([sample_json("shopify", "refunds_create_no_restock.json")]);
        order["refunds"][0]["refund_line_items"][0]["quantity"] = 2.into();
    });
    let facts = facts(said("orders/cancelled", &order));
    assert_eq!(image(&facts)[0].quantity, 2);
    assert_eq!(removals(&facts), [("11001", 2, Removal::NoRestock)]);
}

/// The units of the first line that will still be shipped, if the facts say so. The image must keep all ordered units.
fn remaining(order: &Value) -> Option<i64> {
    let facts = facts(said("orders/updated", order));
    assert_eq!(image(&facts)[0].quantity, order["line_items"][0]["quantity"]);
    facts.iter().find_map(|fact| match fact {
        Fact::Remaining { lines, .. } => Some(lines[0].units),
        _ => None,
    })
}

// Units that an edit removes without a refund would stay committed for ever, or go on sale without a restock. Units in a
// refund must not be written off too.
#[test]
fn an_edit_lowers_what_remains_and_a_refund_does_not() {
    let quantity = |ordered: i64, current: i64, refunded: Option<i64>| {
        let order = order_with(|order| {
            let line = &mut order["line_items"][0];
            (line["quantity"], line["current_quantity"]) = (ordered.into(), current.into());
            match refunded {
                None => drop(order.as_object_mut().unwrap().remove("refunds")),
                Some(0) => {}
                Some(units) => {
                    order["refunds"] = json!([sample_json("shopify", "refunds_create.json")]);
                    order["refunds"][0]["refund_line_items"][0]["quantity"] = units.into();
                }
            }
        });
        remaining(&order)
    };
    assert_eq!(quantity(5, 5, Some(0)), None);
    assert_eq!(quantity(5, 3, Some(0)), Some(3), "an edit took 2 out");
    assert_eq!(quantity(5, 3, Some(2)), None, "a refund explains it");
    assert_eq!(quantity(5, 2, Some(2)), Some(2), "2 refunded, 1 edited out");
    assert_eq!(quantity(5, 4, Some(2)), None, "a refund seen before its line");
    assert_eq!(quantity(5, 3, None), None, "nobody can tell without the refunds");
}

// A return may create no refund either, for instance in an exchange. If it were taken for an edit, a unit that is
// still owed would be written off.
#[test]
fn what_is_sent_back_without_a_refund_is_not_edited_out() {
    let quantity = |ordered: i64, current: i64, open: Option<i64>, shipped: i64| {
        let order = order_with(|order| {
            let line = &mut order["line_items"][0];
            (line["quantity"], line["current_quantity"]) = (ordered.into(), current.into());
            line["fulfillable_quantity"] = open.into();
            order["fulfillments"] = json!([shipment("success")]);
            order["fulfillments"][0]["line_items"][0]["quantity"] = shipped.into();
        });
        remaining(&order)
    };
    assert_eq!(quantity(1, 0, Some(0), 1), None);
    assert_eq!(quantity(1, 0, None, 1), None, "whatever else is left out");
    assert_eq!(quantity(2, 1, Some(1), 1), None, "the other is still owed");
    assert_eq!(quantity(3, 1, Some(0), 1), Some(0), "the rest was edited out");
    assert_eq!(quantity(3, 0, Some(0), 1), Some(0), "and the one sent back");
    // A negative number must not make the rest of the order unreadable.
    assert_eq!(
        quantity(1, 0, Some(-1), 1),
        None,
        "as Shopify counts what was refunded once it had left"
    );
}

// A refund of money does not always bring units back.
#[test]
fn a_refund_says_whether_units_come_back() {
    let cancelled = of_sample("refunds/create", "refunds_create.json");
    assert_eq!(removals(&cancelled), [("11001", 1, Removal::Cancelled)]);
    let kept = of_sample("refunds/create", "refunds_create_no_restock.json");
    assert_eq!(removals(&kept), [("11001", 1, Removal::NoRestock)]);
    let with = |restock_type: &str| {
        let mut refund = sample_json("shopify", "refunds_create.json");
        refund["refund_line_items"][0]["restock_type"] = restock_type.into();
        said("refunds/create", &refund)
    };
    for restocked in ["return", "legacy_restock"] {
        assert_eq!(removals(&facts(with(restocked))), [("11001", 1, Removal::Returned)]);
    }
    assert_dead(&with("burn"), "\"burn\" is unknown");
    let mut money = sample_json("shopify", "refunds_create.json");
    money["refund_line_items"] = json!([]);
    assert!(matches!(said("refunds/create", &money), ParseResult::Ignored(_)));
}

// A refund is sent alone, and again in every later image of its order. With another id or other units it would be
// booked twice.
#[test]
fn a_refund_is_the_same_by_itself_and_within_its_order() {
    let mut refund = sample_json("shopify", "refunds_create.json");
    // Two rows with the same line and kind, as in a refund of units from two places.
    let row = refund["refund_line_items"][0].clone();
    refund["refund_line_items"].as_array_mut().unwrap().push(row);
    let order = order_with(|order| order["refunds"] = json!([refund]));
    let mut by_itself = facts(said("refunds/create", &refund));
    assert!(matches!(by_itself.pop(), Some(Fact::ReasonOmitted { .. })));
    assert_eq!(removals(&by_itself), [("11001", 2, Removal::Cancelled)]);
    assert_eq!(facts(said("orders/updated", &order))[1..], by_itself);
    let other = order_with(|order| {
        order["refunds"] = json!([refund]);
        order["id"] = 1.into();
    });
    assert_dead(
        &said("orders/updated", &other),
        "a refund of order 5678901234567 stands in order 1",
    );
}

// If a shipment that failed, was cancelled or has not left were counted, units would be taken from stock that are
// still there.
#[test]
fn only_what_was_shipped_has_left() {
    let shipped = facts(said("fulfillments/update", &shipment("success")));
    assert_eq!(removals(&shipped), [("11001", 1, Removal::Fulfilled)]);
    let order = order_with(|order| order["fulfillments"] = json!([shipment("success")]));
    assert_eq!(facts(said("orders/fulfilled", &order))[1..], shipped);
    // A cancelled shipment no longer counts. Its units are owed again, and leave with another shipment.
    let cancelled = facts(said("fulfillments/update", &shipment("cancelled")));
    assert_eq!(removals(&cancelled), [("11001", 0, Removal::Fulfilled)]);
    let id = |facts: &[Fact]| match facts {
        [Fact::Removals { lines, .. }] => lines[0].id.clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!(id(&cancelled), id(&shipped));
    for status in ["error", "failure", "open", "pending"] {
        let alone = said("fulfillments/create", &shipment(status));
        assert!(matches!(alone, ParseResult::Ignored(_)), "{status}: {alone:?}");
        let order = order_with(|order| order["fulfillments"] = json!([shipment(status)]));
        assert_eq!(facts(said("orders/updated", &order)).len(), 1, "{status}");
    }
    assert_dead(&said("fulfillments/create", &shipment("teleported")), "is unknown");
}

// A line without stock would wait for a mapping for ever, so it is left out. But the image must not claim that the
// line was removed, because it may have been tracked when it was sold.
#[test]
fn lines_without_stock_are_left_out_and_not_taken_out() {
    let whole_and_lines = |change: fn(&mut Value)| {
        let order = order_with(|order| {
            let mut second = order["line_items"][0].clone();
            second["id"] = 11002.into();
            change(&mut second);
            order["line_items"].as_array_mut().unwrap().push(second);
        });
        let facts = facts(said("orders/create", &order));
        let [Fact::Image { whole, lines, .. }, Fact::Unplaced { .. }] = &facts[..] else {
            panic!("{facts:?}")
        };
        (*whole, lines.len())
    };
    assert_eq!(whole_and_lines(|_| ()), (true, 2));
    assert_eq!(whole_and_lines(|line| line["gift_card"] = true.into()), (false, 1));
    let unmanaged = |line: &mut Value| line["variant_inventory_management"] = Value::Null;
    assert_eq!(whole_and_lines(unmanaged), (false, 1));
    let custom = |line: &mut Value| {
        line["variant_id"] = Value::Null;
        line.as_object_mut().unwrap().remove("variant_inventory_management");
    };
    assert_eq!(whole_and_lines(custom), (false, 1));
    let left_out = |line: &mut Value| {
        for field in ["variant_id", "variant_inventory_management", "gift_card"] {
            line.as_object_mut().unwrap().remove(field);
        }
    };
    assert_eq!(whole_and_lines(left_out), (true, 2), "a field left out says nothing");
    let test = order_with(|order| order["test"] = true.into());
    assert!(matches!(said("orders/create", &test), ParseResult::Ignored(_)));
}

// A reported quantity is the echo of our own push. If it were recorded as a movement, it would undo the ledger. Ids are
// too large for a float, and a quantity may be negative.
#[test]
fn a_quantity_that_is_shown_moves_nothing() {
    let level = |available: Value| {
        let mut level = sample_json("shopify", "inventory_levels_update.json");
        level["available"] = available;
        said("inventory_levels/update", &level)
    };
    let expected = |quantity| Fact::Shown {
        listing: "gid://shopify/InventoryItem/271878346596884015".into(),
        sku: None,
        location: Some("gid://shopify/Location/24826418".into()),
        quantity,
        version: 1_795_186_801_000,
    };
    assert_eq!(facts(level(17.into())), [expected(17)]);
    assert_eq!(facts(level((-3).into())), [expected(-3)]);
    assert!(matches!(level(Value::Null), ParseResult::Ignored(_)), "not tracked is not none");
    assert_dead(&level(i64::MIN.into()), "out of range");
    assert_dead(&level(1.5.into()), "unexpected shape");
}

// A variant is sold under one id, and its quantity is set under another. Both must be learned.
#[test]
fn a_product_teaches_both_ids_of_a_variant() {
    let facts = of_sample("products/update", "products_update.json");
    let learned = facts.iter().filter_map(|fact| match fact {
        Fact::Listed { listing, sku, .. } => Some((listing.as_str(), sku.as_str())),
        Fact::Catalogue(_) => None,
        other => panic!("{other:?}: a sum over places is no observation of any"),
    });
    let expected = [
        ("gid://shopify/ProductVariant/40001", "TEE-M"),
        ("gid://shopify/InventoryItem/271878346596884015", "TEE-M"),
    ];
    assert!(learned.eq(expected));
}

// A subscription may leave out fields, and a large product has only its first variants. Silence must erase nothing.
#[test]
fn a_product_tells_only_what_its_body_has() {
    let news = |body: Value| -> Vec<_> {
        let news = |fact| if let Fact::Catalogue(news) = fact { Some(news) } else { None };
        facts(said("products/update", &body)).into_iter().filter_map(news).collect()
    };
    let variant = json!({"id": 102, "sku": "MUG-01", "inventory_item_id": 12});
    let bare = news(json!({"id": 2, "variants": [variant]}));
    let [CatalogueFact::Changed(product)] = &bare[..] else { panic!("{bare:?}") };
    let item = &product.items[0];
    assert!(product.is_whole && item.tracking.is_none() && item.description.name.is_none());
    assert!(
        item.spec.ids().eq(["gid://shopify/InventoryItem/12", "gid://shopify/ProductVariant/102"])
    );
    let outdated = CatalogueFact::Outdated { id: "gid://shopify/Product/2".into() };
    assert_eq!(news(json!({"id": 2, "variants": [{"id": 102}]})), std::slice::from_ref(&outdated));
    let cut = news(json!({"id": 2, "variants": [variant], "variant_gids": [{}, {}]}));
    assert!(
        matches!(&cut[..], [CatalogueFact::Changed(part), rest] if !part.is_whole && *rest == outdated)
    );
    assert_dead(&said("products/delete", &json!({"id": 2, "variants": []})), "does not belong");
}

// An edit names lines without SKUs. A guess would move the wrong stock, and ignoring the edit would lose a change by
// the merchant.
#[test]
fn an_edit_asks_for_the_order() {
    let edited = of_sample("orders/edited", "orders_edited.json");
    let version = 1_795_194_070_000;
    assert_eq!(edited, [Fact::Reload { order: "5678901234567".into(), version }]);
    let without = json!({"order_edit": {"order_id": 5}});
    let asked = facts(said("orders/edited", &without));
    assert_eq!(asked, [Fact::Reload { order: "5".into(), version: 0 }]);
}

// The topic is not signed. Someone who has a signed body could send it again under another topic.
#[test]
fn a_body_under_another_topic_says_nothing() {
    let shipped = shipment("success");
    let bodies = SAMPLES.map(|(file, topic)| (topic, sample_json("shopify", file)));
    for (own, mut body) in bodies.into_iter().chain([("fulfillments/create", shipped)]) {
        let family = own.split('/').next().unwrap();
        for topic in TOPICS {
            let is_edit = |topic: &str| topic == "orders/edited";
            if topic.starts_with(family) && is_edit(topic) == is_edit(own) {
                continue;
            }
            let parse_result = said(topic, &body);
            // The bodies of deletions are alike. No object of another kind has their number.
            let are_deletions = own.ends_with("/delete") && topic.ends_with("/delete");
            let harmless = are_deletions
                || matches!(parse_result, ParseResult::Dead(_) | ParseResult::Ignored(_));
            assert!(harmless, "{own} as {topic}: {parse_result:?}");
        }
        // Without the global id, the shape of the body must be enough to tell the topics apart.
        body.as_object_mut().unwrap().remove("admin_graphql_api_id");
        for topic in ["orders/updated", "refunds/create", "fulfillments/create", "orders/edited"] {
            let parse_result = said(topic, &body);
            let is_own = topic.split('/').next() == Some(family);
            assert!(is_own || !matches!(parse_result, ParseResult::Facts(_)), "{own} as {topic}");
        }
    }
}

// A delivery that cannot be applied must be kept for a person to look at. It must neither be dropped nor stop the
// node.
#[test]
fn what_cannot_be_understood_is_kept() {
    let long = order_with(|order| order["line_items"][0]["sku"] = "x".repeat(257).into());
    assert_dead(&said("orders/create", &long), "a SKU is longer than 256 bytes");
    let many = order_with(|order| {
        let line = order["line_items"][0].clone();
        order["line_items"] = vec![line; 1_001].into();
    });
    assert_dead(&said("orders/create", &many), "more than 1000 lines");
    let less = order_with(|order| order["line_items"][0]["quantity"] = (-1).into());
    assert_dead(&said("orders/create", &less), "out of range");
    let timeless = order_with(|order| order["updated_at"] = "yesterday".into());
    assert_dead(&said("orders/create", &timeless), "updated_at: \"yesterday\" is no RFC 3339 time");
    for (topic, body) in [
        ("orders/create", &b"not json"[..]),
        ("orders/create", b"{\"id\": 5}"),
        ("orders/create", b"[]"),
        ("orders/create", b"\xff\xfe"),
        ("refunds/create", b"{\"id\": 5, \"order_id\": 6}"),
        ("orders/unheard_of", b"{}"),
        ("", b"{}"),
    ] {
        let parse_result = delivered(topic, body).understood;
        assert!(matches!(parse_result, ParseResult::Dead(_)), "{topic}: {parse_result:?}");
    }
}

// Retries have the same webhook id. One action of a merchant causes several deliveries with the same event id. If
// that were used as the delivery's id, all but the first would be dropped.
#[test]
fn a_delivery_is_known_by_its_webhook_id() {
    let id = |headers: &[(&str, &str)]| parsed(parse, headers, b"{}").id;
    assert_eq!(id(&[("X-Shopify-Webhook-Id", "a"), ("X-Shopify-Event-Id", "b")]), Some("a".into()));
    assert_eq!(id(&[("Shopify-Webhook-Id", "c"), ("X-Shopify-Webhook-Id", "a")]), Some("c".into()));
    assert_eq!(id(&[("X-Shopify-Event-Id", "b")]), None);
    assert_eq!(id(&[("X-Shopify-Webhook-Id", "with space")]), None);
}

fn any_sample() -> impl Strategy<Value = Value> {
    let bodies = SAMPLES.iter().map(|(file, _)| sample_json("shopify", file));
    let bodies: Vec<Value> = bodies.chain([shipment("success")]).collect();
    prop::sample::select(bodies).prop_flat_map(crate::tests::payloads::spoilt)
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // Bytes from a stranger must neither stop the node nor give facts that the state refuses.
    #[test]
    fn any_bytes_are_survived(topic in prop::sample::select(&TOPICS[..]), body: Vec<u8>) {
        assert_sound(&delivered(topic, &[body, b" ".to_vec()].concat()).understood);
    }

    #[test]
    fn any_spoilt_body_is_survived(topic in prop::sample::select(&TOPICS[..]), body in any_sample()) {
        assert_sound(&said(topic, &body));
    }
}
