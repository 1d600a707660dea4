//! Promise: a stripped body names no buyer, and still says what was ordered.

use parsing::personal::strip;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::common::{parsed, woo};

// Each `4711` is personal, and each `KEPT` is not.
#[test]
fn buyers_are_masked_in_each_dialect() {
    let bodies = [
        r#"{"contact_email":"4711","customer":{"id":4711,"default_address":{"name":"4711"}},"name":"KEPT",
            "browser_ip":"4711","note":"4711","order_status_url":"4711","fulfillments":[{"destination":{"name":"4711"}}],
            "note_attributes":[{"name":"For","value":"Ann 4711"},{"name":"Order ID","value":"KEPT-1"}],
            "line_items":[{"properties":[{"name":"Text","value":"4711"}],"sku":"KEPT@1.5"}]}"#,
        r#"{"billing":{"city":"4711"},"shipping":{"state":"4711"},"customer_ip_address":"4711","meta_data":[
            {"key":"_billing_vat","value":"DE4711"},{"key":"a","value":{"name":"4711"}},{"key":"KEPT"}],"status":"KEPT"}"#,
        r#"{"Summary":{"DestinationPostalCode":"4711"},"recipient":{"name":"4711"},"orderId":"KEPT"}"#,
        r#"{"buyer":{"username":"4711"},"shipTo":{"fullName":"4711"},"variationAspects":[{"name":"Size","value":"KEPT"}]}"#,
        r#"{"customerEmailId":"4711","shippingInfo":{"postalAddress":{"name":"4711"}},"customerOrderId":"KEPT"}"#,
        r#"{"partner_id":[4711,"Ann 4711"],"client_order_ref":"KEPT","x":"a4711@example.org"}"#,
        r#"Warning: <b>x</b> {"title":"5" pot","phone":"4711","sku":"KEPT","address":{"line":"4711"#,
        r#"<Order><Buyer id="4711"><Name>4711</Name></Buyer><Phone n="4711"/><SKU>KEPT</SKU></Order>"#,
        "first_name=4711&sku=KEPT&billing%5Bcity%5D=4711",
        "KEPT for a4711@example.org",
        "KEPT\0 and more than thirty-two bytes: 4711",
    ];
    let wrapped = bodies.iter().filter(|body| body.starts_with('{'));
    let wrapped = wrapped.map(|body| json!({ "Message": body }).to_string());
    for body in wrapped.chain(bodies.map(String::from)) {
        let stripped = String::from_utf8(strip(body.as_bytes())).unwrap();
        assert!(!stripped.contains("4711"), "{stripped}");
        assert_eq!(stripped.matches("KEPT").count(), body.matches("KEPT").count(), "{stripped}");
        let is_json = |text: &str| serde_json::from_str::<Value>(text).is_ok();
        assert_eq!(is_json(&stripped), is_json(&body), "{stripped}");
        assert_eq!(strip(stripped.as_bytes()), stripped.as_bytes());
    }
}

// Custom fields hold free text, but also restocked units, bundles and the numbers of copied orders.
#[test]
fn recorded_orders_keep_their_custom_fields() {
    let recorded = include_str!("../woocommerce/parser/tests/recorded/woocommerce-11.json");
    for mut sent in serde_json::from_str::<Vec<Value>>(recorded).unwrap() {
        sent["body"]["meta_data"] = json!([
            { "key": "_etsy_order", "value": 1_234 },
            { "key": "note", "value": "Amazon 123-1234567-1234567" },
        ]);
        let bundle = json!({ "id": 9_999, "quantity": 1, "meta_data": [{ "key": "_mnm_config", "value": ["a"] }] });
        sent["body"]["line_items"].as_array_mut().unwrap().push(bundle);
        let body = sent["body"].to_string().into_bytes();
        let read = |body: &[u8]| parsed(woo, &[("x-wc-webhook-topic", "order.updated")], body);
        assert_eq!(read(&strip(&body)), read(&body), "{}", sent["what"]);
    }
}

proptest! {
    // A body that grew could exceed the size of a log entry.
    #[test]
    fn no_body_grows(body in r#"([{}\[\]",:\\<>/=& 1é]|mail|a@b\.c|</|"mail":){0,30}"#) {
        prop_assert!(strip(body.as_bytes()).len() <= body.len());
    }
}
