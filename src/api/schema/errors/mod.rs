//! The codes and parameters of errors, and their wording for merchants.
//!
//! A field with an error's text, such as `reason`, has a companion such as `reason_codes`. The API fills it by [`decode`].
//! The console and mail pass it to [`worded`].

mod decoding;
mod wording;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::conditions::template::fill;
use crate::{Named, OpenEnum};
pub use decoding::{decode, decode_each, decode_optional};
pub use types::errors::ErrorCode;

impl Named for ErrorCode {
    const ALL: &[Self] = Self::ALL;
    const NAMES: &[&str] = Self::NAMES;

    fn name(self) -> &'static str {
        Self::name(self)
    }
}

/// One error of a text, for clients that word it themselves.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
pub struct CodedError {
    /// The exact cause. A later release may have more codes.
    #[schema(value_type = String, example = "sku_exists")]
    pub code: OpenEnum<ErrorCode>,
    /// The values in its text, by name.
    pub parameters: BTreeMap<String, String>,
    /// The context since the previous error, such as a file's name or a shop's own message.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub before: String,
    /// The context after the last error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub after: String,
}

impl CodedError {
    /// The error in its context; `None` if the code is unknown or a parameter is missing.
    fn wording(&self) -> Option<String> {
        let code = self.code.known()?;
        let shown = |name: &str| {
            let value = self.parameters.get(name)?;
            let is_quoted = code.text().contains(&format!("{{{name}:?}}"));
            Some(if is_quoted { format!("{value:?}") } else { value.clone() })
        };
        let words = fill(wording::template(code), &shown, str::to_owned)?;
        Some(format!("{}{words}{}", self.before, self.after))
    }
}

/// Words errors for merchants. Returns the API's `text` unchanged if it has no codes, or unknown ones.
#[must_use]
pub fn worded(text: &str, codes: &[CodedError]) -> String {
    let words: Option<String> = codes.iter().map(CodedError::wording).collect();
    words.filter(|words| !words.is_empty()).unwrap_or_else(|| text.into())
}

/// Like [`worded`], for each text of a list.
#[must_use]
pub fn worded_each(texts: &[String], codes: &[Vec<CodedError>]) -> Vec<String> {
    let codes = codes.iter().map(Vec::as_slice).chain(std::iter::repeat([].as_slice()));
    texts.iter().zip(codes).map(|(text, codes)| worded(text, codes)).collect()
}
