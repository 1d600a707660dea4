//! The simulated Shopify, Amazon, eBay and Walmart send and answer what their documentation describes.
//!
//! Nothing of these services was recorded. `deploy/examples/` holds examples that were written after their published schemas, and
//! each file names its source. Each field of an example must be there, in the same form.

use base64::{Engine, engine::general_purpose::STANDARD};
use hyper::{Request, http::request::Builder};
use marketplace::{
    SaleWay, ShopItem, ShopKind, ShopOptions, VirtualShop, shopify::sign::WebhookTopic,
};
use serde_json::Value;

use super::forms::{forms, strange};

const NOW: i64 = 1_795_186_800_000;

fn ask(shop: &mut VirtualShop, request: Builder, body: String) -> Value {
    serde_json::from_slice(&shop.answer(request.body(body.into()).unwrap(), NOW)).unwrap()
}

/// Gets an access token. Returns the header that carries it.
fn sign_in(shop: &mut VirtualShop, options: &ShopOptions) -> (&'static str, String) {
    let ShopOptions { api_id, api_secret, refresh_token, secret, .. } = options;
    let (path, header, scheme, grant, secret) = match options.kind {
        ShopKind::Shopify => (
            "/admin/oauth/access_token",
            "x-shopify-access-token",
            "",
            "client_credentials",
            secret,
        ),
        ShopKind::Amazon => {
            ("/auth/o2/token", "x-amz-access-token", "", "refresh_token", api_secret)
        }
        ShopKind::Ebay => {
            ("/identity/v1/oauth2/token", "authorization", "Bearer ", "refresh_token", api_secret)
        }
        _ => ("/v3/token", "wm_sec.access_token", "", "client_credentials", api_secret),
    };
    let user = format!("Basic {}", STANDARD.encode(format!("{api_id}:{secret}")));
    let form = format!(
        "grant_type={grant}&client_id={api_id}&client_secret={secret}&refresh_token={refresh_token}"
    );
    let request = Request::post(path).header("content-type", "application/x-www-form-urlencoded");
    let response = ask(shop, request.header("authorization", user), form);
    (header, format!("{scheme}{}", response["access_token"].as_str().unwrap()))
}

/// Sells two units, makes the calls of the examples, and refunds one unit.
fn follows(kind: ShopKind, examples: &str) {
    let examples: Value = serde_json::from_str(examples).unwrap();
    let item = |sku: &str, listing| ShopItem { sku: sku.to_owned(), listing, units: 19 };
    let mut options = ShopOptions::new("north", kind);
    options.items =
        vec![item("TEE-M", 271_878_346_596_884_015), item("MUG", 271_878_346_596_884_020)];
    options.topics = WebhookTopic::ALL.into();
    options.amazon.seller_id = "A0EXAMPLESELLER".into();
    let mut shop = VirtualShop::new(&options).unwrap();
    let (order, placed) = shop.book.place(&[(0, 2)], SaleWay::Online, NOW).unwrap();
    let mut webhooks = shop.webhooks(placed, NOW);
    let mut wrong = Vec::new();
    let mut compare = |what: &str, example: &Value, simulated: &Value| {
        let fields = strange(&forms([example]), &forms([simulated]));
        wrong.extend(fields.into_iter().map(|how| format!("{what}: {how}")));
    };
    let (header, token) = sign_in(&mut shop, &options);
    for call in examples["calls"].as_array().unwrap() {
        let [method, path] = ["method", "path"].map(|name| call[name].as_str().unwrap());
        let request = Request::builder().method(method).uri(path).header(header, &token);
        let request = request.header("wm_qos.correlation_id", "1").header("wm_svc.name", "test");
        compare(path, &call["answer"], &ask(&mut shop, request, call["body"].to_string()));
    }
    let refunded = shop.book.reduce(order, "TEE-M", 1, true, NOW).unwrap();
    webhooks.extend(shop.webhooks(refunded, NOW));
    for (topic, example) in examples["webhooks"].as_object().unwrap() {
        let webhook = webhooks.iter().find(|webhook| webhook.topic == topic).unwrap();
        let body: Value = serde_json::from_slice(&shop.body(webhook, NOW)).unwrap();
        // Amazon's EventBridge wraps some notifications.
        compare(topic, example, body.get("detail").unwrap_or(&body));
    }
    assert!(wrong.is_empty(), "in the examples of {kind:?},\n{}", wrong.join("\n"));
}

// If a dialect and the node's parser shared a wrong shape, all other tests would pass.
#[test]
fn shopify_follows_its_examples() {
    follows(ShopKind::Shopify, include_str!("examples/shopify.json"));
}

#[test]
fn amazon_follows_its_examples() {
    follows(ShopKind::Amazon, include_str!("examples/amazon.json"));
}

#[test]
fn ebay_follows_its_examples() {
    follows(ShopKind::Ebay, include_str!("examples/ebay.json"));
}

#[test]
fn walmart_follows_its_examples() {
    follows(ShopKind::Walmart, include_str!("examples/walmart.json"));
}
