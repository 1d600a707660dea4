//! Reads files of stock and listings as people, shops and spreadsheets save them.
//!
//! A form with one meaning is read. A form with two is refused, with the cause and an example. All that is left out or
//! assumed is named in the [notes](Reading::notes). This crate knows no ledger, file system or clock.
//!
//! | module | holds |
//! | --- | --- |
//! | `text`, `table` | encodings; separators, headers and rows |
//! | `columns`, `shops` | the usual names of columns; the exports of shops |
//! | `number`, `time`, `name` | cells: quantities, times, and SKUs or ids |
//! | `stock`, `receipt`, `listings`, `skus`, `items` | the rows of each kind of file |
//! | `products` | the product sheet, which has stock, details of SKUs, or both |
//! | `exported`, `wide` | the original quantities in our own export; a column for each location |
//! | `list`, `layout` | lists that were typed or scanned; the beginning of a file, to choose its columns |
#![forbid(unsafe_code)]

mod columns;
pub mod exported;
mod hint;
pub mod items;
pub mod layout;
pub mod list;
pub mod listings;
pub mod name;
mod number;
pub mod products;
pub mod receipt;
mod shops;
pub mod skus;
pub mod stock;
mod table;
mod text;
pub mod time;
mod wide;

use std::collections::{BTreeMap, BTreeSet};

pub use hint::Hint;
pub use number::{decimal, money, money_text, typed};
pub use text::is_workbook;

/// Most rows of a file: half of the ids that the cluster remembers, because others book movements meanwhile. The first
/// movements of a larger file would count again if it were imported again.
pub const ROWS_MAX: usize = types::limits::MOVEMENT_IDS_MAX / 2;
/// Wrong rows that are named one by one.
pub const NAMED_MAX: usize = 50;
/// Lines that a note names.
const LINES_MAX: usize = 5;

/// The content of a file.
#[derive(Clone, Copy)]
pub enum Document<'a> {
    /// Text with separators, or a JSON object a line.
    Text(&'a [u8]),
    /// The visible sheets of a workbook.
    Sheets(&'a [Sheet]),
}

/// A sheet of a workbook.
pub struct Sheet {
    pub name: String,
    /// Its rows from the first on, empty ones too, as CSV with commas. Fractions are written by [`decimal`].
    pub csv: String,
}

/// The user's options for reading a file.
#[derive(Clone, Copy, Default)]
pub struct FileOptions<'a> {
    /// The columns of some fields: `sku=Item,on_hand=Qty`. `location=` says that there is none.
    pub columns: Option<&'a str>,
    /// The sheet of a workbook.
    pub sheet: Option<&'a str>,
    /// The encoding of a text without a byte order mark, by its usual label.
    pub encoding: Option<&'a str>,
    /// The zone of times that name none: `Europe/Berlin` or `+01:00`. UTC if not given.
    pub time_zone: Option<&'a str>,
    /// Returns true for a SKU of the ledger. Its row is no sum, even if it is called `TOTAL`.
    pub is_sku: Option<&'a dyn Fn(&str) -> bool>,
    /// Returns true for a name of a known location, which may be the heading of its units.
    pub is_location: Option<&'a dyn Fn(&str) -> bool>,
    /// True if [`products::read`] reads the other columns of a file of stock.
    pub is_product_sheet: bool,
}

/// An error in a file, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The line, or the row of a sheet, from 1.
    pub line: u64,
    pub reason: String,
    /// The option that may fix it.
    pub hint: Option<Hint>,
}

impl LineError {
    /// An error without a hint.
    pub fn new(line: u64, reason: impl Into<String>) -> Self {
        Self { line, reason: reason.into(), hint: None }
    }

    /// Adds the option that may fix it.
    #[must_use]
    pub fn with(self, hint: Hint) -> Self {
        Self { hint: Some(hint), ..self }
    }
}

/// `LINE: reason (hint)`.
impl std::fmt::Display for LineError {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{}: {}", self.line, self.reason)?;
        self.hint.iter().try_for_each(|hint| write!(to, " ({hint})"))
    }
}

/// The errors, hints and notes from reading a file.
#[derive(Debug, Default)]
pub struct Reading {
    /// The number of wrong rows.
    pub bad: u64,
    /// The first of them.
    pub errors: Vec<LineError>,
    /// The options that may fix wrong rows.
    pub hints: BTreeSet<Hint>,
    /// The SKUs of wrong rows and of those without a quantity.
    pub unread: Vec<String>,
    /// The shop whose export it is.
    pub shop: Option<&'static str>,
    /// Rows that were left out, by reason.
    left_out: BTreeMap<&'static str, LeftOut>,
    /// Notes on how the file was understood.
    pub assumed: Vec<String>,
}

#[derive(Debug, Default)]
struct LeftOut {
    count: u64,
    lines: Vec<String>,
}

impl Reading {
    /// Notes a wrong row.
    pub fn add_error(&mut self, line: u64, reason: impl Into<String>) {
        self.bad += 1;
        if self.errors.len() < NAMED_MAX {
            self.errors.push(LineError::new(line, reason));
        }
    }

    /// Notes a row that is not wrong and means nothing. `what` describes such rows: "without a SKU".
    pub fn leave_out(&mut self, line: u64, what: &'static str) {
        let rows = self.left_out.entry(what).or_default();
        rows.count += 1;
        rows.lines.extend((rows.lines.len() < LINES_MAX).then(|| line.to_string()));
    }

    /// Notes how something was understood, once.
    pub fn assume(&mut self, note: String) {
        if self.assumed.len() < NAMED_MAX && !self.assumed.contains(&note) {
            self.assumed.push(note);
        }
    }

    #[must_use]
    pub fn left_out(&self) -> u64 {
        self.left_out.values().map(|rows| rows.count).sum()
    }

    /// The assumptions and the skipped rows, as notes for a person.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let left_out = self.left_out.iter().map(|(what, LeftOut { count, lines })| {
            let more =
                if lines.len() < usize::try_from(*count).unwrap_or(0) { ", …" } else { "" };
            let (rows, at) = if *count == 1 { ("row", "line") } else { ("rows", "lines") };
            format!("left out: {count} {rows} {what} ({at} {}{more})", lines.join(", "))
        });
        self.assumed.iter().cloned().chain(left_out).collect()
    }
}

/// A text as it is quoted in a message.
fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(64).collect::<String>())
}
