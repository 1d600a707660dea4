//! The token with which a new node joins a cluster, as a person copies it.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

const PREFIX: &str = "stockraft-join";
/// Hexadecimal digits of the secret. It comes last, so that a token that was cut short is noticed.
const SECRET_LEN: usize = 32;

/// The contents of a token.
#[derive(Clone, PartialEq, Eq)]
pub struct Invitation {
    /// The URL of the admin listener that made it.
    pub node: String,
    /// The certificate of the cluster's authority as DER; empty in a cluster without TLS.
    pub authority: Vec<u8>,
    /// When the token expires, in milliseconds since the Unix epoch.
    pub ends: u64,
    /// Random hexadecimal digits.
    pub secret: String,
}

impl Invitation {
    /// Parses a token. Spaces and line breaks, which a terminal or a mail may have added, are ignored.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text: String = text.split_whitespace().collect();
        let parts: Vec<&str> = text.trim_start_matches('\u{feff}').split('.').collect();
        let read = || {
            let [PREFIX, node, authority, ends, secret] = parts[..] else { return None };
            let is_secret =
                secret.len() == SECRET_LEN && secret.bytes().all(|c| c.is_ascii_hexdigit());
            Some(Self {
                node: String::from_utf8(URL_SAFE_NO_PAD.decode(node).ok()?).ok()?,
                authority: URL_SAFE_NO_PAD.decode(authority).ok()?,
                ends: ends.parse().ok()?,
                secret: is_secret.then(|| secret.into())?,
            })
        };
        read().ok_or_else(|| {
            let reason = if parts.first() == Some(&PREFIX) { "it is cut short or damaged" } else { "this is no token" };
            format!("{reason}: copy the whole word that `stockraft cluster invite` prints, from {PREFIX} on")
        })
    }

    /// The certificate of the authority as PEM; `None` in a cluster without TLS.
    #[must_use]
    pub fn authority_pem(&self) -> Option<String> {
        let encoded = STANDARD.encode(&self.authority);
        (!encoded.is_empty())
            .then(|| format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n"))
    }
}

/// Writes the token, with its secret.
impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, authority) =
            (URL_SAFE_NO_PAD.encode(&self.node), URL_SAFE_NO_PAD.encode(&self.authority));
        write!(f, "{PREFIX}.{node}.{authority}.{}.{}", self.ends, self.secret)
    }
}
