//! The limits, from the source of their constants, because the comments are not available at run time.

use state::limits::{self, DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};

use super::{Page, escape, read};

const SOURCE: &str = "src/state/types/limits.rs";

/// The limits outside the state that users meet: file, constant and description.
const OTHERS: &[(&str, &str, &str)] = &[
    ("src/api/imports/upload.rs", "FILE_BYTES_MAX", "Size of an imported file."),
    ("src/api/sheets/lib.rs", "ROWS_MAX", "Rows of an imported file."),
    ("src/api/sheets/table.rs", "COLUMNS_MAX", "Columns of an imported file."),
    ("src/api/sheets/table.rs", "ROW_BYTES_MAX", "Size of one row."),
    ("src/api/sheets/table.rs", "TITLE_ROWS_MAX", "Rows that are searched for the header."),
    ("src/api/imports/workbook.rs", "UNPACKED_MAX", "Bytes of a decompressed workbook."),
    ("src/api/context/http/calendar.rs", "DAYS_MAX", "Days in one request for daily figures."),
    ("src/api/schema/page.rs", "PAGE_MAX", "Items on one page of an API response."),
    ("src/console/access.rs", "FORM_BYTES_MAX", "Size of a form in the console."),
    ("src/console/access.rs", "VIEWER_FORM_BYTES_MAX", "Size of a viewer's form."),
    ("src/console/form.rs", "FORM_FIELDS_MAX", "Fields of a form in the console."),
    ("src/api/schema/access.rs", "PASSWORD_LEN_MIN", "Minimum characters of a password."),
];

/// Evaluates numbers and constants of `source`, joined by `<<`, `+`, `*` and `/`. Anything else panics.
fn evaluate(expression: &str, source: &str) -> u64 {
    let value = |part: &str| evaluate(part.trim(), source);
    if let Some((left, right)) = expression.rsplit_once("<<") {
        value(left) << value(right)
    } else if let Some((left, right)) = expression.rsplit_once('+') {
        value(left) + value(right)
    } else if let Some((left, right)) = expression.rsplit_once(['*', '/']) {
        if expression[left.len()..].starts_with('*') {
            value(left) * value(right)
        } else {
            value(left) / value(right)
        }
    } else if let Some(name) = expression.strip_prefix("types::limits::") {
        evaluate(name, &read(SOURCE))
    } else if let Some((_, definition)) = source.split_once(&format!("const {expression}:")) {
        value(definition.split(['=', ';']).nth(1).unwrap())
    } else {
        expression
            .replace('_', "")
            .parse()
            .unwrap_or_else(|_| panic!("cannot evaluate {expression}"))
    }
}

fn with_commas(number: u64) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", with_commas(thousands), number % 1000),
    }
}

/// Formats a value in the largest unit that divides it.
fn readable(name: &str, value: u64, description: &str) -> String {
    let units: &[(u64, &str)] = if name.contains("_MS") {
        &[
            (DAY_MS, "days"),
            (HOUR_MS, "hours"),
            (MINUTE_MS, "minutes"),
            (SECOND_MS, "seconds"),
            (1, "milliseconds"),
        ]
    } else if name.contains("BYTES") || description.starts_with("Bytes") {
        &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")]
    } else {
        return with_commas(value);
    };
    let &(size, unit) = units.iter().find(|(size, _)| value.is_multiple_of(*size)).unwrap();
    let noun = if value == size { unit.trim_end_matches('s') } else { unit };
    format!("{} {noun}", with_commas(value / size))
}

fn row(name: &str, description: &str, source: &str) -> Vec<String> {
    let value = readable(name, evaluate(name, source), description);
    vec![escape(description), value, format!("`{name}`")]
}

/// Reduces the links of a doc comment to their text.
fn without_links(comment: &str) -> String {
    let mut parts = comment.split("](");
    let mut text = parts.next().unwrap().to_owned();
    text.extend(parts.map(|part| part.split_once(')').unwrap().1));
    text.replace(['[', ']'], "")
}

#[test]
fn the_page_is_current() {
    let header = ["Limit", "Value", "Constant"];
    let mut page = Page::new("Limits", SOURCE);
    page.add(
        "These sizes, retention times and timeouts are built in. A count or a size is a maximum unless its row \
         says otherwise. A *command* here is one entry of the replicated log. See also the \
         [guarantees](../use/guarantees.md), and the [settings](settings.md) for configurable limits.",
    );
    page.add("## Files and requests");
    page.table(&header, OTHERS.iter().map(|(file, name, text)| row(name, text, &read(file))));
    let source = read(SOURCE);
    for section in source.split("\n// # ").skip(1) {
        page.add(format!("## {}", section.lines().next().unwrap()));
        let mut rows = Vec::new();
        let mut comment: Vec<&str> = Vec::new();
        for line in section.lines() {
            comment.extend(line.strip_prefix("/// "));
            if let Some(constant) = line.strip_prefix("pub const ") {
                let (name, _) = constant.split_once(':').unwrap();
                rows.push(row(name, &without_links(&comment.join(" ")), &source));
                comment.clear();
            }
        }
        page.table(&header, rows);
    }
    page.check("limits.md");
}

// A wrong evaluation would publish wrong limits, and the page would still be current.
#[test]
fn values_are_those_of_the_compiler() {
    let source = read(SOURCE);
    for (name, value) in [
        ("CLAIM_AFTER_MS", limits::CLAIM_AFTER_MS),
        ("UNDO_BYTES_MAX", limits::UNDO_BYTES_MAX),
        ("CHECKOUT_HOLDS_MAX", u64::try_from(limits::CHECKOUT_HOLDS_MAX).unwrap()),
    ] {
        assert_eq!(evaluate(name, &source), value, "{name}");
    }
    assert_eq!(readable("KEEP_MS", 26 * HOUR_MS, ""), "26 hours");
    assert_eq!(readable("BYTES_MAX", 8 << 20, ""), "8 MiB");
    assert_eq!(readable("ROWS_MAX", 1_000_050, ""), "1,000,050");
}
