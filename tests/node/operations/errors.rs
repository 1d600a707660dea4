//! Promise: a program can handle the API's errors without reading their text.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use testkit::Node;

use crate::support::api::send;
use crate::support::share_node;

fn movement(id: &str, kind: &str, sku: &str, quantity: impl Into<Value>) -> Value {
    let quantity: Value = quantity.into();
    json!({ "id": id, "kind": kind, "sku": sku, "quantity": quantity })
}

// A column number does not say which of a thousand movements is wrong.
async fn an_error_names_its_field_and_its_request(node: &Node) {
    let one = |movement: Value| json!({ "movements": [movement] });
    let mut ids = BTreeSet::new();
    for (path, body, field) in [
        ("/v1/movements", one(movement("a", "sale", "MUG", 1.5)), "movements[0].quantity"),
        ("/v1/movements", one(json!({ "id": "a", "kind": "sale" })), "movements[0].sku"),
        ("/v1/movements", one(json!({ "colour": 1 })), "movements[0].colour"),
        ("/v1/movements", json!({}), "movements"),
        ("/v1/movements?unless_large=3", json!({}), "unless_large"),
        ("/v1/movements?colour=3", json!({}), "colour"),
        // The text of these errors does not show where the name ends.
        ("/v1/movements", one(json!({ "unit cost": 1 })), "movements[0].unit cost"),
        ("/v1/movements?a%22b=3", json!({}), "a\"b"),
        // These requests bypass the router.
        (
            "/v1/topics/jobs/messages",
            json!({ "messages": [{ "body": 1, "delay_s": -1 }] }),
            "messages[0].delay_s",
        ),
        ("/v1/topics/jobs/lease", json!({ "max": 0 }), "max"),
    ] {
        let response = node.send("POST", path, Some(&body)).await.unwrap();
        let problem = response.json();
        assert_eq!(problem["field"], field, "{problem}");
        assert_eq!(problem["request_id"], response.header("request-id"), "{problem}");
        assert!(ids.insert(problem["request_id"].to_string()), "{problem}");
    }
    let response = node.send("PUT", "/v1/channels/new", Some(&json!({}))).await.unwrap();
    assert_eq!(response.json()["field"], "kind");
}

// The status is 200, so only the code tells a program what went wrong.
async fn a_rejected_movement_has_a_code(node: &Node) {
    let stale = json!({ "id": "8", "kind": "adjustment", "sku": "CUP", "count": 1, "as_of": 0 });
    for (sent, expected) in [
        (movement("1", "receipt", "CUP", 10), json!(["applied", null, null])),
        (movement("2", "sale", "CUP", 2), json!(["applied", null, null])),
        (movement("3", "fulfillment", "CUP", 2), json!(["applied", null, null])),
        (movement("3", "fulfilment", "CUP", 2), json!(["duplicate", null, null])),
        (movement("3", "sale", "CUP", 2), json!(["conflict", "id_reused", "id"])),
        (movement("4", "theft", "CUP", 1), json!(["rejected", "invalid", "kind"])),
        (movement("5", "sale", "NONE", 1), json!(["rejected", "unknown_sku", "sku"])),
        (movement("6", "sale", "CUP", 0), json!(["rejected", "invalid", "quantity"])),
        (
            movement("7", "fulfilment", "CUP", 1),
            json!(["rejected", "more_than_committed", "quantity"]),
        ),
        (stale, json!(["rejected", "stale_count", "as_of"])),
    ] {
        let response = send(node, "POST", "/v1/movements", &json!({ "movements": [sent] })).await;
        let result = &response["results"][0];
        assert_eq!(
            json!([result["outcome"], result["code"], result["field"]]),
            expected,
            "{result}"
        );
    }
}

// The schemas allow both, so generated clients send them.
async fn a_whole_float_and_a_null_body_are_accepted(node: &Node) {
    let receipt = json!({ "movements": [movement("float", "receipt", "CAP", 613.0)] });
    send(node, "POST", "/v1/movements", &receipt).await;
    assert_eq!(node.get("/v1/stock/CAP").await["on_hand"], 613);
    let cart = json!({ "sku": "CAP", "quantity": 1, "ttl_s": 600 });
    let held = send(node, "POST", "/v1/reservations", &cart).await;
    let path = format!("/v1/reservations/{}/confirm", held["id"].as_str().unwrap());
    assert_eq!(send(node, "POST", &path, &Value::Null).await["status"], "confirmed");
}

share_node! { requests_of_a_program:
    an_error_names_its_field_and_its_request,
    a_rejected_movement_has_a_code,
    a_whole_float_and_a_null_body_are_accepted,
}
