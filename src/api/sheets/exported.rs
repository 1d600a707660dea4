//! The column `as_exported`, by which an import tells the edited rows of an export from the others.
//!
//! It is one text, so that no spreadsheet converts it: `on hand 42 available 40 at 2026-12-30T07:27:51.000Z #1f0c2a9d`.

use std::fmt;

use jiff::Timestamp;

/// A level at the time of its export.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportedLevel {
    pub on_hand: i64,
    pub available: i64,
    /// The time of the export.
    pub at: u64,
    /// A checksum that ties it to a cluster, a SKU and a location.
    pub checksum: u32,
}

/// The quantities in a row of an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportedRow {
    /// The quantities that were exported.
    pub original: ExportedLevel,
    /// The cell `on_hand`, if it was edited.
    pub on_hand: Option<i64>,
    /// The cell `available`, if it was edited.
    pub available: Option<i64>,
}

impl ExportedLevel {
    pub(crate) fn parse(cell: &str) -> Option<Self> {
        let (on_hand, rest) = cell.strip_prefix("on hand ")?.split_once(" available ")?;
        let (available, rest) = rest.split_once(" at ")?;
        let (at, checksum) = rest.split_once(" #")?;
        Some(Self {
            on_hand: on_hand.parse().ok()?,
            available: available.parse().ok()?,
            at: at.parse::<Timestamp>().ok()?.as_millisecond().try_into().ok()?,
            checksum: u32::from_str_radix(checksum, 16).ok()?,
        })
    }
}

impl fmt::Display for ExportedLevel {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { on_hand, available, at, checksum } = self;
        let at = Timestamp::from_millisecond(at.cast_signed()).unwrap_or_default();
        write!(to, "on hand {on_hand} available {available} at {at:.3} #{checksum:08x}")
    }
}
