//! Counts and stored reasons in texts for people.

use std::fmt::Display;

use runtime::text::grouped;

/// Phrases without an error code that are stored, or shared with operators, and their wording in an alert.
const ALERT_PHRASES: [(&str, &str); 8] = [
    ("and the channel has no api", "and the shop has no API"),
    ("the channel is unknown", "the shop is unknown"),
    ("the channel is no ERP", "the shop is no ERP"),
    ("the channel had switched off", "the shop had switched off"),
    ("the channel can reach the nodes", "the shop can reach the servers"),
    ("in the node's own network", "in the server's own network"),
    ("so the nodes need more memory", "so the servers need more memory"),
    ("this node may lack committed changes", "this server may lack recent changes"),
];

/// The reason of an alert in a merchant's words. Only whole phrases match, so names stay as they are.
#[must_use]
pub fn alert_reason(reason: String) -> String {
    ALERT_PHRASES.iter().fold(reason, |text, &(stored, shown)| text.replace(stored, shown))
}

/// A number with its noun: `1 unit`, `3,399 units`.
pub fn counted(number: impl Display, noun: &str) -> String {
    runtime::text::counted(grouped(number), noun)
}

/// A part with its total: `1,200 of 3,399`.
pub fn part_of(part: impl Display, total: impl Display) -> String {
    format!("{} of {}", grouped(part), grouped(total))
}

/// A difference with its sign: `+1,200`, `-3`.
#[must_use]
pub fn signed(number: i64) -> String {
    format!("{}{}", if number < 0 { '-' } else { '+' }, grouped(number.unsigned_abs()))
}

#[cfg(test)]
mod tests {
    use super::{alert_reason, counted, part_of, signed};

    // A digit too many is easily missed in a preview.
    #[test]
    fn counts_have_separators() {
        assert_eq!([counted(1, "unit"), counted(3399, "unit")], ["1 unit", "3,399 units"]);
        assert_eq!(part_of(1200, 3399), "1,200 of 3,399");
        assert_eq!([signed(1200), signed(-3)], ["+1,200", "-3"]);
    }

    // A product's name may contain an operator's term.
    #[test]
    fn a_stored_reason_names_the_shop() {
        assert_eq!(
            alert_reason("Steel channel: the channel is unknown".into()),
            "Steel channel: the shop is unknown"
        );
    }
}
