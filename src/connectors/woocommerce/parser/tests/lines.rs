//! Promise: an order of `WooCommerce` counts even if an extension or an older version of the API writes its lines
//! differently.

use parsing::ParseResult;
use serde_json::{Value, json};
use types::fact::Fact;
use types::order::LineImage;

use crate::tests::common::{parsed, woo as parse};
use crate::tests::payloads::{assert_dead, facts, sample_json};

fn said(topic: &str, body: &Value) -> ParseResult {
    parsed(parse, &[("x-wc-webhook-topic", topic)], body.to_string().as_bytes()).understood
}

fn lines(parse_result: ParseResult) -> Vec<LineImage> {
    match &facts(parse_result)[..] {
        [Fact::Image { whole: true, lines, .. }] => lines.clone(),
        other => panic!("{other:?}"),
    }
}

/// The sample order with these lines.
fn order_of(lines: &Value) -> Value {
    let mut order = sample_json("woocommerce", "order.created.json");
    order["line_items"] = lines.clone();
    order
}

// Some plugins write quantities as floats, or sell by length or weight. If such an order became a dead letter, its
// other lines would stay on sale elsewhere. If a part of a unit counted as 0, it would be sold again and again.
#[test]
fn a_part_of_a_unit_is_taken_as_a_whole_one() {
    let with = |quantity: Value| {
        let mut order = sample_json("woocommerce", "order.created.json");
        order["line_items"][0]["quantity"] = quantity;
        said("order.updated", &order)
    };
    for two in [json!(2), json!(2.0), json!("2"), json!("2.00")] {
        assert_eq!(lines(with(two))[0].quantity, 2);
    }
    for part in [json!(1.5), json!("1.5"), json!(1.000_001)] {
        assert_eq!(lines(with(part))[0].quantity, 2);
    }
    assert_eq!(lines(with(json!(2.000_000_000_000_000_4)))[0].quantity, 2);
    for bad in [
        json!(-1),
        json!(-0.5),
        json!(1e30),
        json!(2_000_000_000),
        json!(""),
        json!("1."),
        json!("1.x"),
    ] {
        assert_dead(&with(bad), "quantity");
    }
}

// An order as WooCommerce 11.0 sends it if a snippet allows fractions (`woocommerce_stock_amount` is `floatval`): two
// mugs, and one and a half metres of rope. The rope that comes back must not be more than was taken.
#[test]
fn a_line_by_the_metre_spoils_no_other() {
    let line = |id: u64, sku: &str, quantity: Value, back: &str| {
        json!({"id": id, "product_id": id, "variation_id": 0, "quantity": quantity, "sku": sku,
            "meta_data": [{"key": "_reduced_stock", "value": quantity.to_string()},
                {"key": "_restock_refunded_items", "value": back}]})
    };
    let counts = |back: &str| {
        let (mugs, rope) = (line(191, "MUG", json!(2), "0"), line(192, "ROPE", json!(1.5), back));
        let lines = lines(said("order.created", &order_of(&json!([mugs, rope]))));
        lines.iter().map(|line| (line.quantity, line.returned)).collect::<Vec<_>>()
    };
    assert_eq!(counts("0"), [(2, 0), (2, 0)]);
    assert_eq!(counts("0.5"), [(2, 0), (2, 0)]);
    assert_eq!(counts("1.2"), [(2, 0), (2, 1)]);
    assert_eq!(counts("1.5"), [(2, 0), (2, 2)]);
}

// An order lists a bundle and its parts. Counted both, a SKU that is a kit here takes its parts off the shelf twice, and
// any other is missing for ever. Each extension marks the bundle's line in its own way: Product Bundles as in its REST API
// reference, the others as their code writes it.
#[test]
fn of_a_bundle_its_parts_count() {
    let line = |id: u64, sku: &str, more: &Value| {
        let mut line = json!({"id": id, "product_id": id, "quantity": 1, "sku": sku});
        line.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        line
    };
    let meta =
        |key: &str, value: Value| json!({"meta_data": [{"id": 9, "key": key, "value": value}]});
    for (bundle, part) in [
        (json!({"bundled_items": [2, 3]}), json!({"bundled_by": 1, "bundled_items": []})),
        (meta("_bundled_items", json!(["a1", "b2"])), meta("_bundled_by", json!("c3"))),
        (meta("_composite_children", json!(["a1"])), meta("_composite_parent", json!("c3"))),
        (meta("_mnm_config", json!({"12": {"quantity": 1}})), meta("_mnm_container", json!("c3"))),
        (meta("_woosb_ids", json!("12/aaaa/1,20/bbbb/1")), meta("_woosb_parent_id", json!("30"))),
        (meta("_wooco_ids", json!("12/1/x,20/1/y")), meta("_wooco_parent_id", json!("30"))),
        (meta("_asnp_wepb_items", json!("[{}]")), meta("_asnp_wepb_parent_id", json!("30"))),
        (meta("_cartstamp", json!({"1": {}})), meta("_bundled_by", json!("c3"))),
    ] {
        let order = order_of(&json!([
            line(1, "GIFT-BOX", &bundle),
            line(2, "MUG", &part),
            line(3, "TEE", &part),
            line(4, "CAP", &json!({"bundled_items": []})),
        ]));
        let lines = lines(said("order.created", &order));
        let skus: Vec<_> = lines.iter().filter_map(|line| line.sku.as_deref()).collect();
        assert_eq!(skus, ["MUG", "TEE", "CAP"], "{bundle}");
    }
}

// WPC Product Bundles says that a bundle manages its stock, and shows how often its parts suffice. Nobody counts the bundle,
// so its SKU would need a count for ever.
#[test]
fn a_bundle_shows_no_stock_of_its_own() {
    for kind in
        ["bundle", "composite", "mix-and-match", "woosb", "easy_product_bundle", "yith_bundle"]
    {
        let mut product = sample_json("woocommerce", "product.updated.json");
        product["type"] = kind.into();
        let parse_result = said("product.updated", &product);
        assert!(matches!(parse_result, ParseResult::Ignored(_)), "{kind}: {parse_result:?}");
    }
}

// WooCommerce still offers webhooks of version 1. Their orders do not say what was put back into stock, so each would
// be a dead letter, or a return would be lost. Their time of change is in UTC, as WooCommerce 11.0 sends it from a
// site in New York.
#[test]
fn an_order_of_version_1_is_fetched() {
    let order = json!({"id": 166, "status": "processing", "date_created": "2026-11-20T15:00:01",
        "date_modified": "2026-11-20T15:00:02", "date_paid": "2026-11-20T10:00:02",
        "line_items": [{"id": 209, "sku": "MUG", "product_id": 66, "quantity": 1, "meta": []}]});
    let reload = Fact::Reload { order: "166".into(), version: 1_795_186_802_000 };
    assert_eq!(facts(said("order.created", &order)), [reload]);
    let product = json!({"id": 66, "sku": "MUG", "date_modified": "2026-11-20T15:00:02",
        "manage_stock": true, "stock_quantity": 5, "in_stock": true});
    assert_dead(&said("product.updated", &product), "Integration v3");
}

// `S&amp;P` became a SKU of its own, beside the `S&P` of files and other shops.
#[test]
fn entities_are_decoded() {
    for (stored, shown) in [
        ("S&amp;P", "S&P"),
        ("x &lt; y&#039;s &#x2013;", "x < y's –"),
        ("R&D; &amp;lt; &#0;", "R&D; &lt; &#0;"),
    ] {
        let order = order_of(&json!([{ "id": 1, "product_id": 7, "quantity": 1, "sku": stored }]));
        assert_eq!(lines(said("order.updated", &order))[0].sku.as_deref(), Some(shown));
        let mut product = sample_json("woocommerce", "product.created.json");
        (product["sku"], product["name"]) = (json!(stored), json!(stored));
        let facts = format!("{:?}", facts(said("product.updated", &product)));
        assert!(
            !facts.contains(stored) && facts.contains(&format!("name: Some({shown:?})")),
            "{facts}"
        );
    }
}

// The shop restocks neither a failed order nor one in the trash. Its quantity would then pass for a hidden edit.
#[test]
fn only_a_cancellation_counts_as_a_restock() {
    for status in ["cancelled", "failed", "trash", "processing"] {
        let mut order =
            order_of(&json!([{ "id": 1, "product_id": 7, "quantity": 1, "sku": "MUG" }]));
        order["status"] = json!(status);
        let facts = facts(said("order.updated", &order));
        let Fact::Image { traits: Some(traits), .. } = &facts[0] else { panic!("{facts:?}") };
        assert_eq!(traits.is_restocked, status == "cancelled", "{status}");
    }
}

#[test]
fn a_restock_is_unshipped_unless_the_order_was_completed() {
    let restocked = json!([{"key": "_restock_refunded_items", "value": "2"}]);
    let items = json!([{"id": 1, "product_id": 7, "quantity": 2, "meta_data": restocked}]);
    for (status, completed, expected) in [
        ("processing", None, true),
        ("refunded", None, true),
        ("completed", None, false),
        ("refunded", Some("2026-11-20T15:00:00"), false),
    ] {
        let mut order = order_of(&items);
        (order["status"], order["date_completed_gmt"]) = (json!(status), json!(completed));
        let facts = facts(said("order.updated", &order));
        let Fact::Image { traits: Some(traits), .. } = &facts[0] else { panic!("{facts:?}") };
        assert_eq!(traits.has_unshipped_returns, expected, "{status}, {completed:?}");
    }
}

// The order editor stores a line before it takes the stock. A shipped or restocked line must not wait for that.
#[test]
fn an_open_line_without_reduced_stock_is_undeducted() {
    let line = |id: u64, key: &str| json!({"id": id, "product_id": id, "quantity": 2, "meta_data": [{"key": key, "value": "2"}]});
    let items = [line(1, "_reduced_stock"), line(2, "size"), line(3, "_restock_refunded_items")];
    for (status, expected) in
        [("on-hold", "2"), ("processing", "2"), ("completed", ""), ("cancelled", "")]
    {
        let mut order = order_of(&json!(items));
        order["status"] = json!(status);
        let facts = facts(said("order.updated", &order));
        let Fact::Image { traits: Some(traits), .. } = &facts[0] else { panic!("{facts:?}") };
        assert_eq!(traits.undeducted.join(" "), expected, "{status}");
    }
}
