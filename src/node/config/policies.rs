//! Allocation policies as people write them, in a config file and in the API.

use std::collections::BTreeMap;
use std::sync::Arc;

use connectors::settings::Millis;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use types::policy::{self, Buffer, Ppm, Preorders};
use utoipa::ToSchema;

/// How a SKU is allocated. The first policy whose pattern matches applies.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyConfig {
    /// The SKUs: `*` stands for any characters, `?` for one.
    pub sku: String,
    /// A selection of exact SKUs. With it, `sku` is only the name of the policy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skus: Vec<String>,
    /// How stock is divided between channels.
    pub mode: ModeConfig,
    /// For `split`: the proportions of the shares. Either numbers by channel, or `velocity` for what each channel
    /// sells. A channel that is not named gets nothing. If none is named, all get the same.
    #[serde(default)]
    #[schema(value_type = Value, example = json!({"amazon-us": 40, "shopify-eu": 30}))]
    pub weights: WeightsConfig,
    /// The time after which a sale counts half as much for `velocity`: 7 days if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "7d")]
    pub half_life: Option<Millis>,
    /// The smallest share of a channel with `velocity`, as a part of the whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "5%")]
    pub floor: Option<Fraction>,
    /// The largest share of a channel with `velocity`, as a part of the whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "60%")]
    pub cap: Option<Fraction>,
    /// The units that are held back, by channel or for all: a number, a part of the share (`5%`), or `auto`.
    #[serde(default)]
    #[schema(value_type = Value, example = json!({"amazon-us": 2, "shopify-eu": "5%", "ebay": "auto"}))]
    pub buffers: Buffers,
    /// The probability that an `auto` buffer is too small, each time: 0.1 % if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "0.1%")]
    pub risk: Option<Fraction>,
    /// The least that is shown while there is enough stock, even if the buffer becomes smaller. By channel or for all.
    #[serde(default, skip_serializing_if = "UnitsByChannel::is_nothing")]
    #[schema(value_type = Value, example = json!(1))]
    pub min: UnitsByChannel,
    /// The most that is shown. By channel or for all.
    #[serde(default, skip_serializing_if = "UnitsByChannel::is_nothing")]
    #[schema(value_type = Value, example = json!({"ebay": 20}))]
    pub max: UnitsByChannel,
    /// With this quantity or less, 0 is shown. By channel or for all.
    #[serde(default, skip_serializing_if = "UnitsByChannel::is_nothing")]
    #[schema(value_type = Value, example = json!(1))]
    pub end_at: UnitsByChannel,
    /// Below this part of its target a share is low, and gets units from shares above their targets: 25 % if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "25%")]
    pub low_share: Option<Fraction>,
    /// The units that are sold ahead of stock: `incoming`, a part of the incoming ones (`50%`), or a fixed number. For all
    /// channels, or in `shared` also by channel.
    #[serde(default, skip_serializing_if = "PreordersConfig::is_nothing")]
    #[schema(value_type = Value, example = json!({"shopify-eu": "incoming"}))]
    pub preorders: PreordersConfig,
}

/// `shared`: every channel shows all available units. `split`: each shows its share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ModeConfig {
    /// Every channel shows all available units.
    Shared,
    /// Each channel shows its share.
    Split,
}

/// A part of a whole in millionths. It is written in percent or as a fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fraction(pub Ppm);

/// The proportions of the shares.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct WeightsConfig(pub policy::Weights);

/// The units that are held back, by channel or for all.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Buffers(pub policy::Each<Buffer>);

/// Units by channel, or for all.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnitsByChannel(pub policy::Each<i64>);

impl UnitsByChannel {
    fn is_nothing(&self) -> bool {
        self.0.entries().next().is_none()
    }
}

/// The units that are sold ahead of stock, by channel or for all.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PreordersConfig(pub policy::Each<Preorders>);

impl PreordersConfig {
    fn is_nothing(&self) -> bool {
        self.0.entries().next().is_none()
    }

    /// One value as people write it.
    #[must_use]
    pub fn in_words(rule: Preorders) -> String {
        match rule {
            Preorders::Incoming(policy::WHOLE_PPM) => INCOMING.into(),
            Preorders::Incoming(part) => in_percent(part),
            Preorders::Units(units) => units.to_string(),
        }
    }
}

/// A value that may be written in several ways.
#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum WrittenValue {
    Number(i64),
    Fraction(f64),
    Text(String),
    Named(BTreeMap<String, WrittenValue>),
}

impl WrittenValue {
    fn in_words(&self) -> String {
        match self {
            Self::Number(number) => number.to_string(),
            Self::Fraction(fraction) => fraction.to_string(),
            Self::Text(text) => format!("{text:?}"),
            Self::Named(_) => "a table".into(),
        }
    }
}

/// Parses a value. The error names the allowed forms.
fn read_value<'de, D: Deserializer<'de>, T>(
    from: D,
    may_be: &str,
    read: impl FnOnce(WrittenValue) -> Result<T, String>,
) -> Result<T, D::Error> {
    let written = WrittenValue::deserialize(from).map_err(|_| de::Error::custom(may_be))?;
    read(written).map_err(|found| de::Error::custom(format!("{may_be}; {found} is none")))
}

const PART: &str = "a part of the whole is a text like \"0.1%\", or a fraction like 0.001";
const WEIGHTS: &str = "weights are \"velocity\", or whole numbers from 0 up by channel";
const BUFFER: &str = "a buffer is units (2), a part of the share (\"5%\") or \"auto\"";
const PREORDERS: &str =
    "preorders are \"incoming\", a part of the incoming units (\"50%\") or units (20)";
const INCOMING: &str = "incoming";
const UNITS: &str = "this is units from 0 up, for all channels or by channel";

/// Parses percent with up to four decimal places, exactly.
fn percent(text: &str) -> Option<Ppm> {
    let number = text.trim().strip_suffix('%')?.trim_end();
    let (whole, rest) = number.split_once('.').unwrap_or((number, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || rest.len() > 4 || !digits(whole) || !digits(rest) {
        return None;
    }
    let ppm: Ppm = format!("{whole}{rest:0<4}").parse().ok()?;
    (ppm <= policy::WHOLE_PPM).then_some(ppm)
}

/// Millionths in percent.
#[must_use]
pub fn in_percent(ppm: Ppm) -> String {
    let text = format!("{}.{:04}", ppm / 10_000, ppm % 10_000);
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

impl Fraction {
    /// Parses a text in percent.
    pub fn parse(text: &str) -> Result<Self, String> {
        percent(text).map(Self).ok_or_else(|| format!("{PART}; {text:?} is none"))
    }

    fn of_fraction(fraction: f64) -> Option<Self> {
        let ppm = (fraction * f64::from(policy::WHOLE_PPM)).round();
        #[expect(
            clippy::as_conversions,
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "checked to be in range"
        )]
        (0.0..=f64::from(policy::WHOLE_PPM)).contains(&ppm).then_some(Self(ppm as Ppm))
    }
}

impl<'de> Deserialize<'de> for Fraction {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        read_value(from, PART, |written| {
            let part = match &written {
                WrittenValue::Text(text) => percent(text).map(Self),
                WrittenValue::Fraction(fraction) => Self::of_fraction(*fraction),
                WrittenValue::Number(_) | WrittenValue::Named(_) => None,
            };
            part.ok_or_else(|| written.in_words())
        })
    }
}

impl Serialize for Fraction {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&in_percent(self.0))
    }
}

impl<'de> Deserialize<'de> for WeightsConfig {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        read_value(from, WEIGHTS, |written| match written {
            WrittenValue::Text(text) if text == "velocity" => Ok(Self(policy::Weights::Velocity)),
            WrittenValue::Named(named) => {
                let weight = |(channel, written): (String, WrittenValue)| match written {
                    WrittenValue::Number(n) if u32::try_from(n).is_ok() => {
                        Ok((channel, u32::try_from(n).unwrap_or_default()))
                    }
                    other => Err(format!("{} of {channel}", other.in_words())),
                };
                let weights = named.into_iter().map(weight).collect::<Result<_, _>>()?;
                Ok(Self(policy::Weights::Fixed(weights)))
            }
            other => Err(other.in_words()),
        })
    }
}

impl Serialize for WeightsConfig {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            policy::Weights::Fixed(weights) => weights.serialize(to),
            policy::Weights::Velocity => to.serialize_str("velocity"),
        }
    }
}

/// Parses a value for all channels, or values by channel.
fn each<T>(
    written: WrittenValue,
    read: impl Fn(&WrittenValue) -> Option<T>,
) -> Result<policy::Each<T>, String> {
    let WrittenValue::Named(named) = written else {
        return read(&written).map(policy::Each::All).ok_or_else(|| written.in_words());
    };
    let named = named.into_iter().map(|(channel, written)| match read(&written) {
        Some(value) => Ok((channel, value)),
        None => Err(format!("{} of {channel}", written.in_words())),
    });
    named.collect::<Result<_, _>>().map(policy::Each::Named)
}

fn shown<T: Copy>(each: &policy::Each<T>, write: impl Fn(T) -> WrittenValue) -> WrittenValue {
    match each {
        policy::Each::All(value) => write(*value),
        policy::Each::Named(named) => WrittenValue::Named(
            named.iter().map(|(name, value)| (name.clone(), write(*value))).collect(),
        ),
    }
}

fn units(written: &WrittenValue) -> Option<i64> {
    match written {
        WrittenValue::Number(n) => u32::try_from(*n).ok().map(i64::from),
        _ => None,
    }
}

impl<'de> Deserialize<'de> for Buffers {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let buffer = |written: &WrittenValue| match written {
            WrittenValue::Text(text) if text == "auto" => Some(Buffer::Auto),
            WrittenValue::Text(text) => percent(text).map(Buffer::Part),
            written => units(written).map(Buffer::Units),
        };
        read_value(from, BUFFER, |written| each(written, buffer).map(Self))
    }
}

impl Serialize for Buffers {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let buffer = |buffer| match buffer {
            Buffer::Units(units) => WrittenValue::Number(units),
            Buffer::Part(part) => WrittenValue::Text(in_percent(part)),
            Buffer::Auto => WrittenValue::Text("auto".into()),
        };
        shown(&self.0, buffer).serialize(to)
    }
}

impl<'de> Deserialize<'de> for PreordersConfig {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let rule = |written: &WrittenValue| match written {
            WrittenValue::Text(text) if text == INCOMING => {
                Some(Preorders::Incoming(policy::WHOLE_PPM))
            }
            WrittenValue::Text(text) => percent(text).map(Preorders::Incoming),
            written => units(written).map(Preorders::Units),
        };
        read_value(from, PREORDERS, |written| each(written, rule).map(Self))
    }
}

impl Serialize for PreordersConfig {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let rule = |rule| match rule {
            Preorders::Units(units) => WrittenValue::Number(units),
            Preorders::Incoming(_) => WrittenValue::Text(Self::in_words(rule)),
        };
        shown(&self.0, rule).serialize(to)
    }
}

impl<'de> Deserialize<'de> for UnitsByChannel {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        read_value(from, UNITS, |written| each(written, units).map(Self))
    }
}

impl Serialize for UnitsByChannel {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        shown(&self.0, WrittenValue::Number).serialize(to)
    }
}

impl From<&PolicyConfig> for policy::Policy {
    fn from(config: &PolicyConfig) -> Self {
        let part = |part: Option<Fraction>| part.map(|part| part.0);
        Self {
            sku: config.sku.clone(),
            skus: Arc::new(config.skus.iter().cloned().collect()),
            mode: match config.mode {
                ModeConfig::Shared => policy::Mode::Shared,
                ModeConfig::Split => policy::Mode::Split,
            },
            weights: config.weights.0.clone(),
            half_life_ms: config.half_life.map(|half_life| half_life.0),
            floor: part(config.floor),
            cap: part(config.cap),
            buffers: config.buffers.0.clone(),
            risk: part(config.risk),
            min: config.min.0.clone(),
            max: config.max.0.clone(),
            end_at: config.end_at.0.clone(),
            low_share: part(config.low_share),
            preorders: config.preorders.0.clone(),
        }
    }
}

impl From<&policy::Policy> for PolicyConfig {
    fn from(policy: &policy::Policy) -> Self {
        Self {
            sku: policy.sku.clone(),
            skus: policy.skus.iter().cloned().collect(),
            mode: match policy.mode {
                policy::Mode::Shared => ModeConfig::Shared,
                policy::Mode::Split => ModeConfig::Split,
            },
            weights: WeightsConfig(policy.weights.clone()),
            half_life: policy.half_life_ms.map(Millis),
            floor: policy.floor.map(Fraction),
            cap: policy.cap.map(Fraction),
            buffers: Buffers(policy.buffers.clone()),
            risk: policy.risk.map(Fraction),
            min: UnitsByChannel(policy.min.clone()),
            max: UnitsByChannel(policy.max.clone()),
            end_at: UnitsByChannel(policy.end_at.clone()),
            low_share: policy.low_share.map(Fraction),
            preorders: PreordersConfig(policy.preorders.clone()),
        }
    }
}

/// The errors in the policies of a file with these channels, each with a text to find its line.
pub(super) fn check(policies: &[PolicyConfig], channels: &[&str]) -> Vec<(String, String)> {
    let mut errors = Vec::new();
    if policies.len() > types::limits::POLICIES_MAX {
        let max = types::limits::POLICIES_MAX;
        errors.push(("policy".into(), format!("policy: at most {max} of them")));
    }
    if let Err(reason) =
        policy::check_selected(policies.iter().map(|config| config.skus.len()).sum())
    {
        errors.push(("skus".into(), format!("policy: {reason}")));
    }
    for config in policies {
        let policy = policy::Policy::from(config);
        let sku = &policy.sku;
        if let Err(reason) = policy.check() {
            errors.push((format!("\"{sku}\""), format!("policy {sku:?}: {reason}")));
        }
        let mut unknown: Vec<&str> =
            policy.channels().filter(|name| !channels.contains(name)).collect();
        unknown.sort_unstable();
        unknown.dedup();
        for name in unknown {
            let near = connectors::settings::nearest(name, channels.iter().copied());
            let hint = near.map(|near| format!("; did you mean {near:?}?")).unwrap_or_default();
            let message = format!("policy {sku:?} names {name:?}, which is no channel here{hint}");
            errors.push((name.into(), message));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    // A policy that is read and written back must not change. Otherwise an operator who changes one number would change
    // others.
    #[test]
    fn policies_come_back_as_they_were_said() {
        let all = json!({
            "sku": "TEE-*", "mode": "split", "weights": "velocity", "half_life": "7d", "floor": "5%", "cap": "62.5%",
            "buffers": {"amazon-us": 2, "ebay": "auto", "shopify-eu": "0.0001%"}, "risk": "0.1%", "min": 1,
            "max": {"ebay": 20}, "end_at": {"amazon-us": 1, "ebay": 2}, "low_share": "100%",
            "preorders": "incoming", "skus": ["CAP", "MUG"],
        });
        let few = json!({
            "sku": "*", "mode": "shared", "weights": {"ebay": 40}, "buffers": "auto", "preorders": {"ebay": 5, "woo": "50%"},
        });
        let least = json!({"sku": "*", "mode": "shared", "weights": {}, "buffers": {}});
        for written in [all, few, least] {
            let read: PolicyConfig = serde_json::from_value(written.clone()).unwrap();
            let agreed = policy::Policy::from(&read);
            assert_eq!(serde_json::to_value(PolicyConfig::from(&agreed)).unwrap(), written);
            let toml = toml::to_string(&read).unwrap();
            assert_eq!(toml::from_str::<PolicyConfig>(&toml).unwrap(), read, "{toml}");
        }
        let fraction: Fraction = serde_json::from_value(json!(0.001)).unwrap();
        assert_eq!(fraction, Fraction(1_000));
    }

    // An invalid policy must not be taken for something else, and its author must be able to find the error.
    #[test]
    fn what_is_no_policy_is_named() {
        let with = |name: &str, value: Value| {
            let mut written = json!({"sku": "*", "mode": "split"});
            written[name] = value;
            serde_json::from_value::<PolicyConfig>(written)
                .map(|policy| policy::Policy::from(&policy).check())
        };
        for (name, value, expected) in [
            ("weights", json!({"ebay": -3}), "-3 of ebay"),
            ("weights", json!({"ebay": 1.5}), "1.5 of ebay"),
            ("weights", json!("speed"), "\"speed\""),
            ("buffers", json!({"ebay": "5"}), "\"5\" of ebay"),
            ("buffers", json!({"ebay": "101%"}), "\"101%\" of ebay"),
            ("buffers", json!(-1), "-1"),
            ("risk", json!("1"), "\"1\""),
            ("risk", json!(1), "0.001"),
            ("floor", json!("0.00001%"), "\"0.00001%\""),
            ("max", json!({"ebay": -1}), "-1 of ebay"),
            ("preorders", json!("all"), "\"all\""),
            ("preorders", json!(-5), "-5"),
            ("half_life", json!("a while"), "no duration"),
        ] {
            let reason = with(name, value.clone()).unwrap_err().to_string();
            assert!(reason.contains(expected), "{name} {value}: {reason}");
        }
        let nothing = with("weights", json!({"ebay": 0, "shop": 0})).unwrap();
        assert!(nothing.unwrap_err().contains("add up to 0"));
        // 40/30/20/20 is correct: weights are proportions.
        assert_eq!(with("weights", json!({"a": 40, "b": 30, "c": 20, "d": 20})).unwrap(), Ok(()));
        let written: PolicyConfig =
            serde_json::from_value(json!({"sku": "*", "mode": "split", "buffers": {"ebya": 1}}))
                .unwrap();
        let faults = check(&[written], &["ebay"]);
        assert!(faults[0].1.contains("did you mean \"ebay\"?"), "{faults:?}");
    }
}
