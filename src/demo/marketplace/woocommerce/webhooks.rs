//! The part of the REST API that lists webhooks, and changes them in a batch. It never tells a secret.

use hyper::Method;
use serde_json::{Map, Value, json};

use super::{
    api::{error, found_fields},
    unescaped,
};
use crate::shop::{
    ShopSubscription,
    book::OrderBook,
    call::{self, Answer, ShopCall},
};

pub(super) const BASE: &str = "/wp-json/wc/v3/webhooks";

pub(super) fn answer(book: &mut OrderBook, call: &ShopCall) -> Answer {
    match (&call.method, call.path.strip_prefix(BASE)) {
        (&Method::GET, Some("")) => {
            list(book, call).unwrap_or_else(|reason| error(400, "rest_invalid_param", &reason))
        }
        (&Method::POST, Some("/batch")) => batch(book, call),
        _ => error(404, "rest_no_route", "No route was found matching the URL and request method."),
    }
}

fn list(book: &OrderBook, call: &ShopCall) -> Result<Answer, String> {
    let (per_page, page) = (call.count("per_page", 10, 100)?, call.count("page", 1, usize::MAX)?);
    let wanted = call.param("status").filter(|status| *status != "all");
    let hooks = book
        .subscriptions
        .all
        .iter()
        .rev()
        .filter(|hook| wanted.is_none_or(|of| of == status(hook)));
    let hooks = hooks.skip(per_page.saturating_mul(page - 1)).take(per_page);
    Ok(found_fields(call, hooks.map(document).collect()))
}

fn batch(book: &mut OrderBook, call: &ShopCall) -> Answer {
    let asked: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    let mut response = Map::new();
    for action in ["create", "update", "delete"] {
        let Some(rows) = asked.get(action).and_then(Value::as_array) else { continue };
        let rows = rows.iter().map(|row| {
            let unknown = json!({"code": "woocommerce_rest_shop_webhook_invalid_id", "message": "ID is invalid."});
            change(book, action, row).unwrap_or_else(|| json!({"id": 0, "error": unknown}))
        });
        response.insert(action.into(), rows.collect());
    }
    call::json(200, &response.into())
}

fn change(book: &mut OrderBook, action: &str, row: &Value) -> Option<Value> {
    let (hooks, text) = (&mut book.subscriptions, |name| row.get(name).and_then(Value::as_str));
    let id = match action {
        "delete" => return hooks.remove(row.as_u64()?).as_ref().map(document),
        "create" => hooks.add(text("topic")?, text("delivery_url")?, ""),
        _ => row.get("id")?.as_u64()?,
    };
    let hook = hooks.get_mut(id)?;
    hook.is_on = text("status").map_or(hook.is_on, |status| status == "active");
    if let Some(secret) = text("secret") {
        hook.secret = unescaped(secret);
    }
    Some(document(hook))
}

const fn status(hook: &ShopSubscription) -> &'static str {
    if hook.is_on { "active" } else { "disabled" }
}

fn document(hook: &ShopSubscription) -> Value {
    json!({"id": hook.id, "status": status(hook), "topic": hook.topic, "delivery_url": hook.address})
}
