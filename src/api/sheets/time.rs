//! Reads times as people write them: `2026-12-20 14:30`, `20.12.2026`, `12/20/2026 2:30 PM`, `20 Dec 2026`.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};

use crate::columns::is_among;
use crate::{Reading, name, quoted};

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: &str =
    "mon tue wed thu fri sat sun monday tuesday wednesday thursday friday saturday sunday";
/// The days from 1982 to 2064, as a spreadsheet counts them.
const SERIALS: std::ops::Range<f64> = 30_000.0..60_000.0;

/// How the times of a file are written.
#[derive(Default)]
pub struct Times<'a> {
    zone: Option<&'a str>,
    /// Whether the day stands before the month, if a cell shows that.
    is_day_first: Option<bool>,
}

/// The parts of a time.
struct Written {
    /// The three numbers of the day, in their order. A month that has a name is not among them.
    numbers: Vec<String>,
    month: Option<i8>,
    has_dots: bool,
    time: Option<Time>,
    offset: Option<Offset>,
}

fn offset(text: &str) -> Option<Offset> {
    let text =
        text.trim().trim_start_matches("utc").trim_start_matches("gmt").trim_start_matches('z');
    let Some(digits) = text.strip_prefix(['+', '-']) else {
        return text.is_empty().then_some(Offset::UTC);
    };
    let parts = digits
        .split_once(':')
        .or_else(|| if digits.len() == 4 { digits.split_at_checked(2) } else { None });
    let (hours, minutes) = parts.unwrap_or((digits, "0"));
    let seconds =
        i32::from(hours.parse::<u8>().ok()?) * 3600 + i32::from(minutes.parse::<u8>().ok()?) * 60;
    Offset::from_seconds(if text.starts_with('-') { -seconds } else { seconds }).ok()
}

/// Reads `2:30:15.5 pm +01:00`.
fn clock(text: &str) -> Option<(Time, Option<Offset>)> {
    let end = text
        .find(|c: char| !c.is_ascii_digit() && !matches!(c, ':' | '.' | ','))
        .unwrap_or(text.len());
    let (digits, rest) = text.split_at(end);
    let (hour, minutes) = digits.split_once(':')?;
    let (mut hour, rest) = (hour.parse::<u8>().ok()?, rest.replace('.', ""));
    let mut rest = rest.trim();
    for (half, more) in [("am", 0), ("pm", 12)] {
        if let Some(after) = rest.strip_prefix(half) {
            (hour, rest) = ((hour <= 12).then_some(hour % 12 + more)?, after.trim());
        }
    }
    let offset = if rest.is_empty() { None } else { Some(offset(rest)?) };
    Some((format!("{hour:02}:{minutes}").parse().ok()?, offset))
}

impl Written {
    fn of(cell: &str) -> Option<Self> {
        let text: String =
            name::folded(cell).map(|c| if c.is_whitespace() { ' ' } else { c }).collect();
        let hour = text.find(':').and_then(|colon| text.get(..colon));
        let begins = hour.map(|before| before.trim_end_matches(|c: char| c.is_ascii_digit()).len());
        let (day, time) = text.split_at(begins.unwrap_or(text.len()));
        let (time, offset) = if time.is_empty() {
            (None, None)
        } else {
            clock(time).map(|(time, at)| (Some(time), at))?
        };
        let (mut numbers, mut month) = (Vec::new(), None);
        for word in day.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()) {
            let named =
                (1..).zip(MONTHS).find(|(_, name)| word.len() >= 3 && name.starts_with(word));
            if named.is_none()
                && !is_among(word, WEEKDAYS)
                && !is_among(word, "t at st nd rd th of")
            {
                return None;
            }
            month = month.or(named.map(|(number, _)| number));
        }
        for number in day.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty()) {
            // 20261220
            let parts = [0..4, 4..6, 6..8]
                .map(|part| if number.len() == 8 { number.get(part) } else { None });
            match parts {
                [Some(year), Some(month), Some(day)] => {
                    numbers.extend([year, month, day].map(String::from));
                }
                _ => numbers.push(number.into()),
            }
        }
        Some(Self { numbers, month, has_dots: day.contains('.'), time, offset })
    }

    /// Whether the day stands before the month, if only one order makes a date.
    fn is_day_first(&self) -> Option<bool> {
        let [first, second, _] = &self.numbers[..] else { return None };
        let [first, second] =
            [first, second].map(|n| if n.len() <= 2 { n.parse::<u8>().ok() } else { None });
        match (first? > 12, second? > 12) {
            (true, _) => Some(true),
            (_, true) => Some(false),
            _ => None,
        }
    }

    /// The date; `Err` if day and month cannot be told apart.
    fn date(&self, is_day_first: Option<bool>) -> Result<Option<Date>, ()> {
        let named = self.month.unwrap_or(0).to_string();
        let [year, month, day] = match (&self.numbers[..], self.month) {
            ([year, day], Some(_)) if year.len() == 4 => [year, &named, day],
            ([day, year], Some(_)) => [year, &named, day],
            ([year, month, day], None) if year.len() == 4 => [year, month, day],
            ([first, second, year], None) => {
                let is_same = first.trim_start_matches('0') == second.trim_start_matches('0');
                let default = (self.has_dots || is_same).then_some(true);
                if self.is_day_first().or(is_day_first).or(default).ok_or(())? {
                    [year, second, first]
                } else {
                    [year, first, second]
                }
            }
            _ => return Ok(None),
        };
        let date = || {
            let century = if year.len() == 2 { 2000 } else { 0 };
            if !matches!(year.len(), 2 | 4) {
                return None;
            }
            let year = year.parse::<i16>().ok()? + century;
            Date::new(year, month.parse().ok()?, day.parse().ok()?).ok()
        };
        Ok(date())
    }
}

/// A time that a spreadsheet has written as its number of days.
fn serial(cell: &str) -> Option<DateTime> {
    let days: f64 = cell.replace(',', ".").parse().ok().filter(|days| SERIALS.contains(days))?;
    let since = jiff::SignedDuration::try_from_secs_f64((days * 86_400.0).round()).ok()?;
    jiff::civil::date(1899, 12, 30).at(0, 0, 0, 0).checked_add(since).ok()
}

impl<'a> Times<'a> {
    /// Times that name no zone are in this one, or else in UTC.
    #[must_use]
    pub const fn new(zone: Option<&'a str>) -> Self {
        Self { zone, is_day_first: None }
    }

    /// Learns from one cell.
    pub(crate) fn see(&mut self, cell: &str) {
        if self.is_day_first.is_none() && cell.parse::<Timestamp>().is_err() {
            self.is_day_first = Written::of(cell).and_then(|written| written.is_day_first());
        }
    }

    /// Reads the cell of a field, as milliseconds since the Unix epoch. A day means its beginning.
    pub fn read(&self, field: &str, cell: &str, reading: &mut Reading) -> Result<u64, String> {
        let ms = |time: Timestamp| u64::try_from(time.as_millisecond()).unwrap_or(0);
        if let Ok(time) = cell.parse() {
            return Ok(ms(time));
        }
        let wrong = |reason: &str| {
            format!("{field}: {} {reason}; write 2026-12-20T14:30:00+01:00", quoted(cell))
        };
        let (time, given) = if let Some(time) = serial(cell) {
            (time, None)
        } else {
            let written = Written::of(cell).ok_or_else(|| wrong("is no time"))?;
            let date = written.date(self.is_day_first);
            let date = date.map_err(|()| wrong("may have the day or the month first"))?;
            if written.time.is_none() {
                reading.assume(format!("{field}: a day without a time was read as its beginning"));
            }
            let date = date.ok_or_else(|| wrong("is no time"))?;
            (date.to_datetime(written.time.unwrap_or_default()), written.offset)
        };
        let zone = if let Some(offset) = given {
            offset.to_time_zone()
        } else {
            let name = self.zone.unwrap_or("UTC");
            reading.assume(format!("{field}: times without a zone were read in {name}"));
            let fixed = offset(&name.to_lowercase()).map(Offset::to_time_zone);
            fixed.or_else(|| TimeZone::get(name).ok()).ok_or_else(|| {
                format!(
                    "time_zone: this server does not know {}; write an offset, such as +01:00",
                    quoted(name)
                )
            })?
        };
        zone.to_timestamp(time).map(ms).map_err(|_| wrong("is no time"))
    }
}
