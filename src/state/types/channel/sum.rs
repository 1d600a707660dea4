//! Sums: several locations whose stock a channel shows as one quantity.

use alloc::string::String;

use crate::limits::{NAME_LEN_MAX, SUM_LOCATIONS_MAX};

/// The first character of a site that is a sum. The id of its place follows, unless it is the channel's own.
pub const SUM_MARK: char = '\u{1f}';

/// Returns true if a site is a sum, and no location.
#[must_use]
pub fn is_sum(site: &str) -> bool {
    site.starts_with(SUM_MARK)
}

/// Returns what is wrong with the locations of a sum, if anything.
pub fn check_sum(locations: &[String]) -> Result<(), String> {
    if locations.len() > SUM_LOCATIONS_MAX {
        return Err(alloc::format!("sells_from: at most {SUM_LOCATIONS_MAX} locations"));
    }
    for (n, location) in locations.iter().enumerate() {
        if !(1..=NAME_LEN_MAX).contains(&location.len()) || is_sum(location) {
            return Err(alloc::format!("sells_from: a location has 1 to {NAME_LEN_MAX} bytes"));
        } else if locations.iter().take(n).any(|earlier| earlier == location) {
            return Err(alloc::format!("sells_from: {location:?} is named twice"));
        }
    }
    Ok(())
}
