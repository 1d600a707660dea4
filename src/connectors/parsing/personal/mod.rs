//! Buyers' personal data in payloads: masks them, and identifies the buyers that an erasure request names.
//!
//! Values are masked by the names of their fields. A list of the fields to keep would be stricter, but a dead letter is
//! kept for a later parser, which may read other fields. No tree is built, so broken JSON is stripped too, and all other
//! bytes stay as they were received.
//!
//! | module | job |
//! | --- | --- |
//! | `fields` | classifies the names of fields |
//! | `tokens` | splits JSON, valid or not |
//! | `json` | strips JSON |
//! | `text` | strips XML, forms and plain text |

mod fields;
mod json;
mod text;
mod tokens;

use sha2::{Digest as _, Sha256};

use tokens::{Token, TokenKind};

/// Replaces a text. It is cut to the text's length.
const MASK: &[u8] = b"***";
/// Bytes that are kept of a binary body: enough to recognise its format.
const BINARY_BYTES_MAX: usize = 32;

/// Masks the personal data in a body. The result is never longer, and valid JSON keeps its structure and its types.
#[must_use]
pub fn strip(body: &[u8]) -> Vec<u8> {
    let start = body.get(..BINARY_BYTES_MAX).unwrap_or(body);
    let ends_name = |after: &[u8]| after.trim_ascii_start().starts_with(b":");
    if start.contains(&0) {
        start.to_vec()
    } else if matches!(body.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'))
        || body.split(|byte| *byte == b'"').skip(1).any(ends_name)
    {
        json::strip(body, 0)
    } else {
        text::strip(body)
    }
}

/// The hash of a field that identifies a buyer or an order. An erasure request is stored as such hashes.
#[must_use]
pub fn subject(field: &[u8], value: &[u8]) -> String {
    let hash = Sha256::digest([field, value].join(&0).to_ascii_lowercase());
    hex::encode(hash.get(..10).unwrap_or_default())
}

/// The [`subject`] of each field of a JSON body.
pub fn subjects(body: &[u8]) -> impl Iterator<Item = String> {
    let mut field: &[u8] = &[];
    tokens::split(body).filter_map(move |Token { kind, content, .. }| {
        if kind == TokenKind::Name {
            field = content;
        }
        matches!(kind, TokenKind::Text | TokenKind::Bare).then(|| subject(field, content))
    })
}

fn mask(text: &[u8]) -> &'static [u8] {
    MASK.get(..text.len()).unwrap_or(MASK)
}

fn is_in_email(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii() || b"@._+-".contains(&byte)
}

fn is_email(text: &[u8]) -> bool {
    let domain = text.splitn(2, |byte| *byte == b'@').nth(1);
    domain.is_some_and(|domain| domain.contains(&b'.')) && text.iter().copied().all(is_in_email)
}
