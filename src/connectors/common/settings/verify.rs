//! How a channel signs its webhooks, if its kind has several ways.

use parsing::signature::described::{Encoding, KeyForm, Timestamp, Unit};
use parsing::signature::{Description, Scheme};
use serde::Deserialize;

use super::values::Millis;
use crate::ChannelKind;

/// How a channel signs, if its kind has several ways. The keys depend on `scheme`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verify {
    /// Walmart: `basic`, `token`, `signature` or `described`. Generic: `standard-webhooks`, `stripe`, `github`,
    /// `basic`, `token` or `described`.
    pub scheme: String,
    /// `basic`: the user's name.
    pub user: Option<String>,
    /// `token` and `described`: the header with the token or the signature. `basic`: the header, if it is not
    /// `Authorization`.
    pub header: Option<String>,
    /// `token` and `described`: the text before it in the header.
    pub prefix: Option<String>,
    /// `described`: the encoding of the signature, `hex` or `base64`.
    pub encoding: Option<Form>,
    /// `described`: the encoding of the secrets, `text`, `hex` or `base64`.
    pub key: Option<Form>,
    /// `described`: the signed text, such as `"{timestamp}.{body}"`.
    pub signed: Option<String>,
    /// `described`: the header with the time, if the time is signed.
    pub timestamp_header: Option<String>,
    /// `described`: the unit of that time, `s` or `ms`.
    pub timestamp_unit: Option<TimeUnit>,
    /// `signature` and `described`: how far the time may differ from this node's clock.
    pub tolerance: Option<Millis>,
    /// `described`: the header with the delivery's id, if the id is signed.
    pub id_header: Option<String>,
    /// `described`: the text between several signatures in one header.
    pub separator: Option<String>,
}

/// An encoding of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Form {
    Text,
    Hex,
    Base64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TimeUnit {
    S,
    Ms,
}

/// The tolerance in Walmart's documentation of its own signature, which most others use too.
const TOLERANCE: Millis = Millis(300_000);

/// The keys of a scheme besides `scheme` itself: the required ones, and the optional ones.
fn keys(scheme: &str) -> (&'static [&'static str], &'static [&'static str]) {
    match scheme {
        "basic" => (&["user"], &["header"]),
        "token" => (&["header"], &["prefix"]),
        "signature" => (&[], &["tolerance"]),
        "described" => (
            &["header", "encoding", "signed"],
            &[
                "prefix",
                "key",
                "timestamp_header",
                "timestamp_unit",
                "tolerance",
                "id_header",
                "separator",
            ],
        ),
        _ => (&[], &[]),
    }
}

impl Verify {
    fn present(&self) -> [(&'static str, bool); 11] {
        [
            ("user", self.user.is_some()),
            ("header", self.header.is_some()),
            ("prefix", self.prefix.is_some()),
            ("encoding", self.encoding.is_some()),
            ("key", self.key.is_some()),
            ("signed", self.signed.is_some()),
            ("timestamp_header", self.timestamp_header.is_some()),
            ("timestamp_unit", self.timestamp_unit.is_some()),
            ("tolerance", self.tolerance.is_some()),
            ("id_header", self.id_header.is_some()),
            ("separator", self.separator.is_some()),
        ]
    }

    /// Checks that the scheme is one of the kind's, and that the keys fit it.
    pub(crate) fn check(&self, kind: ChannelKind, schemes: &[&str]) -> Result<(), String> {
        let scheme = self.scheme.as_str();
        if !schemes.contains(&scheme) {
            let choices = schemes.join(", ");
            return Err(format!("verify.scheme: kind \"{kind}\" has {choices}, not {scheme:?}"));
        }
        let (needed, allowed) = keys(scheme);
        for (key, is_there) in self.present() {
            if is_there && !needed.contains(&key) && !allowed.contains(&key) {
                return Err(format!("verify.{key}: scheme {scheme:?} has no such key"));
            }
            if !is_there && needed.contains(&key) {
                return Err(format!("verify.{key}: scheme {scheme:?} needs it"));
            }
        }
        Ok(())
    }

    /// The most milliseconds that a signed time may differ from this node's clock.
    pub(crate) fn tolerance_ms(&self) -> u64 {
        self.tolerance.unwrap_or(TOLERANCE).0
    }

    /// Creates the scheme, if it is one that any kind can use.
    pub(crate) fn shared_scheme(&self, secrets: &[&str]) -> Result<Scheme, String> {
        let (header, prefix) = (self.header.as_deref(), self.prefix.as_deref().unwrap_or_default());
        match self.scheme.as_str() {
            "basic" => Scheme::basic(header, self.user.as_deref().unwrap_or_default(), secrets),
            "token" => Scheme::token(header.unwrap_or_default(), prefix, secrets),
            "stripe" => Scheme::stripe(secrets),
            "github" => Scheme::github(secrets),
            "described" => Scheme::described(&self.description(), secrets),
            "standard-webhooks" => Scheme::standard_webhooks(secrets),
            other => Err(format!("there is no scheme {other:?}")),
        }
    }

    fn description(&self) -> Description {
        let tolerance_ms = self.tolerance_ms();
        let timestamp = self.timestamp_header.clone().map(|header| Timestamp {
            header,
            unit: match self.timestamp_unit {
                Some(TimeUnit::Ms) => Unit::Ms,
                _ => Unit::S,
            },
            tolerance_ms,
        });
        Description {
            header: self.header.clone().unwrap_or_default(),
            prefix: self.prefix.clone().unwrap_or_default(),
            encoding: match self.encoding {
                Some(Form::Base64) => Encoding::Base64,
                _ => Encoding::Hex,
            },
            key: match self.key {
                Some(Form::Hex) => KeyForm::Hex,
                Some(Form::Base64) => KeyForm::Base64,
                _ => KeyForm::Text,
            },
            signed: self.signed.clone().unwrap_or_default(),
            timestamp,
            id_header: self.id_header.clone(),
            separator: self.separator.clone(),
        }
    }
}
