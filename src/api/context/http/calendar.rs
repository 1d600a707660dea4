//! Days in the time zone of a request.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;

use crate::Problem;

/// The most days of a request: a year.
const DAYS_MAX: u32 = 366;

/// Checks the parameter `days`.
pub fn days(days: u32) -> Result<u32, Problem> {
    let reason = || Problem::invalid_field("days", format!("between 1 and {DAYS_MAX}"));
    Some(days).filter(|days| (1..=DAYS_MAX).contains(days)).ok_or_else(reason)
}

/// The zone in which days begin.
pub struct Calendar(TimeZone);

impl Calendar {
    /// Reads the parameter `time_zone`.
    pub fn of(zone: Option<&str>) -> Result<Self, Problem> {
        let Some(zone) = zone.filter(|zone| *zone != "UTC") else { return Ok(Self(TimeZone::UTC)) };
        DateTimeParser::new().parse_time_zone(zone).map(Self).map_err(|_| {
            let reason =
                "a zone that this node knows, such as Europe/Berlin, or an offset, such as -05:00";
            Problem::unprocessable("invalid", reason).at("time_zone")
        })
    }

    /// The last millisecond of a day.
    #[must_use]
    pub fn end_of(&self, day: Date) -> Option<u64> {
        let next = day.tomorrow().ok()?.to_zoned(self.0.clone()).ok()?;
        (next.timestamp().as_millisecond() - 1).try_into().ok()
    }

    /// The day of a time in milliseconds; `None` after the year 9999.
    #[must_use]
    pub fn day(&self, time: u64) -> Option<Date> {
        Some(self.0.to_datetime(Timestamp::from_millisecond(time.try_into().ok()?).ok()?).date())
    }
}
