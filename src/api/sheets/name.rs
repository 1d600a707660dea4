//! SKUs and ids in spreadsheets, which take `007` for 7, `=A1` for a formula and `1-2` for a day.
//!
//! An export guards such a text with an apostrophe before it, as shops do. An import takes the apostrophe off.

use std::borrow::Cow;

use types::text::trimmed;
use unicode_normalization::UnicodeNormalization as _;

use crate::columns::is_among;
use crate::quoted;

/// Digits from which a spreadsheet shows a number as `4.40123E+13`, and saves it so.
const DIGITS_MAX: usize = 12;
/// Words that a spreadsheet reads as a value, or as a part of one.
const VALUES: &str = "e t am pm true false jan feb mar apr may jun jul aug sep sept oct nov dec january february march april \
                      june july august september october november december";
/// The values of formulas that have failed.
const ERRORS: &str = "#N/A #REF! #VALUE! #DIV/0! #NAME? #NUM! #NULL! #NV #BEZUG! #WERT!";

/// The letters of a text in lower case, with composed accents, and with full-width letters as their usual form.
pub fn folded(text: &str) -> impl Iterator<Item = char> {
    let narrow = |c: char| match u32::from(c) {
        wide @ 0xff01..=0xff5e => char::from_u32(wide - 0xfee0).unwrap_or(c),
        _ => c,
    };
    text.nfc().map(narrow).flat_map(char::to_lowercase)
}

/// Returns true if a spreadsheet may read a text as a formula, a number, a time or a truth value.
fn is_read_as_value(text: &str) -> bool {
    let lower = text.to_lowercase();
    let mut words = lower.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    let has_value = text.contains(|c: char| c.is_ascii_digit()) || is_among(&lower, "true false");
    text.starts_with(['=', '+', '-', '@', '\'', '#'])
        || trimmed(text).len() < text.len()
        || has_value && words.all(|word| is_among(word, VALUES))
}

/// A text as a cell of CSV that a spreadsheet leaves as it is.
#[must_use]
pub fn guarded(text: &str) -> Cow<'_, str> {
    let is_short_number = text.len() < DIGITS_MAX
        && !text.starts_with('0')
        && text.bytes().all(|c| c.is_ascii_digit());
    if is_read_as_value(text) && !is_short_number { format!("'{text}").into() } else { text.into() }
}

/// The text behind a guard: `'007` or `="007"`.
#[must_use]
pub fn unguarded(cell: &str) -> Option<&str> {
    let in_formula = || cell.strip_prefix("=\"")?.strip_suffix('"');
    cell.strip_prefix('\'').filter(|text| is_read_as_value(text)).or_else(in_formula)
}

/// Returns true if a spreadsheet would round this number.
#[must_use]
pub fn is_long(text: &str) -> bool {
    text.len() >= DIGITS_MAX && is_digits(text)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|c| c.is_ascii_digit())
}

/// Returns true for a number with an exponent: `4.40123E+13`.
#[must_use]
pub fn is_rounded(cell: &str) -> bool {
    cell.split_once("E+").or(cell.split_once("e+")).is_some_and(|(first, power)| {
        let (one, rest) = first.split_once(['.', ',']).unwrap_or((first, "0"));
        one.len() == 1 && [one, rest, power].into_iter().all(is_digits)
    })
}

/// Refuses a name that was a date or a formula in its workbook.
pub(crate) fn check_is_text(field: &str, cell: &str) -> Result<(), String> {
    let is_date =
        cell.split('-').map(|part| is_digits(part).then_some(part.len())).eq([4, 2, 2].map(Some));
    if is_date || cell.starts_with('=') {
        return Err(format!(
            "{field}: {} is a date, or a formula without its value; correct it, or save the table as CSV if it is meant so",
            quoted(cell)
        ));
    }
    Ok(())
}

/// Refuses a cell that a spreadsheet or a wrong encoding has ruined.
pub(crate) fn check(field: &str, cell: &str) -> Result<(), String> {
    let reason = if is_rounded(cell) {
        "is a long number that a spreadsheet has rounded, and its last digits are lost; format the column as text, and \
         fill it in again"
    } else if cell.starts_with('#') && is_among(cell, ERRORS) {
        "is the error of a formula; correct it in the spreadsheet"
    } else if cell.contains(['\u{fffd}', '\0']) {
        "has a character that is lost; save the file as UTF-8, or name its encoding"
    } else {
        return Ok(());
    };
    Err(format!("{field}: {} {reason}", quoted(cell)))
}

/// The digits of a number that a spreadsheet has given decimals: `44012.0`.
#[must_use]
pub fn without_decimals(cell: &str) -> Option<&str> {
    let (digits, zeros) = cell.split_once(['.', ','])?;
    (is_digits(digits) && matches!(zeros, "0" | "00")).then_some(digits)
}
