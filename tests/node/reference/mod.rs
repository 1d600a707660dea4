//! Promise: the pages in `docs/reference/` match the code. Each module generates one page, and its test fails if the
//! file differs. `make reference` sets `UPDATE=1`, which rewrites the files.

mod channels;
mod commands;
mod conditions;
mod limits;
mod metrics;
mod settings;

use std::fs;
use std::path::Path;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Reads a file of the repository.
fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// A Markdown page, as its blocks.
struct Page(Vec<String>);

impl Page {
    fn new(title: &str, source: &str) -> Self {
        Self(vec![
            format!("# {title}"),
            format!("<!-- Generated from {source} by `make reference`. Do not edit. -->"),
        ])
    }

    fn add(&mut self, block: impl Into<String>) {
        self.0.push(block.into());
    }

    fn code(&mut self, language: &str, text: &str) {
        self.add(format!("```{language}\n{}\n```", text.trim()));
    }

    /// Adds a table, unless it has no rows. The cells are Markdown.
    fn table(&mut self, header: &[&str], rows: impl IntoIterator<Item = Vec<String>>) {
        let mut lines = vec![header.join(" | "), vec!["---"; header.len()].join(" | ")];
        for row in rows {
            assert_eq!(row.len(), header.len(), "{row:?}");
            let cells: Vec<_> =
                row.iter().map(|cell| cell.replace('|', "\\|").replace('\n', " ")).collect();
            lines.push(cells.join(" | "));
        }
        if lines.len() > 2 {
            self.add(format!("| {} |", lines.join(" |\n| ")));
        }
    }

    /// Compares the page with its file.
    fn check(&self, file: &str) {
        let folder = Path::new(ROOT).join("docs/reference");
        let generated = self.0.join("\n\n") + "\n";
        if std::env::var_os("UPDATE").is_some_and(|value| value == "1") {
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join(file), &generated).unwrap();
        }
        let stored = fs::read_to_string(folder.join(file)).unwrap_or_default();
        let is_current = stored == generated;
        let first = stored.lines().zip(generated.lines()).find(|(old, new)| old != new);
        assert!(is_current, "docs/reference/{file} is stale: run `make reference`\n{first:#?}");
    }
}

/// Escapes the characters that Markdown would interpret, except in code spans.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if !is_code && "\\<*[]".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Formats names as code spans, separated by commas.
fn code_list(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    names.into_iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

// A browser would hide `<ID>` as a tag, and a bar would split its cell.
#[test]
fn special_characters_are_escaped() {
    let mut page = Page(Vec::new());
    page.table(&["Text"], [vec![escape("<ID> * `<A|B>`")]]);
    assert_eq!(page.0, ["| Text |\n| --- |\n| \\<ID> \\* `<A\\|B>` |"]);
}
