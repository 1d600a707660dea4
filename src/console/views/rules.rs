//! The page `rules`: the allocation policies. A form sets one policy for each of its patterns, and keeps the settings that it does not show.

use std::collections::BTreeMap;

use askama::Template;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use types::limits::POLICIES_MAX;
use types::policy::matches_sku;

use super::{Route, changes, channels};
use crate::filters::{self, address};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use model::changes::{DryRun, Preview};

pub(super) const ROUTES: &[Route] = routes![page "rules" => page, action "rules" => save];

/// The pattern of all SKUs.
const ALL: &str = "*";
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
                text => all.insert(
                    shop.clone(),
                    Self::Number(whole(&format!("{label} on {shop}"), text)?),
                ),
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
    sku: String,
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
    /// The place of the rule that counts for a SKU. For a pattern, that of a rule which would hide it.
    fn place(&self, sku: &str) -> usize {
        self.policies
            .iter()
            .position(|rule| matches_sku(&rule.sku, sku))
            .unwrap_or(self.policies.len())
    }

    fn of(&self, sku: &str) -> Rule {
        let own = self
            .policies
            .iter()
            .find(|rule| rule.sku == sku)
            .or(self.policies.get(self.place(sku)));
        own.cloned().unwrap_or_else(|| Rule { sku: ALL.into(), ..Rule::default() })
    }
}

/// The patterns of a request: those of `rule`, and one for each product in `for` and `sku`.
fn patterns(visit: &Visit) -> Result<Vec<String>, Rejection> {
    let pattern = |(name, value): (String, String)| match name.as_str() {
        "rule" => Some(value.trim().to_owned()),
        // Patterns have no escape, and `?` is the narrowest match for a star.
        "for" | "sku" => Some(value.replace('*', "?")),
        _ => None,
    };
    let mut all: Vec<String> = visit.fields().into_iter().filter_map(pattern).collect();
    all.retain(|pattern| !pattern.is_empty());
    check_count(all.len())?;
    Ok(all)
}

fn check_count(rules: usize) -> Result<(), Rejection> {
    if rules > POLICIES_MAX {
        return Err(Rejection::new(format!(
            "You can have {POLICIES_MAX} rules, and each selected product takes one. Use a pattern such as TEE-*, or remove other rules."
        )));
    }
    Ok(())
}

#[derive(Template)]
#[template(path = "rules.html")]
struct RulesPage<'a> {
    visit: &'a Visit,
    rules: &'a Rules,
    /// The rule of the first pattern.
    rule: Rule,
    patterns: Vec<String>,
    is_new: bool,
    shops: Vec<String>,
}

async fn page(visit: &Visit) -> Outcome {
    let mut patterns = patterns(visit)?;
    if patterns.is_empty() {
        patterns.push(ALL.into());
    }
    let rules: Rules = visit.fetch(calls::get_policies().read_as()).await?;
    let pattern = patterns.first().cloned().unwrap_or_default();
    let is_new = rules.policies.iter().all(|rule| !patterns.contains(&rule.sku));
    let shops = channels::in_use(visit)
        .await?
        .into_iter()
        .filter(|shop| shop.erp.is_none())
        .map(|shop| shop.name)
        .collect();
    let rule = Rule { sku: pattern.clone(), ..rules.of(&pattern) };
    reply::page("Rules", &RulesPage { visit, rules: &rules, rule, patterns, is_new, shops })
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RuleForm {
    /// The version that the person saw.
    version: u64,
    stock: String,
    remove: bool,
    /// False for the preview.
    save: bool,
}

impl RuleForm {
    fn apply(&self, visit: &Visit, pattern: &str, rules: &mut Rules) -> Result<(), Rejection> {
        let (mut rule, shops) =
            (Rule { sku: pattern.into(), ..rules.of(pattern) }, visit.values("shop"));
        let index = rules.policies.iter().position(|candidate| candidate.sku == rule.sku);
        let position = index
            .inspect(|position| drop(rules.policies.remove(*position)))
            .unwrap_or_else(|| rules.place(&rule.sku));
        if self.remove {
            return Ok(());
        }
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
        rules.policies.insert(position, rule);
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
    let mut patterns = patterns(visit)?;
    if patterns.is_empty() {
        return Err(Rejection::new("Choose the products of the rule."));
    }
    for pattern in &patterns {
        form.apply(visit, pattern, &mut rules)?;
    }
    check_count(rules.policies.len())?;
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
    patterns.retain(|pattern| !form.remove && pattern != ALL);
    let shown: Vec<_> = patterns.iter().map(|pattern| ("rule", pattern.as_str())).collect();
    Ok(changes::undoable(done, change).then(address("rules", &shown)).into())
}
