//! The subscriptions of an Odoo: automation rules with the action "Send Webhook Notification".
//!
//! A rule belongs to a channel if an action of it posts to the channel's path, with whatever secret and whoever made it.
//! A rule that has other actions too is never switched on or deleted.
//!
//! Source: the module `base_automation`, and answers of Odoo 18.0 and 19.0.

use hyper::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::client::exception;
use super::{Odoo, OdooErp};
use crate::api::ApiError;
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;

const RULES: &str = "base.automation";
const ACTIONS: &str = "ir.actions.server";
const ON_SAVE: &str = "on_create_or_write";
const ON_DELETION: &str = "on_unlink";

/// A rule that the parser needs.
struct RuleTopic {
    name: &'static str,
    model: &'static str,
    trigger: &'static str,
    /// The fields whose change fires it; none for all. Odoo's user waits for each webhook.
    watched: &'static [&'static str],
    /// The records for which it fires, as Python.
    filter: &'static str,
    sent: &'static [&'static str],
}

const PRODUCT: RuleTopic = RuleTopic {
    name: "product.product",
    model: "product.product",
    trigger: ON_SAVE,
    watched: &[],
    filter: "[]",
    sent: &["write_date"],
};
/// The last rule is only for Odoo 19 and later. Earlier versions report a move before it is committed.
static TOPICS: [RuleTopic; 4] = [
    RuleTopic {
        name: "sale.order",
        model: "sale.order",
        watched: &["state", "order_line", "amount_total"],
        filter: "[('state', 'not in', ['draft', 'sent'])]",
        ..PRODUCT
    },
    PRODUCT,
    RuleTopic { name: "product.product deletion", trigger: ON_DELETION, ..PRODUCT },
    RuleTopic {
        name: "stock.move",
        model: "stock.move",
        trigger: ON_SAVE,
        watched: &["state"],
        filter: "[('state', '=', 'done')]",
        sent: &[
            "state",
            "product_id",
            "quantity",
            "product_uom_qty",
            "product_qty",
            "location_id",
            "location_dest_id",
            "sale_line_id",
            "origin",
            "reference",
            "is_inventory",
            "date",
        ],
    },
];

/// Why there are no rules.
pub(super) struct NoRules {
    pub(super) what: &'static str,
    pub(super) fix: &'static str,
}

pub(super) const DENIED: NoRules = NoRules {
    what: "the key's user may not see or make automation rules, which send Odoo's webhooks",
    fix: "Connect with the key of an administrator. Or connect with a secret of your own, and make the rules by hand. \
        Polls find the sales in any case",
};
const NO_MODULE: NoRules = NoRules {
    what: "the module Automation Rules, which sends Odoo's webhooks, is not installed",
    fix: "Install it in Apps (base_automation). Its rules are made with the key of an administrator, or by hand for a \
        secret of your own. Polls find the sales in any case",
};
const TOO_OLD: NoRules = NoRules {
    what: "Odoo sends webhooks only from version 17 on",
    fix: "Leave out webhook_url. Polls find the sales",
};

/// The rules of a database that send webhooks.
pub(super) enum RuleList {
    Read(Vec<Rule>),
    /// The key's user may not see them.
    Denied,
    Impossible(NoRules),
}

/// A `base.automation`.
#[derive(Deserialize)]
pub(super) struct Rule {
    id: u64,
    name: String,
    active: bool,
    model_name: String,
    trigger: String,
    action_server_ids: Vec<u64>,
}

/// An `ir.actions.server` with a webhook.
#[derive(Deserialize)]
struct Action {
    id: u64,
    /// A text, or `false`.
    webhook_url: Value,
}

/// An `ir.model.fields`.
#[derive(Deserialize)]
struct Field {
    id: u64,
    name: String,
    model: String,
    model_id: (u64, String),
}

/// The changes that bring the rules into order.
#[derive(Default)]
struct RuleChanges {
    new: Vec<&'static RuleTopic>,
    switched_on: Vec<u64>,
    deleted: Vec<u64>,
    /// Actions whose address has another secret.
    readdressed: Vec<u64>,
    deleted_actions: Vec<u64>,
}

impl RuleChanges {
    /// Deletes the channel's `own` actions, and the rules that have no others.
    fn deleting<'a>(rules: impl Iterator<Item = &'a Rule>, own: &[u64], how: Subscribing) -> Self {
        let mut changes = Self::default();
        let is_made = |rule: &Rule| TOPICS.iter().any(|topic| topic.rule_name() == rule.name);
        for rule in rules.filter(|rule| how == Subscribing::End || is_made(rule)) {
            let actions = || rule.action_server_ids.iter();
            if actions().all(|id| own.contains(id)) {
                changes.deleted.push(rule.id);
            } else {
                changes.deleted_actions.extend(actions().filter(|id| own.contains(id)));
            }
        }
        changes
    }
}

impl RuleTopic {
    fn rule_name(&self) -> String {
        format!("stockraft {}", self.name)
    }

    /// The values of a new rule with its action; `None` if the database lacks the model.
    fn values(&self, fields: &[Field], address: &str) -> Option<Value> {
        let own = || fields.iter().filter(|field| field.model == self.model);
        let model = own().next()?.model_id.0;
        // The command 6 sets a list of records, and 0 creates one.
        let set = |names: &[&str]| {
            let named = own().filter(|field| names.contains(&field.name.as_str()));
            json!([[6, 0, named.map(|field| field.id).collect::<Vec<_>>()]])
        };
        let action = json!({
            "name": self.rule_name(), "model_id": model, "state": "webhook", "usage": "base_automation",
            "webhook_url": address, "webhook_field_ids": set(self.sent),
        });
        Some(json!({
            "name": self.rule_name(), "model_id": model, "trigger": self.trigger, "filter_domain": self.filter,
            "trigger_field_ids": set(self.watched), "action_server_ids": [[0, 0, action]],
        }))
    }
}

impl Odoo {
    /// The records of a model that are not archived, in its own order.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        model: &str,
        domain: Value,
        fields: &[&str],
    ) -> Result<Vec<T>, ApiError> {
        parsed(model, &self.search(model, &json!({ "domain": domain, "fields": fields })).await?)
    }

    pub(super) async fn rules(&self) -> Result<RuleList, ApiError> {
        let session = self.session().await?;
        if !session.version.has_webhooks() {
            return Ok(RuleList::Impossible(TOO_OLD));
        }
        let request = json!({
            "domain": [["action_server_ids.state", "=", "webhook"]], "order": "id", "context": { "active_test": false },
            "fields": ["name", "active", "model_name", "trigger", "action_server_ids"],
        });
        let response = self.call(session, RULES, "search_read", &request).await?;
        Ok(match response.status {
            StatusCode::FORBIDDEN => RuleList::Denied,
            status if status.is_client_error() && exception(&response).1.ends_with(" exist") => {
                RuleList::Impossible(NO_MODULE)
            }
            _ => RuleList::Read(parsed(RULES, &response.success()?)?),
        })
    }

    async fn change_rules(&self, changes: RuleChanges, address: &str) -> Result<(), ApiError> {
        let mut new = Vec::new();
        if !changes.new.is_empty() {
            let models: Vec<&str> = changes.new.iter().map(|topic| topic.model).collect();
            let names: Vec<&&str> = changes
                .new
                .iter()
                .flat_map(|topic| topic.sent.iter().chain(topic.watched))
                .collect();
            let domain = json!([["model", "in", models], ["name", "in", names]]);
            let fields: Vec<Field> =
                self.list("ir.model.fields", domain, &["name", "model", "model_id"]).await?;
            let values = changes.new.iter().map(|topic| topic.values(&fields, address));
            new = values
                .collect::<Option<_>>()
                .ok_or_else(|| ApiError::Unusable("install the apps Sales and Inventory".into()))?;
        }
        let calls = [
            (
                ACTIONS,
                "write",
                json!({ "ids": changes.readdressed, "vals": { "webhook_url": address } }),
            ),
            (ACTIONS, "unlink", json!({ "ids": changes.deleted_actions })),
            (RULES, "write", json!({ "ids": changes.switched_on, "vals": { "active": true } })),
            (RULES, "unlink", json!({ "ids": changes.deleted })),
            (RULES, "create", json!({ "vals_list": new })),
        ];
        for (model, method, request) in calls {
            if request.get("ids").or_else(|| request.get("vals_list")) != Some(&json!([])) {
                let mut response =
                    self.call(self.session().await?, model, method, &request).await?;
                // An error may repeat the address, which ends with the secret.
                response.body =
                    String::from_utf8_lossy(&response.body).replace(address, "…").into();
                response.success()?;
            }
        }
        Ok(())
    }
}

fn parsed<T: DeserializeOwned>(model: &str, body: &[u8]) -> Result<Vec<T>, ApiError> {
    serde_json::from_slice(body)
        .map_err(|_| ApiError::Unreadable(format!("it is no list of {model}")))
}

impl OdooErp {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        let mut all = Subscriptions::default();
        let Some(address) = channel.webhook_address() else { return Ok(all) };
        let missing =
            |reason: NoRules| Subscriptions::impossible(format!("{}. {}", reason.what, reason.fix));
        let rules = match self.odoo.rules().await? {
            RuleList::Read(rules) => rules,
            RuleList::Impossible(_) if how.deletes() => return Ok(all),
            RuleList::Impossible(reason) => return Ok(missing(reason)),
            RuleList::Denied => return Ok(missing(DENIED)),
        };
        let path = address.trim_end_matches(|c| c != '/');
        let actions: Vec<Action> =
            self.odoo.list(ACTIONS, json!([["state", "=", "webhook"]]), &["webhook_url"]).await?;
        let (mut own, mut changes) = (Vec::new(), RuleChanges::default());
        for action in &actions {
            let Some(secret) = action.webhook_url.as_str().and_then(|url| url.strip_prefix(path))
            else {
                continue;
            };
            own.push(action.id);
            let valid = if how == Subscribing::Renew { 1 } else { channel.secrets.len() };
            if !channel.secrets.iter().take(valid).any(|candidate| candidate.expose() == secret) {
                changes.readdressed.push(action.id);
            }
        }
        let rules =
            rules.iter().filter(|rule| rule.action_server_ids.iter().any(|id| own.contains(id)));
        let is_complete = |rule: &Rule| rule.action_server_ids.iter().all(|id| own.contains(id));
        if how.deletes() {
            let changes = RuleChanges::deleting(rules, &own, how);
            return self.odoo.change_rules(changes, &address).await.map(|()| all);
        }
        let has_moves = self.odoo.session().await?.version.has_json2();
        for topic in TOPICS.iter().filter(|topic| has_moves || topic.model != "stock.move") {
            let fits = |rule: &&Rule| {
                let is_same = rule.model_name == topic.model
                    && (rule.trigger == ON_DELETION) == (topic.trigger == ON_DELETION);
                is_same && (rule.active || is_complete(rule))
            };
            let mut fitting: Vec<&Rule> = rules.clone().filter(fits).collect();
            fitting.sort_by_key(|rule| !rule.active);
            // People make several rules for one model, such as one for each state. Those are no duplicates.
            let twins =
                fitting.iter().filter(|rule| rule.name == topic.rule_name() && is_complete(rule));
            changes.deleted.extend(twins.skip(1).map(|rule| rule.id));
            let is_stale = |rule: &Rule| {
                rule.action_server_ids.iter().any(|id| changes.readdressed.contains(id))
            };
            let works = fitting.first().is_some_and(|rule| rule.active && !is_stale(rule));
            match fitting.first() {
                Some(rule) => changes.switched_on.extend((!rule.active).then_some(rule.id)),
                None => changes.new.push(topic),
            }
            if works { &mut all.found } else { &mut all.made }.push(topic.name.into());
        }
        self.odoo.change_rules(changes, &address).await.map(|()| all)
    }
}
