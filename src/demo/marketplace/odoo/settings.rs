//! The models behind Odoo's settings: the rights and the key of the user, and automation rules.
//!
//! `missing_scopes` names the groups that the user is not in, such as `base.group_system`, and `base_automation` if that module
//! is not installed. A rule has one action, with the rule's id, and sends the usual fields of its model. Point of Sale is installed only
//! if the user lacks `point_of_sale.group_pos_user`. It then updates stock at closing.
//!
//! Source: answers of Odoo 18.0 and 19.0.

use serde_json::{Map, Value, json};

use super::{
    MOVE, OdooWarehouse, PRODUCT, SALE_ORDER, USER,
    api::{Said, error, list, run},
    records::{OdooRecord, many2one, time},
};
use crate::{clock::Millis, shop::book::OrderBook};

const RULES: &str = "base.automation";
const ACTIONS: &str = "ir.actions.server";
/// The models of [`answer`].
const MODELS: [&str; 6] =
    ["res.company", "pos.session", RULES, ACTIONS, "ir.model.fields", "res.users.apikeys"];
/// The models that can have a rule. Their ids count from 1.
const WATCHED: [&super::Rule; 3] = [&SALE_ORDER, &PRODUCT, &MOVE];
const KEY_LIFE_MS: Millis = 90 * 86_400_000;

/// The fields of a rule that its subscription does not have.
pub(super) struct AutomationRule {
    name: Value,
    model: &'static str,
    trigger: Value,
}

/// Returns true if a model of [`MODELS`] exists.
pub(super) fn has(warehouse: &OdooWarehouse, model: &str) -> bool {
    MODELS.contains(&model) && !(model == RULES && warehouse.lacks.contains("base_automation"))
}

pub(super) fn answer(
    warehouse: &mut OdooWarehouse,
    book: &mut OrderBook,
    (model, method, arguments): (&str, &str, &Map<String, Value>),
    now: Millis,
) -> Said {
    if model == "res.company" {
        let body = match (method, warehouse.lacks.contains("point_of_sale.group_pos_user")) {
            ("fields_get", true) => {
                json!({"point_of_sale_update_stock_quantities": {"type": "selection"}})
            }
            ("fields_get", false) => json!({}),
            _ => json!([{"id": 1}]),
        };
        return (200, body);
    }
    if model == "pos.session"
        || (model != "res.users.apikeys" && warehouse.lacks.contains("base.group_system"))
    {
        return error(
            403,
            "odoo.exceptions.AccessError",
            &format!("You are not allowed to access ({model}) records."),
        );
    }
    let done = match method {
        "search_read" => run(method, records(warehouse, book, model, now), arguments),
        "create" if model == RULES => list(arguments, "vals_list").and_then(|rules| {
            let made = rules.iter().map(|rule| create(warehouse, book, rule));
            made.collect::<Option<Value>>().ok_or_else(|| "a mandatory field is not set".into())
        }),
        "write" | "unlink" => list(arguments, "ids").map(|ids| {
            for id in ids.iter().filter_map(Value::as_u64) {
                change(book, id, arguments.get("vals"));
            }
            json!(true)
        }),
        _ => Err(format!("{method} is not simulated")),
    };
    done.map_or_else(
        |reason| error(422, "odoo.exceptions.ValidationError", &reason),
        |done| (200, done),
    )
}

/// The answer of `res.users.has_group`, which takes an id from Odoo 18 on.
pub(super) fn has_group(warehouse: &OdooWarehouse, arguments: &Map<String, Value>) -> Said {
    let group = arguments.get("group_ext_id").and_then(Value::as_str);
    match group {
        Some(group) if arguments.contains_key("ids") == (warehouse.version >= 18) => {
            (200, json!(!warehouse.lacks.contains(group)))
        }
        _ => error(500, "builtins.TypeError", "has_group() got other arguments"),
    }
}

fn create(warehouse: &mut OdooWarehouse, book: &mut OrderBook, rule: &Value) -> Option<Value> {
    let nth = usize::try_from(rule.get("model_id")?.as_u64()?).ok()?;
    let (model, name) = (WATCHED.get(nth.checked_sub(1)?)?.model, rule.get("name")?.clone());
    let trigger = rule.get("trigger")?.clone();
    // Deletions are sent under the model's topic, like changes. So a rule for deletions gets an unused topic.
    let topic = if trigger == "on_unlink" { "on_unlink" } else { model };
    let id = book.subscriptions.add(
        topic,
        rule.pointer("/action_server_ids/0/2/webhook_url")?.as_str()?,
        "",
    );
    warehouse.rules.insert(id, AutomationRule { name, model, trigger });
    Some(json!(id))
}

/// Writes values to a rule or its action. Without values, deletes them.
fn change(book: &mut OrderBook, id: u64, values: Option<&Value>) {
    let Some((values, rule)) = values.zip(book.subscriptions.get_mut(id)) else {
        book.subscriptions.remove(id);
        return;
    };
    rule.is_on = values.get("active").and_then(Value::as_bool).unwrap_or(rule.is_on);
    if let Some(url) = values.get("webhook_url").and_then(Value::as_str) {
        rule.address = url.into();
    }
}

fn records(
    warehouse: &OdooWarehouse,
    book: &OrderBook,
    model: &str,
    now: Millis,
) -> Vec<OdooRecord> {
    if model == "res.users.apikeys" {
        let fields = [
            ("user_id", many2one(USER, "stockraft")),
            ("expiration_date", json!(time(now + KEY_LIFE_MS))),
        ];
        return vec![OdooRecord::new(1, 0, fields)];
    }
    if model == "ir.model.fields" {
        let all = (1..).zip(WATCHED).flat_map(|(id, rule)| {
            rule.fields.iter().map(move |name| {
                [
                    ("name", json!(name)),
                    ("model", json!(rule.model)),
                    ("model_id", many2one(id, rule.model)),
                ]
            })
        });
        return (1..).zip(all).map(|(id, fields)| OdooRecord::new(id, 0, fields)).collect();
    }
    let rules = book.subscriptions.all.iter().filter_map(|subscription| {
        let rule = warehouse.rules.get(&subscription.id)?;
        let fields = [
            ("name", rule.name.clone()),
            ("active", json!(subscription.is_on)),
            ("model_name", json!(rule.model)),
            ("trigger", rule.trigger.clone()),
            ("action_server_ids", json!([subscription.id])),
            ("action_server_ids.state", json!("webhook")),
            ("state", json!("webhook")),
            ("webhook_url", json!(subscription.address)),
        ];
        Some(OdooRecord::new(subscription.id, 0, fields))
    });
    rules.collect()
}
