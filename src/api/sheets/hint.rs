//! The options of an import that may fix an error.

use std::fmt;

/// An option that may fix an error. It is displayed as its flag, and the console offers it as a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hint {
    /// Name columns, as in this example.
    Columns(String),
    /// Name a sheet.
    Sheet,
    /// Name the location of rows without one.
    Location,
    /// Match the file's locations, as in this example.
    Locations(String),
    /// Create unknown SKUs.
    NewSkus,
    /// Leave out wrong rows.
    SkipBad,
    /// Say whether a receipt is a further delivery, or replaces the earlier one.
    Delivery,
}

impl fmt::Display for Hint {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Columns(example) => write!(to, "as in --columns {example}"),
            Self::Sheet => to.write_str("with --sheet"),
            Self::Location => to.write_str("with --location"),
            Self::Locations(example) => write!(to, "as in --locations {example:?}"),
            Self::NewSkus => to.write_str("--new-skus creates unknown SKUs"),
            Self::SkipBad => to.write_str("or import the others with --skip-bad"),
            Self::Delivery => to.write_str(
                "name a further delivery with --delivery, or pass --replace for a correction",
            ),
        }
    }
}
