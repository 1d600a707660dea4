//! The simulated Odoo and `WooCommerce` answer as the real ones did.
//!
//! `recorded/` holds what Odoo 16.0, 18.0 and 19.0 and `WooCommerce` 11.0.1 (`WordPress` 7.0.4) sent and answered while a node
//! counted, sold and read there. Fields that no node reads are left out. Each call of Odoo is made again here, after the
//! same job. Then each field must be there, and have a form that the real one has too: a time, a float, an id with its
//! name, or `false` for nothing.

use std::collections::BTreeSet;

use marketplace::{MoveKind, ShopItem, ShopKind, ShopOptions, SimulatedShop, odoo};
use serde_json::{Value, json};

use super::forms::{forms, strange};
use super::support::{options, subscribed};
use crate::common::{basic, call, soon, start};

/// A database with the products, the stock and the order of the recorded one.
struct Replayed {
    shop: SimulatedShop,
    order: u64,
    lines: Value,
    /// The quants that the last count made or changed.
    counted: Value,
}

impl Replayed {
    async fn start(version: u16) -> Self {
        let item = |sku: &str, listing, units| ShopItem { sku: sku.to_owned(), listing, units };
        let items = vec![item("MUG-01", 1, 10), item("TEE-M", 2, 10), item("EGG-DZ", 3, 10)];
        let options = ShopOptions { odoo_version: version, items, ..options(ShopKind::Odoo) };
        let shop = start(options).await;
        Self { shop, order: 0, lines: json!([]), counted: json!([]) }
    }

    /// Replaces the ids of the recorded database: those of the order, its lines, the stock location and the quants.
    fn with_own_ids(&self, mut asked: Value) -> Value {
        let list = |asked: &mut Value| {
            for row in asked.as_array_mut().into_iter().flatten() {
                if let Some(location) = row.get_mut("location_id") {
                    *location = json!(odoo::STOCK);
                }
                let own = match row.get(0).and_then(Value::as_str) {
                    Some("order_id") => json!([self.order]),
                    Some("sale_line_id") => self.lines.clone(),
                    Some("location_id") => json!([odoo::STOCK]),
                    _ => continue,
                };
                row[2] = own;
            }
        };
        for name in ["domain", "vals_list", "first"] {
            if let Some(rows) = asked.get_mut(name) {
                list(rows);
            }
        }
        if asked["method"] == "action_apply_inventory" {
            asked["first"] = self.counted.clone();
        }
        if let Some(ids) = asked.get_mut("ids") {
            *ids = self.counted.clone();
        }
        asked
    }

    async fn post(&self, path: &str, body: &Value) -> Value {
        let key = format!("bearer {}", self.shop.options().api_secret);
        let url = format!("{}{path}", self.shop.url());
        call("POST", &url, &[("Authorization", &key)], &body.to_string()).await.unwrap().body
    }

    /// Makes a recorded call of JSON-RPC. The answer has the name of an error only.
    async fn rpc(&self, asked: &Value) -> Value {
        let options = self.shop.options();
        let or = |name: &str, own: &str| asked[name].as_str().unwrap_or(own).to_owned();
        let (database, key) = (or("database", &options.name), or("key", &options.api_secret));
        let (service, method, args) = match asked["service"].as_str() {
            Some("version") => ("common", "version", json!([])),
            Some(method) => ("common", method, json!([database, options.api_id, key, {}])),
            None => {
                let login = json!([options.name, options.api_id, options.api_secret, {}]);
                let login = json!({ "service": "common", "method": "authenticate", "args": login });
                let user = &self.post("/jsonrpc", &json!({ "params": login })).await["result"];
                let own = self.with_own_ids(asked.clone());
                let (model, method) = (&own["model"], &own["method"]);
                let args =
                    json!([database, user, key, model, method, [own["first"]], own["named"]]);
                ("object", "execute_kw", args)
            }
        };
        let params = json!({ "service": service, "method": method, "args": args });
        let response = self.post("/jsonrpc", &json!({ "id": 1, "params": params })).await;
        let mut said = json!({});
        if let Some(result) = response.get("result") {
            said["result"] = result.clone();
        }
        if let Some(name) = response.pointer("/error/data/name") {
            said["error"] = name.clone();
        }
        said
    }

    /// The customer's order comes after the first count, as it did there.
    fn sell(&mut self) {
        let lines = [("MUG-01", 5), ("TEE-M", 24), ("EGG-DZ", 1)];
        self.order = self.shop.sell(&lines).unwrap();
    }
}

fn recorded(text: &str) -> Vec<Value> {
    serde_json::from_str(text).unwrap()
}

async fn replay(version: u16, exchanges: Vec<Value>) {
    let mut database = Replayed::start(version).await;
    let mut wrong = Vec::new();
    for exchange in exchanges {
        let what = exchange["what"].as_str().unwrap();
        if what.starts_with("sale.order-") {
            database.sell();
        }
        if what == "conflict-2-apply" {
            database.shop.shift(MoveKind::Receipt, "MUG-01", 1).unwrap();
        }
        let said = if version < 19 {
            database.rpc(&exchange).await
        } else {
            let (model, method) = (&exchange["model"], &exchange["method"]);
            let path = format!("/json/2/{}/{}", model.as_str().unwrap(), method.as_str().unwrap());
            let named = database.with_own_ids(exchange["named"].clone());
            json!({ "result": database.post(&path, &named).await })
        };
        let (simulated, real) = (forms([&said]), forms([&exchange["answer"]]));
        let stem = |path: &str| path.trim_end_matches("[]").to_owned();
        let there: BTreeSet<_> = simulated.keys().map(|path| stem(path)).collect();
        let missing = real.keys().filter(|path| !there.contains(&stem(path)));
        wrong.extend(missing.map(|path| format!("{what}: {path} is missing")));
        wrong.extend(strange(&simulated, &real).into_iter().map(|how| format!("{what}: {how}")));
        if exchange["answer"].get("error").is_some() {
            assert_eq!(said["error"], exchange["answer"]["error"], "{what}");
        }
        if exchange["method"] == "create" && said["result"].is_array() {
            database.counted = said["result"].clone();
        }
        if what.starts_with("sale.order-") {
            database.lines = said["result"][0]["order_line"].clone();
        }
    }
    assert!(wrong.is_empty(), "Odoo {version}:\n{}", wrong.join("\n"));
}

// A node that works with a wrong Odoo here fails at the merchant's.
#[tokio::test]
async fn odoo_16_answers_as_recorded() {
    replay(16, recorded(include_str!("recorded/odoo-16.json"))).await;
}

#[tokio::test]
async fn odoo_18_answers_as_recorded() {
    replay(18, recorded(include_str!("recorded/odoo-18.json"))).await;
}

#[tokio::test]
async fn odoo_19_answers_as_recorded() {
    replay(19, recorded(include_str!("recorded/odoo-19.json"))).await;
}

// The simulated shop leaves out most fields of a real one, but must not invent any.
#[tokio::test]
async fn woocommerce_tells_what_the_real_one_tells() {
    let real: Value = serde_json::from_str(include_str!("recorded/woocommerce-11.json")).unwrap();
    let real = |name: &str| forms(real[name].as_array().unwrap());
    let (shop, receiver) = subscribed(options(ShopKind::WooCommerce)).await;
    let shipped = shop.sell(&[("MUG", 2), ("TEE", 1)]).unwrap();
    let cancelled = shop.sell(&[("MUG", 1)]).unwrap();
    soon(shop.drained()).await;
    shop.ship(shipped).unwrap();
    shop.cancel(cancelled).unwrap();
    soon(shop.drained()).await;
    let webhooks = receiver.seen().into_iter();
    let orders = webhooks.filter(|seen| seen.headers.contains_key("x-wc-webhook-topic"));
    let orders: Vec<Value> = orders.map(|seen| seen.json()).collect();
    assert_eq!(orders.len(), 4);
    assert_eq!(strange(&forms(&orders), &real("orders")), Vec::<String>::new());

    let user = basic(&shop);
    let url = format!("{}/wp-json/wc/v3/products", shop.url());
    let headers = [("Authorization", user.as_str())];
    let shown = call("GET", &format!("{url}?include=93"), &headers, "").await.unwrap().body;
    let update = json!({ "update": [{ "id": 93, "manage_stock": true, "stock_quantity": 0 }] });
    let set = call("POST", &format!("{url}/batch"), &headers, &update.to_string()).await.unwrap();
    assert_eq!(set.body["update"][0]["stock_quantity"], 0);
    let products = [&shown[0], &set.body["update"][0]];
    assert_eq!(strange(&forms(products), &real("products")), Vec::<String>::new());
}
