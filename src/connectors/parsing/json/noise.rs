//! Finds the JSON in an answer that has other text around it: a byte order mark, or the warnings that PHP prints.
//!
//! A wrong find is worse than none: the `[]` in a script of a login page would be a shop without orders. So the JSON
//! must stand by itself, and nothing is taken from a whole web page or from the inside of broken JSON.

use std::ops::Range;

use serde::de::IgnoredAny;

const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";
/// Most bytes before the JSON.
const NOISE_BYTES_MAX: usize = 256 << 10;
/// Most characters of an answer that are quoted.
const QUOTED_MAX: usize = 160;

/// The position of the JSON in an answer; `None` if it has none.
#[must_use]
pub fn find(body: &[u8]) -> Option<Range<usize>> {
    // Each PHP file that was saved with a mark prints one.
    let mut bare = body.trim_ascii_start();
    while let Some(rest) = bare.strip_prefix(BYTE_ORDER_MARK) {
        bare = rest.trim_ascii_start();
    }
    let first = body.len() - bare.len();
    if serde_json::from_slice::<IgnoredAny>(bare).is_ok() {
        return Some(first..body.len());
    }
    let found = find_in_text(bare)?;
    Some(first + found.start..first + found.end)
}

/// The list or object that ends the text, or else the only one that stands on lines of its own or between tags.
fn find_in_text(text: &[u8]) -> Option<Range<usize>> {
    let searched = text.get(..NOISE_BYTES_MAX).unwrap_or(text);
    let (mut at, mut apart) = (0, Vec::new());
    while let Some(skipped) = searched.iter().skip(at).position(|byte| b"[{".contains(byte)) {
        let start = at + skipped;
        let (before, rest) = text.split_at(start);
        let (length, is_valid) = extent(rest);
        let (json, after) = rest.split_at_checked(length)?;
        at = start + length;
        let begins_apart =
            matches!(before.last(), None | Some(b'\n' | b'>')) || before.ends_with(BYTE_ORDER_MARK);
        let has_member = json.windows(2).any(|pair| pair == b"\":");
        if !is_valid {
            if begins_apart && has_member {
                return None;
            }
        } else if after.trim_ascii_start().is_empty() && (begins_apart || has_member) {
            return Some(start..at);
        } else if begins_apart && ends_apart(after) {
            apart.push(start..at);
        }
    }
    let [only] = apart.as_slice() else { return None };
    let before = text.get(..only.start)?.to_ascii_lowercase();
    let is_page = before.windows(5).any(|tag| tag == b"<html" || tag == b"<body");
    (!is_page).then(|| only.clone())
}

/// The length of the JSON at the start of a text, or of its valid part, and whether it is complete. At least 1.
fn extent(text: &[u8]) -> (usize, bool) {
    let mut documents = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    let Some(Err(error)) = documents.next() else { return (documents.byte_offset().max(1), true) };
    if error.is_eof() {
        return (text.len(), false);
    }
    let lines = text.split_inclusive(|byte| *byte == b'\n').take(error.line().saturating_sub(1));
    let offset = lines.map(<[u8]>::len).sum::<usize>() + error.column().saturating_sub(1);
    (offset.max(1), false)
}

/// Returns true if this text can follow an answer: a new line or a tag, but not the rest of a list or of a script.
fn ends_apart(after: &[u8]) -> bool {
    let next = after.trim_ascii_start();
    let goes_on = matches!(next.first(), Some(b',' | b']' | b'}' | b';' | b')'));
    let is_script = next.get(..8).is_some_and(|tag| tag.eq_ignore_ascii_case(b"</script"));
    let is_apart = matches!(after.first(), Some(b'\r' | b'\n'))
        || next.starts_with(b"<")
        || next.starts_with(BYTE_ORDER_MARK);
    is_apart && !goes_on && !is_script
}

/// Says what an answer without JSON is instead, with its first words. Broken JSON is not quoted, since it may hold a
/// customer's data.
#[must_use]
pub fn describe(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body.get(..NOISE_BYTES_MAX).unwrap_or(body));
    let text = text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    let before_json = ["{\"", "[{"].iter().filter_map(|start| text.find(start)).min();
    let words = words(text.get(..before_json.unwrap_or(text.len())).unwrap_or_default());
    match text.chars().next() {
        None => "it is empty".into(),
        Some('[' | '{') => "it is JSON that breaks off, or has other text in it".into(),
        Some('<') => format!("it is a web page that begins \"{words}\""),
        Some(_) => format!("it begins \"{words}\""),
    }
}

/// The first words of a text on one line, without tags, scripts, styles and characters that steer a terminal.
fn words(text: &str) -> String {
    let mut parts = text.split('<');
    let first = parts.next();
    let between_tags = parts.filter_map(|part| {
        let (tag, text) = part.split_once('>')?;
        let name = tag.split_whitespace().next().unwrap_or_default();
        let is_code = ["script", "style"].iter().any(|code| name.eq_ignore_ascii_case(code));
        (!is_code).then_some(text)
    });
    let words = first.into_iter().chain(between_tags).flat_map(str::split_whitespace);
    let letters = words.flat_map(|word| std::iter::once(' ').chain(word.chars())).skip(1);
    let is_plain = |c: char| c == ' ' || c.is_ascii_graphic() || c.is_alphanumeric();
    letters.map(|c| if is_plain(c) { c } else { '?' }).take(QUOTED_MAX).collect()
}
