//! Secrets that a request carries openly, in its path or in a header. They prove who sent the request, but not that
//! it is unchanged. TLS must ensure that.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderName, header::AUTHORIZATION};

use super::claim::header;
use super::keys::{self, SecretHashes};
use super::{BadSignature, SignedRequest};

/// The fewest characters of a secret in a path. 128 bits have 32 characters in hex and 22 in base64. Secrets that are
/// shorter than this could be guessed.
const PATH_SECRET_LEN_MIN: usize = 16;

/// Checks secrets for the last segment of a path. They must be long enough and contain only characters that are never
/// escaped.
pub(super) fn path_secrets<S: AsRef<str>>(secrets: &[S]) -> Result<SecretHashes, String> {
    for secret in keys::texts(secrets)? {
        if !secret.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_.~".contains(&c)) {
            return Err("a secret in a path is made of A-Z a-z 0-9 - _ . ~ alone".into());
        }
        if secret.len() < PATH_SECRET_LEN_MIN {
            return Err(format!("a secret in a path has {PATH_SECRET_LEN_MIN} characters or more"));
        }
    }
    SecretHashes::of_texts(secrets)
}

/// Verifies the last segment of the path: `/webhooks/{channel}/{secret}`. This is for senders that can neither sign
/// nor set a header, such as Odoo's webhook action.
pub(super) fn verify_path(
    secrets: &SecretHashes,
    request: &SignedRequest<'_>,
) -> Result<(), BadSignature> {
    let path = request.target.split('?').next().unwrap_or_default();
    let (_, secret) = path.rsplit_once('/').ok_or(BadSignature)?;
    secrets.verify(secret.as_bytes())
}

/// A header with a secret after a prefix.
#[derive(Clone, Debug)]
pub struct PrefixedToken {
    header: HeaderName,
    prefix: String,
    /// True if the secret may also stand alone.
    is_prefix_optional: bool,
    tokens: SecretHashes,
}

impl PrefixedToken {
    /// Checks the header's name and creates the tokens. The prefix may be empty, and may end with a space as in
    /// `Bearer `.
    pub(super) fn new<S: AsRef<str>>(
        header: &str,
        prefix: &str,
        secrets: &[S],
    ) -> Result<Self, String> {
        let header = header.parse().map_err(|_| format!("{header:?} is no name of a header"))?;
        let tokens = SecretHashes::of_texts(secrets)?;
        Ok(Self { header, prefix: prefix.into(), is_prefix_optional: false, tokens })
    }

    /// HTTP basic authentication: a token that is the base64 of user, colon and password. The word `Basic` may be
    /// missing: Walmart's reference gives the header without it.
    pub(super) fn basic<S: AsRef<str>>(
        header: Option<&str>,
        user: &str,
        passwords: &[S],
    ) -> Result<Self, String> {
        if user.contains(':') {
            return Err("a user of basic authentication has no colon".into());
        }
        let pair = |password| STANDARD.encode(format!("{user}:{password}"));
        let tokens: Vec<String> = keys::texts(passwords)?.into_iter().map(pair).collect();
        let token = Self::new(header.unwrap_or(AUTHORIZATION.as_str()), "Basic ", &tokens)?;
        Ok(Self { is_prefix_optional: true, ..token })
    }

    /// Accepts the prefix in upper or lower case (RFC 9110 11.1). The rest must be exactly a secret.
    pub(super) fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = header(request.headers, &[self.header.as_str()])?;
        match claim.split_at_checked(self.prefix.len()) {
            Some((prefix, token)) if prefix.eq_ignore_ascii_case(self.prefix.as_bytes()) => {
                self.tokens.verify(token)
            }
            _ if self.is_prefix_optional => self.tokens.verify(claim),
            _ => Err(BadSignature),
        }
    }
}
