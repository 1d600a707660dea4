//! Odoo 15 to 18: the same warehouse by JSON-RPC, with the names of the time.

use marketplace::{ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};

use super::support::options;
use crate::common::{self, call};

async fn start(version: u16) -> SimulatedShop {
    let options = ShopOptions { odoo_version: version, ..options(ShopKind::Odoo) };
    common::start(options).await
}

async fn rpc(sender: &SimulatedShop, service: &str, method: &str, args: Value) -> Value {
    let params = json!({ "service": service, "method": method, "args": args });
    let asked = json!({ "jsonrpc": "2.0", "method": "call", "id": 1, "params": params });
    let url = format!("{}/jsonrpc", sender.url());
    let response = call("POST", &url, &[], &asked.to_string()).await.unwrap();
    assert_eq!(response.status, 200, "errors have this status too");
    response.body
}

/// Calls a method of a model as the key's user.
async fn execute(
    sender: &SimulatedShop,
    model: &str,
    method: &str,
    first: Value,
    named: Value,
) -> Value {
    let options = sender.options();
    let login = json!([options.name, options.api_id, options.api_secret, {}]);
    let user = rpc(sender, "common", "authenticate", login).await["result"].clone();
    let args = json!([options.name, user, options.api_secret, model, method, [first], named]);
    rpc(sender, "object", "execute_kw", args).await
}

/// A client that reads a version by the names of another must fail here as it does there.
#[tokio::test]
async fn each_version_has_its_names() {
    for (version, done, other, goods) in
        [(16, "quantity_done", "quantity", "product"), (18, "quantity", "quantity_done", "consu")]
    {
        let sender = start(version).await;
        let told = rpc(&sender, "common", "version", json!([])).await;
        assert_eq!(told["result"]["server_version_info"][0], version);
        let order = sender.sell(&[("MUG", 2)]).unwrap();
        sender.ship(order).unwrap();
        let search = async |model: &str, fields: Value| {
            execute(&sender, model, "search_read", json!([]), json!({ "fields": fields })).await
        };
        let moves = search("stock.move", json!([done])).await;
        assert_eq!(moves["result"][0][done], 2.0, "{moves}");
        let refused = search("stock.move", json!([other])).await;
        let name = &refused["error"]["data"]["name"];
        assert!(name == "builtins.ValueError" || version == 18 && name.is_string(), "{refused}");
        let lines = search("sale.order.line", json!(["product_uom"])).await;
        assert_eq!(lines["result"][0]["product_uom"][0], 1);
        assert_eq!(
            search("product.product", json!(["type"])).await["result"][0]["type"],
            json!(goods)
        );
    }
}

/// An API key is valid only with its login. Wrong credentials give the result `false`, and no error.
#[tokio::test]
async fn a_key_counts_with_its_login() {
    let sender = start(18).await;
    let options = sender.options();
    for args in [
        json!([options.name, "somebody", options.api_secret, {}]),
        json!([options.name, options.api_id, "no", {}]),
    ] {
        assert_eq!(rpc(&sender, "common", "authenticate", args).await["result"], json!(false));
    }
    let unknown = rpc(&sender, "common", "authenticate", json!(["other", "a", "b", {}])).await;
    assert_eq!(unknown["error"]["data"]["name"], "psycopg2.OperationalError");
    let denied = json!([options.name, 7, "no", "stock.quant", "search_read", [[]], {}]);
    let denied = rpc(&sender, "object", "execute_kw", denied).await;
    assert_eq!(denied["error"]["data"]["name"], "odoo.exceptions.AccessDenied");
}

/// A count is applied in two calls, and the second response has no result.
#[tokio::test]
async fn a_count_is_applied() {
    let sender = start(16).await;
    let mode = json!({ "context": { "inventory_mode": true } });
    let count = json!([{ "product_id": 93, "location_id": marketplace::odoo::STOCK, "inventory_quantity": 7.0 }]);
    let counted = execute(&sender, "stock.quant", "create", count, mode.clone()).await;
    let ids = counted["result"].clone();
    let applied = execute(&sender, "stock.quant", "action_apply_inventory", ids, mode).await;
    assert_eq!(applied, json!({ "jsonrpc": "2.0", "id": 1 }));
    assert_eq!(sender.available("MUG"), Some(7));
}
