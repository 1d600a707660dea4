//! The output of commands: JSON, tables and progress bars.

use std::io::IsTerminal as _;

use indicatif::ProgressBar;
use serde::Serialize;
use serde_json::Value;

use super::{CommandError, NodeAddress, Output};
use runtime::terminal::{print_error, print_line, steers};

/// Rows of cells. An empty row ends a table, and the next table has its own column widths.
pub(super) type Rows = Vec<Vec<String>>;

/// A table with one row for each item, and one column for each field: `table!(skus, [sku, total.on_hand])`. A column is
/// headed by the name of its field.
macro_rules! table {
    ($items:expr, [$($($field:ident).+),+ $(,)?]) => {{
        let paths = [$([$(stringify!($field)),+].as_slice()),+];
        let header = paths.iter().filter_map(|path| path.last());
        let mut rows = vec![header.map(ToString::to_string).collect::<Vec<_>>()];
        for item in $items {
            rows.push(vec![$($crate::cli::output::cell(&item.$($field).+)),+]);
        }
        rows
    }};
}
pub(super) use table;

/// A row of fixed texts.
pub(super) fn headings(names: &[&str]) -> Vec<String> {
    names.iter().map(ToString::to_string).collect()
}

/// A text without control characters, because a terminal would obey those in a user's text.
pub(super) fn line(text: &str) -> String {
    text.replace(steers, "\u{fffd}")
}

/// Prints the warning of a response, if it has one.
pub(super) fn print_warning(warning: Option<&str>) {
    if let Some(warning) = warning {
        print_error(&line(warning));
    }
}

/// A value as a cell.
pub(super) fn cell(value: &impl Serialize) -> String {
    json_cell(serde_json::to_value(value))
}

fn json_cell(value: serde_json::Result<Value>) -> String {
    match value.unwrap_or_default() {
        Value::Null => "-".into(),
        Value::String(text) => line(&text),
        other => other.to_string(),
    }
}

/// Prints an answer as JSON with sorted fields, or prints the rows that `rows` makes of it.
pub(super) fn show<T: Serialize>(
    target: &NodeAddress,
    response: &T,
    rows: impl FnOnce(&T) -> Rows,
) {
    match target.output() {
        Output::Json => print_json(serde_json::to_value(response)),
        Output::Table => print_rows(&rows(response)),
    }
}

/// Prints an item that was looked up in a list, or fails as the API does for an unknown name.
pub(super) fn show_found<T: Serialize>(
    target: &NodeAddress,
    description: &str,
    item: Option<&T>,
    rows: impl FnOnce(&[T]) -> Rows,
) -> Result<(), CommandError> {
    let item = item.ok_or_else(|| {
        let reason = format!("there is no {description}");
        let problem = Box::new(serde_json::json!({ "type": "not_found", "detail": reason }));
        CommandError::Request { reason, problem }
    })?;
    show(target, item, |item| rows(std::slice::from_ref(item)));
    Ok(())
}

fn print_json(response: serde_json::Result<Value>) {
    print_line(&format!("{:#}", response.unwrap_or_default()));
}

fn print_rows(rows: &Rows) {
    for line in lines(rows) {
        print_line(&line);
    }
}

/// A list that is printed as [`show`] prints a single page, without all of it being in memory as JSON.
pub(super) struct LongList {
    output: Output,
    rows: Rows,
    /// The last item as JSON. A comma follows it, or the end.
    last: Option<String>,
}

impl LongList {
    pub(super) const fn new(target: &NodeAddress, header: Rows) -> Self {
        Self { output: target.output(), rows: header, last: None }
    }

    pub(super) fn add<T: Serialize>(&mut self, items: &[T], rows: impl Fn(&[T]) -> Rows) {
        if self.output == Output::Table {
            return self.rows.extend(rows(items).into_iter().skip(1));
        }
        for item in items {
            let json = format!("    {:#}", serde_json::to_value(item).unwrap_or_default())
                .replace('\n', "\n    ");
            print_line(
                &self.last.replace(json).map_or("{\n  \"items\": [".into(), |last| last + ","),
            );
        }
    }

    pub(super) fn end(self) {
        match (self.output, self.last) {
            (Output::Table, _) => lines(&self.rows).iter().for_each(|line| print_line(line)),
            (Output::Json, None) => print_line("{\n  \"items\": [],\n  \"next\": null\n}"),
            (Output::Json, Some(last)) => {
                print_line(&format!("{last}\n  ],\n  \"next\": null\n}}"));
            }
        }
    }
}

/// The lines of tables, with an empty one between two.
pub(super) fn lines(rows: &[Vec<String>]) -> Vec<String> {
    rows.split(Vec::is_empty).map(align).collect::<Vec<_>>().join(&String::new())
}

fn align(rows: &[Vec<String>]) -> Vec<String> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |n: usize| {
        rows.iter().filter_map(|row| row.get(n)).map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_string()
    };
    rows.iter().map(line).collect()
}

/// A progress bar for long work, shown only on a terminal. A `length` of 0 is unknown.
pub(super) fn progress(length: u64) -> ProgressBar {
    match (std::io::stderr().is_terminal(), length) {
        (false, _) => ProgressBar::hidden(),
        (true, 0) => ProgressBar::new_spinner(),
        (true, length) => ProgressBar::new(length),
    }
}
