//! Quantities by the seller's locations, which Amazon calls supply sources.

use super::*;

/// What is set at one location must leave the others as they are. A quantity without a location beside them would be sold too.
#[tokio::test]
async fn each_supply_source_has_its_own_quantity() {
    let fake = amazon(|what, asked| {
        if what.starts_with("PATCH") {
            return reply_with(200, r#"{"sku":"MUG","status":"ACCEPTED","submissionId":"f1"}"#);
        }
        assert!(!asked.target.contains("identifiers"), "one listing is asked for once");
        let of = |code: &str, quantity: i64| json!({ "fulfillmentChannelCode": code, "quantity": quantity });
        let item = json!({
            "sku": "MUG", "productTypes": [{ "productType": "CUP" }],
            "fulfillmentAvailability": [of("DEFAULT", 0), of("source-1", 4), of("source-2", 6)],
        });
        reply_with(200, item.to_string())
    })
    .await;
    let at = |source: &str, from| {
        let mut row = row("MUG", 9);
        row.place.location = source.into();
        QuantityRow { from, ..row }
    };
    let client = client(&fake);
    let places = ["source-1", "source-2", "source-3"].map(|source| at(source, 0).place);
    assert_eq!(client.read(&places).await.unwrap().value, [Some(4), Some(6), Some(0)]);
    let set = client.set(&[at("source-2", 5)], "").await.unwrap().value;
    assert_eq!(set, [RowOutcome::AcceptedInstead { read: 6, quantity: 9 }]);
    let asked = fake.asked();
    let patches: Vec<Value> =
        asked.iter().filter(|asked| asked.method == "PATCH").map(FakeRequest::json).collect();
    let expected = json!([
        { "fulfillment_channel_code": "source-2", "quantity": 9 },
        { "fulfillment_channel_code": "DEFAULT", "quantity": 0 },
    ]);
    assert_eq!(patches.len(), 1);
    assert_eq!(patches[0]["patches"][0]["value"], expected);
}
