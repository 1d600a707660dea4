//! Durations and days as people write them.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A duration: `"7d"`, `"500ms"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Millis(pub u64);

impl Millis {
    /// As the standard library's type.
    #[must_use]
    pub const fn duration(self) -> std::time::Duration {
        std::time::Duration::from_millis(self.0)
    }

    /// Parses a duration that may be 0: `"0s"`.
    pub fn or_zero<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::at_least(0, deserializer)
    }

    fn at_least<'de, D: Deserializer<'de>>(min: u64, deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let duration = humantime::parse_duration(&text).map_err(|error| {
            de::Error::custom(format!("{text:?} is no duration like \"7d\" or \"500ms\": {error}"))
        })?;
        // A century. Beyond it, sums of times could overflow.
        let max = 100 * 365 * 24 * 60 * 60 * 1000;
        match u64::try_from(duration.as_millis()) {
            Ok(ms) if (min..=max).contains(&ms) => Ok(Self(ms)),
            _ => Err(de::Error::custom(format!("{text:?} is not between {min}ms and 100 years"))),
        }
    }
}

impl<'de> Deserialize<'de> for Millis {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::at_least(1, deserializer)
    }
}

impl Serialize for Millis {
    /// Writes the duration in the largest unit that gives a whole number.
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s"), (1, "ms")];
        let fits = units.iter().find(|(unit, _)| self.0.is_multiple_of(*unit));
        let (unit, name) = fits.copied().unwrap_or((1, "ms"));
        to.serialize_str(&format!("{}{name}", self.0 / unit))
    }
}

/// A day, such as `"2027-06-30"`: its beginning in UTC, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Day(pub u64);

impl TryFrom<String> for Day {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let time = humantime::parse_rfc3339(&format!("{text}T00:00:00Z")).ok();
        let since = time.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
        let day = since.map(|since| Self(since.as_secs() * 1_000));
        day.ok_or_else(|| format!("{text:?} is no day: write it like \"2027-06-30\""))
    }
}
