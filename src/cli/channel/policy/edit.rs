//! `stockraft policy set` in one line: changes some settings of some SKUs, and keeps all others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use clap::Args;
use serde_json::{Value, json};
use state::allocation::policy::{Each, Policy, Weights, covers, matches_sku};
use state::links::names::composed;

use config::PolicyConfig;

/// The value that takes a setting back.
const NONE: &str = "none";

#[derive(Args, Default)]
#[group(id = "settings", conflicts_with = "file")]
pub(in crate::cli) struct PolicyEdit {
    /// A SKU pattern: * matches any characters, and ? matches one. Defaults to all SKUs.
    #[arg(long, value_name = "PATTERN")]
    sku: Option<String>,
    /// The channel that buffer, min, max, end-at, preorders or weight applies to. Defaults to all.
    #[arg(long)]
    channel: Option<String>,
    /// Safety stock: a number of units, a percentage of the share (5%), auto, or none.
    #[arg(long, visible_alias = "keep-back")]
    buffer: Option<String>,
    /// The minimum quantity to show while that many units are available, or none.
    #[arg(long)]
    min: Option<String>,
    /// The maximum quantity to show, or none.
    #[arg(long)]
    max: Option<String>,
    /// The quantity at or below which 0 is shown, or none.
    #[arg(long)]
    end_at: Option<String>,
    /// Units to offer for pre-order: incoming, a percentage of incoming stock (50%), a fixed number, or none.
    #[arg(long)]
    preorders: Option<String>,
    /// Whether each channel shows all available units, or its share.
    #[arg(long, value_parser = ["shared", "split"])]
    mode: Option<String>,
    /// For split: a number with --channel. Without: velocity for shares by sales, or none for equal shares.
    #[arg(long)]
    weight: Option<String>,
    /// For velocity: the time after which a sale weighs half as much (7d), or none.
    #[arg(long)]
    half_life: Option<String>,
    /// For velocity: the smallest share (5%), or none.
    #[arg(long)]
    floor: Option<String>,
    /// For velocity: the largest share (60%), or none.
    #[arg(long)]
    cap: Option<String>,
    /// The accepted probability that automatic safety stock is too small (0.1%), or none.
    #[arg(long)]
    risk: Option<String>,
    /// The percentage of its target below which a share is rebalanced (25%), or none.
    #[arg(long)]
    low_share: Option<String>,
}

impl PolicyEdit {
    /// The values of the flags as a policy, parsed by the rules of a file.
    fn values(&self) -> Result<Policy, String> {
        let flags = [
            ("buffers", &self.buffer),
            ("min", &self.min),
            ("max", &self.max),
            ("end_at", &self.end_at),
            ("preorders", &self.preorders),
            ("mode", &self.mode),
            ("weights", &self.weight),
            ("half_life", &self.half_life),
            ("floor", &self.floor),
            ("cap", &self.cap),
            ("risk", &self.risk),
            ("low_share", &self.low_share),
        ];
        if flags.iter().all(|(_, text)| text.is_none()) {
            return Err(
                "name a file, or a setting: stockraft policy set --channel ebay --buffer 2".into(),
            );
        }
        let is_number =
            self.weight.as_ref().map(|weight| ![NONE, "velocity"].contains(&weight.as_str()));
        if is_number.is_some_and(|is_number| is_number != self.channel.is_some()) {
            return Err("--weight: a number with --channel, or velocity or none without".into());
        }
        let mut written = BTreeMap::from([("sku", json!("*")), ("mode", json!("shared"))]);
        for (key, text) in flags {
            let Some(text) = text.as_deref().filter(|text| *text != NONE) else { continue };
            let value = text.parse().map_or_else(|_| text.into(), Value::Number);
            let channel = if key == "weights" { self.channel.as_ref() } else { None };
            written
                .insert(key, channel.map_or_else(|| value.clone(), |name| json!({ name: value })));
        }
        let parsed = serde_json::from_value::<PolicyConfig>(json!(written));
        parsed.map(|policy| (&policy).into()).map_err(|reason| reason.to_string())
    }

    /// Gives a policy the settings that the flags name.
    fn change(&self, policy: &mut Policy, values: &Policy, channels: &[String]) {
        fn take<T: Copy>(flag: Option<&String>, current: &mut T, value: T) {
            *current = flag.map_or(*current, |_| value);
        }
        take(self.mode.as_ref(), &mut policy.mode, values.mode);
        take(self.half_life.as_ref(), &mut policy.half_life_ms, values.half_life_ms);
        take(self.floor.as_ref(), &mut policy.floor, values.floor);
        take(self.cap.as_ref(), &mut policy.cap, values.cap);
        take(self.risk.as_ref(), &mut policy.risk, values.risk);
        take(self.low_share.as_ref(), &mut policy.low_share, values.low_share);
        if self.buffer.is_some() {
            self.change_each(&mut policy.buffers, &values.buffers, channels);
        }
        if self.preorders.is_some() {
            self.change_each(&mut policy.preorders, &values.preorders, channels);
        }
        let bounds = [
            (&self.min, &mut policy.min, &values.min),
            (&self.max, &mut policy.max, &values.max),
            (&self.end_at, &mut policy.end_at, &values.end_at),
        ];
        for (_, current, value) in bounds.into_iter().filter(|(flag, ..)| flag.is_some()) {
            self.change_each(current, value, channels);
        }
        match (&values.weights, &mut policy.weights) {
            _ if self.weight.is_none() => {}
            (Weights::Fixed(new), Weights::Fixed(current))
                if !new.is_empty() && !current.is_empty() =>
            {
                current.extend(new.clone());
            }
            // A channel that is not named would get nothing.
            (Weights::Fixed(new), weights) if !new.is_empty() => {
                *weights = Weights::Fixed(
                    channels.iter().map(|name| (name.clone(), 1)).chain(new.clone()).collect(),
                );
            }
            (new, weights) => new.clone_into(weights),
        }
    }

    /// Changes a setting for the flag's channel, or for all. The other channels keep their values.
    fn change_each<T: Copy + PartialEq>(
        &self,
        current: &mut Each<T>,
        value: &Each<T>,
        channels: &[String],
    ) {
        let Some(channel) = &self.channel else { return value.clone_into(current) };
        if current.of(channel) == value.of(channel) {
            return;
        }
        let listed = current.entries().filter_map(|(name, _)| name);
        let names = channels.iter().map(String::as_str).chain(listed);
        let entry_for = |name: &str| {
            Some((name.into(), if name == channel { value } else { &*current }.of(name)?))
        };
        *current = Each::Named(names.filter_map(entry_for).collect());
    }

    /// Changes the policies, of which the first match counts. Returns notes on other policies of the same SKUs.
    pub(super) fn apply(
        &self,
        policies: &mut Vec<Policy>,
        channels: &[String],
    ) -> Result<Vec<String>, String> {
        let name = spelling(policies, self.sku.as_deref().unwrap_or("*"));
        let (values, sku) = (self.values()?, name.as_str());
        let is_known = |name: &&String| {
            channels.contains(name)
                || policies.iter().flat_map(Policy::channels).any(|channel| channel == *name)
        };
        if let Some(name) = self.channel.as_ref().filter(|name| !is_known(name)) {
            return Err(format!("there is no channel {name:?}: see `stockraft channel list`"));
        }
        // No policy after the first wider one ever applies to these SKUs.
        let at = policies.iter().position(|policy| includes(policy, sku)).unwrap_or(policies.len());
        let mut notes = Vec::new();
        for earlier in policies.iter_mut().take(at) {
            let before = earlier.clone();
            let (is_narrower, overlaps) = if before.skus.is_empty() {
                (covers(sku, &before.sku), overlap(sku, &before.sku))
            } else {
                let matching =
                    before.skus.iter().filter(|selected| matches_sku(sku, selected)).count();
                (matching == before.skus.len(), matching > 0)
            };
            if is_narrower {
                self.change(earlier, &values, channels);
                notes.extend(
                    (*earlier != before)
                        .then(|| format!("the narrower policy {:?} gets this too", before.sku)),
                );
            } else if overlaps {
                notes.push(format!(
                    "SKUs that also match {:?} keep that policy, which comes first: set it too",
                    before.sku
                ));
            }
        }
        let mut before = policies.get(at).cloned().unwrap_or_default();
        if before.sku != sku {
            before = Policy { sku: sku.into(), skus: Arc::default(), ..before };
        }
        let mut policy = before.clone();
        self.change(&mut policy, &values, channels);
        if policy != before {
            policies.retain(|policy| policy.sku != sku);
            policies.insert(at, policy);
        }
        Ok(notes)
    }
}

/// A typed name, with its accents encoded as in the policies.
pub(super) fn spelling(policies: &[Policy], typed: &str) -> String {
    let names = policies.iter().flat_map(|policy| policy.skus.iter().chain([&policy.sku]));
    let same = names.map(String::as_str).filter(|name| composed(name) == composed(typed));
    same.min_by_key(|name| *name != typed).unwrap_or(typed).into()
}

/// Returns true if a policy applies to all SKUs of a pattern, or has the pattern as its name.
fn includes(policy: &Policy, pattern: &str) -> bool {
    if policy.skus.is_empty() {
        return covers(&policy.sku, pattern);
    }
    policy.sku == pattern || policy.skus.contains(pattern)
}

/// Returns true if some text matches both patterns.
fn overlap(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|pattern| pattern.chars().collect::<Vec<_>>());
    let (mut open, mut seen) = (vec![(0, 0)], BTreeSet::new());
    while let Some((i, j)) = open.pop() {
        match (a.get(i), b.get(j)) {
            _ if i > a.len() || j > b.len() || !seen.insert((i, j)) => {}
            (None, None) => return true,
            (Some('*'), _) | (_, Some('*')) => open.extend([(i + 1, j), (i, j + 1)]),
            (Some(x), Some(y)) if x == y || *x == '?' || *y == '?' => open.push((i + 1, j + 1)),
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    // An exception for one SKU would be hidden by its selection, or change all of it.
    #[test]
    fn a_selection_is_changed_by_its_name_and_has_exceptions() {
        let skus = Arc::new(BTreeSet::from(["CAP", "TH\u{c9}"].map(String::from)));
        let mut policies = vec![Policy { sku: "Sale".into(), skus, ..Policy::default() }];
        for (sku, max) in [("Sale", "5"), ("THE\u{301}", "2"), ("S*", "9")] {
            let edit = PolicyEdit {
                sku: Some(sku.into()),
                max: Some(max.into()),
                ..PolicyEdit::default()
            };
            edit.apply(&mut policies, &[]).unwrap();
        }
        let found: Vec<String> =
            policies.iter().map(|policy| super::super::list::row(policy).join("|")).collect();
        assert_eq!(
            found,
            ["TH\u{c9}|shared|-|-|2|-", "Sale (2 selected)|shared|-|-|5|-", "S*|shared|-|-|9|-"]
        );
    }

    // The first match counts. So a rule at the wrong place does nothing, or takes other settings from its SKUs.
    #[test]
    fn a_setting_reaches_its_skus_and_leaves_the_others() {
        let (mut policies, channels) = (Vec::new(), ["ebay".to_string(), "woo".into()]);
        let mut set = |sku: &str, channel: Option<&str>, edit: PolicyEdit| {
            let edit =
                PolicyEdit { sku: Some(sku.into()), channel: channel.map(Into::into), ..edit };
            edit.apply(&mut policies, &channels).unwrap_or_else(|reason| vec![reason]).concat()
        };
        let max = |units: &str| PolicyEdit { max: Some(units.into()), ..PolicyEdit::default() };
        let buffer =
            |units: &str| PolicyEdit { buffer: Some(units.into()), ..PolicyEdit::default() };
        assert_eq!(set("*", None, buffer("1")), "");
        assert_eq!(set("TEE-*", None, max("9")), "");
        assert!(set("*", Some("ebay"), buffer("5%")).contains("narrower policy \"TEE-*\""));
        assert!(set("*-XL", None, max("3")).contains("also match \"TEE-*\""));
        assert_eq!(set("TEE-?", Some("woo"), max("none")), "");
        assert_eq!(
            set(
                "MUG",
                Some("woo"),
                PolicyEdit { weight: Some("3".into()), ..PolicyEdit::default() }
            ),
            ""
        );
        assert!(set("*", Some("ebya"), max("none")).contains("no channel"));
        assert!(set("*", None, buffer("two")).contains("a buffer is units"));
        let found: Vec<String> =
            policies.iter().map(|policy| super::super::list::row(policy).join("|")).collect();
        let expected = [
            "TEE-?|shared|ebay 5%, woo 1|-|ebay 9|-",
            "TEE-*|shared|ebay 5%, woo 1|-|9|-",
            "*-XL|shared|ebay 5%, woo 1|-|3|-",
            "MUG|shared|ebay 5%, woo 1|-|-|-",
            "*|shared|ebay 5%, woo 1|-|-|-",
        ];
        assert_eq!(found, expected);
        assert_eq!(
            policies[3].weights,
            Weights::Fixed([("ebay".into(), 1), ("woo".into(), 3)].into())
        );
    }
}
