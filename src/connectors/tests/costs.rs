//! The unit costs in catalogues.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use marketplace::fake::{Fake, FakeRequest, reply_with};
use serde_json::{Value, json};

use super::catalogues::read_all;
use crate::{odoo, shopify, woocommerce};

/// The costs of a Shopify variant, an Odoo product, and a `WooCommerce` product and variation with this amount.
fn parsed(amount: &Value) -> Vec<Option<i64>> {
    let variant = json!({
        "id": "gid://shopify/ProductVariant/1", "product": { "id": "gid://shopify/Product/2" },
        "inventoryItem": { "id": "gid://shopify/InventoryItem/3", "tracked": true, "unitCost": { "amount": amount } },
    });
    let mut products =
        shopify::parser::catalogue::lines(variant.to_string().as_bytes(), true, None).0.products;
    let records =
        json!([{ "id": 1, "write_date": "2026-01-01 00:00:00", "standard_price": amount }])
            .to_string();
    products
        .extend(odoo::parser::catalogue::products(records.as_bytes(), |_| None).unwrap().products);
    let row = |id: u64, parent: u64| {
        let cost = json!({ "values": [{ "defined_value": 1, "effective_value": 1 }], "total_value": amount });
        let body = json!({ "id": id, "parent_id": parent, "manage_stock": true, "cost_of_goods_sold": cost });
        woocommerce::parser::catalogue::row(body.to_string().as_bytes()).unwrap()
    };
    products.push(row(1, 0).with(&[row(2, 1)]));
    products.into_iter().flat_map(|product| product.items).map(|item| item.cost).collect()
}

// A listing that is left out because of its cost would never be synced.
#[test]
fn a_cost_is_parsed_or_ignored() {
    for (amount, cost) in [
        (json!("12.5"), 125_000),
        (json!(7), 70_000),
        (json!(19.99), 199_900),
        (json!("0.00126"), 13),
    ] {
        assert_eq!(parsed(&amount), [Some(cost); 4], "{amount}");
    }
    let ignored = json!([0, "0.0", -1, null, false, "", "12,50", "NaN", "inf", 1e14, [1], {}]);
    for amount in ignored.as_array().unwrap() {
        assert_eq!(parsed(amount), [None; 4], "{amount}");
    }
}

// Odoo refuses a whole call because of one field.
#[tokio::test]
async fn an_odoo_user_who_may_not_read_costs_gets_the_catalogue() {
    let fake = Fake::start(|asked: FakeRequest| async move {
        if String::from_utf8_lossy(&asked.body).contains("standard_price") {
            reply_with(403, r#"{"name":"odoo.exceptions.AccessError"}"#)
        } else {
            reply_with(200, r#"[{"id":1,"default_code":"MUG","write_date":"2026-01-01 00:00:00"}]"#)
        }
    })
    .await;
    let source = super::sources::odoo(&fake);
    let items = read_all(&*source).await;
    assert_eq!((items[0].sku.as_deref(), items[0].cost), (Some("MUG"), None));
}
