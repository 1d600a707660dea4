//! Policies: an operator's rules for the allocation of SKUs. They hold numbers only; the node parses what people write.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::allocation::matches;
use crate::limits::NAME_LEN_MAX;

/// Parts per million.
pub type Ppm = u32;
/// The whole: 100 %.
pub const WHOLE_PPM: Ppm = 1_000_000;
/// By default, a share is low below this part of its target: a quarter.
pub const LOW_DEFAULT_PPM: Ppm = 250_000;
/// Rules for the allocation of SKUs. The first policy whose glob matches counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyV1 {
    /// The SKUs that it applies to: `*` stands for any characters, `?` for one.
    pub sku: String,
    /// The mode of allocation.
    pub mode: ModeV1,
    /// The proportions of the shares, in `split` mode.
    pub weights: WeightsV1,
    /// The time after which a sale weighs half as much, where sales are measured.
    pub half_life_ms: Option<Millis>,
    /// The smallest and the largest part of the stock that a share by measured sales may be.
    pub floor: Option<Ppm>,
    /// See [`floor`](Self::floor).
    pub cap: Option<Ppm>,
    /// Units that each channel holds back, for safety.
    pub buffers: EachV1<BufferV1>,
    /// How likely an `auto` buffer may be too small, each time.
    pub risk: Option<Ppm>,
    /// The least quantity that is shown, as long as the share has as many units. The buffer gives way to it.
    pub min: EachV1<i64>,
    /// The highest quantity that is shown.
    pub max: EachV1<i64>,
    /// A target of this or less is shown as 0, which ends the listing.
    pub end_at: EachV1<i64>,
    /// A share below this part of its target is low: it gets units from shares that have too many.
    pub low_share: Option<Ppm>,
}

/// The modes of allocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModeV1 {
    /// Every channel shows all that is available, less its buffer. They can oversell each other for
    /// as long as a push takes.
    #[default]
    Shared,
    /// Each channel shows its share, less its buffer, and no raise is sent that could oversell.
    Split,
}

/// The proportions of shares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WeightsV1 {
    /// Fixed numbers by channel. A channel that is not named gets nothing. If none is named, all weigh the same.
    Fixed(BTreeMap<String, u32>),
    /// The measured sales of each channel.
    Velocity,
}

impl Default for WeightsV1 {
    fn default() -> Self {
        Self::Fixed(BTreeMap::new())
    }
}

/// A value for all channels, or for some by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EachV1<T> {
    /// One value for all channels.
    All(T),
    /// Values by channel. The other channels have none.
    Named(BTreeMap<String, T>),
}

impl<T> Default for EachV1<T> {
    fn default() -> Self {
        Self::Named(BTreeMap::new())
    }
}

impl<T: Copy> EachV1<T> {
    /// The value for a channel.
    #[must_use]
    pub fn of(&self, channel: &str) -> Option<T> {
        match self {
            Self::All(said) => Some(*said),
            Self::Named(named) => named.get(channel).copied(),
        }
    }

    /// All values, each with its channel; `None` for a value that applies to all.
    pub fn entries(&self) -> impl Iterator<Item = (Option<&str>, T)> {
        let (all, named) = match self {
            Self::All(said) => (Some(*said), None),
            Self::Named(named) => (None, Some(named)),
        };
        let named = named.into_iter().flatten();
        let named = named.map(|(channel, said)| (Some(channel.as_str()), *said));
        all.map(|said| (None, said)).into_iter().chain(named)
    }
}

/// The part of its share that a channel does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BufferV1 {
    /// A number of units.
    Units(i64),
    /// A part of the share, rounded up.
    Part(Ppm),
    /// Enough units for the sales before the channel hears of them, except for the accepted risk. The node computes it
    /// from measurements: see [`Pace::buffer`](crate::velocity::Pace::buffer).
    Auto,
}

impl PolicyV1 {
    /// The channels that it names.
    pub fn channels(&self) -> impl Iterator<Item = &str> {
        let weighed = match &self.weights {
            WeightsV1::Fixed(weights) => Some(weights.keys().map(String::as_str)),
            WeightsV1::Velocity => None,
        };
        let units = [&self.min, &self.max, &self.end_at].into_iter().flat_map(|each| {
            let named = each.entries();
            named.filter_map(|(channel, _)| channel)
        });
        let buffers = self.buffers.entries().filter_map(|(channel, _)| channel);
        weighed.into_iter().flatten().chain(buffers).chain(units)
    }

    /// Returns what is wrong with its values, if anything. The channels that it names may still be unknown: see
    /// [`channels`](Self::channels).
    pub fn check(&self) -> Result<(), &'static str> {
        if self.sku.len() > NAME_LEN_MAX {
            return Err("sku: no SKU is as long as that");
        }
        if let WeightsV1::Fixed(weights) = &self.weights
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
        let negative = |each: &EachV1<i64>| each.entries().any(|(_, units)| units < 0);
        if [&self.min, &self.max, &self.end_at].into_iter().any(negative) {
            return Err("min, max and end_at: 0 or more");
        }
        let wrong = |buffer: BufferV1| match buffer {
            BufferV1::Units(units) => units < 0,
            BufferV1::Part(part) => part > WHOLE_PPM,
            BufferV1::Auto => false,
        };
        if self.buffers.entries().any(|(_, buffer)| wrong(buffer)) {
            return Err("buffers: units of 0 or more, a part up to 100 %, or auto");
        }
        Ok(())
    }

    /// The buffer, and the quantity to show, for a share of `allocated` units. `auto` is the computed buffer.
    #[must_use]
    pub fn shown_of(&self, channel: &str, allocated: i64, auto: i64) -> (i64, i64) {
        let buffer = match self.buffers.of(channel) {
            None => 0,
            Some(BufferV1::Units(units)) => units.max(0),
            Some(BufferV1::Part(part)) => part_of(allocated, part),
            Some(BufferV1::Auto) => auto.max(0),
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

/// A part of some units, rounded up.
fn part_of(units: i64, part: Ppm) -> i64 {
    let product = i128::from(units.max(0)) * i128::from(part);
    i64::try_from((product + i128::from(WHOLE_PPM) - 1) / i128::from(WHOLE_PPM)).unwrap_or(units)
}

/// The policy that applies to a SKU.
#[must_use]
pub fn policy_of<'a>(policies: &'a [PolicyV1], sku: &str) -> Option<&'a PolicyV1> {
    policies.iter().find(|policy| matches(&policy.sku, sku))
}
