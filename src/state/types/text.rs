//! The normal form of SKUs and names.

use alloc::borrow::Cow;
use alloc::string::String;

use unicode_normalization::{UnicodeNormalization as _, is_nfc};

/// A SKU without the white space and the invisible characters around it.
#[must_use]
pub fn trimmed(sku: &str) -> &str {
    sku.trim_matches(|c: char| {
        c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}')
    })
}

/// A text with composed accents (NFC).
#[must_use]
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || is_nfc(text) { text.into() } else { text.nfc().collect() }
}

/// Replaces the entities that `character` knows, in a single pass. It gets the name between `&` and `;`.
pub fn decoded_by(text: &str, character: fn(&str) -> Option<char>) -> String {
    let mut parts = text.split('&');
    let mut decoded = String::from(parts.next().unwrap_or_default());
    for part in parts {
        let entity = part.split_once(';').and_then(|(name, rest)| Some((character(name)?, rest)));
        let (character, rest) = entity.unwrap_or(('&', part));
        decoded.push(character);
        decoded.push_str(rest);
    }
    decoded
}

/// A text without the entities that `WordPress` writes: numeric ones, and those of markup. Control characters stay encoded.
#[must_use]
pub fn decoded(text: &str) -> String {
    decoded_by(text, |name| match name {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        "nbsp" => Some('\u{a0}'),
        _ => {
            let digits = name.strip_prefix('#')?;
            let (digits, base) =
                digits.strip_prefix(['x', 'X']).map_or((digits, 10), |hex| (hex, 16));
            char::from_u32(u32::from_str_radix(digits, base).ok()?)
                .filter(|character| !character.is_control())
        }
    })
}
