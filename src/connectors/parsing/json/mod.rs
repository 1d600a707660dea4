//! Reads untrusted JSON. All parsers of channels use these functions.
//!
//! | module | job |
//! | --- | --- |
//! | `size` | bounds the memory of a document before it is parsed |
//! | `any` | checks a document without building it |
//! | `noise` | finds the JSON between a byte order mark and warnings, or says what came instead |
//! | `tree` | reads a type from a [`Value`], with `null` as an empty list |

mod any;
mod noise;
mod size;
mod tree;

use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;
use types::Amount;
use types::limits::{NAME_LEN_MAX, ORDER_LINES_MAX, QUANTITY_MAX};

pub use any::AnyJson;
pub use noise::{describe, find};
pub use size::{VALUES_MAX, check_values, values};
use tree::TreeDeserializer;

/// Reads a body of at most [`VALUES_MAX`] values. The error says whether the body is too large, is not JSON or has an
/// unexpected shape, and where. `serde_json` limits the nesting to 128 levels. A member that is a list may be `null`.
pub fn read<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, String> {
    check_values(body, VALUES_MAX)?;
    match serde_json::from_slice(body) {
        Ok(value) => Ok(value),
        Err(error) => {
            let tree = tree_with_null_list(body, &error)?;
            T::deserialize(TreeDeserializer::new(&tree)).map_err(|error| reason(&error))
        }
    }
}

/// The tree of a body that failed because a member is `null` and not a list. Few bodies have one, and the others need no tree.
fn tree_with_null_list(body: &[u8], error: &serde_json::Error) -> Result<Value, String> {
    if !error.to_string().starts_with("invalid type: null, expected a sequence") {
        return Err(reason(error));
    }
    match serde_json::from_slice(body).map_err(|error| reason(&error))? {
        Value::Null => Err(reason(error)),
        tree => Ok(tree),
    }
}

fn reason(error: &serde_json::Error) -> String {
    let category = if error.is_data() { "unexpected shape" } else { "bad JSON" };
    format!("{category}: {error}")
}

/// Checks that a quantity of units is one that an order or a reading may have.
pub fn quantity(quantity: i64) -> Result<i64, String> {
    if (0..=QUANTITY_MAX).contains(&quantity) {
        Ok(quantity)
    } else {
        Err(format!("a quantity of {quantity} is out of range"))
    }
}

/// Checks that an id or a SKU is at most [`NAME_LEN_MAX`] bytes long, as the state requires.
pub fn name(what: &str, text: &str) -> Result<String, String> {
    if text.len() > NAME_LEN_MAX {
        Err(format!("{what} is longer than {NAME_LEN_MAX} bytes"))
    } else {
        Ok(text.to_string())
    }
}

/// Reads a SKU. The text is trimmed, and an empty one gives `None`.
pub fn sku(text: Option<&str>) -> Result<Option<String>, String> {
    let text = text.map(types::text::trimmed).filter(|text| !text.is_empty());
    text.map(|text| name("a SKU", text)).transpose()
}

/// Cuts an untrusted text so that it fits into a message.
#[must_use]
pub fn shortened(text: &str) -> String {
    text.chars().take(64).collect()
}

/// A value that a channel sometimes writes as a number and sometimes as text.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub enum Scalar {
    /// `2`, `2.0`.
    Number(serde_json::Number),
    /// `"2"`, `"2.0"`, `"anything"`.
    Text(String),
}

impl TryFrom<Value> for Scalar {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        match value {
            Value::Number(number) => Ok(Self::Number(number)),
            Value::String(text) => Ok(Self::Text(text)),
            _ => Err("data did not match any variant of untagged enum Scalar"),
        }
    }
}

impl Scalar {
    /// Reads an id, which must not be empty or longer than [`NAME_LEN_MAX`]. Numbers of more than 64 bits are errors:
    /// they are read as floating point, in which different ids may become equal.
    pub fn id(&self, what: &str) -> Result<String, String> {
        const EXACT: f64 = 9_007_199_254_740_992.0;
        if let Self::Number(number) = self
            && number.is_f64()
            && number.as_f64().is_none_or(|float| float.abs() >= EXACT)
        {
            return Err(format!("{what} is too large a number: write it as text"));
        }
        let id = name(what, self.text().trim())?;
        if id.is_empty() { Err(format!("{what} is empty")) } else { Ok(id) }
    }

    /// Reads a whole number, however it is written: `2`, `2.0`, `"2"` and `"2.00"` are all two. A fraction is an
    /// error, since units cannot be divided.
    pub fn whole(&self) -> Result<i64, String> {
        let text = self.text();
        let (units, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), "0"));
        let is_whole = fraction.bytes().all(|digit| digit == b'0');
        let number = if is_whole { units.parse().ok() } else { None };
        number.ok_or_else(|| format!("{:?} is no whole number", shortened(&text)))
    }

    /// Reads a whole number that is a valid [`quantity`].
    pub fn units(&self) -> Result<i64, String> {
        quantity(self.whole()?)
    }

    /// Reads a quantity of goods that are sold by length or weight, as a [`Measure`]. Digits after the sixth decimal
    /// place are dropped, because they are floating point noise.
    pub fn measure(&self) -> Result<Measure, String> {
        let text = self.text();
        let wrong = || format!("{:?} is no quantity", shortened(&text));
        let (units, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), "0"));
        if fraction.is_empty() || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(wrong());
        }
        let digits: String = fraction.chars().chain("000000".chars()).take(6).collect();
        let millionths: i64 = digits.parse().map_err(|_| wrong())?;
        // A minus sign must be checked in the text: the whole part of -0.5 is 0, which has no sign.
        if millionths > 0 && units.starts_with('-') {
            return Err(wrong());
        }
        let units = quantity(units.parse().map_err(|_| wrong())?)?;
        Ok(Measure(units * Measure::UNIT + millionths))
    }

    /// The value as it was written.
    #[must_use]
    pub fn text(&self) -> std::borrow::Cow<'_, str> {
        match self {
            Self::Number(number) => number.to_string().into(),
            Self::Text(text) => text.into(),
        }
    }
}

/// The whole units in a number. A part of a unit cannot be sold.
#[must_use]
pub fn whole_units(units: f64) -> Option<i64> {
    // Larger floats cannot count units exactly. A 14-digit barcode that was typed as a quantity must fit, so that a
    // push can correct it.
    let in_range = units.abs() <= 1e15;
    // 5.999 999 counts as six, because sums of floats are not exact.
    in_range.then(|| format!("{:.0}", (units + 1e-6).floor()).parse().ok()).flatten()
}

/// The exact amount in a number. Sums of floats are not exact, so one that is nearly a decimal of five places counts as that.
#[must_use]
pub fn amount(units: f64) -> Option<Amount> {
    const DECIMALS: u32 = 100_000;
    let whole = whole_units(units)?;
    let part = (units - (units + 1e-6).floor()).max(0.0);
    let decimals = part * f64::from(DECIMALS);
    let part = if (decimals - decimals.round()).abs() < 0.01 {
        decimals.round() / f64::from(DECIMALS)
    } else {
        part
    };
    let ticks = whole_units((part * f64::from(u32::try_from(Amount::TICKS).ok()?)).round())?;
    Some(Amount::from_ticks(ticks.into()) + whole)
}

/// An amount as a number of JSON.
#[must_use]
pub fn number(amount: Amount) -> serde_json::Number {
    amount.to_string().parse().unwrap_or_else(|_| amount.floor().into())
}

/// A quantity in millionths of a unit, never negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Measure(i64);

impl Measure {
    const UNIT: i64 = 1_000_000;

    /// The number of whole units, rounded down.
    #[must_use]
    pub const fn whole(self) -> i64 {
        self.0 / Self::UNIT
    }

    /// The number of units that this quantity takes from stock, rounded up.
    #[must_use]
    pub const fn taken(self) -> i64 {
        (self.0 + Self::UNIT - 1) / Self::UNIT
    }
}

/// Converts a [`Value`] to a type. A member that is a list may be `null`.
pub fn shaped<T: DeserializeOwned>(value: &Value) -> Result<T, String> {
    T::deserialize(TreeDeserializer::new(value))
        .map_err(|error| format!("unexpected shape: {error}"))
}

/// Deserialises the lines of an order: the one list that may not be `null`. An order without lines would give all its
/// units back.
pub fn lines<'de, T, D>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: serde::Deserializer<'de>,
{
    Option::deserialize(deserializer)?.ok_or_else(|| D::Error::custom("the order's lines are null"))
}

/// Deserialises a member whose `null` means the same as its absence. Use it with `#[serde(default)]`.
pub fn or_default<'de, T, D>(deserializer: D) -> Result<T, D::Error>
where
    T: Default + Deserialize<'de>,
    D: serde::Deserializer<'de>,
{
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// Refuses an order that has more lines than the state accepts.
pub fn check_lines(count: usize) -> Result<(), String> {
    if count > ORDER_LINES_MAX {
        Err(format!("the order has more than {ORDER_LINES_MAX} lines"))
    } else {
        Ok(())
    }
}

/// A delivery that could not be understood. The reason is stored in the log and may quote the sender, so its length
/// is limited.
#[must_use]
pub fn dead(reason: &str) -> crate::ParseResult {
    crate::ParseResult::Dead(reason.chars().take(NAME_LEN_MAX).collect())
}

/// Checks a quantity that a place shows. It is negative if more was sold than was there.
pub fn level(shown: i64) -> Result<i64, String> {
    quantity(shown.saturating_abs()).map(|_| shown)
}

/// Deserialises a member whose `null` differs in meaning from its absence. With `#[serde(default)]`, an absent member
/// is `None`, and `null` is `Some(None)`.
pub fn present<'de, T, D>(deserializer: D) -> Result<Option<Option<T>>, D::Error>
where
    T: Deserialize<'de>,
    D: serde::Deserializer<'de>,
{
    Option::deserialize(deserializer).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rounding a fraction up would offer a unit that does not exist.
    #[test]
    fn parts_of_units_are_not_for_sale() {
        let floats = [17.0, 16.999_999_9, 2.5, -0.5, 1e300, f64::NAN];
        assert_eq!(floats.map(whole_units), [Some(17), Some(17), Some(2), Some(-1), None, None]);
    }
}
