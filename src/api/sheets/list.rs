//! Lists as people type or scan them. They have no header, and each line has a code, with a quantity or for one unit.
//! A line may end with ` @` and the time at which it was counted.

use jiff::Timestamp;
use types::limits::QUANTITY_MAX;
use types::text::trimmed;

use crate::{LineError, ROWS_MAX, Reading, number, quoted, text};

/// A line of a list.
#[derive(Debug, PartialEq, Eq)]
pub struct ListLine {
    /// Its number, from 1.
    pub line: u64,
    /// A SKU or a barcode.
    pub code: String,
    /// Its units: `0 <= units <= QUANTITY_MAX`.
    pub units: i64,
    /// The time at which it was counted.
    pub counted_at: Option<Timestamp>,
}

/// Reads a list. `is_code` returns true for a known SKU or barcode, which may contain spaces or end with a number.
pub fn read(
    bytes: &[u8],
    is_code: &dyn Fn(&str) -> bool,
    reading: &mut Reading,
) -> Result<Vec<ListLine>, LineError> {
    let text = text::decode(bytes, None, reading)?.replace("\r\n", "\n");
    let mut lines = Vec::new();
    for (line, text) in (1..).zip(text.split(['\n', '\r'])) {
        let (text, counted_at) = split_time(text);
        // A tab at the end is an empty cell, which is not one unit.
        let text = if text.ends_with('\t') { text.trim_start() } else { trimmed(text) };
        if lines.len() > ROWS_MAX {
            return Err(LineError::new(
                line,
                format!("more than {ROWS_MAX} lines; split the list"),
            ));
        } else if !text.is_empty() {
            match split(text, is_code) {
                Ok((code, units)) => {
                    lines.push(ListLine { line, code: code.into(), units, counted_at });
                }
                Err(reason) => reading.add_error(line, reason),
            }
        }
    }
    Ok(lines)
}

/// A line without its time, and that time.
fn split_time(line: &str) -> (&str, Option<Timestamp>) {
    let parts = line.rsplit_once(" @");
    let timed = parts.and_then(|(rest, time)| Some((rest, Some(time.trim().parse().ok()?))));
    timed.unwrap_or((line, None))
}

const fn is_separator(letter: char) -> bool {
    matches!(letter, ',' | ';' | ':') || letter.is_whitespace()
}

/// The code and the units of a line. A known code may be followed by any form of a number, such as `1 250` or `3 pcs`.
fn split<'a>(line: &'a str, is_code: &dyn Fn(&str) -> bool) -> Result<(&'a str, i64), String> {
    if !line.ends_with('\t') && is_code(line) {
        return Ok((line, 1));
    }
    let ends = line.match_indices(is_separator).take(16);
    let parts: Vec<(&str, &str)> = ends.filter_map(|(at, _)| line.split_at_checked(at)).collect();
    let found = parts.iter().rev().find(|(code, _)| is_code(code));
    let Some((code, rest)) = found.or(parts.last()) else { return Ok((line, 1)) };
    let has_two_commas = rest.trim_start().strip_prefix(',').is_some_and(|rest| rest.contains(','));
    let (code, rest) = (code.trim_end_matches(is_separator), rest.trim_start_matches(is_separator));
    // Cells of a spreadsheet such as `5` and `100` must not be read as 5,100.
    if has_two_commas || rest.contains(['\t', ';']) || code.contains('\t') {
        return Err(
            "it has more than a code and a quantity; put a line with headings above the list"
                .into(),
        );
    }
    match number::typed("quantity", rest) {
        _ if rest.is_empty() => {
            Err(format!("{} has no quantity; write 0 if there is none", quoted(code)))
        }
        Ok(units) if (0..=QUANTITY_MAX).contains(&units) => Ok((code, units)),
        Ok(_) => Err(format!("quantity: between 0 and {QUANTITY_MAX}")),
        Err(reason) if found.is_some() => Err(reason),
        Err(_) => Ok((line, 1)),
    }
}
