//! Gives the errors in a text the form that they have in the API.

use types::errors::{FoundError, find};

use super::CodedError;

/// The errors of a text that have a code, in order.
#[must_use]
pub fn decode(text: &str) -> Vec<CodedError> {
    let (mut errors, mut end) = (Vec::new(), 0);
    for FoundError { range, code, parameters } in find(text) {
        errors.push(CodedError {
            code: code.into(),
            parameters,
            before: text[end..range.start].into(),
            after: String::new(),
        });
        end = range.end;
    }
    if let Some(last) = errors.last_mut() {
        last.after = text[end..].into();
    }
    errors
}

/// Like [`decode`], for a text that may be missing.
#[must_use]
pub fn decode_optional(text: Option<&str>) -> Vec<CodedError> {
    text.map(decode).unwrap_or_default()
}

/// Like [`decode`], for each text of a list. The result is empty if no text has a code.
#[must_use]
pub fn decode_each(texts: &[String]) -> Vec<Vec<CodedError>> {
    let codes: Vec<_> = texts.iter().map(|text| decode(text)).collect();
    if codes.iter().all(Vec::is_empty) { Vec::new() } else { codes }
}
