//! Policies: an operator's rules for the allocation of SKUs. They hold numbers only; the node parses what people write.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;

use crate::Millis;
use crate::limits::{DAY_MS, NAME_LEN_MAX, POLICY_SKUS_MAX, QUANTITY_MAX};
use serde::{Deserialize, Serialize};

use crate::text::composed;

/// Parts per million.
pub type Ppm = u32;

/// The whole: 100 %.
pub const WHOLE_PPM: Ppm = 1_000_000;

/// The default risk of an `auto` buffer: 0.1 %.
pub const RISK_DEFAULT_PPM: Ppm = 1_000;

/// By default, a share is low below this part of its target: a quarter.
pub const LOW_DEFAULT_PPM: Ppm = 250_000;

/// By default, the time after which a sale weighs half as much as one of now.
pub const HALF_LIFE_DEFAULT_MS: Millis = 7 * DAY_MS;

/// Rules for the allocation of SKUs. The first policy whose glob matches applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The SKUs that it applies to: `*` stands for any characters, `?` for one.
    pub sku: String,
    pub mode: Mode,
    /// The proportions of the shares, in `split` mode.
    pub weights: Weights,
    /// The time after which a sale weighs half as much, where sales are measured. Above 0.
    pub half_life_ms: Option<Millis>,
    /// The smallest and the largest part of the stock that a share by measured sales may be: `0 <= floor <= cap <=`
    /// [`WHOLE_PPM`].
    pub floor: Option<Ppm>,
    /// See [`floor`](Self::floor).
    pub cap: Option<Ppm>,
    /// Units that each channel holds back, for safety.
    pub buffers: Each<Buffer>,
    /// How likely an `auto` buffer may be too small, each time: above 0, up to [`WHOLE_PPM`].
    pub risk: Option<Ppm>,
    /// The least quantity that is shown, as long as the share has as many units. The buffer gives way to it. 0 or more,
    /// like `max` and `end_at`.
    pub min: Each<i64>,
    /// The highest quantity that is shown.
    pub max: Each<i64>,
    /// A target of this or less is shown as 0, which ends the listing.
    pub end_at: Each<i64>,
    /// A share below this part of its target is low: it gets units from shares that have too many.
    pub low_share: Option<Ppm>,
    /// The units that may be sold ahead of stock. In `split`, all channels have the same.
    #[serde(with = "formats::since_3")]
    pub preorders: Each<Preorders>,
    /// A selection of SKUs. If it is not empty, the policy applies to exactly these, and `sku` is only its name.
    #[serde(with = "formats::since_5")]
    pub skus: Arc<BTreeSet<String>>,
}

/// The units that a channel may sell beyond the available ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Preorders {
    /// A part of the incoming units, rounded down.
    Incoming(Ppm),
    /// A fixed number.
    Units(i64),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Every channel shows all that is available, less its buffer. They can oversell each other for as long as a push
    /// takes.
    #[default]
    Shared,
    /// Each channel shows its share, less its buffer, and no raise is sent that could oversell.
    Split,
}

/// The proportions of shares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Weights {
    /// Fixed numbers by channel. A channel that is not named gets nothing. If none is named, all weigh the same.
    Fixed(BTreeMap<String, u32>),
    /// The measured sales of each channel.
    Velocity,
}

impl Default for Weights {
    fn default() -> Self {
        Self::Fixed(BTreeMap::new())
    }
}

/// A value for all channels, or for some by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Each<T> {
    /// One value for all channels.
    All(T),
    /// Values by channel. The other channels have none.
    Named(BTreeMap<String, T>),
}

impl<T> Default for Each<T> {
    fn default() -> Self {
        Self::Named(BTreeMap::new())
    }
}

impl<T: Copy> Each<T> {
    /// The value for a channel.
    #[must_use]
    pub fn of(&self, channel: &str) -> Option<T> {
        match self {
            Self::All(value) => Some(*value),
            Self::Named(named) => named.get(channel).copied(),
        }
    }

    /// All values, each with its channel; `None` for a value that applies to all.
    pub fn entries(&self) -> impl Iterator<Item = (Option<&str>, T)> {
        let (all, named) = match self {
            Self::All(value) => (Some(*value), None),
            Self::Named(named) => (None, Some(named)),
        };
        let named = named.into_iter().flatten();
        let named = named.map(|(channel, value)| (Some(channel.as_str()), *value));
        all.map(|value| (None, value)).into_iter().chain(named)
    }
}

/// The part of its share that a channel does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Buffer {
    /// A number of units.
    Units(i64),
    /// A part of the share, rounded up.
    Part(Ppm),
    /// Enough units for the sales that happen before the channel learns of them, except for the accepted risk. The node
    /// computes it from measurements.
    Auto,
}

impl Policy {
    /// Returns true if its selection has a SKU. A SKU that was created later may encode its accents differently.
    #[must_use]
    pub fn selects(&self, sku: &str) -> bool {
        self.skus.contains(sku) || !sku.is_ascii() && self.skus.contains(&*composed(sku))
    }

    /// Returns true if its selection or its pattern matches a SKU.
    #[must_use]
    pub fn applies_to(&self, sku: &str) -> bool {
        if self.skus.is_empty() { matches_sku(&self.sku, sku) } else { self.selects(sku) }
    }

    /// The channels that it names.
    pub fn channels(&self) -> impl Iterator<Item = &str> {
        let weighed = match &self.weights {
            Weights::Fixed(weights) => Some(weights.keys().map(String::as_str)),
            Weights::Velocity => None,
        };
        let units = [&self.min, &self.max, &self.end_at].into_iter().flat_map(|each| {
            let named = each.entries();
            named.filter_map(|(channel, _)| channel)
        });
        let buffers = self.buffers.entries().filter_map(|(channel, _)| channel);
        let ahead = self.preorders.entries().filter_map(|(channel, _)| channel);
        weighed.into_iter().flatten().chain(buffers).chain(units).chain(ahead)
    }

    /// Returns what is wrong with its values, if anything. The channels that it names may still be unknown: see
    /// [`channels`](Self::channels).
    pub fn check(&self) -> Result<(), &'static str> {
        if self.skus.iter().chain([&self.sku]).any(|sku| sku.len() > NAME_LEN_MAX) {
            return Err("sku: no SKU is as long as that");
        }
        if let Weights::Fixed(weights) = &self.weights
            && !weights.is_empty()
            && weights.values().all(|weight| *weight == 0)
        {
            return Err("weights: they add up to 0, so nobody would get anything");
        }
        let whole = |part: Option<Ppm>| part.is_none_or(|part| part <= WHOLE_PPM);
        if ![self.floor, self.cap, self.risk, self.low_share].into_iter().all(whole) {
            return Err("floor, cap, risk and low_share: between 0 % and 100 %");
        }
        if self.floor.unwrap_or(0) > self.cap.unwrap_or(WHOLE_PPM) {
            return Err("floor: not above cap");
        }
        if self.risk == Some(0) {
            return Err("risk: above 0 %; no buffer is large enough for none");
        }
        if self.half_life_ms == Some(0) {
            return Err("half_life: longer than nothing");
        }
        let negative = |each: &Each<i64>| each.entries().any(|(_, units)| units < 0);
        if [&self.min, &self.max, &self.end_at].into_iter().any(negative) {
            return Err("min, max and end_at: 0 or more");
        }
        let wrong = |buffer: Buffer| match buffer {
            Buffer::Units(units) => units < 0,
            Buffer::Part(part) => part > WHOLE_PPM,
            Buffer::Auto => false,
        };
        if self.buffers.entries().any(|(_, buffer)| wrong(buffer)) {
            return Err("buffers: units of 0 or more, a part up to 100 %, or auto");
        }
        for (channel, rule) in self.preorders.entries() {
            if !matches!(
                rule,
                Preorders::Incoming(0..=WHOLE_PPM) | Preorders::Units(0..=QUANTITY_MAX)
            ) {
                return Err(
                    "preorders: a part of the incoming units up to 100 %, or 0 to 1000000000 units",
                );
            } else if channel.is_some() && self.mode == Mode::Split {
                // Receipts serve the oldest orders. So a pre-order would take the units of a channel that sells none.
                return Err("preorders: in split, one value counts for all channels");
            }
        }
        Ok(())
    }

    /// The buffer, and the quantity to show, for a share of `allocated` units. `auto` is the computed buffer.
    #[must_use]
    pub fn shown_of(&self, channel: &str, allocated: i64, auto: i64) -> (i64, i64) {
        let buffer = match self.buffers.of(channel) {
            None => 0,
            Some(Buffer::Units(units)) => units.max(0),
            Some(Buffer::Part(part)) => part_of(allocated, part),
            Some(Buffer::Auto) => auto.max(0),
        };
        let mut shown = allocated.saturating_sub(buffer).max(0);
        if let Some(min) = self.min.of(channel) {
            shown = shown.max(min.min(allocated));
        }
        if let Some(max) = self.max.of(channel) {
            shown = shown.min(max.max(0));
        }
        if self.end_at.of(channel).is_some_and(|end| shown <= end) {
            shown = 0;
        }
        (buffer, shown)
    }
}

/// Checks the number of SKUs that all policies together select.
pub fn check_selected(skus: usize) -> Result<(), String> {
    if skus > POLICY_SKUS_MAX {
        return Err(alloc::format!(
            "all rules together may select {POLICY_SKUS_MAX} products: use a pattern such as TEE-*"
        ));
    }
    Ok(())
}

/// Returns true if a pattern matches all that another one does. It tries the other's shortest text, and one whose stars
/// are too long for any `?`.
#[must_use]
pub fn covers(wide: &str, narrow: &str) -> bool {
    let text = |star: usize| narrow.replace('?', "\0").replace('*', &"\0".repeat(star));
    matches_sku(wide, &text(0)) && matches_sku(wide, &text(wide.len() + 1))
}

/// A part of some units, rounded up.
fn part_of(units: i64, part: Ppm) -> i64 {
    let product = i128::from(units.max(0)) * i128::from(part);
    i64::try_from((product + i128::from(WHOLE_PPM) - 1) / i128::from(WHOLE_PPM)).unwrap_or(units)
}

/// Returns true if a pattern matches a SKU, however the accents of both are encoded.
#[must_use]
pub fn matches_sku(pattern: &str, sku: &str) -> bool {
    let is_ascii = || pattern.is_ascii() && sku.is_ascii();
    matches(pattern, sku) || !is_ascii() && matches(&composed(pattern), &composed(sku))
}

/// Returns true if a glob of `*` and `?` matches all of a text. Takes time proportional to the product of their lengths
/// at most, whatever the pattern, and no memory.
#[must_use]
pub fn matches(glob: &str, text: &str) -> bool {
    let (mut glob, mut text) = (glob.chars(), text.chars());
    // The glob after the last `*`, and the text after what this `*` has matched so far.
    let mut star = None;
    loop {
        let (mut rest_of_glob, mut rest_of_text) = (glob.clone(), text.clone());
        match (rest_of_glob.next(), rest_of_text.next()) {
            (None, None) => return true,
            (Some('*'), _) => {
                star = Some((rest_of_glob.clone(), text.clone()));
                glob = rest_of_glob;
            }
            (Some(requested), Some(found)) if requested == '?' || requested == found => {
                (glob, text) = (rest_of_glob, rest_of_text);
            }
            _ => {
                let Some((behind, swallowed)) = &mut star else { return false };
                if swallowed.next().is_none() {
                    return false;
                }
                (glob, text) = (behind.clone(), swallowed.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn what_is_shown_of_a_share_is_within_it() {
        // A minimum that invents units, or a buffer that hides more than there are, would oversell or wrap.
        let policy = |buffer: Buffer| Policy { buffers: Each::All(buffer), ..Policy::default() };
        for (buffer, allocated, shown) in [
            (Buffer::Units(2), 40, (2, 38)),
            (Buffer::Units(50), 40, (50, 0)),
            (Buffer::Part(50_000), 100, (5, 95)),
            (Buffer::Part(50_000), 1, (1, 0)),
            (Buffer::Part(WHOLE_PPM), i64::MAX, (i64::MAX, 0)),
            (Buffer::Auto, 10, (7, 3)),
        ] {
            assert_eq!(policy(buffer).shown_of("shop", allocated, 7), shown, "{buffer:?}");
        }
        let bounded = Policy {
            buffers: Each::All(Buffer::Units(5)),
            min: Each::All(2),
            max: Each::Named([("shop".to_string(), 10)].into()),
            end_at: Each::All(1),
            ..Policy::default()
        };
        let shown = |channel: &str, allocated| bounded.shown_of(channel, allocated, 0).1;
        assert_eq!([0, 1, 2, 6, 9, 99].map(|units| shown("shop", units)), [0, 0, 2, 2, 4, 10]);
        assert_eq!(shown("other", 99), 94);
    }

    #[test]
    fn what_cannot_be_meant_is_named() {
        // A policy that gives nobody anything, or more than there is, must not be committed.
        let weights = |weight| Weights::Fixed([("shop".to_string(), weight)].into());
        let skus = Arc::new(BTreeSet::from([String::from("CAF\u{c9}")]));
        let good = Policy { weights: weights(40), skus, ..Policy::default() };
        assert!(good.selects("CAFE\u{301}") && !good.selects("CAFE"));
        assert_eq!(good.check(), Ok(()));
        for (bad, what) in [
            (Policy { weights: weights(0), ..good.clone() }, "weights"),
            (Policy { buffers: Each::All(Buffer::Units(-1)), ..good.clone() }, "buffers"),
            (Policy { buffers: Each::All(Buffer::Part(WHOLE_PPM + 1)), ..good.clone() }, "buffers"),
            (Policy { end_at: Each::All(-1), ..good.clone() }, "end_at"),
            (Policy { floor: Some(500_000), cap: Some(400_000), ..good.clone() }, "floor"),
            (Policy { risk: Some(0), ..good.clone() }, "risk"),
            (Policy { low_share: Some(WHOLE_PPM + 1), ..good.clone() }, "low_share"),
            (Policy { sku: "*".repeat(NAME_LEN_MAX + 1), ..good.clone() }, "sku"),
            (Policy { half_life_ms: Some(0), ..good }, "half_life"),
        ] {
            assert!(bad.check().unwrap_err().contains(what), "{bad:?}");
        }
    }

    #[test]
    fn globs_match_whole_texts() {
        // If a prefix counted as a match, a SKU would get another's policy.
        for (glob, text, expected) in [
            ("*", "", true),
            ("*", "TEE-M", true),
            ("TEE-*", "TEE-M", true),
            ("TEE-*", "XTEE-M", false),
            ("TEE-?", "TEE-XL", false),
            ("*-M", "TEE-M-M", true),
            ("", "a", false),
            ("a*b*c", "aXXbYYc", true),
            ("a*b*c", "aXXbYY", false),
        ] {
            assert_eq!(matches(glob, text), expected, "{glob} {text}");
        }
    }
}
