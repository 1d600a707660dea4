//! Verifies requests. The raw bytes and headers give a [`Verified`], or the same refusal for every fault.
//!
//! [`missing_key`] says which public key must be fetched first, if any. [`verify`] then decides. A body is parsed only
//! after it is verified. The one exception is the envelope of SNS, which contains its own signature: its length is
//! limited, and nothing in it is trusted before. Only this folder can create a [`Verified`], and it does so in one
//! place.
//!
//! For all schemes, the length of a header is checked before it is decoded. Two contradicting headers are both
//! refused. Codes are compared as bytes of the right length, in constant time, under every secret.

pub mod claim;
pub mod described;
mod github;
pub mod keys;
pub mod sns;
pub mod standard_webhooks;
mod stripe;
pub mod token;

use std::fmt;
use std::sync::Arc;

use http::{HeaderMap, Method};

pub use described::{Described, Description};
pub use keys::{MacKeys, SecretHashes};
pub use sns::{SnsCertificates, SnsKey, SnsRules};
pub use token::PrefixedToken;

/// A request as it arrived.
#[derive(Clone, Copy, Debug)]
pub struct SignedRequest<'a> {
    pub method: &'a Method,
    /// Path and query, exactly as they were received.
    pub target: &'a str,
    pub headers: &'a HeaderMap,
    /// The raw body.
    pub body: &'a [u8],
    /// When it arrived, in milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// A body whose sender knew a secret of the channel.
#[derive(Clone, Copy, Debug)]
pub struct Verified<'a>(&'a [u8]);

impl<'a> Verified<'a> {
    /// A body that was verified when it arrived and was stored here since, such as that of a dead letter.
    #[must_use]
    pub const fn before(body: &'a [u8]) -> Self {
        Self(body)
    }

    /// The bytes as they were signed.
    #[must_use]
    pub const fn bytes(self) -> &'a [u8] {
        self.0
    }
}

/// The signature is missing, malformed or wrong. Senders are not told which.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("signature not accepted")]
pub struct BadSignature;

/// The result for a request that is not refused.
#[derive(Clone, Copy, Debug)]
pub enum SignatureVerdict<'a> {
    /// The sender knows a secret of the channel.
    Genuine(Verified<'a>),
    /// An unsigned ping. It is answered with 200 and changes nothing.
    Ping,
}

/// The signature check of one kind of channel, with its keys. `Debug` must not show a secret.
pub trait Verifier: fmt::Debug + Send + Sync {
    /// Accepts a request only if its signature is valid.
    fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature>;

    /// Returns true for an unsigned request that expects status 200. Its body is not parsed.
    fn is_ping(&self, _request: &SignedRequest<'_>) -> bool {
        false
    }
}

/// A signature scheme with its secrets, which `Debug` does not show. Any of several secrets is accepted, so that a
/// secret can be replaced.
#[derive(Clone, Debug)]
pub enum Scheme {
    /// A scheme that only one kind of channel uses.
    Own(Arc<dyn Verifier>),
    /// Amazon's messages through SNS.
    Sns(SnsRules),
    /// Signatures by a public key that the channel's API issues. The function returns the id of a request's key.
    Issued(fn(&SignedRequest<'_>) -> Result<String, BadSignature>),
    /// A secret as the last segment of the path.
    PathSecret(SecretHashes),
    /// A secret in a header: a token, or basic authentication.
    Token(PrefixedToken),
    /// Standard Webhooks.
    StandardWebhooks(standard_webhooks::SenderKeys),
    Stripe(MacKeys),
    GitHub(MacKeys),
    /// A scheme from a description.
    Described(Described),
}

/// The error of each constructor is a sentence for the person who wrote the configuration, and shows no secret.
impl Scheme {
    /// Takes the ARNs of the topics whose messages are accepted, and their greatest age in milliseconds. `version_1`
    /// also accepts signatures with SHA-1.
    pub fn sns<S: AsRef<str>>(
        topics: &[S],
        age_ms_max: u64,
        version_1: bool,
    ) -> Result<Self, String> {
        SnsRules::new(topics, age_ms_max, version_1).map(Self::Sns)
    }

    /// Takes secrets of at least 16 characters that need no escaping in a path.
    pub fn path_secret<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        token::path_secrets(secrets).map(Self::PathSecret)
    }

    /// HTTP basic authentication, in `Authorization` or in another header.
    pub fn basic<S: AsRef<str>>(
        header: Option<&str>,
        user: &str,
        passwords: &[S],
    ) -> Result<Self, String> {
        PrefixedToken::basic(header, user, passwords).map(Self::Token)
    }

    /// A header with a secret after a prefix, such as `Authorization` and `Bearer `.
    pub fn token<S: AsRef<str>>(header: &str, prefix: &str, secrets: &[S]) -> Result<Self, String> {
        PrefixedToken::new(header, prefix, secrets).map(Self::Token)
    }

    /// Takes `whsec_…` secrets and `whpk_…` public keys.
    pub fn standard_webhooks<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        standard_webhooks::SenderKeys::new(secrets).map(Self::StandardWebhooks)
    }

    /// Takes the endpoint's secret, including `whsec_`.
    pub fn stripe<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        MacKeys::of_texts(secrets).map(Self::Stripe)
    }

    /// Takes the webhook's secret.
    pub fn github<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        MacKeys::of_texts(secrets).map(Self::GitHub)
    }

    /// Takes a description, and secrets in the encoding that it names.
    pub fn described<S: AsRef<str>>(
        description: &Description,
        secrets: &[S],
    ) -> Result<Self, String> {
        Described::new(description, secrets).map(Self::Described)
    }
}

/// A public key that must be fetched before a request can be verified.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MissingKey {
    /// The channel's key with this id, which needs no escaping in a URL's path.
    Issued(String),
    /// The certificate at this URL, which uses HTTPS and belongs to SNS in the topic's region.
    Sns(String),
}

/// A fetched public key, which answers the variant of [`MissingKey`] with the same name.
#[derive(Clone, Debug)]
pub enum Key {
    /// From the channel's API.
    Issued(Arc<dyn Verifier>),
    /// From a certificate that was checked.
    Sns(SnsKey),
}

/// Returns the public key that must be fetched before this request can be verified, if any. Requests that can be
/// refused without the key are refused here, so that strangers cannot make this node fetch anything.
pub fn missing_key(
    scheme: &Scheme,
    request: &SignedRequest<'_>,
) -> Result<Option<MissingKey>, BadSignature> {
    match scheme {
        Scheme::Issued(key_id) => key_id(request).map(|id| Some(MissingKey::Issued(id))),
        Scheme::Sns(sns) => sns.certificate_url(request).map(|url| Some(MissingKey::Sns(url))),
        _ => Ok(None),
    }
}

/// Verifies a request, with the key that [`missing_key`] returned.
pub fn verify<'a>(
    scheme: &Scheme,
    request: &SignedRequest<'a>,
    key: Option<&Key>,
) -> Result<SignatureVerdict<'a>, BadSignature> {
    match (scheme, key) {
        (Scheme::Own(own), _) if own.is_ping(request) => return Ok(SignatureVerdict::Ping),
        (Scheme::Own(own), _) => own.verify(request),
        (Scheme::Sns(sns), Some(Key::Sns(key))) => sns.verify(key, request),
        (Scheme::Issued(_), Some(Key::Issued(key))) => key.verify(request),
        (Scheme::Sns(_) | Scheme::Issued(_), _) => Err(BadSignature),
        (Scheme::PathSecret(secrets), _) => token::verify_path(secrets, request),
        (Scheme::Token(token), _) => token.verify(request),
        (Scheme::StandardWebhooks(keys), _) => keys.verify(request),
        (Scheme::Stripe(keys), _) => stripe::verify(keys, request),
        (Scheme::GitHub(keys), _) => github::verify(keys, request),
        (Scheme::Described(described), _) => described.verify(request),
    }
    .map(|()| SignatureVerdict::Genuine(Verified(request.body)))
}
