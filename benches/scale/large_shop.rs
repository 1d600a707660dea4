//! A `WooCommerce` shop that is only a table of quantities. The simulated one searches all its items at each call.

use marketplace::fake::{Fake, FakeRequest, reply_with};
use serde_json::{Value, json};
use testkit::SECRET;
use tokio::sync::watch;

/// The quantities of the shop. Product `n + 1` has the SKU `n`.
pub(crate) type Quantities = watch::Sender<Vec<i64>>;

const PAGE: usize = 100;
/// The start of a channel's table, without a rate limit and without work that repeats.
pub(crate) const QUIET_CHANNEL: &str = "[[channel]]\nrate = { per_second = 1000, burst = 1000 }\n\
                                        poll = { every = \"1h\", products = \"0s\", audit = \"0s\" }\n";

pub(crate) fn sku(n: impl std::fmt::Display) -> String {
    format!("SKU-{n:07}")
}

/// Starts a shop, and returns it with its table for the config.
pub(crate) async fn start(name: &str, quantities: Quantities) -> (Fake, String) {
    let shop = Fake::start(move |request| {
        let body = respond(&quantities, &request).unwrap_or_else(|| json!([]));
        std::future::ready(reply_with(200, body.to_string()))
    })
    .await;
    let table = format!(
        "{QUIET_CHANNEL}name = \"{name}\"\nkind = \"woocommerce\"\nsecrets = [\"{SECRET}\"]\n\
         api = {{ base_url = \"{}\", consumer_key = \"ck_of_the_bench\", consumer_secret = \"{SECRET}\" }}\n",
        shop.url
    );
    (shop, table)
}

/// The response of a shop with simple products and no orders.
fn respond(quantities: &Quantities, request: &FakeRequest) -> Option<Value> {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let parameter =
        |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let product = |id: usize| {
        let units = *quantities.borrow().get(id - 1)?;
        Some(json!({
            "id": id, "type": "simple", "status": "publish", "sku": sku(id - 1), "manage_stock": true,
            "name": format!("T-shirt of organic cotton, design {id}"), "stock_quantity": units, "backorders": "no",
            "images": [{ "src": format!("https://shop.example/uploads/{id}.jpg") }],
            "date_modified_gmt": "2026-01-01T00:00:00",
        }))
    };
    let set = |row: &Value| {
        let (id, units) =
            (usize::try_from(row["id"].as_u64()?).ok()?, row["stock_quantity"].as_i64()?);
        quantities.send_modify(|all| all[id - 1] = units);
        product(id)
    };
    match (path.strip_prefix("/wp-json/wc/v3/products")?, parameter("include")) {
        ("/batch", _) => Some(
            json!({ "update": request.json()["update"].as_array()?.iter().map(set).collect::<Value>() }),
        ),
        ("", Some(ids)) => {
            ids.replace("%2C", ",").split(',').map(|id| product(id.parse().ok()?)).collect()
        }
        ("", None) => {
            let offset: usize = parameter("offset")?.parse().ok()?;
            Some((offset + 1..=offset + PAGE).filter_map(product).collect())
        }
        (id, _) => product(id.strip_prefix('/')?.parse().ok()?),
    }
}
