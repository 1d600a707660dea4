//! Pushes to `WooCommerce`, eBay and Odoo: applied rows, rejected rows and their errors. A simulated channel that is
//! more lenient than the real one would hide a client's bugs.

use driver::http::Http;
use marketplace::{
    AnswerRate, MoveKind, Outage, ShopFaults, ShopKind, ShopOptions, SimulatedShop, ebay, odoo,
};
use serde_json::{Value, json};

use super::support::options;
use crate::common::{Answered, basic, call, start};

/// One call with the credentials of its kind.
async fn post(sender: &SimulatedShop, path: &str, body: &Value) -> Answered {
    let ShopOptions { kind, api_secret, .. } = sender.options();
    let user = basic(sender);
    let authorization = match kind {
        ShopKind::Ebay => {
            let url = format!("{}/identity/v1/oauth2/token", sender.url());
            let form = "grant_type=refresh_token&refresh_token=simulated-refresh-token";
            let response = call("POST", &url, &[("Authorization", &user)], form).await.unwrap();
            format!("Bearer {}", response.body["access_token"].as_str().unwrap())
        }
        ShopKind::Odoo => format!("Bearer {api_secret}"),
        _ => user,
    };
    let url = format!("{}{path}", sender.url());
    call("POST", &url, &[("Authorization", &authorization)], &body.to_string()).await.unwrap()
}

const PRODUCTS: &str = "/wp-json/wc/v3/products/batch";
const PRICES: &str = "/sell/inventory/v1/bulk_update_price_quantity";
const CREATE: &str = "/json/2/stock.quant/create";
const APPLY: &str = "/json/2/stock.quant/action_apply_inventory";
const QUANTS: &str = "/json/2/stock.quant/search_read";

fn update(rows: &[(u64, i64)]) -> Value {
    let rows = rows.iter();
    let rows =
        rows.map(|(id, units)| json!({"id": id, "manage_stock": true, "stock_quantity": units}));
    json!({"update": rows.collect::<Vec<_>>()})
}

/// A batch applies its valid rows, and responds with 200 even if other rows fail.
#[tokio::test]
async fn a_batch_of_woocommerce_has_errors_of_rows() {
    let unmanaged = [94].into();
    let parents = [(93, 90)].into();
    let sender = start(ShopOptions { unmanaged, parents, ..options(ShopKind::WooCommerce) }).await;
    let response = post(&sender, PRODUCTS, &update(&[(93, 7), (94, 7), (95, 7)])).await;
    assert_eq!(response.status, 200);
    let rows = response.body["update"].as_array().unwrap();
    // A variation is no product.
    assert_eq!(rows[0]["error"]["code"], "woocommerce_rest_product_invalid_id");
    assert_eq!(
        (&rows[1]["manage_stock"], &rows[1]["stock_quantity"]),
        (&json!(false), &Value::Null)
    );
    assert_eq!(rows[2]["error"]["data"]["status"], 400);
    let variations = "/wp-json/wc/v3/products/90/variations/batch";
    let response = post(&sender, variations, &update(&[(93, 7)])).await;
    assert_eq!(response.body["update"][0]["stock_quantity"], 7);
    assert_eq!((sender.available("MUG"), sender.available("TEE")), (Some(7), Some(5)));
    let none = post(&sender, "/wp-json/wc/v3/products/91/variations/batch", &update(&[])).await;
    assert_eq!(none.status, 404);
    let many: Vec<(u64, i64)> = (0..101).map(|id| (id, 1)).collect();
    let refused = post(&sender, PRODUCTS, &update(&many)).await;
    assert_eq!(
        (refused.status, &refused.body["code"]),
        (413, &json!("woocommerce_rest_request_entity_too_large"))
    );
    let url = format!("{}{PRODUCTS}", sender.url());
    assert_eq!(call("POST", &url, &[], "{}").await.unwrap().status, 401);
    let told: Vec<_> =
        sender.pushes().iter().map(|push| (push.from, push.to, push.applied)).collect();
    assert_eq!(told, [(5, 7, false), (10, 7, true)]);
    sender.shutdown().await;
}

/// 25 rows, 207 where one failed, and a listing that shows no more than its offer.
#[tokio::test]
async fn ebay_says_what_became_of_each_row() {
    let sender = start(options(ShopKind::Ebay)).await;
    let row = |sku: &str, units: i64, offer: Option<u64>| {
        let offers: Vec<Value> = offer
            .map(|id| json!({"offerId": id.to_string(), "availableQuantity": units}))
            .into_iter()
            .collect();
        json!({"sku": sku, "shipToLocationAvailability": {"quantity": units}, "offers": offers})
    };
    let set = async |rows: Vec<Value>| post(&sender, PRICES, &json!({"requests": rows})).await;
    let mug = Some(ebay::offer_id(93));
    let response =
        set(vec![row("MUG", 17, mug), row("CAP", 1, None), row("TEE", 9, Some(1))]).await;
    assert_eq!(response.status, 207);
    let codes: Vec<_> =
        (0..3).map(|n| response.body["responses"][n]["statusCode"].clone()).collect();
    assert_eq!(codes, [200, 404, 404]);
    assert_eq!(response.body["responses"][2]["errors"][0]["errorId"], 25_713);
    assert_eq!(set(vec![row("MUG", 30, None)]).await.status, 200);
    assert_eq!(sender.available("MUG"), Some(17), "its offer shows no more");
    let read = json!({"requests": [{"sku": "MUG"}]});
    let read = post(&sender, "/sell/inventory/v1/bulk_get_inventory_item", &read).await;
    let place = "/responses/0/inventoryItem/availability/shipToLocationAvailability/quantity";
    assert_eq!(read.body.pointer(place), Some(&json!(30)));
    assert_eq!(
        set(vec![row("MUG", -1, mug)]).await.body["responses"][0]["errors"][0]["errorId"],
        25_709
    );
    assert_eq!(set(vec![row("MUG", 1, mug); 26]).await.status, 400);
    sender.shutdown().await;
}

/// A count changes nothing until it is applied. It can be applied only if no stock has moved since.
#[tokio::test]
async fn odoo_applies_a_count_or_says_that_something_moved() {
    let sender = start(options(ShopKind::Odoo)).await;
    let context = json!({"inventory_mode": true, "inventory_name": "by hand"});
    let count = async |units: f64| {
        let row =
            json!({"product_id": 93, "location_id": odoo::STOCK, "inventory_quantity": units});
        post(&sender, CREATE, &json!({"vals_list": [row], "context": context})).await
    };
    let apply = async || post(&sender, APPLY, &json!({"ids": [900], "context": context})).await;
    let order = sender.sell(&[("MUG", 2)]).unwrap();
    assert_eq!(count(17.0).await.body, json!([900]));
    assert_eq!(sender.available("MUG"), Some(8), "a count alone changes nothing");
    assert_eq!((apply().await.body, sender.available("MUG")), (Value::Null, Some(15)));
    count(20.0).await;
    let fields = ["inventory_quantity", "inventory_quantity_set", "user_id"];
    let quant = json!({"domain": [["id", "=", 900]], "fields": fields});
    let typed = async || post(&sender, QUANTS, &quant).await.body[0].clone();
    let user = post(&sender, "/json/2/res.users/context_get", &json!({})).await.body["uid"].clone();
    let waits = typed().await;
    assert_eq!(
        (&waits["inventory_quantity"], &waits["inventory_quantity_set"], &waits["user_id"][0]),
        (&json!(20.0), &json!(true), &user)
    );
    sender.ship(order).unwrap();
    let conflict = apply().await;
    assert_eq!(
        (conflict.status, &conflict.body["res_model"]),
        (200, &json!("stock.inventory.conflict"))
    );
    assert_eq!(conflict.body["context"]["default_quant_to_fix_ids"], json!([900]));
    assert_eq!(typed().await["inventory_quantity_set"], true, "it waits for a person");
    let clear = "/json/2/stock.quant/action_clear_inventory_quantity";
    post(&sender, clear, &json!({"ids": [900], "context": context})).await;
    assert_eq!(typed().await["inventory_quantity_set"], false);
    assert_eq!(sender.available("MUG"), Some(15));
    // An adjustment is a move like any other.
    let moves =
        json!({"domain": [["is_inventory", "=", true]], "fields": ["quantity", "reference"]});
    let moves = post(&sender, "/json/2/stock.move/search_read", &moves).await;
    assert_eq!(
        (&moves.body[0]["quantity"], &moves.body[0]["reference"]),
        (&json!(7.0), &json!("by hand"))
    );
    let plain = json!({"vals_list": [{"product_id": 93, "location_id": odoo::STOCK, "inventory_quantity": 1.0}]});
    assert_eq!(post(&sender, CREATE, &plain).await.body["name"], "odoo.exceptions.UserError");
    sender.shutdown().await;
}

/// Received units go on sale once they are counted. A later scrap takes units off sale.
#[tokio::test]
async fn a_count_puts_on_sale_all_that_is_not_promised() {
    let sender = start(options(ShopKind::Odoo)).await;
    sender.shift(MoveKind::Receipt, "MUG", 6).unwrap();
    assert_eq!(sender.available("MUG"), Some(10));
    let context = json!({"inventory_mode": true});
    let row = json!({"product_id": 93, "location_id": odoo::STOCK, "inventory_quantity": 16.0});
    post(&sender, CREATE, &json!({"vals_list": [row], "context": context})).await;
    post(&sender, APPLY, &json!({"ids": [900], "context": context})).await;
    assert_eq!(sender.available("MUG"), Some(16));
    sender.shift(MoveKind::Scrap, "MUG", 2).unwrap();
    assert_eq!(sender.available("MUG"), Some(14));
    let quants =
        json!({"domain": [["product_id", "=", 93]], "fields": ["quantity", "reserved_quantity"]});
    let quants = post(&sender, "/json/2/stock.quant/search_read", &quants).await;
    assert_eq!(
        (&quants.body[0]["quantity"], &quants.body[0]["reserved_quantity"]),
        (&json!(14.0), &json!(0.0))
    );
    sender.shutdown().await;
}

/// A rate limit that is never reached, or faults unlike the real channel's, would test no client.
#[tokio::test]
async fn calls_are_limited_and_lost_on_order() {
    let rate = Some(AnswerRate { per_second: 0, burst: 2 });
    let sender = start(ShopOptions { rate, ..options(ShopKind::WooCommerce) }).await;
    let url = format!("{}{PRODUCTS}", sender.url());
    let status = async || {
        let request = hyper::Request::post(&url).body("".into()).unwrap();
        Http::new().exchange(request).await.map(|response| response.status)
    };
    let statuses = [status().await.unwrap(), status().await.unwrap(), status().await.unwrap()];
    assert_eq!((statuses, sender.stats().throttled), ([401, 401, 429], 1));
    sender.set_outage(Outage::ServerError(502));
    assert_eq!(status().await.unwrap(), 502);
    sender.set_outage(Outage::DropAfterApply);
    assert!(status().await.is_err());
    sender.shutdown().await;

    let sender = start(options(ShopKind::WooCommerce)).await;
    sender.set_faults(ShopFaults { push_answer_lost: 1.0, ..ShopFaults::default() });
    let user = basic(&sender);
    let url = format!("{}{PRODUCTS}", sender.url());
    let body = update(&[(93, 7)]).to_string();
    assert!(call("POST", &url, &[("Authorization", &user)], &body).await.is_err());
    assert_eq!((sender.available("MUG"), sender.stats().call_faults), (Some(7), 1));
    sender.shutdown().await;
}

/// After a raise is rejected, the listing must still accept other quantities.
#[tokio::test]
async fn ebay_refuses_only_a_raise_above_the_selling_limit() {
    let ebay = ebay::EbayOptions { selling_limit: Some(8), ..Default::default() };
    let sender = start(ShopOptions { ebay, ..options(ShopKind::Ebay) }).await;
    let set = async |units: i64| {
        let offers =
            [json!({"offerId": ebay::offer_id(93).to_string(), "availableQuantity": units})];
        let row = json!({"sku": "MUG", "shipToLocationAvailability": {"quantity": units}, "offers": offers});
        let response = post(&sender, PRICES, &json!({"requests": [row]})).await;
        (response.body["responses"][0]["errors"][0]["errorId"].as_i64(), sender.available("MUG"))
    };
    assert_eq!(set(11).await, (Some(25_026), Some(10)));
    assert_eq!(
        [set(9).await, set(0).await, set(8).await],
        [9, 0, 8].map(|units| (None, Some(units)))
    );
    sender.shutdown().await;
}
