//! Reads whole numbers as people and spreadsheets write them: `97.0`, `1.250,00`, `1 250`, `(5)`, `12 pcs`.

use crate::columns::is_among;
use crate::{name, quoted};

/// Words that may follow a number of pieces.
const UNIT_WORDS: &str = "pc pcs pcs. piece pieces unit units ea each x stk stk. stück";

/// Formats a number of a workbook or of JSON. A fraction never gets exactly three digits, because `1.250` could be read
/// as 1250. A number with more digits than a spreadsheet keeps gets an exponent, as in the spreadsheet.
#[must_use]
pub fn decimal(number: f64) -> String {
    if number.abs() >= 1e15 {
        return format!("{number:E}").replace('E', "E+");
    }
    // Sums of fractions are not exact.
    let text = format!("{number:.6}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    let has_three = text.split_once('.').is_some_and(|(_, fraction)| fraction.len() == 3);
    if has_three { format!("{text}0") } else { text.into() }
}

/// Reads a whole number that a person has typed into a field.
pub fn typed(field: &str, text: &str) -> Result<i64, String> {
    Numbers::default().integer(field, text.trim())
}

/// Reads an amount of money in ten-thousandths, with either decimal mark. Further decimals are dropped.
pub fn money(field: &str, cell: &str) -> Result<i64, String> {
    let bare = cell.trim_matches(['$', '€', '£', '¥', ' ']);
    let digits = Digits::of(without_exponent(bare).as_deref().unwrap_or(bare));
    let (text, mark) = (digits.text.as_str(), digits.mark());
    if mark.is_none() && text.contains(['.', ',']) {
        return Err(format!(
            "{field}: {} has two meanings; write it with two or four decimals",
            quoted(cell)
        ));
    }
    let (whole, fraction) = mark.and_then(|mark| text.rsplit_once(mark)).unwrap_or((text, ""));
    let is_plain =
        |part: &str, marks: &str| part.chars().all(|c| c.is_ascii_digit() || marks.contains(c));
    let amount = || {
        let whole = Numbers { mark, has_bare: true }.integer(field, whole).ok()?;
        let fraction: i64 = format!("{fraction:0<4.4}").parse().ok()?;
        (whole <= types::limits::QUANTITY_MAX).then(|| whole * 10_000 + fraction)
    };
    let is_amount = !digits.is_negative && is_plain(whole, "., ") && is_plain(fraction, "");
    is_amount
        .then(amount)
        .flatten()
        .ok_or_else(|| format!("{field}: {} is no amount such as 12.50", quoted(cell)))
}

/// Writes out a number with an exponent, such as `3.5E-01`, with more than three decimals.
fn without_exponent(cell: &str) -> Option<String> {
    if !cell.contains(['E', 'e']) {
        return None;
    }
    let number: f64 = cell.replace(',', ".").parse().ok()?;
    Some(format!("{number:.6}"))
}

/// Formats ten-thousandths with two or four decimals. With three, the point could be read as a thousands separator.
#[must_use]
pub fn money_text(amount: i64) -> String {
    let text = format!("{}.{:04}", amount / 10_000, amount % 10_000);
    text.strip_suffix("00").unwrap_or(&text).into()
}

/// A number with an exponent, if it has all its digits: `9.7E+01`.
fn exact(cell: &str) -> Option<i64> {
    let (first, power) = cell.split_once(['E', 'e'])?;
    if !name::is_rounded(cell) {
        return None;
    }
    let digits = first.replace(['.', ','], "");
    let (whole, rest) = digits.split_at_checked(usize::from(power.parse::<u8>().ok()?) + 1)?;
    if rest.bytes().all(|digit| digit == b'0') { whole.parse().ok() } else { None }
}

/// How the numbers of a file are written. That tells whether `1.000` is one or a thousand.
#[derive(Clone, Copy, Default)]
pub(crate) struct Numbers {
    /// The decimal mark, if a cell shows it.
    mark: Option<char>,
    /// True if a cell other than 0 is a plain integer. Then three digits after a mark in another cell are not decimals.
    has_bare: bool,
}

/// A number without its sign and its unit.
struct Digits {
    text: String,
    is_negative: bool,
}

impl Digits {
    fn of(cell: &str) -> Self {
        let text: String =
            name::folded(cell).map(|c| if matches!(c, '−' | '–') { '-' } else { c }).collect();
        let number = text.trim_end_matches(|c: char| c.is_alphabetic() || c == '.');
        let unit = text.get(number.len()..).unwrap_or_default();
        let text = if is_among(unit, UNIT_WORDS) { number } else { &text };
        let text = text.trim_start_matches('\'').trim();
        let bracketed = text.strip_prefix('(').and_then(|text| text.strip_suffix(')'));
        let negative = bracketed.or(text.strip_prefix('-')).or(text.strip_suffix('-'));
        let digits = negative.or(text.strip_prefix('+')).unwrap_or(text).trim();
        let space = |c: char| if c.is_whitespace() || matches!(c, '\'' | '’') { ' ' } else { c };
        Self { text: digits.chars().map(space).collect(), is_negative: negative.is_some() }
    }

    /// The decimal mark, if the number alone shows it.
    fn mark(&self) -> Option<char> {
        let at = self.text.rfind(['.', ','])?;
        let (before, after) = self.text.split_at(at);
        let last = after.chars().next()?;
        let other = if last == '.' { ',' } else { '.' };
        let may_group =
            after.len() == 4 && (1..=3).contains(&before.len()) && !before.starts_with('0');
        if before.contains(last) { Some(other) } else { (!may_group).then_some(last) }
    }
}

impl Numbers {
    /// Learns the number format from one cell. Returns true if its mark could be either a thousands separator or a
    /// decimal point.
    pub(crate) fn see(&mut self, cell: &str) -> bool {
        if cell.bytes().all(|byte| byte.is_ascii_digit()) {
            self.has_bare |= cell != "0";
        } else if self.mark.is_none() && cell.ends_with(|last: char| last.is_ascii_digit()) {
            let digits = Digits::of(cell);
            self.mark =
                if digits.text.contains(char::is_alphabetic) { None } else { digits.mark() };
            return digits.mark().is_none() && cell.contains(['.', ',']);
        }
        false
    }

    /// Reads the cell of a field.
    pub(crate) fn integer(self, field: &str, cell: &str) -> Result<i64, String> {
        if let Some(number) = cell.parse().ok().or_else(|| exact(cell)) {
            return Ok(number);
        }
        name::check(field, cell).map_err(|reason| {
            if cell.contains(['E', 'e']) && cell.contains('+') {
                format!("{field}: {} is too large, or rounded by a spreadsheet; is it the right column?", quoted(cell))
            } else {
                reason
            }
        })?;
        if let Some(inner) = name::unguarded(cell)
            && cell.starts_with('=')
        {
            return self.integer(field, inner.trim_start_matches('='));
        } else if cell.starts_with('=') {
            return Err(format!(
                "{field}: {} is a formula without its value; open the file in a spreadsheet, and save it",
                quoted(cell)
            ));
        }
        let digits = Digits::of(cell);
        let text = digits.text.as_str();
        let wrong = || format!("{field}: {} is not a whole number, such as 1250", quoted(cell));
        let mark = digits.mark().or(self.mark);
        if mark.is_none() && !self.has_bare && (text.ends_with(".000") || text.ends_with(",000")) {
            let few = text.get(..text.len() - 4).unwrap_or_default();
            return Err(format!(
                "{field}: {} may be {few} or {few}000; write one of these",
                quoted(cell)
            ));
        }
        let (whole, fraction) = mark.and_then(|mark| text.rsplit_once(mark)).unwrap_or((text, ""));
        let groups: Vec<&str> = whole.split(['.', ',', ' ']).collect();
        // In India, groups before the last one have two digits.
        let is_grouped = match groups[..] {
            [first, ref middle @ .., last] => {
                (1..=3).contains(&first.len())
                    && last.len() == 3
                    && middle.iter().all(|group| matches!(group.len(), 2 | 3))
            }
            _ => true,
        };
        let whole = groups.concat();
        let is_number = !whole.is_empty() && whole.bytes().all(|byte| byte.is_ascii_digit());
        if !is_grouped || !is_number || fraction.bytes().any(|digit| digit != b'0') {
            return Err(wrong());
        }
        let number: i64 =
            whole.parse().map_err(|_| format!("{field}: {} is too large", quoted(cell)))?;
        Ok(if digits.is_negative { -number } else { number })
    }
}
