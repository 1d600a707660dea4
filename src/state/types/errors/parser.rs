//! Finds the errors in a text. Only the complete text of a row has its code.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use super::ErrorCode;

/// A longer text gets no codes. An error may repeat a request, so the work needs bounds.
const TEXT_BYTES_MAX: usize = 32 << 10;

/// Positions in a text at which one code is tried.
const TRIES_MAX: usize = 400;

/// An error within a text.
#[derive(Debug)]
pub struct FoundError {
    /// Its bytes in the text.
    pub range: Range<usize>,
    /// The row that wrote it.
    pub code: ErrorCode,
    /// The values of the row's placeholders, by name.
    pub parameters: BTreeMap<String, String>,
}

/// The errors of a text that have a code, in order and without overlaps.
#[must_use]
pub fn find(text: &str) -> Vec<FoundError> {
    if text.len() > TEXT_BYTES_MAX {
        return Vec::new();
    }
    let mut found = Vec::new();
    for &code in ErrorCode::ALL {
        if !code.text().split(['{', '}']).step_by(2).all(|words| text.contains(words)) {
            continue;
        }
        let opening = code.text().split('{').next().filter(|words| !words.is_empty());
        let starts = text.match_indices(opening.unwrap_or("\"")).map(|(start, _)| start);
        // An escaped quote is inside a parameter. Starting at each would read that parameter again and again.
        for start in starts.filter(|start| !text[..*start].ends_with('\\')).take(TRIES_MAX) {
            if let Some((parameters, rest)) = read(code.text(), &text[start..]) {
                found.push(FoundError { range: start..text.len() - rest.len(), code, parameters });
            }
        }
    }
    found.sort_by_key(|error| error.range.start);
    // A match inside another error is part of a parameter.
    found.dedup_by(|later, earlier| later.range.start < earlier.range.end);
    found
}

/// Reads one error from the start of a text. Returns its parameters and the rest.
fn read<'a>(template: &str, text: &'a str) -> Option<(BTreeMap<String, String>, &'a str)> {
    let mut parts = template.split(['{', '}']);
    let (mut parameters, mut rest) = (BTreeMap::new(), text.strip_prefix(parts.next()?)?);
    while let Some((placeholder, words)) = parts.next().zip(parts.next()) {
        let (value, after) = if placeholder.ends_with(":?") {
            read_quoted(rest)?
        } else {
            let end = if words.is_empty() {
                rest.find(char::is_whitespace).unwrap_or(rest.len())
            } else {
                rest.find(words)?
            };
            (rest[..end].into(), &rest[end..])
        };
        rest = after.strip_prefix(words)?;
        parameters.entry(placeholder.trim_end_matches(":?").into()).or_insert(value);
    }
    Some((parameters, rest))
}

/// Reads a string as `{:?}` writes it. Returns its value and the rest.
fn read_quoted(text: &str) -> Option<(String, &str)> {
    let (mut value, mut chars) = (String::new(), text.strip_prefix('"')?.chars());
    loop {
        value.push(match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => match chars.next()? {
                '0' => '\0',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'u' => {
                    let digits: String = chars.by_ref().skip(1).take_while(|c| *c != '}').collect();
                    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                }
                escaped => escaped,
            },
            plain => plain,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // If each escaped quote were tried, they would use up the tries, after reading the value once for each.
    #[test]
    fn quotes_in_a_value_hide_no_later_error() {
        let text =
            alloc::format!("{:?}: {}", "\"".repeat(TRIES_MAX), crate::errors::sku_exists("MUG"));
        assert!(find(&text).iter().map(|error| error.code).eq([ErrorCode::SkuExists]));
    }
}
