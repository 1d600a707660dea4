//! The page `rules`: the allocation policies. A form sets one policy for a pattern or a selection, and keeps the settings that it does not show.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use types::limits::POLICIES_MAX;
use types::policy::{check_selected, covers};
use types::text::composed;

use super::{Route, changes, channels};
use crate::filters::{self, address};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use schema::changes::{DryRun, Preview};

pub(super) const ROUTES: &[Route] = routes![page "rules" => page, action "rules" => save];

/// The pattern of all SKUs.
const ALL: &str = "*";
const WILDCARDS: [char; 2] = ['*', '?'];
/// The label of the only field of a shop that takes more than a number.
const SAFETY_STOCK: &str = "Safety stock";
const PREORDERS: &str = "preorders";

/// A value of a policy, as the API writes it.
#[derive(Clone, PartialEq, Deserialize, Serialize)]
#[serde(untagged)]
enum Setting {
    Number(i64),
    Text(String),
    ByShop(BTreeMap<String, Setting>),
}

impl Default for Setting {
    fn default() -> Self {
        Self::ByShop(BTreeMap::new())
    }
}

impl Setting {
    /// Its value for a shop; empty if it has none.
    fn of(&self, shop: &str) -> String {
        match self {
            Self::Number(number) => number.to_string(),
            Self::Text(text) => text.clone(),
            Self::ByShop(all) => all.get(shop).map(|own| own.of(shop)).unwrap_or_default(),
        }
    }

    /// Its values in words: `2 on ebay, 5% on amazon`.
    fn words(&self) -> String {
        let Self::ByShop(all) = self else { return format!("{} everywhere", self.of("")) };
        all.iter()
            .map(|(shop, own)| format!("{} on {shop}", own.of(shop)))
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// Takes the fields of some shops. A value for all shops stays one while they agree, so that a new shop gets it too.
    fn take(&mut self, label: &str, shops: &[String], fields: &[String]) -> Result<(), Rejection> {
        if shops.iter().zip(fields).all(|(shop, field)| self.of(shop) == field.trim()) {
            return Ok(());
        }
        let mut all = if let Self::ByShop(all) = self { all.clone() } else { BTreeMap::new() };
        for (shop, field) in shops.iter().zip(fields) {
            match field.trim().to_lowercase().as_str() {
                "" | "all" => all.remove(shop),
                text if label == SAFETY_STOCK && (text == "auto" || text.ends_with('%')) => {
                    all.insert(shop.clone(), Self::Text(text.replace(' ', "").replace(',', ".")))
                }
                text => {
                    let name = format!("{label} on {shop}");
                    let number = whole(&name, text)?;
                    if number < 0 {
                        return Err(Rejection::new(format!("{name} must be 0 or more.")));
                    }
                    all.insert(shop.clone(), Self::Number(number))
                }
            };
        }
        let is_common =
            |first: &&Self| all.len() == shops.len() && all.values().all(|own| own == *first);
        let common = if matches!(self, Self::ByShop(_)) {
            None
        } else {
            all.values().next().filter(is_common)
        };
        *self = common.cloned().unwrap_or(Self::ByShop(all));
        Ok(())
    }
}

#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
struct Rule {
    /// The pattern, or the name of the selection.
    sku: String,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    skus: BTreeSet<String>,
    mode: String,
    weights: Setting,
    buffers: Setting,
    max: Setting,
    /// The settings that only the command line changes.
    #[serde(flatten)]
    others: BTreeMap<String, Setting>,
}

impl Rule {
    /// Its pre-orders, if all shops have the same. Only the command line sets them by shop.
    fn preorders(&self) -> Option<String> {
        let setting = self.others.get(PREORDERS);
        if matches!(setting, Some(Setting::ByShop(_))) {
            None
        } else {
            Some(setting.map(|all| all.of("")).unwrap_or_default())
        }
    }

    /// Takes the field of the pre-orders.
    fn take_preorders(&mut self, field: &str) -> Result<(), Rejection> {
        match field.to_lowercase().replace(' ', "").as_str() {
            "" | "none" => self.others.remove(PREORDERS),
            text if text == "incoming" || text.ends_with('%') => {
                self.others.insert(PREORDERS.into(), Setting::Text(text.replace(',', ".")))
            }
            text => {
                self.others.insert(PREORDERS.into(), Setting::Number(whole("Pre-orders", text)?))
            }
        };
        Ok(())
    }

    /// The parts of a shop, as its field shows them.
    fn parts(&self, shop: &str) -> String {
        match &self.weights {
            Setting::ByShop(all) if !all.is_empty() => {
                all.get(shop).map_or("0".into(), |own| own.of(shop))
            }
            _ => String::new(),
        }
    }

    /// The way its stock is divided: a value of the form's `stock`.
    fn stock(&self) -> &'static str {
        match &self.weights {
            _ if self.mode != "split" => "shared",
            Setting::Text(_) => "sales",
            _ => "fixed",
        }
    }
}

#[derive(Deserialize, Serialize)]
struct Rules {
    version: u64,
    policies: Vec<Rule>,
    #[serde(default, skip_serializing)]
    warnings: Vec<String>,
    #[serde(skip_serializing)]
    change: Option<u64>,
    #[serde(skip_serializing)]
    preview: Option<Preview>,
}

impl Rules {
    /// The index of the rule that applies to a SKU. For a pattern, that of the first rule which would hide it.
    fn place(&self, sku: &str) -> usize {
        let applies = |rule: &Rule| {
            if rule.skus.is_empty() { covers(&rule.sku, sku) } else { rule.skus.contains(sku) }
        };
        self.policies.iter().position(applies).unwrap_or(self.policies.len())
    }

    /// The rule of this name. A new one starts with the values that apply to its first product.
    fn of(&self, name: &str, skus: BTreeSet<String>) -> Rule {
        let known = self.policies.iter().flat_map(|rule| rule.skus.iter().chain([&rule.sku]));
        let known: BTreeSet<&str> = known.map(String::as_str).collect();
        let spellings: BTreeMap<String, &str> =
            known.iter().map(|text| (composed(text).into_owned(), *text)).collect();
        let respell = |typed: &str| {
            let stored = known.get(typed).or_else(|| spellings.get(&*composed(typed)));
            String::from(stored.copied().unwrap_or(typed))
        };
        let skus: BTreeSet<String> = skus.into_iter().map(|sku| respell(sku.as_str())).collect();
        let name = respell(name);
        let name = name.as_str();
        if let Some(own) = self.policies.iter().find(|rule| rule.sku == name) {
            return if skus.is_empty() { own.clone() } else { Rule { skus, ..own.clone() } };
        }
        let current = self.policies.get(self.place(skus.first().map_or(name, String::as_str)));
        Rule { sku: name.into(), skus, ..current.cloned().unwrap_or_default() }
    }

    fn has(&self, name: &str) -> bool {
        self.policies.iter().any(|rule| rule.sku == name)
    }

    /// Adds or replaces a rule, ahead of any that would hide it. A new selection takes its products out of other rules.
    fn put(&mut self, rule: Rule) {
        let index = self.policies.iter().position(|other| other.sku == rule.sku);
        let position =
            if rule.skus.is_empty() { self.place(&rule.sku) } else { index.unwrap_or(0) };
        if let Some(index) = index {
            self.policies.remove(index);
        } else {
            self.policies.retain_mut(|other| {
                if other.skus.is_empty() {
                    return other.sku.contains(WILDCARDS) || !rule.skus.contains(&other.sku);
                }
                other.skus.retain(|sku| !rule.skus.contains(sku));
                !other.skus.is_empty()
            });
        }
        self.policies.insert(position.min(self.policies.len()), rule);
    }
}

/// The rule that a link asks for: by its name in `rule`, for the products in `for` and `sku`, or for a whole stock list.
async fn requested(visit: &Visit, rules: &Rules) -> Result<Rule, Rejection> {
    let skus: BTreeSet<String> = if visit.has("listed") {
        super::stock::listed_skus(visit).await?
    } else {
        visit.values("for").into_iter().chain(visit.values("sku")).collect()
    };
    check_selected(skus.len()).map_err(Rejection::new)?;
    if skus.len() > 1 || skus.iter().any(|sku| sku.contains(WILDCARDS)) {
        let mut names = (1..=POLICIES_MAX + 1).map(|number| format!("Selection {number}"));
        return Ok(rules.of(&names.find(|name| !rules.has(name)).unwrap_or_default(), skus));
    }
    let typed = visit.values("rule").pop().map(|pattern| pattern.trim().to_owned());
    let pattern = skus.into_iter().chain(typed).find(|pattern| !pattern.is_empty());
    Ok(rules.of(pattern.as_deref().unwrap_or(ALL), BTreeSet::new()))
}

#[derive(Template)]
#[template(path = "rules.html")]
struct RulesPage<'a> {
    visit: &'a Visit,
    rules: &'a Rules,
    rule: Rule,
    is_new: bool,
    shops: Vec<String>,
}

async fn page(visit: &Visit) -> Outcome {
    let rules: Rules = visit.fetch(calls::get_policies().read_as()).await?;
    let rule = requested(visit, &rules).await?;
    let is_new = !rules.has(&rule.sku);
    let shops = channels::in_use(visit)
        .await?
        .into_iter()
        .filter(|shop| shop.erp.is_none())
        .map(|shop| shop.name)
        .collect();
    reply::page("Rules", &RulesPage { visit, rules: &rules, rule, is_new, shops })
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RuleForm {
    /// The version that the person saw.
    version: u64,
    rule: String,
    stock: String,
    remove: bool,
    /// False for the preview.
    save: bool,
}

impl RuleForm {
    fn apply(&self, visit: &Visit, rules: &mut Rules) -> Result<(), Rejection> {
        if self.remove {
            rules.policies.retain(|rule| rule.sku != self.rule);
            return Ok(());
        }
        let skus: BTreeSet<String> = visit.values("sku").into_iter().collect();
        if self.rule.is_empty() || visit.has("selection") && skus.is_empty() {
            return Err(Rejection::new("Choose the products of the rule."));
        }
        let (mut rule, shops) = (rules.of(&self.rule, skus), visit.values("shop"));
        rule.buffers.take(SAFETY_STOCK, &shops, &visit.values("keep"))?;
        rule.max.take("At most", &shops, &visit.values("most"))?;
        visit.values(PREORDERS).iter().try_for_each(|field| rule.take_preorders(field))?;
        if self.stock == "sales" {
            rule.weights = Setting::Text("velocity".into());
        } else if self.stock == "fixed" {
            rule.weights = Some(rule.weights)
                .filter(|weights| matches!(weights, Setting::ByShop(_)))
                .unwrap_or_default();
            let mut parts = visit.values("parts");
            // The API would give nothing to a shop without a number.
            if parts.iter().any(|part| !part.trim().is_empty()) {
                parts
                    .iter_mut()
                    .filter(|part| part.trim().is_empty())
                    .for_each(|part| *part = "1".into());
            }
            rule.weights.take("Parts", &shops, &parts)?;
        }
        rule.mode = if self.stock == "shared" { "shared" } else { "split" }.into();
        rules.put(rule);
        Ok(())
    }
}

#[derive(Template)]
#[template(path = "rule_preview.html")]
struct RulePart {
    preview: Preview,
    is_removal: bool,
}

async fn save(visit: &Visit) -> Outcome {
    let form: RuleForm = visit.input()?;
    let mut rules: Rules = visit.fetch(calls::get_policies().read_as()).await?;
    let before = rules.policies.clone();
    form.apply(visit, &mut rules)?;
    if rules.policies.len() > POLICIES_MAX {
        return Err(Rejection::new(format!(
            "You can have {POLICIES_MAX} rules. Remove one, or select several products under Stock and give them one rule."
        )));
    }
    // If nothing differs, the newer version may be an earlier try of this very form.
    if rules.version != form.version && rules.policies != before {
        let reason = "Somebody has changed the rules since you opened this page. Nothing was saved. Reload it to see theirs.";
        return Err(Rejection::with(StatusCode::CONFLICT, reason));
    }
    let call = calls::put_policies(&rules).query(&DryRun { dry_run: !form.save });
    let Rules { change, preview, .. } = visit.fetch(call.read_as()).await?;
    if !form.save {
        return reply::parts(&RulePart {
            preview: preview.unwrap_or_default(),
            is_removal: form.remove,
        });
    }
    let done = Done::new(if form.remove { "The rule is removed." } else { "The rule is saved." });
    let shown = if form.remove || form.rule == ALL { "" } else { form.rule.as_str() };
    Ok(changes::undoable(done, change).then(address("rules", &[("rule", shown)])).into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    // The first match counts, so a rule at the wrong place would be saved and do nothing.
    #[test]
    fn a_saved_rule_is_never_hidden() {
        let policies = ["TEE-?", "TEE-*", "TEE-XL", "*"].map(|sku| json!({ "sku": sku }));
        let mut rules: Rules =
            serde_json::from_value(json!({ "version": 1, "policies": policies })).unwrap();
        let mut put = |name: &str, skus: &[&str]| {
            rules.put(rules.of(name, skus.iter().copied().map(String::from).collect()));
            rules.policies.iter().map(|rule| rule.sku.as_str()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(put("TEE-XL", &[]), "TEE-? TEE-XL TEE-* *");
        assert_eq!(put("TEE-*", &[]), "TEE-? TEE-XL TEE-* *");
        assert_eq!(put("One", &["MUG", "TEE-XL"]), "One TEE-? TEE-* *");
        assert_eq!(put("MUG", &[]), "MUG One TEE-? TEE-* *");
        assert_eq!(put("One", &["MUG", "TEE-XL"]), "MUG One TEE-? TEE-* *");
        assert_eq!(put("Two", &["CAP", "MUG", "TEE-XL"]), "Two TEE-? TEE-* *");
        put("Tea", &["TH\u{c9}"]);
        assert_eq!(put("THE\u{301}", &[]), "TH\u{c9} Tea Two TEE-? TEE-* *");
    }
}
